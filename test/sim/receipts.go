package sim

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// This file holds the faults and checks for I9: after a complete receipt, no gateway accepts the token.

const waitForGateways = "?wait=gateways&timeout=100ms"

// revokeWithReceipt reports whether the revocation was acknowledged. It tests a complete receipt at once.
func (h *history) revokeWithReceipt(n *node, t *token) bool {
	earlier := h.model.findReceipt(t, time.Now())
	ok := h.revoke(n, &t.revoked,
		h.adminRequest("revoke "+t.name, "POST", "/revocations"+waitForGateways, fmt.Sprintf(`{"token":%q}`, t.text)))
	switch {
	case !ok || earlier != nil:
	case h.model.findReceipt(t, time.Now()) == nil:
		h.countEffect("incomplete receipt")
	default:
		h.validateEverywhere(t)
		h.countEffect("complete receipt checked")
	}
	return ok
}

func (h *history) validateEverywhere(t *token) {
	for _, e := range h.edges {
		h.validate(e, t)
	}
}

// awaitCompleteReceipt keeps a cluster whose receipts are never complete from passing I9.
func (h *history) awaitCompleteReceipt() {
	h.await("a complete receipt", func() bool {
		h.writeOffDead()
		t := h.prepareToken(clientWithJWTs)
		return t != nil && h.revokeWithReceipt(h.anyNode(), t) && h.model.findReceipt(t, time.Now()) != nil
	})
}

// writeOffDead writes off the processes whose successor runs, as an operator would. They would otherwise keep
// the receipts of later histories incomplete.
func (h *history) writeOffDead() {
	for _, e := range h.edges {
		if g := e.gateway.Load(); g == nil || !g.IsFresh() {
			continue
		}
		// No fault is at work now, so e.dead needs no lock.
		e.dead = slices.DeleteFunc(e.dead, func(path string) bool {
			r := h.send(h.leader(), h.adminRequest("write off "+path, "DELETE", path, ""))
			return r.ok() || r.status == http.StatusNotFound
		})
	}
}

// prepareAccepted returns a new token that e has seen, or nil if the cluster does not answer.
func (h *history) prepareAccepted(e *edge) *token {
	t := h.prepareToken(pick(h.dice, []string{clientWithJWTs, clientWithJWTs, clientWithOpaque}))
	if t != nil {
		h.validate(e, t)
	}
	return t
}

func (h *history) cutOff(e *edge) {
	h.net.split([]string{e.host}, hostsOf(h.nodes), holdAll)
	h.logf("cut off %s", e.name)
}

// restartAndValidate starts a gateway, which may reach no node, and presents the token before and after a sync.
func (h *history) restartAndValidate(e *edge, t *token) {
	if h.dice.chance(50) {
		h.cutOff(e)
	}
	e.start()
	for range 3 {
		h.validate(e, t)
		h.pause(0, 5*ms)
	}
}

// killGateway kills a gateway just before or just after a revocation.
func (h *history) killGateway() {
	e := pick(h.dice, h.edges)
	t := h.prepareAccepted(e)
	if t == nil {
		return
	}
	if h.dice.chance(40) {
		e.kill()
	}
	h.revokeWithReceipt(h.anyNode(), t)
	e.kill()
	h.restartAndValidate(e, t)
}

// hideGateway cuts off a gateway, and restarts the node that it follows or all nodes.
func (h *history) hideGateway() {
	e := pick(h.dice, h.edges)
	t := h.prepareAccepted(e)
	g := e.gateway.Load()
	if t == nil || g == nil {
		return
	}
	followed := g.Status().Node
	h.cutOff(e)
	all := h.dice.chance(25)
	for _, n := range h.nodes {
		if all || followed == "http://"+n.apiAddr() {
			n.current().crash("crash behind a gateway's back", false)
			n.start()
		}
	}
	waitUpTo(time.Second, h.haveNodesAgreed)
	h.revokeWithReceipt(h.anyNode(), t)
}

// outwaitGateway cuts off a gateway, and asks for receipts until well after its bound.
func (h *history) outwaitGateway() {
	e := pick(h.dice, h.edges)
	t := h.prepareAccepted(e)
	if t == nil {
		return
	}
	h.cutOff(e)
	waitUpTo(3*maxStaleness, func() bool {
		return h.revokeWithReceipt(h.anyNode(), t) && h.model.findReceipt(t, time.Now()) != nil
	})
}

// deleteGateway deletes the credential of a running gateway, which may not hear of it.
func (h *history) deleteGateway() {
	e := pick(h.dice, h.edges)
	t := h.prepareAccepted(e)
	if t == nil {
		return
	}
	if h.dice.chance(50) {
		h.cutOff(e)
	}
	h.send(h.anyNode(), h.adminRequest("delete "+e.name, "DELETE", "/gateways/"+e.id, ""))
	h.revokeWithReceipt(h.anyNode(), t)
	e.kill()
	h.restartAndValidate(e, t)
	e.kill()
	h.registerGateway(e)
}

// restoreGateway starts a gateway on a new disk, from a backup that lacks a confirmed revocation.
func (h *history) restoreGateway() {
	e := pick(h.dice, h.edges)
	t := h.prepareAccepted(e)
	if t == nil {
		return
	}
	backup := readFiles(e.folder)
	h.revokeWithReceipt(h.anyNode(), t)
	e.kill()
	e.replaceDisk(backup)
	h.restartAndValidate(e, t)
}
