package interop

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestPortalAsAnAPIDeveloper is the short part of TestPortalAsEveryRole. This role sees records that it may not change.
func TestPortalAsAnAPIDeveloper(t *testing.T) {
	testsuite.Join(t, "story")
	walkPortalAs(t, "api-developer")
}

// TestPortalAsEveryRole opens every page and presses every button, with the admin token and with each role of a new tenant.
func TestPortalAsEveryRole(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	for _, role := range append(listRoles(t, start(t)), "operator") {
		t.Run(role, func(t *testing.T) { walkPortalAs(t, role) })
	}
}

func walkPortalAs(t *testing.T, role string) {
	t.Helper()
	requirePrograms(t, "node", chromium(), "openssl")
	requireNodeModules(t, "browser")
	runNode(t, "browser", append(start(t).env(), "KEYRAFT_ROLE="+role), "roles.mjs")
}

func listRoles(t *testing.T, s server) (names []string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/admin/v1/roles", nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+s.AdminToken)
	answer, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer answer.Body.Close()

	var page struct{ Items []struct{ Name string } }
	require.NoError(t, json.NewDecoder(answer.Body).Decode(&page))
	for _, role := range page.Items {
		names = append(names, role.Name)
	}
	require.Contains(t, names, "admin")
	return names
}
