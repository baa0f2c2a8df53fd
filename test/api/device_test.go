package apitest

import (
	"maps"
	"net/url"
	"strings"
	"testing"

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
		"client_id": "tv", "client_name": "TV <b>", "token_endpoint_auth_method": "none", "scope": "openid profile read", "id_token_signed_response_alg": "ES256",
		"grant_types": []string{"urn:ietf:params:oauth:grant-type:device_code", "refresh_token"},
	})
	made := s.create("clients", map[string]any{
		"client_id": "bank", "client_name": "Bank", "scope": "openid profile", "id_token_signed_response_alg": "ES256",
		"grant_types": []string{"urn:openid:params:grant-type:ciba", "refresh_token"}, "backchannel_token_delivery_mode": "poll",
	})
	p := &deviceFixture{fixture: s}
	p.bank, _ = made["client_secret"].(string)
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
	if p.Status != 200 {
		t.Fatalf("%d %s", p.Status, p.Text)
	}
	for _, text := range texts {
		if !strings.Contains(p.Text, text) {
			t.Errorf("the page does not show %q:\n%s", text, p.Text)
		}
	}
	if strings.Contains(p.Text, "TV <b>") || p.Header.Get("X-Frame-Options") != "DENY" || p.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("the page %s is not safe", p.URL)
	}
}

// TestADeviceIsAllowedAtABrowser approves a device with a user code that differs in case and dashes.
func TestADeviceIsAllowedAtABrowser(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	device, code, _ := p.beginDeviceFlow()
	form := p.Open(t, "/device")
	expectTexts(t, form, "Connect a device")
	for wrong, text := range map[string]string{"hello": "must have ten letters", "BBBBB-BBBB0": "must have ten letters"} {
		expectTexts(t, p.SubmitForm(t, form, "user_code", wrong), text)
	}
	login := p.SubmitForm(t, form, "user_code", strings.ToLower(strings.ReplaceAll(code, "-", " ")))
	expectTexts(t, login, "Sign in")
	if strings.Contains(login.Text, "TV &lt;b&gt;") {
		t.Error("a code was looked up before anybody had signed in")
	}
	ask := p.signIn(login)
	expectTexts(t, ask, "TV &lt;b&gt;", code, "127.0.0.1", "openid", "read", "alice", "started it yourself")
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Access allowed")
	got := p.poll(device, 200)
	if got["id_token"] == nil || got["refresh_token"] == nil || got["scope"] != "openid read" {
		t.Errorf("tokens %v", got)
	}
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Access allowed") // a second click
	if got := p.poll(device, 400); got["error"] != "invalid_grant" {
		t.Errorf("%v", got)
	}
	if again := p.SubmitForm(t, form, "user_code", code); !strings.Contains(again.Text, "code is unknown") {
		t.Errorf("a code that was used: %d %s", again.Status, again.Text)
	}
}

