package api

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// explainCall returns the reason for which gateways refuse a token at an API, or "".
func (c *Client) explainCall(token, api, url string) string {
	c.t.Helper()
	return c.Await(200, "POST", "/admin/v1/explain", object{"token": token, "api": api, "method": "GET", "url": url}).Field("reason")
}

// createSubscriberKey gets an application a key that names no scopes, and returns a Client that sends its credentials.
func (s *fixture) createSubscriberKey(app string) *Client {
	s.t.Helper()
	key := s.Await(201, "POST", app+"/keys", object{"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	return s.AsClient(key.Field("consumer_key"), key.Field("consumer_secret"))
}

// growingTenant gets random APIs, versions and subscriptions.
type growingTenant struct {
	*fixture
	random  *rand.Rand
	apis    []grownAPI
	callers []*grownCaller
}

type grownAPI struct {
	name, audience string
	scope          string // that its only operation needs, or ""
	isOpen         bool
}

type grownCaller struct {
	*Client
	name       string // in a list of who loses an API
	subscriber object
	subscribed []string
	passed     []grownCall
}

// grownCall is a call of an API with the token of a request for one scope, or for none.
type grownCall struct{ scope, api string }

func newGrowingTenant(t *testing.T, seed uint64) *growingTenant {
	g := &growingTenant{fixture: newFixture(t), random: rand.New(rand.NewPCG(seed, 0))}
	g.create("scopes", object{"name": "shared"})
	g.create("scopes", object{"name": "own-1", "api": "api-1"})
	if seed%3 == 0 {
		g.patch("tenants/default", 200, `{"default_audience":"urn:tenant"}`)
	}

	for name, members := range map[string]object{"job": nil, "svc": {"scope": "shared own-1"}, "kafka": {"default_audience": "kafka"}} {
		g.callers = append(g.callers, &grownCaller{Client: g.createMachine(name, members), name: name, subscriber: object{"client_id": name}})
	}
	app := g.createApp("Shop")
	shop := &grownCaller{Client: g.createSubscriberKey(app), name: "Shop", subscriber: object{"application": path.Base(app)}}
	g.callers = append(g.callers, shop)
	slices.SortFunc(g.callers, func(a, b *grownCaller) int { return strings.Compare(a.name, b.name) })
	return g
}

// addAPI creates an API or a version, and returns whom the write lists.
func (g *growingTenant) addAPI() []string {
	n := len(g.apis)
	api := grownAPI{name: fmt.Sprint("api-", n), isOpen: g.random.IntN(4) == 0}
	body := object{"name": api.name}
	if g.random.IntN(3) > 0 {
		api.audience = fmt.Sprint("urn:", n)
	}

	switch kind := g.random.IntN(4); {
	case n == 1, kind == 0:
		api.scope = fmt.Sprint("own-", n)
		g.Send("POST", "/admin/v1/scopes", object{"name": api.scope, "api": api.name})
	case kind == 1:
		api.scope = "shared"
	case kind == 2 && n > 0:
		earlier := g.apis[n-1]
		api.scope = earlier.scope
		body["succeeds"] = earlier.name
		if g.random.IntN(2) == 0 {
			api.audience = earlier.audience
		}
	}

	body["operations"] = []object{{"path": "/*", "scopes": strings.Fields(api.scope)}}
	if api.audience != "" {
		body["audience"] = api.audience
	}
	if api.isOpen {
		body["subscription"] = "open"
	}
	listed := listChanges(g.tryWrite("POST", "/admin/v1/apis", body))
	g.create("apis", body)

	g.apis = append(g.apis, api)
	for _, c := range g.callers {
		if earlier, _ := body["succeeds"].(string); slices.Contains(c.subscribed, earlier) {
			c.subscribed = append(c.subscribed, api.name)
		}
	}
	return listed
}

// addSubscription returns whom the write lists.
func (g *growingTenant) addSubscription() []string {
	c, api := g.callers[g.random.IntN(len(g.callers))], g.apis[g.random.IntN(len(g.apis))]
	if slices.Contains(c.subscribed, api.name) {
		return nil
	}

	body := object{"api": api.name, "state": "active"}
	for name, value := range c.subscriber {
		body[name] = value
	}
	listed := listChanges(g.tryWrite("POST", "/admin/v1/subscriptions", body))
	g.create("subscriptions", body)
	c.subscribed = append(c.subscribed, api.name)
	return listed
}

// findPassingCalls asks for a plain token and for one with each scope, and tries them at every API.
func (g *growingTenant) findPassingCalls(c *grownCaller) (calls []grownCall) {
	scopes := []string{"", "shared"}
	for _, api := range g.apis {
		if !slices.Contains(scopes, api.scope) {
			scopes = append(scopes, api.scope)
		}
	}

	for _, scope := range scopes {
		answer := apitest.RetryUnavailable(200, func() Response {
			return c.Send("POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", scope))
		})
		for _, api := range g.apis {
			if answer.Status == 200 && g.explainCall(answer.Field("access_token"), api.name, "/1") == "" {
				calls = append(calls, grownCall{scope, api.name})
			}
		}
	}
	return calls
}

// checkConfinement checks that the token for a scope of APIs with an audience, one of which it calls, passes at no other audience.
func (g *growingTenant) checkConfinement(c *grownCaller, call grownCall) {
	var audiences []string
	isUsed := false
	for _, api := range g.apis {
		if api.scope == call.scope {
			audiences = append(audiences, api.audience)
			isUsed = isUsed || slices.Contains(c.passed, grownCall{call.scope, api.name})
		}
	}

	if strings.HasPrefix(call.scope, "own-") && isUsed && !slices.Contains(audiences, "") {
		called := g.apis[slices.IndexFunc(g.apis, func(api grownAPI) bool { return api.name == call.api })]
		assert.Contains(g.t, audiences, called.audience, "%s: %+v in %+v", c.name, call, g.apis)
	}
}

func TestThePlainRequestPassesAtEverySubscribedAPI(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			g := newGrowingTenant(t, seed)
			for step := range 20 {
				write := g.addSubscription
				if step%3 == 0 {
					write = g.addAPI
				}
				listed := write()

				for _, c := range g.callers {
					before := c.passed
					c.passed = g.findPassingCalls(c)
					for _, api := range c.subscribed {
						require.Contains(t, c.passed, grownCall{"", api}, "%s at step %d in %+v", c.name, step, g.apis)
					}
					for _, call := range before {
						isListed := slices.ContainsFunc(listed, func(line string) bool { return strings.HasPrefix(line, "-"+c.name+" "+call.api+" ") })
						require.True(t, isListed || slices.Contains(c.passed, call), "%s loses %+v at step %d in %+v", c.name, call, step, g.apis)
					}
					for _, call := range c.passed {
						g.checkConfinement(c, call)
					}
				}
			}
		})
	}
}

