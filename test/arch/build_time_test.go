package arch

import (
	"bytes"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNoLibraryIsCompiledAgain keeps the build short. Go compiles the methods of a generic type again in every package
// that can reach the type, even through unexported fields. For Pebble, that doubled the time of a build.
func TestNoLibraryIsCompiledAgain(t *testing.T) {
	t.Parallel()
	list := exec.Command("go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", module+"cmd/keyraft")
	list.Stderr = os.Stderr
	out, err := list.Output()
	require.NoError(t, err)
	compiled := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[path] = file
	}
	require.Contains(t, compiled, module+"storage")
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	search := genericSearch{t, map[*types.Named]bool{}}
	for path := range compiled {
		if !strings.HasPrefix(path, module) {
			continue
		}
		pkg, err := packages.Import(path)
		require.NoError(t, err)
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				search.visit(pkg.Scope().Lookup(name).Type(), strings.TrimPrefix(path, module)+"."+name)
			}
		}
	}
}

// TestAssembledServicesAreTestedInTheirOwnFolder keeps the tests quick to build. If the tests of a package import the
// server, Go compiles every package between the two a second time.
func TestAssembledServicesAreTestedInTheirOwnFolder(t *testing.T) {
	linked := listLinked(t, "server")
	for _, f := range parse(t) {
		if slices.Contains(linked, f.pkg) && bytes.Contains(f.text, []byte(module+"test/testutil/testserver")) {
			t.Errorf("%s imports testserver; move it to %s/integration", f.path, f.pkg)
		}
	}
}

// genericSearch reports the generic types of libraries that can be reached from a type.
type genericSearch struct {
	t    *testing.T
	seen map[*types.Named]bool
}

func (s genericSearch) visit(typ types.Type, way string) {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		s.visitNamed(typ, way)
	case *types.Map:
		s.visit(typ.Key(), way)
		s.visit(typ.Elem(), way)
	case interface{ Elem() types.Type }:
		s.visit(typ.Elem(), way)
	case *types.Struct:
		for field := range typ.Fields() {
			s.visit(field.Type(), way+"."+field.Name())
		}
	case *types.Interface:
		for method := range typ.Methods() {
			s.visit(method.Type(), way+"."+method.Name())
		}
	case *types.Signature:
		s.visit(typ.Params(), way)
		s.visit(typ.Results(), way)
	case *types.Tuple:
		for variable := range typ.Variables() {
			s.visit(variable.Type(), way)
		}
	}
}

func (s genericSearch) visitNamed(typ *types.Named, way string) {
	for argument := range typ.TypeArgs().Types() {
		s.visit(argument, way)
	}
	isGeneric := typ.TypeArgs().Len() > 0
	if typ = typ.Origin(); s.seen[typ] || typ.Obj().Pkg() == nil {
		return
	}
	s.seen[typ] = true
	path := typ.Obj().Pkg().Path()
	host, _, _ := strings.Cut(path, "/")
	isLibrary := strings.Contains(host, ".") && !strings.HasPrefix(path, module)
	if isLibrary && isGeneric && typ.NumMethods() > maxGenericMethods {
		s.t.Errorf("%s reaches %s; hide it, as storage/engine.go does", way, typ)
		return
	}
	s.visit(typ.Underlying(), way)
	for method := range typ.Methods() {
		s.visit(method.Type(), way+"."+method.Name())
	}
}

// maxGenericMethods is the size up to which a generic type costs too little to be worth hiding. gRPC has a list of this
// size, which every generated client reaches.
const maxGenericMethods = 6
