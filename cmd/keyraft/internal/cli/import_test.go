package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// WSO2's stored hashes of the secret fVzhDaKzIFRm8g7c3u_2uTz3D7ga and the password wso2carbon. OpenSSL and
// Python's hashlib produce the same values.
const (
	wso2Secret  = "fVzhDaKzIFRm8g7c3u_2uTz3D7ga"
	wso2Hashed  = `{""algorithm"":""SHA-256"",""hash"":""afd69c851339d37155003a0f7453a13a7f9c01a91249ee36020ca3b4f1d2d27d""}`
	wso2Salt    = "q8vJ0sTzKp2gN5yXw1aBcA=="
	wso2Digest  = "lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk="
	wso2PBKDF2  = "whbJcHkQvyzOFsVuVIcpZWJ+u1xg+xw0TM56oakA8Pw="
	wso2Apps    = "consumer_key,consumer_secret,app_name,callback_url,grant_types,pkce_mandatory,pkce_support_plain,app_state,user_access_token_expire_time,app_access_token_expire_time,refresh_token_expire_time,id_token_expire_time,oauth_version,tenant_id,bypass_client_credentials,token_type\n"
	wso2Users   = "um_user_name,um_user_password,um_salt_value,um_require_change,um_tenant_id,account_locked,email,given_name,um_role_name\n"
	manyGrants  = "refresh_token urn:ietf:params:oauth:grant-type:saml2-bearer password client_credentials iwa:ntlm authorization_code urn:ietf:params:oauth:grant-type:jwt-bearer"
	commonTimes = "3600,3600,86400,3600,OAuth-2.0,-1234"
)

func writeTempCSV(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "export.csv")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// importReport is what --output json prints.
type importReport struct {
	Count map[string]map[string]int
	Rows  []importer.Row
}

func runImport(t *testing.T, o *apitest.Client, code int, args ...string) importReport {
	t.Helper()
	got := cliCall{args: append([]string{"import", "wso2", "--output", "json"}, args...), env: o.Env()}.run(t)
	var r importReport
	err := json.Unmarshal([]byte(got.out), &r)
	require.NoError(t, err, "%s %s", got.out, got.err)
	require.Equal(t, code, got.code, "%s %s", got.out, got.err)
	for _, secret := range []string{wso2Secret, "afd69c", wso2Digest[:20], wso2PBKDF2[:20], wso2Salt} {
		assert.NotContains(t, got.out+got.err, secret, "the report shows a secret: %s%s", got.out, got.err)
	}
	return r
}

