package interop

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	hydraSecret  = "Zx4~hV0.pQ9-tLw2_KcM7eRb1s"
	hydraSymbols = `a+b/c=d%e&f:g h"ü,0123456789`
)

// hydraClients holds the clients that are created through Hydra's admin API. A client gets hydraSecret and the
// grant client_credentials, unless it names others. KEY stands for a public key.
const hydraClients = `[
 {"client_id":"billing","scope":"orders:read keyraft:admin wide files.*","audience":["https://orders.example"],"access_token_strategy":"jwt",
  "client_credentials_grant_access_token_lifespan":"5m","owner":"finance","metadata":{"team":7},"contacts":["ops@shop.example"]},
 {"client_id":"post","token_endpoint_auth_method":"client_secret_post"},
 {"client_id":"opaque","access_token_strategy":"opaque","audience":["my api","https://orders.example"]},
 {"client_id":"short","client_secret":"secret"},
 {"client_id":"unknown"},
 {"client_id":"My App"},
 {"client_id":"hmac","token_endpoint_auth_method":"client_secret_jwt"},
 {"client_id":"key","token_endpoint_auth_method":"private_key_jwt","token_endpoint_auth_signing_alg":"ES256","jwks":{"keys":[KEY]}},
 {"client_id":"key-uri","token_endpoint_auth_method":"private_key_jwt","jwks_uri":"https://keys.example/jwks","request_object_signing_alg":"RS256"},
 {"client_id":"web","grant_types":["authorization_code","refresh_token"],"response_types":["code","code id_token"],"scope":"openid offline_access email",
  "redirect_uris":["https://app.example/cb"],"post_logout_redirect_uris":["https://app.example/bye"],"skip_consent":true,
  "frontchannel_logout_uri":"https://app.example/front","backchannel_logout_uri":"https://app.example/back","backchannel_logout_session_required":true,
  "userinfo_signed_response_alg":"RS256","request_object_signing_alg":"RS256","request_uris":["https://app.example/request"],
  "authorization_code_grant_access_token_lifespan":"10m","refresh_token_grant_access_token_lifespan":"1h",
  "authorization_code_grant_id_token_lifespan":"90s","authorization_code_grant_refresh_token_lifespan":"720h"},
 {"client_id":"forever","grant_types":["authorization_code","refresh_token"],"redirect_uris":["https://app.example/cb"],
  "authorization_code_grant_refresh_token_lifespan":"-1ns"},
 {"client_id":"pair","grant_types":["authorization_code"],"redirect_uris":["https://app.example/cb"],"subject_type":"pairwise"},
 {"client_id":"native","token_endpoint_auth_method":"none","grant_types":["authorization_code","refresh_token","implicit"],"scope":"openid offline",
  "redirect_uris":["myapp://cb","com.example.app:/cb","http://127.0.0.1/cb"],"frontchannel_logout_uri":"https://other.example/out",
  "allowed_cors_origins":["https://*.app.example","https://App.example:443","https://www.app.example"]},
 {"client_id":"bearer","grant_types":["urn:ietf:params:oauth:grant-type:jwt-bearer"]}]`

// hydraMove is a real Hydra with its database, and the folder in which an operator runs the guide's commands.
type hydraMove struct {
	t             *testing.T
	dir           string
	env           []string
	public, admin proc.API
}

