package api

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// lossFixture is a node with a reverse proxy, on which each change gets an API, a key manager and callers of its own.
type lossFixture struct {
	*fixture
	proxy   *Client
	backend string
	count   int
}

// probe is a call through the proxy, with the name under which a list of losses has its caller.
type probe struct {
	caller, path string
	header       []string
}

// lossScene holds an API and a key manager, and calls that depend on each of their settings.
type lossScene struct {
	api, manager string // their paths
	probes       []probe
}

func newLossFixture(t *testing.T) *lossFixture {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lacks := func(name string) bool { return r.Header.Get(name) == "" }
		isForTokens := strings.HasSuffix(r.URL.Path, "/own")
		if isForTokens && slices.ContainsFunc([]string{"Authorization", "X-Keyraft-Assertion", "X-Caller"}, lacks) {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(backend.Close)

	f := &lossFixture{fixture: newFixture(t), backend: backend.URL}
	f.proxy = f.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": backend.URL})["proxy_listen"]
	f.create("plans", object{"name": "large", "quota": object{"limit": 1000, "per": "day"}})
	f.create("plans", object{"name": "tiny", "quota": object{"limit": 1, "per": "day"}})
	f.create("roles", object{"name": "boss"})
	return f
}

func (f *lossFixture) newScene() lossScene {
	f.count++
	name := fmt.Sprint("n", f.count)
	at, audience, scope := "/"+name+"/v1", "https://"+name+".example", name+":read"

	issuer := testpeer.NewIssuer(f.t, name, name+"_.+")
	manager := issuer.KeyManager(object{"order": f.count, "kind": "reference", "value": name + "_"})
	manager["further_issuers"] = []string{issuer.URL + "/old"}
	f.create("key-managers", manager)

	f.create("scopes", object{"name": scope, "api": name})
	f.create("apis", object{
		"name": name, "context": "/" + name + "/{version}", "version": "v1", "audience": audience, "sandbox": true,
		"backend": f.backend + "/" + name, "sandbox_backend": f.backend + "/sandbox-" + name, "plans": []string{"large", "tiny"},
		"allowed_origins": []string{"https://app.example"},
		"token_header":    "X-Token", "websocket_token": true, "api_key_header": "X-Key", "api_key_query": "key",
		"claim_headers": []string{"client_id=X-Caller"}, "backend_jwt": true, "pass_token": true,
		"operations": []object{
			{"method": "GET", "path": "/health", "public": true}, {"method": "GET", "path": "/read", "scopes": []string{scope}},
			{"method": "*", "path": "/*"},
		},
	})
	f.create("apis", object{"name": name + "-wiki", "context": "/" + name + "-wiki", "backend": f.backend})

	job := f.createMachine(name, object{"scope": scope})
	app := f.createApp("Shop " + name)
	f.subscribe(name, object{"client_id": name})
	f.subscribe(name, object{"application": path.Base(app)})
	f.subscribe(name, object{"client_id": "shop", "key_manager": name})
	f.subscribe(name+"-wiki", object{"client_id": "shop", "key_manager": name})

	own := job.askOwnToken("resource", audience, "scope", scope)
	key := f.Await(201, "POST", app+"/api-keys", object{"name": "live"}).Field("key")
	sandboxKey := f.Await(201, "POST", app+"/api-keys", object{"name": "test", "key_type": "SANDBOX"}).Field("key")
	bearer := func(token string) []string { return []string{"Authorization", "Bearer " + token} }
	foreign := func(claims object) []string {
		claims["scp"] = []string{scope}
		claims["iat"] = time.Now().Unix() - 300
		return bearer(issuer.Token("k1", claims))
	}
	return lossScene{"/admin/v1/apis/" + name, "/admin/v1/key-managers/" + name, []probe{
		{"anybody", at + "/health", nil},
		{name, at + "/own", bearer(own)},
		{name, at + "/page", append(bearer(own), "Origin", "https://app.example", "Upgrade", "websocket")},
		{name, at + "/read", []string{"X-Token", own}},
		{name, at + "/socket?access_token=" + own, []string{"Sec-WebSocket-Version", "13"}},
		{"Shop " + name, at + "/read", []string{"X-Key", key}},
		{"Shop " + name, at + "/1?key=" + key, nil},
		{"Shop " + name, at + "/1", []string{"X-Key", sandboxKey}},
		{"shop", at + "/read", foreign(object{"aud": audience})},
		{"shop", at + "/read", foreign(object{"aud": audience, "iss": issuer.URL + "/old"})},
		{"shop", "/" + name + "-wiki/1", foreign(object{})},
		{"shop", "/" + name + "-wiki/1", bearer(name + "_opaque")},
	}}
}

// together is the value of a field that needs other members in the same patch.
type together object

// withSecret returns the value of a field that a key manager takes only with its secret.
func withSecret(field string, value any) together {
	return together{field: value, "connection": object{"client_secret": "s3cret"}}
}

// routineFields need no yes with the values that these tests give them, although callers are listed.
var routineFields = []string{
	"enabled", "backend", "backend_audience", "backend_timeout", "keep_host", "keep_origin", "address", "access_token_typ", "connection",
}

// change sets one field, and checks that the dry run has listed the caller of each call that no longer passes.
func (f *lossFixture) change(scene lossScene, target, field string, value any) (listed map[string]bool, refused int) {
	t, what := f.t, fmt.Sprintf("%s = %v", field, value)
	for _, p := range scene.probes {
		var got Response
		passes := func() bool {
			got = f.proxy.Send("GET", p.path, nil, p.header...)
			return got.Status == 200
		}
		require.True(t, testwait.Poll(passes), "before %s: %s at %s gets %d %s", what, p.caller, p.path, got.Status, got.Body)
	}

	patch := object{field: value}
	if all, ok := value.(together); ok {
		patch = object(all)
	}
	if strings.HasPrefix(target, "/admin/v1/apis/") {
		target += grantsScopes
	}
	changes := f.tryWrite("PATCH", target, patch)
	listed = map[string]bool{}
	for _, e := range changes.Loses.Items {
		listed[cmp.Or(e.ApplicationName, e.ClientID, "anybody")] = true
	}
	isLoss := func(c admin.NeededConfirmation) bool { return c.Effect == "loss" }
	assert.Equal(t, len(listed) > 0 && !slices.Contains(routineFields, field), slices.ContainsFunc(changes.Confirmations, isLoss), what)

	f.Await(200, "PATCH", target, patch)
	f.awaitTenantReceipt()
	for _, p := range scene.probes {
		if got := f.proxy.Send("GET", p.path, nil, p.header...); got.Status != 200 {
			refused++
			assert.True(t, listed[p.caller], "after %s: %s at %s gets %d, but was not listed: %s", what, p.caller, p.path, got.Status, got.Body)
		}
	}
	return listed, refused
}

// fieldValues has values for all fields of a record.
type fieldValues struct {
	costly   []object // each refuses a call
	harmless []object // each lists nobody
	other    []object // nobody can tell
	fixed    []string // the fields that no update changes
}

func (f *lossFixture) changeEachField(members any, target func(lossScene) string, values fieldValues) {
	tried := slices.Clone(values.fixed)
	each := func(patches []object, check func(what string, listed map[string]bool, refused int)) {
		for _, patch := range patches {
			for field, value := range patch {
				scene := f.newScene()
				listed, refused := f.change(scene, target(scene), field, value)
				check(fmt.Sprintf("%s = %v", field, value), listed, refused)
				tried = append(tried, field)
			}
		}
	}
	each(values.costly, func(what string, _ map[string]bool, refused int) {
		assert.NotZero(f.t, refused, "%s refuses no call", what)
	})
	each(values.harmless, func(what string, listed map[string]bool, _ int) { assert.Empty(f.t, listed, what) })
	each(values.other, func(string, map[string]bool, int) {})

	for field := range reflect.TypeOf(members).Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		assert.Contains(f.t, tried, name, "give the new field a value in this test")
	}
}

