package gossip_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestMain waits longer for goroutines than goleak does. A memberlist probe that is running at shutdown stops
// only on its own timeout.
func TestMain(m *testing.M) {
	code := m.Run()
	for deadline := time.Now().Add(wait); code == 0; {
		err := goleak.Find()
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// TestCloseDoesNotWaitForSilentPeer checks that Close does not wait for a peer that accepts a connection but
// never responds.
func TestCloseDoesNotWaitForSilentPeer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	a := start(t, "n1", nil)
	ended := make(chan error, 1)
	go func() {
		_, err := a.Join([]string{silent.Addr().String()})
		ended <- err
	}()
	c, err := silent.Accept()
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	_, err = c.Read(make([]byte, 1)) // the exchange has begun
	require.NoError(t, err)
	require.NoError(t, a.Close())
	// Had Close waited, the exchange would have ended with its own timeout.
	assert.ErrorContains(t, testwait.Receive(t, "the end of the join", ended), "closed")
}

const wait = testwait.Patience

func key(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// testPeer is a pool that records received heads and log output.
type testPeer struct {
	*gossip.Pool
	head  atomic.Uint64
	heard chan uint64
	log   *logRecorder
}

// start runs a node named name; change may alter its configuration.
func start(t *testing.T, name string, change func(*gossip.Config)) *testPeer {
	t.Helper()
	p := &testPeer{heard: make(chan uint64, 1024), log: &logRecorder{}}
	cfg := gossip.Config{
		Label: "c1", Name: name, BindAddr: "127.0.0.1:0", Keys: [][]byte{key(1)},
		Info: func() member.Info {
			return member.Info{ID: name, Kind: member.KindNode, Head: p.head.Load(), ClusterAddr: name + ".example:8444"}
		},
		OnHead: func(_, head uint64) { p.heard <- head },
		Logger: slog.New(p.log),
	}
	if change != nil {
		change(&cfg)
	}
	pool, err := gossip.Start(cfg)
	require.NoError(t, err)
	p.Pool = pool
	t.Cleanup(func() {
		assert.NoError(t, pool.Close(), "close %s", name)
	})
	return p
}

func (p *testPeer) set(head uint64) {
	p.head.Store(head)
	p.AnnounceInfo()
}

func mustJoin(t *testing.T, p, to *testPeer) {
	t.Helper()
	_, err := p.Join([]string{to.Addr()})
	require.NoError(t, err)
}

// waitForMembers waits until p's members have exactly these ids.
func waitForMembers(t *testing.T, p *testPeer, ids ...string) {
	t.Helper()
	want := strings.Join(ids, " ")
	testwait.Until(t, "members "+want, func() bool { return memberIDs(p) == want })
}

func memberIDs(p *testPeer) string {
	var got []string
	for _, m := range p.Members() {
		got = append(got, m.ID)
	}
	return strings.Join(got, " ")
}

// waitForHead waits until p receives the head want.
func waitForHead(t *testing.T, p *testPeer, want uint64) {
	t.Helper()
	deadline := time.After(wait)
	for {
		select {
		case got := <-p.heard:
			if got == want {
				return
			}
		case <-deadline:
			t.Fatalf("waited %s in vain for head %d", wait, want)
		}
	}
}

// logRecorder is a slog.Handler that stores records as lines.
type logRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (c *logRecorder) Enabled(context.Context, slog.Level) bool { return true }
func (c *logRecorder) WithAttrs([]slog.Attr) slog.Handler       { return c }
func (c *logRecorder) WithGroup(string) slog.Handler            { return c }
func (c *logRecorder) Handle(_ context.Context, r slog.Record) error {
	var line strings.Builder
	fmt.Fprintf(&line, "%s %s", r.Level, r.Message)
	r.Attrs(func(a slog.Attr) bool { fmt.Fprintf(&line, " %s=%s", a.Key, a.Value); return true })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines = append(c.lines, line.String())
	return nil
}

func (c *logRecorder) has(parts ...string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.lines {
		all := true
		for _, p := range parts {
			all = all && strings.Contains(line, p)
		}
		if all {
			return true
		}
	}
	return false
}

func TestHeadReachesTheOthers(t *testing.T) {
	t.Parallel()
	a, b, c := start(t, "n1", nil), start(t, "n2", nil), start(t, "n3", nil)
	mustJoin(t, b, a)
	mustJoin(t, c, a)
	for _, p := range []*testPeer{a, b, c} {
		waitForMembers(t, p, "n1", "n2", "n3")
	}
	b.set(7)
	waitForHead(t, a, 7)
	waitForHead(t, c, 7)
	testwait.Until(t, "the record that goes with it", func() bool {
		m := a.Members()
		return len(m) == 3 && m[1].Head == 7 && m[1].ClusterAddr == "n2.example:8444"
	})
	assert.Empty(t, b.heard, "a member was told of its own head")
}

func TestOnlyNewerHeadsAreReported(t *testing.T) {
	t.Parallel()
	a, b := start(t, "n1", nil), start(t, "n2", nil)
	a.head.Store(10)
	mustJoin(t, b, a)
	waitForMembers(t, a, "n1", "n2")
	b.set(10) // as far as a, no further
	testwait.Until(t, "the record of head 10", func() bool { m := a.Members(); return len(m) == 2 && m[1].Head == 10 })
	b.set(11)
	waitForHead(t, a, 11)
	assert.Zero(t, len(a.heard))
}

// TestForgedHeadHidesNoRealHead checks that real heads are still reported after a holder of the key announces 2^63.
func TestForgedHeadHidesNoRealHead(t *testing.T) {
	t.Parallel()
	a, b, liar := start(t, "n1", nil), start(t, "n2", nil), start(t, "n3", nil)
	mustJoin(t, b, a)
	mustJoin(t, liar, a)
	liar.set(1 << 63)
	waitForHead(t, a, 1<<63)
	b.set(5)
	waitForHead(t, a, 5)
}

func TestAnnouncementsMerge(t *testing.T) {
	t.Parallel()
	a, b := start(t, "n1", nil), start(t, "n2", nil)
	mustJoin(t, b, a)
	waitForMembers(t, a, "n1", "n2")
	const heads = 5000
	for h := uint64(1); h <= heads; h++ {
		b.set(h)
	}
	waitForHead(t, a, heads)
	assert.LessOrEqual(t, len(a.heard), 100, "%d", heads)
}

// TestPoolsStayApart checks that pools with different cluster labels or different keys never merge, whichever
// side connects.
func TestPoolsStayApart(t *testing.T) {
	t.Parallel()
	a := start(t, "n1", nil)
	label := start(t, "l1", func(c *gossip.Config) { c.Label = "c2" })
	other := start(t, "k1", func(c *gossip.Config) { c.Keys = [][]byte{key(2)} })
	for _, p := range []*testPeer{label, other} {
		_, err := p.Join([]string{a.Addr()})
		assert.Error(t, err, "a stranger joined")
		_, err = a.Join([]string{p.Addr()})
		assert.Error(t, err, "joined a stranger")
	}
	b := start(t, "n2", nil)
	mustJoin(t, b, a)
	waitForMembers(t, a, "n1", "n2")
	waitForMembers(t, label, "l1")
	waitForMembers(t, other, "k1")
	assert.True(t, a.log.has("WARN", "c2"), "the meeting with another cluster was not logged with its id")
}

// TestNameConflictIsLogged checks that a name conflict logs a warning with both addresses.
func TestNameConflictIsLogged(t *testing.T) {
	t.Parallel()
	a, b := start(t, "n1", nil), start(t, "n1", nil)
	_, _ = b.Join([]string{a.Addr()})
	testwait.Until(t, "a warning with both addresses", func() bool {
		for _, p := range []*testPeer{a, b} {
			if p.log.has("WARN", "one name", "name=n1", a.Addr(), b.Addr()) {
				return true
			}
		}
		return false
	})
	assert.Equal(t, "n1", memberIDs(a))
}

func TestGatewaysOfOneIDBothLive(t *testing.T) {
	t.Parallel()
	gateway := func(c *gossip.Config) {
		c.Info = func() member.Info { return member.Info{ID: "g1", Kind: member.KindGateway} }
	}
	a, b := start(t, gossip.GatewayName("g1"), gateway), start(t, gossip.GatewayName("g1"), gateway)
	mustJoin(t, b, a)
	waitForMembers(t, a, "g1", "g1")
	waitForMembers(t, b, "g1", "g1")
}

// TestOversizedRecordIsRefused checks that an oversized member record is rejected. memberlist would panic above 512
// bytes.
func TestOversizedRecordIsRefused(t *testing.T) {
	t.Parallel()
	_, err := gossip.Start(gossip.Config{
		Label: "c1", Name: "n1", BindAddr: "127.0.0.1:0", Keys: [][]byte{key(1)},
		Info: func() member.Info {
			return member.Info{ID: "n1", Kind: member.KindNode, APIAddr: strings.Repeat("a", 600)}
		},
	})
	require.Error(t, err, "an oversized record is accepted at the start")
	var long atomic.Bool
	a := start(t, "n1", func(c *gossip.Config) {
		c.Info = func() member.Info {
			i := member.Info{ID: "n1", Kind: member.KindNode, APIAddr: "short:1"}
			if long.Load() {
				i.APIAddr = strings.Repeat("a", 600)
			}
			return i
		}
	})
	long.Store(true)
	a.AnnounceInfo()
	testwait.Until(t, "a warning", func() bool { return a.log.has("WARN", "can't be spread") })
	m := a.Members()
	require.Len(t, m, 1)
	assert.Equal(t, "short:1", m[0].APIAddr)
}

// TestPoolSurvivesKeyRotation tests a gossip key rotation without faults.
func TestPoolSurvivesKeyRotation(t *testing.T) {
	t.Parallel()
	a, b := start(t, "n1", nil), start(t, "n2", nil)
	mustJoin(t, b, a)
	both := []*testPeer{a, b}
	step := func(what string, do func(*testPeer) error, head uint64) {
		t.Helper()
		for _, p := range both {
			require.NoError(t, do(p), what)
		}
		b.set(head)
		waitForHead(t, a, head)
	}

	assert.Error(t, a.UseKey(key(2)), "a key that is not installed is used")
	step("install", func(p *testPeer) error { return p.InstallKey(key(2)) }, 1)
	step("use", func(p *testPeer) error { return p.UseKey(key(2)) }, 2)
	assert.Error(t, a.RemoveKey(key(2)), "the key in use is removed")
	step("remove", func(p *testPeer) error { return p.RemoveKey(key(1)) }, 3)
	step("remove again", func(p *testPeer) error { return p.RemoveKey(key(1)) }, 4)

	ids := a.KeyIDs()
	require.Len(t, ids, 1)
	assert.Equal(t, b.KeyIDs()[0], ids[0])

	old := start(t, "n3", nil) // has the old key only
	_, err := old.Join([]string{a.Addr()})
	assert.Error(t, err, "the removed key still opens the pool")

	assert.Error(t, a.InstallKey(key(3)[:16]), "a short key is installed")
	for _, err := range []error{a.UseKey(key('K')), a.RemoveKey(key(2))} {
		require.Error(t, err)
		assert.NotContains(t, err.Error(), "KKKK")
	}
}

// TestSplitPoolsMerge checks that separated groups of members rejoin each other.
func TestSplitPoolsMerge(t *testing.T) {
	t.Parallel()
	var bridge atomic.Pointer[string]
	a := start(t, "n1", func(c *gossip.Config) {
		c.Rejoin = func() []string {
			if to := bridge.Load(); to != nil {
				return []string{*to}
			}
			return []string{"127.0.0.1:1"} // unreachable while the network is partitioned
		}
	})
	b, c, d := start(t, "n2", nil), start(t, "n3", nil), start(t, "n4", nil)
	mustJoin(t, b, a)
	mustJoin(t, d, c)
	waitForMembers(t, b, "n1", "n2")
	waitForMembers(t, d, "n3", "n4")
	to := c.Addr()
	bridge.Store(&to)
	for _, p := range []*testPeer{a, b, c, d} {
		waitForMembers(t, p, "n1", "n2", "n3", "n4")
	}
}

func TestLeaveAndClose(t *testing.T) {
	t.Parallel()
	a, b := start(t, "n1", nil), start(t, "n2", nil)
	mustJoin(t, b, a)
	waitForMembers(t, a, "n1", "n2")
	assert.NoError(t, b.Leave(time.Millisecond), "leave")
	waitForMembers(t, a, "n1")
	_, err := b.Join([]string{a.Addr()})
	assert.ErrorIs(t, err, gossip.ErrClosed, "join after leaving")
	for range 2 {
		assert.NoError(t, b.Close(), "close")
	}
	assert.ErrorIs(t, b.Leave(time.Second), gossip.ErrClosed, "leave after closing")
	b.AnnounceInfo()
	_, err = b.Join([]string{a.Addr()})
	assert.ErrorIs(t, err, gossip.ErrClosed, "join after closing")
}

func TestDeadMemberIsRemoved(t *testing.T) {
	t.Parallel()
	a, b := start(t, "n1", nil), start(t, "n2", nil)
	mustJoin(t, b, a)
	waitForMembers(t, a, "n1", "n2")
	require.NoError(t, b.Close())
	waitForMembers(t, a, "n1")
	// And its name comes back from another address (DeadNodeReclaimTime).
	again := start(t, "n2", nil)
	testwait.Until(t, "the name is free again", func() bool {
		_, _ = again.Join([]string{a.Addr()})
		return memberIDs(a) == "n1 n2"
	})
}

func TestStartRefusesInvalidConfig(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*gossip.Config){
		"no key":                   func(c *gossip.Config) { c.Keys = nil },
		"a short key":              func(c *gossip.Config) { c.Keys = [][]byte{key(1), key(2)[:16]} },
		"no label":                 func(c *gossip.Config) { c.Label = "" },
		"no name":                  func(c *gossip.Config) { c.Name = "" },
		"a name with a slash":      func(c *gossip.Config) { c.Name = "a/b" },
		"no Info":                  func(c *gossip.Config) { c.Info = nil },
		"an address without port":  func(c *gossip.Config) { c.BindAddr = "127.0.0.1" },
		"a port that is no number": func(c *gossip.Config) { c.BindAddr = "127.0.0.1:x" },
		"a bad advertised address": func(c *gossip.Config) { c.AdvertiseAddr = "127.0.0.1" },
	} {
		cfg := gossip.Config{Label: "c1", Name: "n1", BindAddr: "127.0.0.1:0", Keys: [][]byte{key(1)},
			Info: func() member.Info { return member.Info{ID: "n1", Kind: member.KindNode, Instance: math.MaxUint64} }}
		change(&cfg)
		if p, err := gossip.Start(cfg); err == nil {
			_ = p.Close()
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestAdvertisedAddressGetsTheBoundPort(t *testing.T) {
	t.Parallel()
	a := start(t, "n1", func(c *gossip.Config) { c.AdvertiseAddr = "192.0.2.1:0" })
	b := start(t, "n2", func(c *gossip.Config) { c.AdvertiseAddr = "192.0.2.1:7946" })
	assert.Equal(t, "192.0.2.1:7946", b.Addr())
	host, port, err := net.SplitHostPort(a.Addr())
	require.NoError(t, err)
	assert.Equal(t, "192.0.2.1", host)
	assert.NotEqual(t, "0", port, "want the port that was bound")
}

func TestConfigHidesItsKeys(t *testing.T) {
	t.Parallel()
	cfg := gossip.Config{Label: "c1", Name: "n1", Keys: [][]byte{key('K')}}
	var shown strings.Builder
	fmt.Fprintf(&shown, "%v %+v %#v %s %x %d", cfg, cfg, cfg, cfg, cfg, cfg)
	slog.New(slog.NewTextHandler(&shown, nil)).Info("x", "cfg", cfg)
	for _, secret := range []string{"KKKK", "4b4b4b", "75 75 75", "0x4b"} {
		assert.NotContains(t, shown.String(), secret, "shown")
	}
}

// TestNonLoopbackAddressGetsLANTiming tests the timing configuration for non-loopback addresses.
func TestNonLoopbackAddressGetsLANTiming(t *testing.T) {
	t.Parallel()
	lan := func(c *gossip.Config) { c.BindAddr, c.AdvertiseAddr = "0.0.0.0:0", "localhost:0" }
	a, b := start(t, "n1", lan), start(t, "n2", lan)
	mustJoin(t, b, a)
	waitForMembers(t, a, "n1", "n2")
	b.set(3)
	waitForHead(t, a, 3)
	assert.NoError(t, b.Leave(time.Millisecond), "leave, which needs more than the time that was asked")
	waitForMembers(t, a, "n1")
}
