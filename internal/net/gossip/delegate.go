package gossip

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/keyraft/keyraft/internal/net/member"
)

// maxMembers limits the pool size, so that forged members cannot exhaust memory.
const maxMembers = 1 << 14

// position locates an event by the cluster's restore count (epoch) and the event's sequence number (head).
type position struct{ epoch, head uint64 }

func (a position) isAfter(b position) bool {
	return a.epoch > b.epoch || a.epoch == b.epoch && a.head > b.head
}

// note is a queued log message.
type note struct {
	message string
	args    []any
}

// delegate implements memberlist's callbacks and tracks the live members. Callbacks run under memberlist's
// locks, so they only copy data. Lock order: memberlist's locks, then mu.
type delegate struct {
	meta  atomic.Pointer[[]byte] // this member's encoded record, for NodeMeta
	heard chan struct{}          // capacity 1, so signals coalesce
	notes chan note              // when full, notes are dropped

	mu    sync.Mutex
	nodes map[string]node
	best  position // highest position reported since takeHighest
}

// node holds the address and the published metadata of a live gossip member.
type node struct {
	addr     string
	info     member.Info
	readable bool
}

func newDelegate(meta []byte) *delegate {
	s := &delegate{heard: make(chan struct{}, 1), notes: make(chan note, 64), nodes: make(map[string]node)}
	s.meta.Store(&meta)
	return s
}

// setMeta stores the metadata that this member publishes by gossip, and reports whether it changed.
func (s *delegate) setMeta(meta []byte) bool {
	if bytes.Equal(*s.meta.Load(), meta) {
		return false
	}
	s.meta.Store(&meta)
	return true
}

func (s *delegate) takeHighest() position {
	s.mu.Lock()
	defer s.mu.Unlock()
	best := s.best
	s.best = position{}
	return best
}

func (s *delegate) liveMembers() []member.Info {
	s.mu.Lock()
	all := make([]member.Info, 0, len(s.nodes))
	for _, n := range s.nodes {
		if n.readable {
			all = append(all, n.info)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(all, func(a, b member.Info) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

func (s *delegate) addressOf(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[name].addr
}

func (s *delegate) liveAddrs() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[string]bool, len(s.nodes))
	for _, n := range s.nodes {
		all[n.addr] = true
	}
	return all
}

func (s *delegate) queueWarning(message string, args ...any) {
	select {
	case s.notes <- note{message, args}:
	default:
	}
}

// NodeMeta returns the encoded metadata that memberlist publishes about this member.
func (s *delegate) NodeMeta(limit int) []byte {
	meta := *s.meta.Load()
	if len(meta) > limit { // unreachable: MaxEncoded is below memberlist's limit
		return nil
	}
	return bytes.Clone(meta)
}

// NotifyMsg ignores application messages, which this package does not use. Memberlist requires the method.
func (*delegate) NotifyMsg([]byte) {}

// GetBroadcasts returns nothing, because this package sends no application messages through memberlist.
func (*delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns nothing, because this package adds no data to memberlist's periodic state exchange.
func (*delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState does nothing, because this package adds no data to memberlist's state exchange.
func (*delegate) MergeRemoteState([]byte, bool) {}

// NotifyAlive implements memberlist.AliveDelegate. It rejects oversized records and names, and new members
// beyond maxMembers.
func (s *delegate) NotifyAlive(n *memberlist.Node) error {
	if len(n.Meta) > member.MaxEncoded {
		return fmt.Errorf("its record has %d bytes, at most %d are allowed", len(n.Meta), member.MaxEncoded)
	}
	if len(n.Name) > maxName {
		return errors.New("its name is too long")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.nodes[n.Name]; !ok && len(s.nodes) >= maxMembers {
		return fmt.Errorf("the pool has %d members, which is the limit", len(s.nodes))
	}
	return nil
}

// NotifyJoin records a member that has joined the gossip pool. Memberlist calls it.
func (s *delegate) NotifyJoin(n *memberlist.Node) { s.storeMember(n) }

// NotifyUpdate stores a member's changed metadata. Memberlist calls it.
func (s *delegate) NotifyUpdate(n *memberlist.Node) { s.storeMember(n) }

// NotifyLeave implements memberlist.EventDelegate. It removes a member that left or failed.
func (s *delegate) NotifyLeave(n *memberlist.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.nodes, n.Name)
}

// NotifyConflict implements memberlist.ConflictDelegate. It warns that two members use the same name. The
// first member stays in the pool, and the second works without gossip.
func (s *delegate) NotifyConflict(existing, other *memberlist.Node) {
	s.queueWarning("two members use one name in gossip; give one of them another id",
		"name", existing.Name, "addr", existing.Address(), "other_addr", other.Address())
}

func (s *delegate) storeMember(n *memberlist.Node) {
	info, err := member.Decode(n.Meta)
	if err != nil {
		s.queueWarning("a member's record in gossip can't be read", "name", n.Name, "addr", n.Address(), "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes[n.Name] = node{addr: n.Address(), info: info, readable: err == nil}
	if err != nil {
		return
	}
	if p := (position{info.Epoch, info.Head}); p.isAfter(s.best) {
		s.best = p
		trySignal(s.heard)
	}
}
