package sim

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

// This file holds the faults and checks for outage mode (I10). Each history uses a new tenant. The usual requests
// go to the default tenant meanwhile, so all other invariants must hold beside it.

const (
	outageBound = 30 * time.Second
	// outageWait is how long a client waits. A node first gives the leader some seconds.
	outageWait = 8 * time.Second
)

// outage is a tenant in outage mode, and the nodes and the gateway that are cut off.
type outage struct {
	*history
	tenant              string
	app, signer, victim *client
	refreshToken        string
	token, doomed       string // of app and of victim, from before the cut
	side, rest          []*node
	edge                *edge
}

func (o *outage) ask(n *node, q request) response {
	q.path = "/t/" + o.tenant + q.path
	q.timeout = outageWait
	return o.send(n, q)
}

// need sends a request that must not fail.
func (o *outage) need(n *node, q request) answer {
	r := o.ask(n, q)
	if !r.ok() {
		o.fail("I10", "%s answered %q within the bound with %d: %s", n.name, q.about, r.status, r.body)
	}
	return o.decode(r)
}

// administer repeats a request on the side with the quorum until it succeeds.
func (o *outage) administer(prefix, method, path, body string) answer {
	q := o.adminRequest(method+" "+path, method, path, body)
	q.path = prefix + q.path
	if method == "POST" {
		q.key = o.newName("key-")
	}
	var r response
	o.await(q.about, func() bool {
		r = o.send(pick(o.dice, o.rest), q)
		return r.ok()
	})
	return o.decode(r)
}

func (o *outage) addClient(id, fields string) *client {
	return &client{id: id, secret: o.administer("/t/"+o.tenant, "POST", "/clients", fmt.Sprintf(`{"client_id":%q,%s}`, id, fields)).Secret}
}

func (h *history) prepareOutage() *outage {
	collectGarbage() // these histories are long
	o := &outage{history: h, tenant: h.newName("tenant-"), edge: h.edges[0], side: []*node{h.victim()}}
	if h.hasRegions() {
		o.side = h.nodesIn(o.side[0].region)
	}
	o.rest = h.without(o.side...)
	const grants = `"grant_types":["client_credentials","password","refresh_token"]`
	o.administer("", "POST", "/tenants", fmt.Sprintf(`{"id":%q,"settings":{"outage_bound":%q,%s}}`, o.tenant, outageBound, grants))
	o.administer("/t/"+o.tenant, "POST", "/users", `{"username":"alice","password":"`+userPassword+`"}`)
	o.app = o.addClient("app", grants+`,"skip_consent":true`)
	o.victim = o.addClient("victim", `"grant_types":["client_credentials"]`)
	o.signer = o.addClient("signer", `"grant_types":["client_credentials"],`+clientWithAssertions)
	time.Sleep(time.Second) // for the tenant's first key
	o.refreshToken = o.need(o.side[0], o.loginRequest()).Refresh
	o.token = o.need(o.side[0], issueRequest(o.app)).Token
	o.doomed = o.need(o.side[0], issueRequest(o.victim)).Token
	h.await("the gateway to know the tenant", func() bool { return o.accepts(o.token) })
	time.Sleep(3 * time.Second) // until everybody has stored the bound
	return o
}

func issueRequest(c *client) request {
	return clientRequest("issue a token to "+c.id, c, "/oauth2/token", "grant_type=client_credentials")
}

func (o *outage) loginRequest() request {
	return clientRequest("sign in", o.app, "/oauth2/token", "grant_type=password&username=alice&password="+userPassword)
}

func (o *outage) introspection(token string) request {
	return request{
		about: "introspect", method: "POST", path: "/oauth2/introspect", media: typeForm, body: "token=" + token, auth: "Bearer " + o.admin,
	}
}

func (o *outage) accepts(token string) bool {
	_, err := o.edge.gateway.Load().Validate(context.Background(), core.Request{Token: token})
	return err == nil
}

func (o *outage) isActive(n *node, token string) bool {
	r := o.ask(n, o.introspection(token))
	return r.ok() && o.decode(r).Active
}

func (o *outage) cut() {
	o.net.split(append(hostsOf(o.side), o.edge.host), hostsOf(o.rest), holdAll)
	o.logf("cut off %v with %s", hostsOf(o.side), o.edge.name)
}

// useEverything sends each kind of request that outage mode serves, all at once. It returns a used assertion.
func (o *outage) useEverything() request {
	// The clock is right, because an assertion that is dated before the last restore must be refused.
	n, used := o.side[0], o.signAssertion(o.signer, issuer+"/t/"+o.tenant, time.Now().Unix()).request()
	var all sync.WaitGroup
	defer all.Wait()
	for _, q := range []request{used, issueRequest(o.app), {about: "get the keys", method: "GET", path: "/oauth2/jwks"}} {
		all.Go(func() { o.need(n, q) })
	}
	all.Go(func() {
		q := clientRequest("refresh", o.app, "/oauth2/token", "grant_type=refresh_token&refresh_token="+o.refreshToken)
		o.refreshToken = o.need(n, q).Refresh
	})
	if !o.isActive(n, o.token) {
		o.fail("I10", "%s does not call a valid token active within the bound", n.name)
	}
	if !o.accepts(o.token) {
		o.fail("I10", "%s refuses a valid token within the bound", o.edge.name)
	}
	return used
}

func (o *outage) restart(n *node) {
	n.current().crash("crash during an outage", o.dice.chance(50))
	n.start()
	o.await(n.name+" to start", func() bool { return n.running() != nil })
}

