package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// beginConnecting signs alice in, and sends her to the provider. finish brings her back.
func (p *fakeProvider) beginConnecting() (finish func() *testbrowser.Page) {
	expectAccountPage(p.t, p.openAccount(p.Browser))
	leaves := p.Open(p.t, findLink(p.t, p.Open(p.t, "/account/connect?provider=corp"), "token="))
	return func() *testbrowser.Page {
		page, _ := p.respond(leaves, object{"sub": "1", "auth_time": time.Now().Unix()})
		return page
	}
}

// onlyOneOfAlice returns the one item in a list of hers.
func (p *fakeProvider) onlyOneOfAlice(list string) object {
	items := p.Await(200, "GET", "/admin/v1/users/"+p.userID("alice")+"/"+list, nil).JSON["items"].([]any)
	require.Len(p.t, items, 1)
	return items[0].(object)
}

func TestConnectingStrandsNoAccount(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"provision": true})
	p.respond(p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp")), object{"sub": "1", "preferred_username": "erin"})
	own := "/admin/v1/users/" + p.userID("corp/erin")

	p.Browser = p.newBrowser()
	assert.Contains(t, p.beginConnecting()().Text, "has an account of its own here")
	assert.Empty(t, p.Expect(200, "GET", "/admin/v1/users/"+p.userID("alice")+"/credentials", nil).JSON["items"])

	p.Expect(204, "DELETE", own, nil)
	p.Browser = p.newBrowser()
	expectAccountPage(t, p.beginConnecting()())
	assert.Equal(t, "external", p.onlyOneOfAlice("credentials")["kind"])
}

func TestUnlinkingDoesNotLengthenASession(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.patch("tenants/default", 200, `{"session_lifetime":7200}`)
	page := p.beginConnecting()()
	end := p.onlyOneOfAlice("sessions")["expires_at"]
	p.patch("tenants/default", 200, `{"session_lifetime":36000}`)
	expectAccountPage(t, p.SubmitTo(t, page, "/account/connect", "remove", text(p.onlyOneOfAlice("credentials"), "id")))
	assert.Equal(t, end, p.onlyOneOfAlice("sessions")["expires_at"])
}

func TestLinkingNeedsASecondFactorThatWasAddedMeanwhile(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	finish, other := p.beginConnecting(), p.newBrowser()
	expectAccountPage(t, p.openAccount(other))
	page := other.Open(t, "/account/authenticator")
	expectAccountPage(t, other.SubmitTo(t, page, "/account/authenticator", "code", testfactor.CodeAt(t, totpSecret(t, page), time.Now())))
	finish().FormTo(t, "/factor")
	assert.NotContains(t, p.Await(200, "GET", "/admin/v1/users/"+p.userID("alice")+"/credentials", nil).Body, "external")
}
