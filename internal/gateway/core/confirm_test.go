package core_test

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// witness is a gateway with a cache file, and a node that notes what the gateway confirms.
type witness struct {
	*fakeCluster
	node *fakeNode
	cfg  core.Config
	g    *core.Gateway

	notes     sync.Mutex
	confirmed uint64
	file      []byte // what a crash would have left when the confirmation arrived
}

func startWitness(t *testing.T, c *fakeCluster) *witness {
	t.Helper()
	w := &witness{fakeCluster: c, node: c.start()}
	w.cfg = c.config(w.node)
	w.cfg.FailMode = core.FailOpen
	w.cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	w.node.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		q := r.URL.Query()
		seq, _ := strconv.ParseUint(cmp.Or(q.Get(wire.ParamConfirmed), q.Get("since")), 10, 64)
		w.notes.Lock()
		defer w.notes.Unlock()
		if seq > w.confirmed {
			w.confirmed = seq
			w.file, _ = os.ReadFile(w.cfg.CacheFile) // a missing file fails the test later
		}
		return false
	})
	w.g, _ = startGateway(t, w.cfg)
	waitForSync(t, w.g, c)
	return w
}

func (w *witness) hasConfirmed(seq uint64) bool {
	w.notes.Lock()
	defer w.notes.Unlock()
	return w.confirmed >= seq
}

// fileAt waits for the confirmation of an event, and returns the cache file of that moment.
func (w *witness) fileAt(seq uint64) []byte {
	w.t.Helper()
	testwait.Until(w.t, "the confirmation", func() bool { return w.hasConfirmed(seq) })
	w.notes.Lock()
	defer w.notes.Unlock()
	return w.file
}

// restartWith returns a gateway that knows nothing but the given cache file.
func (w *witness) restartWith(file []byte) *core.Gateway {
	w.t.Helper()
	cfg := w.cfg
	cfg.CacheFile += ".copy"
	cfg.Nodes = []string{"http://127.0.0.1:1"}
	require.NoError(w.t, os.WriteFile(cfg.CacheFile, file, 0o600))
	g, err := core.New(cfg)
	require.NoError(w.t, err)
	g.AssumeRecorded()
	return g
}

func TestConfirmedEventsSurviveACrash(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		tokenOf := func(client string) string { return c.mint(map[string]any{"client_id": client}) }
		early, late, restored, good := tokenOf("early"), tokenOf("late"), tokenOf("restored"), tokenOf("good")
		seq := c.revoke("client", "early")
		w := startWitness(t, c)
		assertReason(t, w.restartWith(w.fileAt(seq)), early, core.Revoked)
		assertReason(t, w.restartWith(w.fileAt(c.revoke("client", "late"))), late, core.Revoked)

		c.restore()
		g := w.restartWith(w.fileAt(c.revoke("client", "restored")))
		for _, token := range []string{early, late, restored} {
			assertReason(t, g, token, core.Revoked)
		}
		assertReason(t, g, good, "")

		for _, withKeys := range []bool{true, false} {
			old := c.mint(nil)
			c.mu.Lock()
			c.addKey(fmt.Sprint("key-", withKeys))
			c.keys = c.keys[1:]
			e := wire.Event{Tenant: "default", Kind: wire.KindKeys}
			if withKeys {
				e.Data = fmt.Appendf(nil, `{"tenant":"default","issuer":%q,"jwks":%s}`, issuer, c.jwks())
			}
			c.mu.Unlock()
			g = w.restartWith(w.fileAt(c.append(e)))
			assertReason(t, g, old, core.UnknownKey)
			assertReason(t, g, c.mint(nil), "")
		}

		off := wire.Event{Tenant: "default", Kind: wire.KindManager, Target: "resident", Data: []byte(`{"enabled":false}`)}
		assertReason(t, w.restartWith(w.fileAt(c.append(off))), c.mint(nil), core.KeyManagerDisabled)
	})
}

// TestRevocationsAreAppended checks that a revocation does not cost a new file, and that the file still does not
// grow for ever.
func TestRevocationsAreAppended(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		token := c.mint(nil)
		seq := c.revoke("token", "first")
		w := startWitness(t, c)
		before := w.fileAt(seq)
		after := w.fileAt(c.revoke("client", "orders"))
		const header = 22 // with the length of the tail
		assert.True(t, bytes.HasPrefix(after[header:], before[header:]), "the file was rewritten, want it appended to")
		assert.LessOrEqual(t, len(after), len(before)+200)
		for range 10 {
			for range 50 {
				seq = c.revoke("token", strings.Repeat("x", 2000))
			}
			after = w.fileAt(seq)
		}
		assert.LessOrEqual(t, len(after), 500_000)
		assertReason(t, w.restartWith(after), token, core.Revoked)
	})
}

