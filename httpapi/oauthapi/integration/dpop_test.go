package integration

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const (
	tokenURL    = issuer + oauthapi.TokenPath
	userinfoURL = issuer + oauthapi.UserinfoPath
)

func (n *node) nonce(t testing.TB) string {
	t.Helper()
	nonce, err := n.svc.DPoP.NewNonce(n.view(), "default")
	require.NoError(t, err)
	return nonce
}

// newProof returns a valid DPoP proof for the token endpoint, after applying change to its claims.
func (n *node) newProof(t testing.TB, by *testproof.Key, change map[string]any) string {
	t.Helper()
	c := testproof.WithChanges(testproof.NewClaims("POST", tokenURL, n.now().Unix()), map[string]any{"nonce": n.nonce(t)})
	return by.SignProof(t, testproof.WithChanges(c, change))
}

// requestDPoPToken requests a token for the client "orders" with a DPoP proof.
func (n *node) requestDPoPToken(t testing.TB, secret, proof string) *response {
	t.Helper()
	return n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret), "DPoP", proof)
}

func TestDPoPProofBindsTheToken(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, n *node, id, secret string) {
		key := testproof.New(t)
		resp := n.requestDPoPToken(t, secret, n.newProof(t, key, nil))
		resp.expectStatus(t, 200, "")
		token, _ := resp.json["access_token"].(string)
		require.Equal(t, "DPoP", resp.json["token_type"], "answer %s", resp.text)
		require.NotEmpty(t, token)
		if strings.Count(token, ".") == 2 {
			parsed, err := verify.Parse(token)
			require.NoError(t, err, "claims of the token")
			assert.True(t, parsed.Claims.Bound, "claims of the token")
			assert.Equal(t, key.Thumbprint, parsed.Claims.JKT, "claims of the token")
		}
		told := n.introspect(t, id, secret, token)
		cnf, _ := told.json["cnf"].(map[string]any)
		assert.Equal(t, true, told.json["active"], "introspection: %s", told.text)
		assert.Equal(t, "DPoP", told.json["token_type"], "introspection")
		assert.Equal(t, key.Thumbprint, cnf["jkt"], "introspection")
	})
}

func TestTokenEndpointValidatesProofs(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	key := testproof.New(t)

	tests := []struct {
		name, proof, code string
	}{
		{"a proof that is none", "x", "invalid_dpop_proof"},
		{"two in one header", n.newProof(t, key, nil) + "," + n.newProof(t, key, nil), "invalid_dpop_proof"},
		{"htu of another tenant", n.newProof(t, key, map[string]any{"htu": issuer + "/t/acme" + oauthapi.TokenPath}), "invalid_dpop_proof"},
		{"htu of the node's own address", n.newProof(t, key, map[string]any{"htu": "http://127.0.0.1:9763" + oauthapi.TokenPath}),
			"invalid_dpop_proof"},
		{"htm in another case", n.newProof(t, key, map[string]any{"htm": "post"}), "invalid_dpop_proof"},
		{"iat an hour ahead", n.newProof(t, key, map[string]any{"iat": n.now().Unix() + 3600}), "invalid_dpop_proof"},
		{"iat an hour ago", n.newProof(t, key, map[string]any{"iat": n.now().Unix() - 3600}), "invalid_dpop_proof"},
		{"no nonce", n.newProof(t, key, map[string]any{"nonce": nil}), "use_dpop_nonce"},
		{"a nonce that is forged", n.newProof(t, key, map[string]any{"nonce": "AAAA"}), "use_dpop_nonce"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a := n.requestDPoPToken(t, secret, tt.proof)
			a.expectStatus(t, 400, tt.code)
			nonce := a.header.Get("DPoP-Nonce")
			require.NotEmpty(t, nonce, "the answer has no nonce for the next try")
			n.requestDPoPToken(t, secret, n.newProof(t, key, map[string]any{"nonce": nonce})).expectStatus(t, 200, "")
		})
	}

	t.Run("two headers", func(t *testing.T) {
		req, err := http.NewRequestWithContext(context.Background(), "POST", "http://sts.example"+oauthapi.TokenPath,
			strings.NewReader(tokenForm))
		require.NoError(t, err)
		req.Header.Set("Authorization", basicAuth("orders", secret))
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header["DPoP"] = []string{n.newProof(t, key, nil), n.newProof(t, key, nil)}

		resp, err := n.http.Do(req)
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		var body struct{ Error string }
		err = json.NewDecoder(resp.Body).Decode(&body)
		require.NoError(t, err)
		assert.Equal(t, 400, resp.StatusCode, "%q", body.Error)
		assert.Equal(t, "invalid_dpop_proof", body.Error)
	})

	t.Run("a proof in the query is not looked at", func(t *testing.T) {
		a := n.do(t, "POST", oauthapi.TokenPath+"?dpop="+n.newProof(t, key, nil), tokenForm, "Authorization", basicAuth("orders", secret))
		assert.NotEqual(t, "DPoP", a.json["token_type"], "answer %s", a.text)
	})

	t.Run("a refused client uses no proof up", func(t *testing.T) {
		proof := n.newProof(t, key, nil)
		n.requestDPoPToken(t, "wrong", proof).expectStatus(t, 401, "invalid_client")
		n.requestDPoPToken(t, secret, proof).expectStatus(t, 200, "")
	})
}

