// Package gossip provides member discovery and announces new event log heads. It is the only package that
// imports memberlist (SWIM).
//
// Gossip is only a hint, because anyone with the pool's key can forge it. A gossiped head is a reason
// to query a node over an authenticated connection. A gossiped member is an address to try. Nothing else may
// depend on gossip.
//
// A pool is always encrypted and labeled with the cluster ID. Members with another key or label are ignored.
// Nodes form one pool. Gateways and nodes form a second pool with its own key.
//
// Memberlist holds its locks during callbacks, so the callbacks only copy data. Blocking work runs on the
// Pool's goroutines, which Close waits for. A Pool is safe for concurrent use. Sizes are in bytes.
//
// Sources: Das, Gupta, Motivala: SWIM (2002); Dadgar, Phillips, Currey: Lifeguard (2018); memberlist's
// SECURITY.md.
package gossip

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/keyraft/keyraft/internal/net/member"
)

const (
	maxName = 128
	// leaveAtLeast is the minimum timeout of Leave. The broadcast needs about this long.
	leaveAtLeast = 2 * time.Second
	// lookupTimeout limits one DNS lookup.
	lookupTimeout = 5 * time.Second
)

// ErrClosed is returned by a Pool after Close or Leave.
var ErrClosed = errors.New("the gossip pool is closed")

// Config configures this process's membership of a gossip pool. Printing it hides the encryption keys.
type Config struct {
	// Label is the cluster id; it keeps clusters apart.
	Label string
	// Name must be unique in the pool. Nodes use their ID, and gateways use GatewayName.
	Name string
	// BindAddr is the host:port to listen on for TCP and UDP. Port 0 picks a free port. A loopback address
	// selects shorter intervals than the LAN defaults.
	BindAddr string
	// AdvertiseAddr is the host:port announced to other members. A host name is resolved once. An empty
	// address or port 0 defaults to the bound value.
	AdvertiseAddr string
	// Keys are 32 bytes each. All keys decrypt, and the first key encrypts.
	Keys [][]byte
	// Info returns this member's record. It must be fast and safe for concurrent use.
	Info func() member.Info
	// OnHead, if set, is called when gossip reports a head beyond this member's own. The value is untrusted.
	// Calls come from one goroutine and are coalesced to at most 20 per second. OnHead must not call Leave or
	// Close, and Close waits for it.
	OnHead func(epoch, head uint64)
	Logger *slog.Logger // nil: nothing is logged
	// Rejoin, if set, returns the addresses of the expected members. Missing members are contacted every 10
	// to 30 s (1 to 2 s on loopback), because memberlist does not heal partitions itself.
	Rejoin func() []string
}

// LogValue describes the configuration in structured logs without revealing the encryption keys.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.redactedString()) }

// Format prints the configuration for package fmt without revealing the encryption keys.
func (c Config) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(c.redactedString())) }

func (c Config) redactedString() string {
	return fmt.Sprintf("gossip %s in %s at %s (%d keys hidden)", c.Name, c.Label, c.BindAddr, len(c.Keys))
}

// Pool is this program's membership of one gossip pool.
type Pool struct {
	cfg       Config
	intervals intervals
	list      memberList
	keys      keys
	delegate  *delegate
	addr      string
	announce  chan struct{} // capacity 1, so signals coalesce

	wg   sync.WaitGroup
	done chan struct{}

	left atomic.Bool

	closeMu sync.Mutex // serializes Leave and Close; memberlist panics on Leave after Shutdown
	closed  bool
}

// intervals holds the timing of the pool's background loops.
type intervals struct {
	announce, heads    time.Duration // minimum intervals
	rejoin, rejoinMore time.Duration // minimum interval and maximum jitter
}

// GatewayName returns a unique gossip member name for a gateway process: its ID plus 64 random bits. Two
// gateways with the same ID therefore do not conflict.
func GatewayName(id string) string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return id + "-" + hex.EncodeToString(b[:])
}

