package cluster

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// topicChain is the query with which a node shows its chainPoint and gets the other node's at that index.
const topicChain = "chain"

const (
	compareEvery   = 250 * time.Millisecond
	compareTimeout = 2 * time.Second
)

// integrity compares this node's data with the cluster's, and makes the node rejoin if they differ (ADR 17).
type integrity struct {
	*env
	group  *group
	folder *folder

	chains    chainHistory
	rejoining atomic.Pointer[rejoinPlan] // set until this node has caught up after it set its data aside
	planning  sync.Mutex                 // guards rejoinFile
}

// compareLoop asks the voters whose data is right, for as long as a difference between nodes is open. A
// difference from the leader alone proves nothing, because the leader's data may be the wrong one.
func (in *integrity) compareLoop(ctx context.Context) {
	for restFor(ctx, compareEvery) {
		if in.chains.stopped.Load() == nil && (in.chains.suspect.Swap(false) || in.chains.differs.Load() != nil) {
			in.compareWithVoters(ctx)
		}
	}
}

// compareWithVoters makes this node rejoin if a majority of the voters agree on another chain. It lets this
// node serve again if a majority agree with its own chain. Without a majority, nothing changes.
func (in *integrity) compareWithVoters(ctx context.Context) {
	voters, err := in.group.voters()
	if err != nil {
		return
	}
	open := in.chains.differs.Load()
	ownPoint := pointOf(in.fsm.View())
	counts := in.group.countPoints(ctx, topicChain, voters, ownPoint)
	for point, count := range counts {
		switch {
		case count <= len(voters)/2:
			continue
		case point == ownPoint:
			in.chains.differs.CompareAndSwap(open, nil)
		default:
			_ = in.stopToRejoin("its data at index %d differs from the data of %d of the %d voters", ownPoint.Index, count, len(voters))
		}
		return
	}
	differs := open != nil || len(counts) > 1
	if differs && ctx.Err() == nil && in.logThrottle.shouldLog("chain", "no majority", time.Now()) {
		in.log.Error("the data of the nodes differs, and no majority of the voters agrees on one version; start the missing voters, or stop the wrong node and run 'keyraft operator repair DATA-DIR' there",
			"index", ownPoint.Index, "versions", len(counts))
	}
}

// countPoints returns how many of the voters answer the topic with each point at the index of ownPoint.
func (g *group) countPoints(ctx context.Context, topic string, voters []raft.Server, ownPoint chainPoint) map[chainPoint]int {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	answers := make(chan *chainPoint, len(voters))
	for _, v := range voters {
		go func() {
			var peerPoint chainPoint
			if g.askJSON(ctx, string(v.ID), topic, ownPoint, &peerPoint) != nil {
				answers <- nil
				return
			}
			answers <- &peerPoint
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

// answerChain returns this node's point at the index of the caller's point. If the points differ, this node
// asks the voters too. A leader learns of a difference only in this way.
func (in *integrity) answerChain(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var peerPoint chainPoint
	if err := json.Unmarshal(body, &peerPoint); err != nil {
		return nil, err
	}
	if err := in.progress.wait(ctx, peerPoint.Index); err != nil {
		return nil, err
	}
	ownPoint, ok := in.chains.pointAt(peerPoint.Epoch, peerPoint.Index)
	if !ok {
		return nil, errNotComparable
	}
	if ownPoint != peerPoint {
		in.chains.suspect.Store(true)
	}
	return json.Marshal(ownPoint)
}