// TestMoveFromHydra creates clients in a real Ory Hydra and runs the commands of docs/guides/migrate/from-hydra.md. It last
// passed with Hydra v2.3.0, built from its Git tag, and PostgreSQL 15.
func TestMoveFromHydra(t *testing.T) {
	testsuite.Join(t, "hydra")
	s := newScenario(t)
	h := startHydra(t, s.api)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	generated := h.createClients(key)
	h.export()
	if os.Getenv("KEYRAFT_HYDRA") == "write" {
		h.record()
	}

	for _, want := range []string{"17 would be created, 0 already exist, 0 differ, 2 refused", "17 created, 0 already exist, 0 differ, 2 refused"} {
		command := h.findCommand("keyraft import hydra clients.json --secrets secrets.csv", strings.Contains(want, "would"))
		require.Contains(t, h.run(1, command), want, "want %s in", want)
	}
	h.awaitKeys()
	for _, command := range []string{"keyraft key-manager create", "keyraft key-manager update", "keyraft api create"} {
		h.run(0, h.findCommand(command, false))
	}
	var hydraToken string
	for _, server := range []proc.API{{Base: s.api.Base, HTTP: s.api.HTTP}, h.public} {
		at := &scenario{t: t, api: server}
		for _, c := range []proc.Client{
			generated, {ID: "cli", Secret: hydraSecret}, {ID: "opaque", Secret: hydraSecret},
			{ID: "short", Secret: "secret"}, {ID: "symbols", Secret: hydraSymbols},
		} {
			_, err := server.IssueToken(t.Context(), c, "")
			assert.NoError(t, err, "%s at %s", c, server)
		}
		at.awaitToken(clientForm("post", hydraSecret))
		at.awaitToken(newAssertionForm(t, key, server.Base+"/oauth2/token"))
		form := url.Values{"grant_type": {"client_credentials"}, "scope": {"orders:read"}, "audience": {"https://orders.example"}}
		hydraToken = h.awaitBasicToken(server, proc.Client{ID: "billing", Secret: hydraSecret}, form)
		s.awaitStatus("the token of "+server.Base, hydraToken, "orders", http.StatusNoContent)
	}
	s.awaitToken(clientForm("old", strings.Repeat("b", 72))) // this Hydra checks only PBKDF2
	s.runCLI(0, "key-manager", "disable", "hydra")
	s.awaitStatus("Hydra's token after the move", hydraToken, "orders", http.StatusUnauthorized)
}

// startHydra starts PostgreSQL and Hydra. keyraft is the server that the guide's commands talk to.
func startHydra(t *testing.T, keyraft proc.API) *hydraMove {
	bin := testsuite.Keyraft(t)
	port := findFreePort(t)
	h := &hydraMove{t: t, dir: t.TempDir(), env: []string{
		"PATH=" + filepath.Dir(bin) + string(os.PathListSeparator) + os.Getenv("PATH"), "KEYRAFT_ADDR=" + keyraft.Base,
		"KEYRAFT_TOKEN=" + keyraft.Token,
		"PGHOST=127.0.0.1", "PGPORT=" + port, "PGUSER=hydra", "DSN=postgres://hydra@127.0.0.1:" + port + "/hydra?sslmode=disable",
		"SECRETS_SYSTEM=" + rand.Text(), "SQA_OPT_OUT=true", "LOG_LEVEL=warn", "SERVE_PUBLIC_HOST=127.0.0.1", "SERVE_ADMIN_HOST=127.0.0.1",
		"OIDC_SUBJECT_IDENTIFIERS_SUPPORTED_TYPES=public,pairwise", "OIDC_SUBJECT_IDENTIFIERS_PAIRWISE_SALT=" + rand.Text(),
	}}
	asUser := "" // PostgreSQL refuses to run as root
	if os.Geteuid() == 0 {
		asUser = "unshare --user --map-user=65534 --map-group=65534 "
	}
	h.run(0, asUser+"initdb --no-sync -U hydra -D pg")
	h.start("postgres", asUser+"postgres -D pg -h 127.0.0.1 -k '' -F")
	h.await("PostgreSQL", func(ctx context.Context) error { return h.newCommand(ctx, "pg_isready").Run() })
	h.run(0, "createdb hydra && hydra migrate sql -e --yes")
	t.Log(h.run(0, "hydra version; postgres --version"))
	h.public, h.admin = h.serve("pbkdf2")
	return h
}

func findFreePort(t *testing.T) string {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_, port, err := net.SplitHostPort(l.Addr().String())
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return port
}

