package identity_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/directory"
)

// TestExternalRolesAreReadInEveryFormat tests the formats in which external providers send groups. AD FS and SAML send a single group
// as a string, not a list.
func TestExternalRolesAreReadInEveryFormat(t *testing.T) {
	t.Parallel()
	const ops = "CN=Ops,OU=Groups,DC=corp,DC=example"
	mapping := []*state.ClaimMapping{{Remote: ops, Local: "operator"}, {Remote: "buyer", Local: "buyer"}}
	for name, c := range map[string]struct {
		value   string
		mapping []*state.ClaimMapping
		want    []string
	}{
		"a list":                           {`["buyer","x"]`, mapping, []string{"buyer"}},
		"a text with commas":               {`"x, buyer"`, mapping, []string{"buyer"}},
		"a text with commas, not mapped":   {`"buyer,admin"`, nil, []string{"buyer"}},
		"two DNs":                          {`["` + ops + `","CN=x"]`, mapping, []string{"operator"}},
		"one DN":                           {`"` + ops + `"`, mapping, []string{"operator"}},
		"a group with a comma in its name": {`["x,buyer"]`, mapping, nil},
		"a text with a space at its end":   {`"buyer "`, mapping, nil},
		"a text with a setting in it":      {`"buyer,team=blue"`, mapping, []string{"buyer"}},
		"an object":                        {`{"a":1}`, mapping, nil},
	} {
		mapped, byName := identity.MapExternalRoles(json.RawMessage(c.value), &state.IdentityProvider{RolesClaim: "r", RoleMapping: c.mapping})
		assert.Empty(t, cmp.Diff(c.want, append(mapped, byName...), cmpopts.EquateEmpty()), name)
	}
}

func TestAGroupsNameCannotPassForAnother(t *testing.T) {
	t.Parallel()
	const admins = "cn=admins,dc=example"
	mapping := []*state.ClaimMapping{{Remote: admins, Local: "admin"}, {Remote: "staff", Local: "staff"}}
	assert.Empty(t, identity.MatchingRules(json.RawMessage(`"cn=chess\\,staff,dc=example"`), mapping))
	view, store := newTestEnv(t).view(), &state.UserStore{Tenant: tenant, Name: "CORP", RoleMapping: mapping}
	rolesOf := func(g directory.Group) []string {
		return identity.UserFromEntry(view, store, &directory.Entry{Groups: []directory.Group{g}}).Roles
	}
	assert.Equal(t, []string{"admin"}, rolesOf(directory.Group{DN: admins, Name: "admins"}))
	assert.Empty(t, rolesOf(directory.Group{DN: "cn=other,dc=example", Name: admins}))
}
