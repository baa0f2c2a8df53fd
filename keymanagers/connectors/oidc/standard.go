package oidc

import (
	"context"

	"github.com/keyraft/keyraft/keymanagers"
)

// Standard obtains, introspects and revokes tokens at a key manager's standard OAuth endpoints. Connectors
// embed it.
type Standard struct {
	Server Server
	Login  Login // credentials for introspection
}

// Token obtains a test token for a client.
func (s *Standard) Token(ctx context.Context, client keymanagers.Client, scopes []string) (keymanagers.Token, error) {
	return s.Server.Token(ctx, LoginOf(client), scopes, nil)
}

// IntrospectToken introspects a token with the connection's credentials.
func (s *Standard) IntrospectToken(ctx context.Context, token string) (keymanagers.Introspection, error) {
	return s.Server.IntrospectToken(ctx, s.Login, token)
}

// RevokeToken revokes one of a client's tokens.
func (s *Standard) RevokeToken(ctx context.Context, client keymanagers.Client, token string) error {
	return s.Server.RevokeToken(ctx, LoginOf(client), token)
}

// LoginOf returns the credentials and authentication method of a managed client.
func LoginOf(c keymanagers.Client) Login {
	return Login{ID: c.ID, Secret: c.Secret, Method: c.Settings.Get("token_endpoint_auth_method")}
}

var (
	_ keymanagers.TokenIssuer  = (*Standard)(nil)
	_ keymanagers.Introspector = (*Standard)(nil)
	_ keymanagers.TokenRevoker = (*Standard)(nil)
)
