package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (s *fixture) createReadOnlyToken() *Client {
	return s.As("Bearer " + text(s.create("admin-tokens", object{"name": "audit", "read_only": true}), "token"))
}

// storeAsBefore writes a record as a release did that had no readers.
func (s *fixture) storeAsBefore(c command.Command) {
	s.t.Helper()
	result, err := s.node.Propose(s.t.Context(), c)
	require.NoError(s.t, err)
	require.NoError(s.t, result.Err())
}

// signInForReading returns the answer to alice's request for the readers' scope.
func (s *fixture) signInForReading(status int) *Client {
	s.t.Helper()
	s.patch("clients/web", 200, `{"grant_types":["password"],"redirect_uris":[],"response_types":[],"scope":"keyraft:read","skip_consent":true}`)
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	answer := s.webToken(status, "grant_type", "password", "username", "alice", "password", phrase, "scope", "keyraft:read")
	return s.As("Bearer " + text(answer, "access_token"))
}

func TestAReaderExportsAndPlansWhatAnAdministratorDoes(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	var calls atomic.Int32
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	t.Cleanup(receiver.Close)
	reader := s.createReadOnlyToken()
	assert.Equal(t, s.expectCLI(0, "export"), reader.expectCLI(0, "export"))

	secret := s.writeFile("whsec_" + strings.Repeat("A", 32))
	documents := `kind: Owner
name: git
---
kind: Webhook
name: chat
spec: {url: "` + receiver.URL + `/services/` + webhookKey + `", secret: {file: ` + secret + `}, events: [plan.delete]}
---
kind: Client
name: billing
spec: {grant_types: [client_credentials]}
`
	file := s.writeFile(documents)
	apply := []string{"apply", "-f", file}
	assert.Equal(t, s.expectCLI(3, append(apply, "--dry-run")...), reader.expectCLI(3, append(apply, "--dry-run")...))
	refused := reader.runCLI(apply...)
	assert.Contains(t, refused.out+refused.err, "may only read")
	s.Expect(404, "GET", "/admin/v1/clients/billing", nil)

	s.expectCLI(0, apply...)
	reader.expectCLI(0, append(apply, "--dry-run")...)
	assert.NotContains(t, reader.expectCLI(0, "export"), webhookKey)
	assert.Zero(t, calls.Load())
}

func TestAReaderCannotFindTheCredentialInAWebhooksURL(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const path = "/admin/v1/webhooks"
	address := "https://" + startServerThatHangsUp(t) + "/hooks?code=" + webhookKey
	s.create("webhooks", object{"name": "chat", "url": address, "enabled": false})
	reader := s.createReadOnlyToken()

	assert.Contains(t, s.Expect(200, "GET", path+"?search="+webhookKey, nil).Body, "chat")
	assert.NotContains(t, reader.Expect(200, "GET", path+"?search="+webhookKey, nil).Body, "chat")

	hidden := reader.Expect(200, "GET", path+"/chat", nil).Field("url")
	assert.Equal(t, address, s.Expect(200, "PATCH", path+"/chat", object{"url": hidden}).Field("url"))
	assert.Contains(t, s.Expect(400, "POST", path, object{"name": "copy", "url": hidden}).Body, "give the whole URL")
}

func TestAReaderFindsNoCredentialInAnOlderAuditRow(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	reader := s.createReadOnlyToken()
	s.create("webhooks", object{"name": "chat", "url": "https://" + startServerThatHangsUp(t) + "/?" + webhookKey, "enabled": false})
	reader.expectCLI(0, "audit", "verify")

	row := `{"actor":"token bootstrap","action":"create","kind":"webhook","after":{"url":"https://chat.example/?a\u0026` + webhookKey + `"}}`
	s.storeAsBefore(&command.AppendAudit{Tenant: "default", Rows: [][]byte{[]byte(row)}})
	for _, path := range []string{"/admin/v1/audit", "/admin/v1/audit/export", "/admin/v1/audit/feed", "/admin/v1/cluster/audit/feed"} {
		assert.Contains(t, s.Expect(200, "GET", path, nil).Body, webhookKey)
		assert.NotContains(t, reader.Expect(200, "GET", path, nil).Body, webhookKey)
	}
	got := reader.runCLI("audit", "verify")
	assert.Equal(t, 1, got.code)
	assert.Contains(t, got.err, "a reader cannot verify row")
	assert.Contains(t, got.err, "let an administrator verify")
	assert.NotContains(t, got.err, "tampered")
	s.expectCLI(0, "audit", "verify")
}

