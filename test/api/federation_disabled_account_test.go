package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestALinkLeadsNobodyPastHerDisabledAccount(t *testing.T) {
	t.Parallel()
	p, claims := newFakeProvider(t, object{"link_email": true}), object{"sub": "m", "email": "m@x.org", "email_verified": true}
	first := "users/" + text(p.login(claims), "sub")
	local := p.create("users", object{"username": "m@x.org", "email": "m@x.org", "email_verified": true})
	assert.Equal(t, first, "users/"+text(p.login(claims), "sub"), "she has an account already")
	p.patch(corpProvider, 200, `{"provision":false}`)
	for _, when := range []string{"before the link", "after the link"} {
		p.patch(first, 200, `{"enabled":false}`)
		assert.True(t, p.refuses(claims), when)
		p.patch(first, 200, `{"enabled":true}`)
		assert.Equal(t, local["id"], p.login(claims)["sub"])
	}
}
