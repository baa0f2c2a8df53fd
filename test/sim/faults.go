package sim

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/tokens"
)

// fault is one kind of fault. inject returns when the history may heal the fault.
type fault struct {
	name   string
	weight int // relative frequency; faults that need much simulated time are rare
	inject func(*history)

	alone        bool // no second fault may strike in the same history
	needsExact   bool // needs the seeded runtime, because a goroutine may sleep while it holds a mutex
	needsPatient bool // needs a voter with long timeouts
	needsRegions bool
}

func listFaults() []fault {
	return []fault{
		{name: "reset-connections", weight: 30, inject: (*history).resetConnections},
		{name: "slow-network", weight: 130, inject: (*history).slowNetwork},
		{name: "partition", weight: 50, inject: (*history).partition},
		{name: "one-way-loss", weight: 70, inject: (*history).loseOneWay},
		{name: "cut-answers", weight: 250, inject: (*history).cutAnswers},
		{name: "transfer", weight: 40, inject: (*history).transfer},
		{name: "slow-disk", weight: 140, inject: (*history).stallDisk},
		{name: "slow-apply", weight: 230, inject: (*history).slowApply},
		{name: "snapshot", weight: 180, inject: (*history).takeSnapshot},
		{name: "wrong-clock", weight: 140, inject: (*history).moveClock},
		{name: "rotate-key", weight: 30, inject: (*history).rotateKey},
		{name: "restart-gateway", weight: 90, inject: (*history).restartGateway},
		{name: "kill-gateway", weight: 30, inject: (*history).killGateway},
		{name: "hide-gateway", weight: 8, inject: (*history).hideGateway},
		{name: "outwait-gateway", weight: 1, inject: (*history).outwaitGateway},
		{name: "delete-gateway", weight: 6, inject: (*history).deleteGateway, alone: true},
		{name: "restore-gateway", weight: 8, inject: (*history).restoreGateway},
		{name: "crash", weight: 16, inject: (*history).crashOne},
		{name: "restart-leader", weight: 6, inject: (*history).restartLeader},
		{name: "refuse-peers", weight: 20, inject: (*history).refusePeers},
		{name: "refuse-minority", weight: 12, inject: (*history).refuseMinority, alone: true},
		{name: "close-port", weight: 8, inject: (*history).closePort, alone: true},
		{name: "crash-all", weight: 3, inject: (*history).crashAll},
		{name: "stop", weight: 5, inject: (*history).stopOne},
		{name: "crash-in-write", weight: 12, inject: (*history).crashInWrite, needsExact: true},
		{name: "disk-error", weight: 6, inject: (*history).failWrite, needsExact: true, alone: true},
		{name: "read-error", weight: 6, inject: (*history).failReads, needsExact: true, alone: true},
		{name: "disk-hang", weight: 1, inject: (*history).hangDisk, needsExact: true, alone: true},
		{name: "install-snapshot", weight: 12, inject: (*history).installSnapshot},
		{name: "deposed-leader", weight: 12, inject: (*history).deposeLeader},
		{name: "late-heartbeat", weight: 12, inject: (*history).delayHeartbeat, needsPatient: true},
		{name: "long-isolation", weight: 4, inject: (*history).isolateForLong},
		{name: "bridge-outage", weight: 2, inject: (*history).bridgeOutage, alone: true},
		{name: "outlast-outage", weight: 1, inject: (*history).outlastOutage, alone: true},
		{name: "crash-after-receipt", weight: 1, inject: (*history).crashAfterReceipt, alone: true},
		{name: "restore", weight: 6, inject: (*history).restoreBackup, needsExact: true},
		{name: "cut-region", weight: 8, inject: (*history).cutRegion, needsRegions: true, alone: true},
		{name: "dead-voter", weight: 2, inject: (*history).outwaitVoter, alone: true},
		{name: "lose-volume", weight: 3, inject: (*history).loseVolume, needsExact: true, alone: true},
		{name: "replace-node", weight: 2, inject: (*history).replaceNode, needsExact: true, alone: true},
		{name: "outage", weight: 3, inject: (*history).stopForAnHour, alone: true},
	}
}

const ms = time.Millisecond

