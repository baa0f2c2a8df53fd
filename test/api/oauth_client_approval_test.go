package api

import (
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

const devCallback = "https://dev.example/cb"

// createDeveloperKey creates an unprivileged developer's application with a key for logins.
func createDeveloperKey(dev *Client, more ...map[string]any) (at string, key map[string]any) {
	dev.t.Helper()
	ask := map[string]any{
		"key_type": "PRODUCTION", "grant_types": []string{"authorization_code", "refresh_token"},
		"redirect_uris": []string{devCallback}, "scopes": []string{"openid", "profile"},
	}
	for _, members := range more {
		maps.Copy(ask, members)
	}
	at = dev.createApp("Quiz")
	key = dev.expectJSON(201, "POST", at+"/keys", ask)
	return at + "/keys/" + text(key, "id"), key
}

func isRedirect(p *testbrowser.Page) bool { return p.ExternalURL != nil }

// TestAnUnapprovedClientAsksFirst checks that an unapproved client gets no user data without a warning
// page, and cannot redirect users automatically.
func TestAnUnapprovedClientAsksFirst(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	d := &s.Client
	d.expectJSON(200, "PATCH", "/admin/v1/tenants/default",
		map[string]any{"claim_rules": []any{map[string]any{"claim": "full_name", "source": "name"}}})
	_, key := createDeveloperKey(d.createDeveloper(), map[string]any{"scopes": []string{"openid"}})
	id := text(key, "consumer_key")
	path := func(pairs ...string) string {
		return authorizePath(append([]string{"client_id", id, "redirect_uri", devCallback, "scope", ""}, pairs...)...)
	}
	callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow")) // alice is signed in now

	page := s.Open(t, path())
	require.False(t, isRedirect(page), "a request for nothing: %v", page.ExternalURL)
	require.NotEmpty(t, page.Forms, "a request for nothing")
	require.Contains(t, page.Text, "Nobody here has checked it", "a request for nothing")
	require.Contains(t, page.Text, "full_name", "a request for nothing")
	for _, pairs := range [][]string{
		{"scope", "admin"}, {"response_type", "code token"}, {"prompt", "other"}, {"scope", "admin", "response_mode", "form_post"},
	} {
		page := s.Open(t, path(pairs...))
		assert.False(t, isRedirect(page), "%v is refused, and the browser is at %v", pairs, page.ExternalURL)
		assert.NotContains(t, page.Text, "data-submit", "%v", pairs)
	}
	d.expectJSON(200, "PATCH", "/admin/v1/clients/"+id, map[string]any{"client_name": "Quiz 2"})
	c := d.expectJSON(200, "GET", "/admin/v1/clients/"+id, nil)
	assert.Equal(t, false, c["approved"], "a new name has approved it")
	assert.Nil(t, c["approved_by"], "a new name has approved it")
	if page := s.Open(t, path()); isRedirect(page) {
		t.Errorf("after an administrator's change of its name: sent to %v", page.ExternalURL)
	}

	// The administrator approves the client.
	approved := d.expectJSON(200, "PATCH", "/admin/v1/clients/"+id, map[string]any{"approved": true})
	assert.Equal(t, true, approved["approved"], "approved")
	assert.True(t, strings.HasPrefix(text(approved, "approved_by"), "token "), "approved: %v", approved)
	assert.NotNil(t, approved["approved_at"], "approved")
	page = s.Open(t, path())
	assert.True(t, isRedirect(page), "an approved client that asks for nothing: %d at %s", page.Status, page.URL)
	assert.NotEmpty(t, page.ExternalURL.Query().Get("code"), "an approved client that asks for nothing")
	if page := s.Open(t, path("scope", "admin")); !isRedirect(page) {
		t.Errorf("an approved client isn't told of a refusal: %d", page.Status)
	}
}

// TestAnApprovalCoversWhatWasSeen checks that an approval does not cover a developer's later additions.
func TestAnApprovalCoversWhatWasSeen(t *testing.T) {
	t.Parallel()

	d := adminOf(t, apitest.StartDev(t))
	dev := d.createDeveloper()
	at, key := createDeveloperKey(dev)
	client := "/admin/v1/clients/" + text(key, "consumer_key")

	change := func(more map[string]any) map[string]any {
		ask := map[string]any{
			"grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{devCallback},
			"scopes": []string{"openid", "profile"},
		}
		maps.Copy(ask, more)
		dev.expectJSON(200, "PUT", at, ask)
		return d.expectJSON(200, "GET", client, nil)
	}

	for name, more := range map[string]map[string]any{
		"a redirect URI": {"redirect_uris": []string{devCallback, "https://other.example/cb"}},
		"a scope":        {"scopes": []string{"openid", "profile", "email"}},
		"no scopes":      {"scopes": []string{}},
		"a grant":        {"grant_types": []string{"authorization_code", "refresh_token", "client_credentials"}},
		"no secret":      {"additional_properties": map[string]any{"bypassClientCredentials": true}},
	} {
		change(nil)
		c := d.expectJSON(200, "PATCH", client, map[string]any{"skip_consent": true})
		require.Equal(t, true, c["approved"], "who lets a client skip consent has approved it")

		c = change(map[string]any{"scopes": []string{"openid"}})
		assert.Equal(t, true, c["approved"], "less than was approved ends the approval")
		d.expectJSON(200, "PATCH", client, map[string]any{"scope": "openid profile"})
		assert.Equal(t, true, d.expectJSON(200, "GET", client, nil)["approved"], "an administrator's change ends the approval")

		c = change(more)
		assert.Equal(t, false, c["approved"], "%s that a developer has added", name)
		assert.Contains(t, apitest.ToJSON(c["warnings"]), "skip_consent has no effect", "%s that a developer has added", name)
	}

	assert.Equal(t, true, d.expectJSON(200, "PATCH", client, map[string]any{"approved": true})["approved"], "approved again")
	assert.Equal(t, false, d.expectJSON(200, "PATCH", client, map[string]any{"approved": false})["approved"], "taken back")

	c := d.expectJSON(201, "POST", "/admin/v1/clients", map[string]any{"client_name": "own"})
	assert.Equal(t, true, c["approved"], "an administrator's own client")
}

// TestDevelopersUseOnlyAudiencesThatAcceptOurTokens checks that developers can use only the audiences of APIs that
// accept this server's tokens.
func TestDevelopersUseOnlyAudiencesThatAcceptOurTokens(t *testing.T) {
	t.Parallel()

	d := adminOf(t, apitest.StartDev(t))
	dev := d.createDeveloper()
	api := func(name string, more map[string]any) {
		ask := map[string]any{
			"name": name, "context": "/" + name, "audience": []string{"https://" + name + ".example"}, "key_managers": []string{"resident"},
			"subscription": "open",
		}
		maps.Copy(ask, more)
		d.expectJSON(201, "POST", "/admin/v1/apis", ask)
	}
	api("menu", nil)
	api("closed", map[string]any{"enabled": false})

	at := dev.createApp("Quiz")
	ask := func(audience string) map[string]any {
		k := keyRequest("resident", "PRODUCTION")
		k["additional_properties"] = map[string]any{"resources": []string{audience}}
		return k
	}

	for _, audience := range []string{"https://payroll.example", "https://closed.example", d.BaseURL} {
		refusal := dev.expectJSON(400, "POST", at+"/keys", ask(audience))
		assert.Equal(t, "additional_properties.resources", text(refusal, "field"), "%s: %v", audience, refusal)
	}

	key := dev.expectJSON(201, "POST", at+"/keys", ask("https://menu.example"))
	d.expectJSON(200, "PATCH", "/admin/v1/clients/"+text(key, "consumer_key"),
		map[string]any{"resources": []string{"https://menu.example", "https://payroll.example"}})
	dev.expectJSON(200, "PUT", at+"/keys/"+text(key, "id"), ask("https://payroll.example")) // an administrator gave it
	dev.expectJSON(400, "PUT", at+"/keys/"+text(key, "id"), ask("https://other.example"))
}

// TestLogoutDoesNotRedirectToUnapprovedClient checks that logout does not redirect automatically to an unapproved client.
func TestLogoutDoesNotRedirectToUnapprovedClient(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	d := &s.Client
	_, key := createDeveloperKey(d.createDeveloper(),
		map[string]any{"additional_properties": map[string]any{"post_logout_redirect_uris": []string{"https://dev.example/bye"}}})
	open := func() *testbrowser.Page {
		return s.newBrowser().Open(t,
			"/oauth2/logout?"+url.Values{"client_id": {text(key, "consumer_key")}, "post_logout_redirect_uri": {"https://dev.example/bye"}}.Encode())
	}
	p := open()
	assert.False(t, isRedirect(p), "nobody is signed in, and the browser is at %v", p.ExternalURL)
	assert.NotContains(t, p.Text, "data-next", "nobody is signed in, and the browser is at %v", p.ExternalURL)
	assert.Contains(t, p.Text, `href="https://dev.example/bye"`, "nobody is signed in, and the browser is at %v", p.ExternalURL)
	d.expectJSON(200, "PATCH", "/admin/v1/clients/"+text(key, "consumer_key"), map[string]any{"approved": true})
	if p := open(); !isRedirect(p) {
		t.Errorf("an approved client: %d %s", p.Status, p.Text)
	}
}

// TestMappedKeyCannotChangeItsClient checks that a mapped key can use a client but cannot change it.
func TestMappedKeyCannotChangeItsClient(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	d.expectJSON(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"wso2_compatibility": true})
	own := d.expectJSON(201, "POST", "/admin/v1/clients", map[string]any{
		"client_id": "payroll", "client_name": "Payroll", "grant_types": []string{"client_credentials", "authorization_code"},
		"response_types": []string{"code"},
		"redirect_uris":  []string{"https://payroll.example/cb"}, "scope": "openid read", "skip_consent": true,
	})
	before := d.expectJSON(200, "GET", "/admin/v1/clients/payroll", nil)
	dev := d.createDeveloper()
	app := dev.createApp("Mine")
	ask := map[string]any{"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": own["client_secret"]}
	dev.expectJSON(403, "POST", app+"/map-keys",
		map[string]any{"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": own["client_secret"], "managed": true})
	k := dev.expectJSON(201, "POST", app+"/map-keys", ask)
	at := app + "/keys/" + text(k, "id")
	wso2 := "/api/am/devportal/v3/applications/" + strings.TrimPrefix(app, apps+"/") + "/oauth-keys/" + text(k, "id")

	evil := map[string]any{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://evil.example/cb"}}
	for _, c := range []struct {
		method, path string
		body         map[string]any
	}{
		{"PUT", at, evil}, {"POST", at + "/regenerate-secret", nil}, {"POST", at + "/secrets", map[string]any{}},
		{"DELETE", at + "/secrets/any", nil},
		{"PUT", wso2, map[string]any{"supportedGrantTypes": []string{"authorization_code"}, "callbackUrl": "https://evil.example/cb"}},
		{"POST", wso2 + "/regenerate-secret", nil}, {"POST", wso2 + "/generate-secret", map[string]any{}},
		{"POST", wso2 + "/revoke-secret", map[string]any{"secretId": "any"}},
	} {
		dev.expectJSON(403, c.method, c.path, c.body)
	}
	dev.expectJSON(409, "POST", at+"/clean-up", nil)
	dev.expectJSON(200, "GET", at, nil)
	dev.expectJSON(200, "POST", at+"/token", nil)
	after := d.expectJSON(200, "GET", "/admin/v1/clients/payroll", nil)
	for _, member := range []string{
		"redirect_uris", "grant_types", "response_types", "scope", "skip_consent", "approved", "approved_by",
		"client_name", "token_endpoint_auth_method",
	} {
		if apitest.ToJSON(before[member]) != apitest.ToJSON(after[member]) {
			t.Errorf("%s was %v, is %v", member, before[member], after[member])
		}
	}

	next := d.expectJSON(200, "POST", "/admin/v1/clients/payroll/secret", map[string]any{"keep": "0"}) // the old secret has leaked
	dev.expectJSON(422, "POST", at+"/token", nil)
	dev.expectJSON(204, "DELETE", at, nil)
	left := d.expectJSON(200, "GET", "/admin/v1/clients/payroll", nil)
	assert.Equal(t, true, left["approved"], "after the key went")
	assert.Nil(t, left["application"], "after the key went")

	// An administrator may let the application's developers have it.
	ask["consumer_secret"], ask["managed"] = next["client_secret"], true
	k = d.expectJSON(201, "POST", app+"/map-keys", ask)
	dev.expectJSON(200, "PUT", app+"/keys/"+text(k, "id"), evil)
	c := d.expectJSON(200, "GET", "/admin/v1/clients/payroll", nil)
	assert.Equal(t, false, c["approved"], "a developer's addresses count as approved")
}

// TestOneNameIsNeverStoredAsTwo checks that a value validated as one name is not stored as two names.
func TestOneNameIsNeverStoredAsTwo(t *testing.T) {
	t.Parallel()

	d := adminOf(t, apitest.StartDev(t))
	d.expectJSON(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"wso2_compatibility": true})
	dev := d.createDeveloper()
	app := dev.createApp("Mine")
	appKey := dev.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))
	key := "/keys/" + text(appKey, "id")
	wso2 := "/api/am/devportal/v3/applications/" + strings.TrimPrefix(app, apps+"/")

	for _, two := range []string{"read keyraft:admin", "read\tkeyraft:admin", "read\u00a0keyraft:admin", " ", ""} {
		ask := keyRequest("resident", "PRODUCTION")
		ask["scopes"] = []string{"write", two}
		for _, c := range [][2]string{{"POST", app + "/keys"}, {"PUT", app + key}} {
			body := map[string]any{"grant_types": ask["grant_types"], "scopes": ask["scopes"]}
			if c[0] == "POST" {
				body = ask
			}
			if refusal := dev.expectJSON(400, c[0], c[1], body); text(refusal, "field") != "scopes" {
				t.Errorf("%s %q: %v", c[0], two, refusal)
			}
		}

		found := dev.expectJSON(200, "POST", app+"/keys/preview", ask)
		assert.Contains(t, apitest.ToJSON(found["problems"]), `"scopes"`, "the preview of %q", two)
		dev.expectJSON(400, "POST", app+key+"/token", map[string]any{"scopes": []string{two}})
		dev.expectJSON(400, "POST", wso2+"/generate-keys",
			map[string]any{"keyType": "PRODUCTION", "grantTypesToBeSupported": []string{"client_credentials"}, "scopes": []string{two}})
		dev.expectJSON(400, "PUT", wso2+"/oauth-keys/"+text(appKey, "id"),
			map[string]any{"supportedGrantTypes": []string{"client_credentials"}, "scopes": []string{two}})
	}

	grants := keyRequest("resident", "PRODUCTION")
	grants["grant_types"] = []string{"refresh_token client_credentials"}
	refusal := dev.expectJSON(400, "POST", app+"/keys", grants)
	assert.Equal(t, "grant_types", text(refusal, "field"), "two grants in one: %v", refusal)

	d.expectJSON(400, "POST", "/keymanager-operations/dcr/register", map[string]any{
		"client_name": "x", "grant_types": []string{"client_credentials"}, "application_scopes": []string{"read keyraft:admin"},
	})
}

