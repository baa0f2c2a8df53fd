package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const clusterFeed = "/admin/v1/cluster/audit/feed"

// startWaiting asks a feed for its next rows, and returns once the node has the request.
func (w *testEnv) startWaiting(t *testing.T, feed, token string) <-chan response {
	position := w.expectJSON(200, "GET", feed+"?after=now", "")["position"].(string)
	answer, reads := make(chan response, 1), w.Reads.Load()
	go func() {
		defer close(answer) // a call that fails ends this goroutine
		answer <- w.call("GET", feed+"?kind=role&wait=1m&after="+position, "", "Authorization", "Bearer "+token)
	}()
	testwait.Until(t, "the request has its view", func() bool { return w.Reads.Load() > reads })
	return answer
}

func TestAuditFeedWaitsForAMatchingRow(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	answer := w.startWaiting(t, clusterFeed, adminToken)
	w.expectJSON(201, "POST", "/admin/v1/groups", `{"name":"staff"}`)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/roles", `{"name":"clerk"}`)
	body := string((<-answer).body)
	assert.Contains(t, body, `"tenant":"acme","row":{"seq":1,`)
	assert.NotContains(t, body, "staff")
}

func TestAuditFeedGivesNothingToATokenThatWasDeletedWhileItWaited(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	token := w.expectJSON(201, "POST", "/admin/v1/tenants/acme/admin-tokens", `{}`)
	answer := w.startWaiting(t, "/t/acme/admin/v1/audit/feed", token["token"].(string))
	w.mustApply(&command.DeleteTenantToken{Tenant: "acme", Id: token["id"].(string)})
	w.expectJSON(201, "POST", "/t/acme/admin/v1/groups", `{"name":"staff"}`)
	assert.Equal(t, 401, (<-answer).status)
}

func TestAuditFeedSaysWhyItCannotContinue(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	position := w.expectJSON(200, "GET", clusterFeed, "")["position"].(string)
	w.expectProblem(400, "invalid_request", "after", "GET", clusterFeed+"?after=7", "")
	w.expectProblem(400, "invalid_request", "wait", "GET", clusterFeed+"?wait=-1s", "")
	w.expectProblem(410, "position_unknown", "after", "GET", "/admin/v1/audit/feed?after="+position, "")
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	require.NoError(t, (&audit.Trimmer{View: w.View, Propose: w.Propose, Keep: -time.Hour}).Run(t.Context()))
	w.expectProblem(410, "position_expired", "after", "GET", clusterFeed+"?after="+position, "")
}
