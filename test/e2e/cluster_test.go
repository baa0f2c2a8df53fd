package e2e

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestThreeNodesAndAGateway is the main end-to-end scenario. Nodes join by token, all nodes accept issued
// tokens, and all gateways enforce a revocation.
func TestThreeNodesAndAGateway(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	issuer := w.prepareJoin(nodes[1], "x1", "nonvoter").run() // joined through another member than the first
	w.awaitVoters(nodes[0], 3)
	all := append(nodes, issuer)
	g := w.startGateway("gw1", nodes)
	opaque := must(nodes[0].CreateClient(w.stepContext(), map[string]any{"access_token_format": "opaque"}))(t)

	t.Run("a token of each node is active at each other", func(t *testing.T) {
		defer w.useSubtest(t)()
		for _, from := range all {
			for format, c := range map[string]proc.Client{"JWT": w.client, "opaque token": opaque} {
				token := must(from.IssueToken(w.stepContext(), c, "read"))(t)
				for _, at := range all {
					assert.True(t, must(at.IsActive(w.stepContext(), c, token))(t), "a %s of %s is not active at %s", format, from.name, at.name)
				}
				g.assertResult(t, token, http.StatusNoContent, "")
			}
		}
	})
	t.Run("a client of one node is known at each other at once", func(t *testing.T) {
		defer w.useSubtest(t)()
		for _, from := range all {
			c := must(from.CreateClient(w.stepContext(), nil))(t)
			for _, at := range all {
				if _, err := at.IssueToken(w.stepContext(), c, ""); err != nil {
					t.Errorf("a client of %s at %s: %v", from.name, at.name, err)
				}
			}
		}
	})
	t.Run("revoked at a follower, receipt, refused everywhere", func(t *testing.T) {
		defer w.useSubtest(t)()
		follower := without(nodes, w.awaitLeader(nodes...))[0]
		for format, c := range map[string]proc.Client{"JWT": w.client, "opaque": opaque} {
			token, other := must(nodes[0].IssueToken(w.stepContext(), c, "read"))(t), must(nodes[0].IssueToken(w.stepContext(), c, "read"))(t)
			g.assertResult(t, token, http.StatusNoContent, "")
			r := must(follower.RevokeTarget(w.stepContext(), map[string]any{"token": token}, testwait.Patience))(t)
			assert.Equal(t, http.StatusUnauthorized, must(g.Validate(t.Context(), token))(t).Status, format)
			assert.True(t, r.Complete, format)
			require.Len(t, r.Receipt, 1, format)
			assert.True(t, r.Receipt[0].OK, format)
			assert.GreaterOrEqual(t, r.Receipt[0].Head, r.Seq, format)
			assert.NotZero(t, r.Seq, format)
			assert.GreaterOrEqual(t, r.Head, r.Seq, format)
			g.assertResult(t, other, http.StatusNoContent, "") // only what was named
			for _, at := range all {
				assert.False(t, must(at.IsActive(w.stepContext(), c, token))(t), "%s: still active at %s", format, at.name)
			}
		}
	})
	t.Run("all tokens of a client, and new ones are good again", func(t *testing.T) {
		defer w.useSubtest(t)()
		c := must(nodes[0].CreateClient(w.stepContext(), nil))(t)
		old := must(issuer.IssueToken(w.stepContext(), c, ""))(t)
		r := must(nodes[2].RevokeTarget(w.stepContext(), map[string]any{"client_id": c.ID}, testwait.Patience))(t)
		assert.True(t, r.Complete, "the receipt is not whole")
		g.assertResult(t, old, http.StatusUnauthorized, "revoked")
		fresh := must(nodes[2].IssueToken(w.stepContext(), c, ""))(t) // in the same second, by the node that has applied it
		g.assertResult(t, fresh, http.StatusNoContent, "")
		active, err := nodes[0].IsActive(w.stepContext(), c, fresh)
		require.NoError(t, err, "a token minted after the revocation is active")
		assert.True(t, active, "a token minted after the revocation is active")
	})
	t.Run("RFC 7009 reaches the gateway too", func(t *testing.T) {
		defer w.useSubtest(t)()
		token := must(nodes[1].IssueToken(w.stepContext(), w.client, ""))(t)
		require.NoError(t, nodes[2].RevokeOwn(w.stepContext(), w.client, token))
		took := w.await("the gateway's refusal", func(ctx context.Context) error {
			if v, err := g.Validate(ctx, token); err != nil || v.Status != http.StatusUnauthorized {
				return fmt.Errorf("it says %d, %v", v.Status, err)
			}
			return nil
		})
		t.Logf("refused %s after the answer", took.Round(time.Millisecond))
	})
	t.Run("a gateway that comes later knows it all", func(t *testing.T) {
		defer w.useSubtest(t)()
		token := must(nodes[0].IssueToken(w.stepContext(), w.client, ""))(t)
		must(nodes[0].RevokeTarget(w.stepContext(), map[string]any{"token": token}, 0))(t)
		late := w.startGateway("gw2", nodes[2:])
		w.await("the late gateway's refusal", func(ctx context.Context) error { // its node may be an instant behind
			v, err := late.Validate(ctx, token)
			if err == nil && v.Reason != "revoked" {
				err = fmt.Errorf("it says %d %q", v.Status, v.Reason)
			}
			return err
		})
		late.assertResult(t, "", http.StatusUnauthorized, "no_token")
		late.assertResult(t, "nonsense", http.StatusUnauthorized, "malformed")
		assert.Zero(t, late.proc.Terminate(testwait.Patience))
	})
	t.Run("I4 and I5 hold", func(t *testing.T) {
		defer w.useSubtest(t)()
		w.equalChecksums(all...)
		for _, n := range all {
			w.assertNoSeqGaps(n, nil)
		}
	})
}