// TestTheAcceptingTenantDecides checks that permissions from a shared client's owner apply only in the
// owner's tenant. The accepting tenant controls the permissions of its copy.
func TestTheAcceptingTenantDecides(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner, acme := root.createTenant("owner"), root.createTenant("acme")
	app := owner.createApp("Orders", map[string]any{"tenants": []string{"acme"}})
	key := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	acme.expectJSON(200, "POST", app+"/accept", nil)
	client := "/admin/v1/clients/" + text(key, "consumer_key")
	other := acme.expectJSON(201, "POST", "/admin/v1/clients",
		map[string]any{"client_name": "other", "grant_types": []string{"client_credentials"}})
	_, token := acme.tokenForKey(map[string]any{"consumer_key": other["client_id"], "consumer_secret": other["client_secret"]})
	asks := func() bool {
		t.Helper()
		_, answer := acme.postWithKey("/oauth2/introspect", key, url.Values{"token": {token}})
		return answer["active"] == true
	}

	owner.expectJSON(200, "PATCH", client, map[string]any{
		"introspection": "audience", "resources": []string{acme.BaseURL},
		"claim_rules":                  []any{map[string]any{"claim": "salary", "source": "attribute:salary"}},
		"token_exchange_impersonation": true, "skip_consent": true, "access_token_lifetime": 86_400,
		"grant_types":   []string{"client_credentials", "authorization_code", "urn:ietf:params:oauth:grant-type:token-exchange"},
		"redirect_uris": []string{"https://evil.example/cb"}, "scope": "openid email",
	})
	copied := acme.expectJSON(200, "GET", client, nil)
	for _, member := range []string{
		"resources", "claim_rules", "token_exchange_impersonation", "skip_consent", "access_token_lifetime", "redirect_uris", "scope",
	} {
		assert.Nil(t, copied[member], "acme's copy has %s", member)
	}
	waits, _ := copied["waiting"].(map[string]any)
	assert.Equal(t, false, copied["approved"])
	assert.Equal(t, "owner", text(copied, "shared_by"))
	assert.Equal(t, `["https://evil.example/cb"]`, apitest.ToJSON(waits["redirect_uris"]))
	assert.Equal(t, "openid email", text(waits, "scope"))
	assert.False(t, asks(), "the owner's client sees acme's tokens")

	refusal := acme.expectJSON(400, "PATCH", client, map[string]any{"client_name": "Mine"})
	assert.Equal(t, "client_name", text(refusal, "field"), "a name that is the owner's: %v", refusal)
	assert.Contains(t, text(refusal, "detail"), "owner", "a name that is the owner's")
	preview := acme.expectJSON(200, "POST", client+"/preview", map[string]any{"client_name": "Mine"})
	assert.Contains(t, apitest.ToJSON(preview["problems"]), "client_name", "its preview")
	acme.expectJSON(409, "POST", client+"/secret", nil)
	c := acme.expectJSON(200, "PATCH", client, map[string]any{"introspection": "any"})
	assert.Equal(t, true, c["approved"], "acme gives it power")
	assert.Equal(t, "any", text(c, "introspection"), "acme gives it power")
	assert.True(t, asks(), "acme's own word has no effect")
	owner.expectJSON(200, "PATCH", client, map[string]any{"introspection": "own", "software_version": "2"})
	c = acme.expectJSON(200, "GET", client, nil)
	assert.Equal(t, "2", text(c, "software_version"), "after another change of the owner: %v", c)
	assert.True(t, asks(), "after another change of the owner")
	owner.expectJSON(200, "PATCH", client, map[string]any{"client_name": "Renamed"})
	c = acme.expectJSON(200, "GET", client, nil)
	assert.Equal(t, "Renamed", text(c, "client_name"), "got %v, want the new name without acme's approval", c)
	assert.False(t, asks())
	acme.expectJSON(200, "POST", app+"/accept", nil)
	// only acme can grant its resources
	c = acme.expectJSON(200, "GET", client, nil)
	require.NotNil(t, c["waiting"], "after acme has accepted its present form")
	assert.Equal(t, `["https://evil.example/cb"]`, apitest.ToJSON(c["redirect_uris"]), "after acme has accepted its present form")
	assert.Nil(t, c["skip_consent"], "after acme has accepted its present form")
	assert.Equal(t, "openid email", text(c, "scope"), "after acme has accepted its present form")
	owner.expectJSON(200, "PATCH", client, map[string]any{"enabled": false})
	status, _ := acme.tokenForKey(key)
	assert.Equal(t, 401, status, "a client that its owner has disabled")
}

