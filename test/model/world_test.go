package model

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

type object = map[string]any

const (
	callback      = "https://app.example/cb"
	exchangeGrant = "urn:ietf:params:oauth:grant-type:token-exchange"
	bearerGrant   = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	tokenType     = "urn:ietf:params:oauth:token-type:"
	serviceSecret = "Zq3vTq8LwZ0aYb5NcR7eKx41"
)

// world is one history: the model, and the real things that it stands for.
type world struct {
	model
	stage *stage
	t     *rapid.T
	dice  *rand.Rand
	sites map[*tenant]*site
	undo  []func()

	edge           *core.Gateway
	edgeCredential string
	stopGateway    func()

	keyNames     map[string]string // by the IDs of signing keys
	trustsAcross bool              // tenant b accepts the ID-JAGs of tenant a

	story []string
	steps int

	// These describe the current step.
	in      *tenant // where it happens
	silent  *follower
	changed bool   // it may have ended something
	receipt object // the one that came with the change, if any
	tried   int    // how many credentials there were before it
}

// site is the real side of a tenant.
type site struct {
	id, provider string // the tenant's ID, and its provider's issuer
	anybody      *apitest.Client
	admin        *apitest.Client
	operator     *apitest.Client
	sources      map[party]*apitest.Client
	follower     *follower
}

// as returns a client that no action touches: prober introspects, exchanges and tries passwords, and console signs in.
func (s *site) as(service string) *apitest.Client { return s.anybody.AsClient(service, serviceSecret) }

func newWorld(s *stage, t *rapid.T) *world {
	w := &world{stage: s, t: t, sites: map[*tenant]*site{}, keyNames: map[string]string{}}
	w.model = model{now: func() int64 { return s.clock().Unix() }, unmatched: map[*credential]string{}}
	return w
}

func (w *world) here() *site { return w.sites[w.in] }

func (w *world) close() {
	for _, undo := range slices.Backward(w.undo) {
		undo()
	}
}

// removeLater deletes a record of the operator at the end of the history.
func (w *world) removeLater(path string) {
	w.undo = append(w.undo, func() { w.stage.operator.Send("DELETE", "/admin/v1/"+path, nil) })
}

func (w *world) build() {
	w.tenants = []*tenant{{name: "a"}, {name: "b"}}
	for _, w.in = range w.tenants {
		w.buildTenant()
	}
	w.in = w.tenants[0]
	w.addManager("partner", w.tenants[:1])
	w.addManager("global", w.tenants)
	for _, t := range w.tenants {
		w.openShop(t)
	}
	w.startGateway()
	awaitKeys()
	w.story = where(w.story, func(line string) bool { return !strings.HasPrefix(line, "\t") })
	for _, first := range []func(*world){(*world).addUser, (*world).addUser, (*world).addApplication} {
		w.in = w.tenants[0]
		first(w)
		w.check()
	}
}