// serve starts a Hydra that hashes secrets with the given algorithm.
func (h *hydraMove) serve(hasher string) (public, admin proc.API) {
	publicPort := findFreePort(h.t)
	adminPort := findFreePort(h.t)
	public = proc.API{Base: "http://127.0.0.1:" + publicPort, HTTP: http.DefaultClient}
	admin = proc.API{Base: "http://127.0.0.1:" + adminPort, HTTP: http.DefaultClient}
	h.start(hasher, "hydra serve all --dev", "URLS_SELF_ISSUER="+public.Base, "SERVE_PUBLIC_PORT="+publicPort, "SERVE_ADMIN_PORT="+adminPort,
		"OAUTH2_HASHERS_ALGORITHM="+hasher, "OAUTH2_HASHERS_BCRYPT_COST=4")
	h.await("Hydra", func(ctx context.Context) error { return admin.Call(ctx, http.MethodGet, "/health/ready", nil, nil) })
	return public, admin
}

// awaitKeys waits until Hydra has its signing keys. It generates them at the first request, which takes long.
func (h *hydraMove) awaitKeys() {
	h.await("Hydra's keys", func(context.Context) error { // a request that gives up early loses the new keys
		return h.public.Call(h.t.Context(), http.MethodGet, "/.well-known/jwks.json", nil, nil)
	})
}

// awaitBasicToken returns a token for a client that uses HTTP Basic. A new Keyraft needs a moment for its RSA key.
func (h *hydraMove) awaitBasicToken(server proc.API, c proc.Client, form url.Values) (token string) {
	h.await("a token from "+server.Base, func(ctx context.Context) (err error) {
		token, err = server.RequestToken(ctx, c, form)
		return err
	})
	return token
}

func (h *hydraMove) await(what string, try func(context.Context) error) {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), 3*time.Minute)
	defer cancel()
	require.NoError(h.t, proc.RetryUntil(ctx, what, try))
}

// start runs a server until the test ends.
func (h *hydraMove) start(name, command string, env ...string) {
	p, err := proc.Start(proc.Spec{
		Bin: "sh", Args: []string{"-c", "exec " + command}, Env: slices.Concat(h.env, env), Dir: h.dir, Log: filepath.Join(h.dir, name+".log"),
	})
	require.NoError(h.t, err)
	h.t.Cleanup(func() {
		_ = p.Signal(syscall.SIGINT) // lets PostgreSQL end its children; fails only if the process has ended
		_, _ = p.Wait(10 * time.Second)
		p.Kill()
		if h.t.Failed() {
			h.t.Log(p.TitledLogTail(name))
		}
	})
}

func (h *hydraMove) newCommand(ctx context.Context, command string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Dir = h.dir
	cmd.Env = append(os.Environ(), h.env...)
	return cmd
}

// run runs a shell command, requires an exit code and returns standard output.
func (h *hydraMove) run(code int, command string) string {
	h.t.Helper()
	var problems bytes.Buffer
	cmd := h.newCommand(h.t.Context(), command)
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != code {
		h.t.Fatalf("%s: %v\n%s%s", command, err, out, &problems)
	}
	return string(out)
}

// findCommand returns the first line of the guide that begins with start, and has --dry-run only if dry is set.
// The line gets this Hydra's addresses and a small page size.
func (h *hydraMove) findCommand(start string, dry bool) string {
	h.t.Helper()
	guide, err := os.ReadFile("../../docs/guides/migrate/from-hydra.md")
	require.NoError(h.t, err)
	for line := range strings.Lines(string(guide)) {
		if strings.HasPrefix(line, start) && strings.Contains(line, "--dry-run") == dry {
			return strings.NewReplacer("http://hydra:4445", h.admin.Base, "https://hydra.example", h.public.Base,
				"--page-size 500", "--page-size 8").Replace(line)
		}
	}
	h.t.Fatalf("the guide has no command %s", start)
	return ""
}

