package gorp

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	zitadel "github.com/zitadel/oidc/v3/pkg/client"
	"github.com/zitadel/oidc/v3/pkg/client/rp"
	"github.com/zitadel/oidc/v3/pkg/client/rs"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"golang.org/x/oauth2"
)

// key creates a client key and returns it as a signer and as registration metadata.
func key(t *testing.T, alg jose.SignatureAlgorithm) (rp.SignerFromKey, map[string]any) {
	t.Helper()
	var private crypto.Signer
	var err error
	switch alg {
	case jose.EdDSA:
		_, private, err = ed25519.GenerateKey(rand.Reader)
	case jose.RS256, jose.PS256:
		private, err = rsa.GenerateKey(rand.Reader, 2048)
	default:
		private, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	require.NoError(t, err)
	signer := func() (jose.Signer, error) {
		return jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: jose.JSONWebKey{Key: private, KeyID: "k1"}}, nil)
	}
	public := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: private.Public(), KeyID: "k1", Use: "sig", Algorithm: string(alg)}}}
	return signer, map[string]any{"token_endpoint_auth_method": "private_key_jwt", "jwks": public}
}

// rsaKey is like key, but returns an RSA key as PEM, which parts of the library require.
func rsaKey(t *testing.T) ([]byte, map[string]any) {
	t.Helper()
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	public := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &private.PublicKey, KeyID: "k1", Use: "sig", Algorithm: "RS256"}}}
	text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)})
	return text, map[string]any{"token_endpoint_auth_method": "private_key_jwt", "jwks": public}
}

// keyed returns the case for a private_key_jwt client.
func keyed(t *testing.T, alg jose.SignatureAlgorithm) way {
	t.Helper()
	signer, members := key(t, alg)
	return way{"private_key_jwt " + string(alg), members, []rp.Option{rp.WithJWTProfile(signer)}}
}

// way is a client authentication method, with its registration metadata and library options.
type way struct {
	name    string
	members map[string]any
	options []rp.Option
}

// TestZitadel tests discovery, the code flow with PKCE, ID tokens, refresh, userinfo, revocation and logout,
// with secrets and keys.
func TestZitadel(t *testing.T) {
	t.Parallel()
	for _, tt := range []way{
		{"client_secret_basic", nil, []rp.Option{rp.WithAuthStyle(oauth2.AuthStyleInHeader)}},
		{"client_secret_post", map[string]any{"token_endpoint_auth_method": "client_secret_post"},
			[]rp.Option{rp.WithAuthStyle(oauth2.AuthStyleInParams)}},
		keyed(t, jose.ES256), keyed(t, jose.RS256), keyed(t, jose.PS256), keyed(t, jose.EdDSA),
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			u, c := newUser(t), newClient(t, tt.members)
			options := append(tt.options, rp.WithSigningAlgsFromDiscovery())
			party, err := rp.NewRelyingPartyOIDC(t.Context(), address(t), c.ID, c.Secret, redirect,
				[]string{"openid", "profile", "email"}, options...)
			require.NoError(t, err)
			zitadelLogin(t, party, u)
		})
	}
}

func zitadelLogin(t *testing.T, party rp.RelyingParty, u user) {
	t.Helper()

	ctx, window := t.Context(), newBrowser(t)
	verifier := oauth2.GenerateVerifier()
	params := window.signIn(rp.AuthURL("s1", party, rp.WithCodeChallenge(oauth2.S256ChallengeFromVerifier(verifier))), u)

	exchange := []rp.CodeExchangeOpt{rp.WithCodeVerifier(verifier)}
	if party.Signer() != nil { // the library's own handler of the callback does the same
		assertion, err := zitadel.SignedJWTProfileAssertion(party.OAuthConfig().ClientID, []string{party.Issuer()}, time.Minute, party.Signer())
		require.NoError(t, err)
		exchange = append(exchange, rp.WithClientAssertionJWT(assertion))
	}
	tokens, err := rp.CodeExchange[*oidc.IDTokenClaims](ctx, params.Get("code"), party, exchange...)
	require.NoError(t, err)
	if tokens.IDTokenClaims.Subject != u.ID {
		t.Errorf("%+v", tokens.IDTokenClaims)
	}

	next, err := rp.RefreshTokens[*oidc.IDTokenClaims](ctx, party, tokens.RefreshToken, "", "")
	require.NoError(t, err)
	require.Equal(t, u.ID, next.IDTokenClaims.GetSubject())

	info, err := rp.Userinfo[*oidc.UserInfo](ctx, next.AccessToken, next.TokenType, u.ID, party)
	require.NoError(t, err)
	assert.Equal(t, "Ada Lovelace", info.Name)
	assert.True(t, bool(info.EmailVerified))

	current := cmp.Or(next.RefreshToken, tokens.RefreshToken) // a client with private_key_jwt keeps its token
	if err := rp.RevokeToken(ctx, party, current, "refresh_token"); err != nil {
		t.Error(err)
	}
	if _, err := rp.RefreshTokens[*oidc.IDTokenClaims](ctx, party, current, "", ""); err == nil {
		t.Error("a revoked refresh token is still good")
	}

	// The library calls the logout endpoint without the browser's cookies and gets a URL for the browser.
	// Opening that URL ends the session in the hint.
	to, err := rp.EndSession(ctx, party, next.IDToken, bye, "s2", "", nil)
	require.NoError(t, err)
	require.NotNil(t, to)
	require.Regexp(t, "^"+regexp.QuoteMeta(party.GetEndSessionEndpoint()+"?"), to.String())

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, to.String(), nil)
	require.NoError(t, err)
	_, redirect := window.send(req)
	require.NotNil(t, redirect)
	assert.Equal(t, bye+"?state=s2", redirect.String())
}

// TestZitadelResourceServer tests introspection by a resource server.
func TestZitadelResourceServer(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	c := newClient(t, nil)
	party, err := rp.NewRelyingPartyOIDC(t.Context(), address(t), c.ID, c.Secret, redirect, []string{"openid"},
		rp.WithAuthStyle(oauth2.AuthStyleInHeader))
	require.NoError(t, err)
	verifier := oauth2.GenerateVerifier()
	params := newBrowser(t).signIn(rp.AuthURL("s1", party, rp.WithCodeChallenge(oauth2.S256ChallengeFromVerifier(verifier))), u)
	tokens, err := rp.CodeExchange[*oidc.IDTokenClaims](t.Context(), params.Get("code"), party, rp.WithCodeVerifier(verifier))
	require.NoError(t, err)
	api := newClient(t, map[string]any{"introspection": "any"})
	server, err := rs.NewResourceServerClientCredentials(t.Context(), address(t), api.ID, api.Secret)
	require.NoError(t, err)
	introspection, err := rs.Introspect[*oidc.IntrospectionResponse](t.Context(), server, tokens.AccessToken)
	require.NoError(t, err)
	assert.True(t, introspection.Active)
	assert.Equal(t, u.ID, introspection.Subject)
	assert.Equal(t, c.ID, introspection.ClientID)
}
