package keymanagers

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/sdk/match"
)

// Kinds of token handling rules. They assign a token without a known issuer to a key manager.
const (
	HandlingReference = "reference" // it begins with a prefix
	HandlingJWT       = "jwt"       // a JWT without a known iss that has these claims
	HandlingCustom    = "custom"    // an RE2 pattern of the whole token
)

const (
	maxHandling = 20  // rules per key manager
	maxPrefix   = 100 // bytes
	minPrefix   = 3
	maxPattern  = 512 // bytes
	maxValues   = 20  // claims per rule
)

// ownTokens is the pattern of the built-in key manager's opaque access tokens.
const ownTokens = `kr1_[A-Za-z0-9_-]{59}`

// anchorPattern wraps a regular expression so that it must match the whole input.
func anchorPattern(p string) string { return `\A(?:` + p + `)\z` }

// checkHandling sorts and validates m's token_handling rules, which decide whether a token comes from the key
// manager m. It rejects a rule that could also match the tokens of another key manager of the same tenant.
func (r *Registry) checkHandling(v *state.View, _, m *state.KeyManager) error {
	const at = "token_handling"
	all := m.GetTokenHandling()
	if len(all) > maxHandling {
		return validation.Errorf(at, "at most %d", maxHandling)
	}
	slices.SortStableFunc(all, func(a, b *state.TokenHandling) int { return int(a.GetOrder()) - int(b.GetOrder()) })
	options := make([]option, len(all))
	for i, h := range all {
		if i > 0 && all[i-1].GetOrder() == h.GetOrder() {
			return validation.Errorf(at, "two have the order %d; the first that matches wins, so each needs its own", h.GetOrder())
		}
		var err error
		if options[i], err = newOption(h); err != nil {
			return err
		}
	}
	if m.GetIntrospect() && len(all) == 0 && m.GetIssuer() == "" {
		return validation.Errorf(at, "specify how to recognise its tokens: by a prefix, claims or a pattern")
	}
	return r.checkOverlap(v, m, options)
}

// option is a compiled rule for recognizing which tokens belong to a key manager. It is used to detect
// whether two rules can match the same token.
type option struct {
	program *program       // for all kinds except jwt
	claims  map[string]any // for jwt
}

func newOption(h *state.TokenHandling) (option, error) {
	const at = "token_handling"
	switch h.GetKind() {
	case HandlingReference:
		if p := h.GetValue(); len(p) < minPrefix || len(p) > maxPrefix || strings.Trim(p, tokenCharacters) != "" {
			return option{}, validation.Errorf(at, "a reference rule needs a prefix of %d to %d token characters, such as acme_", minPrefix, maxPrefix)
		}
		p, err := compilePattern(regexp.QuoteMeta(h.GetValue()) + `[A-Za-z0-9._~+/=-]+`)
		return option{program: p}, err
	case HandlingCustom:
		p, err := parsePattern(h.GetValue())
		if err != nil {
			return option{}, validation.Errorf(at, "%v", err)
		}
		return option{program: p}, nil
	case HandlingJWT:
		claims := map[string]any{}
		if err := json.Unmarshal([]byte(h.GetValue()), &claims); err != nil || len(claims) == 0 || len(claims) > maxValues {
			return option{}, validation.Errorf(at, "a jwt rule needs an object of 1 to %d claims and their values", maxValues)
		}
		for name, value := range claims {
			switch value.(type) {
			case string, bool, float64:
			default:
				return option{}, validation.Errorf(at, "the value of the claim %.64q must be a text, a number, true or false", name)
			}
		}
		return option{claims: claims}, nil
	}
	return option{}, validation.Errorf(at, "the kind is %s, %s or %s", HandlingReference, HandlingJWT, HandlingCustom)
}

// findOverlap checks whether some token matches both token-matching rules, o and `with`. It returns an
// example of such a token, or empty text if there is none. budget is the remaining work allowed for comparing
// regular expressions.
func (o option) findOverlap(with option, budget *int) (string, error) {
	switch {
	case o.program != nil && with.program != nil:
		example, err := o.program.findOverlap(with.program, budget)
		return example, err
	case o.claims != nil && with.claims != nil:
		both := map[string]any{}
		maps.Copy(both, with.claims)
		for name, value := range o.claims {
			if other, ok := both[name]; ok && other != value {
				return "", nil
			}
			both[name] = value
		}
		text, err := json.Marshal(both)
		return fmt.Sprintf("a JWT with the claims %s", string(text)), err
	}
	return "", nil // patterns apply only to tokens that are not JWTs
}

// checkOverlap returns an error if a token could be attributed both to m and to another key manager of a
// tenant that uses m. options holds m's rules for recognizing its tokens.
func (r *Registry) checkOverlap(v *state.View, m *state.KeyManager, options []option) error {
	if len(options) == 0 {
		return nil
	}
	const at = "token_handling"
	budget := maxSteps
	own, err := compilePattern(ownTokens)
	if err != nil {
		return err
	}
	against := func(name string, other option) error {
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
	if err := against(fmt.Sprintf("the key manager %s", match.Resident), option{program: own}); err != nil {
		return err
	}
	for _, other := range v.KeyManagersBeside(m) {
		for _, h := range other.GetTokenHandling() {
			o, err := newOption(h)
			if err != nil {
				continue // from another version; gateways skip it too
			}
			if err := against(describeManager(m, other.GetTenant(), other.GetName()), o); err != nil {
				return err
			}
		}
	}
	return nil
}