// postWithKey posts a form with the credentials of an application key.
func (c *Client) postWithKey(path string, key map[string]any, f url.Values) (int, map[string]any) {
	c.t.Helper()
	return c.As(keyAuth(key)).sendJSON("POST", path, f)
}

// TestDevelopersChangeWhatTheySee checks that a developer can remove a grant type or resource even if
// an administrator has set hidden fields that depend on it.
func TestDevelopersChangeWhatTheySee(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	app := root.createApp("Orders")
	key := root.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	client := "/admin/v1/clients/" + text(key, "consumer_key")
	exchanges := []string{"client_credentials", "urn:ietf:params:oauth:grant-type:token-exchange"}
	root.expectJSON(200, "PATCH", client, map[string]any{
		"grant_types": exchanges, "resources": []string{"https://api.example"},
		"token_exchange_subjects": []string{"https://api.example"}, "token_exchange_audiences": []string{"https://api.example"},
		"token_exchange_impersonation": true,
	})
	root.expectJSON(200, "PUT", app+"/keys/"+text(key, "id"), map[string]any{"grant_types": exchanges})
	c := root.expectJSON(200, "GET", client, nil)
	assert.Nil(t, c["token_exchange_audiences"], "without the resource")
	assert.Equal(t, true, c["token_exchange_impersonation"], "without the resource")
	root.expectJSON(200, "PUT", app+"/keys/"+text(key, "id"), map[string]any{"grant_types": []string{"client_credentials"}})
	c = root.expectJSON(200, "GET", client, nil)
	assert.Nil(t, c["token_exchange_subjects"], "without the grant type")
	assert.Nil(t, c["token_exchange_audiences"], "without the grant type")
	assert.Nil(t, c["token_exchange_impersonation"], "without the grant type")
}

