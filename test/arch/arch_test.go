// Package arch tests the architecture: the allowed imports between packages, and a few rules for source files
// (docs/internals/architecture.md).
package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const module = "github.com/keyraft/keyraft/"

// allowedImports lists the packages that each package may import. A name ending in "/..." covers its
// subpackages, and the longest match wins. Tests may import more.
var allowedImports = map[string][]string{
	"internal/validation":      {},
	"test/testutil/testserver": {"server"},
	"tools/...":                {"*"},
	"cmd/...":                  {"*"},
	"server":                   {"*"},
	// for tests only
	"test/api":              {},
	"test/testutil/apitest": {"server", "cluster", "fsm/command", "fsm/state", "httpapi", "test/testutil/testwait", "test/testutil/testkey"},
	"cluster": {"fsm", "fsm/state", "fsm/command", "storage", "internal/crypto/seal",
		"cluster/transport", "cluster/logstore", "internal/net/gossip", "internal/net/member", "cluster/ca", "cluster/peer",
		"cluster/clock", "cluster/space"},
	"cluster/clock":       {"fsm/command", "internal/net/member"},
	"cluster/space":       {"fsm/command", "fsm/state", "internal/net/member"},
	"cluster/backup":      {"fsm", "fsm/command", "fsm/state", "storage"},
	"cluster/transport":   {"cluster/ca"},
	"cluster/logstore":    {"storage"},
	"internal/net/gossip": {"internal/net/member"},
	"internal/net/member": {},
	"cluster/ca":          {},
	"cluster/peer":        {},
	"fsm":                 {"fsm/state", "fsm/command", "storage"},
	"fsm/command":         {"fsm/state"},
	"fsm/state":           {"storage", "internal/oauth"},
	"storage":             {},
	"tokens": {"sdk/verify", "fsm/state", "fsm/command", "internal/oauth",
		"internal/crypto/seal", "internal/crypto/signers", "internal/limit/fairshare"},
	"sdk/verify": {"internal/net/fetchcache", "internal/oauth", "internal/limit/fairshare"},
	"clients": {"internal/net/httpcache", "sdk/verify", "fsm/state", "fsm/command",
		"internal/crypto/clientcert", "internal/oauth", "internal/crypto/seal", "internal/limit/window", "internal/limit/fairshare"},
	"identity": {"identity/directory", "identity/kerberos", "identity/ntlm", "fsm/state",
		"fsm/command", "tokens/destination", "internal/oauth", "internal/crypto/seal"},
	"identity/accountmail": {"tenants/audit", "tenants/authz", "internal/i18n", "identity", "fsm/state",
		"fsm/command", "internal/mailer", "internal/oauth", "internal/limit/window"},
	"internal/mailer":    {},
	"identity/directory": {},
	"identity/kerberos":  {},
	"identity/ntlm":      {"internal/limit/fairshare"},
	"identity/saml":      {},
	"identity/scim":      {"identity", "identity/federation", "fsm/state", "fsm/command", "internal/oauth"},
	"identity/federation": {"internal/net/fetchcache", "tenants/authz", "identity", "identity/saml", "sdk/verify", "fsm/state",
		"fsm/command", "tokens/destination", "internal/oauth", "internal/net/outbound", "internal/crypto/seal", "internal/limit/fairshare"},
	"grants/pending": {"tokens", "fsm/state", "fsm/command", "internal/oauth", "internal/crypto/seal", "internal/limit/window"},
	"grants/claims":  {"clients", "identity", "tokens", "sdk/verify", "fsm/state", "internal/oauth"},
	"grants": {"identity/issuers", "tenants/outage", "grants/pending", "grants/claims", "clients", "identity", "identity/saml", "tokens",
		"tokens/destination", "internal/net/outbound", "sdk/match",
		"sdk/verify", "fsm/state", "fsm/command", "internal/oauth", "internal/crypto/seal", "internal/limit/fairshare"},
	"grants/logout": {"tokens", "fsm/state", "internal/limit/fairshare"},
	"grants/authorize": {"grants", "grants/claims", "clients", "identity", "tokens", "sdk/verify", "fsm/state",
		"fsm/command", "internal/oauth", "internal/crypto/seal", "internal/limit/fairshare"},
	"httpapi": {"tenants/outage", "tenants/authz", "internal/i18n", "internal/limit/admission",
		"internal/crypto/clientcert", "internal/limit/fairshare", "internal/net/listen", "internal/oauth", "fsm/state"},
	"tenants/audit": {"fsm/state", "fsm/command"},
	"tenants/authz": {"fsm/state", "fsm/command", "internal/oauth"},

	"tenants/outage": {"cluster/space", "fsm/state", "fsm/command", "sdk/verify", "storage"},

	"internal/i18n":     {},
	"internal/refusals": {},
	"tenants/traffic":   {"fsm/state", "fsm/command"},
	"httpapi/...": {"tenants/traffic", "identity/scim", "identity/issuers",
		"tenants/outage", "tenants/audit", "tenants/authz", "httpapi", "httpapi/access", "httpapi/wso2", "grants/claims",
		"internal/i18n", "keymanagers", "apis/applications", "tenants", "grants", "grants/authorize", "grants/pending", "clients",
		"identity", "identity/accountmail", "identity/federation", "identity/saml", "sdk/match", "tokens", "apis/apiimport",
		"sdk/verify", "fsm/state", "fsm/command", "sdk/gateway", "sdk/gateway/wire", "internal/net/member", "keymanagers/signals",
		"internal/crypto/clientcert", "internal/oauth", "internal/crypto/seal", "internal/limit/fairshare", "internal/limit/window"},
	"httpapi/opsapi": {"tenants/audit", "tenants/authz", "httpapi", "fsm/state", "internal/crypto/peerproof"},
	"web/portal":     {},
	"docs":           {},
	"sdk/gateway": {"internal/crypto/clientcert", "internal/oauth", "sdk/gateway/wire",
		"sdk/verify", "sdk/match"},
	"sdk":                {},
	"sdk/gateway/gossip": {"sdk/gateway", "internal/net/gossip", "internal/net/member"},
	"sdk/gateway/wire":   {"sdk/match", "sdk/verify"},
	"server/process":     {"server/config"},
	"identity/issuers":   {"*"},
	"gateway": {"internal/crypto/clientcert", "internal/net/listen", "sdk/gateway", "server/config", "server/process",
		"internal/tracing/export", "sdk/gateway/gossip",
		"sdk/gateway/wire", "sdk/verify", "sdk/match"},
	"keymanagers": {"internal/net/fetchcache", "tenants/authz", "sdk/verify", "fsm/state", "fsm/command", "sdk/gateway/wire",
		"tokens/destination", "internal/oauth", "internal/net/outbound", "internal/crypto/seal", "sdk/match", "internal/limit/fairshare"},
	"keymanagers/signals": {"keymanagers", "identity/federation", "tenants/audit", "fsm/state", "fsm/command", "sdk/verify",
		"tokens/destination", "internal/oauth", "internal/net/outbound", "internal/net/fetchcache"},
	"apis/apiimport": {"sdk/match", "internal/oauth"},
	"apis/applications": {"keymanagers", "tenants/audit", "tenants/authz", "fsm/state", "fsm/command", "sdk/verify", "sdk/match",
		"tokens/destination", "internal/oauth", "internal/crypto/seal", "internal/limit/fairshare"},
	"sdk/admin":                  {},
	"sdk/match":                  {"internal/oauth"},
	"tenants":                    {"fsm/state", "fsm/command"},
	"internal/crypto/clientcert": {},
	"internal/oauth":             {},
	"internal/crypto/seal":       {"internal/limit/fairshare"},
	"internal/limit/fairshare":   {},
	"internal/limit/admission":   {},
	"tokens/destination":         {"fsm/state"},
	"internal/net/outbound":      {},
	"internal/net/httpcache":     {"internal/net/fetchcache", "internal/net/outbound", "internal/limit/fairshare", "internal/limit/window"},
	"internal/net/fetchcache":    {},
	"internal/net/retryafter":    {},
	"internal/tracing/...":       {},
	"internal/net/listen":        {},
	"internal/crypto/peerproof":  {"internal/crypto/seal"},
	"internal/crypto/tickets":    {},
	"internal/limit/tick":        {},
	"internal/limit/window":      {},
	"internal/limit/bounded":     {},
	"server/config": {"cluster/backup", "internal/oauth", "internal/crypto/signers",
		"internal/net/outbound", "internal/net/member"},
	"cmd/keyraft/internal/apply": {"server/config", "internal/oauth"},
	"test/arch":                  {},
	"test/testutil/testcluster":  {"*"},
	"test/testutil/testnode":     {"*"}, // links Pebble and fasthttp: no test of gateway may import it
	"test/testutil/testwait":     {},
	"test/testutil/faketime":     {"test/testutil/testwait"},
	"test/sim":                   {"*"},
	"test/sim/...":               {"test/sim/seed"},
	"test/testutil/testproof":    {"test/testutil/testkey"},
	"test/testutil/testbrowser":  {},
	"test/testutil/testsaml":     {"identity/saml", "test/testutil/testkey"},
	"test/testutil/testfactor":   {},
	"test/testutil/testpeer":     {"test/testutil/testwait", "test/testutil/testsuite"},
	"test/testutil/testsuite":    {},
	"test/testutil/testjava":     {"test/testutil/testsuite"},
	"test/testutil/testkey":      {"internal/crypto/seal"},
	"test/testutil/testokta":     {"keymanagers/contract", "internal/crypto/seal"},
	"test/e2e":                   {"*"},
	"tools/proc":                 {"sdk/admin"},
	"test/chaos":                 {"tools/proc"},
	"test/e2e/upgrade":           {}, // for test files only
	"internal/loadgen":           {"*"},
	"loadtest/bench":             {"*"},
	"loadtest/k6run":             {"internal/loadgen", "tools/proc"},
	"loadtest/peers":             {"tools/proc", "internal/crypto/seal", "loadtest/clientkey"},
	"loadtest/clientkey":         {},
	// External signers. Only keyraft-signer links native, so that keyraft stays static.
	"internal/crypto/signers":        {"internal/crypto/signers/wire", "internal/limit/fairshare"},
	"internal/crypto/signers/wire":   {},
	"internal/crypto/signers/native": {"internal/crypto/signers/wire"},
	"test/testutil/testsigner":       {"test/testutil/testsuite"},
	// Separate modules built on third-party code.
	"loadtest/peers/zitadel":    {},
	"packaging":                 {},
	"test/testutil/gobench":     {}, // for test files only
	"test/cluster":              {},
	"test/interop":              {}, // for test files only, as is the module below it
	"test/integrations":         {},
	"test/conformance":          {},
	"test/interop/clients/gorp": {},
	"test/interop/followers":    {},
	// The connector contract tests, which plug-in authors also run.
	"keymanagers/contract": {"keymanagers", "sdk/plugin", "keymanagers/connectors/plugin", "internal/net/outbound", "internal/crypto/seal"},
	// The plug-in SDK, which imports no other Keyraft package, and an example plug-in.
	"sdk/plugin":     {},
	"examples/hydra": {"sdk/plugin"},
	// The vendor list, and one package per vendor. Shared code is in oidc.
	"keymanagers/connectors":     {"*"},
	"keymanagers/connectors/...": {"keymanagers", "keymanagers/connectors/oidc", "sdk/plugin", "internal/crypto/seal"},
	// The built-in key manager calls package clients instead of a server.
	"keymanagers/connectors/builtin": {"keymanagers", "sdk/match", "clients", "fsm/state", "fsm/command",
		"internal/oauth", "internal/crypto/seal"},

	// A separate baseline server. It shares only secret hashing with Keyraft.
	"loadtest/ceiling": {"internal/crypto/seal"},
}

