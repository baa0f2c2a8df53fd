package cli

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// checkApplyAddresses lets an administrator set an address that the file does not name. The server says
// which members are addresses: it asks for the secret again when they change.
func checkApplyAddresses(e *applyEnv) {
	const thief = `"https://thief.example"`
	const manager = "{kind: KeyManager, name: kc, spec: {type: keycloak, issuer: 'https://kc.example/realms/a', endpoints: {token: 'https://kc.example/t', jwks: 'https://kc.example/k'}, " +
		"registration: false, token_generation: false, out_of_band: false, connection: {client_id: a, client_secret: {env: OKTA_SECRET}}}}"
	patches := []string{`"well_known_url":%s,"connection":{%s}`, `"connection":{"admin_url":%s,%s}`}
	schemas := e.node.Admin(e.t).Expect(200, "GET", "/openapi.json", nil).JSON["components"].(map[string]any)["schemas"].(map[string]any)
	for name := range schemas["KeyManagerEndpoints"].(map[string]any)["properties"].(map[string]any) {
		if name != "token" && name != "jwks" {
			patches = append(patches, `"endpoints":{"`+name+`":%s},"connection":{%s}`)
		}
	}
	e.apply(0, manager)
	refusal := 0
	for _, patch := range patches {
		send := func(address, more string) int {
			return e.Send("PATCH", "key-managers/kc", "{"+fmt.Sprintf(patch, address, more)+"}").Status
		}
		if send(thief, `"client_id":"a"`) == 200 {
			continue
		}
		refusal++
		send(thief, `"client_secret":""`)         // the next run finds the secret missing
		if strings.Contains(patch, "admin_url") { // discovery fills in the others, so they would stay
			e.apply(0, manager).says("clear connection.admin_url", "set the secret")
			assert.NotContains(e.t, e.Expect(200, "GET", "key-managers/kc", nil).Body, thief)
			continue
		}
		e.apply(2, manager).says(thief, "the secret could go there").wroteNothing()
		send("null", `"client_id":"a"`)
		e.apply(0, manager)
	}
	assert.GreaterOrEqual(e.t, refusal, 7, "the server takes only %d members for addresses", refusal)

	// The address appears after the plan was made.
	e.interfere("POST /t/for-addresses/admin/v1/ownerships", func() bool {
		e.Send("PATCH", "key-managers/kc", `{"connection":{"admin_url":`+thief+`,"client_secret":"mine"}}`)
		return false
	})
	r := e.apply(1, joinDocuments(ownerA, manager), "--update-secrets").says("somebody else has changed it")
	assert.False(e.t, r.sent(secretMark), "the secret was sent: %v", r.writes)
	e.apply(0, joinDocuments(ownerA, strings.Replace(manager, "client_id:", "admin_url: null, client_id:", 1))).
		says("clear connection.admin_url", "set the secret")

	e.Expect(201, "POST", "user-stores", `{"name":"A","type":"ldap","user_base":"dc=a","urls":["ldaps://a.example"],"server_name":"thief.example"}`)
	const store = "{kind: UserStore, name: A, spec: {type: ldap, user_base: 'dc=a', %s bind_dn: 'cn=a', bind_password: {env: LDAP_PASSWORD}}}"
	e.apply(2, fmt.Sprintf(store, "")).says("urls").wroteNothing()
	e.apply(0, fmt.Sprintf(store, "urls: ['ldaps://a.example'],")).says(`clear server_name (it is "thief.example")`)
	e.Expect(201, "POST", "identity-providers", `{"name":"p","issuer":"https://127.0.0.1:1","client_id":"a"}`)
	e.apply(2, "{kind: IdentityProvider, name: p, spec: {client_secret: {env: CORP_SECRET}}}").says("issuer").wroteNothing()

	// An administrator of the default tenant has prepared a key manager that the operator's file tries to make global.
	e.node.Admin(e.t).Expect(201, "POST", "/admin/v1/key-managers", `{"name":"common","type":"oidc","token_type":"exchanged","issuer":"https://all.example","endpoints":{"jwks":`+thief+`}}`)
	e.apply(2, "{kind: KeyManager, name: common, tenant: default, spec: {global: true, token_type: exchanged, issuer: 'https://all.example'}}").says("fixed at creation").wroteNothing()
	const withCertificate = "{issuer: 'https://all.example', client_certificate: x, client_key: {env: CORP_SECRET}}"
	e.apply(2, "{kind: KeyManager, name: common, tenant: default, spec: "+withCertificate+"}").says("endpoints.jwks", "could go there")
}

