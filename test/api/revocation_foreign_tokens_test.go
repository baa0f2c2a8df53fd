package api

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

// foreignFixture has a gateway and the key manager world, whose introspection gives the answers that a test sets.
type foreignFixture struct {
	*gatewayFixture
	world   *testpeer.Issuer
	answers sync.Map
}

func newForeignFixture(t *testing.T, members object) *foreignFixture {
	f := &foreignFixture{gatewayFixture: &gatewayFixture{fixture: newFixture(t)}, world: testpeer.NewIssuer(t, "world", "none")}
	introspection := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, _ := f.answers.LoadOrStore(r.PostFormValue("token"), object{"active": false})
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(introspection.Close)
	body := f.world.KeyManager(object{"kind": "reference", "value": "world_"})
	body["endpoints"] = object{"introspect": introspection.URL, "token": f.world.URL + "/token"}
	for name, value := range members {
		body[name] = value
	}
	f.create("key-managers", body)
	f.credential = text(f.create("gateways", object{"name": "edge"}), "credential")
	f.audience = []string{"*"}
	f.startGateway()
	t.Cleanup(func() { f.close() })
	f.awaitReason("", core.Request{Token: f.jwt(object{"exp": time.Now().Unix() + 60})})
	return f
}

func (f *foreignFixture) jwt(claims object) string { return f.world.Token("k1", claims) }

// opaque returns a token for which introspection gives this answer, by default with the client shop.
func (f *foreignFixture) opaque(name string, answer object) string {
	if _, ok := answer["client_id"]; !ok {
		answer["client_id"] = "shop"
	}
	answer["active"] = true
	f.answers.Store("world_"+name, answer)
	return "world_" + name
}

// addTenant returns the administrator of a new tenant, once the gateway serves it.
func (f *foreignFixture) addTenant(id string) *Client {
	admin := f.createTenant(id)
	f.awaitReason("", core.Request{Tenant: id, Token: f.jwt(nil)})
	return admin
}

// expectIn checks what the gateway and the node say of a token in a tenant.
func (f *foreignFixture) expectIn(tenant string, want core.Reason, token, what string) {
	f.t.Helper()
	testwait.Until(f.t, "the gateway has all events", func() bool { return f.g.Status().Head == f.node.LocalView().Head() })
	assert.Equal(f.t, want, f.reason(core.Request{Tenant: tenant, Token: token}), "the gateway in %s: %s", tenant, what)
	path := "/admin/v1/explain"
	if tenant != "default" {
		path = "/t/" + tenant + path
	}
	explained := f.Expect(200, "POST", path, object{"token": token, "audience": "*"})
	assert.Equal(f.t, string(want), explained.Field("reason"), "the node in %s: %s", tenant, what)
}

func (f *foreignFixture) expect(want core.Reason, token, what string) {
	f.t.Helper()
	f.expectIn("default", want, token, what)
}

// addKey gives a new application of the tenant a client of world, and returns the application's ID.
func (f *foreignFixture) addKey(admin *Client, tenant, client string, isLinked bool) string {
	f.t.Helper()
	id := admin.createApp(client)[len(apps)+1:]
	m := f.node.LocalView().KeyManager(tenant, "world")
	f.commit(&command.PutApplicationKey{Key: &state.ApplicationKey{
		Tenant: tenant, Application: id, Id: "k", KeyManager: "world", KeyManagerId: m.GetId(), KeyType: "PRODUCTION",
		State: state.KeyCreated, ConsumerKey: client, Mapped: isLinked,
	}})
	return id
}

func (f *foreignFixture) commit(c command.Command) {
	f.t.Helper()
	r, err := f.node.Propose(f.t.Context(), c)
	require.NoError(f.t, err)
	require.NoError(f.t, r.Err())
}

func revokeAndWait(admin *Client, target object) object {
	admin.t.Helper()
	return admin.expectJSON(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=30s", target)
}

func TestATenantsRevocationCountsOnlyThere(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	admins := map[string]*Client{
		"acme": f.addTenant("acme"), "default": f.As("Bearer " + text(f.create("tenants/default/admin-tokens", object{"name": "a"}), "token")),
	}
	for tenant, other := range map[string]string{"acme": "default", "default": "acme"} {
		admin := admins[tenant]
		for client, end := range map[string]func(client string){
			tenant + "-named": func(client string) { revokeAndWait(admin, object{"key_manager": "world", "client_id": client}) },
			tenant + "-linked": func(client string) {
				target := object{"application": f.addKey(admin, tenant, client, true)}
				preview := admin.expectJSON(200, "POST", "/admin/v1/revocations/preview", target)
				got := revokeAndWait(admin, target)
				assert.Equal(t, true, got["complete"])
				assert.Contains(t, got["ended"], map[string]any{"key_manager": "world", "kind": "client", "target": client})
				assert.Equal(t, got["ended"], preview["ended"])
			},
			tenant + "-deleted": func(client string) { admin.Expect(204, "DELETE", apps+"/"+f.addKey(admin, tenant, client, true), nil) },
		} {
			token := f.jwt(object{"azp": client})
			f.expectIn(tenant, "", token, client)
			end(client)
			f.expectIn(tenant, core.Revoked, token, client)
			f.expectIn(other, "", token, client)
		}
	}
	everywhere, token := f.jwt(object{"sub": "ann"}), f.jwt(nil)
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "ann"})
	f.expectIn("acme", core.Revoked, everywhere, "the operator's revocation")
	revokeAndWait(&f.Client, object{"all": true})
	f.expect(core.Revoked, token, "all of the tenant")
	f.expectIn("acme", "", token, "all of another tenant")

	f.Expect(200, "POST", "/admin/v1/tenants/acme/suspend", nil)
	f.awaitReason(core.UnknownIssuer, core.Request{Tenant: "acme", Token: token})
	f.Expect(200, "POST", "/admin/v1/tenants/acme/resume", nil)
	f.awaitReason("", core.Request{Tenant: "acme", Token: token})
}

