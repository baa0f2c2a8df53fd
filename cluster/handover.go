package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
)

// A leader hands over if it is clearly worse than the other voters (ADR 75). The limits are wide, so that
// load or a slow disk that all nodes share moves nothing.
const (
	slowWrite      = 500 * time.Millisecond // each of the leader's last recentWrites log writes took this long
	recentWrites   = 4
	quickerBy      = 5               // the other voters write at least this many times as quickly
	leaderSilence  = 5 * time.Second // all read index requests of a voter have failed for this long
	handOverPause  = 10 * time.Second
	opStoreEntries = "store_logs"
)

// leaderHealth holds the measurements by which a leader decides to hand over. The zero value is ready. It is
// safe for concurrent use.
type leaderHealth struct {
	mu     sync.Mutex
	writes [recentWrites]time.Duration
	count  int

	askedTerm  uint64    // the term of the failed read index requests
	firstError time.Time // zero if the last request succeeded
	lastError  time.Time
}

// observeDisk records the duration of a log store operation.
func (n *Node) observeDisk(op string, d time.Duration) {
	n.metrics.disk.WithLabelValues(op).Observe(d.Seconds())
	if op == opStoreEntries {
		h := &n.health
		h.mu.Lock()
		defer h.mu.Unlock()
		h.writes[h.count%recentWrites] = d
		h.count++
	}
}

// quickestWrite returns the duration of the quickest recent log write. It is 0 before recentWrites writes.
func (h *leaderHealth) quickestWrite() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Min(h.writes[:])
}

// noteAnswer records the outcome of a read index request to the leader of a term.
func (h *leaderHealth) noteAnswer(term uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil || term != h.askedTerm {
		h.firstError = time.Time{}
	}
	h.askedTerm = term
	if err == nil {
		return
	}
	h.lastError = time.Now()
	if h.firstError.IsZero() {
		h.firstError = h.lastError
	}
}

// addTo writes the measurements into a status answer.
func (h *leaderHealth) addTo(s *peer.StatusAnswer) *peer.StatusAnswer {
	s.LogWriteMs = h.quickestWrite().Milliseconds()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.firstError.IsZero() && h.askedTerm == s.GetTerm() {
		s.LeaderSilentMs = h.lastError.Sub(h.firstError).Milliseconds()
	}
	return s
}

// handOverJob transfers leadership if a majority of the voters cannot ask this leader, or if a
// majority writes its log far more quickly than this leader. That majority can work on its own.
func (n *Node) handOverJob(ctx context.Context) error {
	voters, err := n.raftVoters()
	if err != nil || len(voters) < 3 {
		return err
	}
	own := n.health.quickestWrite()
	var cutOff, quicker []string
	var successor string // a voter that is not ready, for example because of its clock, would hand back
	for _, s := range n.queryOthers(ctx, voters) {
		if s.GetTerm() == n.raft.CurrentTerm() && s.GetLeaderSilentMs() >= leaderSilence.Milliseconds() {
			cutOff = append(cutOff, s.GetNodeId())
		}
		if own >= slowWrite && s.GetInstance() != "" && s.GetLogWriteMs()*quickerBy <= own.Milliseconds() { // older versions report nothing
			quicker = append(quicker, s.GetNodeId())
			if successor == "" && s.GetReady() && !n.hasLessSpace(s.GetNodeId()) {
				successor = s.GetNodeId()
			}
		}
	}
	switch majority := len(voters)/2 + 1; {
	case len(cutOff) >= majority:
		n.log.Warn("a majority of the voters cannot connect to this leader, so it hands over; check its cluster port and the firewall", "voters", cutOff)
		err = n.transferTo(ctx, cutOff[0])
	case len(quicker) >= majority && successor != "":
		n.log.Warn("this leader's disk is far slower than the disks of the other voters, so it hands over; check the disk", "log_write", own.Round(time.Millisecond).String())
		err = n.transferTo(ctx, successor)
	}
	if err != nil { // each attempt interrupts writes
		select {
		case <-ctx.Done():
		case <-time.After(handOverPause):
		}
	}
	return err
}

// queryOthers returns the status of each other voter that answers, the longest log first.
func (n *Node) queryOthers(ctx context.Context, voters []raft.Server) []*peer.StatusAnswer {
	all := make([]*peer.StatusAnswer, len(voters))
	var wg sync.WaitGroup
	for i, v := range voters {
		if string(v.ID) != n.id.NodeID {
			wg.Go(func() { all[i], _ = n.queryStatus(ctx, string(v.ID)) })
		}
	}
	wg.Wait()
	all = slices.DeleteFunc(all, func(s *peer.StatusAnswer) bool { return s == nil })
	slices.SortFunc(all, func(a, b *peer.StatusAnswer) int { return cmp.Compare(b.GetLastIndex(), a.GetLastIndex()) })
	return all
}
