package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestLeaderKilledUnderLoad kills the leader while the other nodes issue tokens and accept writes. No JWT
// request may fail and no acknowledged write may be lost. Writes must resume, and the gateway must
// fail over. TestWritesResumeAfterTheLeaderDies limits the pause.
func TestLeaderKilledUnderLoad(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)
	g := w.startGateway("gw1", []*node{leader, rest[0], rest[1]}, "--max-staleness", "1m") // outlasts the election
	revoked := must(leader.IssueToken(w.stepContext(), w.client, ""))(t)
	must(leader.RevokeTarget(w.stepContext(), map[string]any{"token": revoked}, testwait.Patience))(t)
	live := must(leader.IssueToken(w.stepContext(), w.client, ""))(t)

	issuing, writing := w.startTokenLoad(3, rest...), w.startWriteLoad(2, rest...)
	w.await("writes under way", func(context.Context) error { return atLeast(writing.count(), 20) })
	start := time.Now()
	leader.kill()
	next := w.awaitLeader(rest...)
	t.Logf("%s leads %s after the kill of %s", next.name, time.Since(start).Round(time.Millisecond), leader.name)
	then := writing.count()
	w.await("writes that go on", func(context.Context) error { return atLeast(writing.count(), then+20) })
	acked, failures := writing.finish()
	issued, failed := issuing.finish()
	t.Logf("%d tokens, %d writes; writes stood still for %s", issued, len(acked), writing.gap.Round(time.Millisecond))
	assert.Empty(t, failed, "refused requests")
	assert.GreaterOrEqual(t, issued, int64(50), "issued tokens")
	if len(failures) > 0 {
		t.Errorf("writes that never got through: %s", strings.Join(failures, "\n"))
	}
	g.assertResult(t, revoked, http.StatusUnauthorized, "revoked")
	g.assertResult(t, live, http.StatusNoContent, "")
	w.await("the gateway at a survivor", func(ctx context.Context) error {
		var s gatewayStatus
		err := g.Call(ctx, http.MethodGet, "/status", nil, &s)
		if err == nil && s.Node == leader.Base {
			err = errors.New("it still follows " + s.Node)
		}
		return err
	})
	r := must(rest[0].RevokeTarget(w.stepContext(), map[string]any{"token": live}, testwait.Patience))(t)
	assert.True(t, r.Complete, "the receipt after the kill is not whole")
	g.assertResult(t, live, http.StatusUnauthorized, "revoked")

	leader.run() // restarts from the data left by the kill
	w.awaitVoters(next, 3)
	w.assertWritesKept(acked, nodes...)
	w.equalChecksums(nodes...)
	for _, n := range nodes {
		w.assertNoSeqGaps(n, map[uint64]bool{r.Seq: true})
	}
}

func atLeast(have, want int) error {
	if have < want {
		return fmt.Errorf("%d of %d", have, want)
	}
	return nil
}

// TestAllKilledAtOnce kills all nodes at once and restarts them in a different order, one of them late. All
// must have the same state, including revocations.
func TestAllKilledAtOnce(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	opaque := must(nodes[0].CreateClient(w.stepContext(), map[string]any{"access_token_format": "opaque"}))(t)
	kept := must(nodes[0].IssueToken(w.stepContext(), opaque, ""))(t)
	revoked := must(nodes[1].IssueToken(w.stepContext(), w.client, ""))(t)
	r := must(nodes[2].RevokeTarget(w.stepContext(), map[string]any{"token": revoked}, 0))(t)

	writing := w.startWriteLoad(2, nodes...)
	w.await("writes under way", func(context.Context) error { return atLeast(writing.count(), 30) })
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(n.kill)
	}
	all.Wait()
	acked, _ := writing.finish()

	order := rand.Perm(len(nodes))
	t.Logf("%d writes were acknowledged; restart in the order %v", len(acked), order)
	first, second, third := nodes[order[0]], nodes[order[1]], nodes[order[2]]
	first.launch()
	second.launch()
	start := time.Now()
	first.awaitReady()
	second.awaitReady()
	t.Logf("two of three serve again after %s", time.Since(start).Round(time.Millisecond))

	active, err := second.IsActive(w.stepContext(), w.client, revoked)
	require.NoError(t, err, "a revoked token is active")
	assert.False(t, active, "a revoked token is active")

	third.run()
	w.assertWritesKept(acked, nodes...)
	w.equalChecksums(nodes...)

	for _, n := range nodes {
		w.assertNoSeqGaps(n, map[uint64]bool{r.Seq: true})
		for what, c := range map[string]struct {
			client proc.Client
			token  string
			active bool
		}{"the opaque token": {opaque, kept, true}, "the revoked one": {w.client, revoked, false}} {
			assert.Equal(t, c.active, must(n.IsActive(w.stepContext(), c.client, c.token))(t), "%s: whether %s is active", n.name, what)
		}
	}
}