// forEveryPackage lists the helpers for errors, caches, timers and traces, which need no rule.
var forEveryPackage = []string{
	"internal/limit/tick", "internal/validation", "internal/limit/bounded", "internal/net/retryafter", "internal/tracing",
	"internal/refusals",
}

// libraryOwners maps each restricted library to the packages that may import it.
var libraryOwners = map[string][]string{
	"github.com/hashicorp/raft":        {"cluster", "cluster/transport", "cluster/logstore", "test/testutil/testcluster"},
	"github.com/hashicorp/raft-boltdb": {"cluster/logstore"},
	"go.etcd.io/bbolt":                 {"cluster/logstore"},
	"github.com/cockroachdb/pebble":    {"storage", "test/sim"},
	"github.com/cockroachdb/errors":    {"storage"},
	"github.com/hashicorp/memberlist":  {"internal/net/gossip"},
	"github.com/valyala/fasthttp": {"httpapi", "httpapi/access", "httpapi/wso2", "httpapi/devapi", "httpapi/oauthapi",
		"httpapi/adminapi", "httpapi/gatewayapi", "httpapi/opsapi", "httpapi/pages", "httpapi/portal",
		"httpapi/signalapi", "httpapi/scimapi", "gateway", "internal/loadgen", "loadtest/ceiling"},
	"github.com/maypok86/otter":    {"internal/limit/bounded"},
	"github.com/spf13/cobra":       {"cmd/keyraft/internal/cli"},
	"github.com/ebitengine/purego": {"internal/crypto/signers/native"},
	"github.com/HdrHistogram":      {"internal/loadgen"},
	"google.golang.org/grpc": {"cluster", "cluster/transport", "cluster/peer", "sdk/plugin",
		"keymanagers/connectors/plugin", "examples/hydra", "gateway"},
	"go.opentelemetry.io":             {"internal/tracing", "internal/tracing/export"},
	"github.com/envoyproxy":           {"gateway"},
	"github.com/hashicorp/go-plugin":  {"sdk/plugin", "keymanagers/connectors/plugin"},
	"github.com/go-webauthn/webauthn": {"identity"},
	"github.com/minio/minio-go":       {"cluster/backup"},
	"github.com/wneessen/go-mail":     {"internal/mailer"},
	"github.com/boombuler/barcode":    {"httpapi/pages"},
	"github.com/beevik/etree":         {"identity/saml"},
	"github.com/russellhaering":       {"identity/saml"},
	"github.com/failsafe-go":          {"keymanagers"},
	"github.com/go-ldap/ldap":         {"clients", "identity/directory"},
	"github.com/jcmturner":            {"identity/kerberos", "test/testutil/testpeer"},
}

