package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const alice = `{"username":"Alice","password":"a long phrase of mine","email":"alice@example.com","roles":["staff"],"claims":{"department":"sales"}}`

func (w *testEnv) mustCreateUser(body string) (id string) {
	w.t.Helper()
	id, _ = w.expectJSON(201, "POST", "/admin/v1/users", body)["id"].(string)
	return id
}

func TestUserLifeCycle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.call("POST", "/admin/v1/users", alice)
	require.Equal(t, 201, resp.status, "%s", resp.body)
	require.NotContains(t, string(resp.body), "phrase")
	require.NotContains(t, string(resp.body), "argon2")

	at := resp.header.Get("Location")
	firstResp := w.call("GET", at, "")
	assert.Equal(t, 200, firstResp.status, "%s: %s %s", at, firstResp.body, resp.body)
	assert.Equal(t, resp.header.Get("ETag"), firstResp.header.Get("ETag"), at)
	assert.Equal(t, string(resp.body), string(firstResp.body), at)
	assert.NotContains(t, string(firstResp.body), "argon2", at)

	changed := w.expectJSON(200, "PATCH", at, `{"email":null,"claims":{"department":null,"floor":3},"second_factor":true}`)
	_, mail := changed["email"]
	assert.False(t, mail)
	assert.Equal(t, true, changed["second_factor"])
	assert.Equal(t, "map[floor:3]", fmt.Sprint(changed["claims"]))
	assert.Equal(t, true, changed["has_password"])

	put := w.expectJSON(200, "PUT", at, `{"username":"alice"}`)
	_, roles := put["roles"]
	assert.False(t, roles)
	assert.Equal(t, "alice", put["username"])
	assert.Equal(t, true, put["has_password"])

	w.expectJSON(200, "POST", at+"/password", `{"password":"another phrase of mine"}`)
	for _, sub := range []string{"/logins", "/lockout", ""} {
		resp := w.call("DELETE", at+sub, "")
		assert.Equal(t, 204, resp.status, "DELETE %s%s: %s", at, sub, resp.body)
	}
	w.expectProblem(404, "not_found", "", "GET", at, "")
	w.expectProblem(404, "not_found", "", "DELETE", at, "")
}

// TestLockedUsersShowTheEndOfTheLock checks that an administrator can see which accounts are locked by failed
// logins, and until when.
func TestLockedUsersShowTheEndOfTheLock(t *testing.T) {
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
	require.Len(t, items, 1)
	assert.Equal(t, locked, items[0].(map[string]any)["id"])
	assert.NotNil(t, items[0].(map[string]any)["locked_until"])
	assert.Empty(t, w.expectJSON(200, "GET", list+"&search=open", "")["items"].([]any))
	w.expectProblem(400, "invalid_request", "locked", "GET", "/admin/v1/users?locked=perhaps", "")
	itemPath := "/admin/v1/users/" + locked
	until, _ := w.expectJSON(200, "GET", itemPath, "")["locked_until"].(float64)
	assert.GreaterOrEqual(t, until, float64(time.Now().Unix()))
	got := w.expectJSON(200, "GET", "/admin/v1/users/"+open, "")
	assert.Nil(t, got["locked_until"], "a browser of theirs is locked, not the account")
	w.call("DELETE", itemPath+"/lockout", "")
	assert.Nil(t, w.expectJSON(200, "GET", itemPath, "")["locked_until"], "unlocked")
}

func TestInvalidUsersAreRefused(t *testing.T) {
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
		w.expectProblem(404, "not_found", "", "POST", "/t/acme/admin/v1/users/"+id+"/password",
			`{"password":"a long phrase"}`, "Authorization", "Bearer "+acmeToken)
		list := w.expectJSON(200, "GET", "/t/acme/admin/v1/users", "", "Authorization", "Bearer "+acmeToken)
		items, _ := list["items"].([]any)
		assert.Empty(t, items)
	})
}

