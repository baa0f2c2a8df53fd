package authorize

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Response is an authorization response, which is sent to the client through the browser.
type Response struct {
	URI    string // the redirect URI, as registered
	Mode   string // query, fragment or form_post
	Params [][2]string
	Grant  string // the ID of the grant and its code; "" for an error
}

// responseLifetime is the lifetime of a signed authorization response in seconds. JARM §2.1 allows at most
// ten minutes.
const responseLifetime = 300

// buildResponse adds state and iss to the parameters of any response, including errors (RFC 9207). It
// signs them if the response mode requires it.
func (e *Engine) buildResponse(ctx context.Context, v *state.View, r *state.AuthorizationRequest, params ...[2]string) (*Response, error) {
	issuer, err := e.cfg.Keys.Issuer(v, r.GetTenant())
	if err != nil {
		return nil, err
	}
	if r.GetState() != "" {
		params = append(params, [2]string{"state", r.GetState()})
	}
	mode, signed := strings.CutSuffix(r.GetResponseMode(), signedSuffix)
	params = append(params, [2]string{"iss", issuer})
	if signed {
		if params, err = e.sign(ctx, v, r, params); err != nil {
			return nil, err
		}
	}
	return &Response{URI: r.GetRedirectUri(), Mode: mode, Params: params}, nil
}

// sign packs the response parameters into one signed JWT parameter (JARM §2.1).
func (e *Engine) sign(ctx context.Context, v *state.View, r *state.AuthorizationRequest, params [][2]string) ([][2]string, error) {
	claims := map[string]any{"aud": r.GetClientId(), "exp": e.nowUnix(v) + responseLifetime, "iat": e.nowUnix(v)}
	for _, p := range params {
		claims[p[0]] = p[1]
	}
	payload, err := json.Marshal(claims)
	if err != nil {
		return nil, err
	}
	client := v.Client(r.GetTenant(), r.GetClientId())
	if client == nil { // it was deleted meanwhile
		client = &state.Client{Tenant: r.GetTenant()}
	}
	signed, err := e.cfg.Minter.AppendSignedFor(ctx, nil, v, client, state.ForAuthorization, responseJWTType, payload)
	return [][2]string{{"response", string(signed)}}, err
}

// responseJWTType is the typ header of a signed response. It prevents confusion with other kinds of token.
const responseJWTType = "oauth-authz-resp+jwt"

// ErrorResponse builds the error response for a request whose redirect URI has been validated.
func (e *Engine) ErrorResponse(ctx context.Context, v *state.View, r *state.AuthorizationRequest, refusal *oauth.Error) (*Response, error) {
	params := [][2]string{{"error", string(refusal.Code())}}
	if refusal.Description() != "" {
		params = append(params, [2]string{"error_description", refusal.Description()})
	}
	return e.buildResponse(ctx, v, r, params...)
}

// RedirectURL returns the redirect URI with the response in its query or fragment. An existing query is
// preserved (RFC 6749 §3.1.2).
func (a *Response) RedirectURL() string {
	var b strings.Builder
	b.WriteString(a.URI)
	switch {
	case a.Mode == modeFragment:
		b.WriteByte('#')
	case strings.Contains(a.URI, "?"):
		b.WriteByte('&')
	default:
		b.WriteByte('?')
	}
	for i, p := range a.Params {
		if i > 0 {
			b.WriteByte('&')
		}
		b.WriteString(p[0] + "=" + url.QueryEscape(p[1]))
	}
	return b.String()
}

// IsFormPost reports whether the response must be sent by form POST instead of a redirect.
func (a *Response) IsFormPost() bool { return a.Mode == modeFormPost }
