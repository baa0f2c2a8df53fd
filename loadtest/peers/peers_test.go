package peers_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// discovery is where each peer publishes its metadata.
var discovery = map[string]string{
	"oidc-provider": "/.well-known/openid-configuration",
	"zitadel-oidc":  "/.well-known/openid-configuration",
	"keycloak":      "/realms/bench/.well-known/openid-configuration",
}

// TestVersionsAreThoseInstalled checks that the reported versions exactly match the package files.
func TestVersionsAreThoseInstalled(t *testing.T) {
	t.Parallel()
	lines := map[string]string{ // file: the line that holds %s
		"oidc-provider/package.json":      `"oidc-provider": "%s"`,
		"oidc-provider/package-lock.json": `"oidc-provider": "%s"`,
		"zitadel/go.mod":                  "github.com/zitadel/oidc/v3 v%s\n",
	}
	versions := map[string]string{}
	for _, p := range peers.All() {
		versions[p.Name] = p.Version
	}
	for file, line := range lines {
		version := versions["oidc-provider"]
		if strings.HasPrefix(file, "zitadel") {
			version = versions["zitadel-oidc"]
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		assert.Contains(t, string(text), fmt.Sprintf(line, version), file)
		assert.NotContains(t, string(text), `"resolved"`, "%s names a registry; make it with npm's omit-lockfile-registry-resolved", file)
	}
}

// TestAPeerWhoseProgramIsMissingSaysWhich checks that each peer names its missing program when PATH is empty.
func TestAPeerWhoseProgramIsMissingSaysWhich(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for _, p := range peers.All() {
		missing := p.MissingProgram()
		require.NotEmpty(t, missing, "program that %s needs", p.Name)
		err := p.Prepare(t.Context(), peers.Folders{Source: ".", Cache: t.TempDir()})
		assert.ErrorContains(t, err, "no "+missing+" in PATH", p.Name)
	}
}

// TestPeersServeWhatTheySay installs and starts the real peers.
func TestPeersServeWhatTheySay(t *testing.T) {
	testsuite.Join(t, "bench")
	for _, p := range peers.All() {
		t.Run(p.Name, func(t *testing.T) {
			if missing := p.MissingProgram(); missing != "" {
				testsuite.Missing(t, "no %s in PATH", missing)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute)
			defer cancel()
			folders := peers.Folders{Source: ".", Cache: t.TempDir()}
			for range 2 { // the second finds everything there
				require.NoError(t, p.Prepare(ctx, folders))
			}
			core := firstCore(t)
			r, err := p.Start(ctx, folders, core)
			require.NoError(t, err)
			t.Cleanup(r.Stop)
			assert.True(t, strings.HasPrefix(r.URL, "http://127.0.0.1:"), "it serves at %s, not on loopback", r.URL)
			checkProcess(t, r, core)
			for _, w := range p.Workloads {
				t.Run(string(w), func(t *testing.T) { checkWorkload(ctx, t, r, w) })
			}
			checkWrongSecret(ctx, t, r)
		})
	}
}

// firstCore is a core that this process may use.
func firstCore(t *testing.T) int {
	t.Helper()
	list, err := exec.Command("taskset", "-cp", strconv.Itoa(os.Getpid())).Output()
	require.NoError(t, err, "ask for this process's cores")
	_, cores, _ := strings.Cut(string(list), "list: ")
	digits := strings.IndexFunc(cores, func(r rune) bool { return r < '0' || r > '9' })
	core, err := strconv.Atoi(cores[:max(0, digits)])
	require.NoError(t, err, "no core in %q", list)
	return core
}

// checkProcess checks that the measured process is the server and is pinned to core.
func checkProcess(t *testing.T, r *peers.Running, core int) {
	t.Helper()
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(r.PID()), "status"))
	require.NoError(t, err)
	assert.Contains(t, string(status), fmt.Sprintf("Cpus_allowed_list:\t%d\n", core))
	bin, err := os.Readlink(filepath.Join("/proc", strconv.Itoa(r.PID()), "exe"))
	require.NoError(t, err)
	assert.Contains(t, []string{"node", "server", "java"}, filepath.Base(bin), "the measured process must be the server itself")
}

// checkLogin checks that a code or a refresh token brings the same tokens as at Keyraft.
func checkLogin(ctx context.Context, t *testing.T, r *peers.Running, w peers.Workload) {
	login := r.LoginFor(w)
	form, err := login.NewCodeForm(ctx)
	require.NoError(t, err)
	var answer struct {
		Access  string `json:"access_token"`
		ID      string `json:"id_token"`
		Refresh string `json:"refresh_token"`
	}
	request := peers.Request{Method: http.MethodPost, URL: r.URL + login.TokenPath, Body: []byte(form.Encode())}
	request.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	(&http.Request{Header: request.Header}).SetBasicAuth(login.Client.ID, login.Client.Secret)
	decode(t, send(ctx, t, request), &answer)
	if w == peers.Refresh {
		request.Body = []byte("grant_type=refresh_token&refresh_token=" + answer.Refresh)
		answer.Access = ""
		answer.ID = ""
		answer.Refresh = ""
		decode(t, send(ctx, t, request), &answer)
	}
	assert.NotEmpty(t, answer.Refresh)
	for token, alg := range map[string]jose.SignatureAlgorithm{answer.Access: jose.ES256, answer.ID: jose.RS256} {
		_, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{alg})
		assert.NoError(t, err, "no JWT with %s", alg)
	}
}

