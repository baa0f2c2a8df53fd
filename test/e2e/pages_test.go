package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestCommandsOfTheGuidesRun runs the commands of the operator docs in order in one shell, changing only the addresses. It
// stops at the first failure.
func TestCommandsOfTheGuidesRun(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	for _, name := range []string{"bash", "curl", "jq", "openssl"} {
		testsuite.Program(t, name, name)
	}

	for _, tt := range []struct {
		page     string
		commands int      // at least
		prints   []string // somewhere
	}{
		{"guides/applications/clients", 10, []string{"https://shop.example/cb2"}},
		{"guides/applications/client-authentication", 6, []string{`"Bearer"`}},
		{"guides/applications/dynamic-registration", 4, []string{`"scope": "openid orders"`, `"Shop"`, "true"}},
		{"guides/applications/applications", 15, []string{"3600", "corp", "/t/acme", "no pending changes"}},
		{"operate/tenants", 15, []string{"/t/acme", "suspended acme", "deleted acme", "login.acme.example", "https://acme.example/logo.svg"}},
		{"guides/apis/add-a-key-manager", 15, []string{
			"the client is gone", "Our partner", "prt_", "Nobody loses access", "enabled  ", " false\n", "deleted partner",
		}},
		{"guides/apis/apis", 8, []string{
			"accepted\nrule:        issuer\nkey manager: partner", "the operation requires one of these scopes: admin", "refused: key_manager_not_at_api",
			"served /shop/catalog/tea",
		}},
		{"guides/apis/subscriptions", 12, []string{"requested", "requested_scopes", "revoked\n", "served /orders/1 to billing"}},
		{"guides/apis/audiences", 8, []string{"served /orders/1 to billing", `"access_token"`}},
		{"guides/apis/scopes", 10, []string{"served /orders/1 to billing"}},
		{"guides/apis/api-keys", 5, []string{"served /orders/1 to ", "revoked\n"}},
		{"guides/apis/plans", 13, []string{"served /orders/1 to ", "X-Ratelimit-Remaining"}},
		{"guides/apis/reverse-proxy", 6, []string{"served /orders/1 to billing"}},
		{"guides/apis/catalogue", 3, []string{"billing@example.com", "Lists your invoices."}},
		{"guides/apis/import", 4, []string{"would be created", "kept as set by hand", "operate, read + write -> cancel, read + write"}},
		{"guides/migrate/from-wso2", 5, []string{
			"shop.example", "clients: 1 would be created", "clients: 1 created", "users: 1 created", "ann", "access_token_profile",
			"Resident Key Manager",
		}},
		{"operate/audit", 9, []string{"rows verified", "last hash", `"kind": "role"`}},
	} {
		t.Run(tt.page, func(t *testing.T) {
			t.Parallel()
			runPage(t, tt.page, tt.commands, tt.prints)
		})
	}
}

// exports holds the database exports from another server that the docs assume.
var exports = map[string]string{
	"apps.csv":  "CONSUMER_KEY,CONSUMER_SECRET,APP_NAME,CALLBACK_URL,GRANT_TYPES\nold-shop,kept-since-WSO2-a1b2c3d4,Shop,https://shop.example/cb,authorization_code refresh_token\n",
	"users.csv": "UM_USER_NAME,UM_USER_PASSWORD,UM_SALT_VALUE,UM_REQUIRE_CHANGE,UM_ROLE_NAME,ACCOUNT_LOCKED\nann,R6nV2OOzLhPqSHfrCyJ8OUxrYAoWBOSLmGYk+D0A3gA=,c2FsdHNhbHRzYWx0,0,sales,\n",
}

