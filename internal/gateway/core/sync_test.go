package core_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestRevokedIsRefused checks that a valid token, cached or not, is rejected as soon as a revocation of any
// kind arrives.
func TestRevokedIsRefused(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		for kind, target := range map[string]string{
			verify.KindToken: "j1", verify.KindGrant: "gr", verify.KindRoot: "ro", verify.KindClient: "cl",
			verify.KindSubject: "su", verify.KindApplication: "ap",
		} {
			claim := map[string]string{
				"token": "jti", "grant": "gid", "root": "root", "client": "client_id", "subject": "sub", "application": "app",
			}[kind]
			token, cold := c.mint(map[string]any{claim: target}), c.mint(map[string]any{claim: target})
			assertReason(t, g, token, "")
			c.revoke(kind, target)
			waitForSync(t, g, c)
			assertReason(t, g, token, core.Revoked)
			assertReason(t, g, token, core.Revoked)
			assertReason(t, g, cold, core.Revoked)
			assertReason(t, g, c.mint(map[string]any{claim: target}), "") // minted after it
		}
	})
}

func TestIssuedBeforeSparesLaterTokens(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		now := time.Now().Unix()
		old, young := c.mint(map[string]any{"iat": now - 100}), c.mint(map[string]any{"iat": now - 10})
		c.append(wire.Event{Tenant: "default", Kind: "client", Target: "orders", IssuedBefore: now - 50, ExpiresAt: now + 3600})
		c.append(wire.Event{Tenant: "other", Kind: "client", Target: "orders", ExpiresAt: now + 3600})
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		assertReason(t, g, old, core.Revoked)
		assertReason(t, g, young, "") // and the revocation of another tenant is not ours
	})
}

// TestHeadNeverFalls checks that the gateway waits for a lagging node after a failover, and never lowers
// its head.
func TestHeadNeverFalls(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		a := c.start()
		token := c.mint(nil)
		for range 9 {
			c.revoke("token", "other")
		}
		b := c.start()
		b.limit.Store(5)
		b.intercept(func(w http.ResponseWriter, _ *http.Request) bool { // not up yet
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})

		cfg := c.config(a, b)
		g, _ := startGateway(t, cfg)
		c.revoke("client", "orders")
		waitForSync(t, g, c)
		head := g.Status().Head

		b.interceptor.Store(nil)
		a.stop()
		asked := b.jwks.Load()
		testwait.Until(t, "the node behind to be asked twice", func() bool { return b.jwks.Load() > asked+1 })
		assert.Equal(t, head, g.Status().Head)
		assertReason(t, g, token, core.Revoked)

		b.limit.Store(1 << 62)
		testwait.Until(t, "the node that caught up to be followed", func() bool { return g.Status().Node == b.srv.URL && g.Status().HeadAgeMS < 1000 })
		assertReason(t, g, token, core.Revoked)
	})
}

// TestReplayingNodeIsLeft checks that the gateway switches away from a node that reports it is behind.
func TestReplayingNodeIsLeft(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		a, b := c.start(), c.start()
		c.revoke("token", "x")
		cfg := c.config(a, b)
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		for _, n := range []*fakeNode{a, b} {
			if n.srv.URL == g.Status().Node {
				n.limit.Store(0) // as after a restart, replaying
			}
		}
		first := g.Status().Node
		testwait.Until(t, "a move to the other node", func() bool { s := g.Status(); return s.Node != first && s.Node != "" })
		c.revoke("token", "y")
		waitForSync(t, g, c)
	})
}

// TestTruncatedResponseIsNeverApplied checks that a truncated poll response changes nothing, and that the next poll resumes.
// It truncates at every 24th byte; package wire tests every byte.
func TestTruncatedResponseIsNeverApplied(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		for at := 0; at < 240; at += 24 {
			c := newFakeCluster(t, "c1")
			n := c.start()
			cfg := c.config(n)
			cfg.UseShortTimeouts()
			g, stop := startGateway(t, cfg)
			waitForSync(t, g, c)
			testTruncationAt(t, c, n, g, at)
			stop()
		}
	})
}

