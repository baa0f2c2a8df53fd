package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
	"keymanagers/check_advice.go",      // the commands of a check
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

// retiredWords maps each word of the glossary to what must not stand in its place.
var retiredWords = map[string]*regexp.Regexp{
	"approved":             regexp.MustCompile(`(?i)(^|[^a-z])(un)?vet(s|ted|ting)\b|\b(client|to|cannot|can) vet\b`),
	"built-in key manager": regexp.MustCompile(`\b(is|called|the|The) resident\b|\bresident (key manager|one)`),
	"verifier":             regexp.MustCompile(`(?i)\bfollower[^.|]*\b(feed|receipts?|tokens?)\b|\b(feed|receipts?)\b[^.|]*\bfollower`),
}

// TestRetiredWordsStayOut checks what people read: the manual with openapi.yaml, the portal's and the pages' texts, and
// the sentences of the program, among them its help. Code in the manual may hold names, such as that of a library.
func TestRetiredWordsStayOut(t *testing.T) {
	check := func(place, text string) {
		for word, retired := range retiredWords {
			if found := retired.FindString(text); found != "" {
				t.Errorf("%s has %q; the glossary's word is %q", place, found, word)
			}
		}
	}

	code := regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	for _, pattern := range []string{
		"README.md", "sdk/*/README.md", "docs/*.md", "docs/*/*.md", "docs/*/*/*.md", "docs/openapi.yaml", "docs/openapi/*.yaml",
		"web/portal/src/text/en*.ts", "httpapi/pages/catalogue/en.json",
	} {
		paths, err := filepath.Glob("../../" + pattern)
		require.NoError(t, err)
		require.NotEmpty(t, paths, pattern)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			assert.Empty(t, retiredWords["approved"].FindString(string(text)), path) // not even as a field
			if !strings.Contains(path, "docs/internals/") {                          // there, Raft's followers handle tokens and receipts
				for line := range strings.Lines(code.ReplaceAllString(string(text), "…")) {
					check(path, line)
				}
			}
		}
	}

	for _, f := range parse(t) {
		isProgram := !strings.HasPrefix(f.path, "test/") && !strings.HasPrefix(f.path, "loadtest/") && !strings.HasPrefix(f.path, "tools/")
		ast.Inspect(f.ast, func(node ast.Node) bool {
			if literal, ok := node.(*ast.BasicLit); ok && isProgram && !f.test {
				check(fmt.Sprintf("%s:%d", f.path, f.line(node.Pos())), literal.Value)
			}
			return true
		})
	}
}
