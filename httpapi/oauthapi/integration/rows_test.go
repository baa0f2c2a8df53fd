package integration

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestClientCredentialsGiveNoRefreshOrIDToken checks that client_credentials never gives a refresh token or ID token,
// and that invalid scopes give no token.
func TestClientCredentialsGiveNoRefreshOrIDToken(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, clients.Registration{
		ClientID: "both", Scope: "openid offline_access read", GrantTypes: []string{"client_credentials", "refresh_token", "authorization_code"},
		RedirectURIs: []string{"https://app.example/cb"}, ResponseTypes: []string{"code"},
	})
	ask := func(scope string) *response {
		return n.do(t, "POST", oauthapi.TokenPath, tokenForm+scope, "Authorization", basicAuth("both", secret))
	}

	for _, scope := range []string{
		"", "&scope=", "&scope=read", "&scope=openid", "&scope=openid+offline_access+read", "&scope=" + strings.Repeat("read+", 200) + "read",
	} {
		resp := ask(scope)
		if resp.status != 200 {
			assert.Equal(t, "invalid_scope", resp.errorCode(), "scope %.60s", scope)
		}
		assert.Nil(t, resp.json["refresh_token"], "scope %.60s", scope)
		assert.Nil(t, resp.json["id_token"], "scope %.60s", scope)
		grantedScope, _ := resp.json["scope"].(string)
		assert.NotContains(t, grantedScope, "openid", "%.60s", scope)
		assert.NotContains(t, grantedScope, "offline", "%.60s", scope)
		assert.LessOrEqual(t, strings.Count(grantedScope, "read"), 1, "%.60s", scope)
	}

	for _, input := range []string{
		"*", "read++read", "+read", "read+", "re%22ad", "re%5Cad", "read%2A", "READ", "read,openid", "r%C3%A9ad", ".*", "(a%2B)%2B%24",
	} {
		ask("&scope="+input).expectStatus(t, 400, "invalid_scope")
	}
	for _, input := range []string{"re%00ad", "re%0Aad", "re%0D%0Aad", "re%7Fad"} {
		ask("&scope="+input).expectStatus(t, 400, "invalid_request")
	}

	assert.Equal(t, 413, ask("&scope="+strings.Repeat("a", 1<<20)).status, "1 MiB of scope")
}

// TestPushedRequestsProofBindsTheCode checks that the proof's key must match dpop_jkt, if given, and binds the
// resulting code. Neither the proof nor the assertion can be replayed.
func TestPushedRequestsProofBindsTheCode(t *testing.T) {
	t.Parallel()
	n := start(t)
	keys, key, other := newKeyPair(t), testproof.New(t), testproof.New(t)
	n.createClient(t, clients.Registration{
		ClientID: "pushes", AuthMethod: "private_key_jwt", JWKS: keys.jwks, Scope: "openid", GrantTypes: []string{"authorization_code"},
		RedirectURIs: []string{"https://app.example/cb"}, ResponseTypes: []string{"code"},
	})

	serial := 0
	push := func(assertion, extra, proof string) *response {
		if assertion == "" {
			serial++
			assertion = n.assertionParams(t, keys, "pushes", fmt.Sprint("par", serial))
		}
		return n.do(t, "POST", oauthapi.PARPath, "response_type=code&scope=openid&redirect_uri=https%3A%2F%2Fapp.example%2Fcb"+extra+assertion, "DPoP", proof)
	}
	proof := func(by *testproof.Key, change map[string]any) string {
		return n.newProof(t, by, testproof.WithChanges(map[string]any{"htu": issuer + oauthapi.PARPath}, change))
	}

	push("", "", "").expectStatus(t, 201, "")
	push("", "&dpop_jkt="+key.Thumbprint, proof(key, nil)).expectStatus(t, 201, "")
	push("", "&dpop_jkt="+key.Thumbprint, proof(other, nil)).expectStatus(t, 400, "invalid_dpop_proof")
	push("", "&dpop_jkt=short", "").expectStatus(t, 400, "invalid_request")

	for name, input := range map[string]string{
		"for the token endpoint": n.newProof(t, key, nil), "of another method": proof(key,
			map[string]any{"htm": "GET"}), "of an hour ago": proof(key, map[string]any{"iat": n.now().Unix() - 3600}), "no JWT": "x",
	} {
		resp := push("", "", input)
		assert.Equal(t, 400, resp.status, "a proof %s: %s", name, resp.text)
		assert.Equal(t, "invalid_dpop_proof", resp.errorCode(), "a proof %s", name)
	}

	used := proof(key, nil)
	push("", "", used).expectStatus(t, 201, "")
	push("", "", used).expectStatus(t, 400, "invalid_dpop_proof")

	once := n.assertionParams(t, keys, "pushes", "once")
	push(once, "", "").expectStatus(t, 201, "")
	push(once, "", "").expectStatus(t, 401, "invalid_client")

	// A request too long for a URL is rejected before anything is consumed.
	var long []string
	for i := range 70 {
		long = append(long, fmt.Sprintf(`"%d%s":null`, i, strings.Repeat("c", 100)))
	}
	used, once = proof(key, nil), n.assertionParams(t, keys, "pushes", "of a long one")
	push(once, "&claims="+url.QueryEscape(`{"userinfo":{`+strings.Join(long, ",")+`}}`), used).expectStatus(t, 413, "invalid_request")
	push(once, "", used).expectStatus(t, 201, "")
}

// TestUserinfoRefusesAnotherTenantsToken checks that a token is valid only at its own tenant's userinfo endpoint.
func TestUserinfoRefusesAnotherTenantsToken(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	addTenant(t, p.node, "acme")
	token := p.mustGetAccessToken("openid", "")
	p.userinfo(token).expectStatus(t, 200, "")
	p.do(t, "GET", "/t/acme"+oauthapi.UserinfoPath, "", "Authorization", "Bearer "+token).expectStatus(t, 401, "invalid_token")
}
