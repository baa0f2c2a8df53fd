package claims

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

func TestKeycloakProfileIsAValidListOfRules(t *testing.T) {
	t.Parallel()
	assert.NoError(t, clients.CheckClaims(clients.ClaimRulesFrom(keycloakProfile)))
}

// FuzzAttributeStaysInItsClaim checks that no attribute adds a claim, or makes a token unreadable.
func FuzzAttributeStaysInItsClaim(f *testing.F) {
	for _, seed := range []string{`"1,\"sub\":2"`, `{"a":1,"a":2}`, ` [null,"x/y",{}]`, `"{\"c\":[1]}"`, `"NaN"`, `"\ud800"`, `{}`, `[]`} {
		for _, kind := range []string{"", "string", "boolean", "integer", "number", "json"} {
			f.Add(seed, kind, "")
		}
		f.Add(seed, "json", "[")
	}
	f.Fuzz(func(t *testing.T, value, kind, prefix string) {
		user := &state.User{Attributes: []*state.Attribute{{Name: "x", Json: []byte(value)}}}
		token := Token{Client: &state.Client{}, Principal: verify.PrincipalUser, User: user}
		rule := &state.ClaimRule{Claim: "a", Path: []string{"b"}, Source: "attribute:x", Type: kind, Prefix: prefix}
		var root node
		token.apply(&root, []*state.ClaimRule{{Claim: "a", Value: `{"b":{"c":[0]}}`}, rule, rule})
		claims := root.encode()
		if checkSize(claims) == nil {
			assert.True(t, verify.IsReadableValue(string(tokens.AppendObject(nil, claims)), 0))
			assert.True(t, verify.IsReadableValue(string(root.find("a").child("b").appendJSON(nil)), 0), "it is one value")
		}
	})
}
