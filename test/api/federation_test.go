package api

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// findLink returns the target of the link that contains part.
func findLink(t *testing.T, p *testbrowser.Page, part string) string {
	t.Helper()
	for _, at := range strings.Split(p.Text, `href="`)[1:] {
		to, _, _ := strings.Cut(at, `"`)
		if strings.Contains(to, part) {
			return strings.ReplaceAll(to, "&amp;", "&")
		}
	}
	t.Fatalf("the page %s has no link to %s:\n%s", p.URL, part, p.Text)
	return ""
}

// federationFixture is a node whose users sign in at a second node.
type federationFixture struct {
	*fixture
	idp          *fixture
	clientSecret string // the first node's client secret at the OpenID Connect provider
}

// newFederationFixture starts both nodes and registers the OpenID Connect or SAML provider "corp".
func newFederationFixture(t *testing.T, kind string, members map[string]any) *federationFixture {
	t.Helper()
	p := &federationFixture{fixture: newFixture(t), idp: newFixture(t)}

	body := map[string]any{"name": "corp", "kind": kind, "display_name": "Corp & Co", "provision": true}
	if kind == "saml" {
		entity, metadata := p.idp.issuer+"/saml/metadata", p.samlMetadata()
		body["issuer"], body["metadata"] = entity, entity
		p.idp.create("service-providers", map[string]any{
			"entity_id": p.issuer + "/saml/metadata", "metadata": metadata, "display_name": "The other site",
			"encrypt_assertions": true, "signed_requests": true,
		})
	} else {
		p.idp.create("scopes", map[string]any{"name": "staff", "claims": []string{"roles"}})
		client := p.idp.create("clients", map[string]any{
			"client_id": "keyraft", "grant_types": []string{"authorization_code"}, "response_types": []string{"code"},
			"redirect_uris": []string{p.issuer + "/login/callback/corp"},
			"scope":         "openid profile email staff", "skip_consent": true,
			"post_logout_redirect_uris": []string{p.issuer + "/login/left"}, "backchannel_logout_uri": p.issuer + "/login/ended/corp",
		})
		p.clientSecret, _ = client["client_secret"].(string)
		body["issuer"], body["client_id"], body["client_secret"] = p.idp.issuer, "keyraft", client["client_secret"]
	}

	mapping, _ := members["role_mapping"].([]map[string]string)
	for _, rule := range mapping {
		p.Send("POST", "/admin/v1/roles", map[string]string{"name": rule["local"]})
	}

	maps.Copy(body, members)
	p.create("identity-providers", body)
	return p
}

// samlMetadata returns the SAML metadata of the first node.
func (p *federationFixture) samlMetadata() string {
	p.t.Helper()
	return p.getText("/saml/metadata")
}

// signInAtProvider visits the provider, signs in if necessary, and returns the page that leads back.
func (p *federationFixture) signInAtProvider(from *testbrowser.Page) *testbrowser.Page {
	p.t.Helper()
	at := p.Open(p.t, findLink(p.t, from, "/login/provider"))
	requirePrefix(p.t, p.idp.issuer, at.Redirect(p.t))
	page := p.idp.Open(p.t, at.ExternalURL.RequestURI())
	if strings.Contains(page.Text, `name="password"`) {
		page = p.idp.signIn(page)
	}
	return page
}

// returnFromProvider delivers the provider's response by redirect or form post.
func (p *federationFixture) returnFromProvider(from *testbrowser.Page) *testbrowser.Page {
	p.t.Helper()
	if from.ExternalURL != nil {
		return p.Open(p.t, from.ExternalURL.RequestURI())
	}
	form := from.Forms[0]
	if !strings.HasPrefix(form.Action, p.issuer+"/saml/acs") {
		p.t.Fatalf("the provider posts to %s:\n%s", form.Action, from.Text)
	}
	page := p.PostCrossSite(p.t, strings.TrimPrefix(form.Action, p.issuer), form.Values)
	return p.SubmitForm(p.t, page) // repost from a same-site page, so that cookies are sent
}

// TestLoginAtAProvider signs in through a second Keyraft node with OpenID Connect and SAML. A second login
// must give the same user.
func TestLoginAtAProvider(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"oidc", "saml"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			p := newFederationFixture(t, kind, nil)
			login := p.Open(t, authorizePath())
			require.Contains(t, login.Text, "Corp &amp; Co", "the login page has no button")
			page := p.returnFromProvider(p.signInAtProvider(login))
			require.Contains(t, page.Text, "corp/alice", "%d, not the consent of the user", page.Status)
			first := p.redeem(200, callbackParams(t, p.SubmitForm(t, page, "decision", "allow")).Get("code"))
			p.Browser = p.newBrowser()
			again := p.redeem(200, callbackParams(t, p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))).Get("code"))
			sub := subjectOf(t, first)
			assert.NotEmpty(t, sub)
			assert.Equal(t, subjectOf(t, again), sub)
		})
	}
}