func checkWorkload(ctx context.Context, t *testing.T, r *peers.Running, w peers.Workload) {
	if w.IsLogin() {
		checkLogin(ctx, t, r, w)
		return
	}

	next, err := r.RequestsFor(ctx, w)
	require.NoError(t, err)
	for range 3 { // again and again, as a load generator asks
		var answer struct {
			AccessToken string `json:"access_token"`
			TokenType   string `json:"token_type"`
			Scope       string `json:"scope"`
			ExpiresIn   int    `json:"expires_in"`
			Active      bool   `json:"active"`
		}
		decode(t, send(ctx, t, next()), &answer)

		if w == peers.Introspect {
			require.True(t, answer.Active)
			require.Equal(t, "read", answer.Scope)
			continue
		}

		assert.Equal(t, "Bearer", answer.TokenType)
		assert.Equal(t, "read", answer.Scope)
		assert.GreaterOrEqual(t, answer.ExpiresIn, 298)
		assert.LessOrEqual(t, answer.ExpiresIn, 300)

		switch w {
		case peers.JWTES256, peers.PrivateKeyJWT:
			checkJWT(ctx, t, r, answer.AccessToken, jose.ES256)
		case peers.JWTRS256:
			checkJWT(ctx, t, r, answer.AccessToken, jose.RS256)
		case peers.Opaque:
			_, err := jwt.ParseSigned(answer.AccessToken, []jose.SignatureAlgorithm{jose.ES256, jose.RS256})
			assert.Error(t, err, "the opaque token is a signed JWT")
		}
	}
}

// checkJWT verifies a token by the keys that the peer publishes.
func checkJWT(ctx context.Context, t *testing.T, r *peers.Running, token string, alg jose.SignatureAlgorithm) {
	t.Helper()
	var metadata struct {
		Issuer  string `json:"issuer"`
		JWKSURI string `json:"jwks_uri"`
	}
	decode(t, send(ctx, t, peers.Request{Method: http.MethodGet, URL: r.URL + discovery[r.Peer.Name]}), &metadata)
	var keys jose.JSONWebKeySet
	decode(t, send(ctx, t, peers.Request{Method: http.MethodGet, URL: metadata.JWKSURI}), &keys)
	parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{alg})
	require.NoError(t, err, "no JWT with %s", alg)
	var claims jwt.Claims
	require.NoError(t, parsed.Claims(keys, &claims), "its own keys do not verify the token")
	assert.NoError(t, claims.Validate(jwt.Expected{Issuer: metadata.Issuer, Time: time.Now()}), "claims")
	assert.NotEmpty(t, claims.Subject, "the token lacks one of sub, jti, iat, exp")
	assert.NotEmpty(t, claims.ID, "the token lacks one of sub, jti, iat, exp")
	require.NotNil(t, claims.IssuedAt, "the token lacks one of sub, jti, iat, exp")
	assert.NotNil(t, claims.Expiry, "the token lacks one of sub, jti, iat, exp")
	if alg == jose.RS256 {
		// 256 bytes in base64url
		assert.Len(t, strings.Split(token, ".")[2], 342)
	}
}

// checkWrongSecret checks that the peer verifies secrets and refuses replays. Otherwise it would do less work than Keyraft.
func checkWrongSecret(ctx context.Context, t *testing.T, r *peers.Running) {
	t.Helper()
	for _, w := range slices.DeleteFunc(slices.Clone(r.Peer.Workloads), peers.Workload.IsLogin) {
		next, err := r.RequestsFor(ctx, w)
		require.NoError(t, err)
		request := next()
		name := []byte("client_secret=")
		at := bytes.Index(request.Body, name)
		switch {
		case w == peers.PrivateKeyJWT:
			send(ctx, t, request) // uses the assertion up
		case at < 0: // in the header
			request.Header.Set("Authorization", "Basic eDp5")
		default:
			request.Body[at+len(name)] ^= 1
		}
		resp := do(ctx, t, request)
		_ = resp.Body.Close()
		assert.Contains(t, []int{http.StatusUnauthorized, http.StatusBadRequest}, resp.StatusCode, "%s with a wrong secret", w)
	}
}

func do(ctx context.Context, t *testing.T, request peers.Request) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(ctx, request.Method, request.URL, bytes.NewReader(request.Body))
	require.NoError(t, err)
	if request.Header != nil {
		req.Header = request.Header
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	return resp
}

func send(ctx context.Context, t *testing.T, request peers.Request) []byte {
	t.Helper()
	resp := do(ctx, t, request)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s: %s", request, body)
	return body
}

func decode(t *testing.T, body []byte, into any) {
	t.Helper()
	require.NoError(t, json.Unmarshal(body, into), "the answer is no JSON of this kind")
}
