package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/internal/crypto/peerproof"
)

const (
	// yieldedFile lists the peers in whose favour this node has stopped serving, so that a restart does not undo that.
	yieldedFile = "yielded.json"
	// comparePeersEvery is the pause between two comparisons of cluster IDs, and the timeout of each.
	comparePeersEvery = 2 * time.Second
)

// errTwoClusters names no address, because clients see it.
var errTwoClusters = fmt.Errorf("%w: the nodes form two clusters; keyraft operator status says what to do", cluster.ErrStale)

// verdict says what a node does about a peer of another cluster.
type verdict string

const (
	serving verdict = "serving" // the peer has yielded
	interim verdict = "interim" // this node serves until the peer's cluster has a leader
	waiting verdict = "waiting" // the peer has yet to yield
	yielded verdict = "yielded" // holds while the peer is silent, because it may only be cut off
)

// rival is a peer that belongs to another cluster.
type rival struct {
	ClusterID string  `json:"cluster_id"`
	Verdict   verdict `json:"verdict"`
	// Member is the ID under which that cluster lists this node, if it has claimed it.
	Member string `json:"member,omitempty"`
}

// rivals keeps peers of two clusters from both serving (ADR 20). It is safe for concurrent use.
type rivals struct {
	file   string
	log    *slog.Logger
	asked  atomic.Bool // every peer was asked once
	fenced atomic.Bool

	mu     sync.Mutex
	byAddr map[string]rival
}

func loadRivals(dir string, log *slog.Logger) (*rivals, error) {
	r := &rivals{file: filepath.Join(dir, yieldedFile), log: log, byAddr: map[string]rival{}}
	var saved map[string]rival
	if err := readJSON(r.file, &saved); err != nil {
		return nil, fmt.Errorf("%w; delete the file if all peers belong to this node's cluster", err)
	}
	maps.Copy(r.byAddr, saved)
	r.fenced.Store(len(saved) > 0)
	for _, warning := range r.ListWarnings() {
		log.Error(warning)
	}
	return r, nil
}

// outranks reports whether cluster a is the one to keep. The older cluster has the data that clients know, unless an
// operator has restored that data into the newer one.
func outranks(a, b peerproof.Cluster) bool {
	if continues := a.SourceID == b.ID; continues != (b.SourceID == a.ID) {
		return continues
	}
	return cmp.Or(cmp.Compare(a.CreatedAt, b.CreatedAt), cmp.Compare(a.ID, b.ID)) < 0
}

// judge decides about a peer of another cluster. The better cluster serves only once the other has yielded. The other
// yields only to a cluster with a leader, so a forgotten disk cannot stop a working cluster.
func judge(own, other peerproof.Cluster, before rival) verdict {
	ranked := own.CreatedAt != 0 && other.CreatedAt != 0
	better := ranked && outranks(own, other)
	switch {
	case better && other.Yielded:
		return serving
	case better:
		return waiting
	case before == rival{ClusterID: other.ID, Verdict: yielded}, ranked && other.HasLeader:
		return yielded
	case own.CreatedAt == 0:
		return waiting
	}
	return interim
}

// noteAnswer records to which cluster the peer at addr belongs.
func (r *rivals) noteAnswer(addr string, own, other peerproof.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var now rival
	if other.ID != "" && other.ID != own.ID {
		now = rival{ClusterID: other.ID, Verdict: judge(own, other, r.byAddr[addr])}
	}
	r.set(addr, now)
}

// noteSilence records that the peer at addr does not answer.
func (r *rivals) noteSilence(addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byAddr[addr].Verdict != yielded {
		r.set(addr, rival{})
	}
}

// yieldAsMember records that this node has given way to a cluster that lists it as a member.
func (r *rivals) yieldAsMember(claim cluster.Claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.set(claim.From, rival{ClusterID: claim.ClusterID, Verdict: yielded, Member: claim.NodeID})
}

// set stores a rival, or forgets it if now is zero. The caller must hold r.mu.
func (r *rivals) set(addr string, now rival) {
	if now == r.byAddr[addr] {
		return
	}
	delete(r.byAddr, addr)
	if now != (rival{}) {
		r.byAddr[addr] = now
		r.log.Error(r.describe(addr))
	}
	lasting := r.filter(yielded)
	r.fenced.Store(len(lasting)+len(r.filter(waiting)) > 0)
	var err error
	if len(lasting) > 0 {
		err = writeJSON(r.file, lasting)
	} else {
		err = os.RemoveAll(r.file)
	}
	if err != nil {
		r.log.Warn("what this node knows about a second cluster could not be saved for its next start", "error", err)
	}
}

// filter returns the rivals with the given verdict. The caller must hold r.mu.
func (r *rivals) filter(want verdict) map[string]rival {
	found := maps.Clone(r.byAddr)
	maps.DeleteFunc(found, func(_ string, other rival) bool { return other.Verdict != want })
	return found
}

