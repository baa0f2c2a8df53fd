// Package interop runs black-box tests of Keyraft with a browser and with client libraries in several languages.
// Each test starts a server and passes it to a suite in KEYRAFT_ADDR and KEYRAFT_TOKEN. The suites in the
// subfolders can also be run by hand.
package interop

import (
	"context"
	"encoding/json"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsigner"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	readyTimeout = 30 * time.Second
	suiteTimeout = 30 * time.Minute // allows for a busy machine
)

// loginFiles test the pages that end users see. The other files of the browser suite test the portal.
var loginFiles = []string{
	"account.test.mjs", "answers.test.mjs", "device.test.mjs", "frames.test.mjs", "lockout.test.mjs", "login.test.mjs",
	"logout.test.mjs", "looks.test.mjs", "passkey.test.mjs", "reload.test.mjs", "requests.test.mjs", "saml.test.mjs",
	"spa.test.mjs", "totp.test.mjs", "words.test.mjs",
}

func TestBrowserPortal(t *testing.T) {
	testsuite.Join(t, "browser")
	browseOverHTTP(t, slices.DeleteFunc(listTestFiles(t, "browser"), func(file string) bool { return slices.Contains(loginFiles, file) }))
}

func TestBrowserLoginPages(t *testing.T) {
	testsuite.Join(t, "browser-login")
	browseOverHTTP(t, loginFiles)
}

// TestBrowserExampleForK6 runs the portal's examples again, with the one for k6 that TestBrowserPortal skips.
func TestBrowserExampleForK6(t *testing.T) {
	testsuite.Join(t, "k6")
	if _, err := exec.LookPath("k6"); err != nil {
		testsuite.Missing(t, "put k6 on the PATH; see loadtest/README.md")
	}
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	runNode(t, "browser", append(start(t).env(), "KEYRAFT_BIN="+testsuite.Keyraft(t), "KEYRAFT_TEST_K6=1"), "examples.test.mjs")
}

// browseOverHTTP runs files of the browser suite with Chromium, over HTTP at an IP address.
func browseOverHTTP(t *testing.T, files []string) {
	t.Helper()
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	lender := start(t, "--dev-tls", "--api-addr", "localhost:0") // the suite borrows its certificate
	runEachFile(t, "http", "browser", files, func(t *testing.T) []string {
		return append(lender.withTLSEnv(start(t).env()), "KEYRAFT_BIN="+testsuite.Keyraft(t))
	})
}

// TestBrowserOverTLS repeats the tests that depend on the scheme or the host, over TLS at a host name.
func TestBrowserOverTLS(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	overTLS := []string{"login.test.mjs", "answers.test.mjs", "logout.test.mjs", "frames.test.mjs", "passkey.test.mjs", "looks.test.mjs"}
	runEachFile(t, "https", "browser", overTLS, func(t *testing.T) []string {
		s := start(t, "--dev-tls", "--api-addr", "localhost:0")
		return s.withTLSEnv(s.env())
	})
}

// TestBrowserBehindProxy tests an issuer with a path in Chromium, behind a proxy that removes the path and
// behind a proxy that keeps the path.
func TestBrowserBehindProxy(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	secure := start(t, "--dev-tls", "--api-addr", "localhost:0") // the suite borrows its certificate
	for name, prefix := range map[string]string{"removed": "/auth", "kept": ""} {
		runEachFile(t, name, "browser", []string{"spa.test.mjs", "links.test.mjs"}, func(t *testing.T) []string {
			mux := http.NewServeMux()
			proxy := httptest.NewServer(mux)
			t.Cleanup(proxy.Close)
			s := start(t, "--issuer", proxy.URL+"/auth")
			node, err := url.Parse(s.URL)
			require.NoError(t, err)
			mux.Handle("/auth/", http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(node)))
			s.URL = proxy.URL + "/auth"
			return secure.withTLSEnv(s.env())
		})
	}
}

