package arch

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// layers lists the top-level folders from the highest to the lowest.
var layers = []string{
	"test", "loadtest", "tools", "packaging", "examples", "cmd", "gatewayserver", "server", "httpapi", "apis", "keymanagers", "grants",
	"identity", "clients", "tokens", "tenants", "cluster", "fsm", "storage", "sdk", "internal", "web", "docs",
}

func TestNoImportRunsUpwards(t *testing.T) {
	depth := func(pkg string) int {
		folder, _, _ := strings.Cut(pkg, "/")
		return slices.Index(layers, folder)
	}
	for _, f := range parse(t) {
		assert.NotEqual(t, -1, depth(f.pkg), "%s is in no layer", f.path)
		for _, spec := range f.ast.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if !ours || f.test && strings.HasPrefix(imported, "test/testutil/") {
				continue
			}
			if depth(imported) < depth(f.pkg) {
				t.Errorf("%s imports %s from a higher layer", f.path, imported)
			}
		}
	}
}
