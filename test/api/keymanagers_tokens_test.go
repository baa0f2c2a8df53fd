package api

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// gatewayFixture adds three external key managers and a gateway to a fixture.
type gatewayFixture struct {
	*fixture
	audience         []string // of the gateway
	foreignTTL       time.Duration
	g                *core.Gateway
	close            func()
	credential, file string
	partners         map[string]*testpeer.Issuer
}

func newGatewayFixture(t *testing.T) *gatewayFixture {
	b := &gatewayFixture{fixture: newFixture(t), partners: map[string]*testpeer.Issuer{}}
	for i, name := range []string{"acme", "globex", "initech"} {
		handling := map[string]any{"order": i + 1, "kind": "reference", "value": name + "_"}
		if name == "initech" {
			handling["kind"], handling["value"] = "custom", "initech_[a-z]{4,40}"
		}
		b.partners[name] = testpeer.NewIssuer(t, name, name+"_.+")
		b.create("key-managers", b.partners[name].KeyManager(handling))
	}
	edge := b.create("gateways", map[string]any{"name": "edge"})
	b.credential = edge["credential"].(string)
	b.file = filepath.Join(t.TempDir(), "gateway.cache")
	b.startGateway()
	t.Cleanup(func() { b.close() })
	testwait.Until(t, "the first sync, before which no receipt waits for the gateway", b.g.IsFresh)
	return b
}

// startGateway starts the gateway with the cache file of its previous run.
func (b *gatewayFixture) startGateway() {
	b.t.Helper()
	var err error
	b.g, err = core.New(core.Config{
		Nodes: []string{b.node.URL}, Credential: func(context.Context) (string, error) { return b.credential, nil },
		CacheFile: b.file, Audience: b.audience, ForeignTTL: b.foreignTTL,
	})
	require.NoError(b.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.g.Run(ctx) }()
	b.close = func() { cancel(); <-done }
}

func (b *gatewayFixture) reason(r core.Request) core.Reason {
	if _, err := b.g.Validate(b.t.Context(), r); err != nil {
		return core.ReasonOf(err)
	}
	return ""
}

// awaitEvents waits until the gateway has all that has happened so far.
func (b *gatewayFixture) awaitEvents() {
	b.t.Helper()
	head := b.node.LocalView().Head()
	testwait.Until(b.t, "the events at the gateway", func() bool { return b.g.Status().Head >= head })
}

// awaitReason waits until the gateway's decision for r is want.
func (b *gatewayFixture) awaitReason(want core.Reason, r core.Request) {
	b.t.Helper()
	if !testwait.Poll(func() bool { return b.reason(r) == want }) {
		b.t.Fatalf("%q, want %q: %+v", b.reason(r), want, b.g.Explain(b.t.Context(), r))
	}
}

// checkDecision checks the gateway's decision, and that the node explains it identically.
func (b *gatewayFixture) checkDecision(name string, ask core.Request, want core.Reason) {
	b.t.Helper()
	assert.Equal(b.t, want, b.reason(ask), name)
	explanation := b.Await(200, "POST", "/admin/v1/explain",
		fmt.Sprintf(`{"token":%q,"api":%q,"method":%q,"url":%q}`, ask.Token, ask.API, ask.Method, ask.URL)).JSON
	here := b.g.Explain(b.t.Context(), ask)
	assert.Equal(b.t, string(want), explanation["reason"], name)
	assert.Equal(b.t, want, here.Reason, name)
	assert.Equal(b.t, here.KeyManager, explanation["key_manager"], name)
	assert.Equal(b.t, here.Rule, explanation["rule"], name)
	assert.True(b.t, strings.HasPrefix(explanation["detail"].(string), here.Detail),
		"%s: a node explains %v, the gateway %+v", name, explanation, here)
}

