package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestAProcessRejoins sets n2 back to an older copy of its folder, so that n2 and n3 go on without
// writes that n1 has applied. The process of n1 must rejoin by itself. Afterwards the command that a
// damaged log names must bring n1 back too.
func TestAProcessRejoins(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]
	stop := func(n *node) { n.proc.Terminate(testwait.Patience) }
	older := filepath.Join(t.TempDir(), "older")
	stop(n2)
	require.NoError(t, os.CopyFS(older, os.DirFS(n2.dir)))
	stop(n3)
	n2.run()
	for range 10 {
		must(n1.CreateClient(w.stepContext(), map[string]any{"client_name": "lost"}))(t)
	}
	lostTerm := must(n1.GetStatus(w.stepContext()))(t).Term
	n2.kill()
	stop(n1)
	require.NoError(t, os.RemoveAll(n2.dir))
	require.NoError(t, os.Rename(older, n2.dir))
	n2.launch()
	n3.run()
	n2.awaitReady()
	w.await("a term above that of the lost writes", func(ctx context.Context) error { // or n1 might win, and lose nothing
		w.cli(n2, "", "operator", "transfer-leader")
		s, err := n2.GetStatus(ctx)
		if err == nil && s.Term <= lostTerm {
			err = errors.New("not yet")
		}
		return err
	})
	token := must(n2.IssueToken(w.stepContext(), w.client, ""))(t)
	must(n2.RevokeTarget(w.stepContext(), map[string]any{"token": token}, 0))(t)
	n1.run()
	active, err := n1.IsActive(w.stepContext(), w.client, token)
	require.NoError(t, err, "the revoked token is active at n1")
	assert.False(t, active, "the revoked token is active at n1")
	assert.Contains(t, n1.proc.ReadLog(), "sets its data aside", "n1 does not say what happened")
	w.equalChecksums(nodes...)

	got := w.cli(nil, "", "operator", "repair", n1.dir)
	assert.Equal(t, 2, got.code, "the repair of a running node: %s", got.err)
	assert.Contains(t, got.err, "in use", "the repair of a running node")
	stop(n1)
	require.NoError(t, os.Truncate(filepath.Join(n1.dir, "raft.db"), 9000))
	got = w.cli(nil, "", n1.args()...)
	require.Equal(t, 1, got.code, "the start with a damaged log: %s", got.err)
	require.Contains(t, got.err, "keyraft operator repair "+n1.dir, "the start with a damaged log")
	got = w.cli(nil, "", "operator", "repair", n1.dir)
	require.Zero(t, got.code, "the repair: %s", got.err)
	require.Contains(t, got.out, "set-aside", "the repair")
	n1.run()
	w.equalChecksums(nodes...)
}