func (w *world) buildTenant() {
	t, operator := w.in, w.stage.operator
	s := &site{id: fmt.Sprint(t.name, w.stage.histories), sources: map[party]*apitest.Client{}}
	w.sites[t] = s
	rotates := w.oneIn(2)
	w.note("Tenant %s is %s, as buildTenant makes it. Its refresh tokens rotate: %t.", t.name, s.id, rotates)
	w.do(operator, "createTenant", object{
		"id": s.id, "lockout_failures": 1000, "refresh_token_rotation": rotates, "id_jag": true,
		"grant_types": []string{"authorization_code", "refresh_token", "client_credentials", "password", exchangeGrant, bearerGrant},
	})
	w.removeLater("tenants/" + s.id + "?force=true")
	s.operator = apitest.NewClient(w.stage.t, operator.BaseURL+"/t/"+s.id, operator.Auth).Via(operator.HTTPClient)
	s.anybody = s.operator.As("")
	s.admin = s.operator.As("Bearer " + w.do(operator, "createTenantToken", object{"name": "admin"}, s.id).Field("token"))

	w.do(s.admin, "createRole", object{"name": "payer"})
	w.do(s.admin, "createRole", object{"name": "auditor"})
	w.do(s.admin, "createScope", object{"name": "read"})
	w.do(s.admin, "createScope", object{"name": "pay", "roles": []string{"payer"}})
	w.createAPI()
	w.publishAPIs()
	w.do(s.admin, "createClient", object{
		"client_id": "prober", "client_secret": serviceSecret, "grant_types": []string{"password", exchangeGrant}, "skip_consent": true,
		"scope": "read pay keyraft:admin", "introspection": "any", "token_exchange_subjects": []string{s.anybody.BaseURL},
	})
	w.do(s.admin, "createClient", object{
		"client_id": "console", "client_secret": serviceSecret, "grant_types": []string{"authorization_code"}, "skip_consent": true,
		"scope": "openid keyraft:applications", "redirect_uris": []string{callback}, "id_token_signed_response_alg": "ES256",
	})
	w.registerClient(&client{name: "client web-" + t.name, id: "web", tenant: t})

	s.provider = w.stage.peers.URL + "/corp-" + s.id
	w.createProvider()
	t.joinBy = oneOf(w, "externalId", "userName")
	w.note("Its provider's SCIM source joins by %s.", t.joinBy)
	w.createSource(source, sourceSettings(t))
	w.createSource(passwordSource, object{"name": "crm"})
	t.staff = &group{name: "staff", pays: true}
	t.payers = &group{name: "payers", pays: true}
	w.do(s.admin, "createGroup", object{"name": "staff", "roles": []string{"payer"}})
	t.payers.id = w.do(s.sources[source], "scimCreateGroup", scimResource("Group", object{"displayName": "payers"})).Field("id")
	w.do(s.admin, "patchGroup", object{"roles": []string{"payer"}}, "payers")

	s.follower = &follower{name: "follower-" + s.id}
	s.follower.api = operator.As("Bearer " + w.registerGateway(s.follower.name, true, s.id))
	s.follower.follow()
	w.undo = append(w.undo, func() {
		s.follower.fallSilent()
		s.follower.api.Send("DELETE", s.follower.path(), nil)
	})
}

func (w *world) createProvider() {
	w.do(w.here().admin, "createIdentityProvider", object{
		"name": "corp", "issuer": w.here().provider, "client_id": "keyraft", "client_secret": "s3cret", "provision": true,
		"signals": object{"delivery": "push", "audience": "stream"},
	})
}

func (w *world) registerGateway(name string, revocationsOnly bool, tenants ...string) (credential string) {
	got := w.do(w.stage.operator, "createGateway", object{"name": name, "tenants": tenants, "revocations_only": revocationsOnly})
	w.removeLater("gateways/" + got.Field("id"))
	return got.Field("credential")
}

