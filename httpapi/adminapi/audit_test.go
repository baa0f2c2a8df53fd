package adminapi_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/tenants/audit"
)

// queryAuditLog returns the audit rows that match query, newest first.
func (w *testEnv) queryAuditLog(query string, headers ...string) []map[string]any {
	w.t.Helper()
	a := w.call("GET", "/admin/v1/audit"+query, "", headers...)
	p := struct{ Items []map[string]any }{}
	if err := json.Unmarshal(a.body, &p); err != nil || a.status != 200 {
		w.t.Fatalf("%d %s", a.status, a.body)
	}
	return p.Items
}

func TestAuditTellsWhoChangedWhat(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk","description":"Takes orders"}`, "X-Request-Id", "r-1")
	w.expectJSON(200, "PATCH", "/admin/v1/roles/clerk", `{"description":"Takes \u202e\u001b[31m orders"}`)
	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	if a := w.call("DELETE", "/admin/v1/roles/clerk", ""); a.status != 204 {
		t.Fatal(a.status)
	}
	rows := w.queryAuditLog("?kind=role")
	if len(rows) != 3 || rows[0]["action"] != "delete" || rows[1]["action"] != "update" || rows[2]["action"] != "create" {
		t.Fatalf("%v", rows)
	}
	if first := rows[2]; first["target"] != "clerk" || first["request"] != "r-1" || first["address"] == nil || !strings.HasPrefix(first["actor"].(string), "token ") || first["tenant"] != "default" {
		t.Errorf("%v", first)
	}
	if fmt.Sprint(rows[1]["before"]) != "map[description:Takes orders]" || fmt.Sprint(rows[1]["after"]) != "map[description:Takes \u202e\u001b[31m orders]" {
		t.Errorf("%q", rows[1])
	}
	if raw := w.call("GET", "/admin/v1/audit", "").body; bytes.ContainsAny(raw, "\u202e\u001b") {
		t.Errorf("%q", raw)
	}
	for query, want := range map[string]int{"?action=delete&kind=role": 1, "?target=clerk": 3, "?actor=nobody": 0, "?until=1": 0, "?since=4000000000": 0, "?since=2020-01-01T00:00:00Z&target=clerk": 3} {
		if got := w.queryAuditLog(query); len(got) != want {
			t.Errorf("%s: %d rows", query, len(got))
		}
	}
	w.expectProblem(400, "invalid_request", "since", "GET", "/admin/v1/audit?since=x", "")
}

func TestAuditPages(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 7 {
		w.expectJSON(201, "POST", "/admin/v1/roles", fmt.Sprintf(`{"name":"r%d"}`, i))
	}
	var seen []string
	for query := "?limit=3"; query != ""; {
		page := w.expectJSON(200, "GET", "/admin/v1/audit"+query, "")
		for _, item := range page["items"].([]any) {
			seen = append(seen, item.(map[string]any)["target"].(string))
		}
		query = ""
		if next, more := page["next_cursor"].(string); more {
			query = "?limit=3&cursor=" + next
		}
	}
	if got := strings.Join(seen, " "); got != "r6 r5 r4 r3 r2 r1 r0" {
		t.Error(got)
	}
}

// TestAuditExportOfWhatFits checks that an export contains the rows that match the search, oldest first.
func TestAuditExportOfWhatFits(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, name := range []string{"clerk", "cook", "clerk2"} {
		w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"`+name+`"}`)
	}
	if a := w.call("DELETE", "/admin/v1/roles/clerk", ""); a.status != 204 {
		t.Fatal(a.status)
	}
	for query, want := range map[string]string{"": "clerk cook clerk2 clerk", "?target=clerk": "clerk clerk", "?action=create&since=2020-01-01T00:00:00Z": "clerk cook clerk2", "?until=1": "", "?since=4000000000": ""} {
		a := w.call("GET", "/admin/v1/audit/export"+query, "")
		var got []string
		for line := range strings.Lines(string(a.body)) {
			row := struct{ Target string }{}
			if err := json.Unmarshal([]byte(line), &row); err != nil {
				t.Fatal(err)
			}
			got = append(got, row.Target)
		}
		if a.status != 200 || strings.Join(got, " ") != want {
			t.Errorf("%q: %d %q", query, a.status, got)
		}
	}
	w.expectProblem(400, "invalid_request", "until", "GET", "/admin/v1/audit/export?until=x", "")
}

// TestAuditOfATenant checks that each tenant has a self-contained log that other tenants cannot read.
func TestAuditOfATenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"ours"}`)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/roles", `{"name":"theirs"}`)
	theirs := w.call("GET", "/t/acme/admin/v1/audit/export", "", "Authorization", "Bearer "+acmeToken)
	if theirs.status != 200 || strings.Contains(string(theirs.body), "ours") || !strings.HasPrefix(string(theirs.body), `{"seq":1,`) {
		t.Errorf("%d %s", theirs.status, theirs.body)
	}
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/audit", "", "Authorization", "Bearer "+acmeToken)
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/audit/export", "", "Authorization", "Bearer "+acmeToken)
	if strings.Contains(string(w.call("GET", "/admin/v1/audit", "").body), "theirs") {
		t.Error("another tenant's rows")
	}
}

