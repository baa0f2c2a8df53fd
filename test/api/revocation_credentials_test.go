package api

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// The parts that most credentials come from. "key" is the signing key, "user" her logins, and "account" her record.
const (
	ofClient  = "tenant application client"
	ofUser    = ofClient + " user account provider consent"
	ofSession = ofUser + " session"
	ofOutside = ofClient + " key issuer outsider"
	ofVouched = ofClient + " key issuer user account" // a local user for whom a trusted issuer vouches
)

// credentialRow is one kind of credential. It must end with each of the parts that it comes from, and with no other.
type credentialRow struct {
	name  string
	grant oauth.GrantType // the grant that issues it, if any
	from  string          // the parts, separated by spaces
	// obtain makes a credential. A bearer credential is returned as a request, and is checked at the node and the
	// gateway. For any other, works uses it once.
	obtain func(w *world) (bearer core.Request, works func() bool)
}

// grantsOfRealPeers are the grants whose tokens need a real directory. The named tests end them.
var grantsOfRealPeers = map[oauth.GrantType]func(*testing.T){
	oauth.GrantKerberos: TestKerberos,
	oauth.GrantNTLM:     TestActiveDirectory,
}

// searched are the grants and kinds of credentials that need no row, because the search in test/model has them.
var searched = []string{string(oauth.GrantRefreshToken), "access token", "opaque access token", "exchanged token", "refresh token"}

