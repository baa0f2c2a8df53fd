package forwardauth

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http/httpguts"
)

func TestAKeyInPlaceOfItsFileIsNotQuoted(t *testing.T) {
	_, err := LoadCredential("sk-hidden", "Authorization", nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	assert.NotContains(t, err.Error(), "hidden")
}

func FuzzParseCredential(f *testing.F) {
	for _, seed := range []string{"sk-1\r\n", "Basic YTpi", "a\nX-Other: b", " \n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		if value, err := parseCredential(content, "Authorization"); err == nil {
			assert.True(t, httpguts.ValidHeaderFieldValue(value), "%q", value)
			assert.Regexp(t, `^\S+ .*\S$`, value)
		}
	})
}
