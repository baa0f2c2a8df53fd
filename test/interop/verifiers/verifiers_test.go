// Package verifiers runs other people's JWT libraries against the tokens and key sets of a real node.
package verifiers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

type object = map[string]any

// ecosystems holds the scripts that install and run the programs of testdata.
var ecosystems = []struct{ name, install, run string }{
	{
		name: "Go",
		install: `cp "$SOURCES"/go/* . && go mod init verifiers
			go get github.com/go-jose/go-jose/v4@v4.1.9 github.com/coreos/go-oidc/v3@v3.22.0 github.com/lestrrat-go/jwx/v3@v3.8.0 \
				github.com/lestrrat-go/jwx/v4@v4.11.0 github.com/golang-jwt/jwt/v5@v5.5.0 github.com/MicahParks/keyfunc/v3@v3.9.2
			go build -mod=mod -o verify .`,
		run: `./verify < "$CASES"`,
	},
	{
		name:    "Java",
		install: `cp "$SOURCES"/java/* . && mvn -q -B ` + testjava.CopyJars + ` && javac -proc:none -cp 'lib/*' Verify.java`,
		run:     `java -cp '.:lib/*' Verify < "$CASES"`,
	},
	{
		name: "Node",
		install: `cp "$SOURCES"/node/* . && npm init -y
			npm install --save-exact --no-audit jose@6.3.3 jsonwebtoken@9.0.3 jwks-rsa@4.1.0 fast-jwt@6.4.1 aws-jwt-verify@5.2.1`,
		run: `node verify.mjs < "$CASES"`,
	},
	{
		name: "Python",
		// Tink has no build for Python 3.15 yet.
		install: `cp -r "$SOURCES"/python/. . && "python$(cat .python-version)" -m venv .
			bin/pip install --no-compile cryptography==51.0.1 PyJWT==2.16.0 python-jose==3.5.0 joserfc==1.8.0 jwcrypto==1.6.4 \
				Authlib==1.10.0 jwskate==0.13.0 tink==1.16.1`,
		run: `bin/python verify.py < "$CASES"`,
	},
}

// sample is a token with the key set that its tenant had at one moment.
type sample struct {
	token string
	set   json.RawMessage
}

// tenant is a tenant of the node, with one client.
type tenant struct {
	t      *testing.T
	id     string
	root   proc.API // of the node
	api    proc.API
	client proc.Client
}

func startNode(t *testing.T) proc.API {
	dir := t.TempDir()
	p, err := proc.Start(proc.Spec{
		Bin: testsuite.Keyraft(t), Log: filepath.Join(dir, "log"),
		Args: []string{"server", "--dev", "--data-dir", filepath.Join(dir, "data"), "--api-addr", "127.0.0.1:0", "--keys-jwks-max-age", "1s"},
	})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	ready, err := p.AwaitReady(ctx)
	require.NoError(t, err, p.LogTail(20))
	return proc.API{Base: ready.URL, Token: ready.AdminToken, HTTP: proc.NewHTTP()}
}

func newTenant(t *testing.T, root proc.API, id string) *tenant {
	n := &tenant{t: t, id: id, root: root, api: root}
	if id != "default" {
		require.NoError(t, root.Write(t.Context(), "POST", "/admin/v1/tenants", object{"id": id}, nil))
		n.api.Base += "/t/" + id
	}
	var err error
	n.client, err = n.api.CreateClient(t.Context(), object{"client_id": "orders"})
	require.NoError(t, err)
	return n
}

func (n *tenant) change(settings object) {
	require.NoError(n.t, n.root.Write(n.t.Context(), "PATCH", "/admin/v1/tenants/"+n.id, settings, nil))
}

func (n *tenant) issue() string {
	token, err := n.api.IssueToken(n.t.Context(), n.client, "")
	require.NoError(n.t, err)
	return token
}

func (n *tenant) withKeys(token string) sample {
	s := sample{token: token}
	require.NoError(n.t, n.api.Call(n.t.Context(), "GET", "/oauth2/jwks", nil, &s.set))
	return s
}

// signIn returns the tokens of the tenant's first OpenID client.
func (n *tenant) signIn() (access, id string) {
	const password = "a long and unusual phrase"
	n.change(object{"grant_types": []string{"client_credentials", "password"}})
	require.NoError(n.t, n.api.Write(n.t.Context(), "POST", "/admin/v1/users", object{"username": "alice", "password": password}, nil))
	web, err := n.api.CreateClient(n.t.Context(), object{"grant_types": []string{"password"}, "scope": "openid", "skip_consent": true})
	require.NoError(n.t, err)
	answer, err := http.PostForm(strings.Replace(n.api.Base, "//", "//"+web.ID+":"+web.Secret+"@", 1)+"/oauth2/token",
		url.Values{"grant_type": {"password"}, "username": {"alice"}, "password": {password}, "scope": {"openid"}})
	require.NoError(n.t, err)
	defer answer.Body.Close()
	var got map[string]any
	require.NoError(n.t, json.NewDecoder(answer.Body).Decode(&got))
	require.Contains(n.t, got, "id_token")
	return got["access_token"].(string), got["id_token"].(string)
}

