package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// topicLeaderLost is the query whether a voter has lost its leader.
const topicLeaderLost = "leader-lost"

// firstLookAfter is the pause before a follower looks at the signs of a crash for the second time. The leader's connections
// close one by one, so the first look is often too early.
const firstLookAfter = 2 * time.Millisecond

// failover starts an election as soon as a majority of the voters sees that the leader's process has ended (ADR 11). Raft's own
// timeouts deal with all other losses. It only chooses the moment of an election, so Raft's safety does not rest on it.
type failover struct {
	*env
	group       *group
	integrity   *integrity
	transferrer *transferrer

	suspicions chan struct{} // has room for one
}

// lostQuery names the leader that a follower has lost.
type lostQuery struct {
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
}

// lostAnswer is what one voter knows of that leader, and how well it could succeed it.
type lostAnswer struct {
	Node string `json:"node"`
	Term uint64 `json:"term"`
	Lost bool   `json:"lost"`

	MayLead    bool   `json:"may_lead"`
	LastTerm   uint64 `json:"last_term"`
	LastIndex  uint64 `json:"last_index"`
	RegionRank int    `json:"region_rank"`
}

// suspectLeader reports that a connection to the leader has failed. It does not block.
func (f *failover) suspectLeader() {
	select {
	case f.suspicions <- struct{}{}:
	default:
	}
}

// run follows up each suspicion.
func (f *failover) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.suspicions:
			f.watchLeader(ctx)
		}
	}
}

// watchLeader looks for the signs of a crash until the leader changes, or until Raft's timeout would have noticed one.
func (f *failover) watchLeader(ctx context.Context) {
	changed := f.group.leadership.nextChange()
	query := lostQuery{Term: f.group.raft.CurrentTerm()}
	query.Leader, _ = f.group.currentLeader()
	if query.Leader == "" || query.Leader == f.id.NodeID {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, f.cfg.HeartbeatTimeout)
	defer cancel()
	for pause := firstLookAfter; f.isFollowing(query); pause = min(2*pause, retryPause) {
		if f.shouldStand(ctx, query) && f.isFollowing(query) {
			f.log.Warn("a majority of the voters has lost the leader, so this node stands for election", "leader", query.Leader)
			f.group.transport.StandForElection()
			return
		}
		if !restUntil(ctx, changed, pause) {
			return
		}
		changed = f.group.leadership.nextChange() // the last change may have left the same leader, and its signal stays closed
	}
}

func (f *failover) isFollowing(query lostQuery) bool {
	leader, _ := f.group.currentLeader()
	return leader == query.Leader && f.group.raft.CurrentTerm() == query.Term
}

// shouldStand reports whether a majority has lost the leader, and this node is its best successor. All voters rank each other
// in the same way, so that only one of them stands.
func (f *failover) shouldStand(ctx context.Context, query lostQuery) bool {
	voters, err := f.group.voters()
	if err != nil || !slices.Contains(f.group.voterIDs(), f.id.NodeID) {
		return false
	}
	own := f.buildAnswer(ctx, query)
	if !own.Lost || !own.MayLead {
		return false
	}

	lost := 1
	for _, other := range f.askVoters(ctx, voters, query) {
		if other.Term > query.Term || other.MayLead && compareSuccessors(other, own) < 0 {
			return false
		}
		if other.Lost {
			lost++
		}
	}
	return lost > len(voters)/2
}

// compareSuccessors puts the most current log first (Raft paper, section 5.4.1), and then the better region.
func compareSuccessors(a, b lostAnswer) int {
	return cmp.Or(
		cmp.Compare(b.LastTerm, a.LastTerm),
		cmp.Compare(b.LastIndex, a.LastIndex),
		cmp.Compare(a.RegionRank, b.RegionRank),
		cmp.Compare(a.Node, b.Node),
	)
}

// askVoters returns the answers that the other followers give in time.
func (f *failover) askVoters(ctx context.Context, voters []raft.Server, query lostQuery) []lostAnswer {
	ctx, cancel := context.WithTimeout(ctx, 2*f.patience()) // each of them may first wait for the leader
	defer cancel()

	answers := make([]lostAnswer, len(voters))
	var asking sync.WaitGroup
	for i, voter := range voters {
		id := string(voter.ID)
		if id == f.id.NodeID || id == query.Leader {
			continue
		}
		asking.Go(func() { _ = f.group.askJSON(ctx, id, topicLeaderLost, query, &answers[i]) })
	}
	asking.Wait()

	return slices.DeleteFunc(answers, func(a lostAnswer) bool { return a.Node == "" })
}

// patience is how long a leader whose connections have all closed gets to answer a new one.
func (f *failover) patience() time.Duration { return f.cfg.HeartbeatTimeout / 5 }

func (f *failover) answerLeaderLost(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var query lostQuery
	if err := json.Unmarshal(body, &query); err != nil {
		return nil, err
	}
	return json.Marshal(f.buildAnswer(ctx, query))
}

func (f *failover) buildAnswer(ctx context.Context, query lostQuery) lostAnswer {
	lost := f.hasLost(ctx, query.Leader)
	term := f.group.raft.CurrentTerm()
	lastTerm, lastIndex := f.group.lastEntry() // after hasLost, when the leader's last entries are stored

	return lostAnswer{
		Node: f.id.NodeID, Term: term, Lost: lost && term == query.Term,
		MayLead:  f.integrity.rejoining.Load() == nil,
		LastTerm: lastTerm, LastIndex: lastIndex, RegionRank: f.transferrer.regionRank(f.id.NodeID),
	}
}

// hasLost reports whether all connections from the leader have closed, and no leader answers at its port. A refusal alone
// proves nothing: behind a firewall, the leader's own connections still bring its heartbeats.
func (f *failover) hasLost(ctx context.Context, leader string) bool {
	if f.group.mux.HasRaftConnFrom(leader) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, f.patience())
	defer cancel()
	status, _ := f.group.queryStatus(ctx, leader) // a process that is back at once answers, but as a follower
	return status.GetState() != "leader" && !f.group.mux.HasRaftConnFrom(leader)
}

// lastEntry returns the end of this node's log, as Raft compares it in an election.
func (g *group) lastEntry() (term, index uint64) {
	stats := g.raft.Stats()
	read := func(name string) uint64 {
		n, _ := strconv.ParseUint(stats[name], 10, 64) // Raft has formatted it
		return n
	}

	if read("last_snapshot_index") > read("last_log_index") {
		return read("last_snapshot_term"), read("last_snapshot_index")
	}
	return read("last_log_term"), read("last_log_index")
}
