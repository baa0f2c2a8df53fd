package admission

import (
	"container/list"
	"time"
)

// Share names whom a request is counted for, from the widest group to the narrowest. At each level, the groups
// that have waiting requests take turns. Callers.ShareOf creates a Share.
type Share [4]uint64

// waiter is a request in a lane.
type waiter struct {
	since   time.Duration // on Controller.clock
	decided chan struct{} // closed when the request may go on
	refused bool
	group   *group
	place   *list.Element // in lane.byAge
}

// group is a node in the tree of shares. A group exists only while it has waiting requests.
type group struct {
	key      uint64
	parent   *group
	place    *list.Element // in parent.turns
	children map[uint64]*group
	turns    list.List // the children; the first one is served next
	waiters  []*waiter // only at the last level; the oldest first
}

// lane is the queue of one class of requests. Controller.mu guards it.
type lane struct {
	root    group
	byAge   list.List // all waiters, the oldest first
	refused uint64

	// newestFirst is set while the lane holds more requests than it can start within the queue time. Some
	// requests must then fail in any order. Serving the newest first keeps the answered requests quick.
	newestFirst bool
	windowEnd   time.Duration // newestFirst is decided once in each queue time
	started     int           // in this window
}

func (l *lane) push(share Share, w *waiter) {
	g := &l.root
	for _, key := range share {
		g = g.ensureChild(key)
	}
	g.waiters = append(g.waiters, w)
	w.group = g
	w.place = l.byAge.PushBack(w)
}

func (g *group) ensureChild(key uint64) *group {
	child := g.children[key]
	if child != nil {
		return child
	}
	if g.children == nil {
		g.children = make(map[uint64]*group)
	}
	child = &group{key: key, parent: g}
	child.place = g.turns.PushBack(child)
	g.children[key] = child
	return child
}

// pop removes the request whose turn it is. The lane must not be empty.
//
// If even the newest request of a group arrived before cutoff, the group's flood is over. That request is
// refused, so that the node is soon free for new requests.
func (l *lane) pop(cutoff time.Duration) *waiter {
	g := &l.root
	for g.turns.Len() > 0 {
		next := g.turns.Front()
		g.turns.MoveToBack(next)
		g = next.Value.(*group)
	}
	newest := l.newestFirst && l.byAge.Len() > SafeLength
	w := l.remove(g, newest)
	if newest && w.since < cutoff {
		w.refused = true
		l.refused++
	} else {
		l.started++
	}
	return w
}

// remove takes the oldest or the newest request out of g, and deletes the groups that become empty.
func (l *lane) remove(g *group, newest bool) *waiter {
	var w *waiter
	if last := len(g.waiters) - 1; newest {
		w = g.waiters[last]
		g.waiters = g.waiters[:last]
	} else {
		w = g.waiters[0]
		g.waiters = g.waiters[1:]
	}
	l.byAge.Remove(w.place)
	for ; g.parent != nil && len(g.waiters) == 0 && g.turns.Len() == 0; g = g.parent {
		g.parent.turns.Remove(g.place)
		delete(g.parent.children, g.key)
	}
	return w
}

func (l *lane) oldest() *waiter { return l.byAge.Front().Value.(*waiter) }

// hasOverdue reports whether the lane is long and holds a request that arrived before cutoff. Groups take
// turns, so only a group that asks for more than its share has such requests.
func (l *lane) hasOverdue(cutoff time.Duration) bool {
	return l.byAge.Len() > SafeLength && l.oldest().since < cutoff
}

func (l *lane) refuseOldest() *waiter {
	w := l.remove(l.oldest().group, false)
	w.refused = true
	l.refused++
	return w
}

// chooseOrder sets newestFirst, if a queue time has passed since the last decision.
func (l *lane) chooseOrder(now, queueTime time.Duration) {
	if now >= l.windowEnd {
		l.newestFirst = l.hasOverdue(now-queueTime) && l.byAge.Len() > l.started
		l.windowEnd = now + queueTime
		l.started = 0
	}
}
