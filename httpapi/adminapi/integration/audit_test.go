package integration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tenants/audit"
)

// queryAuditLog returns the audit rows that match query, newest first.
func (w *testEnv) queryAuditLog(query string, headers ...string) []map[string]any {
	w.t.Helper()
	resp := w.call("GET", "/admin/v1/audit"+query, "", headers...)
	p := struct{ Items []map[string]any }{}
	err := json.Unmarshal(resp.body, &p)
	require.NoError(w.t, err, "%s", resp.body)
	require.Equal(w.t, 200, resp.status, "%s", resp.body)
	return p.Items
}

func TestAuditTellsWhoChangedWhat(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk","description":"Takes orders"}`, "X-Request-Id", "r-1")
	w.expectJSON(200, "PATCH", "/admin/v1/roles/clerk", `{"description":"Takes \u202e\u001b[31m orders"}`)
	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	require.Equal(t, 204, w.call("DELETE", "/admin/v1/roles/clerk", "").status)

	rows := w.queryAuditLog("?kind=role")
	require.Len(t, rows, 3)
	require.Equal(t, "delete", rows[0]["action"])
	require.Equal(t, "update", rows[1]["action"])
	require.Equal(t, "create", rows[2]["action"])

	first := rows[2]
	assert.Equal(t, "clerk", first["target"])
	assert.Equal(t, "r-1", first["request"])
	require.NotNil(t, first["address"])
	assert.True(t, strings.HasPrefix(first["actor"].(string), "token "), "%v", first)
	assert.Equal(t, "default", first["tenant"])
	assert.Equal(t, "map[description:Takes orders]", fmt.Sprint(rows[1]["before"]))
	assert.Equal(t, "map[description:Takes \u202e\u001b[31m orders]", fmt.Sprint(rows[1]["after"]))

	raw := w.call("GET", "/admin/v1/audit", "").body
	assert.False(t, bytes.ContainsAny(raw, "\u202e\u001b"), "%q", raw)

	for query, want := range map[string]int{
		"?action=delete&kind=role": 1, "?target=clerk": 3, "?actor=nobody": 0, "?until=1": 0, "?since=4000000000": 0,
		"?since=2020-01-01T00:00:00Z&target=clerk": 3,
	} {
		assert.Len(t, w.queryAuditLog(query), want, query)
	}
	w.expectProblem(400, "invalid_request", "since", "GET", "/admin/v1/audit?since=x", "")
}

func TestAuditLogIsPaged(t *testing.T) {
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
		if next, hasMore := page["next_cursor"].(string); hasMore {
			query = "?limit=3&cursor=" + next
		}
	}
	assert.Equal(t, "r6 r5 r4 r3 r2 r1 r0", strings.Join(seen, " "))
}

// TestAuditExportHoldsTheMatchingRows checks that an export contains the rows that match the search, oldest first.
func TestAuditExportHoldsTheMatchingRows(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, name := range []string{"clerk", "cook", "clerk2"} {
		w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"`+name+`"}`)
	}
	require.Equal(t, 204, w.call("DELETE", "/admin/v1/roles/clerk", "").status)
	for query, want := range map[string]string{
		"": "clerk cook clerk2 clerk", "?target=clerk": "clerk clerk",
		"?action=create&since=2020-01-01T00:00:00Z": "clerk cook clerk2", "?until=1": "", "?since=4000000000": "",
	} {
		resp := w.call("GET", "/admin/v1/audit/export"+query, "")
		var got []string
		for line := range strings.Lines(string(resp.body)) {
			row := struct{ Target string }{}
			require.NoError(t, json.Unmarshal([]byte(line), &row))
			got = append(got, row.Target)
		}
		assert.Equal(t, 200, resp.status, "%q: %q", query, got)
		assert.Equal(t, want, strings.Join(got, " "), "%q", query)
	}
	w.expectProblem(400, "invalid_request", "until", "GET", "/admin/v1/audit/export?until=x", "")
}

// TestTenantsHaveSeparateAuditLogs checks that each tenant has a self-contained log that other tenants cannot read.
func TestTenantsHaveSeparateAuditLogs(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"ours"}`)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/roles", `{"name":"theirs"}`)
	acmeResp := w.call("GET", "/t/acme/admin/v1/audit/export", "", "Authorization", "Bearer "+acmeToken)
	assert.Equal(t, 200, acmeResp.status, "%s", acmeResp.body)
	assert.NotContains(t, string(acmeResp.body), "ours")
	assert.True(t, strings.HasPrefix(string(acmeResp.body), `{"seq":1,`), "%s", acmeResp.body)
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/audit", "", "Authorization", "Bearer "+acmeToken)
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/audit/export", "", "Authorization", "Bearer "+acmeToken)
	assert.NotContains(t, string(w.call("GET", "/admin/v1/audit", "").body), "theirs", "another tenant's rows")
}

