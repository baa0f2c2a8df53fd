package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	maxColumns = 140
	// stringColumns is the most that a string counts for. A message stays in one piece, so that a search finds it.
	stringColumns = 30
)

var (
	stringLiteral = regexp.MustCompile("`[^`]*`|\"(?:[^\"\\\\]|\\\\.)*\"")
	// A row's label in the threat tables means nothing to a reader of the code. Only the invariants may be cited.
	threatLabel = regexp.MustCompile(`(?:TOK|AUT|JWT|POP|INT|REV|BEA|REG|SAM|KRB|NTL|LDP|ADM|GW|CLU|SSR|WEB|HTT|MCP)-?\d\d` +
		`|(?:MISS|Miss)-?[A-Z]\d|(?:[ (]|Test|Fault_)[CDEFGKMNOPRSTUY][1-3]?\d(?:[ ,.:;)(]|[A-Z][a-z]|$)`)
)

func TestLinesReadAtOnce(t *testing.T) {
	for _, f := range parse(t) {
		if f.generated {
			continue
		}
		for _, line := range findLongLines(f) {
			t.Errorf("%s:%d is wider than %d columns", f.path, line, maxColumns)
		}
	}
}

func TestCodeCitesNoThreatLabel(t *testing.T) {
	for _, f := range parse(t) {
		for i, line := range strings.Split(string(f.text), "\n") {
			if !mayCiteLabel(line) { // most lines, and the pattern is slow
				continue
			}
			line = strings.ReplaceAll(line, "S3", "") // the object store
			if label := threatLabel.FindString(line); label != "" {
				t.Errorf("%s:%d cites %q; say it in words", f.path, i+1, label)
			}
		}
	}
}

// mayCiteLabel reports whether a capital or a dash comes before a digit, as in every threatLabel.
func mayCiteLabel(line string) bool {
	for i := 1; i < len(line); i++ {
		if before := rune(line[i-1]); unicode.IsDigit(rune(line[i])) && (unicode.IsUpper(before) || before == '-') {
			return true
		}
	}
	return false
}

func TestLongLinesAreFound(t *testing.T) {
	long := strings.Repeat("x", maxColumns)
	for body, want := range map[string]int{
		"f(" + long + ")":              1,
		`f("` + long + `")`:            0,
		"f(`\n" + long + long + "\n`)": 0,
	} {
		f := file{text: []byte("package p; func f() {" + body + "}"), positions: token.NewFileSet()}
		var err error
		f.ast, err = parser.ParseFile(f.positions, "", f.text, 0)
		require.NoError(t, err)
		assert.Len(t, findLongLines(f), want, body)
	}
}

// findLongLines returns the numbers of the lines that are too wide.
func findLongLines(f file) (lines []int) {
	inText := map[int]bool{}
	for node := range ast.Preorder(f.ast) {
		if literal, ok := node.(*ast.BasicLit); ok && strings.Contains(literal.Value, "\n") {
			for line := f.line(literal.Pos()); line <= f.line(literal.End()); line++ {
				inText[line] = true
			}
		}
	}
	for i, line := range strings.Split(string(f.text), "\n") {
		if len(line) <= maxColumns || inText[i+1] {
			continue
		}
		line = stringLiteral.ReplaceAllStringFunc(line, func(s string) string { return s[:min(len(s), stringColumns)] })
		if utf8.RuneCountInString(line) > maxColumns {
			lines = append(lines, i+1)
		}
	}
	return lines
}
