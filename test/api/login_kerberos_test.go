package api

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestKerberos uses tickets from a real KDC with the grant and the login page.
func TestKerberos(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	kdc, other := testpeer.StartKDC(t, ""), testpeer.StartKDC(t, "OTHER.COM")
	s := newFixture(t)
	s.patch("clients/web", 200,
		`{"grant_types":["kerberos","refresh_token","authorization_code"],"scope":"openid profile offline_access orders","skip_consent":true}`)
	s.create("roles", map[string]any{"name": "clerk"})
	s.create("scopes", map[string]any{"name": "orders", "roles": []string{"clerk"}})
	keytab := filepath.Join(t.TempDir(), "http.keytab")
	require.NoError(t, os.WriteFile(keytab, kdc.ExportKeytab(t, "HTTP/localhost"), 0o600))
	cli := s.expectCLI
	cli(0, "kerberos-realm", "create", kdc.Realm, "--service", "HTTP/localhost", "--keytab-file", keytab)
	out := cli(1, "kerberos-realm", "check", kdc.Realm)
	assert.Contains(t, out, "browsers that open")
	assert.Contains(t, out, "ok     key of HTTP/localhost")

	kdc.SignIn(t, "alice", "10m")
	ask := func(status int, realm, token string, pairs ...string) map[string]any {
		t.Helper()
		return s.webToken(status, append([]string{"grant_type", "kerberos", "kerberos_realm", realm, "kerberos_token", token}, pairs...)...)
	}
	token := kdc.Token(t)
	out = cli(1, "kerberos-realm", "check", kdc.Realm, "--ticket", token)
	assert.Contains(t, out, "ok     ticket: alice@EXAMPLE.COM for HTTP/localhost", "the check of a ticket says\n%s", out)
	ask(400, "OTHER.COM", token)
	ask(400, kdc.Realm, token, "scope", "orders") // no role, and nothing is used up
	assert.Equal(t, "openid", ask(200, kdc.Realm, kdc.Token(t), "scope", "openid orders")["scope"])
	got := ask(200, kdc.Realm, token, "scope", "openid profile offline_access")
	me := s.As("Bearer "+got["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
	assert.Equal(t, "EXAMPLE.COM/alice", me["preferred_username"])
	ask(400, kdc.Realm, token, "scope", "openid")
	got = s.webToken(200, "grant_type", "refresh_token", "refresh_token", got["refresh_token"].(string))
	again := s.As("Bearer "+ask(200, kdc.Realm, kdc.Token(t), "scope", "openid")["access_token"].(string)).Await(200,
		"GET", "/oauth2/userinfo", nil).JSON
	assert.Equal(t, me["sub"], again["sub"], "two subjects of one person")
	other.SignIn(t, "alice", "10m")
	stranger := other.Token(t)
	ask(400, kdc.Realm, stranger)
	out = cli(1, "kerberos-realm", "check", kdc.Realm, "--ticket", stranger)
	assert.Contains(t, out, "WRONG  ticket: the ticket is from the realm", "the check of a stranger's ticket says\n%s", out)
	for name, bad := range map[string]string{
		"nothing": base64.StdEncoding.EncodeToString([]byte("x")),
		"NTLM":    base64.StdEncoding.EncodeToString([]byte("NTLMSSP\x00\x01\x00\x00\x00")), "no base64": "?",
	} {
		assert.Nil(t, ask(400, kdc.Realm, bad)["access_token"], "%s gives a token", name)
	}

	// The login page.
	jar := filepath.Join(t.TempDir(), "cookies")
	start := strings.Replace(s.node.URL, "127.0.0.1", "localhost", 1) + authorizePath("scope", "openid profile")
	visit := func(k *testpeer.KDC, to string, more ...string) (status, next string) {
		t.Helper()
		output := k.RunCurl(t, append(more, "-o", "/dev/null", "-c", jar, "-b", jar, "-w", "%{http_code} %{redirect_url}", to)...)
		status, next, _ = strings.Cut(output, " ")
		return status, next
	}
	status, next := visit(kdc, start)
	assert.Equal(t, "200", status)
	assert.Empty(t, next)
	cli(0, "kerberos-realm", "update", kdc.Realm, "--spnego")
	_, next = visit(kdc, start)
	require.Contains(t, next, "/login/negotiate", "with spnego the browser is sent to %q", next)
	status, location := visit(kdc, next, "-H", "Sec-Fetch-Dest: image")
	assert.Equal(t, "200", status, "an image of another page signs in")
	assert.Empty(t, location, "an image of another page signs in")
	status = kdc.RunCurl(t, "-o", "/dev/null", "-w", "%{http_code}", next)
	assert.Equal(t, "400", status, "a browser at which nobody has asked signs in")
	_, next = visit(kdc, next)
	u, err := url.Parse(next)
	require.NoError(t, err, "a ticket leads to %q", next)
	require.NotEmpty(t, u.Query().Get("code"))
	s.redeem(200, u.Query().Get("code"))

	// A ticket needs no user interaction, so it is not a fresh login.
	for _, wants := range []string{"prompt=login", "max_age=0"} {
		page := kdc.RunCurl(t, "-c", jar, "-b", jar, start+"&"+wants)
		_, flow, _ := strings.Cut(page, `name="flow" value="`)
		flow, _, _ = strings.Cut(flow, `"`)
		require.NotEmpty(t, flow, "%s: there is no login page:\n%s", wants, page)
		origin := strings.Replace(s.node.URL, "127.0.0.1", "localhost", 1)
		status, redirect := visit(kdc, origin+"/login/negotiate?flow="+url.QueryEscape(flow))
		assert.Contains(t, []string{"200", "401"}, status, wants)
		assert.Empty(t, redirect, "%s: a ticket must not count as a new login", wants)
	}

	// A browser without a ticket gets the form in the same response. A rejected ticket leads to the form
	// without another challenge.
	page := s.Open(t, authorizePath("scope", "openid profile"))
	require.Equal(t, 401, page.Status, "without a ticket: %v", page.Header)
	require.Equal(t, "Negotiate", page.Header.Get("WWW-Authenticate"), "without a ticket")
	require.NotEmpty(t, page.Forms, "without a ticket")
	if page = s.SubmitForm(t, page, "username", "alice", "password", phrase); page.Status != 200 && page.ExternalURL == nil {
		t.Errorf("the form beside the question: %d", page.Status)
	}
	jar = filepath.Join(t.TempDir(), "others")
	_, next = visit(other, start)
	status, location = visit(other, next)
	assert.Equal(t, "200", status, "a ticket of another realm")
	assert.Empty(t, location, "a ticket of another realm")
	status, location = visit(other, start)
	assert.Equal(t, "200", status, "it is asked again")
	assert.Empty(t, location, "it is asked again")
	holder := s.As("Bearer " + got["access_token"].(string))
	holder.Expect(200, "GET", "/oauth2/userinfo", nil)
	cli(0, "kerberos-realm", "update", kdc.Realm, "--enabled=false")
	holder.Expect(401, "GET", "/oauth2/userinfo", nil)
	ask(400, kdc.Realm, kdc.Token(t))
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", got["refresh_token"].(string))
}

// TestCrossRealmTicketsWorkOnceAllowed checks that cross-realm tickets from a real KDC work once the realm is
// allowed. Users with the same name in different realms stay distinct.
func TestCrossRealmTicketsWorkOnceAllowed(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()

	kdc, sales := testpeer.StartKDC(t, ""), testpeer.StartKDC(t, "SALES.COM")
	sales.AddCrossRealmTrust(t, kdc)
	s := newFixture(t)
	s.patch("clients/web", 200, `{"grant_types":["kerberos"],"redirect_uris":[],"response_types":[],"scope":"openid profile","skip_consent":true}`)
	s.create("kerberos-realms", map[string]any{
		"name": kdc.Realm, "services": []string{"HTTP/localhost"},
		"keytab": base64.StdEncoding.EncodeToString(kdc.ExportKeytab(t, "HTTP/localhost")),
	})
	kdc.SignIn(t, "alice", "10m")
	sales.SignIn(t, "alice", "10m")

	who := func(k *testpeer.KDC, status int) (name, sub any) {
		t.Helper()
		got := s.webToken(status, "grant_type", "kerberos", "kerberos_realm", kdc.Realm, "kerberos_token", k.Token(t), "scope", "openid profile")
		if status != 200 {
			return nil, nil
		}
		me := s.As("Bearer "+got["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
		return me["preferred_username"], me["sub"]
	}

	who(sales, 400)
	s.patch("kerberos-realms/"+kdc.Realm, 400, `{"trusted_realms":["SALES.COM"]}`) // that realm is not registered yet
	for _, args := range [][]string{{"create", sales.Realm}, {"update", kdc.Realm, "--trust", sales.Realm}} {
		who(sales, 400)
		s.expectCLI(0, append([]string{"kerberos-realm"}, args...)...)
	}

	guest, sub := who(sales, 200)
	own, other := who(kdc, 200)
	assert.Equal(t, "SALES.COM/alice", guest)
	assert.Equal(t, "EXAMPLE.COM/alice", own)
	assert.NotEqual(t, other, sub)

	for _, realm := range []string{kdc.Realm, sales.Realm} {
		status, report := statusAndBody(s.Send("POST", "/admin/v1/kerberos-realms/"+realm+"/check", `{"ticket":"`+sales.Token(t)+`"}`))
		assert.Equal(t, 200, status, "the check of %s", realm)
		assert.Contains(t, report, map[string]string{kdc.Realm: "alice@SALES.COM", sales.Realm: "the services of EXAMPLE.COM"}[realm],
			"the check of %s", realm)
	}

	s.patch("kerberos-realms/SALES.COM", 200, `{"enabled":false}`)
	who(sales, 400)
	who(kdc, 200)

	s.patch("kerberos-realms/"+kdc.Realm, 400, `{"domain_sid":"S-1-5-21-1-2-3"}`) // alice would get a second account
	s.Await(204, "DELETE", "/admin/v1/users/"+other.(string), nil)
	s.patch("kerberos-realms/"+kdc.Realm, 200, `{"domain_sid":"S-1-5-21-1-2-3"}`)
	who(kdc, 400) // its ticket has no PAC
}

func TestALoginByTicketEndsWithEachRealmAndItsTrust(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	kdc, sales, directory := testpeer.StartKDC(t, ""), testpeer.StartKDC(t, "SALES.COM"), testpeer.StartLDAP(t, 0)
	sales.AddCrossRealmTrust(t, kdc)
	s := newFixture(t)
	s.patch("clients/web", 200, `{"grant_types":["kerberos","refresh_token"],"redirect_uris":[],"response_types":[],"skip_consent":true}`)
	s.create("user-stores", object{
		"name": "SALES", "type": "ldap", "urls": []string{directory.URL}, "bind_dn": testpeer.ReaderDN,
		"bind_password": testpeer.ReaderPassword, "user_base": "ou=people," + testpeer.BaseDN, "timeout": "30s",
	})
	s.create("kerberos-realms", object{"name": sales.Realm, "user_store": "SALES"})
	s.create("kerberos-realms", object{
		"name": kdc.Realm, "services": []string{"HTTP/localhost"}, "trusted_realms": []string{sales.Realm},
		"keytab": base64.StdEncoding.EncodeToString(kdc.ExportKeytab(t, "HTTP/localhost")),
	})
	signIn := func(k *testpeer.KDC) object {
		k.SignIn(t, "alice", "10m")
		return s.webToken(200, "grant_type", "kerberos", "kerberos_realm", kdc.Realm, "kerberos_token", k.Token(t), "scope", "openid")
	}
	expectUserinfo := func(status int, login object) {
		t.Helper()
		s.As("Bearer "+text(login, "access_token")).Expect(status, "GET", "/oauth2/userinfo", nil)
	}
	own, guest := signIn(kdc), signIn(sales)
	expectUserinfo(200, guest)
	s.patch("kerberos-realms/"+sales.Realm, 200, `{"enabled":false}`)
	s.patch("kerberos-realms/"+sales.Realm, 200, `{"enabled":true}`)
	expectUserinfo(401, guest)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(guest, "refresh_token"))
	expectUserinfo(200, own)

	guest = signIn(sales)
	s.patch("kerberos-realms/"+kdc.Realm, 200, `{"trusted_realms":[]}`)
	s.patch("kerberos-realms/"+kdc.Realm, 200, `{"trusted_realms":["SALES.COM"]}`)
	expectUserinfo(401, guest)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(guest, "refresh_token"))
	expectUserinfo(200, own)

	guest = signIn(sales)
	expectUserinfo(200, guest)
	s.patch("kerberos-realms/"+kdc.Realm, 200, `{"enabled":false}`)
	expectUserinfo(401, guest)
}

// TestChromiumSignsInByTicket checks that a browser with a ticket signs in without user interaction. A
// browser without a ticket shows the form.
func TestChromiumSignsInByTicket(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()

	kdc := testpeer.StartKDC(t, "")
	s := newFixture(t)
	codes := make(chan string, 10)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if code := r.URL.Query().Get("code"); code != "" {
			codes <- code
		}
		_, _ = io.WriteString(w, "the application") // the browser may have disconnected
	}))
	t.Cleanup(app.Close)

	s.patch("clients/web", 200, `{"skip_consent":true,"redirect_uris":["`+app.URL+`/cb"]}`)
	s.create("kerberos-realms", map[string]any{
		"name": kdc.Realm, "services": []string{"HTTP/localhost"},
		"keytab": base64.StdEncoding.EncodeToString(kdc.ExportKeytab(t, "HTTP/localhost")), "spnego": true,
	})
	start := strings.Replace(s.node.URL, "127.0.0.1", "localhost", 1) + authorizePath("redirect_uri", app.URL+"/cb")

	page := kdc.OpenInChromium(t, start)
	assert.Contains(t, page, `name="password"`, "without a ticket the browser shows\n%s", page)

	kdc.SignIn(t, "alice", "10m")
	page = ""
	for try := 0; try < 5 && !strings.Contains(page, "the application"); try++ {
		page = kdc.OpenInChromium(t, start)
	}
	require.Contains(t, page, "the application", "with a ticket the browser shows\n%s", page)

	s.webToken(200, "grant_type", "authorization_code", "code", <-codes, "redirect_uri", app.URL+"/cb", "code_verifier", verifier)
}