func credentialRows() []credentialRow {
	bearer := func(name string, grant oauth.GrantType, from string, obtain func(w *world) Response) credentialRow {
		return credentialRow{name, grant, from, func(w *world) (core.Request, func() bool) {
			return core.Request{Token: obtain(w).Field("access_token")}, nil
		}}
	}

	grant := func(name, from string, obtain func(w *world) url.Values) credentialRow {
		return credentialRow{name, "", from, func(w *world) (core.Request, func() bool) {
			form := obtain(w)
			return core.Request{}, func() bool { return w.as("web").Send("POST", "/oauth2/token", form).Status == 200 }
		}}
	}

	other := func(name, from string, obtain func(w *world) func() bool) credentialRow {
		return credentialRow{name, "", from, func(w *world) (core.Request, func() bool) { return core.Request{}, obtain(w) }}
	}

	own := newForm("grant_type", "client_credentials")
	return []credentialRow{
		bearer("offline token without a refresh token", oauth.GrantAuthorizationCode, ofSession+" key",
			func(w *world) Response { return w.signIn("short", "read offline_access") }),
		bearer("token for an ID token", oauth.GrantTokenExchange, ofSession+" key grant",
			func(w *world) Response { return w.token("web", idTokenForm(w.login)) }),
		bearer("device's token", oauth.GrantDeviceCode, ofUser+" key", func(w *world) Response { return w.token("web", w.approveDevice()) }),
		bearer("CIBA token", oauth.GrantCIBA, ofUser+" key", func(w *world) Response { return w.token("web", w.approveCIBA()) }),
		bearer("token for a password", oauth.GrantPassword, ofClient+" key user account", func(w *world) Response {
			return w.token("gate", newForm("grant_type", "password", "username", w.id("pat"), "password", phrase, "scope", "read"))
		}),
		bearer("token for a JWT", oauth.GrantJWTBearer, ofOutside, func(w *world) Response {
			return w.token("web", assertionForm(w.assert(nil, nil)))
		}),
		bearer("token for an ID-JAG", oauth.GrantJWTBearer, ofOutside, func(w *world) Response {
			return w.token("web", assertionForm(w.assert(object{"typ": oauth.TypIDJAG}, object{"client_id": w.id("web"), "scope": "read"})))
		}),
		bearer("token for a SAML assertion", oauth.GrantSAML2Bearer, ofOutside, func(w *world) Response { return w.token("web", w.samlForm()) }),
		bearer("token for an own SAML assertion", oauth.GrantSAML2Bearer, ofSession+" key issuer service-provider",
			func(w *world) Response { return w.token("web", w.ownAssertionForm()) }),
		grant("own SAML assertion", "tenant user account provider session consent service-provider presenter",
			(*world).ownAssertionForm),
		bearer("token for an outside token", oauth.GrantTokenExchange, ofOutside, func(w *world) Response {
			return w.token("web", agentExchangeForm(w.assert(nil, nil), "subject_token_type", agentJWT))
		}),
		bearer("token for a vouched user's ID token", oauth.GrantTokenExchange, ofVouched,
			func(w *world) Response { return w.token("gate", w.vouchedIDTokenForm()) }),
		bearer("opaque token for a JWT", oauth.GrantTokenExchange, ofClient+" key", func(w *world) Response {
			return w.token("opaque", agentExchangeForm(w.token("web", own).Field("access_token")))
		}),
		bearer("token with an outside actor", oauth.GrantTokenExchange, ofOutside,
			func(w *world) Response { return w.delegateTo(w.assert(nil, nil)) }),
		bearer("token with a vouched actor", oauth.GrantTokenExchange, ofVouched, func(w *world) Response { return w.delegateTo(w.vouch()) }),
		bearer("workload's token", oauth.GrantClientCredentials, ofClient+" key issuer", func(w *world) Response {
			form := newForm("grant_type", "client_credentials",
				"client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer", "client_assertion", w.assert(nil, nil))
			return w.As("").Await(200, "POST", "/oauth2/token", form)
		}),
		bearer("agent's token", oauth.GrantClientCredentials, "tenant key account provider agent", func(w *world) Response {
			return w.agent.Await(200, "POST", "/oauth2/token", own)
		}),
		{"implicit token", oauth.GrantImplicit, ofSession + " key", func(w *world) (core.Request, func() bool) {
			p := w.authorize("implicit", "openid read", "response_type", "id_token token", "code_challenge", "", "code_challenge_method", "")
			got, err := url.ParseQuery(p.ExternalURL.Fragment)
			require.NoError(w.t, err)
			return core.Request{Token: got.Get("access_token")}, nil
		}},
		{"API key", "", "tenant application apikey", func(w *world) (core.Request, func() bool) {
			apiKey := w.Await(201, "POST", apps+"/"+w.app+"/api-keys", object{"apis": []string{"orders"}})
			w.keyID = apiKey.Field("id")
			return core.Request{APIKey: apiKey.Field("key"), API: "orders", Method: "GET", URL: "https://api.example/orders/1"}, nil
		}},
		grant("ID token", ofSession+" key grant", func(w *world) url.Values { return idTokenForm(w.login) }),
		other("vouched user's ID token", ofVouched, func(w *world) func() bool {
			form := w.vouchedIDTokenForm()
			return func() bool { return w.as("gate").Send("POST", "/oauth2/token", form).Status == 200 }
		}),
		grant("authorization code", ofSession, func(w *world) url.Values {
			return codeForm(callbackParams(w.t, w.authorize("web", "read")).Get("code"))
		}),
		grant("device request", ofUser, (*world).approveDevice),
		grant("CIBA request", ofUser, (*world).approveCIBA),
		other("pushed request", ofClient, func(w *world) func() bool {
			uri := w.as("web").Await(201, "POST", "/oauth2/par", authorizeForm("client_id", w.id("web"), "scope", "read")).Field("request_uri")
			path := "/oauth2/authorize?" + newForm("client_id", w.id("web"), "request_uri", uri).Encode()
			return func() bool { return w.newBrowser().Open(w.t, path).Status == 200 }
		}),
		other("session", "tenant user account provider session", func(w *world) func() bool {
			return func() bool {
				return callbackParams(w.t, w.Open(w.t, authorizePath("prompt", "none"))).Get("error") != "login_required"
			}
		}),
		other("portal session", "tenant key user account provider session", func(w *world) func() bool {
			w.Open(w.t, "/portal/login?to=/applications")
			return func() bool {
				_, who := sendAsPortal(w.t, w.Browser, "GET", "/portal/session", "")
				return who["signed_in"] == true
			}
		}),
		other("agent", "account provider agent", func(w *world) func() bool {
			return func() bool { return w.agent.Send("POST", "/oauth2/token", own).Status == 200 }
		}),
	}
}

// wayToEnd is one way to end access. Whatever can be switched on again is, because that must revive nothing.
type wayToEnd struct {
	name  string
	parts string // separated by spaces
	end   func(w *world)
}

