package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// tokenAs signs in at the provider with a new browser, and returns an access token.
func (p *fakeProvider) tokenAs(subject, name string) string {
	p.t.Helper()
	return p.tokenWith(object{"sub": subject, "preferred_username": name})
}

func (p *fakeProvider) tokenWith(claims object) string {
	p.t.Helper()
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(p.t, authorizePath("prompt", "consent")), claims)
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

func TestSCIMFindsALeaverWhoHasMatchedHerUser(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	boss := "/Users/" + s.addUser("boss", `"emails":[{"value":"boss@x.org"}]`)
	bossToken := p.tokenAs("sboss", "boss")
	add := func(name string) string {
		return "/Users/" + s.addUser(name, `"externalId":"x`+name+`"`, `"emails":[{"value":"`+name[:2]+`@x.org"}]`)
	}
	expectEnds := func(path, token, why string) {
		assert.False(t, s.admin.isRevoked(token), why)
		s.change(200, path, scimDeactivate)
		assert.True(t, s.admin.isRevoked(token), why)
	}
	asBoss := func(name string) object {
		return object{"sub": "s" + name, "preferred_username": "boss", "email": name + "@x.org", "email_verified": true}
	}

	path := add("al")
	p.tokenAs("sal", "boss")
	p.tokenAs("sal", "al")
	token := p.tokenAs("sal", "other")
	expectEnds(path, token, "a colleague's name came first")
	s.Expect(204, "DELETE", path, nil)
	s.change(200, boss, `{"op":"add","path":"title","value":"x"}`)
	s.admin.Expect(204, "DELETE", "/admin/v1/users/"+p.userID("corp/other"), nil)
	assert.True(t, p.refuses(object{"sub": "sal"}), "the colleague's tie does not lift hers")

	path = add("bo2")
	p.tokenWith(object{"sub": "sbo", "email": "boss@x.org"})
	token = p.tokenAs("sbo", "bo2")
	s.change(200, path, `{"op":"replace","path":"userName","value":"bo.lee"}`)
	expectEnds(path, token, "a colleague's address came first")

	path = add("cy")
	p.tokenWith(asBoss("cy"))
	expectEnds(path, p.tokenAs("scy", "boss"), "her address with a colleague's name")
	token = p.tokenWith(asBoss("di"))
	expectEnds(add("di"), token, "the same, before the source had her")
	s.Expect(204, "DELETE", add("ed"), nil)
	assert.True(t, p.refuses(asBoss("ed")), "the same, after she has left")

	path = add("fay")
	p.tokenAs("sfay", "fay")
	p.tokenAs("sfay", "fay.lee")
	s.Expect(204, "DELETE", path, nil)
	path = add("fay")
	p.patch("users/"+p.userID("corp/fay.lee"), 200, `{"enabled":true}`)
	expectEnds(path, p.tokenAs("sfay", "fay.lee"), "she was hired again")

	expectEnds(add("Ann Lee"), p.tokenAs("sann", "Ann Lee"), "no account can have her name")

	path, token = add("gil"), p.tokenWith(object{"sub": "sgil", "preferred_username": "g", "email": "gi@x.org"})
	p.patch("users/"+p.userID("corp/g"), 200, `{"email":"other@x.org"}`)
	expectEnds(path, token, "an administrator has changed her address")

	add("hal")
	token = p.tokenWith(object{"sub": "shal", "preferred_username": "hal", "email": "boss@x.org"})
	expectEnds(boss, bossToken, "the colleague")
	assert.False(t, s.admin.isRevoked(token), "an unverified address beside her own name")
}

func TestAColleagueWithTheSameExternalIDKeepsNoLeaver(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	s.addUser("john@b.org", `"externalId":"john"`)
	leaver := "/Users/" + s.addUser("john@a.org", `"externalId":"john"`)
	p.tokenAs("sa", "john@a.org")
	token, colleaguesToken := p.tokenAs("sa", "other"), p.tokenAs("sb", "john@b.org")
	s.change(200, leaver, scimDeactivate)
	assert.True(t, s.admin.isRevoked(token))
	assert.False(t, s.admin.isRevoked(colleaguesToken))

	s.Expect(204, "DELETE", "/Users/"+s.addUser("john@c.org", `"externalId":"john"`), nil)
	assert.True(t, p.refuses(object{"sub": "sc", "preferred_username": "john@c.org"}), "he was deleted before his first login")
}

