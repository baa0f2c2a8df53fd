package storage

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestABuiltStoreHoldsItsRows(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 3000} {
		t.Run(fmt.Sprintf("%d rows", n), func(t *testing.T) {
			t.Parallel()
			disk := vfs.NewCrashableMem()
			err := buildStore("parent/db", Options{FS: disk}, 16<<10, nil, func(put func(k, v []byte) error) error {
				for i := range n {
					if err := put(AppendUint64(nil, uint64(i)), fmt.Appendf(nil, "value %d", i)); err != nil {
						return err
					}
				}
				return nil
			})
			require.NoError(t, err, "build")

			// Simulate a power loss right after Build returns.
			db := open(t, "parent/db", Options{FS: disk.CrashClone(vfs.CrashCloneCfg{})})
			next := 0
			err = db.Scan(nil, nil, func(k, v []byte) error {
				if got, _, _ := CutUint64(k); got != uint64(next) || string(v) != fmt.Sprintf("value %d", next) {
					return fmt.Errorf("row %d is %d: %s", next, got, v)
				}
				next++
				return nil
			})
			assert.NoError(t, err)
			assert.Equal(t, n, next)

			if tables := pebbleOf(db).Metrics().Levels[6].TablesCount; n > 1 && tables < 2 {
				t.Errorf("%d tables at the bottom; a large store must be split", tables)
			}

			put(t, db, "more", "1") // it is a store like any other
			assert.NoError(t, db.Flush())
		})
	}
}

func TestBuildRefusesAndLeavesNothing(t *testing.T) {
	t.Parallel()
	boom := errors.New("boom")
	rows := func(keys ...string) func(func(k, v []byte) error) error {
		return func(put func(k, v []byte) error) error {
			for _, k := range keys {
				_ = put([]byte(k), nil) // the error is detected even if the caller ignores it
			}
			return nil
		}
	}

	tests := []struct {
		name string
		rows func(func(k, v []byte) error) error
		want string
	}{
		{"a row below the one before it", rows("b", "a"), "not above"},
		{"a row twice", rows("a", "a"), "not above"},
		{"a row without a key", rows(""), "must have a key"},
		{"an error of the source", func(put func(k, v []byte) error) error { _ = put([]byte("a"), nil); return boom }, "boom"},
		{"a panic", func(func(k, v []byte) error) error { panic("rows") }, "panicked"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			disk := vfs.NewMem()
			err := BuildStore("db", Options{FS: disk}, tt.rows)
			assert.ErrorContains(t, err, tt.want)
			names, err := disk.List("db")
			assert.Error(t, err, "the half-built store was left: %q", names)
		})
	}
}

func TestBuildReturnsWriteErrors(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync && strings.HasSuffix(op.Path, ".sst") {
			return syscall.ENOSPC
		}
		return nil
	})
	err := BuildStore("db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject), Fatal: fatal.call},
		func(put func(k, v []byte) error) error { return put([]byte("a"), nil) })
	assert.ErrorIs(t, err, syscall.ENOSPC, "build on a full disk")
	n := fatal.calls.Load()
	assert.Zero(t, n, "Fatal was called %d times; the old store is still sound", n)
}

func TestBuildRefusesADirectoryInUse(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	db := open(t, "db", Options{FS: disk})
	put(t, db, "a", "1")
	err := BuildStore("db", Options{FS: disk}, func(put func(k, v []byte) error) error { return put([]byte("b"), nil) })
	assert.ErrorContains(t, err, "not empty", "build over a store")
	assert.Equal(t, "a=1", dump(t, db), "the store was changed")
}

// TestNothingElseIngests checks that SSTables are ingested in only one unexported function, which is called
// only when building a new store.
func TestNothingElseIngests(t *testing.T) {
	t.Parallel()
	files, err := os.ReadDir(".")
	require.NoError(t, err)

	calls := map[string]int{}
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), ".go") || strings.HasSuffix(f.Name(), "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), f.Name(), nil, 0)
		require.NoError(t, err)
		for _, decl := range parsed.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if fn.Name.IsExported() && strings.Contains(strings.ToLower(fn.Name.Name), "ingest") {
				t.Errorf("%s is exported", fn.Name.Name)
			}
			ast.Inspect(fn, func(n ast.Node) bool {
				if id, ok := n.(*ast.Ident); ok && id != fn.Name && strings.Contains(strings.ToLower(id.Name), "ingest") {
					calls[fn.Name.Name+" uses "+id.Name]++
				}
				return true
			})
		}
	}

	require.Len(t, calls, 2, "ingestion outside Build")
	assert.Equal(t, 1, calls["ingestTables uses Ingest"], "ingestion outside Build")
	assert.Equal(t, 1, calls["buildIn uses ingestTables"], "ingestion outside Build")
}