func waysToEnd() []wayToEnd {
	return []wayToEnd{
		{"revoke a refresh token", "grant", func(w *world) { w.revoke("token", w.login.Field("refresh_token")) }},
		{"revoke an API key", "apikey", func(w *world) { w.revoke("api_key", w.keyID) }},
		{"revoke a signing key", "key", func(w *world) { w.revoke("key_id", keyIDOf(w.t, w.login.Field("access_token"))) }},
		{"revoke the clients", "client", func(w *world) { w.each(worldClients, func(id string) { w.revoke("client_id", w.id(id)) }) }},
		{"disable the clients", "client", func(w *world) { w.each(worldClients, func(id string) { w.switchOffAndOn("clients/" + w.id(id)) }) }},
		{"delete the clients", "client presenter", func(w *world) {
			w.each(worldClients, func(id string) { w.remove("clients/" + w.id(id)) })
		}},
		{"delete and undelete the clients", "client", func(w *world) {
			w.each(worldClients, func(id string) { w.deleteAndUndelete("client", w.id(id)) })
		}},
		{"delete and undelete the application", "client", func(w *world) { // its API keys come back with it
			w.deleteAndUndelete("application", w.app)
		}},
		{"delete and undelete the users", "account", func(w *world) { w.each(w.users, func(id string) { w.deleteAndUndelete("user", id) }) }},
		{"delete and undelete the provider", "provider", func(w *world) { w.deleteAndUndelete("identity-provider", "corp") }},
		{"revoke the application", "application", func(w *world) { w.revoke("application", w.app) }},
		{"revoke the tenant", "tenant", func(w *world) {
			w.revoke("all", true)
			w.awaitNextSecond()
		}},
		{"revoke the users", "user", func(w *world) { w.each(w.users, func(id string) { w.revoke("subject", id) }) }},
		{"end the users' logins", "user", func(w *world) { w.each(w.users, func(id string) { w.remove("users/" + id + "/logins") }) }},
		{"stop the users", "user agent", func(w *world) {
			w.each(w.users, func(id string) { w.Await(200, "POST", "/admin/v1/stops", object{"user": id}) })
		}},
		{"disable the users", "account", func(w *world) { w.each(w.users, func(id string) { w.switchOffAndOn("users/" + id) }) }},
		{"delete the users", "account", func(w *world) { w.each(w.users, func(id string) { w.remove("users/" + id) }) }},
		{"revoke the session", "session", func(w *world) { w.revoke("session", w.sid) }},
		{"delete the session", "session", func(w *world) { w.remove("users/" + w.users[0] + "/sessions/" + w.sid) }},
		{"log out", "session", func(w *world) {
			w.Open(w.t, "/oauth2/logout?"+newForm("id_token_hint", w.login.Field("id_token")).Encode())
		}},
		{"withdraw the consents", "consent", func(w *world) {
			w.each(worldClients[:3], func(id string) {
				w.remove("users/" + w.users[0] + "/consents/" + w.id(id))
			})
			w.authorize("web", "openid read offline_access")
		}},
		{"disable the provider", "provider", func(w *world) { w.switchOffAndOn("identity-providers/corp") }},
		{"delete the provider", "provider", func(w *world) {
			w.remove("identity-providers/corp")
			w.create("identity-providers", object{"name": "corp", "issuer": w.provider.Server.URL, "client_id": "keyraft", "provision": true})
		}},
		{"give the provider other subjects", "provider issuer", func(w *world) {
			w.patch(cutOffCorp, 200, `{"subject_claim":"oid"}`)
		}},
		{"disable the issuers", "issuer", func(w *world) { w.each(w.issuers, func(id string) { w.switchOffAndOn("trusted-issuers/" + id) }) }},
		{"delete the issuers", "issuer", func(w *world) {
			w.each(w.issuers, func(id string) { w.remove("trusted-issuers/" + id) })
			w.trustOwnProvider()
		}},
		{"disable the service provider", "service-provider", func(w *world) {
			w.switchOffAndOn("service-providers/" + pathName(w.wiki.ID))
		}},
		{"delete the service provider", "service-provider", func(w *world) {
			w.remove("service-providers/" + pathName(w.wiki.ID))
			w.addServiceProvider(&w.wiki, false)
		}},
		{"revoke the outside subject", "outsider", func(w *world) { w.revoke("subject", w.id("job")) }},
		{"stop the agent", "agent", func(w *world) { w.Await(200, "POST", "/admin/v1/agents/"+w.agent.id+"/stop", nil) }},
	}
}