// TestProofCannotBeReplayedAtAnotherNode checks that a proof cannot be replayed at another node's token endpoint.
func TestProofCannotBeReplayedAtAnotherNode(t *testing.T) {
	t.Parallel()
	n1 := start(t)
	two := serve(t, n1.testEnv)
	secret := n1.createClient(t, orders)
	key := testproof.New(t)
	proof := n1.newProof(t, key, nil)
	two.requestDPoPToken(t, secret, proof).expectStatus(t, 200, "")
	n1.requestDPoPToken(t, secret, proof).expectStatus(t, 400, "invalid_dpop_proof")
	two.requestDPoPToken(t, secret, proof).expectStatus(t, 400, "invalid_dpop_proof")
	n1.advanceClock(time.Minute)
	n1.requestDPoPToken(t, secret, proof).expectStatus(t, 400, "invalid_dpop_proof")

	proof = two.newProof(t, key, nil)
	n1.registerNode(two.id, nil) // that node is gone
	resp := n1.requestDPoPToken(t, secret, proof)
	resp.expectStatus(t, 400, "use_dpop_nonce")
	n1.requestDPoPToken(t, secret, n1.newProof(t, key, map[string]any{"nonce": resp.header.Get("DPoP-Nonce")})).expectStatus(t, 200, "")
}

func TestClientsWithBoundTokensGetNoOthers(t *testing.T) {
	t.Parallel()
	n := start(t)
	bound := orders
	bound.DPoPBound = true
	secret := n.createClient(t, bound)
	n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret)).expectStatus(t, 400, "invalid_dpop_proof")
	n.requestDPoPToken(t, secret, n.newProof(t, testproof.New(t), nil)).expectStatus(t, 200, "")

	tls := clients.Registration{ClientID: "tls", Scope: "read", TLSBound: true}
	secret = n.createClient(t, tls)
	n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("tls", secret)).expectStatus(t, 400, "invalid_request")
}

