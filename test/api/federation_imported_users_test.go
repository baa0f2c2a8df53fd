package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheLinkOfADisabledImportedUserLetsNobodyIn(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.create("users", jsonObject{
		"username": "ada", "enabled": false, "imported": jsonObject{"links": []jsonObject{{"provider": "corp", "subject": "ada"}}},
	})
	users := p.Expect(200, "GET", "/admin/v1/users", nil).Body

	page, _ := p.followButton(p.Open(t, authorizePath()), map[string]any{"email": "ada@corp.example", "email_verified": true})
	assert.Contains(t, page.Text, "your account here is disabled")
	assert.Equal(t, users, p.Expect(200, "GET", "/admin/v1/users", nil).Body, "the users after the login")
	assert.Contains(t, p.Expect(200, "GET", "/admin/v1/audit?kind=user", nil).Body, `"kind":"external"`, "the audit log shows the link")

	p.patchUser("ada", map[string]any{"enabled": true})
	assert.Equal(t, p.getUser("ada")["id"], p.login(nil)["sub"])
}
