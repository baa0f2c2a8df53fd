package integration

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// clientEndpoints are the paths that authenticate a client.
var clientEndpoints = []string{
	oauthapi.TokenPath, oauthapi.RevokePath, oauthapi.IntrospectPath, oauthapi.PARPath, oauthapi.DeviceAuthorizationPath,
	oauthapi.BackchannelPath, "/oauth2/agents", "/oauth2/agents/stop", "/token", "/revoke", "/oauth2/device_authorize",
}

// anyForm takes a request to the authentication of its client at each of clientEndpoints.
const anyForm = tokenForm + "&token=x"

func startWithWSO2Paths(t *testing.T) *node {
	t.Helper()
	n := start(t)
	old := n.view().Tenant("default")
	tenant := proto.CloneOf(old)
	tenant.Settings = &state.TenantSettings{Wso2Compatibility: true}
	n.must(t, &command.PutTenant{Tenant: tenant, Expect: old.GetGeneration()})
	return n
}

func (n *node) assertionFor(t *testing.T, keys *keyPair, client, audience string) string {
	t.Helper()
	claims := map[string]any{"iss": client, "sub": client, "aud": audience, "jti": rand.Text(), "exp": n.now().Unix() + 60}
	return "&client_assertion_type=" + url.QueryEscape(oauth.ClientAssertionJWT) + "&client_assertion=" + keys.sign(t, "", claims)
}

// TestAnEmptyBasicPasswordIsNoSecret sends what requests-oauthlib 2.0.0 and Go's x/oauth2 send for a client without one.
func TestAnEmptyBasicPasswordIsNoSecret(t *testing.T) {
	t.Parallel()
	n, keys := startWithWSO2Paths(t), newKeyPair(t)
	n.createClient(t, clients.Registration{ClientID: "spa", AuthMethod: "none"})
	n.createClient(t, clients.Registration{ClientID: "signer", AuthMethod: "private_key_jwt", JWKS: keys.jwks})
	secret := n.createClient(t, orders)
	for _, path := range clientEndpoints {
		send := func(id, more string) *response {
			return n.do(t, "POST", path, anyForm+more, "Authorization", basicAuth(id, ""))
		}
		assert.Equal(t, n.do(t, "POST", path, anyForm+"&client_id=spa").text, send("spa", "").text, path)
		assert.Equal(t, send("spa", "").text, send("spa", "&client_id=spa").text, path)
		assert.Equal(t, send("spa", "").text, send("", "&client_id=spa").text, path)
		assert.NotEqual(t, 401, send("signer", n.assertionFor(t, keys, "signer", issuer)).status, path)
		assert.NotEqual(t, 401, send("orders", "&client_secret="+secret).status, path)

		send("orders", "").expectStatus(t, 401, "invalid_client")
		send("signer", "").expectStatus(t, 401, "invalid_client")
		send("", "").expectStatus(t, 401, "invalid_client")
		send("orders", "&client_id=spa").expectStatus(t, 401, "invalid_client")
		send("spa", "&client_id=orders&client_secret="+secret).expectStatus(t, 401, "invalid_client")
		send("spa", n.assertionFor(t, keys, "signer", issuer)).expectStatus(t, 401, "invalid_client")
	}
}

// TestOnlyAClientThatUsedTheHeaderIsChallenged keeps the error visible in openid-client 6, which reports a challenge in its place.
func TestOnlyAClientThatUsedTheHeaderIsChallenged(t *testing.T) {
	t.Parallel()
	n := startWithWSO2Paths(t)
	for _, path := range clientEndpoints {
		for _, more := range []string{"", "&client_id=nobody&client_secret=x", n.assertionFor(t, newKeyPair(t), "nobody", issuer)} {
			resp := n.do(t, "POST", path, anyForm+more)
			resp.expectStatus(t, 401, "invalid_client")
			assert.Empty(t, resp.header.Values("WWW-Authenticate"), path)
		}
		resp := n.do(t, "POST", path, anyForm, "Authorization", basicAuth("nobody", "x"))
		resp.expectStatus(t, 401, "invalid_client")
		assert.Regexp(t, `^Basic realm=.*, error="invalid_client", error_description="client auth`, resp.header.Get("WWW-Authenticate"), path)
	}
}

