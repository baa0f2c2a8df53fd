package api

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/url"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

const corpPath = "/admin/v1/identity-providers/corp"

// newAssertionKey returns a private key as PEM, and the JWK set with its public key.
func newAssertionKey(t *testing.T) (private string, public jose.JSONWebKeySet) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	public.Keys = []jose.JSONWebKey{{Key: key.Public(), KeyID: "k", Algorithm: "ES256", Use: "sig"}}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), public
}

// tokenRequestOfLogin signs in, and returns the request that the provider's token endpoint has got.
func (f *brokerFixture) tokenRequestOfLogin() (request *http.Request) {
	expectConsentPage(f.t, f.signInAtCorp(nil))
	f.locked(func() { request = f.tokenRequest })
	return request
}

func (f *brokerFixture) audienceOfAssertion() []string {
	assertion, err := verify.Parse(f.tokenRequestOfLogin().PostForm.Get("client_assertion"))
	require.NoError(f.t, err)
	return assertion.Claims.Audience
}

func TestAProvidersSecretIsSentAsItsRecordSays(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	_, secret, _ := f.tokenRequestOfLogin().BasicAuth()
	assert.Equal(t, "s3cret", secret)

	f.Expect(200, "PATCH", corpPath, object{"token_endpoint_auth_method": "client_secret_post"})
	request := f.tokenRequestOfLogin()
	assert.Equal(t, "s3cret", request.PostForm.Get("client_secret"))
	assert.Empty(t, request.Header.Get("Authorization"))

	assert.Contains(t, f.Expect(400, "PATCH", corpPath, object{"token_endpoint_auth_method": "post"}).Body, "client_secret_post")
	assert.Contains(t, f.Expect(400, "PATCH", corpPath, object{"assertion_audience": "issuer"}).Body, "private_key")
}

func TestOneKeyraftSignsInAtAnotherWithAPrivateKey(t *testing.T) {
	t.Parallel()
	private, public := newAssertionKey(t)
	p := newFederationFixture(t, "oidc", object{"client_secret": "", "private_key": private, "private_key_id": "k"})
	p.idp.Expect(200, "PATCH", "/admin/v1/clients/keyraft", object{"token_endpoint_auth_method": "private_key_jwt", "jwks": public})
	expectConsentPage(t, p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath()))))
}

func TestAProviderKeepsTheAudienceOfItsAssertions(t *testing.T) {
	t.Parallel()
	private, _ := newAssertionKey(t)
	f := newBrokerFixture(t, newFixture(t), object{"client_secret": "", "private_key": private})
	assert.Equal(t, []string{f.issuer}, f.audienceOfAssertion())

	f.Expect(200, "PATCH", corpPath, object{"assertion_audience": "token_endpoint"}) // as a record of level 2 is stored
	f.Expect(200, "PUT", corpPath, object{"issuer": f.issuer, "client_id": "keyraft", "provision": true, "private_key": private})
	assert.Equal(t, "token_endpoint", f.Expect(200, "PATCH", corpPath, `{"assertion_audience":null}`).Field("assertion_audience"))
	assert.Equal(t, []string{f.issuer + "/token"}, f.audienceOfAssertion())

	f.Expect(400, "PATCH", corpPath, object{"assertion_audience": "both"})
	assert.NotContains(t, f.Expect(200, "PATCH", corpPath, object{"private_key": "", "client_secret": "s3cret"}).Body, "assertion_audience")
}

func TestAtLevel2AProviderSendsWhatOlderNodesSend(t *testing.T) {
	t.Parallel()
	private, _ := newAssertionKey(t)
	f := newBrokerFixture(t, newLevel2Fixture(t), object{"client_secret": "", "private_key": private})
	assert.Equal(t, []string{f.issuer + "/token"}, f.audienceOfAssertion())
	f.Expect(200, "PATCH", corpPath, object{"assertion_audience": "token_endpoint", "local_logout": false})

	newer := object{"assertion_audience": "issuer", "local_logout": true, "token_endpoint_auth_method": "client_secret_post"}
	for member, value := range newer {
		assert.Equal(t, "feature_level", f.Expect(409, "PATCH", corpPath, object{member: value}).Field("code"), member)
	}
}

func TestALocalLogoutLeavesTheSessionAtTheProvider(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"oidc", "saml"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			p := newFederationFixture(t, kind, object{"local_logout": true})
			p.SubmitForm(t, p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath()))), "decision", "allow")

			ask := p.Open(t, "/oauth2/logout?client_id=web&post_logout_redirect_uri="+url.QueryEscape("https://app.example/bye"))
			assert.Equal(t, "https://app.example/bye", p.SubmitForm(t, ask, "confirm", "yes").Redirect(t))
			assert.True(t, asksPassword(p.Open(t, authorizePath())))
			assert.False(t, asksPassword(p.idp.Open(t, authorizePath())))
		})
	}
}
