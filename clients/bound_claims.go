package clients

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Limits for the claim conditions of one issuer.
const (
	maxBoundClaims   = 30
	maxClaimPatterns = 100 // per claim
	maxClaimPattern  = 512 // bytes, of a name or a pattern
)

// BoundClaims maps claim names to the values allowed in an issuer's tokens. A * in a value matches any text.
type BoundClaims map[string]ClaimValues

// ClaimValues are the values that a claim may have.
type ClaimValues []string

// UnmarshalJSON accepts a string, number or boolean, or a list of them.
func (c *ClaimValues) UnmarshalJSON(data []byte) error {
	var list []json.RawMessage
	if json.Unmarshal(data, &list) != nil {
		list = []json.RawMessage{data}
	}
	*c = nil
	for _, item := range list {
		text := string(item)
		switch {
		case strings.HasPrefix(text, `"`):
			if err := json.Unmarshal(item, &text); err != nil {
				return err
			}
		case text == "null" || strings.HasPrefix(text, "{") || strings.HasPrefix(text, "["):
			return &json.UnmarshalTypeError{Value: "object", Type: reflect.TypeFor[string]()}
		}
		*c = append(*c, text)
	}
	return nil
}

// ToRecords converts the allowed claim values in b to their stored form, sorted by claim name.
func (b BoundClaims) ToRecords() []*state.BoundClaim {
	var out []*state.BoundClaim
	for name, values := range b {
		out = append(out, &state.BoundClaim{Name: name, Patterns: values})
	}
	slices.SortFunc(out, func(a, b *state.BoundClaim) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}

// BoundClaimsOf converts stored conditions to BoundClaims. It returns nil if there are none.
func BoundClaimsOf(all []*state.BoundClaim) BoundClaims {
	if len(all) == 0 {
		return nil
	}
	out := make(BoundClaims, len(all))
	for _, b := range all {
		out[b.GetName()] = b.GetPatterns()
	}
	return out
}

// CheckBoundClaims validates rules that restrict a token's claim values. The error is a *validation.FieldError.
func CheckBoundClaims(field string, all []*state.BoundClaim) error {
	if len(all) > maxBoundClaims {
		return fieldErrorf(field, "at most %d claims", maxBoundClaims)
	}

	isInvalid := func(s string) bool {
		return s == "" || len(s) > maxClaimPattern || strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
	}
	for _, b := range all {
		name, patterns := b.GetName(), b.GetPatterns()
		switch {
		case isInvalid(name):
			return fieldErrorf(field, "a claim name must have 1 to %d bytes without control characters", maxClaimPattern)
		case strings.HasPrefix(name, "/") && slices.Contains(strings.Split(name[1:], "/"), ""):
			return fieldErrorf(field, "%.100q is not a path to a nested claim; write it like /kubernetes.io/namespace", name)
		case len(patterns) == 0 || len(patterns) > maxClaimPatterns:
			return fieldErrorf(field, "%.100q needs 1 to %d values", name, maxClaimPatterns)
		}
		for i, p := range patterns {
			if isInvalid(p) || slices.Contains(patterns[:i], p) {
				return fieldErrorf(field, "each value of %.100q must be unique and have 1 to %d bytes without control characters", name, maxClaimPattern)
			}
		}
	}
	return nil
}

// UnmetClaim returns the name of the first token claim that does not match its required patterns, or "" if
// every claim matches. The parameter `all` lists the required claims and their patterns.
func UnmetClaim(all []*state.BoundClaim, claims map[string]json.RawMessage) string {
	for _, b := range all {
		if !oauth.ClaimMatches(claims, b.GetName(), b.GetPatterns()) {
			return b.GetName()
		}
	}
	return ""
}
