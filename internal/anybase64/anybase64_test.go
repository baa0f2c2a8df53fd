package anybase64_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/anybase64"
)

func FuzzEveryFormGivesTheSameBytes(f *testing.F) {
	for _, seed := range []string{"", "a", "\xfb\xff", "\xfb\xef\xbe", "<a>??>>~~</a>"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = anybase64.Decode(string(data))
		for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding} {
			text := encoding.EncodeToString(data)
			for _, form := range []string{text, text[:len(text)/2] + "\r\n" + text[len(text)/2:] + "\n", strings.ReplaceAll(text, "+", " ")} {
				got, err := anybase64.Decode(form)
				require.NoError(t, err, form)
				assert.Equal(t, string(data), string(got), form)
			}
		}
	})
}

func TestOtherTextIsRefused(t *testing.T) {
	for _, text := range []string{"!", "a", "YQ==YQ==", "YQ===", "<a/>", "YQ%3D%3D"} {
		_, err := anybase64.Decode(text)
		assert.Error(t, err, text)
	}
}
