package arch

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// An attack code looks like TOK-19 or MISS-P1. Test names omit the hyphen.
	attackCode = regexp.MustCompile(`(?:TOK|AUT|JWT|POP|INT|REV|BEA|REG|SAM|KRB|NTL|LDP|ADM|GW|CLU|SSR|WEB|HTT)-?\d\d+|(?i:MISS)-?P\d+`)
	// A short code looks like K11 or R7. Numbers end at 49 to exclude percentiles such as P50.
	shortCode = regexp.MustCompile(`(?:^|\(|Test(?:Fault_)?)([CDEFGIKMNOPRSTUY][1-4]?\d)(?:\b|[A-Z][a-z])`)
	threatRow = regexp.MustCompile(`(?m)^\| ([A-Z-]+\d+) \|`)
	testName  = regexp.MustCompile(`\b(?:Test|Fuzz)[A-Z]\w*`)
	testFunc  = regexp.MustCompile(`\nfunc ((?:Test|Fuzz)\w+)`)
)

// TestThreatsPage checks that docs/internals/threats.md explains every cited code and names only existing tests.
func TestThreatsPage(t *testing.T) {
	sources := readCitingFiles(t)
	page := sources["docs/internals/threats.md"]
	normalize := func(code string) string { return strings.ToUpper(strings.ReplaceAll(code, "-", "")) }
	explained := map[string]bool{}
	for _, row := range threatRow.FindAllStringSubmatch(page, -1) {
		explained[normalize(row[1])] = true
	}
	declared := map[string]bool{}
	for name, text := range sources {
		for _, match := range testFunc.FindAllStringSubmatch(text, -1) {
			declared[match[1]] = true
		}
		for _, code := range findCodes(text) {
			assert.True(t, explained[normalize(code)], "%s cites %s, which has no row in docs/internals/threats.md", name, code)
		}
	}
	for _, name := range testName.FindAllString(page, -1) {
		assert.True(t, declared[name], "docs/internals/threats.md names %s, which does not exist", name)
	}
}

// findCodes returns the codes that text cites.
func findCodes(text string) (codes []string) {
	for word := range strings.FieldsSeq(text) {
		if !strings.ContainsAny(word, "0123456789") || word == strings.ToLower(word) {
			continue // Matching every word would be slow.
		}
		codes = append(codes, attackCode.FindAllString(word, -1)...)
		for _, match := range shortCode.FindAllStringSubmatch(word, -1) {
			codes = append(codes, match[1])
		}
	}
	return codes
}

// readCitingFiles returns the repository's source and documentation files, indexed by path.
func readCitingFiles(t *testing.T) map[string]string {
	t.Helper()
	root := os.DirFS("../..")
	sources := map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if entry.IsDir() && (name[0] == '.' || slices.Contains([]string{"testdata", "build", "node_modules"}, entry.Name())) {
			return fs.SkipDir
		}
		if !slices.Contains([]string{".go", ".md", ".proto", ".ts", ".yaml"}, path.Ext(name)) {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		sources[name] = string(text)
		return err
	})
	require.NoError(t, err, "cannot read the repository and docs/internals/threats.md")
	require.NotEmpty(t, sources["docs/internals/threats.md"], "cannot read the repository and docs/internals/threats.md")
	return sources
}
