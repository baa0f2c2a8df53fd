package oauthapi

import (
	"strconv"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// token handles POST /oauth2/token (RFC 6749 §3.2).
type token struct {
	pipeline *grants.Pipeline
	proofs   *tokens.DPoPVerifier
	pool     *sync.Pool // *tokenWork
}

// tokenWork holds the buffers for one token request. It is pooled to avoid allocations on the hot path.
type tokenWork struct {
	form   httpapi.Values
	req    grants.Request
	answer grants.Response
	body   []byte
}

// sender is the caller of a request, as the pipeline sees it.
type sender struct{ request *fasthttp.RequestCtx }

// HasGivenUp reports whether the caller has hung up after a long wait.
func (s sender) HasGivenUp() bool { return httpapi.HasGivenUp(s.request) }

// Identify returns the caller's address and the request's ID.
func (s sender) Identify() (address, request string) {
	return httpapi.ClientIP(s.request), httpapi.RequestID(s.request)
}

func newToken(p *grants.Pipeline, proofs *tokens.DPoPVerifier) *token {
	t := &token{pipeline: p, proofs: proofs}
	t.pool = &sync.Pool{New: func() any { return new(tokenWork) }}
	return t
}

func (t *token) serve(c *fasthttp.RequestCtx, v *state.View) error {
	w := t.pool.Get().(*tokenWork)
	defer t.release(w)

	var err error
	if w.form, err = httpapi.ParseForm(c); err != nil {
		return err
	}
	w.req = grants.Request{
		Credentials: clientCredentials(c, &w.form),
		GrantType:   w.form.Get("grant_type"),
		Scope:       w.form.Get("scope"),
		Form:        &w.form,
		Proof:       httpapi.DPoP(c),
		Caller:      sender{c},
	}
	if w.req.GrantType != string(oauth.GrantSAML2Bearer) {
		if err := httpapi.RefuseLargeBody(c); err != nil {
			return err
		}
	}
	if w.req.GrantType == wso2.DeviceCode && wso2.Enabled(v, httpapi.TenantID(c)) {
		w.req.GrantType = string(oauth.GrantDeviceCode)
	}
	if w.req.Scope, err = wso2.TranslateScope(v, httpapi.TenantID(c), w.req.Scope); err != nil {
		return err
	}

	if w.req.Proof != "" {
		nonce, err := t.proofs.NewNonce(v, httpapi.TenantID(c))
		if err != nil {
			return err
		}
		httpapi.SetDPoPNonce(c, nonce)
	}

	if err := t.pipeline.Token(httpapi.Context(c), v, &w.req, &w.answer); err != nil {
		return err
	}
	if w.answer.Final {
		httpapi.KeepResponse(c)
	}

	w.body = appendTokenResponse(w.body[:0], &w.answer)
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/json")
	c.SetBody(w.body)
	return nil
}

// keepPolling returns authorization_pending for a device or CIBA poll that the node cannot answer now, and nil
// for other requests. A client must stop polling after any other error (RFC 8628 §3.5), so a 503 during an
// election would end the user's login.
func keepPolling(c *fasthttp.RequestCtx) *oauth.Error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return nil
	}
	switch form.Get("grant_type") {
	case string(oauth.GrantDeviceCode), string(oauth.GrantCIBA), wso2.DeviceCode:
		return oauth.AuthorizationPending.With("the server cannot look up the request at the moment; poll again after the interval")
	}
	return nil
}

// release wipes the tokens in w and returns it to the pool. It keeps buffers up to maxPooledBuffer.
func (t *token) release(w *tokenWork) {
	*w = tokenWork{
		answer: grants.Response{Token: emptyBuffer(w.answer.Token), Refresh: emptyBuffer(w.answer.Refresh), ID: emptyBuffer(w.answer.ID)},
		body:   emptyBuffer(w.body),
	}
	t.pool.Put(w)
}

// emptyBuffer wipes b and returns it empty. It returns nil if b is too large to keep.
func emptyBuffer(b []byte) []byte {
	clear(b[:cap(b)]) // a failed request can leave a token beyond the length
	if cap(b) > maxPooledBuffer {
		return nil
	}
	return b[:0]
}

// maxPooledBuffer is the largest buffer, in bytes, that is reused between requests.
const maxPooledBuffer = 64 << 10

// appendTokenResponse appends the JSON token response (RFC 6749 §5.1) to dst. Tokens (base64url and dots) and
// scopes (RFC 6749 §3.3) need no escaping. The scope is included even if it equals the request, but is
// omitted if empty.
func appendTokenResponse(dst []byte, resp *grants.Response) []byte {
	dst = append(append(dst, `{"access_token":"`...), resp.Token...)
	switch {
	case resp.IssuedTokenType == oauth.TypeIDJAG: // not an access token (RFC 8693 §2.2.1)
		dst = append(dst, `","token_type":"N_A","expires_in":`...)
	case resp.DPoP:
		dst = append(dst, `","token_type":"DPoP","expires_in":`...)
	default:
		dst = append(dst, `","token_type":"Bearer","expires_in":`...)
	}
	dst = strconv.AppendInt(dst, resp.ExpiresIn, 10)

	if len(resp.Refresh) > 0 {
		dst = append(append(append(dst, `,"refresh_token":"`...), resp.Refresh...), '"')
	}
	if len(resp.ID) > 0 {
		dst = append(append(append(dst, `,"id_token":"`...), resp.ID...), '"')
	}
	if resp.IssuedTokenType != "" {
		dst = append(append(append(dst, `,"issued_token_type":"`...), resp.IssuedTokenType...), '"')
	}
	if len(resp.Resources) > 0 {
		dst = tokens.AppendResources(append(dst, `,"resource":`...), resp.Resources)
	}
	if len(resp.Details) > 0 {
		dst = append(append(dst, `,"authorization_details":`...), resp.Details...)
	}
	if resp.Scope != "" {
		dst = append(append(append(dst, `,"scope":"`...), resp.Scope...), '"')
	}
	return append(dst, '}')
}