func TestConcurrentUserUpdatesAreNotLost(t *testing.T) {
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
	assert.Equal(t, "de", both["locale"], "one change was lost")
	assert.Equal(t, "C", both["name"], "one change was lost")
}

// beforeNextProposal arranges for do to run before the next proposal.
func (w *testEnv) beforeNextProposal(do func()) {
	w.mu.Lock()
	w.before = func(command.Command) { do() }
	w.mu.Unlock()
}

func TestEndingAUsersLoginsOutlastsHerOwnChange(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateUser(alice)
	w.beforeNextProposal(func() {
		u := w.mustGetUser(id)
		w.mustApply(&command.PutUser{User: u, Expect: u.GetGeneration()})
	})
	assert.Equal(t, 204, w.call("DELETE", "/admin/v1/users/"+id+"/logins", "").status)
}

func TestAnOvertakenPasswordIsNotHashedAgain(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateUser(alice)
	var firstHash string
	w.mu.Lock()
	w.before = func(c command.Command) {
		firstHash = c.(*command.PutUser).GetUser().GetPassword()
		u := w.mustGetUser(id)
		w.mustApply(&command.PutUser{User: u, Expect: u.GetGeneration()})
	}
	w.mu.Unlock()
	old := w.mustGetUser(id).GetPassword()
	w.expectJSON(200, "POST", "/admin/v1/users/"+id+"/password", `{"password":"another phrase of mine"}`)
	assert.NotEqual(t, old, firstHash)
	assert.Equal(t, firstHash, w.mustGetUser(id).GetPassword(), "a new hash has another salt")
}

func TestAUsersClaimsCannotKeepHerFromBeingDisabled(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateUser(alice)
	for _, value := range []string{`"` + strings.Repeat("<", 3000) + `"`, `{"a":1,"A":2}`} {
		u := w.mustGetUser(id)
		u.Attributes = []*state.Attribute{{Name: "department", Json: []byte(value)}}
		w.mustApply(&command.PutUser{User: u, Expect: u.GetGeneration()})
		w.expectJSON(200, "PATCH", "/admin/v1/users/"+id, `{"enabled":false}`)
		assert.Equal(t, value, string(w.mustGetUser(id).GetAttributes()[0].GetJson()))
	}
}

func TestUserChangesAreIdempotent(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	key := func(k string) []string { return []string{"Idempotency-Key", k} }
	first := w.call("POST", "/admin/v1/users", alice, key("make")...)
	secondResp := w.call("POST", "/admin/v1/users", alice, key("make")...)
	assert.Equal(t, 201, first.status, "made %s, and again %d %s", first.body, secondResp.status, secondResp.body)
	assert.Equal(t, string(secondResp.body), string(first.body))
	assert.Equal(t, secondResp.header.Get("Location"), first.header.Get("Location"))
	w.expectProblem(422, "idempotency_key_reused", "Idempotency-Key", "POST", "/admin/v1/users", `{"username":"bob"}`, key("make")...)
	at := first.header.Get("Location")
	tag := first.header.Get("ETag")
	for range 2 {
		resp := w.call("POST", at+"/password", `{"password":"another phrase of mine"}`, append(key("set"), "If-Match", tag)...)
		assert.Equal(t, 200, resp.status, "set a password: %s", resp.body)
	}
	for range 2 {
		resp := w.call("DELETE", at, "", key("gone")...)
		assert.Equal(t, 204, resp.status, "delete: %s", resp.body)
	}
}

// letPass advances the cluster's clock, and deletes what has expired.
func (w *testEnv) letPass(d time.Duration) {
	then := w.fsm.View().Clock() + d.Milliseconds()
	w.mustApply(&command.ClockAdvance{To: then})
	w.mustApply(&command.Expire{UpTo: then, Limit: 1000})
}

