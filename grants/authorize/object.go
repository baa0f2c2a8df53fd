package authorize

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// resolveRequestObject returns the parameters of the request object (RFC 9101), or the given form if there is
// no object, and whether the client has signed them. Parameters outside the object are ignored (§6.3). Errors are
// redirected to the client only if the outer form has a valid redirect URI.
func (e *Engine) resolveRequestObject(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, form Form,
) (params Form, isSigned bool, err error) {
	text, uri := form.Get("request"), form.Get("request_uri")
	var refusal *oauth.Error
	if uri != "" {
		if text, refusal = e.fetchObject(ctx, client, uri); refusal != nil {
			return nil, false, e.refuseUnparsed(v, tenant, client, form, refusal)
		}
	}
	if text == "" {
		if grants.RequiresRequestObject(tenant, client) {
			return nil, false, e.refuseUnparsed(v, tenant, client, form, errNotSigned)
		}
		return form, false, nil
	}
	if params, refusal, err = e.openObject(ctx, v, tenant, client, text, uri != ""); err != nil {
		return nil, false, err
	}
	if refusal != nil {
		return nil, false, e.refuseUnparsed(v, tenant, client, form, refusal)
	}
	return params, !isUnsigned(text), nil
}

// refuseUnparsed builds the Failure for a request that came in the wrong way, or with an invalid request object.
// It allows a redirect only if form has a valid redirect URI.
func (e *Engine) refuseUnparsed(v *state.View, tenant *state.Tenant, client *state.Client, form Form, refusal *oauth.Error) *Failure {
	r := e.newRequest(v, tenant.GetId(), client)
	if form.Get("redirect_uri") == "" || parseRedirectURI(r, tenant, client, form) != nil {
		return &Failure{Err: refusal}
	}
	if s := form.Get("state"); len(s) <= maxState {
		r.State = s
	}
	r.UnstoredClient = clients.CopyUnstored(client, r.GetRedirectUri())
	_ = parseResponseType(r, tenant, client, form) // only for the response mode; the first refusal counts
	return &Failure{Err: refusal, Request: r}
}

// openObject validates a request object and returns its parameters, or an *oauth.Error if it is invalid. Set
// fetched if the object came over TLS from a URL that the client registered. Such an object needs no exp, and
// may be unsigned unless the client must sign (OpenID Connect Core §6.1, §6.2).
func (e *Engine) openObject(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, text string, fetched bool,
) (Form, *oauth.Error, error) {
	errCode := oauth.InvalidRequestObject
	mayBeUnsigned := fetched && client.GetRequestObjectAlg() == "" && !grants.RequiresRequestObject(tenant, client)
	if payload, ok := unsignedPayload(text); ok && mayBeUnsigned {
		return objectForm(payload, client)
	}

	t, err := verify.Parse(text)
	if err != nil {
		if isUnsigned(text) && client.GetRequestObjectAlg() == "" {
			return nil, oauth.RequestNotSupported.With("request objects must be signed by a key of the client; alg none is accepted only for objects fetched from its request_uris"), nil
		}
		return nil, errCode.Withf("the request object is not a signed JWT in a supported form (RFC 9101 §4): %v", err), nil
	}

	set, err := e.cfg.ClientKeys(ctx, client, t.Header.KeyID)
	if errors.Is(err, verify.ErrNoSet) {
		return nil, errCode.With("the client has no keys to check its request object with, or they can't be fetched now"), nil
	}
	if err != nil {
		return nil, nil, err
	}
	key, err := set.Verify(t, client.GetRequestObjectAlg())
	if err != nil || client.GetRequestObjectAlg() != "" && !verify.SameAlg(client.GetRequestObjectAlg(), key.Alg) {
		return nil, errCode.With("the request object is not signed by a key of the client, or not with its request_object_signing_alg"), nil
	}

	issuer, err := e.cfg.Keys.Issuer(v, client.GetTenant())
	if err != nil {
		return nil, nil, err
	}
	now, c := e.cfg.Now().Unix(), &t.Claims
	if fetched && c.Expires == 0 {
		c.Expires = now + 1
	}
	if refusal := grants.CheckObjectClaims(t, client.GetId(), issuer, now, errCode); refusal != nil {
		return nil, refusal, nil
	}
	if c.NotBefore == 0 && grants.RequiresRequestObject(tenant, client) {
		return nil, errCode.With("nbf of the request object is missing; it is required for a client that must sign its requests (FAPI 2.0 Message Signing §5.3.1)"), nil
	}
	return objectForm(c.Raw, client)
}

// objectForm returns the parameters in a request object's payload (RFC 9101). It returns an *oauth.Error for
// a parameter of the wrong type, a nested request object or a wrong client_id. The final error is always nil;
// it exists so that callers can return the results directly.
func objectForm(payload string, client *state.Client) (Form, *oauth.Error, error) {
	errCode := oauth.InvalidRequestObject
	form, ok := grants.ParseObjectParams(payload)
	switch {
	case !ok:
		return nil, errCode.With("the request object contains a parameter of the wrong type"), nil
	case form.Get("request") != "" || form.Get("request_uri") != "":
		return nil, errCode.With("request and request_uri are not allowed in a request object (RFC 9101 §4)"), nil
	case form.Get("client_id") != client.GetId():
		return nil, errCode.With("client_id of the request object must be that of the request"), nil
	}
	return form, nil, nil
}

// maxFetching limits concurrent request object downloads per tenant, because a slow server blocks the waiting
// request.
const maxFetching = 32

// fetchObject downloads the request object at uri, which must exactly match one of the client's request_uris
// (RFC 9101 §5.2).
func (e *Engine) fetchObject(ctx context.Context, client *state.Client, uri string) (string, *oauth.Error) {
	if !slices.Contains(client.GetRequestUris(), uri) {
		return "", oauth.InvalidRequestURI.With("request_uri is neither a pushed request nor one of the client's registered request_uris")
	}
	release, err := e.fetching.AcquireSlot(ctx, client.GetTenant(), 1)
	if err != nil {
		return "", oauth.TemporarilyUnavailable.With("too many request objects are being fetched; try again shortly")
	}
	defer release()
	at, _, _ := strings.Cut(uri, "#") // the fragment only distinguishes versions for caches
	body, err := e.cfg.FetchObject(ctx, at, verify.MaxSize)
	if err != nil {
		return "", oauth.InvalidRequestURI.Withf("the request object can't be fetched from the request_uri: %v", err)
	}
	return strings.TrimSpace(string(body)), nil
}

// unsignedPayload returns the payload of a JWT with alg none, and false for any other text.
func unsignedPayload(text string) (string, bool) {
	parts := strings.Split(text, ".")
	if len(parts) != 3 || parts[2] != "" {
		return "", false
	}

	header, err1 := base64.RawURLEncoding.Strict().DecodeString(parts[0])
	payload, err2 := base64.RawURLEncoding.Strict().DecodeString(parts[1])
	var fields struct {
		Alg string `json:"alg"`
	}
	return string(payload), err1 == nil && err2 == nil && json.Unmarshal(header, &fields) == nil && fields.Alg == "none"
}

// isUnsigned reports whether a JWT has an empty signature part.
func isUnsigned(text string) bool { return text != "" && text[len(text)-1] == '.' }
