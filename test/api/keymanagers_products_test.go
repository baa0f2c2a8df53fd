package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestProductIsDetectedFromItsURL checks that creation and checks report the product detected from a server's URL. The
// check must not report untested steps as passed.
func TestProductIsDetectedFromItsURL(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := "http://" + r.Host + "/realms/main"
		_, _ = fmt.Fprintf(w, `{"issuer":%q,"token_endpoint":%q,"registration_endpoint":%q,"jwks_uri":%q}`, at, at+"/token", at+"/register", at+"/jwks")
	}))
	t.Cleanup(other.Close)
	ask := map[string]any{"url": other.URL + "/realms/main"}
	const discover, advice = "/admin/v1/key-managers/discover", "this is the URL of Keycloak; its connector (type keycloak) can do more there"
	found := root.expectJSON(200, "POST", discover, ask)
	assert.Equal(t, "keycloak", text(found, "type"), "without a type: %v", found)
	assert.Equal(t, "keycloak", text(found, "recognised"), "without a type")
	ask["type"] = "oidc"
	found = root.expectJSON(200, "POST", discover, ask)
	assert.Contains(t, apitest.ToJSON(found["warnings"]), advice, "as another type")
	delete(found, "recognised")
	delete(found, "warnings")
	found["name"] = "all"
	assert.Contains(t, root.Expect(400, "POST", "/admin/v1/key-managers", found).Body, "stands for every key manager")
	found["name"] = "corp"
	root.expectJSON(201, "POST", "/admin/v1/key-managers", found)
	got := root.runCLI("key-manager", "check", "corp")
	for _, part := range []string{advice, "untested"} {
		assert.Contains(t, got.out, part, "the check doesn't say %q", part)
	}
}
