package arch

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	sdkNamesFile = "testdata/sdk_names.txt"
	maxSDKNames  = 250
)

// TestSDKPromisesOnlyTheListedNames compares all that another module can name with the golden file. It leaves out
// sdk/admin and sdk/plugin, which are generated from contracts with tests of their own.
func TestSDKPromisesOnlyTheListedNames(t *testing.T) {
	api := readSDK(t)
	got := strings.Join(api.names, "\n") + "\n"
	if *update {
		require.NoError(t, os.WriteFile(sdkNamesFile, []byte(got), 0o644))
	}

	want, err := os.ReadFile(sdkNamesFile)
	require.NoError(t, err)
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("the SDK has changed (-listed +now). Run with -update if you mean it, but never break a released name:\n%s", diff)
	}
	assert.LessOrEqual(t, len(api.names), maxSDKNames)
	assert.Empty(t, api.unnamed, "the SDK shows types that another module cannot name")
}

func TestSDKNamesEveryReason(t *testing.T) {
	ofProxy := []string{"ModelNotAllowed", "Uncountable"} // only the gateway program gives them
	packages := importPackages(t, module+"internal/gateway/core", module+"sdk/gateway")
	core, sdk := packages[0].Scope(), packages[1].Scope()

	for _, name := range core.Names() {
		reason, ok := core.Lookup(name).(*types.Const)
		if !ok || !reason.Exported() {
			continue
		}
		if reason.Type() == core.Lookup("Reason").Type() && !slices.Contains(ofProxy, name) {
			assert.NotNil(t, sdk.Lookup(name), "sdk/gateway lacks the reason %s", name)
		}
	}
}

// importPackages returns the types of the packages, as the compiler has exported them.
func importPackages(t *testing.T, paths ...string) []*types.Package {
	t.Helper()
	args := append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)
	out, err := exec.Command("go", args...).Output()
	require.NoError(t, err)

	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })

	var packages []*types.Package
	for _, path := range paths {
		pkg, err := compiled.Import(path)
		require.NoError(t, err)
		packages = append(packages, pkg)
	}
	return packages
}

// sdkAPI is what the SDK shows to another module.
type sdkAPI struct {
	names   []string          // one line for each name, with its type
	unnamed []string          // types in those lines that have no public name
	public  map[string]string // the public name of each type, by the full name of its definition
}

func readSDK(t *testing.T) *sdkAPI {
	t.Helper()
	var paths []string
	for _, f := range parse(t) {
		if !f.test && covers([]string{"sdk/..."}, f.pkg) && !covers([]string{"sdk/admin", "sdk/plugin"}, f.pkg) {
			paths = append(paths, module+f.pkg)
		}
	}
	slices.Sort(paths)

	api := &sdkAPI{public: map[string]string{}}
	var objects []types.Object
	for _, pkg := range importPackages(t, slices.Compact(paths)...) {
		for _, name := range pkg.Scope().Names() {
			object := pkg.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			objects = append(objects, object)
			if _, ok := object.(*types.TypeName); ok {
				api.publish(pkg.Name()+"."+name, object.Type())
			}
		}
	}

	for _, object := range objects {
		api.addObject(object)
	}
	slices.Sort(api.names)
	return api
}

// publish records the public name of a type, and of all that it is an alias for.
func (a *sdkAPI) publish(name string, typ types.Type) {
	a.public[typ.String()] = name
	if alias, ok := typ.(*types.Alias); ok {
		a.publish(name, alias.Rhs())
	}
}

func (a *sdkAPI) addObject(object types.Object) {
	name := object.Pkg().Name() + "." + object.Name()
	switch object := object.(type) {
	case *types.TypeName:
		a.addType(name, object.Type())
	case *types.Const:
		a.add(name, "const "+object.Type().String()+" = "+object.Val().ExactString())
	default:
		a.add(name, object.Type().String())
	}
}

// addType adds a type with its fields and methods, including the promoted ones.
func (a *sdkAPI) addType(name string, typ types.Type) {
	if fields, ok := typ.Underlying().(*types.Struct); ok {
		a.add(name, "struct")
		a.addFields(name, fields)
	} else {
		a.add(name, typ.Underlying().String())
	}

	if !types.IsInterface(typ) {
		typ = types.NewPointer(typ)
	}
	for method := range types.NewMethodSet(typ).Methods() {
		if method.Obj().Exported() {
			a.add(name+"."+method.Obj().Name(), method.Type().String())
		}
	}
}

func (a *sdkAPI) addFields(name string, fields *types.Struct) {
	for field := range fields.Fields() {
		if field.Exported() {
			a.add(name+"."+field.Name(), field.Type().String())
		}
		if !field.Embedded() {
			continue
		}

		typ := field.Type()
		if pointer, ok := typ.(*types.Pointer); ok {
			typ = pointer.Elem()
		}
		if embedded, ok := typ.Underlying().(*types.Struct); ok {
			a.addFields(name, embedded)
		}
	}
}

var typeOfModule = regexp.MustCompile(regexp.QuoteMeta(module) + `[\w/]+\.\w+`)

// add adds a line in which this module's types have their public names, so that moving one changes nothing.
func (a *sdkAPI) add(name, description string) {
	description = typeOfModule.ReplaceAllStringFunc(description, func(typ string) string {
		public, ok := a.public[typ]
		if !ok {
			a.unnamed = append(a.unnamed, typ+" in "+name)
			return typ
		}
		return public
	})
	a.names = append(a.names, name+" "+description)
}
