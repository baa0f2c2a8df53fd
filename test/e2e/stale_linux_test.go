package e2e

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestDisabledClientsTokensFromAPartitionAreRejected disables a client while a node is partitioned. Gateways and other
// nodes must reject the tokens that this node still issues. It must stop issuing at its staleness limit.
func TestDisabledClientsTokensFromAPartitionAreRejected(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	k := newProxyNetwork(w)
	_, nodes := w.startCluster(func(name string) []string { return append(k.addProxy(name), "--staleness-bound", "6s") })
	leader := w.awaitLeader(nodes...)
	alone := without(nodes, leader)[0]
	rest := without(nodes, alone)
	g := w.startGateway("gw1", rest)
	client := must(leader.CreateClient(w.stepContext(), map[string]any{"client_id": "doomed"}))(t)
	must(alone.IssueToken(w.stepContext(), client, ""))(t)

	k.isolate(alone.name)
	mustWrite(w, leader, admin.PatchClient(client.ID, admin.ClientPatch{"enabled": false}))
	var issued []string
	var refusal error
	for ctx := w.stepContext(); refusal == nil && ctx.Err() == nil; {
		var token string
		if token, refusal = alone.IssueToken(ctx, client, ""); refusal == nil && len(issued) < 50 {
			issued = append(issued, token)
		}
	}
	assert.NotEmpty(t, issued, "it issued nothing within its staleness bound")
	assert.Equal(t, http.StatusServiceUnavailable, proc.StatusOf(refusal), "past its bound it refuses with %v, want 503", refusal)
	for i, token := range issued {
		w.await("the gateway to have heard", func(ctx context.Context) error {
			v, err := g.Validate(ctx, token)
			if err == nil && (v.Status != http.StatusUnauthorized || v.Reason != "revoked") {
				err = fmt.Errorf("token %d of %d: %d %s", i, len(issued), v.Status, v.Reason)
			}
			return err
		})
		for _, n := range rest {
			assert.False(t, must(n.IsActive(w.stepContext(), w.client, token))(t), "%s calls token %d active", n.name, i)
		}
	}
	k.heal()
	w.await("the node to follow", func(ctx context.Context) error {
		if _, err := alone.IssueToken(ctx, client, ""); proc.StatusOf(err) != http.StatusUnauthorized {
			return fmt.Errorf("a disabled client gets %w", err)
		}
		return nil
	})
	w.equalChecksums(nodes...)
}
