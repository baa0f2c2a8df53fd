package pasted

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

var tokenCases = map[string]string{
	"abc":                          "abc",
	" abc\r\n":                     "abc",
	"Bearer abc":                   "abc",
	"bearer  abc\n":                "abc",
	"DPoP abc":                     "abc",
	"Authorization: Bearer abc":    "abc",
	"Bearerabc":                    "Bearerabc",
	"Bearer ":                      "Bearer",
	"Authorization: Basic YTpiCg=": "Authorization: Basic YTpiCg=",
}

func TestATokenLosesOnlyWhatItsHeaderAdds(t *testing.T) {
	t.Parallel()
	for text, want := range tokenCases {
		assert.Equal(t, want, Token(text), "%q", text)
	}
}

func FuzzToken(f *testing.F) {
	for text := range tokenCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		assert.True(t, strings.HasSuffix(strings.TrimSpace(text), Token(text)))
	})
}
