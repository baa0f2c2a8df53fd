package match

import (
	"net/textproto"
	"strings"
	"time"
)

// ClaimHeaderPrefix begins the name of each header that holds a claim.
const ClaimHeaderPrefix = "X-Keyraft-Claim-"

// TokenSource says where an API takes its access token from, besides Authorization.
type TokenSource struct {
	Header    string `json:"header,omitempty"`
	WebSocket bool   `json:"websocket,omitempty"` // the query or a subprotocol of a WebSocket handshake
	// Off means that the API accepts no access tokens. Authorization then belongs to its backend, unless it holds an API key.
	Off bool `json:"off,omitempty"`
}

// Backend says where the backend of an API is, and what it learns besides the caller's identity.
type Backend struct {
	URL        string `json:"url,omitempty"`
	SandboxURL string `json:"sandbox_url,omitempty"` // for sandbox keys; may be SandboxByProxy

	KeepHost       bool  `json:"keep_host,omitempty"` // it gets the caller's Host instead of its own
	TimeoutSeconds int64 `json:"timeout,omitempty"`   // see Timeout

	// A gateway that does not know these two acts as if they were off, so neither is a feature that an API requires.
	KeepOrigin     bool `json:"keep_origin,omitempty"`     // it gets the Origin of a page that the proxy has allowed
	EncodedSlashes bool `json:"encoded_slashes,omitempty"` // it splits a path at its slashes first, and then decodes each segment once

	Claims    []string `json:"claims,omitempty"` // as headers, and in the JWT; see SplitClaim
	JWT       bool     `json:"jwt,omitempty"`
	Audience  string   `json:"audience,omitempty"`   // of the JWT in WSO2's form
	PassToken bool     `json:"pass_token,omitempty"` // it gets the caller's access token
	// HidesCaller means that a backend for which the gateway has a credential learns of the caller only what the above say.
	HidesCaller bool `json:"hides_caller,omitempty"`

	HasDeveloper bool `json:"has_developer,omitempty"` // an API developer decides which of its paths can be called
}

// SandboxByProxy stands in place of a sandbox's URL if another proxy in front of the API, or its backend, tells sandbox calls from
// production by their key type. To a gateway that does not know it, it is no usable backend.
const SandboxByProxy = "proxy"

// OwnSandboxURL returns where the gateway's own proxy sends sandbox calls, or "".
func (b *Backend) OwnSandboxURL() string {
	if b.SandboxURL == SandboxByProxy {
		return ""
	}
	return b.SandboxURL
}

// DefaultTimeout is as long as the libraries for models wait. An MCP server may send its headers only with a tool's result.
const DefaultTimeout = 10 * time.Minute

// Timeout returns how long a reverse proxy waits for the headers of the backend's answer.
func (b *Backend) Timeout() time.Duration {
	if b.TimeoutSeconds <= 0 {
		return DefaultTimeout
	}
	return time.Duration(b.TimeoutSeconds) * time.Second
}

// SplitClaim returns the claim and the header of an entry of Backend.Claims, which is either CLAIM=HEADER, or CLAIM for the header
// that ClaimHeader gives it.
func SplitClaim(entry string) (claim, header string) {
	if i := strings.LastIndexByte(entry, '='); i >= 0 {
		return entry[:i], textproto.CanonicalMIMEHeaderKey(entry[i+1:])
	}
	return entry, ClaimHeader(entry)
}

// ClaimHeader returns the name of the header for a claim, such as X-Keyraft-Claim-Given-Name for given_name. It has
// only letters, digits and hyphens, because proxies drop other names. It is "" if the claim has no ASCII letter or digit.
func ClaimHeader(claim string) string {
	words := strings.FieldsFunc(PlainHeaderName(claim), func(c rune) bool { return c == '-' })
	if len(words) == 0 {
		return ""
	}
	return textproto.CanonicalMIMEHeaderKey(ClaimHeaderPrefix + strings.Join(words, "-"))
}

// PlainHeaderName replaces all but ASCII letters and digits with hyphens. Servers in the tradition of CGI (RFC 3875
// §4.1.18) take names for the same header if these forms differ only in case.
func PlainHeaderName(name string) string {
	return strings.Map(func(c rune) rune {
		if lower := c | 0x20; 'a' <= lower && lower <= 'z' {
			return c
		}
		if '0' <= c && c <= '9' {
			return c
		}
		return '-'
	}, name)
}