func TestRevokingAllEndsEveryKeyManagersTokens(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	now := time.Now().Unix()
	client := f.create("clients", object{"client_id": "gate", "grant_types": []oauth.GrantType{oauth.GrantTokenExchange}, "scope": "read"})
	gate, source := f.AsClient("gate", text(client, "client_secret")), f.jwt(object{"aud": "sts", "scope": "read"})
	form := agentExchangeForm(source, "subject_token_type", agentJWT)
	exchanged := gate.Await(200, "POST", "/oauth2/token", form).Field("access_token")
	opaque := f.opaque("a", object{"sub": "ann", "iat": now})
	f.expect("", opaque, "before")

	revokeAndWait(&f.Client, object{"all": true, "key_manager": "world"})
	for what, token := range map[string]string{"a JWT": source, "an opaque token": opaque, "an exchanged token": exchanged} {
		f.expect(core.Revoked, token, what)
	}
	gate.Expect(400, "POST", "/oauth2/token", form)
	later := f.jwt(object{"iat": time.Now().Unix() + 30})
	f.expect("", later, "a later token")
	assert.Nil(t, revokeAndWait(&f.Client, object{"all": true, "key_manager": "resident"})["ended"])

	f.patch("key-managers/world", 200, `{"issuer":"https://moved.example","connection":{"client_secret":"s3cret"}}`)
	f.expect(core.Revoked, opaque, "after a change of the issuer")
}

func TestTokensAreReadAsTheirServersWriteThem(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	now := time.Now().Unix()
	f.expect(core.WrongType, f.opaque("refresh", object{"client_id": "shop", "iat": now, "exp": now + 600}), "Spring's refresh token")
	f.expect("", f.opaque("typed", object{"client_id": "shop", "token_type": "Bearer"}), "a token with a type")
	f.expect(core.WrongType, f.opaque("code", object{"scope": "read", "token_type": "authorization_code"}), "another type")

	django := f.opaque("django", object{"client_id": "web", "username": "alice", "scope": "read", "exp": now + 600})
	who, err := f.g.Validate(t.Context(), core.Request{Token: django})
	if assert.NoError(t, err) {
		assert.Equal(t, "alice", who.Subject)
	}
	machine := f.jwt(object{"sub": nil})
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "alice"})
	f.expect(core.Revoked, django, "a user in username")
	f.expect("", machine, "a client's own token")
}

func TestARecordMayFindTheClientInTheAudience(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"subject_claim": "uid", "client_claims": []string{"aud", "azp"}})
	spring := func(client string) string { return f.jwt(object{"azp": nil, "aud": []string{client}}) }
	shop, mine := spring("shop"), spring("mine")
	f.commit(&command.DeleteApplication{Tenant: "default", Id: f.addKey(&f.Client, "default", "mine", false), ByDeveloper: true})
	f.commit(&command.DeleteApplication{Tenant: "default", Id: f.addKey(&f.Client, "default", "shop", true), ByDeveloper: true})
	f.expect(core.Revoked, mine, "the developer's client")
	f.expect("", shop, "a client that she has linked")
	revokeAndWait(&f.Client, object{"key_manager": "world", "client_id": "other"})
	f.expect("", shop, "another client in aud")

	numbered := f.opaque("numbered", object{"client_id": nil, "aud": []string{"gitea"}, "uid": 7, "iat": time.Now().Unix()})
	f.expect("", numbered, "a list in aud")
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "7"})
	f.expect(core.Revoked, numbered, "the subject claim")
}

func TestRevocationsReachTokensThatNameTheirTargetOddly(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	for what, c := range map[string]struct{ claims, target object }{
		"an unverified address":    {object{"email": "eve@x.com", "email_verified": false}, object{"subject": "eve@x.com"}},
		"an address with capitals": {object{"email": "Bob@X.com", "email_verified": true}, object{"subject": "Bob@X.com"}},
		"a clock that is ahead":    {object{"azp": "early", "iat": time.Now().Unix() + 20}, object{"client_id": "early"}},
	} {
		token := f.jwt(c.claims)
		require.Empty(t, f.reason(core.Request{Token: token}), what)
		c.target["key_manager"] = "world"
		revokeAndWait(&f.Client, c.target)
		assert.Equal(t, core.Revoked, f.reason(core.Request{Token: token}), what)
	}
}

func TestAnExchangeAsksAKeyManagerWhoseJWTsAreIntrospected(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	gate := f.AsClient("gate", text(f.create("clients", object{"client_id": "gate", "grant_types": []string{agentExchange}}), "client_secret"))
	exchange := func(status int, answer object) string {
		jwt := f.jwt(object{"aud": "sts", "scp": nil, "sub": "123"})
		f.answers.Store(jwt, answer)
		return gate.Await(status, "POST", "/oauth2/token", agentExchangeForm(jwt, "subject_token_type", agentJWT)).Field("access_token")
	}
	exchange(400, object{"active": false})
	exchange(400, object{"active": true, "token_type": "DPoP"})
	exchange(400, object{"active": true, "token_type": "Bearer", "exp": time.Now().Unix() - 600})
	exchange(400, object{"active": true, "token_type": "Bearer", "may_act": object{"sub": "another"}})
	exchange(400, object{"active": true, "token_type": "Bearer", "authorization_details": []object{{"type": "pay"}}})
	token := exchange(200, object{"active": true, "username": "ann", "token_type": "Bearer", "act": object{"sub": "robot"}})
	assert.Contains(t, apitest.ToJSON(jwtClaims(t, token)["act"]), "robot")
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "ann"})
	assert.True(t, f.isRevoked(token))
}

