package api

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

const ledgerDocument = `
openapi: 3.1.0
info: {title: Ledger, version: v1}
paths:
  /entries:
    get: {security: [{oauth: ["ledger:read"]}]}
    post: {security: [{oauth: ["ledger:write"]}]}
    delete: {security: [{oauth: ["ledger:erase"]}]}
components:
  securitySchemes:
    oauth: {type: openIdConnect, openIdConnectUrl: "https://id.example/.well-known/openid-configuration"}
`

// scopeFixture has the API ledger, which its developer has imported and an administrator has confirmed,
// and an application whose key names no scopes. The scope
// ledger:erase is assigned_only.
type scopeFixture struct {
	*gatewayFixture
	publisher, partner, key *Client
	app                     string
}

func newScopeFixture(t *testing.T) *scopeFixture {
	f := &scopeFixture{gatewayFixture: newGatewayFixture(t)}
	f.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
	f.publisher, f.partner = f.createAPIDeveloper("kim"), f.createDeveloper()
	f.publisher.Await(200, "POST", apiImports, object{"document": ledgerDocument, "audience": []string{ledger}})
	f.publisher.Await(200, "PATCH", "/admin/v1/scopes/ledger:erase", object{"assigned_only": true})
	f.confirmAPIs("ledger")
	f.app = f.partner.createApp("Shop")
	f.key = f.As(keyAuth(f.partner.expectJSON(201, "POST", f.app+"/keys", object{"key_type": "PRODUCTION"})))
	return f
}

// ask sends the partner's request, and returns the answer with the path at which the API's developer decides.
func (f *scopeFixture) ask(scopes []string) (answer Response, at string) {
	f.t.Helper()
	answer = f.partner.Send("POST", subscriptions, object{"api": "ledger", "application": path.Base(f.app), "scopes": scopes})
	require.Less(f.t, answer.Status, 300, answer.Body)
	return answer, "/admin/v1/subscriptions/" + answer.Field("id")
}

// decide returns once the gateway has the decision.
func (f *scopeFixture) decide(at string, decision object) Response {
	f.t.Helper()
	answer := f.publisher.Expect(200, "PATCH", at+awaitGateways, decision)
	require.Equal(f.t, true, answer.JSON["complete"], answer.Body)
	return answer
}

// listMethods returns the methods that the gateway allows r.
func (f *scopeFixture) listMethods(r core.Request) string {
	var allowed []string
	for _, r.Method = range []string{"GET", "POST", "DELETE"} {
		r.API = "ledger"
		r.URL = "/entries"
		if _, err := f.g.Validate(f.t.Context(), r); err == nil {
			allowed = append(allowed, r.Method)
		}
	}
	return strings.Join(allowed, " ")
}

func TestAnApprovalOpensTheAPIToExistingKeys(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	f.linkAtAcme(f.app, "PRODUCTION", "shop")
	foreign := core.Request{Token: f.partners["acme"].Token("k1", object{
		"aud": ledger, "azp": "shop", "scp": "ledger:read ledger:write ledger:erase",
	})}
	request, at := f.ask(nil)
	assert.Equal(t, []any{"ledger:read", "ledger:write"}, request.JSON["scopes"])
	f.key.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", "ledger:read"))

	f.decide(at, object{"state": "active", "scopes": []string{"ledger:read"}})
	apiKey := core.Request{APIKey: f.partner.Expect(201, "POST", f.app+"/api-keys"+awaitGateways, object{}).Field("key")}
	expect := func(when, want string) {
		t.Helper()
		assert.Equal(t, want, f.listMethods(core.Request{Token: f.key.getLedgerToken()}), "our token %s", when)
		assert.Equal(t, want, f.listMethods(foreign), "another server's token %s", when)
		assert.Equal(t, want, f.listMethods(apiKey), "the API key %s", when)
	}
	expect("for reading", "GET")
	f.decide(at, object{"all_scopes": true})
	expect("by default", "GET POST")
	f.decide(at, object{"scopes": []string{"ledger:write", "ledger:erase"}})
	expect("with an assigned scope", "POST DELETE")

	earlier := f.key.getLedgerToken()
	f.decide(at, object{"scopes": []string{"ledger:write"}})
	expect("after a narrowing", "POST")
	assert.Empty(t, f.listMethods(core.Request{Token: earlier}), "a service that checks it by itself would see the lost scope")
	foreign.API = "ledger"
	foreign.Method = "POST"
	foreign.URL = "/entries"
	who, err := f.g.Validate(t.Context(), foreign)
	require.NoError(t, err)
	assert.Equal(t, "ledger:write", who.Scope, "the backend learns only what counts")
}

