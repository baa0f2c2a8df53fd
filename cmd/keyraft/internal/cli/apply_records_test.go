package cli

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// forgeMark returns the mark of an ownership record for the JSON list parts.
func forgeMark(prefix, parts string) []string {
	sum := sha256.Sum256([]byte(parts))
	return []string{prefix + ":" + base64.RawURLEncoding.EncodeToString(sum[:16])}
}

// asTenantAdmin returns an environment whose commands and requests have an admin token of the tenant.
func (e *applyEnv) asTenantAdmin(tenant string) *applyEnv {
	path := "/admin/v1/tenants/" + tenant + "/admin-tokens"
	token := e.node.Admin(e.t).Expect(201, "POST", path, map[string]any{"name": rand.Text()}).Field("token")
	admin := e.with("KEYRAFT_TOKEN", token)
	admin.Client = e.As("Bearer " + token)
	return admin
}

func TestApplyDoesNotLendItsRightsToTheWriterOfARecord(t *testing.T) {
	t.Parallel()
	node := startWatchedNode(t)
	node.shortenOpenAPI(t)
	annToken := node.newEnv(t).asUser("ann", "api-developer", "keyraft:apis").env["KEYRAFT_TOKEN"]

	t.Run("suspension", func(t *testing.T) {
		e := node.inTenant(t, "shop")
		e.apply(0, joinDocuments(ownerA, "{kind: Tenant, name: shop}"))
		marks := append(forgeMark("value", `["enabled",true,false]`), forgeMark("value", `["hosts",null,["a.example"]]`)...)
		e.asTenantAdmin("shop").Await(200, "PATCH", recordPath("Tenant/shop"), map[string]any{"marks": marks})
		e.apply(0, joinDocuments(ownerA, "{kind: Tenant, name: shop, spec: {enabled: false, hosts: [a.example]}}"))
		got := e.node.Admin(t).Expect(200, "GET", "/admin/v1/tenants/shop", nil)
		assert.Equal(t, false, got.JSON["enabled"])
		assert.Contains(t, got.Body, "a.example")
	})
	t.Run("gateway", func(t *testing.T) {
		e := node.newEnv(t).with("ORDERS", strings.Repeat("a1", 16))
		e.apply(0, joinDocuments("{kind: Owner, name: gateways}", "{kind: Gateway, name: orders, spec: {credential: {env: ORDERS}}}"))
		admin := e.asTenantAdmin("default")
		admin.Await(403, "POST", "/admin/v1/ownerships", `{"name":"Gateway/other","owner":"gateways"}`)
		admin.Expect(403, "PATCH", "/admin/v1/"+recordPath("Gateway/orders"), `{"marks":["a"]}`)
		admin.Expect(403, "DELETE", "/admin/v1/"+recordPath("Gateway/orders"), nil)
	})
	t.Run("API that its developer loses", func(t *testing.T) {
		e := node.newEnv(t)
		const owner = "{kind: Owner, name: apis}"
		e.with("KEYRAFT_TOKEN", annToken).apply(0, joinDocuments(owner, "{kind: API, name: lost}", "{kind: Scope, name: lost, spec: {api: lost}}",
			"{kind: Subscription, spec: {api: lost, client_id: of-ann}}"))
		e.Expect(200, "PATCH", "/admin/v1/apis/lost", `{"owner":null}`)
		e.apply(0, owner, "--prune").says("may not delete it").wroteNothing()
	})
	t.Run("ID of another subscription", func(t *testing.T) {
		e := node.newEnv(t)
		e.apply(0, "{kind: API, name: theirs}")
		e.with("KEYRAFT_TOKEN", annToken).apply(0, "{kind: API, name: hers}")
		theirs := e.Expect(201, "POST", "/admin/v1/subscriptions", `{"api":"theirs","client_id":"of-ann"}`)
		e.As("Bearer "+annToken).Expect(201, "POST", "/admin/v1/ownerships", map[string]any{
			"name": "Subscription/hers/client/resident/of-ann", "owner": "ids", "object_id": theirs.Field("id"),
			"object_created_at": theirs.JSON["created_at"],
		})
		e.apply(0, "{kind: Owner, name: ids}", "--prune")
		e.Expect(200, "GET", "/admin/v1/subscriptions/"+theirs.Field("id"), nil)
	})
}