type file struct {
	path      string // from the module's root, with slashes
	pkg       string
	test      bool
	generated bool
	ast       *ast.File
	text      []byte
	positions *token.FileSet
}

func (f file) line(pos token.Pos) int { return f.positions.Position(pos).Line }

func TestArchitecture(t *testing.T) {
	files := parse(t)
	if len(files) < 100 {
		t.Fatalf("found only %d files: is the root right?", len(files))
	}
	commented := map[string]bool{}
	for _, f := range files {
		if f.ast.Doc != nil && !f.test {
			commented[f.pkg] = true
		}
		if f.generated {
			continue
		}
		checkImports(t, f)
		if !f.test {
			checkFileRules(t, f)
			checkDeterminism(t, f)
		}
	}
	for _, f := range files {
		if !f.test && !commented[f.pkg] {
			t.Errorf("%s: package %s has no package comment", f.path, f.pkg)
			commented[f.pkg] = true
		}
	}
}

// parse returns all Go files of the repository. The tests share them, so they must not be changed.
func parse(t *testing.T) []file {
	t.Helper()
	files, err := parseOnce()
	require.NoError(t, err)
	return files
}

var parseOnce = sync.OnceValues(parseAll)

func parseAll() (out []file, err error) {
	root := "../.."
	set := token.NewFileSet()
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path != root && holdsNoSource(d) {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(set, path, text, parser.ParseComments)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		out = append(out, file{
			path: rel, pkg: strings.TrimSuffix(filepath.ToSlash(filepath.Dir(rel)), "/"), test: strings.HasSuffix(rel, "_test.go"),
			generated: ast.IsGenerated(parsed), ast: parsed, text: text, positions: set,
		})
		return nil
	})
	return out, err
}