func TestARequestForMoreScopesWaitsBesideWhatIsGranted(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	f.partner.Expect(400, "POST", subscriptions, object{"api": "ledger", "application": path.Base(f.app), "scopes": []string{"read"}})
	f.publisher.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	first, at := f.ask([]string{"ledger:read"})
	assert.Equal(t, "rule", first.Field("granted_by"))

	more, _ := f.ask([]string{"ledger:write", "ledger:erase"})
	assert.Equal(t, []any{"ledger:read", "ledger:write"}, more.JSON["scopes"], "self-service gives all but assigned_only scopes")
	assert.Equal(t, []any{"ledger:erase"}, more.JSON["requested_scopes"])
	assert.Len(t, f.publisher.Expect(200, "GET", "/admin/v1/subscriptions?state=requested", nil).JSON["items"], 1)

	approved := f.publisher.Expect(200, "POST", at+"/approve", nil).JSON
	assert.Subset(t, approved, object{"scopes": []any{"ledger:read", "ledger:write", "ledger:erase"}, "granted_by": "approver"})
	assert.NotContains(t, approved, "requested_scopes")
}

func TestAScopeOfOneVersionDoesNotCountAtAnother(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	f.publisher.Await(200, "POST", apiImports, object{"document": ledgerDocument, "name": "ledger-2"})
	f.confirmAPIs("ledger-2")
	f.publisher.subscribe("ledger-2", object{"application": path.Base(f.app), "scopes": []string{"ledger:erase"}})
	f.linkAtAcme(f.app, "PRODUCTION", "shop")
	_, at := f.ask(nil)
	f.decide(at, object{"state": "active"})

	foreign := f.partners["acme"].Token("k1", object{"aud": ledger, "azp": "shop", "scp": "ledger:read ledger:erase"})
	assert.Equal(t, "GET", f.listMethods(core.Request{Token: foreign}))
	ask := newForm("grant_type", "client_credentials", "resource", ledger)
	assert.Equal(t, "ledger:read ledger:write", f.key.Expect(200, "POST", "/oauth2/token", ask).Field("scope"))
	ask.Set("scope", "ledger:erase")
	assert.Equal(t, "invalid_scope", f.key.Expect(400, "POST", "/oauth2/token", ask).Field("error"))

	f.publisher.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	assert.Equal(t, "ledger-2", f.publisher.Expect(200, "GET", "/admin/v1/scopes/ledger:read", nil).Field("api"))
}

func TestAKeysTokenEndsWhenItLosesASubscribedScope(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	_, at := f.ask(nil)
	f.decide(at, object{"state": "active"})
	isActive := func(token string) bool {
		return f.key.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"] == true
	}
	reading, writing := ownToken(f.key, "ledger:read"), ownToken(f.key, "ledger:write")
	f.publisher.Await(200, "PATCH", "/admin/v1/scopes/ledger:write", object{"roles": []string{"admin"}})
	assert.False(t, isActive(writing), "its owner lacks the role")
	assert.True(t, isActive(reading))

	f.publisher.Await(200, "PATCH", "/admin/v1/scopes/ledger:write", object{"roles": []string{}})
	key := f.partner.Expect(200, "GET", f.app+"/keys", nil).JSON["items"].([]any)[0].(object)
	assert.Equal(t, []any{"ledger:read", "ledger:write"}, key["subscribed_scopes"])
	f.partner.Expect(200, "PUT", f.app+"/keys/"+text(key, "id"), object{"scopes": []string{"ledger:write"}})
	assert.False(t, isActive(reading), "its developer has narrowed it")
}

