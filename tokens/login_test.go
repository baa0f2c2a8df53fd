package tokens_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestIntrospectionReturnsLoginClaims checks that introspection returns the login claims for both token formats, and
// never reports a bound token as a bearer token (RFC 9449 §7.2).
func TestIntrospectionReturnsLoginClaims(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	client := k.addClient(t, &state.Client{Id: "web"})
	k.must(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u1", Username: "Alice", Key: "alice"}})
	tenant := k.view().Tenant("default")

	const clientNamedAsUser = "a client's own token under the name of a user"
	const login = `,"auth_time":1700000000,"acr":"2","amr":["pwd","otp"],"act":{"sub":"svc"},"authorization_details":[{"type":"pay"}]`
	for _, tt := range []struct {
		name, subject, jkt, x5t, want string
	}{
		{"a bearer token of a public subject", "u1", "", "", `"token_type":"Bearer","username":"Alice"` + login},
		{"a pairwise subject tells no name", "pairwise", "", "", `"token_type":"Bearer"` + login},
		{"a client's own token", "web", "", "", `"token_type":"Bearer"` + login},
		{clientNamedAsUser, "u1", "", "", `"token_type":"Bearer"` + login},
		{"bound to a DPoP key", "u1", "thumb", "", `"token_type":"DPoP","username":"Alice","cnf":{"jkt":"thumb"}` + login},
		{"bound to a certificate", "u1", "", "print", `"token_type":"Bearer","username":"Alice","cnf":{"x5t#S256":"print"}` + login},
		{"bound to both", "u1", "thumb", "print", `"token_type":"DPoP","username":"Alice","cnf":{"jkt":"thumb","x5t#S256":"print"}` + login},
	} {
		c := k.claims("web")
		if tt.name != "a client's own token" && tt.name != clientNamedAsUser {
			c.Grant = tokens.NewGrantID() // as each grant with a user has
		}
		c.Subject = tt.subject
		c.JKT = tt.jkt
		c.X5T = tt.x5t
		c.AuthTime = 1_700_000_000
		c.ACR = "2"
		c.AMR = []string{"pwd", "otp"}
		c.Act = []byte(`{"sub":"svc"}`)
		c.Details = []byte(`[{"type":"pay"}]`)
		c.Userinfo = []string{"email"}

		opaque, err := k.opaque.AppendToken(t.Context(), nil, k.view(), tenant, client, c)
		require.NoError(t, err)

		for form, token := range map[string]string{"jwt": k.mustMintJWT(t, c), "opaque": string(opaque)} {
			answer, err := k.intro.Introspect(k.view(), &tokens.Caller{Client: client}, token)
			require.NoError(t, err)
			var got, want map[string]any
			if err := json.Unmarshal(answer.AppendJSON(nil), &got); err != nil {
				t.Fatalf("%s, %s: %v: %s", tt.name, form, err, answer.AppendJSON(nil))
			}
			require.NoError(t, json.Unmarshal([]byte("{"+tt.want+"}"), &want))
			for name := range map[string]any{
				"token_type": nil, "username": nil, "cnf": nil, "auth_time": nil, "acr": nil, "amr": nil, "act": nil, "authorization_details": nil,
			} {
				a, _ := json.Marshal(got[name])
				b, _ := json.Marshal(want[name])
				assert.Equal(t, string(b), string(a), "%s, %s: %s is %s, want %s", tt.name, form, name, a, b)
			}
			assert.Nil(t, got["userinfo_claims"], "%s, %s: what userinfo is asked for is told", tt.name, form)

			s, err := k.intro.SubjectOf(k.view(), token)
			bearer := s != nil && !s.Bound
			bound := tt.jkt != "" || tt.x5t != ""
			require.NoError(t, err, "%s, %s", tt.name, form)
			assert.NotEqual(t, bound, bearer, "%s, %s", tt.name, form)
			require.NoError(t, err, "%s, %s", tt.name, form)
			require.NotNil(t, s, "%s, %s", tt.name, form)
			assert.Equal(t, tt.jkt, s.JKT, "%s, %s", tt.name, form)
			assert.Equal(t, tt.x5t, s.X5T, "%s, %s", tt.name, form)
			assert.Equal(t, tt.subject, s.Subject, "%s, %s", tt.name, form)
			assert.Len(t, s.Userinfo, 1, "%s, %s", tt.name, form)
		}
	}
}
