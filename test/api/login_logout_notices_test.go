package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestClientsAreToldWhenAllLoginsEnd checks that each user change that ends all sessions also notifies their
// clients (OpenID Connect Back-Channel Logout §2.3).
func TestClientsAreToldWhenAllLoginsEnd(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	const told = "/backchannel_logout"
	p.registerByAdmin(map[string]any{"backchannel_logout_uri": p.at.URL + told, "skip_consent": true})
	users := p.Await(200, "GET", "/admin/v1/users?username=bob", nil).JSON
	bob := "/admin/v1/users/" + users["items"].([]any)[0].(map[string]any)["id"].(string)

	seen := 0
	// wanted waits for the next logout token, which must be of that login.
	wanted := func(t *testing.T, login map[string]any) {
		t.Helper()
		testwait.Until(t, "the logout token", func() bool { return len(p.requestsTo(told)) > seen })
		calls := p.requestsTo(told)
		logoutClaims := jwtClaims(t, calls[seen].PostForm.Get("logout_token"))
		assert.Equal(t, login["sid"], logoutClaims["sid"])
		assert.Equal(t, login["sub"], logoutClaims["sub"])
		seen++
	}

	for _, tt := range []struct{ name, method, path, body string }{
		{"an administrator ends all logins", "DELETE", bob + "/logins", ""},
		{"an administrator sets a password", "POST", bob + "/password", `{"password":"` + phrase + `"}`},
		{"the user is disabled", "PATCH", bob, `{"enabled":false}`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			login := jwtClaims(t, p.login())
			p.Send(tt.method, tt.path, tt.body)
			wanted(t, login)
			p.Send("PATCH", bob, `{"enabled":true}`)
		})
	}

	t.Run("the user chooses another password", func(t *testing.T) {
		login := jwtClaims(t, p.login())
		link := p.Await(201, "POST", bob+"/reset-link", nil).JSON["url"].(string)
		b := p.newBrowser()
		resetPage := b.Open(t, strings.TrimPrefix(link, p.node.URL))
		page := b.SubmitForm(t, resetPage, "new", "another phrase of bob's", "again", "another phrase of bob's")
		require.Equal(t, 200, page.Status, page.Text)
		wanted(t, login)
		p.Send("POST", bob+"/password", `{"password":"`+phrase+`"}`)
	})

	t.Run("the user is deleted", func(t *testing.T) {
		login := jwtClaims(t, p.login())
		p.Send("DELETE", bob, nil)
		wanted(t, login)
	})

	assert.Len(t, p.requestsTo(told), seen)
}