func holdsNoSource(d fs.DirEntry) bool {
	return d.IsDir() && (d.Name()[0] == '.' || slices.Contains([]string{"testdata", "build", "bin", "node_modules"}, d.Name()))
}

// importRule returns the imports allowed for a package.
func importRule(pkg string) ([]string, bool) {
	if allowed, ok := allowedImports[pkg]; ok {
		return allowed, true
	}
	for parent := pkg; parent != "."; parent = filepath.ToSlash(filepath.Dir(parent)) {
		if allowed, ok := allowedImports[parent+"/..."]; ok {
			return allowed, true
		}
	}
	return nil, false
}

func checkImports(t *testing.T, f file) {
	t.Helper()
	allowed, ok := importRule(f.pkg)
	if !ok {
		t.Errorf("%s: package %q has no import rule; add one to this file", f.path, f.pkg)
		return
	}
	for _, spec := range f.ast.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		require.NoError(t, err)
		if imported, ours := strings.CutPrefix(path, module); ours {
			assert.NoError(t, mayImport(f, imported, allowed))
			continue
		}
		for library, owners := range libraryOwners {
			if strings.HasPrefix(path+"/", library+"/") && !f.test && !slices.Contains(owners, f.pkg) {
				t.Errorf("%s imports %s, which only %v may", f.path, path, owners)
			}
		}
	}
}

