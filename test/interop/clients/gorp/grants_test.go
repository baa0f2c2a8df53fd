package gorp

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/zitadel/oidc/v3/pkg/client/rp"
	"github.com/zitadel/oidc/v3/pkg/client/rs"
	"github.com/zitadel/oidc/v3/pkg/client/tokenexchange"
	zitadel "github.com/zitadel/oidc/v3/pkg/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

const deviceGrant = "urn:ietf:params:oauth:grant-type:device_code"

func device(members map[string]any) map[string]any {
	all := map[string]any{
		"grant_types": []string{deviceGrant, "refresh_token"}, "response_types": []string{},
		"redirect_uris": []string{}, "post_logout_redirect_uris": []string{},
	}
	for name, value := range members {
		all[name] = value
	}
	return all
}

// TestOAuth2Device runs the device flow (RFC 8628) with x/oauth2 and verifies the ID token with go-oidc.
func TestOAuth2Device(t *testing.T) {
	t.Parallel()
	u, c := newUser(t), newClient(t, device(map[string]any{"token_endpoint_auth_method": "none"}))
	provider, err := oidc.NewProvider(t.Context(), address(t))
	require.NoError(t, err)
	conf := &oauth2.Config{ClientID: c.ID, Scopes: []string{"openid", "email"}, Endpoint: provider.Endpoint()}
	conf.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	authorization, err := conf.DeviceAuth(t.Context())
	require.NoError(t, err)
	newBrowser(t).signIn(authorization.VerificationURIComplete, u)
	token, err := conf.DeviceAccessToken(t.Context(), authorization)
	require.NoError(t, err)
	raw, _ := token.Extra("id_token").(string)
	id, err := provider.Verifier(&oidc.Config{ClientID: c.ID}).Verify(t.Context(), raw)
	require.NoError(t, err)
	assert.Equal(t, u.ID, id.Subject)
	token.Expiry = token.Expiry.AddDate(-1, 0, 0)
	next, err := conf.TokenSource(t.Context(), token).Token()
	require.NoError(t, err)
	assert.NotEqual(t, token.RefreshToken, next.RefreshToken)
}

// TestZitadelDevice runs the device flow with zitadel/oidc for each client authentication method.
func TestZitadelDevice(t *testing.T) {
	t.Parallel()
	for _, tt := range []way{
		{"none", map[string]any{"token_endpoint_auth_method": "none"}, []rp.Option{rp.WithAuthStyle(oauth2.AuthStyleInParams)}},
		{"client_secret_basic", nil, []rp.Option{rp.WithAuthStyle(oauth2.AuthStyleInHeader)}},
		keyed(t, jose.ES256),
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			u, c := newUser(t), newClient(t, device(tt.members))
			party, err := rp.NewRelyingPartyOIDC(t.Context(), address(t), c.ID, c.Secret, "", []string{"openid"}, tt.options...)
			require.NoError(t, err)
			authorization, err := rp.DeviceAuthorization(t.Context(), []string{"openid", "profile"}, party, nil)
			require.NoError(t, err)
			newBrowser(t).signIn(authorization.VerificationURIComplete, u)
			got, err := rp.DeviceAccessToken(t.Context(), authorization.DeviceCode, time.Duration(authorization.Interval)*time.Second, party)
			require.NoError(t, err)
			id, err := rp.VerifyIDToken[*zitadel.IDTokenClaims](t.Context(), got.IDToken, party.IDTokenVerifier())
			require.NoError(t, err)
			assert.Equal(t, u.ID, id.Subject)
		})
	}
}

// TestZitadelTokenExchange has an API exchange its caller's token (RFC 8693).
func TestZitadelTokenExchange(t *testing.T) {
	t.Parallel()

	const orders, stock = "https://orders.example", "https://stock.example"
	u, web := newUser(t), newClient(t, map[string]any{"resources": []string{orders}})
	api := newClient(t, map[string]any{
		"grant_types": []string{string(zitadel.GrantTypeTokenExchange)}, "response_types": []string{},
		"redirect_uris": []string{}, "post_logout_redirect_uris": []string{},
		"scope": "openid profile", "resources": []string{stock}, "token_exchange_subjects": []string{orders},
		"token_exchange_audiences": []string{stock}, "skip_consent": true,
	})

	conf, verifier := webLogin(t, web)
	params := newBrowser(t).signIn(conf.AuthCodeURL("s1", oauth2.S256ChallengeOption(verifier), oauth2.SetAuthURLParam("resource", orders)), u)
	token, err := conf.Exchange(t.Context(), params.Get("code"), oauth2.VerifierOption(verifier))
	require.NoError(t, err)

	te, err := tokenexchange.NewTokenExchangerClientCredentials(t.Context(), address(t), api.ID, api.Secret)
	require.NoError(t, err)
	got, err := tokenexchange.ExchangeToken(t.Context(), te, token.AccessToken, zitadel.AccessTokenType,
		"", "", []string{stock}, nil, []string{"profile"}, "")
	require.NoError(t, err)

	parsed, err := jwt.ParseSigned(got.AccessToken, []jose.SignatureAlgorithm{jose.ES256, jose.RS256, jose.EdDSA})
	require.NoError(t, err)
	var claims struct {
		jwt.Claims
		Act struct {
			Sub string `json:"sub"`
		} `json:"act"`
	}
	require.NoError(t, parsed.UnsafeClaimsWithoutVerification(&claims))
	assert.Equal(t, u.ID, claims.Subject)
	assert.Equal(t, api.ID, claims.Act.Sub)
	assert.Contains(t, claims.Audience, stock)

	bank := []string{"https://bank.example"}
	_, err = tokenexchange.ExchangeToken(t.Context(), te, token.AccessToken, zitadel.AccessTokenType, "", "", bank, nil, nil, "")
	assert.Error(t, err, "a token for an API that this one may not call")
}

