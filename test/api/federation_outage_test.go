package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLoginCanBeRepeatedAfterTheProviderHasFailed(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	back := f.corp.Authorize(f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query(), nil)

	f.setDown("/token")
	page := f.Open(t, back)
	assert.Contains(t, page.Text, "be reached now")

	f.setDown("")
	page = f.Open(t, f.corp.Authorize(f.Open(t, findLink(t, page, "provider=corp")).ExternalURL.Query(), nil))
	assert.NotEmpty(t, callbackParams(t, f.SubmitForm(t, page, "decision", "allow")).Get("code"))
}

func TestUserNamesTheRolesThatHerProviderNoLongerGives(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"roles_claim": "groups", "role_mapping": []object{{"remote": "ops", "local": "admin"}}})
	f.loginAtCorp(object{"preferred_username": "ada", "groups": []string{"ops"}})
	assert.Nil(t, f.getUser("corp/ada")["lapsed_roles"])

	f.patch(corpProvider, 200, `{"role_mapping":[]}`)

	assert.Equal(t, []any{"admin"}, f.getUser("corp/ada")["lapsed_roles"])
}