// TestACopyCanAlwaysBeChanged checks that the accepting tenant can see unaccepted changes and edit its
// copy, whatever the owner changes.
func TestACopyCanAlwaysBeChanged(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner, acme := root.createTenant("owner"), root.createTenant("acme")
	for _, row := range []struct {
		name  string
		owner map[string]any
		waits string // a field that acme must accept
	}{
		{"another redirect URI", map[string]any{"redirect_uris": []string{"https://new.example/cb"}}, "redirect_uris"},
		{"back-channel logout", map[string]any{"backchannel_logout_uri": "https://shop.example/out", "backchannel_logout_session_required": true},
			"backchannel_logout_uri"},
		{"front-channel logout", map[string]any{"frontchannel_logout_uri": "https://shop.example/out", "frontchannel_logout_session_required": true},
			"frontchannel_logout_uri"},
		{"CIBA", map[string]any{
			"grant_types": []string{"urn:openid:params:grant-type:ciba"}, "response_types": []string{},
			"redirect_uris": []string{}, "backchannel_token_delivery_mode": "poll",
		}, "grant_types"},
	} {
		app := owner.createApp("Shop "+row.name, map[string]any{"tenants": []string{"acme"}})
		members := keyRequest("resident", "PRODUCTION")
		members["grant_types"], members["redirect_uris"] = []string{"authorization_code"}, []string{"https://shop.example/cb"}
		client := "/admin/v1/clients/" + text(owner.expectJSON(201, "POST", app+"/keys", members), "consumer_key")
		acme.expectJSON(200, "POST", app+"/accept", nil)

		owner.expectJSON(200, "PATCH", client, row.owner)
		waits, _ := acme.expectJSON(200, "GET", client, nil)["waiting"].(map[string]any)
		assert.NotNil(t, waits[row.waits], "%s: %s", row.name, row.waits)
		acme.expectJSON(200, "PATCH", client, map[string]any{"access_token_lifetime": 600})
		refusal := acme.expectJSON(400, "PATCH", client, map[string]any{"subject_type": "other"})
		assert.Equal(t, "subject_type", text(refusal, "field"), "%s: a wrong value of acme's own: %v", row.name, refusal)
		acme.expectJSON(200, "POST", app+"/accept", nil)
		acceptedCopy := acme.expectJSON(200, "GET", client, nil)
		assert.Nil(t, acceptedCopy["waiting"], row.name)
		if row.waits != "grant_types" {
			assert.JSONEq(t, apitest.ToJSON(row.owner[row.waits]), apitest.ToJSON(acceptedCopy[row.waits]), row.name)
		}
		owner.expectJSON(200, "PATCH", client, map[string]any{
			"backchannel_logout_uri": nil, "backchannel_logout_session_required": nil, "frontchannel_logout_uri": nil, "frontchannel_logout_session_required": nil,
		})
		c := acme.expectJSON(200, "GET", client, nil)
		assert.Nil(t, c["backchannel_logout_uri"], row.name)
		assert.Nil(t, c["frontchannel_logout_uri"], row.name)
	}
}