// TestTamperedAuditExportIsDetected checks that any change to an exported log is detected at the first modified row.
func TestTamperedAuditExportIsDetected(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 5 {
		w.expectJSON(201, "POST", "/admin/v1/roles", fmt.Sprintf(`{"name":"r%d"}`, i))
	}

	resp := w.call("GET", "/admin/v1/audit/export", "")
	v, err := audit.Verify(bytes.NewReader(resp.body))
	require.NoError(t, err, "%+v %v: %s", v, err, resp.body)
	require.Equal(t, 5, v.Rows, "%+v %v", v, err)
	require.EqualValues(t, 1, v.First, "%+v %v", v, err)
	require.EqualValues(t, 5, v.Last, "%+v %v", v, err)
	require.Len(t, v.Hash, 64, "%+v %v", v, err)

	lines := strings.SplitAfter(strings.TrimSpace(string(resp.body)), "\n")
	for name, tt := range map[string]struct {
		text string
		seq  uint64
	}{
		"another name":       {strings.Replace(string(resp.body), `"target":"r2"`, `"target":"r9"`, 1), 3},
		"a row taken out":    {lines[0] + lines[2] + lines[3], 2},
		"the beginning gone": {lines[1] + lines[2], 1},
		"two rows swapped":   {lines[0] + lines[2] + lines[1], 2},
		"a row twice":        {lines[0] + lines[0], 2},
		"no hash":            {lines[0] + `{"seq":2}`, 2},
	} {
		var tampered *audit.TamperedError
		_, err := audit.Verify(strings.NewReader(tt.text))
		require.ErrorAs(t, err, &tampered, name)
		assert.Equal(t, tt.seq, tampered.Seq, name)
	}
}

// TestAuditHoldsNoSecret sets a secret wherever an administrator can and checks that none is logged.
func TestAuditHoldsNoSecret(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	const planted = "pl4nted-s3cret-value"
	w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"ann","password":"`+planted+`"}`)
	resp := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app","grant_types":["client_credentials"]}`)
	rotated := w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", `{}`)
	w.expectJSON(201, "POST", "/admin/v1/key-managers", strings.Replace(acme, "wrench-7", planted, 1))
	gateway := w.expectJSON(201, "POST", "/admin/v1/gateways", `{"name":"edge"}`)
	log := string(w.call("GET", "/admin/v1/audit/export", "").body)
	for _, secret := range []any{planted, resp["client_secret"], rotated["client_secret"], gateway["credential"], adminToken, "$argon2id$"} {
		text, _ := secret.(string)
		assert.NotEmpty(t, text, "%v is in the log, or was not made", secret)
		assert.NotContains(t, log, text, "%v is in the log, or was not made", secret)
	}
	assert.Equal(t, 6, strings.Count(log, "\n"), log)
}

// TestFloodOfFailedLoginsUsesFewAuditRows checks that failed authentications are audited, and that a flood of them
// uses few rows and hides no other events.
func TestFloodOfFailedLoginsUsesFewAuditRows(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 5003 {
		w.svc.Events.Count(audit.Event{Action: "refuse", Kind: "credentials", Address: fmt.Sprintf("192.0.2.%d:%d", i%250, i)})
	}
	w.svc.Events.Count(audit.Event{Tenant: "nobodys", Action: "guess", Kind: "credentials"})
	w.svc.Events.Count(audit.Event{Tenant: "acme", Action: "lock", Kind: "account", Target: "ann"})
	w.svc.Events.Flush(t.Context())
	assert.Empty(t, w.queryAuditLog("?action=lock", "Authorization", "Bearer "+adminToken), "another tenant's")
	none := w.queryAuditLog("?action=guess")
	require.Len(t, none, 1, "of a tenant that is not there")
	assert.Equal(t, "nobodys", none[0]["tenant"], "of a tenant that is not there")
	rows := w.queryAuditLog("?action=refuse")
	assert.Len(t, rows, 11)
	total := 0.0
	for _, r := range rows {
		total += r["count"].(float64)
	}
	assert.EqualValues(t, 5003, total)
}

// TestMemberRemovalIsAuditedFirst checks that a member is not removed unless the audit row can be written
// first.
func TestMemberRemovalIsAuditedFirst(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.call("DELETE", "/admin/v1/cluster/members/n2", "")
	require.Less(t, resp.status, 300, "%s", resp.body)
	rows := w.queryAuditLog("?action=DELETE")
	require.Len(t, rows, 1)
	assert.Equal(t, "/admin/v1/cluster/members/n2", rows[0]["kind"])
}

// TestTrimmedAuditLogStillVerifies checks that a log still verifies after repeated retention trims, but not after other
// removal of its first rows.
func TestTrimmedAuditLogStillVerifies(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	trim := &audit.Trimmer{View: w.View, Propose: w.Propose, Keep: -time.Hour} // any row is too old
	first := uint64(1)
	for round := range 3 {
		for i := range 4 {
			w.expectJSON(201, "POST", "/admin/v1/roles", fmt.Sprintf(`{"name":"r%d-%d"}`, round, i))
		}
		require.NoError(t, trim.Run(t.Context()))
		after := w.call("GET", "/admin/v1/audit/export", "").body
		v, err := audit.Verify(bytes.NewReader(after))
		require.NoError(t, err, "round %d: %s", round, after)
		require.Greater(t, v.First, first, "round %d", round)
		first = v.First
		var tampered *audit.TamperedError
		_, rest, _ := bytes.Cut(after, []byte("\n"))
		_, err = audit.Verify(bytes.NewReader(rest))
		assert.ErrorAs(t, err, &tampered, "round %d", round)
	}
}