func TestAnAssertionMayNameTheCalledEndpointOnlyWhereAllowed(t *testing.T) {
	t.Parallel()
	n, keys := startWithWSO2Paths(t), newKeyPair(t)
	n.createClient(t, clients.Registration{ClientID: "strict", AuthMethod: "private_key_jwt", JWKS: keys.jwks})
	n.createClient(t, clients.Registration{ClientID: "old", AuthMethod: "private_key_jwt", JWKS: keys.jwks, AudienceIsEndpoint: true})
	for _, path := range clientEndpoints {
		send := func(client, audience string) *response {
			return n.do(t, "POST", path, anyForm+n.assertionFor(t, keys, client, issuer+audience))
		}
		assert.NotEqual(t, 401, send("old", path).status, path)
		assert.NotEqual(t, 401, send("old", oauthapi.TokenPath).status, path)
		assert.Contains(t, send("old", oauthapi.UserinfoPath).text, "the token endpoint or the endpoint that is called", path)
		assert.Contains(t, send("strict", path).text, "assertion_audience_token_endpoint", path)
		assert.NotContains(t, send("strict", oauthapi.UserinfoPath).text, "assertion_audience_token_endpoint", path)
	}
	forRevocation := n.assertionFor(t, keys, "old", issuer+oauthapi.RevokePath)
	n.do(t, "POST", oauthapi.TokenPath, tokenForm+forRevocation).expectStatus(t, 401, "invalid_client")
}

// TestAnEmptyAnswerHasTheTypeOfJSON protects simple-oauth2 5.1.0, whose revokeAll would stop after the access token.
func TestAnEmptyAnswerHasTheTypeOfJSON(t *testing.T) {
	t.Parallel()
	n := startWithWSO2Paths(t)
	auth := basicAuth("orders", n.createClient(t, orders))
	for _, path := range []string{oauthapi.RevokePath, "/revoke"} {
		resp := n.do(t, "POST", path, "token=x", "Authorization", auth)
		require.Equal(t, 200, resp.status, resp.text)
		assert.Empty(t, resp.text)
		assert.Equal(t, "application/json", resp.header.Get("Content-Type"), path)
	}
}

func TestATokenIsRefusedInTheSchemeThatItCameWith(t *testing.T) {
	t.Parallel()
	n := start(t)
	for _, scheme := range []string{"DPoP", "Bearer", "DPoP"} {
		challenge := n.do(t, "GET", oauthapi.UserinfoPath, "", "Authorization", scheme+" revoked").header.Get("WWW-Authenticate")
		assert.True(t, strings.HasPrefix(challenge, scheme+" "), challenge)
		assert.Contains(t, challenge, `error="invalid_token"`)
	}
}

func TestErrorsAdviseOnlyWhatHelps(t *testing.T) {
	t.Parallel()
	n, keys := start(t), newKeyPair(t)
	secret := n.createClient(t, clients.Registration{
		ClientID: "job", Scope: "read", GrantTypes: []string{"client_credentials", string(oauth.GrantJWTBearer)},
	})
	const bearer = "grant_type=" + string(oauth.GrantJWTBearer) + "&assertion="
	const exchange = "grant_type=" + string(oauth.GrantTokenExchange) + "&subject_token_type=" + string(oauth.TypeJWT) + "&subject_token="
	client, own := "&client_id=job&client_secret="+secret, n.token(t, "job", secret, "")
	emptySub := keys.sign(t, "", map[string]any{"iss": "job", "sub": ""})
	for _, c := range []struct{ form, says, omits string }{
		{tokenForm + client + "&scope=openid+read", "leave it out", "register"},
		{tokenForm + client + "&scope=offline_access", "leave it out", "register"},
		{tokenForm + client + "&resource=https://api.example/%23part", "leave out the #", "audience="},
		{bearer + emptySub, "sub is empty", "trust"},
		{bearer + emptySub + client, "sub is empty", "trust"},
		{bearer + own + client, "use token exchange", "administrator"},
		{bearer, "authenticate one", "trust"},
		{exchange + own, "authenticate one", "trust"},
		{exchange + "opaque", "authenticate one", "trust"},
	} {
		resp := n.do(t, "POST", oauthapi.TokenPath, c.form)
		assert.Contains(t, resp.text, c.says)
		assert.NotContains(t, resp.text, c.omits)
	}
}
