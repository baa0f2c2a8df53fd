package oauthapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// revoke handles POST /oauth2/revoke (RFC 7009). It responds with 200 once the revocation is committed and
// applied on this node, or if the token is already invalid.
type revoke struct {
	clients *clients.Authenticator
	tokens  *tokens.Revoker
}

func (h *revoke) serve(c *fasthttp.RequestCtx, v *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}

	r := clientCredentials(c, &form)
	r.Linearizable = true
	r.EndsAccess = true
	auth, err := h.clients.Authenticate(httpapi.Context(c), v, &r)
	if err != nil {
		return err
	}

	token := form.Get("token")
	if token == "" {
		return oauth.InvalidRequest.With("token is missing")
	}
	if tokens.IsEncrypted(token) { // RFC 7009 §2.2.1
		return oauth.UnsupportedTokenType.With("the token is encrypted to its resource server's key, so this server cannot identify it; revoke the refresh token of its grant, or the signed token inside")
	}
	if match.LooksLikeAPIKey(token) { // a 200 would wrongly say that the key no longer works
		return oauth.UnsupportedTokenType.With("this is an API key; revoke it among its application's API keys")
	}
	if t, err := verify.Parse(token); err == nil && t.Claims.IsIDJAG() {
		return oauth.UnsupportedTokenType.With("this is an ID-JAG; revoke the grant that it comes from, or stop it where it is presented")
	}

	if err := h.clients.ConsumeAssertion(httpapi.Context(c), &auth); err != nil {
		return err
	}
	origin := audit.Origin{Tenant: auth.Client.GetTenant(), Actor: "client " + auth.Client.GetId(), Counted: true}
	ctx := audit.WithOrigin(httpapi.Context(c), origin)
	var headers map[string]string
	if wso2.Enabled(auth.View, auth.Client.GetTenant()) {
		if headers, err = h.wso2Headers(&auth, token); err != nil {
			return err
		}
	}
	if err := h.tokens.RevokeToken(ctx, auth.View, auth.Client, token); err != nil {
		return err
	}

	for name, value := range headers {
		c.Response.Header.SetCanonical([]byte(name), []byte(value)) // keep WSO2's letter case
	}
	c.SetStatusCode(fasthttp.StatusOK)
	return nil
}