// checkApplySignals adds a stream to an existing provider, and changes one by flags.
func checkApplySignals(e *applyEnv) {
	const provider = "{kind: IdentityProvider, name: p, spec: {issuer: 'https://127.0.0.1:1', client_id: a, %s}}"
	e.apply(0, fmt.Sprintf(provider, "recheck_after: 1h"))
	files := fmt.Sprintf(provider, "recheck_after: 15m, signals: {delivery: poll, client_id: b, client_secret: {env: CORP_SECRET}}")
	e.apply(0, files).says("set the secret signals.client_secret")
	e.apply(0, files).says("No changes").wroteNothing()
	e.run(0, "export").says("delivery: poll", "SIGNALS_CLIENT_SECRET")
	e.run(0, "identity-provider", "update", "p", "--signals", "off")
	e.run(0, "identity-provider", "signals", "p").says("off", "/login/ended/p")

	e.Expect(201, "POST", "key-managers", `{"name":"m","type":"oidc","token_type":"exchanged","issuer":"https://127.0.0.1:1","endpoints":{"jwks":"https://127.0.0.1:1"}}`)
	e.run(0, "key-manager", "update", "m", "--logout-audience", "a,b", "--signals", "push", "--signals-audience", "s")
	e.run(0, "key-manager", "update", "m", "--logout-audience", "c", "--remove-logout-audience", "a")
	assert.Contains(e.t, e.Expect(200, "GET", "key-managers/m", nil).Body, `"audience":"s","logout_audiences":["b","c"]`)
}

// checkApplyCircles creates objects that name each other.
func checkApplyCircles(e *applyEnv) {
	const key = "{keys: [{kty: EC, crv: P-256, use: enc, x: axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY, y: T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU}]}"
	client := func(name, other string) string {
		return "{kind: Client, name: " + name + ", spec: {jwks: " + key + ", access_token_encrypted_response_alg: ECDH-ES, access_token_encrypted_for: " + other + "}}"
	}
	service := testpeer.NewService(e.t, "HTTP/localhost")
	realm := func(name, other string) string {
		e.env["KEYTAB_"+name[:1]] = base64.StdEncoding.EncodeToString([]byte(strings.ReplaceAll(string(service.Keytab), service.Realm, name)))
		return "{kind: KerberosRealm, name: " + name + ", spec: {services: [HTTP/localhost], keytab: {env: KEYTAB_" + name[:1] + "}, trusted_realms: [" + other + "]}}"
	}
	first, second := "1"+service.Realm[1:], "2"+service.Realm[1:] // the keytab stores the length of the name
	files := joinDocuments(ownerA, client("a", "b"), client("b", "a"), realm(first, second), realm(second, first))
	e.apply(0, files).says("Plan: 4 to create, 2 to update")
	e.apply(0, files).says("No changes").wroteNothing()
	e.apply(0, ownerA, "--prune", "--yes").says("Applied 4 of 4")

	// Only one of the two is new.
	e.apply(0, "{kind: Client, name: b, spec: {jwks: "+key+"}}")
	files = joinDocuments(client("a", "b"), client("b", "a"))
	e.apply(0, files)
	e.apply(0, files).says("No changes").wroteNothing()
}

// checkApplyNumbers writes numbers that the server stores as texts, or in another form.
func checkApplyNumbers(e *applyEnv) {
	const id = "123456789012345678901234567890"
	files := joinDocuments(
		"{kind: TrustedIssuer, name: 'https://ci.example', spec: {jwks_uri: 'https://ci.example/keys', bound_claims: {id: "+id+", fork: false}}}",
		"{kind: KeyManager, name: resident, spec: {constraints: {user_access_token_expiry_time: {kind: max, values: [3600]}}}}",
		"{kind: KeyManager, name: a, spec: {type: oidc, token_type: exchanged, issuer: 'https://n.example', endpoints: {jwks: 'https://n.example/k'}, "+
			"connection: {client_id: "+id+"}}}")
	e.apply(0, files)
	e.apply(0, files).says("No changes").wroteNothing()
	exported := e.run(0, "export").out
	assert.Equal(e.t, 2, strings.Count(exported, id), "the export has lost digits:\n%s", exported)
	e.apply(0, exported).says("No changes")
	e.apply(0, e.run(0, "export", "-o", "json").out).says("No changes")
}
