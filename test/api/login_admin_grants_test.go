package api

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// approveDevice lets alice approve the client "tv", and returns its tokens.
func (p *deviceFixture) approveDevice() map[string]any {
	p.t.Helper()
	device, _, link := p.beginDeviceFlow()
	ask := p.SubmitForm(p.t, p.Open(p.t, link))
	if asksPassword(ask) {
		ask = p.signIn(ask)
	}
	p.SubmitForm(p.t, ask, "decision", "allow")
	return p.poll(device, 200)
}

// listGrantIDs returns the IDs of the devices and offline grants at path, from pages of one.
func (p *deviceFixture) listGrantIDs(path string) (ids []string) {
	for cursor := ""; ; {
		page := p.Expect(200, "GET", path+"?limit=1"+cursor, nil)
		for _, item := range page.JSON["items"].([]any) {
			ids = append(ids, text(item.(map[string]any), "id"))
		}
		next, _ := page.JSON["next_cursor"].(string)
		if next == "" {
			return ids
		}
		cursor = "&cursor=" + url.QueryEscape(next)
	}
}

func TestAnAdministratorSeesTheUsersOwnListOfGrantsAndEndsOne(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	path := "/admin/v1/users/" + p.userID("alice") + "/grants"
	tv := p.approveDevice()
	tvID := p.listGrantIDs(path)
	require.Len(t, tvID, 1)
	assert.Contains(t, p.Expect(200, "GET", path, nil).Body, `"client_id":"tv","scopes":["openid","read"]`)

	var phone map[string]any
	for _, scope := range []string{"openid", "openid offline_access"} {
		page := p.Open(t, authorizePath("scope", scope, "prompt", "consent"))
		phone = p.redeem(200, callbackParams(t, p.SubmitForm(t, page, "decision", "allow")).Get("code"))
	}
	assert.Len(t, p.listGrantIDs(path), 2, "a grant that ends with its session is not listed")
	assert.ElementsMatch(t, listGrantButtons(t, p.Open(t, "/account")), p.listGrantIDs(path))

	bob := text(p.create("users", object{"username": "bob"}), "id")
	p.Expect(404, "DELETE", "/admin/v1/users/"+bob+"/grants/"+tvID[0], nil)
	p.Expect(204, "DELETE", path+"/"+tvID[0], nil)
	p.Expect(404, "DELETE", path+"/"+tvID[0], nil)

	assert.True(t, p.isRevoked(text(tv, "access_token")))
	p.As("").Await(400, "POST", "/oauth2/token", "grant_type=refresh_token&client_id=tv&refresh_token="+text(tv, "refresh_token"))
	assert.False(t, p.isRevoked(text(phone, "access_token")))
	assert.Len(t, p.listGrantIDs(path), 1)
	assert.Contains(t, p.Expect(200, "GET", "/admin/v1/audit", nil).Body, tvID[0])
}

func TestADeviceWithoutARefreshTokenIsListedAndEndsWithTheOthers(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, node *fixture) {
		p := &deviceFixture{fixture: node}
		p.create("clients", object{
			"client_id": "tv", "token_endpoint_auth_method": "none", "scope": "openid read",
			"grant_types": []string{"urn:ietf:params:oauth:grant-type:device_code"},
		})
		tv := p.approveDevice()
		require.Nil(t, tv["refresh_token"])
		assert.Len(t, p.listGrantIDs("/admin/v1/users/"+p.userID("alice")+"/grants"), 1)
		require.False(t, p.isRevoked(text(tv, "access_token")))

		page := p.SubmitTo(t, p.Open(t, "/account"), "/account/sessions", "others", "yes")
		assert.Empty(t, listGrantButtons(t, page))
		assert.True(t, p.isRevoked(text(tv, "access_token")))
	})
}

func TestTheAuditRowOfAReusedRefreshTokenNamesUserAndClient(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	p.patch("clients/tv", 200, `{"refresh_grace":0}`)
	refresh := "grant_type=refresh_token&client_id=tv&refresh_token=" + text(p.approveDevice(), "refresh_token")
	grant := p.listGrantIDs("/admin/v1/users/" + p.userID("alice") + "/grants")[0]
	p.As("").Await(200, "POST", "/oauth2/token", refresh)
	p.As("").Await(400, "POST", "/oauth2/token", refresh)

	var rows string
	testwait.Until(t, "the row of the reuse", func() bool {
		rows = p.Expect(200, "GET", "/admin/v1/audit?action=reuse", nil).Body
		return strings.Contains(rows, "refresh token")
	})
	assert.Contains(t, rows, `"actor":"client tv"`)
	assert.Contains(t, rows, `"target":"`+grant+` of user alice"`)
}
