package integrations

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// patience limits each wait for a program. It allows for a JVM on a busy machine.
const patience = 5 * time.Minute

// guide is one guide page under test. Its commands run in one temporary folder and share their variables.
type guide struct {
	t      *testing.T
	dir    string
	blocks []block
	ports  map[int]int // from the port on the page to the port in this test
	env    []string
	result *result
	steps  int

	node  proc.Ready // set by startKeyraft
	admin proc.API   // set by startKeyraft
}

// openGuide reads docs/integrations/NAME.md and saves the page's files. It skips the test if
// KEYRAFT_INTEGRATIONS lists only others. Each of the given ports, and Keyraft's ports 9763 and 9768, is replaced
// by a free port everywhere on the page.
func openGuide(t *testing.T, name string, ports ...int) *guide {
	t.Helper()
	selected := os.Getenv("KEYRAFT_INTEGRATIONS")
	if selected != "" && !slices.Contains(strings.Split(selected, ","), name) {
		t.Skip("KEYRAFT_INTEGRATIONS does not select this page")
	}
	g := openPage(t, filepath.Join(pagesFolder, name+".md"), ports...)
	g.result = recordResult(t, name, g.result.title)
	return g
}

// openPage is openGuide for any page of the manual. Such a page gets no row in the table of integrations.
func openPage(t *testing.T, path string, ports ...int) *guide {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	page := string(text)
	title, _, _ := strings.Cut(strings.TrimPrefix(page, "# "), "\n")
	g := &guide{t: t, dir: newSharedFolder(t), ports: reservePorts(t, append(ports, 9763, 9768)), env: os.Environ()}
	g.result = &result{title: title}
	bin := testsuite.Keyraft(t)
	g.addToPath(filepath.Dir(bin))
	g.turnTo(page)
	return g
}

// turnTo takes the commands and files of a page, which may continue the setup of an earlier one.
func (g *guide) turnTo(page string) {
	g.blocks = parseBlocks(regexp.MustCompile(`\b\d+\b`).ReplaceAllStringFunc(page, func(number string) string {
		if port, err := strconv.Atoi(number); err == nil && g.ports[port] != 0 {
			return strconv.Itoa(g.ports[port])
		}
		return number
	}))
	g.saveFiles()
}

