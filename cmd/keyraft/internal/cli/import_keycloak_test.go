package cli

import (
	"encoding/base32"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/keycloak"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// A real Keycloak wrote the exports in keycloakData; see TestWriteKeycloakExport in test/interop.
const (
	keycloakData = "../importer/keycloak/testdata/"
	eveSecret    = "Hq3vTn8WcY5kLm2PzR7d"
)

// copyKeycloakExport copies the real export. The identity provider gets an address that needs no name server.
func copyKeycloakExport(t *testing.T) (folder string) {
	t.Helper()
	folder = t.TempDir()
	files, _ := filepath.Glob(keycloakData + "export/*")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err == nil {
			text = []byte(strings.ReplaceAll(string(text), "https://login.corp.example", "https://127.0.0.1:1"))
			err = os.WriteFile(filepath.Join(folder, filepath.Base(file)), text, 0o600)
		}
		require.NoError(t, err)
	}
	return folder
}

func runMigration(t *testing.T, o *apitest.Client, code int, args ...string) importReport {
	t.Helper()
	got := cliCall{args: slices.Concat([]string{"import"}, args, []string{"--output", "json"}), env: o.Env()}.run(t)
	var r importReport
	err := json.Unmarshal([]byte(got.out), &r)
	require.NoError(t, err, "%s %s", got.out, got.err)
	require.Equal(t, code, got.code, "%s %s", got.out, got.err)
	for _, secret := range []string{"$argon2", "$pbkdf2", "$2a$", eveSecret, "secret-of-the-shop"} {
		assert.NotContains(t, got.out+got.err, secret)
	}
	return r
}

// expectGaps checks that the gaps of each named record mention the given words.
func expectGaps(t *testing.T, r importReport, want map[string][]string) {
	t.Helper()
	all := map[string]string{}
	for _, row := range r.Rows {
		all[row.Name] += fmt.Sprint(row.Gaps)
	}
	for name, words := range want {
		for _, word := range words {
			assert.Contains(t, all[name], word, "the report about %s lacks %q", name, word)
		}
	}
}

// expectFields checks that a resource of the admin API contains the texts, and none of those that begin with "!".
func expectFields(t *testing.T, o *apitest.Client, path string, texts ...string) {
	t.Helper()
	if !strings.HasPrefix(path, "/") {
		path = "/admin/v1/" + path
	}
	body := o.Send("GET", path, nil).Body
	for _, text := range texts {
		if wanted, absent := strings.CutPrefix(text, "!"); strings.Contains(body, wanted) == absent {
			t.Errorf("%s: want %s in %s", path, text, body)
		}
	}
}

