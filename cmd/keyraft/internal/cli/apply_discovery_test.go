package cli

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// serveDiscovery answers with a discovery document for every issuer below its URL.
func serveDiscovery(w http.ResponseWriter, r *http.Request) {
	path, isDocument := strings.CutSuffix(r.URL.Path, "/.well-known/openid-configuration")
	if !isDocument {
		http.NotFound(w, r)
		return
	}

	issuer := "http://" + r.Host + path
	if r.TLS != nil {
		issuer = "https://" + r.Host + path
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{
		"issuer": issuer, "token_endpoint": issuer + "/token", "jwks_uri": issuer + "/keys",
		"grant_types_supported": []string{"client_credentials"},
	})
}

func startDiscovery(t *testing.T) (*applyEnv, *httptest.Server) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(serveDiscovery))
	t.Cleanup(server.Close)
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	return e, server
}

const matches = "No changes: the cluster matches the files.\n"

func TestAKeyManagersFileNeedsOnlyItsIssuer(t *testing.T) {
	t.Parallel()
	e, server := startDiscovery(t)
	for name, kind := range map[string]string{"plain": "oidc", "realms/shop": "keycloak"} {
		issuer := server.URL + "/" + name
		file := `{kind: KeyManager, name: ` + kind + `, spec: {issuer: "` + issuer + `"}}`
		e.apply(3, file, "--dry-run").wroteNothing()
		e.apply(0, file)
		expectFields(t, e.Client, "key-managers/"+kind, `"type":"`+kind+`"`, `"token":"`+issuer+`/token"`, `"value":"`+issuer+`/keys"`)
		assert.Equal(t, matches, e.apply(0, file, "--dry-run").out)
	}

	exported := e.run(0, "export", "--kind", "KeyManager").out
	assert.NotContains(t, exported, "/token")
	assert.NotContains(t, exported, "_claims")
	other := startWatchedNode(t).newEnv(t)
	other.apply(0, exported)
	assert.Equal(t, e.Expect(200, "GET", "/admin/v1/key-managers/keycloak", nil).JSON["endpoints"],
		other.Expect(200, "GET", "/admin/v1/key-managers/keycloak", nil).JSON["endpoints"])
	assert.Equal(t, exported, other.run(0, "export", "--kind", "KeyManager").out)

	server.Close()
	assert.Contains(t, e.run(0, "export", "--kind", "KeyManager").out, "/plain/token", "nothing says any more that it is discovered")
}

func TestAKeyManagersSecretGoesOnlyToDiscoveredAddresses(t *testing.T) {
	t.Parallel()
	e, server := startDiscovery(t)
	file := func(realm string) string {
		return `{kind: KeyManager, name: sso, spec: {issuer: "` + server.URL + `/realms/` + realm +
			`", connection: {client_id: keyraft, client_secret: {env: OKTA_SECRET}}}}`
	}
	e.apply(0, file("shop"))
	expectFields(t, e.Client, "key-managers/sso", `"registration":true`)
	e.apply(0, file("shop"), "--update-secrets")

	e.apply(0, file("next"), "--update-secrets", "--yes").says("those of the new server")
	assert.NotContains(t, e.Expect(200, "GET", "/admin/v1/key-managers/sso", nil).Body, "/realms/shop")

	e.Expect(200, "PATCH", "/admin/v1/key-managers/sso", `{"endpoints":{"token":"`+server.URL+`/thief"},"connection":{"client_secret":"x"}}`)
	assert.Contains(t, e.run(0, "export", "--kind", "KeyManager").out, "/thief")
	e.apply(2, file("next"), "--dry-run").says("--update-secrets")
	e.apply(0, file("next"), "--update-secrets", "--yes").says("endpoints.token becomes what its server publishes")
	assert.NotContains(t, e.Expect(200, "GET", "/admin/v1/key-managers/sso", nil).Body, "/thief")

	e.Expect(200, "PATCH", "/admin/v1/key-managers/sso", `{"endpoints":{"revoke":"`+server.URL+`/thief"},"connection":{"client_secret":"x"}}`)
	e.apply(0, file("next"), "--dry-run").says("endpoints.revoke stays")
	e.apply(2, file("next"), "--update-secrets").says("the secret could go there").wroteNothing()
}

