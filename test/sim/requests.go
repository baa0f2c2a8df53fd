package sim

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// requestTimeout is how long a client waits for a response.
const requestTimeout = 2 * time.Second

const (
	typeJSON = "application/json"
	typeForm = "application/x-www-form-urlencoded"
)

type request struct {
	about  string // for the log
	method string
	path   string
	media  string
	body   string
	auth   string // the Authorization header
	key    string // the Idempotency-Key header

	timeout time.Duration // 0: requestTimeout
}

// response has status 0 if no complete response arrived.
type response struct {
	span
	status int
	body   []byte
}

func (r response) ok() bool { return r.status/100 == 2 }

// send sends one request on a new connection. No request may get the status 500, unless a write to the disk has failed.
func (w *world) send(n *node, q request) response {
	r := response{span: span{asked: time.Now()}}
	p := n.current()
	err := w.exchange(n, q, &r)
	if err != nil {
		r.status = 0
	}
	if r.ok() {
		r.answered = time.Now()
	}
	w.change(func() { w.result.Operations++ })
	w.logf("client: %s at %s, asked %s: %d %v %.200q", q.about, n.name, stamp(r.asked), r.status, err, r.body)
	if r.status == http.StatusInternalServerError && (!p.disk.isBroken() || p.disk.isUnreadable()) {
		w.fail("answer", "%s answered %q with 500: %s", n.name, q.about, r.body)
	}
	if r.status == http.StatusServiceUnavailable && p.disk.isUnreadable() {
		w.countEffect("503 after a failed read")
	}
	return r
}

func (w *world) exchange(n *node, q request, r *response) error {
	c, err := w.callers.dial(context.Background(), n.apiAddr()) // no fault holds the links of clients
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(cmp.Or(q.timeout, requestTimeout)))
	text := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: keyraft.test\r\nContent-Length: %d\r\n", q.method, q.path, len(q.body))
	for _, h := range [][2]string{{"Content-Type", q.media}, {"Authorization", q.auth}, {"Idempotency-Key", q.key}} {
		if h[1] != "" {
			text = fmt.Appendf(text, "%s: %s\r\n", h[0], h[1])
		}
	}
	if _, err := c.Write(append(append(text, "\r\n"...), q.body...)); err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReaderSize(c, 1024), nil)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	r.status = answer.StatusCode
	r.body, err = io.ReadAll(answer.Body)
	return err
}

func (w *world) adminRequest(about, method, path, body string) request {
	q := request{about: about, method: method, path: "/admin/v1" + path, body: body, auth: "Bearer " + w.admin}
	if body != "" {
		q.media = typeJSON
	}
	return q
}

func clientRequest(about string, c *client, path, form string) request {
	basic := base64.StdEncoding.EncodeToString([]byte(c.id + ":" + c.secret))
	return request{about: about, method: "POST", path: path, media: typeForm, body: form, auth: "Basic " + basic}
}

// answer holds the members of all JSON responses that the simulation reads.
type answer struct {
	ID         string        `json:"id"`
	Complete   bool          `json:"complete"`
	Credential string        `json:"credential"`
	Secret     string        `json:"client_secret"`
	Token      string        `json:"access_token"`
	Refresh    string        `json:"refresh_token"`
	ExpiresIn  int           `json:"expires_in"`
	Active     bool          `json:"active"`
	Enabled    bool          `json:"enabled"`
	Seq        uint64        `json:"seq"`
	Receipt    []receiptLine `json:"receipt"`
}

type receiptLine struct {
	Node     string `json:"node"`
	Instance string `json:"instance"`
	OK       bool   `json:"ok"`
	ClosesAt int64  `json:"closes_at"`
}

func (w *world) decode(r response) (a answer) {
	if len(r.body) > 0 && json.Unmarshal(r.body, &a) != nil {
		w.fail("answer", "a response is not the expected JSON: %s", r.body)
	}
	return a
}

