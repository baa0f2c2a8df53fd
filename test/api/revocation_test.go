package api

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// grantsFixture has a JWT client and an opaque-token client, both with all grants, pairwise subjects
// and an application. A third client exchanges their tokens.
type grantsFixture struct {
	*fixture
	alice   string            // id
	secrets map[string]string // of the clients
}

const allGrants = `"grant_types":["authorization_code","refresh_token","client_credentials","urn:ietf:params:oauth:grant-type:device_code","urn:openid:params:grant-type:ciba"],"backchannel_token_delivery_mode":"poll"`

func newGrantsFixture(t *testing.T) *grantsFixture {
	t.Helper()
	e := &grantsFixture{fixture: newFixture(t), secrets: map[string]string{}}
	e.alice = e.userID("alice")
	for id, more := range map[string]string{
		"every": `"access_token_format":"jwt",` + allGrants,
		"plain": `"access_token_format":"opaque",` + allGrants,
		"gate":  `"grant_types":["urn:ietf:params:oauth:grant-type:token-exchange"],"token_exchange_subjects":["` + e.issuer + `"]`,
	} {
		if id != "gate" {
			more += `,"application":"shop","subject_type":"pairwise"`
		}
		client := e.Await(201, "POST", "/admin/v1/clients",
			`{"client_id":"`+id+`","redirect_uris":["`+callback+`"],"scope":"openid read offline_access","skip_consent":true,"id_token_signed_response_alg":"ES256",`+more+`}`).JSON
		e.secrets[id], _ = client["client_secret"].(string)
	}
	return e
}

// tokenAs calls the token endpoint as one of the clients.
func (e *grantsFixture) tokenAs(client string, pairs ...string) (int, map[string]any) {
	e.t.Helper()
	return e.AsClient(client, e.secrets[client]).sendJSON("POST", "/oauth2/token", newForm(pairs...))
}

// isActive introspects an access token as the operator.
func (e *grantsFixture) isActive(token any) bool {
	e.t.Helper()
	text, _ := token.(string)
	return e.Await(200, "POST", "/oauth2/introspect", url.Values{"token": {text}}).JSON["active"] == true
}

// obtainCode signs alice in and returns an authorization code for the client.
func (e *grantsFixture) obtainCode(b *testbrowser.Browser, client string) string {
	e.t.Helper()
	p := b.Open(e.t, authorizePath("client_id", client, "scope", "openid read"))
	if p.ExternalURL == nil {
		p = b.SubmitForm(e.t, p, "username", "alice", "password", phrase)
	}
	return callbackParams(e.t, p).Get("code")
}

func (e *grantsFixture) obtainTokens(b *testbrowser.Browser, client string) map[string]any {
	e.t.Helper()
	status, got := e.tokenAs(client, "grant_type", "authorization_code", "code", e.obtainCode(b, client),
		"redirect_uri", callback, "code_verifier", verifier)
	require.Equal(e.t, 200, status)
	require.NotNil(e.t, got["refresh_token"])
	return got
}

// exchangeToken returns the token that another client obtains in exchange for token.
func (e *grantsFixture) exchangeToken(token any) any {
	e.t.Helper()
	text, _ := token.(string)
	status, got := e.tokenAs("gate", "grant_type", "urn:ietf:params:oauth:grant-type:token-exchange",
		"subject_token", text, "subject_token_type", "urn:ietf:params:oauth:token-type:access_token")
	require.Equal(e.t, 200, status, "exchange: %v", got)
	return got["access_token"]
}

// revocable is a token, code, session or similar object that a revocation can invalidate.
type revocable struct {
	isValid func() bool
	of      string // revoked with the "user" or the "client"; "" for both
}