// describe returns the warning about a rival. The caller must hold r.mu.
func (r *rivals) describe(addr string) string {
	other := r.byAddr[addr]
	if other.Member != "" {
		return fmt.Sprintf("this node has founded a second cluster, and does not serve: the older cluster %s lists it as a member. To rejoin, "+
			"first stop this node, take bootstrap out of its file, and move its data folder away; then run 'keyraft operator remove %s' "+
			"and 'keyraft operator join-token' at %s, and start it with join (docs/operate/repair.md)", other.ClusterID, other.Member, addr)
	}

	advice := "that peer does not serve; move its data folder away and restart it, so that it joins this cluster"
	switch other.Verdict {
	case interim:
		advice = "that cluster has no leader yet; start its other nodes if it holds your data, or else stop that peer"
	case waiting:
		advice = "this node does not serve while that peer does; start the rest of this cluster with the same peers, or stop that peer"
	case yielded:
		advice = "this node has stopped serving; move its data folder away and restart it, so that it joins that cluster (docs/operate/repair.md)"
	}
	return fmt.Sprintf("the peers form two clusters: %s belongs to cluster %s, and %s", addr, other.ClusterID, advice)
}

// Err returns an error that wraps cluster.ErrStale while this node must not serve.
func (r *rivals) Err() error {
	if r.fenced.Load() {
		return errTwoClusters
	}
	return nil
}

// ListWarnings returns a sentence for each peer of another cluster.
func (r *rivals) ListWarnings() (warnings []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, addr := range slices.Sorted(maps.Keys(r.byAddr)) {
		warnings = append(warnings, r.describe(addr))
	}
	return warnings
}

func (r *rivals) listAddrs() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.byAddr))
}

func (r *rivals) hasYielded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.filter(yielded)) > 0
}

// describeCluster returns what this node tells its peers about its cluster.
func (s *Server) describeCluster() peerproof.Cluster {
	c := s.node.LocalView().Cluster()
	return peerproof.Cluster{
		ID: s.node.ClusterID(), CreatedAt: c.GetCreatedAt(), SourceID: c.GetSourceId(),
		HasLeader: s.node.HasLeader(), Yielded: s.rivals.hasYielded(),
	}
}

// listOtherPeers returns the current setting peers without this node.
func (s *Server) listOtherPeers() []string {
	peers, err := s.cfg.Origins.RereadPeers(s.cfg.Peers)
	if err != nil { // a file that is being edited must not end the comparisons
		peers = s.cfg.Peers
	}
	return slices.DeleteFunc(slices.Clone(peers), func(addr string) bool { return addr == s.apiAddr() })
}

// mayAskBack reports whether this node believes a node at addr about a second cluster. A removed node still has the
// secrets, so it must be listed. But a node that lists only itself has asked nobody before it created its cluster.
func (s *Server) mayAskBack(addr string) bool {
	others := s.listOtherPeers()
	return slices.Contains(others, addr) || len(others) == 0 && len(s.node.NodeIDs()) <= 1
}

// watchPeers compares this node's cluster with that of each peer, until ctx is done.
func (s *Server) watchPeers(ctx context.Context) {
	// A node that has created its cluster without asking anybody first lets the nodes that list it find it.
	var foundBy time.Time
	if s.cfg.Bootstrap && len(s.cfg.Peers) == 1 {
		foundBy = time.Now().Add(2 * comparePeersEvery)
	}

	for len(s.cfg.Peers) > 0 && ctx.Err() == nil {
		if keys, err := s.cfg.loadPeerKeys(s.keys); err == nil { // an operator may delete the join secret
			addrs := append(s.listOtherPeers(), s.rivals.listAddrs()...)
			slices.Sort(addrs)
			var round sync.WaitGroup
			for _, addr := range slices.Compact(addrs) {
				round.Go(func() { s.comparePeer(ctx, keys, addr, peerproof.Question{ClusterID: s.node.ClusterID()}) })
			}
			round.Wait()
		}

		s.rivals.asked.Store(!time.Now().Before(foundBy))
		select {
		case <-ctx.Done():
		case <-time.After(comparePeersEvery):
		}
	}
}

func (s *Server) comparePeer(ctx context.Context, keys peerproof.Keys, addr string, q peerproof.Question) {
	timeout := comparePeersEvery
	if q.ClusterID == "" { // this node asks back, and the peer is waiting
		timeout /= 2
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := peerClient{scheme: peerScheme(s.tls), keys: keys, self: s.apiAddr()}.exchange(ctx, addr, q)
	if err != nil {
		s.rivals.noteSilence(addr)
		return
	}
	s.rivals.noteAnswer(addr, s.describeCluster(), a.Cluster)
}

// checkPeersAsked returns an error until this node has looked for a second cluster once.
func (s *Server) checkPeersAsked() error {
	if len(s.cfg.Peers) > 0 && !s.rivals.asked.Load() {
		return errors.New("this node has not yet compared its cluster with its peers'")
	}
	return nil
}
