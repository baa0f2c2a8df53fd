package api

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func newFixtureWithWriteLimit(t *testing.T, limit int) *fixture {
	return newFixtureWith(t, map[string]string{"dev": "true", "limits-developer-writes": strconv.Itoa(limit)}, http.DefaultClient)
}

func assertSlowedDown(t *testing.T, got Response, advice string) {
	t.Helper()
	require.Equal(t, 429, got.Status, got.Body)
	assert.Contains(t, got.Body, advice)

	wait, _ := strconv.Atoi(got.Header.Get("Retry-After"))
	assert.GreaterOrEqual(t, wait, 1)
	assert.LessOrEqual(t, wait, 3600)
}

func TestADeveloperWhoHasEditedTooMuchCanStillEndHerKeys(t *testing.T) {
	t.Parallel()
	s := newFixtureWithWriteLimit(t, 3)
	s.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
	dev, edit := s.createDeveloper(), object{"description": "again"}
	app := dev.createApp("Shop")
	key := app + "/keys/" + dev.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).Field("id")
	dev.Expect(200, "PATCH", app, edit)

	assertSlowedDown(t, dev.Send("PATCH", app, edit), "You can still revoke")
	assertSlowedDown(t, dev.Send("POST", "/api/am/devportal/v3/applications", object{"name": "Other"}), "You can still revoke")
	dev.Expect(200, "GET", app, nil)
	s.createDeveloper().createApp("Somebody else's")
	for range 4 {
		s.Expect(200, "PATCH", app, edit)
	}

	apiKey := dev.Expect(201, "POST", app+"/api-keys", object{}).Field("id")
	dev.Expect(204, "DELETE", app+"/api-keys/"+apiKey, nil)
	dev.Expect(200, "POST", key+"/regenerate-secret", nil)
	dev.Expect(200, "POST", key+"/revoke", nil)
	assertSlowedDown(t, dev.Send("POST", key+"/revoke", nil), "ask an administrator")
	s.Expect(200, "POST", key+"/revoke", nil)
}

func TestAPartnersApplicationsRevokeOnlySoManySingleTokens(t *testing.T) {
	t.Parallel()
	const limit = 4
	s := newFixtureWithWriteLimit(t, limit)
	newKey := func(dev *Client, name string) (path string, key map[string]any) {
		keys := dev.createApp(name) + "/keys"
		key = dev.expectJSON(201, "POST", keys, keyRequest("resident", "PRODUCTION"))
		return keys + "/" + text(key, "id"), key
	}
	revokeOne := func(key map[string]any) Response {
		status, token := s.tokenForKey(key)
		require.Equal(t, 200, status)
		return s.As(keyAuth(key)).Send("POST", "/oauth2/revoke", newForm("token", token))
	}
	pat := s.signInAsPartner()
	_, first := newKey(pat, "First")
	path, second := newKey(pat, "Second")
	_, ofStaff := newKey(s.createDeveloper(), "Staff")

	for range limit {
		require.Equal(t, 200, revokeOne(first).Status)
		require.Equal(t, 200, revokeOne(ofStaff).Status)
	}
	assertSlowedDown(t, revokeOne(second), "all tokens of the key")
	assert.Equal(t, 200, revokeOne(ofStaff).Status)
	pat.Expect(200, "POST", path+"/revoke", nil)
}
