package api

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// newDirectoryFixture returns a node whose client "web" may use the password grant, and whose accounts lock
// after three wrong passwords.
func newDirectoryFixture(t *testing.T) *fixture {
	t.Helper()
	s := newFixture(t)
	const grants = `"grant_types":["password","refresh_token","authorization_code"]`
	s.patch("tenants/default", 200, `{`+grants+`,"lockout_failures":3}`)
	s.patch("clients/web", 200, `{`+grants+`,"scope":"openid offline_access orders","skip_consent":true}`)
	s.create("roles", map[string]any{"name": "clerk"})
	s.create("scopes", map[string]any{"name": "orders", "roles": []string{"clerk"}, "claims": []string{"ad_sid", "ad_guid", "photo"}})
	return s
}

func (s *fixture) passwordLogin(status int, name, password, scope string) map[string]any {
	s.t.Helper()
	return s.webToken(status, "grant_type", "password", "username", name, "password", password, "scope", scope)
}

func (s *fixture) addOpenLDAP(d *testpeer.Directory) {
	s.t.Helper()
	s.create("user-stores", map[string]any{
		"name": "CORP", "type": "openldap", "urls": []string{d.URL}, "bind_dn": testpeer.ReaderDN,
		"bind_password": testpeer.ReaderPassword, "timeout": "30s",
		"user_base": "ou=people," + testpeer.BaseDN, "group_base": "ou=groups," + testpeer.BaseDN,
	})
}

// TestDirectoryAccountStatusIsShown checks what users and administrators see of an account's status in a real
// OpenLDAP.
func TestDirectoryAccountStatusIsShown(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartLDAP(t, 0)
	s := newDirectoryFixture(t)
	s.addOpenLDAP(d)
	set := func(user, name, value string) {
		d.ApplyLDIF(t, fmt.Sprintf("dn: uid=%s,ou=people,%s\nchangetype: modify\nreplace: %[3]s\n%[3]s: %[4]s\n", user, testpeer.BaseDN, name, value))
	}
	s.patch("user-stores/CORP", 400, `{"password_change_url":"javascript:alert(1)"}`)
	s.patch("user-stores/CORP", 400, `{"claim_mapping":[{"remote":"userPassword","local":"hash"}]}`)
	s.expectCLI(0, "user-store", "update", "CORP", "--password-change-url", "https://password.example/")

	set("bob", "pwdReset", "TRUE")
	page := s.SubmitForm(t, s.Open(t, authorizePath("scope", "openid")), "username", "bob", "password", phrase)
	assert.Nil(t, page.ExternalURL)
	assert.Contains(t, page.Text, "you must change it")
	assert.Contains(t, page.Text, `href="https://password.example/"`)
	page = s.SubmitForm(t, page, "username", "bob", "password", "wrong")
	assert.NotContains(t, page.Text, "password.example", "a wrong password reveals the status of the account")
	for range 5 {
		got := s.passwordLogin(400, "bob", phrase, "openid")
		assert.Contains(t, fmt.Sprint(got["error_description"]), "change it at https://password.example/", "the password grant")
	}
	set("bob", "pwdReset", "FALSE")
	s.passwordLogin(200, "bob", phrase, "openid") // the right passwords have not locked the account

	// carol has no record at first. Her address is a second login name, with its own counter.
	for _, row := range []struct{ typed, unlocked string }{
		{"carol", "@CORP/carol"}, {"carol", "@carol"}, {"carol", "@carol@example.com"},
		{"carol@example.com", "@carol"}, {"carol@example.com", "by ID"},
	} {
		for range 3 {
			s.passwordLogin(400, row.typed, "wrong", "openid")
		}
		s.passwordLogin(400, row.typed, phrase, "openid")
		if row.unlocked == "by ID" {
			row.unlocked = s.userID("CORP/carol")
		}
		s.expectCLI(0, "user", "unlock", "--", row.unlocked)
		s.passwordLogin(200, row.typed, phrase, "openid")
	}
	s.expectCLI(1, "user", "unlock", "@nobody")

	wiki := testsaml.New(t, "https://wiki.example")
	s.addServiceProvider(wiki, false)
	nameIn(t, s.SubmitForm(t, s.askSAML(wiki, ""), "username", "carol", "password", phrase))
	tokens := s.passwordLogin(200, "carol", phrase, "openid offline_access")
	set("carol", "pwdEndTime", "20200101000000Z")
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", tokens["refresh_token"].(string))
	s.expectSAMLOutcome("the session of an account that has ended", s.askSAML(wiki, ""), "page")
}