func TestATrustedIssuersAccessTokenIsIntrospectedAtItsKeyManager(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	f.trustWorld(f.world.URL)
	gate := f.addExchanger()
	exchange := func(status int, jwt string) {
		gate.Await(status, "POST", "/oauth2/token", agentExchangeForm(jwt, "subject_token_type", agentJWT))
	}
	for _, claims := range []object{{"scp": "read"}, {"scp": nil}, {"scp": nil, "azp": nil, "email": "ann@example.com"}} {
		claims["aud"] = "sts"
		jwt := f.jwt(claims)
		exchange(400, jwt)
		f.answers.Store(jwt, object{"active": true, "scope": "read", "client_id": "shop"})
		exchange(200, jwt)
	}
}

func TestATrustedIssuerGivesNoMoreForAKeyManagersToken(t *testing.T) {
	t.Parallel()
	const grant = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	f := newForeignFixture(t, nil)
	f.trustWorld(f.world.URL)
	f.create("scopes", object{"name": "write"})
	made := f.create("clients", object{"client_id": "gate", "grant_types": []string{grant}, "scope": "read write"})
	gate, jwt := f.AsClient("gate", text(made, "client_secret")), f.jwt(object{"aud": "sts", "scp": "read", "sub": "ann"})
	form := newForm("grant_type", grant, "assertion", jwt, "scope", "read")
	assert.Equal(t, "read", gate.Await(200, "POST", "/oauth2/token", form).Field("scope"))
	gate.Expect(400, "POST", "/oauth2/token", newForm("grant_type", grant, "assertion", jwt, "scope", "write"))
}

func TestAnIDTokenDoesNotShedTheScopesOfAKeyManagersToken(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.create("trusted-issuers", object{
		"issuer": f.world.URL, "jwks_uri": f.world.URL + "/jwks", "audiences": []string{"sts"}, "map_to_user": true,
	})
	gate := f.createMachine("gate", object{
		"grant_types": []string{string(oauth.GrantJWTBearer), agentExchange}, "scope": "openid read", "skip_consent": true,
	})
	jwt := f.jwt(object{"aud": "sts", "scp": "openid", "sub": "alice"})
	form := newForm("grant_type", string(oauth.GrantJWTBearer), "assertion", jwt, "scope", "openid")
	login := gate.Await(200, "POST", "/oauth2/token", form)
	assert.Contains(t, gate.Expect(400, "POST", "/oauth2/token", idTokenForm(login)).Body, "only its access token")
}

func TestATrustedIssuerBringsNoRevokedJWTBack(t *testing.T) {
	t.Parallel()

	const other = "https://other.example"
	deleteWorld := func(f *foreignFixture, _ string) { f.Expect(204, "DELETE", "/admin/v1/key-managers/world", nil) }

	for name, c := range map[string]struct {
		takeOver string // by which world gets the JWTs of other
		remove   func(f *foreignFixture, backup string)
	}{
		"issuer, deleted": {`{"further_issuers":["` + other + `"]}`, deleteWorld},
		"restored": {`{"further_issuers":["` + other + `"]}`, func(f *foreignFixture, backup string) {
			f.restoreBackup(backup, "?exact=true")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			f := newForeignFixture(t, nil)
			f.trustWorld(other)
			gate, backup := f.addExchanger(), f.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
			jwt := f.jwt(object{"iss": other, "aud": "sts", "sub": "ann", "realm": "world"})
			form := agentExchangeForm(jwt, "subject_token_type", agentJWT)
			gate.Await(200, "POST", "/oauth2/token", form)

			f.patch("key-managers/world", 200, c.takeOver)
			revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "ann"})
			c.remove(f, backup)

			assert.Contains(t, gate.Await(400, "POST", "/oauth2/token", form).Body, "was stopped")
		})
	}
}

func TestDeletingADisabledKeyManagerBringsNoJWTBack(t *testing.T) {
	t.Parallel()
	const other = "https://other.example"
	f := newForeignFixture(t, object{"further_issuers": []string{other}})
	f.trustWorld(other)
	gate, form := f.addExchanger(), agentExchangeForm(f.jwt(object{"iss": other, "aud": "sts", "sub": "ann"}), "subject_token_type", agentJWT)
	gate.Await(200, "POST", "/oauth2/token", form)
	f.patch("key-managers/world", 200, `{"enabled":false}`)
	f.Expect(204, "DELETE", "/admin/v1/key-managers/world", nil)
	assert.Contains(t, gate.Await(400, "POST", "/oauth2/token", form).Body, "was stopped")
}

// trustWorld adds a trusted issuer with world's keys, whose tokens for the audience sts can be exchanged.
func (f *foreignFixture) trustWorld(issuer string) {
	f.create("trusted-issuers", object{
		"issuer": issuer, "jwks_uri": f.world.URL + "/jwks", "audiences": []string{"sts"}, "token_exchange": true,
	})
}

func (f *foreignFixture) addExchanger() *Client {
	made := f.create("clients", object{"client_id": "gate", "grant_types": []string{agentExchange}, "scope": "read"})
	return f.AsClient("gate", text(made, "client_secret"))
}

func TestNoKeyThatGatewaysRefuseCountsForAnExchange(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	gate := f.addExchanger()
	form := agentExchangeForm(f.jwt(object{"aud": "sts", "scp": nil}), "subject_token_type", agentJWT)
	gate.Await(200, "POST", "/oauth2/token", form)
	f.world.AddKey("k2")
	f.world.DropKey("k1")
	f.patch("key-managers/world", 200, `{"description":"a change has the keys fetched again"}`)
	f.awaitReason("", core.Request{Token: f.world.Token("k2", nil)})
	gate.Expect(400, "POST", "/oauth2/token", form)
}

