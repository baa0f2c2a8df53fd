package api

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	josejwt "github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestSecurityEventsAreAudited checks that security events are audited with actor, action and origin, for every
// kind of caller.
func TestSecurityEventsAreAudited(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	// Account changes by a user, and password guesses by an attacker.
	_, _, codes := s.enrollFactors()
	stranger := s.newBrowser()
	stranger.SubmitForm(t, stranger.Open(t, "/account"), "username", "alice", "password", "wrong")
	stranger.SubmitForm(t, stranger.Open(t, "/account"), "username", "nobody-here", "password", "wrong")
	// A password alone signs nobody in who has a second factor.
	s.Await(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","authorization_code","refresh_token","client_credentials"]}`)
	old := s.create("clients", map[string]any{"client_id": "old", "grant_types": []string{"password"}})["client_secret"].(string)
	got := s.AsClient("old", old).Await(400, "POST", "/oauth2/token",
		newForm("grant_type", "password", "username", "alice", "password", phrase))
	assert.Contains(t, got.Body, "second factor", "the password grant")
	// One client revokes a token, and one presents a wrong secret.
	id, secret := s.node.Ready["client_id"], s.node.Ready["client_secret"]
	token := s.AsClient(id, secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").JSON["access_token"].(string)
	s.AsClient(id, secret).Await(200, "POST", "/oauth2/revoke", "token="+url.QueryEscape(token))
	s.AsClient(id, "wrong").Await(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	// A developer's keys, and secrets that an operator replaces.
	auth := "Bearer " + s.node.AdminToken()
	app := s.As(auth).Await(201, "POST", "/devportal/v1/applications", `{"name":"Shop"}`).JSON["id"].(string)
	key := s.As(auth).Await(201, "POST", "/devportal/v1/applications/"+app+"/keys", `{"key_type":"SANDBOX","grant_types":["client_credentials"]}`).JSON
	at := "/devportal/v1/applications/" + app + "/keys/" + key["id"].(string)
	renewed := s.As(auth).Await(200, "POST", at+"/regenerate-secret", `{}`).JSON
	s.As(auth).Await(204, "DELETE", at, nil)
	s.As(auth).Await(200, "POST", "/admin/v1/clients/web/secret", `{}`)
	s.As(auth).Await(200, "POST", "/admin/v1/keys/rotate", `{}`)
	s.As(auth).Await(200, "POST", "/admin/v1/revocations?force=true", `{"subject":"somebody"}`)
	s.node.Events.Flush(t.Context())

	log := s.runCLI("audit", "export")
	for what, row := range map[string][]string{
		"a second factor":        {`"actor":"user alice"`, `"kind":"credential"`},
		"a wrong password":       {`"action":"refuse","kind":"login","target":"alice","count":1`, `"address":"127.0.0.1"`},
		"an unknown name":        {`"action":"refuse","kind":"login","target":"(nobody)"`},
		"a token given back":     {`"actor":"client ` + id + `"`, `"action":"revoke","kind":"token"`},
		"a wrong secret":         {`"action":"refuse","kind":"credentials","target":"/oauth2/token"`},
		"an application":         {`"action":"create","kind":"application"`, `"name":"Shop"`},
		"keys of an application": {`"kind":"application key"`, `"actor":"token `},
		"a new secret":           {`"action":"update","kind":"client","target":"web"`},
		"a new signing key":      {`"action":"create","kind":"signing key"`, `"actor":"token `},
		"a revocation":           {`"action":"revoke","kind":"subject","target":"somebody"`, `"address":"127.0.0.1"`},
		"the server's own key":   {`"actor":"keyraft"`, `"kind":"signing key"`},
	} {
		assert.True(t, hasRow(log.out, row), "%s: no row with %q", what, row)
	}
	assert.False(t, hasRow(log.out, []string{`"action":"accept"`, `"via":"password"`}), "the log reports a sign-in that was refused")
	secrets := append(codes, token, s.secret, phrase, key["consumer_secret"].(string),
		renewed["consumer_secret"].(string), s.node.AdminToken())
	for _, secret := range secrets {
		assert.NotContains(t, log.out, secret)
	}
	if t.Failed() {
		t.Log(log.out)
	}
}

// TestTokenEndpointAsAssertionAudienceIsAudited covers clients that may use the token endpoint as assertion audience.
// Registration gives a warning, and use is audited once a day.
func TestTokenEndpointAsAssertionAudienceIsAudited(t *testing.T) {
	t.Parallel()

	node := apitest.StartDev(t)
	var record struct {
		Secret   string `json:"client_secret"`
		Warnings []string
	}
	args := []string{"client", "create", "--id", "old", "--auth-method", "client_secret_jwt", "--grant", "client_credentials"}
	got := adminOf(t, node).runCLI(append(args, "--set", "assertion_audience_token_endpoint=true", "-o", "json")...)
	err := json.Unmarshal([]byte(got.out), &record)
	require.NoError(t, err, "%+v", got)
	require.Len(t, record.Warnings, 1)
	require.Contains(t, record.Warnings[0], "assertion_audience_token_endpoint")
	assert.Contains(t, adminOf(t, node).runCLI("client", "get", "old").out, "warnings", "no warning for people")

	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(record.Secret)}, nil)
	require.NoError(t, err)
	ask := func(audience string, want int) {
		t.Helper()
		assertion, err := josejwt.Signed(signer).Claims(josejwt.Claims{
			Issuer: "old", Subject: "old", Audience: josejwt.Audience{audience}, ID: rand.Text(),
			Expiry: josejwt.NewNumericDate(time.Now().Add(time.Minute)),
		}).Serialize()
		require.NoError(t, err)
		NewClient(t, node.URL, "").Expect(want, "POST", "/oauth2/token", url.Values{
			"grant_type": {"client_credentials"}, "client_assertion": {assertion}, "client_assertion_type": {oauth.ClientAssertionJWT},
		})
	}

	const row = `"kind":"assertion for the token endpoint"`
	ask(node.URL, 200)
	node.Events.Flush(t.Context())
	assert.NotContains(t, adminOf(t, node).runCLI("audit", "export").out, row, "a row about an assertion as it should be")

	for range 3 {
		ask(node.URL+"/oauth2/token", 200)
		node.Events.Flush(t.Context())
	}
	log := adminOf(t, node).runCLI("audit", "export").out
	assert.Equal(t, 1, strings.Count(log, row), "one row is wanted:\n%s", log)
	assert.True(t, hasRow(log, []string{row, `"actor":"client old"`, `"action":"accept"`, `"address":"127.0.0.1"`}),
		"one row is wanted:\n%s", log)
}

func hasRow(log string, parts []string) bool {
	for line := range strings.Lines(log) {
		all := true
		for _, p := range parts {
			all = all && strings.Contains(line, p)
		}
		if all {
			return true
		}
	}
	return false
}

// TestAuditOfThreeNodes checks that all nodes serve the same log under any leader. Verification detects
// changed, missing and swapped rows.
func TestAuditOfThreeNodes(t *testing.T) {
	t.Parallel()
	first := apitest.Start(t, map[string]string{"dev": "true", "node-id": "n1"})
	nodes := []*apitest.Node{first}
	for _, id := range []string{"n2", "n3"} {
		var record struct{ Token string }
		got := adminOf(t, first).runCLI("operator", "join-token", "-o", "json")
		require.NoError(t, json.Unmarshal([]byte(got.out), &record))
		require.NotEmpty(t, record.Token)
		node := apitest.Start(t, map[string]string{"dev": "true", "node-id": id, "join": first.URL, "join-token": record.Token})
		node.Ready["admin_token"] = first.AdminToken()
		nodes = append(nodes, node)
	}
	for i := range 9 {
		got := adminOf(t, nodes[i%3]).runCLI("role", "create", fmt.Sprintf("r%d", i))
		require.Zero(t, got.code, "%v", got.err)
		if i == 4 {
			got := adminOf(t, first).runCLI("operator", "transfer-leader")
			require.Zero(t, got.code, "%v", got.err)
		}
	}
	logs := make([]string, len(nodes))
	for i, n := range nodes {
		got := adminOf(t, n).runCLI("audit", "verify")
		assert.Zero(t, got.code, "node %d: %+v", i, got)
		assert.Contains(t, got.out, "rows verified", "node %d", i)
		logs[i] = adminOf(t, n).runCLI("audit", "export").out
	}
	require.Equal(t, 9, strings.Count(logs[0], `"kind":"role"`), "the nodes have different logs")
	require.Equal(t, logs[0], logs[1], "the nodes have different logs")
	require.Equal(t, logs[0], logs[2], "the nodes have different logs")

	lines := bytes.SplitAfter([]byte(logs[0]), []byte("\n"))
	third := len(bytes.Join(lines[:2], nil))
	for name, tampered := range map[string][]byte{
		"a changed byte":   append(append([]byte(logs[0][:third+40]), logs[0][third+40]^1), logs[0][third+41:]...),
		"a dropped row":    bytes.Join(append(append([][]byte{}, lines[:2]...), lines[3:]...), nil),
		"two swapped rows": bytes.Join(append([][]byte{lines[0], lines[1], lines[3], lines[2]}, lines[4:]...), nil),
	} {
		file := filepath.Join(t.TempDir(), "log")
		require.NoError(t, os.WriteFile(file, tampered, 0o600))
		got := NewClient(t, "", "").runCLI("audit", "verify", file)
		assert.Equal(t, 1, got.code, "%s: %+v", name, got)
		assert.Contains(t, got.err, "row 3 (line 3) was tampered with", name)
	}
	_, err := audit.Verify(strings.NewReader(logs[2]))
	assert.NoError(t, err)
}

func TestAnInvitedClientsRegistrationIsAudited(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	token := text(f.create("initial-access-tokens", object{}), "token")
	made := f.As("Bearer "+token).Expect(201, "POST", "/oauth2/register", `{"redirect_uris":["https://app.example/cb"]}`)
	rows := f.Expect(200, "GET", "/admin/v1/audit?action=register", nil).Body
	assert.Contains(t, rows, made.Field("client_id"))
	assert.NotContains(t, rows, made.Field("client_secret"))
}

func TestAnActorsNameFindsItsRowsWithoutAName(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := text(f.create("admin-tokens", object{"name": "ops-maria"}), "id")
	row := `{"actor":"token ` + id + `","action":"create","kind":"role","target":"from-before"}`
	f.storeAsBefore(&command.AppendAudit{Tenant: "default", Rows: [][]byte{[]byte(row)}})
	assertFound := func(when string) {
		for _, verb := range []string{"list", "export"} {
			assert.Contains(t, f.runCLI("audit", verb, "--actor", "maria").out, "from-before", "audit %s %s", verb, when)
		}
	}

	assertFound("while the token exists")
	f.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+id, nil)
	assertFound("after its deletion")
}