func (w *world) newName(prefix string) (name string) {
	w.model.change(func() {
		w.model.names++
		name = fmt.Sprintf("%s%d", prefix, w.model.names)
	})
	return name
}

// registerGateway creates the credential for the next process of e.
func (h *history) registerGateway(e *edge) {
	var r response
	h.await("a gateway to be registered", func() bool {
		r = h.send(h.leader(), h.adminRequest("register "+e.name, "POST", "/gateways", fmt.Sprintf(`{"name":%q}`, h.newName("gateway-"))))
		return r.ok()
	})
	a := h.decode(r)
	h.model.change(func() { h.model.secrets = append(h.model.secrets, a.Credential) })
	e.change(func() {
		e.id = a.ID
		e.credential = a.Credential
	})
}

// Kinds of clients, as members of their registration.
const (
	clientWithJWTs       = `"access_token_format":"jwt"`
	clientWithOpaque     = `"access_token_format":"opaque"`
	clientWithLongJWTs   = `"access_token_lifetime":14400`
	clientWithAssertions = `"token_endpoint_auth_method":"client_secret_jwt"`
)

// createClient creates a client, and repeats the request at other nodes with the same Idempotency-Key. It
// returns nil if no attempt succeeded.
func (h *history) createClient(n *node, kind string) *client {
	c := &client{span: span{asked: time.Now()}, id: h.newName("client-"), opaque: kind == clientWithOpaque}
	q := h.adminRequest("create "+c.id, "POST", "/clients", fmt.Sprintf(`{"client_id":%q,"grant_types":["client_credentials"],%s}`, c.id, kind))
	q.key = "key-of-" + c.id
	r := h.send(n, q)
	for try := 0; !r.ok() && r.status != http.StatusConflict && try < 2; try++ {
		r = h.send(h.anyNode(), q)
	}
	if r.status == http.StatusConflict && !h.model.isRestoring() {
		h.fail("I3", "the creation of %s met its own earlier attempt: %s", c.id, r.body)
	}
	if !r.ok() {
		return nil
	}
	c.answered = r.answered
	c.secret = h.decode(r).Secret
	h.model.change(func() {
		h.model.secrets = append(h.model.secrets, c.secret)
		if kind != clientWithAssertions {
			h.model.clients = append(h.model.clients, c)
		}
	})
	return c
}

func (h *history) readClient(n *node, c *client) {
	r := h.send(n, h.adminRequest("read "+c.id, "GET", "/clients/"+c.id, ""))
	if r.status == http.StatusNotFound && h.model.mustExist(c) {
		h.fail("I1", "%s does not know %s, whose creation was acknowledged at %s", n.name, c.id, stamp(c.answered))
	}
	var disabled bool
	h.model.change(func() { disabled = c.disabled != nil && c.disabled.endedBefore(r.asked) })
	if disabled && r.ok() && h.decode(r).Enabled {
		h.fail("I1", "%s reports %s as enabled, although it was disabled before the read", n.name, c.id)
	}
}

// shortenLifetime changes the client's setting. Its older tokens keep their long lifetime.
func (h *history) shortenLifetime(n *node, c *client) {
	h.send(n, h.adminRequest("shorten the tokens of "+c.id, "PATCH", "/clients/"+c.id, `{"access_token_lifetime":600}`))
}

// issueToken returns nil if the node issued no token.
func (h *history) issueToken(n *node, c *client) *token {
	name := h.newName("token-")
	r := h.send(n, clientRequest("issue "+name+" to "+c.id, c, "/oauth2/token", "grant_type=client_credentials"))
	var disabled, longDisabled bool
	h.model.change(func() {
		disabled = c.disabled != nil
		longDisabled = disabled && c.disabled.endedBefore(r.asked.Add(-stalenessBound))
	})
	if r.status == http.StatusUnauthorized && !disabled && h.model.mustExist(c) {
		h.fail("I1", "%s refuses %s, whose creation was acknowledged at %s: %s", n.name, c.id, stamp(c.answered), r.body)
	}
	if !r.ok() {
		return nil
	}
	if longDisabled {
		h.fail("I7", "%s issued a token to %s, which was disabled more than %s earlier", n.name, c.id, stalenessBound)
	}
	a := h.decode(r)
	t := &token{span: r.span, name: name, text: a.Token, client: c, expires: r.asked.Add(time.Duration(a.ExpiresIn) * time.Second)}
	h.model.change(func() { h.model.tokens = append(h.model.tokens, t) })
	return t
}