func (h *history) injectNothing() { h.pause(10*ms, 50*ms) }

// resetConnections loses requests and answers that are on their way.
func (h *history) resetConnections() {
	h.net.reset(h.victim().host, 10+h.dice.below(50))
	h.pause(10*ms, 50*ms)
}

// slowNetwork delays every packet.
func (h *history) slowNetwork() {
	h.net.setLatency(h.dice.between(5*ms, 60*ms))
	h.pause(20*ms, 80*ms)
}

// partition cuts off one or two nodes.
func (h *history) partition() {
	side := []*node{h.victim()}
	if len(h.nodes) > 3 && h.dice.chance(50) {
		side = append(side, h.anyNode())
	}
	h.isolate(holdAll, side...)
	h.pause(20*ms, 300*ms)
}

// loseOneWay holds some directions of some links.
func (h *history) loseOneWay() {
	for _, from := range h.nodes {
		for _, to := range h.without(from) {
			if h.dice.chance(25) {
				h.net.hold(from.host, to.host, holdAll)
			}
		}
	}
	h.pause(20*ms, 250*ms)
}

// cutAnswers cuts the answers to a gateway at a random byte.
func (h *history) cutAnswers() {
	h.net.cutAnswers(pick(h.dice, h.edges).host, 1+h.dice.below(2))
	if t := pickRecent(&h.model, h.dice, &h.model.tokens, 4); t != nil {
		h.revokeToken(h.anyNode(), t)
	}
	h.pause(5*ms, 30*ms)
}

// transfer moves the leadership.
func (h *history) transfer() { h.transferTo(h.follower()) }

func (h *history) transferTo(n *node) {
	if leader := h.leader().running(); leader != nil && n.voter {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = leader.TransferLeader(ctx, n.name) // another fault may prevent it
	}
}

// stallDisk blocks a node's writes for a while.
func (h *history) stallDisk() {
	wait := h.dice.between(10*ms, 130*ms)
	h.victim().stallDisk(wait)
	time.Sleep(wait)
}

func (n *node) stallDisk(wait time.Duration) {
	d := n.current().disk
	d.change(func() {
		d.stalledUntil = time.Now().Add(wait)
		d.broken = d.broken || wait >= stallLimit
	})
}

// hangDisk blocks a node's writes for longer than the node tolerates.
func (h *history) hangDisk() {
	n := h.victim()
	n.stallDisk(stallLimit + time.Second)
	h.spawn(func(h *history) { h.useAssertion(n, h.newAssertion()) })
	time.Sleep(stallLimit + time.Second)
}

// slowApply lets a state machine lag behind its log.
func (h *history) slowApply() {
	h.victim().current().slowUntil.Store(time.Now().Add(time.Second).UnixNano())
	h.pause(20*ms, 70*ms)
}

// takeSnapshot lets a node truncate its log.
func (h *history) takeSnapshot() {
	h.snapshotAt(h.anyNode())
	h.pause(5*ms, 30*ms)
}

// snapshotAt waits only briefly, because Raft never answers if the node crashes in the meantime.
func (h *history) snapshotAt(n *node) {
	running := n.running()
	if running == nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = running.Snapshot() // the faults may prevent a snapshot
	}()
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}

// moveClock sets one node's wall clock wrong, within the tolerance or far beyond it.
func (h *history) moveClock() {
	offset := pick(h.dice, []time.Duration{2 * time.Second, 4 * time.Second, 30 * time.Second, 2 * time.Hour, 48 * time.Hour})
	h.victim().offset.Store(int64(offset) * pick(h.dice, []int64{-1, 1}))
	h.pause(20*ms, 70*ms)
}

// rotateKey revokes the signing keys, and with it all JWTs.
func (h *history) rotateKey() {
	t := pickRecent(&h.model, h.dice, &h.model.tokens, 4)
	h.revoke(h.anyNode(), &h.model.rotations, h.adminRequest("rotate the keys", "POST", "/keys/rotate"+waitForGateways, `{"emergency":true}`))
	if t != nil {
		h.validateEverywhere(t)
	}
	h.pause(5*ms, 30*ms)
}