// TestCacheFileIsDroppedOnlyIfConfirmedEventIsDamaged checks that an interrupted write is ignored, but that a file is
// dropped if a confirmed event is damaged.
func TestCacheFileIsDroppedOnlyIfConfirmedEventIsDamaged(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		token, good := c.mint(nil), c.mint(map[string]any{"client_id": "good"})
		seq := c.revoke("token", "first")
		w := startWitness(t, c)
		w.fileAt(seq)
		before := w.fileAt(c.revoke("client", "orders"))
		after := w.fileAt(c.revoke("token", "last"))
		for at := len(before); at < len(after); at += 3 {
			written := append(bytes.Clone(before), after[len(before):at]...)
			for _, torn := range [][]byte{written, append(written, make([]byte, len(after)-at)...)} {
				g := w.restartWith(torn)
				assertReason(t, g, token, core.Revoked)
				assertReason(t, g, good, "")
			}
			flipped := bytes.Clone(after)
			flipped[at] ^= 1
			for _, damaged := range [][]byte{flipped, after[:at]} {
				if w.restartWith(damaged).Status().FromCacheFile {
					t.Fatalf("a file that is damaged at byte %d of %d was taken", at, len(after))
				}
			}
		}
	})
}

// TestUnsavedEventsAreEnforcedButNotConfirmed takes the folder of the cache file away for a while.
func TestUnsavedEventsAreEnforcedButNotConfirmed(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		first, second := c.mint(nil), c.mint(map[string]any{"client_id": "second"})
		seq := c.revoke("token", "other")
		w := startWitness(t, c)
		w.fileAt(seq)

		folder := filepath.Dir(w.cfg.CacheFile)
		require.NoError(t, os.Rename(folder, folder+".away"))
		seq = c.revoke("client", "orders")
		waitForSync(t, w.g, c)
		c.restore()
		last := c.revoke("client", "second")
		time.Sleep(time.Minute)

		assertReason(t, w.g, first, core.Revoked)
		assertReason(t, w.g, second, core.Revoked)
		s := w.g.Status()
		assert.False(t, w.hasConfirmed(seq), "%+v", s)
		assert.Equal(t, core.Synced, s.State)
		assert.Contains(t, s.Problem, "cache file")

		require.NoError(t, os.Rename(folder+".away", folder))
		g := w.restartWith(w.fileAt(last))
		assertReason(t, g, first, core.Revoked)
		assertReason(t, g, second, core.Revoked)
		assert.Empty(t, w.g.Status().Problem)
	})
}

func TestWatchedStreamsStopBeforeTheConfirmation(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		w := startWitness(t, c)
		reasons := make(chan core.Reason, 3)
		var stopped atomic.Bool
		watch := func(client string, takes time.Duration) (func(), error) {
			return w.g.Watch(t.Context(), core.Request{Token: c.mint(map[string]any{"client_id": client, "ev": "1.0"})},
				func(r *core.Refusal) {
					reasons <- r.Reason
					time.Sleep(takes)
					stopped.Store(true)
				})
		}
		_, err := watch("slow", time.Minute)
		require.NoError(t, err)
		_, err = watch("other", 0)
		require.NoError(t, err)
		release, err := watch("slow", 0)
		require.NoError(t, err)
		release()

		seq := c.revoke("client", "slow")
		time.Sleep(100 * time.Millisecond)
		require.Len(t, reasons, 1, "the revocation has not stopped exactly one stream at once")
		require.Equal(t, core.Revoked, <-reasons, "the revocation has not stopped exactly one stream at once")
		time.Sleep(50 * time.Second)
		s := w.g.Status()
		assert.False(t, w.hasConfirmed(seq), "while the stream is stopping: %+v", s)
		assert.Equal(t, core.Synced, s.State, "while the stream is stopping")
		time.Sleep(10 * time.Second)
		w.fileAt(seq)
		_, err = watch("slow", 0)
		assert.True(t, stopped.Load(), "a new stream with the revoked token: %v", err)
		assert.Equal(t, core.Revoked, core.ReasonOf(err), "a new stream with the revoked token")

		_ = w.g.Deregister(t.Context()) // the fake node has no such route
		require.Len(t, reasons, 1, "a stream has outlived the deregistration")
		assert.Equal(t, core.Stale, <-reasons, "a stream has outlived the deregistration")
	})
}
