package api

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// startProxy starts a reverse proxy that serves the node only below /auth, and returns the proxy's URL.
func startProxy(t *testing.T, node string, strip bool) string {
	t.Helper()
	target, err := url.Parse(node)
	require.NoError(t, err)
	var handler http.Handler = httputil.NewSingleHostReverseProxy(target)
	if strip {
		handler = http.StripPrefix("/auth", handler)
	}
	mux := http.NewServeMux()
	mux.Handle("/auth/", handler)
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// ownLinks matches the links of a page that stay on the server.
var ownLinks = regexp.MustCompile(`(href|src|action)="(/[^"]*)"`)

// TestIssuerWithAPath walks through the pages behind a proxy that removes the issuer's path, and behind a
// proxy that keeps the path.
func TestIssuerWithAPath(t *testing.T) {
	t.Parallel()

	const origin = "https://example.com"
	s := newFixture(t, origin+"/auth")
	s.create("tenants", map[string]any{"id": "acme"})
	s.forTenant("acme").Await(201, "POST", "/admin/v1/users", map[string]any{"username": "alice", "password": phrase})

	for name, strip := range map[string]bool{"removed": true, "kept": false} {
		t.Run(name, func(t *testing.T) {
			proxy := startProxy(t, s.node.URL, strip)
			admin := NewClient(t, proxy, s.Auth)
			b := testbrowser.New(s.HTTPClient, origin, func() string { return proxy })
			b.BasePath = "/auth"

			checkLinks := func(p *testbrowser.Page) *testbrowser.Page {
				t.Helper()
				links := ownLinks.FindAllStringSubmatch(p.Text, -1)
				require.Equal(t, 200, p.Status, "%s: %s", p.URL, p.Text)
				require.NotEmpty(t, links, "%s", p.URL)
				for _, link := range links {
					if !strings.HasPrefix(link[2], "/auth/") {
						t.Errorf("%s links to %s", p.URL, link[2])
					} else if strings.Contains(link[2], "/assets/") {
						admin.Expect(200, "GET", link[2], nil)
					}
				}
				return p
			}
			signIn := func(path string) *testbrowser.Page {
				t.Helper()
				return b.SubmitForm(t, checkLinks(b.Open(t, path)), "username", "alice", "password", phrase)
			}

			consent := checkLinks(signIn("/auth" + authorizePath("prompt", "consent")))
			s.forTest(t).redeem(200, b.SubmitForm(t, consent, "decision", "allow").ExternalURL.Query().Get("code"))
			assert.NotEmpty(t, b.Cookies["__Secure-keyraft-session"], "no session cookie for the path")

			for _, path := range []string{"/account", "/account/password", "/account/authenticator", "/device", "/portal", "/portal/users/x"} {
				checkLinks(b.Open(t, "/auth"+path))
			}

			p := checkLinks(b.Open(t, "/auth/portal/login?to=/applications"))
			assert.Equal(t, "/auth/portal/applications", p.URL.Path, "the portal's login ends at %s", p.URL)
			assert.Contains(t, p.Text, `name="base" content="/auth"`, "the portal's login ends at %s", p.URL)
			_, who := sendAsPortal(t, b, "GET", "/auth/portal/session", "")
			assert.Equal(t, "alice", who["name"])

			assert.Equal(t, "/auth/t/acme/account", checkLinks(signIn("/auth/t/acme/account")).URL.Path)
			checkLinks(b.SubmitForm(t, checkLinks(b.Open(t, "/auth/oauth2/logout"))))
			assert.Empty(t, b.Cookies["__Secure-keyraft-session"], "the logout left the session cookie")

			for path, body := range map[string]string{
				"clients": `{}`, "tenants": `{"id":"` + name + `"}`, "gateways": `{"name":"` + name + `"}`, "tenants/acme/admin-tokens": `{}`,
			} {
				at := admin.Await(201, "POST", "/auth/admin/v1/"+path, body).Header.Get("Location")
				assert.True(t, strings.HasPrefix(at, "/auth/admin/v1/"+path+"/"), "%s: Location is %s", path, at)
			}

			for field, value := range admin.Await(200, "GET", "/auth/t/acme/.well-known/openid-configuration", nil).JSON {
				if text, _ := value.(string); strings.HasPrefix(text, "http") && !strings.HasPrefix(text, origin+"/auth/t/acme") {
					t.Errorf("%s is %s", field, text)
				}
			}
		})
	}

	got := s.Await(200, "GET", "/.well-known/oauth-authorization-server/auth/t/acme", nil).Field("issuer")
	assert.Equal(t, origin+"/auth/t/acme", got, "the metadata of RFC 8414 §3.1 has the issuer %s", got)
}

// TestIssuerWithPortOrCapitals checks that a browser can sign in, although it writes the origin differently
// from the configuration.
func TestIssuerWithPortOrCapitals(t *testing.T) {
	t.Parallel()
	for _, issuer := range []string{"https://Login.Example.com:443", "https://Login.Example.com:443/oauth2/token"} {
		s := newFixture(t, issuer)
		s.Browser.Issuer = "https://login.example.com"
		login := s.Open(t, authorizePath())
		assert.Contains(t, login.Text, "rpId&#34;:&#34;login.example.com", issuer)
		s.redeem(200, s.giveConsent(s.Browser, s.signIn(login)).Get("code"))
	}
}

// TestCredentialsBelowTheIssuersPath checks that an operator can withdraw an admin token, and that the admin API
// accepts a DPoP-bound token, whether or not the proxy keeps the issuer's path.
func TestCredentialsBelowTheIssuersPath(t *testing.T) {
	t.Parallel()
	const issuer = "https://example.com/auth"
	s := newFixture(t, issuer)
	client := s.Expect(201, "POST", "/admin/v1/clients", `{"scope":"keyraft:admin","grant_types":["client_credentials"]}`)
	key := testproof.New(t)
	// send repeats the request with the nonce that the first response has.
	send := func(auth, method, base, path string, body any) (got Response) {
		claims := testproof.NewClaims(method, issuer+path, time.Now().Unix())
		if token, ok := strings.CutPrefix(auth, "DPoP "); ok {
			claims["ath"] = testproof.Hash(token)
		}
		if got = s.As(auth).Send(method, base+path, body, "DPoP", key.SignProof(t, claims)); got.Status == 200 {
			return got
		}
		claims["nonce"] = got.Header.Get("DPoP-Nonce")
		return s.As(auth).Send(method, base+path, body, "DPoP", key.SignProof(t, claims))
	}
	auth := apitest.BasicAuth(client.Field("client_id"), client.Field("client_secret"))
	token := send(auth, "POST", "", "/oauth2/token", "grant_type=client_credentials&scope=keyraft:admin")
	for _, base := range []string{"", "/auth"} {
		got := send("DPoP "+token.Field("access_token"), "GET", base, "/admin/v1/users", nil)
		assert.Equal(t, 200, got.Status, "a bound token below %q: %s", base, got.Body)
		id := s.Expect(201, "POST", "/admin/v1/admin-tokens", `{}`).Field("id")
		s.Expect(204, "DELETE", base+"/admin/v1/admin-tokens/"+id, nil)
	}
}