func TestEachChangeOfAnAPIListsWhomItRefuses(t *testing.T) {
	t.Parallel()

	f := newLossFixture(t)
	f.createAPIDeveloper("pat")
	anyPath := object{"method": "*", "path": "/*"}

	f.changeEachField(admin.APIMembers{}, func(s lossScene) string { return s.api }, fieldValues{
		costly: []object{
			{
				"enabled": false, "context": "/elsewhere", "version": "v2", "audience": "https://other.example",
				"key_managers": []string{"resident"},
				"backend":      "http://127.0.0.1:1", "sandbox_backend": nil, "default_plan": "tiny", "plans": []string{"tiny"},
				"token_header": "X-Other", "websocket_token": false, "api_keys": false, "api_key_header": "X-Other", "api_key_query": "other",
				"claim_headers": nil, "backend_jwt": false, "pass_token": false, "operations": []object{anyPath},
			},
			{"allowed_origins": []string{"https://other.example"}, "sandbox_backend": "proxy"},
			{"sunset_at": together{"sunset_at": time.Now().Unix(), "deprecated": true}},
			{"access_tokens": false, "operations": []object{{"method": "GET", "path": "/1", "closed": true}, anyPath}},
			{"operations": []object{{"method": "*", "path": "/*", "users_only": true}}},
		},
		harmless: []object{{
			"description": "Books", "contact_name": "Pat", "contact_email": "pat@example.com", "contact_url": "https://help.example",
			"documentation_url": "https://docs.example", "visibility": "subscribers", "visible_roles": nil, "subscription": "open",
			"subscription_role": nil, "api_key_header": "X-Key,X-Other", "claim_headers": []string{"client_id=X-Caller", "sub"},
			"owner": nil, "succeeds": nil, "partners": true, "deprecated": true, "backend_timeout": "1h",
			"allowed_origins": []string{"https://app.example", "https://other.example"}, "allow_cookies": true,
		}, {
			"openapi": object{"text": tasksDocument}, "title": "Books", "pass_preflights": true, "pass_identity": true,
			"open_to": nil, "any_audience": true, "encoded_slashes": true, "left_out": nil,
			"public_docs": together{"visibility": "all", "visible_roles": nil, "partners": true, "public_docs": true},
		}},
		other: []object{{
			"address": "https://api.example/v1", "access_token_typ": "JWT", "backend_audience": "books", "scopes": nil, "sandbox": false,
			"keep_host": true, "keep_origin": true, "backend_timeout": 60,
		}},
		fixed: []string{"name", "kind", "created_at", "unconfirmed", "warnings", "owner_name", "under_way", "awaits_subscribers"},
	})
}