// TestBrowserChoosesSigner tests the portal of a server that has an external signer.
func TestBrowserChoosesSigner(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	device := testsigner.New(t)
	s := start(t, "--keys-signers", "hsm="+device.URI, "--keys-signer-program", device.Program)
	runNode(t, "browser", s.env(), "signers.mjs")
}

// TestNodeClients tests openid-client and oauth4webapi. Over TLS they also use client certificates.
func TestNodeClients(t *testing.T) {
	testsuite.Join(t, "clients")
	requirePrograms(t, "node")
	requireNodeModules(t, "clients")
	files := listTestFiles(t, "clients")
	withoutTLS := slices.DeleteFunc(slices.Clone(files), func(file string) bool { return file == "tls.test.mjs" })
	runEachFile(t, "http", "clients", withoutTLS, func(t *testing.T) []string { return start(t).env() })
	runEachFile(t, "https", "clients", files, func(t *testing.T) []string {
		_, env := startMutualTLS(t)
		return env
	})
}

// TestGoClients tests x/oauth2 with go-oidc, and zitadel/oidc.
func TestGoClients(t *testing.T) {
	testsuite.Join(t, "clients")
	s, env := startMutualTLS(t)
	env = append(env, "GOWORK=off")          // the suite is a separate module
	trust := "env SSL_CERT_FILE=" + s.cert() // for the tests, not for go's own downloads
	out := run(t, filepath.Join("clients", "gorp"), env, "go", "test", "-count=1", "-v", "-parallel=16", "-exec", trust, "./...")
	assert.True(t, regexp.MustCompile(`(?m)^--- PASS`).MatchString(out), "no test has run:\n%s", out)
}

// startMutualTLS starts a server that requests client certificates. env locates the server and the
// certificates.
func startMutualTLS(t *testing.T) (s server, env []string) {
	t.Helper()
	certs := clientCertificates(t)
	s = start(t, "--dev-tls", "--tls-client-ca-file", filepath.Join(certs, "authority.pem"))
	return s, append(s.withTLSEnv(s.env()), "KEYRAFT_TEST_CLIENTS="+certs)
}

// requirePrograms skips the test if a program is missing.
func requirePrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		testsuite.Program(t, name, name)
	}
}

// requireNodeModules skips the test unless the installed npm packages match the suite's lock file.
func requireNodeModules(t *testing.T, suite string) {
	t.Helper()
	wanted, err := lockedVersions(filepath.Join(suite, "package-lock.json"))
	require.NoError(t, err)
	delete(wanted, "") // the suite itself
	versions, err := lockedVersions(filepath.Join(suite, "node_modules", ".package-lock.json"))
	if !maps.Equal(wanted, versions) {
		testsuite.Missing(t, "run npm ci in test/%s: %v is installed of %v (%v)", suite, versions, wanted, err)
	}
}

// lockedVersions returns the package versions in an npm lock file, by folder. It leaves out optional packages,
// because npm installs them only on some systems.
func lockedVersions(file string) (map[string]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version  string
			Optional bool
		}
	}
	err = json.Unmarshal(text, &lock)
	versions := map[string]string{}
	for folder, p := range lock.Packages {
		if !p.Optional {
			versions[folder] = p.Version
		}
	}
	return versions, err
}

// TestLockFilesNameNoRegistry checks that lock files leave the choice of registry to the machine.
func TestLockFilesNameNoRegistry(t *testing.T) {
	for _, suite := range []string{"browser", "clients", "mcp", "own-login"} {
		text, err := os.ReadFile(filepath.Join(suite, "package-lock.json"))
		require.NoError(t, err)
		assert.NotContains(t, string(text), `"resolved"`, "%s names a registry; make it with npm's omit-lockfile-registry-resolved", suite)
	}
}

func chromium() string {
	if name := os.Getenv("CHROMIUM"); name != "" {
		return name
	}
	return "chromium"
}

// server is a single --dev node.
type server struct {
	proc.Ready
	dir string
}