// revoke records a revocation in list, sends it, and reports whether it was acknowledged.
func (h *history) revoke(n *node, list *[]*revocation, q request) bool {
	rev := &revocation{span: span{asked: time.Now()}}
	var first bool
	var highest uint64
	h.model.change(func() {
		first = len(*list) == 0
		highest = h.model.highest
		*list = append(*list, rev)
	})

	r := h.send(n, q)
	if !r.ok() {
		return false
	}

	a := h.decode(r)
	var repeated bool
	h.model.change(func() {
		rev.answered = r.answered
		rev.seq = a.Seq
		rev.complete = a.Complete
		h.model.highest = max(h.model.highest, a.Seq)
		if first && len(*list) == 1 && a.Seq != 0 { // a second revocation of one token may get the number of the first
			repeated = h.model.numbers[a.Seq] || a.Seq <= highest
			h.model.numbers[a.Seq] = true
		}
	})
	if repeated {
		h.fail("I5", "%q got the number %d, which is used or not above the earlier number %d", q.about, a.Seq, highest)
	}
	h.checkReceipt(a)
	return true
}

// checkReceipt checks that each gateway in a receipt really has the revocation.
func (h *history) checkReceipt(a answer) {
	for _, line := range a.Receipt {
		for _, e := range h.edges {
			g := e.gateway.Load()
			if !line.OK || g == nil || !g.IsFresh() {
				continue
			}
			if s := g.Status(); s.Instance == line.Instance && s.Head < a.Seq {
				h.fail("I2", "a receipt confirms revocation %d for %s, which is at %d", a.Seq, e.name, g.Status().Head)
			}
		}
	}
}

func (h *history) revokeToken(n *node, t *token) bool {
	about := "revoke " + t.name
	if h.dice.chance(40) {
		return h.revoke(n, &t.revoked, clientRequest(about, t.client, "/oauth2/revoke", "token="+t.text))
	}
	if h.dice.chance(33) {
		return h.revokeWithReceipt(n, t)
	}
	return h.revoke(n, &t.revoked, h.adminRequest(about, "POST", "/revocations", fmt.Sprintf(`{"token":%q}`, t.text)))
}

func (h *history) revokeClient(n *node, c *client) {
	h.revoke(n, &c.revoked, h.adminRequest("revoke "+c.id, "POST", "/revocations", fmt.Sprintf(`{"client_id":%q}`, c.id)))
}

func (h *history) disableClient(n *node, c *client) {
	attempt := &revocation{span: span{asked: time.Now()}}
	h.model.change(func() {
		if c.disabled == nil {
			c.disabled = attempt
		}
	})
	ok := h.revoke(n, &c.revoked, h.adminRequest("disable "+c.id, "PATCH", "/clients/"+c.id, `{"enabled":false}`))
	if ok {
		h.model.change(func() { attempt.answered = time.Now() })
	}
}

// introspect checks a linearizable read of a token.
func (h *history) introspect(n *node, t *token) {
	r := h.send(n, request{
		about: "introspect " + t.name, method: "POST", path: "/oauth2/introspect", media: typeForm,
		body: "token=" + t.text, auth: "Bearer " + h.admin,
	})
	if !r.ok() {
		return
	}
	active := h.decode(r).Active
	if rev := h.model.findRevocation(t, func(rev *revocation) bool { return rev.answered.Before(r.asked) }); active && rev != nil {
		h.fail("I2", "%s reports %s as active, although its revocation was acknowledged at %s, before the read at %s", n.name, t.name, stamp(rev.answered), stamp(r.asked))
	}
	if !active && h.model.mustBeActive(t) {
		h.fail("I1", "%s reports %s as inactive, although nothing has revoked it", n.name, t.name)
	}
}

