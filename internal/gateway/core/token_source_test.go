package core

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCutQueryTokensKnowsTheSpellingsOfLenientBackends(t *testing.T) {
	t.Parallel()
	rest, tokens := CutQueryTokens("access.token=a&access_token[]=b&[access_token]=c&access_token_type=d")
	assert.Equal(t, "access_token_type=d", rest)
	assert.Equal(t, []string{"a", "b", "c"}, tokens)
}

func FuzzCutQueryTokens(f *testing.F) {
	for _, query := range []string{"", "a=b&access_token=c", "access%5Ftoken=c&access_token", "a=%zz&access_token=%zz"} {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		rest, _ := CutQueryTokens(query)
		values, _ := url.ParseQuery(rest)
		assert.NotContains(t, values, TokenParameter)
	})
}

func FuzzSplitProtocols(f *testing.F) {
	for _, list := range []string{"", "chat, Bearer, a", "bearer", "access_token,,a,bearer,b"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		rest := SplitProtocols([]string{list}).Rest
		assert.Equal(t, Protocols{Rest: rest}, SplitProtocols([]string{rest}))
	})
}
