package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// tokenAs signs in at the provider with a new browser, and returns an access token.
func (p *fakeProvider) tokenAs(subject, name string) string {
	p.t.Helper()
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(p.t, authorizePath("prompt", "consent")), object{"sub": subject, "preferred_username": name})
	return text(p.redeem(200, p.obtainCode(page)), "access_token")
}

func TestSCIMFindsALeaverWhomItHasRenamed(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	token := p.tokenAs("s1", "ann")
	ann := "/Users/" + s.addUser("ann", `"externalId":"1"`)
	s.Expect(200, "PUT", ann, scimUser("ann.lee", `"externalId":"1"`))
	s.Expect(200, "PUT", ann, scimUser("ann.roe", `"externalId":"1"`))
	namesake := "/Users/" + s.addUser("ann", `"externalId":"2"`)
	namesakesToken := p.tokenAs("s2", "ann")
	assert.False(t, s.admin.isRevoked(token))

	s.change(200, ann, scimDeactivate)
	assert.True(t, s.admin.isRevoked(token))
	assert.True(t, p.refuses(object{"sub": "s1", "preferred_username": "ann"}))
	assert.False(t, s.admin.isRevoked(namesakesToken))

	s.change(200, ann, scimActivate)
	token = p.tokenAs("s1", "ann.roe")
	s.change(200, namesake, scimDeactivate)
	assert.True(t, s.admin.isRevoked(namesakesToken))
	assert.False(t, s.admin.isRevoked(token))
}

func TestSCIMFindsALeaverWhomHerProviderHasRenamed(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	p.tokenAs("s1", "ann")
	ann := s.addUser("ann", `"externalId":"1"`)
	s.addUser("bob", `"externalId":"2"`)
	token := p.tokenAs("s1", "bob")
	s.Expect(204, "DELETE", "/Users/"+ann, nil)
	assert.True(t, s.admin.isRevoked(token))
	assert.True(t, p.refuses(object{"sub": "s1", "preferred_username": "other"}))
	assert.False(t, p.refuses(object{"sub": "s2", "preferred_username": "bob"}))
}

func TestATieToAColleagueKeepsNoLeaver(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	s.addUser("ann", `"externalId":"1"`)
	eve := s.addUser("eve", `"externalId":"2"`)
	p.tokenAs("s2", "ann")
	token := p.tokenAs("s2", "eve")
	s.change(200, "/Users/"+eve, scimDeactivate)
	assert.True(t, s.admin.isRevoked(token))
}