func TestExchangedTokensEndWhenOtherClaimsNameTheirClient(t *testing.T) {
	t.Parallel()
	const other = "https://other.example"
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.trustWorld(other)
	gate := f.addExchanger()
	for _, c := range []struct {
		issuer, patch string
		ends          bool
	}{
		{f.world.URL, `{"description":"new"}`, false},
		{f.world.URL, `{"client_claims":["app","azp"]}`, true},
		{f.world.URL, `{"scope_claims":["permissions"]}`, false},
		{other, `{"subject_claim":"email"}`, false},
		{other, `{"subject_claim":"sub"}`, false},
		{f.world.URL, `{"claim_mappings":[{"remote":"dept","local":"department"}]}`, false},
		{f.world.URL, `{"claim_mappings":[]}`, false},
		{f.world.URL, `{"max_token_lifetime":7200}`, false},
		{f.world.URL, `{"alias":"another"}`, false},
	} {
		claims := object{"iss": c.issuer, "aud": "sts", "scp": nil, "iat": time.Now().Unix() + 3} // after any cut-off
		form := agentExchangeForm(f.jwt(claims), "subject_token_type", agentJWT)
		token := gate.Await(200, "POST", "/oauth2/token", form).Field("access_token")
		f.patch("key-managers/world", 200, c.patch)
		assert.Equal(t, c.ends, f.isRevoked(token), c.patch)
	}
}

func TestExchangedTokensEndWhenAThiefsKeysAreTakenFromATrustedIssuer(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.trustWorld(otherIssuer)
	gate, thief := f.addExchanger(), testpeer.NewIssuer(t, "thief", "none")
	setKeys := func(url string) {
		f.patch("trusted-issuers/~"+base64.RawURLEncoding.EncodeToString([]byte(otherIssuer)), 200, apitest.ToJSON(object{"jwks_uri": url}))
	}
	setKeys(thief.URL + "/jwks")
	forged := thief.Token("k1", object{"iss": otherIssuer, "aud": "sts", "scp": nil})
	token := gate.Await(200, "POST", "/oauth2/token", agentExchangeForm(forged, "subject_token_type", agentJWT)).Field("access_token")
	require.False(t, f.isRevoked(token))
	setKeys(f.world.URL + "/jwks")
	assert.True(t, f.isRevoked(token))
}

func TestDisablingAKeyManagerEndsWhatWasExchangedBeforeExchangesWereTurnedOff(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	form := agentExchangeForm(f.jwt(object{"aud": "sts", "scp": nil}), "subject_token_type", agentJWT)
	token := f.addExchanger().Await(200, "POST", "/oauth2/token", form).Field("access_token")
	f.patch("key-managers/world", 200, `{"token_type":"direct"}`)
	require.False(t, f.isRevoked(token))
	f.patch("key-managers/world", 200, `{"enabled":false}`)
	assert.True(t, f.isRevoked(token))
}

func TestExchangedTokensEndWhenATrustedIssuerTakesTheirKeyManagersPlace(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	form := agentExchangeForm(f.jwt(object{"aud": "sts", "scp": nil}), "subject_token_type", agentJWT)
	gate := f.addExchanger()
	token := gate.Await(200, "POST", "/oauth2/token", form).Field("access_token")
	f.trustWorld(f.world.URL)
	assert.True(t, f.isRevoked(token))
	assert.False(t, f.isRevoked(gate.Await(200, "POST", "/oauth2/token", form).Field("access_token")))
}

func TestAnExchangedTokenStaysLinkedWhenItsKeyManagerMovesToAnotherIssuer(t *testing.T) {
	t.Parallel()
	const next = "https://next.example"
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts", "further_issuers": []string{next}})
	gate := f.AsClient("gate", text(f.create("clients", object{"client_id": "gate", "grant_types": []string{agentExchange}}), "client_secret"))
	jwt := f.jwt(object{"iss": next, "aud": "sts", "scp": nil})
	token := gate.Await(200, "POST", "/oauth2/token", agentExchangeForm(jwt, "subject_token_type", agentJWT)).Field("access_token")
	f.patch("key-managers/world", 200, `{"issuer":"`+next+`","further_issuers":[],"connection":{"client_secret":"s3cret"}}`)
	assert.False(t, f.isRevoked(token))
	revokeAndWait(&f.Client, object{"key_manager": "world", "token": jwt})
	assert.True(t, f.isRevoked(token))
}

func TestAnExchangeGivesNoScopeThatTheTokenLacks(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts", "scope_claims": []string{"permissions"}})
	f.create("scopes", object{"name": "write"})
	gate := f.AsClient("gate", text(f.create("clients", object{
		"client_id": "gate", "grant_types": []string{agentExchange}, "scope": "read write",
	}), "client_secret"))
	f.trustWorld("https://other.example")
	jwt := f.jwt(object{"iss": "https://other.example", "aud": "sts", "scp": []string{"read"}})
	form := agentExchangeForm(jwt, "subject_token_type", agentJWT)
	assert.Equal(t, "read", gate.Await(200, "POST", "/oauth2/token", form).Field("scope"))
	for claims, want := range map[string]string{`{"permissions":["read"]}`: "read", `{"permissions":[]}`: "", `{}`: ""} {
		all := object{"aud": "sts", "scp": nil}
		require.NoError(t, json.Unmarshal([]byte(claims), &all))
		got := gate.Await(200, "POST", "/oauth2/token", agentExchangeForm(f.jwt(all), "subject_token_type", agentJWT))
		assert.Equal(t, want, got.Field("scope"), claims)
	}
}

