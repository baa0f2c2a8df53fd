package api

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestExchangeNeedsConsentToTheDefaultAudience checks that a developer cannot turn a user's ID token into a token
// for an API that the user never saw, by setting the application's default audience after the login.
func TestExchangeNeedsConsentToTheDefaultAudience(t *testing.T) {
	t.Parallel()
	const exchange = "urn:ietf:params:oauth:grant-type:token-exchange"
	s := newFixture(t)
	s.create("apis", map[string]any{"name": "mcp", "subscription": "open", "audience": mcp})
	dev := s.createDeveloper()
	at, key := createDeveloperKey(dev, map[string]any{"redirect_uris": []string{callback}})
	app, _, _ := strings.Cut(at, "/keys/")
	id := text(key, "consumer_key")
	s.patch("clients/"+id, 200, `{"grant_types":["authorization_code","refresh_token","`+exchange+`"]}`)
	client := s.As(keyAuth(key))
	params, _ := s.authorizeAlice("client_id", id)
	login := client.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "authorization_code", "code", params.Get("code"), "redirect_uri", callback, "code_verifier", verifier))
	form := newForm("grant_type", exchange, "subject_token", login.Field("id_token"), "subject_token_type", "urn:ietf:params:oauth:token-type:id_token")
	client.Expect(200, "POST", "/oauth2/token", form)

	dev.expectJSON(200, "PATCH", app, map[string]any{"default_audience": mcp})
	got := client.Send("POST", "/oauth2/token", form)
	assert.Equal(t, "invalid_target", got.Field("error"), "%d %s, want invalid_target", got.Status, got.Body)
	form.Set("resource", mcp)
	assert.Equal(t, "invalid_target", client.Send("POST", "/oauth2/token", form).Field("error"), "named")
}

// TestDefaultAudienceLeavesMappedClientsAlone checks that a developer who knows a client's secret cannot change the
// audience of that client's tokens, whichever of mapping and setting the default comes first.
func TestDefaultAudienceLeavesMappedClientsAlone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", map[string]any{"name": "mcp", "subscription": "open", "audience": mcp})
	client := s.create("clients", map[string]any{"client_id": "payroll"})
	payroll := s.AsClient("payroll", text(client, "client_secret"))
	mapping := map[string]any{"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": client["client_secret"]}
	dev := s.createDeveloper()
	app := dev.createApp("Mine", map[string]any{"default_audience": mcp})
	dev.expectJSON(403, "POST", app+"/map-keys", mapping)

	dev.expectJSON(200, "PATCH", app, map[string]any{"default_audience": nil})
	dev.expectJSON(201, "POST", app+"/map-keys", mapping)
	dev.expectJSON(400, "PATCH", app, map[string]any{"default_audience": mcp})
	payroll.expectAudience(s.issuer)
}

func TestAnApplicationsDefaultAudienceDoesNotKeepItsAPI(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"developer", "administrator"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			s.create("apis", object{"name": "orders", "subscription": "self_service", "audience": mcp})
			dev := s.createDeveloper()
			app := dev.createApp("Shop")
			key := dev.expectJSON(201, "POST", app+"/keys", object{"key_type": "PRODUCTION"})
			dev.Expect(201, "POST", subscriptions, object{"api": "orders", "application": path.Base(app)})
			chooser := map[string]*Client{"developer": dev, "administrator": &s.Client}[who]
			chooser.Expect(200, "PATCH", app, object{"default_audience": mcp})
			s.As(keyAuth(key)).expectAudience(mcp)

			s.Expect(204, "DELETE", "/admin/v1/apis/orders", nil)
			s.As(keyAuth(key)).expectAudience(s.BaseURL)
			assert.Empty(t, dev.Expect(200, "GET", app, nil).Field("default_audience"))
		})
	}
}
