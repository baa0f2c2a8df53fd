package oidc

import (
	"context"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/privatekey"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// Server is a client for a key manager's standard OAuth endpoints. It is safe for concurrent use.
type Server struct {
	HTTP      *keymanagers.HTTP
	Endpoints keymanagers.Endpoints
}

// Login holds a client's credentials and authentication method.
type Login struct {
	ID     string
	Secret seal.Secret
	Method string // token_endpoint_auth_method; "" is client_secret_basic
	// Key, if set, signs a client assertion in place of Secret and Method.
	Key *privatekey.Key
}

// madeUp stands for a token or a code in a call that only tries credentials.
const madeUp = "keyraft-asks-whether-it-may-ask"

// User is the value of Login.Method for authenticating to the external server with a user name and password
// instead of client credentials. It uses HTTP Basic (RFC 7617).
const User = "user"

// call builds a form POST to the URL `at`, authenticated with l's credentials (RFC 6749 §2.3.1).
func (l Login) call(at string, form url.Values) keymanagers.Call {
	c := keymanagers.Call{Method: http.MethodPost, URL: at, Form: form, Repeatable: true}
	if l.Key != nil {
		c.Sign = func(form url.Values) error { return l.Key.SignAssertion(form, l.ID, at, time.Now()) }
		return c
	}
	switch l.Method {
	case "client_secret_post":
		form.Set("client_id", l.ID)
		form.Set("client_secret", l.Secret.Reveal())
	case User:
		c.Auth = keymanagers.BasicAuth(l.ID, l.Secret.Reveal())
	case CertifiedUser:
		c.Auth = keymanagers.StaticAuth(l.ID)
		c.AuthHeader = UserHeader
	case "none", mutualTLS:
		form.Set("client_id", l.ID)
	default:
		c.Auth = keymanagers.BasicAuth(url.QueryEscape(l.ID), url.QueryEscape(l.Secret.Reveal()))
	}
	return c
}

// missingEndpoint returns the error for a required endpoint that is not configured.
func missingEndpoint(endpoint string) error {
	return validation.Errorf("endpoints."+endpoint, "this endpoint is required, but the server's discovery document didn't name it; find it in the server's manual")
}

// Token obtains an access token with the client credentials grant (RFC 6749 §4.4). extra holds additional form
// parameters.
func (s *Server) Token(ctx context.Context, l Login, scopes []string, extra url.Values) (keymanagers.Token, error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if len(scopes) > 0 {
		form.Set("scope", strings.Join(scopes, " "))
	}
	maps.Copy(form, extra)
	return s.requestToken(ctx, l.call(s.Endpoints.Token, form))
}

// RedeemCode implements keymanagers.CodeRedeemer.
func (s *Server) RedeemCode(ctx context.Context, client keymanagers.Client, code keymanagers.Code) (keymanagers.Token, error) {
	form := url.Values{
		"grant_type": {"authorization_code"}, "code": {code.Value}, "redirect_uri": {code.RedirectURI}, "code_verifier": {code.Verifier},
	}
	if client.Resource != "" {
		form.Set("resource", client.Resource)
	}

	call := LoginOf(client).call(s.Endpoints.Token, form)
	call.Repeatable = false
	call.Once = true // a second use of a code ends its tokens (RFC 6749 §4.1.2)
	return s.requestToken(ctx, call)
}

func (s *Server) requestToken(ctx context.Context, call keymanagers.Call) (keymanagers.Token, error) {
	if call.URL == "" {
		return keymanagers.Token{}, missingEndpoint("token")
	}
	var answer struct {
		AccessToken  seal.Secret `json:"access_token"`
		TokenType    string      `json:"token_type"`
		ExpiresIn    Seconds     `json:"expires_in"`
		Scope        string      `json:"scope"`
		IDToken      seal.Secret `json:"id_token"`
		RefreshToken seal.Secret `json:"refresh_token"`
	}
	if err := s.HTTP.Do(ctx, call, &answer); err != nil {
		return keymanagers.Token{}, err
	}
	if answer.AccessToken == "" {
		return keymanagers.Token{}, s.HTTP.BadResponse("its token endpoint answered without an access_token")
	}
	return keymanagers.Token{
		AccessToken: answer.AccessToken, Type: answer.TokenType, ExpiresIn: answer.ExpiresIn.Duration(), Scope: answer.Scope,
		IDToken: answer.IDToken, RefreshToken: answer.RefreshToken,
	}, nil
}

// IntrospectToken sends a token to the introspection endpoint (RFC 7662).
func (s *Server) IntrospectToken(ctx context.Context, l Login, token string) (keymanagers.Introspection, error) {
	if l.ID == "" { // some servers protect the endpoint by their network alone
		return s.introspectWith(ctx, nil, token)
	}
	return s.introspect(ctx, l.call(s.Endpoints.Introspect, tokenForm(token)))
}

func tokenForm(token string) url.Values {
	return url.Values{"token": {token}, "token_type_hint": {"access_token"}}
}

// introspectWith introspects a token with other credentials than a client's, such as a bearer token (RFC 7662 §2.1).
func (s *Server) introspectWith(ctx context.Context, auth keymanagers.Auth, token string) (keymanagers.Introspection, error) {
	return s.introspect(ctx, keymanagers.Call{
		Method: http.MethodPost, URL: s.Endpoints.Introspect, Form: tokenForm(token), Auth: auth, Repeatable: true,
	})
}

func (s *Server) introspect(ctx context.Context, call keymanagers.Call) (keymanagers.Introspection, error) {
	if call.URL == "" {
		return keymanagers.Introspection{}, missingEndpoint("introspect")
	}
	var claims map[string]any
	if err := s.HTTP.Do(ctx, call, &claims); err != nil {
		return keymanagers.Introspection{}, err
	}
	active, ok := claims["active"].(bool)
	if !ok {
		return keymanagers.Introspection{}, s.HTTP.BadResponse("its introspection endpoint answered without active")
	}
	if !active {
		return keymanagers.Introspection{}, nil
	}
	return keymanagers.Introspection{Active: true, Claims: claims}, nil
}

// RevokeToken revokes a token (RFC 7009). An unknown token is not an error.
func (s *Server) RevokeToken(ctx context.Context, l Login, token string) error {
	if s.Endpoints.Revoke == "" {
		return missingEndpoint("revoke")
	}
	return s.HTTP.Do(ctx, l.call(s.Endpoints.Revoke, tokenForm(token)), nil)
}

// ProbeLogin checks a client's credentials by introspecting a dummy token. Without an introspection endpoint,
// it requests a token instead.
func (s *Server) ProbeLogin(ctx context.Context, l Login) error {
	if s.Endpoints.Introspect != "" {
		_, err := s.IntrospectToken(ctx, l, madeUp)
		return err
	}
	_, err := s.Token(ctx, l, nil, nil)
	return err
}

// TokenAuth returns a function that supplies the Authorization header for calls to a management API. The
// function gets a bearer token with the client credentials grant. It caches the token until the token nearly
// expires or is rejected.
func (s *Server) TokenAuth(l Login, scopes []string, extra url.Values) keymanagers.Auth {
	var (
		mu     sync.Mutex // one caller gets the token, the others wait for it
		header string
		until  time.Time
	)
	return func(ctx context.Context, staleHeader string) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if header != "" && header != staleHeader && time.Now().Before(until) {
			return header, nil
		}
		token, err := s.Token(ctx, l, scopes, extra)
		if err != nil {
			return "", err
		}
		header = "Bearer " + token.AccessToken.Reveal()
		until = time.Now().Add(max(token.ExpiresIn*9/10, time.Second)) // renew early, so that it does not expire in transit
		return header, nil
	}
}

// Seconds is a lifetime in seconds that servers send as a JSON number or string.
type Seconds int64

// UnmarshalJSON implements json.Unmarshaler. An invalid value becomes 0, which means unknown.
func (s *Seconds) UnmarshalJSON(text []byte) error {
	n, err := strconv.ParseFloat(strings.Trim(string(text), `"`), 64)
	if err != nil || n < 0 || math.IsNaN(n) {
		n = 0
	}
	*s = Seconds(min(n, 366*86400)) // at most a year, so that nothing is cached forever
	return nil
}

// Duration converts s to a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(s) * time.Second }