func testTruncationAt(t *testing.T, c *fakeCluster, n *fakeNode, g *core.Gateway, at int) {
	token := c.mint(nil)
	assertReason(t, g, token, "")
	n.intercept(n.truncateResponse(at))
	testwait.Until(t, fmt.Sprint("a short poll cut at ", at), func() bool { return countFailures(g) > 0 })
	c.revoke("client", "orders")
	failed := countFailures(g)
	testwait.Until(t, fmt.Sprint("a poll with news cut at ", at), func() bool { return countFailures(g) > failed+1 })
	assert.Zero(t, g.Status().Head, "cut at %d", at)
	assertReason(t, g, token, "")
	n.interceptor.Store(nil)
	testwait.Until(t, fmt.Sprint("a whole poll after the cut at ", at), func() bool { return g.Status().Head == 1 })
	assertReason(t, g, token, core.Revoked)
}

func countFailures(g *core.Gateway) (n int) {
	for _, x := range g.Status().Nodes {
		n += x.Failures
	}
	return n
}

// TestPagedDeltasAreFollowedToTheHead checks that a paginated delta is applied completely and once.
func TestPagedDeltasAreFollowedToTheHead(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		n.page.Store(3)
		g, _ := startGateway(t, c.config(n))
		waitForSync(t, g, c)
		token := c.mint(nil)
		for range 20 {
			c.revoke("token", "other")
		}
		c.revoke("client", "orders")
		waitForSync(t, g, c)
		assertReason(t, g, token, core.Revoked)
		assert.Equal(t, 2, g.Status().Counts.Revocations)
	})
}

// TestCompactedLogLeadsToSnapshot checks that a 410 response makes the gateway load the snapshot. An inconsistent response is
// discarded and another node is used.
func TestCompactedLogLeadsToSnapshot(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		cfg := c.config(n)
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		token := c.mint(nil)
		n.freeze()
		testwait.Until(t, "the frozen node to be given up", func() bool { return countFailures(g) > 0 })
		c.revoke("client", "orders")
		c.revoke("token", "x")
		c.compact()
		n.thaw()
		waitForSync(t, g, c)
		assertReason(t, g, token, core.Revoked)
		assert.EqualValues(t, 2, g.Status().Counts.Snapshots)
	})
}

func TestHostileNodeIsLeft(t *testing.T) {
	t.Parallel()
	delta := func(d *wire.Delta) []byte { return d.AppendProto(nil) }
	event := func(seq uint64) wire.Event {
		return wire.Event{Seq: seq, Tenant: "default", Kind: "client", Target: "orders"}
	}

	tests := []struct {
		name, media string
		status      int
		body        []byte
	}{
		{"an event above its own head", wire.TypeProto, 200, delta(&wire.Delta{Epoch: 1, Head: 5, Items: []wire.Event{event(9)}})},
		{"a head below what was asked for", wire.TypeProto, 200, delta(&wire.Delta{Epoch: 1, Head: 1})},
		{"an event from before what was asked for", wire.TypeProto, 200, delta(&wire.Delta{Epoch: 1, Head: 9, Items: []wire.Event{event(1)}})},
		{"an older epoch", wire.TypeProto, 200, delta(&wire.Delta{Epoch: 0, Head: 9})},
		{"another cluster", wire.TypeProto, 200, delta(&wire.Delta{Cluster: "c2", Epoch: 1, Head: 9, Items: []wire.Event{event(9)}})},
		{"a page of HTML", "text/html", 200, []byte("<html>")},
		{"JSON that is called protobuf", wire.TypeProto, 200, []byte(`{"epoch":1,"head":9,"items":[]}`)},
		{"a delta that is too long", wire.TypeProto, 200, make([]byte, wire.MaxDeltaBytes+1)},
		{"a redirect", wire.TypeProto, 302, nil},
		{"a failure", wire.TypeProto, 500, nil},
		{"a refusal of no known name", "application/problem+json", 409, []byte(`{"code":"tired"}`)},
		{"a refusal that is empty", "application/problem+json", 410, nil},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				elsewhere := startHTTPServer(t, func(http.ResponseWriter, *http.Request) {
					t.Error("the gateway followed a redirect")
				})
				defer elsewhere.Close()

				c := newFakeCluster(t, "c1")
				bad := c.start()
				c.revoke("token", "a")
				c.revoke("token", "b")
				g, _ := startGateway(t, c.config(bad))
				waitForSync(t, g, c)
				token := c.mint(nil)
				assertReason(t, g, token, "")

				bad.intercept(func(w http.ResponseWriter, r *http.Request) bool {
					if r.URL.Path != "/gateway/v1/revocations" {
						return false
					}
					w.Header().Set("Content-Type", tt.media)
					w.Header().Set("Location", elsewhere.URL)
					w.WriteHeader(tt.status)
					_, _ = w.Write(tt.body)
					return true
				})
				c.revoke("token", "c") // wakes the long poll, so no valid response is in flight
				testwait.Until(t, "the answer to be dropped", func() bool { return countFailures(g) > 1 })

				if h := g.Status().Head; h != 2 && h != 3 {
					t.Errorf("head %d", h)
				}
				assertReason(t, g, token, "")

				bad.interceptor.Store(nil)
				c.revoke("client", "orders")
				waitForSync(t, g, c)
				assertReason(t, g, token, core.Revoked)
			})
		})
	}
}