func TestAnIntrospectedScopeDoesNotStandInForRoles(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false,"scope_claims":["realm_access.roles"]}`)
	roles := func(name string) object { return object{"realm_access": object{"roles": []string{name}}} }
	for want, told := range map[string]object{"": {}, "clerk": roles("clerk")} {
		jwt := f.jwt(roles("withdrawn"))
		told["active"], told["scope"], told["token_type"] = true, "boss", "Bearer"
		f.answers.Store(jwt, told)
		f.expect("", jwt, want)
		identity, err := f.g.Validate(t.Context(), core.Request{Token: jwt})
		require.NoError(t, err, want)
		assert.Equal(t, want, identity.Scope)
	}
}

func TestAnIntrospectedTokenKeepsItsOwnLimits(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	for want, claims := range map[core.Reason]object{
		"":                    nil,
		core.Bound:            {"cnf": object{"jkt": strings.Repeat("A", 43)}},
		core.LifetimeExceeded: {"exp": time.Now().Unix() + 90*86_400},
		core.NotYetValid:      {"nbf": time.Now().Unix() + 600},
	} {
		jwt, withZeros := f.jwt(claims), f.jwt(claims)
		f.answers.Store(jwt, object{"active": true, "scope": "read"})
		f.awaitReason(want, core.Request{Token: jwt})
		require.NotEqual(t, jwt, withZeros)
		f.answers.Store(withZeros, object{"active": true, "scope": "read", "aud": []string{}, "exp": 0.5, "nbf": 0})
		f.awaitReason(want, core.Request{Token: withZeros})
	}
	jwt := f.jwt(object{"azp": "till"})
	f.answers.Store(jwt, object{"active": true, "scope": "read"})
	identity, refusal := f.g.Validate(t.Context(), core.Request{Token: jwt})
	require.NoError(t, refusal)
	assert.Equal(t, "till", identity.ClientID)
	f.awaitReason(core.Bound, core.Request{Token: f.opaque("a", object{"token_type": "DPoP"})})
}

func TestRevokingOneTokenEndsThatTokenOrFails(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	stranger := testpeer.NewIssuer(t, "other", "none")
	f.create("key-managers", stranger.KeyManager(object{"kind": "reference", "value": "other_"}))
	for _, text := range []string{
		"Bearer " + f.jwt(nil), f.jwt(nil) + "\n", `"` + f.jwt(nil) + `"`, f.jwt(nil) + ",",
		stranger.Token("k1", nil), f.jwt(object{"iss": "https://unknown.example"}), "other_a", "kr1_a", "krr1_a",
		`"world_a"`, "access_token=world_a", "world_a,",
	} {
		f.Expect(400, "POST", "/admin/v1/revocations", object{"key_manager": "world", "token": text})
		f.Expect(400, "POST", "/admin/v1/revocations/preview", object{"key_manager": "world", "token": text})
	}
	token, padded := f.opaque("a", object{"jti": "1", "scope": "read"}), f.opaque("a=", object{"scope": "read"})
	upper := f.opaque("A", object{"jti": "1", "scope": "read"})
	f.expect("", padded, "before the revocation")
	assert.Empty(t, revokeAndWait(&f.Client, object{"key_manager": "world", "token": token})["warnings"])
	assert.NotEmpty(t, revokeAndWait(&f.Client, object{"key_manager": "world", "token": "orld_a"})["warnings"])
	f.expect(core.Revoked, padded, "with padding")
	f.expect(core.Revoked, upper, "another spelling")
}

func TestARevokedTokenWithoutAnIDPassesInNoOtherSpelling(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	now := time.Now().Unix()
	for _, date := range []string{"iat", "exp"} {
		at := map[string]int64{"iat": now - 10, "exp": now + 600}[date]
		issue := func(name, client, user string, at int64) string {
			return f.opaque(date+name, object{"client_id": client, "sub": user, "scope": "read", date: at})
		}
		token, cached, unseen := issue("a", "shop", "ann", at), issue("A", "shop", "ann", at), issue("a.", "shop", "ann", at)
		f.expect("", cached, "before the revocation")
		answer := revokeAndWait(&f.Client, object{"key_manager": "world", "token": token})
		assert.Equal(t, true, answer["complete"])
		assert.Contains(t, apitest.ToJSON(answer["warnings"]), "also ends any other token")
		f.expect(core.Revoked, cached, "a spelling that the gateway has seen")
		f.expect(core.Revoked, unseen, "a new spelling")
		f.expect("", issue("b", "shop", "ann", at+1), "her next token")
		f.expect("", issue("c", "shop", "bob", at), "another user's")
		f.expect("", issue("d", "till", "ann", at), "another client's")
	}
	undated, other := f.opaque("e", object{"scope": "read"}), f.opaque("f", object{"scope": "read"})
	assert.Equal(t, false, revokeAndWait(&f.Client, object{"key_manager": "world", "token": undated})["complete"])
	f.expect(core.Revoked, undated, "a token without a time")
	f.expect("", other, "another token without a time")
}

func TestARevokedJWTDoesNotPassAsItsID(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	for name, target := range map[string]func(id string) object{
		"token": func(id string) object { return object{"key_manager": "world", "token": f.jwt(object{"jti": id})} },
		"root":  func(id string) object { return object{"root": id} },
	} {
		id := f.opaque(name, object{"scope": "read"})
		f.expect("", id, name)
		revokeAndWait(&f.Client, target(id))
		f.expect(core.Revoked, id, name)
	}
}

func TestAWholeRestoreGivesADeletedKeyManagerNoEarlierTokenBack(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"", "?exact=true"} {
		f := newForeignFixture(t, nil)
		token, backup := f.jwt(nil), f.takeBackup()
		f.Await(204, "DELETE", "/admin/v1/key-managers/world", nil)
		f.restoreBackup(backup, query)
		f.Await(200, "PATCH", "/admin/v1/key-managers/world", `{"enabled":true}`)
		f.awaitReason(core.Revoked, core.Request{Token: token})
	}
}

func TestARestoreKeepsANewerKeyManagerThatIsDisabled(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	backup, token := f.takeBackup(), f.jwt(object{"iss": "https://other.example"})
	f.addWorldAs("other", "https://other.example", false)
	f.patch("key-managers/other", 200, `{"enabled":false}`)
	f.restoreBackup(backup, "")
	f.expect(core.KeyManagerDisabled, token, "restored")
}

func TestARestoreThatEndsASuspensionEndsTheTokensFromDuringIt(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	app := apps + "/" + f.addKey(&f.Client, "default", "shop", false)
	backup := f.takeBackup()
	f.Await(200, "PATCH", app, object{"enabled": false})
	issuedAt := time.Now().Unix() + 2 // after the cutoff of the suspension
	testwait.Until(t, "the token's time has come", func() bool { return time.Now().Unix() > issuedAt })
	token := f.jwt(object{"azp": "shop", "iat": issuedAt})
	f.restoreBackup(backup, "?exact=true")
	f.expect(core.Revoked, token, "from during the suspension")
	f.expect("", f.jwt(object{"azp": "shop", "iat": time.Now().Unix() + 5}), "a later one")
}

func TestKeyManagerIsTheSameAfterAWSO2ScriptSendsItBack(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"subject_claim": "employee", "max_token_lifetime": 3600})
	f.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
	f.patch("key-managers/world", 200, `{"endpoints":{"jwks":"`+f.world.URL+`/jwks"},"token_handling":[{"kind":"reference","value":"a.b"}],
		"constraints":{"token_endpoint_auth_method":{"kind":"enum","values":["client_secret_basic"]}}}`)
	read := func() map[string]any {
		m := f.expectJSON(200, "GET", "/admin/v1/key-managers/world", nil)
		delete(m, "generation")
		delete(m, "updated_at")
		return m
	}
	before := read()
	f.Expect(200, "PUT", wso2Managers+"/world", f.Expect(200, "GET", wso2Managers+"/world", nil).Body)
	assert.Equal(t, before, read())
}

func TestStopReachesAJWTOfAnIssuerThatHasNotNamedThePersonYet(t *testing.T) {
	t.Parallel()
	const other = "https://other.example"
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.trustWorld(other)
	f.create("users", object{"username": "heidi", "email": "heidi@mail.example", "email_verified": true})
	gate, issuedAt := f.addExchanger(), time.Now().Unix()-5
	f.Expect(200, "POST", "/admin/v1/stops", object{"user": "heidi"})
	for _, issuer := range []string{f.world.URL, other} {
		exchange := func(subject string) url.Values {
			token := f.jwt(object{"iss": issuer, "sub": subject, "aud": "sts", "scp": nil, "iat": issuedAt})
			return agentExchangeForm(token, "subject_token_type", agentJWT)
		}
		gate.Await(200, "POST", "/oauth2/token", exchange("ivan"))
		gate.Expect(400, "POST", "/oauth2/token", exchange("heidi"))
		gate.Expect(400, "POST", "/oauth2/token", exchange("heidi@mail.example"))
	}
}

func TestStopOutlastsAnotherNameForItsSubject(t *testing.T) {
	t.Parallel()

	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	gate := f.addExchanger()
	f.patch("clients/gate", 200, `{"skip_consent":true}`)
	trust := func(name, issuer string, mapsToUser bool) string {
		f.create("trusted-issuers", object{
			"name": name, "issuer": issuer, "jwks_uri": f.world.URL + "/jwks", "audiences": []string{"sts"},
			"token_exchange": true, "map_to_user": mapsToUser,
		})
		return issuer
	}

	dora := text(f.create("users", object{"username": "dora"}), "id")
	for _, c := range []struct {
		subject, issuer string
		change          func()
	}{
		{"bert", trust("b", "https://b.example", false), func() { f.patch("trusted-issuers/b", 200, `{"subject_claim":"uid"}`) }},
		{"carl", trust("c", "https://c.example", false), func() {
			f.Expect(204, "DELETE", "/admin/v1/trusted-issuers/c", nil)
			trust("east", "https://c.example", false)
		}},
		{"emma", trust("e", "https://e.example", false), func() {
			f.patch("trusted-issuers/e", 200, `{"enabled":false}`)
			trust("west", "https://e.example", false)
		}},
		{"dora", trust("d", "https://d.example", true), func() {
			f.Expect(204, "DELETE", "/admin/v1/users/"+dora, nil)
			f.create("users", object{"username": "dora"})
		}},
	} {
		exchange := func(lead int64) url.Values {
			claims := object{"iss": c.issuer, "sub": c.subject, "uid": "id-" + c.subject, "aud": "sts", "scp": nil, "iat": time.Now().Unix() + lead}
			return agentExchangeForm(f.jwt(claims), "subject_token_type", agentJWT)
		}

		earlier := exchange(-5)
		gate.Await(200, "POST", "/oauth2/token", earlier)

		f.Expect(200, "POST", "/admin/v1/stops", object{"user": c.subject})
		c.change()

		gate.Await(200, "POST", "/oauth2/token", exchange(5))
		assert.Contains(t, gate.Expect(400, "POST", "/oauth2/token", earlier).Body, "was stopped", c.subject)
	}
}

func TestStopEndsATokenWhoseSubjectHasBecomeAClientID(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.create("users", object{"username": "eve"})
	gate, form := f.addExchanger(), agentExchangeForm(f.jwt(object{"sub": "eve", "aud": "sts", "scp": nil}), "subject_token_type", agentJWT)
	token := newForm("token", gate.Await(200, "POST", "/oauth2/token", form).Field("access_token"))
	f.create("clients", object{"client_id": "eve", "grant_types": []string{"client_credentials"}})
	assert.Equal(t, true, gate.Expect(200, "POST", "/oauth2/introspect", token).JSON["active"])
	f.Expect(200, "POST", "/admin/v1/stops", object{"user": "eve"})
	assert.Equal(t, false, gate.Expect(200, "POST", "/oauth2/introspect", token).JSON["active"])
}

func TestStoppedJWTAuthenticatesNoClient(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	gate := f.addExchanger()
	f.create("users", object{"username": "eve"})
	f.create("trusted-issuers", object{
		"issuer": otherIssuer, "jwks_uri": f.world.URL + "/jwks", "audiences": []string{"sts"}, "client_id": "gate",
	})
	f.patch("clients/gate", 200, `{"grant_types":["client_credentials"]}`)
	form := func(subject string) url.Values {
		return newForm("grant_type", "client_credentials", "client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
			"client_assertion", f.jwt(object{"iss": otherIssuer, "sub": subject, "aud": "sts", "scp": nil, "azp": nil}))
	}
	eve, bob := form("eve"), form("bob")
	token := newForm("token", f.As("").Await(200, "POST", "/oauth2/token", eve).Field("access_token"))
	f.Expect(200, "POST", "/admin/v1/stops", object{"user": "eve"})
	assert.Contains(t, f.As("").Send("POST", "/oauth2/token", eve).Body, "invalid_client")
	assert.Equal(t, false, gate.Expect(200, "POST", "/oauth2/introspect", token).JSON["active"])
	f.As("").Expect(200, "POST", "/oauth2/token", bob)
}

func TestStopFindsAProvisionedUserByHerSubjectAtTheProvider(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts", "subject_claim": "uid"})
	f.commit(&command.PutUser{User: &state.User{
		Tenant: "default", Id: "u1", Username: "corp/eve", Key: "corp/eve", Store: "corp", StoreUser: "00u1",
	}})
	gate := f.addExchanger()
	form := agentExchangeForm(f.jwt(object{"sub": "00u1", "uid": "e7", "aud": "sts", "scp": nil}), "subject_token_type", agentJWT)
	token := newForm("token", gate.Await(200, "POST", "/oauth2/token", form).Field("access_token"))
	f.Expect(200, "POST", "/admin/v1/stops", object{"user": "u1"})
	assert.Equal(t, false, gate.Expect(200, "POST", "/oauth2/introspect", token).JSON["active"])
	gate.Expect(400, "POST", "/oauth2/token", form)
}

func TestAssertionOfADeletedUserDoesNotOpenANewAccountOfHerName(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	editor, sign := f.addIDJAGClient()
	f.patch("trusted-issuers/~"+base64.RawURLEncoding.EncodeToString([]byte(otherIssuer)), 200, `{"map_to_user":true}`)
	id, earlier := text(f.create("users", object{"username": "ann"}), "id"), sign("ann", 0)
	f.Expect(204, "DELETE", "/admin/v1/users/"+id, nil)
	f.create("users", object{"username": "ann"})
	editor.Expect(400, "POST", "/oauth2/token", assertionForm(earlier))
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(sign("ann", 5)))
}

func TestWhatATenantHasSignedNeverCountsAsAnOutsideIssuers(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	gate := f.addExchanger()
	cluster := f.node.LocalView().Cluster()
	exchange := func(status int, host string) {
		issuer := tokens.IssuersAt(cluster, host)[0]
		f.trustWorld(issuer)
		gate.exchangeJWT(status, f.jwt(object{"iss": issuer, "aud": "sts", "scp": nil}))
	}
	f.create("tenants", object{"id": "acme", "hosts": []string{"acme.localhost"}})
	f.patch("tenants/acme", 200, `{"hosts":[]}`)
	exchange(400, "acme.localhost")
	exchange(200, "other.localhost")
}

func TestReceiptNamesWhatCannotBeEnded(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"user_claims": []string{"none"}})
	nobody := f.jwt(object{"sub": nil})
	got := revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "alice"})
	assert.Equal(t, false, got["complete"])
	assert.Contains(t, apitest.ToJSON(got["not_ended"]), "no_subject_claim")
	f.expect("", nobody, "another user's token")

	application := f.addKey(&f.Client, "default", "shop", true)
	f.Expect(204, "DELETE", "/admin/v1/key-managers/world?force=true", nil)
	got = revokeAndWait(&f.Client, object{"application": application})
	assert.Equal(t, false, got["complete"])
	assert.Contains(t, apitest.ToJSON(got["not_ended"]), "key_manager_gone")
}

func TestRevokingAUserEndsWhatHerLoginsAtAnotherServerStillGive(t *testing.T) {
	t.Parallel()

	f := newForeignFixture(t, nil)
	now := time.Now().Unix()
	tokensOf := func(subject string, login any) map[string]string {
		answer := object{"sub": subject, "client_id": "shop", "iat": now, "auth_time": login}
		return map[string]string{
			"a JWT": f.jwt(object{"sub": subject, "auth_time": login}), "opaque": f.opaque(fmt.Sprint(subject, login), answer),
		}
	}

	expectAll := func(want core.Reason, tokens map[string]string, what string) {
		t.Helper()
		for form, token := range tokens {
			f.expect(want, token, what+", "+form)
		}
	}

	known := tokensOf("bob", now-90)
	expectAll("", known, "before the revocation")

	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "bob", "issued_before": now - 60})
	revokeAndWait(&f.Client, object{"key_manager": "world", "client_id": "shop", "issued_before": now - 60})

	expectAll(core.Revoked, known, "in the gateway's cache")
	expectAll(core.Revoked, tokensOf("bob", float64(now)-59.5), "a login in the revocation's second")
	expectAll("", tokensOf("bob", now-59), "a later login")
	expectAll("", tokensOf("bob", nil), "no time of login")
	expectAll("", tokensOf("carol", now-90), "another user of the revoked client")

	explained := f.Expect(200, "POST", "/admin/v1/explain", object{"token": known["a JWT"], "audience": "*"})
	assert.Contains(t, explained.Body, "sign in again")
}

func TestTokensThatLiveTooLongAreRefused(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"max_token_lifetime": "1h", "token_type": "both", "alias": "sts"})
	now := time.Now().Unix()
	long := f.jwt(object{"exp": now + 7200, "aud": "sts", "scope": "read"})
	all := map[string]string{
		"a JWT": long, "an old one": f.jwt(object{"iat": now - 7000}), "without iat": f.jwt(object{"iat": nil, "exp": now + 7200}),
		"without exp": f.opaque("a", object{"sub": "ann", "iat": now - 7200}),
	}
	for what, token := range all {
		f.expect(core.LifetimeExceeded, token, what)
	}
	client := f.create("clients", object{"client_id": "gate", "grant_types": []oauth.GrantType{oauth.GrantTokenExchange}, "scope": "read"})
	gate, form := f.AsClient("gate", text(client, "client_secret")), agentExchangeForm(long, "subject_token_type", agentJWT)
	assert.Contains(t, gate.Expect(400, "POST", "/oauth2/token", form).Field("error_description"), "max_token_lifetime")

	f.patch("key-managers/world", 200, `{"max_token_lifetime":"3h"}`)
	for what, token := range all {
		f.expect("", token, what)
	}
	gate.Expect(200, "POST", "/oauth2/token", form)
	f.patch("key-managers/world", 400, `{"max_token_lifetime":0}`)
}

func TestAKeyManagersReportCountsInASuspendedTenantAndByItsOwnClock(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	acme, own := f.addTenant("acme"), testpeer.NewIssuer(t, "own", "none")
	acme.Await(201, "POST", "/admin/v1/key-managers", own.KeyManager(object{"kind": "reference", "value": "own_"}))
	server := f.As("Bearer " + acme.Await(201, "POST", "/admin/v1/key-managers/own/notify-credential", nil).Field("credential"))
	ahead := time.Now().Add(20 * time.Second)
	call := core.Request{Tenant: "acme", Token: own.Token("k1", object{"azp": "shop", "iat": ahead.Unix()})}
	f.awaitReason("", call)
	f.patch("tenants/acme", 200, `{"enabled":false}`)
	server.Await(200, "POST", "/internal/data/v1/notify",
		object{"type": "consumer_app_revocation_event", "consumerKey": "shop", "revocationTime": ahead.UnixMilli()})
	f.patch("tenants/acme", 200, `{"enabled":true}`)
	f.awaitReason(core.Revoked, call)
}

// WSO2's own JWT validator compares the entityId of a revocation event with the claim entity_id.
func TestARevocationFindsASubjectByItsOtherNames(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{
		"type": "wso2is7", "connection": object{"Username": "admin", "Password": "s3cret"}, "access_token_marks": []string{"scp"},
		"token_handling": nil, "endpoints": object{
			"register": "https://is.example:9443/api/identity/oauth2/dcr/v1.1/register", "token": "https://is.example:9443/oauth2/token",
		},
	})
	for name, claims := range map[string]object{"17": {"sub": "ann", "entity_id": "17"}, "bob@x.org": {"sub": "Bob@X.org"}} {
		jwt := f.jwt(claims)
		f.expect("", jwt, "before the revocation")
		revokeAndWait(&f.Client, object{"key_manager": "world", "subject": name})
		f.expect(core.Revoked, jwt, name)
	}
}

func TestASuspendedTenantsApplicationsStopWhereTheyAreShared(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	acme := f.addTenant("acme")
	app := apps + "/" + f.addKey(acme, "acme", "shop", false)
	key := acme.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	acme.Await(200, "PATCH", app, object{"tenants": []string{"default"}})
	f.Await(200, "POST", app+"/accept", nil)
	own, foreign := f.As(keyAuth(key)).askOwnToken(), f.jwt(object{"azp": "shop"})
	f.expect("", foreign, "before")

	f.Expect(200, "POST", "/admin/v1/tenants/acme/suspend", nil)
	status, _ := f.tokenForKey(key)
	assert.Equal(t, 401, status)
	assert.True(t, f.isRevoked(own))
	f.expect(core.Revoked, foreign, "suspended")
	f.expect("", f.jwt(object{"azp": "till"}), "another client")

	f.Expect(200, "POST", "/admin/v1/tenants/acme/resume", nil)
	assert.False(t, f.isRevoked(f.As(keyAuth(key)).askOwnToken()))
	f.expect("", f.jwt(object{"azp": "shop", "iat": time.Now().Unix() + 5}), "resumed")
}

func TestANewTenantGetsNeitherRecordsNorTokensOfADeletedOneOfItsName(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	create := func() (*Client, *Client) {
		acme := f.createTenant("acme")
		made := acme.Await(201, "POST", "/admin/v1/clients", `{"client_id":"ci","access_token_format":"opaque","scope":"keyraft:admin"}`)
		return acme, acme.AsClient("ci", made.Field("client_secret"))
	}
	acme, ci := create()
	acme.createOpenAPI(object{"name": "payroll", "subscription": "open"})
	old := acme.As("Bearer " + ownToken(ci, "keyraft:admin"))
	old.Expect(200, "GET", "/admin/v1/clients", nil)
	isKnown := func() bool {
		return f.reason(core.Request{Tenant: "acme", API: "payroll", Token: ci.askOwnToken()}) != core.UnknownAPI
	}
	testwait.Until(t, "the gateway knows the API", isKnown)
	f.Await(200, "DELETE", "/admin/v1/tenants/acme?force=true&wait=gateways", nil)
	testwait.Until(t, "the tenant is gone", func() bool { return f.Send("GET", "/admin/v1/tenants/acme", nil).Status == 404 })

	acme, ci = create()
	old.Expect(401, "GET", "/admin/v1/clients", nil)
	acme.Expect(200, "GET", "/admin/v1/receipt", nil)
	assert.False(t, isKnown(), "the gateway has kept the API")
}
