package api

import (
	"crypto/rand"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const (
	formerTokenURL    = "https://id.example/token"
	formerUserinfoURL = "https://id.example/me"
)

// sendProofFor posts with a DPoP proof that names htu, and repeats that with the server's nonce.
func (c *Client) sendProofFor(key *testproof.Key, htu, path, token string, body any) Response {
	c.t.Helper()
	claims := testproof.NewClaims("POST", htu, time.Now().Unix())
	if token != "" {
		claims["ath"] = testproof.Hash(token)
	}
	got := c.Send("POST", path, body, "DPoP", key.SignProof(c.t, claims))
	if got.Field("error") != "use_dpop_nonce" {
		return got
	}
	claims["nonce"] = got.Header.Get("DPoP-Nonce")
	return c.Send("POST", path, body, "DPoP", key.SignProof(c.t, claims))
}

func TestAProofMayNameTheFormerURLOfItsOwnEndpoint(t *testing.T) {
	t.Parallel()
	p, key := newRelyingParty(t), testproof.New(t)
	p.registerByAdmin(nil)
	redeem := func(htu string) Response {
		form := p.codeForm(p.runFlow(p.authParams()).Get("code"))
		return p.AsClient(p.id, p.secret).sendProofFor(key, htu, "/oauth2/token", "", form)
	}
	assert.Equal(t, "invalid_dpop_proof", redeem(formerTokenURL).Field("error"), "without the setting")

	p.Expect(200, "PATCH", defaultTenant, object{"former_token_endpoint": formerTokenURL, "former_userinfo_endpoint": formerUserinfoURL})
	assert.Equal(t, 200, redeem(p.issuer+"/oauth2/token").Status)
	assert.Equal(t, "invalid_dpop_proof", redeem(formerUserinfoURL).Field("error"))
	token := redeem(formerTokenURL).Field("access_token")
	require.NotEmpty(t, token)

	askUserinfo := func(htu string) int {
		return p.As("DPoP "+token).sendProofFor(key, htu, "/oauth2/userinfo", token, nil).Status
	}
	assert.Equal(t, 200, askUserinfo(formerUserinfoURL))
	assert.Equal(t, 401, askUserinfo(formerTokenURL))

	p.Expect(200, "PATCH", defaultTenant, object{"former_token_endpoint": nil, "former_userinfo_endpoint": nil})
	assert.Equal(t, "invalid_dpop_proof", redeem(formerTokenURL).Field("error"))
	assert.Equal(t, 401, askUserinfo(formerUserinfoURL))
}

func TestAClientAssertionMayNameTheFormerTokenEndpointLikeTodays(t *testing.T) {
	t.Parallel()
	s, key := newFixture(t), testproof.New(t)
	jwks := json.RawMessage(key.JWKS(t, "k1"))
	s.create("clients", object{"client_id": "old", "token_endpoint_auth_method": "private_key_jwt", "jwks": jwks})
	send := func(audience string) int {
		claims := object{"iss": "old", "sub": "old", "aud": audience, "jti": rand.Text(), "exp": time.Now().Unix() + 600}
		form := newForm("grant_type", "client_credentials", "client_assertion", key.Sign(t, object{"alg": "ES256", "kid": "k1"}, claims),
			"client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		return s.As("").Send("POST", "/oauth2/token", form).Status
	}

	s.Expect(200, "PATCH", defaultTenant, object{"former_token_endpoint": formerTokenURL})
	assert.Equal(t, 401, send(formerTokenURL), "the client must name the issuer")

	s.Expect(200, "PATCH", "/admin/v1/clients/old", object{"assertion_audience_token_endpoint": true})
	assert.Equal(t, 200, send(formerTokenURL))

	s.Expect(200, "PATCH", defaultTenant, object{"former_token_endpoint": nil})
	assert.Equal(t, 401, send(formerTokenURL))
	assert.Equal(t, 401, send(""))
}

func TestAFormerEndpointMustBeAURL(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, bad := range []any{
		7, "/token", "ftp://id.example/token", "https://me@id.example/token", formerTokenURL + "?a=b", formerTokenURL + "#",
		formerTokenURL + " ", formerTokenURL + strings.Repeat("n", 500),
	} {
		for _, field := range []string{"former_token_endpoint", "former_userinfo_endpoint"} {
			assert.Contains(t, s.Expect(400, "PATCH", defaultTenant, object{field: bad}).Body, field)
		}
	}
}
