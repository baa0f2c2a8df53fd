package api

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// sendAsPortal sends a request as the portal's script does, with the browser's cookies.
func sendAsPortal(t *testing.T, b *testbrowser.Browser, method, path, body string, header ...string) (int, map[string]any) {
	t.Helper()
	client := NewClient(t, b.Base(), "").Via(b.HTTP)
	req := client.NewRequest(method, path, body, append([]string{"X-Keyraft-Portal", "1", "Sec-Fetch-Site", "same-origin"}, header...)...)
	for name, value := range b.Cookies {
		req.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	resp, err := client.Do(req)
	require.NoError(t, err)
	for _, c := range (&http.Response{Header: resp.Header}).Cookies() {
		if c.Value == "" {
			delete(b.Cookies, c.Name)
		} else {
			b.Cookies[c.Name] = c.Value
		}
	}
	return resp.Status, resp.JSON
}

// signInToPortal signs alice in.
func (s *fixture) signInToPortal(b *testbrowser.Browser) {
	s.t.Helper()
	p := b.SubmitForm(s.t, b.Open(s.t, "/portal/login?to=/users"), "username", "alice", "password", phrase)
	require.Equal(s.t, 200, p.Status, "%d at %s", p.Status, p.URL)
	require.Equal(s.t, "/portal/users", p.URL.Path, "%d at %s", p.Status, p.URL)
	require.Contains(s.t, p.Text, `<div id="root">`, "%d at %s", p.Status, p.URL)
}

// TestPortalSession checks that an administrator's session cookie works at the admin API until logout, and
// only for the portal's own requests.
func TestPortalSession(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", map[string]any{"name": "admin"})
	id, _ := s.Await(200, "GET", "/admin/v1/users?limit=1", nil).JSON["items"].([]any)[0].(map[string]any)["id"].(string)
	s.Await(200, "PATCH", "/admin/v1/users/"+id, `{"roles":["admin"],"groups":["staff"]}`)
	s.signInToPortal(s.Browser)

	status, who := sendAsPortal(t, s.Browser, "GET", "/portal/session", "")
	groups, _ := who["groups"].([]any)
	require.Len(t, groups, 1, "the portal can't offer the user's groups: %v", who)
	assert.Equal(t, "staff", groups[0], "the portal can't offer the user's groups")
	require.Equal(t, 200, status)
	require.Equal(t, "alice", who["name"])
	require.Equal(t, true, who["signed_in"])
	require.Equal(t, false, who["cluster"])
	status, list := sendAsPortal(t, s.Browser, "GET", "/admin/v1/users", "")
	assert.Equal(t, 200, status)
	assert.NotNil(t, list["items"])
	status, _ = sendAsPortal(t, s.Browser, "GET", "/admin/v1/cluster/members", "")
	assert.Equal(t, 403, status, "%d: a tenant's administrator sees the cluster", status)
	for name, header := range map[string][]string{
		"without the header that no other site can send": {"X-Keyraft-Portal", ""},
		"from another site":             {"Sec-Fetch-Site", "cross-site"},
		"from another host of the site": {"Sec-Fetch-Site", "same-site"},
	} {
		for _, path := range []string{"/admin/v1/users", "/portal/session"} {
			if status, _ := sendAsPortal(t, s.Browser, "GET", path, "", header...); status != 401 && status != 403 {
				t.Errorf("%s: %s answers %d", name, path, status)
			}
		}
	}

	assert.Contains(t, s.Open(t, "/account").Text, `<a href="/portal">`, "no way back from the account")

	before := s.Cookies["keyraft-portal"]
	status, who = sendAsPortal(t, s.Browser, "POST", "/portal/session", "")
	assert.Equal(t, 200, status)
	assert.Equal(t, true, who["signed_in"])
	assert.NotEqual(t, before, s.Cookies["keyraft-portal"])
	old := s.newBrowser()
	for name, value := range s.Cookies {
		old.Cookies[name] = value
	}
	status, answer := sendAsPortal(t, s.Browser, "POST", "/portal/session/end", "")
	assert.Equal(t, 200, status)
	assert.True(t, strings.HasPrefix(answer["logout"].(string), s.issuer+"/oauth2/logout?portal="), "%v", answer)
	status, _ = sendAsPortal(t, s.Browser, "GET", "/admin/v1/users", "")
	assert.Equal(t, 401, status)
	status, _ = sendAsPortal(t, old, "GET", "/admin/v1/users", "")
	assert.Equal(t, 401, status, "%d with a copy of the cookie of a session that was ended", status)
	status, who = sendAsPortal(t, old, "POST", "/portal/session", "")
	assert.Equal(t, 200, status)
	assert.Equal(t, false, who["signed_in"])
}

func TestPortalSignOutReachesWhatAnotherSignInHasReplaced(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.signInToPortal(s.Browser)
	var copies []*testbrowser.Browser
	for range 2 {
		thief := s.newBrowser()
		maps.Copy(thief.Cookies, s.Cookies)
		copies = append(copies, thief)
		sendAsPortal(t, s.Browser, "POST", "/portal/session/token", `{"token":"`+s.node.AdminToken()+`"}`)
	}
	for _, thief := range copies {
		status, _ := sendAsPortal(t, thief, "GET", "/admin/v1/users", "")
		assert.Equal(t, 401, status)
	}
	for _, when := range []string{"with an admin token", "without a session"} {
		_, answer := sendAsPortal(t, s.Browser, "POST", "/portal/session/end", "")
		assert.Contains(t, answer["logout"], "/oauth2/logout", when)
	}
}

func TestOnlyThePortalCanUseItsClient(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.signInToPortal(s.Browser)
	for _, grant := range []string{"authorization_code", "refresh_token"} {
		form := newForm("grant_type", grant, "client_id", "keyraft-portal", "code", "any", "refresh_token", "any")
		assert.Equal(t, "invalid_client", s.As("").Send("POST", "/oauth2/token", form).Field("error"), grant)
	}
}

// TestPortalSignOutNamesTheUser checks that the audit log attributes a sign-out to the user, not to the server.
func TestPortalSignOutNamesTheUser(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.signInToPortal(s.Browser)
	status, answer := sendAsPortal(t, s.Browser, "POST", "/portal/session/end", "")
	require.Equal(t, 200, status, "%v", answer)
	s.node.Events.Flush(t.Context())
	log := s.Expect(200, "GET", "/admin/v1/audit/export?action=revoke", nil).Body
	assert.True(t, hasRow(log, []string{`"actor":"user alice"`, `"address":"127.0.0.1"`, `"kind":"grant"`, `"target":"client keyraft-portal"`}),
		"no row names alice:\n%s", log)
}

// TestPortalLoginIsOfOneBrowser checks that another browser cannot complete a portal login, and that the
// login never redirects outside the portal.
func TestPortalLoginIsOfOneBrowser(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	evil, victim := s.Browser, s.newBrowser()
	started := evil.Open(t, "/portal/login")
	flow := evil.Cookies["keyraft-portal-login"]
	require.NotEmpty(t, flow, "%d at %s", started.Status, started.URL)
	require.NotEmpty(t, started.Forms)

	// The code of evil's login, before evil's own browser has used it.
	quiet := *evil
	quiet.Cookies = map[string]string{}
	for name, value := range evil.Cookies {
		if name != "keyraft-portal-login" {
			quiet.Cookies[name] = value
		}
	}
	ended := quiet.SubmitForm(t, started, "username", "alice", "password", phrase)
	assert.Equal(t, "/portal", ended.URL.Path)
	assert.Equal(t, "login_lost", ended.URL.Query().Get("error"))

	p := victim.Open(t, "/portal/callback?code=x&state=x&iss="+url.QueryEscape(s.issuer))
	assert.Equal(t, "login_lost", p.URL.Query().Get("error"))
	assert.Empty(t, victim.Cookies["keyraft-portal"], "the victim is signed in")

	for _, to := range []string{"//evil.example", "https://evil.example", "/\\evil.example", "/%0d%0aSet-Cookie:x", "/../../oauth2/logout"} {
		b := s.newBrowser()
		p := b.SubmitForm(t, b.Open(t, "/portal/login?to="+url.QueryEscape(to)), "username", "alice", "password", phrase)
		assert.Equal(t, 200, p.Status, "?to=%s", to)
		assert.Regexp(t, `^/portal($|/%0[da])`, p.URL.EscapedPath(), "?to=%s", to)
	}
}

// TestRevocationPreview checks that the preview counts the refresh tokens of a client or user only until they
// are revoked.
func TestRevocationPreview(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	s.create("roles", map[string]any{"name": "admin"})
	alice, _ := s.Await(200, "GET", "/admin/v1/users?search=alice", nil).JSON["items"].([]any)[0].(map[string]any)["id"].(string)
	s.Await(200, "PATCH", "/admin/v1/users/"+alice, `{"roles":["admin"]}`)
	s.signInToPortal(s.Browser)

	preview := func(target string) (refreshTokens float64, clients, users []any) {
		t.Helper()
		got := s.Await(200, "POST", "/admin/v1/revocations/preview", target).JSON
		assert.Equal(t, true, got["complete"], target)
		clients, _ = got["clients"].(map[string]any)["names"].([]any)
		users, _ = got["users"].(map[string]any)["names"].([]any)
		refreshTokens, _ = got["refresh_tokens"].(float64)
		return refreshTokens, clients, users
	}

	for _, target := range []string{`{"client_id":"keyraft-portal"}`, `{"subject":"` + alice + `"}`} {
		n, clients, users := preview(target)
		assert.EqualValues(t, 1, n, target)
		require.Len(t, clients, 1, target)
		assert.Equal(t, "Keyraft portal", clients[0], target)
		require.Len(t, users, 1, target)
		assert.Equal(t, "alice", users[0], target)
	}

	s.Await(200, "POST", "/admin/v1/revocations", `{"client_id":"keyraft-portal"}`)
	n, _, _ := preview(`{"subject":"` + alice + `"}`)
	assert.Zero(t, n)
}

// TestPortalNamesNodesToOperators checks that only a cluster operator's portal page may connect to other
// nodes. The portal's download links use the session.
func TestPortalNamesNodesToOperators(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	s.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	ofAcme, _ := s.Await(201, "POST", "/admin/v1/tenants/acme/admin-tokens", `{}`).JSON["token"].(string)
	s.signInToPortal(s.Browser)

	for _, who := range []struct{ name, token, path, nodes string }{
		{"a stranger", "", "/portal", ""},
		{"an operator", s.node.AdminToken(), "/portal/cluster", s.node.URL},
		{"an operator in a tenant", s.node.AdminToken(), "/t/acme/portal", ""},
		{"a tenant's administrator", ofAcme, "/t/acme/portal", ""},
		{"a user", "user", "/portal", ""},
	} {
		b := s.newBrowser()
		below, _, _ := strings.Cut(who.path, "/portal")
		if who.token == "user" {
			b = s.Browser
		} else if who.token != "" {
			status, _ := sendAsPortal(t, b, "POST", below+"/portal/session/token", `{"token":"`+who.token+`"}`)
			require.Equal(t, 200, status, who.name)
		}

		p := b.Open(t, who.path)
		want := strings.TrimSpace("connect-src 'self' "+who.nodes) + ";"
		assert.Contains(t, p.Header.Get("Content-Security-Policy"), want, who.name)
		assert.Contains(t, p.Text, `name="nodes" content="`+who.nodes+`"`, who.name)

		if who.nodes == "" {
			continue
		}
		for _, download := range []struct {
			site, mode string
			status     int
		}{
			{"same-origin", "navigate", 200}, {"cross-site", "navigate", 401}, {"same-site", "navigate", 401},
			{"none", "navigate", 401}, {"", "navigate", 401}, {"same-origin", "no-cors", 401},
		} {
			header := []string{"X-Keyraft-Portal", "", "Sec-Fetch-Site", download.site, "Sec-Fetch-Mode", download.mode}
			status, _ := sendAsPortal(t, b, "GET", "/admin/v1/cluster/snapshot", "", header...)
			assert.Equal(t, download.status, status, "a download from %q by %s", download.site, download.mode)
			status, _ = sendAsPortal(t, b, "POST", "/admin/v1/cluster/passes", "", header...)
			assert.Equal(t, 401, status, "a change from %q by %s", download.site, download.mode)
		}
	}
}

func (h *openAPISuite) checkPortal() {
	first := h.check(apiCall{method: "GET", path: "/portal", status: 200})
	for _, path := range []string{"/portal/users", "/portal/users/u", "/portal/a/b/c", "/portal/a/b/c/d"} {
		h.check(apiCall{method: "GET", path: path, status: 200})
		h.check(apiCall{method: "GET", path: path + "%ff", status: 400})
	}

	h.check(apiCall{method: "GET", path: "/", status: 303})
	h.check(apiCall{method: "GET", path: "/", header: []string{"Content_Length", "1"}, status: 400})
	h.check(apiCall{method: "GET", path: "/portal?x=%ff", status: 200})
	h.check(apiCall{method: "GET", path: "/portal", header: []string{"Content_Length", "1"}, status: 400})

	asset := regexp.MustCompile(`/portal/assets/\w+/index\.js`).FindString(first.Body)
	h.check(apiCall{method: "GET", path: asset, status: 200})
	h.check(apiCall{method: "GET", path: strings.Replace(asset, "index", "none", 1), status: 404})
	h.check(apiCall{method: "GET", path: "/portal/assets/0123456789ab/index.js", status: 404}) // another build

	h.check(apiCall{method: "GET", path: "/openapi.json", status: 200})
	h.check(apiCall{method: "GET", path: "/openapi.json", header: []string{"Content_Length", "1"}, status: 400})

	h.check(apiCall{method: "GET", path: "/portal/login", status: 303})
	h.check(apiCall{method: "GET", path: "/portal/login?to=a&to=b", status: 400})
	h.check(apiCall{method: "GET", path: "/portal/callback?code=x&state=y", status: 303})
	h.check(apiCall{method: "GET", path: "/portal/callback?code=x&code=y", status: 400})

	own := []string{"X-Keyraft-Portal", "1"}
	for _, a := range []apiCall{
		{method: "GET", path: "/portal/session"}, {method: "POST", path: "/portal/session"}, {method: "POST", path: "/portal/session/end"},
	} {
		a.status = 403
		h.check(a)
		a.status = 200
		a.header = own
		h.check(a)
	}

	h.check(apiCall{method: "POST", path: "/portal/session/token", body: map[string]any{"token": "wrong"}, header: own, status: 401})
	got := h.check(apiCall{
		method: "POST", path: "/portal/session/token", body: map[string]any{"token": h.node.AdminToken()}, header: own, status: 200,
	})
	assert.Equal(h.t, true, got.JSON["operator"], "the session of an admin token: %s", got.Body)
	assert.Equal(h.t, true, got.JSON["cluster"], "the session of an admin token")
}

// TestAPIsScopeManagesOnlyAPIs checks that a role with keyraft:apis allows managing APIs and nothing else. Users
// without that role cannot get the scope, even for their own clients.
func TestAPIsScopeManagesOnlyAPIs(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const api = `{"name":"orders","key_managers":"all","operations":[{"path":"/*","scopes":["orders:read"]}]}`
	calls := []struct{ method, path, body string }{
		{"GET", "/admin/v1/apis", ""},
		{"GET", "/admin/v1/key-managers", ""},
		{"GET", "/admin/v1/scopes", ""},
		{"POST", "/admin/v1/explain", `{"token":"x"}`},
		{"POST", "/admin/v1/scopes", `{"name":"orders:read","api":"orders"}`},
		{"POST", "/admin/v1/apis", api},
	}
	s.create("roles", object{"name": "developer"})
	s.patchUser("alice", object{"roles": []string{"developer"}})
	s.signInToPortal(s.Browser)
	for _, c := range calls {
		status, _ := sendAsPortal(t, s.Browser, c.method, c.path, c.body)
		assert.Equal(t, 403, status, "%s %s", c.method, c.path)
	}
	status, app := sendAsPortal(t, s.Browser, "POST", "/devportal/v1/applications", `{"name":"robot"}`)
	require.Equal(t, 201, status, "%v", app)
	status, key := sendAsPortal(t, s.Browser, "POST", "/devportal/v1/applications/"+app["id"].(string)+"/keys", `{"key_manager":"resident","grant_types":["client_credentials"],"scopes":["keyraft:apis"]}`)
	assert.GreaterOrEqual(t, status, 400, "%v", key)

	s.create("roles", map[string]any{"name": "publisher"})
	s.create("scopes", map[string]any{"name": "keyraft:apis", "roles": []string{"publisher"}})
	s.Await(200, "PATCH", "/admin/v1/users/"+s.userID("alice"), `{"roles":["publisher"]}`)
	b := s.newBrowser()
	s.signInToPortal(b)
	for _, c := range calls {
		status, answer := sendAsPortal(t, b, c.method, c.path, c.body)
		assert.Equal(t, 2, status/100, "%s %s answers %d: %v", c.method, c.path, status, answer)
	}
	for _, path := range []string{"users", "clients", "key-managers/resident", "audit", "tenants/default", "cluster/members"} {
		status, _ := sendAsPortal(t, b, "GET", "/admin/v1/"+path, "")
		assert.Equal(t, 403, status, path)
	}
}

// TestOnlyDefaultTenantAdministratorsBecomeOperators checks that operates_cluster makes only the default tenant's
// administrators operators, in the portal and with tokens. Disabling it takes effect immediately.
func TestOnlyDefaultTenantAdministratorsBecomeOperators(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	settings := func(tenant, body string, status int) {
		t.Helper()
		s.Await(status, "PATCH", "/admin/v1/tenants/"+tenant, body)
	}
	expectStatus := func(b *testbrowser.Browser, what string, want int) {
		t.Helper()
		for _, c := range []struct{ method, path, body string }{
			{"GET", "/admin/v1/cluster/members", ""}, {"GET", "/admin/v1/admin-tokens", ""},
			{"POST", "/admin/v1/cluster/join-tokens", `{}`}, {"POST", "/admin/v1/keys/rotate", `{}`}, {"PATCH",
				"/admin/v1/tenants/default", `{"allow_never_expires":false}`},
		} {
			status, answer := sendAsPortal(t, b, c.method, c.path, c.body)
			assert.Equal(t, want/100, status/100, "%s: %s %s answers %d %v", what, c.method, c.path, status, answer)
		}
		_, session := sendAsPortal(t, b, "GET", "/portal/session", "")
		assert.Equal(t, want == 200, session["cluster"], what)
	}
	s.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	s.create("roles", map[string]any{"name": "admin"})
	s.Await(200, "PATCH", "/admin/v1/users/"+s.userID("alice"), `{"roles":["admin"]}`)
	before := s.newBrowser()
	s.signInToPortal(before)
	expectStatus(before, "an administrator", 403)
	status, _ := sendAsPortal(t, before, "PATCH", "/admin/v1/tenants/default", `{"operates_cluster":true}`)
	assert.Equal(t, 403, status, "an administrator sets it")
	settings("acme", `{"operates_cluster":true}`, 400)
	settings("default", `{"operates_cluster":true}`, 200)
	expectStatus(before, "with the token of before", 403)

	b := s.newBrowser()
	s.signInToPortal(b)
	expectStatus(b, "an administrator who may", 200)
	status, answer := sendAsPortal(t, b, "PATCH", "/admin/v1/tenants/default", `{"operates_cluster":false}`)
	assert.Equal(t, 409, status, "who would end their own right is not asked")
	assert.Equal(t, "locks_you_out", answer["code"], "who would end their own right is not asked")
	status, _ = sendAsPortal(t, b, "POST", "/admin/v1/tenants/default/suspend", "")
	assert.Equal(t, 409, status, "an operator suspends the tenant of all operators unasked")
	secret, _ := s.create("clients", map[string]any{
		"client_id": "robot", "grant_types": []string{"client_credentials"}, "scope": "keyraft:admin keyraft:cluster",
	})["client_secret"].(string)
	robot := s.As("Basic "+base64.StdEncoding.EncodeToString([]byte("robot:"+secret))).Await(200, "POST",
		"/oauth2/token", "grant_type=client_credentials").JSON
	// A client without a user cannot operate the cluster.
	s.As("Bearer "+fmt.Sprint(robot["access_token"])).Expect(403, "GET", "/admin/v1/cluster/members", nil)
	_, pass := sendAsPortal(t, b, "POST", "/admin/v1/cluster/passes", "")
	watch := func(want int) {
		t.Helper()
		text, _ := pass["pass"].(string)
		status := s.As("").Send("POST", "/admin/v1/cluster/watch", "pass="+text).Status
		assert.Equal(t, want, status, "the pass to watch the cluster")
	}
	status, answer = sendAsPortal(t, b, "PATCH", "/admin/v1/tenants/default?confirm_lockout=true", `{"operates_cluster":false}`)
	assert.Equal(t, 200, status, "who means it is refused: %v", answer)
	expectStatus(b, "when it was taken back", 401)
	watch(401)
	settings("default", `{"operates_cluster":true}`, 200)
	expectStatus(b, "when it was given again", 401)
	b = s.newBrowser()
	s.signInToPortal(b)
	_, pass = sendAsPortal(t, b, "POST", "/admin/v1/cluster/passes", "")
	s.Await(200, "PATCH", "/admin/v1/users/"+s.userID("alice"), `{"roles":[]}`)
	expectStatus(b, "without the role", 403)
	watch(401)
	s.Await(200, "PATCH", "/admin/v1/users/"+s.userID("alice"), `{"roles":["admin"],"enabled":false}`)
	watch(401) // nobody signs in as her, so nobody watches
}

func TestSigningOutEndsACopyOfAnOperatorsCookie(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	own, thief := s.newBrowser(), s.newBrowser()
	sendAsPortal(t, own, "POST", "/portal/session/token", `{"token":"`+s.node.AdminToken()+`"}`)
	maps.Copy(thief.Cookies, own.Cookies)
	status, _ := sendAsPortal(t, thief, "GET", "/admin/v1/users", "")
	assert.Equal(t, 200, status)
	_, pass := sendAsPortal(t, thief, "POST", "/admin/v1/cluster/passes", "")
	watch := func() int {
		response, err := http.PostForm(s.node.URL+"/admin/v1/cluster/watch", newForm("pass", text(pass, "pass")))
		require.NoError(t, err)
		defer response.Body.Close()
		return response.StatusCode
	}
	assert.Equal(t, 200, watch())
	backup := s.takeBackup()
	sendAsPortal(t, own, "POST", "/portal/session/end", "")
	assert.Equal(t, 401, watch(), "the pass to watch the cluster")
	s.restoreBackup(backup, "")
	status, _ = sendAsPortal(t, thief, "GET", "/admin/v1/users", "")
	assert.Equal(t, 401, status)
}

func TestPortalLoginKeepsWhatAnAdministratorSetForItsClient(t *testing.T) {
	t.Parallel()
	const client = "/admin/v1/clients/keyraft-portal"
	s := newFixture(t)
	s.signInToPortal(s.Browser)
	s.Await(200, "PATCH", client,
		`{"scope":"keyraft:applications","access_token_lifetime":120,"redirect_uris":["https://old.example.com/portal/callback"]}`)

	s.signInToPortal(s.newBrowser())

	got := s.Await(200, "GET", client, nil).JSON
	assert.Equal(t, "keyraft:applications", got["scope"])
	assert.EqualValues(t, 120, got["access_token_lifetime"])
	assert.Equal(t, []any{s.node.URL + "/portal/callback"}, got["redirect_uris"])
}

func TestPortalSignOutEndsASessionWithoutARefreshToken(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.signInToPortal(s.Browser)
	s.Await(200, "PATCH", "/admin/v1/clients/keyraft-portal", `{"grant_types":["authorization_code"]}`)
	s.Open(t, "/portal/login")
	thief := s.newBrowser()
	maps.Copy(thief.Cookies, s.Cookies)
	status, _ := sendAsPortal(t, thief, "GET", "/admin/v1/users", "")
	assert.Equal(t, 403, status, "signed in, but no administrator")
	sendAsPortal(t, s.Browser, "POST", "/portal/session/end", "")
	status, _ = sendAsPortal(t, thief, "GET", "/admin/v1/users", "")
	assert.Equal(t, 401, status)
}