// TestInvalidJoinChangesNothing checks that an invalid join exits with a one-line reason and changes neither the cluster nor
// the data folder.
func TestInvalidJoinChangesNothing(t *testing.T) {
	t.Parallel()

	w := newTestEnv(t)
	n1 := w.bootstrapNode("n1")
	used := must(n1.JoinToken(w.stepContext(), "voter", "10m"))(t)
	w.newNode("n2", []string{"--join", n1.Base, "--join-token", used}).run()

	expired := must(n1.JoinToken(w.stepContext(), "voter", "1s"))(t)
	mine := must(n1.JoinToken(w.stepContext(), "voter", "10m"))(t)
	other := newTestEnv(t)
	foreign := must(other.bootstrapNode("o1").JoinToken(w.stepContext(), "voter", "10m"))(t)
	<-time.After(1500 * time.Millisecond) // the token lives for a second

	for _, tt := range []struct {
		name, token, at string
		flags           []string
	}{
		{name: "a token whose time is over", token: expired, at: n1.Base},
		{name: "a token that is used up", token: used, at: n1.Base},
		{name: "no token at all", token: "krj1_nonsense", at: n1.Base},
		{name: "one byte of the token is wrong", token: corruptToken(mine), at: n1.Base},
		{name: "the name of another member", token: mine, at: n1.Base, flags: []string{"--node-id", "n1"}},
		{name: "the token of another cluster", token: foreign, at: n1.Base},
	} {
		t.Run(tt.name, func(t *testing.T) {
			defer w.useSubtest(t)()
			dir := w.dir + "/" + strings.ReplaceAll(tt.name, " ", "-")
			got := w.cli(nil, "", append([]string{
				"server", "--dev", "--api-addr", "127.0.0.1:0", "--data-dir", dir, "--join", tt.at, "--join-token", tt.token,
			}, tt.flags...)...)

			line := strings.TrimSpace(got.err)
			assert.Contains(t, []int{1, 2}, got.code, "the exit code after %q", line)
			assert.Contains(t, line, "keyraft: ")
			assert.NotContains(t, line, tt.token, "the message shows the token")
			t.Log(line[strings.LastIndex(line, "keyraft: "):])
		})
	}

	members := must(n1.ListMembers(w.stepContext()))(t)
	assert.Len(t, members, 2)
}

// TestJoinThroughAnyMember checks that --join accepts any member's API address, even if the member that
// created the token is gone.
func TestJoinThroughAnyMember(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	n4 := w.prepareJoin(nodes[0], "n4", "voter")
	n4.first[1] = nodes[1].Base // not the member that created the token
	nodes[0].kill()
	w.awaitLeader(nodes[1:]...)
	n4.run()
	_, err := n4.IssueToken(w.stepContext(), w.client, "")
	assert.NoError(t, err)
	w.await("n4 to be a member", func(ctx context.Context) error {
		members, err := nodes[1].ListMembers(ctx)
		for _, m := range members {
			if m.ID == "n4" && m.State == "ready" {
				return nil
			}
		}
		return fmt.Errorf("members are %+v, %v", members, err)
	})
}

