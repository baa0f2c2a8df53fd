// Package testtypes checks the types of Go packages with some files replaced. It takes a second where a build with
// -overlay takes a minute, since that compiles everything above the changed packages too.
package testtypes

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Check returns the errors of each package that has a file in overlay, which maps the path of a file to its text. The file
// may be new. Packages are imported as they are on disk, so the overlay must not change what a package exports.
func Check(overlay map[string]string) error {
	positions := token.NewFileSet()
	packages, err := parsePackages(positions, overlay)
	if err != nil {
		return err
	}
	compiled, err := compileImports(packages)
	if err != nil {
		return err
	}

	var faults []error
	config := types.Config{
		Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) }),
		Error:    func(err error) { faults = append(faults, err) },
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		_, _ = config.Check(dir, positions, packages[dir], nil) // config.Error gets every error
	}
	return errors.Join(faults...)
}

// parsePackages returns the files of each folder that the overlay touches, without its tests.
func parsePackages(positions *token.FileSet, overlay map[string]string) (map[string][]*ast.File, error) {
	texts, dirs := map[string]any{}, map[string]bool{}
	for path, text := range overlay {
		texts[filepath.Clean(path)] = text
		dirs[filepath.Dir(path)] = true
	}
	for dir := range dirs {
		onDisk, err := build.ImportDir(dir, 0)
		if err != nil {
			return nil, err
		}
		for _, name := range onDisk.GoFiles {
			if path := filepath.Join(dir, name); texts[path] == nil {
				texts[path] = nil // makes the parser read the file
			}
		}
	}

	packages := map[string][]*ast.File{}
	for _, path := range slices.Sorted(maps.Keys(texts)) {
		file, err := parser.ParseFile(positions, path, texts[path], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		packages[filepath.Dir(path)] = append(packages[filepath.Dir(path)], file)
	}
	return packages, nil
}

// compileImports returns, for each package that the files import, the file in Go's build cache that holds its types.
func compileImports(packages map[string][]*ast.File) (map[string]string, error) {
	imports := map[string]bool{"unsafe": true} // without any, go list would take the current folder
	for _, files := range packages {
		for _, file := range files {
			for _, spec := range file.Imports {
				imports[strings.Trim(spec.Path.Value, `"`)] = true
			}
		}
	}

	var complaint strings.Builder
	cmd := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}\t{{.Dir}}")
	cmd.Args = slices.AppendSeq(cmd.Args, maps.Keys(imports))
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &complaint)
	}

	compiled := map[string]string{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		compiled[fields[0]] = fields[1]
		// go test repeats a cached result until something changes that the test itself has read.
		if _, err := os.ReadDir(fields[2]); err != nil {
			return nil, err
		}
	}
	return compiled, nil
}
