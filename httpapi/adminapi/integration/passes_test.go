package integration

import (
	"bufio"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// TestPassOpensOnlyTheWatchEndpoint checks that callers who may view the cluster can get a pass. It is valid only
// for the watch endpoint, from the nodes' own pages, until it or its admin token expires.
func TestPassOpensOnlyTheWatchEndpoint(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const watch = "/admin/v1/cluster/watch"
	form := func(pass string) string { return url.Values{"pass": {pass}}.Encode() }
	bare := []string{"Authorization", "", "Content-Type", "application/x-www-form-urlencoded"}
	passOf := func(token string) string {
		t.Helper()
		result := w.expectJSON(201, "POST", "/admin/v1/cluster/passes", "", "Authorization", "Bearer "+token)
		ends := int64(result["expires_at"].(float64)) - time.Now().Unix()
		assert.GreaterOrEqual(t, ends, int64(890))
		assert.LessOrEqual(t, ends, int64(900))
		return result["pass"].(string)
	}
	pass := passOf(adminToken)

	for _, origin := range []string{"", "http://node2:9763"} {
		req, err := http.NewRequestWithContext(t.Context(), "POST", "http://node"+watch, strings.NewReader(form(pass)))
		require.NoError(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if origin != "" {
			req.Header.Set("Origin", origin)
		}
		resp, err := w.http.Do(req)
		require.NoError(t, err)
		lines, event := bufio.NewScanner(resp.Body), ""
		for lines.Scan() && event == "" {
			event, _ = strings.CutPrefix(lines.Text(), "data: ")
			if event == lines.Text() {
				event = ""
			}
		}
		_ = resp.Body.Close() // it would go on for 15 s
		assert.Equal(t, 200, resp.StatusCode, "from %q: %v", origin, resp.Header)
		assert.Equal(t, origin, resp.Header.Get("Access-Control-Allow-Origin"), "from %q", origin)
		assert.Empty(t, resp.Header.Get("Access-Control-Allow-Credentials"), "from %q", origin)
		assert.Contains(t, event, `"leader_id":"n1"`, "from %q", origin)
		assert.Contains(t, event, `"members":[{"id":"n1"`, "from %q", origin)
	}
	for _, origin := range []string{"https://evil.example", "http://node2:9763.evil.example", "http://node2", "https://node2:9763", "null"} {
		a := w.expectProblem(403, "access_denied", "", "POST", watch, form(pass), append(bare, "Origin", origin)...)
		assert.Empty(t, a.header.Get("Access-Control-Allow-Origin"), "%s is let in", origin)
	}

	for name, what := range map[string]string{
		"none": "", "a longer one": pass + "A", "a shorter one": pass[:len(pass)-1], "an admin token": adminToken,
		"a cursor": "AAAA", "another's": strings.ToUpper(pass),
	} {
		t.Log(name)
		w.expectProblem(401, "invalid_token", "", "POST", watch, form(what), bare...)
	}
	// an admin token does not replace the pass
	w.expectProblem(401, "invalid_token", "", "POST", watch, "", "Content-Type", "application/x-www-form-urlencoded")
	for _, path := range []string{"cluster/metrics", "cluster/status", "cluster/members", "cluster/snapshot", "clients"} {
		w.expectProblem(401, "invalid_token", "", "GET", "/admin/v1/"+path, "", "Authorization", "Bearer "+pass)
	}
	// a pass cannot create passes
	w.expectProblem(401, "invalid_token", "", "POST", "/admin/v1/cluster/passes", "", "Authorization", "Bearer "+pass)
	w.expectProblem(403, "insufficient_scope", "", "POST", "/admin/v1/cluster/passes", "", "Authorization", "Bearer "+acmeToken)

	w.mustApply(&command.PutAdminToken{Hash: w.Hash("another-operators-token-0123456789"), Token: &state.AdminToken{Id: "another"}})
	second := passOf("another-operators-token-0123456789")
	w.mustApply(&command.DeleteTenantToken{Id: "another"})
	w.expectProblem(401, "invalid_token", "", "POST", watch, form(second), bare...)

	w.clockOffset.Store(int64(15 * time.Minute))
	w.expectProblem(401, "invalid_token", "", "POST", watch, form(pass), bare...)
}

// TestMetricsStreamEndsWhenItsTokenIsRevoked checks that the metrics stream ends at the next event once the admin token
// behind it, or behind its pass, is revoked.
func TestMetricsStreamEndsWhenItsTokenIsRevoked(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const token = "another-operators-token-0123456789"
	w.mustApply(&command.PutAdminToken{Hash: w.Hash(token), Token: &state.AdminToken{Id: "another"}})
	pass := w.expectJSON(201, "POST", "/admin/v1/cluster/passes", "", "Authorization", "Bearer "+token)["pass"].(string)

	var streams []*bufio.Reader
	for _, ask := range []struct{ method, path, body string }{{"GET", "metrics", ""}, {"POST", "watch", url.Values{"pass": {pass}}.Encode()}} {
		req, err := http.NewRequestWithContext(t.Context(), ask.method, "http://node/admin/v1/cluster/"+ask.path, strings.NewReader(ask.body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		resp, err := w.http.Do(req)
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		streams = append(streams, bufio.NewReader(resp.Body))
	}

	next := func(stream *bufio.Reader) bool {
		for {
			line, err := stream.ReadString('\n')
			if err != nil || strings.HasPrefix(line, "data: ") {
				return err == nil
			}
		}
	}

	for _, stream := range streams {
		assert.True(t, next(stream), "nothing is told")
	}

	w.mustApply(&command.DeleteTenantToken{Id: "another"})
	for i, stream := range streams {
		reports := 0
		for next(stream) {
			reports++
		}
		// one event may have been in flight
		assert.LessOrEqual(t, reports, 1, "stream %d", i)
	}
}

// TestPassHoldersCannotCrowdOutOperators checks that operators can still watch when pass holders use all streams
// available to passes.
func TestPassHoldersCannotCrowdOutOperators(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	pass := w.expectJSON(201, "POST", "/admin/v1/cluster/passes", "")["pass"].(string)
	full := false
	for range 100 {
		req, err := http.NewRequestWithContext(t.Context(), "POST", "http://node/admin/v1/cluster/watch",
			strings.NewReader(url.Values{"pass": {pass}}.Encode()))
		require.NoError(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		resp, err := w.http.Do(req)
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		full = full || resp.StatusCode == 429
	}
	a := w.call("GET", "/admin/v1/cluster/metrics?events=1", "")
	require.True(t, full)
	assert.Equal(t, 200, a.status)
}

// TestMetricsStreamReportsBackups checks that the metrics stream reports each backup's progress and outcome, even
// after its initiator disconnects.
func TestMetricsStreamReportsBackups(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	require.Equal(t, 200, w.call("GET", "/admin/v1/cluster/snapshot", "").status)
	w.expectJSON(200, "POST", "/admin/v1/cluster/snapshot", "12345", "Content-Type", "application/octet-stream")
	var running error = &member.RefusedError{Kind: member.Conflict, Code: "restore_running", Reason: "another restore is running; wait for it"}
	w.clusterErr.Store(&running)
	w.expectJSON(409, "POST", "/admin/v1/cluster/snapshot", "123", "Content-Type", "application/octet-stream")

	reports := w.svc.Backups.List()
	require.Len(t, reports, 3)
	for i, want := range []struct {
		kind, state, err string
		size             int64
		epoch            uint64
	}{{"save", "done", "", 0, 0}, {"restore", "done", "", 5, 2}, {"restore", "failed", "another restore is running; wait for it", 3, 0}} {
		got := reports[i]
		assert.Equal(t, want.kind, got.Kind, "report %d", i)
		assert.Equal(t, want.state, got.State, "report %d", i)
		assert.Equal(t, want.err, got.Error, "report %d", i)
		assert.Equal(t, want.size, got.Size, "size in report %d", i)
		assert.Equal(t, want.epoch, got.Epoch, "epoch in report %d", i)
		if got.Size != 0 {
			assert.Equal(t, got.Size, got.Bytes, "bytes in report %d", i)
		}
		assert.NotZero(t, got.Bytes, "bytes in report %d", i)
		assert.NotZero(t, got.BeganAt, "start of report %d", i)
		assert.NotZero(t, got.EndedAt, "end of report %d", i)
	}

	resp := w.call("GET", "/admin/v1/cluster/metrics?events=1", "")
	assert.Contains(t, string(resp.body), `"backups":[{"node_id":"n1","id":1,"kind":"save"`)

	for range 9 {
		w.expectJSON(409, "POST", "/admin/v1/cluster/snapshot", "123", "Content-Type", "application/octet-stream")
	}
	reports = w.svc.Backups.List()
	require.Len(t, reports, 5)
	assert.EqualValues(t, 12, reports[4].ID)
}
