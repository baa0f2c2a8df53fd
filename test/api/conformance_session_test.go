package api

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
	got := p.runFlow(p.authParams())
	require.False(t, got.Has("session_state"), "session management is on by default: %v", got)
	require.Empty(t, frameURL(), "session management is on by default")
	p.Await(200, "PATCH", "/admin/v1/tenants/default", `{"session_management":true}`)
	assert.Equal(t, p.node.URL+"/oauth2/check_session", frameURL())
	frame := p.As("").Await(200, "GET", "/oauth2/check_session", nil).Header
	policy := frame.Get("Content-Security-Policy")
	assert.Empty(t, frame.Get("X-Frame-Options"))
	assert.NotContains(t, policy, "frame-ancestors")
	assert.Contains(t, policy, "script-src 'self'")
	got = p.runFlow(p.authParams("scope", "profile"))
	assert.False(t, got.Has("session_state"), "a request without openid got %v", got)

	value := p.runFlow(p.authParams()).Get("session_state")
	again := p.runFlow(p.authParams()).Get("session_state")
	assert.NotEqual(t, value, again, "session_state must be salted and have no space")
	assert.NotContains(t, value, " ", "session_state must be salted and have no space")
	for name, c := range map[string][3]string{
		"the application":   {p.id + " " + value, p.at.URL, "unchanged"},
		"another origin":    {p.id + " " + value, "https://other.example", "error"},
		"another client":    {"other " + value, p.at.URL, "error"},
		"no client":         {value, p.at.URL, "error"},
		"no session_state":  {p.id + " ", p.at.URL, "error"},
		"an unknown value":  {p.id + " unknown", p.at.URL, "changed"},
		"a shortened value": {p.id + " " + value[:len(value)-4], p.at.URL, "changed"},
	} {
		assert.Equal(t, c[2], p.checkSession(c[0], c[1]), name)
	}
	p.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme","settings":{"session_management":true}}`)
	form := newForm("message", p.id+" "+value, "origin", p.at.URL)
	assert.Equal(t, "changed", p.As("").Await(200, "POST", "/t/acme/oauth2/check_session", form).Body, "at another tenant")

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
		after := p.checkSession(message, p.at.URL)
		assert.Equal(t, "unchanged", before, end.name)
		assert.Equal(t, "changed", after, end.name)
	}
}

// TestLogoutOfAClientWithoutSID checks that an ID token without sid neither ends a session nor seems to.
func TestLogoutOfAClientWithoutSID(t *testing.T) {
	t.Parallel()
	p := newRelyingParty(t)
	p.registerByAdmin(map[string]any{"id_token_omit_sid": true, "id_token_signed_response_alg": "ES256"})
	hint := p.login()
	sid := jwtClaims(t, hint)["sid"]
	assert.Nil(t, sid, "the ID token has the sid %v", sid)
	p.As("").Await(400, "GET", "/oauth2/logout?id_token_hint="+hint, nil) // from the client's backend
	question := p.endSession("id_token_hint", hint)
	require.True(t, p.isSignedIn(), "the user is signed out without a confirmation")
	p.SubmitForm(t, question)
	assert.False(t, p.isSignedIn(), "the user is still signed in")
}
