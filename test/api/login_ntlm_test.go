package api

import (
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestActiveDirectory signs in users of a Samba domain with a password, Kerberos and
// NTLM. All three methods must give the same user.
func TestActiveDirectory(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartSamba(t)
	s := newFixtureWith(t, map[string]string{
		"dev": "true", "ntlm-helper": strings.Join(d.NTLMAuthCommand(t), ","), "ntlm-domain": d.Name,
	}, http.DefaultClient)
	s.create("roles", map[string]any{"name": "clerk"})
	s.create("scopes", map[string]any{"name": "orders", "roles": []string{"clerk"}})
	grants := `["password","kerberos","refresh_token"]`
	s.patch("tenants/default", 200, `{"grant_types":`+grants+`}`)
	s.patch("clients/web", 200,
		`{"grant_types":["password","kerberos","refresh_token","iwa:ntlm"],"redirect_uris":[],"response_types":[],"scope":"openid profile orders","skip_consent":true}`)
	s.create("user-stores", map[string]any{
		"name": d.Name, "type": "active_directory", "order": 1, "urls": []string{d.URL},
		"bind_dn": testpeer.DomainReader, "bind_password": testpeer.UserPassword,
		"user_base": testpeer.DomainBase, "group_base": testpeer.DomainBase, "timeout": "20s",
		"role_mapping": []map[string]string{{"remote": "clerks", "local": "clerk"}},
	})
	s.create("kerberos-realms", map[string]any{
		"name": d.Realm, "services": []string{"HTTP/localhost"}, "user_store": d.Name,
		"keytab": base64.StdEncoding.EncodeToString(d.ExportKeytab(t, "HTTP/localhost")),
	})
	who := func(token map[string]any) string {
		t.Helper()
		return s.As("Bearer "+token["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON["sub"].(string)
	}
	alice := who(s.webToken(200, "grant_type", "password", "username", d.Name+`\alice`, "password", phrase, "scope", "openid orders"))
	d.SignIn(t, "alice", "10m")
	again := who(s.webToken(200, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid orders"))
	assert.Equal(t, alice, again, "by a ticket she is somebody else")

	// The tenant must enable NTLM too.
	client := testpeer.NewNTLMClient(t, d.Name, "alice", phrase)
	s.webToken(400, "grant_type", "iwa:ntlm", "windows_token", client.NegotiateMessage(t))
	s.patch("tenants/default", 200, `{"grant_types":`+strings.Replace(grants, "]", `,"iwa:ntlm"]`, 1)+`}`)

	first := client.NegotiateMessage(t)
	answer := client.AuthenticateMessage(t, s.ntlmChallenge(first))
	ask := func(status int, message string) map[string]any {
		t.Helper()
		return s.webToken(status, "grant_type", "iwa:ntlm", "windows_token", message, "scope", "openid orders")
	}
	for name, change := range map[string]func(m []byte) []byte{
		"no signature":      func(m []byte) []byte { clear(m[72:88]); return m },
		"another version":   func(m []byte) []byte { m[64]++; return m },
		"a flag less":       func(m []byte) []byte { m[61] &^= 1 << 7; return m },
		"a length too long": func(m []byte) []byte { binary.LittleEndian.PutUint16(m[20:], 0xffff); return m },
		"half of it":        func(m []byte) []byte { return m[:len(m)/2] },
		"a response of v1":  func(m []byte) []byte { binary.LittleEndian.PutUint16(m[20:], 24); return m },
		"nobody":            func(m []byte) []byte { binary.LittleEndian.PutUint16(m[36:], 0); return m },
	} {
		message, err := base64.StdEncoding.DecodeString(answer)
		require.NoError(t, err)
		assert.Equal(t, "invalid_grant", ask(400, base64.StdEncoding.EncodeToString(change(message)))["error"], name)
	}
	got := ask(200, answer)
	assert.Equal(t, alice, who(got), "by NTLM she is somebody else, or gets no refresh token")
	assert.NotNil(t, got["refresh_token"], "by NTLM she is somebody else, or gets no refresh token")
	ask(400, answer) // once
	s.webToken(200, "grant_type", "refresh_token", "refresh_token", got["refresh_token"].(string))

	guess := testpeer.NewNTLMClient(t, d.Name, "alice", "a wrong phrase")
	ask(400, guess.AuthenticateMessage(t, s.ntlmChallenge(guess.NegotiateMessage(t))))
	old := testpeer.NewNTLMClient(t, d.Name, "alice", phrase, "client ntlmv2 auth=no")
	ask(400, old.AuthenticateMessage(t, s.ntlmChallenge(old.NegotiateMessage(t)))) // NTLMv1
	changed, err := base64.StdEncoding.DecodeString(client.NegotiateMessage(t))
	require.NoError(t, err)
	changed[39]++
	ask(400, client.AuthenticateMessage(t, s.ntlmChallenge(base64.StdEncoding.EncodeToString(changed)))) // the first message differs

	report := s.Send("POST", "/admin/v1/user-stores/"+d.Name+"/check", `{"username":"alice"}`).Body
	assert.Contains(t, report, "NTLM is weak")
	assert.NotContains(t, report, `"ok":false`)
	log := s.Send("GET", "/admin/v1/audit?limit=100", nil).Body
	assert.GreaterOrEqual(t, strings.Count(log, "login by NTLM"), 1, "the audit log has no login by NTLM")
	assert.Contains(t, log, d.Name+"/alice", "the audit log has no login by NTLM")

	// A user disabled in the domain cannot sign in by any method, even with an existing ticket.
	late := testpeer.NewNTLMClient(t, d.Name, "alice", phrase)
	answer = late.AuthenticateMessage(t, s.ntlmChallenge(late.NegotiateMessage(t)))
	kerberosTokens := s.webToken(200, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid")
	refresh := kerberosTokens["refresh_token"].(string)
	d.RunTool(t, "user", "disable", "alice")
	ask(400, answer)
	s.webToken(400, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid")
	s.webToken(400, "grant_type", "password", "username", d.Name+`\alice`, "password", phrase, "scope", "openid")
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", refresh)
	s.As("Bearer "+text(got, "access_token")).Expect(401, "GET", "/oauth2/userinfo", nil)
	d.RunTool(t, "user", "enable", "alice")
	back := testpeer.NewNTLMClient(t, d.Name, "alice", phrase)
	got = ask(200, back.AuthenticateMessage(t, s.ntlmChallenge(back.NegotiateMessage(t))))

	// What bob has prepared before his logins end is worth nothing afterwards.
	for _, ending := range []string{"/logins", ""} {
		d.SignIn(t, "bob", "10m")
		bob := who(s.webToken(200, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid"))
		held := testpeer.NewNTLMClient(t, d.Name, "bob", phrase)
		answer = held.AuthenticateMessage(t, s.ntlmChallenge(held.NegotiateMessage(t)))
		second := time.Now().Unix()
		testwait.Until(t, "the next second", func() bool { return time.Now().Unix() > second })
		require.Less(t, s.Send("DELETE", "/admin/v1/users/"+bob+ending, nil).Status, 300)
		ask(400, answer)
		s.webToken(400, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid")
	}

	// A recreated account is a different user, and the old ticket does not apply to it.
	ticket := func(status int) {
		t.Helper()
		s.webToken(status, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid")
	}
	d.SignIn(t, "bob", "10m")
	ticket(200)
	d.RunTool(t, "user", "delete", "bob")
	d.RunTool(t, "user", "create", "bob", phrase)
	ticket(400)
	d.SignIn(t, "bob", "10m")
	ticket(200)

	// Each token ends with the provider that it came from.
	byTicket := s.webToken(200, "grant_type", "kerberos", "kerberos_realm", d.Realm, "kerberos_token", d.Token(t), "scope", "openid")
	s.Await(204, "DELETE", "/admin/v1/kerberos-realms/"+d.Realm, nil)
	s.As("Bearer "+text(byTicket, "access_token")).Expect(401, "GET", "/oauth2/userinfo", nil)
	who(got)
	s.Await(204, "DELETE", "/admin/v1/user-stores/"+d.Name, nil)
	s.As("Bearer "+text(got, "access_token")).Expect(401, "GET", "/oauth2/userinfo", nil)
}

// TestHangingDomainHoldsNobodyUp checks that tokens are still issued while the domain hangs. NTLM logins
// above the limit are rejected immediately.
func TestHangingDomainHoldsNobodyUp(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	client := testpeer.NewNTLMClient(t, "LAB", "alice", phrase)
	s := newFixtureWith(t, map[string]string{"dev": "true", "ntlm-helper": "/bin/sh,-c,sleep 600", "ntlm-domain": "LAB"}, http.DefaultClient)
	s.patch("tenants/default", 200, `{"grant_types":["client_credentials","iwa:ntlm"]}`)
	s.patch("clients/web", 200, `{"grant_types":["client_credentials","iwa:ntlm"],"redirect_uris":[],"response_types":[]}`)
	s.create("user-stores", map[string]any{
		"name": "LAB", "type": "active_directory", "order": 1, "urls": []string{"ldap://127.0.0.1:1"}, "user_base": testpeer.DomainBase,
	})
	form := url.Values{
		"grant_type": {"iwa:ntlm"}, "windows_token": {client.AuthenticateMessage(t, s.ntlmChallenge(client.NegotiateMessage(t)))},
	}.Encode()
	var waiting sync.WaitGroup
	for range 100 {
		waiting.Go(func() {
			status, text := statusAndBody(s.AsClient("web", s.secret).Send("POST", "/oauth2/token", form))
			assert.Equal(t, 503, status, "of a domain that hangs: %s", text)
		})
	}
	for range 50 {
		s.webToken(200, "grant_type", "client_credentials")
	}
	waiting.Wait()
	s.webToken(200, "grant_type", "client_credentials")
}

func TestNTLMTakesOnlyTheConfiguredDomain(t *testing.T) {
	t.Parallel()
	s := newFixtureWith(t, map[string]string{"dev": "true", "ntlm-helper": "/bin/sh,-c,exit 1", "ntlm-domain": "LAB"}, http.DefaultClient)
	s.patch("tenants/default", 200, `{"grant_types":["iwa:ntlm"]}`)
	s.patch("clients/web", 200, `{"grant_types":["iwa:ntlm"],"redirect_uris":[],"response_types":[]}`)
	for i, name := range []string{"LAB", "SALES"} {
		s.create("user-stores", object{
			"name": name, "type": "active_directory", "order": i + 1, "urls": []string{"ldap://127.0.0.1:1"}, "user_base": testpeer.DomainBase,
		})
	}
	signIn := func(domain string) int {
		form := newForm("grant_type", "iwa:ntlm", "windows_token", s.forgeNTLMResponse(domain, "alice"))
		return s.AsClient("web", s.secret).Send("POST", "/oauth2/token", form).Status
	}
	assert.Equal(t, 503, signIn("LAB"), "the helper is asked, and fails")
	assert.Equal(t, 400, signIn("SALES"), "the helper is not asked")
}

// forgeNTLMResponse answers a new challenge with a well-formed message that proves nothing (MS-NLMP §2.2.1.3). The names are ASCII.
func (s *fixture) forgeNTLMResponse(domain, user string) string {
	s.t.Helper()
	const flags = "\x01\x00\x08\x00" // Unicode and extended session security
	first := base64.StdEncoding.EncodeToString([]byte("NTLMSSP\x00\x01\x00\x00\x00" + flags))
	challenge, err := base64.StdEncoding.DecodeString(s.ntlmChallenge(first))
	require.NoError(s.t, err)
	targetInfo := string(challenge[binary.LittleEndian.Uint32(challenge[44:]):])
	message := make([]byte, 88)
	copy(message, "NTLMSSP\x00\x03")
	copy(message[60:], flags)
	copy(message[72:], "a signature")
	addField := func(at int, value string) {
		binary.LittleEndian.PutUint16(message[at:], uint16(len(value)))
		binary.LittleEndian.PutUint32(message[at+4:], uint32(len(message)))
		message = slices.Concat(message, []byte(value))
	}
	toUTF16 := func(name string) string { return strings.Join(strings.Split(name, ""), "\x00") + "\x00" }
	addField(20, strings.Repeat("\x01", 44)+targetInfo)
	addField(28, toUTF16(domain))
	addField(36, toUTF16(user))
	return base64.StdEncoding.EncodeToString(message)
}

// ntlmChallenge sends the first NTLM message and returns the server's challenge.
func (s *fixture) ntlmChallenge(first string) string {
	s.t.Helper()
	form := url.Values{"grant_type": {"iwa:ntlm"}, "windows_token": {first}}
	resp := s.AsClient("web", s.secret).Send("POST", "/oauth2/token", form)
	challenge, ok := strings.CutPrefix(resp.Header.Get("WWW-Authenticate"), "NTLM ")
	require.Equal(s.t, 400, resp.Status, "%v", resp.Header)
	require.True(s.t, ok)
	return challenge
}
