package cli

import (
	"encoding/base64"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestApply runs "keyraft apply" against a real node. Each subtest has its own tenant.
func TestApply(t *testing.T) {
	t.Parallel()
	node := startWatchedNode(t)
	node.shortenOpenAPI(t)
	for name, check := range map[string]func(*applyEnv){
		"example": checkApplyExample, "members": checkApplyMembers, "mistakes": checkApplyMistakes, "owners": checkApplyOwners,
		"rotation": checkApplyRotation, "method": checkApplyAuthMethod, "needs": checkApplyClientWithItsNeeds,
		"prune": checkApplyPrune, "secrets": checkApplySecrets, "conflicts": checkApplyConflicts, "halfway": checkApplyHalfway,
		"permissions": checkApplyPermissions, "agents": checkApplyAgents, "subscriptions": checkApplySubscriptions,
		"roles":     checkApplyBuiltInRoles,
		"addresses": checkApplyAddresses, "circles": checkApplyCircles, "numbers": checkApplyNumbers, "signals": checkApplySignals,
	} {
		t.Run(name, func(t *testing.T) { check(node.inTenant(t, "for-"+name)) })
	}
}

const (
	ownerA = "{kind: Owner, name: team-a}"
	ownerB = "{kind: Owner, name: team-b}"
)

func recordPath(name string) string {
	return "ownerships/~" + base64.RawURLEncoding.EncodeToString([]byte(name))
}

func checkApplyExample(e *applyEnv) {
	const example = "../../../../examples/apply"
	e.with("LDAP_PASSWORD", "").run(3, "apply", "-f", example, "--dry-run").says("Plan: 12 to create").wroteNothing()
	got := (cliCall{args: []string{"apply", "-f", example}, env: e.env, terminal: true, stdin: "n\n"}).run(e.t)
	assert.Equal(e.t, 1, got.code, "without a confirmation: %v", got)
	e.run(3, "apply", "-f", example, "--dry-run").wroteNothing()
	e.run(0, "apply", "-f", example).says("Applied 12 of 12 changes.")
	e.run(0, "apply", "-f", example, "--dry-run").says("No changes")
}

func checkApplyMembers(e *applyEnv) {
	const tenant = "tenants/for-members"
	e.Expect(200, "PATCH", tenant, `{"access_token_lifetime":600,"narrow_scopes":true,"branding":{"name":"Old","accent":"#112233","background":"#ffffff"}}`)
	e.Expect(201, "POST", "scopes", `{"name":"a"}`)
	e.Expect(201, "POST", "scopes", `{"name":"b"}`)
	e.Expect(200, "PUT", "registration-policy", `{"max_clients":7,"scopes":["a"]}`)
	e.Expect(201, "POST", "clients", `{"client_id":"web","client_name":"Web","redirect_uris":["https://a.example/1","https://a.example/2"]}`)
	files := joinDocuments(
		"{kind: Tenant, name: for-members, spec: {access_token_lifetime: 10m, refresh_grace: 0, branding: {name: New, accent: null}}}",
		"{kind: RegistrationPolicy, spec: {scopes: [a, b]}}",
		`{kind: Client, name: web, spec: {skip_consent: false, redirect_uris: ["https://a.example/2", "https://a.example/3"]}}`,
	)
	const want = `Update tenant "for-members"
    clear branding.accent (it is "#112233")
    clear branding.background (it is "#ffffff")
    change branding.name from "Old" to "New"
    change narrow_scopes from true to false
    set refresh_grace to 0
Update the registration policy of tenant "for-members"
    change max_clients from 7 to 0
    add "b" to scopes
Update client "web" of tenant "for-members"
    clear client_name (it is "Web")
    remove "https://a.example/1" from redirect_uris
    add "https://a.example/3" to redirect_uris
Plan: 0 to create, 3 to update, 0 to delete, 0 unchanged.
`
	assert.Equal(e.t, want, e.apply(3, files, "--dry-run").wroteNothing().out)
	got := e.apply(3, files, "--dry-run", "-o", "json").says(`"member": "branding.name"`).out
	assert.True(e.t, json.Valid([]byte(got)), "the plan is no JSON: %s", got)
	e.apply(0, files)
	for path, parts := range map[string][]string{
		tenant:                {`"branding":{"name":"New"}`, `"narrow_scopes":false`, `"refresh_grace":0`},
		"registration-policy": {`"max_clients":0`, `"scopes":["a","b"]`},
		"clients/web":         {"a.example/3"},
	} {
		applyResult{t: e.t, text: e.Expect(200, "GET", path, nil).Body}.says(parts...)
	}
	e.apply(0, files).wroteNothing()

	// A condition with the value false is not the same as no condition.
	issuer := func(claims string) string {
		return "{kind: TrustedIssuer, name: 'https://ci.example', spec: {jwks_uri: 'https://ci.example/keys', bound_claims: {" + claims + "}}}"
	}
	e.apply(0, issuer("repository: shop"))
	e.apply(0, issuer("fork: false"), "--yes").says(`set bound_claims.fork to "false"`, "clear bound_claims.repository")
	applyResult{t: e.t, text: e.Expect(200, "GET", "trusted-issuers", nil).Body}.says(`"bound_claims":{"fork":["false"]}`)

	// The server changes this value. The dry run shows that sending it again changes nothing.
	const folded = "{kind: Tenant, name: for-members, spec: {hosts: [Members.Example]}}"
	e.apply(0, folded).says(`stored hosts as ["members.example"]; write it that way`)
	e.apply(0, folded).says("No changes").wroteNothing()
	e.apply(0, joinDocuments(ownerA, folded))
	e.apply(0, joinDocuments(ownerA, folded)).wroteNothing()
	e.Expect(200, "PATCH", tenant, `{"hosts":["other.example"]}`)
	e.apply(3, joinDocuments(ownerA, folded), "--dry-run")
}

func checkApplyMistakes(e *applyEnv) {
	const good = "{kind: Role, name: fine}"
	for file, want := range map[string]string{
		"kind: Client\nname: a\nspec:\n  scope: a\n  redirect_uri: [x]":                              "a.yaml:7: redirect_uri: there is no such member; did you mean redirect_uris?",
		"{kind: Tenant, name: for-mistakes, spec: {branding: {naem: x}}}":                            "a.yaml:3: branding.naem: there is no such member",
		"{kind: API, name: a, spec: {operations: [{path: /, scope: [a]}]}}":                          "operations[0].scope: there is no such member",
		"{kind: API, name: a, spec: {version: 1.0}}":                                                 "version: the value must be a text",
		"{kind: Role, name: a, spec: {created_at: 1}}":                                               "created_at: only the server sets",
		"{kind: Client, name: a, spec: {access_token_lifetime: ten minutes}}":                        "access_token_lifetime: a number of seconds or a duration",
		"{kind: Client, name: a, spec: {grant_types: [telepathy]}}":                                  ": grant_types",
		"{kind: Client, name: a, spec: {client_secret: " + secretMark + "}}":                         "client_secret: a secret must not be in a file",
		"{kind: Client, name: a, spec: {client_secret_hash: " + secretMark + "}}":                    "client_secret_hash: a secret must not be in a file",
		"{kind: Client, name: a, spec: {client_secret: {env: KEYRAFT_TOKEN}}}":                       "variables that start with KEYRAFT_",
		"{kind: Client, name: a, spec: {client_secret: {env: UNSET}}}":                               "UNSET is missing or empty",
		"{kind: KeyManager, name: a, spec: {type: okta, connection: {apiKey: " + secretMark + "}}}":  "connection.apiKey: a secret must not be in a file",
		"{kind: KeyManager, name: a, spec: {connection: {apiKey: " + secretMark + "}}}":              "a secret must not be in a file",
		"{kind: Group, name: a, spec: {roles: [fine, nobody]}}":                                      `there is no role "nobody"`,
		"{kind: Scope, name: a, spec: {includes: [a]}}":                                              "in a circle",
		"{kind: Role, name: a, tenant: nowhere}":                                                     `there is no tenant "nowhere"`,
		"{kind: Agent, name: a}":                                                                     "the agent needs the member purpose",
		"{kind: Application, name: a, spec: {tenants: [nowhere]}}":                                   `tenants: there is no tenant "nowhere"`,
		"{kind: KerberosRealm, name: A, spec: {trusted_realms: [B]}}":                                `there is no Kerberos realm "B"`,
		"{kind: TrustedIssuer, name: a, spec: {jwks: {keys: [{kty: EC, d: " + secretMark + "}]}}}":   "jwks.keys[0]: this is a private key",
		"{kind: TrustedIssuer, name: a, spec: {pem: -----BEGIN PRIVATE KEY-----" + secretMark + "}}": "pem: this is a private key",
		"{kind: Client, name: a, spec: {client_secret:" + secretMark + "}}":                          "put a space after the colon",
		"{kind: Role, name: fine}":                                                                   "is also described at",
	} {
		e.apply(2, joinDocuments(good, file)).says(want).wroteNothing()
	}

	e.apply(2, good, "--prune").says("kind: Owner").wroteNothing()
}

func checkApplyOwners(e *applyEnv) {
	const shared = "{kind: Role, name: shared, spec: {description: New}}"
	e.Expect(201, "POST", "roles", `{"name":"manual"}`)
	e.apply(0, joinDocuments(ownerA, "{kind: Role, name: a}", "{kind: Role, name: shared}"))
	e.apply(0, joinDocuments(ownerB, "{kind: Role, name: b}"), "--prune")
	e.apply(2, joinDocuments(ownerB, shared)).says(`belongs to the folder "team-a"`).wroteNothing()
	e.apply(2, shared).says(`belongs to the folder "team-a"`).wroteNothing()
	e.apply(0, joinDocuments(ownerB, "{kind: Role, name: b}", shared), "--take-over").says(`takes it over from "team-a"`)

	e.apply(0, ownerA).says("--prune would remove it").wroteNothing()
	e.apply(3, ownerA, "--prune", "--dry-run").says(`Delete role "a"`).wroteNothing()
	e.apply(0, ownerA, "--prune", "--yes")
	for name, status := range map[string]int{"a": 404, "b": 200, "shared": 200, "manual": 200} {
		e.Expect(status, "GET", "roles/"+name, nil)
	}
	e.Expect(404, "GET", recordPath("Role/a"), nil)

	// The same folder in another tenant leaves this tenant alone.
	e.with("KEYRAFT_TENANT", "default").apply(0, ownerB, "--prune").wroteNothing()
}

func checkApplyPrune(e *applyEnv) {
	const group = "{kind: Group, name: g, spec: {roles: [r]}}"
	e.Expect(201, "POST", "roles", `{"name":"adopted"}`)
	e.apply(0, joinDocuments(ownerA, group, "{kind: Role, name: r}", "{kind: Role, name: again}",
		"{kind: Role, name: gone}", "{kind: Role, name: adopted}",
		"{kind: Tenant, name: for-prune}", "{kind: KeyManager, name: resident}", "{kind: Role, name: admin}", "{kind: Application, name: App}",
		"{kind: Scope, name: a, spec: {includes: [b]}}", "{kind: Scope, name: b}", "{kind: Scope, name: c, spec: {includes: [b], roles: [r]}}",
	)).says(`"team-a" becomes its owner`)
	e.apply(2, joinDocuments(ownerA, group), "--prune").says(`--prune would delete "r"`).wroteNothing()
	file := filepath.Join(e.t.TempDir(), "owner.yaml")
	writeTestFile(e.t, file, ownerA)
	e.run(2, "apply", "-f", file, "--prune").says("needs the whole folder")

	e.Expect(204, "DELETE", "roles/gone", nil)
	e.Expect(200, "PATCH", recordPath("Role/again"), `{"object_created_at":1}`) // as if the role had been deleted and created again
	e.apply(0, ownerA, "--prune", "--yes").says("somebody else has created it again", "never deletes a tenant",
		`done: delete application "App"`, "Applied 7 of 7")
	for path, status := range map[string]int{
		"roles/admin": 200, "roles/again": 200, "roles/adopted": 404, "roles/r": 404, "scopes/b": 404, "tenants/for-prune": 200,
	} {
		e.Expect(status, "GET", path, nil)
	}
	left := e.Expect(200, "GET", "ownerships", nil)
	assert.Empty(e.t, left.JSON["items"].([]any), "records are left: %s", left.Body)

	e.apply(0, joinDocuments(ownerA, "{kind: Role, name: admin}"))
	e.apply(0, ownerA, "--prune").says(`Release role "admin"`)
	e.Expect(200, "GET", "roles/admin", nil)
}

func checkApplySubscriptions(e *applyEnv) {
	const api, app = "{kind: API, name: a/b, spec: {audience: orders, subscription: open}}", "{kind: Application, name: Shop}"
	const subscription = "{kind: Subscription, spec: {api: a/b, application: Shop}}"
	e.apply(2, joinDocuments(api, subscription)).says(`no application "Shop"`).wroteNothing()
	e.apply(2, "{kind: Subscription, spec: {api: a/b}}").says("either an application")
	files := joinDocuments(ownerA, subscription, api, app, "{kind: Client, name: job}")
	e.apply(0, files).says(`Create the subscription of application "Shop" to API "a/b"`)
	e.apply(0, files).says("No changes").wroteNothing()
	e.apply(2, joinDocuments(ownerA, api, subscription), "--prune").says(`--prune would delete "Shop"`).wroteNothing()
	closed := strings.Replace(files, "open", "approval", 1)
	e.apply(3, closed, "--dry-run").says(`client "job" loses access to "a/b": it has no subscription`)
	e.apply(1, closed).says(`client "job" loses access`, "add --yes").wroteNothing()
	subscribed := joinDocuments(closed, "{kind: Subscription, spec: {api: a/b, client_id: job}}")
	assert.NotContains(e.t, e.apply(3, subscribed, "--dry-run").text, `"job" loses access`, "the plan counts as a whole")

	id := e.object("subscription block a/b --application Shop")["application"].(string)
	e.apply(0, files).says("it is blocked, and stays so").wroteNothing()
	e.apply(0, strings.Replace(files, subscription, "", 1), "--prune").says("it stays as long as its API").wroteNothing()
	byID := strings.Replace(files, "application: Shop", "state: blocked, application: '"+id+"'", 1)
	e.apply(0, byID, "--prune").says("it stays, because the files describe it")
	e.line(0, "subscription list").says("blocked")
	e.apply(0, strings.Replace(byID, "blocked", "active", 1)).says(`change state from "blocked" to "active"`)
	e.apply(0, joinDocuments(ownerA, api, app), "--prune", "--yes").says("done: delete the subscription")
	e.line(0, "subscription list").says("no such subscriptions")
}

func checkApplyBuiltInRoles(e *applyEnv) {
	assert.NotContains(e.t, e.run(0, "export", "--kind", "Role").out, "developer")
	e.apply(0, joinDocuments(ownerA, "{kind: Role, name: developer, spec: {description: Builds}}",
		"{kind: Group, name: makers, spec: {roles: [api-developer]}}"))
	e.run(0, "export", "--kind", "Role").says("description: Builds")
	e.apply(0, ownerA, "--prune", "--yes").says(`Release role "developer"`)
}

func checkApplyRotation(e *applyEnv) {
	file := func(version, keep string) string {
		return joinDocuments(ownerA, "{kind: Client, name: app, spec: {client_secret: {env: APP_SECRET, version: "+version+"}, "+
			"client_secret_expires_at: 2130-01-31T12:00:00Z, previous_secret_keep: "+keep+"}}")
	}
	expect := func(status int, secret string) {
		e.t.Helper()
		node := apitest.NewClient(e.t, e.node.URL, apitest.BasicAuth("app", secret))
		node.Await(status, "POST", "/t/for-rotation/oauth2/token", "grant_type=client_credentials")
	}
	first, second := secretMark+"-the-first-long-secret", secretMark+"-the-second-long-secret"
	e.with("APP_SECRET", first).apply(0, file("1", "1h"))
	e = e.with("APP_SECRET", second)
	e.apply(0, file("1", "1h")).wroteNothing()
	expect(401, second)

	e.apply(0, file("2", "1h"))
	e.apply(0, file("2", "1h")).wroteNothing() // so the new secret has the file's end
	e.apply(0, file("2", "1h"), "--update-secrets")
	expect(200, first)
	expect(200, second)

	e.apply(0, file("3", "0"))
	expect(401, first)
	expect(200, second)

	endless := joinDocuments(ownerA, "{kind: Client, name: app, spec: {client_secret: {env: APP_SECRET, version: 4}}}")
	e.with("APP_SECRET", first).apply(2, endless).says("has been replaced")
	expect(401, first)
	e.with("APP_SECRET", secretMark+"-the-third-long-secret").apply(0, endless).says("a new one will not")
}

func checkApplyClientWithItsNeeds(e *applyEnv) {
	file := func(rule string) string {
		return joinDocuments("{kind: Tenant, name: for-needs, spec: {redirect_schemes: [oc]}}",
			"{kind: Role, name: clerk}", "{kind: Group, name: staff}",
			"{kind: Client, name: phone, spec: {token_endpoint_auth_method: none, redirect_uris: ['oc://ios.example']}}",
			"{kind: Client, name: job, spec: {groups: [staff]}}",
			"{kind: Client, name: app, spec: {roles: [clerk], claim_rules: [{claim: a, source: roles"+rule+"}]}}")
	}
	e.apply(0, file(""))
	e.apply(0, file("")).wroteNothing()
	e.apply(2, file(", only: []")).says("only is empty").wroteNothing()
	e.apply(0, file(", list: false")).says("from claim_rules", "to claim_rules")
}

func checkApplyAuthMethod(e *applyEnv) {
	allowsForm := func() bool {
		return e.Expect(200, "GET", "clients/app", nil).JSON["client_secret_post_allowed"] == true
	}
	const chosen = "{kind: Client, name: app, spec: {token_endpoint_auth_method: client_secret_basic}}"
	e.apply(0, "{kind: Client, name: app}")
	exported := e.run(0, "export", "--kind", "Client", "--tenant", "for-method").out
	e.Expect(204, "DELETE", "clients/app", nil)
	e.apply(0, exported)
	e.apply(0, exported).wroteNothing()
	assert.True(e.t, allowsForm())
	e.apply(0, chosen)
	e.apply(0, chosen).wroteNothing()
	assert.False(e.t, allowsForm())
}

func checkApplySecrets(e *applyEnv) {
	files := func(host, version, name string) string {
		return joinDocuments(ownerA,
			"{kind: UserStore, name: CORP, spec: {type: ldap, display_name: "+name+", urls: ['ldaps://"+host+"'], user_base: 'dc=a', bind_dn: 'cn=a', bind_password: {env: LDAP_PASSWORD, version: "+version+"}}}",
			"{kind: Client, name: app, spec: {client_name: "+name+", client_secret: {env: SHOP_BACKEND_SECRET, version: "+version+"}}}")
	}
	assert.True(e.t, e.apply(0, files("a.example", "1", "One")).sent(`"bind_password":"`+e.env["LDAP_PASSWORD"]+`"`),
		"the directory was created without its password")
	without := e.with("LDAP_PASSWORD", "").with("SHOP_BACKEND_SECRET", "")
	r := without.apply(0, files("a.example", "1", "Two")).says("Applied 2 of 2")
	assert.False(e.t, r.sent("bind_password"), "an update of other members has sent a secret: %v", r.writes)
	assert.False(e.t, r.sent(`"client_secret"`), "an update of other members has sent a secret")
	e.with("LDAP_PASSWORD", secretMark+"-other").apply(0, files("a.example", "1", "Two")).wroteNothing()
	e.apply(3, files("a.example", "1", "Two"), "--update-secrets", "--dry-run").says("set the secret bind_password from the environment variable LDAP_PASSWORD")

	// A folder without an owner sends a secret that the object does not have yet.
	const open = "{kind: UserStore, name: OPEN, spec: {type: ldap, urls: ['ldaps://a.example'], user_base: 'dc=a'}}"
	e.apply(0, open)
	e.apply(0, strings.Replace(open, "type:", "bind_dn: 'cn=a', bind_password: {env: LDAP_PASSWORD}, type:", 1)).says("set the secret bind_password")

	// The server keeps a password only for the directory that it was given for.
	e.apply(2, files("b.example", "1", "Two")).says("a.yaml:3:", "raise its version")
	without.apply(2, files("b.example", "2", "Two")).says("LDAP_PASSWORD is missing").wroteNothing()
	e.with("SHOP_BACKEND_SECRET", secretMark+"-another-long-secret").apply(0, files("b.example", "2", "Two")).
		says("the previous secret stays valid", "Applied 2 of 2")
	e.apply(0, files("b.example", "2", "Two")).wroteNothing()
	e.apply(2, strings.Replace(files("b.example", "2", "Two"), "CORP", "corp", 1), "--prune").says(`spells this name "CORP"`).wroteNothing()

	node := apitest.NewClient(e.t, e.node.URL, apitest.BasicAuth("app", e.env["SHOP_BACKEND_SECRET"]))
	node.Await(200, "POST", "/t/for-secrets/oauth2/token", "grant_type=client_credentials")
	assert.NotContains(e.t, e.Expect(200, "GET", "ownerships", nil).Body, secretMark, "a record has a secret")
}

func checkApplyConflicts(e *applyEnv) {
	const at, conflict = " /t/for-conflicts/admin/v1/", "somebody else has changed it"
	meanwhile := func(request, method, path, body string) {
		e.interfere(request, func() bool {
			r := e.Send(method, path, body)
			assert.Less(e.t, r.Status, 300, "%s %s: %s", method, path, r.Body)
			return false
		})
	}
	roles := func(a, b string) string {
		return joinDocuments(ownerA, "{kind: Role, name: a, spec: {description: "+a+"}}", "{kind: Role, name: b, spec: {description: "+b+"}}")
	}
	expectDescription := func(want string) {
		e.t.Helper()
		assert.Equal(e.t, want, e.Expect(200, "GET", "roles/b", nil).Field("description"))
	}
	meanwhile("POST"+at+"roles", "POST", "roles", `{"name":"b","description":"created"}`)
	e.apply(1, roles("one", "one")).says(conflict)
	expectDescription("created")
	e.apply(0, roles("one", "one"))

	meanwhile("PATCH"+at+"roles/a", "PATCH", "roles/b", `{"description":"after the plan"}`)
	e.apply(1, roles("two", "two")).says(conflict)
	expectDescription("after the plan")
	meanwhile("PATCH"+at+"roles/b", "PATCH", "roles/b", `{"description":"after the last read"}`)
	e.apply(1, roles("two", "two")).says(conflict)
	expectDescription("after the last read")
	meanwhile("DELETE"+at+"roles/b", "PATCH", "roles/b", `{"description":"before the deletion"}`)
	e.apply(1, ownerA, "--prune", "--yes").says(conflict)
	expectDescription("before the deletion")
	meanwhile("GET"+at+"ownerships/~", "PATCH", recordPath("Role/b"), `{"owner":"team-b"}`)
	e.apply(1, ownerA, "--prune", "--yes").says(conflict)
	expectDescription("before the deletion")

	meanwhile("PUT"+at+"registration-policy", "PUT", "registration-policy", `{"max_clients":9}`)
	e.apply(1, "{kind: RegistrationPolicy, spec: {max_clients: 5}}").says(conflict)
}

// checkApplyHalfway lets each write of a run fail in turn. The next run must finish the work.
func checkApplyHalfway(e *applyEnv) {
	files := joinDocuments(ownerA, "{kind: Role, name: r}", "{kind: Group, name: g, spec: {roles: [r]}}")
	const at = " /t/for-halfway/admin/v1/"
	for _, c := range []struct{ create, prune, says string }{
		{"POST" + at + "roles", "DELETE" + at + "groups", "Stopped after 0 of 2"},
		{"POST" + at + "ownerships", "DELETE" + at + "ownerships", "Stopped after 1 of 2"},
		{"POST" + at + "groups", "DELETE" + at + "roles", "Stopped after 1 of 2"},
	} {
		e.interfere(c.create, func() bool { return true })
		e.apply(1, files).says(c.says, `not done: create group "g"`)
		e.apply(0, files)
		e.apply(0, files).wroteNothing()
		e.interfere(c.prune, func() bool { return true })
		e.apply(1, ownerA, "--prune", "--yes").says(c.says, `not done: delete role "r"`)
		e.apply(0, ownerA, "--prune", "--yes")
		e.Expect(404, "GET", "roles/r", nil)
		e.apply(0, ownerA, "--prune").wroteNothing()
	}
	e.apply(2, "{kind: Role, name: r}\n---\nkind: Scope\nname: a\nspec:\n  roles: [r, r]").says("a.yaml:6: cannot create scope").wroteNothing()
}

func checkApplyPermissions(e *applyEnv) {
	operator := e.node.Admin(e.t)
	admin := e.with("KEYRAFT_TOKEN", operator.Expect(201, "POST", "/admin/v1/tenants/for-permissions/admin-tokens", `{"name":"ci"}`).Field("token"))
	own := strings.Replace(admin.run(0, "export", "--owner", "team-a").out, "display_name: for-permissions", "display_name: Mine", 1)
	admin.apply(0, own).says("Applied 1 of 1")
	admin.apply(1, joinDocuments(ownerA, "{kind: Tenant, name: for-permissions, spec: {allow_never_expires: true}}")).says("for the cluster's operators")
	admin.apply(2, "{kind: Role, name: r, tenant: default}").says("your token is for another tenant").wroteNothing()
	admin.apply(2, "{kind: Tenant, name: new}").wroteNothing()
	admin.with("KEYRAFT_TENANT", "default").run(1, "export")

	// A pipeline that may only publish APIs.
	secret := e.Expect(201, "POST", "clients", `{"client_id":"publisher","scope":"keyraft:apis"}`).Field("client_secret")
	token := operator.As(apitest.BasicAuth("publisher", secret)).Await(200, "POST", "/t/for-permissions/oauth2/token",
		"grant_type=client_credentials&scope=keyraft:apis").Field("access_token")
	publisher := e.with("KEYRAFT_TOKEN", token)
	publisher.apply(0, joinDocuments(ownerB, "{kind: API, name: orders}"))
	publisher.apply(1, joinDocuments(ownerB, "{kind: Role, name: r}")).wroteNothing()
	publisher.run(0, "export", "--kind", "API").says("name: orders")
	var records struct{ Items []struct{ Name string } }
	require.NoError(e.t, json.Unmarshal([]byte(e.As("Bearer "+token).Expect(200, "GET", "ownerships", nil).Body), &records))
	require.Len(e.t, records.Items, 1)
	assert.Equal(e.t, "API/orders", records.Items[0].Name)
	e.As("Bearer "+token).Expect(404, "GET", recordPath("Tenant/for-permissions"), nil)
	publisher.apply(0, ownerB, "--prune", "--yes").says(`done: delete API "orders"`)
}

func checkApplyAgents(e *applyEnv) {
	e.Expect(201, "POST", "users", `{"username":"alice"}`)
	agent := func(purpose string) string {
		return joinDocuments(ownerA, "{kind: Agent, name: bot, spec: {owner: alice, purpose: "+purpose+", expires_at: 4102444800}}")
	}
	e.apply(0, joinDocuments(ownerA, "{kind: Client, name: bot}"))
	r := e.apply(0, agent("Reads"), "--prune").says("becomes the agent")
	assert.False(e.t, r.sent("DELETE "), "the client that became an agent was pruned: %v", r.writes)
	e.Expect(200, "POST", "agents/bot/stop", nil)
	e.apply(0, agent("Writes"))
	got := e.Expect(200, "GET", "agents/bot", nil)
	assert.Equal(e.t, "stopped", got.Field("status"), "after an update of a stopped agent: %s", got.Body)
	assert.Equal(e.t, "Writes", got.Field("purpose"), "after an update of a stopped agent")
	e.run(0, "export").says("agents that are stopped")
	e.apply(0, ownerA, "--prune", "--yes")
	e.Expect(404, "GET", "agents/bot", nil)
}