// createClients fills Hydra, and returns the client whose ID and secret Hydra has generated.
func (h *hydraMove) createClients(key *ecdsa.PrivateKey) (generated proc.Client) {
	point, err := key.PublicKey.Bytes()
	require.NoError(h.t, err)
	encode := base64.RawURLEncoding.EncodeToString
	jwk := fmt.Sprintf(`{"kty":"EC","crv":"P-256","use":"sig","kid":"k1","x":%q,"y":%q}`, encode(point[1:33]), encode(point[33:]))

	var list []map[string]any
	require.NoError(h.t, json.Unmarshal([]byte(strings.Replace(hydraClients, "KEY", jwk, 1)), &list))

	create := func(at proc.API, c map[string]any) {
		for field, value := range map[string]any{"client_secret": hydraSecret, "grant_types": []string{"client_credentials"}} {
			if c[field] == nil {
				c[field] = value
			}
		}
		require.NoError(h.t, at.Call(h.t.Context(), http.MethodPost, "/admin/clients", c, nil))
	}

	for _, c := range append(list, map[string]any{"client_id": "symbols", "client_secret": hydraSymbols}) {
		create(h.admin, c)
	}

	_, withBcrypt := h.serve("bcrypt")
	create(withBcrypt, map[string]any{
		"client_id": "old", "client_secret": strings.Repeat("b", 72), "token_endpoint_auth_method": "client_secret_post",
	})
	create(withBcrypt, map[string]any{"client_id": "dear"})

	// Hydra's command line sets other defaults than its API.
	command := "hydra create client --format json --grant-type client_credentials --endpoint " + h.admin.Base
	h.run(0, command+" --id cli --secret '"+hydraSecret+"'")
	require.NoError(h.t, json.Unmarshal([]byte(h.run(0, command+" --name Generated")), &generated))
	return generated
}

// export runs step 1 of the guide.
func (h *hydraMove) export() {
	const list = "hydra list clients --endpoint http://hydra:4445 --format json --page-size 500 "
	h.run(0, h.findCommand(list+">", false))
	h.run(0, h.findCommand("psql", false))
	for {
		var page struct {
			Next string `json:"next_page_token"`
			Last bool   `json:"is_last_page"`
		}
		require.NoError(h.t, json.Unmarshal([]byte(h.run(0, "tail -n 1 clients.json")), &page))
		if page.Last {
			return
		}
		h.run(0, strings.Replace(h.findCommand(list+"--page-token", false), "TOKEN", page.Next, 1))
	}
}

// record saves Hydra's output as the test data of the command line. The API's page lacks the last client.
func (h *hydraMove) record() {
	var page json.RawMessage
	require.NoError(h.t, h.admin.Call(h.t.Context(), http.MethodGet, "/admin/clients?page_size=18", nil, &page))
	require.NoError(h.t, os.WriteFile(filepath.Join(h.dir, "api.json"), page, 0o600))
	for _, name := range []string{"clients.json", "secrets.csv", "api.json"} {
		text, err := os.ReadFile(filepath.Join(h.dir, name))
		require.NoError(h.t, err)
		require.NoError(h.t, os.WriteFile(filepath.Join("../../cmd/keyraft/internal/importer/hydra/testdata", name), text, 0o600))
	}
}

// newAssertionForm returns a token request of the client "key" with private_key_jwt (RFC 7523).
func newAssertionForm(t *testing.T, key *ecdsa.PrivateKey, audience string) url.Values {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":"key","sub":"key","aud":%q,"jti":%q,"exp":%d}`, audience, rand.Text(), time.Now().Unix()+120)
	signed := encode([]byte(`{"alg":"ES256","kid":"k1"}`)) + "." + encode(claims)
	digest := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, key, digest[:])
	require.NoError(t, err)
	return url.Values{
		"grant_type": {"client_credentials"}, "client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
		"client_assertion": {signed + "." + encode(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))},
	}
}