// TestAuditIsProved checks that any change to an exported log is detected at the first modified row.
func TestAuditIsProved(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 5 {
		w.expectJSON(201, "POST", "/admin/v1/roles", fmt.Sprintf(`{"name":"r%d"}`, i))
	}
	a := w.call("GET", "/admin/v1/audit/export", "")
	if v, err := audit.Verify(bytes.NewReader(a.body)); err != nil || v.Rows != 5 || v.First != 1 || v.Last != 5 || len(v.Hash) != 64 {
		t.Fatalf("%+v %v: %s", v, err, a.body)
	}
	lines := strings.SplitAfter(strings.TrimSpace(string(a.body)), "\n")
	for name, tt := range map[string]struct {
		text string
		seq  uint64
	}{
		"another name":       {strings.Replace(string(a.body), `"target":"r2"`, `"target":"r9"`, 1), 3},
		"a row taken out":    {lines[0] + lines[2] + lines[3], 2},
		"the beginning gone": {lines[1] + lines[2], 1},
		"two rows swapped":   {lines[0] + lines[2] + lines[1], 2},
		"a row twice":        {lines[0] + lines[0], 2},
		"no hash":            {lines[0] + `{"seq":2}`, 2},
	} {
		var tampered *audit.TamperedError
		if _, err := audit.Verify(strings.NewReader(tt.text)); !errors.As(err, &tampered) || tampered.Seq != tt.seq {
			t.Errorf("%s: %v, want row %d", name, err, tt.seq)
		}
	}
}

// TestAuditHoldsNoSecret sets a secret wherever an administrator can and checks that none is logged.
func TestAuditHoldsNoSecret(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	const planted = "pl4nted-s3cret-value"
	w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"ann","password":"`+planted+`"}`)
	made := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app","grant_types":["client_credentials"]}`)
	rotated := w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", `{}`)
	w.expectJSON(201, "POST", "/admin/v1/key-managers", strings.Replace(acme, "wrench-7", planted, 1))
	gateway := w.expectJSON(201, "POST", "/admin/v1/gateways", `{"name":"edge"}`)
	log := string(w.call("GET", "/admin/v1/audit/export", "").body)
	for _, secret := range []any{planted, made["client_secret"], rotated["client_secret"], gateway["credential"], adminToken, "$argon2id$"} {
		if text, _ := secret.(string); text == "" || strings.Contains(log, text) {
			t.Errorf("%v is in the log, or was not made", secret)
		}
	}
	if strings.Count(log, "\n") != 6 {
		t.Errorf("%s", log)
	}
}

// TestAuditOfAFlood checks that failed authentications are audited, and that a flood of them uses few rows
// and hides no other events.
func TestAuditOfAFlood(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 5003 {
		w.svc.Events.Count(audit.Event{Action: "refuse", Kind: "credentials", Address: fmt.Sprintf("192.0.2.%d:%d", i%250, i)})
	}
	w.svc.Events.Count(audit.Event{Tenant: "nobodys", Action: "guess", Kind: "credentials"})
	w.svc.Events.Count(audit.Event{Tenant: "acme", Action: "lock", Kind: "account", Target: "ann"})
	w.svc.Events.Flush(t.Context())
	if theirs := w.queryAuditLog("?action=lock", "Authorization", "Bearer "+adminToken); len(theirs) != 0 {
		t.Errorf("another tenant's: %v", theirs)
	}
	if none := w.queryAuditLog("?action=guess"); len(none) != 1 || none[0]["tenant"] != "nobodys" {
		t.Errorf("of a tenant that is not there: %v", none)
	}
	rows := w.queryAuditLog("?action=refuse")
	if len(rows) != 11 {
		t.Errorf("%d rows: %v", len(rows), rows)
	}
	total := 0.0
	for _, r := range rows {
		total += r["count"].(float64)
	}
	if total != 5003 {
		t.Errorf("%v attempts are told of", total)
	}
}

// TestWhatIsNoChangeIsToldFirst checks that a member is not removed unless the audit row can be written
// first.
func TestWhatIsNoChangeIsToldFirst(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	if a := w.call("DELETE", "/admin/v1/cluster/members/n2", ""); a.status >= 300 {
		t.Fatalf("%d %s", a.status, a.body)
	}
	if rows := w.queryAuditLog("?action=DELETE"); len(rows) != 1 || rows[0]["kind"] != "/admin/v1/cluster/members/n2" {
		t.Errorf("%v", rows)
	}
}

// TestTrimmedLogIsProved checks that a log still verifies after repeated retention trims, but not after other
// removal of its first rows.
func TestTrimmedLogIsProved(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	trim := &audit.Trimmer{View: w.View, Propose: w.Propose, Keep: -time.Hour} // any row is too old
	first := uint64(1)
	for round := range 3 {
		for i := range 4 {
			w.expectJSON(201, "POST", "/admin/v1/roles", fmt.Sprintf(`{"name":"r%d-%d"}`, round, i))
		}
		if err := trim.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		after := w.call("GET", "/admin/v1/audit/export", "").body
		v, err := audit.Verify(bytes.NewReader(after))
		if err != nil || v.First <= first {
			t.Fatalf("round %d: %+v, %v: %s", round, v, err, after)
		}
		first = v.First
		var tampered *audit.TamperedError
		_, rest, _ := bytes.Cut(after, []byte("\n"))
		if _, err := audit.Verify(bytes.NewReader(rest)); !errors.As(err, &tampered) {
			t.Errorf("round %d: a row more is gone, and it says %v", round, err)
		}
	}
}
