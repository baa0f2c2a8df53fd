package api

import (
	"crypto/mldsa"
	"crypto/rand"
	"crypto/sha3"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// publishedAlgs fetches the key set as a verifier does, and returns the algorithm of each key.
func (c *Client) publishedAlgs() (algs []string) {
	c.t.Helper()
	keys, err := verify.ParseJWKS([]byte(c.As("").Await(200, "GET", "/oauth2/jwks", nil).Body))
	require.NoError(c.t, err)
	for _, k := range keys {
		algs = append(algs, k.Alg)
	}
	return algs
}

func (c *Client) chooseAlg(alg string) Response {
	c.t.Helper()
	return c.Await(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"access_token_signed_response_alg": alg})
}

// sendWithProof sends a request with a DPoP proof, once more if the node asks for a nonce, and requires success.
func (c *Client) sendWithProof(key *testproof.Key, method, path, token string, body any) Response {
	c.t.Helper()
	claims := testproof.NewClaims(method, c.BaseURL+path, time.Now().Unix())
	if token != "" {
		claims["ath"] = testproof.Hash(token)
	}
	first := c.Send(method, path, body, "DPoP", key.SignProof(c.t, claims))
	if first.Status == http.StatusOK {
		return first
	}
	claims["nonce"] = first.Header.Get("DPoP-Nonce")
	return c.Expect(200, method, path, body, "DPoP", key.SignProof(c.t, claims))
}

func TestAChangeOfAlgorithmWaitsForCachesAndSaysSo(t *testing.T) {
	t.Parallel()
	c := adminOf(t, apitest.StartDev(t))
	following := c.newSigningClient("")
	require.Equal(t, []string{"ES256"}, c.publishedAlgs())

	changed := c.chooseAlg("PS256")
	assert.Contains(t, fmt.Sprint(changed.JSON["warnings"]), "ES256 signs until")
	c.Expect(200, "PUT", "/admin/v1/tenants/default", changed.Body)
	own := c.Expect(201, "POST", "/admin/v1/clients", `{"access_token_signed_response_alg":"EdDSA"}`)
	assert.Contains(t, fmt.Sprint(own.JSON["warnings"]), "ES256 signs until")
	assert.Equal(t, []string{"ES256", "PS256", "EdDSA"}, c.publishedAlgs())
	assert.NotEmpty(t, c.findKey("PS256", "next"))
	ownAuth := apitest.BasicAuth(own.Field("client_id"), own.Field("client_secret"))
	c.expectSigned(following, "ES256")
	c.expectSigned(ownAuth, "ES256")

	c.rotateKey(200, "", "", true)
	c.expectSigned(following, "PS256")
	c.expectSigned(ownAuth, "EdDSA")
	assert.Equal(t, []string{"PS256", "EdDSA"}, c.publishedAlgs())
}

func TestTheKeyForIDTokensIsThereBeforeAClientRegistersItself(t *testing.T) {
	t.Parallel()
	for _, call := range [][3]string{{"PUT", "registration-policy", openPolicy}, {"POST", "initial-access-tokens", "{}"}} {
		c := adminOf(t, apitest.StartDev(t))
		require.Equal(t, []string{"ES256"}, c.publishedAlgs())
		require.Less(t, c.Send(call[0], "/admin/v1/"+call[1], call[2]).Status, 300)
		assert.Equal(t, []string{"ES256", "RS256"}, c.publishedAlgs(), call[1])
	}
}

func TestOnlyTheTenantBringsMLDSAIntoItsKeySet(t *testing.T) {
	t.Parallel()
	p := newRelyingParty(t)
	p.openRegistration(openPolicy)
	for _, kind := range []string{"access_token", "id_token", "userinfo", "authorization", "introspection"} {
		field := kind + "_signed_response_alg"
		assert.Contains(t, p.Expect(400, "PATCH", "/admin/v1/clients/web", map[string]any{field: "ML-DSA-44"}).Body, field)
		if kind != "access_token" {
			refusal := p.registerDynamically(400, map[string]any{"token_endpoint_auth_method": "none", field: "ML-DSA-44"})
			assert.Contains(t, refusal["error_description"], "ML-DSA needs a tenant")
		}
	}
	p.rotateKey(400, "ML-DSA-44", "", false)
	p.rotateKey(400, "ML-DSA-44", "", true)
	former := json.RawMessage(testproof.NewMLDSA(t, mldsa.MLDSA44()).JWKS(t, "old"))
	p.Expect(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"former_keys": former, "former_keys_until": time.Now().Unix() + 3600})
	assert.Equal(t, []string{"ES256", "RS256"}, p.publishedAlgs())

	offered := func(name string) any {
		return p.Expect(200, "GET", "/.well-known/openid-configuration", nil).JSON[name]
	}
	assert.Contains(t, offered("token_endpoint_auth_signing_alg_values_supported"), "ML-DSA-44")
	assert.NotContains(t, offered("id_token_signing_alg_values_supported"), "ML-DSA-44")
	p.chooseAlg("ML-DSA-44")
	assert.Contains(t, offered("id_token_signing_alg_values_supported"), "ML-DSA-44")
}