// TestEveryCredentialHasARow fails for a new grant or a new kind of credential until
// TestEveryWayToEndAccessOnEveryCredential knows it.
func TestEveryCredentialHasARow(t *testing.T) {
	t.Parallel()
	rows := credentialRows()
	for _, grant := range grants.SupportedTypes() {
		isElsewhere := grantsOfRealPeers[grant] != nil || slices.Contains(searched, string(grant))
		if !isElsewhere && !slices.ContainsFunc(rows, func(r credentialRow) bool { return r.grant == grant }) {
			t.Errorf("add a row for the grant %s to credentialRows", grant)
		}
	}
	for _, kind := range state.RevocableKinds() {
		hasRow := slices.ContainsFunc(rows, func(r credentialRow) bool { return r.name == kind.Name })
		assert.True(t, hasRow || slices.Contains(searched, kind.Name), "add the row %q to credentialRows", kind.Name)
	}
	for _, row := range rows {
		for part := range strings.FieldsSeq(row.from) {
			assert.True(t, slices.ContainsFunc(waysToEnd(), func(e wayToEnd) bool { return sharePart(e.parts, part) }),
				"nothing ends the part %q of the %s", part, row.name)
		}
	}
}

// sealedRows maps the label of each sealed credential to its row. Such credentials have no table that would
// give them away.
var sealedRows = map[string]string{
	"grants.code": "authorization code", "authorize.pushed": "pushed request", "portal.session": "portal session",
	"identity.cookie": "session", "tokens.login": "ID token", "federation.assertion": "own SAML assertion",
}

// sealedElsewhere lists the sealed credentials that need more than a world has. The named tests end them.
var sealedElsewhere = map[string]func(*testing.T){"adminapi.pass": TestAPassEndsWithItsLogin, "tokens.idJAG": TestIDJAGBetweenTenants}

// sealedWithoutAccess lists the sealed values that neither an API nor the token endpoint accepts: stored secrets,
// and the steps of a login, a logout or an account's recovery.
const sealedWithoutAccess = `clients.secret federation.secret identity.bind identity.keytab identity.totp applications.key keymanagers.seal
	issuers.token federation.refresh federation.privateKey signals.secret webhooks.secret
	authorize.flow authorize.sessionState portal.flow federation.loginState federation.ssoRequest federation.providerLogout federation.hint
	identity.browser identity.challenge identity.enrolment identity.logoutTicket identity.mailLink identity.reset identity.signUp
	tokens.nonce`

// TestEverySealedCredentialHasARow fails for a new kind of sealed value until one of the lists above has it.
func TestEverySealedCredentialHasARow(t *testing.T) {
	t.Parallel()

	call, rows, found := regexp.MustCompile(`eal\([\w.]+, (\w+)Label\b`), credentialRows(), map[string]bool{}
	require.NoError(t, filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || strings.HasSuffix(path, "_test.go") {
			return err
		}
		if entry.Name() == "node_modules" || entry.IsDir() && entry.Name() == ".git" || path == "../../loadtest" {
			return fs.SkipDir
		}
		if filepath.Ext(path) != ".go" {
			return nil
		}

		source, err := os.ReadFile(path)
		for _, match := range call.FindAllSubmatch(source, -1) {
			found[filepath.Base(filepath.Dir(path))+"."+string(match[1])] = true
		}
		return err
	}))

	for label := range found {
		if sealedRows[label] == "" && sealedElsewhere[label] == nil && !sharePart(label, sealedWithoutAccess) {
			t.Errorf("add %s to sealedRows and give it a row, or else to sealedWithoutAccess", label)
		}
	}

	for label, name := range sealedRows {
		assert.True(t, found[label], "nothing is sealed as %s, or credentialRows lacks %q", label, name)
		assert.True(t, slices.ContainsFunc(rows, func(r credentialRow) bool { return r.name == name }),
			"nothing is sealed as %s, or credentialRows lacks %q", label, name)
	}
}

func sharePart(a, b string) bool {
	return slices.ContainsFunc(strings.Fields(a), func(part string) bool { return slices.Contains(strings.Fields(b), part) })
}

