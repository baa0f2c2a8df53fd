package followers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const checkTypes = "npx tsc --noEmit --strict --checkJs --module nodenext --types node"

func TestNodeLibraryPassesItsTestsAndTypes(t *testing.T) {
	testsuite.Join(t, "libraries")
	npm.run(t, `cd "$SDK" && npm test`)
	npm.run(t, checkTypes+` "$SDK"/index.js "$SDK"/index.d.ts "$SDK"/src/*.js`)
}

func TestNodeLibraryRecognizesJose(t *testing.T) {
	testsuite.Join(t, "libraries")
	const script = `const { isJose } = await import(process.env.SDK + "/src/verified.js"), { jwtVerify } = await import("jose")
		console.log(isJose(jwtVerify), isJose((...args) => jwtVerify(...args)))`
	assert.Equal(t, "true false\n", npm.run(t, "node --input-type=module -e '"+script+"'"))
}

func TestNodeLibraryTypesFitTheFrameworks(t *testing.T) {
	testsuite.Join(t, "followers")
	npm.run(t, checkTypes+" --skipLibCheck service.mjs")
}

func TestPythonLibraryPassesItsTestsAndTypes(t *testing.T) {
	testsuite.Join(t, "libraries")
	pip.run(t, `bin/pytest -p no:cacheprovider "$SDK"`)
	pip.run(t, `bin/mypy --strict "$SDK/src"`)
}

func TestNodeAndPythonServicesFollowTheFeed(t *testing.T) {
	testsuite.Join(t, "followers")
	runScenario(t, launchersOf(newWebApps()))
}

func TestNodeAndPythonServicesGuardTheirRequests(t *testing.T) {
	testsuite.Join(t, "followers")
	r, apps := startRig(t), newWebApps()
	r.launch(launchersOf(apps))
	good, other := r.issue(), r.issue()
	bad := map[string]string{
		"no token": "", "no JWT": "a.b.c", "a bound token": r.issueBound(""),
		"a forged token":   good[:len(good)-20] + other[len(other)-20:],
		"another audience": r.issueToNewClient(object{"default_audience": "https://other.example.com"}),
	}
	for name, app := range apps {
		for what, token := range bad {
			resp := app.open(t, "/", token)
			assert.Equal(t, http.StatusUnauthorized, resp.StatusCode, "%s with %s", name, what)
			assert.Contains(t, resp.Header.Get("WWW-Authenticate"), "Bearer", "%s with %s", name, what)
		}
		if !app.isMCP {
			assert.Equal(t, http.StatusForbidden, app.open(t, "/admin", good).StatusCode, name)
			assert.Equal(t, http.StatusUnauthorized, app.open(t, "/socket", "a.b.c").StatusCode, name)
		}
	}
	for _, alg := range []string{"EdDSA", "PS256", "RS256"} {
		r.awaitAccepted(r.issueToNewClient(object{"default_audience": audience, "access_token_signed_response_alg": alg}))
	}

	revoked, kept := openStreams(t, apps, good), openStreams(t, apps, other)
	r.revoke(good)
	for name, hasEnded := range revoked {
		testwait.Until(t, name+" ends with its token", hasEnded.Load)
		assert.False(t, kept[name].Load(), "%s has ended with another token", name)
	}

	r.cutLinks(3)
	for name, hasEnded := range kept {
		testwait.Until(t, name+" ends when the data is stale", hasEnded.Load)
	}
	for name, app := range apps {
		assert.Equal(t, http.StatusServiceUnavailable, app.open(t, "/", other).StatusCode, name)
	}

	r.cutLinks(0)
	r.cli("operator", "key", "rotate", "--emergency", "--yes")
	r.awaitAccepted(r.issue())
	r.assertRefused("a token of a withdrawn key", other)
}

// openStreams opens every event stream and WebSocket, and returns for each whether the service has ended it.
func openStreams(t *testing.T, apps map[string]*webApp, token string) map[string]*atomic.Bool {
	streams := map[string]*atomic.Bool{}
	for name, app := range apps {
		events, eventsEnded := app.open(t, "/events", token), new(atomic.Bool)
		require.Equal(t, http.StatusOK, events.StatusCode, name)
		streams["the event stream of "+name] = eventsEnded
		go func() {
			io.Copy(io.Discard, events.Body)
			eventsEnded.Store(true)
		}()
		if app.isMCP {
			continue
		}
		socket, socketEnded := app.open(t, "/socket", token), new(atomic.Bool)
		require.Equal(t, http.StatusSwitchingProtocols, socket.StatusCode, name)
		streams["the WebSocket of "+name] = socketEnded
		go func() {
			socket.Body.Read(make([]byte, 1)) // the services send nothing but a close frame
			socketEnded.Store(true)
		}()
	}
	return streams
}