// TestRevocationsDuringSnapshotAreNotLost checks that revocations made during a snapshot download apply once the
// gateway catches up. Older revocations must apply throughout.
func TestRevocationsDuringSnapshotAreNotLost(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		early, late := c.mint(map[string]any{"client_id": "early"}), c.mint(map[string]any{"client_id": "late"})
		cold := c.mint(map[string]any{"client_id": "early"}) // never seen before the restore
		c.revoke("client", "early")
		g, _ := startGateway(t, c.config(n))
		waitForSync(t, g, c)
		n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasSuffix(r.URL.Path, "/snapshot") {
				c.revoke("client", "late") // after the restore, while the stream is written
				got := rejectionReason(g, early)
				assert.Equal(t, core.Revoked, got, "during the snapshot the old revocation gives %q", got)
			}
			return false
		})
		c.restore()
		testwait.Until(t, "the new epoch", func() bool { return g.Status().Epoch == 2 })
		waitForSync(t, g, c)
		assertReason(t, g, early, core.Revoked) // the restored cluster has forgotten it, the gateway has not
		assertReason(t, g, cold, core.Revoked)
		assertReason(t, g, late, core.Revoked)
		assertReason(t, g, c.mint(map[string]any{"client_id": "early"}), "")
	})
}

func TestDamagedSnapshotIsNotTaken(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		for i := range 100 {
			c.revoke("token", string(rune('a'+i)))
		}
		n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasSuffix(r.URL.Path, "/snapshot") {
				return false
			}
			rec := httptest.NewRecorder()
			n.serveSnapshot(rec)
			_, _ = w.Write(rec.Body.Bytes()[:rec.Body.Len()-3])
			return true
		})

		g, _ := startGateway(t, c.config(n))
		testwait.Until(t, "the damaged snapshot to be dropped", func() bool { return g.Status().Counts.BadAnswers > 1 })
		s := g.Status()
		assert.Zero(t, s.Head, "something of it was taken")
		assert.Zero(t, s.Counts.Revocations, "something of it was taken")
		assert.Equal(t, core.Starting, s.State, "something of it was taken")
		assert.True(t, s.Refusing, "something of it was taken")
		assertReason(t, g, c.mint(nil), core.NotSynced)

		n.interceptor.Store(nil)
		waitForSync(t, g, c)
		assertReason(t, g, c.mint(nil), "")
	})
}

// TestNodeOfAnotherClusterIsRefused: a gateway that is pointed at two clusters stays with one.
func TestNodeOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		ours, theirs := newFakeCluster(t, "c1"), newFakeCluster(t, "c2")
		theirs.revoke("client", "orders")
		a, b := ours.start(), theirs.start()
		cfg := ours.config(a, b)
		cfg.Cluster = "c1"
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, ours)
		token := ours.mint(nil)
		a.freeze()
		testwait.Until(t, "the other cluster's node to be tried", func() bool { return b.jwks.Load() > 0 && countFailures(g) > 1 })
		assertReason(t, g, token, "")
		s := g.Status()
		assert.Equal(t, "c1", s.Cluster, "something of the other cluster was taken")
		assert.Zero(t, s.Counts.Revocations, "something of the other cluster was taken")
		a.thaw()
		ours.revoke("client", "orders")
		waitForSync(t, g, ours)
		assertReason(t, g, token, core.Revoked)
	})
}

// TestRejectedCredentialIsReadAgain revokes the credential during a long poll. The gateway must report this and load
// the new credential file without a restart.
func TestRejectedCredentialIsReadAgain(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		cfg := c.config(n)
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		start := time.Now()
		c.mu.Lock()
		c.credential = "second"
		c.mu.Unlock()
		testwait.Until(t, "the gateway to say why", func() bool { return strings.Contains(g.Status().Problem, "credential") })
		assert.LessOrEqual(t, time.Since(start), 5*time.Second)
		s := g.Status().Problem
		assert.NotContains(t, s, "first")
		assert.NotContains(t, s, "second")
		require.NoError(t, os.WriteFile(cfg.CredentialFile, []byte("second\n"), 0o600))
		c.revoke("token", "x")
		waitForSync(t, g, c)
		assert.Empty(t, g.Status().Problem)
	})
}