func TestARefusalOfTheDirectoryEndsAccessTokensToo(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartLDAP(t, 0)
	s := newDirectoryFixture(t)
	s.addOpenLDAP(d)
	setEnd := func(year string) {
		d.ApplyLDIF(t, "dn: uid=bob,ou=people,"+testpeer.BaseDN+"\nchangetype: modify\nreplace: pwdEndTime\npwdEndTime: "+year+"0101000000Z\n")
	}
	bob, carol := s.passwordLogin(200, "bob", phrase, "openid offline_access"), s.passwordLogin(200, "carol", phrase, "openid offline_access")
	setEnd("2020")
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(bob, "refresh_token"))
	assert.True(t, s.isRevoked(text(bob, "access_token")))
	setEnd("2200")
	s.passwordLogin(200, "bob", phrase, "openid")

	s.patch("user-stores/CORP", 200, `{"user_filter":"(objectClass=device)"}`)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(carol, "refresh_token"))
	assert.False(t, s.isRevoked(text(carol, "access_token")), "a filter that finds nobody is a mistake")
}

// newAssertedDirectory returns a node whose users bob and carol have signed in, and an issuer whose assertions name such users.
func newAssertedDirectory(t *testing.T) (*fixture, *testpeer.Directory, func(name string) string) {
	d, idp, s := testpeer.StartLDAP(t, 0), testpeer.NewIssuer(t, "idp", "none"), newDirectoryFixture(t)
	s.addOpenLDAP(d)
	s.passwordLogin(200, "bob", phrase, "openid")
	s.passwordLogin(200, "carol", phrase, "openid")
	s.patch("tenants/default", 200, `{"grant_types":null}`)
	s.create("trusted-issuers", object{
		"issuer": idp.URL, "jwks_uri": idp.URL + "/jwks", "audiences": []string{"sts"}, "map_to_user": true, "token_exchange": true,
	})
	return s, d, func(name string) string {
		return idp.Token("k1", object{"sub": "CORP/" + name, "aud": "sts", "scp": nil, "exp": time.Now().Unix() + 200})
	}
}

func TestTheOldNameOfARenamedUserDoesNotLeadToHer(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s, d, assertionOf := newAssertedDirectory(t)
	gate := s.createMachine("gate", object{
		"grant_types": []string{agentExchange, "urn:openid:params:grant-type:ciba"}, "scope": "openid", "skip_consent": true,
		"backchannel_token_delivery_mode": "poll",
	})
	exchange := agentExchangeForm(assertionOf("bob"), "subject_token_type", agentJWT)
	gate.Await(200, "POST", "/oauth2/token", exchange)
	gate.Await(200, "POST", "/oauth2/bc-authorize", "scope=openid&login_hint=CORP/carol")
	// Only LDAP allows carol's new name, so she gets a placeholder, which alice tries to take.
	placeholder := "formerly-" + s.userID("CORP/carol")
	for old, next := range map[string]string{"bob": "bob.smith", "carol": "carol smith", "alice": placeholder} {
		d.ApplyLDIF(t, "dn: uid="+old+",ou=people,"+testpeer.BaseDN+"\nchangetype: modrdn\nnewrdn: uid="+next+"\ndeleteoldrdn: 1\n")
	}
	s.patch("tenants/default", 200, `{"grant_types":["password","`+agentExchange+`","urn:openid:params:grant-type:ciba"]}`)
	s.passwordLogin(400, "CORP/"+placeholder, phrase, "openid")
	gate.Expect(400, "POST", "/oauth2/token", exchange)
	assert.Equal(t, "unknown_user_id", gate.Expect(400, "POST", "/oauth2/bc-authorize", "scope=openid&login_hint=CORP/carol").Field("error"))
	gate.Await(200, "POST", "/oauth2/token", agentExchangeForm(assertionOf("bob.smith"), "subject_token_type", agentJWT))
}