// TestImportWSO2 checks that imported credentials work at every node, and that a repeated import creates no
// duplicates.
func TestImportWSO2(t *testing.T) {
	t.Parallel()
	nodes := apitest.StartCluster(t)
	o := nodes[0]
	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","client_credentials","refresh_token"]}`)
	apps := writeTempCSV(t, wso2Apps+
		`hashed,"`+wso2Hashed+`",admin_Shop_PRODUCTION,regexp=(https://shop.example/cb|https://shop.example/cb2),`+manyGrants+",0,0,ACTIVE,"+commonTimes+",,JWT\n"+
		"plain,"+wso2Secret+",admin_Till_PRODUCTION,https://shop.example/cb,"+manyGrants+",1,1,ACTIVE,N/A,0,86400,3600,OAuth-2.0,-1234,false,Default\n"+
		"gone,"+wso2Secret+",Old,,client_credentials,0,0,REVOKED,"+commonTimes+",,\n"+
		"secretless,,Odd,,client_credentials,0,0,ACTIVE,"+commonTimes+",,\n"+
		"torn,row\n")
	dryRun := runImport(t, o, 1, "--clients", apps, "--dry-run")
	o.Expect(404, "GET", "/admin/v1/clients/hashed", nil)
	first := runImport(t, o, 1, "--clients", apps, "--scope", "openid orders:read", "--skip-consent")
	assert.Equal(t, "map[client:map[created:3 refused:2]]", fmt.Sprint(first.Count), "imported %v; a dry run said %v", first.Count, dryRun.Count)
	assert.Equal(t, fmt.Sprint(first.Count), fmt.Sprint(dryRun.Count))
	for _, id := range []string{"hashed", "plain"} {
		for i, at := range nodes {
			w := at.RequestToken("", id, wso2Secret, "")
			assert.Equal(t, 200, w.Status, "%s at node %d: %s", id, i+1, w.Body)
			w = at.As("").Send("POST", "/oauth2/token", "grant_type=client_credentials&client_id="+id+"&client_secret="+wso2Secret)
			assert.Equal(t, 200, w.Status, "%s by its form at node %d: %s", id, i+1, w.Body)
		}
		w := o.As(apitest.BasicAuth(id, wso2Secret+"x")).Send("POST", "/oauth2/token", "grant_type=client_credentials")
		assert.Equal(t, 401, w.Status, "%s with a wrong secret", id)
	}
	w := o.As(apitest.BasicAuth("gone", wso2Secret)).Send("POST", "/oauth2/token", "grant_type=client_credentials")
	assert.Equal(t, 401, w.Status, "one that was revoked there")

	// An imported role gives no admin access.
	o.Expect(201, "POST", "/admin/v1/roles", `{"name":"ops"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"keyraft:apis","roles":["ops"]}`)
	users := writeTempCSV(t, wso2Users+
		"ann,"+wso2Digest+","+wso2Salt+",false,-1234,,ann@example.com,Ann,Internal/subscriber\n"+
		"ann,"+wso2Digest+","+wso2Salt+",false,-1234,,ann@example.com,Ann,staff\n"+
		"ann,"+wso2Digest+","+wso2Salt+",false,-1234,,ann@example.com,Ann,ops\n"+
		"admin,"+wso2Digest+","+wso2Salt+",false,-1234,,,,admin\n"+
		"old,4QrcOUm6Wau+VuBX8g+IPg==,"+wso2Salt+",false,-1234,,,,\n"+ // MD5
		"bad name,"+wso2Digest+","+wso2Salt+",false,-1234,,,,\n")
	slow := writeTempCSV(t, wso2Users+"bob,"+wso2PBKDF2+","+wso2Salt+",f,-1234,,,Bob,staff\n")
	r := runImport(t, o, 1, "--users", users)
	assert.Equal(t, "map[user:map[created:3 refused:1]]", fmt.Sprint(r.Count), "imported %v: %v", r.Count, r.Rows)
	r = runImport(t, o, 0, "--users", slow, "--password-hash", "pbkdf2-sha256,i=10000")
	assert.Equal(t, "map[user:map[created:1]]", fmt.Sprint(r.Count), "imported %v: %v", r.Count, r.Rows)
	old := func() (names []string) {
		items, _ := o.Expect(200, "GET", "/admin/v1/users?old_password_hash=true", nil).JSON["items"].([]any)
		for _, item := range items {
			names = append(names, item.(map[string]any)["username"].(string))
		}
		slices.Sort(names)
		return names
	}
	assert.Equal(t, "[admin ann bob]", fmt.Sprint(old()))
	login := func(at *apitest.Client, name, password string) int {
		return at.As(apitest.BasicAuth("hashed", wso2Secret)).Send("POST", "/oauth2/token",
			"grant_type=password&username="+name+"&password="+password).Status
	}
	for _, name := range []string{"ann", "bob"} {
		for i, at := range []*apitest.Client{nodes[1], nodes[2], nodes[0], nodes[1]} { // the first renews the hash
			assert.Equal(t, 400, login(at, name, "wso2carbom"), "%s with a wrong password", name)
			assert.Equal(t, 200, login(at, name, "wso2carbon"), "login %d of %s", i+1, name)
		}
	}
	assert.Equal(t, []string{"admin"}, old(), "users with an old hash after the logins")
	got := (cliCall{args: []string{"user", "list", "--old-password-hash"}, env: o.Env()}).run(t)
	assert.Contains(t, got.out, "admin", got.err)
	assert.NotContains(t, got.out, "ann")
	ann := o.Expect(200, "GET", "/admin/v1/users?username=ann", nil).Body
	assert.Contains(t, ann, `"roles":["Internal/subscriber","staff"]`)
	assert.Contains(t, ann, `"email":"ann@example.com"`)
	admin := o.Expect(200, "GET", "/admin/v1/users?username=admin", nil).Body
	assert.NotContains(t, admin, `"roles"`, "an administrator of WSO2 is one here")

	// Repeat the import, as after an interruption.
	o.Expect(200, "PATCH", "/admin/v1/clients/plain", `{"client_name":"Mine"}`)
	again := runImport(t, o, 1, "--clients", apps, "--users", users, "--scope", "openid orders:read", "--skip-consent")
	assert.Equal(t, "map[client:map[differs:1 exists:2 refused:2] user:map[exists:3 refused:1]]", fmt.Sprint(again.Count), "a second run: %v %v", again.Count, again.Rows)
	assert.Equal(t, 200, login(o, "ann", "wso2carbon"), "a second run has changed a secret")
	assert.Equal(t, 200, o.RequestToken("", "hashed", wso2Secret, "").Status, "a second run has changed a secret")
	for attempt := range 11 { // the last attempt hits the usual lockout
		assert.Equal(t, 400, login(nodes[attempt%3], "admin", "wrong"), "guess %d", attempt)
	}
	assert.Equal(t, 400, login(o, "admin", "wso2carbon"), "login of a user who is locked out")
	assert.Equal(t, []string{"admin"}, old(), "users with an old hash")
}

func TestAWSO2ClientGetsNoScopeForItselfThatNeedsARole(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	o.Expect(201, "POST", "/admin/v1/roles", `{"name":"boss"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay:read"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay:approve","roles":["boss"]}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay:all","includes":["pay:approve"]}`)
	apps := writeTempCSV(t, wso2Apps+
		"job,"+wso2Secret+",Job,,client_credentials,0,0,ACTIVE,"+commonTimes+",,\n"+
		"web,"+wso2Secret+",Web,https://shop.example/cb,authorization_code,0,0,ACTIVE,"+commonTimes+",,\n")
	report := apitest.ToJSON(runImport(t, o, 0, "--clients", apps, "--scope", "openid pay:read pay:approve pay:all pay:later keyraft:admin"))
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay:later","roles":["boss"]}`)

	job := o.As(apitest.BasicAuth("job", wso2Secret))
	job.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials&scope=pay:read")
	for _, scope := range []string{"pay:approve", "pay:all", "pay:later", "keyraft:admin"} {
		assert.Equal(t, 400, job.Send("POST", "/oauth2/token", "grant_type=client_credentials&scope="+scope).Status, scope)
		assert.Contains(t, report, "the scope "+scope+" was left out")
	}
	expectFields(t, o, "clients/web", "pay:approve", "pay:later")
}