// TestSilentNodeIsLeftWithinTwoSeconds tests failover from a node that hangs with its connections open, as
// after SIGSTOP.
func TestSilentNodeIsLeftWithinTwoSeconds(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		nodes := []*fakeNode{c.start(), c.start()}
		g, _ := startGateway(t, c.config(nodes...))
		waitForSync(t, g, c)
		for i, n := range nodes {
			if n.srv.URL == g.Status().Node {
				start := time.Now()
				n.freeze()
				testwait.Until(t, "a move to the other node", func() bool { return g.Status().Node == nodes[1-i].srv.URL })
				assert.LessOrEqual(t, time.Since(start), 2*time.Second)
				break
			}
		}
		c.revoke("token", "x")
		waitForSync(t, g, c)
	})
}

// TestKeysEventUpdatesSigningKeys tests a key rotation event with and without embedded keys.
func TestKeysEventUpdatesSigningKeys(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		for _, with := range []bool{true, false} {
			c := newFakeCluster(t, "c1")
			var gone atomic.Pointer[string] // a token signed by a removed key
			var since atomic.Uint64         // the event that removed the key
			cfg := c.config(c.start())
			var g *core.Gateway
			cfg.OnSync = func(_, head uint64) {
				if token := gone.Load(); token != nil && head >= since.Load() {
					assertReason(t, g, *token, core.UnknownKey) // as soon as the head is published
				}
			}
			var err error
			g, err = core.New(cfg)
			require.NoError(t, err)
			stop := runGateway(t, g)
			waitForSync(t, g, c)

			old := c.mint(nil)
			assertReason(t, g, old, "")

			c.mu.Lock()
			c.addKey("k2")
			c.published = 2
			e := wire.Event{Tenant: "default", Issuer: issuer, Kind: wire.KindKeys}
			if with {
				e.Data = c.jwks()
			}
			c.mu.Unlock()
			c.append(e)
			testwait.Until(t, "two keys", func() bool { return g.Status().Counts.Keys == 2 })
			assertReason(t, g, c.mint(nil), "")
			assertReason(t, g, old, "")
			assert.Zero(t, g.Status().Counts.KeyRefreshes)

			c.mu.Lock()
			c.keys, c.published = c.keys[1:], 1 // emergency: the first one is gone
			if with {
				e.Data = c.jwks()
			}
			since.Store(c.head + 1)
			gone.Store(&old)
			c.mu.Unlock()
			c.append(e)
			waitForSync(t, g, c)
			assertReason(t, g, old, core.UnknownKey) // cached before, refused now
			assertReason(t, g, c.mint(nil), "")
			assert.Equal(t, 1, g.Status().Counts.Keys)
			stop()
		}
	})
}

// TestHeadWaitsForItsKeys checks that the head does not pass a keys event until an up-to-date key document is
// available.
func TestHeadWaitsForItsKeys(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		g, _ := startGateway(t, c.config(n))
		waitForSync(t, g, c)
		token := c.mint(nil)
		assertReason(t, g, token, "")

		c.mu.Lock()
		old := wire.Keys{Cluster: c.id, Epoch: c.epoch, Head: c.head, Issuers: []wire.Issuer{{Tenant: "default", Issuer: issuer, JWKS: c.jwks()}}}
		c.addKey("k2")
		c.keys = c.keys[1:]
		c.mu.Unlock()
		var served atomic.Int64
		n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/gateway/v1/jwks" {
				return false
			}
			w.Header().Set("Content-Type", wire.TypeJSON)
			_, _ = w.Write(old.AppendJSON(nil))
			served.Add(1)
			return true
		})

		c.append(wire.Event{Tenant: "default", Kind: wire.KindKeys, Target: "default"})
		testwait.Until(t, "the old document to be refused twice", func() bool { return served.Load() > 2 })
		got := g.Status().Head
		assert.Zero(t, got, "the head moved to %d past a change of keys that is not in", got)

		n.interceptor.Store(nil)
		waitForSync(t, g, c)
		assertReason(t, g, token, core.UnknownKey)
		assertReason(t, g, c.mint(nil), "")
	})
}