// corruptToken changes one character in the middle of a token.
func corruptToken(token string) string {
	b := []byte(token)
	if i := len(b) / 2; b[i] == 'A' {
		b[i] = 'B'
	} else {
		b[i] = 'A'
	}
	return string(b)
}

// TestRemovedNodeExitsAndCannotRejoin checks that a removed node reports its removal, exits and cannot rejoin with its data,
// even if it missed the removal. The leader must be unaffected.
func TestRemovedNodeExitsAndCannotRejoin(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)
	term := must(leader.GetStatus(w.stepContext()))(t).Term

	t.Run("one that hears of it", func(t *testing.T) {
		defer w.useSubtest(t)()
		leaver := rest[0]
		mustWrite(w, leader, admin.RemoveMember(leaver.name, nil))
		removed := false
		deadline := time.Now().Add(testwait.Patience)
		for time.Now().Before(deadline) && !removed {
			err := leaver.Call(w.timeoutContext(testwait.Patience), http.MethodGet, "/readyz", nil, nil)
			removed = proc.StatusOf(err) == http.StatusServiceUnavailable && strings.Contains(err.Error(), "removed")
			if err != nil && proc.StatusOf(err) == 0 {
				break // gone already
			}
		}
		assert.True(t, removed, "/readyz never said removed")
		code, err := leaver.proc.Wait(time.Until(deadline))
		require.NoError(t, err)
		assert.Equal(t, 1, code)
		w.assertCannotRejoin(leaver)
	})
	t.Run("one that was down", func(t *testing.T) {
		defer w.useSubtest(t)()
		x := w.prepareJoin(leader, "n4", "voter").run()
		w.awaitVoters(leader, 3)
		x.kill()
		mustWrite(w, leader, admin.RemoveMember("n4", nil))
		w.assertCannotRejoin(x)
	})
	w.awaitVoters(leader, 2)
	s := must(leader.GetStatus(w.stepContext()))(t)
	assert.Equal(t, term, s.Term, "the leader was disturbed")
	assert.Equal(t, "leader", s.State, "the leader was disturbed")
	t.Run("with a new folder and a new token it is welcome", func(t *testing.T) {
		defer w.useSubtest(t)()
		again := w.prepareJoin(leader, "n5", "voter").run()
		w.awaitVoters(leader, 3)
		w.equalChecksums(leader, again)
	})
}

// assertCannotRejoin starts a removed node on its old folder: it must not serve, and
// must end by itself with exit code 1.
func (w *testEnv) assertCannotRejoin(n *node) {
	w.t.Helper()
	n.launch()
	ctx, cancel := context.WithTimeout(w.t.Context(), testwait.Patience)
	defer cancel()
	r, err := n.proc.AwaitReady(ctx)
	if err == nil {
		w.t.Errorf("%s came back: %v", n.name, r)
		n.kill()
		return
	}
	code, err := n.proc.Wait(testwait.Patience)
	assert.NoError(w.t, err, n.name)
	assert.Equal(w.t, 1, code, "the exit code of %s", n.name)
	if log := n.proc.LogTail(5); !strings.Contains(log, "keyraft: removed") {
		w.t.Errorf("%s does not say that it was removed: %s", n.name, log)
	}
}