// TestOwnTokensAreExplainedAlike checks that gateway and node agree on tokens of the built-in key manager,
// for each way in which an API or key manager can reject them.
func TestOwnTokensAreExplainedAlike(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	issue := func(client string, members map[string]any) string {
		members["client_id"], members["scope"] = client, "read write"
		secret := b.create("clients", members)["client_secret"].(string)
		return b.AsClient(client, secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials&scope=read").JSON["access_token"].(string)
	}
	jwt, opaque := issue("jwt", map[string]any{}), issue("opaque", map[string]any{"access_token_format": "opaque"})
	foreign := b.partners["acme"].Token("k1", nil)

	for name, members := range map[string]map[string]any{
		"open": {}, "closed": {"enabled": false}, "acme-alone": {"key_managers": []string{"acme"}},
		"others":  {"audience": []string{"https://others.example"}},
		"writers": {"operations": []any{map[string]any{"path": "/*", "scopes": []string{"write", "admin"}}}},
	} {
		members["name"], members["subscription"] = name, "open"
		b.createOpenAPI(members)
	}

	at := func(token, api string) core.Request {
		return core.Request{Token: token, API: api, Method: "GET", URL: "/x"}
	}
	for api, want := range map[string]core.Reason{
		"open": "", "closed": core.APIDisabled, "acme-alone": core.KeyManagerNotAtAPI,
		"others": core.WrongAudience, "writers": core.InsufficientScope,
	} {
		for _, token := range []string{jwt, opaque} {
			b.awaitReason(want, at(token, api))
			b.checkDecision(token[:4]+" at "+api, at(token, api), want)
		}
	}

	b.checkDecision("a detour", core.Request{Token: jwt, API: "writers", Method: "GET", URL: "/..%2fb"}, core.AmbiguousPath)
	b.checkDecision("a forged JWT", at(jwt[:len(jwt)-6]+"AAAAAA", "open"), core.BadSignature)
	b.checkDecision("a forged opaque token", at("kr1_"+strings.Repeat("A", 59), "open"), core.Inactive)

	b.awaitReason("", at(foreign, "open"))
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", `{"token_type":"exchanged","alias":"https://sts.example"}`)
	b.awaitReason(core.ExchangeNeeded, at(foreign, "open"))
	b.checkDecision("one that is only exchanged", at(foreign, "open"), core.ExchangeNeeded)

	b.Await(200, "POST", "/admin/v1/revocations", `{"client_id":"jwt"}`)
	b.awaitReason(core.Revoked, at(jwt, "open"))
	b.checkDecision("a revoked client's", at(jwt, "open"), core.Revoked)

	b.Await(200, "PATCH", "/admin/v1/key-managers/resident", `{"enabled":false}`)
	b.awaitReason(core.KeyManagerDisabled, at(opaque, "open"))
	b.checkDecision("the built-in one disabled", at(opaque, "open"), core.KeyManagerDisabled)
}

// TestGatewayAcceptsForeignTokensWhereAllowed checks that a gateway accepts tokens of three external key managers where
// an API allows them. It verifies JWTs locally and introspects opaque tokens.
func TestGatewayAcceptsForeignTokensWhereAllowed(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme, globex := b.partners["acme"], b.partners["globex"]
	b.createOpenAPI(object{"name": "orders", "subscription": "open", "key_managers": []string{"acme", "resident"}, "operations": []any{
		map[string]any{"method": "GET", "path": "/orders/{id}", "scopes": []string{"read"}}, map[string]any{
			"method": "DELETE", "path": "/orders/{id}", "scopes": []string{"admin"},
		},
	}})
	get := func(token string) core.Request {
		return core.Request{Token: token, API: "orders", Method: "GET", URL: "/orders/5"}
	}
	b.awaitReason("", get(acme.Token("k1", nil)))
	who, err := b.g.Validate(t.Context(), get(acme.Token("k1", nil)))
	require.NoError(t, err)
	assert.Equal(t, "shop", who.ClientID)
	assert.Equal(t, "read write", who.Scope)
	assert.Equal(t, "acme", who.KeyManager)
	assert.Equal(t, "bob", who.Subject)
	remove := get(acme.Token("k1", nil))
	remove.Method = "DELETE"
	for _, tt := range []struct {
		name string
		ask  core.Request
		want core.Reason
	}{
		{"another key manager's", get(globex.Token("k1", nil)), core.KeyManagerNotAtAPI},
		{"where no API is named", core.Request{Token: globex.Token("k1", nil)}, ""},
		{"without exp", get(acme.Token("k1", map[string]any{"exp": nil})), core.Malformed},
		{"of another type", get(acme.Token("k1", map[string]any{"typ": "logout+jwt"})), core.WrongType},
		{"expired", get(acme.Token("k1", map[string]any{"exp": 1000})), core.Expired},
		{"signed by another", get(globex.Token("k1", map[string]any{"iss": acme.URL})), core.BadSignature},
		{"a scope that it lacks", remove, core.InsufficientScope},
		{"opaque", get("acme_1234"), ""},
		{"opaque, of another key manager", get("globex_1234"), core.KeyManagerNotAtAPI},
		{"opaque, by a pattern", core.Request{Token: "initech_abcd"}, ""},
		{"opaque, of nobody", core.Request{Token: "umbrella_1234"}, core.Malformed},
		{"an API that is not there", core.Request{Token: "acme_1234", API: "none"}, core.UnknownAPI},
	} {
		b.checkDecision(tt.name, tt.ask, tt.want)
	}
	acme.AddKey("k2") // the issuer signs with the key before it was fetched
	b.awaitReason("", get(acme.Token("k2", nil)))

	// WSO2's notifier reports its server's revocations.
	notifier := text(adminOf(t, b.node).expectJSON(201, "POST", "/admin/v1/key-managers/acme/notify-credential", nil), "credential")
	notify := func(body string) {
		t.Helper()
		b.AsClient("admin", notifier).Expect(200, "POST", "/internal/data/v1/notify", body, "X-WSO2-KEY-MANAGER", "acme", "Content-Type", "")
	}
	one, other := get(acme.Token("k1", map[string]any{"jti": "one"})), get(acme.Token("k1", map[string]any{"jti": "two"}))
	end := time.Now().UnixMilli() + 600_000
	b.awaitReason("", one)
	notify(fmt.Sprintf(`{"type":"token_revocation","accessToken":"one","expiryTime":%d,"tokenType":"JWT","eventId":"e","tenantId":-1234}`, end))
	notify(fmt.Sprintf(`{"type":"token_revocation","accessToken":"acme_1234","expiryTime":%d,"tokenType":"REFERENCE","tenantDomain":"carbon.super"}`, end))
	b.awaitReason(core.Revoked, one)
	b.awaitReason(core.Revoked, get("acme_1234"))
	assert.Empty(t, b.reason(other), "another token is refused too")
	notify(fmt.Sprintf(`{"type":"subject_entity_revocation_event","entityId":"bob","entityType":"USER_ID","revocationTime":%d,"properties":{}}`, time.Now().UnixMilli()))
	b.awaitReason(core.Revoked, other)
	got := b.reason(core.Request{Token: globex.Token("k1", nil)})
	assert.Empty(t, got, "bob of another key manager is refused too")
}

// TestForeignTokensAreRevokedHere checks that an administrator can revoke an external token that its issuer
// still considers active. Other tokens are unaffected.
func TestForeignTokensAreRevokedHere(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme, globex := b.partners["acme"], b.partners["globex"]
	ask := func(token string) core.Request { return core.Request{Token: token} }
	one, two := acme.Token("k1", map[string]any{"jti": "one"}), acme.Token("k1", map[string]any{"jti": "two"})
	other := globex.Token("k1", map[string]any{"jti": "one"})
	for _, token := range []string{one, two, other, "acme_1234", "acme_5678"} {
		b.awaitReason("", ask(token))
	}
	revoke := func(status int, target string) {
		t.Helper()
		b.Await(status, "POST", "/admin/v1/revocations", target)
	}
	revoke(200, fmt.Sprintf(`{"key_manager":"acme","token":%q}`, one))
	revoke(200, `{"key_manager":"acme","token":"acme_1234"}`)
	b.awaitReason(core.Revoked, ask(one))
	b.awaitReason(core.Revoked, ask("acme_1234"))
	for _, token := range []string{two, other, "acme_5678"} {
		assert.Empty(t, b.reason(ask(token)), "%s is refused too", token)
	}
	revoke(200, `{"key_manager":"acme","client_id":"shop"}`)
	b.awaitReason(core.Revoked, ask(two))
	assert.Empty(t, b.reason(ask(other)), "a client of that name at another key manager is refused too")
	revoke(404, `{"key_manager":"nobody","client_id":"shop"}`)
	revoke(400, `{"key_manager":"acme","key_id":"k1"}`)
}

// TestChangesReachGateways checks that gateways apply key manager, API and scope changes. Each change must
// be an event, because events reach a gateway within 100 ms (TestEventsArriveAtOnce in package gateway). A
// restarted gateway must catch up without a snapshot.
func TestChangesReachGateways(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.createOpenAPI(map[string]any{"name": "orders", "subscription": "open"})
	bob := core.Request{Token: b.partners["acme"].Token("k1", nil), API: "orders", Method: "GET", URL: "/1"}
	b.awaitReason("", bob)
	change := func(path, body string) {
		t.Helper()
		b.Await(200, "PATCH", "/admin/v1/"+path, body)
	}
	changes := []struct {
		path, on, off string
		refused       core.Reason
	}{
		{"key-managers/acme", `{"enabled":false}`, `{"enabled":true}`, core.KeyManagerDisabled},
		{"apis/orders", `{"key_managers":["globex","resident"]}`, `{"key_managers":"all","open_to":["acme"]}`, core.KeyManagerNotAtAPI},
		{"apis/orders", `{"operations":[{"method":"GET","path":"/{id}","scopes":["admin"]}]}`, `{"operations":null}`, core.InsufficientScope},
	}
	for _, c := range changes {
		for _, step := range []struct {
			body string
			want core.Reason
		}{{c.on, c.refused}, {c.off, ""}} {
			head := b.g.Status().Head
			change(c.path, step.body)
			b.awaitReason(step.want, bob)
			testwait.Until(t, "an event for "+step.body, func() bool { return b.g.Status().Head > head })
		}
	}

	b.close()
	change(changes[0].path, changes[0].on)
	b.createOpenAPI(map[string]any{"name": "late", "subscription": "open", "key_managers": []string{"globex"}})
	b.Await(204, "DELETE", "/admin/v1/apis/orders", nil)
	b.startGateway()
	other := core.Request{Token: b.partners["globex"].Token("k1", nil), API: "late"}
	b.awaitReason("", other)
	b.awaitReason(core.UnknownAPI, bob)
	bob.API = ""
	b.awaitReason(core.KeyManagerDisabled, bob)
	assert.Zero(t, b.g.Status().Counts.Snapshots, "the gateway began anew")
}

// TestDisablingAKeyManagerTakesEffectUnderLoad disables one of three key managers under load, with a thousand APIs. All its
// tokens must then be rejected, and all other tokens accepted.
func TestDisablingAKeyManagerTakesEffectUnderLoad(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	for i := range 1000 {
		b.createOpenAPI(map[string]any{"name": fmt.Sprint("api-", i), "subscription": "open"})
	}

	at := func(token string, i int) core.Request {
		return core.Request{Token: token, API: fmt.Sprint("api-", i%1000)}
	}
	tokens := map[string][]string{}
	for name, p := range b.partners {
		tokens[name] = []string{p.Token("k1", nil), name + "_abcd"}
		for _, token := range tokens[name] {
			b.awaitReason("", at(token, 999))
		}
	}

	ctx, stop := context.WithCancel(t.Context())
	var traffic sync.WaitGroup
	var passed atomic.Int64
	for _, name := range []string{"globex", "initech"} {
		traffic.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if got := b.reason(at(tokens[name][i%2], i)); got != "" {
					t.Errorf("a token of %s is refused: %q", name, got)
					return
				}
				passed.Add(1)
			}
		})
	}

	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", `{"enabled":false}`)
	for i, token := range tokens["acme"] {
		b.awaitReason(core.KeyManagerDisabled, at(token, i))
	}
	for i := range 1000 {
		got := b.reason(at(tokens["acme"][i%2], i))
		require.Equal(t, core.KeyManagerDisabled, got, "a token of the disabled key manager at API %d", i)
	}

	stop()
	traffic.Wait()
	assert.NotZero(t, passed.Load(), "no traffic flowed")

	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", `{"enabled":true}`)
	b.awaitReason("", at(tokens["acme"][0], 1))
}

