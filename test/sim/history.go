package sim

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// history is one actor in a history: a fault or a client. Each actor has its own dice.
type history struct {
	*world
	dice    *dice
	pending *sync.WaitGroup // all actors of the history
}

// callers is the number of clients that send random requests during a history.
const callers = 3

// runHistory injects faults while clients send requests. It then heals everything and checks the cluster.
func (w *world) runHistory(number int) {
	h := &history{world: w, dice: newDice(w.plan.Seed, uint64(1+number)), pending: new(sync.WaitGroup)}
	chosen := h.chooseFaults()
	var names []string
	for _, f := range chosen {
		names = append(names, f.name)
	}

	var firstToken int
	w.model.change(func() { firstToken = len(w.model.tokens) })
	w.change(func() {
		w.history = number
		w.faults = strings.Join(names, " + ")
		for _, name := range names {
			w.result.Faults[name]++
		}
	})
	w.logf("=== history %d: %s", number, strings.Join(names, " + "))

	done := make(chan struct{})
	var counted *counting
	if number%countingEvery == 1 {
		counted = h.startCounting(done)
	}
	user := &login{}
	if h.dice.chance(35) {
		user = h.signIn()
		h.spawn(func(h *history) { h.keepRefreshing(user, done) })
	}
	for range callers {
		h.spawn(func(h *history) { h.sendRequests(done) })
	}

	var faults sync.WaitGroup
	for _, f := range chosen {
		actor := h.fork()
		faults.Go(func() {
			actor.pause(0, 20*time.Millisecond)
			f.inject(actor)
		})
	}
	faults.Wait()

	w.logf("--- heal")
	h.heal()
	close(done)
	h.pending.Wait()

	keepsLogins := !h.model.isRestoring()
	h.settle(number%compareEvery == 0 || number == w.plan.Histories)
	h.checkTokens(firstToken)
	if keepsLogins {
		h.checkLogin(user)
	}
	if number%lateConfirmationEvery == 0 {
		h.checkLateConfirmation()
	}
	h.checkCounts(counted)
	h.writeOffDead()
	w.change(func() { w.result.Histories++ })
}

// chooseFaults returns one fault, or sometimes two that strike at the same time.
func (h *history) chooseFaults() []fault {
	possible := slices.DeleteFunc(listFaults(), func(f fault) bool {
		lacksExact := f.needsExact && !h.plan.Exact
		lacksPatient := f.needsPatient && h.patientNode() == nil
		lacksRegions := f.needsRegions && !h.hasRegions()
		excluded := len(h.plan.Faults) > 0 && !slices.Contains(h.plan.Faults, f.name)
		return lacksExact || lacksPatient || lacksRegions || excluded
	})
	if len(possible) == 0 {
		return []fault{{name: "none", inject: (*history).injectNothing}}
	}

	weight := func(f fault) int { return f.weight }
	first := pickWeighted(h.dice, possible, weight)
	second := pickWeighted(h.dice, possible, weight)
	canCombine := !first.alone && !second.alone && first.name != second.name
	if h.dice.chance(15) && canCombine {
		return []fault{first, second}
	}
	return []fault{first}
}

func (h *history) fork() *history {
	return &history{world: h.world, dice: h.dice.fork(), pending: h.pending}
}

// spawn runs another actor. The history waits for the actor after it has healed the faults.
func (h *history) spawn(act func(*history)) {
	actor := h.fork()
	h.pending.Go(func() { act(actor) })
}

func (h *history) pause(low, high time.Duration) { time.Sleep(h.dice.between(low, high)) }

// sendRequests sends random requests until done is closed.
func (h *history) sendRequests(done <-chan struct{}) {
	h.repeat(done, 20*time.Millisecond, func() { h.sendRandom(h.anyNode()) })
}

// repeat calls act until done is closed. The pauses grow from pace, so a long history stays cheap.
func (h *history) repeat(done <-chan struct{}, pace time.Duration, act func()) {
	for ; ; pace = min(2*pace, 30*time.Minute) {
		select {
		case <-done:
			return
		case <-time.After(h.dice.between(0, pace)):
			act()
		}
	}
}

