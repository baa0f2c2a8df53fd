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
		"%u0061=x":       {"x"},
		"b=1;a=x":        {"x"},
		"a=x;b=1":        {"x;b=1", "x"},
		"a;b=x":          {"x", ""},
	} {
		assert.Equal(t, want, Find(query, regexp.MustCompile(`^ *a`)), query)
	}
}

func TestRemoveLeavesTheRestAsItWas(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{
		"":                 "",
		"a=1":              "",
		"&b=%&&;c=;":       "&b=%&&;c=;",
		"z=%7e&a=1&b=+":    "z=%7e&b=+",
		"b=1;a=2;c=3&d":    "b=1;c=3&d",
		"a=1;b=2&c=3;%61=": "b=2&c=3",
	} {
		assert.Equal(t, want, Remove(query, func(parameter string) bool { return Name(parameter) == "a" }), query)
	}
}
