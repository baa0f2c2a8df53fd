package oauthapi

import (
	"crypto/x509"
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// introspect handles POST /oauth2/introspect (RFC 7662). Its view is linearizable, so a token that was
// revoked before the request began is never active (I2).
type introspect struct {
	clients   *clients.Authenticator
	tokens    *tokens.Introspector
	bearer    func(v *state.View, token string) (tokens.Caller, error)
	certified func(v *state.View, cert *x509.Certificate, between []*x509.Certificate) (tokens.Caller, bool)
	signed    *signedIntrospection
	guesses   *rateLimiter
}

func (h *introspect) serve(c *fasthttp.RequestCtx, v *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	caller, auth, err := h.authenticateCaller(c, v, &form)
	if err != nil {
		return withBothChallenges(err)
	}
	token := form.Get("token")
	if token == "" {
		return oauth.InvalidRequest.With("token is missing")
	}
	if tokens.IsEncrypted(token) {
		return tokens.ErrEncrypted
	}
	if caller.Client != nil {
		if err := h.clients.ConsumeAssertion(httpapi.Context(c), &auth); err != nil {
			return withBothChallenges(err)
		}
		v = auth.View
	}
	answer, err := h.tokens.Introspect(v, &caller, token) // token_type_hint is not needed (§2.1)
	if err != nil {
		return err
	}
	if answer.Foreign && caller.Client != nil {
		if err := h.guesses.countRequest(caller.Client.GetTenant()+"\x00"+caller.Client.GetId(), "", "tokens that this server never issued were introspected by this client"); err != nil {
			return err
		}
	}
	if caller.Client != nil && wantsSigned(c) {
		return h.signed.writeResponse(c, v, caller.Client, &answer)
	}
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/json")
	var buf [1024]byte // large enough for most responses
	c.SetBody(answer.AppendJSON(buf[:0]))
	return nil
}

// withBothChallenges adds the Basic and Bearer challenges to an invalid_client error. It returns other errors
// unchanged.
func withBothChallenges(err error) error {
	var refusal *oauth.Error
	if !errors.As(err, &refusal) || refusal.Code() != oauth.InvalidClient {
		return err
	}
	return refusal.WithChallenge(httpapi.BasicChallenge + ", " + httpapi.BearerChallenge)
}

// authenticateCaller identifies the caller of introspection: a gateway, an operator or a confidential client.
// It rejects public clients. The second result is set only if the caller is a client.
func (h *introspect) authenticateCaller(
	c *fasthttp.RequestCtx, v *state.View, form *httpapi.Values,
) (tokens.Caller, clients.Authenticated, error) {
	r := clientCredentials(c, form)
	r.Linearizable = true
	hasFormCredentials := r.Secret != "" || r.Assertion != "" || r.AssertionType != ""
	if isBearer(r.Authorization) && !hasFormCredentials {
		token, err := httpapi.BearerToken(c)
		if err != nil {
			return tokens.Caller{}, clients.Authenticated{}, err
		}
		caller, err := h.bearer(v, token)
		if err == nil {
			httpapi.NoteCaller(httpapi.Context(c), strings.Join(caller.Tenants, " "), "gateways and operators", true)
		}
		return caller, clients.Authenticated{}, err
	}
	namesClient := r.ID != "" || len(r.Authorization) > 0 || r.AssertionType != ""
	if h.certified != nil && r.Certificate != nil && !namesClient {
		if caller, ok := h.certified(v, r.Certificate, r.Intermediates); ok {
			return caller, clients.Authenticated{}, nil
		}
	}
	auth, err := h.clients.Authenticate(httpapi.Context(c), v, &r)
	if err != nil {
		return tokens.Caller{}, clients.Authenticated{}, err
	}
	if auth.Client.GetAuthMethod() == string(oauth.AuthNone) {
		return tokens.Caller{}, clients.Authenticated{}, oauth.InvalidClient.With("introspection requires client authentication; register the client as confidential")
	}
	return tokens.Caller{Client: auth.Client}, auth, nil
}