// Start listens for gossip and periodically contacts the members from Config.Rejoin. Call Join to contact
// members immediately.
func Start(cfg Config) (*Pool, error) {
	meta, err := cfg.check()
	if err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	ring, err := newKeys(cfg.Keys)
	if err != nil {
		return nil, err
	}
	cfg.Keys = nil // only the keyring keeps the keys

	p := &Pool{cfg: cfg, keys: ring, delegate: newDelegate(meta), announce: make(chan struct{}, 1), done: make(chan struct{})}
	c, err := p.memberlistConfig()
	if err != nil {
		return nil, err
	}
	p.list, err = memberlist.Create(c)
	if err != nil {
		_ = c.Transport.Shutdown()
		return nil, fmt.Errorf("start gossip on %s: %w", cfg.BindAddr, err)
	}

	p.addr = p.delegate.addressOf(cfg.Name)
	p.wg.Go(p.announceLoop)
	p.wg.Go(p.headLoop)
	p.wg.Go(p.noteLoop)
	p.wg.Go(p.rejoinLoop)
	return p, nil
}

// check validates the configuration and returns the encoded metadata that this member will publish.
func (c *Config) check() ([]byte, error) {
	if c.Label == "" || len(c.Label) > memberlist.LabelMaxSize {
		return nil, fmt.Errorf("gossip: the label has %d bytes, want 1 to %d: the cluster id, which keeps clusters apart", len(c.Label), memberlist.LabelMaxSize)
	}
	if c.Name == "" || len(c.Name) > maxName {
		return nil, fmt.Errorf("gossip: the name has %d bytes, want 1 to %d", len(c.Name), maxName)
	}
	for _, b := range []byte(c.Name) {
		if b <= ' ' || b > '~' || b == '/' {
			return nil, fmt.Errorf("gossip: the name %q has a character that is not allowed", c.Name)
		}
	}
	if c.Info == nil {
		return nil, errors.New("gossip: Info is missing")
	}
	// Reject an oversized record here, because memberlist would panic.
	meta, err := c.Info().Encode()
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	return meta, nil
}

// memberlistConfig builds the memberlist configuration, sets p.intervals and binds the port.
func (p *Pool) memberlistConfig() (*memberlist.Config, error) {
	ip, port, err := resolveAddr(p.cfg.BindAddr)
	if err != nil {
		return nil, fmt.Errorf("gossip: the address to listen on: %w", err)
	}

	c := memberlist.DefaultLANConfig()
	p.intervals = intervals{
		announce: 100 * time.Millisecond, heads: 50 * time.Millisecond, rejoin: 10 * time.Second, rejoinMore: 20 * time.Second,
	}
	c.ProbeInterval = 3 * time.Second // no failover waits for a probe: Raft and the gateways have their own timeouts
	c.TCPTimeout = 5 * time.Second
	c.DeadNodeReclaimTime = 30 * time.Second
	if ip.IsLoopback() { // failures can be judged sooner, but faster gossip would keep an idle node awake
		p.intervals.rejoin = 2 * time.Second
		p.intervals.rejoinMore = 2 * time.Second
		c.TCPTimeout = 2 * time.Second
		c.SuspicionMult = 1
		c.PushPullInterval = 15 * time.Second
		c.DeadNodeReclaimTime = time.Second
	}

	c.Name = p.cfg.Name
	c.Label = p.cfg.Label
	c.Keyring = p.keys.ring
	c.GossipVerifyIncoming = true
	c.GossipVerifyOutgoing = true
	c.EnableCompression = false // packets are only 1.4 kB, and decompressing untrusted data is a risk
	c.Delegate = p.delegate
	c.Events = p.delegate
	c.Conflict = p.delegate
	c.Alive = p.delegate
	c.Logger = log.New(newBridge(p.cfg.Logger.With("gossip_label", p.cfg.Label)), "", 0)
	return c, p.listen(c, ip, port)
}