// restartGateway lets a gateway miss a revocation and start from its cache file.
func (h *history) restartGateway() {
	e := pick(h.dice, h.edges)
	e.shutDown()
	t := pickRecent(&h.model, h.dice, &h.model.tokens, 4)
	if t == nil {
		return
	}
	h.revokeToken(h.anyNode(), t)
	e.start()
	for range 3 {
		h.validate(e, t)
		h.pause(0, 10*ms)
	}
}

// crashOne kills a node or cuts its power.
func (h *history) crashOne() {
	n := h.victim()
	n.current().crash("crash", h.dice.chance(50))
	h.pause(0, 200*ms)
	n.start()
	h.sendRandom(n)
}

// crashAll cuts the power of all nodes within a few milliseconds.
func (h *history) crashAll() {
	for _, n := range h.nodes {
		n.current().crash("power loss everywhere", true)
		h.pause(0, ms)
	}
	for _, n := range h.nodes {
		h.pause(0, 50*ms)
		n.start()
	}
}

// stopOne stops a node as SIGTERM does.
func (h *history) stopOne() {
	p := h.victim().current()
	p.stop()
	h.await(p.node.name+" to stop", p.dead.Load)
}

// crashInWrite cuts a node's power just before a random disk operation.
func (h *history) crashInWrite() { h.setTrap(true) }

// failWrite lets a random disk operation fail.
func (h *history) failWrite() { h.setTrap(false) }

// failReads makes a node's tables unreadable, just after a snapshot has moved its newest rows there. A request or an entry then meets
// the failure. The node must not take the row for missing, and must halt.
func (h *history) failReads() {
	n := h.victim()
	p := n.current()
	t := h.prepareToken(clientWithOpaque)
	if t == nil {
		return
	}
	h.useAssertion(n, h.newAssertion()) // so that n has applied the token
	h.snapshotAt(n)
	p.disk.change(func() { p.disk.failsReads = true })

	if h.dice.chance(50) {
		h.introspect(n, t)
	} else {
		h.useAssertion(h.leader(), h.newAssertion())
	}
	h.pause(5*ms, 20*ms)
	if p.disk.isUnreadable() {
		h.await(n.name+" to halt after a failed read", p.dead.Load)
	}
}

func (h *history) setTrap(crash bool) {
	n := h.victim()
	p := n.current()
	t := &trap{prefix: pick(h.dice, []string{"log", "store"}), after: h.dice.below(6), crash: crash}
	if t.prefix == "store" && h.hasCheckpoints() {
		t.after = h.dice.below(checkpointSteps)
	}
	p.disk.change(func() { p.disk.trap = t })
	if t.prefix == "store" {
		h.spawn(func(h *history) { h.snapshotAt(n) })
	} else if h.dice.chance(50) {
		h.spawn((*history).transfer)
	}
	waitUpTo(150*ms, p.dead.Load)
	h.pause(0, 100*ms)
}

// About how many disk operations it takes to make a checkpoint, and to install a snapshot of either kind, up to the deletion of the old
// state. The effects "power loss in an installation" and "installation ended before its power loss" show whether these are enough.
const (
	checkpointSteps = 40
	installSteps    = 130
	switchSteps     = 4 // those of installSteps that matter most: from the snapshot's name to the end of the old log
)

// installSnapshot lets a follower fall so far behind that it needs a snapshot. The follower may lose power
// during the installation, or fail to delete its old store. Its memory must follow the store.
func (h *history) installSnapshot() {
	n := h.follower()
	h.isolate(holdAll, n)
	h.net.reset(n.host, 100)
	t := h.prepareToken(clientWithJWTs)
	if t == nil {
		return
	}

	h.revokeClient(h.leader(), t.client)
	for range trailingLogs {
		h.useAssertion(h.leader(), h.newAssertion())
	}
	h.snapshotAt(h.leader())

	p := n.current()
	roll := h.dice.below(4)
	after := h.dice.below(installSteps)
	p.disk.change(func() {
		p.disk.keepsFolders = roll == 0
		switch roll {
		case 2:
			p.disk.trap = &trap{after: after, crash: true}
		case 3:
			p.disk.trap = &trap{start: renameFolder, after: after % switchSteps, crash: true}
		}
	})

	h.net.heal()
	waitUpTo(time.Second, func() bool {
		running := n.running()
		if running == nil {
			return true
		}
		return running.LocalView().Client(tokens.DefaultTenant, t.client.id) != nil
	})
	if roll >= 2 && h.plan.Exact {
		if waitUpTo(20*ms, p.dead.Load) {
			h.countEffect("power loss in an installation")
		} else {
			h.countEffect("installation ended before its power loss")
		}
	}

	if h.dice.chance(70) { // the old leader would only send its snapshot again; a new one goes on with the log
		h.transferTo(pick(h.dice, h.without(n, h.leader())))
	}
	h.introspect(n, t)
}

