package interop

import (
	"encoding/base32"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// shop is a real Keycloak with the realm in testdata/shop-realm.json.
type shop struct {
	t       *testing.T
	folders peers.Folders
	running *peers.Running
	admin   proc.API
}

const shopPath = "/realms/shop"

// shopPassword returns a user's password at Keycloak. Zoe's is not in a Unicode normal form.
func shopPassword(user string) string {
	if user == "zoe" {
		return "zoe\u0308\u00a0at the shop"
	}
	return user + " at the shop"
}

// startShop starts Keycloak. It adds clients and users to the realm until the file has the given numbers of
// them. Service accounts do not count as users.
func startShop(t *testing.T, clients, users int) *shop {
	t.Helper()
	requirePrograms(t, "java", "mvn")

	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	s := &shop{
		t: t, folders: peers.Folders{Source: "../../loadtest/peers", Cache: filepath.Join(cache, "keyraft", "peers"), Data: t.TempDir()},
	}
	require.NoError(t, os.Mkdir(filepath.Join(s.folders.Data, "import"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(s.folders.Data, "import", "shop.json"), fillRealm(t, clients, users), 0o600))

	peer := peers.NewKeycloakOnDisk()
	require.NoError(t, peer.Prepare(t.Context(), s.folders))
	s.running, err = peer.Start(t.Context(), s.folders, -1)
	require.NoError(t, err)
	t.Cleanup(func() {
		s.running.Stop()
		if !t.Failed() {
			_, _ = os.Remove(s.running.Log), os.Remove(s.running.Log+".out")
		}
	})

	s.admin = proc.API{Base: s.running.URL + "/admin" + shopPath, HTTP: &http.Client{Timeout: 2 * time.Minute}}
	s.admin.Token = s.requestToken(url.Values{
		"grant_type": {"client_credentials"}, "client_id": {"keyraft"}, "client_secret": {s.running.ClientSecret().Reveal()},
	})

	s.addScopes()
	s.setPasswords("", "ann", "zoe", "root", "off", "new", "eve", "odd")
	s.setPasswords("hashAlgorithm(pbkdf2-sha512)", "bob")
	s.setPasswords("hashAlgorithm(pbkdf2-sha256) and hashIterations(27500)", "cat") // the default before Keycloak 24
	s.setPasswords("hashAlgorithm(pbkdf2) and hashIterations(20000)", "dan")
	s.setPasswords("")
	return s
}

// fillRealm returns the realm file with the given numbers of clients and users.
func fillRealm(t *testing.T, clients, users int) []byte {
	text, err := os.ReadFile(filepath.Join("testdata", "shop-realm.json"))
	require.NoError(t, err)
	var realm map[string]any
	var lists struct{ Clients, Users []map[string]any }
	require.NoError(t, json.Unmarshal(text, &realm))
	require.NoError(t, json.Unmarshal(text, &lists))
	for i := len(lists.Clients); i < clients; i++ {
		id := fmt.Sprint("app-", i)
		lists.Clients = append(lists.Clients,
			map[string]any{"clientId": id, "serviceAccountsEnabled": i%10 == 0, "redirectUris": []string{"https://" + id + ".example/cb"}})
	}
	for i := strings.Count(string(text), `"username"`) - strings.Count(string(text), "serviceAccountClientId"); i < users; i++ {
		lists.Users = append(lists.Users, map[string]any{"username": fmt.Sprint("user-", i), "groups": []string{"/staff"}})
	}
	for _, user := range lists.Users {
		if user["serviceAccountClientId"] == nil { // Keycloak signs in only users with a complete profile
			user["firstName"], user["lastName"], user["email"] = user["username"], "Tester", fmt.Sprint(user["username"], "@shop.example")
			user["enabled"] = user["enabled"] != false
		}
	}
	realm["clients"], realm["users"] = lists.Clients, lists.Users
	text, err = json.Marshal(realm)
	require.NoError(t, err)
	return text
}

func (s *shop) call(method, path string, body, out any) {
	s.t.Helper()
	require.NoError(s.t, s.admin.Call(s.t.Context(), method, path, body, out))
}

// requestToken returns an access token from Keycloak.
func (s *shop) requestToken(form url.Values) string {
	s.t.Helper()
	var answer struct {
		Token string `json:"access_token"`
	}
	public := proc.API{Base: s.running.URL + shopPath, HTTP: s.admin.HTTP}
	require.NoError(s.t, public.Call(s.t.Context(), http.MethodPost, "/protocol/openid-connect/token", form, &answer))
	return answer.Token
}

// addScopes creates client scopes. A realm file that lists any would get none of the built-in ones.
func (s *shop) addScopes() {
	for i, scope := range [][2]string{{"orders:write", "clerk"}, {"shop:manage", "admin"}, {"catalog", ""}, {"keyraft:admin", ""}} {
		id := fmt.Sprint("22222222-0000-4000-8000-00000000000", i)
		s.call(http.MethodPost, "/client-scopes", map[string]any{"id": id, "name": scope[0], "protocol": "openid-connect"}, nil)
		if scope[1] != "" {
			var role map[string]any
			s.call(http.MethodGet, "/roles/"+scope[1], nil, &role)
			s.call(http.MethodPost, "/client-scopes/"+id+"/scope-mappings/realm", []any{role}, nil)
		}
		for _, client := range []string{"1", "2", "3"} { // web, billing and reports
			s.call(http.MethodPut, "/clients/11111111-0000-4000-8000-00000000000"+client+"/optional-client-scopes/"+id, nil, nil)
		}
	}
}

// setPasswords sets the realm's password policy, and lets Keycloak hash the users' passwords under it.
func (s *shop) setPasswords(policy string, users ...string) {
	s.call(http.MethodPut, "", map[string]any{"passwordPolicy": policy}, nil)
	for _, user := range users {
		s.call(http.MethodPut, "/users/"+s.findUserID(user)+"/reset-password",
			map[string]any{"type": "password", "value": shopPassword(user), "temporary": user == "new"}, nil)
	}
}

func (s *shop) findUserID(name string) string {
	var found []struct{ ID string }
	s.call(http.MethodGet, "/users?exact=true&username="+name, nil, &found)
	return found[0].ID
}

func (s *shop) findSecret(client string) string {
	var found []struct{ Secret string }
	s.call(http.MethodGet, "/clients?clientId="+client, nil, &found)
	return found[0].Secret
}

// export stops Keycloak and runs "kc.sh export".
func (s *shop) export(args ...string) {
	s.running.Stop()
	require.NoError(s.t, peers.ExportKeycloak(s.t.Context(), s.folders, args...))
}

// TestWriteKeycloakExport renews the test data in cmd/keyraft/internal/importer/keycloak/testdata.
func TestWriteKeycloakExport(t *testing.T) {
	testsuite.Join(t, "keycloak-import")
	if os.Getenv("KEYRAFT_KEYCLOAK") != "write" {
		t.Skip("KEYRAFT_KEYCLOAK=write asks for this")
	}

	s := startShop(t, 0, 0)
	// The tests of the import compute Eve's codes in the same way. Here Keycloak confirms that way.
	code := testfactor.CodeAt(t, base32.StdEncoding.EncodeToString([]byte("Hq3vTn8WcY5kLm2PzR7d")), time.Now())
	s.requestToken(url.Values{
		"grant_type": {"password"}, "client_id": {"web"}, "client_secret": {s.findSecret("web")},
		"username": {"eve"}, "password": {shopPassword("eve")}, "totp": {code},
	})

	var partial map[string]any
	s.call(http.MethodPost, "/partial-export?exportClients=true&exportGroupsAndRoles=true", nil, &partial)
	exportDir, to := t.TempDir(), "../../cmd/keyraft/internal/importer/keycloak/testdata"
	s.export("--realm", "shop", "--dir", exportDir, "--users-per-file", "10")

	require.NoError(t, os.RemoveAll(filepath.Join(to, "export")))
	require.NoError(t, os.MkdirAll(filepath.Join(to, "export"), 0o750))
	writeWithoutKeys(t, filepath.Join(to, "partial.json"), partial)

	files, err := os.ReadDir(exportDir)
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(exportDir, file.Name()))
		require.NoError(t, err)
		var content map[string]any
		require.NoError(t, json.Unmarshal(text, &content))
		writeWithoutKeys(t, filepath.Join(to, "export", file.Name()), content)
	}
}

// writeWithoutKeys writes an export without the realm's private keys, which secret scanners would report.
func writeWithoutKeys(t *testing.T, path string, content map[string]any) {
	if components, ok := content["components"].(map[string]any); ok {
		delete(components, "org.keycloak.keys.KeyProvider")
	}
	text, err := json.Marshal(content)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, append(text, '\n'), 0o600))
}