func TestOnlyAScopeThatBelongsToAnAPITakesTheDefaultAudienceAway(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "wiki", "subscription": "open"})
	s.create("scopes", object{"name": "pay", "api": "ledger"})
	s.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "pay")
	s.createAPIWithScopes(object{"name": "stock", "audience": "urn:stock"}, "read")
	svc := s.createMachine("svc", object{"scope": "read pay"})
	trySubscribing := func(api string) []string {
		return listChanges(s.tryWrite("POST", "/admin/v1/subscriptions", object{"api": api, "client_id": "svc", "state": "active"}))
	}

	assert.Equal(t, []string{"+svc stock"}, trySubscribing("stock"))
	s.subscribe("stock", object{"client_id": "svc"})
	assert.Empty(t, s.explainCall(ownToken(svc, "read"), "wiki", "/"))

	assert.ElementsMatch(t, []string{"+svc ledger", "-svc wiki audience_needed " + s.issuer}, trySubscribing("ledger"))
	s.subscribe("ledger", object{"client_id": "svc"})
	assert.Equal(t, "wrong_audience", s.explainCall(ownToken(svc, "pay"), "wiki", "/"))
}

func TestAPlainRequestBeyondItsLimits(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	job := b.createMachine("job", nil)
	for i := range 16 {
		name := fmt.Sprint("api-", i)
		b.create("apis", object{"name": name, "audience": fmt.Sprint("urn:", i)})
		if i == 15 {
			assert.Len(t, jwtClaims(t, ownToken(job, ""))["aud"], 16)
			changes := b.tryWrite("POST", "/admin/v1/subscriptions", object{"api": name, "client_id": "job", "state": "active"})
			assert.Zero(t, changes.Loses.Count)
		}
		b.clock.putForward(time.Second)
		granted := b.create("subscriptions", object{"api": name, "client_id": "job"})
		assert.Equal(t, i == 15, strings.Contains(fmt.Sprint(granted["warnings"]), "add audience=urn:15"), granted)
	}

	call := core.Request{Token: ownToken(job, ""), URL: "/"}
	for i := range 15 { // api-15 sorts before most of them
		call.API = fmt.Sprint("api-", i)
		b.awaitReason("", call)
	}
	call.API = "api-15"
	b.awaitReason(core.WrongAudience, call)
	_, err := b.g.Validate(t.Context(), call)
	require.ErrorContains(t, err, "adding audience=urn:15 to the token request")
	job.expectAudience("urn:15", "audience", "urn:15")

	var scopes []string
	for i := range 300 {
		scopes = append(scopes, fmt.Sprint("s", i))
	}
	b.createAPIWithScopes(object{"name": "wide"}, scopes...)
	b.subscribe("wide", object{"client_id": "job"})
	refusal := job.Await(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials"))
	assert.Equal(t, "invalid_scope", refusal.Field("error"))
	assert.Contains(t, refusal.Body, "name those that it needs")
	assert.Empty(t, b.explainCall(ownToken(job, "s299"), "wide", "/s299"))
}

func TestAFullTokenWithScopesKeepsItsOldestSubscriptions(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop")
	key := s.createSubscriberKey(app)

	var passed []string
	for i := range 20 {
		name := fmt.Sprint("api-", 99-i)
		s.createAPIWithScopes(object{"name": name, "audience": "urn:" + name}, name)
		s.clock.putForward(time.Second)
		s.subscribe(name, object{"application": path.Base(app)})

		token := ownToken(key, "")
		for _, earlier := range passed {
			require.Empty(t, s.explainCall(token, earlier, "/"+earlier), "at %s, after %s", earlier, name)
		}
		if s.explainCall(token, name, "/"+name) == "" {
			passed = append(passed, name)
		}
	}
	assert.Len(t, passed, 15)
}

func TestAGrantThatAPlainTokenLeavesOutSaysWhatToAskFor(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, name := range []string{"orders", "stock"} {
		s.createAPIWithScopes(object{"name": name, "audience": "urn:" + name, "subscription": "self_service"}, "read", "write")
	}
	job, dev := s.createMachine("job", object{"scope": ""}), s.createDeveloper()
	assert.NotContains(t, s.create("subscriptions", object{"api": "orders", "client_id": "job"}), "warnings")

	narrow := s.create("subscriptions", object{"api": "stock", "client_id": "job", "scopes": []string{"read"}})
	assert.Contains(t, fmt.Sprint(narrow["warnings"]), "add audience=urn:stock")
	assert.Empty(t, s.explainCall(ownToken(job, ""), "orders", "/write"))
	named := job.Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "audience", "urn:stock"))
	assert.Empty(t, s.explainCall(named.Field("access_token"), "stock", "/read"))

	app := path.Base(dev.createApp("Shop"))
	dev.Await(201, "POST", subscriptions, object{"api": "orders", "application": app})
	asked := dev.Await(201, "POST", subscriptions, object{"api": "stock", "application": app, "scopes": []string{"read"}})
	assert.Contains(t, asked.Body, "add audience=urn:stock")
	assert.Contains(t, dev.Await(200, "GET", subscriptions+"/"+asked.Field("id"), nil).Body, "add audience=urn:stock")
}

