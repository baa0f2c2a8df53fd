package oauthapi

import (
	"crypto/x509"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/claims"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/tokens"
)

// introspect handles POST /oauth2/introspect (RFC 7662). Its view is linearizable, so a token that was
// revoked before the request began is never active (I2). The exception is outage mode.
type introspect struct {
	clients       *clients.Authenticator
	tokens        *tokens.Introspector
	callerByToken func(v *state.View, token string) (tokens.Caller, error)
	callerByCert  func(v *state.View, cert *x509.Certificate, intermediates []*x509.Certificate) (tokens.Caller, bool)
	signed        *signedIntrospection
	guesses       *rateLimiter // counts tokens that were never issued here, against token scanning (§4)
}

func (h *introspect) serve(c *fasthttp.RequestCtx, v *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	caller, auth, err := h.authenticateCaller(c, v, &form)
	if err != nil {
		return err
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
			return err
		}
		v = auth.View
	}

	result, err := h.tokens.Introspect(v, &caller, token) // token_type_hint is not needed (§2.1)
	if err != nil {
		return err
	}
	if err := claims.CompleteIntrospection(v, &result); err != nil {
		return err
	}

	if outage.IsActive(httpapi.Context(c)) && caller.Client != nil && h.findTenant(c, v) != caller.Client.GetTenant() {
		return outage.ErrNeedsLeader // another tenant's bound says nothing about this client's credentials
	}
	if result.Foreign && caller.Client != nil {
		key := caller.Client.GetTenant() + "\x00" + caller.Client.GetId()
		if err := h.guesses.countRequest(key, "", "tokens that this server never issued were introspected by this client"); err != nil {
			return err
		}
	}

	if caller.Client != nil && wantsSigned(c) {
		return h.signed.writeResponse(c, v, caller.Client, &result)
	}
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/json")
	var buf [1024]byte // large enough for most responses
	c.SetBody(result.AppendJSON(buf[:0]))
	return nil
}

// findTenant returns the tenant of the request's token, because gateways and operators may ask at any tenant's path.
func (h *introspect) findTenant(c *fasthttp.RequestCtx, v *state.View) string {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return httpapi.TenantID(c)
	}
	return h.tokens.ClaimedTenant(v, form.Get("token"), httpapi.TenantID(c))
}

// authenticateCaller identifies the caller of introspection: a gateway, an operator or a confidential client.
// It rejects public clients. The second result is set only if the caller is a client.
func (h *introspect) authenticateCaller(
	c *fasthttp.RequestCtx, v *state.View, form *httpapi.Values,
) (tokens.Caller, clients.Authenticated, error) {
	creds := clientCredentials(c, form)
	creds.Linearizable = true
	hasFormCredentials := creds.Secret != "" || creds.Assertion != "" || creds.AssertionType != ""
	if isBearer(creds.Authorization) && !hasFormCredentials {
		token, err := httpapi.BearerToken(c)
		if err != nil {
			return tokens.Caller{}, clients.Authenticated{}, err
		}
		caller, err := h.callerByToken(v, token)
		if err == nil && caller.IsOperator {
			err = httpapi.CheckAdminNetwork(c)
		}
		if err != nil {
			return tokens.Caller{}, clients.Authenticated{}, err
		}
		httpapi.NoteCaller(httpapi.Context(c), strings.Join(caller.Tenants, " "), "gateways and operators", true)
		return caller, clients.Authenticated{}, nil
	}

	namesClient := creds.ID != "" || len(creds.Authorization) > 0 || creds.AssertionType != ""
	if h.callerByCert != nil && creds.Certificate != nil && !namesClient {
		if caller, ok := h.callerByCert(v, creds.Certificate, creds.Intermediates); ok {
			return caller, clients.Authenticated{}, nil
		}
	}

	auth, err := h.clients.Authenticate(httpapi.Context(c), v, &creds)
	if err != nil {
		return tokens.Caller{}, clients.Authenticated{}, err
	}
	if auth.Client.GetAuthMethod() == string(oauth.AuthNone) {
		return tokens.Caller{}, clients.Authenticated{}, oauth.InvalidClient.With("introspection requires client authentication; register the client as confidential")
	}
	return tokens.Caller{Client: auth.Client}, auth, grants.CheckSuspension(v, auth.Client)
}