func TestALeaverReturnsWithHerRecordUnderNewNames(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	ann := "/Users/" + s.addUser("ann", `"externalId":"1"`)
	p.tokenAs("s1", "ann")
	s.change(200, ann, scimDeactivate)
	s.Expect(200, "PUT", ann, scimUser("ann.lee", `"externalId":"2"`, `"active":true`))
	assert.False(t, p.refuses(object{"sub": "s1", "preferred_username": "ann.lee"}))
}

func TestALeaverNamedAfterASharedAddressTakesNoColleagueAlong(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	const shared = `"emails":[{"value":"shop@x.org"}]`
	leaver := "/Users/" + s.addUser("shop@x.org", `"externalId":"1"`, shared)
	s.addUser("clerk", `"externalId":"2"`, shared)
	claims := object{"sub": "s2", "preferred_username": "clerk", "email": "shop@x.org", "email_verified": true}
	token := p.tokenWith(claims)
	s.change(200, leaver, scimDeactivate)
	assert.False(t, s.admin.isRevoked(token))
	assert.False(t, p.refuses(claims))
}

func startSCIMByUserName(t *testing.T) (scimClient, *fakeProvider) {
	p := newFakeProvider(t, nil)
	return newSCIMClient(&p.fixture.Client, "hr", `"identity_provider":"corp","link_username":true`), p
}

func TestAUserWhoWasRenamedAsSheLeftCanReturn(t *testing.T) {
	t.Parallel()
	s, p := startSCIMByUserName(t)
	leave := func(name, externalID string) (path string) {
		path = "/Users/" + s.addUser(name, externalID)
		p.tokenAs("s"+name, name)
		s.Expect(200, "PUT", path, scimUser("gone"+name, externalID, `"active":false`))
		assert.True(t, p.refuses(object{"sub": "s" + name, "preferred_username": name}))
		return path
	}
	const nickname, objectID = `"externalId":"a"`, `"externalId":"7f9c1d52-3a0e-4b6f-9d21-5c8e4a7b0f13"`
	s.Expect(200, "PUT", leave("ann", nickname), scimUser("ann", nickname, `"active":true`))
	assert.False(t, p.refuses(object{"sub": "sann", "preferred_username": "ann"}), "with her record")

	s.Expect(204, "DELETE", leave("bea", objectID), nil)
	s.addUser("bea", objectID)
	assert.False(t, p.refuses(object{"sub": "sbea", "preferred_username": "bea"}), "with a new record")
}

func TestSCIMFindsARehiredLeaverUnderAnyName(t *testing.T) {
	t.Parallel()
	s, p := startSCIMByUserName(t)
	ann := "/Users/" + s.addUser("ann", `"externalId":"1"`)
	p.tokenAs("s1", "ann")
	s.Expect(204, "DELETE", ann, nil)
	ann = "/Users/" + s.addUser("ann", `"externalId":"1"`)
	token := p.tokenAs("s1", "other")
	s.change(200, ann, scimDeactivate)
	assert.True(t, s.admin.isRevoked(token))
}

func TestAnAdministratorEndsALeaversOtherAccountsToo(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	ann := "/admin/v1/users/" + s.addUser("ann", `"externalId":"1"`)
	s.addUser("bob", `"externalId":"2"`)
	token, bobs := p.tokenAs("s1", "ann"), p.tokenAs("s2", "bob")
	s.admin.Expect(200, "PATCH", ann, `{"enabled":false}`)
	assert.True(t, s.admin.isRevoked(token), "disabled")

	s.admin.Expect(200, "PATCH", ann, `{"enabled":true}`)
	token = p.tokenAs("s1", "ann")
	assert.False(t, s.admin.isRevoked(token), "enabled")
	s.admin.Expect(204, "DELETE", ann, nil)
	assert.True(t, s.admin.isRevoked(token), "deleted")
	assert.False(t, s.admin.isRevoked(bobs))
}
