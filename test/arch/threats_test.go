package arch

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

var (
	testName = regexp.MustCompile(`\b(?:Test|Fuzz)[A-Z]\w*`)
	testFunc = regexp.MustCompile(`\nfunc ((?:Test|Fuzz)\w+)`)
)

func TestThreatTablesNameExistingTests(t *testing.T) {
	declared := map[string]bool{}
	for _, f := range parse(t) {
		for _, match := range testFunc.FindAllSubmatch(f.text, -1) {
			declared[string(match[1])] = true
		}
	}
	for _, name := range testName.FindAllString(readPage(t, "docs/internals/threats.md"), -1) {
		assert.True(t, declared[name], "docs/internals/threats.md names %s, which does not exist", name)
	}
}