// TestLeaderPaused pauses the leader, revokes a token on another node, and resumes the leader with requests
// queued. It must serve none of them from stale state.
func TestLeaderPaused(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	for _, pause := range []time.Duration{300 * time.Millisecond, 2 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			defer w.useSubtest(t)()
			leader := w.awaitLeader(nodes...)
			rest := without(nodes, leader)
			token := must(leader.IssueToken(w.stepContext(), w.client, ""))(t)

			leader.pause()
			timer := time.After(pause)
			// This needs a new leader. If the pause is shorter than an election, the old leader handles it
			// after resuming.
			revoked := make(chan error, 1)
			go func() {
				_, err := rest[0].RevokeTarget(w.stepContext(), map[string]any{"token": token}, 0)
				revoked <- err
			}()
			<-timer
			if pause > time.Second {
				if err := <-revoked; err != nil {
					leader.resume()
					t.Fatal(err)
				}
			}

			introspections := w.startIntrospections(leader, token, 20)
			leader.resume()

			stale := 0
			for range 20 {
				if a := <-introspections; a.err == nil && a.active {
					stale++
				}
			}
			if pause > time.Second && stale > 0 {
				t.Errorf("I2: %d of 20 questions that were asked after the revocation are answered active", stale)
			}
			if pause < time.Second {
				require.NoError(t, <-revoked)
			}

			for _, n := range nodes {
				w.await(n.name+" to answer", func(ctx context.Context) error {
					active, err := n.IsActive(ctx, w.client, token)
					if err == nil && active {
						t.Errorf("I2: %s says active after the revocation", n.name)
					}
					return err
				})
			}
		})
	}

	w.awaitVoters(nodes[0], 3)
	w.equalChecksums(nodes...)
}

type introspectionResult struct {
	active bool
	err    error
}

// startIntrospections sends n concurrent introspection requests and returns once all are sent. Results arrive
// in any order.
func (w *testEnv) startIntrospections(at *node, token string, n int) <-chan introspectionResult {
	out := make(chan introspectionResult, n)
	ctx := w.stepContext()
	var sent sync.WaitGroup
	api := at.API
	for range n {
		sent.Add(1)
		once := sync.OnceFunc(sent.Done)
		go func() {
			active, err := api.IsActive(proc.OnSent(ctx, once), w.client, token)
			once()
			out <- introspectionResult{active, err}
		}()
	}
	sent.Wait()
	return out
}

// TestGatewayPaused revokes a token while a gateway is paused beyond its staleness limit. The first
// response after it resumes must be a rejection.
func TestGatewayPaused(t *testing.T) {
	t.Parallel()

	w, n := startSingleNode(t)
	g := w.startGateway("gw1", []*node{n}, "--max-staleness", "2s")
	token := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	testwait.Until(t, "the gateway to accept the token", func() bool {
		return must(g.Validate(t.Context(), token))(t).Status == http.StatusNoContent
	})

	require.NoError(t, g.proc.Pause())
	must(n.RevokeTarget(w.stepContext(), map[string]any{"token": token}, 0))(t)
	<-time.After(2500 * time.Millisecond) // the staleness limit must pass during the pause

	verdicts := make(chan proc.Verdict, 10)
	var sent sync.WaitGroup
	for range cap(verdicts) {
		sent.Add(1)
		once := sync.OnceFunc(sent.Done)
		go func() {
			v, _ := g.Validate(proc.OnSent(w.stepContext(), once), token) // the zero verdict accepts nothing
			once()
			verdicts <- v
		}()
	}
	sent.Wait()

	require.NoError(t, g.proc.Signal(syscall.SIGCONT))
	for range cap(verdicts) {
		if v := <-verdicts; v.Status != http.StatusUnauthorized && v.Status != http.StatusServiceUnavailable {
			t.Errorf("I2: a question from the pause is answered %d %q", v.Status, v.Reason)
		}
	}

	w.await("the refusal as revoked", func(ctx context.Context) error {
		v, err := g.Validate(ctx, token)
		if err == nil && v.Reason != "revoked" {
			err = fmt.Errorf("it says %d %q", v.Status, v.Reason)
		}
		return err
	})
}