// TestEveryWayToEndAccessOnEveryCredential tries each way to end access, at a node and at a gateway, on the kinds of
// credentials that the search in test/model lacks. All rounds share the node, so each one also shows that the earlier
// revocations spare what is issued later.
func TestEveryWayToEndAccessOnEveryCredential(t *testing.T) {
	t.Parallel()
	provider := newFakeProvider(t, nil)
	provider.patch("tenants/default", 200, apitest.ToJSON(object{"grant_types": append(grants.SupportedTypes(), oauth.GrantImplicit)}))
	provider.turnOn("id_jag", "default")
	provider.create("apis", object{"name": "orders", "subscription": "open", "context": "/orders"})
	edge := &gatewayFixture{fixture: provider.fixture, file: filepath.Join(t.TempDir(), "gateway.cache")}
	edge.credential = text(edge.create("gateways", object{"name": "edge"}), "credential")
	edge.startGateway()
	t.Cleanup(func() { edge.close() })
	edge.awaitReason(core.Malformed, core.Request{Token: "a.b.c"})
	idp, rows := testsaml.New(t, "urn:idp"), credentialRows()

	for round, e := range waysToEnd() {
		w := newWorld(provider, edge, idp, round)
		requests, checks := make([]core.Request, len(rows)), make([]func() bool, len(rows))
		for i, row := range rows {
			requests[i], checks[i] = row.obtain(w)
		}
		w.awaitGateway()
		for i, row := range rows { // this also fills the caches
			if checks[i] == nil {
				w.expectAccepted(requests[i], true, fmt.Sprintf("the new %s before %q", row.name, e.name))
			}
		}
		e.end(w)
		w.awaitGateway()
		for i, row := range rows {
			name, want := fmt.Sprintf("the %s after %q", row.name, e.name), !sharePart(e.parts, row.from)
			if checks[i] == nil {
				w.expectAccepted(requests[i], want, name)
			} else if got := checks[i](); got != want {
				t.Errorf("%s works: %t, want %t", name, got, want)
			}
		}
	}
}

// worldClients are the clients of a world. The user consents to the first three.
var worldClients = []string{"web", "short", "implicit", "opaque", "gate", "workload"}

// world is one round of TestEveryWayToEndAccessOnEveryCredential: its own users, clients, issuers and agent at the shared node.
type world struct {
	*fixture
	provider *fakeProvider
	edge     *gatewayFixture
	round    int
	key      *testproof.Key
	idp      testsaml.Server
	wiki     testsaml.Server // an application that signs users in by SAML
	secrets  map[string]string
	users    []string // IDs: one from the provider, who is signed in, and one with a password
	issuers  []string
	agent    testAgent
	login    Response // of the client web
	app      string
	sid      string
	keyID    string
}

func newWorld(provider *fakeProvider, edge *gatewayFixture, idp *testsaml.Server, round int) *world {
	w := &world{
		fixture: provider.fixture, provider: provider, edge: edge, round: round, key: testproof.New(provider.t),
		idp: *idp, wiki: *idp, secrets: map[string]string{},
	}

	first := provider.login(object{"sub": w.id("ada"), "oid": w.id("ada")})
	w.sid = text(first, "sid")
	w.users = []string{text(first, "sub"), text(w.create("users", object{"username": w.id("pat"), "password": phrase}), "id")}
	w.app = strings.TrimPrefix(w.createApp(w.id("Shop"), object{"owner": w.users[0], "groups": []string{"team"}}), apps+"/")
	w.agent = w.newAgent(w.id("agent"), w.users[0], nil)

	code, own := oauth.GrantAuthorizationCode, oauth.GrantClientCredentials
	for id, more := range map[string]object{
		"web": {"backchannel_token_delivery_mode": "poll", "grant_types": []oauth.GrantType{
			code, own, oauth.GrantRefreshToken, oauth.GrantTokenExchange, oauth.GrantDeviceCode, oauth.GrantCIBA,
			oauth.GrantJWTBearer, oauth.GrantSAML2Bearer,
		}},
		"short": {"grant_types": []oauth.GrantType{code}, "subject_type": "pairwise"},
		"opaque": {
			"grant_types": []oauth.GrantType{oauth.GrantTokenExchange}, "redirect_uris": nil, "access_token_format": "opaque",
			"token_exchange_subjects": []string{w.issuer},
		},
		"implicit": {"grant_types": []oauth.GrantType{oauth.GrantImplicit}, "response_types": []string{"id_token token"}},
		"gate": {"grant_types": []oauth.GrantType{oauth.GrantTokenExchange, oauth.GrantPassword, oauth.GrantJWTBearer},
			"token_exchange_subjects": []string{w.issuer},
			"skip_consent":            true, "redirect_uris": nil},
		"workload": {"grant_types": []oauth.GrantType{own}, "token_endpoint_auth_method": "workload_jwt", "redirect_uris": nil},
	} {
		w.secrets[id] = text(w.create("clients", testproof.WithChanges(object{
			"client_id": w.id(id), "application": w.app, "approved": true, "redirect_uris": []string{callback},
			"scope": "openid read offline_access", "id_token_signed_response_alg": "ES256",
		}, more)), "client_secret")
	}

	w.issuers = []string{"urn:" + w.id("jobs"), "urn:" + w.id("idp"), "urn:" + w.id("staff")}
	w.idp.ID = w.issuers[1]
	w.create("trusted-issuers", object{
		"issuer": w.issuers[0], "jwks": json.RawMessage(w.key.JWKS(w.t, "k1")), "token_exchange": true, "client_id": w.id("workload"),
	})
	w.create("trusted-issuers", object{
		"issuer": w.issuers[1], "kind": "saml", "metadata": w.idp.MetadataAsIDP(w.t), "shares_subjects_with": w.issuers[0],
	})
	w.create("trusted-issuers", object{
		"issuer": w.issuers[2], "jwks": json.RawMessage(w.key.JWKS(w.t, "k1")), "token_exchange": true, "map_to_user": true,
	})

	w.wiki.ID = "https://" + w.id("wiki") + ".example"
	w.addServiceProvider(&w.wiki, false)
	w.trustOwnProvider()
	w.issuers = append(w.issuers, pathName(w.issuer+saml.MetadataPath))

	w.login = w.signIn("web", "openid read")
	return w
}

