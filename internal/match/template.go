package match

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// anyValue stands for a parameter in the shape of a segment. No valid path has control characters.
const anyValue = "\x03"

var (
	parameter = lazyregexp.New(`\{[^{}*/]+\}`)
	plainName = lazyregexp.New(`^[\pL\pN_-]+(\.[\pL\pN_-]+)*$`)
	// foreignSyntax has a group for each character with which other routers mark a parameter or a pattern. The first are
	// not allowed in a path at all (RFC 3986 §3.3). A colon after a word or a placeholder begins a custom method (AIP-136).
	foreignSyntax = lazyregexp.New(`([<>\[\]|^"\x60])|/(\()|[^\pL\pN})](:)|(\$)(?:[{/]|$)|(\.)(?:\+|\.\.)|\}(\+)(?:/|$)`)
	// keptEscapes matches, for each kind of router, the needless escapes (RFC 3986 §3.3) that it does not decode before it routes.
	keptEscapes = [...]*regexp.Regexp{
		regexp.MustCompile(`(?i)%(2[146-9b-e]|3[\dad]|4[\da-f]|6[1-9a-f]|[57][\da]|5f|7e)`), // all
		regexp.MustCompile(`(?i)%(2[146-9bc]|3[ad]|40)`),                                    // !$&'()+,:=@ as in RFC 3986 §6.2.2.2
		regexp.MustCompile(`(?i)%(2[46bc]|3[ad]|40)`),                                       // $&+,:=@ as in JavaScript's decodeURI
	}
)

// IsPlainName reports whether a placeholder can have this name. Anything else, such as id:[0-9]+ or path..., promises a
// pattern that is not enforced.
func IsPlainName(name string) bool { return plainName.MatchString(name) }

// FindForeignSyntax returns the index of the first byte of a path that other routers take for a parameter or a pattern,
// as in /user-:id, /${id} or /<id>.json. It returns -1 if there is none. All placeholders must be plain names.
func FindForeignSyntax(path string) int {
	groups := foreignSyntax.FindStringSubmatchIndex(path)
	for i := 2; i < len(groups); i += 2 {
		if groups[i] >= 0 {
			return groups[i]
		}
	}
	return -1
}

// shapeOf decodes a segment like a request's path, and drops the names of its parameters.
func shapeOf(segment string) string {
	if segment == "*" || isName(segment) {
		return anyValue
	}
	if strings.Contains(segment, "{") {
		segment = parameter.ReplaceAllLiteralString(segment, anyValue)
	}
	if plain, ok := decodePath(segment); ok {
		return plain
	}
	return segment
}

// Shape returns a key that is the same for all valid operation paths that match the same requests.
func Shape(path string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i] = shapeOf(segment)
	}
	if strings.HasSuffix(path, "/*") {
		segments[len(segments)-1] = anyValue + anyValue
	}
	return strings.TrimSuffix(strings.Join(segments, "/"), "/")
}

// HasPartialSegment reports whether an operation's path has a parameter beside other text, as in /{id}:cancel.
func HasPartialSegment(path string) bool {
	for segment := range strings.SplitSeq(path, "/") {
		if strings.Contains(segment, "{") && !isName(segment) {
			return true
		}
	}
	return false
}

// partial is a branch of the route tree for a segment such as {name}.{ext}.
type partial struct {
	shape string
	texts []string // before, between and after the parameters
	node
}

// addPartial returns the node for a shape. It keeps each shape ahead of those that match more than it does.
func (n *node) addPartial(shape string) *node {
	branch := &partial{shape: shape, texts: strings.Split(shape, anyValue)}
	i, found := slices.BinarySearchFunc(n.partials, branch, func(a, b *partial) int {
		return cmp.Or(len(b.shape)-len(a.shape), len(a.texts)-len(b.texts), strings.Compare(a.shape, b.shape))
	})
	if !found {
		n.partials = slices.Insert(n.partials, i, branch)
	}
	return &n.partials[i].node
}

// matches reports whether segment has the texts in order, with at least one byte for each parameter.
func (p *partial) matches(segment string) bool { return p.matchesWith(segment, 1) }

func (p *partial) matchesWith(segment string, minBytes int) bool {
	last := len(p.texts) - 1
	rest, begins := strings.CutPrefix(segment, p.texts[0])
	rest, ends := strings.CutSuffix(rest, p.texts[last])
	if !begins || !ends {
		return false
	}
	for _, text := range p.texts[1:last] {
		var found bool
		if _, rest, found = strings.Cut(rest[min(minBytes, len(rest)):], text); !found {
			return false
		}
	}
	return len(rest) >= minBytes
}

// findPartial is find for the partial segments. {name}.json is a special case of {name}.{ext}, and replaces
// it. But backends differ on whether a.b:cancel is {name}.{ext} or {id}:cancel, so there a refusal by either counts.
func (n *node) findPartial(s search, segment, rest string) (found *Operation) {
	closer := make([]string, 0, 8)
	for _, branch := range n.partials {
		if !branch.matchesWith(segment, 0) || slices.ContainsFunc(closer, branch.matches) {
			continue
		}
		operation := branch.find(s, rest)
		if operation == nil {
			continue
		}
		if !s.who.mayUse(operation) {
			return operation
		}
		if !branch.matches(segment) { // only some routers take an empty value, so it allows nothing
			continue
		}
		found = operation
		if len(closer) < cap(closer) { // bounds the work; a forgotten shape only makes more rules apply
			closer = append(closer, branch.shape)
		}
	}
	return found
}

// SamplePath returns a request path that an operation's path matches.
func SamplePath(path string) string {
	return strings.ReplaceAll(parameter.ReplaceAllLiteralString(path, "0"), "*", "0")
}
