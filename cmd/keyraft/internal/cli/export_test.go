package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestExportAndApply takes every kind from files to a cluster, back to files, and to an empty cluster.
func TestExportAndApply(t *testing.T) {
	t.Parallel()
	source := startWatchedNode(t).newEnv(t)
	dir, keytab := writeEveryKind(t)
	source.run(3, "apply", "-f", dir, "--dry-run").says(`there is no user "alice"`).wroteNothing()
	alice := source.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`).Field("id")
	source.run(3, "apply", "-f", dir, "--dry-run").says(`Create client "backend" of tenant "shop"`, "set enabled to false").wroteNothing()
	source.run(0, "apply", "-f", dir)
	source.Await(200, "POST", "/t/shop/oauth2/token", "grant_type=client_credentials", "Authorization",
		apitest.BasicAuth("backend", source.env["SHOP_BACKEND_SECRET"]))
	source.run(0, "apply", "-f", dir, "--prune").says("No changes").wroteNothing()

	// A record of a global key manager could make an operator's --prune delete it, so only operators may change it.
	token := source.Expect(201, "POST", "/admin/v1/tenants/default/admin-tokens", `{"name":"local"}`).Field("token")
	admin := source.As("Bearer " + token)
	admin.Await(201, "POST", "/admin/v1/ownerships", `{"name":"KeyManager/local","owner":"other"}`)
	admin.Expect(403, "PATCH", "/admin/v1/"+recordPath("KeyManager/okta"), `{"owner":"other"}`)

	// This administrator cannot look up the name of another tenant's application.
	source.with("KEYRAFT_TOKEN", token).apply(2, "{kind: Subscription, spec: {api: closed, application: shop/Partner}}").says("write its ID").wroteNothing()

	// A developer's application and its key are no configuration.
	app := source.Expect(201, "POST", "/devportal/v1/applications", `{"name":"Private","owner":"`+alice+`"}`).Field("id")
	key := source.Expect(201, "POST", "/devportal/v1/applications/"+app+"/keys", `{"key_type":"PRODUCTION","grant_types":["client_credentials"]}`).Field("consumer_key")

	source.run(0, "subscription", "block", "closed", "--application", "Private")
	source.run(0, "export", "--kind", "API").says(`the block on the subscription of client "https://app.example/client.json"`)

	exported := t.TempDir()
	source.run(0, "export", "--dir", exported).says(`the block on the subscription of application "`+app, `is named "Private"`).
		says("applications of developers", `application "Private"`, "keys of applications (1)", key, "SECRET__8D3CCEF0D160DE36_SHOP_USER_STORE_CORP_BIND_PASSWORD")
	source.run(2, "export", "--dir", exported).says("is not empty")
	source.run(0, "apply", "-f", exported, "--dry-run")
	source.run(0, "apply", "-f", exported).says("No changes").wroteNothing()

	stream := source.run(0, "export").out
	for _, hidden := range []string{
		keytab[:40], key, alice, "created_at", source.node.URL, "ZZ_EXAMPLE_KEYTAB", "name: admin", app, "PUBLIC_CLIENT_SECRET",
	} {
		assert.NotContains(t, stream, hidden)
	}
	var export apply.Export
	require.NoError(t, json.Unmarshal([]byte(source.run(0, "export", "-o", "json").out), &export))
	for _, kind := range apply.Kinds() {
		assert.True(t, slices.ContainsFunc(export.Documents, func(d apply.Exported) bool { return d.Kind == kind }),
			"the export has no %s; add one to testdata/apply_more.yaml", kind)
	}

	empty := startWatchedNode(t).newEnv(t)
	empty.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	empty.run(2, "apply", "-f", exported).says("user-stores.yaml:", "SECRET__8D3CCEF0D160DE36_SHOP_USER_STORE_CORP_BIND_PASSWORD is missing").wroteNothing()
	for _, name := range export.Variables {
		if empty.env[name] = secretMark + name; strings.HasSuffix(name, "_KEYTAB") {
			empty.env[name] = keytab
		} else if strings.Contains(name, "_WEBHOOK_") {
			empty.env[name] = "whsec_" + base64.StdEncoding.EncodeToString([]byte(secretMark+name))
		}
	}
	empty.run(0, "apply", "-f", exported).says("the server has generated a secret")
	empty.run(0, "apply", "-f", exported).says("No changes").wroteNothing()
	again := empty.run(0, "export").out
	assert.Equal(t, stream, again, "the export of the second cluster is\n%s\nand that of the first\n%s", again, stream)
	compareClusters(source, empty)

	t.Run("empty values", func(t *testing.T) { checkEmptyValues(empty.newEnv(t), export.Documents) })
}