// TestUnknownKeyTriggersRefresh checks that key refreshes caused by unknown key IDs are rate-limited.
func TestUnknownKeyTriggersRefresh(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		g, _ := startGateway(t, c.config(n))
		waitForSync(t, g, c)
		good := c.mint(nil)
		c.mu.Lock()
		c.addKey("k2")
		c.published = 2 // no event: the first token of the new key comes earlier
		c.mu.Unlock()
		assertReason(t, g, c.mint(nil), "")
		before := n.jwks.Load()
		forged := &signingKey{"", c.keys[0].private}
		for i := range 200 {
			forged.id = fmt.Sprint("random-", i)
			assertReason(t, g, sign(t, forged, "at+jwt", map[string]any{"iss": issuer, "exp": time.Now().Unix() + 60}), core.UnknownKey)
		}
		assert.LessOrEqual(t, n.jwks.Load()-before, int64(1))
		assertReason(t, g, good, "")
	})
}

func TestAKeyThatAPollBringsDuringAFailedRefreshCounts(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		g, _ := startGateway(t, c.config(n))
		waitForSync(t, g, c)
		c.mu.Lock()
		c.addKey("k2")
		c.published = 2
		c.mu.Unlock()

		var isOvertaken atomic.Bool
		n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/gateway/v1/jwks" || isOvertaken.Swap(true) {
				return false
			}
			c.append(wire.Event{Tenant: "default", Kind: wire.KindKeys})
			waitForSync(t, g, c)
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
		assertReason(t, g, c.mint(nil), "")
		assert.True(t, isOvertaken.Load())
	})
}

func TestRunTwiceIsRefused(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		assert.Error(t, g.Run(context.Background()), "taken")
	})
}

// TestImmediateEmptyPollsCauseNoBusyLoop tests a node that returns an empty response immediately, like a caching
// proxy. Long polls to it must be no more frequent than short polls.
func TestImmediateEmptyPollsCauseNoBusyLoop(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		var long, short atomic.Int64
		n.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			q := r.URL.Query()
			switch q.Get("wait") {
			case "0s":
				short.Add(1)
			case "30s":
				long.Add(1)
				q.Set("wait", "0s")
				r.URL.RawQuery = q.Encode()
			}
			return false
		})

		cfg := c.config(n)
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)

		testwait.Until(t, "twenty long polls", func() bool { return long.Load() >= 20 })
		l, s := long.Load(), short.Load()
		assert.LessOrEqual(t, l, s+2, "%d", s)

		c.revoke("client", "orders")
		waitForSync(t, g, c)
	})
}

// TestEventsArriveAtOnce checks that an event does not wait for the next periodic poll.
func TestEventsArriveAtOnce(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		for range 5 {
			time.Sleep(time.Second)
			start := time.Now()
			c.revoke("client", "orders")
			waitForSync(t, g, c)
			assert.LessOrEqual(t, time.Since(start), 100*time.Millisecond)
		}
	})
}

func TestGatewayClosesUntilItsNewTenantsAreRecorded(t *testing.T) {
	t.Parallel()
	for covers, closes := range map[string]bool{"acme default": false, "default": false, "default shop": true, wire.AllTenants: true} {
		faketime.RunInProcess(t, func(t *testing.T) {
			c := newFakeCluster(t, "c1")
			c.covers = "acme default"
			n := c.start()
			cfg := c.config(n)
			cfg.FailMode = core.FailOpen
			cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
			g, stop := startGateway(t, cfg)
			waitForSync(t, g, c)
			time.Sleep(time.Second)
			refuses := func() bool {
				_, err := g.Validate(t.Context(), core.Request{Token: c.mint(nil)})
				return err != nil
			}

			c.mu.Lock()
			c.covers = covers
			c.mu.Unlock()
			n.intercept(func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path == "/gateway/v1/jwks" {
					return false
				}
				w.WriteHeader(http.StatusBadGateway)
				return true
			})
			time.Sleep(time.Minute)
			assert.Equal(t, closes, refuses(), "with only the keys of %s", covers)

			stop()
			g, _ = startGateway(t, cfg)
			time.Sleep(time.Minute)
			assert.Equal(t, closes, refuses(), "after a restart with the keys of %s", covers)

			n.interceptor.Store(nil)
			time.Sleep(time.Minute)
			assert.False(t, refuses(), "after a poll for %s", covers)
		})
	}
}
