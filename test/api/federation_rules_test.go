package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// storeProvider changes the record of a provider past the admin API, as into that of an earlier release.
func (s *fixture) storeProvider(name string, change func(*state.IdentityProvider)) {
	p := proto.CloneOf(s.node.LocalView().IdentityProvider("default", name))
	change(p)
	put := &command.PutIdentityProvider{Provider: p, Expect: p.GetGeneration()}
	require.NoError(s.t, command.Propose(s.node.Propose).Commit(s.t.Context(), put))
}

// rolesAfterLogin signs ada in with the groups auditor, api-developer and ops.
func (p *fakeProvider) rolesAfterLogin() any {
	id := text(p.login(object{"groups": []string{"auditor", "api-developer", "ops", "admin"}}), "sub")
	return p.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["roles"]
}

func TestAProviderGivesOnlyTheRolesThatItsRulesName(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"roles_claim": "groups"})
	p.create("roles", object{"name": "auditor"})
	assert.Empty(t, p.rolesAfterLogin(), "no rule")

	p.patch(corpProvider, 200, `{"role_mapping":[{"remote":"auditor","local":"auditor"}]}`)
	assert.Equal(t, []any{"auditor"}, p.rolesAfterLogin())
	p.patch(corpProvider, 200, `{"role_mapping":null}`)
	assert.Empty(t, p.rolesAfterLogin(), "the last rule is gone")

	p.expectCLI(0, "identity-provider", "update", "corp", "--roles-by-name")
	assert.Equal(t, []any{"api-developer", "auditor", "ops"}, p.rolesAfterLogin())
	p.expectCLI(0, "identity-provider", "update", "corp", "--role", "ops=admin")
	assert.Equal(t, []any{"admin", "api-developer", "auditor", "ops"}, p.rolesAfterLogin(), "rules add up")
}

func TestAProviderOfAnEarlierReleaseKeepsItsRolesByName(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"roles_claim": "groups"})
	p.create("roles", object{"name": "auditor"})
	holds := func(role string) bool {
		user, err := p.node.LocalView().User("default", p.userID("corp/ada"))
		require.NoError(t, err)
		return p.node.LocalView().HasRole("default", user, role)
	}

	p.storeProvider("corp", func(p *state.IdentityProvider) { p.RolesByName = nil })
	assert.Equal(t, true, p.Expect(200, "GET", "/admin/v1/"+corpProvider, nil).JSON["roles_by_name"])
	assert.Contains(t, p.rolesAfterLogin(), "auditor")
	p.patch(corpProvider, 200, `{"role_mapping":[{"remote":"auditor","local":"auditor"}]}`)
	assert.True(t, holds("api-developer"), "the first rule takes nothing")

	p.storeProvider("corp", func(p *state.IdentityProvider) { p.RolesByName = nil })
	assert.Equal(t, []any{"auditor"}, p.rolesAfterLogin())
	p.patch(corpProvider, 200, `{"display_name":"Corp"}`)
	assert.True(t, holds("auditor"), "nor does another change")
	p.patch(corpProvider, 200, `{"role_mapping":null}`)
	assert.Empty(t, p.rolesAfterLogin(), "the last rule is gone")
}

func TestAProviderOfAllTheWorldNeedsAConditionForAccounts(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const google = "identity-providers/google"
	s.create("identity-providers", object{"name": "google", "issuer": "https://accounts.google.com", "client_id": "keyraft"})

	for change, status := range map[string]int{
		`{"provision":true}`:                                        400,
		`{"provision":true,"bound_claims":{"hd":"*"}}`:              400,
		`{"provision":true,"bound_claims":{"email":"*@gmail.com"}}`: 400,
		`{"provision":true,"bound_claims":{"locale":"de"}}`:         400,
		`{"provision":true,"bound_claims":{"hd":"acme.example"}}`:   200,
		`{"provision":true,"make_partners":true}`:                   200,
	} {
		s.patch(google, status, change)
		s.patch(google, 200, `{"provision":false,"bound_claims":null,"make_partners":false}`)
	}

	s.storeProvider("google", func(p *state.IdentityProvider) { p.Provision = true })
	s.patch(google, 200, `{"display_name":"Google"}`)
}

func TestALoginMustMeetItsProvidersConditions(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.expectCLI(0, "identity-provider", "update", "corp", "--bound-claim", "email=*@acme.example")

	for sub, c := range map[string]struct {
		claims  object
		signsIn bool
	}{
		"an employee":         {object{"email": "ada@acme.example", "email_verified": true}, true},
		"a stranger":          {object{"email": "eve@other.example", "email_verified": true}, false},
		"an unmarked address": {object{"email": "eve@acme.example"}, false},
		"no address":          {object{}, false},
	} {
		c.claims["sub"] = sub
		p.Browser = p.newBrowser()
		p.followButton(p.Open(t, authorizePath()), c.claims)
		assert.Equal(t, c.signsIn, p.Cookies["keyraft-session"] != "", sub)
	}
	assert.NotContains(t, p.Expect(200, "GET", "/admin/v1/users", nil).Body, "eve@")
}