// compareClusters compares responses, because two exports would agree on a member that both lose.
func compareClusters(a, b *applyEnv) {
	for _, path := range []string{
		"/admin/v1/tenants/default", "/admin/v1/tenants/paused", "/admin/v1/tenants/shop", "/t/shop/admin/v1/registration-policy",
		"/admin/v1/key-managers/okta", "/admin/v1/apis/closed", "/t/shop/admin/v1/apis/orders",
		"/admin/v1/plans/free", "/admin/v1/clients/editor", "/admin/v1/clients/unapproved",
		"/admin/v1/agents/helper", "/t/shop/admin/v1/user-stores/CORP", "/admin/v1/identity-providers/corp", "/admin/v1/cross-app-rules/chat",
		"/admin/v1/webhooks/crm",
	} {
		var both [2]map[string]any
		for i, e := range []*applyEnv{a, b} {
			require.NoError(a.t, json.Unmarshal([]byte(strings.ReplaceAll(e.Expect(200, "GET", path, nil).Body, e.node.URL, "")), &both[i]))
			maps.DeleteFunc(both[i], func(name string, _ any) bool {
				return strings.HasSuffix(name, "_at") || slices.Contains([]string{"generation", "owner", "approved_by"}, name)
			})
		}
		assert.Equal(a.t, both[1], both[0], "%s differs", path)
	}
	partner := b.Expect(200, "GET", "/t/shop/devportal/v1/applications", nil).JSON["items"].([]any)[0].(map[string]any)["id"].(string)
	expectFields(a.t, b.Client, "/t/shop/admin/v1/subscriptions", partner, `"key_type":"SANDBOX"`, `"client_id":"a/b","key_manager":"okta"`)
	expectFields(a.t, b.Client, "/admin/v1/subscriptions", partner, `"shared_by":"shop"`, `"state":"blocked"`)
	expectFields(a.t, b.Client, "/t/shop/admin/v1/apis/stock", `"owner":"client backend"`)
	expectFields(a.t, b.Client, "/admin/v1/apis/closed", `"owner"`)
}

// checkEmptyValues finds members for which apply would miss a change. Apply takes false, 0 and [] for equal to a
// member that the server does not show. That is wrong if the server shows the member after it has been set so.
func checkEmptyValues(e *applyEnv, documents []apply.Exported) {
	schemas := e.Expect(200, "GET", "/openapi.json", nil).JSON["components"].(map[string]any)["schemas"].(map[string]any)
	for _, probe := range []struct{ kind, name, tenant, path, schema string }{
		{"Tenant", "shop", "shop", "tenants/shop", "TenantSettings"},
		{"Client", "backend", "shop", "clients/backend", "ClientRegistration"},
		{"API", "orders", "shop", "apis/orders", "APIMembers"},
		{"UserStore", "CORP", "shop", "user-stores/CORP", "UserStoreMembers"},
		{"KeyManager", "okta", "default", "key-managers/okta", "KeyManagerMembers"},
		{"IdentityProvider", "corp", "default", "identity-providers/corp", "IdentityProviderMembers"},
		{"CrossAppRule", "chat", "default", "cross-app-rules/chat", "CrossAppRuleMembers"},
	} {
		path := strings.TrimPrefix("/t/"+probe.tenant, "/t/default") + "/admin/v1/" + probe.path
		before := e.Expect(200, "GET", path, nil).JSON
		shown := documents[slices.IndexFunc(documents, func(d apply.Exported) bool { return d.Kind == probe.kind && d.Name == probe.name })].Spec

		for member, schema := range schemas[probe.schema].(map[string]any)["properties"].(map[string]any) {
			value, ok := map[any]string{"boolean": "false", "array": "[]", "integer": "0", nil: "0"}[schema.(map[string]any)["type"]]
			if !ok || shown[member] != nil || before[member] != nil {
				continue
			}
			if r := e.Send("PATCH", path, `{"`+member+`":`+value+`}`); r.Status != 200 || r.JSON[member] == nil {
				continue
			}
			e.Expect(200, "PATCH", path, `{"`+member+`":null}`)

			file := fmt.Sprintf("{kind: %s, name: %s, tenant: %s, spec: {%s: %s}}", probe.kind, probe.name, probe.tenant, member, value)
			got := (cliCall{args: []string{"apply", "-f", "-", "--dry-run"}, env: e.env, stdin: file}).run(e.t)
			assert.Equal(e.t, exitDrift, got.code, "%s: %s", file, got.err)
		}
	}
}

