package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// TestNobodyIsKnownByAnUnverifiedAddress covers a provider that identifies users by email address. An
// unverified address must not give access to its owner's account.
func TestNobodyIsKnownByAnUnverifiedAddress(t *testing.T) {
	t.Parallel()
	const ceo = "ceo@corp.example"
	p := newFakeProvider(t, map[string]any{"subject_claim": "email"})
	owner := p.login(map[string]any{"sub": "1", "email": ceo, "email_verified": true})["sub"]
	assert.Equal(t, owner, p.login(map[string]any{"sub": "2", "email": ceo, "email_verified": "true"})["sub"])
	for name, verified := range map[string]any{"false": false, "missing": nil} {
		claims := map[string]any{"sub": "eve", "email": ceo, "auth_time": time.Now().Unix()}
		if verified != nil {
			claims["email_verified"] = verified
		}
		p.Browser = p.newBrowser()
		page, _ := p.followButton(p.Open(t, authorizePath()), claims)
		assert.Nil(t, page.ExternalURL, "email_verified %s", name)
		assert.Equal(t, 400, page.Status, "email_verified %s", name)
		assert.Contains(t, page.Text, "email_verified", "email_verified %s", name)
	}
	p.patch("identity-providers/corp", 200, `{"trust_email":true}`)
	again := p.login(map[string]any{"sub": "3", "email": ceo})["sub"]
	assert.Equal(t, owner, again, "with trust_email the address is %v, then %v", owner, again)
}

func TestAnAddressThatOnlyFoldsToAUsersLinksNothing(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"link_email": true})
	const kim = "kim@corp.example"
	own := p.create("users", object{"username": kim, "password": phrase, "email": kim, "email_verified": true})["id"]
	assert.NotEqual(t, own, p.login(object{"sub": "1", "email": "\u212Aim@corp.example", "email_verified": true})["sub"], "a Kelvin sign")
	assert.Equal(t, own, p.login(object{"sub": "2", "email": "Kim@corp.example", "email_verified": true})["sub"])
}

// TestEmailVerifiedDoesNotCoverUserinfoAddress checks that email_verified in an ID token does not apply to an
// address from userinfo.
func TestEmailVerifiedDoesNotCoverUserinfoAddress(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, map[string]any{"link_email": true})
	const ceo = "ceo@corp.example"
	own := p.create("users", map[string]any{"username": ceo, "password": phrase, "email": ceo, "email_verified": true})["id"]
	for _, c := range []struct {
		name            string
		token, userinfo map[string]any
		same            bool
	}{
		{"only the ID token has the flag", map[string]any{"sub": "2", "email_verified": true}, map[string]any{"email": ceo}, false},
		{"userinfo has both", map[string]any{"sub": "4"}, map[string]any{"email": ceo, "email_verified": true}, true},
	} {
		p.mu.Lock()
		p.extraUserinfo = c.userinfo
		p.mu.Unlock()
		got := p.login(c.token)["sub"]
		assert.Equal(t, c.same, got == own, "%s: the user is %v, the owner of the address %v", c.name, got, own)
	}
}
