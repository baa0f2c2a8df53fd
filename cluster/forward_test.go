package cluster_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

func mustEncode(t *testing.T, c command.Command) []byte {
	t.Helper()
	e, err := command.Encode(c, command.Key{1}, [8]byte{}, false)
	require.NoError(t, err)
	return e
}

func revokeClient(id string) *command.Revoke {
	return &command.Revoke{Tenant: "default", TargetKind: "client", Target: id, ExpiresAt: 4_000_000_000}
}

// TestABatchFromBeforeARestoreIsRejected checks that the leader rejects a batch that a follower built on the
// state before a restore.
func TestABatchFromBeforeARestoreIsRejected(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		leader := c.AnyNode()
		ctx := t.Context()
		var backup bytes.Buffer
		_, err := leader.Backup(ctx, &backup)
		require.NoError(t, err)
		before := leader.FSM().View().Epoch()
		restored, err := leader.Restore(ctx, &backup, member.RestoreOptions{})
		require.NoError(t, err)
		send := func(epoch uint64, target string) *peer.Outcome {
			return leader.TakeForwarded(ctx, "n2", &peer.Batch{Id: 7, Count: 1, Epoch: epoch, Envelopes: mustEncode(t, revokeClient(target))})
		}
		o := send(before, "old")
		assert.Equal(t, cluster.CodeGone, o.GetCode(), "decided at epoch %d, sent at %d", before, restored.Epoch)
		assert.EqualValues(t, 7, o.GetId(), "decided at epoch %d, sent at %d", before, restored.Epoch)
		o = send(restored.Epoch, "new")
		assert.Equal(t, cluster.CodeDone, o.GetCode(), "decided at the present epoch")
		assert.Len(t, o.GetResults(), command.ResultSize, "decided at the present epoch")
		o = send(0, "unknown")
		assert.Equal(t, cluster.CodeDone, o.GetCode(), "decided by a node that knows no epoch yet")
	})
}

func TestALeaderTakesOnlyWhatNodesPropose(t *testing.T) {
	t.Parallel()
	envelope := mustEncode(t, revokeClient("c"))
	for name, b := range map[string]*peer.Batch{
		"nothing":               {},
		"fewer than it says":    {Count: 2, Envelopes: envelope},
		"more than it says":     {Count: 1, Envelopes: append(bytes.Clone(envelope), envelope...)},
		"a cut envelope":        {Count: 1, Envelopes: envelope[:len(envelope)-1]},
		"the leader's own kind": {Count: 1, Envelopes: mustEncode(t, &command.TermStart{})},
		"the cluster's clock":   {Count: 1, Envelopes: mustEncode(t, &command.ClockAdvance{To: 1})},
		"a second bootstrap":    {Count: 1, Envelopes: mustEncode(t, &command.Bootstrap{})},
	} {
		assert.Error(t, cluster.Forwardable(b), "%s is taken", name)
	}
	assert.NoError(t, cluster.Forwardable(&peer.Batch{Count: 1, Envelopes: envelope}), "an honest batch")
}

func TestAFollowerTakesNoBatch(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		f := c.Followers()[0]
		o := f.TakeForwarded(context.Background(), "n9", &peer.Batch{Id: 1, Count: 1, Envelopes: mustEncode(t, revokeClient("c"))})
		if o.GetCode() != cluster.CodeNotDone {
			t.Errorf("code %d: a forwarded batch is never forwarded on", o.GetCode())
		}
	})
}