func TestAUserWhomHerDirectoryHasDeletedIsNoActor(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s, d, assertionOf := newAssertedDirectory(t)
	gate := s.createMachine("gate", object{"grant_types": []string{agentExchange}, "skip_consent": true})
	exchange := agentExchangeForm(assertionOf("carol"), "subject_token_type", agentJWT,
		"actor_token", assertionOf("bob"), "actor_token_type", agentJWT)
	gate.Await(200, "POST", "/oauth2/token", exchange)
	d.ApplyLDIF(t, "dn: uid=bob,ou=people,"+testpeer.BaseDN+"\nchangetype: delete\n")
	assert.Equal(t, "invalid_request", gate.Expect(400, "POST", "/oauth2/token", exchange).Field("error"))
}

// The limit of 500 results is the default of OpenLDAP 2.5 (slapd.conf(5), sizelimit), and counts across pages.
func TestNoOddEntryKeepsALostRole(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	const bob = "uid=bob,ou=people," + testpeer.BaseDN
	modify := func(change string) string { return "dn: " + bob + "\nchangetype: modify\n" + change + "\n\n" }
	addGroup := func(name any) string {
		return fmt.Sprintf("dn: cn=%v,ou=groups,%s\nobjectClass: groupOfNames\nmember: %s\n\n", name, testpeer.BaseDN, bob)
	}
	var groups, values strings.Builder
	for i := range 501 {
		groups.WriteString(addGroup(i))
	}
	for _, letter := range []string{"a", "b", "c"} {
		values.WriteString(modify("add: givenName\ngivenName: " + strings.Repeat(letter, 3<<20)))
	}
	for name, c := range map[string]struct {
		ldif         string
		staysEnabled bool
	}{
		"an invalid name": {modify("replace: carLicense\ncarLicense: bob smith"), true},
		"no name":         {modify("delete: carLicense"), false},
		"too many groups": {groups.String(), false},
		"too large":       {values.String(), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := testpeer.StartLDAP(t, 0)
			s := newDirectoryFixture(t)
			s.addOpenLDAP(d)
			addName := modify("add: carLicense\ncarLicense: bob")
			d.ApplyLDIF(t, addName+strings.ReplaceAll(addName, "bob", "carol")+addGroup("tellers"))
			s.patch("user-stores/CORP", 200, `{"login_attributes":["carLicense"],"role_mapping":[{"remote":"tellers","local":"clerk"}],
				"bind_dn":"uid=carol,ou=people,`+testpeer.BaseDN+`","bind_password":"`+phrase+`"}`)
			token, id := text(s.passwordLogin(200, "bob", phrase, "openid orders"), "access_token"), s.userID("CORP/bob")
			s.createApp("Orders", object{"owner": id})

			d.ApplyLDIF(t, c.ldif+"dn: cn=tellers,ou=groups,"+testpeer.BaseDN+"\nchangetype: delete\n")
			assert.NoError(t, s.node.RecheckOwners(t.Context()))
			assert.True(t, s.isRevoked(token))
			assert.Equal(t, c.staysEnabled, s.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["enabled"])
			s.passwordLogin(200, "carol", phrase, "openid")
		})
	}
}

func TestAUIDOfTwoUsersGivesNoPOSIXGroup(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartLDAP(t, 0)
	s := newDirectoryFixture(t)
	s.addOpenLDAP(d)
	s.patch("user-stores/CORP", 200, `{"login_attributes":["cn","sn"],"role_mapping":[{"remote":"wheel","local":"clerk"}]}`)
	addUser := func(cn, sn, uid string) {
		d.ApplyLDIF(t, fmt.Sprintf("dn: cn=%s,ou=people,%s\nobjectClass: inetOrgPerson\nsn: %s\nuid: %s\nuserPassword: %s\n",
			cn, testpeer.BaseDN, sn, uid, phrase))
	}
	d.ApplyLDIF(t, "dn: cn=wheel,ou=groups,"+testpeer.BaseDN+"\nobjectClass: posixGroup\ngidNumber: 10\nmemberUid: ann\nmemberUid: t\tab\n")
	addUser("ann", "first", "ann")
	s.passwordLogin(200, "ann", phrase, "orders")
	addUser("eve", "second", "ann")
	assert.Equal(t, "invalid_scope", s.passwordLogin(400, "eve", phrase, "orders")["error"])
	addUser("tab", "tab", "t\tab")
	assert.Equal(t, "invalid_scope", s.passwordLogin(400, "tab", phrase, "orders")["error"], "no POSIX name")

	addUser("no name", "third", "third")
	assert.Equal(t, "invalid_grant", s.passwordLogin(400, "third", phrase, "openid")["error"], "an invalid name is no outage")
}