func webLogin(t *testing.T, c client) (*oauth2.Config, string) {
	t.Helper()
	provider, err := oidc.NewProvider(t.Context(), address(t))
	require.NoError(t, err)
	return &oauth2.Config{
		ClientID: c.ID, ClientSecret: c.Secret, RedirectURL: redirect, Scopes: []string{"openid", "profile"}, Endpoint: provider.Endpoint(),
	}, oauth2.GenerateVerifier()
}

// TestClientCredentials gets a client token with x/oauth2 and introspects it as an API that authenticates
// with a key.
func TestClientCredentials(t *testing.T) {
	t.Parallel()
	alone := map[string]any{
		"grant_types": []string{"client_credentials"}, "response_types": []string{}, "redirect_uris": []string{},
		"post_logout_redirect_uris": []string{}, "scope": "read write",
	}
	c := newClient(t, alone)
	conf := clientcredentials.Config{ClientID: c.ID, ClientSecret: c.Secret, TokenURL: address(t) + "/oauth2/token", Scopes: []string{"read"}}
	token, err := conf.Token(t.Context())
	require.NoError(t, err)
	signer, members := rsaKey(t)
	members["introspection"] = "any"
	api := newClient(t, members)
	server, err := rs.NewResourceServerJWTProfile(t.Context(), address(t), api.ID, "k1", signer)
	require.NoError(t, err)
	introspection, err := rs.Introspect[*zitadel.IntrospectionResponse](t.Context(), server, token.AccessToken)
	require.NoError(t, err)
	assert.True(t, introspection.Active)
	assert.Equal(t, c.ID, introspection.ClientID)
	assert.Equal(t, []string{"read"}, []string(introspection.Scope))
}

// TestMutualTLS tests x/oauth2 with client certificates (RFC 8705).
func TestMutualTLS(t *testing.T) {
	t.Parallel()

	dir := os.Getenv("KEYRAFT_TEST_CLIENTS")
	if dir == "" {
		if os.Getenv("KEYRAFT_REQUIRE") == "all" {
			t.Fatal("KEYRAFT_TEST_CLIENTS is not set: .ci/run clients makes certificates of clients")
		}
		t.Skip("KEYRAFT_TEST_CLIENTS is not set")
	}

	c := newClient(t, map[string]any{
		"grant_types": []string{"client_credentials"}, "response_types": []string{}, "redirect_uris": []string{},
		"post_logout_redirect_uris": []string{}, "scope": "read",
		"token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_san_dns": "a.client.example", "tls_client_certificate_bound_access_tokens": true,
	})

	as := func(name string) (*oauth2.Token, error) {
		cert, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".pem"), filepath.Join(dir, name+"-key.pem"))
		require.NoError(t, err)
		transport := &http.Transport{TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}}
		defer transport.CloseIdleConnections()
		conf := clientcredentials.Config{
			ClientID: c.ID, TokenURL: address(t) + "/oauth2/token", Scopes: []string{"read"},
			AuthStyle: oauth2.AuthStyleInParams, EndpointParams: url.Values{"client_id": {c.ID}},
		}
		return conf.Token(oidc.ClientContext(t.Context(), &http.Client{Transport: transport}))
	}

	token, err := as("client-a")
	require.NoError(t, err)
	parsed, err := jose.ParseSigned(token.AccessToken, []jose.SignatureAlgorithm{jose.ES256, jose.RS256, jose.EdDSA})
	require.NoError(t, err)
	var claims struct {
		Cnf map[string]string `json:"cnf"`
	}
	require.NoError(t, json.Unmarshal(parsed.UnsafePayloadWithoutVerification(), &claims))
	assert.Len(t, claims.Cnf["x5t#S256"], 43)

	for _, other := range []string{"client-b", "alone-a"} {
		_, err := as(other)
		var refused *oauth2.RetrieveError
		require.ErrorAs(t, err, &refused, other)
		assert.Equal(t, "invalid_client", refused.ErrorCode, other)
	}
}
