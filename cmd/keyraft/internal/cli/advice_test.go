package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestTablesHaveNoInternals(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	node.Admin(t).Expect(201, "POST", "/admin/v1/users", map[string]any{"username": "dana", "roles": []string{"api-developer", "developer"}})
	keyraft := func(line string) string { return runAt(t, node, 0, strings.Fields(line)...) }
	api := keyraft("api create orders --owner dana --key-manager built-in --set pass_token=true")
	assert.Regexp(t, `owner +dana\n`, api)
	assert.Regexp(t, `key_managers +built-in\n`, api)

	keyraft("client create --id shop")
	keyraft("plan create gold --rate 10/s")
	keyraft("application create Shop --owner dana")
	assert.Contains(t, keyraft("application list"), " dana ")
	for _, line := range []string{
		"api get orders", "client get shop", "plan list", "plan get gold", "key-manager list", "key-manager get built-in", "gateway list",
		"subscription create orders --client-id shop", "subscription list", "token revoke --client-id shop --wait gateways", "tenant get default",
	} {
		assert.NotRegexp(t, `(?im)^(seq|head|generation) |seq \d|\{"|resident|model tokens`, keyraft(line), line)
	}
	assert.Contains(t, keyraft("client get shop -o json"), `"generation"`)
	assert.Contains(t, keyraft("audit list --kind api -o json"), `"pass_token": true`)
}

func TestTheAdviceAfterADeletionWorksForARepeatedName(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	var said string
	for range 2 {
		node.Admin(t).Expect(201, "POST", "/admin/v1/users", map[string]any{"username": "zed"})
		said = runAt(t, node, 0, "user", "delete", "zed", "--yes")
	}
	_, advice, found := strings.Cut(said, "To undo this: keyraft ")
	require.True(t, found, said)
	runAt(t, node, 0, strings.Fields(advice)...)
}

// startKeycloakRealms serves the discovery documents of the realms master and staff below prefix, where Keycloak has them.
func startKeycloakRealms(t *testing.T, prefix string) string {
	routes := http.NewServeMux()
	for _, realm := range []string{"/realms/master", "/realms/staff"} {
		routes.HandleFunc(prefix+realm+"/.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"issuer":%q,"token_endpoint":"%[1]s/protocol/openid-connect/token"}`, "http://"+r.Host+prefix+realm)
		})
	}
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.URL
}

func TestAWrongURLOfKeycloakGetsTheRightOne(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	current, old := startKeycloakRealms(t, ""), startKeycloakRealms(t, "/auth")
	for given, advice := range map[string]string{
		current:                            current + "/realms/REALM",
		current + "/auth/":                 current + "/realms/REALM",
		current + "/realms/stuff":          current + "/realms/REALM",
		current + "/admin/master/console/": current + "/realms/REALM",
		current + "/auth/realms/staff":     current + "/realms/staff; use",
		old + "/realms/staff":              old + "/auth/realms/staff; use",
	} {
		assert.Contains(t, runAt(t, node, 1, "key-manager", "create", "corp", given), advice)
	}
}

func TestAnUnknownUserIsLookedForElsewhere(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	runAt(t, node, 0, "key-manager", "create", "corp", startKeycloakRealms(t, "")+"/realms/staff", "--type", "oidc",
		"--set", "self_validate_jwt=false",
		"--set", `endpoints={"introspect":"http://127.0.0.1:1/i"}`, "--connection", "client_id=a", "--connection", "client_secret=b")
	assert.Contains(t, runAt(t, node, 1, "token", "revoke", "--subject", "erin"), "--key-manager corp")
}

func TestOnlyAClientThatMayCallAnAPILearnsItsAudience(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	admin := node.Admin(t)
	runAt(t, node, 0, "api", "create", "orders", "--audience", "https://orders.example")
	secret := admin.Expect(201, "POST", "/admin/v1/clients", map[string]any{"client_id": "shop"}).Field("client_secret")
	ask := func(name string) string {
		return admin.AsClient("shop", secret).Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&audience="+name).Body
	}
	assert.Equal(t, strings.Replace(ask("nothing"), "nothing", "orders", 1), ask("orders"))

	runAt(t, node, 0, "subscription", "create", "orders", "--client-id", "shop")
	assert.Contains(t, ask("orders"), "send its audience instead, which is https://orders.example")
}

func TestARestoreSaysWhatASubscriptionGains(t *testing.T) {
	t.Parallel()
	node, backup := apitest.StartDev(t), filepath.Join(t.TempDir(), "backup")
	keyraft := func(line string) string { return runAt(t, node, 0, strings.Fields(line)...) }
	runAt(t, node, 0, "api", "create", "orders", "--create-missing", "--operation", "GET /*=read", "--operation", "POST /*=write")
	keyraft("client create --id shop")
	keyraft("subscription create orders --client-id shop")
	keyraft("operator snapshot save " + backup)
	keyraft("subscription update orders --client-id shop --scope read --yes")

	report := keyraft("operator snapshot restore --dry-run " + backup)
	assert.Contains(t, report, "gains write")
	assert.NotContains(t, report, "loses read")
}
