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

// allowedImports lists what a package may import where that is much less than the layers below it. A name ending
// in "/..." covers a folder with its subpackages, and the longest match wins. Tests may import more.
var allowedImports = map[string][]string{
	// The state machine must give the same result on every node and in every release.
	"fsm/...": {"fsm/state", "fsm/command", "fsm/policy", "fsm/subscriptions", "fsm/format0", "storage", "internal/oauth",
		"internal/outside", "internal/subscription", "internal/plans"},
	"fsm/command": {"fsm/state"},
	"fsm/state":   {"storage", "internal/oauth", "internal/outside", "internal/subscription", "internal/plans"},

	// Other programs link whatever the SDK imports.
	"sdk/...":            {},
	"sdk/gateway":        {"internal/gateway/core"},
	"sdk/gateway/gossip": {"sdk/gateway", "internal/gateway/gossip"},
	"internal/gateway/core": {"internal/gateway/wire", "internal/verify", "internal/match", "internal/crypto/clientcert", "internal/textfile",
		"internal/oauth", "internal/outside", "internal/net/anyquery", "internal/subscription", "internal/plans"},
	"internal/gateway/gossip": {"internal/gateway/core", "internal/net/gossip", "internal/net/member"},
	"internal/gateway/wire":   {"internal/plans", "internal/match", "internal/verify", "internal/outside"},
	"internal/match":          {"internal/oauth", "internal/outside", "internal/subscription", "internal/plans"},
	"internal/verify":         {"internal/net/fetchcache", "internal/oauth", "internal/limit/fairshare", "internal/outside"},

	// A connector knows neither the state nor another vendor. The built-in one calls package clients instead of a server.
	"keymanagers/connectors": {"keymanagers/...", "internal/..."},
	"keymanagers/connectors/...": {"keymanagers", "keymanagers/connectors/oidc", "sdk/plugin", "internal/crypto/seal",
		"internal/crypto/privatekey"},
	"keymanagers/connectors/builtin": {"keymanagers", "internal/match", "clients", "fsm/state", "fsm/command",
		"internal/oauth", "internal/crypto/seal"},
	"examples/hydra": {"sdk/plugin"},
}

// forbiddenImports lists what the packages in a folder must not import, although it lies in a lower layer.
var forbiddenImports = []struct {
	folders, imports, exempt []string
	parsers                  []string // among imports, but allowed: they only convert text
	reason                   string
}{
	{
		folders: serviceFolders, imports: []string{"cluster/...", "storage/..."},
		exempt: []string{"tenants/outage"}, // it stands between the services and the node
		reason: "a service is given functions to propose a command and to read the state",
	},
	{
		folders: []string{"gatewayserver/...", "cmd/keyraft/internal/apply/..."},
		imports: slices.Concat(serviceFolders, []string{"server", "cluster/...", "fsm/...", "storage/..."}),
		parsers: []string{"apis/apiimport"},
		reason:  "it reaches a node only over HTTP",
	},
}

// serviceFolders are the services and their HTTP handlers.
var serviceFolders = []string{
	"httpapi/...", "apis/...", "keymanagers/...", "grants/...", "identity/...", "clients/...", "tokens/...", "tenants/...",
}

// sdkFolders are the SDK and the packages behind it.
var sdkFolders = []string{"sdk/...", "internal/gateway/...", "internal/match", "internal/verify"}

// forEveryPackage lists the helpers for errors, caches, timers and traces, which need no rule.
var forEveryPackage = []string{
	"internal/limit/tick", "internal/validation", "internal/limit/bounded", "internal/net/retryafter", "internal/tracing",
	"internal/refusals", "internal/wording", "internal/lazyregexp", "internal/pasted",
}

// libraryOwners maps each restricted library to the packages that may import it.
var libraryOwners = map[string][]string{
	"github.com/hashicorp/raft":        {"cluster", "cluster/transport", "cluster/logstore", "cluster/snapshots", "test/testutil/testcluster"},
	"github.com/hashicorp/raft-boltdb": {"cluster/logstore"},
	"go.etcd.io/bbolt":                 {"cluster/logstore"},
	"github.com/cockroachdb/pebble":    {"storage", "cluster/snapshots", "test/sim", "test/testutil/testnode", "test/testutil/apitest"},
	"github.com/cockroachdb/errors":    {"storage"},
	"github.com/hashicorp/memberlist":  {"internal/net/gossip"},
	"github.com/valyala/fasthttp": {"httpapi", "httpapi/access", "httpapi/wso2", "httpapi/devapi", "httpapi/oauthapi",
		"httpapi/adminapi", "httpapi/gatewayapi", "httpapi/opsapi", "httpapi/pages", "httpapi/portal",
		"httpapi/signalapi", "httpapi/scimapi", "gatewayserver", "internal/loadgen"},
	"github.com/maypok86/otter":    {"internal/limit/bounded"},
	"github.com/spf13/cobra":       {"cmd/keyraft/internal/cli"},
	"github.com/ebitengine/purego": {"internal/crypto/signers/native"},
	"github.com/HdrHistogram":      {"internal/loadgen"},
	"google.golang.org/grpc": {"cluster", "cluster/transport", "cluster/peer", "sdk/plugin",
		"keymanagers/connectors/plugin", "examples/hydra", "gatewayserver"},
	"go.opentelemetry.io":             {"internal/tracing", "internal/tracing/export"},
	"github.com/envoyproxy":           {"gatewayserver"},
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

// importRule returns the entry of allowedImports for a package, if it has one.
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
	for _, spec := range f.ast.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		require.NoError(t, err)
		if imported, ours := strings.CutPrefix(path, module); ours {
			assert.NoError(t, checkImport(f, imported))
			continue
		}
		for library, owners := range libraryOwners {
			if strings.HasPrefix(path+"/", library+"/") && !f.test && !slices.Contains(owners, f.pkg) {
				t.Errorf("%s imports %s, which only %v may", f.path, path, owners)
			}
		}
	}
}

