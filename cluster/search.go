package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// topicHello is the query with which a node that has lost contact tells a member its address.
	topicHello = "hello"
	// topicCopy tells a node the address of another process that has its identity.
	topicCopy = "copy"
)

const (
	searchEvery  = time.Second
	resolveEvery = 30 * time.Second
	maxSearched  = 64 // addresses in one search
)

// peersFile lists addresses of the other members, one on each line. The addresses are only hints, because
// every node must prove its identity. An operator may add lines.
const peersFile = "peers.txt"

type helloQuery struct {
	Addr string `json:"addr"`
}

type helloAnswer struct {
	Code   string   `json:"code,omitempty"` // set if the address is refused
	Reason string   `json:"reason,omitempty"`
	Addrs  []string `json:"addrs,omitempty"` // of the members, as the answering node knows them
}

// searchLoop looks for the other members while this node has no contact with a leader (ADR 74). While it has
// contact, the loop records their addresses for later searches.
func (n *Node) searchLoop(ctx context.Context) {
	var saved, hints []string
	var savedAt time.Time
	for misses := 0; ; {
		servers, err := n.raftServers()
		if err != nil {
			return
		}
		n.addrs.dropOutdated(servers)
		configured := configuredAddr(servers, n.id.NodeID)
		moved := configured != "" && configured != n.ClusterAddr()
		switch {
		case n.removed.Load():
		case n.HasLeader() && n.checkConfirmed() == nil:
			misses = 0
			n.addrs.refusal.Store(nil)
			if now := n.otherAddrs(servers); !slices.Equal(now, saved) || time.Since(savedAt) > resolveEvery {
				n.savePeersFile(ctx, now)
				saved = now
				savedAt = time.Now()
			}
		case len(servers) == 1 && configured != "" && n.rejoining.Load() == nil: // the only member
		default:
			// A start or an election is no reason to search, so the first two misses do not count.
			if misses++; moved || misses > 2 {
				hints = n.searchMembers(ctx, servers, moved, hints)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(searchEvery):
		}
	}
}

// otherAddrs returns the sorted addresses at which this node believes the other members to be.
func (n *Node) otherAddrs(servers []raft.Server) []string {
	var out []string
	for _, s := range servers {
		if addr := n.addrs.addrOf(string(s.ID), string(s.Address)); string(s.ID) != n.id.NodeID && !strings.HasPrefix(addr, noAddress) {
			out = append(out, addr)
		}
	}
	slices.Sort(out)
	return out
}

// savePeersFile stores addrs and the IP addresses that they stand for. The lookups also let the transport
// reach every member while DNS is silent.
func (n *Node) savePeersFile(ctx context.Context, addrs []string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	before, exists := readPeersFile(n.cfg.DataDir)
	all := slices.Clone(addrs)
	for _, addr := range addrs {
		ips, err := n.mux.Resolve(ctx, addr)
		if err != nil {
			ips = before // keep what an earlier run has resolved
		}
		all = append(all, ips...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if exists && slices.Equal(all, before) {
		return
	}
	text := "# Cluster addresses of the other members. Add a line if this node cannot find them.\n"
	for _, addr := range all {
		text += addr + "\n"
	}
	if err := writeFile(filepath.Join(n.cfg.DataDir, peersFile), []byte(text)); err != nil {
		n.log.Warn("the addresses of the other members could not be saved", "error", err)
	}
}

// readPeersFile returns the addresses in peersFile, and whether the file could be read.
func readPeersFile(dir string) (addrs []string, ok bool) {
	raw, err := os.ReadFile(filepath.Join(dir, peersFile))
	for line := range strings.Lines(string(raw)) {
		line = strings.TrimSpace(line)
		if _, _, err := net.SplitHostPort(line); err == nil && !strings.HasPrefix(line, "#") {
			addrs = append(addrs, line)
		}
	}
	return addrs, err == nil
}

// searchMembers greets every member that answers at any known address, and returns the addresses that they
// name. moved means that this node's address differs from the one in its own Raft configuration.
func (n *Node) searchMembers(ctx context.Context, servers []raft.Server, moved bool, hints []string) (named []string) {
	var refusal helloAnswer
	own := configuredAddr(servers, n.id.NodeID)
	if moved {
		if _, isOther := n.findCopy(ctx, n.id.NodeID, own, n.instance, n.ClusterAddr()); isOther {
			n.noteRefusal(refusalOf(copyRefusal(n.id.NodeID, own, n.ClusterAddr())), moved)
			return nil
		}
	}
	addrs := n.addrsToSearch(ctx, servers, hints)
	answers := make([]helloAnswer, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { answers[i] = n.greetMember(ctx, addr) })
	}
	wg.Wait()
	for _, a := range answers {
		named = append(named, a.Addrs...)
		if a.Code != "" && refusal.Code != codeCopy {
			refusal = a
		}
	}
	n.noteRefusal(refusal, moved)
	return named
}

// addrsToSearch returns all addresses at which another member may be. This node's own former address is one
// of them, because two nodes may have swapped their addresses.
func (n *Node) addrsToSearch(ctx context.Context, servers []raft.Server, hints []string) []string {
	all, _ := readPeersFile(n.cfg.DataDir)
	all = append(all, n.otherAddrs(servers)...)
	for _, s := range servers {
		all = append(all, string(s.Address))
	}
	for _, addr := range n.peerAddrs() {
		all = append(all, addr)
	}
	if n.cfg.FindMember != nil {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if addr, err := n.cfg.FindMember(ctx, sha256.Sum256(n.id.trust.Load().Issuer)); err == nil {
			all = append(all, addr)
		}
	}
	var out []string
	for _, addr := range append(all, hints...) {
		if len(out) < maxSearched && addr != n.ClusterAddr() && !strings.HasPrefix(addr, noAddress) && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	return out
}

// greetMember learns which member answers at addr, and tells it this node's address. The answer is empty if
// no member answers.
func (n *Node) greetMember(ctx context.Context, addr string) helloAnswer {
	brief, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	who, err := n.mux.Identify(brief, addr)
	if err != nil || who.NodeID == n.id.NodeID || n.acceptAddress(ctx, who.NodeID, addr) != nil {
		return helloAnswer{}
	}
	ctx, cancel = context.WithTimeout(ctx, 2*probeTimeout+busyProbeTimeout) // the member probes two addresses
	defer cancel()
	var answer helloAnswer
	if n.askJSON(ctx, who.NodeID, topicHello, helloQuery{Addr: n.ClusterAddr()}, &answer) != nil {
		return helloAnswer{}
	}
	return answer
}

// noteRefusal records why the other nodes refuse this node's address. An empty refusal clears the record.
// Of two processes with one identity, the one that has moved stops. It must not wait for its turn, because
// its data is an old copy. The other process keeps trying, and returns when the copy is gone.
func (n *Node) noteRefusal(refusal helloAnswer, moved bool) {
	if refusal.Code == "" {
		n.addrs.refusal.Store(nil)
		return
	}
	before := n.addrs.refusal.Swap(&refusal)
	switch {
	case refusal.Code == codeCopy && moved:
		if cmp.Or(before, &helloAnswer{}).Code != codeCopy {
			n.cfg.Fatal(fmt.Errorf("%s; this process stops: to add a node, start it with an empty data folder and a token from 'keyraft operator join-token'", refusal.Reason))
		}
	case n.logThrottle.shouldLog("address", refusal.Code, time.Now()):
		n.log.Error("the other nodes refuse this node's address", "reason", refusal.Reason)
	}
}

// answerHello checks the address of a member that has lost contact, and names the addresses of the others.
func (n *Node) answerHello(ctx context.Context, from string, body []byte) ([]byte, error) {
	var q helloQuery
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	answer := refusalOf(n.acceptAddress(ctx, from, q.Addr))
	if n.logThrottle.shouldLog("address/"+from, answer.Reason, time.Now()) {
		n.log.Warn("refused the address of a member", "reason", answer.Reason)
	}
	servers, err := n.raftServers()
	if err != nil {
		return nil, err
	}
	answer.Addrs = n.otherAddrs(servers)
	return json.Marshal(answer)
}

// answerCopy logs that another process has this node's identity. body is the address of that process.
func (n *Node) answerCopy(_ context.Context, _ string, body []byte) ([]byte, error) {
	if n.logThrottle.shouldLog("copy", string(body), time.Now()) {
		n.log.Error("another process runs from a copy of this node's data folder; stop one of the two", "other_addr", string(body))
	}
	return nil, nil
}