func TestAReadersDryRunWritesNowhereAndGivesNoSecretAway(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const stored = "the-secret-of-another-server"
	var isWatching atomic.Bool
	startServer := func(maySeeSecret bool) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, password, _ := r.BasicAuth(); isWatching.Load() {
				assert.Equal(t, "GET", r.Method, r.URL.Path)
				assert.True(t, maySeeSecret || !strings.Contains(password+r.Header.Get("Authorization"), stored), r.URL.Path)
			}
			w.WriteHeader(http.StatusNotFound)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	ours, hers := startServer(true), startServer(false)
	endpoints := func(at string) object {
		return object{"token": at + "/token", "register": at + "/register", "introspect": at + "/introspect"}
	}
	s.create("key-managers", object{
		"name": "corp", "type": "oidc", "issuer": ours, "endpoints": endpoints(ours),
		"certificates": object{"kind": "jwks", "value": ours + "/jwks"},
		"connection":   object{"client_id": "keyraft", "client_secret": stored},
	})
	s.create("trusted-issuers", object{"name": "ci", "issuer": ours + "/ci", "jwks_uri": ours + "/keys", "bearer_token": stored})
	s.create("identity-providers", object{"name": "staff", "issuer": ours + "/staff", "client_id": "keyraft", "client_secret": stored})
	app := apps + "/" + s.Expect(201, "POST", apps, object{"name": "Shop"}).Field("id")

	reader := s.createReadOnlyToken()
	inDryRun := "?dry_run_id=" + reader.Expect(201, "POST", "/admin/v1/dry-runs", nil).Field("id")
	isWatching.Store(true)
	reader.Expect(201, "POST", app+"/keys"+inDryRun, keyRequest("corp", "PRODUCTION"))
	reader.Expect(201, "POST", app+"/map-keys"+inDryRun,
		object{"key_manager": "corp", "key_type": "SANDBOX", "consumer_key": "shop", "consumer_secret": "a guess"})
	reader.Expect(201, "POST", "/admin/v1/webhooks"+inDryRun, object{"name": "mine", "url": hers})
	reader.Expect(400, "PATCH", "/admin/v1/key-managers/corp"+inDryRun, object{"endpoints": endpoints(hers)})
	reader.Expect(400, "PATCH", "/admin/v1/trusted-issuers/ci"+inDryRun, object{"jwks_uri": hers + "/keys"})
	reader.Expect(400, "PATCH", "/admin/v1/identity-providers/staff"+inDryRun, object{"issuer": hers})
	reader.Expect(204, "DELETE", app+inDryRun, nil)
}

func TestAReadersDryRunShowsNoKeyOfTheGateways(t *testing.T) {
	t.Parallel()
	reader := newFixture(t).createReadOnlyToken()
	id := reader.Expect(201, "POST", "/admin/v1/dry-runs", nil).Field("id")
	answer := reader.Expect(201, "POST", "/admin/v1/gateways?dry_run_id="+id, object{"name": "edge"})
	assert.Empty(t, secretsIn(answer.Body))
}

func TestAReaderGetsNoSoftwareStatement(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	client := proto.CloneOf(s.node.LocalView().Client("default", "web"))
	client.SoftwareStatement = "a.signed.statement"
	s.storeAsBefore(&command.PutClient{Client: client, Expect: client.GetGeneration()})

	reader := s.createReadOnlyToken()
	for _, path := range []string{"/admin/v1/clients", "/admin/v1/clients/web"} {
		assert.Contains(t, s.Expect(200, "GET", path, nil).Body, "a.signed.statement")
		assert.NotContains(t, reader.Expect(200, "GET", path, nil).Body, "a.signed.statement")
		assert.Contains(t, reader.Expect(200, "GET", path, nil).Body, `"client_id":"web"`)
	}
}

