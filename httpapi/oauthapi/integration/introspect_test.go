package integration

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/verify"
)

func (resp *response) wantInactive(t *testing.T) {
	t.Helper()
	resp.expectStatus(t, 200, "")
	// byte-equal, whatever the reason
	assert.Equal(t, `{"active":false}`, resp.text)
}

// forEachTokenFormat registers a client of each token format and runs test with it.
func forEachTokenFormat(t *testing.T, test func(t *testing.T, n *node, id, secret string)) {
	t.Helper()
	for _, form := range []string{"jwt", "opaque"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			n := start(t)
			r := orders
			r.AccessTokenFormat = form
			test(t, n, "orders", n.createClient(t, r))
		})
	}
}

func TestIntrospectionDependsOnTheCaller(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, n *node, id, secret string) {
		token := n.token(t, id, secret, "&audience=orders-api")
		resp := n.introspect(t, id, secret, token)
		resp.expectStatus(t, 200, "")
		assert.Subset(t, resp.json, map[string]any{"active": true, "sub": "orders", "scope": "read write"})
		assert.Nil(t, resp.json["ev"])
		api := n.createClient(t, clients.Registration{ClientID: "orders-api"})
		got := n.introspect(t, "orders-api", api, token)
		assert.Equal(t, true, got.json["active"], "the API it is for: %s", got.text)
		other := n.createClient(t, clients.Registration{ClientID: "other"})
		n.introspect(t, "other", other, token).wantInactive(t)
		audit := n.createClient(t, clients.Registration{ClientID: "audit", Introspection: "any"})
		got = n.introspect(t, "audit", audit, token)
		assert.Equal(t, true, got.json["active"], "a client that may see any: %s", got.text)
		gw := n.do(t, "POST", oauthapi.IntrospectPath, "token="+token, "Authorization", "bearer "+gatewayKey)
		assert.Equal(t, true, gw.json["active"])
		assert.NotNil(t, gw.json["ev"])
		assert.NotNil(t, gw.json["gid"])
		for _, input := range []string{
			"x", token + "x", token[:len(token)-1], " " + token, strings.ToUpper(token), "kr1_" + strings.Repeat("A", 59),
		} {
			n.introspect(t, id, secret, input).wantInactive(t)
		}
	})
}

func TestInvalidIntrospectionRequestsAreRefused(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	n.createClient(t, clients.Registration{ClientID: "spa", AuthMethod: "none"})
	token := n.token(t, "orders", secret, "")
	body := "token=" + token
	auth := []string{"Authorization", basicAuth("orders", secret)}

	tests := []struct {
		name, method, path, body string
		header                   []string
		status                   int
		code                     string
	}{
		{"nobody asks", "POST", oauthapi.IntrospectPath, body, nil, 401, "invalid_client"},
		{"a wrong secret", "POST", oauthapi.IntrospectPath, body, []string{"Authorization", basicAuth("orders", "x")}, 401, "invalid_client"},
		{"a public client", "POST", oauthapi.IntrospectPath, body + "&client_id=spa", nil, 401, "invalid_client"},
		{"an unknown bearer credential", "POST", oauthapi.IntrospectPath, body, []string{"Authorization", "Bearer abc"}, 401, "invalid_token"},
		{"a bearer credential with odd bytes", "POST", oauthapi.IntrospectPath, body, []string{"Authorization", "Bearer a b"}, 401, "invalid_token"},
		{"a bearer credential does not make up for a wrong secret", "POST", oauthapi.IntrospectPath,
			body + "&client_id=orders&client_secret=x", []string{"Authorization", "Bearer " + gatewayKey}, 401, "invalid_client"},
		{"no token", "POST", oauthapi.IntrospectPath, "", auth, 400, "invalid_request"},
		{"an empty token", "POST", oauthapi.IntrospectPath, "token=", auth, 400, "invalid_request"},
		{"a GET", "GET", oauthapi.IntrospectPath + "?" + body, "", auth, 405, "invalid_request"},
		{"the token in the query", "POST", oauthapi.IntrospectPath + "?" + body, body, auth, 400, "invalid_request"},
		{"a hint that is wrong", "POST", oauthapi.IntrospectPath, body + "&token_type_hint=refresh_token", auth, 200, ""},
		{"a hint that nobody knows", "POST", oauthapi.IntrospectPath, body + "&token_type_hint=x", auth, 200, ""},
		{"a GET", "GET", oauthapi.RevokePath + "?" + body, "", auth, 405, "invalid_request"},
		{"revoke without a client", "POST", oauthapi.RevokePath, body, nil, 401, "invalid_client"},
		{"revoke without a token", "POST", oauthapi.RevokePath, "", auth, 400, "invalid_request"},
		{"two credentials", "POST", oauthapi.RevokePath, body + "&client_secret=x", auth, 400, "invalid_request"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			resp := n.do(t, tt.method, tt.path, tt.body, tt.header...)
			resp.expectStatus(t, tt.status, tt.code)

			challenge := resp.header.Get("WWW-Authenticate")
			basic, bearer := strings.HasPrefix(challenge, `Basic realm="keyraft"`), strings.Contains(challenge, `Bearer realm="keyraft"`)
			usedBasic := len(tt.header) > 1 && strings.HasPrefix(tt.header[1], "Basic ")
			if tt.status == 401 {
				assert.Equal(t, usedBasic, basic, "whether %q offers Basic", challenge)
				assert.Equal(t, tt.code == "invalid_token", bearer, "whether %q offers Bearer", challenge)
			} else {
				assert.Empty(t, challenge)
			}
		})
	}
}