// newSharedFolder creates a temporary folder that other users can read, because many servers leave the root
// account after they start.
func newSharedFolder(t *testing.T) string {
	dir, err := os.MkdirTemp("", "keyraft-guide-")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// reservePorts returns a different free port for each of the given ports.
func reservePorts(t *testing.T, ports []int) map[int]int {
	free := map[int]int{}
	for _, port := range ports {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer listener.Close()
		free[port] = listener.Addr().(*net.TCPAddr).Port
	}
	return free
}

// addr returns the loopback address that stands for a port of the page.
func (g *guide) addr(port int) string {
	g.t.Helper()
	require.NotZero(g.t, g.ports[port], "pass the port %d to openGuide", port)
	return fmt.Sprintf("127.0.0.1:%d", g.ports[port])
}

// replace replaces an example value of the page, such as a host name, in all commands and files.
func (g *guide) replace(example, value string) {
	g.t.Helper()
	found := false
	for i, b := range g.blocks {
		found = found || strings.Contains(b.text, example)
		g.blocks[i].text = strings.ReplaceAll(b.text, example, value)
	}
	require.True(g.t, found, "no code block of the page contains %q", example)
	g.saveFiles()
}

func (g *guide) saveFiles() {
	for _, b := range g.blocks {
		if b.file != "" {
			g.writeFile(b.file, b.text)
		}
	}
}

// writeFile saves a file in the page's folder and returns its path.
func (g *guide) writeFile(name, text string) string {
	path := filepath.Join(g.dir, name)
	require.NoError(g.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(g.t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// setenv sets a variable for all later commands.
func (g *guide) setenv(name, value string) { g.env = append(g.env, name+"="+value) }

// getenv returns a variable, which an earlier command of the page may have set.
func (g *guide) getenv(name string) string {
	for _, entry := range slices.Backward(g.env) {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

func (g *guide) addToPath(dir string) { g.setenv("PATH", dir+":"+g.getenv("PATH")) }

// startKeyraft starts a development node on the page's port 9763. It sets KEYRAFT_ADDR and KEYRAFT_TOKEN for
// the page's commands.
func (g *guide) startKeyraft(flags ...string) {
	g.t.Helper()
	p := g.startScript("exec keyraft server --dev --data-dir keyraft-data --api-addr " + g.addr(9763) + " " + strings.Join(flags, " "))
	ctx, cancel := context.WithTimeout(g.t.Context(), patience)
	defer cancel()
	var err error
	g.node, err = p.AwaitReady(ctx)
	require.NoError(g.t, err)
	g.admin = proc.API{Base: g.node.URL, Token: g.node.AdminToken, HTTP: proc.NewHTTP()}
	g.setenv("KEYRAFT_ADDR", g.node.URL)
	g.setenv("KEYRAFT_TOKEN", g.node.AdminToken)
}

// commands returns the sh blocks under a heading as one script.
func (g *guide) commands(heading string) string {
	g.t.Helper()
	var script string
	for _, b := range g.blocks {
		if b.heading == heading && b.language == "sh" && b.file == "" {
			script += b.text
		}
	}
	require.NotEmpty(g.t, script, "the page has no sh block under the heading %q", heading)
	return script
}

// run runs the page's commands under a heading and returns their standard output.
func (g *guide) run(heading string) string {
	g.t.Helper()
	return g.runScript(g.commands(heading))
}

// runScript runs a bash script and returns its trimmed standard output. A failed command ends the test.
func (g *guide) runScript(script string) string {
	g.t.Helper()
	out, err := g.tryScript(script)
	require.NoError(g.t, err, "%s %s", script, out)
	return out
}

// tryScript is runScript for a script that may fail. The error contains the script's standard error. Later
// scripts see the variables that a successful script has set.
func (g *guide) tryScript(script string) (string, error) {
	g.t.Helper()
	variables := filepath.Join(g.dir, ".variables")
	p, log := g.launch(script + "\nenv -0 >" + variables)
	defer p.Kill()
	code, err := p.Wait(patience)
	text, _ := os.ReadFile(log + ".out")
	out := strings.TrimSpace(string(text))
	if err != nil {
		return out, err
	}
	if code != 0 {
		return out, fmt.Errorf("exit code %d: %s", code, p.LogTail(30))
	}
	if text, err := os.ReadFile(variables); err == nil {
		g.env = strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
		require.NoError(g.t, os.Remove(variables))
	}
	return out, nil
}

// start runs the page's commands under a heading in the background, and waits until the given ports of the
// page accept connections. The last command must stay in the foreground.
func (g *guide) start(heading string, ports ...int) *proc.Process {
	g.t.Helper()
	return g.startScript(g.commands(heading), ports...)
}

// startScript is start for a script that is not on the page. The script's processes end with the test.
func (g *guide) startScript(script string, ports ...int) *proc.Process {
	g.t.Helper()
	p, _ := g.launch(script + "\nexit")
	g.t.Cleanup(func() {
		p.Terminate(10 * time.Second)
		if g.t.Failed() {
			g.t.Log(p.TitledLogTail(script))
		}
	})
	for _, port := range ports {
		testwait.Within(g.t, patience, fmt.Sprintf("the page's port %d accepts connections", port), func() bool {
			select {
			case <-p.Done():
				g.t.Fatalf("the program ended before it listened on the page's port %d", port)
			default:
			}
			conn, err := net.Dial("tcp", g.addr(port))
			return err == nil && conn.Close() == nil
		})
	}
	return p
}

func (g *guide) launch(script string) (p *proc.Process, log string) {
	g.steps++
	log = filepath.Join(g.dir, "logs", strconv.Itoa(g.steps))
	p, err := proc.Start(proc.Spec{Bin: "bash", Args: []string{"-aeo", "pipefail", "-c", script}, Env: g.env, Dir: g.dir, Log: log})
	require.NoError(g.t, err)
	return p, log
}

// serve runs an HTTP handler on a port of the page, for example as the API behind a proxy.
func (g *guide) serve(port int, handler http.HandlerFunc) {
	listener, err := net.Listen("tcp", g.addr(port))
	require.NoError(g.t, err)
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	g.t.Cleanup(func() { server.Close() })
}

// response is an HTTP response with its whole body.
type response struct {
	status int
	header http.Header
	body   string
}

// send sends an HTTP request. An empty token sends no Authorization header. headers holds pairs of name and value.
func send(t *testing.T, method, url, token string, headers ...string) response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	require.NoError(t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Add(pair[0], pair[1])
	}
	req.Close = true
	resp, err := proc.NewHTTP().Do(req)
	require.NoError(t, err)
	return readResponse(t, resp)
}

func readResponse(t *testing.T, resp *http.Response) response {
	t.Helper()
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return response{resp.StatusCode, resp.Header, string(body)}
}

// check runs one check as a subtest, and names it in the table if it passes.
func (g *guide) check(name string, test func(t *testing.T)) {
	g.t.Helper()
	parent := g.t
	parent.Run(name, func(t *testing.T) {
		g.t = t
		defer func() { g.t = parent }()
		test(t)
		if !t.Failed() {
			g.result.checks = append(g.result.checks, name)
		}
	})
}

// tokenChecks describes how a program takes access tokens.
type tokenChecks struct {
	clientID string                                // the client that issue uses
	issue    func() string                         // returns a new token, by the page's commands
	accepts  func(t *testing.T, token string) bool // presents a token to the program
	// ignoresRevocation is set for a program that only verifies signatures. The check then proves that a
	// revoked token still passes, as the page must say.
	ignoresRevocation bool
	// lingers is set for a program whose open connections outlive a revocation, which the receipt must say.
	lingers bool
}

// issueByKey returns a token of a new application's key of this type. flags are those of the token request.
func (g *guide) issueByKey(keyType, flags string) string {
	g.t.Helper()
	return g.runScript(fmt.Sprintf(`APP=$(keyraft application create %[1]s -o json | jq -r .id)
		keyraft application key create $APP --key-type %[1]s --grant client_credentials -o json > key.json
		jq -r .consumer_secret key.json > key.secret
		keyraft token issue --client-id $(jq -r .consumer_key key.json) --client-secret-file key.secret %[2]s`, keyType, flags))
}

// checkTokens checks a program with a valid, a forged, a revoked and an expired token. It shortens the token
// lifetime of the client, so call it last.
func (g *guide) checkTokens(c tokenChecks) {
	g.t.Helper()
	g.check("valid token accepted", func(t *testing.T) {
		assert.True(t, c.accepts(t, c.issue()), "a valid token is refused")
	})

	g.check("forged token refused", func(t *testing.T) {
		token := c.issue()
		other := c.issue()
		assert.False(t, c.accepts(t, token[:len(token)-20]+other[len(other)-20:]), "a token with a wrong signature is accepted")
	})

	name := "revoked token refused"
	if c.ignoresRevocation {
		name = "revoked token still accepted"
	}
	g.check(name, func(t *testing.T) {
		token := c.issue()
		revoke := "keyraft token revoke --wait gateways -- " + token
		if c.lingers {
			revoke = "{ " + revoke + " 2>&1 || true; } | grep 'connections that are already open'"
		}
		g.runScript(revoke)
		assert.Equal(t, c.ignoresRevocation, c.accepts(t, token), "the page is wrong about revocations")
	})

	g.check("expired token refused", func(t *testing.T) {
		g.runScript("keyraft client update " + c.clientID + " --set access_token_lifetime=1")
		token := c.issue()
		// Programs allow for wrong clocks, usually by up to a minute.
		for deadline := time.Now().Add(patience); c.accepts(t, token); time.Sleep(time.Second) {
			require.False(t, time.Now().After(deadline), "an expired token is still accepted")
		}
	})
}
