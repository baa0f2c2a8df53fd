package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/hydra"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// Ory Hydra v2.3.0 on PostgreSQL 15 wrote the exports in hydraData; see TestMoveFromHydra in test/interop.
// clients.json holds the pages of "hydra list clients", and api.json the first page of GET /admin/clients.
const (
	hydraData   = "../importer/hydra/testdata/"
	hydraSecret = "Zx4~hV0.pQ9-tLw2_KcM7eRb1s"
)

func TestAHydraClientGetsNoScopeWithRulesOfItsOwn(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	o.Expect(201, "POST", "/admin/v1/roles", `{"name":"hr"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"payroll","roles":["hr"]}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"vault","assigned_only":true,"audiences":["https://vault.example"]}`)
	export := `[{"client_id":"job","client_secret":"` + hydraSecret + `","grant_types":["client_credentials"],"scope":"payroll vault own"}]`
	expectGaps(t, runMigration(t, o, 0, "hydra", writeTempCSV(t, export)), map[string][]string{"job": {"payroll", "vault"}})
	expectFields(t, o, "clients/job", `"scope":"own"`)
}

func TestImportHydra(t *testing.T) {
	t.Parallel()
	const billing = "billing"
	o := apitest.StartDev(t).Admin(t)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"narrow"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"wide","includes":["narrow"]}`)
	hashes, err := hydra.ReadHashes(hydraData + "secrets.csv")
	require.NoError(t, err)
	table, err := os.ReadFile(hydraData + "secrets.csv")
	require.NoError(t, err)
	longest := strings.Repeat("b", 72)
	old := hashes["old"]
	dear := strings.Replace(hashes["dear"], "$04$", "$31$", 1) // Hydra would need days for this cost
	secrets := writeTempCSV(t, strings.NewReplacer(hashes["dear"], dear, hashes["unknown"], "").Replace(string(table)))
	args := []string{"hydra", hydraData + "clients.json", "--secrets", secrets}
	dryRun := runMigration(t, o, 1, append(args, "--dry-run")...)
	o.Expect(404, "GET", "/admin/v1/clients/old", nil)
	first := runMigration(t, o, 1, args...)
	assert.Equal(t, "map[client:map[created:15 refused:4] scope:map[created:1]]", fmt.Sprint(first.Count), "%v", dryRun)
	assert.Equal(t, fmt.Sprint(first), fmt.Sprint(dryRun))
	expectGaps(t, first, map[string][]string{
		"dear": {"too long"}, "unknown": {"--secrets"}, "Hydra": {"consent application"}, billing: {"keyraft:admin", "wide", "files.*", "owner"},
		"native":  {"implicit", "myapp://cb", "*.app.example", "App.example:443", "frontchannel_logout_uri", "offline_access"},
		"forever": {"never expire", "offline_access"}, "opaque": {"my api"}, "pair": {"pairwise"},
		"bearer": {"trust"}, "hmac": {"client_secret_jwt"}, "My App": {"another ID"},
	})
	expectFields(t, o, "clients/"+billing, `"scope":"orders:read"`, `"access_token_lifetime":300`,
		`"resources":["https://orders.example"]`, `"access_token_signed_response_alg":"RS256"`, "slow hash")
	expectFields(t, o, "scopes/orders:read", `"assigned_only":true`)
	expectFields(t, o, "clients/native", `"redirect_uris":["com.example.app:/cb","http://127.0.0.1/cb"]`, `"grant_types":["authorization_code","refresh_token"]`,
		`"scope":"offline_access openid"`, `"allowed_origins":["https://www.app.example"]`)
	expectFields(t, o, "clients/web", `"user_access_token_lifetime":600`, `"id_token_lifetime":90`,
		`"refresh_token_lifetime":2592000`, `"skip_consent":true`,
		"https://app.example/bye", "https://app.example/front", "https://app.example/back", "!request_uris", "!request_object_signing_alg")
	expectFields(t, o, "clients/opaque", `"access_token_format":"opaque"`, `"resources":["https://orders.example"]`)
	expectFields(t, o, "clients/key", `"kid":"k1"`, `"token_endpoint_auth_signing_alg":"ES256"`)
	expectFields(t, o, "clients/key-uri", "https://keys.example/jwks", `"request_object_signing_alg":"RS256"`)
	o.As(apitest.BasicAuth("cli", hydraSecret)).Expect(200, "POST", "/oauth2/token", "grant_type=client_credentials")

	t.Run("a forgotten page is reported", func(t *testing.T) {
		pages, err := os.ReadFile(hydraData + "clients.json")
		require.NoError(t, err)
		page, _, _ := strings.Cut(string(pages), "\n")
		expectGaps(t, runMigration(t, o, 1, "hydra", writeTempCSV(t, page), "--dry-run"), map[string][]string{"Hydra": {"not the last"}})
		fromAPI := runMigration(t, o, 1, "hydra", hydraData+"api.json", "--secrets", secrets, "--dry-run")
		expectGaps(t, fromAPI, map[string][]string{"Hydra": {"only in the file of secrets: 1,"}})
		assert.Equal(t, "map[client:map[exists:14 refused:4]]", fmt.Sprint(fromAPI.Count), "the admin API's page differs from those of the command line")
	})

	basic := func(id, secret string) int {
		return o.As(apitest.BasicAuth(id, secret)).Send("POST", "/oauth2/token", "grant_type=client_credentials").Status
	}
	post := func(id, secret string) int {
		return o.As("").Send("POST", "/oauth2/token", "grant_type=client_credentials&client_id="+id+"&client_secret="+secret).Status
	}
	for round := range 2 { // before and after the hash is replaced
		got := fmt.Sprint(
			basic("opaque", hydraSecret+"x"), basic("opaque", hashes["opaque"]), post("opaque", hydraSecret),
			post("old", longest+"x"), basic("short", "secreT"),
			basic("opaque", hydraSecret), post("old", longest), basic("short", "secret"))
		assert.Equal(t, "401 401 401 401 401 200 200 200", got, "round %d", round)
	}
	for id, want := range map[string]bool{"opaque": false, "old": false, "short": true} {
		body := o.Expect(200, "GET", "/admin/v1/clients/"+id, nil).Body
		assert.Equal(t, want, strings.Contains(body, "slow hash"), "after its first use: %s", body)
	}
	log := o.Expect(200, "GET", "/admin/v1/audit?limit=1000", nil).Body
	assert.Contains(t, log, billing, "the audit log lacks the client or shows a hash")
	assert.NotContains(t, log, "pbkdf2", "the audit log lacks the client or shows a hash")
	assert.NotContains(t, log, "$2a$", "the audit log lacks the client or shows a hash")
	again := runMigration(t, o, 1, append(args, "--new-secrets")...)
	assert.Equal(t, "map[client:map[created:2 exists:15 refused:2]]", fmt.Sprint(again.Count), "a second run")
	o.Expect(200, "POST", "/admin/v1/clients/short/secret", `{"keep":0}`)
	assert.Equal(t, 401, basic("short", "secret"), "a slow hash after its rotation")
	for _, body := range []string{
		`"client_secret_hash":"` + dear + `"`, `"client_secret_hash":"$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"`,
		`"client_secret_hash":"` + old + `","client_secret":"` + hydraSecret + `"`,
		`"client_secret_hash":"` + old + `","token_endpoint_auth_method":"client_secret_jwt"`,
	} {
		w := o.Send("POST", "/admin/v1/clients", "{"+body+"}")
		assert.Equal(t, 400, w.Status, "%s: %s", body, w.Body)
		assert.Contains(t, w.Body, "client_secret_hash", body)
	}
}
