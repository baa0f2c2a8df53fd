package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/tenants/traffic"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func getAs[T any](t *testing.T, c *apitest.Client, path string) (out T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(c.Expect(200, "GET", path, nil).Body), &out))
	return out
}

// findRefusal looks up a response by its request ID.
func findRefusal(t *testing.T, admin *apitest.Client, header http.Header) *refusals.Record {
	t.Helper()
	found := getAs[traffic.Refusals](t, admin, "/admin/v1/refusals?request_id="+header.Get("X-Request-Id"))
	require.Len(t, found.Items, 1)
	return found.Items[0]
}

func tryToken(node *apitest.Client, id, secret string) Response {
	return node.AsClient(id, secret).Send("POST", "/oauth2/token", "grant_type=client_credentials")
}

func createSecret(admin *apitest.Client, client object) string {
	return admin.Expect(201, "POST", "/admin/v1/clients", client).Field("client_secret")
}

func TestOnlyOperatorsLearnWhyAClientWasRefused(t *testing.T) {
	t.Parallel()

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	admin := apitest.StartWith(t, map[string]string{"dev": "true", "log-level": "info"}, func(c *server.Config) { c.Stderr = log }).Admin(t)

	secret := createSecret(admin, object{"client_id": "shop"})
	ofDisabled := createSecret(admin, object{"client_id": "off", "enabled": false})
	ofSigner := createSecret(admin, object{"client_id": "signer", "token_endpoint_auth_method": "client_secret_jwt"})
	admin.AsClient("shop", secret).Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&scope="+secret)

	general := tryToken(admin, "nobody", "x").Body
	var text []byte
	for _, c := range []struct{ id, secret, client, cause string }{
		{"shop", ofSigner, "shop", "wrong client secret"},
		{"shpo", secret, "", "unknown client"},
		{secret, "x", "", "unknown client"},
		{"short-secret", "shop", "", "unknown client"},
		{"off", ofDisabled, "off", "the client is disabled"},
		{"signer", secret, "signer", "wrong authentication method: the client is registered for client_secret_jwt, but sent a secret"},
	} {
		answer := tryToken(admin, c.id, c.secret)
		assert.Equal(t, general, answer.Body, c.cause)
		record := findRefusal(t, admin, answer.Header)
		assert.Equal(t, c.cause, record.Cause)
		assert.Equal(t, c.client, record.Client)

		testwait.Until(t, "the log line", func() bool {
			text, _ = os.ReadFile(log.Name())
			return bytes.Contains(text, []byte(record.RequestID))
		})
		assert.Regexp(t, record.RequestID+".*default.*"+c.client+".*client_credentials.*"+c.cause, string(text))
	}

	for _, hidden := range []string{secret, ofDisabled, ofSigner, "short-secret"} {
		assert.NotContains(t, string(text), hidden)
	}
}

func TestARefusalShowsOnlyKnownValuesOfTheCaller(t *testing.T) {
	t.Parallel()
	admin := apitest.StartDev(t).Admin(t)
	shop := admin.AsClient("shop", createSecret(admin, object{"client_id": "shop", "scope": "read"}))
	recordOf := func(response Response) string {
		found := admin.Expect(200, "GET", "/admin/v1/refusals?all_tenants=true&request_id="+response.Header.Get("X-Request-Id"), nil)
		require.Len(t, found.JSON["items"], 1)
		return found.Body
	}
	const start = "grant_type=client_credentials&"
	admin.Expect(201, "POST", "/admin/v1/scopes", object{"name": "pay"})
	assert.Contains(t, recordOf(shop.Send("POST", "/oauth2/token", start+"scope=pay")), "scope pay;")
	assert.NotContains(t, recordOf(shop.Send("POST", "/oauth2/token", start+"scope=pay&a=the&b=scope&c=client")), "REDACTED", "fixed words")
	for _, secret := range []string{"tiger~lily.Moon~river.9", "tigerlily", "tiger/lily+moon=" + strings.Repeat("z", 300), "tiger lily moon"} {
		value := url.QueryEscape(secret)
		for i, response := range []Response{
			shop.Send("POST", "/oauth2/token", start+"scope="+value),
			shop.Send("POST", "/oauth2/token", start+"resource=https://api.example/"+value),
			shop.Send("POST", "/oauth2/token", "grant_type="+value),
			shop.Send("POST", "/t/"+url.PathEscape(secret)+"/oauth2/token", start),
			admin.AsClient(value, "x").Send("POST", "/oauth2/token", start),
			admin.Send("POST", "/admin/v1/clients", object{"grant_types": []string{secret}}),
		} {
			assert.NotContains(t, recordOf(response), "tiger", "request %d", i)
		}
	}
}

