package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tools/proc"
)

// TestIsolatedLeaderStopsServing isolates the leader. It must stop serving writes and linearizable reads, and issue JWTs
// only until its staleness limit. The others must elect a leader. After the partition heals, all nodes must
// agree and keep all acknowledged writes.
func TestIsolatedLeaderStopsServing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	k := newProxyNetwork(w)
	const bound = 6 * time.Second
	_, nodes := w.startCluster(func(name string) []string { return append(k.addProxy(name), "--staleness-bound", bound.String()) })
	old := w.awaitLeader(nodes...)
	rest := without(nodes, old)
	before := must(old.CreateClient(w.stepContext(), nil))(t)
	token := must(old.IssueToken(w.stepContext(), w.client, ""))(t)

	k.isolate(old.name)
	cut := time.Now()
	stopped := make(chan time.Duration, 1)
	go func() { // until the first refusal
		issued := 0
		for ctx := w.stepContext(); ctx.Err() == nil; issued++ {
			late := time.Now().After(cut.Add(bound + time.Second)) // before the request, so a slow answer does no harm
			if _, err := old.IssueToken(ctx, w.client, ""); err == nil && late {
				t.Errorf("the minority issues tokens beyond its staleness bound of %s", bound)
			} else if err == nil {
				continue
			} else if proc.StatusOf(err) != http.StatusServiceUnavailable || !strings.Contains(err.Error(), "fresh") {
				t.Errorf("the minority refuses a token with %v; want 503 and the reason", err)
			}
			break
		}
		assert.NotZero(t, issued, "the minority issued nothing within its staleness bound")
		stopped <- time.Since(cut)
	}()
	next := w.awaitLeader(rest...)
	t.Logf("%s leads %s after the cut", next.name, time.Since(cut).Round(time.Millisecond))
	r := must(rest[0].RevokeTarget(w.stepContext(), map[string]any{"token": token}, 0))(t)
	during := must(rest[1].CreateClient(w.stepContext(), nil))(t)

	err := old.Call(w.stepContext(), http.MethodPost, "/admin/v1/clients",
		map[string]any{"client_id": "never", "grant_types": []string{"client_credentials"}}, nil)
	assert.Equal(t, http.StatusServiceUnavailable, proc.StatusOf(err), "a write at the minority is answered with %v; want 503", err)
	active, err := old.IsActive(w.stepContext(), w.client, token)
	assert.Error(t, err, "I2: the minority introspects: active %v", active)
	took := <-stopped
	t.Logf("the minority issues no token %s after the cut", took.Round(time.Millisecond))
	_, err = w.fetchDelta(w.stepContext(), old, r.Seq, 0)
	assert.Equal(t, http.StatusConflict, proc.StatusOf(err), "the minority answers a poll since %d with %v, want 409", r.Seq, err)

	k.heal()
	w.await("the old leader to follow", func(ctx context.Context) error {
		_, err := old.IssueToken(ctx, w.client, "")
		return err
	})
	active, err = old.IsActive(w.stepContext(), w.client, token)
	require.NoError(t, err, "I2")
	assert.False(t, active, "I2")
	w.equalChecksums(nodes...)
	w.assertWritesKept(map[string]time.Time{before.ID: {}, during.ID: {}}, nodes...)
	for _, n := range nodes {
		w.assertNoSeqGaps(n, map[uint64]bool{r.Seq: true})
	}
}
