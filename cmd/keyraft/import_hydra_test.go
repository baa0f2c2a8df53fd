package main

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/keyraft/keyraft/server/apitest"
)

// A secret, and its hash in the form that Hydra's source code writes. Python's hashlib computed the hash.
const (
	hydraSecret = "Zx4~hV0.pQ9-tLw2_KcM7eRb1s"
	hydraHash   = "$pbkdf2-sha256$i=25000,l=32$EBESExQVFhcYGRobHB0eHw$lVQhIKRjadTnGRufwpM9VKW6LCMmJofBh4bcOsFwAjQ"
)

// hydraPages holds a page of the admin API and a page of the command line. It was written from Hydra's source
// code, not by a running Hydra.
const hydraPages = `[
 {"client_id":"5b0e1c52-7a3f-4d68-9c41-0f6d2e8b7a19","client_name":"Billing","grant_types":["client_credentials"],"response_types":null,"redirect_uris":null,
  "scope":"orders:read keyraft:admin wide files.*","audience":["https://orders.example"],"owner":"","jwks":{},"metadata":{},"subject_type":"public",
  "token_endpoint_auth_method":"client_secret_basic","userinfo_signed_response_alg":"none","client_secret_expires_at":0,"skip_consent":false,"skip_logout_consent":null,
  "client_credentials_grant_access_token_lifespan":"5m0s","authorization_code_grant_access_token_lifespan":null},
 {"client_id":"old","grant_types":["client_credentials"],"token_endpoint_auth_method":"client_secret_post"},
 {"client_id":"short","grant_types":["client_credentials"]},
 {"client_id":"dear","grant_types":["client_credentials"]},
 {"client_id":"unknown","grant_types":["client_credentials"]}]
{"items":[{"client_id":"app","grant_types":["authorization_code","refresh_token","implicit"],"token_endpoint_auth_method":"none","scope":"openid offline",
  "redirect_uris":["myapp://cb","https://app.example/cb"],"allowed_cors_origins":["https://*.app.example"],"frontchannel_logout_uri":"https://other.example/out",
  "frontchannel_logout_session_required":true}],"next_page_token":"x","is_last_page":false}`

func TestImportHydra(t *testing.T) {
	t.Parallel()
	const billing = "5b0e1c52-7a3f-4d68-9c41-0f6d2e8b7a19"
	o := apitest.StartDev(t).Admin(t)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"narrow"}`)
	o.Expect(201, "POST", "/admin/v1/scopes", `{"name":"wide","includes":["narrow"]}`)
	longest := strings.Repeat("b", 72)
	old, _ := bcrypt.GenerateFromPassword([]byte(longest), bcrypt.MinCost)
	short, _ := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	dear := strings.Replace(string(old), "$04$", "$31$", 1)
	args := []string{"hydra", writeTempCSV(t, hydraPages), "--secrets", writeTempCSV(t, fmt.Sprintf("id,client_secret\n%s,%q\nold,%s\nshort,%s\ndear,%s\napp,\n", billing, hydraHash, old, short, dear))}
	dry := runMigration(t, o, 1, append(args, "--dry-run")...)
	o.Expect(404, "GET", "/admin/v1/clients/old", nil)
	first := runMigration(t, o, 1, args...)
	if fmt.Sprint(first.Count) != "map[client:map[created:4 refused:2]]" || fmt.Sprint(dry) != fmt.Sprint(first) {
		t.Errorf("imported %v; a dry run said %v", first, dry)
	}
	expectGaps(t, first, map[string][]string{
		"dear": {"too long"}, "unknown": {"--secrets"}, "Hydra": {"not the last", "consent application"}, billing: {"keyraft:admin", "wide", "files.*"},
		"app": {"implicit", "myapp://cb", "*.app.example", "frontchannel_logout_uri", "offline_access"},
	})
	expectFields(t, o, "clients/"+billing, `"scope":"orders:read"`, `"access_token_lifetime":300`, `"resources":["https://orders.example"]`, "slow hash")
	expectFields(t, o, "clients/app", `"redirect_uris":["https://app.example/cb"]`, `"grant_types":["authorization_code","refresh_token"]`, `"scope":"offline_access openid"`)

	basic := func(id, secret string) int {
		return o.As(apitest.BasicAuth(id, secret)).Send("POST", "/oauth2/token", "grant_type=client_credentials").Status
	}
	post := func(id, secret string) int {
		return o.As("").Send("POST", "/oauth2/token", "grant_type=client_credentials&client_id="+id+"&client_secret="+secret).Status
	}
	for round := range 2 { // before and after the hash is replaced
		got := fmt.Sprint(
			basic(billing, hydraSecret+"x"), basic(billing, hydraHash), post(billing, hydraSecret), post("old", longest+"x"), basic("short", "secreT"),
			basic(billing, hydraSecret), post("old", longest), basic("short", "secret"))
		if got != "401 401 401 401 401 200 200 200" {
			t.Errorf("round %d: %s", round, got)
		}
	}
	for id, want := range map[string]bool{billing: false, "old": false, "short": true} {
		if body := o.Expect(200, "GET", "/admin/v1/clients/"+id, nil).Body; strings.Contains(body, "slow hash") != want {
			t.Errorf("after its first use: %s", body)
		}
	}
	if log := o.Expect(200, "GET", "/admin/v1/audit?limit=1000", nil).Body; !strings.Contains(log, billing) || strings.Contains(log, "pbkdf2") || strings.Contains(log, "$2a$") {
		t.Errorf("the audit log lacks the client or shows a hash: %s", log)
	}
	if again := runMigration(t, o, 0, append(args, "--new-secrets")...); fmt.Sprint(again.Count) != "map[client:map[created:2 exists:4]]" {
		t.Errorf("a second run: %v", again)
	}
	o.Expect(200, "POST", "/admin/v1/clients/short/secret", `{"keep":0}`)
	if status := basic("short", "secret"); status != 401 {
		t.Errorf("a slow hash after its rotation: %d", status)
	}
	for _, body := range []string{
		`"client_secret_hash":"` + dear + `"`, `"client_secret_hash":"$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"`,
		`"client_secret_hash":"` + string(old) + `","client_secret":"` + hydraSecret + `"`, `"client_secret_hash":"` + string(old) + `","token_endpoint_auth_method":"client_secret_jwt"`,
	} {
		if w := o.Send("POST", "/admin/v1/clients", "{"+body+"}"); w.Status != 400 || !strings.Contains(w.Body, "client_secret_hash") {
			t.Errorf("%s: %d %s", body, w.Status, w.Body)
		}
	}
}

func FuzzHydraClients(f *testing.F) {
	f.Add([]byte(hydraPages))
	f.Add([]byte(`{"client_id":"a","client_secret":"$2a$10$","jwks":{"keys":1}} {"items":null} null`))
	f.Fuzz(func(t *testing.T, text []byte) {
		h, err := parseHydraClients(text)
		if err != nil {
			return
		}
		for _, c := range h.clients {
			if r := h.convertClient(&migration{}, c, nil); strings.Contains(" "+r.body["scope"].(string), " keyraft:") {
				t.Fatalf("%s gets the scope %s", r.Name, r.body["scope"])
			}
		}
	})
}
