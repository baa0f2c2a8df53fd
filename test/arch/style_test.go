package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	maxColumns = 140
	// stringColumns is the most that a string counts for. A message stays in one piece, so that a search finds it.
	stringColumns = 30
)

var stringLiteral = regexp.MustCompile("`[^`]*`|\"(?:[^\"\\\\]|\\\\.)*\"")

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
