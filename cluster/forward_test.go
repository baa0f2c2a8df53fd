package cluster_test

import (
	"bytes"
	"context"
	"testing"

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

// TestABatchDecidedBeforeARestoreIsGone checks that the leader rejects a batch that a follower built on the
// state before a restore.
func TestABatchDecidedBeforeARestoreIsGone(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		leader := c.AnyNode()
		ctx := t.Context()
		var backup bytes.Buffer
		if _, err := leader.Backup(ctx, &backup); err != nil {
			t.Fatal(err)
		}
		before := leader.FSM().View().Epoch()
		restored, err := leader.Restore(ctx, &backup, member.RestoreOptions{})
		require.NoError(t, err)
		send := func(epoch uint64, target string) *peer.Outcome {
			return leader.TakeForwarded(ctx, "n2", &peer.Batch{Id: 7, Count: 1, Epoch: epoch, Envelopes: mustEncode(t, revokeClient(target))})
		}
		if o := send(before, "old"); o.GetCode() != cluster.CodeGone || o.GetId() != 7 {
			t.Errorf("decided at epoch %d, sent at %d: code %d", before, restored.Epoch, o.GetCode())
		}
		if o := send(restored.Epoch, "new"); o.GetCode() != cluster.CodeDone || len(o.GetResults()) != command.ResultSize {
			t.Errorf("decided at the present epoch: code %d, %d bytes of results", o.GetCode(), len(o.GetResults()))
		}
		if o := send(0, "unknown"); o.GetCode() != cluster.CodeDone {
			t.Errorf("decided by a node that knows no epoch yet: code %d", o.GetCode())
		}
	})
}

func TestALeaderTakesOnlyWhatNodesPropose(t *testing.T) {
	t.Parallel()
	one := mustEncode(t, revokeClient("c"))
	for name, b := range map[string]*peer.Batch{
		"nothing":               {},
		"fewer than it says":    {Count: 2, Envelopes: one},
		"more than it says":     {Count: 1, Envelopes: append(bytes.Clone(one), one...)},
		"a cut envelope":        {Count: 1, Envelopes: one[:len(one)-1]},
		"the leader's own kind": {Count: 1, Envelopes: mustEncode(t, &command.TermStart{})},
		"the cluster's clock":   {Count: 1, Envelopes: mustEncode(t, &command.ClockAdvance{To: 1})},
		"a second bootstrap":    {Count: 1, Envelopes: mustEncode(t, &command.Bootstrap{})},
	} {
		if err := cluster.Forwardable(b); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
	if err := cluster.Forwardable(&peer.Batch{Count: 1, Envelopes: one}); err != nil {
		t.Errorf("an honest batch: %v", err)
	}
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
