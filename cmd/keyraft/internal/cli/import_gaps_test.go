package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestDryRunNamesWhatIsLost reads the table itself, because operators decide by it.
func TestDryRunNamesWhatIsLost(t *testing.T) {
	t.Parallel()
	const hydraExport = `[
	 {"client_id":"keyless","token_endpoint_auth_method":"none","redirect_uris":["https://a.example/cb"],"request_uris":["https://a.example/request"],
	  "audience":["https://orders.example"],"response_types":["code id_token"],"skip_logout_consent":true,
	  "authorization_code_grant_access_token_lifespan":"10m","refresh_token_grant_access_token_lifespan":"1h"},
	 {"client_id":"inside","token_endpoint_auth_method":"none","redirect_uris":["https://b.example/cb"],"request_uris":["https://b.example/request"],
	  "jwks_uri":"http://app.internal/jwks"}]`
	const keycloakExport = `{"realm":"lost","clients":[
	 {"clientId":"two","publicClient":true,"redirectUris":["https://a.example/cb"],
	  "attributes":{"request.uris":"https://a.example/request##https://b.example/*","request.object.signature.alg":"PS256"},"protocolMappers":[
	  {"protocolMapper":"oidc-audience-mapper","config":{"included.client.audience":"stock","access.token.claim":true}},
	  {"protocolMapper":"oidc-audience-mapper","config":{"included.client.audience":"orders","access.token.claim":true}}]},
	 {"clientId":"none","publicClient":true,"redirectUris":["https://a.example/cb"],"protocolMappers":[
	  {"protocolMapper":"oidc-audience-mapper","config":{"included.client.audience":"My API","access.token.claim":true}}]}]}`

	o := apitest.StartDev(t).Admin(t)
	for _, c := range []struct {
		server, export string
		want           []string
	}{
		{"hydra", hydraExport, []string{
			"an empty aud", `"https://a.example/request" in request_uris`, `"https://b.example/request" in request_uris`,
			"paths below its audiences", "response types", "skip_logout_consent", "lifespans of access tokens", "signing keys", "global lifespans",
		}},
		{"keycloak", keycloakExport, []string{
			"without an audience mapper", `the audience "My API"`,
			`"https://a.example/request" in request_uris`, `"https://b.example/*" in request_uris`, "algorithm of its request objects",
		}},
	} {
		got := cliCall{args: []string{"import", c.server, writeTempCSV(t, c.export), "--dry-run"}, env: o.Env()}.run(t)
		for _, text := range c.want {
			assert.Zero(t, got.code, "%s: %s", c.server, got.err)
			assert.Contains(t, got.out, text, c.server)
		}
	}
}