// createRevocables creates one revocable object of each kind.
func (e *grantsFixture) createRevocables(b *testbrowser.Browser) map[string]revocable {
	e.t.Helper()
	t, good := e.t, map[string]revocable{}
	redeem := func(pairs ...string) revocable {
		return revocable{isValid: func() bool { status, _ := e.tokenAs("every", pairs...); return status == 200 }}
	}
	jwt, opaque := e.obtainTokens(b, "every"), e.obtainTokens(b, "plain")
	other := e.exchangeToken(jwt["access_token"])
	good["access token"] = revocable{isValid: func() bool { return e.isActive(jwt["access_token"]) }}
	good["opaque access token"] = revocable{isValid: func() bool { return e.isActive(opaque["access_token"]) }}
	good["exchanged token"] = revocable{isValid: func() bool { return e.isActive(other) }}
	good["refresh token"] = redeem("grant_type", "refresh_token", "refresh_token", jwt["refresh_token"].(string))
	good["authorization code"] = redeem("grant_type", "authorization_code", "code", e.obtainCode(b, "every"),
		"redirect_uri", callback, "code_verifier", verifier)
	good["session"] = revocable{of: "user", isValid: func() bool {
		return callbackParams(t, b.Open(t, authorizePath("client_id", "web", "prompt", "none"))).Get("error") != "login_required"
	}}

	pushed := e.AsClient("every", e.secrets["every"]).Await(201, "POST", "/oauth2/par",
		authorizeForm("client_id", "every", "scope", "openid")).JSON["request_uri"].(string)
	good["pushed request"] = revocable{of: "client", isValid: func() bool { // no user is involved yet
		return e.newBrowser().Open(t, "/oauth2/authorize?"+url.Values{"client_id": {"every"}, "request_uri": {pushed}}.Encode()).Status == 200
	}}

	device := e.AsClient("every", e.secrets["every"]).Await(200, "POST", "/oauth2/device_authorization", "scope=openid+read").JSON
	link := strings.TrimPrefix(device["verification_uri_complete"].(string), e.node.URL)
	expectTexts(t, b.SubmitForm(t, b.SubmitForm(t, b.Open(t, link)), "decision", "allow"), "Access allowed")
	good["device request"] = redeem("grant_type", "urn:ietf:params:oauth:grant-type:device_code", "device_code", device["device_code"].(string))

	authorization := e.AsClient("every", e.secrets["every"]).Await(200, "POST", "/oauth2/bc-authorize", "scope=openid+read&login_hint=alice").JSON
	expectTexts(t, b.SubmitForm(t, b.Open(t, "/requests"), "decision", "allow"), "Access allowed")
	good["CIBA request"] = redeem("grant_type", "urn:openid:params:grant-type:ciba", "auth_req_id", authorization["auth_req_id"].(string))

	p := b.Open(t, "/portal/login?to=/users")
	require.Equal(t, "/portal/users", p.URL.Path, "%d", p.Status)
	good["portal session"] = revocable{of: "user", isValid: func() bool {
		_, who := sendAsPortal(t, b, "GET", "/portal/session", "")
		return who["signed_in"] == true
	}}
	return good
}

// TestRevocationInvalidatesEveryKind checks that revoking a user, client, application or tenant invalidates every revocable
// kind, even if it is re-enabled immediately. Objects created later are valid.
func TestRevocationInvalidatesEveryKind(t *testing.T) {
	t.Parallel()

	e := newGrantsFixture(t)
	kinds := map[string]bool{}
	for _, k := range state.RevocableKinds() {
		kinds[k.Name] = true
	}

	admin := func(method, path, body string, status int) map[string]any {
		t.Helper()
		return e.Await(status, method, "/admin/v1/"+path, body).JSON
	}
	revoke := func(body string) func() {
		return func() {
			got := admin("POST", "revocations", body, 200)
			found, _ := got["found"].(map[string]any)
			require.NotNil(t, found, body)
			require.NotNil(t, got["seq"], body)
			assert.NotNil(t, got["head"], body)
		}
	}

	for _, tt := range []struct {
		name, of string // a user's things end by the user, a client's by the client
		end      func()
	}{
		{"the user by id", "user", revoke(`{"subject":"` + e.alice + `"}`)},
		{"the user by name", "user", revoke(`{"subject":"Alice"}`)},
		{"the user by a pairwise subject", "user", nil},
		{"the user's logins", "user", func() { admin("DELETE", "users/"+e.alice+"/logins", "", 204) }},
		{"a new password", "user", func() { admin("POST", "users/"+e.alice+"/password", `{"password":"`+phrase+`"}`, 200) }},
		{"the user is disabled", "user", func() {
			admin("PATCH", "users/"+e.alice, `{"enabled":false}`, 200)
			admin("PATCH", "users/"+e.alice, `{"enabled":true}`, 200)
		}},
		{"the clients", "client", func() { revoke(`{"client_id":"every"}`)(); revoke(`{"client_id":"plain"}`)() }},
		{"the clients are disabled", "client", func() {
			for _, id := range []string{"every", "plain"} {
				admin("PATCH", "clients/"+id, `{"enabled":false}`, 200)
				admin("PATCH", "clients/"+id, `{"enabled":true}`, 200)
			}
		}},
		{"the application", "client", revoke(`{"application":"shop"}`)},
		{"the tenant", "tenant", revoke(`{"all":true}`)},
	} {
		b := e.newBrowser()
		good := e.createRevocables(b)
		if tt.end == nil {
			part := strings.Split(e.obtainTokens(b, "every")["access_token"].(string), ".")
			payload, _ := base64.RawURLEncoding.DecodeString(part[1])
			var body struct {
				Sub string `json:"sub"`
			}
			err := json.Unmarshal(payload, &body)
			require.NoError(t, err)
			require.NotEqual(t, e.alice, body.Sub)
			require.NotEmpty(t, body.Sub)
			tt.end = revoke(`{"subject":"` + body.Sub + `"}`)
		}

		tt.end()
		for kind, one := range good {
			assert.True(t, kinds[kind], "%q is no kind of state.LivingKinds", kind)
			if one.of == "" || tt.of == "tenant" || one.of == tt.of {
				assert.False(t, one.isValid(), "%s: the %s is still valid", tt.name, kind)
			}
		}
		for kind := range kinds {
			assert.NotNil(t, good[kind].isValid, "%q has no case in this test", kind)
		}

		again := e.obtainTokens(e.newBrowser(), "every")
		assert.True(t, e.isActive(again["access_token"]), "%s: what was given afterwards is revoked, too", tt.name)
	}
}