func subjectOf(t *testing.T, answer map[string]any) string {
	t.Helper()
	return text(idTokenClaims(t, answer), "sub")
}

// TestReplayedOrForeignProviderResponseIsRejected checks that a provider's response is rejected if it is replayed, or
// belongs to another browser or provider.
func TestReplayedOrForeignProviderResponseIsRejected(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"oidc", "saml"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()

			p := newFederationFixture(t, kind, nil)
			refused := func(name string, page *testbrowser.Page) {
				t.Helper()
				assert.Contains(t, []int{400, 403}, page.Status, name)
				assert.Nil(t, page.ExternalURL, name)
			}

			answer := p.signInAtProvider(p.Open(t, authorizePath()))
			victim := &federationFixture{
				fixture: &fixture{Client: *adminOf(t, p.node), node: p.node, issuer: p.issuer, secret: p.secret, Browser: p.newBrowser()}, idp: p.idp,
			}
			refused("an answer that another browser has got", victim.returnFromProvider(answer))
			victim.Open(t, authorizePath())
			refused("the same in a browser that has begun a login", victim.returnFromProvider(answer))

			page := p.returnFromProvider(answer)
			require.Equal(t, 200, page.Status, "the honest browser: %s", page.Text)
			refused("the answer once more", p.returnFromProvider(answer))

			if kind == "oidc" {
				p.create("identity-providers", map[string]any{"name": "evil", "issuer": "https://evil.example", "client_id": "x"})
				answer = p.signInAtProvider(p.Open(t, authorizePath("prompt", "login")))
				answer.ExternalURL.Path = "/login/callback/evil"
				refused("the answer of another provider", p.returnFromProvider(answer))
			}
		})
	}
}

// TestAccountNeedsProvisioningOrVerifiedEmail checks that no account is created without provisioning. Linking by email
// requires that both sides have verified the address.
func TestAccountNeedsProvisioningOrVerifiedEmail(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "oidc", map[string]any{"provision": false, "link_email": true})
	user := func(s *fixture, name string, verified bool) {
		s.patchUser(name, map[string]any{"email": "alice@example.com", "email_verified": verified})
	}
	own := p.create("users", map[string]any{
		"username": "alice@example.com", "password": phrase, "email": "alice@example.com", "email_verified": true,
	})
	user(p.idp, "alice", false)
	page := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
	require.Contains(t, page.Text, "you have no account here", "an address that nobody has verified: %d", page.Status)
	user(p.idp, "alice", true)
	page = p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
	require.Contains(t, page.Text, "alice@example.com", "a verified address: %d", page.Status)
	require.Contains(t, page.Text, "decision", "a verified address")
	got := p.redeem(200, callbackParams(t, p.SubmitForm(t, page, "decision", "allow")).Get("code"))
	assert.Equal(t, own["id"], subjectOf(t, got))
	user(p.idp, "alice", false) // the account is linked by now
	p.Browser = p.newBrowser()
	again := p.redeem(200, callbackParams(t, p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))).Get("code"))
	assert.Equal(t, own["id"], subjectOf(t, again), "the link is gone")
}

// TestLogoutAtAProvider checks that a logout also ends the session at the provider, with both protocols.
func TestLogoutAtAProvider(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"oidc", "saml"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			p := newFederationFixture(t, kind, nil)
			p.SubmitForm(t, p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath()))), "decision", "allow")
			left := p.SubmitForm(t, p.Open(t, "/oauth2/logout?client_id=web&post_logout_redirect_uri="+url.QueryEscape("https://app.example/bye")), "confirm", "yes")
			to, err := url.Parse(findLink(t, left, p.idp.issuer))
			require.NoError(t, err)
			logoutPage := p.idp.Open(t, to.RequestURI())
			// the hint skips the confirmation (RP-Initiated Logout §2)
			hint := to.Query().Get("id_token_hint")
			assert.Equal(t, kind == "oidc", hint != "", "the provider gets the hint %q", hint)
			requirePrefix(t, p.issuer, logoutPage.Redirect(t))
			assert.Equal(t, "https://app.example/bye", p.Open(t, logoutPage.ExternalURL.RequestURI()).Redirect(t))
			assert.Contains(t, p.idp.Open(t, authorizePath()).Text, `name="password"`, "the session at the provider goes on")
			if kind == "saml" {
				unsigned := to.Query()
				unsigned.Del("Signature")
				assert.Equal(t, 400, p.idp.Open(t, "/saml/slo?"+unsigned.Encode()).Status, "an unsigned LogoutRequest")
			}
		})
	}
}

