package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const module = "github.com/keyraft/keyraft/"

// program holds a type-checked Go package and its dependencies within this module.
type program struct {
	fset     *token.FileSet
	info     *types.Info
	files    map[string][]*ast.File    // by import path without the module prefix
	packages map[string]*types.Package // by import path
	external types.Importer
}

// Import resolves an import path for the type checker, preferring the packages already loaded from source.
func (p *program) Import(path string) (*types.Package, error) {
	if pkg := p.packages[path]; pkg != nil {
		return pkg, nil
	}
	return p.external.Import(path)
}

// loadProgram parses and type-checks the package in dir and its dependencies.
func loadProgram(ctx context.Context, dir string) (*program, error) {
	list := exec.CommandContext(ctx, "go", "list", "-deps", "-export", "-json=ImportPath,Dir,GoFiles,Export")
	list.Dir = dir
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	p := &program{fset: token.NewFileSet(), files: map[string][]*ast.File{}, packages: map[string]*types.Package{}}
	p.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	exports := map[string]string{}
	p.external = importer.ForCompiler(p.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); { // dependencies come first
		var pkg struct {
			ImportPath, Dir, Export string
			GoFiles                 []string
		}
		if err := decoder.Decode(&pkg); err != nil {
			return nil, err
		}
		exports[pkg.ImportPath] = pkg.Export
		path, ok := strings.CutPrefix(pkg.ImportPath, module)
		if !ok {
			continue
		}
		for _, name := range pkg.GoFiles {
			file, err := parser.ParseFile(p.fset, filepath.Join(pkg.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			p.files[path] = append(p.files[path], file)
		}
		config := types.Config{Importer: p}
		if p.packages[pkg.ImportPath], err = config.Check(pkg.ImportPath, p.fset, p.files[path], p.info); err != nil {
			return nil, err
		}
	}
	return p, nil
}