func (o *outage) restartGateway() {
	if o.edge.hasCache {
		o.edge.end(o.dice.chance(50))
		o.edge.start()
	}
}

func (o *outage) revokeVictim() answer {
	return o.administer("/t/"+o.tenant, "POST", "/revocations?wait=gateways&timeout=500ms", `{"client_id":"victim"}`)
}

func (o *outage) checkReplay(used request) {
	if r := o.ask(o.side[0], used); r.status != http.StatusUnauthorized {
		o.fail("I10", "%s answered the second use of an assertion with %d", o.side[0].name, r.status)
	}
}

// bridgeOutage cuts a region off for less than the bound, with requests under way and with restarts. Nothing may
// fail, and a revocation from meanwhile must cover the tokens afterwards.
func (h *history) bridgeOutage() {
	o, other := h.prepareOutage(), h.prepareToken(clientWithJWTs)
	n := o.side[0]
	time.AfterFunc(h.dice.between(0, pick(h.dice, []time.Duration{10 * ms, 100 * ms})), o.cut)
	used := o.useEverything()
	time.Sleep(4 * time.Second)
	o.checkReplay(used)

	used = o.useEverything()
	o.revokeVictim()
	if h.dice.chance(60) {
		o.restart(n)
		o.restartGateway()
	}
	o.useEverything()
	o.checkReplay(used)

	late := o.need(n, issueRequest(o.victim))
	if late.ExpiresIn > state.OutageLifetime || !bytes.Contains(o.ask(n, o.introspection(late.Token)).body, []byte(`"outage":true`)) {
		h.fail("I10", "a token of outage mode is not short and marked")
	}
	for _, q := range []request{o.loginRequest(), h.adminRequest("delete a client", "DELETE", "/clients/app", "")} {
		if r := o.ask(n, q); r.status != http.StatusServiceUnavailable || time.Since(r.asked) > 100*ms {
			h.fail("I10", "%q got %d after %s, instead of failing at once", q.about, r.status, time.Since(r.asked))
		}
	}
	if other != nil && (o.accepts(other.text) || o.isActive(n, other.text)) {
		h.fail("I7", "a token of the default tenant is accepted under the bound of another tenant")
	}

	h.net.heal()
	h.await("the outage to end", func() bool {
		o.useEverything()
		h.pause(0, 300*ms)
		return h.haveNodesAgreed() && o.edge.gateway.Load().IsFresh()
	})
	o.useEverything()
	o.checkReplay(used)
	if o.isActive(n, late.Token) || o.accepts(late.Token) {
		h.fail("I10", "a token of outage mode has escaped a revocation from the same outage")
	}
	h.countEffect("outage bridged")
}

// outlastOutage cuts a region off until the bound has ended. Whatever else happens, nothing may take a revoked token
// beyond the time that the receipt names for it, and receipts must become complete again.
func (h *history) outlastOutage() {
	o := h.prepareOutage()
	n := o.side[0]
	o.cut()
	h.pause(time.Second, 24*time.Second)
	if h.dice.chance(50) {
		o.administer("", "PATCH", "/tenants/"+o.tenant, `{"outage_bound":`+pick(h.dice, []string{"null", "1"})+`}`)
	}
	removed := h.plan.Exact && len(o.side) == 1 && h.dice.chance(30)
	if removed {
		h.removeNode(n, o.rest[0])
	}

	receipt := o.revokeVictim().Receipt
	if h.dice.chance(50) {
		o.restart(n)
		o.restartGateway()
	}

	named := func(name string, at time.Time) bool {
		return slices.ContainsFunc(receipt, func(l receiptLine) bool {
			return (l.Node == name || strings.HasPrefix(l.Instance, name+"-")) && at.Unix() < l.ClosesAt
		})
	}
	for serves := true; serves; time.Sleep(time.Second) {
		asked := time.Now()
		byGateway, byNode := o.accepts(o.doomed), o.isActive(n, o.doomed)
		if byGateway && !named(o.edge.name, asked) {
			h.fail("I10", "%s accepts a revoked token at %d, against the receipt %+v", o.edge.name, asked.Unix(), receipt)
		}
		if byNode && !named(n.name, asked) {
			h.fail("I10", "%s calls a revoked token active at %d, against the receipt %+v", n.name, asked.Unix(), receipt)
		}
		serves = byGateway || byNode
	}

	collectGarbage()
	// A node that an earlier history has replaced stays on receipts for the grace beyond its bound.
	complete := waitUpTo(recoveryLimit+state.RevocationGrace*time.Second, func() bool {
		time.Sleep(3 * time.Second)
		return o.revokeVictim().Complete
	})
	if !complete {
		h.fail("progress", "no receipt is complete after the bound: %+v", o.revokeVictim().Receipt)
	}

	n.offset.Store(int64(-outageBound))
	o.restart(n)
	if o.isActive(n, o.doomed) {
		h.fail("I10", "%s serves again after its clock was set back", n.name)
	}
	n.offset.Store(0)

	if removed {
		h.replaceRemoved(n, o.rest[0])
	}
	h.countEffect("outage bound ended")
}

// crashAfterReceipt lets a node lose its power and its line right after it has confirmed a revocation.
func (h *history) crashAfterReceipt() {
	o := h.prepareOutage()
	if !o.revokeVictim().Complete {
		return
	}
	o.cut()
	o.restart(o.side[0])
	o.restartGateway()
	o.useEverything()
	if o.isActive(o.side[0], o.doomed) || o.accepts(o.doomed) {
		h.fail("I10", "outage mode has brought a token back after a complete receipt")
	}
	h.countEffect("receipt held in outage mode")
}
