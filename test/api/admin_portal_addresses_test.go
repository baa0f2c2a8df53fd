package api

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// hostTransport sends each request with a fixed Host header, as if DNS led that name to the node.
type hostTransport string

func (host hostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Host = string(host)
	return http.DefaultClient.Transport.RoundTrip(r)
}

// TestDeveloperPortalAtEveryAddress signs a developer in and creates an application with a key, below an
// issuer's path and on a tenant's own host.
func TestDeveloperPortalAtEveryAddress(t *testing.T) {
	t.Parallel()
	s := newFixture(t, "https://example.com/auth")
	s.create("tenants", map[string]any{"id": "acme", "hosts": []string{"login.acme.example"}})
	acme := s.forTenant("acme")
	acme.Await(201, "POST", "/admin/v1/roles", map[string]any{"name": "developer"})
	acme.Await(201, "POST", "/admin/v1/users", map[string]any{"username": "alice", "password": phrase, "roles": []string{"developer"}})

	places := []struct {
		name, host, server string
		root, base         string // the paths of the server and of the tenant
		browser            *testbrowser.Browser
		login              *testbrowser.Page
	}{
		{name: "path removed", host: "example.com", server: startProxy(t, s.node.URL, true), root: "/auth", base: "/auth/t/acme"},
		{name: "own host", host: "login.acme.example", server: s.node.URL},
		{name: "path kept", host: "example.com", server: startProxy(t, s.node.URL, false), root: "/auth", base: "/auth/t/acme"},
	}
	// All logins start before the first one ends, because they share the portal's client.
	for i := range places {
		at := &places[i]
		at.browser = testbrowser.New(&http.Client{Transport: hostTransport(at.host)}, "https://"+at.host, func() string { return at.server })
		at.browser.BasePath = at.root
		at.login = at.browser.Open(t, at.base+"/portal/login?to=/applications")
	}
	for _, at := range places {
		t.Run(at.name, func(t *testing.T) {
			b := at.browser
			page := b.SubmitForm(t, at.login, "username", "alice", "password", phrase)
			require.Equal(t, at.base+"/portal/applications", page.URL.Path, "the login ends at %s", page.URL)
			require.Contains(t, page.Text, `name="base" content="`+at.base+`"`, "the login ends at %s", page.URL)
			client := NewClient(t, at.server, "").Via(b.HTTP)
			for _, link := range ownLinks.FindAllStringSubmatch(page.Text, -1) {
				if kind := client.Expect(200, "GET", link[2], nil).Header.Get("Content-Type"); strings.HasPrefix(kind, "text/html") {
					t.Errorf("the asset %s is answered with a page", link[2])
				}
			}
			client.Expect(200, "GET", at.root+"/openapi.json", nil)

			var cookies []string
			for name, value := range b.Cookies {
				cookies = append(cookies, name+"="+value)
			}
			create := func(path, body string) Response {
				t.Helper()
				creation := client.Await(201, "POST", path, body, "X-Keyraft-Portal", "1", "Cookie", strings.Join(cookies, "; "))
				got := creation.Header.Get("Location")
				require.Equal(t, path+"/"+url.PathEscape(creation.Field("id")), got, path)
				return creation
			}
			app := create(at.base+"/devportal/v1/applications", `{"name":"`+at.name+`"}`)
			key := create(app.Header.Get("Location")+"/keys", `{"key_manager":"resident","key_type":"PRODUCTION","grant_types":["client_credentials"]}`)
			client.AsClient(key.Field("consumer_key"), key.Field("consumer_secret")).Await(200, "POST",
				at.base+"/oauth2/token", "grant_type=client_credentials")
			status, who := sendAsPortal(t, b, "POST", at.base+"/portal/session", "")
			assert.Equal(t, 200, status)
			assert.Equal(t, "alice", who["name"])
		})
	}
}