// deposeLeader cuts off the leader with the non-voters, while a slow disk keeps the leader from noticing.
// The other voters elect a leader and revoke a token. The old side must not call the token active.
func (h *history) deposeLeader() {
	if patient := h.patientNode(); patient != nil {
		h.transferTo(patient) // as a follower, it would hold up the election
	}
	t := h.prepareToken(clientWithJWTs)
	if t == nil {
		return
	}
	old := h.leader()
	side := []*node{old}
	for _, n := range h.nodes {
		if !n.voter {
			side = append(side, n)
		}
	}
	old.stallDisk(h.dice.between(600*ms, 900*ms))
	h.spawn(func(h *history) { h.useAssertion(old, h.newAssertion()) })
	h.pause(3*ms, 6*ms)
	h.isolate(holdAll, side...)
	if next := h.awaitLeader(h.without(side...)); next != nil && h.revokeToken(next, t) {
		for _, n := range side {
			h.spawn(func(h *history) { h.introspect(n, t) })
		}
		h.pause(40*ms, 80*ms) // the old leader first waits for its fastest voters, and only then asks everybody
	}
}

// awaitLeader returns the candidate that becomes leader soon, or nil.
func (h *history) awaitLeader(candidates []*node) (leader *node) {
	waitUpTo(600*ms, func() bool {
		leader = findLeader(candidates)
		return leader != nil
	})
	return leader
}

// delayHeartbeat lets the others replace a leader whose lease is long. The messages of the new leader then
// reach the old one on one connection after another, each together with a write.
func (h *history) delayHeartbeat() {
	old := h.patientNode()
	h.transferTo(old)
	h.pause(10*ms, 20*ms)
	running := old.running()
	if running == nil || findLeader(h.nodes) != old {
		return
	}
	h.isolate(holdData, old)
	if h.awaitLeader(h.without(old)) == nil {
		return
	}
	h.pause(25*ms, 40*ms)
	d := old.current().disk
	d.change(func() { d.instant = true })
	for i := 0; i < 12 && h.net.releaseOne(old.host, ms); i++ {
		h.spawn(func(*history) { // not over HTTP, so that the write starts at the same instant
			time.Sleep(ms)
			_, _ = running.Propose(context.Background(), &command.Expire{UpTo: 1, Limit: 1})
		})
		time.Sleep(2 * ms)
	}
}

// isolateForLong cuts off a node and a gateway for longer than they may serve old data (I7).
func (h *history) isolateForLong() {
	t := h.prepareToken(clientWithJWTs)
	if t == nil {
		return
	}
	n := h.follower()
	e := pick(h.dice, h.edges)
	h.validate(e, t)
	h.isolate(holdAll, n)
	reachable := pick(h.dice, [][]*node{{n}, {n}, nil}) // the gateway may still reach the isolated node
	h.net.split([]string{e.host}, hostsOf(h.without(reachable...)), holdAll)
	h.disableClient(pick(h.dice, h.without(n)), t.client)
	time.Sleep(stalenessBound + ms)
	h.spawn(func(h *history) { h.issueToken(n, t.client) })
	time.Sleep(maxStaleness - stalenessBound)
	for range 3 {
		h.validate(e, t)
		h.pause(0, 200*ms)
	}
}