// TestATenantWorksWithItsLargestTokens uses ML-DSA-87, whose token fits no cookie.
func TestATenantWorksWithItsLargestTokens(t *testing.T) {
	t.Parallel()
	s := newFixtureWith(t, map[string]string{"dev": "true", "tokens-signing-alg": "ML-DSA-87"}, http.DefaultClient)
	auth := s.newSigningClient("")
	token := s.expectSigned(auth, "ML-DSA-87")
	g := startGatewayAt(t, &s.Client, "edge", token)
	assert.Equal(t, true, s.As(auth).Expect(200, "POST", "/oauth2/introspect", "token="+token).JSON["active"])
	s.As(auth).Expect(200, "POST", "/oauth2/revoke", "token="+token)
	testwait.Until(t, "the gateway's refusal", func() bool {
		_, err := g.Validate(t.Context(), core.Request{Token: token})
		return core.ReasonOf(err) == core.Revoked
	})

	s.create("roles", map[string]any{"name": "admin"})
	s.patchUser("alice", map[string]any{"roles": []string{"admin"}})
	browser := s.newBrowser()
	s.signInToPortal(browser)
	status, _ := sendAsPortal(t, browser, "GET", "/admin/v1/keys", "")
	assert.Equal(t, 200, status)

	p := newRelyingPartyAt(t, s)
	bound := testproof.NewMLDSA(t, mldsa.MLDSA87())
	p.registerByAdmin(map[string]any{"id_token_signed_response_alg": "ML-DSA-87"})
	form := p.codeForm(p.runFlow(p.authParams()).Get("code"))
	got := p.AsClient(p.id, p.secret).sendWithProof(bound, "POST", "/oauth2/token", "", form)
	access := got.Field("access_token")
	verifyJWT(t, got.Field("id_token"), "ML-DSA-87", "", s.Expect(200, "GET", "/oauth2/jwks", nil).Body)
	hash := base64.RawURLEncoding.EncodeToString(sha3.SumSHAKE256([]byte(access), 64)[:32])
	assert.Equal(t, hash, jwtClaims(t, got.Field("id_token"))["at_hash"], "as oauth4webapi computes it")
	s.As("DPoP "+access).sendWithProof(bound, "GET", "/oauth2/userinfo", access, nil)
}

// TestClientsAndIssuersSignWithMLDSAOrEitherNameOfEd25519 registers each Ed25519 key under the name that it does not use.
func TestClientsAndIssuersSignWithMLDSAOrEitherNameOfEd25519(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for i, key := range []*testproof.Key{
		testproof.NewEd25519(t, "EdDSA"), testproof.NewEd25519(t, "Ed25519"),
		testproof.NewMLDSA(t, mldsa.MLDSA44()), testproof.NewMLDSA(t, mldsa.MLDSA65()), testproof.NewMLDSA(t, mldsa.MLDSA87()),
	} {
		id, set := fmt.Sprint("signer", i), json.RawMessage(key.JWKS(t, "k"))
		keys, err := verify.ParseJWKS(set)
		require.NoError(t, err)
		sign := func(issuer string, more map[string]any) string {
			now := time.Now().Unix()
			claims := map[string]any{"iss": issuer, "sub": id, "aud": s.issuer, "iat": now, "nbf": now, "exp": now + 300, "jti": rand.Text()}
			return key.Sign(t, map[string]any{"alg": key.Alg, "kid": "k"}, testproof.WithChanges(claims, more))
		}
		s.create("clients", map[string]any{
			"client_id": id, "token_endpoint_auth_method": "private_key_jwt", "jwks": set, "redirect_uris": []string{callback},
			"grant_types": []string{"client_credentials", "authorization_code"}, "scope": "read",
			"token_endpoint_auth_signing_alg": keys[0].Alg, "request_object_signing_alg": keys[0].Alg,
		})
		form := withAssertion(url.Values{"grant_type": {"client_credentials"}}, sign(id, nil))
		assert.Equal(t, key.Thumbprint, issuedClaims(t, s.As("").sendWithProof(key, "POST", "/oauth2/token", "", form)).JKT, key.Alg)
		object := sign(id, map[string]any{"sub": nil, "client_id": id, "response_type": "code", "redirect_uri": callback, "scope": "read"})
		s.As("").Expect(201, "POST", "/oauth2/par", withAssertion(url.Values{"client_id": {id}, "request": {object}}, sign(id, nil)))

		issuer := "https://issuer.example/" + id
		s.trustCluster(map[string]any{"name": fmt.Sprint("issuer", i), "issuer": issuer, "jwks": set})
		s.presentPodJWT(200, sign(issuer, map[string]any{"sub": "pod"}))
	}
	assert.Equal(t, []string{"ES256", "RS256"}, s.publishedAlgs())
}

func TestARefusalNamesAnUnsupportedAlgorithm(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	jwt := testproof.New(t).Sign(t, map[string]any{"alg": "ES256K"}, map[string]any{"iss": "web", "sub": "web"})
	client := s.createMachine("exchanger", map[string]any{"grant_types": []oauth.GrantType{oauth.GrantTokenExchange}})
	causeOf := func(r Response) string {
		return s.Expect(200, "GET", refusalsPath+"?request_id="+r.Header.Get("X-Request-Id"), nil).Body
	}
	for _, kind := range []oauth.TokenType{oauth.TypeJWT, oauth.TypeAccessToken} {
		form := url.Values{"grant_type": {string(oauth.GrantTokenExchange)}, "subject_token": {jwt}, "subject_token_type": {string(kind)}}
		assert.Contains(t, causeOf(client.Expect(400, "POST", "/oauth2/token", form)), "ES256K", kind)
	}
	form := withAssertion(url.Values{"grant_type": {"client_credentials"}}, jwt)
	assert.Contains(t, causeOf(s.As("").Expect(401, "POST", "/oauth2/token", form)), "ES256K")
	g := startGatewayAt(t, &s.Client, "edge", s.expectSigned(s.newSigningClient(""), "ES256"))
	_, err := g.Validate(t.Context(), core.Request{Token: jwt})
	assert.ErrorContains(t, err, "ES256K")
}
