package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestOwnerCannotWidenCopy checks that removing scopes or client authentication from a shared client ends the
// receiving tenant's approval.
func TestOwnerCannotWidenCopy(t *testing.T) {
	t.Parallel()

	root := adminOf(t, apitest.StartDev(t))
	owner := root.createTenant("owner")
	acme := root.createTenant("acme")

	for _, tt := range []struct {
		patch           string
		approved, login bool
	}{
		{`{"scope":"read"}`, true, true},
		{`{"scope":"other"}`, false, false},
		{`{"scope":null}`, false, false},
		{`{"token_endpoint_auth_method":"none"}`, false, true},
	} {
		app := owner.createApp("Shop", map[string]any{"tenants": []string{"acme"}})
		id := owner.Expect(201, "POST", app+"/keys", `{"key_type":"PRODUCTION","grant_types":["authorization_code"],"redirect_uris":["`+callback+`"],"scopes":["read","write"]}`).Field("consumer_key")
		client := "/admin/v1/clients/" + id
		acme.Expect(200, "POST", app+"/accept", nil)
		acme.Expect(200, "PATCH", client, `{"skip_consent":true}`)

		owner.Expect(200, "PATCH", client, tt.patch)
		got := acme.Expect(200, "PATCH", client, `{"access_token_lifetime":600}`)
		login := acme.Send("GET", authorizePath("client_id", id, "scope", ""), nil)
		assert.Equal(t, tt.approved, got.JSON["approved"], "%s: login page %d, copy %s", tt.patch, login.Status, got.Body)
		assert.Equal(t, tt.login, login.Status == 200, "%s: %d", tt.patch, login.Status)

		acme.Expect(200, "POST", app+"/accept", nil)
		acme.Expect(200, "GET", authorizePath("client_id", id, "scope", ""), nil)
	}
}

// TestAcceptRequiresReviewedOffer checks that If-Match rejects an offer that changed after it was read.
func TestAcceptRequiresReviewedOffer(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner := root.createTenant("owner")
	acme := root.createTenant("acme")
	app := owner.createApp("Shop", map[string]any{"tenants": []string{"acme"}})
	client := "/admin/v1/clients/" + owner.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).Field("consumer_key")
	for _, change := range []func(){
		func() { owner.Expect(200, "PATCH", client, `{"scope":"pay keyraft:admin"}`) },
		func() { owner.Expect(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX")) },
	} {
		tag := acme.Expect(200, "GET", app, nil).Header.Get("ETag")
		change()
		acme.Expect(412, "POST", app+"/accept", nil, "If-Match", tag)
		acme.Expect(412, "POST", app+"/accept", nil, "If-Match", tag, "Idempotency-Key", tag) // the state machine compares
		got := acme.Expect(200, "GET", app, nil)
		assert.Equal(t, `{"grant_types":["client_credentials"],"scopes":["pay"]}`, apitest.ToJSON(got.JSON["offer"]), "offer: %s", got.Body)
		acme.Expect(200, "POST", app+"/accept", nil, "If-Match", got.Header.Get("ETag"))
	}
	acme.Expect(204, "DELETE", app, nil, "If-Match", acme.Expect(200, "GET", app, nil).Header.Get("ETag"))
}

// TestAdminKeyNeedsAdministrator checks that a developer gets no credentials for a key with a keyraft: scope.
func TestAdminKeyNeedsAdministrator(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	dev := admin.createDeveloper()
	at, key := createDeveloperKey(dev, keyRequest("resident", "PRODUCTION"))
	admin.Expect(200, "PATCH", "/admin/v1/clients/"+text(key, "consumer_key"), `{"scope":"keyraft:admin"}`)
	for _, action := range []string{"/token", "/regenerate-secret", "/secrets"} {
		dev.Expect(403, "POST", at+action, `{}`)
	}
	admin.Expect(200, "POST", at+"/token", `{}`)
}

// TestPromptNoneIsNoOpenRedirect checks that prompt=none redirects to a developer's client only in a frame or
// after consent.
func TestPromptNoneIsNoOpenRedirect(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	_, key := createDeveloperKey(s.createDeveloper())
	link := func(scope, prompt string) string {
		return authorizePath("client_id", text(key, "consumer_key"), "redirect_uri", devCallback, "scope", scope, "prompt", prompt)
	}
	silent := link("openid profile", "none")
	s.Expect(303, "GET", silent, nil, "Sec-Fetch-Dest", "iframe")
	assert.False(t, isRedirect(s.Open(t, silent)), "redirected without a session")
	consent := s.signIn(s.Open(t, link("openid", "")))
	assert.False(t, isRedirect(s.Open(t, silent)), "redirected without consent")
	s.SubmitForm(t, consent, "decision", "allow")
	p := s.Open(t, silent)
	assert.True(t, isRedirect(p), "after consent: %d", p.Status)
	assert.Equal(t, "consent_required", p.ExternalURL.Query().Get("error"), "after consent")
}

// TestDeleteApplicationWithMappedClient checks that a deletion revokes a mapped client's tokens only if the
// caller may manage the client.
func TestDeleteApplicationWithMappedClient(t *testing.T) {
	t.Parallel()
	e := newGrantsFixture(t)
	dev := e.createDeveloper()
	e.secrets["web"] = e.secret
	e.Expect(200, "PATCH", "/admin/v1/clients/web", `{"skip_consent":true}`)
	for name, tt := range map[string]struct {
		mapper, deleter *Client
		managed, active bool
	}{
		"developer":     {dev, dev, false, true},
		"managed":       {&e.Client, &e.Client, true, false},
		"administrator": {dev, &e.Client, false, false},
	} {
		app := dev.createApp(name)
		tt.mapper.Expect(201, "POST", app+"/map-keys",
			map[string]any{"key_type": "PRODUCTION", "consumer_key": "web", "consumer_secret": e.secret, "managed": tt.managed})
		token := e.obtainTokens(e.Browser, "web")["access_token"]
		tt.deleter.Expect(204, "DELETE", app, nil)
		if got := e.isActive(token); got != tt.active {
			t.Errorf("%s: active = %v, want %v", name, got, tt.active)
		}
	}
}

// TestUnapprovedPasswordGrantNeedsConsent checks a request without scopes.
func TestUnapprovedPasswordGrantNeedsConsent(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["authorization_code","password"]}`)
	s.Expect(200, "PATCH", "/admin/v1/clients/web", `{"grant_types":["authorization_code","password"],"scope":"openid","approved":false}`)
	form := []string{"grant_type", "password", "username", "alice", "password", phrase}
	s.webToken(400, form...)
	s.SubmitForm(t, s.signIn(s.Open(t, authorizePath("scope", ""))), "decision", "allow")
	s.webToken(200, form...)
}