// restoreBackup takes a backup, revokes a token, uses a one-time value, and restores the backup.
// Sometimes the leader crashes or is cut off during the restore.
func (h *history) restoreBackup() {
	t := pickRecent(&h.model, h.dice, &h.model.tokens, 100)
	spared := pickRecent(&h.model, h.dice, &h.model.tokens, 100) // by all but the restore
	backup := h.send(h.anyNode(), h.adminRequest("back up", "GET", "/cluster/snapshot", ""))
	if t == nil || !backup.ok() {
		return
	}

	var hidden *token
	if h.dice.chance(30) { // the backup does not know this gateway process
		e := pick(h.dice, h.edges)
		e.shutDown()
		e.start()
		hidden = h.prepareAccepted(e)
		h.cutOff(e)
	}

	h.revokeToken(h.anyNode(), t)
	a := h.newAssertion()
	h.useAssertion(h.anyNode(), a)
	if h.dice.chance(30) {
		h.disableClient(h.anyNode(), t.client)
	}

	h.model.change(func() {
		h.model.restores = append(h.model.restores, &restore{backedUp: backup.asked})
	})
	if h.dice.chance(40) {
		h.spawn(func(h *history) {
			h.pause(0, 60*ms)
			if h.dice.chance(50) {
				h.isolate(holdAll, h.leader())
				h.pause(150*ms, 400*ms)
				h.net.heal()
			} else {
				h.leader().current().crash("crash during a restore", true)
			}
		})
	}

	q := h.adminRequest("restore", "POST", "/cluster/snapshot", string(backup.body))
	q.media = "application/octet-stream"
	r := h.send(h.anyNode(), q)
	if r.status == http.StatusUnprocessableEntity && !h.hasBrokenDisk() {
		h.fail("I8", "the cluster refuses its own backup: %s", r.body)
	}
	if r.ok() {
		h.model.change(func() { h.model.restored = append(h.model.restored, &revocation{span: r.span}) })
	}
	if r.status == 0 { // the node may still wait for a leader, and the restore must not reach into the next history
		h.spawn(func(*history) { time.Sleep(5 * time.Second) })
	}

	h.pause(60*ms, 80*ms)
	h.readClient(h.anyNode(), t.client)
	h.introspect(h.anyNode(), t)
	h.introspect(h.anyNode(), spared)
	h.useAssertion(h.anyNode(), a)
	h.validate(pick(h.dice, h.edges), t)
	if hidden != nil {
		h.revokeWithReceipt(h.anyNode(), hidden)
	}
}

func (w *world) hasBrokenDisk() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.current().disk.isBroken() })
}

// replaceNode removes a member. A node with a new ID and an empty folder then joins from the same address.
func (h *history) replaceNode() {
	n := h.victim()
	other := pick(h.dice, h.without(n))
	h.removeNode(n, other)
	h.replaceRemoved(n, other)
}

func (h *history) removeNode(n, other *node) {
	n.current().leaving.Store(true)
	h.await(n.name+" to be removed", func() bool {
		_ = other.running().Remove(context.Background(), n.name, false) // the state tells the outcome
		row := other.running().LocalView().Node(n.name)
		return row.GetRemoved()
	})
}

func (h *history) replaceRemoved(n, other *node) {
	p := n.current()
	p.crash("removed", false)
	h.net.heal()
	<-p.buried
	n.name = h.newName("m") // also names a new data folder
	h.startJoining(n, other)
	h.awaitJoin(n)
}

// stopForAnHour revokes a long-lived token and stops everything for more than an hour. The cluster then
// deletes expired rows, but must keep the revocation.
func (h *history) stopForAnHour() {
	t := h.prepareToken(clientWithLongJWTs)
	if t == nil {
		return
	}
	h.shortenLifetime(h.anyNode(), t.client)
	h.revokeClient(h.anyNode(), t.client)

	for _, e := range h.edges {
		e.shutDown()
	}
	for _, n := range h.nodes {
		n.current().crash("outage", true)
	}
	outage := time.Duration(65+h.dice.below(30)) * time.Minute
	time.Sleep(outage)
	h.change(func() { h.skipped += outage })

	h.heal()
	h.settle(true)
	h.await("the expired rows to be deleted", func() bool {
		running := h.leader().running()
		if running == nil {
			return false
		}
		minute, found, err := running.LocalView().DueMinute()
		return err == nil && (!found || int64(minute) > time.Now().Unix()/60)
	})

	h.introspect(h.anyNode(), t)
	h.validate(pick(h.dice, h.edges), t)
}
