package core

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/keyraft/keyraft/internal/verify"
)

// Challenge returns the value of the response header WWW-Authenticate (RFC 6750 §3, RFC 9449 §7.1, RFC 9728
// §5.1). It has no error code if no token was sent.
func (r *Refusal) Challenge() string {
	v := `Bearer realm="keyraft"`
	if r.Scheme != "" {
		v = r.Scheme + ` realm="keyraft", algs=` + quoteString(strings.Join(verify.ProofAlgs(), " "))
	}
	if r.Code != "" {
		v += `, error=` + quoteString(r.Code) + `, error_description=` + quoteString(r.Error())
	}
	if r.Scope != "" {
		v += `, scope=` + quoteString(r.Scope)
	}
	if r.ResourceMetadata != "" {
		v += `, resource_metadata=` + quoteString(r.ResourceMetadata)
	}
	return v
}

// matchScheme returns the refusal in the scheme DPoP if the request has used that (RFC 9449 §7.2), unless the token
// is one for the scheme Bearer.
func matchScheme(refusal *Refusal, r *Request) *Refusal {
	if refusal.Scheme != "" || refusal.Reason == Unbound || !strings.EqualFold(r.Scheme, schemeDPoP) {
		return refusal
	}
	out := *refusal // it may be shared
	out.Scheme = schemeDPoP
	return &out
}

// Body returns the refusal as JSON, in the form that the client libraries of OpenAI and Anthropic both read:
//
//	{"type":"error","error":{"type":"authentication_error","code":"revoked","message":"…"}}
//
// The code is the Reason, except that a used-up quota or budget has OpenAI's insufficient_quota, at which LangChain stops retrying.
// OAuth and MCP clients act on the status and the Challenge instead. With an RPCID, the body is a JSON-RPC error.
func (r *Refusal) Body() []byte {
	if r.RPCID != "" && r.Limit != nil {
		return r.buildRPCError()
	}

	type detail struct {
		Type    string `json:"type"`
		Code    Reason `json:"code"`
		Message string `json:"message"`
	}

	kind := "api_error"
	switch r.Status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUpgradeRequired:
		kind = "invalid_request_error"
	case http.StatusUnauthorized:
		kind = "authentication_error"
	case http.StatusForbidden:
		kind = "permission_error"
	case http.StatusNotFound, http.StatusGone:
		kind = "not_found_error"
	case http.StatusTooManyRequests:
		kind = "rate_limit_error"
	}
	code := r.Reason
	if code == QuotaExceeded || code == BudgetExceeded {
		code = "insufficient_quota"
	}

	body, _ := json.Marshal(struct { // strings always marshal
		Type  string `json:"type"`
		Error detail `json:"error"`
	}{"error", detail{kind, code, r.Message}})
	return append(body, '\n')
}

// Respond sends the refusal to the client, with its status and Body, and its Challenge or the headers of its Limit or Deprecation.
func (r *Refusal) Respond(w http.ResponseWriter) {
	if r.Limit == nil && r.Deprecation == nil {
		w.Header().Set("WWW-Authenticate", r.Challenge())
	}
	for _, h := range append(r.Limit.Headers(), r.Deprecation.Headers()...) {
		w.Header().Set(h.Name, h.Value)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(r.Status)
	_, _ = w.Write(r.Body()) // the client has gone
}

// quoteString returns s as a quoted-string (RFC 9110 §5.6.4). It replaces bytes outside printable ASCII with
// '?'.
func quoteString(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for i := range len(s) {
		switch ch := s[i]; {
		case ch < ' ' || ch > '~':
			b.WriteByte('?')
		case ch == '"' || ch == '\\':
			b.WriteByte('\\')
			b.WriteByte(ch)
		default:
			b.WriteByte(ch)
		}
	}
	b.WriteByte('"')
	return b.String()
}
