package apitest

import (
	"net/url"
	"strings"
	"testing"
)

// checkSession asks the server what the check_session_iframe answers to a message from origin.
func (p *relyingParty) checkSession(message, origin string) string {
	p.t.Helper()
	return p.As("").Await(200, "POST", "/oauth2/check_session", url.Values{"message": {message}, "origin": {origin}}).Body
}

// TestConformanceSessionManagement follows the session management plan, and ends the session in other ways too.
func TestConformanceSessionManagement(t *testing.T) {
	t.Parallel()
	p := newRelyingParty(t)
	p.registerByAdmin(nil)
	frameURL := func() string {
		return p.As("").Await(200, "GET", "/.well-known/openid-configuration", nil).Field("check_session_iframe")
	}
	if got := p.runFlow(p.authParams()); got.Has("session_state") || frameURL() != "" {
		t.Fatalf("session management is on by default: %v, %q", got, frameURL())
	}
	p.Await(200, "PATCH", "/admin/v1/tenants/default", `{"session_management":true}`)
	if got := frameURL(); got != p.node.URL+"/oauth2/check_session" {
		t.Errorf("check_session_iframe is %q", got)
	}
	frame := p.As("").Await(200, "GET", "/oauth2/check_session", nil).Header
	if policy := frame.Get("Content-Security-Policy"); frame.Get("X-Frame-Options") != "" || strings.Contains(policy, "frame-ancestors") || !strings.Contains(policy, "script-src 'self'") {
		t.Errorf("the frame's headers are %v", frame)
	}
	if got := p.runFlow(p.authParams("scope", "profile")); got.Has("session_state") {
		t.Errorf("a request without openid got %v", got)
	}

	value := p.runFlow(p.authParams()).Get("session_state")
	if again := p.runFlow(p.authParams()).Get("session_state"); again == value || strings.Contains(value, " ") {
		t.Errorf("session_state must be salted and have no space: %q, %q", value, again)
	}
	for name, c := range map[string][3]string{
		"the application":   {p.id + " " + value, p.at.URL, "unchanged"},
		"another origin":    {p.id + " " + value, "https://other.example", "error"},
		"another client":    {"other " + value, p.at.URL, "error"},
		"no client":         {value, p.at.URL, "error"},
		"no session_state":  {p.id + " ", p.at.URL, "error"},
		"an unknown value":  {p.id + " unknown", p.at.URL, "changed"},
		"a shortened value": {p.id + " " + value[:len(value)-4], p.at.URL, "changed"},
	} {
		if got := p.checkSession(c[0], c[1]); got != c[2] {
			t.Errorf("%s: got %q, want %q", name, got, c[2])
		}
	}
	p.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme","settings":{"session_management":true}}`)
	if got := p.As("").Await(200, "POST", "/t/acme/oauth2/check_session", url.Values{"message": {p.id + " " + value}, "origin": {p.at.URL}}).Body; got != "changed" {
		t.Errorf("another tenant answers %q", got)
	}

	user := "/admin/v1/users/" + jwtClaims(t, p.login())["sub"].(string)
	for _, end := range []struct {
		name string
		do   func()
	}{
		{"a logout", func() { p.endSession("id_token_hint", p.login()) }},
		{"an administrator's logout", func() { p.Await(204, "DELETE", user+"/logins", nil) }},
		{"disabling the user", func() { p.Await(200, "PATCH", user, `{"enabled":false}`) }},
	} {
		message := p.id + " " + p.runFlow(p.authParams()).Get("session_state")
		before := p.checkSession(message, p.at.URL)
		end.do()
		if after := p.checkSession(message, p.at.URL); before != "unchanged" || after != "changed" {
			t.Errorf("%s: %q before, %q after", end.name, before, after)
		}
	}
}

// TestLogoutOfAClientWithoutSID checks that an ID token without sid neither ends a session nor seems to.
func TestLogoutOfAClientWithoutSID(t *testing.T) {
	t.Parallel()
	p := newRelyingParty(t)
	p.registerByAdmin(map[string]any{"id_token_omit_sid": true, "id_token_signed_response_alg": "ES256"})
	hint := p.login()
	if sid := jwtClaims(t, hint)["sid"]; sid != nil {
		t.Errorf("the ID token has the sid %v", sid)
	}
	p.As("").Await(400, "GET", "/oauth2/logout?id_token_hint="+hint, nil) // from the client's backend
	question := p.endSession("id_token_hint", hint)
	if !p.isSignedIn() {
		t.Fatal("the user is signed out without a confirmation")
	}
	if p.SubmitForm(t, question); p.isSignedIn() {
		t.Error("the user is still signed in")
	}
}