func TestAskingForAnOpenAPIBringsItsAudience(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "news", "audience": "urn:news", "subscription": "open"})
	app := s.createApp("Shop")
	key := s.createSubscriberKey(app)
	key.expectAudience(s.issuer)

	s.Await(201, "POST", "/devportal/v1/subscriptions", object{"api": "news", "application": path.Base(app)})
	assert.Empty(t, s.explainCall(ownToken(key, ""), "news", "/"))
}

func TestAnAgentTakesOnlyTheIssuerFromAPlainTokenOfItsOwner(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "read")
	s.create("clients", object{
		"client_id": "spa", "token_endpoint_auth_method": "none", "redirect_uris": []string{callback},
		"grant_types": []string{"authorization_code"},
	})
	s.subscribe("ledger", object{"client_id": "spa"})
	params, _ := s.authorizeAlice("client_id", "spa", "scope", "")
	login := s.redeemAs(200, "spa", params)
	require.Contains(t, audienceOf(t, login), ledger)

	answer := s.newAgent("helper", "alice", object{"scope": "read"}).Await(200, "POST", "/oauth2/token", newForm(
		"grant_type", "urn:ietf:params:oauth:grant-type:token-exchange",
		"subject_token", text(login, "access_token"), "subject_token_type", "urn:ietf:params:oauth:token-type:access_token"))
	assert.Equal(t, s.issuer, audienceOf(t, answer.JSON))
}

func TestATokenForKeyraftGetsNoAudienceOfAnAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "ledger", "audience": ledger})
	tool := s.createMachine("tool", object{"scope": "keyraft:admin"})
	s.subscribe("ledger", object{"client_id": "tool"})

	tool.expectAudience(s.issuer)
}