func (s server) env() []string {
	return []string{"KEYRAFT_ADDR=" + s.URL, "KEYRAFT_TOKEN=" + s.AdminToken}
}

// withTLSEnv adds the server's localhost certificate and key to env. The suite trusts the certificate and
// uses it for its own front end.
func (s server) withTLSEnv(env []string) []string {
	cert := s.cert()
	return append(env, "NODE_EXTRA_CA_CERTS="+cert, "KEYRAFT_TEST_CERT="+cert, "KEYRAFT_TEST_KEY="+filepath.Join(s.dir, "dev-tls-key.pem"))
}

// cert returns the path of the server's certificate.
func (s server) cert() string { return filepath.Join(s.dir, "dev-tls.pem") }

func start(t *testing.T, flags ...string) server {
	t.Helper()
	bin := testsuite.Keyraft(t)
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	// On a busy machine, hashing the passwords of several new users takes longer than the default write timeout.
	args := []string{"server", "--dev", "--data-dir", data, "--api-addr", "127.0.0.1:0", "--write-timeout", "30s"}
	p, err := proc.Start(proc.Spec{Bin: bin, Args: append(args, flags...), Log: filepath.Join(dir, "server.log")})
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Log(p.TitledLogTail("the server"))
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), readyTimeout)
	defer cancel()
	ready, err := p.AwaitReady(ctx)
	require.NoError(t, err)
	return server{ready, data}
}

// listTestFiles returns the names of a suite's test files.
func listTestFiles(t *testing.T, suite string) []string {
	t.Helper()
	files, err := fs.Glob(os.DirFS(suite), "*.test.mjs")
	require.NoError(t, err, "no test files in %s", suite)
	require.NotEmpty(t, files, "no test files in %s", suite)
	return files
}

// runEachFile runs each file as a parallel subtest of the subtest name. prepare starts a server for one file
// and returns the file's environment.
//
// Files must not share a server, because some tests change the whole tenant. For example, one test adds a
// directory that is down, and every wrong password then gets another error.
func runEachFile(t *testing.T, name, suite string, files []string, prepare func(*testing.T) []string) {
	t.Run(name, func(t *testing.T) {
		for _, file := range files {
			t.Run(file, func(t *testing.T) {
				t.Parallel()
				runningFiles <- struct{}{}
				t.Cleanup(func() { <-runningFiles })
				runNode(t, suite, prepare(t), file)
			})
		}
	})
}

// runningFiles limits how many test files run at a time. Each file may start a browser.
var runningFiles = make(chan struct{}, max(2, runtime.NumCPU()/2))

// runNode runs one test file of a suite with node's test runner and logs the counts.
func runNode(t *testing.T, suite string, env []string, file string) {
	t.Helper()
	out := run(t, suite, env, "node", "--test", "--test-timeout=1500000", "--test-reporter=tap", file)
	counts := map[string]int{}
	for _, m := range regexp.MustCompile(`(?m)^# (pass|fail|skipped|duration_ms) (\d+)`).FindAllStringSubmatch(out, -1) {
		counts[m[1]], _ = strconv.Atoi(m[2]) // digits
	}
	assert.NotZero(t, counts["pass"], "no test has run, or one failed: %s", out)
	assert.Zero(t, counts["fail"], "no test has run, or one failed")
	t.Logf("%s: %d passed, %d skipped, in %s", suite, counts["pass"], counts["skipped"], time.Duration(counts["duration_ms"])*time.Millisecond)
}

// passedTest matches what node prints for a test that has passed. A report of a failure leaves that out.
var passedTest = regexp.MustCompile(`(?m)^ *# Subtest: .*\n *ok \d+ .*\n *---\n(?: *\w+: .*\n)* *\.\.\.\n`)

// run runs a command in dir and returns its output. A failure ends the test.
func run(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), suiteTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", dir, err, passedTest.ReplaceAll(out, nil))
	}
	return string(out)
}