func runPage(t *testing.T, name string, commands int, prints []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", name+".md"))
	require.NoError(t, err)

	w, n := startSingleNode(t)
	env := append(os.Environ(), "KEYRAFT_ADDR="+n.Base, "KEYRAFT_TOKEN="+w.admin)
	mustWrite(w, n, admin.PatchClient(n.ready.ClientID, admin.ClientPatch{"scope": "openid"}))
	for _, scope := range []string{"read", "write"} { // only --dev has them, so no guide may rely on them
		mustWrite(w, n, admin.DeleteScope(scope))
	}

	addresses := []string{"http://127.0.0.1:9763", n.Base}
	const partner = "https://id.partner.example"
	if strings.Contains(string(page), partner) { // another server of ours is the third party
		partnerEnv, other := startSingleNode(t)
		mustWrite(partnerEnv, other, admin.PutRegistrationPolicy(admin.RegistrationPolicyRequest{GrantTypes: []string{"client_credentials"}}))
		initial := mustWrite(partnerEnv, other, admin.CreateInitialAccessToken(admin.InitialAccessTokenRequest{TTL: "1h", Uses: new(1)}))
		env = append(env, "INITIAL_ACCESS_TOKEN="+initial.Token)
		addresses = append(addresses, partner, other.Base)
		env = append(env, "CLIENT_ID="+other.ready.ClientID, "CLIENT_SECRET="+other.ready.ClientSecret, "NEW_SECRET="+other.ready.ClientSecret)
	}
	if strings.Contains(string(page), "--key-manager corp") {
		w.addOktaKeyManager(n, testokta.Start(t).URL)
	}

	var script strings.Builder
	if strings.Contains(string(page), pageProxy) {
		addresses = append(addresses, w.prepareProxy(n, string(page))...)
		script.WriteString(strings.NewReplacer(addresses...).Replace(patientCurl + earlierSteps[name]))
	}
	for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		script.WriteString(strings.NewReplacer(addresses...).Replace(block[1]))
	}
	if strings.Count(script.String(), "keyraft ") < commands {
		t.Fatalf("the page has other commands than this test knows:\n%s", script.String())
	}

	bin := t.TempDir()
	require.NoError(t, os.Symlink(w.bin, filepath.Join(bin, "keyraft")))
	cmd := exec.CommandContext(w.stepContext(), "bash", "-euo", "pipefail", "-c", "trap 'echo \"failed: $BASH_COMMAND\" >&2' ERR\n"+script.String())
	cmd.Dir = t.TempDir()
	for file, text := range exports {
		require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, file), []byte(text), 0o600))
	}
	cmd.Env = append(env, "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))

	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, word := range prints {
		assert.Contains(t, string(out), word, "%q is missing in what it printed", word)
	}
}

// The addresses at which the guides have the gateway's proxy, and the backend behind it.
const (
	pageProxy   = "127.0.0.1:8080"
	pageBackend = "127.0.0.1:3000"
)

// patientCurl gives a change the moment to reach the gateway that it has while a reader types. It also ends what a page leaves
// running.
const patientCurl = `curl() { for _ in {1..300}; do command curl "$@" && return; sleep 0.1; done; return 1; }
trap 'jobs -p | xargs -r kill' EXIT
`

// earlierSteps holds, by page, what a reader has done on the pages that it builds on.
var earlierSteps = map[string]string{
	"guides/apis/api-keys": createOrders,
	"guides/apis/plans":    createOrders + "keyraft application create Shop\nkeyraft subscription create orders --application Shop\n",
}

const createOrders = `keyraft api create orders --context /orders --backend http://127.0.0.1:3000 \
	--operation "GET /{id}=orders:read" --create-missing
`

// prepareProxy starts a backend, and a gateway before it unless the page starts its own. It returns pairs of a text in the page and
// its replacement.
func (w *testEnv) prepareProxy(n *node, page string) []string {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "served %s to %s\n", r.URL.Path, r.Header.Get("X-Keyraft-Subject"))
	}))
	w.t.Cleanup(backend.Close)

	proxy := freePort(w.t)
	if !strings.Contains(page, "--proxy-listen") {
		w.startGateway("edge", []*node{n}, "--proxy-listen", proxy, "--allow-backend", "http://127.0.0.1:*")
	}
	return []string{
		pageBackend, backend.Listener.Addr().String(),
		"--proxy-listen " + pageProxy, "--listen 127.0.0.1:0 --proxy-listen " + proxy,
		pageProxy, proxy,
	}
}
