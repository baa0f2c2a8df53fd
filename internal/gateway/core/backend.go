package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/internal/match"
)

// KeyTypeSandbox is the Identity.KeyType of a sandbox key.
const KeyTypeSandbox = "SANDBOX"

// The headers for the JWT that the gateway signs. The second is for tenants with wso2_compatibility.
const (
	HeaderAssertion     = "X-Keyraft-Assertion"
	HeaderWSO2Assertion = "X-JWT-Assertion"
)

// Header is one header for a backend. An empty value must still replace what the caller has sent under that name.
type Header struct{ Name, Value string }

// Headers returns the headers that tell every backend who calls.
func (i *Identity) Headers() [8]Header {
	return [...]Header{
		{"X-Keyraft-Subject", i.Subject}, {"X-Keyraft-Client", i.ClientID}, {"X-Keyraft-Scope", i.Scope},
		{"X-Keyraft-Issuer", i.Issuer}, // a subject is unique only within its issuer (RFC 7519 §4.1.2)
		{"X-Keyraft-Principal", i.Principal}, {"X-Keyraft-Actors", i.Actors},
		{"X-Keyraft-Application", i.Application}, {"X-Keyraft-Key-Type", i.KeyType},
	}
}

var errPaddedName = errors.New("the token's subject, client or issuer begins or ends with white space or a control character")

// CheckNames returns an error if a backend could take one of a token's names for another. HTTP drops the white space
// around a header's value (RFC 9110 §5.5), and many libraries drop more.
func CheckNames(names ...string) error {
	dropped := func(c rune) bool { return unicode.IsSpace(c) || unicode.IsControl(c) }
	for _, name := range names {
		if len(strings.TrimFunc(name, dropped)) != len(name) {
			return errPaddedName
		}
	}
	return nil
}

// IsBackendHeader reports whether a backend could take a header for one of the gateway's, in any spelling.
func IsBackendHeader(name string) bool {
	const prefix = "X-Keyraft-"
	name = match.PlainHeaderName(name)
	return strings.EqualFold(name[:min(len(name), len(prefix))], prefix) || strings.EqualFold(name, HeaderWSO2Assertion)
}

// noAssertions is what an API gets that has asked for nothing.
var noAssertions = []Header{{Name: HeaderAssertion}, {Name: HeaderWSO2Assertion}}

// APIHeaders returns the headers that depend on the named API: both headers for a JWT, of which at most one has a value,
// and one for each of its claim_headers. who is the result of Validate, and tenant may be empty, as in a Request. The
// caller must not modify the result. It is safe for concurrent use.
//
// For a JWT in WSO2's form, it asks a node for the caller's names about once a minute. If it has never got them, the error is a
// *Refusal with the reason Unreachable. Otherwise it fails only if the key cannot sign.
func (g *Gateway) APIHeaders(ctx context.Context, tenant, api string, who *Identity) ([]Header, error) {
	keys := g.view.Load().keys
	tenant, _ = g.resolveTenant(keys, tenant)
	a := keys.table.API(tenant, api)
	if a == nil || len(a.Backend.Claims) == 0 && !a.Backend.JWT {
		return noAssertions, nil
	}
	resident := keys.residentVerifier(tenant)
	c := newCall(tenant, a, resident != nil && resident.wso2, who)
	if c.wso2 && a.Backend.JWT {
		var err error
		if c.names, err = g.findNames(ctx, tenant, who); err != nil {
			return nil, err
		}
	}
	return g.backend.findHeaders(c, g.cfg.Clock.Now().Unix())
}

// SetBackendHeaders prepares the headers of a request that Validate has accepted for a backend. It removes all that the
// caller may have forged and Keyraft's cookies, and sets those of Identity.Headers and APIHeaders that have a value. It leaves the caller's
// token in place. After an error, the request must not be passed on.
func (g *Gateway) SetBackendHeaders(ctx context.Context, h http.Header, r Request, who *Identity) error {
	ofAPI, err := g.APIHeaders(ctx, r.Tenant, r.API, who)
	if err != nil {
		return err
	}
	ReplaceBackendHeaders(h, who, ofAPI)
	return nil
}

// IsAmong reports whether a backend could take a header for one of the list, in any spelling.
func IsAmong(name string, list []Header) bool {
	return slices.ContainsFunc(list, func(h Header) bool {
		return len(h.Name) == len(name) && strings.EqualFold(h.Name, match.PlainHeaderName(name))
	})
}

// ReplaceBackendHeaders is SetBackendHeaders for a result of APIHeaders.
func ReplaceBackendHeaders(h http.Header, who *Identity, ofAPI []Header) {
	for name := range h {
		if IsBackendHeader(name) || IsAmong(name, ofAPI) {
			delete(h, name)
		}
	}
	removeOwnCookies(h)

	identity := who.Headers()
	for _, list := range [][]Header{identity[:], ofAPI} {
		for _, header := range list {
			if header.Value != "" {
				h.Set(header.Name, header.Value)
			}
		}
	}
}

// pickClaims returns the JSON of those claims in an API's claim_headers that the payload has. A dot leads into an object, unless a
// claim has the whole name.
func pickClaims(payload string, entries []string) map[string]json.RawMessage {
	picked := map[string]json.RawMessage{}
	var all map[string]json.RawMessage
	if len(entries) == 0 || json.Unmarshal([]byte(payload), &all) != nil {
		return picked
	}
	for _, entry := range entries {
		name, _ := match.SplitClaim(entry)
		if value := findClaim(all, name); len(value) > 0 && string(value) != "null" {
			picked[name] = value
		}
	}
	return picked
}

func findClaim(object map[string]json.RawMessage, name string) json.RawMessage {
	if value, ok := object[name]; ok {
		return value
	}
	outer, rest, isPath := strings.Cut(name, ".")
	var inner map[string]json.RawMessage
	if !isPath || json.Unmarshal(object[outer], &inner) != nil {
		return nil
	}
	return findClaim(inner, rest)
}

// formatClaim returns a string as it is, and any other value as JSON. It percent-encodes the percent sign, all but
// printable ASCII, and a space at either end, which HTTP would drop.
func formatClaim(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		var compact bytes.Buffer
		_ = json.Compact(&compact, value) // a missing claim gives ""
		text = compact.String()
	}

	var out []byte
	for i, b := range []byte(text) {
		innerSpace := b == ' ' && 0 < i && i < len(text)-1
		if ' ' < b && b <= '~' && b != '%' || innerSpace {
			out = append(out, b)
		} else {
			out = fmt.Appendf(out, "%%%02X", b)
		}
	}
	return string(out)
}

// buildHeaders returns the result of APIHeaders. jwt may be "".
func (c *call) buildHeaders(claims map[string]json.RawMessage, jwt string) []Header {
	headers := slices.Clone(noAssertions)
	if c.wso2 {
		headers[1].Value = jwt
	} else {
		headers[0].Value = jwt
	}
	for _, entry := range c.api.Backend.Claims {
		claim, header := match.SplitClaim(entry)
		headers = append(headers, Header{header, formatClaim(claims[claim])})
	}
	return headers
}