func TestALowerRateForAddressesListsTheCallers(t *testing.T) {
	t.Parallel()
	s, _ := newDraftFixture(t, object{"operations": []object{ratedLogin(5)}})
	needsConfirmation := func(operations ...object) bool {
		changes := s.tryWrite("PATCH", draftedAPI, object{"operations": operations})
		return changes.NeedsConfirmation && changes.Loses.Count > 0
	}
	signUp := ratedLogin(1)
	signUp["path"] = "/sign-up"

	assert.True(t, needsConfirmation(ratedLogin(4)))
	assert.False(t, needsConfirmation(ratedLogin(6)))
	assert.False(t, needsConfirmation(ratedLogin(5), signUp), "nobody could call that path")
}

func TestEachChangeOfAKeyManagerListsWhomItRefuses(t *testing.T) {
	t.Parallel()

	f := newLossFixture(t)
	f.changeEachField(admin.KeyManagerMembers{}, func(s lossScene) string { return s.manager }, fieldValues{
		costly: []object{{
			"enabled": false, "further_issuers": nil, "default_audience": []string{"https://payroll.example"},
			"scope_claims":  []string{"other"},
			"client_claims": []string{"other"}, "max_token_lifetime": 60, "token_handling": nil, "access_token_marks": []string{"other"},
			"self_validate_jwt": false,
		}},
		harmless: []object{{
			"description": "Partners", "display_name": "Partners", "max_token_lifetime": "720h", "out_of_band": true, "registration": false,
			"token_generation": false, "grant_types": []string{"client_credentials"}, "constraints": nil, "signals": nil,
			"permissions": object{"kind": "deny", "roles": []string{"boss"}}, "jwts_without_iss": true,
			"endpoints": object{"display_token": "https://login.example/token"},
		}},
		other: []object{{
			"issuer": withSecret("issuer", "https://other.example"), "connection": object{"client_secret": "wrong"},
			"subject_claim": "other", "alias": "other", "signing_alg": "RS512",
			"user_claims": []string{"none"}, "user_marks": []string{"other"}, "client_marks": []string{"other"},
			"fixed_token_lifetime": 60,
			"claim_mappings":       []object{{"remote": "scp", "local": "other"}}, "token_type": "direct",
			"well_known_url":  withSecret("well_known_url", "https://other.example/.well-known/openid-configuration"),
			"certificates":    object{"kind": "jwks", "value": "https://other.example/jwks"},
			"ca_certificates": nil, "client_certificate": nil, "client_key": nil,
		}},
		fixed: []string{"name", "type", "global"},
	})
}

func TestAChangeOfOneSubscriptionListsOnlyItsHolder(t *testing.T) {
	t.Parallel()
	f := newLossFixture(t)
	f.newScene()
	f.createMachine("late", nil)
	at := f.subscribe("n1", object{"client_id": "late"})

	assert.Equal(t, []string{"-late n1 limit_lowered"}, listChanges(f.tryWrite("PATCH", at, object{"plan": "tiny"})))
	assert.Equal(t, []string{"-late n1 not_subscribed"}, listChanges(f.tryWrite("DELETE", at, nil)))
}

func TestAnOperationThatNeedsAnotherScopeListsThoseWhoCouldGetIt(t *testing.T) {
	t.Parallel()
	f := newLossFixture(t)
	scene := f.newScene()
	f.create("scopes", object{"name": "n1:write", "api": "n1"})

	listed, refused := f.change(scene, scene.api, "operations", []object{
		{"method": "GET", "path": "/health", "public": true}, {"method": "GET", "path": "/read", "scopes": []string{"n1:write"}},
		{"method": "*", "path": "/*"},
	})
	assert.NotZero(t, refused)
	assert.True(t, listed["n1"])
}