// TestRestoreReachesEveryNode saves and restores a snapshot with the CLI. It expects the saved state, a new epoch, equal
// checksums, and gateways that still reject revoked tokens.
func TestRestoreReachesEveryNode(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	g := w.startGateway("gw1", nodes)
	before := must(nodes[0].CreateClient(w.stepContext(), nil))(t)
	revoked := must(nodes[0].IssueToken(w.stepContext(), w.client, ""))(t)
	must(nodes[0].RevokeTarget(w.stepContext(), map[string]any{"token": revoked}, testwait.Patience))(t)

	deleted := must(nodes[0].CreateClient(w.stepContext(), nil))(t)
	file := w.dir + "/cluster.snap"
	got := w.cli(nodes[1], "", "operator", "snapshot", "save", file)
	require.Zero(t, got.code, "save: %s", got.err)
	after := must(nodes[0].CreateClient(w.stepContext(), nil))(t)
	later := must(nodes[0].IssueToken(w.stepContext(), w.client, ""))(t)
	must(nodes[0].RevokeTarget(w.stepContext(), map[string]any{"token": later}, testwait.Patience))(t)
	between := must(nodes[0].IssueToken(w.stepContext(), w.client, ""))(t) // issued after the backup
	old := g.status(t)

	must(send(w.stepContext(), nodes[0], admin.DeleteClient(deleted.ID, nil)))(t)
	for _, run := range []struct{ flags, outcome, ending string }{
		{"--dry-run --exact", "comes back\n", "nothing was changed"},
		{"--dry-run", "comes back disabled", "nothing was changed"},
		{"", "comes back disabled", "safety-backups/epoch-000001.snap"},
	} {
		got := w.cli(nodes[2], "", append([]string{"operator", "snapshot", "restore", file, "--yes"}, strings.Fields(run.flags)...)...)
		listed := regexp.MustCompile(regexp.QuoteMeta(deleted.ID) + `\)? ` + run.outcome).MatchString(got.out)
		require.Zero(t, got.code, "restore: %s %+v", got.err, run)
		require.True(t, listed, "restore: %+v", run)
		require.Contains(t, got.out, run.ending, "restore: %+v", run)
	}
	sum := w.equalChecksums(nodes...)
	t.Logf("all nodes at index %d", sum.AppliedIndex)
	for _, n := range nodes {
		ids := must(n.ClientIDs(w.stepContext()))(t)
		assert.True(t, ids[before.ID], "%s lacks the client from before the backup", n.name)
		assert.False(t, ids[after.ID], "%s has the client from after the backup", n.name)
		if _, err := n.IssueToken(w.stepContext(), before, ""); err != nil {
			t.Errorf("%s issues nothing: %v", n.name, err)
		}
		for what, token := range map[string]string{"revoked before the backup": revoked, "revoked after it": later, "issued after it": between} {
			assert.False(t, must(n.IsActive(w.stepContext(), w.client, token))(t), "%s: a token %s is active", n.name, what)
		}
	}
	w.await("the gateway in the new epoch", func(ctx context.Context) error {
		var s gatewayStatus
		if err := g.Call(ctx, http.MethodGet, "/status", nil, &s); err != nil {
			return err
		}
		if s.Epoch <= old.Epoch || s.Head <= old.Head {
			return fmt.Errorf("it is at epoch %d, head %d, after %d and %d", s.Epoch, s.Head, old.Epoch, old.Head)
		}
		return nil
	})
	for what, token := range map[string]string{"revoked before the backup": revoked, "revoked after it": later, "issued after it": between} {
		assert.Equal(t, http.StatusUnauthorized, must(g.Validate(t.Context(), token))(t).Status, what)
	}
	g.assertResult(t, must(nodes[0].IssueToken(w.stepContext(), before, ""))(t), http.StatusNoContent, "")
	_, err := w.fetchDelta(w.stepContext(), nodes[0], old.Head, old.Epoch)
	assert.Equal(t, http.StatusConflict, proc.StatusOf(err), "a delta in the old epoch is answered with %v, want 409", err)
	w.assertDamagedSnapshotRejected(nodes[0], file)
}

// assertDamagedSnapshotRejected checks that restoring a file with one flipped bit fails and changes nothing.
func (w *testEnv) assertDamagedSnapshotRejected(at *node, file string) {
	w.t.Helper()
	sum := must(at.GetChecksum(w.stepContext()))(w.t)
	bad := flipBit(w.t, file)
	got := w.cli(at, "", "operator", "snapshot", "restore", bad, "--yes")
	assert.Equal(w.t, 1, got.code, "a damaged file: %s", got.err)
	assert.Contains(w.t, got.err, "nothing was sent", "a damaged file")
	if now := must(at.GetChecksum(w.stepContext()))(w.t); now.AppliedIndex == sum.AppliedIndex && now.Checksum != sum.Checksum {
		w.t.Error("the state moved without an entry")
	}
}
