package adminapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
)

const alice = `{"username":"Alice","password":"a long phrase of mine","email":"alice@example.com","roles":["staff"],"claims":{"department":"sales"}}`

func (w *testEnv) mustCreateUser(body string) (id string) {
	w.t.Helper()
	id, _ = w.expectJSON(201, "POST", "/admin/v1/users", body)["id"].(string)
	return id
}

func TestUserLife(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	a := w.call("POST", "/admin/v1/users", alice)
	if a.status != 201 || strings.Contains(string(a.body), "phrase") || strings.Contains(string(a.body), "argon2") {
		t.Fatalf("%d, or the password comes back: %s", a.status, a.body)
	}
	at := a.header.Get("Location")
	one := w.call("GET", at, "")
	if one.status != 200 || one.header.Get("ETag") != a.header.Get("ETag") || string(one.body) != string(a.body) || strings.Contains(string(one.body), "argon2") {
		t.Errorf("%s: %d %s, made as %s", at, one.status, one.body, a.body)
	}
	changed := w.expectJSON(200, "PATCH", at, `{"email":null,"claims":{"department":null,"floor":3},"second_factor":true}`)
	if _, mail := changed["email"]; mail || changed["second_factor"] != true || fmt.Sprint(changed["claims"]) != "map[floor:3]" || changed["has_password"] != true {
		t.Errorf("patched to %v", changed)
	}
	put := w.expectJSON(200, "PUT", at, `{"username":"alice"}`)
	if _, roles := put["roles"]; roles || put["username"] != "alice" || put["has_password"] != true {
		t.Errorf("replaced by %v", put)
	}
	w.expectJSON(200, "POST", at+"/password", `{"password":"another phrase of mine"}`)
	for _, sub := range []string{"/logins", "/lockout", ""} {
		if a := w.call("DELETE", at+sub, ""); a.status != 204 {
			t.Errorf("DELETE %s%s: %d %s", at, sub, a.status, a.body)
		}
	}
	w.expectProblem(404, "not_found", "", "GET", at, "")
	w.expectProblem(404, "not_found", "", "DELETE", at, "")
}

// TestLockedUsers checks that an administrator can see which accounts are locked by failed logins, and until
// when.
func TestLockedUsers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	locked, open := w.mustCreateUser(`{"username":"locked","password":"a long phrase of mine"}`), w.mustCreateUser(`{"username":"open","password":"a long phrase of mine"}`)
	for account, class := range map[string]string{locked: "", open: "known:home", "-nobody": ""} {
		for range 3 {
			w.mustApply(&command.RecordAttempt{Tenant: "default", User: account, Class: class, Limit: 3, Window: 60_000, Lock: 60_000})
		}
	}
	const list = "/admin/v1/users?locked=true"
	items := w.expectJSON(200, "GET", list, "")["items"].([]any)
	if len(items) != 1 || items[0].(map[string]any)["id"] != locked || items[0].(map[string]any)["locked_until"] == nil {
		t.Errorf("%v", items)
	}
	if got := w.expectJSON(200, "GET", list+"&search=open", "")["items"].([]any); len(got) != 0 {
		t.Errorf("%v", got)
	}
	w.expectProblem(400, "invalid_request", "locked", "GET", "/admin/v1/users?locked=perhaps", "")
	one := "/admin/v1/users/" + locked
	if until, _ := w.expectJSON(200, "GET", one, "")["locked_until"].(float64); until < float64(time.Now().Unix()) {
		t.Errorf("locked until %v", until)
	}
	if got := w.expectJSON(200, "GET", "/admin/v1/users/"+open, ""); got["locked_until"] != nil {
		t.Errorf("a browser of theirs is locked, not the account: %v", got)
	}
	w.call("DELETE", one+"/lockout", "")
	if got := w.expectJSON(200, "GET", one, ""); got["locked_until"] != nil {
		t.Errorf("unlocked: %v", got)
	}
}

func TestUserRefusals(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateUser(alice)
	at := "/admin/v1/users/" + id
	for _, tt := range []struct {
		name, method, path, body, field string
		status                          int
	}{
		{"a name that folds to another's", "POST", "/admin/v1/users", `{"username":"ＡＬＩＣＥ"}`, "username", 409},
		{"mixed scripts", "POST", "/admin/v1/users", `{"username":"\u0430lice"}`, "username", 400},
		{"no name", "POST", "/admin/v1/users", `{}`, "username", 400},
		{"a short password", "POST", "/admin/v1/users", `{"username":"bob","password":"short"}`, "password", 400},
		{"a common password", "POST", at + "/password", `{"password":"password123"}`, "password", 400},
		{"no password", "POST", at + "/password", `{}`, "password", 400},
		{"a password over 1024 bytes", "POST", at + "/password", `{"password":"` + strings.Repeat("x", 1025) + `"}`, "password", 400},
		{"an id of one's own", "POST", "/admin/v1/users", `{"username":"bob","id":"x"}`, "id", 400},
		{"a generation", "PATCH", at, `{"generation":1}`, "generation", 400},
		{"a tenant", "PUT", at, `{"username":"alice","tenant":"acme"}`, "tenant", 400},
		{"a claim that the server sets", "PATCH", at, `{"claims":{"sub":"admin"}}`, "claims", 400},
		{"a forged cursor", "GET", "/admin/v1/users?cursor=forged", "", "cursor", 400},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w.expectProblem(tt.status, "", tt.field, tt.method, tt.path, tt.body)
		})
	}
	t.Run("another tenant's user is not found", func(t *testing.T) {
		w.expectProblem(404, "not_found", "", "GET", "/t/acme/admin/v1/users/"+id, "", "Authorization", "Bearer "+acmeToken)
		w.expectProblem(404, "not_found", "", "POST", "/t/acme/admin/v1/users/"+id+"/password", `{"password":"a long phrase"}`, "Authorization", "Bearer "+acmeToken)
		list := w.expectJSON(200, "GET", "/t/acme/admin/v1/users", "", "Authorization", "Bearer "+acmeToken)
		if items, _ := list["items"].([]any); len(items) != 0 {
			t.Errorf("acme sees %v", items)
		}
	})
}

