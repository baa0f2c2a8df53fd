package sim

import (
	"context"
	"os"
	"slices"
	"time"
)

// Like the other settings, these are far shorter than the defaults.
const (
	leaderHold       = 2 * time.Second
	deadVoterTimeout = 3 * time.Second
)

// returnLimit is the time in which the leader must be back in its region (I11).
const returnLimit = 30 * time.Second

// placeInRegions spreads the voters over three regions, and puts a non-voter into a fourth. Gateways and clients are
// near to all of them.
func (w *world) placeInRegions(d *dice) {
	regions := []string{"a", "b", "c"}
	for i, n := range w.nodes {
		n.region = regions[i%len(regions)]
		if !n.voter {
			n.region = "d"
		}
	}
	delay := d.between(10*ms, 14*ms) // enough for pipelined appends
	for _, from := range w.nodes {
		from.timeout = max(from.timeout, 2*quickTimeout)
		for _, to := range w.without(w.nodesIn(from.region)...) {
			w.net.distances[link{from.host, to.host}] = delay
		}
	}
	w.settings.Timing = "wan"
	w.settings.LeaderRegions = []string{pick(d, regions)}
}

func (w *world) nodesIn(region string) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.region != region })
}

func (w *world) hasRegions() bool { return w.nodes[0].region != "" }

// cutRegion cuts a region off. The others must go on writing, without taking its votes (I12), and afterwards the
// leader must return to the preferred region (I11).
func (h *history) cutRegion() {
	side := h.nodesIn(h.victim().region)
	rest := h.without(side...)
	t := h.prepareToken(clientWithJWTs)
	if t == nil {
		return
	}
	h.isolate(holdAll, side...)
	h.await("a revocation without region "+side[0].region, func() bool { return h.revokeToken(pick(h.dice, rest), t) })
	h.introspect(pick(h.dice, side), t)
	h.pause(0, 2*deadVoterTimeout)
	h.checkVotes(len(h.voters()))
	h.net.heal()
	h.checkLeaderReturns()
}

// checkLeaderReturns checks that the preferred region gets the leader, and keeps it (I11).
func (h *history) checkLeaderReturns() {
	home := h.nodesIn(h.settings.LeaderRegions[0])
	if !waitUpTo(returnLimit, func() bool { return h.haveNodesAgreed() && findLeader(home) != nil }) {
		h.fail("I11", "the leader is not back in region %s; %s", home[0].region, h.describeNodes())
	}
	if waitUpTo(2*leaderHold, func() bool { return findLeader(home) == nil }) {
		h.fail("I11", "the leader has left region %s again; %s", home[0].region, h.describeNodes())
	}
}

// voters returns the nodes that are meant to vote.
func (w *world) voters() []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !n.voter })
}

// countVotes returns the number of voters in the leader's configuration, or 0 without a leader.
func (h *history) countVotes() int {
	if leader := h.leader().running(); leader != nil {
		if q := leader.ReadQuorum(context.Background()); q != nil {
			return q.Voters
		}
	}
	return 0
}

func (h *history) checkVotes(least int) {
	if votes := h.countVotes(); votes != 0 && votes < least {
		h.fail("I12", "only %d nodes have a vote, but %d must keep theirs", votes, least)
	}
}

// outwaitVoter keeps a voter down until it may lose its vote. It must get the vote back by itself (I12).
func (h *history) outwaitVoter() {
	n := pick(h.dice, h.voters())
	n.current().crash("down for long", true)
	time.Sleep(deadVoterTimeout + 2*time.Second)
	if len(h.voters()) > 3 && !h.hasRegions() {
		h.await(n.name+" to lose its vote", func() bool { return h.countVotes() == len(h.voters())-1 })
	} else {
		h.checkVotes(len(h.voters()))
	}
	n.start()
	h.await(n.name+" to vote again", func() bool { return h.countVotes() == len(h.voters()) })
}

// loseVolume empties a node's data folder. The node replaces itself under its old ID, by the steps that its peers
// would take. Sometimes the leader is cut off while the node catches up.
func (h *history) loseVolume() {
	n := h.victim()
	other := pick(h.dice, h.without(n))
	if other.running().RemoveLost(context.Background(), n.name) == nil {
		h.fail("I12", "%s was removed as lost while it ran", n.name)
	}
	p := n.current()
	p.crash("volume lost", false)
	<-p.buried
	h.must(os.RemoveAll(n.dataDir(n.starts)))
	h.await(n.name+" to be removed", func() bool { return other.running().RemoveLost(context.Background(), n.name) == nil })
	h.startJoining(n, other)
	if h.dice.chance(50) {
		h.await(n.name+" to be admitted", func() bool { return n.running() != nil })
		h.pause(0, 200*ms)
		h.isolate(holdAll, h.leader())
		h.pause(200*ms, 600*ms)
		h.net.heal()
	}
	h.awaitJoin(n)
}

// startJoining starts an empty node with a join token from a member.
func (h *history) startJoining(n, member *node) {
	h.await("a join token", func() bool {
		token, _, err := member.running().JoinToken(context.Background(), time.Hour, !n.voter)
		n.joinToken = token
		return err == nil
	})
	n.start()
}
