package clients

import (
	"encoding/base64"
	"net/url"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func basicHeader(text string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(text))
}

// TestParseBasic tests parsing of the Basic authorization header.
func TestParseBasic(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, header, id, secret string
		refused                  bool
	}{
		{name: "plain", header: basicHeader("orders:s3cret"), id: "orders", secret: "s3cret"},
		{name: "the scheme's case does not matter", header: "bAsIc " + basicHeader("a:b")[6:], id: "a", secret: "b"},
		{name: "the secret may hold colons", header: basicHeader("a:b:c"), id: "a", secret: "b:c"},
		{name: "an encoded colon belongs to the id", header: basicHeader("a%3Ab:c"), id: "a:b", secret: "c"},
		{name: "plus is a space, an encoded plus a plus", header: basicHeader("a:b+c%2Bd"), id: "a", secret: "b c+d"},
		{name: "decoded once and no more", header: basicHeader("a:%2541"), id: "a", secret: "%41"},
		{name: "UTF-8 is fine, encoded or not", header: basicHeader("a:%C3%A9é"), id: "a", secret: "éé"},
		{name: "an empty secret is read as empty", header: basicHeader("a:"), id: "a"},
		{name: "no id", header: basicHeader(":b"), refused: true},
		{name: "no colon", header: basicHeader("ab"), refused: true},
		{name: "nothing", header: "Basic ", refused: true},
		{name: "no space", header: "Basic", refused: true},
		{name: "another scheme", header: "Bearer YTpi", refused: true},
		{name: "two spaces", header: "Basic  YTpi", refused: true},
		{name: "without padding", header: "Basic YTpiYw", refused: true},
		{name: "stray bits in the tail", header: "Basic YTpiYx==", refused: true},
		{name: "the base64url alphabet", header: "Basic YTo_-w==", refused: true},
		{name: "trailing bytes", header: basicHeader("a:b") + " x", refused: true},
		{name: "a line break inside", header: "Basic YT\npi", refused: true},
		{name: "a malformed escape is a raw secret", header: basicHeader("a:%zz"), id: "a", secret: "%zz"},
		{name: "a cut escape is a raw secret", header: basicHeader("a:%4"), id: "a", secret: "%4"},
		{name: "a malformed escape in the id", header: basicHeader("%zz:b"), refused: true},
		{name: "NUL", header: basicHeader("a%00b:c"), refused: true},
		{name: "raw NUL", header: basicHeader("a\x00b:c"), refused: true},
		{name: "overlong UTF-8 is a raw secret", header: basicHeader("a:%c0%ae"), id: "a", secret: "%c0%ae"},
		{name: "a raw byte that is no UTF-8", header: basicHeader("a:\x80"), refused: true},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, ok := ParseBasic([]byte(tt.header))
			require.NotEqual(t, tt.refused, ok, "taken")
			if ok {
				assert.Equal(t, tt.id, got.ID)
				assert.Equal(t, tt.secret, got.Secret)
			}
		})
	}
}

func FuzzParseBasic(f *testing.F) {
	f.Add("Basic YTpi", "a", "b")
	f.Add(basicHeader("%61:%2541"), "x y", "p+q:%")
	f.Add("bAsIc =", "", "")
	f.Fuzz(func(t *testing.T, header, wantID, wantSecret string) {
		if got, ok := ParseBasic([]byte(header)); ok {
			assert.NotEmpty(t, got.ID, "%q %q", header, got.Secret)
			assert.True(t, utf8.ValidString(got.ID), "%q", got.ID)
			assert.True(t, utf8.ValidString(got.Secret), "%q", got.Secret)
		}
		// Credentials encoded according to the RFC survive a round trip.
		made := basicHeader(url.QueryEscape(wantID) + ":" + url.QueryEscape(wantSecret))
		got, ok := ParseBasic([]byte(made))
		if ok {
			assert.Equal(t, wantID, got.ID)
		}
		if ok && isPrintable(wantSecret) { // otherwise the secret is read as sent
			assert.Equal(t, wantSecret, got.Secret)
		}
	})
}
