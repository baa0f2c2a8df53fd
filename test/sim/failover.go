package sim

import "slices"

// earlyElection is the effect of a follower that stands for election before its timeout.
const earlyElection = "election before the timeout"

// restartLeader kills the leader, and starts it again while the others still ask each other about it.
func (h *history) restartLeader() {
	n := h.leader()
	n.current().crash("crash, and back at once", h.dice.chance(50))
	h.pause(0, 5*ms)
	n.start()
	h.sendRandom(h.anyNode())
	h.pause(20*ms, 100*ms)
}

// refusePeers lets some ports refuse some nodes, so that a leader that still runs may be replaced.
func (h *history) refusePeers() {
	leader := h.leader()
	for _, n := range h.without(leader) {
		if h.dice.chance(70) {
			h.net.refuse(n.host, leader.host)
		}
		if h.dice.chance(70) {
			h.net.refuse(leader.host, n.host)
		}
	}
	h.pause(20*ms, 150*ms)
}

// refuseMinority shows all signs of the leader's crash, but only to a minority of the voters.
func (h *history) refuseMinority() {
	h.checkLeaderStays(func(leader *node) {
		followers := slices.DeleteFunc(h.voters(), func(n *node) bool { return n == leader })
		first := h.dice.below(len(followers))
		for i := range len(followers) / 2 {
			n := followers[(first+i)%len(followers)]
			h.net.refuse(n.host, leader.host)
			h.net.refuse(leader.host, n.host)
		}
	})
}

// closePort lets the leader's port refuse everybody, while its heartbeats still arrive.
func (h *history) closePort() {
	h.checkLeaderStays(func(leader *node) {
		for _, n := range h.without(leader) {
			h.net.refuse(n.host, leader.host)
		}
	})
}

// checkLeaderStays checks that a fault does not depose the leader (I14). The term alone would not tell, since a leader may hand over to its
// region at any time.
func (h *history) checkLeaderStays(inject func(leader *node)) {
	countElections := func() (count int) {
		h.change(func() { count = h.result.Effects[earlyElection] })
		return count
	}
	leader := findLeader(h.nodes)
	if leader == nil {
		return
	}

	before := countElections()
	inject(leader)
	h.pause(60*ms, 250*ms)
	if countElections() > before {
		h.fail("I14", "a follower stood against %s, which a majority still heard; %s", leader.name, h.describeNodes())
	}
}