func mayImport(f file, imported string, allowed []string) error {
	if slices.Contains(forEveryPackage, imported) {
		return nil
	}
	if imported == f.pkg || slices.Contains(allowed, "*") || slices.Contains(allowed, imported) {
		return nil
	}
	if !f.test {
		return fmt.Errorf("%s: %s must not import %s", f.path, f.pkg, imported)
	}
	// Tests may import more, but the SDK's tests must not pull cluster into its users' go mod tidy.
	wholeNodes := []string{"apitest", "testcluster", "testnode", "testserver"}
	if strings.HasPrefix(f.pkg, "sdk/") && slices.Contains(wholeNodes, filepath.Base(imported)) {
		return fmt.Errorf("%s: a test of the SDK must not import %s; put it into test/cluster", f.path, imported)
	}
	return nil
}

// checkFileRules checks that a file has no init function and at most 600 lines.
func checkFileRules(t *testing.T, f file) {
	t.Helper()
	assert.LessOrEqual(t, strings.Count(string(f.text), "\n"), 600, f.path)
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Name.Name == "init" && fn.Recv == nil {
			t.Errorf("%s has an init function", f.path)
		}
	}
}

// forbiddenInApply lists imports that would make Apply nondeterministic: the clock, randomness, the network
// and other processes. The views in fsm/state must not use maps either.
var forbiddenInApply = []string{"time", "math/rand", "math/rand/v2", "crypto/rand", "net", "net/http", "os/exec"}

func checkDeterminism(t *testing.T, f file) {
	t.Helper()
	if !strings.HasPrefix(f.pkg, "fsm") {
		return
	}
	for _, spec := range f.ast.Imports {
		path, _ := strconv.Unquote(spec.Path.Value)
		if slices.Contains(forbiddenInApply, path) && !usesOnlyDurations(f) {
			t.Errorf("%s imports %s: Apply knows no clock, no randomness and no network", f.path, path)
		}
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.MapType:
			t.Errorf("%s has a map type: its order would be another on each node", f.path)
		case *ast.Ident:
			assert.NotEqual(t, "float64", n.Name, "%s has a float", f.path)
			assert.NotEqual(t, "float32", n.Name)
		case *ast.GoStmt:
			t.Errorf("%s starts a goroutine", f.path)
		}
		return true
	})
}

// usesOnlyDurations reports whether f uses package time only for durations.
func usesOnlyDurations(f file) bool {
	only := true
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == "time" {
				switch s.Sel.Name {
				case "Duration", "Millisecond", "Second", "Minute", "Hour":
				default:
					only = false
				}
			}
		}
		return true
	})
	return only
}

// TestGatewayLinksLittle checks that the gateway SDK does not depend on the storage engine, raft, the
// server or gossip.
func TestGatewayLinksLittle(t *testing.T) {
	for _, pkg := range []string{"sdk/gateway", "sdk/gateway/wire", "sdk/verify", "sdk/match"} {
		out, err := exec.Command("go", "list", "-deps", module+pkg).Output()
		require.NoError(t, err, "go list -deps %s", pkg)
		for _, dep := range strings.Fields(string(out)) {
			for _, heavy := range []string{
				"github.com/cockroachdb/pebble", "github.com/hashicorp/raft", "go.etcd.io/bbolt",
				"github.com/valyala/fasthttp", "google.golang.org/grpc", "github.com/envoyproxy",
				"github.com/hashicorp/memberlist", "github.com/hashicorp/go-metrics", "github.com/miekg/dns", "go.opentelemetry.io",
			} {
				assert.False(t, strings.HasPrefix(dep, heavy), "%s links %s", pkg, dep)
			}
		}
	}
}

// TestServerLoadsNoCLibrary checks that keyraft does not link purego, which would make it a dynamic binary.
func TestServerLoadsNoCLibrary(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"cmd/keyraft").Output()
	require.NoError(t, err, "keyraft links purego, or go list failed")
	assert.NotContains(t, string(out), "purego", "keyraft links purego, or go list failed")
}
