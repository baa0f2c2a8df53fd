package gorp

import (
	"testing"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"
)

// TestOAuth2 tests the common Go setup: go-oidc for discovery and ID tokens, and x/oauth2 for the code flow.
func TestOAuth2(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, method, alg string
		style             oauth2.AuthStyle
	}{
		{"secret in the header, RS256", "client_secret_basic", "", oauth2.AuthStyleInHeader},
		{"secret in the form, ES256", "client_secret_post", "ES256", oauth2.AuthStyleInParams},
		{"the library finds out where a form is wanted, PS256", "client_secret_post", "PS256", oauth2.AuthStyleAutoDetect},
		{"the library finds out where the header is wanted, EdDSA", "client_secret_basic", "EdDSA", oauth2.AuthStyleAutoDetect},
		{"a public client", "none", "ES256", oauth2.AuthStyleInParams},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			u := newUser(t)
			c := newClient(t, map[string]any{
				"token_endpoint_auth_method": tt.method, "id_token_signed_response_alg": tt.alg, "userinfo_signed_response_alg": tt.alg,
			})

			provider, err := oidc.NewProvider(t.Context(), address(t))
			require.NoError(t, err)
			conf := &oauth2.Config{
				ClientID: c.ID, ClientSecret: c.Secret, RedirectURL: redirect, Scopes: []string{"openid", "profile", "email"},
				Endpoint: provider.Endpoint(),
			}
			conf.Endpoint.AuthStyle = tt.style

			verifier := oauth2.GenerateVerifier()
			params := newBrowser(t).signIn(conf.AuthCodeURL("s1", oidc.Nonce("n1"), oauth2.S256ChallengeOption(verifier)), u)
			require.Equal(t, "s1", params.Get("state"))
			require.Equal(t, address(t), params.Get("iss"))

			token, err := conf.Exchange(t.Context(), params.Get("code"), oauth2.VerifierOption(verifier))
			require.NoError(t, err)
			checkOAuth2(t, provider, conf, token, u)

			_, err = conf.Exchange(t.Context(), params.Get("code"), oauth2.VerifierOption(verifier))
			var refused *oauth2.RetrieveError
			require.ErrorAs(t, err, &refused, "a second use of the code")
			assert.Equal(t, "invalid_grant", refused.ErrorCode)
		})
	}
}

func checkOAuth2(t *testing.T, provider *oidc.Provider, conf *oauth2.Config, token *oauth2.Token, u user) {
	t.Helper()
	raw, _ := token.Extra("id_token").(string)
	id, err := provider.Verifier(&oidc.Config{ClientID: conf.ClientID}).Verify(t.Context(), raw)
	require.NoError(t, err)
	assert.Equal(t, "n1", id.Nonce)
	assert.Equal(t, u.ID, id.Subject)
	if err := id.VerifyAccessToken(token.AccessToken); err != nil {
		t.Error(err)
	}
	token.Expiry = token.Expiry.AddDate(-1, 0, 0) // so that the source refreshes
	source := conf.TokenSource(t.Context(), token)
	next, err := source.Token()
	require.NoError(t, err)
	require.NotEqual(t, token.AccessToken, next.AccessToken)
	require.NotEqual(t, token.RefreshToken, next.RefreshToken)
	info, err := provider.UserInfo(t.Context(), oauth2.StaticTokenSource(next))
	require.NoError(t, err)
	assert.Equal(t, u.ID, info.Subject)
	assert.Equal(t, u.Username+"@example.com", info.Email)
	assert.True(t, info.EmailVerified)
}
