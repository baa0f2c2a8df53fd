package api

import (
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// deviceFixture adds the device flow client "tv" and the CIBA client "bank" to a fixture.
type deviceFixture struct {
	*fixture
	bank string // secret of the client "bank"
}

func newDeviceFixture(t *testing.T) *deviceFixture {
	t.Helper()
	s := newFixture(t)
	s.create("clients", map[string]any{
		"client_id": "tv", "client_name": "TV <b>", "token_endpoint_auth_method": "none",
		"scope": "openid profile read", "id_token_signed_response_alg": "ES256",
		"grant_types": []string{"urn:ietf:params:oauth:grant-type:device_code", "refresh_token"},
	})
	client := s.create("clients", map[string]any{
		"client_id": "bank", "client_name": "Bank", "scope": "openid profile", "id_token_signed_response_alg": "ES256",
		"grant_types": []string{"urn:openid:params:grant-type:ciba", "refresh_token"}, "backchannel_token_delivery_mode": "poll",
	})
	p := &deviceFixture{fixture: s}
	p.bank, _ = client["client_secret"].(string)
	return p
}

// beginDeviceFlow returns the device code, the user code and the verification path.
func (p *deviceFixture) beginDeviceFlow() (device, user string, complete string) {
	p.t.Helper()
	a := p.As("").Await(200, "POST", "/oauth2/device_authorization", "client_id=tv&scope=openid+read").JSON
	device, _ = a["device_code"].(string)
	user, _ = a["user_code"].(string)
	complete, _ = a["verification_uri_complete"].(string)
	return device, user, strings.TrimPrefix(complete, p.node.URL)
}

func (p *deviceFixture) poll(device string, status int) map[string]any {
	p.t.Helper()
	return p.As("").Await(status, "POST", "/oauth2/token", url.Values{
		"grant_type": {"urn:ietf:params:oauth:grant-type:device_code"}, "client_id": {"tv"}, "device_code": {device},
	}).JSON
}

// expectTexts fails unless the page contains all texts, escapes markup and has the security headers.
func expectTexts(t *testing.T, p *testbrowser.Page, texts ...string) {
	t.Helper()
	require.Equal(t, 200, p.Status, p.Text)
	for _, text := range texts {
		assert.Contains(t, p.Text, text, "the page does not show %q", text)
	}
	assert.NotContains(t, p.Text, "TV <b>", "the page %s is not safe", p.URL)
	assert.Equal(t, "DENY", p.Header.Get("X-Frame-Options"))
	assert.Equal(t, "no-store", p.Header.Get("Cache-Control"))
}

// TestADeviceIsAllowedAtABrowser approves a device with a user code that differs in case and dashes.
func TestADeviceIsAllowedAtABrowser(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	device, code, _ := p.beginDeviceFlow()
	form := p.Open(t, "/device")
	expectTexts(t, form, "Connect a device")
	for value, text := range map[string]string{"hello": "must have ten letters", "BBBBB-BBBB0": "must have ten letters"} {
		expectTexts(t, p.SubmitForm(t, form, "user_code", value), text)
	}
	login := p.SubmitForm(t, form, "user_code", strings.ToLower(strings.ReplaceAll(code, "-", " ")))
	expectTexts(t, login, "Sign in")
	assert.NotContains(t, login.Text, "TV &lt;b&gt;", "a code was looked up before anybody had signed in")
	ask := p.signIn(login)
	expectTexts(t, ask, "TV &lt;b&gt;", code, "127.0.0.1", "openid", "read", "alice", "started it yourself")
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Access allowed")
	got := p.poll(device, 200)
	require.NotNil(t, got["id_token"])
	require.NotNil(t, got["refresh_token"])
	assert.Equal(t, "openid read", got["scope"])
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Access allowed") // a second click
	assert.Equal(t, "invalid_grant", p.poll(device, 400)["error"])
	again := p.SubmitForm(t, form, "user_code", code)
	assert.Contains(t, again.Text, "code is unknown", "a code that was used: %d", again.Status)
}

func TestApprovingADeviceCountsAsConsent(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	p.Await(200, "PATCH", "/admin/v1/clients/tv", map[string]any{"skip_consent": true})
	device, _, link := p.beginDeviceFlow()
	ask := p.signIn(p.SubmitForm(t, p.Open(t, link)))
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Access allowed")
	refresh, _ := p.poll(device, 200)["refresh_token"].(string)
	p.Await(200, "PATCH", "/admin/v1/clients/tv", map[string]any{"skip_consent": false})
	p.As("").Await(200, "POST", "/oauth2/token", url.Values{"grant_type": {"refresh_token"}, "client_id": {"tv"}, "refresh_token": {refresh}})
}

// TestUserCodeLinkAlwaysNeedsConfirmation checks that a link with a user code always requires confirmation, even with a
// session and earlier consent. Cross-site forms have no effect.
func TestUserCodeLinkAlwaysNeedsConfirmation(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	for range 2 { // the second time the client has consent
		device, code, link := p.beginDeviceFlow()
		form := p.Open(t, link)
		expectTexts(t, form, code, "your own device")
		assert.Equal(t, "authorization_pending", p.poll(device, 400)["error"], "opening the link decided")
		got := p.PostCrossSite(t, "/device", url.Values{"user_code": {code}})
		assert.Equal(t, 403, got.Status, "a form of another site")
		ask := p.SubmitForm(t, form)
		if strings.HasSuffix(ask.Forms[0].Action, "/login") {
			ask = p.signIn(ask)
		}
		expectTexts(t, ask, "TV &lt;b&gt;", code, "started it yourself")
		got = p.PostCrossSite(t, "/device", url.Values{"flow": {ask.Forms[0].Values.Get("flow")}, "decision": {"allow"}})
		assert.Equal(t, 403, got.Status, "an answer from another site")
		other := testbrowser.New(p.HTTP, p.node.URL, func() string { return p.node.URL })
		assert.Equal(t, 400, other.SubmitForm(t, ask, "decision", "allow").Status, "an answer from another browser")
		assert.Equal(t, 400, p.SubmitForm(t, ask, "flow", "forged", "decision", "allow").Status, "a forged answer")
		expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Access allowed")
		p.poll(device, 200)
	}
}

// TestADeviceIsDenied checks that only an explicit denial rejects a device; leaving the page does not.
func TestADeviceIsDenied(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	device, _, link := p.beginDeviceFlow()
	login := p.SubmitForm(t, p.Open(t, link))
	cancelPage := p.SubmitForm(t, login, "cancel", "yes")
	assert.Nil(t, cancelPage.ExternalURL)
	assert.Equal(t, 400, cancelPage.Status)
	assert.Equal(t, "authorization_pending", p.poll(device, 400)["error"])
	ask := p.signIn(login)
	expectTexts(t, p.SubmitForm(t, ask, "decision", "deny"), "Access denied")
	assert.Equal(t, "access_denied", p.poll(device, 400)["error"])
	late := p.SubmitForm(t, ask, "decision", "allow")
	assert.Equal(t, 400, late.Status, "allowing what was denied")
	assert.Contains(t, late.Text, "already decided", "allowing what was denied")
}

// TestDeviceAndConsentPagesRejectEachOthersFlows checks that the device page and the consent page reject each other's
// sealed flows.
func TestDeviceAndConsentPagesRejectEachOthersFlows(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	_, _, link := p.beginDeviceFlow()
	ask := p.signIn(p.SubmitForm(t, p.Open(t, link)))
	got := p.postFlowTo(t, "/consent", ask)
	assert.Nil(t, got.ExternalURL, "a device's flow at /consent")
	assert.Equal(t, 200, got.Status, "a device's flow at /consent")
	assert.Contains(t, got.Text, "started it yourself", "a device's flow at /consent")
	assert.Equal(t, 200, p.postFlowTo(t, "/requests", ask).Status, "a device's flow at /requests")
	consent := p.Open(t, authorizePath())
	got = p.postFlowTo(t, "/device", consent)
	assert.Equal(t, 400, got.Status, "a client's flow at /device: %s", got.Text)
}

// postFlowTo posts the flow field of a page to a different path of the same origin.
func (p *deviceFixture) postFlowTo(t *testing.T, path string, from *testbrowser.Page) *testbrowser.Page {
	t.Helper()
	other := *from
	other.Forms = []testbrowser.Form{{Action: path, Method: "post", Values: url.Values{"flow": {from.Forms[0].Values.Get("flow")}}}}
	return p.SubmitForm(t, &other, "decision", "allow")
}

// TestDevicePageNeedsNewLoginAfterUserChanges checks that a page shown to one user requires a new login if another user has
// since signed in at that browser.
func TestDevicePageNeedsNewLoginAfterUserChanges(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	p.create("users", map[string]any{"username": "bob", "password": phrase})
	device, _, link := p.beginDeviceFlow()
	ask := p.signIn(p.SubmitForm(t, p.Open(t, link)))
	delete(p.Cookies, sessionOf(p.Cookies))
	_, _, second := p.beginDeviceFlow()
	p.SubmitForm(t, p.SubmitForm(t, p.Open(t, second)), "username", "bob", "password", phrase)
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Sign in")
	assert.Equal(t, "authorization_pending", p.poll(device, 400)["error"])
}

func sessionOf(cookies map[string]string) string {
	for name := range maps.Keys(cookies) {
		if strings.HasSuffix(name, "keyraft-session") {
			return name
		}
	}
	return ""
}

// TestWrongUserCodesBlockOnlyThatUser checks that ten wrong user codes block further lookups for that user only.
func TestWrongUserCodesBlockOnlyThatUser(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	_, code, link := p.beginDeviceFlow()
	p.signIn(p.SubmitForm(t, p.Open(t, link)))
	form := p.Open(t, "/device")
	for range 9 {
		form = p.SubmitForm(t, form, "user_code", "BBBBB-BBBBB")
		expectTexts(t, form, "code is unknown")
	}
	expectTexts(t, p.SubmitForm(t, form, "user_code", "BBBBB-BBBBB"), "Too many codes")
	expectTexts(t, p.SubmitForm(t, form, "user_code", code), "Too many codes")
	p.create("users", map[string]any{"username": "bob", "password": phrase})
	other := testbrowser.New(p.HTTP, p.node.URL, func() string { return p.node.URL })
	expectTexts(t, other.SubmitForm(t, other.SubmitForm(t, other.Open(t, link)), "username", "bob", "password", phrase), code)
}

// TestUsersAnswerOnlyTheirOwnCIBARequests checks that a user can view, approve and deny pending CIBA requests. Other
// users cannot see them.
func TestUsersAnswerOnlyTheirOwnCIBARequests(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	ask := func(message string) string {
		a := p.AsClient("bank", p.bank).Await(200, "POST", "/oauth2/bc-authorize",
			url.Values{"scope": {"openid profile"}, "login_hint": {"Alice"}, "binding_message": {message}}).JSON
		id, _ := a["auth_req_id"].(string)
		return id
	}
	poll := func(id string, status int) map[string]any {
		return p.AsClient("bank", p.bank).Await(status, "POST", "/oauth2/token",
			url.Values{"grant_type": {"urn:openid:params:grant-type:ciba"}, "auth_req_id": {id}}).JSON
	}
	first, second := ask("till <i>"), ask("till 7")
	list := p.signIn(p.Open(t, "/requests"))
	expectTexts(t, list, "Bank", "till &lt;i&gt;", "till 7", "alice", "started it yourself")
	require.Len(t, list.Forms, 2, list.Text)
	yes, no := list, *list
	no.Forms = list.Forms[1:]
	resultPages := []*testbrowser.Page{p.SubmitForm(t, yes, "decision", "allow"), p.SubmitForm(t, &no, "decision", "deny")}
	expectTexts(t, resultPages[0], "Access allowed")
	expectTexts(t, resultPages[1], "Access denied")
	// They are listed by their ids, which are random.
	if strings.Index(list.Text, "till &lt;i&gt;") > strings.Index(list.Text, "till 7") {
		first, second = second, first
	}
	assert.NotNil(t, poll(first, 200)["id_token"])
	assert.Equal(t, "access_denied", poll(second, 400)["error"])
	expectTexts(t, p.Open(t, "/requests"), "You have no pending requests")
	expectTexts(t, p.SubmitForm(t, yes, "decision", "allow"), "Access allowed") // a repeat
	assert.Equal(t, 400, p.SubmitForm(t, yes, "decision", "deny").Status, "a second answer")

	ask("for alice alone")
	p.create("users", map[string]any{"username": "bob", "password": phrase})
	other := testbrowser.New(p.HTTP, p.node.URL, func() string { return p.node.URL })
	expectTexts(t, other.SubmitForm(t, other.Open(t, "/requests"), "username", "bob", "password", phrase), "You have no pending requests")
}