// TestSigtermUnderLoad checks that on SIGTERM the leader transfers leadership, drains and exits with 0. The
// only 5xx allowed is 503 with Retry-After.
func TestSigtermUnderLoad(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)
	issuing, writing := w.startTokenLoad(2, rest...), w.startWriteLoad(2, nodes...)
	w.await("writes under way", func(context.Context) error { return atLeast(writing.count(), 20) })

	leader.signal(syscall.SIGTERM)
	start := time.Now()
	code, err := leader.proc.Wait(testwait.Patience)
	require.NoError(t, err)
	assert.Zero(t, code)
	t.Logf("it ended %s after SIGTERM", time.Since(start).Round(time.Millisecond))

	then := writing.count()
	w.await("writes that go on", func(context.Context) error { return atLeast(writing.count(), then+10) })
	acked, failures := writing.finish()
	_, failed := issuing.finish()
	if len(failed) > 0 {
		t.Errorf("tokens refused by the others: %s", strings.Join(failed, "\n"))
	}

	for _, text := range failures {
		// its port is closed by now
		assert.True(t, strings.HasPrefix(text, leader.name+":"), "a write that never got through: %s", text)
	}
	t.Logf("writes stood still for %s", writing.gap.Round(time.Millisecond))

	leader.run()
	w.assertWritesKept(acked, nodes...)
	w.equalChecksums(nodes...)
}

// TestRestartedNodeIsBehind checks that a restarted node neither issues nor introspects tokens until it
// reaches a leader. Until then, gateway polls must get 409, not an empty delta.
func TestRestartedNodeIsBehind(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	follower := without(nodes, leader)[0]
	others := without(nodes, follower)

	for _, tt := range []struct {
		name string
		end  func()
		// A killed node may have only its log on disk, which it cannot apply without a leader. It then cannot
		// even authenticate the caller.
		unknown bool
	}{
		{"stopped before", func() { follower.proc.Terminate(testwait.Patience) }, false},
		{"killed before", follower.kill, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			defer w.useSubtest(t)()
			leader := w.awaitLeader(nodes...)
			if leader == follower {
				w.cli(leader, "", "operator", "transfer-leader", "--to", others[0].name)
				leader = w.awaitLeader(nodes...)
			}

			tt.end()
			token := must(leader.IssueToken(w.stepContext(), w.client, ""))(t)
			r := must(leader.RevokeTarget(w.stepContext(), map[string]any{"token": token}, 0))(t)
			epoch := must(w.fetchDelta(w.stepContext(), leader, r.Seq, 0))(t).Epoch

			for _, n := range others {
				n.pause()
			}
			resume := sync.OnceFunc(func() {
				for _, n := range others {
					n.resume()
				}
			})
			defer resume()

			follower.launch()
			w.assertNotServing(follower, r.Seq, epoch, token, tt.unknown)

			resume()
			follower.awaitReady()
			w.assertCaughtUp(follower, r.Seq, epoch, token)
		})
	}
}

// assertNotServing checks the responses of a node that has not reached a leader since it started.
func (w *testEnv) assertNotServing(n *node, seq, epoch uint64, token string, unknown bool) {
	w.t.Helper()
	w.await("an answer of the restarted node", func(ctx context.Context) error {
		return n.Call(ctx, http.MethodGet, "/livez", nil, nil)
	})
	for range 5 { // each may look for a leader for a moment
		d, err := w.fetchDelta(w.stepContext(), n, seq, epoch)
		behind := proc.StatusOf(err) == http.StatusConflict && strings.Contains(err.Error(), "behind")
		if !behind && !(unknown && proc.StatusOf(err) == http.StatusServiceUnavailable) {
			w.t.Fatalf("a poll since %d is answered with %+v, %v; want 409 behind", seq, d, err)
		}
	}
	err := n.Call(w.stepContext(), http.MethodGet, "/readyz", nil, nil)
	assert.Equal(w.t, http.StatusServiceUnavailable, proc.StatusOf(err), "/readyz: %v", err)
	_, issue := n.IssueToken(w.stepContext(), w.client, "")
	_, introspect := n.IsActive(w.stepContext(), w.client, token)
	for what, err := range map[string]error{"issues a token": issue, "introspects": introspect} {
		var refused *proc.StatusError
		require.ErrorAs(w.t, err, &refused, "it %s", what)
		assert.Equal(w.t, http.StatusServiceUnavailable, refused.Status, "it %s", what)
		assert.NotEmpty(w.t, refused.RetryAfter, "it %s", what)
	}
}

