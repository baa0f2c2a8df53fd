package e2e

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/tools/proc"
)

// awaitCutOff waits until n reports that it serves without a leader.
func (w *testEnv) awaitCutOff(n *node) {
	w.await(n.name+" to be cut off", func(ctx context.Context) error {
		var health struct{ Status string }
		if err := n.Call(ctx, http.MethodGet, "/readyz?allow=outage", nil, &health); err != nil || health.Status == "outage" {
			return err
		}
		return errors.New(health.Status)
	})
}

func TestKeysStayPublishedWithoutALeader(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	home := w.bootstrapNode("n1")
	far := w.prepareJoin(home, "n2", "nonvoter").run()
	home.kill()
	w.awaitCutOff(far)
	far.kill()
	far.launch()
	for _, path := range []string{"/oauth2/jwks", "/.well-known/openid-configuration"} {
		w.await(path+" after a restart", func(ctx context.Context) error { return far.Call(ctx, http.MethodGet, path, nil, nil) })
	}
	_, err := far.IssueToken(w.stepContext(), w.client, "")
	assert.Equal(t, 503, proc.StatusOf(err))
	for _, probe := range []string{"/readyz", "/readyz?allow=outage"} { // or a rollout would go on to the next node
		assert.Equal(t, 503, proc.StatusOf(far.Call(w.stepContext(), http.MethodGet, probe, nil, nil)), probe)
	}

	home.run()
	w.await("the probe after the node has rejoined", func(ctx context.Context) error {
		return far.Call(ctx, http.MethodGet, "/readyz?allow=outage", nil, nil)
	})
}

func TestOutageModeSurvivesARestartWithoutTheWorkloadsIssuer(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	home := w.bootstrapNode("n1")
	far := w.prepareJoin(home, "n2", "nonvoter").run()
	assert.Contains(t, w.cli(home, "", "tenant", "set", "default", "outage_bound=25h").err, "at most 24 hours")
	require.Zero(t, w.cli(home, "", "tenant", "set", "default", "outage_bound=1h").code)
	assert.Contains(t, w.cli(home, "", "export").out, "outage_bound")
	idp := testpeer.NewIssuer(t, "ci", "none")
	record := map[string]any{"issuer": idp.URL, "jwks_uri": idp.URL + "/jwks", "audiences": []string{"keyraft"}}
	require.NoError(t, home.Write(w.stepContext(), http.MethodPost, "/admin/v1/trusted-issuers", record, nil))
	jobs := must(home.CreateClient(w.stepContext(), map[string]any{"grant_types": []string{bearerGrant}}))(t)
	jwt := idp.Token("k1", map[string]any{"sub": "build", "aud": "keyraft", "iat": time.Now().Unix(), "exp": time.Now().Unix() + 1800})
	form := url.Values{"grant_type": {bearerGrant}, "assertion": {jwt}}
	must(far.RequestToken(w.stepContext(), jobs, form))(t)
	fields := map[string]any{"grant_types": []string{"client_credentials"}, "access_token_format": "opaque"}
	opaque := must(far.IssueToken(w.stepContext(), must(far.CreateClient(w.stepContext(), fields))(t), ""))(t)
	edge := w.startGateway("g1", []*node{home, far}, "--max-staleness", "2s")

	home.kill()
	idp.Close()
	w.awaitCutOff(far)
	far.kill()
	far.run()
	w.awaitCutOff(far)
	token := must(far.RequestToken(w.stepContext(), jobs, form))(t)
	assert.True(t, must(far.IsActive(w.stepContext(), jobs, token))(t))
	edge.assertResult(t, token, 204, "")
	edge.assertResult(t, opaque, 204, "")
	assert.NoError(t, edge.Call(w.stepContext(), http.MethodGet, "/readyz?allow=outage", nil, nil))
	status := w.cli(far, "", "operator", "status")
	assert.Contains(t, status.out+status.err, "in outage mode")

	far.kill()
	home.run()
	receipt := w.cli(home, "", "token", "revoke", "--client-id", jobs.ID, "--wait", "gateways", "--timeout", "1s")
	assert.Contains(t, receipt.out, "node n2 is cut off")
	assert.NotZero(t, receipt.code)
	assert.False(t, must(home.IsActive(w.stepContext(), jobs, token))(t))
}

func TestReceiptsNameANodeThatStillServesADeletedTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	home := w.bootstrapNode("n1")
	far := w.prepareJoin(home, "n2", "nonvoter").run()
	require.Zero(t, w.cli(far, "", "tenant", "create", "acme").code)
	require.Zero(t, w.cli(far, "", "tenant", "set", "acme", "outage_bound=1h").code)
	far.kill()

	receipt := w.cli(home, "", "tenant", "delete", "acme", "--force", "--yes", "--wait", "gateways", "--timeout", "1s")
	assert.Contains(t, receipt.out, "node n2 is cut off")
	assert.NotZero(t, receipt.code)

	w.await("the tenant's name to be free", func(ctx context.Context) error {
		return home.Call(ctx, http.MethodPost, "/admin/v1/tenants", map[string]any{"id": "acme"}, nil)
	})
	receipt = w.cli(home, "", "token", "revoke", "--all", "--tenant", "acme", "--yes", "--wait", "gateways", "--timeout", "1s")
	assert.Contains(t, receipt.out, "node n2 is cut off", "a new tenant of that name")
}