// validate checks a gateway's decision about a token.
func (h *history) validate(e *edge, t *token) {
	g := e.gateway.Load()
	if g == nil {
		return
	}

	asked := time.Now()
	head := g.Status().Head
	_, err := g.Validate(context.Background(), core.Request{Token: t.text})
	h.change(func() { h.result.Operations++ })
	h.logf("client: validate %s at %s with head %d: %v", t.name, e.name, head, err)

	if rev := h.model.findReceipt(t, asked); rev != nil {
		if err == nil {
			h.fail("I9", "%s (fail-%s, cache file: %t) accepts %s at %s, although the receipt for revocation %d was complete at %s",
				e.name, e.failMode, e.hasCache, t.name, stamp(asked), rev.seq, stamp(rev.answered))
		}
		h.countEffect("token refused after a complete receipt")
	}
	if err != nil {
		if reason := core.ReasonOf(err); (reason == core.Revoked || reason == core.Inactive) && h.model.mustBeActive(t) {
			h.fail("I1", "%s refuses %s as %s, although nothing has revoked it", e.name, t.name, reason)
		}
		return
	}

	h.countEffect("token accepted by a gateway")
	if rev := h.model.findRevocation(t, func(rev *revocation) bool { return rev.seq != 0 && rev.seq <= head }); rev != nil {
		h.fail("I2", "%s accepts %s at head %d, although revocation %d covers it", e.name, t.name, head, rev.seq)
	}
	rev := h.model.findRevocation(t, func(rev *revocation) bool { return asked.Sub(rev.answered) > maxStaleness })
	if rev != nil && e.failMode == core.FailClosed {
		h.fail("I7", "%s accepts %s, although its revocation was acknowledged %s earlier", e.name, t.name, asked.Sub(rev.answered))
	}
}

// newAssertion signs a client assertion (RFC 7523). The client's clock is wrong by up to 20 seconds.
func (h *history) newAssertion() *assertion {
	a := h.signAssertion(h.model.signer, issuer, time.Now().Unix()+int64(h.dice.below(41))-20)
	h.model.change(func() { h.model.assertions = append(h.model.assertions, a) })
	return a
}

func (h *history) signAssertion(c *client, issuer string, now int64) *assertion {
	a := &assertion{jti: h.newName("assertion-")}
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":%q,"sub":%q,"aud":%q,"jti":%q,"iat":%d,"exp":%d}`, c.id, c.id, issuer, a.jti, now, now+120)
	signed := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(c.secret))
	mac.Write([]byte(signed))
	a.text = signed + "." + encode(mac.Sum(nil))
	return a
}

func (a *assertion) request() request {
	form := url.Values{
		"grant_type": {"client_credentials"}, "client_assertion": {a.text},
		"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
	}
	return request{about: "use " + a.jti, method: "POST", path: "/oauth2/token", media: typeForm, body: form.Encode()}
}

// useAssertion checks that a one-time value is accepted at most once.
func (h *history) useAssertion(n *node, a *assertion) {
	h.model.change(func() { a.sent++ })
	r := h.send(n, a.request())
	var seen assertion
	h.model.change(func() {
		if r.ok() {
			a.accepted++
		}
		seen = *a
	})
	switch {
	case seen.accepted > 1:
		h.fail("I3", "%s was accepted twice, the second time by %s", a.jti, n.name)
	case r.ok():
		h.countEffect("one-time value accepted")
	case seen.sent == 1 && bytes.Contains(r.body, []byte("was used before")):
		h.fail("I3", "%s took the only use of %s for a second use: %s", n.name, a.jti, strings.TrimSpace(string(r.body)))
	}
}
