package api

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// login signs the user in and returns the ID token.
func (p *relyingParty) login() string {
	p.t.Helper()
	return fmt.Sprint(p.requestTokens(200, p.codeForm(p.runFlow(p.authParams()).Get("code")))["id_token"])
}

// endSession goes to the end_session_endpoint.
func (p *relyingParty) endSession(pairs ...string) *testbrowser.Page {
	p.t.Helper()
	return p.Open(p.t, "/oauth2/logout?"+newForm(pairs...).Encode())
}

// isSignedIn reports whether an authorization request succeeds without user interaction.
func (p *relyingParty) isSignedIn() bool {
	p.t.Helper()
	params, _ := p.authResponse(p.openAuthorize(p.authParams("prompt", "none")))
	return params.Get("error") == ""
}

// TestConformanceRPInitiatedLogout follows the RP-initiated logout plan.
func TestConformanceRPInitiatedLogout(t *testing.T) {
	t.Parallel()
	p := newRelyingParty(t)
	bye := p.at.URL + "/post_logout_redirect"
	p.registerByAdmin(map[string]any{"post_logout_redirect_uris": []string{bye}})
	state := strings.Repeat("s&=", 43)

	t.Run("oidcc-rp-initiated-logout, -no-state: the user is signed out, and back", func(t *testing.T) {
		for _, s := range []string{state, ""} {
			page := p.endSession("id_token_hint", p.login(), "post_logout_redirect_uri", bye, "state", s)
			requirePrefix(t, bye, page.Redirect(t))
			require.Equal(t, s, page.RedirectQuery(t).Get("state"))
			if s == "" {
				require.Empty(t, page.ExternalURL.RawQuery)
			}
			assert.False(t, p.isSignedIn(), "still signed in")
		}
	})
	for name, pairs := range map[string][]string{
		"oidcc-rp-initiated-logout-bad-post-logout-redirect-uri":        {"post_logout_redirect_uri", bye + "/foo"},
		"oidcc-rp-initiated-logout-query-added-to-post-logout-redirect": {"post_logout_redirect_uri", bye + "?foo=bar"},
		"oidcc-rp-initiated-logout-no-id-token-hint":                    {"post_logout_redirect_uri", bye, "id_token_hint", ""},
		"oidcc-rp-initiated-logout-bad-id-token-hint":                   {"post_logout_redirect_uri", bye, "id_token_hint", "bad"},
		"oidcc-rp-initiated-logout-modified-id-token-hint":              {"post_logout_redirect_uri", bye, "id_token_hint", "modified"},
	} {
		t.Run(name, func(t *testing.T) {
			hint := p.login()
			all := append([]string{"id_token_hint", hint, "state", state}, pairs...)
			if all[len(all)-1] == "modified" {
				parts := strings.Split(hint, ".")
				c, err := base64.RawURLEncoding.DecodeString(parts[1])
				require.NoError(t, err)
				parts[1] = base64.RawURLEncoding.EncodeToString([]byte(strings.Replace(string(c), `"sub":"`, `"sub":"x`, 1)))
				all[len(all)-1] = strings.Join(parts, ".")
			}
			page := p.endSession(all...)
			want := 400
			if len(pairs) == 4 && pairs[3] != "" { // a hint that cannot be verified: the user is asked
				want = 200
			}
			assert.Nil(t, page.ExternalURL)
			assert.Equal(t, want, page.Status)
			assert.Contains(t, page.Text, "<h1>")
			assert.True(t, p.isSignedIn(), "signed out by a bad request")
		})
	}
	for name, pairs := range map[string][]string{
		"oidcc-rp-initiated-logout-no-params: the user is asked":  {},
		"oidcc-rp-initiated-logout-only-state: the user is asked": {"state", state},
	} {
		t.Run(name, func(t *testing.T) {
			p.login()
			page := p.endSession(pairs...)
			require.Nil(t, page.ExternalURL)
			require.Equal(t, 200, page.Status)
			require.True(t, p.isSignedIn())
			page = p.SubmitForm(t, page)
			assert.Nil(t, page.ExternalURL)
			assert.Equal(t, 200, page.Status)
			assert.False(t, p.isSignedIn())
		})
	}
	t.Run("oidcc-rp-initiated-logout-no-post-logout-redirect-uri: a page says so", func(t *testing.T) {
		page := p.endSession("id_token_hint", p.login(), "state", state)
		assert.Nil(t, page.ExternalURL)
		assert.Equal(t, 200, page.Status)
		assert.False(t, p.isSignedIn())
	})
}

// TestConformanceChannelLogout follows the front-channel and back-channel logout plans.
func TestConformanceChannelLogout(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	bye := p.at.URL + "/post_logout_redirect"
	p.registerByAdmin(map[string]any{
		"post_logout_redirect_uris": []string{bye}, "backchannel_logout_uri": p.at.URL + "/backchannel_logout",
		"backchannel_logout_session_required": true,
	})

	t.Run("oidcc-backchannel-rp-initiated-logout: one logout token comes, and the user is back", func(t *testing.T) {
		hint := p.login()
		page := p.endSession("id_token_hint", hint, "post_logout_redirect_uri", bye, "state", "s")
		require.Equal(t, "s", page.RedirectQuery(t).Get("state"))
		require.False(t, p.isSignedIn(), "the session must have ended")

		testwait.Until(t, "the logout token", func() bool { return len(p.requestsTo("/backchannel_logout")) > 0 })
		calls := p.requestsTo("/backchannel_logout")
		id, claims := jwtClaims(t, hint), jwtClaims(t, calls[0].PostForm.Get("logout_token"))
		events, _ := claims["events"].(map[string]any)
		assert.Equal(t, "POST", calls[0].Method)
		assert.Len(t, calls[0].PostForm, 1)
		assert.Empty(t, missingFields(claims, "iat", "exp", "jti"))
		assert.Equal(t, id["iss"], claims["iss"])
		assert.Equal(t, p.id, claims["aud"])
		assert.Equal(t, id["sid"], claims["sid"])
		assert.Contains(t, []any{nil, id["sub"]}, claims["sub"])
		assert.Nil(t, claims["nonce"])
		assert.NotNil(t, events["http://schemas.openid.net/event/backchannel-logout"])

		header, err := base64.RawURLEncoding.DecodeString(strings.Split(calls[0].PostForm.Get("logout_token"), ".")[0])
		require.NoError(t, err)
		assert.Contains(t, string(header), `"alg":"RS256"`)
		assert.Contains(t, string(header), `"typ":"logout+jwt"`)
	})

	t.Run("oidcc-frontchannel-rp-initiated-logout: a frame calls the party with iss and sid", func(t *testing.T) {
		p.registerByAdmin(map[string]any{
			"post_logout_redirect_uris": []string{bye}, "frontchannel_logout_uri": p.at.URL + "/frontchannel_logout?a=b",
			"frontchannel_logout_session_required": true,
		})

		hint := p.login()
		page := p.endSession("id_token_hint", hint, "post_logout_redirect_uri", bye, "state", "s")

		want := url.Values{"a": {"b"}, "iss": {p.node.URL}, "sid": {fmt.Sprint(jwtClaims(t, hint)["sid"])}}
		frame := p.at.URL + "/frontchannel_logout?" + strings.ReplaceAll(want.Encode(), "&", "&amp;")
		assert.Contains(t, page.Text, `src="`+frame+`"`, frame)
		assert.Contains(t, page.Text, bye+"?state=s")
		assert.Contains(t, page.Header.Get("Content-Security-Policy"), "frame-src https: http:")
		assert.False(t, p.isSignedIn())
	})
}