// startGateway starts a process without data, which stops the one before it.
func (w *world) startGateway() {
	a := w.sites[w.tenants[0]].id
	if w.stopGateway == nil {
		w.edgeCredential = w.registerGateway("edge-"+a, false, a, w.sites[w.tenants[1]].id)
		w.undo = append(w.undo, func() { w.stopGateway() })
	} else {
		w.stopGateway()
	}
	credential := w.edgeCredential
	edge, err := core.New(core.Config{
		Nodes: []string{w.stage.operator.BaseURL}, Credential: func(context.Context) (string, error) { return credential, nil },
		Tenant: a, Audience: []string{"*"}, CacheBytes: 1 << 20, Dial: w.stage.dial,
		Clock: core.Clock{Now: w.stage.clock, Boot: func() time.Duration { return time.Duration(time.Now().UnixNano()) }},
	})
	if err != nil {
		w.fail("the gateway does not start", "%v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = edge.Run(ctx) }) // a gateway that has stopped refuses what must work
	w.edge, w.stopGateway = edge, func() {
		cancel()
		running.Wait()
		_ = edge.Deregister(context.Background()) // or else the next receipt names it
	}
	time.Sleep(100 * time.Millisecond) // its first requests, on the fake clock
}

func (w *world) note(format string, args ...any) {
	w.story = append(w.story, fmt.Sprintf(format, args...))
}

// tell begins a step that only adds credentials.
func (w *world) tell(format string, args ...any) {
	w.steps++
	w.stage.steps++
	w.note("%d. In tenant %s, %s.", w.steps, w.in.name, fmt.Sprintf(format, args...))
}

// tellChange begins a step that may end something. Sometimes a follower misses it.
func (w *world) tellChange(format string, args ...any) {
	w.tell(format, args...)
	w.changed = true
	if w.oneIn(3) {
		w.silent = w.sites[pick(w, w.tenants)].follower
		w.silent.fallSilent()
		w.note("\tMeanwhile, %s is silent.", w.silent.name)
	}
}

// fail ends the history. rapid shrinks it only if what stays the same from run to run, so IDs belong into the details.
func (w *world) fail(what, details string, args ...any) {
	report := fmt.Sprintf("The history:\n%s\nThen %s: %s", strings.Join(w.story, "\n"), what, fmt.Sprintf(details, args...))
	if w.stage.failures++; w.stage.failures == 1 { // rapid shows nothing of a failure that it cannot repeat
		w.stage.t.Log(report)
	}
	w.t.Log(report)
	w.t.Fatalf("after step %d, %s", w.steps, what)
}

// reporter lets the helpers of other packages fail the history instead of the whole test.
type reporter struct {
	testing.TB
	w *world
}

func (r reporter) Errorf(format string, args ...any) {
	r.w.fail("a page is not as expected", format, args...)
}
func (r reporter) Fatalf(format string, args ...any) { r.Errorf(format, args...) }

func (w *world) tb() testing.TB { return reporter{w.stage.t, w} }

var (
	placeholder = regexp.MustCompile(`\{\w+\}`)
	longText    = regexp.MustCompile(`([\w.-]{12})[\w.-]{50,}`)
)

// address returns the method and path of an operation of openapi.yaml, whose ID may be followed by a query.
func (w *world) address(operation string, ids ...string) (method, path string) {
	name, _, _ := strings.Cut(operation, "?")
	found := w.stage.operations[name]
	return found.method, placeholder.ReplaceAllStringFunc(found.path, func(string) (id string) {
		id, ids = ids[0], ids[1:]
		return url.PathEscape(id)
	}) + operation[len(name):]
}

// attempt calls an operation that the server may refuse. ids fill the gaps in its path.
func (w *world) attempt(c *apitest.Client, operation string, body any, ids ...string) apitest.Response {
	method, path := w.address(operation, ids...)
	var header []string
	shown := apitest.ToJSON(body)
	switch b := body.(type) {
	case url.Values:
		shown = b.Encode()
	case snapshot:
		body, shown, header = string(b), "with the backup", []string{"Content-Type", "application/octet-stream"}
	case securityEvent:
		body, header = string(b), []string{"Content-Type", "application/secevent+jwt"}
	}
	got := c.Send(method, path, body, header...)
	prefix := strings.TrimPrefix(c.BaseURL, w.stage.operator.BaseURL)
	w.note("\t%s %s%s %s: %d", method, prefix, path, longText.ReplaceAllString(strings.TrimSuffix(shown, "null"), "$1…"), got.Status)
	if got.Status >= 500 {
		w.fail(operation+" fails", "%s", got.Body)
	}
	return got
}

// do calls an operation that must succeed.
func (w *world) do(c *apitest.Client, operation string, body any, ids ...string) apitest.Response {
	got := w.attempt(c, operation, body, ids...)
	if got.Status >= 300 {
		w.fail(operation+" is refused", "%s", got.Body)
	}
	return got
}

// receiptTimeout passes on the fake clock, which stands still until all who can confirm have done so.
const receiptTimeout = "timeout=200ms"

// doWithReceipt is do for an operation that can wait for the gateways.
func (w *world) doWithReceipt(c *apitest.Client, operation string, body any, ids ...string) {
	w.receipt = w.do(c, operation+"?wait=gateways&"+receiptTimeout, body, ids...).JSON
	if inner, ok := w.receipt["urn:keyraft:scim:Receipt"].(object); ok {
		w.receipt = inner
	}
}

func form(pairs ...string) url.Values {
	values := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		values.Set(pair[0], pair[1])
	}
	return values
}

// nextSecond is for other servers, whose tokens and events are ordered only by iat.
func (w *world) nextSecond() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
}
