package arch

import (
	"go/ast"
	"go/types"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// listLinked returns the packages of this module that a program links.
func listLinked(t *testing.T, program string) (packages []string) {
	t.Helper()
	out, err := exec.Command("go", "list", "-deps", module+program).Output()
	require.NoError(t, err)
	for _, path := range strings.Fields(string(out)) {
		if pkg, ours := strings.CutPrefix(path, module); ours {
			packages = append(packages, pkg)
		}
	}
	return packages
}

// TestProgramLinksNoTestHelper keeps the weak keys of test/testutil/testkey, above all, out of a release.
func TestProgramLinksNoTestHelper(t *testing.T) {
	for _, pkg := range listLinked(t, "cmd/keyraft") {
		assert.False(t, strings.HasPrefix(pkg, "test/"), "keyraft links %s", pkg)
	}
}

// TestOnlyMainChangesTheProcess lets many servers share the process of a test.
func TestOnlyMainChangesTheProcess(t *testing.T) {
	processWide := regexp.MustCompile(`\b(os\.Exit|runtime\.GC|debug\.(SetGCPercent|SetMemoryLimit|FreeOSMemory)|metrics\.NewGlobal)\(`)
	const pluginMain = "sdk/plugin/serve.go" // runs in the process of a plug-in
	linked := listLinked(t, "server")
	for _, f := range parse(t) {
		if f.test || f.path == pluginMain || !slices.Contains(linked, f.pkg) {
			continue
		}
		if call := processWide.FindSubmatch(f.text); call != nil {
			t.Errorf("%s calls %s; leave that to cmd/keyraft", f.path, call[1])
		}
	}
}

// TestPoolsAreHeldByPointer keeps a stopped server collectable. The runtime points to every used sync.Pool
// until the second garbage collection, and so to the whole struct around it.
func TestPoolsAreHeldByPointer(t *testing.T) {
	linked := listLinked(t, "server")
	for _, f := range parse(t) {
		if !slices.Contains(linked, f.pkg) {
			continue
		}
		for node := range ast.Preorder(f.ast) {
			if field, ok := node.(*ast.Field); ok && types.ExprString(field.Type) == "sync.Pool" {
				t.Errorf("%s: the field %v is a sync.Pool, want *sync.Pool", f.path, field.Names)
			}
		}
	}
}