func TestAReadOnlyTokenCannotBeTheLastOneOfTheCluster(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createReadOnlyToken()
	s.Expect(409, "DELETE", "/admin/v1/admin-tokens/bootstrap", nil)
	s.Expect(400, "POST", "/admin/v1/admin-tokens", object{"read_only": true, "backup_only": true})
}

func TestTheReadersRoleGivesTheScopeUntilItIsTakenAway(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "reader"})
	s.patchUser("alice", object{"roles": []string{"reader", "admin"}})
	s.signInForReading(400)

	s.patch("roles/keyraft-reader", 200, `{"description":"Auditors"}`)
	s.patchUser("alice", object{"roles": []string{"keyraft-reader"}})
	alice := s.signInForReading(200)
	alice.Expect(200, "GET", "/admin/v1/users", nil)

	s.patchUser("alice", object{"roles": []string{}})
	alice.Expect(401, "GET", "/admin/v1/users", nil)
}

func TestAnOlderRoleOfTheReadersNameGivesNothing(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.storeAsBefore(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "keyraft-reader"}})
	s.patch("roles/keyraft-reader", 200, `{"description":"Reads our newsletter"}`)
	s.patchUser("alice", object{"roles": []string{"keyraft-reader"}})
	s.signInForReading(400)

	s.create("scopes", object{"name": "keyraft:read", "roles": []string{"keyraft-reader"}})
	s.signInForReading(200).Expect(200, "GET", "/admin/v1/users", nil)
}

func TestAnOlderScopeOfTheReadersNameOpensNothing(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "staff"})
	s.storeAsBefore(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "keyraft:read", Roles: []string{"staff"}}})
	s.patch("scopes/keyraft:read", 200, `{"description":"Our own"}`)
	s.patchUser("alice", object{"roles": []string{"staff"}})
	s.signInForReading(200).Expect(403, "GET", "/admin/v1/users", nil)
}

func TestAClientReadsOnlyIfItWasGivenTheBuiltInScope(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret := text(s.create("clients", object{"client_id": "job"}), "client_secret")
	read := func(status int) {
		t.Helper()
		token := s.AsClient("job", secret).Expect(200, "POST", "/oauth2/token", ownTokenForm+"&scope=keyraft:read").Field("access_token")
		s.As("Bearer "+token).Expect(status, "GET", "/admin/v1/users", nil)
		s.As("Bearer "+token).Expect(403, "POST", "/admin/v1/roles", object{"name": "mine"})
	}

	client := proto.CloneOf(s.node.LocalView().Client("default", "job"))
	client.Scopes = []string{"keyraft:read"}
	s.storeAsBefore(&command.PutClient{Client: client, Expect: client.GetGeneration()})
	s.patch("clients/job", 200, `{"client_name":"Job"}`)
	read(403)

	s.patch("clients/job", 200, `{"scope":"read"}`)
	s.patch("clients/job", 200, `{"scope":"keyraft:read"}`)
	s.patch("clients/job", 200, `{"client_name":"Audit"}`)
	read(200)
}

func TestThePortalOfAnOlderTenantLetsAReaderIn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("clients", object{
		"client_id": "keyraft-portal", "token_endpoint_auth_method": "none", "skip_consent": true, "scope": "keyraft:admin keyraft:applications",
		"grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{s.issuer + "/portal/callback"},
	})
	s.patchUser("alice", object{"roles": []string{"keyraft-reader", "developer"}})
	s.signInToPortal(s.Browser)
	expect := func(want int, method, path, body string) map[string]any {
		t.Helper()
		status, answer := sendAsPortal(t, s.Browser, method, path, body)
		require.Equal(t, want, status, "%s %s: %v", method, path, answer)
		return answer
	}

	assert.Equal(t, true, expect(200, "GET", "/portal/session", "")["read_only"])
	expect(200, "GET", "/admin/v1/users", "")

	// As a developer, she still changes only what is hers.
	others := apps + "/" + s.Expect(201, "POST", apps, object{"name": "Shop"}).Field("id")
	expect(200, "GET", others, "")
	expect(404, "PATCH", others, `{"description":"mine"}`)
	expect(201, "POST", apps, `{"name":"Mine"}`)
}
