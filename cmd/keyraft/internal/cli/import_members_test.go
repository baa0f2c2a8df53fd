package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestImportsReportEveryUnknownMember(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	// Each @ becomes a name of its own.
	for command, export := range map[string]string{
		"keycloak": `{"realm":"r",@,"attributes":{@},"roles":{@,"realm":[{"name":"a",@,"composites":{@}}]},
			"groups":[{"name":"g",@,"subGroups":[{"name":"h",@}]}],"scopeMappings":[{"client":"c",@}],
			"clientScopes":[{"name":"s",@,"attributes":{@}},{"name":"email",@}],
			"identityProviders":[{"alias":"p","providerId":"oidc",@,"config":{"issuer":"https://127.0.0.1:1","clientId":"k",@}}],
			"clients":[{"clientId":"c","secret":"a-secret-of-enough-length","serviceAccountsEnabled":true,@,"attributes":{@},
				"protocolMappers":[{"protocolMapper":"oidc-full-name-mapper",@,"config":{@}}]}],
			"users":[{"username":"u",@,"credentials":[{"type":"password",@}]},{"username":"s","enabled":true,"serviceAccountClientId":"c",@}]}`,
		"hydra": `{@,"items":[{"client_id":"c","token_endpoint_auth_method":"none",@}]}`,
		"wso2 --clients": "CONSUMER_KEY,CONSUMER_SECRET,GRANT_TYPES,CALLBACK_URL,@\n" +
			"c,a-secret-of-enough-length,client_credentials,,\nd,a-secret-of-enough-length,client_credentials,,hunter2\n",
		"wso2 --users": "UM_USER_NAME,UM_USER_PASSWORD,UM_SALT_VALUE,ACCOUNT_LOCKED,@\nu,,,,hunter2\n",
	} {
		count, form := strings.Count(export, "@"), `"NEW%02d":"hunter2"`
		if strings.HasPrefix(command, "wso2") {
			form = "NEW%02d"
		}
		for i := range count {
			export = strings.Replace(export, "@", fmt.Sprintf(form, i), 1)
		}

		got := cliCall{args: append(strings.Fields("import "+command), writeTempCSV(t, export), "--dry-run"), env: o.Env()}.run(t)
		require.Zero(t, got.code, "%s: %s %s", command, got.out, got.err)
		for i := range count {
			assert.Contains(t, got.out, fmt.Sprintf("NEW%02d", i), command)
		}
		assert.NotContains(t, got.out, "hunter2", command)
	}
}

