package state

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"pgregory.net/rapid"
)

func TestSearchComparesInLowerCase(t *testing.T) {
	t.Parallel()
	letters := rapid.SampledFrom([]string{"a", "A", "k", "K", "\u212a", "ä", "Ä", " ", "@", "`", "\xff", strings.Repeat("z", 300)})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(letters, 0, 3).Draw(t, "text"), "")
		search := NewSearch(text)
		for range 50 {
			name := strings.Join(rapid.SliceOfN(letters, 0, 12).Draw(t, "name"), "")
			assert.Equal(t, strings.Contains(strings.ToLower(name), strings.ToLower(strings.TrimSpace(text))), search.MatchesAny(name))
		}
	})
}

func FuzzCutField(f *testing.F) {
	f.Add("Ann", encode(sampleClient()))
	f.Add(strings.Repeat("n", 300), []byte{0x40, 0x80, 0x01})
	f.Add("", []byte{0x42, 0x7f})
	f.Fuzz(func(t *testing.T, name string, damaged []byte) {
		name = strings.ToValidUTF8(name, "")
		field := fieldNumber(&User{}, "name")
		got, _ := cutField(encode(&User{Id: name + "x", Disabled: true, Name: name, Password: "p"}), field)
		assert.Equal(t, name, string(got))
		assert.NotPanics(t, func() { cutField(damaged, field) })
	})
}