// listen binds the port and sets the advertised address. Call it last, so that a later error cannot leak the
// socket.
func (p *Pool) listen(c *memberlist.Config, ip netip.Addr, port int) error {
	c.AdvertiseAddr = "" // memberlist then finds a private address of this host
	advertised := 0
	if p.cfg.AdvertiseAddr != "" {
		advertisedIP, n, err := resolveAddr(p.cfg.AdvertiseAddr)
		if err != nil {
			return fmt.Errorf("gossip: the advertised address: %w", err)
		}
		c.AdvertiseAddr, advertised = advertisedIP.String(), n
	}
	bound, err := newNetwork(ip, port, c.Logger)
	if err != nil {
		return err
	}
	c.Transport = bound
	c.BindAddr = ip.String()
	c.BindPort = bound.GetAutoBindPort()
	c.AdvertisePort = c.BindPort
	c.AdvertisePort = cmp.Or(advertised, c.AdvertisePort)
	return nil
}

// resolveAddr splits host:port and resolves the host.
func resolveAddr(addr string) (netip.Addr, int, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return netip.Addr{}, 0, fmt.Errorf("%q is not host:port", addr)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return netip.Addr{}, 0, fmt.Errorf("%q has no port from 0 to 65535", addr)
	}
	host = cmp.Or(host, "0.0.0.0")
	ips, err := lookupHost(host)
	if err != nil {
		return netip.Addr{}, 0, err
	}
	return ips[0], int(n), nil
}

// lookupHost returns at least one IP address of host. IPv4-mapped addresses are converted to IPv4.
func lookupHost(host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}, nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("look up %q: %w", host, err)
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("look up %q: it has no address", host)
	}
	for i := range ips {
		ips[i] = ips[i].Unmap()
	}
	return ips, nil
}

// Addr returns the advertised ip:port.
func (p *Pool) Addr() string { return p.addr }

// Members returns the live members of the gossip pool, including this one, sorted by ID and instance. It
// omits members whose gossiped metadata cannot be decoded.
func (p *Pool) Members() []member.Info { return p.delegate.liveMembers() }

// Join contacts each host:port in turn, for a few seconds at most. It returns the number that responded, and
// an error if none did.
func (p *Pool) Join(addrs []string) (int, error) {
	joined := 0
	var failed []error
	for _, addr := range addrs {
		if p.isDone() || p.left.Load() {
			return joined, ErrClosed
		}
		if err := p.joinAddr(addr); err != nil {
			failed = append(failed, err)
			continue
		}
		joined++
	}
	if joined > 0 || len(addrs) == 0 {
		return joined, nil
	}
	return 0, fmt.Errorf("join gossip of %q: nobody answered; are the addresses right, is the key the same? %w", p.cfg.Label, errors.Join(failed...))
}

// joinAddr joins the pool through the member at addr.
func (p *Pool) joinAddr(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q is not host:port", addr)
	}
	ips, err := lookupHost(host)
	if err != nil {
		return err
	}
	for _, ip := range ips {
		if _, err = p.list.Join([]string{net.JoinHostPort(ip.String(), port)}); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", addr, err)
}

// AnnounceInfo schedules a broadcast of this member's current details, from Config.Info, to the gossip pool.
// It never blocks, and calls in quick succession are coalesced.
func (p *Pool) AnnounceInfo() { trySignal(p.announce) }

// Leave announces that this member is leaving and waits for the broadcast. A timeout below 2 s is raised to 2
// s. The caller must still call Close.
func (p *Pool) Leave(timeout time.Duration) error {
	p.closeMu.Lock()
	defer p.closeMu.Unlock()
	if p.closed {
		return ErrClosed
	}
	p.left.Store(true)
	if err := p.list.Leave(max(timeout, leaveAtLeast)); err != nil {
		return fmt.Errorf("leave gossip of %q: %w", p.cfg.Label, err)
	}
	return nil
}

// Close stops gossip and waits for the pool's goroutines. Unless Leave was called first, the other members
// consider this member failed.
func (p *Pool) Close() error {
	p.closeMu.Lock()
	defer p.closeMu.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	close(p.done)
	err := p.list.Shutdown()
	p.wg.Wait()
	return err
}

// memberList is the part of memberlist.Memberlist that a pool uses. It keeps the library's generic code out of the
// packages that hold a pool.
type memberList interface {
	Join(addrs []string) (int, error)
	UpdateNode(timeout time.Duration) error
	Leave(timeout time.Duration) error
	Shutdown() error
}
