package core_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestCacheFileNeedsNoTemporaryFolder checks that a bare file name does not depend on the system's temporary folder,
// which can be on another drive.
func TestCacheFileNeedsNoTemporaryFolder(t *testing.T) {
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

// TestRestartResumesFromIntactCacheFile checks that a restart resumes from the cache file, and that the fail mode applies until the
// first contact. A file that is truncated, belongs elsewhere or has an implausible time is discarded.
func TestRestartResumesFromIntactCacheFile(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	n := c.start()
	cfg := c.config(n)
	cfg.CacheFile = filepath.Join(t.TempDir(), "cache")
	token, good := c.mint(nil), c.mint(map[string]any{"client_id": "other"})
	c.revoke("client", "orders")
	first := cfg
	first.FailMode = core.FailOpen
	g, stop := startGateway(t, first)
	waitForSync(t, g, c)
	stop()
	whole, err := os.ReadFile(cfg.CacheFile)
	require.NoError(t, err)
	st, err := os.Stat(cfg.CacheFile)
	require.NoError(t, err)
	assert.EqualValues(t, 0o600, st.Mode().Perm())
	open := func(t *testing.T, change func(*core.Config)) *core.Gateway {
		t.Helper()
		cfg := cfg
		if change != nil {
			change(&cfg)
		}
		g, err := core.New(cfg)
		require.NoError(t, err)
		return g
	}
	g = open(t, nil)
	s := g.Status()
	assert.True(t, s.FromCacheFile, "before the first contact")
	assert.EqualValues(t, 1, s.Head, "before the first contact")
	assert.True(t, s.Refusing, "before the first contact")
	assert.Equal(t, core.Starting, s.State, "before the first contact")
	assertReason(t, g, good, core.NotSynced)
	g = open(t, func(c *core.Config) { c.FailMode = core.FailOpen })
	assertReason(t, g, token, core.Revoked) // fail-open still rejects revoked tokens
	assertReason(t, g, good, "")
	s = g.Status()
	assert.False(t, s.Refusing, "fail-open does not say what it does")
	assert.NotZero(t, s.Counts.AcceptedStale, "fail-open does not say what it does")

	g, stop = startGateway(t, cfg)
	waitForSync(t, g, c)
	assert.Zero(t, g.Status().Counts.Snapshots)
	assertReason(t, g, token, core.Revoked)
	stop()

	dropped := func(t *testing.T, what string, content []byte, change func(*core.Config)) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "cache")
		require.NoError(t, os.WriteFile(file, content, 0o600))
		g := open(t, func(c *core.Config) {
			c.CacheFile = file
			if change != nil {
				change(c)
			}
		})
		s := g.Status()
		assert.False(t, s.FromCacheFile, "%s was taken", what)
		assert.Zero(t, s.Head, "%s was taken", what)
		assert.Zero(t, s.Counts.Revocations, "%s was taken", what)
	}
	for at := 0; at < len(whole); at += 7 {
		dropped(t, "a torn file", whole[:at], nil)
		flipped := append([]byte(nil), whole...)
		flipped[at] ^= 4
		dropped(t, "a flipped file", flipped, nil)
	}
	dropped(t, "a file of another cluster", whole, func(c *core.Config) { c.Cluster = "c2" })
	at := func(d time.Duration) func(*core.Config) {
		return func(c *core.Config) {
			k := newClock()
			k.wall.Store(int64(d))
			c.Clock = k.clock()
		}
	}
	dropped(t, "a file of the day before yesterday", whole, at(48*time.Hour))
	dropped(t, "a file from the future", whole, at(-time.Hour))
}

// TestFirstContactRevealsForeignOrFutureCacheFile tests cache file problems that only the first contact with the
// cluster can reveal.
func TestFirstContactRevealsForeignOrFutureCacheFile(t *testing.T) {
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
		assert.Equal(t, 1, g.Status().Counts.Revocations, "the revocations of the file are gone")
		assertReason(t, g, future.mint(map[string]any{"client_id": "other"}), "") // and the keys are the new ones
		stop()

		foreign := newFakeCluster(t, "c9")
		cfg.Nodes = foreign.config(foreign.start()).Nodes
		g, _ = startGateway(t, cfg)
		waitForSync(t, g, foreign)
		s := g.Status()
		assert.Equal(t, "c9", s.Cluster, "two clusters were merged")
		assert.Zero(t, s.Counts.Revocations, "two clusters were merged")
	})
}

// TestFailModeAppliesWhileStale tests each fail mode when all nodes are unreachable beyond the staleness limit.
func TestFailModeAppliesWhileStale(t *testing.T) {
	t.Parallel()
	for _, mode := range []core.FailMode{core.FailClosed, core.FailOpen} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				c := newFakeCluster(t, "c1")
				n := c.start()
				k := newClock()
				cfg := c.config(n)
				cfg.FailMode = mode
				cfg.Clock = k.clock()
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
				assert.Equal(t, core.StaleNow, s.State)
				assert.GreaterOrEqual(t, s.HeadAgeMS, int64(20000))

				if mode == core.FailClosed {
					for range 100 {
						assertReason(t, g, good, core.Stale)
					}
					assertReason(t, g, bad, core.Stale)
					return
				}
				assertReason(t, g, good, "")
				assertReason(t, g, bad, core.Revoked)
			})
		})
	}
}

// TestSuspendedTimeAddsToStaleness suspends the machine, which stops Go's monotonic clock but not the boot and wall clocks.
// The first validation afterwards must fail, even if a response from before the pause arrives.
func TestSuspendedTimeAddsToStaleness(t *testing.T) {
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
		assertReason(t, g, token, core.Stale)
		n.thaw()
		testwait.Until(t, "a poll sent after the pause", func() bool { return rejectionReason(g, token) == "" })
	})
}