// checkImport returns an error if f must not import one of our packages. TestNoImportRunsUpwards checks the layers.
func checkImport(f file, imported string) error {
	if f.test {
		// Tests may import more, but the SDK's tests must not pull cluster into its users' go mod tidy.
		wholeNodes := []string{"apitest", "testcluster", "testnode", "testserver"}
		if covers(sdkFolders, f.pkg) && slices.Contains(wholeNodes, filepath.Base(imported)) {
			return fmt.Errorf("%s: a test of the SDK must not import %s; put it into test/cluster", f.path, imported)
		}
		return nil
	}
	for _, rule := range forbiddenImports {
		if covers(rule.parsers, imported) {
			continue
		}
		if covers(rule.folders, f.pkg) && !covers(rule.exempt, f.pkg) && covers(rule.imports, imported) {
			return fmt.Errorf("%s must not import %s: %s", f.path, imported, rule.reason)
		}
	}
	if allowed, ok := importRule(f.pkg); ok && !covers(allowed, imported) && !covers(forEveryPackage, imported) {
		return fmt.Errorf("%s: %s must not import %s", f.path, f.pkg, imported)
	}
	return nil
}

// covers reports whether one of the names is pkg, or ends in "/..." and is a folder that holds pkg.
func covers(names []string, pkg string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		folder, isFolder := strings.CutSuffix(name, "...")
		return name == pkg || isFolder && strings.HasPrefix(pkg+"/", folder)
	})
}

func TestWrongImportsAreFound(t *testing.T) {
	for _, tt := range []struct{ pkg, imported string }{
		{"grants/authorize", "cluster"},
		{"httpapi", "storage"},
		{"gatewayserver", "fsm/state"},
		{"fsm", "internal/verify"},
		{"sdk/plugin", "internal/oauth"},
		{"keymanagers/connectors/okta", "keymanagers/connectors/keycloak"},
	} {
		assert.Error(t, checkImport(file{pkg: tt.pkg}, tt.imported), "%s imports %s", tt.pkg, tt.imported)
	}
	assert.Error(t, checkImport(file{pkg: "sdk/gateway", test: true}, "test/testutil/testnode"))
}

// checkFileRules checks that a file has no init function and at most 600 lines that are not blank.
func checkFileRules(t *testing.T, f file) {
	t.Helper()
	assert.LessOrEqual(t, strings.Count(string(f.text), "\n")-strings.Count(string(f.text), "\n\n"), 600, f.path)
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Name.Name == "init" && fn.Recv == nil {
			t.Errorf("%s has an init function", f.path)
		}
	}
}

// forbiddenInApply lists imports that would make Apply nondeterministic: the clock, randomness, the network
// and other processes. The views in fsm/state must not use maps either.
var forbiddenInApply = []string{"time", "math/rand", "math/rand/v2", "crypto/rand", "net", "net/http", "os/exec"}

// readAheadPool is the file whose goroutines prepare entries. TestReadingAheadChangesNoResult shows that their timing decides nothing.
const readAheadPool = "fsm/read_ahead.go"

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
			assert.Equal(t, readAheadPool, f.path, "%s starts a goroutine", f.path)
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
	for _, pkg := range []string{"sdk/gateway", "internal/gateway/wire", "internal/verify", "internal/match"} {
		out, err := exec.Command("go", "list", "-deps", module+pkg).Output()
		require.NoError(t, err, "go list -deps %s", pkg)
		for _, dep := range strings.Fields(string(out)) {
			for _, heavy := range []string{
				"github.com/cockroachdb/pebble", "github.com/hashicorp/raft", "go.etcd.io/bbolt",
				"github.com/valyala/fasthttp", "google.golang.org/grpc", "github.com/envoyproxy",
				"github.com/hashicorp/memberlist", "github.com/hashicorp/go-metrics", "github.com/armon/go-metrics",
				"github.com/miekg/dns", "go.opentelemetry.io",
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