func TestAScopeBelongsToItsAPI(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	eve := f.createAPIDeveloper("eve")
	needing := func(scope string) []object { return []object{{"path": "/*", "scopes": []string{scope}}} }
	f.create("scopes", object{"name": "shared"})
	assert.Equal(t, "api", eve.Expect(400, "POST", "/admin/v1/scopes", object{"name": "notes"}).Field("field"))
	eve.Expect(403, "POST", "/admin/v1/scopes", object{"name": "notes", "api": "ledger"})
	eve.Expect(403, "PATCH", "/admin/v1/scopes/ledger:erase", object{"assigned_only": false})
	eve.Expect(403, "PATCH", "/admin/v1/scopes/shared", object{"api": "lure"})
	refusal := eve.Expect(403, "POST", apiImports, object{"document": ledgerDocument, "name": "lure"})
	assert.Contains(t, refusal.Body, "belongs to the API ledger")
	eve.Expect(403, "POST", "/admin/v1/apis", object{"name": "lure", "operations": needing("shared")})
	unknown := eve.Expect(400, "POST", "/admin/v1/apis",
		object{"name": "lure", "key_managers": []string{"acme"}, "operations": needing("pay")})
	assert.Equal(t, []any{object{"kind": "scope", "name": "pay", "api": "lure"}}, unknown.JSON["missing"], "it could become anybody's")

	eve.Await(201, "POST", "/admin/v1/scopes", object{"name": "pay", "api": "lure"})
	f.publisher.Expect(403, "DELETE", "/admin/v1/scopes/pay", nil)
	f.publisher.Expect(403, "POST", "/admin/v1/apis", object{"name": "lure"})
	eve.Await(201, "POST", "/admin/v1/apis", object{"name": "till", "key_managers": []string{"acme"}, "operations": needing("pay")})
	assert.Equal(t, "till", eve.Expect(200, "GET", "/admin/v1/scopes/pay", nil).Field("api"), "she has thought better of the name")
	eve.Expect(409, "DELETE", "/admin/v1/scopes/pay", nil)
	f.patch("apis/ledger", 200, `{"owner":"eve"}`)
	eve.Await(200, "PATCH", "/admin/v1/scopes/ledger:erase", object{"assigned_only": false})
	f.publisher.Expect(403, "PATCH", "/admin/v1/scopes/ledger:erase", object{"assigned_only": true})
}

func TestADevelopersScopesEndNoTokenForOtherAPIs(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	var many []string
	for i := range 13 {
		many = append(many, fmt.Sprint("other", i))
	}
	f.register("scopes", many...)
	f.create("users", object{"username": "ann", "password": phrase})
	others := strings.Join(many, " ")
	tool := f.createMachine("tool", object{"grant_types": []string{"password"}, "scope": others + " ledger:read", "skip_consent": true})
	isActive := func(token Response) bool {
		return tool.Expect(200, "POST", "/oauth2/introspect", newForm("token", token.Field("access_token"))).JSON["active"] == true
	}
	unrelated := passwordGrant(tool, "ann", others)

	f.publisher.Await(201, "POST", "/admin/v1/scopes", object{"name": "ledger:audit", "api": "ledger", "roles": []string{"admin"}})
	f.publisher.Await(204, "DELETE", "/admin/v1/scopes/ledger:audit", nil)
	related := passwordGrant(tool, "ann", others+" ledger:read")
	f.publisher.Await(200, "PATCH", "/admin/v1/scopes/ledger:read", object{"roles": []string{"admin"}})
	assert.False(t, isActive(related))
	f.publisher.Await(200, "PATCH", "/admin/v1/scopes/ledger:write", object{"assigned_only": true})
	assert.True(t, isActive(unrelated))
}