func TestARequestTakesNoWordsOutOfItsCause(t *testing.T) {
	t.Parallel()
	admin := apitest.StartDev(t).Admin(t)
	causeOf := func(response Response) any {
		found := admin.Expect(200, "GET", "/admin/v1/refusals?request_id="+response.Header.Get("X-Request-Id"), nil)
		require.Len(t, found.JSON["items"], 1)
		return found.JSON["items"].([]any)[0].(object)["cause"]
	}
	developer := admin.AsClient("ci", createSecret(admin, object{"client_id": "ci", "scope": "keyraft:apis"}))
	token := developer.Send("POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
	admin.Expect(201, "POST", "/admin/v1/scopes", object{"name": "read"})
	const sentence = "the scope read is shared; give yours another name, or ask an administrator to add it to your API"
	document := `{"openapi":"3.0.3","info":{"title":"API","version":"1","description":"` + sentence + `"},
		"components":{"securitySchemes":{"o":{"type":"oauth2","flows":{}}}},"paths":{"/a":{"get":{"security":[{"o":["read"]}]}}}}`
	imports := admin.As("Bearer " + token)
	assert.Equal(t, sentence, causeOf(imports.Send("POST", "/admin/v1/api-imports", object{"document": document})))
	for _, broken := range []string{strings.Replace(document, `"/a"`, `"tigerlily"`, 1), "openapi: tigerlily", "openapi: *tigerlily"} {
		assert.NotContains(t, causeOf(imports.Send("POST", "/admin/v1/api-imports", object{"document": broken + "}"})), "tiger")
	}

	assert.Equal(t, "unknown client",
		causeOf(admin.AsClient("nobody", "x").Send("POST", "/oauth2/token", "grant_type=client_credentials&a=unknown&b=client")))
	api := object{"name": "orders", "description": "API"}
	admin.Expect(201, "POST", "/admin/v1/apis", api)
	assert.Contains(t, causeOf(admin.Send("POST", "/admin/v1/apis", api)), "name: another API with this name already exists")
}

func TestRefusedLoginsAndGrantsHaveCauses(t *testing.T) {
	t.Parallel()

	node := apitest.StartDev(t)
	admin := node.Admin(t)
	web := admin.AsClient("web", createSecret(admin, object{
		"client_id": "web", "scope": "openid", "grant_types": []string{"authorization_code", "refresh_token"},
		"redirect_uris": []string{"https://web.example/cb"},
	}))
	admin.Expect(201, "POST", "/admin/v1/users", object{"username": "carol", "password": "a long phrase of hers"})

	browser := testbrowser.New(http.DefaultClient, node.URL, func() string { return node.URL })
	start := "/oauth2/authorize?client_id=web&response_type=code&scope=openid&redirect_uri=https://web.example/cb" +
		"&code_challenge_method=S256&code_challenge=" + strings.Repeat("A", 43)
	signIn := func(name string) http.Header {
		return browser.SubmitForm(t, browser.Open(t, start), "username", name, "password", "carol").Header
	}

	for _, c := range []struct {
		header      http.Header
		user, cause string
	}{
		{signIn("carol"), "carol", "wrong password"},
		{signIn("a long phrase of hers"), "", "unknown user"},
		{browser.Open(t, start+"&max_age=x").Header, "", "max_age"},
		{web.Send("POST", "/oauth2/token", "grant_type=refresh_token&refresh_token=x").Header, "", "unknown refresh token"},
		{web.Send("POST", "/oauth2/token", "grant_type=authorization_code&code=x").Header, "", "unknown code"},
		{web.Send("POST", "/oauth2/token", object{}).Header, "", "does not read JSON"},
	} {
		record := findRefusal(t, admin, c.header)
		assert.Contains(t, record.Cause, c.cause)
		assert.Equal(t, "web", record.Client, c.cause)
		assert.Equal(t, c.user, record.User, c.cause)
	}

	assert.Equal(t, "unknown token", findRefusal(t, admin, admin.As("Bearer x").Send("GET", "/admin/v1/tenants", nil).Header).Cause)
}

func TestTenantSeesOnlyItsOwnRefusals(t *testing.T) {
	t.Parallel()
	admin := apitest.StartDev(t).Admin(t)
	admin.Expect(201, "POST", "/admin/v1/tenants", object{"id": "acme"})
	token := admin.Expect(201, "POST", "/admin/v1/tenants/default/admin-tokens", object{"name": "own"}).Field("token")
	own := admin.As("Bearer " + token)
	foreign := admin.AsClient("a", "b").Send("POST", "/t/acme/oauth2/token", "grant_type=client_credentials").Header
	assert.Equal(t, "acme", findRefusal(t, admin, foreign).Tenant)
	admin.Expect(404, "GET", "/admin/v1/clients/asked-by-an-operator", nil)
	assert.Empty(t, getAs[traffic.Refusals](t, own, "/admin/v1/refusals?request_id="+foreign.Get("X-Request-Id")).Items)
	assert.Empty(t, getAs[traffic.Refusals](t, own, "/admin/v1/refusals").Items)
	assert.Equal(t, 403, findRefusal(t, own, own.Send("GET", "/admin/v1/refusals?all_tenants=true", nil).Header).Status)
}

func TestAnyNodeKnowsTheUseAtAllNodes(t *testing.T) {
	t.Parallel()
	nodes := apitest.StartCluster(t)
	old := createSecret(nodes[0], object{"client_id": "shop"})
	nodes[0].Expect(200, "POST", "/admin/v1/clients/shop/secret", nil)
	for _, node := range nodes[:2] {
		require.Equal(t, 200, tryToken(node, "shop", old).Status)
	}
	tryToken(nodes[1], "shop", "wrong")
	var use traffic.ClientUsage
	testwait.Until(t, "all nodes answer", func() bool {
		use = getAs[traffic.ClientUsage](t, nodes[2], "/admin/v1/clients/shop/usage")
		return use.Complete
	})
	assert.Equal(t, traffic.Counts{Tokens: 2, Refused: 1}, use.Counts)
	assert.Zero(t, use.Secrets[0].LastUsedAt, "the new secret")
	assert.NotZero(t, use.Secrets[1].LastUsedAt, "the old secret")
	require.Len(t, use.Refusals, 1)
	assert.Equal(t, "n2", use.Refusals[0].Node)
}

func TestLastUseSurvivesARestart(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"dev": "true", "data-dir": t.TempDir()}
	t.Run("before", func(t *testing.T) {
		admin := apitest.Start(t, flags).Admin(t)
		tryToken(admin, "shop", createSecret(admin, object{"client_id": "shop"}))
	})
	use := getAs[traffic.ClientUsage](t, apitest.Start(t, flags).Admin(t), "/admin/v1/clients/shop/usage")
	assert.NotZero(t, use.Secrets[0].LastUsedAt)
}

func TestGatewayReportsTheUseOfAPIKeys(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	used, request := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	unused, refused := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	refused.API = "other"
	require.NotEmpty(t, b.reason(refused))
	require.Empty(t, b.reason(request))
	b.create("tenants", object{"id": "acme"})
	foreign := text(b.create("gateways", object{"name": "foreign", "tenants": []string{"acme"}}), "credential")
	b.As("Bearer "+foreign).Expect(204, "POST", "/gateway/v1/usage", object{"api_keys": []object{{"tenant": "default", "id": unused}}})
	testwait.Until(t, "the report", func() bool { return b.Send("GET", b.app+"/api-keys/"+used, nil).JSON["last_used_at"] != nil })
	assert.Equal(t, 1, strings.Count(b.Send("GET", "/admin/v1/api-keys", nil).Body, "last_used_at"))
}