// sendRandom sends one random request to n. A read at another place follows most writes at once.
func (h *history) sendRandom(n *node) {
	c := pickRecent(&h.model, h.dice, &h.model.clients, 4)
	t := pickRecent(&h.model, h.dice, &h.model.tokens, 8)

	switch roll := h.dice.below(100); {
	case roll < 8 || c == nil:
		if c = h.createClient(n, pick(h.dice, []string{clientWithJWTs, clientWithOpaque, clientWithLongJWTs})); c != nil {
			h.issueToken(h.anyNode(), c)
		}
	case roll < 33 || t == nil:
		if t = h.issueToken(n, c); t != nil {
			h.readToken(t)
		}
	case roll < 48:
		h.revokeToken(n, t)
		h.readToken(t)
	case roll < 52:
		h.revokeClient(n, t.client)
		h.readToken(t)
	case roll < 54:
		h.disableClient(n, t.client)
		h.readToken(t)
	case roll < 56:
		h.shortenLifetime(n, c)
	case roll < 60:
		h.readClient(n, c)
	case roll < 70:
		h.introspect(n, t)
	case roll < 85:
		h.validate(pick(h.dice, h.edges), t)
	case roll < 95:
		a := h.newAssertion()
		if h.dice.chance(50) {
			h.spawn(func(h *history) { h.useAssertion(h.anyNode(), a) })
		}
		h.useAssertion(n, a)
	default:
		if a := pickRecent(&h.model, h.dice, &h.model.assertions, 4); a != nil {
			h.useAssertion(n, a)
		}
	}
}

// readToken asks a random node or gateway about the token.
func (h *history) readToken(t *token) {
	if h.dice.chance(60) {
		h.introspect(h.anyNode(), t)
	} else {
		h.validate(pick(h.dice, h.edges), t)
	}
}

// prepareToken returns a token of a new client, or nil if the cluster does not answer.
func (h *history) prepareToken(kind string) *token {
	c := h.createClient(h.leader(), kind)
	if c == nil {
		return nil
	}
	return h.issueToken(h.leader(), c)
}

// heal ends all faults and starts everything that is down.
func (h *history) heal() {
	h.net.heal()
	for _, n := range h.nodes {
		n.offset.Store(0)
		n.current().disk.heal()
		n.current().slowUntil.Store(0)
		n.start()
	}
	for _, e := range h.edges {
		e.start()
	}
}

func (h *history) anyNode() *node { return pick(h.dice, h.nodes) }

// findLeader returns the node among the candidates that leads the highest term, or nil.
func findLeader(candidates []*node) (leader *node) {
	var term uint64
	for _, n := range candidates {
		if running := n.running(); running != nil {
			if s := running.Status(); s.State == "leader" && s.Term > term {
				leader = n
				term = s.Term
			}
		}
	}
	return leader
}

// leader returns the leader, or any node if there is none.
func (h *history) leader() *node {
	fallback := h.anyNode() // always rolled, so that later choices do not depend on the cluster
	if n := findLeader(h.nodes); n != nil {
		return n
	}
	return fallback
}

func (h *history) follower() *node { return pick(h.dice, h.without(h.leader())) }

// victim returns the leader or a follower, each half of the time.
func (h *history) victim() *node { return pick(h.dice, []*node{h.leader(), h.follower()}) }

// patientNode returns the voter with the long timeouts, or nil.
func (w *world) patientNode() *node {
	for _, n := range w.nodes {
		if n.timeout == patientTimeout {
			return n
		}
	}
	return nil
}

// without returns all nodes except the given ones.
func (w *world) without(these ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return slices.Contains(these, n) })
}

// isolate holds all packets between the given nodes and the other nodes. Clients and gateways reach both sides.
func (w *world) isolate(passing int, these ...*node) {
	w.net.split(hostsOf(these), hostsOf(w.without(these...)), passing)
	w.logf("isolate %v", hostsOf(these))
}

func hostsOf(nodes []*node) (hosts []string) {
	for _, n := range nodes {
		hosts = append(hosts, n.host)
	}
	return hosts
}
