package arch

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// termsOfOneDoor match what only a caller of the API, or only a user of the command line, can act on.
var termsOfOneDoor = map[string]*regexp.Regexp{
	"a query parameter": regexp.MustCompile(`\?\w+=|\w=(true|false)\b`),
	"an HTTP request":   regexp.MustCompile(`[a-z] (PUT|PATCH)\b|\b(GET|POST|DELETE) [/…%]\S*/|\ban? GET\b|/(admin|devportal)/v1`),
	"a value in JSON":   regexp.MustCompile(`\b(set|send) \S+ (to|as) (true|false)\b|\bwrite "`),
	"a flag":            regexp.MustCompile(`(^|[ (])--[a-z]`),
	"a command":         regexp.MustCompile(`(['(]|\b(run|with|command|;):? )keyraft [a-z]|; keyraft [a-z]`),
}

// speakToOneDoor lists the files of the services whose texts have only one kind of reader.
var speakToOneDoor = []string{
	"httpapi/adminapi/join_command.go", // the command that starts a node
	"cluster/admission.go",             // a node that cannot join
	"httpapi/pages/branding.go",        // CSS
	"fsm/command/level.go",             // a node that cannot start
	"fsm/format0/format0.go",           // the same
	"httpapi/router.go",                // a programmer's mistake
	"identity/scim/",                   // SCIM's own methods
	"keymanagers/check/advice.go",      // the commands of a check
	"keymanagers/contract/",            // tests
}

// TestErrorTextsFitEveryDoor checks the sentences of the services, which the API, the command line and the portal all
// show. Package wording says how to name an option. Log lines are for operators, and may name commands.
func TestErrorTextsFitEveryDoor(t *testing.T) {
	folders := slices.Concat(serviceFolders, []string{"fsm/...", "internal/net/outbound", "internal/oauth"})
	for _, f := range parse(t) {
		isShown := slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(f.path, strings.TrimSuffix(folder, "...")) })
		isExempt := slices.ContainsFunc(speakToOneDoor, func(prefix string) bool { return strings.HasPrefix(f.path, prefix) })
		if f.test || f.generated || isExempt {
			continue
		}
		ast.Inspect(f.ast, func(node ast.Node) bool {
			switch name := calledName(node); {
			case name == "Warn" || name == "Info" || name == "Debug":
				return false
			case name == "Refuse" && f.pkg == "cluster": // what the cluster answers the admin API
				ast.Inspect(node, func(part ast.Node) bool { return checkSentence(t, f, part) })
				return false
			}
			return !isShown || checkSentence(t, f, node)
		})
	}
}

// calledName returns the name of the method or foreign function that node calls, or "".
func calledName(node ast.Node) string {
	if call, ok := node.(*ast.CallExpr); ok {
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			return selector.Sel.Name
		}
	}
	return ""
}

// checkSentence reports the terms of one door if node is a string of several words. It always returns true.
func checkSentence(t *testing.T, f file, node ast.Node) bool {
	t.Helper()
	literal, ok := node.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return true
	}
	text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
	for what, term := range termsOfOneDoor {
		if strings.Count(text, " ") >= 2 && term.MatchString(text) {
			t.Errorf("%s:%d: the text names %s, which not every reader can use; see package wording: %s", f.path, f.line(node.Pos()), what, text)
		}
	}
	return true
}
