package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// wso2Fixture sends the requests of clients, scripts and gateways that were written for WSO2.
type wso2Fixture struct {
	*fixture
	secret string // of the client
	client string
}

// wso2Row is a row of the table in docs/reference/wso2.md. off checks the behavior without
// wso2_compatibility, and is nil if the setting has no effect.
type wso2Row struct {
	name    string
	off, on func(*wso2Fixture)
}

// postAsClient sends a form as the client.
func (m *wso2Fixture) postAsClient(status int, path string, pairs ...string) Response {
	m.t.Helper()
	return m.AsClient(m.client, m.secret).Expect(status, "POST", path, newForm(pairs...))
}

// clientToken returns an access token of the client itself.
func (m *wso2Fixture) clientToken() string {
	m.t.Helper()
	return m.postAsClient(200, "/oauth2/token", "grant_type", "client_credentials").Field("access_token")
}

func (m *wso2Fixture) userTokens(scope string) Response {
	m.t.Helper()
	return m.postAsClient(200, "/oauth2/token", "grant_type", "password", "username", "alice", "password", phrase, "scope", scope)
}

// sendAsScript sends the admin token as a Basic password, as WSO2 scripts do.
func (m *wso2Fixture) sendAsScript(status int, method, path, body string) Response {
	m.t.Helper()
	return m.AsClient("admin", m.node.AdminToken()).Expect(status, method, path, body)
}

func (m *wso2Fixture) expectEqual(what string, got, want any) {
	m.t.Helper()
	assert.Equal(m.t, want, got, what)
}

func (m *wso2Fixture) expectContains(w Response, texts ...string) {
	m.t.Helper()
	for _, text := range texts {
		assert.Contains(m.t, w.Body, text)
	}
}

// forTest returns a copy of m that reports failures to a subtest.
func (m *wso2Fixture) forTest(t *testing.T) *wso2Fixture {
	return &wso2Fixture{m.fixture.forTest(t), m.secret, m.client}
}

// TestWSO2Table tests each row of the table in docs/reference/wso2.md. Optional features must be rejected unless
// the tenant enables wso2_compatibility.
func TestWSO2Table(t *testing.T) {
	testsuite.JoinInPart(t, "directories")
	t.Parallel()
	s := newFixture(t)
	o := adminOf(t, s.node)
	o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"acme.com"}`)
	o.Expect(201, "POST", "/admin/v1/users", `{"username":"admin","password":"`+phrase+`","roles":["admin"]}`)
	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"scope_patterns":["device_.*"],
		"grant_types":["client_credentials","password","authorization_code","refresh_token","urn:ietf:params:oauth:grant-type:device_code","kerberos"]}`)
	m := &wso2Fixture{s, o.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"shop","scope":"openid read","introspection":"any","skip_consent":true,"access_token_lifetime":1800,
		"grant_types":["client_credentials","password","refresh_token","urn:ietf:params:oauth:grant-type:device_code","iwa:ntlm","kerberos"]}`).Field("client_secret"), "shop"}
	rows := append(append(wso2ProtocolRows(), wso2ClientRows()...), wso2ManagerRows()...)
	for _, row := range rows {
		if row.off != nil {
			t.Run(row.name+" is off by default", func(t *testing.T) { row.off(m.forTest(t)) })
		}
	}
	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"wso2_compatibility":true}`)
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) { row.on(m.forTest(t)) })
	}
}
