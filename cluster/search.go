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

	"github.com/keyraft/keyraft/storage"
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

// locator finds the other members, and checks their new addresses (ADR 19).
type locator struct {
	*env
	group     *group
	integrity *integrity
	reader    *reader
	removal   *removal
}

type helloQuery struct {
	Addr string `json:"addr"`
}

type helloAnswer struct {
	Code   string   `json:"code,omitempty"` // set if the address is refused
	Reason string   `json:"reason,omitempty"`
	Addrs  []string `json:"addrs,omitempty"` // of the members, as the answering node knows them
}

// searchLoop looks for the other members while this node has no contact with a leader. While it has
// contact, the loop records their addresses for later searches.
func (l *locator) searchLoop(ctx context.Context) {
	var saved, hints []string
	var savedAt time.Time
	for misses := 0; ; {
		servers, err := l.group.servers()
		if err != nil {
			return
		}
		l.group.addrs.dropOutdated(servers)

		configured := configuredAddr(servers, l.id.NodeID)
		moved := configured != "" && configured != l.group.ownAddr()
		switch {
		case l.removal.removed.Load():
		case l.group.hasLeader() && l.reader.checkConfirmed() == nil:
			misses = 0
			l.group.addrs.refusal.Store(nil)
			if now := l.otherAddrs(servers); !slices.Equal(now, saved) || time.Since(savedAt) > resolveEvery {
				l.savePeersFile(ctx, now)
				saved = now
				savedAt = time.Now()
			}
		case len(servers) == 1 && configured != "" && l.integrity.rejoining.Load() == nil: // the only member
		default:
			// A start or an election is no reason to search, so the first two misses do not count.
			if misses++; moved || misses > 2 {
				hints = l.searchMembers(ctx, servers, moved, hints)
			}
		}

		if !restFor(ctx, searchEvery) {
			return
		}
	}
}

// otherAddrs returns the sorted addresses at which this node believes the other members to be.
func (l *locator) otherAddrs(servers []raft.Server) []string {
	var out []string
	for _, s := range servers {
		if addr := l.group.addrs.addrOf(string(s.ID), string(s.Address)); string(s.ID) != l.id.NodeID && !strings.HasPrefix(addr, noAddress) {
			out = append(out, addr)
		}
	}
	slices.Sort(out)
	return out
}

// savePeersFile stores addrs and the IP addresses that they stand for. The lookups also let the transport
// reach every member while DNS is silent.
func (l *locator) savePeersFile(ctx context.Context, addrs []string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	before, exists := readPeersFile(l.cfg.DataDir)
	all := slices.Clone(addrs)
	for _, addr := range addrs {
		ips, err := l.group.mux.Resolve(ctx, addr)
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
	if err := storage.WriteFile(filepath.Join(l.cfg.DataDir, peersFile), []byte(text)); err != nil {
		l.log.Warn("the addresses of the other members could not be saved", "error", err)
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
func (l *locator) searchMembers(ctx context.Context, servers []raft.Server, moved bool, hints []string) (named []string) {
	var refusal helloAnswer
	own := configuredAddr(servers, l.id.NodeID)
	if moved {
		if _, isOther := l.findCopy(ctx, l.id.NodeID, own, l.instance, l.group.ownAddr()); isOther {
			l.noteRefusal(refusalOf(copyRefusal(l.id.NodeID, own, l.group.ownAddr())), moved)
			return nil
		}
	}
	addrs := l.addrsToSearch(ctx, servers, hints)
	answers := make([]helloAnswer, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { answers[i] = l.greetMember(ctx, addr) })
	}
	wg.Wait()
	for _, a := range answers {
		named = append(named, a.Addrs...)
		if a.Code != "" && refusal.Code != codeCopy {
			refusal = a
		}
	}
	l.noteRefusal(refusal, moved)
	return named
}

// addrsToSearch returns all addresses at which another member may be. This node's own former address is one
// of them, because two nodes may have swapped their addresses.
func (l *locator) addrsToSearch(ctx context.Context, servers []raft.Server, hints []string) []string {
	all, _ := readPeersFile(l.cfg.DataDir)
	all = append(all, l.otherAddrs(servers)...)
	for _, s := range servers {
		all = append(all, string(s.Address))
	}
	for _, addr := range l.group.peerAddrs() {
		all = append(all, addr)
	}

	if l.cfg.FindMember != nil {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if addr, err := l.cfg.FindMember(ctx, sha256.Sum256(l.id.trust.Load().Issuer)); err == nil {
			all = append(all, addr)
		}
	}

	var out []string
	for _, addr := range append(all, hints...) {
		if addr != l.group.ownAddr() && !strings.HasPrefix(addr, noAddress) && len(out) < maxSearched && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	return out
}

// greetMember learns which member answers at addr, and tells it this node's address. The answer is empty if
// no member answers.
func (l *locator) greetMember(ctx context.Context, addr string) helloAnswer {
	brief, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	peerID, err := l.group.mux.Identify(brief, addr)
	if err != nil || peerID.NodeID == l.id.NodeID || l.acceptAddress(ctx, peerID.NodeID, addr) != nil {
		return helloAnswer{}
	}
	ctx, cancel = context.WithTimeout(ctx, 2*probeTimeout+busyProbeTimeout) // the member probes two addresses
	defer cancel()
	var answer helloAnswer
	if l.group.askJSON(ctx, peerID.NodeID, topicHello, helloQuery{Addr: l.group.ownAddr()}, &answer) != nil {
		return helloAnswer{}
	}
	return answer
}

// noteRefusal records why the other nodes refuse this node's address. An empty refusal clears the record.
// Of two processes with one identity, the one that has moved stops. It must not wait for its turn, because
// its data is an old copy. The other process keeps trying, and returns when the copy is gone.
func (l *locator) noteRefusal(refusal helloAnswer, moved bool) {
	if refusal.Code == "" {
		l.group.addrs.refusal.Store(nil)
		return
	}
	before := l.group.addrs.refusal.Swap(&refusal)
	switch {
	case refusal.Code == codeCopy && moved:
		if cmp.Or(before, &helloAnswer{}).Code != codeCopy {
			l.cfg.Fatal(fmt.Errorf("%s; this process stops: to add a node, start it with an empty data folder and a token from 'keyraft operator join-token'", refusal.Reason))
		}
	case l.logThrottle.shouldLog("address", refusal.Code, time.Now()):
		l.log.Error("the other nodes refuse this node's address", "reason", refusal.Reason)
	}
}

// answerHello checks the address of a member that has lost contact, and names the addresses of the others.
func (l *locator) answerHello(ctx context.Context, from string, body []byte) ([]byte, error) {
	var req helloQuery
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	answer := refusalOf(l.acceptAddress(ctx, from, req.Addr))
	if l.logThrottle.shouldLog("address/"+from, answer.Reason, time.Now()) {
		l.log.Warn("refused the address of a member", "reason", answer.Reason)
	}
	servers, err := l.group.servers()
	if err != nil {
		return nil, err
	}
	answer.Addrs = l.otherAddrs(servers)
	return json.Marshal(answer)
}

// answerCopy logs that another process has this node's identity. body is the address of that process.
func (l *locator) answerCopy(_ context.Context, _ string, body []byte) ([]byte, error) {
	if l.logThrottle.shouldLog("copy", string(body), time.Now()) {
		l.log.Error("another process runs from a copy of this node's data folder; stop one of the two", "other_addr", string(body))
	}
	return nil, nil
}