func (w *world) id(name string) string { return fmt.Sprint(name, w.round) }

func (w *world) as(client string) *Client {
	return w.AsClient(w.id(client), w.secrets[client])
}

func (w *world) token(client string, form url.Values) Response {
	w.t.Helper()
	return w.as(client).Await(200, "POST", "/oauth2/token", form)
}

// authorize returns the redirect that answers an authorization request, and consents if it is asked.
func (w *world) authorize(client, scope string, pairs ...string) *testbrowser.Page {
	w.t.Helper()
	p := w.Open(w.t, authorizePath(append(pairs, "client_id", w.id(client), "scope", scope)...))
	if p.ExternalURL == nil {
		p = w.SubmitForm(w.t, p, "decision", "allow")
	}
	return p
}

func (w *world) signIn(client, scope string) Response {
	w.t.Helper()
	return w.token(client, codeForm(callbackParams(w.t, w.authorize(client, scope)).Get("code")))
}

func (w *world) approveDevice() url.Values {
	authorization := w.as("web").Await(200, "POST", "/oauth2/device_authorization", "scope=read")
	page := w.Open(w.t, strings.TrimPrefix(authorization.Field("verification_uri_complete"), w.node.URL))
	expectTexts(w.t, w.SubmitForm(w.t, w.SubmitForm(w.t, page), "decision", "allow"), "Access allowed")
	return newForm("grant_type", string(oauth.GrantDeviceCode), "device_code", authorization.Field("device_code"))
}

func (w *world) approveCIBA() url.Values {
	authorization := w.as("web").Await(200, "POST", "/oauth2/bc-authorize",
		newForm("scope", "openid read", "id_token_hint", w.login.Field("id_token")))
	expectTexts(w.t, w.SubmitForm(w.t, w.Open(w.t, "/requests"), "decision", "allow"), "Access allowed")
	return newForm("grant_type", string(oauth.GrantCIBA), "auth_req_id", authorization.Field("auth_req_id"))
}

// assert returns a JWT of the world's trusted issuer, with changes to its header and its claims.
func (w *world) assert(header, claims object) string {
	now := time.Now().Unix()
	return w.key.Sign(w.t, testproof.WithChanges(object{"alg": "ES256", "kid": "k1"}, header),
		testproof.WithChanges(object{
			"iss": w.issuers[0], "sub": w.id("job"), "aud": w.issuer, "jti": rand.Text(), "iat": now, "exp": now + 3000,
		}, claims))
}

// vouch returns a trusted issuer's JWT for the user with a password.
func (w *world) vouch() string { return w.assert(nil, object{"iss": w.issuers[2], "sub": w.id("pat")}) }