// TestAProviderEndsLogins checks that a provider's back-channel logout ends the related sessions and refresh
// tokens.
func TestAProviderEndsLogins(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "oidc", nil)
	page := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath("scope", "openid profile offline_access", "prompt", "consent"))))
	code := callbackParams(t, p.SubmitForm(t, page, "decision", "allow")).Get("code")
	p.redeem(200, code)
	require.NotEmpty(t, p.Open(t, authorizePath("prompt", "none")).ExternalURL.Query().Get("code"), "nobody is signed in")
	for _, token := range []string{"", "x", subjectToken(t, p)} {
		status, text := statusAndBody(p.As("").Send("POST", "/login/ended/corp", url.Values{"logout_token": {token}}))
		assert.Equal(t, 400, status, "no logout token: %s", text)
	}
	p.idp.SubmitForm(t, p.idp.Open(t, "/oauth2/logout"), "confirm", "yes")
	testwait.Until(t, "the end of the login", func() bool {
		return p.Open(t, authorizePath("prompt", "none")).ExternalURL.Query().Get("error") == "login_required"
	})
}

// subjectToken returns an ID token that the provider issued for this node.
func subjectToken(t *testing.T, p *federationFixture) string {
	t.Helper()
	f := authorizeForm("client_id", "keyraft", "redirect_uri", p.issuer+"/login/callback/corp", "scope", "openid")
	answer := p.idp.Open(t, "/oauth2/authorize?"+f.Encode())
	if answer.ExternalURL == nil {
		t.Fatalf("%d %s", answer.Status, answer.Text)
	}
	body := url.Values{
		"grant_type": {"authorization_code"}, "code": {answer.ExternalURL.Query().Get("code")},
		"redirect_uri": {f.Get("redirect_uri")}, "code_verifier": {verifier},
	}
	got := p.idp.AsClient("keyraft", p.clientSecret).Await(200, "POST", "/oauth2/token", body).JSON
	token, _ := got["id_token"].(string)
	return token
}

// TestUserLinksAnExternalAccount checks that a signed-in user can link an external account after confirmation, and
// use it until it is unlinked.
func TestUserLinksAnExternalAccount(t *testing.T) {
	t.Parallel()

	p := newFederationFixture(t, "saml", map[string]any{"provision": false})
	expectAccountPage(t, p.openAccount(p.Browser))
	alice := p.userID("alice")

	connectPage := p.Open(t, findLink(t, p.Open(t, "/account"), "/account/connect"))
	leaves := p.Open(t, findLink(t, connectPage, "token="))
	if leaves.ExternalURL == nil {
		t.Fatalf("%d at %s:\n%s", leaves.Status, leaves.URL, leaves.Text)
	}
	providerPage := p.idp.signIn(p.idp.Open(t, leaves.ExternalURL.RequestURI()))

	other := &federationFixture{
		fixture: &fixture{Client: *adminOf(t, p.node), node: p.node, issuer: p.issuer, secret: p.secret, Browser: p.newBrowser()}, idp: p.idp,
	}
	assert.Equal(t, 400, other.returnFromProvider(providerPage).Status, "another browser connects it")

	expectAccountPage(t, p.returnFromProvider(providerPage))
	assert.Contains(t, p.Open(t, "/account").Text, "Corp &amp; Co</bdi></strong>", "the account page does not show it")

	p.Browser = p.newBrowser()
	page := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
	got := p.redeem(200, callbackParams(t, p.SubmitForm(t, page, "decision", "allow")).Get("code"))
	assert.Equal(t, alice, subjectOf(t, got))

	p.Browser = p.newBrowser()
	expectAccountPage(t, p.openAccount(p.Browser))
	held := p.Open(t, "/account")
	_, id, _ := strings.Cut(held.Text, `name="remove" value="`)
	id, _, _ = strings.Cut(id, `"`)
	assert.False(t, p.isRevoked(text(got, "access_token")))
	expectAccountPage(t, p.SubmitTo(t, held, "/account/connect", "remove", id))
	assert.True(t, p.isRevoked(text(got, "access_token")), "it came through the link")

	p.Browser = p.newBrowser()
	page = p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
	assert.Contains(t, page.Text, "you have no account here", "after it was taken away: %d", page.Status)
}

