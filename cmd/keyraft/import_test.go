package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apitest "github.com/keyraft/keyraft/test/api"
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
	wso2Users   = "um_user_name,um_user_password,um_salt_value,um_require_change,um_tenant_id,email,given_name,um_role_name\n"
	manyGrants  = "refresh_token urn:ietf:params:oauth:grant-type:saml2-bearer password client_credentials iwa:ntlm authorization_code urn:ietf:params:oauth:grant-type:jwt-bearer"
	commonTimes = "3600,3600,86400,3600,OAuth-2.0,-1234"
)

func writeTempCSV(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "export.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// importReport is what --output json prints.
type importReport struct {
	Count map[string]map[string]int
	Rows  []importRow
}

func runImport(t *testing.T, o *apitest.Client, code int, args ...string) importReport {
	t.Helper()
	got := cliCall{args: append([]string{"import", "wso2", "--output", "json"}, args...), env: o.Env()}.run(t)
	var r importReport
	if err := json.Unmarshal([]byte(got.out), &r); err != nil || got.code != code {
		t.Fatalf("exit code %d, want %d: %s%s", got.code, code, got.out, got.err)
	}
	for _, secret := range []string{wso2Secret, "afd69c", wso2Digest[:20], wso2PBKDF2[:20], wso2Salt} {
		if strings.Contains(got.out+got.err, secret) {
			t.Errorf("the report shows a secret: %s%s", got.out, got.err)
		}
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
		"plain,"+wso2Secret+",admin_Shop_SANDBOX,https://shop.example/cb,"+manyGrants+",1,1,ACTIVE,N/A,0,86400,3600,OAuth-2.0,-1234,false,Default\n"+
		"gone,"+wso2Secret+",Old,,client_credentials,0,0,REVOKED,"+commonTimes+",,\n"+
		"secretless,,Odd,,client_credentials,0,0,ACTIVE,"+commonTimes+",,\n"+
		"torn,row\n")
	dry := runImport(t, o, 1, "--clients", apps, "--dry-run")
	o.Expect(404, "GET", "/admin/v1/clients/hashed", nil)
	first := runImport(t, o, 1, "--clients", apps, "--scope", "openid orders:read", "--skip-consent")
	if fmt.Sprint(first.Count) != "map[client:map[created:3 refused:2]]" || fmt.Sprint(dry.Count) != fmt.Sprint(first.Count) {
		t.Errorf("imported %v; a dry run said %v", first.Count, dry.Count)
	}
	for _, id := range []string{"hashed", "plain"} {
		for i, at := range nodes {
			if w := at.RequestToken("", id, wso2Secret, ""); w.Status != 200 {
				t.Errorf("%s at node %d: %d %s", id, i+1, w.Status, w.Body)
			}
			if w := at.As("").Send("POST", "/oauth2/token", "grant_type=client_credentials&client_id="+id+"&client_secret="+wso2Secret); w.Status != 200 {
				t.Errorf("%s by its form at node %d: %d %s", id, i+1, w.Status, w.Body)
			}
		}
		if w := o.As(apitest.BasicAuth(id, wso2Secret+"x")).Send("POST", "/oauth2/token", "grant_type=client_credentials"); w.Status != 401 {
			t.Errorf("%s with a wrong secret: %d", id, w.Status)
		}
	}
	if w := o.As(apitest.BasicAuth("gone", wso2Secret)).Send("POST", "/oauth2/token", "grant_type=client_credentials"); w.Status != 401 {
		t.Errorf("one that was revoked there: %d", w.Status)
	}

	// An imported role gives no admin access.
	o.Expect(201, "POST", "/admin/v1/roles", `{"name":"ops"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"keyraft:apis","roles":["ops"]}`)
	users := writeTempCSV(t, wso2Users+
		"ann,"+wso2Digest+","+wso2Salt+",false,-1234,ann@example.com,Ann,Internal/subscriber\n"+
		"ann,"+wso2Digest+","+wso2Salt+",false,-1234,ann@example.com,Ann,staff\n"+
		"ann,"+wso2Digest+","+wso2Salt+",false,-1234,ann@example.com,Ann,ops\n"+
		"admin,"+wso2Digest+","+wso2Salt+",false,-1234,,,admin\n"+
		"old,4QrcOUm6Wau+VuBX8g+IPg==,"+wso2Salt+",false,-1234,,,\n"+ // MD5
		"bad name,"+wso2Digest+","+wso2Salt+",false,-1234,,,\n")
	slow := writeTempCSV(t, wso2Users+"bob,"+wso2PBKDF2+","+wso2Salt+",f,-1234,,Bob,staff\n")
	if r := runImport(t, o, 1, "--users", users); fmt.Sprint(r.Count) != "map[user:map[created:3 refused:1]]" {
		t.Errorf("imported %v: %v", r.Count, r.Rows)
	}
	if r := runImport(t, o, 0, "--users", slow, "--password-hash", "pbkdf2-sha256,i=10000"); fmt.Sprint(r.Count) != "map[user:map[created:1]]" {
		t.Errorf("imported %v: %v", r.Count, r.Rows)
	}
	old := func() (names []string) {
		items, _ := o.Expect(200, "GET", "/admin/v1/users?old_password_hash=true", nil).JSON["items"].([]any)
		for _, item := range items {
			names = append(names, item.(map[string]any)["username"].(string))
		}
		slices.Sort(names)
		return names
	}
	if who := fmt.Sprint(old()); who != "[admin ann bob]" {
		t.Errorf("%s have old hashes", who)
	}
	login := func(at *apitest.Client, name, password string) int {
		return at.As(apitest.BasicAuth("hashed", wso2Secret)).Send("POST", "/oauth2/token", "grant_type=password&username="+name+"&password="+password).Status
	}
	for _, name := range []string{"ann", "bob"} {
		for i, at := range []*apitest.Client{nodes[1], nodes[2], nodes[0], nodes[1]} { // the first renews the hash
			if status := login(at, name, "wso2carbom"); status != 400 {
				t.Errorf("%s with a wrong password: %d", name, status)
			}
			if status := login(at, name, "wso2carbon"); status != 200 {
				t.Errorf("login %d of %s: %d", i+1, name, status)
			}
		}
	}
	if who := fmt.Sprint(old()); who != "[admin]" {
		t.Errorf("after the others' logins %s have old hashes", who)
	}
	if got := (cliCall{args: []string{"user", "list", "--old-password-hash"}, env: o.Env()}).run(t); !strings.Contains(got.out, "admin") || strings.Contains(got.out, "ann") {
		t.Errorf("the command line lists %s%s", got.out, got.err)
	}
	ann := o.Expect(200, "GET", "/admin/v1/users?username=ann", nil).Body
	if !strings.Contains(ann, `"roles":["Internal/subscriber","staff"]`) || !strings.Contains(ann, `"email":"ann@example.com"`) {
		t.Errorf("ann came as %s", ann)
	}
	if admin := o.Expect(200, "GET", "/admin/v1/users?username=admin", nil).Body; strings.Contains(admin, `"roles"`) {
		t.Errorf("an administrator of WSO2 is one here: %s", admin)
	}

	// Repeat the import, as after an interruption.
	o.Expect(200, "PATCH", "/admin/v1/clients/plain", `{"client_name":"Mine"}`)
	again := runImport(t, o, 1, "--clients", apps, "--users", users, "--scope", "openid orders:read", "--skip-consent")
	if fmt.Sprint(again.Count) != "map[client:map[differs:1 exists:2 refused:2] user:map[exists:3 refused:1]]" {
		t.Errorf("a second run: %v %v", again.Count, again.Rows)
	}
	if login(o, "ann", "wso2carbon") != 200 || o.RequestToken("", "hashed", wso2Secret, "").Status != 200 {
		t.Error("a second run has changed a secret")
	}
	for attempt := range 11 { // the last attempt hits the usual lockout
		if status := login(nodes[attempt%3], "admin", "wrong"); status != 400 {
			t.Errorf("guess %d: %d", attempt, status)
		}
	}
	if status := login(o, "admin", "wso2carbon"); status != 400 || fmt.Sprint(old()) != "[admin]" {
		t.Errorf("who is locked out gets in with an old hash: %d, %v", status, old())
	}
}