func TestImportsKeepTheSchemesThatTheTenantAllows(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"redirect_schemes":["oc"]}`)
	for command, export := range map[string]string{
		"keycloak": `{"realm":"r","clients":[{"clientId":"keycloak","publicClient":true,"redirectUris":["oc://app","other://app"]}]}`,
		"hydra":    `{"client_id":"hydra","token_endpoint_auth_method":"none","redirect_uris":["oc://app","other://app"]}`,
		"wso2 --clients": "CONSUMER_KEY,CONSUMER_SECRET,GRANT_TYPES,CALLBACK_URL\n" +
			"wso2,a-secret-of-enough-length,authorization_code,regexp=(oc://app|other://app)\n",
	} {
		report := runMigration(t, o, 0, append(strings.Fields(command), writeTempCSV(t, export))...)
		assert.Contains(t, fmt.Sprint(report), "redirect_schemes", command)
		expectFields(t, o, "clients/"+strings.Fields(command)[0], `"redirect_uris":["oc://app"]`)
	}
}

// TestImportedRealmsKeepTheirClaims holds some of the values that the suite keycloak-import compares with a real Keycloak.
func TestImportedRealmsKeepTheirClaims(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	for _, realm := range []string{"mappers", "scopes", "legacy"} {
		o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"`+realm+`"}`)
		o.Expect(200, "PATCH", "/admin/v1/tenants/"+realm, `{"grant_types":["password","client_credentials","refresh_token"]}`)
		for _, mode := range []string{"--dry-run", "--dry-run=false", "--dry-run=false"} {
			runMigration(t, o, 0, "keycloak", keycloakData+"realms/"+realm+".json", "--tenant", realm, mode)
		}
	}
	const ann, bob = "password&username=ann&password=ann", "password&username=bob&password=bob"
	for _, c := range []struct{ realm, client, grant, claims string }{
		{"mappers", "web", ann, `{"is_admin":false,"regions":["north"],"paths":["/staff/sales"],"teams":["sales"],"hr":null,"limits":null}`},
		{"mappers", "web", bob, `{"aud":["https://mail.example","stock"],"realm_access":null}`},
		{"mappers", "web", "client_credentials&scope=openid", `{"is_admin":true,"plan":{"seats":5,"parts":["a"]},"roles":["ROLE_clerk"]}`},
		{"mappers", "narrow", ann, `{"aud":"orders.api","realm_access":{"roles":["clerk"]},"resource_access":{"orders.api":{"roles":["read"]}}}`},
		{"mappers", "job", "client_credentials", `{"aud":"account","scope":"email profile"}`},
		{"scopes", "app", ann, `{"scope":"read write","writer":true,"zone":null}`},
		{"scopes", "app", bob + "&scope=lake", `{"scope":"lake read","aud":"lake","writer":null}`},
		{"legacy", "app", ann, `{"resource_access":{"app":{"roles":["manager"]}}}`},
	} {
		form, caller := "client_id="+c.client+"&grant_type="+c.grant, o.As("")
		if secret := "the-long-secret-of-" + c.client; c.realm != "legacy" { // in both places, as Keycloak allows
			form, caller = form+"&client_secret="+secret, o.As(apitest.BasicAuth(c.client, secret))
		}
		var answer, got, want map[string]any
		require.NoError(t, json.Unmarshal([]byte(caller.Await(200, "POST", "/t/"+c.realm+"/oauth2/token", form).Body), &answer))
		payload, err := base64.RawURLEncoding.DecodeString(strings.Split(answer["access_token"].(string), ".")[1])
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(payload, &got))
		require.NoError(t, json.Unmarshal([]byte(c.claims), &want))
		for name := range want {
			assert.Equal(t, want[name], got[name], "%s at %s, %s: %s", c.client, c.realm, c.grant, name)
		}
	}
	preview := o.Expect(200, "POST", "/t/scopes/admin/v1/clients/app/token-preview", `{"user":"@bob","scope":"lake"}`)
	assert.Contains(t, preview.Body, `"scope":"lake read"`)
	expectFields(t, o, "/t/scopes/admin/v1/clients/app", `"refresh_token_idle_lifetime":600`, `"offline_token_idle_lifetime":7200`)
	expectFields(t, o, "/t/mappers/admin/v1/clients/web", `"access_token_lifetime":300`, `"refresh_token_idle_lifetime":1800`)

	t.Run("roles bring only the audiences that APIs allow", func(t *testing.T) {
		const at = "/t/mappers/admin/v1/"
		o.Expect(201, "POST", at+"apis", `{"name":"account","context":"/a","audience":["account"]}`)
		assert.NotContains(t, o.Expect(200, "POST", at+"clients/job/token-preview", `{}`).Body, `"aud":"account"`)
		for _, rest := range []string{`"roles"`, `"keycloak:role_clients","prefix":"x"`, `"keycloak:role_clients","targets":["id_token"]`} {
			o.Expect(400, "PATCH", at+"clients/job", `{"claim_rules":[{"claim":"aud","source":`+rest+`}]}`)
		}
	})

	t.Run("a role of the tenant does not pass for one of the realm", func(t *testing.T) {
		o.Expect(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
		runMigration(t, o, 0, "keycloak", keycloakData+"realms/mappers.json")
		for role, isShown := range map[string]bool{"clerk": false, "mappers/clerk": true} {
			o.Expect(200, "PATCH", "/admin/v1/clients/job", `{"roles":["`+role+`"]}`)
			preview := o.Await(200, "POST", "/admin/v1/clients/job/token-preview", `{}`).Body
			assert.Equal(t, isShown, strings.Contains(preview, `"clerk"`), preview)
		}
	})
}

func TestAnImportKeepsTheSessionLifetimes(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	export := writeTempCSV(t, `{"realm":"r","ssoSessionMaxLifespan":172800,"ssoSessionIdleTimeout":86400,
		"clients":[{"clientId":"web","publicClient":true,"redirectUris":["https://web.example/cb"]}]}`)
	o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"fresh"}`)
	runMigration(t, o, 0, "keycloak", export, "--tenant", "fresh", "--dry-run")
	expectFields(t, o, "tenants/fresh", `!"session_lifetime":172800`)
	for range 2 {
		assert.NotContains(t, fmt.Sprint(runMigration(t, o, 0, "keycloak", export, "--tenant", "fresh")), "the session_")
	}
	expectFields(t, o, "tenants/fresh", `"session_lifetime":172800`, `"session_idle_lifetime":86400`)
	expectFields(t, o, "tenants/default", `!"session_lifetime":172800`)

	o.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"session_lifetime":"72h"}`)
	assert.Contains(t, fmt.Sprint(runMigration(t, o, 0, "keycloak", export)), "the session_lifetime of 172800 seconds")
	expectFields(t, o, "tenants/default", `"session_lifetime":259200`, `"session_idle_lifetime":86400`)
	expectFields(t, o, "clients/web", `"default_max_age":172800`)
}

func TestARoleWithTheDefaultRolesNameGetsNoDefaults(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	runMigration(t, o, 0, "keycloak", writeTempCSV(t, `{"realm":"Shop",
		"roles":{"realm":[{"name":"clerk"},{"name":"default-roles-shop","composites":{"realm":["clerk"]}},{"name":"default-roles-shop-1"}]},
		"users":[{"username":"ann","enabled":true,"realmRoles":["default-roles-shop","default-roles-shop-1"]}]}`))
	expectFields(t, o, "users", `"ann"`, `"clerk"`, "!offline_access", "!uma_authorization", "!account/")
}
