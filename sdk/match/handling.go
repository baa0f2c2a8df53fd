package match

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// Handling is a rule that assigns a token to a key manager when the token has no known issuer, as with opaque
// tokens.
type Handling struct {
	Order int    // among a tenant's matching rules, the lowest Order wins
	Kind  string // Reference, Custom or JWT
	Value string
}

// Kinds of rule for recognizing which key manager issued a token.
const (
	Reference = "reference" // opaque tokens with this prefix
	Custom    = "custom"    // opaque tokens that fully match this RE2 pattern
	JWT       = "jwt"       // JWTs without a known issuer that have these claims (a JSON object)
)

const (
	maxPattern = 1000 // bytes; limits the cost of matching
	maxPrefix  = 200
)

// option is the compiled form of a Handling, a rule that recognizes a key manager's tokens.
type option struct {
	manager *Manager
	order   int
	prefix  string
	pattern *regexp.Regexp
	claims  map[string]any
}

func (o *option) compare(p *option) int {
	return cmp.Or(cmp.Compare(o.order, p.order), cmp.Compare(o.manager.Name, p.manager.Name))
}

// Check validates a rule for recognizing a key manager's tokens. The error explains how to fix the rule.
func (h Handling) Check() error {
	_, err := h.compileOption()
	return err
}

// MatchesToken reports whether a valid prefix or pattern rule matches token. It compiles the pattern on each
// call, so avoid it on hot paths.
func (h Handling) MatchesToken(token string) bool {
	o, err := h.compileOption()
	return err == nil && o.claims == nil && o.matchesToken(token)
}

func (h Handling) compileOption() (*option, error) {
	o := &option{order: h.Order}
	switch h.Kind {
	case Reference:
		o.prefix = h.Value
		if o.prefix == "" || len(o.prefix) > maxPrefix || strings.ContainsFunc(o.prefix, func(c rune) bool { return c <= ' ' || c > '~' }) {
			return nil, errors.New("a reference needs the prefix of its tokens: 1 to 200 visible ASCII characters")
		}
	case Custom:
		if h.Value == "" || len(h.Value) > maxPattern {
			return nil, errors.New("a custom option needs a pattern of at most 1000 bytes")
		}
		if _, err := regexp.Compile(h.Value); err != nil { // compiled alone first, so it cannot close the anchoring group
			return nil, fmt.Errorf("the pattern is not valid RE2, which has no look-around and no back-references: %w", err)
		}
		var err error
		if o.pattern, err = regexp.Compile(`\A(?:` + h.Value + `)\z`); err != nil {
			return nil, fmt.Errorf("the pattern is not valid RE2: %w", err)
		}
		if o.pattern.MatchString("") {
			return nil, errors.New("the pattern matches an empty token; make it more specific")
		}
	case JWT:
		d := json.NewDecoder(strings.NewReader(h.Value))
		d.UseNumber()
		isOneObject := d.Decode(&o.claims) == nil && !d.More()
		if !isOneObject || len(o.claims) == 0 || len(h.Value) > maxPattern {
			return nil, errors.New(`a jwt option needs a JSON object of claims, such as {"tid":"…"}`)
		}
	default:
		return nil, errors.New("the kind of token handling is reference, jwt or custom")
	}
	return o, nil
}

func (m *Manager) compileOptions() ([]*option, error) {
	out := make([]*option, 0, len(m.Handling))
	for i, h := range m.Handling {
		o, err := h.compileOption()
		if err != nil {
			return nil, fmt.Errorf("token handling %d: %w", i+1, err)
		}
		o.manager = m
		out = append(out, o)
	}
	return out, nil
}

func (o *option) matchesToken(token string) bool {
	switch {
	case o.prefix != "":
		return len(token) > len(o.prefix) && strings.HasPrefix(token, o.prefix)
	case o.pattern != nil:
		return o.pattern.MatchString(token)
	}
	return false
}

// matchesClaims reports whether payload has all of the rule's claim values. A list claim matches if any
// element does.
func (o *option) matchesClaims(payload map[string]any) bool {
	for name, want := range o.claims {
		got := payload[name]
		if list, ok := got.([]any); ok && slices.ContainsFunc(list, func(one any) bool { return reflect.DeepEqual(one, want) }) {
			continue
		}
		if !reflect.DeepEqual(got, want) {
			return false
		}
	}
	return len(o.claims) > 0
}

// ByForm finds the key manager of an opaque token by the token's prefix or pattern, or returns nil. Disabled
// key managers match too, so that their tokens are never sent to another server.
// The tenant "" has all global key managers, and no others.
func (t *Table) ByForm(tenant, token string) *Manager {
	return t.firstMatch(tenant, func(o *option) bool { return o.matchesToken(token) })
}

// ByClaims finds the key manager for a JWT with an unknown issuer. A key manager can have rules that list
// claim values to identify its tokens. ByClaims returns the first key manager with a rule that the JWT's JSON
// payload fully matches, or nil. No rule gets the JWTs of a global key manager that the tenant hides, since that one would take them
// back without their revocations.
func (t *Table) ByClaims(tenant, payload string) *Manager {
	var claims map[string]any
	m := t.firstMatch(tenant, func(o *option) bool {
		if o.claims == nil {
			return false
		}
		if claims == nil {
			d := json.NewDecoder(strings.NewReader(payload))
			d.UseNumber()
			if d.Decode(&claims) != nil || claims == nil {
				claims = map[string]any{}
			}
		}
		return o.matchesClaims(claims)
	})
	issuer, _ := claims["iss"].(string)
	if _, isTaken := t.issuers.get(key{everyone, issuer}); isTaken {
		return nil
	}
	return m
}

// firstMatch calls fits for the rules that assign tokens to key managers, both the tenant's and the global
// ones. It returns the key manager of the first rule for which fits is true, or nil.
func (t *Table) firstMatch(tenant string, fits func(*option) bool) *Manager {
	own, _ := t.options.get(key{tenant, ""})
	global, _ := t.options.get(key{everyone, ""})
	for len(own)+len(global) > 0 {
		var o *option
		if len(global) == 0 || len(own) > 0 && own[0].compare(global[0]) <= 0 {
			o, own = own[0], own[1:]
		} else if o, global = global[0], global[1:]; t.Manager(tenant, o.manager.Name) != o.manager {
			continue // shadowed by the tenant's key manager of the same name
		}
		if fits(o) {
			return o.manager
		}
	}
	return nil
}
