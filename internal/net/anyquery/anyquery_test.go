package anyquery

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFindReturnsTheValuesOfEveryReading(t *testing.T) {
	t.Parallel()
	for query, want := range map[string][]string{
		"":               nil,
		"b=a":            nil,
		"b=1&%61=x%21&a": {"x!", ""},
		"+a=x+y":         {"x+y"},
		"%61%=%78%":      {"x%"},
		"b=1;a=x":        {"x"},
		"a=x;b=1":        {"x;b=1", "x"},
		"a;b=x":          {"x", ""},
	} {
		assert.Equal(t, want, Find(query, regexp.MustCompile(`^ *a`)), query)
	}
}