func TestATicketOpensOnlyItsOwnAccount(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	kdc, directory := testpeer.StartKDC(t, ""), testpeer.StartLDAP(t, 0)
	s := newFixture(t)
	s.patch("clients/web", 200, `{"grant_types":["kerberos"],"redirect_uris":[],"response_types":[],"skip_consent":true}`)
	s.create("user-stores", object{
		"name": "CORP", "type": "ldap", "urls": []string{directory.URL}, "bind_dn": testpeer.ReaderDN,
		"bind_password": testpeer.ReaderPassword, "user_base": "ou=people," + testpeer.BaseDN, "timeout": "30s",
	})
	s.create("kerberos-realms", object{
		"name": kdc.Realm, "services": []string{"HTTP/localhost"}, "keytab": kdc.ExportKeytab(t, "HTTP/localhost"),
	})
	ask := func(status int) object {
		t.Helper()
		return s.webToken(status, "grant_type", "kerberos", "kerberos_realm", kdc.Realm, "kerberos_token", kdc.Token(t), "scope", "openid")
	}
	addAndSignIn := func(name string) {
		kdc.RunKadmin(t, `addprinc -pw "`+testpeer.UserPassword+`" `+name)
		kdc.SignIn(t, name, "10m")
	}
	awaitNextSecond := func() { time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) }
	addAndSignIn("alice.")
	ask(400) // no user name
	s.patch("kerberos-realms/"+kdc.Realm, 200, `{"user_store":"CORP"}`)
	addAndSignIn("Alice")
	ask(400)

	addAndSignIn("newcomer")
	awaitNextSecond()
	directory.ApplyLDIF(t, "dn: uid=newcomer,ou=people,"+testpeer.BaseDN+"\nchangetype: add\nobjectClass: inetOrgPerson\ncn: N\nsn: N\n")
	ask(400) // it may be that of an earlier user of that name
	awaitNextSecond()
	kdc.SignIn(t, "newcomer", "10m")
	user := text(jwtClaims(t, text(ask(200), "access_token")), "sub")
	s.patch("kerberos-realms/"+kdc.Realm, 400, `{"user_store":null}`)

	for _, ending := range [][]string{
		{"token", "revoke", "--subject", user}, {"user", "delete", user, "--yes"}, {"token", "revoke", "--all", "--yes"},
	} {
		awaitNextSecond()
		s.expectCLI(0, ending...)
		ask(400)
		awaitNextSecond()
		kdc.SignIn(t, "newcomer", "10m")
		ask(200)
	}
}
