package oidc

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
)

// Standard obtains, introspects and revokes tokens at a key manager's standard OAuth endpoints. Connectors
// embed it.
type Standard struct {
	Server Server
	Login  Login // credentials for introspection
	// Parameters are added to the token requests of clients. It may be nil.
	Parameters url.Values
}

// Token obtains a test token for a client.
func (s *Standard) Token(ctx context.Context, client keymanagers.Client, scopes []string) (keymanagers.Token, error) {
	return s.Server.Token(ctx, LoginOf(client), scopes, s.parametersFor(client.Resource))
}

func (s *Standard) parametersFor(resource string) url.Values {
	extra := url.Values{}
	maps.Copy(extra, s.Parameters)
	if resource != "" {
		extra.Set("resource", resource)
	}
	return extra
}

// OwnClientID returns the ID of Keyraft's client, or "" if Keyraft has none, or signs in as a user.
func (s *Standard) OwnClientID() string {
	if s.Login.Method == User || s.Login.Method == CertifiedUser {
		return ""
	}
	return s.Login.ID
}

// OwnToken obtains a token for Keyraft's client, as Token would for a developer's.
func (s *Standard) OwnToken(ctx context.Context, resource string, scopes []string) (keymanagers.Token, error) {
	return s.Server.Token(ctx, s.Login, scopes, s.parametersFor(resource))
}

// RedeemCode trades an authorization code for a user's tokens.
func (s *Standard) RedeemCode(ctx context.Context, client keymanagers.Client, code keymanagers.Code) (keymanagers.Token, error) {
	client.Resource = cmp.Or(client.Resource, s.Parameters.Get("resource"))
	return s.Server.RedeemCode(ctx, client, code)
}

// Refresh trades a user's refresh token for new tokens.
func (s *Standard) Refresh(ctx context.Context, client keymanagers.Client, token string) (keymanagers.Token, error) {
	form := s.parametersFor(client.Resource)
	form.Set("grant_type", "refresh_token")
	form.Set("refresh_token", token)

	call := LoginOf(client).call(s.Server.Endpoints.Token, form)
	call.Repeatable = false
	call.Once = true // a second use may end the grant (RFC 9700 §4.14.2)
	return s.Server.requestToken(ctx, call)
}

// IntrospectToken introspects a token with the connection's credentials.
func (s *Standard) IntrospectToken(ctx context.Context, token string) (keymanagers.Introspection, error) {
	return s.Server.IntrospectToken(ctx, s.Login, token)
}

// RevokeToken revokes one of a client's tokens.
func (s *Standard) RevokeToken(ctx context.Context, client keymanagers.Client, token string) error {
	return s.Server.RevokeToken(ctx, LoginOf(client), token)
}

// IntrospectionURL returns where IntrospectToken asks, or "" if that is not known.
func (s *Standard) IntrospectionURL() string { return s.Server.Endpoints.Introspect }

// Challenges returns calls that any confidential client can make, with a made-up token or code. If the client's way
// to authenticate is not known, they try both places for the secret.
func (s *Standard) Challenges(client keymanagers.Client) (all []keymanagers.Challenge) {
	at := s.Server.Endpoints
	methods := []string{LoginOf(client).Method}
	if methods[0] == "" {
		methods = append(methods, "client_secret_post")
	}

	for _, method := range methods {
		add := func(endpoint string, form url.Values) {
			if endpoint == "" {
				return
			}
			all = append(all, func(ctx context.Context, secret seal.Secret) error {
				call := Login{ID: client.ID, Secret: secret, Method: method}.call(endpoint, maps.Clone(form))
				call.Once = true
				return s.Server.HTTP.Do(ctx, call, nil)
			})
		}

		if method != methods[0] {
			add(at.Token, url.Values{"grant_type": {"client_credentials"}})
			if len(client.Scopes) > 0 {
				add(at.Token, url.Values{"grant_type": {"client_credentials"}, "scope": {strings.Join(client.Scopes, " ")}})
			}
		}
		add(at.Introspect, tokenForm(madeUp))
		add(at.Token, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {madeUp}})
		add(at.Token, url.Values{"grant_type": {"authorization_code"}, "code": {madeUp}, "redirect_uri": {keymanagers.UnusedRedirectURI}})
	}
	return all
}

// LoginOf returns the credentials and authentication method of a managed client.
func LoginOf(c keymanagers.Client) Login {
	return Login{ID: c.ID, Secret: c.Secret, Method: c.Settings.Get("token_endpoint_auth_method")}
}

var (
	_ keymanagers.Challenger     = (*Standard)(nil)
	_ keymanagers.OwnTokenIssuer = (*Standard)(nil)
	_ keymanagers.CodeRedeemer   = (*Standard)(nil)
	_ keymanagers.Refresher      = (*Standard)(nil)
	_ keymanagers.TokenIssuer    = (*Standard)(nil)
	_ keymanagers.Introspector   = (*Standard)(nil)
	_ keymanagers.TokenRevoker   = (*Standard)(nil)
)