func TestOwnerIsDisabledWhileHerDirectoryRefusesHer(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartLDAP(t, 0)
	s := newDirectoryFixture(t)
	s.addOpenLDAP(d)
	s.passwordLogin(200, "bob", phrase, "openid")
	app := s.createApp("Orders", object{"owner": s.userID("CORP/bob")})
	setEnd := func(year string) {
		d.ApplyLDIF(t, "dn: uid=bob,ou=people,"+testpeer.BaseDN+"\nchangetype: modify\nreplace: pwdEndTime\npwdEndTime: "+year+"0101000000Z\n")
	}
	isSuspended := func() bool { return s.Expect(200, "GET", app, nil).JSON["suspended"] == true }
	assert.NoError(t, s.node.RecheckOwners(t.Context()))
	assert.False(t, isSuspended())

	setEnd("2020")
	assert.NoError(t, s.node.RecheckOwners(t.Context()))
	assert.True(t, isSuspended())

	setEnd("2200")
	s.passwordLogin(200, "bob", phrase, "openid")
	assert.False(t, isSuspended())

	s.patch("user-stores/CORP", 400, `{"id_attribute":"uid"}`)
	s.patch("user-stores/CORP", 200, `{"login_attributes":["carLicense"]}`)
	assert.ErrorContains(t, s.node.RecheckOwners(t.Context()), "find nobody", "no entry has that attribute")
	s.patch("user-stores/CORP", 200, `{"login_attributes":null,"user_filter":"(objectClass=device)"}`)
	assert.ErrorContains(t, s.node.RecheckOwners(t.Context()), "find nobody")
	s.patch("user-stores/CORP", 200, `{"bind_password":"wrong"}`)
	assert.Error(t, s.node.RecheckOwners(t.Context()))
	assert.False(t, isSuspended(), "a directory that does not tell disables nobody")
}

// TestUserKeepsHundredsOfGroups checks that a user keeps all of 275 groups, and that the limit for roles is reported.
func TestUserKeepsHundredsOfGroups(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartLDAP(t, 0)
	s := newDirectoryFixture(t)
	s.addOpenLDAP(d)
	var ldif strings.Builder
	for i := range 275 {
		fmt.Fprintf(&ldif, "dn: cn=g%03d,ou=groups,%s\nobjectClass: groupOfNames\ncn: g%03[1]d\nmember: uid=bob,ou=people,%[2]s\n\n", i, testpeer.BaseDN)
		group := map[string]any{"name": fmt.Sprintf("CORP/g%03d", i)}
		if i == 274 {
			group["roles"] = []string{"clerk"}
		}
		s.create("groups", group)
	}
	d.ApplyLDIF(t, ldif.String())
	tokens := s.passwordLogin(200, "bob", phrase, "openid orders offline_access")
	bob := "users/" + s.userID("CORP/bob")
	s.patch(bob, 200, `{"second_factor":false}`)
	groups, _ := s.Await(200, "GET", "/admin/v1/"+bob, nil).JSON["groups"].([]any)
	assert.Len(t, groups, 275)

	var mapping []string
	for i := range 500 {
		s.create("roles", map[string]any{"name": fmt.Sprintf("%080d", i)})
		mapping = append(mapping, fmt.Sprintf(`{"remote":"g000","local":"%080d"}`, i))
	}
	s.patch("user-stores/CORP", 200, `{"role_mapping":[`+strings.Join(mapping, ",")+`]}`)
	got := s.passwordLogin(400, "bob", phrase, "openid")
	assert.Contains(t, fmt.Sprint(got["error_description"]), "more groups or roles", "a record that is too large")
	assert.Contains(t, s.expectCLI(1, "user-store", "check", "CORP", "--username", "bob"), "WRONG  record of bob")
	assert.False(t, s.isRevoked(text(tokens, "access_token")))
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(tokens, "refresh_token"))
	assert.True(t, s.isRevoked(text(tokens, "access_token")), "his roles can no longer be kept up to date")
}