func TestPruneFindsObjectsWhoseNamesHaveChanged(t *testing.T) {
	t.Parallel()
	node := startWatchedNode(t)
	node.shortenOpenAPI(t)
	const api, app = "{kind: API, name: orders}", "{kind: Application, name: Shop}"
	const subscription = "{kind: Subscription, spec: {api: orders, application: Shop}}"

	for name, patch := range map[string]string{"owned": `{"owner":"USER"}`, "renamed": `{"name":"Store"}`} {
		start := func(t *testing.T, tenant string) (e *applyEnv, path string) {
			e = node.inTenant(t, tenant)
			user := e.Expect(201, "POST", "users", `{"username":"alice"}`).Field("id")
			e.apply(0, joinDocuments(ownerA, api, app, subscription))
			path = "/t/" + tenant + "/devportal/v1/applications/" + e.object("application get Shop")["id"].(string)
			e.Client = e.node.Admin(t)
			e.Expect(200, "PATCH", path, strings.Replace(patch, "USER", user, 1))
			return e, path
		}

		t.Run(name, func(t *testing.T) {
			e, path := start(t, name)

			e.apply(3, joinDocuments(ownerA, api, app, subscription), "--dry-run").says("no longer belongs to this folder")
			byID := strings.Replace(subscription, "Shop", "'"+path[strings.LastIndex(path, "/")+1:]+"'", 1)
			e.apply(2, joinDocuments(ownerA, api, byID), "--prune").says("--prune would delete")

			kept := joinDocuments(ownerA, api, "{kind: Keep, name: Application/Shop}")
			e.apply(0, kept, "--prune", "--yes").says("done: delete the subscription")
			e.line(0, "subscription list").says("no such subscriptions")

			e.apply(0, joinDocuments(ownerA, api), "--prune", "--yes").says("done: delete application")
			e.Expect(404, "GET", path, nil)
		})

		t.Run(name+" and exported", func(t *testing.T) {
			e, path := start(t, name+"-exported")
			e.apply(0, e.run(0, "export", "--owner", "team-a").out, "--prune").says("No changes")
			e.Expect(200, "GET", path, nil)
			e.line(0, "subscription list").says("orders")
		})
	}
}

func TestAdministratorsFilesMustNameTheDeveloperOfAnAPIOrScope(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	ann.line(0, "api create till")
	for _, c := range []struct{ kind, hers, member, value, refusal string }{
		{"API", "", "owner", "ann", `belongs to the developer "ann"`},
		{"Scope", "api: till", "api", "till", `belongs to a developer's API "till"`},
	} {
		file := func(spec string) string { return "{kind: " + c.kind + ", name: pay, spec: {" + spec + "}}" }
		ann.apply(0, joinDocuments(ownerA, file(c.hers))) // she can give her folder the administrator's name
		root.apply(2, joinDocuments(ownerA, file(""))).says(c.refusal).wroteNothing()
		root.apply(2, joinDocuments(ownerB, file("")), "--take-over").says(c.refusal).wroteNothing()
		root.apply(2, file("")).says(c.refusal).wroteNothing()
		root.apply(0, joinDocuments(ownerA, file(c.member+": "+c.value)))
		root.apply(0, joinDocuments(ownerA, file(c.member+": null"))).says("clear " + c.member)
		root.apply(0, joinDocuments(ownerA, file(""))).says("No changes").wroteNothing()
	}
}

func TestADeletedDevelopersAPIIsExportedButNotPrunedByHerRecord(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	root.asUser("ann", "api-developer", "keyraft:apis").apply(0, joinDocuments(ownerA, "{kind: API, name: pay}"))
	root.line(0, "user delete ann --yes")
	root.apply(0, ownerA, "--prune").says("delete it by hand").wroteNothing()
	root.apply(0, root.run(0, "export", "--kind", "API", "--owner", "team-a").out)
}

func TestApplyGivesNoAPIToANewUserWithItsDevelopersName(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	root.asUser("ann", "api-developer", "keyraft:apis")
	files := joinDocuments(ownerA, "{kind: API, name: pay, spec: {owner: ann}}")
	root.apply(0, files)
	root.line(0, "user delete ann --yes")
	root.line(0, "user create ann --role api-developer --no-password")
	root.apply(2, files).says("is somebody else").wroteNothing()
	root.apply(0, files, "--take-over").says("change owner")
}

func TestApplyGivesNothingToWhoeverTakesAnOwnersFormerName(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	root.asUser("ann", "api-developer", "keyraft:apis")
	const api = "{kind: API, name: pay, spec: {owner: ann}}"
	const agent = "{kind: Agent, name: bot, spec: {owner: ann, purpose: Reads, expires_at: 4102444800}}"
	root.apply(0, joinDocuments(ownerA, api, agent))
	root.line(0, "user update ann --set username=ann.smith")
	root.line(0, "user create ann --role api-developer --no-password")
	for _, file := range []string{api, agent} {
		root.apply(2, joinDocuments(ownerA, file)).says("is somebody else").wroteNothing()
	}
	root.apply(0, joinDocuments(ownerA, api, agent), "--take-over").says("change owner")
}