// TestRevokedTokenIsInactiveOnEveryNode checks that a token is inactive on every node, including a lagging one,
// once revocation returns 2xx.
func TestRevokedTokenIsInactiveOnEveryNode(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, n *node, id, secret string) {
		revoke := func(id, secret, token string) *response {
			return n.do(t, "POST", oauthapi.RevokePath, "token_type_hint=x&token="+url.QueryEscape(token), "Authorization", basicAuth(id, secret))
		}
		token, other := n.token(t, id, secret, ""), n.token(t, id, secret, "")
		stranger := n.createClient(t, clients.Registration{ClientID: "stranger"})
		revoke("stranger", stranger, token).expectStatus(t, 400, "unauthorized_client")
		assert.Equal(t, true, n.introspect(t, id, secret, token).json["active"], "a stranger's try took the token back")
		second := serve(t, n.testEnv)
		n.lagging.Store(n.view()) // what Local views see from now on
		resp := revoke(id, secret, token)
		resp.expectStatus(t, 200, "")
		assert.Empty(t, resp.text)
		second.introspect(t, id, secret, token).wantInactive(t)
		assert.Equal(t, true, n.introspect(t, id, secret, other).json["active"], "another token of the client went along")
		for _, again := range []string{token, "unknown", "a.b.c", "kr1_x", strings.Repeat("a", 20_000)} {
			got := revoke(id, secret, again)
			assert.Equal(t, 200, got.status, got.text)
		}
		assert.False(t, n.halted.Load(), "halted")
	})
}

// TestRevokingARefreshTokenEndsItsGrant checks that revoking any refresh token revokes its whole grant and no other.
func TestRevokingARefreshTokenEndsItsGrant(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	auth := basicAuth("web", p.secret)
	revoke := func(auth, token string) *response {
		return p.do(t, "POST", oauthapi.RevokePath, "token="+url.QueryEscape(token), "Authorization", auth)
	}
	refresh := func(token string) *response {
		return p.do(t, "POST", oauthapi.TokenPath, "grant_type=refresh_token&refresh_token="+token, "Authorization", auth)
	}
	stranger := p.createClient(t, clients.Registration{ClientID: "stranger"})

	for _, replaced := range []bool{false, true} {
		first, other := p.redeem("openid", ""), p.redeem("openid", "")
		shown := first.json["refresh_token"].(string)
		second := refresh(shown)
		second.expectStatus(t, 200, "")
		last := second.json["refresh_token"].(string)
		if !replaced {
			shown = last
		}

		revoke(basicAuth("stranger", stranger), shown).expectStatus(t, 400, "unauthorized_client")
		forged := shown[:len(shown)-6] + "AAAAAA"
		revoke(auth, forged).expectStatus(t, 200, "")
		assert.Equal(t, true, p.introspect(t, "web", p.secret, second.json["access_token"].(string)).json["active"],
			"a stranger's or a forged token ended the grant")

		revoke(auth, shown).expectStatus(t, 200, "")
		for _, resp := range []*response{first, second} {
			p.introspect(t, "web", p.secret, resp.json["access_token"].(string)).wantInactive(t)
		}
		refresh(last).expectStatus(t, 400, "invalid_grant")
		revoke(auth, shown).expectStatus(t, 200, "") // once more
		refresh(other.json["refresh_token"].(string)).expectStatus(t, 200, "")
	}
}

