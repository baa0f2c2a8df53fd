package main

import (
	"go/ast"
	"go/constant"
	"go/types"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/internal/l10n"
)

// protocolPackages lists the packages whose messages go to programs, not users, and need no translation.
var protocolPackages = []string{"grants", "httpapi/oauthapi", "httpapi/gatewayapi", "gateway"}

// extractor finds translatable messages in Go source. It starts at the string parameters of the functions in
// package l10n, and at struct fields tagged l10n:"text". From there it follows arguments, assignments and
// results backwards to string constants.
type extractor struct {
	*program
	values   map[types.Object][]value // what is assigned to each variable, field, parameter or result
	messages map[string]usage
}

type value struct {
	expr     ast.Expr
	optional bool // the expression is in one of protocolPackages
}

// usage describes where a message is used.
type usage struct {
	position string
	optional bool // a translation is allowed but not required
}

// extractMessages returns the English messages of a program.
func extractMessages(p *program) map[string]usage {
	e := &extractor{p, map[types.Object][]value{}, map[string]usage{}}
	for path, files := range p.files {
		for _, file := range files {
			e.recordValues(file, nil, slices.Contains(protocolPackages, path))
		}
	}
	for _, object := range p.info.Defs {
		if object == nil {
			continue
		}
		switch t := object.Type().Underlying().(type) {
		case *types.Signature:
			if object.Pkg().Path() == module+"internal/l10n" && object.Exported() && t.Params().Len() > 0 {
				e.traceVariable(t.Params().At(0))
			}
		case *types.Struct:
			for i := range t.NumFields() {
				if reflect.StructTag(t.Tag(i)).Get("l10n") == "text" {
					e.traceVariable(t.Field(i))
				}
			}
		}
	}
	return e.messages
}

// recordValues stores in e.values the expressions assigned to each string variable, parameter or result under
// root. fn is the enclosing function. optional means that the strings need no translation.
func (e *extractor) recordValues(root ast.Node, fn *types.Signature, optional bool) {
	record := func(target types.Object, expr ast.Expr) {
		if v, ok := target.(*types.Var); ok && v.Type() == types.Typ[types.String] {
			e.values[v.Origin()] = append(e.values[v.Origin()], value{expr, optional})
		}
	}
	ast.Inspect(root, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			e.recordValues(n.Body, e.signatureOf(n.Name), optional)
			return false
		case *ast.FuncLit:
			e.recordValues(n.Body, e.signatureOf(n), optional)
			return false
		case *ast.ReturnStmt:
			for i, result := range n.Results {
				record(fn.Results().At(i), result)
			}
		case *ast.AssignStmt:
			for i, right := range n.Rhs {
				record(e.objectOf(n.Lhs[i]), right)
			}
		case *ast.ValueSpec:
			for i, right := range n.Values {
				record(e.objectOf(n.Names[i]), right)
			}
		case *ast.CallExpr:
			if callee := e.signatureOf(n.Fun); callee != nil {
				for i := range min(len(n.Args), callee.Params().Len()) {
					record(callee.Params().At(i), n.Args[i])
				}
			}
		case *ast.CompositeLit:
			for i, element := range n.Elts {
				if pair, ok := element.(*ast.KeyValueExpr); ok {
					record(e.objectOf(pair.Key), pair.Value)
				} else if fields, ok := e.info.TypeOf(n).Underlying().(*types.Struct); ok {
					record(fields.Field(i), element)
				}
			}
		}
		return true
	})
}

// traceVariable finds the string constants that may be assigned to a variable and adds them to e.messages.
func (e *extractor) traceVariable(object types.Object) {
	variable, ok := object.(*types.Var)
	if !ok {
		return
	}
	values := e.values[variable.Origin()]
	delete(e.values, variable.Origin()) // ends cycles
	for _, v := range values {
		if c := e.info.Types[v.expr].Value; c != nil {
			e.addMessage(constant.StringVal(c), v)
		} else if call, ok := v.expr.(*ast.CallExpr); ok && e.signatureOf(call.Fun) != nil {
			e.traceVariable(e.signatureOf(call.Fun).Results().At(0))
		} else {
			e.traceVariable(e.objectOf(v.expr))
		}
	}
}

func (e *extractor) addMessage(text string, v value) {
	literals, _ := l10n.ParseFormat(text)
	hasWords := strings.ContainsFunc(strings.Join(literals, ""), unicode.IsLetter)
	if previous, ok := e.messages[text]; hasWords && (!ok || previous.optional) {
		e.messages[text] = usage{e.fset.Position(v.expr.Pos()).String(), v.optional}
	}
}

func (e *extractor) signatureOf(expr ast.Expr) *types.Signature {
	signature, _ := e.info.TypeOf(expr).(*types.Signature)
	return signature
}

func (e *extractor) objectOf(expr ast.Expr) types.Object {
	switch x := expr.(type) {
	case *ast.Ident:
		return e.info.ObjectOf(x)
	case *ast.SelectorExpr:
		return e.info.ObjectOf(x.Sel)
	}
	return nil
}
