package match

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Handling is a rule that assigns an opaque token to a key manager.
type Handling struct {
	Order int    // among a tenant's matching rules, the lowest Order wins
	Kind  string // Reference or Custom
	Value string
}

// Kinds of rule for recognizing which key manager issued a token.
const (
	Reference = "reference" // opaque tokens with this prefix
	Custom    = "custom"    // opaque tokens that fully match this RE2 pattern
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
	return err == nil && o.matchesToken(token)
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
	default:
		return nil, errors.New("the kind of token handling is reference or custom")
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

// ByForm finds the key manager of an opaque token by the token's prefix or pattern, or returns nil. Disabled
// key managers match too, so that their tokens are never sent to another server.
func (t *Table) ByForm(tenant, token string) *Manager {
	own, _ := t.options.get(key{tenant, ""})
	global, _ := t.options.get(key{everyone, ""})
	for len(own)+len(global) > 0 {
		var o *option
		if len(global) == 0 || len(own) > 0 && own[0].compare(global[0]) <= 0 {
			o, own = own[0], own[1:]
		} else {
			o, global = global[0], global[1:]
		}
		if o.matchesToken(token) {
			return o.manager
		}
	}
	return nil
}