func (r *rig) issueToNewClient(fields object) string {
	usual := r.client
	defer func() { r.client = usual }()
	var err error
	r.client, err = r.Nodes[0].CreateClient(r.step(), fields)
	require.NoError(r.t, err)
	return r.issue()
}

// issueBound returns a token that is bound to a DPoP key. Without a nonce, it first asks for one.
func (r *rig) issueBound(nonce string) string {
	endpoint := r.Nodes[0].Ready.Issuer + "/oauth2/token"
	req, err := http.NewRequestWithContext(r.step(), "POST", endpoint, strings.NewReader("grant_type=client_credentials"))
	require.NoError(r.t, err)
	req.SetBasicAuth(r.client.ID, r.client.Secret)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	proof := testproof.NewClaims("POST", endpoint, time.Now().Unix())
	if nonce != "" {
		proof["nonce"] = nonce
	}
	req.Header.Set("DPoP", testproof.New(r.t).SignProof(r.t, proof))
	resp, err := http.DefaultClient.Do(req)
	require.NoError(r.t, err)
	defer resp.Body.Close()
	if next := resp.Header.Get("DPoP-Nonce"); nonce == "" && next != "" {
		return r.issueBound(next)
	}
	var answer object
	require.NoError(r.t, json.NewDecoder(resp.Body).Decode(&answer))
	require.Equal(r.t, "DPoP", answer["token_type"], answer["error_description"])
	return answer["access_token"].(string)
}

func TestEachForkedPythonWorkerIsOnTheReceipt(t *testing.T) {
	testsuite.Join(t, "followers")
	r := startRig(t)
	command := "env KEYRAFT_INSTANCE= bin/gunicorn api:app --preload -w 2 -k uvicorn.workers.UvicornWorker -b 127.0.0.1:$PORT"
	app := &webApp{ecosystem: pip, command: command}
	r.launch(map[string]launcher{"workers": app.launch})
	testwait.Until(t, "both workers on a receipt", func() bool { return len(r.awaitReceipt().confirmed()) == 2 })
	token := r.issue()
	r.revoke(token)
	for range 20 {
		r.assertRefused("a revoked token", token)
	}
	r.services["workers"].Stop()
	assert.Empty(t, r.revoke(r.issue()).Receipt, "the workers have not signed off")
}

// TestCostOfNodeAndPythonChecks prints the cost of a check as a share of a verification. The target is at most 0.1.
func TestCostOfNodeAndPythonChecks(t *testing.T) {
	testsuite.Join(t, "followers")
	r := startRig(t)
	credential, file := filepath.Join(t.TempDir(), "credential"), filepath.Join(t.TempDir(), "tokens")
	r.cli("gateway", "register", "cost", "--revocations-only", "--credential-out", credential)
	s := settings{Issuer: r.Nodes[0].Ready.Issuer, Audience: audience, Nodes: []string{startCrowdedFeed(t, r.Nodes[0].Base)}, Bound: time.Hour}
	env := append(s.env(), "KEYRAFT_CREDENTIAL_FILE="+credential, "TOKENS="+file)
	for _, alg := range []string{"ES256", "RS256"} {
		var err error
		r.client, err = r.Nodes[0].CreateClient(r.step(), object{"default_audience": audience, "access_token_signed_response_alg": alg})
		require.NoError(t, err)
		tokens := make([]string, 500)
		for i := range tokens {
			tokens[i] = r.issue()
		}
		require.NoError(t, os.WriteFile(file, []byte(strings.Join(tokens, "\n")), 0o600))
		fmt.Print(npm.run(t, `node cost.mjs "$TOKENS"`, env...), pip.run(t, `bin/python cost.py "$TOKENS"`, env...))
	}
}

// startCrowdedFeed returns the address of a proxy that puts 100,000 live revocations into a node's snapshot.
func startCrowdedFeed(t *testing.T, node string) string {
	kinds := []string{"token", "grant", "subject", "client", "session"}
	revocations := make([]object, 100_000)
	for i := range revocations {
		revocations[i] = object{"seq": i + 1, "tenant": "default", "kind": kinds[i%len(kinds)], "target": fmt.Sprintf("revoked-%014d", i)}
	}
	list, err := json.Marshal(revocations)
	require.NoError(t, err)

	target, err := url.Parse(node)
	require.NoError(t, err)
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ModifyResponse: func(resp *http.Response) error {
			if resp.StatusCode != http.StatusOK || resp.Request.URL.Query().Has("cursor") {
				return nil
			}

			defer resp.Body.Close()
			page, err := io.ReadAll(resp.Body)
			before, after, found := bytes.Cut(page, []byte(`"revocations":[]`))
			assert.True(t, found, "the snapshot was not empty")
			resp.Body = io.NopCloser(bytes.NewReader(fmt.Appendf(nil, `%s"revocations":%s%s`, before, list, after)))
			resp.Header.Del("Content-Length")
			return err
		},
	})

	t.Cleanup(server.Close)
	return server.URL
}
