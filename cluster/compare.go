package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// topicChain is the query with which a node shows its chainPoint and gets the other node's at that index.
const topicChain = "chain"

const (
	compareEvery   = 250 * time.Millisecond
	compareTimeout = 2 * time.Second
)

// compareLoop asks the voters whose data is right, for as long as a difference between nodes is open. A
// difference from the leader alone proves nothing, because the leader's data may be the wrong one.
func (n *Node) compareLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(compareEvery):
		}
		if n.chains.stopped.Load() == nil && (n.chains.suspect.Swap(false) || n.chains.differs.Load() != nil) {
			n.compareWithVoters(ctx)
		}
	}
}

// compareWithVoters makes this node rejoin if a majority of the voters agree on another chain. It lets this
// node serve again if a majority agree with its own chain. Without a majority, nothing changes.
func (n *Node) compareWithVoters(ctx context.Context) {
	voters, err := n.raftVoters()
	if err != nil {
		return
	}
	open := n.chains.differs.Load()
	mine := pointOf(n.fsm.View())
	counts := n.countPoints(ctx, topicChain, voters, mine)
	for point, count := range counts {
		switch {
		case count <= len(voters)/2:
			continue
		case point == mine:
			n.chains.differs.CompareAndSwap(open, nil)
		default:
			_ = n.stopToRejoin("its data at index %d differs from the data of %d of the %d voters", mine.Index, count, len(voters))
		}
		return
	}
	if (open != nil || len(counts) > 1) && ctx.Err() == nil && n.logThrottle.shouldLog("chain", "no majority", time.Now()) {
		n.log.Error("the data of the nodes differs, and no majority of the voters agrees on one version; start the missing voters, or stop the wrong node and run 'keyraft operator repair DATA-DIR' there",
			"index", mine.Index, "versions", len(counts))
	}
}

// countPoints returns how many of the voters answer the topic with each point at the index of mine.
func (n *Node) countPoints(ctx context.Context, topic string, voters []raft.Server, mine chainPoint) map[chainPoint]int {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	answers := make(chan *chainPoint, len(voters))
	for _, v := range voters {
		go func() {
			var theirs chainPoint
			if n.askJSON(ctx, string(v.ID), topic, mine, &theirs) != nil {
				answers <- nil
				return
			}
			answers <- &theirs
		}()
	}
	counts := map[chainPoint]int{}
	for range voters {
		if p := <-answers; p != nil {
			counts[*p]++
		}
	}
	return counts
}

// askJSON sends a query to a node and decodes its answer.
func (n *Node) askJSON(ctx context.Context, id, topic string, query, answer any) error {
	body, err := json.Marshal(query)
	if err != nil {
		return err
	}
	if body, err = n.Ask(ctx, id, topic, body); err != nil {
		return err
	}
	return json.Unmarshal(body, answer)
}

// answerChain returns this node's point at the index of the caller's point. If the points differ, this node
// asks the voters too. A leader learns of a difference only in this way.
func (n *Node) answerChain(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var theirs chainPoint
	if err := json.Unmarshal(body, &theirs); err != nil {
		return nil, err
	}
	if err := n.progress.wait(ctx, theirs.Index); err != nil {
		return nil, err
	}
	mine, ok := n.chains.pointAt(theirs.Epoch, theirs.Index)
	if !ok {
		return nil, errNotComparable
	}
	if mine != theirs {
		n.chains.suspect.Store(true)
	}
	return json.Marshal(mine)
}

// noteAppliedLoop stores the applied index once a second, so that guardedLog still protects the applied entries
// after a crash.
func (n *Node) noteAppliedLoop(ctx context.Context) {
	noted, _ := n.store.ReadApplied()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
		if applied := n.fsm.View().Applied(); applied.Index > noted && n.store.WriteApplied(applied.Index, applied.Term) == nil {
			noted = applied.Index
		}
	}
}

// guardedLog is the log as raft sees it. It protects applied entries, and keeps read errors from raft.
type guardedLog struct {
	*watchedLog
	node *Node
}

// GetLog reads an entry. After a disk failure it delays the error, because raft panics on some read errors.
func (g guardedLog) GetLog(index uint64, into *raft.Log) error {
	err := g.watchedLog.GetLog(index, into)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	return g.node.store.HoldIfBroken(err)
}

// DeleteRange deletes entries, but refuses to cut off the end of the log below the applied index. Raft would
// store the leader's entries in their place and never apply them.
func (g guardedLog) DeleteRange(low, high uint64) error {
	applied := g.node.fsm.View().Applied()
	if index, term := g.node.store.ReadApplied(); index > applied.Index { // from before a crash
		applied.Index, applied.Term = index, term
	}
	if low <= applied.Index && applied.Index <= high {
		first, err := g.FirstIndex()
		if err != nil {
			return err
		}
		// After a crash, entries that were never committed can remain below a snapshot. They have another term.
		var entry raft.Log
		if low > first && g.watchedLog.GetLog(applied.Index, &entry) == nil && entry.Term == applied.Term {
			return g.node.stopToRejoin("it has applied the entries %d to %d, but the leader has other entries there, so %s", low, applied.Index, lostWrites)
		}
	}
	return g.watchedLog.DeleteRange(low, high)
}
