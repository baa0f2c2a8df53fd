package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leadership tracks the current leader and signals leader changes.
type leadership struct {
	mu        sync.Mutex
	id        string
	addr      string
	started   uint64        // term whose TermStart this node committed as leader
	startedAt time.Time     // of that term
	signal    chan struct{} // closed at the next change

	askers askers
}

func newLeadership() *leadership { return &leadership{signal: make(chan struct{})} }

// nextChange returns a channel that is closed when the Raft leader changes, or when this node commits its
// first entry as leader.
func (l *leadership) nextChange() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.signal
}

func (l *leadership) set(id, addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.id == id && l.addr == addr {
		return
	}
	l.id = id
	l.addr = addr
	l.notifyChange()
}

func (l *leadership) start(term uint64) {
	l.askers.reset()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.started = term
	l.startedAt = time.Now()
	l.notifyChange()
}

func (l *leadership) startedTerm() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.started
}

// termAge returns the time since this node last started a term.
func (l *leadership) termAge() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.startedAt)
}

func (l *leadership) notifyChange() {
	close(l.signal)
	l.signal = make(chan struct{})
}

// currentLeader returns the ID and address of the leader, or empty strings if none is known.
func (g *group) currentLeader() (id, addr string) {
	a, i := g.raft.LeaderWithID()
	return string(i), string(a)
}

// whileLeading returns a child context that is canceled when node id stops being the leader. This ends calls
// to a hung leader. The caller must call the cancel function.
func (g *group) whileLeading(ctx context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	watched := g.spawnTracked(func() {
		for {
			changed := g.leadership.nextChange()
			if now, _ := g.currentLeader(); now != id {
				cancel()
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	})
	if !watched {
		cancel()
	}
	return ctx, cancel
}

// isLeader reports whether this node is the raft leader, even if it is not yet ready to accept writes.
func (g *group) isLeader() bool { return g.raft.State() == raft.Leader }

// activeTerm returns the current Raft term. ok is true if this node is the leader and has committed its first
// entry of that term. Only then may it serve writes and linearizable reads.
func (g *group) activeTerm() (term uint64, ok bool) {
	term = g.raft.CurrentTerm()
	return term, g.isLeader() && g.leadership.startedTerm() == term
}

// awaitTermStart waits until this leader has committed the first entry of its Raft term. It returns false if
// the node is not the leader or ctx ends.
func (g *group) awaitTermStart(ctx context.Context) bool {
	for {
		changed := g.leadership.nextChange()
		if _, ok := g.activeTerm(); ok {
			return true
		}
		if !g.isLeader() {
			return false
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// watchLeader copies raft's leader observations into n.leadership, so that waiting goroutines never block
// raft.
func (g *group) watchLeader(ctx context.Context) {
	seen := make(chan raft.Observation, 16)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	g.raft.RegisterObserver(observer)
	defer g.raft.DeregisterObserver(observer)
	for {
		g.leadership.set(g.currentLeader())
		select {
		case <-ctx.Done():
			return
		case <-seen:
		}
	}
}
