package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestNoTestLimitsRealTime finds tests that fail because something took too long, as it may on a slow machine.
func TestNoTestLimitsRealTime(t *testing.T) {
	for _, f := range parse(t) {
		if !f.test {
			continue
		}
		for _, limit := range findTimeLimits(f.ast) {
			t.Errorf("%s: %s limits real time; assert the cause, or use package faketime", f.path, limit)
		}
	}
}

func TestFindTimeLimits(t *testing.T) {
	for body, want := range map[string]int{
		`if err != nil || time.Since(a) > limit { t.Fatal() }`:                          1,
		`took := time.Since(a); if took >= limit { t.Errorf("") }`:                      1,
		`best = min(best, time.Since(a)); if best > limit { t.Error() }`:                1,
		`assert.LessOrEqual(t, time.Since(a), limit)`:                                   1,
		`assert.Greater(t, time.Since(a), least)`:                                       0,
		`if time.Since(a) < least { t.Fatal() }`:                                        0,
		`if time.Since(a) > enough { return }`:                                          0,
		`faketime.RunInProcess(t, func(t T) { if time.Since(a) > limit { t.Fatal() }})`: 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+body+"}", 0)
		require.NoError(t, err)
		assert.Len(t, findTimeLimits(f), want, body)
	}
}

var (
	fakeClockCall  = regexp.MustCompile(`^faketime\.Run(InProcess)?$`)
	sinceCall      = regexp.MustCompile(`^time\.Since$`)
	upperBoundCall = regexp.MustCompile(`^(assert|require)\.Less(OrEqual)?$`)
	failingCall    = regexp.MustCompile(`\bt\.(Error|Fatal)f?$`)
)

// findTimeLimits returns each comparison "elapsed > limit" that fails a test on the real clock. It follows a
// result of time.Since through the variables of one function, and no further.
func findTimeLimits(f *ast.File) (limits []string) {
	elapsed := map[string]bool{}
	isElapsed := func(e ast.Expr) bool { return elapsed[types.ExprString(e)] || hasCall(e, sinceCall) }
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			clear(elapsed)
		case *ast.CallExpr:
			if upperBoundCall.MatchString(types.ExprString(n.Fun)) && isElapsed(n.Args[1]) {
				limits = append(limits, types.ExprString(n))
			}
			return !fakeClockCall.MatchString(types.ExprString(n.Fun))
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				elapsed[types.ExprString(n.Lhs[i])] = isElapsed(value)
			}
		case *ast.BinaryExpr:
			exceeds := n.Op == token.GTR || n.Op == token.GEQ
			if exceeds && isElapsed(n.X) && decidesFailure(f, n) {
				limits = append(limits, types.ExprString(n))
			}
		}
		return true
	})
	return limits
}

// decidesFailure reports whether e is part of the condition of an if statement that fails the test.
func decidesFailure(f *ast.File, e ast.Expr) bool {
	for n := range ast.Preorder(f) {
		if s, ok := n.(*ast.IfStmt); ok && s.Cond.Pos() <= e.Pos() && e.End() <= s.Cond.End() {
			return hasCall(s.Body, failingCall)
		}
	}
	return false
}

func hasCall(root ast.Node, name *regexp.Regexp) bool {
	for n := range ast.Preorder(root) {
		if call, ok := n.(*ast.CallExpr); ok && name.MatchString(types.ExprString(call.Fun)) {
			return true
		}
	}
	return false
}