// TestDevicePhishing checks that a link with a user code always requires confirmation, even with a session
// and earlier consent. Cross-site forms have no effect.
func TestDevicePhishing(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	for range 2 { // the second time the client has consent
		device, code, link := p.beginDeviceFlow()
		form := p.Open(t, link)
		expectTexts(t, form, code, "your own device")
		if got := p.poll(device, 400); got["error"] != "authorization_pending" {
			t.Errorf("opening the link decided: %v", got)
		}
		if got := p.PostCrossSite(t, "/device", url.Values{"user_code": {code}}); got.Status != 403 {
			t.Errorf("a form of another site: %d", got.Status)
		}
		ask := p.SubmitForm(t, form)
		if strings.HasSuffix(ask.Forms[0].Action, "/login") {
			ask = p.signIn(ask)
		}
		expectTexts(t, ask, "TV &lt;b&gt;", code, "started it yourself")
		if got := p.PostCrossSite(t, "/device", url.Values{"flow": {ask.Forms[0].Values.Get("flow")}, "decision": {"allow"}}); got.Status != 403 {
			t.Errorf("an answer from another site: %d", got.Status)
		}
		other := testbrowser.New(p.HTTP, p.node.URL, func() string { return p.node.URL })
		if got := other.SubmitForm(t, ask, "decision", "allow"); got.Status != 400 {
			t.Errorf("an answer from another browser: %d", got.Status)
		}
		if got := p.SubmitForm(t, ask, "flow", "forged", "decision", "allow"); got.Status != 400 {
			t.Errorf("a forged answer: %d", got.Status)
		}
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
	if left := p.SubmitForm(t, login, "cancel", "yes"); left.ExternalURL != nil || left.Status != 400 {
		t.Errorf("leaving the login: %d %s", left.Status, left.URL)
	}
	if got := p.poll(device, 400); got["error"] != "authorization_pending" {
		t.Errorf("%v", got)
	}
	ask := p.signIn(login)
	expectTexts(t, p.SubmitForm(t, ask, "decision", "deny"), "Access denied")
	if got := p.poll(device, 400); got["error"] != "access_denied" {
		t.Errorf("%v", got)
	}
	if late := p.SubmitForm(t, ask, "decision", "allow"); late.Status != 400 || !strings.Contains(late.Text, "already decided") {
		t.Errorf("allowing what was denied: %d %s", late.Status, late.Text)
	}
}

// TestAFlowIsOfItsPage checks that the device page and the consent page reject each other's sealed flows.
func TestAFlowIsOfItsPage(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	_, _, link := p.beginDeviceFlow()
	ask := p.signIn(p.SubmitForm(t, p.Open(t, link)))
	if got := p.postFlowTo(t, "/consent", ask); got.ExternalURL != nil || got.Status != 200 || !strings.Contains(got.Text, "started it yourself") {
		t.Errorf("a device's flow at /consent: %d %s", got.Status, got.Text)
	}
	if got := p.postFlowTo(t, "/requests", ask); got.Status != 200 {
		t.Errorf("a device's flow at /requests: %d", got.Status)
	}
	consent := p.Open(t, authorizePath())
	if got := p.postFlowTo(t, "/device", consent); got.Status != 400 {
		t.Errorf("a client's flow at /device: %d %s", got.Status, got.Text)
	}
}

// postFlowTo posts the flow field of a page to a different path of the same origin.
func (p *deviceFixture) postFlowTo(t *testing.T, path string, from *testbrowser.Page) *testbrowser.Page {
	t.Helper()
	other := *from
	other.Forms = []testbrowser.Form{{Action: path, Method: "post", Values: url.Values{"flow": {from.Forms[0].Values.Get("flow")}}}}
	return p.SubmitForm(t, &other, "decision", "allow")
}

// TestOtherUsersAnswerNothing checks that a page shown to one user requires a new login if another user has
// since signed in at that browser.
func TestOtherUsersAnswerNothing(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	p.create("users", map[string]any{"username": "bob", "password": phrase})
	device, _, link := p.beginDeviceFlow()
	ask := p.signIn(p.SubmitForm(t, p.Open(t, link)))
	delete(p.Cookies, sessionOf(p.Cookies))
	_, _, second := p.beginDeviceFlow()
	p.SubmitForm(t, p.SubmitForm(t, p.Open(t, second)), "username", "bob", "password", phrase)
	expectTexts(t, p.SubmitForm(t, ask, "decision", "allow"), "Sign in")
	if got := p.poll(device, 400); got["error"] != "authorization_pending" {
		t.Errorf("%v", got)
	}
}

func sessionOf(cookies map[string]string) string {
	for name := range maps.Keys(cookies) {
		if strings.HasSuffix(name, "keyraft-session") {
			return name
		}
	}
	return ""
}

// TestTooManyUserCodes checks that ten wrong user codes block further lookups for that user only.
func TestTooManyUserCodes(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	_, code, link := p.beginDeviceFlow()
	p.signIn(p.SubmitForm(t, p.Open(t, link)))
	form := p.Open(t, "/device")
	for range 9 {
		expectTexts(t, p.SubmitForm(t, form, "user_code", "BBBBB-BBBBB"), "code is unknown")
	}
	expectTexts(t, p.SubmitForm(t, form, "user_code", "BBBBB-BBBBB"), "Too many codes")
	expectTexts(t, p.SubmitForm(t, form, "user_code", code), "Too many codes")
	p.create("users", map[string]any{"username": "bob", "password": phrase})
	other := testbrowser.New(p.HTTP, p.node.URL, func() string { return p.node.URL })
	expectTexts(t, other.SubmitForm(t, other.SubmitForm(t, other.Open(t, link)), "username", "bob", "password", phrase), code)
}

// TestRequestsPage checks that a user can view, approve and deny pending CIBA requests. Other users cannot
// see them.
func TestRequestsPage(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	ask := func(message string) string {
		a := p.As(BasicAuth("bank", p.bank)).Await(200, "POST", "/oauth2/bc-authorize",
			url.Values{"scope": {"openid profile"}, "login_hint": {"Alice"}, "binding_message": {message}}).JSON
		id, _ := a["auth_req_id"].(string)
		return id
	}
	poll := func(id string, status int) map[string]any {
		return p.As(BasicAuth("bank", p.bank)).Await(status, "POST", "/oauth2/token",
			url.Values{"grant_type": {"urn:openid:params:grant-type:ciba"}, "auth_req_id": {id}}).JSON
	}
	first, second := ask("till <i>"), ask("till 7")
	list := p.signIn(p.Open(t, "/requests"))
	expectTexts(t, list, "Bank", "till &lt;i&gt;", "till 7", "alice", "started it yourself")
	if len(list.Forms) != 2 {
		t.Fatalf("%d forms:\n%s", len(list.Forms), list.Text)
	}
	yes, no := list, *list
	no.Forms = list.Forms[1:]
	told := []*testbrowser.Page{p.SubmitForm(t, yes, "decision", "allow"), p.SubmitForm(t, &no, "decision", "deny")}
	expectTexts(t, told[0], "Access allowed")
	expectTexts(t, told[1], "Access denied")
	// They are listed by their ids, which are random.
	if strings.Index(list.Text, "till &lt;i&gt;") > strings.Index(list.Text, "till 7") {
		first, second = second, first
	}
	if got := poll(first, 200); got["id_token"] == nil {
		t.Errorf("%v", got)
	}
	if got := poll(second, 400); got["error"] != "access_denied" {
		t.Errorf("%v", got)
	}
	expectTexts(t, p.Open(t, "/requests"), "You have no pending requests")
	if late := p.SubmitForm(t, yes, "decision", "allow"); late.Status != 400 {
		t.Errorf("a second answer: %d", late.Status)
	}

	ask("for alice alone")
	p.create("users", map[string]any{"username": "bob", "password": phrase})
	other := testbrowser.New(p.HTTP, p.node.URL, func() string { return p.node.URL })
	expectTexts(t, other.SubmitForm(t, other.Open(t, "/requests"), "username", "bob", "password", phrase), "You have no pending requests")
}
