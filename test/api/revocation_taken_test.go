package api

import (
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAClientsLostScopeEndsItsOwnTokensWithIt(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(*fixture){
		"from the client": func(s *fixture) { s.expectCLI(0, "client", "update", "shop", "--remove-scope", "shop:admin", "--yes") },
		"from the tenant": func(s *fixture) { s.Expect(204, "DELETE", "/admin/v1/scopes/shop:admin", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			s.create("scopes", object{"name": "shop:read"})
			s.create("scopes", object{"name": "shop:admin"})
			s.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
			shop := s.createMachine("shop", object{"scope": "shop:read shop:admin"})
			tokenFor := func(scope string) string {
				return shop.Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", scope)).Field("access_token")
			}
			wide, narrow := tokenFor("shop:read shop:admin"), tokenFor("shop:read")

			take(s)
			assert.True(t, s.isRevoked(wide))
			assert.False(t, s.isRevoked(narrow))
		})
	}
}

func TestAClientsLostScopeEndsItsUsersTokensWithIt(t *testing.T) {
	t.Parallel()
	s := newDirectoryFixture(t)
	s.patch("clients/web", 200, `{"scope":"openid profile offline_access read write"}`)
	wide := s.passwordLogin(200, "alice", phrase, "openid offline_access read write")
	narrow := text(s.passwordLogin(200, "alice", phrase, "openid profile read"), "access_token")

	s.patch("clients/web", 200, `{"scope":"openid profile offline_access read"}`)
	assert.True(t, s.isRevoked(text(wide, "access_token")))
	assert.False(t, s.isRevoked(narrow))
	renewed := s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(wide, "refresh_token"))
	assert.NotContains(t, renewed["scope"], "write")

	s.patch("clients/web", 200, `{"scope":"openid offline_access read"}`)
	assert.True(t, s.isRevoked(narrow))
}

func TestARotationEndsThePreviousSecretAfterAWeek(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
	expectEnd := func(client string, after time.Duration) {
		t.Helper()
		end := s.Expect(200, "GET", "/admin/v1/clients/"+client, nil).JSON["previous_secret_expires_at"]
		assert.InDelta(t, time.Now().Add(after).Unix(), end, 3600)
	}
	const week = 7 * 24 * time.Hour

	assert.Contains(t, s.expectCLI(0, "client", "rotate-secret", "web"), "previous_secret_expires_at")
	expectEnd("web", week)
	s.expectCLI(0, "client", "rotate-secret", "web", "--keep", "720h", "--yes")
	expectEnd("web", 720*time.Hour)
	s.patch("clients/web", 200, `{"client_name":"Shop"}`)
	expectEnd("web", 720*time.Hour)
	s.patch("clients/web", 200, `{"client_secret":"kJ8x2Lq9Vb4Tn7Rw1Zc5Hy3Md6Pf0SgA"}`)
	expectEnd("web", week)

	app := s.createApp("Shop")
	key := s.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	added := s.Expect(201, "POST", app+"/keys/"+key.Field("id")+"/secrets", nil)
	assert.Contains(t, added.Body, "the previous secret stops working at "+time.Now().Add(week).UTC().Format("2006-"))
	expectEnd(key.Field("consumer_key"), week)

	key = s.Expect(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))
	s.Expect(201, "POST", "/api/am/devportal/v3/applications/"+path.Base(app)+"/oauth-keys/"+key.Field("id")+"/generate-secret", object{})
	client := s.Expect(200, "GET", "/admin/v1/clients/"+key.Field("consumer_key"), nil).JSON
	assert.Equal(t, true, client["previous_secret_valid"])
	assert.Nil(t, client["previous_secret_expires_at"], "WSO2's path adds a secret, and ends none")
}

func TestADeveloperCannotReplaceAKeyThatAnAdministratorHasDisabled(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	dev := s.createDeveloper()
	app := dev.createApp("Shop")
	created := dev.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	key, client := app+"/keys/"+created.Field("id"), "clients/"+created.Field("consumer_key")

	s.patch(client, 200, `{"enabled":false}`)
	assert.Contains(t, dev.Expect(403, "DELETE", key, nil).Body, "an administrator has disabled")
	dev.Expect(403, "DELETE", app, nil)
	dev.Expect(409, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	dev.Send("POST", key+"/regenerate-secret", nil)
	dev.Send("PATCH", key, object{"grant_types": []string{"client_credentials"}})
	assert.Equal(t, false, s.Expect(200, "GET", "/admin/v1/"+client, nil).JSON["enabled"])

	s.patch(client, 200, `{"enabled":true}`)
	dev.Expect(204, "DELETE", key, nil)
}
