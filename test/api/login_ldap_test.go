package api

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestDirectoryUserSignsInUntilRemoved tests grants, the login page and removal for a user in a real OpenLDAP directory.
func TestDirectoryUserSignsInUntilRemoved(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	corp, lab := testpeer.StartLDAP(t, 50), testpeer.StartLDAP(t, 0)
	s := newFixture(t) // with a built-in alice
	s.create("users", map[string]any{"username": "dave", "password": phrase})
	s.create("roles", map[string]any{"name": "clerk"})
	s.create("groups", map[string]any{"name": "CORP/everybody", "roles": []string{"clerk"}})
	s.create("scopes", map[string]any{"name": "orders", "roles": []string{"clerk"}, "claims": []string{"kind"}})
	s.patch("tenants/default", 200, `{"grant_types":["password","refresh_token","authorization_code"]}`)
	s.patch("clients/web", 200,
		`{"grant_types":["password","refresh_token","authorization_code"],"scope":"openid profile email offline_access orders","skip_consent":true}`)

	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte(testpeer.ReaderPassword+"\n"), 0o600))
	cli := s.expectCLI
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, []byte(corp.CA), 0o600))
	for name, d := range map[string]*testpeer.Directory{"LAB": lab, "CORP": corp} {
		cli(0, "user-store", "create", name, "--type", "ldap", "--url", d.URL, "--bind-dn", testpeer.ReaderDN,
			"--bind-password-file", file, "--order", map[string]string{"CORP": "1", "LAB": "2"}[name],
			"--user-base", "ou=people,"+testpeer.BaseDN, "--group-base", "ou=groups,"+testpeer.BaseDN, "--timeout", "2s",
			"--claim", "mail=email", "--claim", "displayName=name", "--claim", "employeeType=kind", "--role", "employees=clerk")
	}
	out := cli(0, "user-store", "check", "CORP", "--username", "alice")
	assert.Contains(t, out, "employees")
	assert.NotContains(t, out, "WRONG")
	// Check the message for each configuration error.
	cli(0, "user-store", "update", "CORP", "--replace-url", corp.TLSURL, "--bind-password-file", file)
	assert.Regexp(t, regexp.QuoteMeta("not for 127.0.0.1 but for "+testpeer.LDAPName)+"|authority", cli(1, "user-store", "check", "CORP"))
	cli(0, "user-store", "update", "CORP", "--server-name", testpeer.LDAPName, "--certificates-file", ca, "--bind-password-file", file)
	assert.NotContains(t, cli(0, "user-store", "check", "CORP"), "WRONG", "with name and authority")
	// Directory settings stay readable after a cluster key rotation.
	s.Await(200, "POST", "/admin/v1/cluster/keys/code/rotate", `{"emergency":true}`)
	cli(0, "user-store", "update", "CORP", "--timeout", "3s")
	assert.NotContains(t, cli(0, "user-store", "check", "CORP"), "WRONG", "after a rotation")

	ask := func(status int, name, password string) map[string]any {
		t.Helper()
		return s.webToken(status, "grant_type", "password", "username", name, "password", password, "scope", "openid email offline_access orders")
	}
	one := ask(200, "CORP/alice", phrase)
	me := s.As("Bearer "+one["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
	assert.Equal(t, "alice@example.com", me["email"])
	assert.Equal(t, "clerk", me["kind"])
	again := s.As("Bearer "+ask(200, `corp\ALICE`, phrase)["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
	assert.Equal(t, me["sub"], again["sub"], "two subjects of one person")
	other := s.As("Bearer "+ask(200, "LAB/alice", phrase)["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
	assert.NotEqual(t, me["sub"], other["sub"], "one subject of two people")
	ask(400, "CORP/dave", phrase) // built in, and in no directory
	ask(400, "alice", "wrong")
	// has no role for orders
	assert.ElementsMatch(t, []string{"openid", "email", "offline_access"}, strings.Fields(ask(200, "bob", phrase)["scope"].(string)))
	s.webToken(400, "grant_type", "password", "username", "bob", "password", phrase, "scope", "orders")
	// of the first store that has him
	bob := s.webToken(200, "grant_type", "password", "username", "bob", "password", phrase, "scope", "openid offline_access")

	// The login page, and the session that comes of it.
	page := s.SubmitForm(t, s.Open(t, authorizePath("scope", "openid email")), "username", "carol", "password", phrase)
	require.NotEmpty(t, page.RedirectQuery(t).Get("code"), "no code in %s", page.ExternalURL)
	s.redeem(200, page.ExternalURL.Query().Get("code"))

	corp.ReplaceCertificate(t, time.Now().Add(-time.Minute))
	assert.Contains(t, cli(1, "user-store", "check", "CORP"), "renew the certificate", "an expired certificate")
	cli(0, "user-store", "update", "CORP", "--replace-url", corp.URL, "--bind-password-file", file)

	// An unavailable server affects only its own users.
	corp.Kill()
	ask(503, "CORP/alice", phrase)
	ask(200, "LAB/alice", phrase)
	s.webToken(200, "grant_type", "password", "username", "dave", "password", phrase)
	s.webToken(503, "grant_type", "refresh_token", "refresh_token", bob["refresh_token"].(string))
	corp.Start(t)
	ask(200, "CORP/alice", phrase) // asks again while it is 503

	// Access removed in the directory ends at the next refresh.
	next := s.webToken(200, "grant_type", "refresh_token", "refresh_token", one["refresh_token"].(string))
	corp.ApplyLDIF(t, "dn: cn=staff,ou=groups,"+testpeer.BaseDN+"\nchangetype: modify\nreplace: member\nmember: uid=bob,ou=people,"+testpeer.BaseDN+"\n")
	next = s.webToken(200, "grant_type", "refresh_token", "refresh_token", next["refresh_token"].(string))
	assert.NotContains(t, next["scope"].(string), "orders", "the scope of a role that is gone stays")
	corp.ApplyLDIF(t, "dn: uid=alice,ou=people,"+testpeer.BaseDN+"\nchangetype: delete\n")
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", next["refresh_token"].(string))
	ask(400, "CORP/alice", phrase)
}

// TestHangingDirectoryHoldsNobodyUp makes a hundred logins wait for a hanging directory. Token requests,
// built-in users and other directories must keep working.
func TestHangingDirectoryHoldsNobodyUp(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()

	corp, lab := testpeer.StartLDAP(t, 0), testpeer.StartLDAP(t, 0)
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	s.patch("clients/web", 200,
		`{"grant_types":["password","client_credentials"],"scope":"read","skip_consent":true,"redirect_uris":[],"response_types":[]}`)
	for name, d := range map[string]*testpeer.Directory{"LAB": lab, "CORP": corp} {
		s.create("user-stores", map[string]any{
			"name": name, "type": "ldap", "order": map[string]int{"CORP": 1, "LAB": 2}[name], "urls": []string{d.URL},
			"bind_dn": testpeer.ReaderDN, "bind_password": testpeer.ReaderPassword,
			"user_base": "ou=people," + testpeer.BaseDN, "timeout": "30s",
		})
	}

	login := func(status int, name string) {
		t.Helper()
		s.webToken(status, "grant_type", "password", "username", name, "password", phrase)
	}
	login(200, "CORP/bob")

	goOn := corp.PauseServer(t)
	var waiting sync.WaitGroup
	var answered atomic.Int32
	for range 100 {
		waiting.Go(func() {
			form := url.Values{"grant_type": {"password"}, "username": {"CORP/bob"}, "password": {phrase}}
			if status, _ := statusAndBody(s.AsClient("web", s.secret).Send("POST", "/oauth2/token", form)); status != 503 && status != 200 {
				t.Errorf("of a directory that hangs: %d", status)
			}
			answered.Add(1)
		})
	}

	for range 200 {
		s.webToken(200, "grant_type", "client_credentials")
	}
	login(200, "LAB/bob")
	login(200, "alice")
	assert.NotEqualValues(t, 100, answered.Load(), "nobody waits any more: this has shown nothing")

	goOn()
	waiting.Wait()
	login(200, "CORP/bob")
}