func TestUserChangesMeet(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	at := "/admin/v1/users/" + w.mustCreateUser(alice)
	tag := w.call("GET", at, "").header.Get("ETag")
	w.expectJSON(200, "PATCH", at, `{"name":"A"}`, "If-Match", tag)
	w.expectProblem(412, "precondition_failed", "If-Match", "PATCH", at, `{"name":"B"}`, "If-Match", tag)
	w.expectProblem(412, "precondition_failed", "If-Match", "POST", at+"/password", `{"password":"another phrase of mine"}`, "If-Match", tag)
	w.expectProblem(412, "precondition_failed", "If-Match", "DELETE", at, "", "If-Match", tag)

	// A concurrent change is preserved, and this one is applied on top of it.
	w.beforeNextProposal(func() { w.expectJSON(200, "PATCH", at, `{"locale":"de"}`) })
	both := w.expectJSON(200, "PATCH", at, `{"name":"C"}`)
	if both["locale"] != "de" || both["name"] != "C" {
		t.Errorf("one change was lost: %v", both)
	}
}

// beforeNextProposal arranges for do to run before the next proposal.
func (w *testEnv) beforeNextProposal(do func()) {
	w.mu.Lock()
	w.before = func(command.Command) { do() }
	w.mu.Unlock()
}

func TestUserRetries(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	key := func(k string) []string { return []string{"Idempotency-Key", k} }
	first := w.call("POST", "/admin/v1/users", alice, key("make")...)
	again := w.call("POST", "/admin/v1/users", alice, key("make")...)
	if first.status != 201 || string(first.body) != string(again.body) || first.header.Get("Location") != again.header.Get("Location") {
		t.Errorf("made %s, and again %d %s", first.body, again.status, again.body)
	}
	w.expectProblem(422, "idempotency_key_reused", "Idempotency-Key", "POST", "/admin/v1/users", `{"username":"bob"}`, key("make")...)
	at := first.header.Get("Location")
	tag := first.header.Get("ETag")
	for range 2 {
		if a := w.call("POST", at+"/password", `{"password":"another phrase of mine"}`, append(key("set"), "If-Match", tag)...); a.status != 200 {
			t.Errorf("set a password: %d %s", a.status, a.body)
		}
	}
	for range 2 {
		if a := w.call("DELETE", at, "", key("gone")...); a.status != 204 {
			t.Errorf("delete: %d %s", a.status, a.body)
		}
	}
}

func TestUserList(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	want := map[string]bool{}
	for i := range 5 {
		want[w.mustCreateUser(fmt.Sprintf(`{"username":"user-%d"}`, i))] = true
	}
	got, path := map[string]bool{}, "/admin/v1/users?limit=2"
	for pages := 0; ; pages++ {
		if pages > 5 {
			t.Fatal("the list has no end")
		}
		page := w.expectJSON(200, "GET", path, "")
		items, _ := page["items"].([]any)
		for _, i := range items {
			id, _ := i.(map[string]any)["id"].(string)
			if got[id] {
				t.Errorf("%s came twice", id)
			}
			got[id] = true
		}
		next, _ := page["next_cursor"].(string)
		if next == "" {
			break
		}
		path = "/admin/v1/users?limit=2&cursor=" + next
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("listed %v, made %v", got, want)
	}
	for name, found := range map[string]int{"USER-1": 1, "nobody": 0, "a%20b": 0} {
		items, _ := w.expectJSON(200, "GET", "/admin/v1/users?username="+name, "")["items"].([]any)
		if len(items) != found {
			t.Errorf("%d users of the name %q, want %d", len(items), name, found)
		}
	}
}

// TestUsersWithOldHashes checks that an imported password hash is never returned, and that the list shows
// which users still have one.
func TestUsersWithOldHashes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const hash = "$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"
	w.mustCreateUser(alice)
	w.mustCreateUser(`{"username":"none"}`)
	id := w.mustCreateUser(`{"username":"moved","password_hash":"` + hash + `"}`)
	listed := func() []any {
		a := w.call("GET", "/admin/v1/users?old_password_hash=true", "")
		if strings.Contains(string(a.body), "lhZ") || strings.Contains(string(a.body), "$") {
			t.Errorf("the list shows a hash: %s", a.body)
		}
		items, _ := w.expectJSON(200, "GET", "/admin/v1/users?old_password_hash=true", "")["items"].([]any)
		return items
	}
	if all := listed(); len(all) != 1 || all[0].(map[string]any)["id"] != id {
		t.Errorf("listed %v, want %s", all, id)
	}
	w.expectJSON(200, "PATCH", "/admin/v1/users/"+id, `{"name":"Moved"}`)
	if len(listed()) != 1 {
		t.Error("another member was changed, and the hash is gone")
	}
	w.expectJSON(200, "POST", "/admin/v1/users/"+id+"/password", `{"password":"a long phrase of mine"}`)
	if all := listed(); len(all) != 0 {
		t.Errorf("after a new password %v is still listed", all)
	}
	w.expectProblem(400, "", "password_hash", "POST", "/admin/v1/users", `{"username":"weak","password_hash":"$md5$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"}`)
	w.expectProblem(400, "", "old_password_hash", "GET", "/admin/v1/users?old_password_hash=yes", "")
}
