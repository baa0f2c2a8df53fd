package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// newOpaqueToken lets Keyraft recognise the server's tokens, and returns one of the client keyraft.
func (f *habitFixture) newOpaqueToken() string {
	f.Expect(200, "PATCH", corpManager, `{"token_handling":[{"kind":"custom","value":"[A-Z2-7]{26}"}]}`)
	own := apitest.NewClient(f.t, f.server.URL, apitest.BasicAuth("keyraft", "keyraft-secret"))
	return own.Expect(200, "POST", "/token", newForm("grant_type", "client_credentials")).Field("access_token")
}

func (f *habitFixture) explainRefusal(token string) string {
	return f.Expect(200, "POST", "/admin/v1/explain", object{"token": token}).Field("reason")
}

func TestFailingManagementLeavesIntrospectionAlone(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{failsToManage: true})
	token := f.newOpaqueToken()
	key, _ := f.createKey()

	for range 6 {
		f.Expect(502, "PUT", key, habitKey("write"))
	}

	assert.Contains(t, f.Expect(502, "PUT", key, habitKey("write")).Body, "its last calls failed")
	assert.Empty(t, f.explainRefusal(token))
}

func TestCheckDuringAnOutagePausesNothing(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	token := f.newOpaqueToken()

	f.server.change(func() { f.server.firewall = http.StatusBadGateway })
	for range 3 {
		assert.False(t, f.check(object{"token": token})["token"].OK)
	}
	f.server.change(func() { f.server.firewall = 0 })

	assert.Empty(t, f.explainRefusal(token))
	assert.True(t, f.check(nil)["token"].OK)
	f.createKey()
}
