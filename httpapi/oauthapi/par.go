package oauthapi

import (
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// PARPath is where clients push authorization requests, below a tenant's issuer.
const PARPath = "/oauth2/par"

// par handles POST /oauth2/par (RFC 9126). It validates the authorization request and encrypts it into the
// request_uri, so the request is not stored.
type par struct {
	clients *clients.Authenticator
	engine  *authorize.Engine
	proofs  *tokens.DPoPVerifier
	keys    *tokens.SigningKeys
	path    string // of the authorization endpoint
	limit   *rateLimiter
}

func (h *par) serve(c *fasthttp.RequestCtx, v *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}

	r := clientCredentials(c, &form)
	r.Linearizable = true
	auth, err := h.clients.Authenticate(httpapi.Context(c), v, &r)
	if err != nil {
		return err
	}
	// Count per client, so that one client cannot use up another's limit.
	clientKey := auth.Client.GetTenant() + "\x00" + auth.Client.GetId()
	if err := h.limit.countRequest(clientKey, httpapi.ClientIP(c), "requests of this client were pushed from your address"); err != nil {
		return err
	}

	request, err := h.engine.Push(httpapi.Context(c), auth.View, auth.Client, &form)
	if err != nil {
		return err
	}
	dpop, err := h.bindDPoPKey(c, auth.View, request)
	if err != nil {
		return err
	}

	// Seal first, so that a failure does not consume the DPoP proof or client assertion.
	uri, err := h.sealRequestURI(auth.View, request)
	if err != nil {
		return err
	}
	if dpop != nil {
		if err := h.proofs.ConsumeProof(httpapi.Context(c), dpop); err != nil {
			return err
		}
	}
	if err := h.clients.ConsumeAssertion(httpapi.Context(c), &auth); err != nil {
		return err
	}

	return httpapi.WriteJSON(c, fasthttp.StatusCreated, struct {
		URI       string `json:"request_uri"`
		ExpiresIn int    `json:"expires_in"`
	}{uri, authorize.PushedLifetime})
}

// sealRequestURI encrypts r into a request_uri. It returns 413 if the full authorization URL with that
// request_uri would exceed the server's default URL length limit (RFC 9126 §2.3).
func (h *par) sealRequestURI(v *state.View, r *state.AuthorizationRequest) (string, error) {
	uri, err := h.engine.SealPushed(v, r)
	if err != nil {
		return "", err
	}
	issuer, err := h.keys.Issuer(v, r.GetTenant())
	if err != nil {
		return "", err
	}
	to := oauth.EndpointURL(issuer, h.path) + "?" + url.Values{"client_id": {r.GetClientId()}, "request_uri": {uri}}.Encode()
	if len(to) > httpapi.DefaultTarget {
		return "", oauth.InvalidRequest.Withf("the request is too long: the authorization URL would have %d bytes, and the limit is %d; request fewer scopes, claims or authorization_details, or send a shorter state",
			len(to), httpapi.DefaultTarget).WithStatus(fasthttp.StatusRequestEntityTooLarge)
	}
	return uri, nil
}

// bindDPoPKey binds the future authorization code to the key of the request's DPoP proof, like dpop_jkt (RFC
// 9449 §10.1). It returns the proof, not yet marked as used, or nil if there is none.
func (h *par) bindDPoPKey(c *fasthttp.RequestCtx, v *state.View, r *state.AuthorizationRequest) (*tokens.PresentedProof, error) {
	text := httpapi.DPoP(c)
	if text == "" {
		return nil, nil
	}
	tenant := httpapi.TenantID(c)
	nonce, err := h.proofs.NewNonce(v, tenant)
	if err != nil {
		return nil, err
	}
	httpapi.SetDPoPNonce(c, nonce)
	issuer, err := h.keys.Issuer(v, tenant)
	if err != nil {
		return nil, err
	}
	dpop, err := h.proofs.Read(v, tenant, text, verify.ProofExpect{Method: "POST", URL: oauth.EndpointURL(issuer, PARPath)})
	if err != nil {
		return nil, err
	}
	if r.GetJkt() != "" && r.GetJkt() != dpop.JKT {
		return nil, oauth.InvalidDPoPProof.With("dpop_jkt does not match the key of the DPoP proof; send only one of them, or use the same key")
	}
	r.Jkt = dpop.JKT
	return &dpop, nil
}
