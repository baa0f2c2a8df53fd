package arch

import (
	"go/ast"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestSDKExposesNoInternalType checks that another module can name each type in the SDK's signatures and fields.
func TestSDKExposesNoInternalType(t *testing.T) {
	for _, f := range parse(t) {
		if f.test || !strings.HasPrefix(f.pkg, "sdk/") {
			continue
		}
		var internalPackages []string
		for _, spec := range f.ast.Imports {
			if importPath := strings.Trim(spec.Path.Value, `"`); strings.HasPrefix(importPath, module+"internal/") {
				internalPackages = append(internalPackages, path.Base(importPath))
			}
		}
		ast.Inspect(f.ast, func(node ast.Node) bool {
			if selector, ok := node.(*ast.SelectorExpr); ok {
				if pkg, ok := selector.X.(*ast.Ident); ok {
					assert.NotContains(t, internalPackages, pkg.Name, "%s:%d", f.path, f.line(node.Pos()))
				}
			}
			return trimToPublic(node)
		})
	}
}

// trimToPublic removes the private fields of a struct, and reports whether a user sees the types below node.
func trimToPublic(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.BlockStmt, *ast.ValueSpec:
		return false
	case *ast.FuncDecl:
		return n.Name.IsExported()
	case *ast.TypeSpec:
		_, isRenamed := n.Type.(*ast.SelectorExpr) // this gives the type a public name
		return n.Name.IsExported() && !isRenamed
	case *ast.StructType:
		n.Fields.List = slices.DeleteFunc(n.Fields.List, func(field *ast.Field) bool {
			return len(field.Names) > 0 && !slices.ContainsFunc(field.Names, (*ast.Ident).IsExported)
		})
	}
	return true
}
