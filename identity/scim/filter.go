package scim

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	parser "github.com/scim2/filter-parser/v2"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// maxFilter limits a filter or a path, in bytes.
const maxFilter = 4096

// condition is a checked filter (RFC 7644 §3.4.2.2).
type condition struct {
	matches func(Object) bool
	// equals holds values that every match has, by paths such as "emails.value". An index can then find the candidates.
	equals       Object
	readsMembers bool
}

const quoted = `"(?:[^"\\]|\\.)*"`

var (
	// The patterns also match what they must skip: a string, or another escape.
	singleQuoted       = lazyregexp.New(quoted + `|'[^'"\\]*'`)
	trailingComparison = lazyregexp.New(quoted + `|\]\.[\w$]+ +(?:pr\b|\w\w +(?:` + quoted + `|\w+))`)
	escape             = lazyregexp.New(`\\(?:u[0-9a-fA-F]{4}|.)`)
)

// prepare rewrites what the parser refuses: \u escapes in lower case, 'single quotes', and Entra's
// emails[type eq "work"].value eq "x".
func prepare(text string) []byte {
	text = singleQuoted.ReplaceAllStringFunc(text, func(s string) string { return `"` + s[1:len(s)-1] + `"` })
	text = escape.ReplaceAllStringFunc(text, func(s string) string {
		if digits, ok := strings.CutPrefix(s, `\u`); ok {
			return `\u` + strings.ToUpper(digits)
		}
		return s
	})
	return []byte(trailingComparison.ReplaceAllStringFunc(strings.TrimSpace(text), func(s string) string {
		if comparison, ok := strings.CutPrefix(s, "]."); ok {
			return " and " + comparison + "]"
		}
		return s
	}))
}

func (k *Kind) parseFilter(text string) (*condition, error) {
	if len(text) > maxFilter {
		return nil, invalidFilter.Withf("a filter may have at most %d bytes", maxFilter)
	}
	e, err := parser.ParseFilter(prepare(text))
	if err != nil {
		return nil, errFilterSyntax
	}
	return k.root.compile(e)
}

var errFilterSyntax = invalidFilter.With("the filter is malformed; write an attribute, an operator and a JSON value, as in RFC 7644 section 3.4.2.2")

// compile returns the condition for an expression over the sub-attributes of a.
func (a *attribute) compile(e parser.Expression) (*condition, error) {
	switch e := e.(type) {
	case *parser.LogicalExpression:
		left, err := a.compile(e.Left)
		if err != nil {
			return nil, err
		}
		right, err := a.compile(e.Right)
		if err != nil {
			return nil, err
		}

		both := &condition{equals: Object{}, readsMembers: left.readsMembers || right.readsMembers}
		both.matches = func(doc Object) bool { return left.matches(doc) || right.matches(doc) }
		if e.Operator == parser.AND {
			both.matches = func(doc Object) bool { return left.matches(doc) && right.matches(doc) }
			maps.Copy(both.equals, left.equals)
			maps.Copy(both.equals, right.equals)
		}
		return both, nil
	case *parser.NotExpression:
		inner, err := a.compile(e.Expression)
		if err != nil {
			return nil, err
		}
		return negate(inner), nil
	case *parser.ValuePath:
		return a.compileValuePath(e)
	case *parser.AttributeExpression:
		return a.compileComparison(e)
	}
	return nil, errFilterSyntax
}

func negate(c *condition) *condition {
	return &condition{matches: func(doc Object) bool { return !c.matches(doc) }, readsMembers: c.readsMembers}
}

func (a *attribute) resolveInFilter(path parser.AttributePath) ([]*attribute, error) {
	chain := a.resolve(path.String())
	if chain == nil || chain[0].name == "password" {
		return nil, invalidFilter.Withf("%s has no attribute %.100s that can be searched; see /Schemas", a.name, path.String())
	}
	if a.name == "members" && chain[0].name != "value" && chain[0].name != "type" { // a removal would silently match nobody
		return nil, invalidFilter.With("a member can be found only by the id of the user, as in members[value eq ID]")
	}
	return chain, nil
}

func (a *attribute) compileValuePath(e *parser.ValuePath) (*condition, error) {
	chain, err := a.resolveInFilter(e.AttributePath)
	if err != nil {
		return nil, err
	}
	inner, err := chain[len(chain)-1].compile(e.ValueFilter)
	if err != nil {
		return nil, err
	}
	c := anyValueOf(chain, func(item any) bool { return inner.matches(objectOf(item)) })
	for name, value := range inner.equals {
		c.equals[pathOf(chain)+"."+name] = value
	}
	return c, nil
}

func (a *attribute) compileComparison(e *parser.AttributeExpression) (*condition, error) {
	chain, err := a.resolveInFilter(e.AttributePath)
	if err != nil {
		return nil, err
	}

	present := anyValueOf(chain, func(value any) bool { return value != "" })
	switch {
	case e.Operator == parser.PR, e.Operator == parser.NE && e.CompareValue == nil:
		return present, nil
	case e.Operator == parser.EQ && e.CompareValue == nil:
		return negate(present), nil
	}

	if value := chain[len(chain)-1].child("value"); value != nil {
		chain = append(chain, value)
	}
	leaf, wanted := chain[len(chain)-1], e.CompareValue
	if raw, ok := wanted.(string); ok && json.Unmarshal([]byte(`"`+raw+`"`), &wanted) != nil { // the parser keeps escapes
		return nil, errFilterSyntax
	}
	wanted, err = leaf.normalizeOne(wanted)
	passes := leaf.comparison(e.Operator, wanted)
	if err != nil || wanted == nil || passes == nil {
		return nil, invalidFilter.Withf("the operator or the value does not fit the type of %s; see /Schemas", leaf.name)
	}

	c := anyValueOf(chain, passes)
	if e.Operator == parser.EQ {
		c.equals[pathOf(chain)] = wanted
		if a.name == "members" { // a PATCH may ask this for every pair of operation and member, so it must not allocate
			c.matches = func(member Object) bool { return strings.EqualFold(textOf(member[leaf.name]), textOf(wanted)) }
		}
	}
	if differs := c.matches; e.Operator == parser.NE {
		c.matches = func(doc Object) bool { return differs(doc) || !present.matches(doc) }
	}
	return c, nil
}

// anyValueOf returns the condition that one of the values at the end of chain passes the test.
func anyValueOf(chain []*attribute, test func(value any) bool) *condition {
	for _, a := range slices.Backward(chain) {
		inner := test
		test = func(parent any) bool { return slices.ContainsFunc(listOf(objectOf(parent)[a.name]), inner) }
	}
	return &condition{matches: func(doc Object) bool { return test(doc) }, equals: Object{}, readsMembers: chain[0].name == "members"}
}

func pathOf(chain []*attribute) string {
	names := make([]string, len(chain))
	for i, a := range chain {
		names[i] = a.name
	}
	return strings.Join(names, ".")
}

// required returns the text that every match has at path, or "". c may be nil.
func (c *condition) required(path string) string {
	if c == nil {
		return ""
	}
	return textOf(c.equals[path])
}
