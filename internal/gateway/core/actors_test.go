package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFormatActors(t *testing.T) {
	t.Parallel()
	for claim, want := range map[string]string{
		``:                              "",
		`null`:                          "",
		`"planner"`:                     "",
		`{"sub":"b","act":{"sub":"a"}}`: "b a",
		`{"sub":"b","act":{"iss":"https://idp.example","client_id":"a"}}`: "b https://idp.example|a",
		`{"iss":"i","sub":"x planner|%\r\nü"}`:                            "i|x%20planner%7C%25%0D%0A%C3%BC",
	} {
		assert.Equal(t, want, formatActors([]byte(claim)), claim)
	}
}

// FuzzFormatActors checks that no act claim puts anything but printable ASCII into a header.
func FuzzFormatActors(f *testing.F) {
	f.Add(`{"sub":"b","act":{"iss":"https://idp.example","sub":"a\r\n"}}`)
	f.Fuzz(func(t *testing.T, claim string) {
		got := formatActors([]byte(claim))
		assert.False(t, strings.ContainsFunc(got, func(r rune) bool { return r < ' ' || r > '~' }), "%q gives %q", claim, got)
	})
}
