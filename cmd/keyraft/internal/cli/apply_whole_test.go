package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnExportShowsAndUndoesLaterChanges(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.line(0, "scope create read")
	e.line(0, "api create stock")
	e.line(0, "client create --id till")
	exported := e.run(0, "export").out
	e.run(0, "api", "update", "stock", "--public", "GET /*", "--sandbox", "--yes")
	e.line(0, "client update till --scope read --set skip_consent=true")
	e.apply(3, exported, "--dry-run").says("clear operations", "clear sandbox", "clear scope", "clear skip_consent").wroteNothing()
	e.apply(0, exported, "--yes")
	assert.Equal(t, exported, e.run(0, "export").out)
}

func TestAPlanShowsOnlyTheResetsThatChangeSomething(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	const file = "{kind: Client, name: job}"
	e.apply(0, file)
	e.Expect(200, "PATCH", "/admin/v1/clients/job", `{"introspection":"any","token_endpoint_auth_method":"client_secret_basic"}`)
	assert.Equal(t, `Update client "job"
    change introspection from "any" to "own"
    set client_secret_post_allowed to true
Plan: 0 to create, 1 to update, 0 to delete, 0 unchanged.
`, e.apply(3, file, "--dry-run").out)
}

func TestApplyShowsButKeepsWhatWasDoneInAnEmergency(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	files := joinDocuments(ownerA, "{kind: Client, name: till, spec: {skip_consent: true, client_secret: {env: SHOP_BACKEND_SECRET}}}",
		"{kind: Client, name: job, spec: {client_secret: {env: CORP_SECRET}}}", "{kind: API, name: orders}",
		"{kind: Subscription, spec: {api: orders, client_id: till}}",
		"{kind: Agent, name: bot, spec: {owner: alice, purpose: Reads, expires_at: 4102444800}}")
	e.env["CORP_SECRET"] += "-and-longer"
	e.apply(0, files)
	e.Expect(200, "PATCH", "/admin/v1/clients/till", `{"enabled":false,"approved":false,"skip_consent":false}`)
	e.Expect(200, "POST", "/admin/v1/agents/bot/stop", nil)
	e.line(0, "subscription block orders --client-id till")
	replaced := e.line(0, "client rotate-secret job --keep 0 --secret-expires 720h --secret-out -").out
	e.Expect(200, "PATCH", "/admin/v1/clients/job", `{"client_name":"By hand"}`)

	e.apply(0, files).says("set skip_consent", "clear client_name", "not enabled", "not approved", "is stopped", "is blocked")
	got := e.apply(0, files, "--dry-run").says("as their notes say: 3.")
	assert.NotContains(t, got.out, "matches the files")
	expectFields(t, e.Client, "clients/till", `"enabled":false`, `"approved":false`)
	expectFields(t, e.Client, "clients/job", "client_secret_expires_at")
	assert.Equal(t, 200, e.requestToken("job", replaced))
	assert.Equal(t, 401, e.requestToken("job", e.env["CORP_SECRET"]))
}

func TestATenantsAdministratorLeavesTheSettingsOfOperators(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).inTenant(t, "shop")
	e.shortenOpenAPI(t)
	e.Expect(200, "PATCH", "tenants/shop", `{"hosts":["shop.example"],"allow_never_expires":true,"narrow_scopes":true}`)
	e.asTenantAdmin("shop").apply(0, "{kind: Tenant, name: shop}").says("narrow_scopes")
	expectFields(t, e.node.Admin(t), "tenants/shop", "shop.example", `"allow_never_expires":true`)
}

func TestOneFolderServesStagingAndProduction(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	const files = `{kind: Tenant, name: "${STAGE}"}
---
kind: Client
name: web
tenant: ${STAGE}
spec:
  client_name: Costs $${price}
  redirect_uris: ["https://${HOST}/callback"]
  skip_consent: ${TRUSTED}
`
	values := filepath.Join(t.TempDir(), "staging.env")
	writeTestFile(t, values, "# staging\nSTAGE=staging\nHOST=\"test.shop.example\"\nTRUSTED=true\n")
	e.with("HOST", secretMark).apply(2, files, "--var", "STAGE=staging").says("a.yaml:8: redirect_uris[0]: the variable HOST has no value")
	e.apply(0, files, "--var-file", values)
	e.apply(0, files, "--var-file", values, "--var", "STAGE=production", "--var", "HOST=shop.example", "--var", "TRUSTED=false")
	expectFields(t, e.Client, "/t/staging/admin/v1/clients/web", "https://test.shop.example/callback", "skip_consent", "Costs ${price}")
	expectFields(t, e.Client, "/t/production/admin/v1/clients/web", "https://shop.example/callback", "!skip_consent")
	e.apply(0, e.run(0, "export").out).says("No changes")
}

func TestAnExportAppliesAtAClusterWithoutItsUsers(t *testing.T) {
	t.Parallel()
	source, empty := startWatchedNode(t).newEnv(t), startWatchedNode(t).newEnv(t)
	source.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	source.apply(0, joinDocuments("{kind: Group, name: makers}", "{kind: API, name: orders, spec: {owner: alice}}",
		"{kind: API, name: stock, spec: {owner: group makers}}", "{kind: Subscription, spec: {api: orders, client_id: bot}}",
		"{kind: Agent, name: bot, spec: {owner: alice, purpose: Reads, expires_at: 4102444800}}",
		"{kind: TrustedIssuer, name: 'https://a.example', spec: {jwks_uri: 'https://a.example/keys', client_id: bot}}",
		"{kind: TrustedIssuer, name: 'https://b.example', spec: {jwks_uri: 'https://b.example/keys'}}"))
	source.run(0, "trusted-issuer", "assign", "https://b.example", "deployer", "--yes")
	exported := source.run(0, "export", "--owner", "team-a").says("No export has users", "repeat each 'keyraft trusted-issuer assign'").out

	empty.apply(0, exported).says(`it has no owner yet, because there is no user "alice"`, `Skip agent "bot"`, "Skip the subscription",
		`Skip trusted issuer "https://a.example"`, "as their notes say: 4.")
	empty.apply(0, exported, "--prune").wroteNothing()
	empty.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	empty.apply(0, exported)
	assert.Equal(t, exported, empty.run(0, "export", "--owner", "team-a").out)
	assert.Contains(t, exported, "owner: group makers")
}

// Keycloak takes a star for a wildcard, and keycloak-config-cli's files have variables.
func TestARedirectURIThatLooksLikeAPatternGetsAWarning(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.apply(0, "{kind: Client, name: web, spec: {redirect_uris: ['https://shop.example/app/*']}}").says("* is no wildcard")
	e.line(0, "client create --redirect-uri https://shop.example/${STAGE}/cb").says("a variable that nothing has replaced")
}