func TestAnUndeletedAPIGivesNoScopeThatHasBecomeAnothers(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	f.publisher.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	f.publisher.Await(204, "DELETE", "/admin/v1/scopes/ledger:write", nil)
	f.create("scopes", object{"name": "ledger:write"})
	f.publisher.Expect(403, "POST", "/admin/v1/apis/ledger/undelete", nil)
	f.Await(204, "DELETE", "/admin/v1/scopes/ledger:write", nil)
	f.publisher.Await(201, "POST", "/admin/v1/scopes", object{"name": "ledger:write", "api": "ledger"})
	f.publisher.Expect(200, "POST", "/admin/v1/apis/ledger/undelete", nil)
}

func TestAnOpenAPIRefusesTheAssignedScopeThatASubscriptionHasLost(t *testing.T) {
	t.Parallel()
	for name, takeAway := range map[string]func(f *scopeFixture, at string){
		"narrowed": func(f *scopeFixture, at string) { f.decide(at, object{"scopes": []string{"ledger:read"}}) },
		"deleted":  func(f *scopeFixture, at string) { f.publisher.Expect(200, "DELETE", at+awaitGateways, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newScopeFixture(t)
			f.publisher.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "open"})
			f.confirmAPIs("ledger")
			_, at := f.ask(nil)
			f.decide(at, object{"state": "active", "scopes": []string{"ledger:read", "ledger:erase"}})
			ask := func(scope string) core.Request {
				form := newForm("grant_type", "client_credentials", "scope", scope, "resource", ledger)
				return core.Request{Token: f.key.Expect(200, "POST", "/oauth2/token", form).Field("access_token")}
			}
			erasing, reading := ask("ledger:erase"), ask("ledger:read")
			require.Equal(t, "DELETE", f.listMethods(erasing))

			takeAway(f, at)
			assert.Empty(t, f.listMethods(erasing))
			assert.Equal(t, "GET", f.listMethods(reading))
		})
	}
}

func TestAChosenScopeNeedsAnApproverOnceItIsAssignedOnly(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	f.publisher.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	_, at := f.ask([]string{"ledger:read", "ledger:write"})
	f.publisher.Await(200, "PATCH", "/admin/v1/scopes/ledger:write", object{"assigned_only": true})
	assert.Subset(t, f.publisher.Expect(200, "GET", at, nil).JSON,
		object{"state": "active", "scopes": []any{"ledger:read"}, "requested_scopes": []any{"ledger:write"}})
	expectTokenError(f.key, "a new token", "invalid_scope", newForm("grant_type", "client_credentials", "scope", "ledger:write"))
}

func TestAnAPIDeveloperCannotAskInADevelopersName(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	made := f.publisher.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": "ledger", "application": path.Base(f.app)})
	assert.NotContains(t, made.Body, "requester")
	f.publisher.Expect(400, "PATCH", "/admin/v1/subscriptions/"+made.Field("id"), object{"state": "requested"})
}

func TestAUsersTokenEndsOnlyWithTheAssignedScopeThatItHas(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	f.patch("tenants/default", 200, `{"grant_types":null}`)
	f.patch("apis/ledger", 200, `{"subscription":"open"}`) // elsewhere, a narrowing ends all tokens for the audience
	_, at := f.ask(nil)
	f.decide(at, object{"state": "active", "scopes": []string{"ledger:read", "ledger:erase"}})
	key := f.partner.Expect(200, "GET", f.app+"/keys", nil).JSON["items"].([]any)[0].(object)
	f.partner.Expect(200, "PUT", f.app+"/keys/"+text(key, "id"),
		object{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback}})
	signIn := func(scope string) string {
		code := idJAGProvider{f.fixture}.signInAs(f.newBrowser(), "alice", "client_id", text(key, "consumer_key"), "scope", scope)
		return f.key.Expect(200, "POST", "/oauth2/token", codeForm(code)).Field("access_token")
	}
	isActive := func(token string) any {
		return f.key.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"]
	}
	erasing, reading := signIn("ledger:erase"), signIn("ledger:read")
	require.Equal(t, true, isActive(erasing))

	f.decide(at, object{"scopes": []string{"ledger:read"}})
	assert.Equal(t, false, isActive(erasing))
	assert.Equal(t, true, isActive(reading))
}
