package cli

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// oddRealm holds values that Keycloak stores and this server refuses. %s stand for redirect URIs and a long text.
const oddRealm = `{"realm":"odd","defaultGroups":["/team"],"groups":[{"name":"team","subGroups":[{"name":"north","attributes":{"region":["N"]}}]}],
 "identityProviders":[{"alias":"Our Staff","providerId":"oidc","config":{"issuer":"https://127.0.0.1:1","clientId":"x"}},
  {"alias":"inside","providerId":"oidc","config":{"issuer":"http://idp.internal","clientId":"x"}}],
 "clients":[{"clientId":"api","bearerOnly":true},{"clientId":"a/b","publicClient":true},{"clientId":"keyraft-portal","publicClient":true},
  {"clientId":"many","publicClient":true,"redirectUris":[%s],"attributes":{"pkce.code.challenge.method":"plain"}},
  {"clientId":"signer","publicClient":true,"redirectUris":["https://a.example/cb"],
   "attributes":{"use.jwks.url":true,"jwks.url":"http://app.internal/jwks","request.object.required":"request only"}},
  {"clientId":"keyless","clientAuthenticatorType":"client-jwt","attributes":{"use.jwks.url":true,"jwks.url":"http://app.internal/jwks"}},
  {"clientId":"job","secret":"a phrase with spaces and an ü","serviceAccountsEnabled":true,"authenticationFlowBindingOverrides":{"browser":""},
   "attributes":{"use.jwks.url":true,"jwks.url":"http://app.internal/jwks","client_credentials.use_refresh_token":true},
   "webOrigins":["https://a.example/path","https://b.example","https://ann:hunter2@c.example"],"protocolMappers":[
    {"protocolMapper":"oidc-usermodel-attribute-mapper","config":{"user.attribute":"blocked","claim.name":"blocked","access.token.claim":true}},
    {"protocolMapper":"oidc-audience-mapper","config":{"included.client.audience":"My API","access.token.claim":true}},
    {"protocolMapper":"oidc-audience-mapper","config":{"included.client.audience":"orders","access.token.claim":true}}]}],
 "users":[{"username":"amy","enabled":true,"email":"amy@a@b","emailVerified":true,"firstName":"Amy\tAnn","lastName":"Lee","attributes":{"photo":"%s","office":"Oslo"}},
  {"username":"cat","enabled":true,"attributes":{"blocked":"%[2]s"}},
  {"username":"ben","enabled":true,"email":"ben@shop.example","credentials":[{"type":"password","value":"pw"}]},{"username":"two words"}]}`

func testOddKeycloakRealm(t *testing.T, o *apitest.Client) {
	const at = "/t/odd/admin/v1/"
	o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"odd"}`)
	var uris []string
	for i := range 65 {
		uris = append(uris, fmt.Sprintf(`"https://h%02d.example/cb"`, i))
	}
	folder := t.TempDir()
	realm := fmt.Appendf(nil, oddRealm, strings.Join(uris, ","), strings.Repeat("A", 20_000))
	require.NoError(t, os.WriteFile(filepath.Join(folder, "realm-export.json"), realm, 0o600))

	dryRun := runMigration(t, o, 1, "keycloak", folder, "--tenant", "odd", "--dry-run")
	first := runMigration(t, o, 1, "keycloak", folder, "--tenant", "odd")
	const want = "map[client:map[created:3 refused:4] group:map[created:2] identity provider:map[refused:2] role:map[created:6] scope:map[created:5] user:map[created:2 refused:2]]"
	assert.Equal(t, want, fmt.Sprint(first.Count), "%v", dryRun)
	assert.Equal(t, fmt.Sprint(first), fmt.Sprint(dryRun))
	expectGaps(t, first, map[string][]string{
		"odd": {"default roles and groups", "attributes of groups"}, "a/b": {"another ID"},
		"keyraft-portal": {"portal"}, "many": {"plain"},
		"job": {"jwks_uri", "My API", "a.example/path", "ann:(hidden)@c.example", "refresh tokens"},
		"amy": {"email", "given_name", "photo"}, "ben": {"not verified"},
		"cat": {"claims"}, "signer": {"signed request objects"},
	})
	assert.NotContains(t, fmt.Sprint(first), "hunter2", "the report shows the password of a URL: %v", first)
	expectFields(t, o, at+"clients/many", "h64.example", "authorization_code")
	expectFields(t, o, at+"clients/job", `"enabled":true`, `"allowed_origins":["https://b.example"]`,
		`"resources":["orders"]`, `"default_audience":"orders"`)
	expectFields(t, o, at+"users?username=amy", `"family_name":"Lee"`, `"office":"Oslo"`, "!email", "!photo")
	for range 2 { // before and after the hash is replaced
		o.As("").Await(200, "POST", "/t/odd/oauth2/token", "grant_type=client_credentials&client_id=job&client_secret="+url.QueryEscape("a phrase with spaces and an ü"))
	}
}
