package oauth

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

const (
	// maxPattern limits the length of a scope pattern, in bytes.
	maxPattern = 200
	// maxProgram limits a compiled pattern, in instructions. A short pattern such as a{1000}b{1000} can be
	// expensive.
	maxProgram = 1000
)

// ScopePattern compiles an entry of a tenant's scope_patterns as an RE2 expression that must match the whole
// scope.
func ScopePattern(text string) (*regexp.Regexp, error) {
	if text == "" || len(text) > maxPattern {
		return nil, fmt.Errorf("a pattern has 1 to %d bytes", maxPattern)
	}
	if _, err := syntax.Parse(text, syntax.Perl); err != nil { // parse it alone first: the wrapping group would make "a)|(b" valid
		return nil, fmt.Errorf("it is not a valid RE2 pattern: %w", err)
	}
	tree, err := syntax.Parse(`\A(?:`+text+`)\z`, syntax.Perl)
	if err != nil {
		return nil, fmt.Errorf("it is not a valid RE2 pattern: %w", err)
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, fmt.Errorf("it is not a valid RE2 pattern: %w", err)
	}
	if len(program.Inst) > maxProgram {
		return nil, fmt.Errorf("it compiles to more than %d steps; write it with fewer repetitions", maxProgram)
	}
	return regexp.Compile(`\A(?:` + text + `)\z`)
}
