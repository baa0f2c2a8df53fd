package keycloak

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

func TestARoleThatAMapperNamesIsItsProviders(t *testing.T) {
	t.Parallel()
	k := &converter{realm: new(Realm), roles: map[roleRef]*importer.Row{}, definitions: map[roleRef]*realmRole{}}
	require.NoError(t, json.Unmarshal([]byte(`[
		{"identityProviderAlias": "corp", "identityProviderMapper": "oidc-role-idp-mapper", "config": {"role": "approver"}},
		{"identityProviderAlias": "corp", "identityProviderMapper": "oidc-advanced-role-idp-mapper", "config": {"role": "shop.v2.clerk"}},
		{"identityProviderAlias": "corp", "identityProviderMapper": "oidc-role-idp-mapper", "config": {"role": "not-hers"}},
		{"identityProviderAlias": "other", "identityProviderMapper": "oidc-role-idp-mapper", "config": {"role": "auditor"}}
	]`), &k.realm.IdentityProviderMappers))
	for _, ref := range []roleRef{{"", "approver"}, {"", "auditor"}, {"", "not-hers"}, {"shop.v2", "clerk"}} {
		k.definitions[ref] = new(realmRole)
		k.roles[ref] = &importer.Row{Name: ref.name, Result: importer.ResultCreated}
	}

	u := &realmUser{RealmRoles: []string{"approver", "auditor"}, ClientRoles: map[string][]string{"shop.v2": {"clerk"}}}
	assert.Equal(t, []string{"approver", "clerk"}, k.findMappedRoles(u, "corp"))
}