func (w *world) vouchedIDTokenForm() url.Values {
	form := assertionForm(w.vouch())
	form.Set("scope", "openid read")
	return idTokenForm(w.token("gate", form))
}

// delegateTo exchanges a client's own token, with a trusted issuer's JWT as the actor token.
func (w *world) delegateTo(actor string) Response {
	own := w.token("web", newForm("grant_type", "client_credentials")).Field("access_token")
	return w.token("web", agentExchangeForm(own, "actor_token", actor, "actor_token_type", agentJWT))
}

func (w *world) samlForm() url.Values {
	g := w.idp.NewGrant(w.issuer, "")
	g.Recipient = w.issuer + "/oauth2/token"
	g.Subject.Value = w.id("job")
	g.Life = 3000
	signed, err := w.idp.SignAssertion(g)
	require.NoError(w.t, err)
	return newForm("grant_type", string(oauth.GrantSAML2Bearer), "assertion", base64.RawURLEncoding.EncodeToString(signed))
}

// trustOwnProvider lets the client web use the assertions of the world's application. All rounds share this record.
func (w *world) trustOwnProvider() {
	w.Send("DELETE", "/admin/v1/trusted-issuers/"+pathName(w.issuer+saml.MetadataPath), nil) // it may be gone
	w.create("trusted-issuers", object{
		"issuer": w.issuer + saml.MetadataPath, "kind": "saml", "audiences": []string{w.wiki.ID}, "clients": []string{w.id("web")},
	})
}

func (w *world) ownAssertionForm() url.Values {
	form := samlGrantForm(responseIn(w.t, w.Open(w.t, w.wiki.LoginURL(w.t))))
	form.Set("scope", "read")
	return form
}

func refreshForm(login Response) url.Values {
	return newForm("grant_type", "refresh_token", "refresh_token", login.Field("refresh_token"))
}

func idTokenForm(login Response) url.Values {
	return agentExchangeForm(login.Field("id_token"), "subject_token_type", string(oauth.TypeIDToken))
}

func keyIDOf(t *testing.T, token string) string {
	var header struct{ Kid string }
	raw, err := base64.RawURLEncoding.DecodeString(token[:strings.Index(token, ".")])
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(raw, &header))
	return header.Kid
}

func (w *world) each(ids []string, do func(id string)) {
	for _, id := range ids {
		do(id)
	}
}

func (w *world) revoke(field string, target any) {
	w.t.Helper()
	w.Await(200, "POST", "/admin/v1/revocations", object{field: target})
}

func (w *world) remove(path string) {
	w.t.Helper()
	w.Await(204, "DELETE", "/admin/v1/"+path, nil)
}

func (w *world) switchOffAndOn(path string) {
	w.t.Helper()
	w.patch(path, 200, `{"enabled":false}`)
	w.patch(path, 200, `{"enabled":true}`)
}

// awaitGateway returns when the gateway has all events so far.
func (w *world) awaitGateway() {
	w.t.Helper()
	testwait.Until(w.t, "the gateway has all events", func() bool { return w.edge.g.Status().Head == w.node.LocalView().Head() })
}

// expectAccepted checks what the node and the gateway say of a token or an API key.
func (w *world) expectAccepted(r core.Request, want bool, name string) {
	w.t.Helper()
	var atNode bool
	if r.APIKey != "" {
		atNode = w.Await(200, "POST", "/admin/v1/explain", object{
			"token": r.APIKey, "api": r.API, "method": r.Method, "url": r.URL,
		}).Field("reason") == ""
	} else {
		atNode = w.Await(200, "POST", "/oauth2/introspect", newForm("token", r.Token)).JSON["active"] == true
	}
	reason := w.edge.reason(r)
	assert.Equal(w.t, want, atNode, "%s: %q", name, reason)
	assert.Equal(w.t, want, reason == "", "%s: %q", name, reason)
}

func (w *world) awaitNextSecond() {
	second := w.node.LocalView().Clock() / 1000
	testwait.Until(w.t, "a new assertion has a later iat", func() bool { return time.Now().Unix() > second })
}

// deleteAndUndelete deletes a record, brings it back from the bin, and enables it. id is escaped as in a path.
func (w *world) deleteAndUndelete(kind, id string) {
	w.t.Helper()
	w.Await(204, "DELETE", pathOfKind(kind)+"/"+id, nil)
	w.undelete(pathOfKind(kind) + "/" + id)
}
