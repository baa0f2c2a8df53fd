package grants

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/claims"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

func TestAccessClaims(t *testing.T) {
	t.Parallel()
	v := newScopeView(t)
	user := &state.User{
		Tenant: "default", Username: "alice", Email: "a@x.example", Roles: []string{"clerk", "former"}, Groups: []string{"heads", "none such"},
		Entitlements: []string{"gold"}, Attributes: []*state.Attribute{
			{Name: "office", Json: []byte(`{"floor":3}`)}, {Name: "broken", Json: []byte(`{`)},
		},
	}
	rules := func(text string) (out []*state.ClaimRule) {
		for _, pair := range strings.Fields(text) {
			claim, source, _ := strings.Cut(pair, "=")
			out = append(out, &state.ClaimRule{Claim: claim, Source: source})
		}
		return out
	}

	for _, tt := range []struct {
		name, tenant, client string
		self                 bool
		want                 string
	}{
		{name: "no rule", want: ""},
		{name: "roles by name and by group, registered ones alone", tenant: "roles=roles", want: `roles=["chief","clerk"]`},
		{name: "registered groups", tenant: "teams=groups", want: `teams=["heads"]`},
		{
			name: "entitlements and members, but no address that is not verified", tenant: "ent=entitlements user=username",
			client: "mail=email ok=email_verified", want: `ent=["gold"] user="alice" ok=false`,
		},
		{name: "an attribute is its JSON", client: "office=attribute:office", want: `office={"floor":3}`},
		{name: "what the user has not is left out", tenant: "a=attribute:none b=phone_number c=phone_number_verified d=attribute:broken e=nonsense", want: ""},
		{name: "the client's rule wins", tenant: "x=email y=username", client: "x=username", want: `y="alice" x="alice"`},
		{name: "a self-registered client helps itself to nothing", tenant: "x=username", client: "z=username", self: true, want: `x="alice"`},
		{name: "an unapproved client gets neither its rule nor the default", tenant: "x=username", client: "x=roles", self: true, want: ""},
		{name: "a protected claim is left out, whatever the record says", tenant: "sub=email cnf=attribute:office ISS=email", client: "scope=username", want: ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tenant := &state.Tenant{Id: "default", Settings: &state.TenantSettings{ClaimRules: rules(tt.tenant)}}
			var got []string
			client := &state.Client{ClaimRules: rules(tt.client), SelfRegistered: tt.self}
			if !tt.self {
				client.Approval = &state.Approval{By: "ops"}
			}

			token := claims.Token{View: v, Tenant: tenant, Client: client, Principal: verify.PrincipalUser, User: user, Consented: []string{"x"}}
			members, err := token.AccessToken(nil)
			assert.NoError(t, err)

			for _, m := range members {
				got = append(got, m.Name+"="+string(m.JSON))
			}
			assert.Equal(t, tt.want, strings.Join(got, " "))
		})
	}
}

func TestAProofAndAnAddressFromDifferentSourcesMustAgree(t *testing.T) {
	t.Parallel()
	const own, other = `"alice@example.com"`, `"boss@example.com"`
	user := &state.User{Email: "alice@example.com", EmailVerified: true}
	token := claims.Token{View: newScopeView(t), Tenant: &state.Tenant{Id: "default"}, Principal: verify.PrincipalUser, User: user}
	introspect := func(rule *state.ClaimRule, issued ...tokens.Claim) string {
		rule.Targets = []string{clients.InIntrospection}
		token.Client = &state.Client{Approval: &state.Approval{By: "ops"}, ClaimRules: []*state.ClaimRule{rule}}
		var response tokens.Introspection
		response.SetCustomClaims(issued)
		token.Introspection(&response)
		return string(response.CustomClaims())
	}
	proof := tokens.Claim{Name: "email_verified", JSON: []byte("true")}
	for address, want := range map[string]string{own: `"email_verified":true`, other: `"email_verified":false`} {
		email := tokens.Claim{Name: "email", JSON: []byte(address)}
		assert.Contains(t, introspect(&state.ClaimRule{Claim: "email", Value: address}, proof), want)
		assert.Contains(t, introspect(&state.ClaimRule{Claim: "email_verified", Source: "email_verified"}, email), want)
		assert.Contains(t, introspect(&state.ClaimRule{Claim: "x", Value: "1"}, email, proof), `"email_verified":true`, "issued together")

		token.Client.ClaimRules = []*state.ClaimRule{{Claim: "email_verified", Source: "email_verified"}}
		members, err := token.AccessToken([]*state.Attribute{{Name: "email", Json: email.JSON}})
		assert.NoError(t, err)
		assert.Contains(t, string(tokens.AppendObject(nil, members)), want, "asserted by an issuer")
	}
	user.Email = "new@example.com"
	user.EmailVerified = false
	assert.Contains(t, introspect(&state.ClaimRule{Claim: "email", Source: clients.SourceAnyEmail}, proof), `"email_verified":false`)
}

// TestClaimRuleCannotNameProtectedClaim checks that a claim rule cannot name a protected claim.
func TestClaimRuleCannotNameProtectedClaim(t *testing.T) {
	t.Parallel()
	err := clients.CheckClaims([]clients.ClaimRule{{Claim: "office", Source: "attribute:office"}, {Claim: "roles", Source: "roles"}})
	assert.NoError(t, err)
	for _, claim := range strings.Fields("iss sub aud exp nbf iat jti client_id scope ev gid root app cnf act authorization_details acr amr auth_time SUB Cnf") {
		assert.Error(t, clients.CheckClaims([]clients.ClaimRule{{Claim: claim, Source: "email"}}), "%s may be set", claim)
	}
	for _, bad := range [][]clients.ClaimRule{
		{{Claim: "", Source: "email"}}, {{Claim: "a b", Source: "email"}}, {{Claim: "a", Source: ""}}, {{Claim: "a", Source: "password"}},
		{{Claim: "a", Source: "attribute:"}}, {{Claim: "a", Source: "email"}, {Claim: "a", Source: "name"}}, make([]clients.ClaimRule, 31),
	} {
		assert.Error(t, clients.CheckClaims(bad), "%v is taken", bad)
	}
}
