package gateway

import (
	"strings"

	"github.com/keyraft/keyraft/sdk/verify"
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