// TestSamba checks the answers of a real Samba domain controller.
func TestSamba(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartSamba(t)
	s := newDirectoryFixture(t)
	s.create("user-stores", map[string]any{
		"name": d.Name, "type": "samba", "urls": []string{d.URL}, "bind_dn": testpeer.DomainReader,
		"bind_password": testpeer.UserPassword, "timeout": "30s",
		"user_base": testpeer.DomainBase, "group_base": testpeer.DomainBase,
		"role_mapping": []map[string]string{{"remote": "Domain Users", "local": "clerk"}},
		"claim_mapping": []map[string]string{
			{"remote": "objectSid", "local": "ad_sid"}, {"remote": "objectGUID", "local": "ad_guid"}, {"remote": "thumbnailPhoto", "local": "photo"},
		},
	})
	set := func(user, name, value string) {
		d.ApplyLDIF(t, fmt.Sprintf("dn: cn=%s,cn=users,%s\nchangetype: modify\nreplace: %[3]s\n%[3]s:%[4]s\n", user, testpeer.DomainBase, name, value))
	}
	check := func(code int, user, want string) {
		t.Helper()
		assert.Contains(t, s.expectCLI(code, "user-store", "check", d.Name, "--username", user), want)
	}

	set("alice", "thumbnailPhoto", ": /9j/4A==")
	tokens := s.passwordLogin(200, "LAB/alice", phrase, "openid orders") // the role comes from the primary group
	me := s.As("Bearer "+tokens["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
	output := testpeer.Run(t, nil, testsuite.Program(t, "samba-tool", "samba"), "user", "show", "alice", "--configfile="+d.ConfigPath())
	assert.Contains(t, output, fmt.Sprintf("objectSid: %s\n", me["ad_sid"]))
	assert.Contains(t, output, fmt.Sprintf("objectGUID: %s\n", me["ad_guid"]))
	assert.Equal(t, "/9j/4A==", me["photo"])
	check(0, "alice", "in 3 groups") // clerks, Domain Users, and Users, which contains Domain Users
	set("alice", "thumbnailPhoto", ": "+base64.StdEncoding.EncodeToString(make([]byte, 10_000)))
	check(1, "alice", "too large or malformed: photo")

	set("bob", "pwdLastSet", " 0")
	for range 5 {
		got := s.passwordLogin(400, "bob", phrase, "openid")
		assert.Contains(t, fmt.Sprint(got["error_description"]), "must be changed first", "the right password")
	}
	got := s.passwordLogin(400, "bob", "wrong", "openid")
	assert.NotContains(t, fmt.Sprint(got["error_description"]), "changed", "a wrong password")
	check(1, "bob", "WRONG  password of bob")
	set("bob", "pwdLastSet", " -1")
	s.passwordLogin(200, "bob@lab.example", phrase, "openid")

	s.patch("user-stores/"+d.Name, 200, fmt.Sprintf(`{"urls":[%q],"server_name":"dc1.lab.example","bind_password":%q}`, d.TLSURL, testpeer.UserPassword))
	check(1, "bob", "set tls certfile")
}

// TestTicketsAtEveryLoginPage checks that a Kerberos ticket signs a user in outside of the
// authorization endpoint, too.
func TestTicketsAtEveryLoginPage(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()

	kdc := testpeer.StartKDC(t, "")
	s := newFixture(t)
	wiki := testsaml.New(t, "https://wiki.example")
	s.addServiceProvider(wiki, false)
	s.create("kerberos-realms", map[string]any{
		"name": kdc.Realm, "services": []string{"HTTP/localhost"},
		"keytab": base64.StdEncoding.EncodeToString(kdc.ExportKeytab(t, "HTTP/localhost")), "spnego": true,
	})
	kdc.SignIn(t, "alice", "1h")

	// visit follows redirects with one curl for each, because curl sends a ticket only once.
	visit := func(path string) string {
		jar := filepath.Join(t.TempDir(), "cookies")
		next := strings.Replace(s.node.URL, "127.0.0.1", "localhost", 1) + path
		for range 10 {
			page, to, _ := strings.Cut(kdc.RunCurl(t, "-c", jar, "-b", jar, "-w", "\nnext=%{redirect_url}", next), "next=")
			if next = to; next != "" {
				continue
			}
			if m := regexp.MustCompile(`name="SAMLResponse" value="([^"]*)"`).FindStringSubmatch(page); m != nil {
				response, _ := base64.StdEncoding.DecodeString(strings.ReplaceAll(m[1], "&#43;", "+"))
				return string(response)
			}
			return page
		}
		t.Fatalf("%s redirects without end", path)
		return ""
	}

	ask := func(attributes, children string) string {
		return unsignedRedirect(t, authnRequest(wiki, attributes, children))
	}

	for _, row := range []struct{ name, path, want string }{
		{"the account page", "/account", "Where you are signed in"},
		{"the page for CIBA requests", "/requests", "EXAMPLE.COM/alice"},
		{"a SAML application", ask("", ""), classPrefix + "Kerberos"},
		{"a SAML application that wants a ticket", ask("", requestedContext("exact", classPrefix+"Kerberos")), classPrefix + "Kerberos"},
		{"a SAML application that wants a password", ask("", requestedContext("exact", classPassword)), "needs a login with your password"},
		{"ForceAuthn", ask(`ForceAuthn="true"`, ""), `name="password"`},
	} {
		assert.Contains(t, visit(row.path), row.want, "%s lacks %q", row.name, row.want)
	}
}

func TestALoginWithoutAPasswordAsksTheDirectoryToo(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartLDAP(t, 0)
	p, s, key := newFakeProvider(t, nil), newFixture(t, namedIssuer), &testfactor.Authenticator{Origin: namedIssuer}
	for _, f := range []*fixture{p.fixture, s} {
		f.addOpenLDAP(d)
		expectAccountPage(t, f.SubmitForm(t, f.Open(t, "/account"), "username", "bob", "password", phrase))
	}
	p.respond(p.Open(t, findLink(t, p.Open(t, "/account/connect?provider=corp"), "token=")), object{"sub": "b", "auth_time": time.Now().Unix()})
	page := s.Open(t, "/account/passkey")
	s.SubmitTo(t, page, "/account/passkey", "answer", key.Create(t, page.FormTo(t, "/account/passkey").Data["options"]))
	for _, year := range []string{"2200", "2020", "2200"} {
		d.ApplyLDIF(t, "dn: uid=bob,ou=people,"+testpeer.BaseDN+"\nchangetype: modify\nreplace: pwdEndTime\npwdEndTime: "+year+"0101000000Z\n")
		p.Browser = p.newBrowser()
		s.Browser = s.newBrowser()
		p.followButton(p.Open(t, "/account"), object{"sub": "b", "auth_time": time.Now().Unix()})
		assert.Equal(t, year == "2020", asksPassword(p.Open(t, "/account")), "a linked account, %s", year)
		page = s.Open(t, "/account")
		s.SubmitTo(t, page, "/passkey", "answer", key.Get(t, page.FormTo(t, "/passkey").Data["options"]))
		assert.Equal(t, year == "2020", asksPassword(s.Open(t, "/account")), "a passkey, %s", year)
	}
}

func TestTheCheckWarnsOfAFilterThatHidesLockedUsers(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s := newFixture(t)
	s.addOpenLDAP(testpeer.StartLDAP(t, 0))
	assert.NotContains(t, s.Send("POST", "/admin/v1/user-stores/CORP/check", `{}`).Body, "wrong passwords")
	s.patch("user-stores/CORP", 200, `{"user_filter":"(&(objectClass=person)(!(pwdaccountlockedtime=*)))"}`)
	assert.Contains(t, s.Send("POST", "/admin/v1/user-stores/CORP/check", `{}`).Body, "wrong passwords")
}

func TestLoginsFollowARestoredUserStore(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s := newDirectoryFixture(t)
	s.addOpenLDAP(testpeer.StartLDAP(t, 0))
	backup := s.takeBackup()
	s.patch("user-stores/CORP", 200, `{"user_filter":"(objectClass=device)"}`)
	s.passwordLogin(400, "bob", phrase, "openid")
	s.restoreBackup(backup, "?exact=true")
	s.passwordLogin(200, "bob", phrase, "openid")
}