// TestRevocationCoversTheSecondECDSASignature checks that revocation also covers the token's second valid ECDSA
// signature.
func TestRevocationCoversTheSecondECDSASignature(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	token := n.token(t, "orders", secret, "")
	twin := negateSignatureS(t, token)
	require.NotEqual(t, token, twin, "the twin is the token itself")
	require.Equal(t, true, n.introspect(t, "orders", secret, twin).json["active"], "the twin does not verify, so this test shows nothing")
	n.do(t, "POST", oauthapi.RevokePath, "token="+token, "Authorization", basicAuth("orders", secret)).expectStatus(t, 200, "")
	n.introspect(t, "orders", secret, twin).wantInactive(t)
}

func TestKeysAndMetadataArePublished(t *testing.T) {
	t.Parallel()
	n := start(t)
	jwks := n.do(t, "GET", oauthapi.JWKSPath, "")
	assert.Equal(t, 200, jwks.status, "%v", jwks.header)
	assert.Equal(t, "public, max-age=300", jwks.header.Get("Cache-Control"))
	keys, err := verify.ParseJWKS([]byte(jwks.text))
	require.NoError(t, err)
	assert.Len(t, keys, 2)
	assert.NotContains(t, jwks.text, `"d"`, "a private member is published")

	root := n.do(t, "GET", oauthapi.MetadataPath, "")
	openid := n.do(t, "GET", oauthapi.OpenIDPath, "")
	assert.Equal(t, openid.text, root.text)
	assert.Equal(t, 200, root.status)
	for name, want := range map[string]string{
		"issuer": issuer, "token_endpoint": issuer + "/oauth2/token", "introspection_endpoint": issuer + "/oauth2/introspect",
		"revocation_endpoint": issuer + "/oauth2/revoke", "jwks_uri": issuer + "/oauth2/jwks",
	} {
		assert.Equal(t, want, root.json[name], name)
	}

	var doc struct {
		Grants  []string `json:"grant_types_supported"`
		Methods []string `json:"token_endpoint_auth_methods_supported"`
		Intro   []string `json:"introspection_endpoint_auth_methods_supported"`
	}
	require.NoError(t, json.Unmarshal([]byte(root.text), &doc))
	assert.Equal(t, []string{
		"client_credentials", "authorization_code", "refresh_token", "urn:ietf:params:oauth:grant-type:jwt-bearer",
		"urn:ietf:params:oauth:grant-type:saml2-bearer", "urn:ietf:params:oauth:grant-type:token-exchange", "kerberos", deviceGrant, cibaGrant,
	}, doc.Grants)
	assert.Equal(t, []string{"client_secret_basic", "client_secret_post", "client_secret_jwt", "private_key_jwt", "none"}, doc.Methods)
	assert.NotContains(t, doc.Intro, "none")
}

func TestDiscoveryDescribesItsTenant(t *testing.T) {
	t.Parallel()
	n := start(t)
	for _, path := range []string{
		"/t/acme" + oauthapi.MetadataPath, oauthapi.MetadataPath + "/t/acme", "/t/acme" + oauthapi.OpenIDPath, "/t/acme" + oauthapi.JWKSPath,
	} {
		assert.Equal(t, 404, n.do(t, "GET", path, "").status, "%s before there is such a tenant", path)
	}

	n.lagging.Store(n.view())
	addTenant(t, n, "acme")
	for _, path := range []string{"/t/acme" + oauthapi.MetadataPath, oauthapi.MetadataPath + "/t/acme", "/t/acme" + oauthapi.OpenIDPath} {
		resp := n.do(t, "GET", path, "")
		assert.Equal(t, 200, resp.status, "%s: %s", path, resp.text)
		assert.Equal(t, issuer+"/t/acme", resp.json["issuer"], path)
		assert.Equal(t, issuer+"/t/acme/oauth2/jwks", resp.json["jwks_uri"], path)
	}

	// Tenant-wide requirements appear only in that tenant's metadata.
	demands := []string{"require_pushed_authorization_requests", "require_signed_request_object"}
	acme := n.view().Tenant("acme")
	n.must(t, &command.PutTenant{
		Tenant: &state.Tenant{Id: "acme", Settings: &state.TenantSettings{RequirePar: true, RequireRequestObject: true}},
		Expect: acme.GetGeneration(),
	})
	n.lagging.Store(nil)
	for path, want := range map[string]bool{"/t/acme" + oauthapi.MetadataPath: true, oauthapi.MetadataPath: false} {
		resp := n.do(t, "GET", path, "")
		for _, name := range demands {
			assert.Equal(t, want, resp.json[name], "%s: %s", path, name)
		}
	}
}

func TestRoutesRefuseIncompleteDeps(t *testing.T) {
	t.Parallel()
	_, err := oauthapi.Routes(oauthapi.Deps{})
	assert.Error(t, err, "routes of nothing were made")
}