func TestDeletingAnAPIListsTheDefaultsThatItClears(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "ledger", "audience": ledger})
	s.createMachine("job", object{"default_audience": ledger})
	s.createApp("Shop", object{"default_audience": ledger})
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"default_audience": ledger})

	got := s.runCLI("api", "delete", "ledger")
	require.Zero(t, got.code, got.err)
	for _, who := range []string{"the tenant", `client "job"`, `application "Shop"`} {
		assert.Contains(t, got.err, "the default audience "+ledger+" of "+who)
	}
}

func TestALossNamesTheKeyTypeIfTheOtherGoesOn(t *testing.T) {
	t.Parallel()
	f := newLossFixture(t)
	scene := f.newScene()

	got := f.runCLI("api", "update", path.Base(scene.api), "--sandbox=false", "--sandbox-backend", "")
	assert.Equal(t, 1, got.code)
	assert.Contains(t, got.err, `loses access to "n1" with its sandbox keys: the API has no sandbox; give it one`)
}

func TestAScriptNeedsYesOnlyIfSomebodyMayLose(t *testing.T) {
	t.Parallel()
	f := newLossFixture(t)
	f.newScene()
	f.createMachine("idle", nil)
	f.createApp("Idle")
	f.expectCLI(0, "application", "key", "create", "Shop n1", "--grant", "client_credentials")

	for command, listed := range map[string]string{
		"api update n1 --context /v2":                         `client "n1" may lose access to "n1": a setting of the API changes: context`,
		"key-manager update n1 --set max_token_lifetime=60":   `client "shop" at "n1" may lose access to "n1-wiki"`,
		"plan update large --quota 10/day":                    "lower limit",
		"client delete n1":                                    `client "n1" loses access to "n1": it is deleted`,
		"application delete Shop_n1":                          `"Shop n1"`,
		"application key delete Shop_n1 production":           `"Shop n1"`,
		"tenant update default dpop_bound_access_tokens=true": `client "n1" may lose access to "n1": a setting of the tenant changes`,
	} {
		args := strings.Fields(command)
		if i := slices.Index(args, "Shop_n1"); i >= 0 {
			args[i] = "Shop n1"
		}
		got := f.runCLI(args...)
		assert.Equal(t, 1, got.code, command)
		assert.Contains(t, got.err, listed, command)
		assert.Contains(t, got.err, "add --yes", command)
	}

	for _, command := range []string{
		"api update n1 --description Books", "plan update large --quota 2000/day", "client update n1 --name Job", "client delete idle",
		"application delete Idle", "tenant update default refresh_grace=10", "client disable n1", "key-manager disable n1", "api disable n1",
	} {
		f.expectCLI(0, strings.Fields(command)...)
	}
}

// applyFolder returns a function that replaces the files of a folder with one, and applies the folder.
func (s *fixture) applyFolder() func(documents string, flags ...string) cliResult {
	folder := s.t.TempDir()
	return func(documents string, flags ...string) cliResult {
		content := "kind: Owner\nname: git\n---\n" + documents
		require.NoError(s.t, os.WriteFile(filepath.Join(folder, "all.yaml"), []byte(content), 0o600))
		return s.runCLI(append([]string{"apply", "-f", folder}, flags...)...)
	}
}

func TestPruningAnApplicationListsIt(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	apply := s.applyFolder()
	const files = "kind: API\nname: orders\n---\nkind: Application\nname: %[1]s\n---\n" +
		"kind: Subscription\nspec: {api: orders, application: %[1]s}\n"
	first := apply(fmt.Sprintf(files, "Shop"))
	require.Zero(t, first.code, first.err)

	renamed := apply(fmt.Sprintf(files, "Store"), "--prune")
	assert.Equal(t, 1, renamed.code)
	assert.Regexp(t, `application "Shop" \S+ loses access to "orders": it is deleted`, renamed.out)
	assert.Contains(t, renamed.err, "add --yes")
}

func TestApplyNeedsYesToForgetADeletedKeyManager(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	apply := s.applyFolder()
	const role = "kind: Role\nname: clerk\n"
	const manager = role + "---\nkind: KeyManager\nname: partner\n" +
		"spec: {type: oidc, issuer: 'https://idp.example', registration: false, endpoints: {jwks: 'https://idp.example/jwks'}}\n"
	first := apply(manager)
	require.Zero(t, first.code, first.err)
	require.Zero(t, apply(role, "--prune", "--yes").code)

	back := apply(manager)
	assert.Equal(t, 1, back.code)
	assert.Contains(t, back.out, "revoked tokens can pass again")
	s.Expect(404, "GET", "/admin/v1/key-managers/partner", nil)
	assert.Zero(t, apply(manager, "--yes").code)
}
