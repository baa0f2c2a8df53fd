package keymanagers

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/validation"
)

// Kinds of token handling rules. They assign an opaque token to a key manager.
const (
	HandlingReference = "reference" // it begins with a prefix
	HandlingCustom    = "custom"    // an RE2 pattern of the whole token
)

const (
	maxHandling = 20  // rules per key manager
	maxPrefix   = 100 // bytes
	minPrefix   = 3
	maxPattern  = 512 // bytes
)

// ownTokens is the pattern of the built-in key manager's opaque access tokens.
const ownTokens = `kr1_[A-Za-z0-9_-]{59}`

// AnchorPattern wraps a regular expression so that it must match the whole input.
func AnchorPattern(p string) string { return `\A(?:` + p + `)\z` }

// CheckHandling sorts and validates m's token_handling rules, which decide whether a token comes from the key
// manager m. It rejects a rule that could also match the tokens of another key manager of the same tenant.
func (r *Registry) CheckHandling(v *state.View, _, m *state.KeyManager) error {
	const at = "token_handling"
	all := m.GetTokenHandling()
	if len(all) > maxHandling {
		return validation.Errorf(at, "at most %d", maxHandling)
	}
	slices.SortStableFunc(all, func(a, b *state.TokenHandling) int { return int(a.GetOrder()) - int(b.GetOrder()) })
	options := make([]*program, len(all))
	for i, h := range all {
		if i > 0 && all[i-1].GetOrder() == h.GetOrder() {
			return validation.Errorf(at, "two have the order %d; the first that matches wins, so each needs its own", h.GetOrder())
		}
		var err error
		if options[i], err = compileRule(h); err != nil {
			return err
		}
	}
	return r.checkOverlap(v, m, options)
}

// compileRule returns the form of a rule that tells whether another can match the same token.
func compileRule(h *state.TokenHandling) (*program, error) {
	const at = "token_handling"
	switch h.GetKind() {
	case HandlingReference:
		if p := h.GetValue(); len(p) < minPrefix || len(p) > maxPrefix || strings.Trim(p, tokenCharacters) != "" {
			return nil, validation.Errorf(at, "a reference rule needs a prefix of %d to %d token characters, such as acme_", minPrefix, maxPrefix)
		}
		return compilePattern(regexp.QuoteMeta(h.GetValue()) + `[A-Za-z0-9._~+/=-]+`)
	case HandlingCustom:
		p, err := parsePattern(h.GetValue())
		if err != nil {
			return nil, validation.Errorf(at, "%v", err)
		}
		return p, nil
	}
	return nil, validation.Errorf(at, "the kind is %s or %s; JWTs are recognised by issuer, or by jwts_without_iss", HandlingReference, HandlingCustom)
}

// checkOverlap returns an error if a token could be attributed both to m and to another key manager of a
// tenant that uses m. options holds m's rules for recognizing its tokens.
func (r *Registry) checkOverlap(v *state.View, m *state.KeyManager, options []*program) error {
	if len(options) == 0 {
		return nil
	}

	const at = "token_handling"
	budget := maxSteps
	own, err := compilePattern(ownTokens)
	if err != nil {
		return err
	}

	against := func(name string, other *program) error {
		for _, o := range options {
			example, err := o.findOverlap(other, &budget)
			if err != nil {
				return validation.Errorf(at, "%v", err)
			}
			if example != "" {
				return &TakenError{at, fmt.Sprintf("%s matches such tokens too, for example %s; make one of the rules narrower", name, example)}
			}
		}
		return nil
	}

	if err := against(fmt.Sprintf("the key manager %s", match.Resident), own); err != nil {
		return err
	}
	for _, other := range v.KeyManagersBeside(m) {
		for _, h := range other.GetTokenHandling() {
			o, err := compileRule(h)
			if err != nil {
				continue // from another version; gateways skip it too
			}
			if err := against(describeRival(m, other), o); err != nil {
				return err
			}
		}
	}
	return nil
}