// TestExportWithStoppedAgent applies such an export to its own cluster and to an empty one.
func TestExportWithStoppedAgent(t *testing.T) {
	t.Parallel()
	source := startWatchedNode(t).newEnv(t)
	source.shortenOpenAPI(t)
	source.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	source.apply(0, joinDocuments(ownerA, "{kind: Client, name: jobs}",
		"{kind: Agent, name: bot, spec: {owner: alice, purpose: Reads, expires_at: 4102444800}}",
		"{kind: CrossAppRule, name: of-bot, spec: {client_id: bot, audience: 'https://chat.example', all_users: true}}",
		"{kind: CrossAppRule, name: of-jobs, spec: {client_id: jobs, audience: 'https://chat.example', all_users: true}}",
		"{kind: TrustedIssuer, name: 'https://ci.example', spec: {jwks_uri: 'https://ci.example/keys', client_id: jobs, "+
			"client_mapping: [{client_id: bot, bound_claims: {sub: bot}}]}}"))
	source.Expect(200, "POST", "/admin/v1/agents/bot/stop", nil)

	dir := t.TempDir()
	source.run(0, "export", "--dir", dir, "--owner", "team-a").says("agents that are stopped",
		`Left out: cross-app rule "of-bot", because it names the client "bot"`, `Left out: trusted issuer "https://ci.example"`)
	source.run(0, "apply", "-f", dir).says("No changes")
	source.run(0, "apply", "-f", dir, "--prune").says("No changes", "a Keep document names it").wroteNothing()
	expectFields(t, source.Client, "agents/bot", `"status":"stopped"`)
	expectFields(t, source.Client, "cross-app-rules", "of-bot", "of-jobs")
	expectFields(t, source.Client, "trusted-issuers", `"client_id":"bot"`)

	empty := startWatchedNode(t).newEnv(t)
	empty.shortenOpenAPI(t)
	empty.run(0, "apply", "-f", dir, "--prune")
	empty.Expect(404, "GET", "/admin/v1/clients/bot", nil)
	expectFields(t, empty.Client, "cross-app-rules", "!of-bot", "of-jobs")
	expectFields(t, empty.Client, "trusted-issuers", "items", "!ci.example")
}

func TestAnExportUndoesNoLaterStop(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.apply(0, joinDocuments("{kind: Client, name: till}", "{kind: API, name: orders, spec: {sandbox: true}}",
		"{kind: Subscription, spec: {api: orders, client_id: till}}"))
	dir := t.TempDir()
	e.run(0, "export", "--dir", dir)
	e.Expect(200, "PATCH", "/admin/v1/clients/till", `{"enabled":false,"approved":false}`)
	e.line(0, "subscription block orders --client-id till")
	e.run(0, "apply", "-f", dir).wroteNothing()
}
