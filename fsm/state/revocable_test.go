package state

import (
	"encoding/hex"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestEveryTableIsLivingOrNot checks that every table declares whether its rows grant access that a
// revocation must end.
func TestEveryTableIsLivingOrNot(t *testing.T) {
	t.Parallel()
	living := map[byte]string{}
	for _, k := range RevocableKinds() {
		if k.Table != 0 {
			living[k.Table] = k.Name
		}
	}

	file, err := parser.ParseFile(token.NewFileSet(), "tables.go", nil, 0)
	require.NoError(t, err)
	seen := map[byte]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 || !strings.HasPrefix(spec.Names[0].Name, "table") {
			return true
		}
		number, ok := spec.Values[0].(*ast.BasicLit)
		if !ok {
			return true
		}

		table, err := strconv.ParseUint(number.Value, 0, 8)
		require.NoError(t, err)
		switch entry := TableByNumber(byte(table)); {
		case seen[byte(table)]:
			t.Errorf("%s has the number of another table", spec.Names[0].Name)
		case entry == nil || entry.content == 0 || entry.owner == 0:
			t.Errorf("%s needs an entry in tables, with content and owner", spec.Names[0].Name)
		case (entry.content == holdsGrants) != (living[entry.Number] != ""):
			t.Errorf("%s must be listed as a revocable kind if and only if it is marked holdsGrants", spec.Names[0].Name)
		}
		seen[byte(table)] = true
		return true
	})

	require.Len(t, seen, len(tables))
	assert.GreaterOrEqual(t, len(seen), 50)
}

// TestEraseOrderIsStable checks that the logs of a release replay to the same state. New tables may be
// inserted anywhere.
func TestEraseOrderIsStable(t *testing.T) {
	t.Parallel()
	want, _ := hex.DecodeString("03040e1112131415161718191a1b1e1c1d2021222324262728294a4b4c4d4e40414243444546472b2c0b")
	got := slices.DeleteFunc(slices.Clone(tenantTables), func(n byte) bool { return !slices.Contains(want, n) })
	assert.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()))
}