// collectSamples returns the samples for each column of the table.
func collectSamples(t *testing.T) (columns [][]sample) {
	root := startNode(t)
	first := newTenant(t, root, "default")
	fresh := first.withKeys(first.issue())
	access, id := first.signIn()
	columns = [][]sample{{fresh, first.withKeys(access)}, {first.withKeys(id)}}

	algs, tenants := []string{"RS256", "PS256", "EdDSA", "ML-DSA-44"}, []*tenant{first}
	for _, alg := range algs[1:] {
		tenants = append(tenants, newTenant(t, root, strings.ToLower(alg)))
	}
	for i, n := range tenants {
		before := n.withKeys(n.issue())
		n.change(object{"access_token_signed_response_alg": algs[i]})
		columns = append(columns, []sample{n.withKeys(before.token)})
	}
	for i, n := range tenants {
		var token string
		testwait.Until(t, "a token with "+algs[i], func() bool {
			token = n.issue()
			parsed, err := verify.Parse(token)
			return err == nil && parsed.Header.Alg == algs[i]
		})
		columns[2+i] = append(columns[2+i], n.withKeys(token))
	}
	return columns
}

// forge returns the sample with the signature of another token.
func forge(s, other sample) sample {
	s.token = s.token[:strings.LastIndex(s.token, ".")] + other.token[strings.LastIndex(other.token, "."):]
	return s
}

// writeCases serves the key sets, and returns the path of the programs' input.
func writeCases(t *testing.T, samples []sample) string {
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	var cases bytes.Buffer
	for i, s := range samples {
		mux.HandleFunc(fmt.Sprint("/", i), func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/jwk-set+json")
			_, _ = w.Write(s.set)
		})
		fmt.Fprintf(&cases, "%s/%d %s\n", server.URL, i, s.token)
	}
	path := filepath.Join(t.TempDir(), "cases")
	require.NoError(t, os.WriteFile(path, cases.Bytes(), 0o600))
	return path
}

// runLibraries returns a 1 or a 0 for each case, by library.
func runLibraries(t *testing.T, name, install, run, cases string) map[string]string {
	sources, err := filepath.Abs("testdata")
	require.NoError(t, err)
	install += " # " + testjava.HashSources(t, filepath.Join(sources, strings.ToLower(name)))
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", run)
	cmd.Dir = testsuite.InstallOnce(t, install, "SOURCES="+sources, "JAVA_TOOL_OPTIONS="+testjava.QuickJVM)
	cmd.Env = append(cmd.Environ(), "CASES="+cases, "JAVA_TOOL_OPTIONS="+testjava.QuickJVM)
	cmd.Stderr = t.Output() // the reason for each refusal
	out, err := cmd.Output()
	require.NoError(t, err, name)
	verdicts := map[string]string{}
	for line := range strings.Lines(string(out)) {
		library, marks, _ := strings.Cut(strings.TrimSpace(line), "\t")
		verdicts[library] = marks
	}
	return verdicts
}

// TestLibrariesReadTheTokensOfADefaultTenant writes the table of jwt-libraries.md. If that changes the file, the test
// fails, so that the change is committed.
func TestLibrariesReadTheTokensOfADefaultTenant(t *testing.T) {
	testsuite.Join(t, "verifiers")
	testsuite.Program(t, "mvn", "maven")
	testsuite.Program(t, "javac", "default-jdk-headless")
	testsuite.Program(t, "npm", "npm")
	testsuite.Program(t, "python3.14", "python3.14-venv")
	columns := collectSamples(t)
	samples := append(slices.Concat(columns...), forge(columns[0][0], columns[0][1]))
	cases := writeCases(t, samples)

	results := make([]map[string]string, len(ecosystems))
	t.Run("libraries", func(t *testing.T) {
		for i, e := range ecosystems {
			t.Run(e.name, func(t *testing.T) {
				t.Parallel()
				results[i] = runLibraries(t, e.name, e.install, e.run, cases)
			})
		}
	})
	var table strings.Builder
	for i, e := range ecosystems {
		verdicts := results[i]
		byName := func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }
		for _, library := range slices.SortedFunc(maps.Keys(verdicts), byName) {
			marks := verdicts[library]
			require.Len(t, marks, len(samples), library)
			assert.Equal(t, "11", marks[:2], "%s and the access tokens of a default tenant", library)
			assert.Equal(t, "0", marks[len(marks)-1:], "%s and a forged token", library)
			fmt.Fprintf(&table, "| %s | %s |", e.name, library)
			for _, column := range columns {
				table.WriteString(strings.NewReplacer("1", " ✓", "0", " ✗").Replace(marks[:len(column)]) + " |")
				marks = marks[len(column):]
			}
			table.WriteString("\n")
		}
	}

	const path, begin, end = "../../../docs/guides/apis/jwt-libraries.md", "|---|---|:-:|:-:|:-:|:-:|:-:|:-:|\n", "\n<!-- end"
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	head, rest, _ := strings.Cut(string(page), begin)
	old, tail, ok := strings.Cut(rest, end)
	require.True(t, ok, "%s has no table of libraries", path)
	if old != table.String() && !t.Failed() {
		require.NoError(t, os.WriteFile(path, []byte(head+begin+table.String()+end+tail), 0o644))
		t.Errorf("the table in jwt-libraries.md was out of date; commit the new one:\n%s", &table)
	}
}