func TestAForgottenIdempotencyKeyGivesANewSecret(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ path, body, secret, id string }{
		{"/admin/v1/admin-tokens", `{"name":"job"}`, "token", "id"},
		{"/admin/v1/gateways", `{"name":"edge","tenants":["default"]}`, "credential", "id"},
		{"/admin/v1/clients", `{"client_id":"job"}`, "client_secret", "client_id"},
	} {
		w := newTestEnv(t)
		create := func() map[string]any { return w.expectJSON(201, "POST", tt.path, tt.body, "Idempotency-Key", "fixed") }
		first := create()
		require.NotEmpty(t, first[tt.secret], tt.path)
		w.letPass(command.SeedTTL - time.Hour)
		assert.Equal(t, first[tt.secret], create()[tt.secret], "a retry at %s", tt.path)

		require.Equal(t, 204, w.call("DELETE", fmt.Sprint(tt.path, "/", first[tt.id]), "").status, tt.path)
		w.letPass(2 * time.Hour)
		assert.NotEqual(t, first[tt.secret], create()[tt.secret], "a day later at %s", tt.path)
	}
}

func TestUsersAreListed(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	want := map[string]bool{}
	for i := range 5 {
		want[w.mustCreateUser(fmt.Sprintf(`{"username":"user-%d"}`, i))] = true
	}

	got, path := map[string]bool{}, "/admin/v1/users?limit=2"
	for pages := 0; ; pages++ {
		require.LessOrEqual(t, pages, 5, "the list has no end")
		page := w.expectJSON(200, "GET", path, "")
		items, _ := page["items"].([]any)
		for _, i := range items {
			id, _ := i.(map[string]any)["id"].(string)
			assert.False(t, got[id], "%s came twice", id)
			got[id] = true
		}

		next, _ := page["next_cursor"].(string)
		if next == "" {
			break
		}
		path = "/admin/v1/users?limit=2&cursor=" + next
	}
	assert.Equal(t, fmt.Sprint(want), fmt.Sprint(got), "listed %v, made %v", got, want)

	for name, found := range map[string]int{"USER-1": 1, "nobody": 0, "a%20b": 0} {
		items, _ := w.expectJSON(200, "GET", "/admin/v1/users?username="+name, "")["items"].([]any)
		assert.Len(t, items, found, "%q", name)
	}
}

// TestImportedHashesAreFlaggedButNeverReturned checks that an imported password hash is never returned, and that
// the list shows which users still have one.
func TestImportedHashesAreFlaggedButNeverReturned(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const hash = "$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"
	w.mustCreateUser(alice)
	w.mustCreateUser(`{"username":"none"}`)
	id := w.mustCreateUser(`{"username":"moved","password_hash":"` + hash + `"}`)
	listed := func() []any {
		resp := w.call("GET", "/admin/v1/users?old_password_hash=true", "")
		assert.NotContains(t, string(resp.body), "lhZ", "the list shows a hash")
		assert.NotContains(t, string(resp.body), "$", "the list shows a hash")
		items, _ := w.expectJSON(200, "GET", "/admin/v1/users?old_password_hash=true", "")["items"].([]any)
		return items
	}
	all := listed()
	require.Len(t, all, 1)
	assert.Equal(t, id, all[0].(map[string]any)["id"])
	w.expectJSON(200, "PATCH", "/admin/v1/users/"+id, `{"name":"Moved"}`)
	assert.Len(t, listed(), 1, "another member was changed, and the hash is gone")
	w.expectJSON(200, "POST", "/admin/v1/users/"+id+"/password", `{"password":"a long phrase of mine"}`)
	all = listed()
	assert.Empty(t, all, "after a new password %v is still listed", all)
	w.expectProblem(400, "", "password_hash", "POST", "/admin/v1/users", `{"username":"weak","password_hash":"$md5$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"}`)
	w.expectProblem(400, "", "old_password_hash", "GET", "/admin/v1/users?old_password_hash=yes", "")
}