// TestGatewayLearnsItsTenantFromItsCredential checks that a gateway learns its tenant from its credential. It accepts only
// tokens of that tenant and its key managers.
func TestGatewayLearnsItsTenantFromItsCredential(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.create("tenants", map[string]any{"id": "shop"})
	post := func(path string, body map[string]any) map[string]any {
		t.Helper()
		return b.Await(201, "POST", path, apitest.ToJSON(body)).JSON
	}
	issue := func(below, format string) string {
		t.Helper()
		client := post(below+"/admin/v1/clients", map[string]any{"client_name": format, "scope": "read", "access_token_format": format})
		return b.AsClient(client["client_id"].(string), client["client_secret"].(string)).Await(200, "POST",
			below+"/oauth2/token", "grant_type=client_credentials").JSON["access_token"].(string)
	}
	partner := testpeer.NewIssuer(t, "partner", "partner_.+")
	post("/t/shop/admin/v1/key-managers", partner.KeyManager(map[string]any{"order": 1, "kind": "reference", "value": "partner_"}))
	b.forTenant("shop").createOpenAPI(object{"name": "orders", "subscription": "open"})
	ours, shopToken := issue("/t/shop", "jwt"), issue("", "jwt")

	b.awaitReason("", core.Request{Token: ours}) // a gateway for all tenants, without further configuration
	b.awaitReason("", core.Request{Token: shopToken})
	b.awaitReason(core.UnknownAPI, core.Request{Token: ours, API: "orders"})

	b.close()
	b.credential = b.create("gateways", map[string]any{"name": "shop", "tenants": []string{"shop"}})["credential"].(string)
	b.startGateway()
	for name, token := range map[string]string{
		"a JWT": ours, "an opaque one": issue("/t/shop", "opaque"), "a partner's JWT": partner.Token("k1", nil),
		"a partner's opaque one": "partner_1",
	} {
		for _, api := range []string{"", "orders"} {
			b.awaitReason("", core.Request{Token: token, API: api})
			who, err := b.g.Validate(t.Context(), core.Request{Token: token, API: api})
			require.NoError(t, err, "%s at %q", name, api)
			assert.Equal(t, "shop", who.Tenant, "%s at %q", name, api)
		}
	}
	partnerToken := b.partners["acme"].Token("k1", nil)
	for name, token := range map[string]string{"a JWT of default": shopToken, "a JWT of default's partner": partnerToken} {
		assert.Equal(t, core.UnknownIssuer, b.reason(core.Request{Token: token}), name)
	}
}
