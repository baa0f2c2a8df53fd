package wording

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestANameStaysOneWordOfAShell(t *testing.T) {
	for text, want := range map[string]string{
		"orders": "orders", "@ann@example.com": "@ann@example.com", "": "''", "a b": "'a b'", "a$(id)": "'a$(id)'", "it's": `'it'\''s'`,
		"a\n": "'a\n'",
	} {
		assert.Equal(t, want, ShellWord(text))
	}
}