func TestCodesAndRefreshTokensKeepToTheirKey(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, func(r *clients.Registration) { r.AuthMethod, r.GrantTypes = "none", r.GrantTypes[:2] })
	key, other := testproof.New(t), testproof.New(t)
	post := func(form, proof string) *response {
		if proof == "" {
			return p.do(t, "POST", oauthapi.TokenPath, form+"&client_id=web")
		}
		return p.do(t, "POST", oauthapi.TokenPath, form+"&client_id=web", "DPoP", proof)
	}
	code := codeForm + p.newCode("openid read", "", key.Thumbprint)
	post(code, "").expectStatus(t, 400, "invalid_dpop_proof")                        // proof dropped at redemption
	post(code, p.newProof(t, other, nil)).expectStatus(t, 400, "invalid_dpop_proof") // another key than dpop_jkt
	resp := post(code, p.newProof(t, key, nil))                                      // neither try used the code up
	resp.expectStatus(t, 200, "")
	require.Equal(t, "DPoP", resp.json["token_type"], "answer %s", resp.text)
	require.False(t, t.Failed())
	refresh := "grant_type=refresh_token&refresh_token=" + resp.json["refresh_token"].(string)
	post(refresh, "").expectStatus(t, 400, "invalid_grant")                        // a public client's refresh with none
	post(refresh, p.newProof(t, other, nil)).expectStatus(t, 400, "invalid_grant") // with another key
	post(refresh, p.newProof(t, key, nil)).expectStatus(t, 200, "")

	t.Run("userinfo", func(t *testing.T) {
		token := resp.json["access_token"].(string)
		proof := func(by *testproof.Key, change map[string]any) string {
			c := testproof.WithChanges(testproof.NewClaims("GET", userinfoURL, p.now().Unix()),
				map[string]any{"nonce": p.nonce(t), "ath": testproof.Hash(token)})
			return by.SignProof(t, testproof.WithChanges(c, change))
		}
		used := proof(key, nil)
		good := p.do(t, "GET", oauthapi.UserinfoPath, "", "Authorization", "DPoP "+token, "DPoP", used)
		good.expectStatus(t, 200, "")
		assert.NotNil(t, good.json["sub"])
		assert.NotEmpty(t, good.header.Get("DPoP-Nonce"))
		for _, tt := range []struct{ name, scheme, proof, code string }{
			{"as bearer token", "Bearer", "", "invalid_token"},
			{"as bearer token with its proof", "Bearer", proof(key, nil), "invalid_token"},
			{"without proof", "DPoP", "", "invalid_dpop_proof"},
			{"with the proof of before", "DPoP", used, "invalid_dpop_proof"},
			{"with another key's", "DPoP", proof(other, nil), "invalid_dpop_proof"},
			{"without ath", "DPoP", proof(key, map[string]any{"ath": nil}), "invalid_dpop_proof"},
			{"with the token endpoint's", "DPoP", p.newProof(t, key, map[string]any{"ath": testproof.Hash(token)}), "invalid_dpop_proof"},
			{"without nonce", "DPoP", proof(key, map[string]any{"nonce": nil}), "use_dpop_nonce"},
		} {
			header := []string{"Authorization", tt.scheme + " " + token}
			if tt.proof != "" {
				header = append(header, "DPoP", tt.proof)
			}
			got := p.do(t, "GET", oauthapi.UserinfoPath, "", header...)
			got.expectStatus(t, 401, tt.code)
			c := got.header.Get("WWW-Authenticate")
			assert.True(t, strings.HasPrefix(c, `DPoP algs="ES256 `), "%s: challenge %q", tt.name, c)
			assert.Contains(t, c, `error="`+tt.code+`"`, tt.name)
			if (got.header.Get("DPoP-Nonce") != "") != (tt.proof != "") {
				t.Errorf("%s: nonce %q", tt.name, got.header.Get("DPoP-Nonce"))
			}
		}
		inForm := p.do(t, "POST", oauthapi.UserinfoPath, "access_token="+token, "DPoP", proof(key, map[string]any{"htm": "POST"}))
		inForm.expectStatus(t, 401, "invalid_token")
	})
}

func TestABearerTokenIsNoBoundOne(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	token := p.mustGetAccessToken("openid", "")
	proof := testproof.New(t).SignProof(t, testproof.WithChanges(testproof.NewClaims("GET", userinfoURL, p.now().Unix()),
		map[string]any{"nonce": p.nonce(t), "ath": testproof.Hash(token)}))
	p.do(t, "GET", oauthapi.UserinfoPath, "", "Authorization", "DPoP "+token, "DPoP", proof).expectStatus(t, 401, "invalid_token")
	p.userinfo(token).expectStatus(t, 200, "")
}

// TestProofNotUsedUpByARefusedGrant checks that rejected requests do not fill the replay cache.
func TestProofNotUsedUpByARefusedGrant(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	for range 3 {
		resp := n.do(t, "POST", oauthapi.TokenPath, tokenForm+"&scope=admin",
			"Authorization", basicAuth("orders", secret), "DPoP", n.newProof(t, testproof.New(t), nil))
		resp.expectStatus(t, 400, "invalid_scope")
	}
	assert.Zero(t, n.svc.DPoP.CacheSize())
}