func TestImportKeycloakExport(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	o := node.Admin(t)
	folder := copyKeycloakExport(t)
	realm, err := keycloak.ReadExport(folder, "")
	require.NoError(t, err)
	ids, secrets := map[string]string{}, map[string]string{}
	for _, u := range realm.Users {
		ids[u.Username] = u.ID
	}
	for _, c := range realm.Clients {
		secrets[c.ClientID] = c.Secret
	}
	table := cliCall{args: []string{"import", "keycloak", folder, "--dry-run"}, env: o.Env()}.run(t)
	t.Log(table.out)
	assert.Equal(t, 1, table.code, "a dry run: %s", table.err)
	assert.Contains(t, table.out, "WHAT TO DO", "a dry run")
	assert.Contains(t, table.out, "users: 11 would be created", "a dry run")
	dryRun := runMigration(t, o, 1, "keycloak", folder, "--dry-run")
	expectFields(t, o, "roles", "!clerk")
	first := runMigration(t, o, 1, "keycloak", folder)
	const want = "map[client:map[created:10 refused:2] group:map[created:3] identity provider:map[created:1 refused:1] role:map[created:12] scope:map[created:11 refused:1] user:map[created:11]]"
	assert.Equal(t, want, fmt.Sprint(first.Count), "%v", dryRun.Count)
	assert.Equal(t, want, fmt.Sprint(dryRun.Count))
	expectGaps(t, first, map[string][]string{
		"shop/admin": {"own rights"}, "root": {"administer Keycloak"}, "odd": {"lost second factor"},
		"weak": {"--new-secrets"}, "github": {"github"},
		"web": {"wildcard", "intranet.example"}, "anywhere": {`"*"`, "authorization_code"},
		"paused": {"disabled"}, "spa": {"PKCE"},
	})

	token := func(client, form string) apitest.Response {
		return o.As(apitest.BasicAuth(client, secrets[client])).Send("POST", "/oauth2/token", form)
	}
	login := func(name, password, scope string) apitest.Response {
		return token("web", url.Values{"grant_type": {"password"}, "username": {name}, "password": {password}, "scope": {scope}}.Encode())
	}
	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","client_credentials","refresh_token","authorization_code"]}`)
	// waits for the RSA key
	o.As(apitest.BasicAuth("billing", secrets["billing"])).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")

	t.Run("clients keep their secrets and gain nothing", func(t *testing.T) {
		for client, want := range map[string]string{
			"billing": "200 true", "reports": "400 false", "retired": "401 false", "paused": "400 false", "weak": "401 false",
		} {
			w := token(client, "grant_type=client_credentials&scope=orders:write")
			got := fmt.Sprint(w.Status, strings.Contains(w.Body, `"scope":"orders:write`))
			assert.Equal(t, want, got, "%s: %d", client, w.Status)
			for _, scope := range []string{"shop:manage", "keyraft:admin"} {
				assert.NotEqual(t, 200, token(client, "grant_type=client_credentials&scope="+scope).Status, "%s asks for %s", client, scope)
			}
		}
		expectFields(t, o, "clients/web", `"redirect_uris":["https://shop.example/app/","https://shop.example/callback"]`, `"require_pkce":true`, "!keyraft:admin",
			`{"claim":"office","source":"attribute:office"`, `"allowed_origins":["https://cdn.shop.example"]`, `"backchannel_logout_uri":"https://shop.example/logout"`)
		expectFields(t, o, "scopes/catalog", `"assigned_only":true`)
		expectFields(t, o, "clients/billing", `"access_token_lifetime":120`, `"default_audience":"https://orders.example"`)
		expectFields(t, o, "clients/spa", "!skip_consent", `"only":["offline_access"]`)
		expectFields(t, o, "clients/signed", "private_key_jwt", "https://signed.example/jwks")
		expectFields(t, o, "clients", "!admin-cli")
	})

	t.Run("users keep their passwords and gain nothing", func(t *testing.T) {
		for _, c := range []struct {
			name, scope string
			status      int
		}{
			{"ann", "orders:write offline_access", 200}, {"bob", "orders:write", 200}, {"cat", "catalog", 200},
			{"dan", "openid", 200}, {"root", "shop:manage", 200},
			{"cat", "orders:write", 400}, {"cat", "offline_access", 400}, {"ann", "shop:manage", 400}, {"root", "keyraft:admin", 400},
			{"off", "openid", 400}, {"new", "openid", 400}, {"eve", "openid", 400}, {"odd", "openid", 400},
		} {
			w := login(c.name, c.name+" at the shop", c.scope)
			assert.Equal(t, c.status, w.Status, "%s asks for %s: %s", c.name, c.scope, w.Body)
		}
		const zoe = "zoe\u0308\u00a0at the shop" // not normalized, as Keycloak hashed it
		got := fmt.Sprint(login("zoe", zoe+"!", "openid").Status, login("zoe", zoe, "openid").Status, login("zoe", zoe, "openid").Status)
		assert.Equal(t, "400 200 200", got, "zoe")
		expectFields(t, o, "users?old_password_hash=true", `"off"`, `!"ann"`, `!"bob"`, `!"cat"`, `!"dan"`, `!"zoe"`)
		expectFields(t, o, "users/"+ids["ann"], `"clerk","default-roles-shop","manager","offline_access","orders/read","orders/write"`,
			`"office":"Oslo"`, `"locale":"de"`)
		expectFields(t, o, "users/"+ids["root"], `"roles":["shop/admin"]`, `"groups":["owners"]`)
		expectFields(t, o, "groups",
			`"name":"staff/sales","description":"(from the Keycloak realm shop)","roles":["clerk","orders/read"]`, `!"admin"`)
		expectFields(t, o, "users/"+ids["new"], `"must_change_password":true`, `"second_factor":true`)
		expectFields(t, o, "users/"+ids["odd"], `"has_password":false`, `"second_factor":true`)
		expectFields(t, o, "users/"+ids["fed"]+"/credentials", "external", "corp")
	})

	browser := testbrowser.New(http.DefaultClient, node.URL, func() string { return node.URL })
	isSignedIn := func(p *testbrowser.Page) bool {
		return p.Status == 200 && p.URL.Path == "/account" && !strings.Contains(p.Text, `action="/login"`)
	}
	t.Run("an authenticator app goes on working", func(t *testing.T) {
		p := browser.SubmitForm(t, browser.Open(t, "/account"), "username", "eve", "password", "eve at the shop")
		code := testfactor.CodeAt(t, base32.StdEncoding.EncodeToString([]byte(eveSecret)), time.Now())
		if p = browser.SubmitTo(t, p, "/factor", "code", code); !isSignedIn(p) {
			t.Errorf("%d at %s: %s", p.Status, p.URL, p.Text)
		}
	})

	t.Run("a second run changes nothing and revives no session", func(t *testing.T) {
		o.Expect(204, "DELETE", "/admin/v1/users/"+ids["eve"], nil)
		o.Expect(200, "PATCH", "/admin/v1/users/"+ids["bob"], `{"enabled":false}`)
		again := runMigration(t, o, 1, "keycloak", filepath.Join(folder, "shop-realm.json"), "--recreate", "eve")
		want := strings.Replace(strings.ReplaceAll(want, "created", "exists"), "user:map[exists:11", "user:map[created:1 differs:1 exists:9", 1)
		assert.Equal(t, want, fmt.Sprint(again.Count), "a second run")
		expectFields(t, o, "users/"+ids["bob"], `"enabled":false`)
		assert.False(t, isSignedIn(browser.Open(t, "/account")), "the session of the deleted user is valid again")
	})

	t.Run("one bad value costs only that value", func(t *testing.T) { testOddKeycloakRealm(t, o) })

	t.Run("names that have rights in the tenant give none", func(t *testing.T) {
		const at = "/t/used/admin/v1/"
		o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"used"}`)
		for _, record := range [][2]string{
			{"roles", `{"name":"clerk"}`}, {"groups", `{"name":"staff/sales","roles":["clerk"]}`}, {"scopes",
				`{"name":"catalog","roles":["clerk"]}`}, {"scopes", `{"name":"shop:manage"}`},
			{"identity-providers", `{"name":"corp","issuer":"https://127.0.0.1:2","client_id":"x"}`}, {"users", `{"username":"ann"}`},
		} {
			o.Expect(201, "POST", at+record[0], record[1])
		}
		expectGaps(t, runMigration(t, o, 1, "keycloak", folder, "--tenant", "used"),
			map[string][]string{"ann": {"already exists"}, "fed": {"link"}})
		expectFields(t, o, at+"users/"+ids["bob"], `"roles":["orders/read","shop/clerk"]`, "!groups")
		expectFields(t, o, at+"users?username=ann", `"has_password":false`, "!roles")
		expectFields(t, o, at+"clients/web", "orders:write", "!catalog", "!shop:manage")
		expectFields(t, o, at+"users/"+ids["fed"]+"/credentials", "items", "!external")
	})

	t.Run("masks are no secrets", func(t *testing.T) {
		o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"masked"}`)
		r := runMigration(t, o, 1, "keycloak", keycloakData+"partial.json", "--tenant", "masked", "--dry-run")
		expectGaps(t, r, map[string][]string{"billing": {"mask"}, "corp": {"mask"}, "shop": {"no users"}})
		// those that use no secret
		assert.Equal(t, 3, r.Count["client"][importer.ResultCreated])
	})

	t.Run("a realm that was written by hand", func(t *testing.T) {
		o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"hand"}`)
		o.Expect(200, "PATCH", "/admin/v1/tenants/hand", `{"grant_types":["password","client_credentials","refresh_token","authorization_code"]}`)
		// The file leaves out most members, and uses the short forms that Keycloak accepts.
		r := runMigration(t, o, 0, "keycloak", keycloakData+"handwritten.json", "--tenant", "hand")
		expectGaps(t, r, map[string][]string{"job": {"slow hash", "without roles", "does not define"}})
		o.As(apitest.BasicAuth("job", "secret-of-job")).Await(200, "POST", "/t/hand/oauth2/token", "grant_type=client_credentials&scope=read")
		o.As(apitest.BasicAuth("job", "secret-of-job")).Expect(400, "POST", "/t/hand/oauth2/token", "grant_type=client_credentials&scope=write")
		o.As("").Expect(200, "POST", "/t/hand/oauth2/token", "grant_type=password&client_id=app&username=amy&password=pw&scope=email")
		expectFields(t, o, "/t/hand/admin/v1/clients/app", "authorization_code", `"access_token_lifetime":90`)
		expectFields(t, o, "/t/hand/admin/v1/users?username=amy", `"roles":["buyer"]`, `"groups":["team"]`, `"office":"Oslo"`)
		expectFields(t, o, "/t/hand/admin/v1/users?username=ben", `"must_change_password":true`)
	})

	t.Run("the admin API checks what a user brings", func(t *testing.T) {
		for imported, status := range map[string]int{
			`{"id":"billing"}`: 400, `{"id":"` + ids["ann"] + `"}`: 409, `{"totp_secret":"AAAA"}`: 400,
			`{"links":[{"provider":"none","subject":"x"}]}`: 400, `{"links":[{"provider":"corp","subject":"corp-4711"}]}`: 400,
		} {
			w := o.Send("POST", "/admin/v1/users", `{"username":"mallory","imported":`+imported+`}`)
			assert.Equal(t, status, w.Status, "%s: %s", imported, w.Body)
		}
		const body = `{"username":"mallory","name":"M","imported":{"totp_secret":"MFRGGZDFMZTWQ2LK"}}`
		creation := o.Expect(201, "POST", "/admin/v1/users", body, "Idempotency-Key", "once")
		assert.Equal(t, creation.Body, o.Expect(201, "POST", "/admin/v1/users", body, "Idempotency-Key", "once").Body)
	})
}
