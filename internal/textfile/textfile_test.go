package textfile

import (
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDecodeFollowsAByteOrderMark(t *testing.T) {
	t.Parallel()
	for _, data := range []string{"Mü\n", "\xef\xbb\xbfMü\n", "\xff\xfeM\x00\xfc\x00\n\x00", "\xfe\xff\x00M\x00\xfc\x00\n"} {
		text, err := Decode([]byte(data))
		require.NoError(t, err)
		assert.Equal(t, "Mü\n", string(text))
	}
}

func TestDecodeNamesTheLineThatIsNoText(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]string{
		"name\nM\xfcller\n":             "line 2 is not UTF-8",
		"\xef\xbb\xbfname\nM\xfcller\n": "line 2 is not UTF-8",
		"a\x00b\x00":                    "line 1 has a NUL byte",
	} {
		_, err := Decode([]byte(data))
		assert.ErrorContains(t, err, want, "%q", data)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfeM\x00"))
	f.Add([]byte("M\xfcller"))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := Decode(data)
		assert.True(t, err != nil || utf8.Valid(text))
	})
}