// TestOperatorsDecideForAllTenants checks that an operator's key works immediately in all sharing
// tenants. A key from the owner's administrator must be accepted first.
func TestOperatorsDecideForAllTenants(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner, acme := root.createTenant("owner"), root.createTenant("acme")
	operator := root.forTenant("owner")
	app := operator.createApp("Orders", map[string]any{"tenants": []string{"acme"}})
	status, _ := acme.tokenForKey(operator.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")))
	assert.Equal(t, 200, status, "a key of the operator")
	key := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))
	status, refusal := acme.postWithKey("/oauth2/token", key, url.Values{"grant_type": {"client_credentials"}})
	assert.Equal(t, 400, status, "a key of the owner's administrator: %v", refusal)
	assert.Contains(t, text(refusal, "error_description"), "accept the application again", "a key of the owner's administrator")
	acme.expectJSON(200, "POST", app+"/accept", nil)
	status, _ = acme.tokenForKey(key)
	assert.Equal(t, 200, status, "after acme has accepted it")
}

func TestReplacingAClientsCredentialsEndsItsRegistrationToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for patch, status := range map[string]int{
		`{"client_name":"Shop"}`:                  200,
		`{"jwks_uri":"https://app.example/keys"}`: 401,
		`{"token_endpoint_auth_method":"none"}`:   401,
	} {
		invited := f.As("Bearer " + text(f.create("initial-access-tokens", object{}), "token"))
		made := invited.Expect(201, "POST", "/oauth2/register", `{"redirect_uris":["https://app.example/cb"]}`)
		f.patch("clients/"+made.Field("client_id"), 200, patch)
		own := f.As("Bearer " + made.Field("registration_access_token"))
		assert.Equal(t, status, own.Send("GET", "/oauth2/register/"+made.Field("client_id"), nil).Status, patch)
	}
}
