package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/internal/net/member"
)

// probeTimeout limits the check of which process answers at an address. busyProbeTimeout applies instead
// before a member loses its address, if something accepts connections there.
const (
	probeTimeout     = 2 * time.Second
	busyProbeTimeout = 10 * time.Second
)

// The codes with which a node refuses another node's address.
const (
	codeCopy        = "node_runs_twice"
	codeUnreachable = "address_unreachable"
)

// noAddress begins the placeholder in the Raft configuration for a member whose address another member has
// taken over. Raft allows each address only once.
const noAddress = "no-address-of-"

// addressBook holds the addresses at which members have proved their identity, where these differ from the
// Raft configuration (ADR 19). The configuration cannot change without a leader, and an election needs the
// addresses. The zero value is ready. It is safe for concurrent use.
type addressBook struct {
	mu    sync.RWMutex
	moved map[string]movedNode // by node ID

	refusal atomic.Pointer[helloAnswer] // why the other nodes refuse this node's address; nil if they do not
}

type movedNode struct {
	addr       string
	configured string // the address in the Raft configuration when addr was proved
}

// addrOf returns the proved address of a node, or else the given one.
func (b *addressBook) addrOf(id, otherwise string) string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if m, ok := b.moved[id]; ok {
		return m.addr
	}
	return otherwise
}

func (b *addressBook) set(id string, m movedNode) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.moved == nil {
		b.moved = map[string]movedNode{}
	}
	b.moved[id] = m
}

// dropOutdated forgets the addresses of nodes whose entry in the Raft configuration has changed since.
func (b *addressBook) dropOutdated(servers []raft.Server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, m := range b.moved {
		if now := configuredAddr(servers, id); now != m.configured && !strings.HasPrefix(now, noAddress) {
			delete(b.moved, id)
		}
	}
}

// configuredAddr returns a node's address in the Raft configuration, or "" if the node is not in it.
func configuredAddr(servers []raft.Server, id string) string {
	for _, s := range servers {
		if string(s.ID) == id {
			return string(s.Address)
		}
	}
	return ""
}

// routeRaft returns the address for a Raft RPC to the node id. A process that shares its identity with a
// running member sends none, so that it cannot win an election.
func (l *locator) routeRaft(id, configured string) (string, error) {
	if refusal := l.group.addrs.refusal.Load(); refusal != nil && refusal.Code == codeCopy {
		return "", errors.New(refusal.Reason)
	}
	addr := l.group.addrs.addrOf(id, configured)
	if strings.HasPrefix(addr, noAddress) {
		return "", fmt.Errorf("node %s has no address, because another member has taken over its last one", id)
	}
	return addr, nil
}

// probeNode checks that node id answers at addr, and returns the instance of the process there.
func (l *locator) probeNode(ctx context.Context, id, addr string) (instance string, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := l.group.mux.DialGRPC(addr, id)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	s, err := peer.NewPeerClient(conn).Status(ctx, &peer.StatusRequest{})
	return s.GetInstance(), err
}

// findCopy checks whether node id answers at addr, and whether the process there is another one than
// instance, which runs at newAddr. In that case findCopy tells the process at addr.
func (l *locator) findCopy(ctx context.Context, id, addr, instance, newAddr string) (answers, isOther bool) {
	if addr == "" || strings.HasPrefix(addr, noAddress) {
		return false, false
	}
	conn, err := l.group.mux.DialGRPC(addr, id)
	if err != nil {
		return false, false
	}
	defer func() { _ = conn.Close() }()
	client := peer.NewPeerClient(conn)
	brief, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, busyProbeTimeout)
	defer cancel()
	s, err := client.Status(brief, &peer.StatusRequest{})
	if err != nil && brief.Err() != nil && l.group.mux.IsListening(ctx, addr) { // a busy process is not a dead one
		s, err = client.Status(ctx, &peer.StatusRequest{})
	}
	if err != nil || s.GetInstance() == instance {
		return err == nil, false
	}
	_, _ = client.Ask(ctx, &peer.AskRequest{Topic: topicCopy, Body: []byte(newAddr)}) // only for its log
	return true, true
}

// acceptAddress makes addr the address of node id, if that node proves its identity there and no longer
// answers at its known address. The error is a *member.RefusedError if the node does not answer at addr, or if
// another process with its identity answers at the known address.
func (l *locator) acceptAddress(ctx context.Context, id, addr string) error {
	servers, err := l.group.servers()
	if err != nil {
		return err
	}
	configured := configuredAddr(servers, id)
	known := l.group.addrs.addrOf(id, configured)
	if known == addr {
		return nil
	}
	instance, err := l.probeNode(ctx, id, addr)
	if err != nil {
		return unreachableRefusal(l.id.NodeID, id, addr)
	}
	switch answers, isOther := l.findCopy(ctx, id, known, instance, addr); {
	case isOther:
		return copyRefusal(id, known, addr)
	case answers: // two addresses of one process
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	l.group.addrs.set(id, movedNode{addr: addr, configured: configured})
	l.log.Info("a member has proved its identity at another address", "node", id, "addr", addr, "before", known)
	return nil
}

func unreachableRefusal(from, id, addr string) error {
	return member.Refuse(member.Conflict, codeUnreachable, "node %s cannot reach node %s at its advertised address %s; check cluster_advertise_addr and the firewall", from, id, addr)
}

func copyRefusal(id, running, refused string) error {
	return member.Refuse(member.Conflict, codeCopy, "node %s runs twice from copies of one data folder, at %s and at %s; the cluster uses the first address until that process stops", id, running, refused)
}

// prepareAddress runs on the leader before it writes a node's address into the Raft configuration. It checks
// a member's new address, and takes that address from any member that had it before.
func (l *locator) prepareAddress(id, addr string) error {
	servers, err := l.group.servers()
	if err != nil {
		return err
	}
	if id != l.id.NodeID && configuredAddr(servers, id) != "" {
		if err := l.acceptAddress(l.ctx, id, addr); err != nil {
			return err
		}
	}
	for _, s := range servers {
		if string(s.Address) != addr || string(s.ID) == id {
			continue
		}
		if _, err := l.probeNode(l.ctx, id, addr); err != nil {
			return unreachableRefusal(l.id.NodeID, id, addr)
		}
		l.log.Warn("a node has taken over the address of another member", "node", id, "addr", addr, "other", string(s.ID))
		// For an existing member, AddNonvoter changes only the address.
		return wrapUnavailable(l.group.raft.AddNonvoter(s.ID, raft.ServerAddress(noAddress+s.ID), 0, changeTimeout).Error())
	}
	return nil
}

// refusalOf returns the answer that reports err to another node. It is empty unless err is a refusal.
func refusalOf(err error) helloAnswer {
	var refused *member.RefusedError
	if !errors.As(err, &refused) {
		return helloAnswer{}
	}
	return helloAnswer{Code: refused.Code, Reason: refused.Reason}
}
