package identity

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/validation"
)

func TestFoldName(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, in, want string }{
		{"case makes no second account", "BOB", "bob"},
		{"full width makes no second account", "ｂｏｂ", "bob"},
		{"half-width katakana folds to the wide form", "ｶﾅ", "カナ"},
		{"a composed letter and its parts are one name", "re\u0301my", "rémy"},
		{"full width admin is admin", "ａdmin", "admin"},
		{"its domain may have another script", "Иван@corp.com", "иван@corp.com"},
		{"a mail address is a name", "Bob@Example.com", "bob@example.com"},
		{"a domain prefix is another name, not the same one", `DOM\bob`, `dom\bob`},
		{"a name of one other script is good", "Алиса", "алиса"},
		{"Japanese mixes its own scripts", "山田さんa", "山田さんa"},
		{"digits go with any script", "алиса7", "алиса7"},
		{"a name from right to left is good", "דניאל", "דניאל"},
		{"a space at the end is refused", "bob ", ""},
		{"a space at the front is refused", " bob", ""},
		{"a space inside is refused", "bob b", ""},
		{"a no-break space is refused", "bob\u00a0b", ""},
		{"a ligature is refused", "\ufb01ne", ""},
		{"a Cyrillic letter among Latin ones is refused", "\u0430dmin", ""},
		{"a Greek letter among Latin ones is refused", "b\u03bfb", ""},
		{"a zero-width space is refused", "ad\u200bmin", ""},
		{"a zero-width joiner is refused", "ad\u200dmin", ""},
		{"a soft hyphen is refused", "ad\u00admin", ""},
		{"a right-to-left override is refused", "bob\u202enimda", ""},
		{"both directions in one name are refused", "דניאלbob", ""},
		{"a dot at the end is refused", "admin.", ""},
		{"a dot at the front is refused", ".admin", ""},
		{"a full-width dot at the end is refused", "admin\uff0e", ""},
		{"a NUL is refused", "bob\x00", ""},
		{"a newline is refused", "bob\n", ""},
		{"what is no UTF-8 is refused", "bob\xff", ""},
		{"a very long name is refused", strings.Repeat("a", 257), ""},
		{"no name is refused", "", ""},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := FoldName(tt.in)
			var field *validation.FieldError
			if tt.want == "" {
				require.ErrorAs(t, err, &field, "folded to %q", got)
				require.Equal(t, "username", field.Field)
			}
			assert.Equal(t, tt.want, got, "%v", err)
		})
	}
}

// FuzzFoldName checks that folding is idempotent. Otherwise two accounts could collide later.
func FuzzFoldName(f *testing.F) {
	for _, s := range []string{
		"bob", "ＢＯＢ", "re\u0301my", "İstanbul", "ΣΑΣ", "ß", "ẞ", "דניאל", "ｶﾞ", "a\u0345", "ǅ", "한글", "\u1100\u1161", "\u212a",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, name string) {
		folded, err := FoldName(name)
		if err != nil {
			return
		}
		again, err := FoldName(folded)
		require.NoError(t, err, "%q", name)
		assert.Equal(t, folded, again)
	})
}

func TestFoldPassword(t *testing.T) {
	t.Parallel()
	composed, err1 := foldPassword("pässword of mine")
	parts, err2 := foldPassword("pa\u0308ssword of\u00a0mine")
	require.NoError(t, err1, "composed and decomposed passwords differ")
	require.NoError(t, err2, "composed and decomposed passwords differ")
	assert.Equal(t, parts, composed, "composed and decomposed passwords differ")
	a, _ := foldPassword("Secret of mine")
	assert.Equal(t, "Secret of mine", a, "a password lost its case")
	for name, in := range map[string]string{
		"more than 1024 bytes": strings.Repeat("x", 1025), "nothing": "", "a NUL": "abcdefghijk\x00", "no UTF-8": "abcdefghijk\xff",
	} {
		var field *validation.FieldError
		_, err := foldPassword(in)
		require.ErrorAs(t, err, &field, "%s is taken", name)
		assert.Equal(t, "password", field.Field, "%s is taken", name)
	}
}