// TestEachLoginUpdatesMappedRolesAndClaims checks that each login updates the mapped roles and claims. A user who does not
// complete the external login can use another method.
func TestEachLoginUpdatesMappedRolesAndClaims(t *testing.T) {
	t.Parallel()
	for kind, scope := range map[string]string{"oidc": "openid profile staff", "saml": ""} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()

			p := newFederationFixture(t, kind, map[string]any{
				"scope": scope, "roles_claim": "roles", "role_mapping": []map[string]string{{"remote": "clerk", "local": "buyer"}},
				"claim_mapping": []map[string]string{{"remote": "name", "local": "known_as"}},
			})
			for _, role := range []string{"buyer", "clerk", "admin"} {
				p.Send("POST", "/admin/v1/roles", `{"name":"`+role+`"}`)
				p.idp.Send("POST", "/admin/v1/roles", `{"name":"`+role+`"}`)
			}

			p.idp.patchUser("alice", map[string]any{"roles": []string{"clerk", "admin"}})
			p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
			user := p.getUser("corp/alice")
			assert.Equal(t, "[buyer] map[known_as:Alice]Alice", fmt.Sprint(user["roles"], user["claims"], user["name"]))

			p.idp.patchUser("alice", map[string]any{"roles": []string{"admin"}, "name": "Alice B."})
			p.Browser = p.newBrowser()
			p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
			user = p.getUser("corp/alice")
			assert.Nil(t, user["roles"])
			assert.Equal(t, "Alice B.", user["name"])

			if kind == "oidc" {
				p.Browser, p.idp.Browser = p.newBrowser(), p.idp.newBrowser()
				at := p.Open(t, findLink(t, p.Open(t, authorizePath()), "/login/provider"))
				refused := p.idp.SubmitForm(t, p.idp.Open(t, at.ExternalURL.RequestURI()), "cancel", "yes")
				page := p.returnFromProvider(refused)
				assert.Contains(t, page.Text, "The sign-in at the provider was not completed", "a login that was given up there: %d", page.Status)
				assert.Contains(t, page.Text, `name="password"`, "a login that was given up there")
			}
		})
	}
}

// getUser reads a user from the admin API.
func (s *fixture) getUser(name string) map[string]any {
	s.t.Helper()
	return s.Await(200, "GET", "/admin/v1/users/"+s.userID(name), nil).JSON
}

func (s *fixture) patchUser(name string, members map[string]any) {
	s.t.Helper()
	s.patch("users/"+s.userID(name), 200, apitest.ToJSON(members))
}

// TestTheSecretOfAProviderOutlivesItsKey checks that a provider's client secret survives an emergency key
// rotation.
func TestTheSecretOfAProviderOutlivesItsKey(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "oidc", nil)
	p.Await(200, "POST", "/admin/v1/cluster/keys/code/rotate", `{"emergency":true}`)
	page := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
	assert.Contains(t, page.Text, "corp/alice", "%d", page.Status)
}

// TestSAMLKeyIsPublishedBeforeItSigns checks that a new key is published before it signs. An emergency key signs
// immediately, and works for peers that reload the metadata.
func TestSAMLKeyIsPublishedBeforeItSigns(t *testing.T) {
	t.Parallel()

	// the provider has a copy of the node's metadata; the node fetches the provider's by URL
	p := newFederationFixture(t, "saml", nil)
	p.idp.As("").Await(200, "GET", "/saml/metadata", nil) // the first key is made

	rotate := func(s *fixture, body string) string {
		t.Helper()
		key := s.Await(200, "POST", "/admin/v1/saml-keys/rotate", body).JSON
		return fmt.Sprint(key["state"])
	}
	signsIn := func(what string) {
		t.Helper()
		p.Browser = p.newBrowser()
		page := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath())))
		assert.Contains(t, page.Text, "corp/alice", "%s: %d", what, page.Status)
	}

	assert.Equal(t, "nextnext", rotate(p.idp, "{}")+rotate(p.fixture, "{}"))
	// two in either role
	assert.Equal(t, 4, strings.Count(p.samlMetadata(), `use="signing"`))
	signsIn("while the next keys wait")

	assert.Equal(t, "active", rotate(p.fixture, `{"emergency":true}`))
	at := p.Open(t, findLink(t, p.Open(t, authorizePath("prompt", "login")), "/login/provider"))
	page := p.idp.Open(t, at.ExternalURL.RequestURI())
	assert.Equal(t, 400, page.Status, "a provider that has not read the new metadata")

	p.idp.patch("service-providers/~"+base64.RawURLEncoding.EncodeToString([]byte(p.issuer+"/saml/metadata")),
		200, fmt.Sprintf(`{"metadata":%q}`, p.samlMetadata()))
	signsIn("after it has")
}