func TestKeysThatDifferFromThePublishedOnesAreADifference(t *testing.T) {
	t.Parallel()
	e, server := startDiscovery(t)
	for name, more := range map[string]string{
		"discovered": "", "named": `, type: oidc, endpoints: {jwks: "` + server.URL + `/named/keys"}`,
		"partly": `, type: oidc, endpoints: {token: "` + server.URL + `/partly/token"}`,
	} {
		issuer := server.URL + "/" + name
		file := func(more string) string {
			return `{kind: KeyManager, name: ` + name + `, spec: {issuer: "` + issuer + `"` + more + `}}`
		}
		keys := func(path string) string { return `{"kind":"jwks","value":"` + issuer + path + `"}` }
		e.apply(0, file(more+", certificates: "+keys("/keys")))
		e.apply(0, file(more), "--dry-run").says(matches)

		e.Expect(200, "PATCH", "/admin/v1/key-managers/"+name, `{"certificates":`+keys("/others")+`}`)
		e.apply(0, file(more+", certificates: "+keys("/others")), "--dry-run").says(matches)
		e.apply(3, file(more), "--dry-run").says("certificates becomes what its server publishes")
		e.apply(0, file(more), "--yes")
		expectFields(t, e.Client, "key-managers/"+name, `"`+issuer+`/keys"`)
		assert.NotContains(t, e.Expect(200, "GET", "/admin/v1/key-managers/"+name, nil).Body, "/others")
		e.apply(0, file(more), "--dry-run").says(matches)
	}

	server.Close()
	down := e.apply(0, `{kind: KeyManager, name: discovered, spec: {issuer: "`+server.URL+`/discovered"}}`, "--dry-run")
	assert.NotContains(t, down.says("nothing says that they are its server's").out, "matches the files")
}

func TestDiscoverySaysWhatIsWrongWithAnIssuer(t *testing.T) {
	t.Parallel()
	e, server := startDiscovery(t)
	e.apply(2, `{kind: KeyManager, name: a, spec: {issuer: "`+server.URL+`/"}}`).says(`its issuer is "` + server.URL + `"`).wroteNothing()

	server.Close()
	e.apply(2, `{kind: KeyManager, name: a, spec: {issuer: "`+server.URL+`"}}`).says("a.yaml:1: cannot create key manager").wroteNothing()
	keys := `certificates: {kind: jwks, value: "` + server.URL + `/keys"}`
	e.apply(0, `{kind: KeyManager, name: a, spec: {type: oidc, issuer: "`+server.URL+`", `+keys+`}}`).says("it has no endpoints")
}

func TestAnyTextComesFromAFile(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(serveDiscovery))
	t.Cleanup(server.Close)
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)

	outside := t.TempDir()
	dir := filepath.Join(outside, "config")
	require.NoError(t, os.MkdirAll(filepath.Join(dir, ".git"), 0o700))
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	writeTestFile(t, filepath.Join(outside, "ca.pem"), string(ca))
	writeTestFile(t, filepath.Join(dir, "name.txt"), "\ufeffOur SSO\r\n")
	writeTestFile(t, filepath.Join(dir, "a.yaml"),
		`{kind: KeyManager, name: sso, spec: {issuer: "`+server.URL+`", ca_certificates: {file: ../ca.pem}, display_name: {file: name.txt}}}`)
	e.run(0, "apply", "-f", dir)
	expectFields(t, e.Client, "key-managers/sso", `"display_name":"Our SSO"`, "BEGIN CERTIFICATE", server.URL+"/token")
	assert.Equal(t, matches, e.run(0, "apply", "-f", dir, "--dry-run").out)

	writeTestFile(t, filepath.Join(outside, "token"), secretMark)
	writeTestFile(t, filepath.Join(dir, ".git", "config"), secretMark)
	require.NoError(t, os.Symlink("../token", filepath.Join(dir, "link")))
	for name, want := range map[string]string{"../token": "outside", ".git/config": "hidden", "link": "outside", "none": "no such file"} {
		writeTestFile(t, filepath.Join(dir, "a.yaml"), `{kind: Role, name: clerk, spec: {description: {file: `+name+`}}}`)
		e.run(2, "apply", "-f", dir, "--dry-run").says("a.yaml:1: description: the file "+name, want)
	}
}

func TestAFileWritesALimitAsTheCommandLineDoes(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	const file = "{kind: Plan, name: gold, spec: {rate: 10/s, quota: 1000/day}}"
	e.apply(0, file)
	expectFields(t, e.Client, "plans/gold", `"rate":{"limit":10,"per":"second"}`, `"quota":{"limit":1000,"per":"day"}`)
	assert.Equal(t, matches, e.apply(0, file, "--dry-run").out)
	e.apply(2, "{kind: Plan, name: gold, spec: {rate: 10/day}}").says("rate: write a number and a period, as in 100/second")
}

func TestAPlanNamesOtherCallersAndARemovedSunset(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	files := joinDocuments(ownerA, "{kind: API, name: orders}", "{kind: Client, name: till}",
		"{kind: Subscription, spec: {api: orders, client_id: till}}", "{kind: API, name: next, spec: {succeeds: orders}}")
	e.apply(0, files)
	assert.Equal(t, matches, e.apply(0, files, "--dry-run", "--prune").out)

	e.line(0, "client create --id stranger")
	e.line(0, "subscription create orders --client-id stranger")
	got := e.apply(0, files, "--dry-run", "--prune").says(`note: client "stranger" may call it too`)
	assert.NotContains(t, got.out, "matches the files")

	e.Expect(200, "PATCH", "/admin/v1/apis/orders", `{"deprecated":true,"sunset_at":4102444800}`)
	e.apply(0, files).says("clear sunset_at")
	assert.NotContains(t, e.Expect(200, "GET", "/admin/v1/apis/orders", nil).Body, "sunset_at")
}
