package clients

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

func TestInvalidClaimRulesAreRefused(t *testing.T) {
	t.Parallel()
	half := strings.Repeat("x", MaxClaimBytes/2)
	for _, tt := range [][2]string{
		{`{"claim":"cnf.jkt","value":"x"}`, "reserved"},
		{`{"claim":"ACT.sub","source":"email"}`, "reserved"},
		{`{"claim":"azp","value":"other"}`, "reserved"},
		{`{"claim":"azp","source":"client_id","prefix":"x"}`, "reserved"},
		{`{"claim":"azp.a","source":"client_id"}`, "reserved"},
		{`{"claim":"typ","value":"Bearer","targets":["id_token"]}`, "reserved"},
		{`{"claim":"typ","value":"ID"}`, "reserved"},
		{`{"claim":"a..b","value":1}`, "each side"},
		{`{"claim":"a","source":"roles","only":[]}`, "only is empty"},
		{`{"claim":"a\\","value":1}`, "a claim name"},
		{`{"claim":"a.b.c.d.e.f","value":1}`, "levels deep"},
		{`{"claim":"a","value":null}`, "other than null"},
		{`{"claim":"a","value":{"b":1,"b":2}}`, "duplicate"},
		{`{"claim":"a","value":[[[[[[[[[[[1]]]]]]]]]]]}`, "10 levels"},
		{`{"claim":"a","value":"` + half + `"},{"claim":"b","value":"` + half + `"}`, "fixed values"},
		{`{"claim":"a","value":1,"source":"roles"}`, "fixed value"},
		{`{"claim":"a","source":"client:email"}`, "needs a value"},
		{`{"claim":"upn","source":"any_email"}`, "email_verified"},
		{`{"claim":"a","value":1,"targets":["refresh_token"]}`, "targets"},
		{`{"claim":"a","value":1,"for":"robots"}`, "for"},
		{`{"claim":"a","value":1,"scope":"a b"}`, "scope"},
		{`{"claim":"a","source":"name","type":"date"}`, "type"},
		{`{"claim":"a","source":"keycloak:resource_access","list":true}`, "no steps"},
		{`{"claim":"a.b","value":1},{"claim":"a","source":"roles"}`, "a.b and a would overwrite"},
		{`{"claim":"a","value":1},{"claim":"a","source":"roles"}`, "twice"},
	} {
		var rules []ClaimRule
		require.NoError(t, json.Unmarshal([]byte("["+tt[0]+"]"), &rules))
		assert.ErrorContains(t, CheckClaims(rules), tt[1], tt[0])
	}
}

func TestStoredClaimNameKeepsItsDots(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a.b", "sub.x", ".", "https://example.com/roles", "urn:oid:1.2"} {
		shown := ClaimRulesFrom([]*state.ClaimRule{{Claim: name, Source: "roles"}})
		require.NoError(t, CheckClaims(shown))
		assert.Equal(t, []string{name}, pathOf(ClaimRulesTo(shown)[0]))
	}
}

func FuzzClaimPath(f *testing.F) {
	for _, seed := range []string{"a", `a\.b.c`, "https://a.example/b", `https://a\.example/b.c`, `urn\:a.b`, "a.https://b", "urn", `\`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, claim string) {
		if CheckClaims([]ClaimRule{{Claim: claim, Source: "roles"}}) == nil {
			path := splitClaimPath(claim)
			assert.Equal(t, path, splitClaimPath(JoinClaimPath(path)))
		}
	})
}
