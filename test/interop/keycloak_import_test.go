package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestImportKeycloak lets a real Keycloak make and export a realm with 300 clients and 1,000 users, and imports
// it. It follows docs/guides/migrate/from-keycloak.md.
func TestImportKeycloak(t *testing.T) {
	testsuite.Join(t, "keycloak-import")
	old := startShop(t, 300, 1000)
	old.setPasswords("", "user-20", "user-300", "user-600", "user-999")
	ids, secrets := map[string]string{}, map[string]string{}
	for _, name := range []string{"ann", "bob", "cat", "dan", "zoe", "root", "user-20", "user-300", "user-600", "user-999"} {
		ids[name] = old.findUserID(name)
	}
	for _, id := range []string{"billing", "reports", "app-20", "app-150", "app-290"} {
		secrets[id] = old.findSecret(id)
	}
	web := old.findSecret("web")

	s := newScenario(t)
	t.Run("a gateway accepts Keycloak's tokens", func(t *testing.T) {
		s := &scenario{t: t, api: s.api, gateway: s.gateway}
		s.runCLI(0, "key-manager", "create", "keycloak", old.running.URL+shopPath, "--type", "keycloak",
			"--connection", "client_id=keyraft", "--connection", "client_secret="+old.running.ClientSecret().Reveal())
		s.runCLI(0, "api", "create", "orders", "--context", "/orders", "--audience", "https://orders.example",
			"--key-manager", "keycloak", "--key-manager", "resident", "--subscription", "open", "--open-to", "keycloak")
		s.awaitStatus("Keycloak's token", old.requestToken(clientForm("billing", secrets["billing"])), "orders", http.StatusNoContent)
	})
	folder := t.TempDir()
	old.export("--realm", "shop", "--dir", folder)

	// The realm's file has a client with a short secret and a SAML client, which are refused.
	for _, step := range [][2]string{{"--dry-run", "created"}, {"--dry-run=false", "created"}, {"--dry-run=false", "exists"}} {
		var report struct{ Count map[string]map[string]int }
		began := time.Now()
		require.NoError(t, json.Unmarshal(s.runCLI(1, "import", "keycloak", folder, step[0], "--output", "json"), &report))
		t.Logf("%s took %s: %v", step[0], time.Since(began).Round(time.Millisecond), report.Count)
		assert.EqualValues(t, 298, report.Count["client"][step[1]], "clients as %s", step[1])
		assert.EqualValues(t, 1000, report.Count["user"][step[1]], "users as %s", step[1])
	}
	s.runCLI(0, "tenant", "set", "default", `grant_types=["password","client_credentials","refresh_token"]`, "--yes")
	for name, id := range ids {
		token := s.awaitToken(url.Values{
			"grant_type": {"password"}, "client_id": {"web"}, "client_secret": {web}, "username": {name},
			"password": {shopPassword(name)}, "scope": {"openid"},
		})
		var info struct{ Sub string }
		require.NoError(t, proc.API{Base: s.api.Base, Token: token, HTTP: s.api.HTTP}.Call(t.Context(),
			http.MethodGet, "/oauth2/userinfo", nil, &info))
		assert.Equal(t, id, info.Sub, name)
	}
	for id, secret := range secrets {
		if token := s.awaitToken(clientForm(id, secret)); id == "billing" {
			s.awaitStatus("the moved client's token", token, "orders", http.StatusNoContent)
		}
	}
}

func clientForm(id, secret string) url.Values {
	return url.Values{"grant_type": {"client_credentials"}, "client_id": {id}, "client_secret": {secret}}
}

// runCLI runs a keyraft command as the administrator, requires an exit code and returns standard output.
func (s *scenario) runCLI(code int, args ...string) []byte {
	s.t.Helper()
	bin := testsuite.Keyraft(s.t)
	cmd := exec.CommandContext(s.t.Context(), bin, args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_ADDR="+s.api.Base, "KEYRAFT_TOKEN="+s.api.Token)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("keyraft %s %s: %v\n%.2000s", args[0], args[1], err, out)
	}
	return out
}

// awaitToken returns an access token from Keyraft. A new server needs a moment to make its RSA key.
func (s *scenario) awaitToken(form url.Values) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	var answer struct {
		Token string `json:"access_token"`
	}
	if err := (proc.API{Base: s.api.Base, HTTP: s.api.HTTP}).Write(ctx, http.MethodPost, "/oauth2/token", form, &answer); err != nil {
		s.t.Fatal(fmt.Errorf("a token for %s %s: %w", form.Get("client_id"), form.Get("username"), err))
	}
	return answer.Token
}