func TestAnUnapprovedClientGetsTheAPIsThatItsConsentShows(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "pay", "api": "ledger"})
	s.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "pay")
	s.create("apis", object{"name": "stock", "audience": "urn:stock"})
	s.create("apis", object{"name": "news", "audience": "urn:news"})
	app := s.createApp("Shop")
	for _, api := range []string{"ledger", "stock", "news"} {
		s.subscribe(api, object{"application": path.Base(app)})
	}
	id := s.Await(201, "POST", app+"/keys", object{
		"key_type": "PRODUCTION", "grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback},
		"additional_properties": object{"bypassClientCredentials": "true"},
	}).Field("consumer_key")
	s.patch("clients/"+id, 200, `{"approved":false}`)
	signIn := func(scope string) (audience, consent string) {
		params, consent := s.authorizeAlice("client_id", id, "scope", scope)
		return audienceOf(t, s.redeemAs(200, id, params)), consent
	}

	audience, _ := signIn("")
	assert.Equal(t, apitest.ToJSON([]string{s.issuer, ledger}), audience, "only a scope was shown")

	s.Await(200, "PATCH", app, object{"default_audience": "urn:stock"})
	audience, consent := signIn("")
	assert.Equal(t, apitest.ToJSON([]string{"urn:stock", ledger, "urn:news"}), audience)
	assert.Contains(t, consent, "urn:news")
	audience, _ = signIn("pay")
	assert.Equal(t, ledger, audience)
}

func TestALoginDropsTheScopesForWhichTheUserLacksARole(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "writer"})
	s.create("scopes", object{"name": "write", "roles": []string{"writer"}})
	s.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "read", "write")
	s.create("clients", object{
		"client_id": "spa", "token_endpoint_auth_method": "none", "redirect_uris": []string{callback},
		"grant_types": []string{"authorization_code"},
	})
	s.subscribe("ledger", object{"client_id": "spa"})

	params, _ := s.authorizeAlice("client_id", "spa", "scope", "read write")
	assert.Equal(t, "read", s.redeemAs(200, "spa", params)["scope"])
	params, _ = s.authorizeAlice("client_id", "spa", "scope", "write")
	assert.Equal(t, "invalid_scope", params.Get("error"))
	assert.Contains(t, params.Get("error_description"), "role")

	s.patch("tenants/default", 200, `{"narrow_user_scopes":false}`)
	params, _ = s.authorizeAlice("client_id", "spa", "scope", "read write")
	assert.Equal(t, "invalid_scope", params.Get("error"))
	assert.Equal(t, true, s.create("tenants", object{"id": "acme"})["narrow_user_scopes"])
}

func TestASubscriptionShowsWhichScopesItsHolderCannotGet(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "boss"})
	s.create("scopes", object{"name": "audit", "roles": []string{"boss"}})
	s.createAPIWithScopes(object{"name": "ledger"}, "audit", "read", "write")
	show := func(at string) string {
		found := s.Await(200, "GET", at, nil).JSON
		line := fmt.Sprint(found["scopes"])
		missing, _ := found["missing_scopes"].([]any)
		for _, m := range missing {
			line += fmt.Sprint(" ", m.(object)["scope"], ":", m.(object)["reason"])
		}
		return line
	}
	s.createMachine("job", nil)
	s.createMachine("reader", object{"scope": "read"})
	s.createMachine("spa", object{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback}})
	ofJob := s.subscribe("ledger", object{"client_id": "job"})

	assert.Equal(t, "[read write] audit:needs_role", show(ofJob))
	assert.Equal(t, "[read] audit:not_registered write:not_registered", show(s.subscribe("ledger", object{"client_id": "reader"})))
	assert.Equal(t, "[audit read write]", show(s.subscribe("ledger", object{"client_id": "spa"})), "some user may have the role")
	s.Await(200, "PATCH", ofJob, object{"scopes": []string{"audit", "read"}})
	assert.Equal(t, "[audit read] audit:needs_role", show(ofJob), "what an approver has named must survive an export")

	app := s.createApp("Shop")
	s.Await(200, "PATCH", app, object{"owner": s.create("users", object{"username": "dev", "roles": []string{"developer"}})["id"]})
	assert.Equal(t, "[read write] audit:needs_role", show(s.subscribe("ledger", object{"application": path.Base(app)})))
}

func TestAnExplanationSaysThatItHasNotCheckedLimits(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "wiki", "subscription": "open"})

	answer := s.Await(200, "POST", "/admin/v1/explain", object{"token": ownToken(s.createMachine("job", nil), ""), "api": "wiki"})
	assert.Contains(t, answer.Field("detail"), "not checked: rate limits, quotas and budgets")
}