// assertCaughtUp checks that a node has the revocation it missed, and rejects poll positions it cannot serve.
func (w *testEnv) assertCaughtUp(n *node, seq, epoch uint64, token string) {
	w.t.Helper()
	active, err := n.IsActive(w.stepContext(), w.client, token)
	require.NoError(w.t, err, "the token that was revoked meanwhile is active")
	assert.False(w.t, active, "the token that was revoked meanwhile is active")
	delta := must(w.fetchDelta(w.stepContext(), n, seq-1, epoch))(w.t)
	assert.GreaterOrEqual(w.t, delta.Head, seq)
	assert.NotEmpty(w.t, delta.Items, "the delta since %d", seq-1)
	_, err = w.fetchDelta(w.stepContext(), n, seq+1<<40, epoch)
	require.Equal(w.t, http.StatusConflict, proc.StatusOf(err), "since is above the head: %v", err)
	assert.Regexp(w.t, "ahead|behind", err.Error())
	d, err := w.fetchDelta(w.stepContext(), n, seq, epoch+1)
	assert.Equal(w.t, http.StatusConflict, proc.StatusOf(err), "in another epoch: %+v", d)
	assert.ErrorContains(w.t, err, "epoch", "in another epoch")
}

// TestGatewayWithoutNodesStopsAtStalenessLimit checks that a gateway without nodes works until its staleness limit and
// then rejects all tokens with a reason. A fail-open gateway continues and still enforces known revocations.
func TestGatewayWithoutNodesStopsAtStalenessLimit(t *testing.T) {
	t.Parallel()

	w, n := startSingleNode(t)
	const bound = 8 * time.Second
	closed := w.startGateway("closed", []*node{n}, "--max-staleness", bound.String())
	open := w.startGateway("open", []*node{n}, "--max-staleness", "2s", "--fail-mode", "open")

	good, bad := must(n.IssueToken(w.stepContext(), w.client, ""))(t), must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	r := must(n.RevokeTarget(w.stepContext(), map[string]any{"token": bad}, testwait.Patience))(t)
	assert.True(t, r.Complete)
	assert.Len(t, r.Receipt, 2)
	closed.assertResult(t, good, http.StatusNoContent, "")

	n.kill()
	closed.assertResult(t, good, http.StatusNoContent, "") // still within the staleness limit

	time.Sleep(bound)
	for range 100 {
		v := must(closed.Validate(t.Context(), good))(t)
		require.Equal(t, "stale", v.Reason)
		require.Equal(t, http.StatusServiceUnavailable, v.Status)
		require.NotEmpty(t, v.Header.Get("Retry-After"))
	}
	open.assertResult(t, good, http.StatusNoContent, "")
	open.assertResult(t, bad, http.StatusUnauthorized, "revoked")

	n.run()
	w.await("the gateway to decide again", func(ctx context.Context) error {
		v, err := closed.Validate(ctx, good)
		if err == nil && v.Status != http.StatusNoContent {
			err = fmt.Errorf("it says %d %q", v.Status, v.Reason)
		}
		return err
	})
	closed.assertResult(t, bad, http.StatusUnauthorized, "revoked")
}

// TestGatewayResumesFromItsCacheFile checks that a restarted gateway resumes from its cache file without loading a snapshot.
func TestGatewayResumesFromItsCacheFile(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t)
	cache := w.dir + "/gateway.cache"
	g := w.startGateway("gw1", []*node{n}, "--cache-file", cache)
	token := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	must(n.RevokeTarget(w.stepContext(), map[string]any{"token": token}, testwait.Patience))(t)
	head := g.status(t).Head
	require.Zero(t, g.proc.Terminate(testwait.Patience))
	info, err := os.Stat(cache)
	require.NoError(t, err, "the cache file")
	assert.EqualValues(t, 0o600, info.Mode().Perm(), "the cache file")
	g = w.startGateway("gw1", []*node{n}, "--cache-file", cache)
	s := g.status(t)
	assert.GreaterOrEqual(t, s.Head, head)
	assert.Zero(t, s.Counts.Snapshots)
	g.assertResult(t, token, http.StatusUnauthorized, "revoked")
}
