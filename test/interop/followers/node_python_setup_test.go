package followers

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tools/proc"
)

// ecosystem says how to install frameworks, which are cached, and our library, which is installed anew in each run.
type ecosystem struct {
	name, frameworks, library string
	dir                       string // once installed
}

var (
	npm = &ecosystem{
		name: "node",
		frameworks: `npm init -y && npm install --save-exact --ignore-scripts --no-audit express@5.3.0 jose@6.3.3 ws@8.23.4 \
			@modelcontextprotocol/server@2.6.0 @modelcontextprotocol/node@2.1.3 \
			typescript@7.1.2 @types/node@26.6.13 @types/express@5.0.6 @types/ws@8.18.2`,
		library: `npm install --no-audit "$SDK"`,
	}
	pip = &ecosystem{
		name: "python",
		frameworks: `python3 -m venv . && bin/pip install --no-compile PyJWT==2.16.0 cryptography==51.0.1 fastapi==0.173.0 fastmcp==4.2.13 \
			uvicorn==1.0.0 websockets==17.4 gunicorn==27.0.1 gevent==26.9.0 mypy==2.5.0 pytest==9.2.0`,
		library: `bin/pip install "$SDK"`,
	}
)

// install returns a folder with the packages and the programs of testdata.
func (e *ecosystem) install(t *testing.T) string {
	t.Helper()
	if e.dir != "" {
		return e.dir
	}
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	here, err := os.Getwd()
	require.NoError(t, err)
	dir := filepath.Join(cache, "keyraft", "followers", fmt.Sprintf("%.8x", sha256.Sum256([]byte(here+e.frameworks))))
	require.NoError(t, os.MkdirAll(dir, 0o755))
	e.runIn(t, dir, "[ -e .installed ] || { "+e.frameworks+" && touch .installed; }")
	e.runIn(t, dir, e.library+` && cp "$PROGRAMS"/*.* .`, "PROGRAMS="+filepath.Join(here, "testdata", e.name))
	e.dir = dir
	return dir
}

// run returns the output of a script that runs in the installed folder, with the library's sources in $SDK.
func (e *ecosystem) run(t *testing.T, script string, env ...string) string {
	t.Helper()
	return e.runIn(t, e.install(t), script, env...)
}

func (e *ecosystem) runIn(t *testing.T, dir, script string, env ...string) string {
	t.Helper()
	sdk, err := filepath.Abs("../../../sdk/" + e.name)
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = slices.Concat(os.Environ(), env, []string{"SDK=" + sdk})
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", script, out)
	return string(out)
}

// webApp is a program of testdata that names its caller, and has a stream that never ends.
type webApp struct {
	ecosystem *ecosystem
	command   string
	isMCP     bool
	base      string // once launched
}

func newWebApps() map[string]*webApp {
	return map[string]*webApp{
		"express": {ecosystem: npm, command: "node service.mjs"},
		"mcp-sdk": {ecosystem: npm, command: "node service.mjs mcp", isMCP: true},
		"fastapi": {ecosystem: pip, command: "bin/uvicorn api:app --port $PORT --ws-ping-interval 3600"},
		"fastmcp": {ecosystem: pip, command: "bin/uvicorn tools:app --port $PORT", isMCP: true},
	}
}

func launchersOf(apps map[string]*webApp) map[string]launcher {
	all := map[string]launcher{}
	for name, app := range apps {
		all[name] = app.launch
	}
	return all
}

func launchFastAPI(t *testing.T, s settings) service { return newWebApps()["fastapi"].launch(t, s) }

func (a *webApp) launch(t *testing.T, s settings) service {
	dir, port := a.ecosystem.install(t), freePort(t)
	a.base = "http://127.0.0.1:" + port
	env := append(s.env(), "PORT="+port, "KEYRAFT_CREDENTIAL_FILE="+s.CredentialFile)
	p := startProgram(t, proc.Spec{Bin: "bash", Args: []string{"-c", "exec " + a.command}, Dir: dir, Env: env})

	return service{
		Stop: func() { p.Terminate(time.Minute) },
		Accepts: func(token string) (bool, error) {
			select {
			case <-p.Done():
				t.Fatalf("%s has exited", a.command)
			default:
			}

			resp, err := http.DefaultClient.Do(a.newRequest(t, "/", token))
			if err != nil {
				return false, err
			}
			defer resp.Body.Close()

			body, err := io.ReadAll(resp.Body)
			if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusServiceUnavailable {
				return false, nil
			}
			if !strings.Contains(string(body), "caller ") {
				return false, fmt.Errorf("status %d: %s", resp.StatusCode, body)
			}
			return true, err
		},
	}
}

// newRequest returns a request for a path, or for the tool that stands for it in an MCP server.
func (a *webApp) newRequest(t *testing.T, path, token string) *http.Request {
	method, body := "GET", ""
	if a.isMCP {
		tool := map[string]string{"/": "whoami", "/events": "wait"}[path]
		method, path = "POST", "/mcp"
		body = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"` + tool + `","_meta":{"progressToken":1}}}`
	}
	req, err := http.NewRequestWithContext(t.Context(), method, a.base+path, strings.NewReader(body))
	require.NoError(t, err)
	req.Header = http.Header{"Accept": {"application/json, text/event-stream"}, "Content-Type": {"application/json"}}
	req.Close = path != "/socket"
	if path == "/socket" {
		req.Header = http.Header{
			"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="},
		}
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req
}

// open sends a request, whose response stays open until the test ends.
func (a *webApp) open(t *testing.T, path, token string) *http.Response {
	t.Helper()
	resp, err := http.DefaultClient.Do(a.newRequest(t, path, token))
	require.NoError(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}
