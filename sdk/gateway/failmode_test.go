package gateway_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestCacheFileWithoutAFolder checks that a bare file name does not depend on the system's temporary folder,
// which can be on another drive.
func TestCacheFileWithoutAFolder(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		dir := t.TempDir()
		t.Chdir(dir)
		t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
		c := newFakeCluster(t, "c1")
		cfg := c.config(c.start())
		cfg.CacheFile = "cache"
		c.revoke("client", "orders")
		g, stop := startGateway(t, cfg)
		waitForSync(t, g, c)
		stop()
		_, err := os.Stat(filepath.Join(dir, "cache"))
		require.NoError(t, err)
	})
}

// TestCacheFile checks that a restart resumes from the cache file, and that the fail mode applies until the
// first contact. A file that is truncated, belongs elsewhere or has an implausible time is discarded.
func TestCacheFile(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	n := c.start()
	cfg := c.config(n)
	cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	token, good := c.mint(nil), c.mint(map[string]any{"client_id": "other"})
	c.revoke("client", "orders")
	first := cfg
	first.FailMode = gateway.FailOpen
	g, stop := startGateway(t, first)
	waitForSync(t, g, c)
	stop()
	whole, err := os.ReadFile(cfg.CacheFile)
	require.NoError(t, err)
	if st, err := os.Stat(cfg.CacheFile); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v, want 0600", st.Mode(), err)
	}
	open := func(t *testing.T, change func(*gateway.Config)) *gateway.Gateway {
		t.Helper()
		cfg := cfg
		if change != nil {
			change(&cfg)
		}
		g, err := gateway.New(cfg)
		require.NoError(t, err)
		return g
	}
	g = open(t, nil)
	if s := g.Status(); !s.FromCacheFile || s.Head != 1 || !s.Refusing || s.State != gateway.Starting {
		t.Errorf("before the first contact: %+v", s)
	}
	assertReason(t, g, good, gateway.NotSynced)
	g = open(t, func(c *gateway.Config) { c.FailMode = gateway.FailOpen })
	assertReason(t, g, token, gateway.Revoked) // fail-open still rejects revoked tokens
	assertReason(t, g, good, "")
	if s := g.Status(); s.Refusing || s.Counts.AcceptedStale == 0 {
		t.Errorf("fail-open does not say what it does: %+v", s)
	}

	g, stop = startGateway(t, cfg)
	waitForSync(t, g, c)
	if got := g.Status().Counts.Snapshots; got != 0 {
		t.Errorf("%d snapshots were loaded, want 0: the file says where to go on", got)
	}
	assertReason(t, g, token, gateway.Revoked)
	stop()

	dropped := func(t *testing.T, what string, content []byte, change func(*gateway.Config)) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "cache")
		require.NoError(t, os.WriteFile(file, content, 0o600))
		g := open(t, func(c *gateway.Config) {
			c.CacheFile = file
			if change != nil {
				change(c)
			}
		})
		if s := g.Status(); s.FromCacheFile || s.Head != 0 || s.Counts.Revocations != 0 {
			t.Errorf("%s was taken: %+v", what, s)
		}
	}
	for at := 0; at < len(whole); at += 7 {
		dropped(t, "a torn file", whole[:at], nil)
		flipped := append([]byte(nil), whole...)
		flipped[at] ^= 4
		dropped(t, "a flipped file", flipped, nil)
	}
	dropped(t, "a file of another cluster", whole, func(c *gateway.Config) { c.Cluster = "c2" })
	at := func(d time.Duration) func(*gateway.Config) {
		return func(c *gateway.Config) {
			k := newClock()
			k.wall.Store(int64(d))
			c.Clock = k.clock()
		}
	}
	dropped(t, "a file of the day before yesterday", whole, at(48*time.Hour))
	dropped(t, "a file from the future", whole, at(-time.Hour))
}

// TestForeignAndFutureCacheMeetTheCluster tests cache file problems that only the first contact with the
// cluster can reveal.
func TestForeignAndFutureCacheMeetTheCluster(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		cfg := c.config(c.start())
		cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
		for range 9 {
			c.revoke("client", "orders")
		}
		g, stop := startGateway(t, cfg)
		waitForSync(t, g, c)
		stop()

		future := newFakeCluster(t, "c1") // the same cluster, recreated without a new epoch
		cfg.Nodes = future.config(future.start()).Nodes
		g, stop = startGateway(t, cfg)
		waitForSync(t, g, future)
		if s := g.Status(); s.Counts.Revocations != 1 {
			t.Errorf("the revocations of the file are gone: %+v", s.Counts)
		}
		assertReason(t, g, future.mint(map[string]any{"client_id": "other"}), "") // and the keys are the new ones
		stop()

		foreign := newFakeCluster(t, "c9")
		cfg.Nodes = foreign.config(foreign.start()).Nodes
		g, _ = startGateway(t, cfg)
		waitForSync(t, g, foreign)
		if s := g.Status(); s.Cluster != "c9" || s.Counts.Revocations != 0 {
			t.Errorf("two clusters were merged: %+v", s)
		}
	})
}

// TestFailMode tests each fail mode when all nodes are unreachable beyond the staleness limit.
func TestFailMode(t *testing.T) {
	t.Parallel()
	for _, mode := range []gateway.FailMode{gateway.FailClosed, gateway.FailOpen} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				c := newFakeCluster(t, "c1")
				n := c.start()
				k := newClock()
				cfg := c.config(n)
				cfg.FailMode, cfg.Clock = mode, k.clock()
				cfg.MaxStaleness = 20 * time.Second
				g, _ := startGateway(t, cfg)
				c.revoke("client", "bad")
				bad, good := c.mint(map[string]any{"client_id": "bad", "ev": "1.0"}), c.mint(nil)
				waitForSync(t, g, c)
				n.stop()
				k.suspend(15 * time.Second)
				assertReason(t, g, good, "") // within the bound
				k.suspend(6 * time.Second)
				s := g.Status()
				if s.State != gateway.StaleNow || s.HeadAgeMS < 20000 {
					t.Errorf("status %+v", s)
				}
				if mode == gateway.FailClosed {
					for range 100 {
						assertReason(t, g, good, gateway.Stale)
					}
					assertReason(t, g, bad, gateway.Stale)
					return
				}
				assertReason(t, g, good, "")
				assertReason(t, g, bad, gateway.Revoked)
			})
		})
	}
}

// TestPauseCounts suspends the machine, which stops Go's monotonic clock but not the boot and wall clocks.
// The first validation afterwards must fail, even if a response from before the pause arrives.
func TestPauseCounts(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		k := newClock()
		cfg := c.config(n)
		cfg.Clock = k.clock()
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		token := c.mint(nil)
		assertReason(t, g, token, "")
		n.freeze()
		testwait.Until(t, "no poll to be answered any more", func() bool { return countFailures(g) > 0 })
		k.suspend(time.Minute)
		assertReason(t, g, token, gateway.Stale)
		n.thaw()
		testwait.Until(t, "a poll sent after the pause", func() bool { return rejectionReason(g, token) == "" })
	})
}
