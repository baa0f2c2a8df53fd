// Package testsuite sorts tests into the named suites of .ci/run, and finds the programs that they start.
//
// A test that needs more than Go, or that takes minutes, calls Join. It then runs only if the variable
// KEYRAFT_SUITE holds its suite's name or "all". So the programs that happen to be installed never decide what
// "make test" does. All functions are safe for parallel tests.
package testsuite

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

var joined sync.Map // from the name of a top-level test to the name of its suite

// Join skips the test unless its suite was asked for. .ci/run finds a suite's tests by these calls, so write
// it in the Test function itself, with a string literal.
func Join(t testing.TB, suite string) {
	t.Helper()
	JoinInPart(t, suite)
	skipUnlessSelected(t, suite)
}

// JoinInPart is Join for a test that needs other programs only in some subtests. Outside its suite the test
// still runs, and Program skips those subtests.
func JoinInPart(t testing.TB, suite string) { joined.Store(t.Name(), suite) }

func skipUnlessSelected(t testing.TB, suite string) {
	t.Helper()
	if selected := os.Getenv("KEYRAFT_SUITE"); selected != suite && selected != "all" {
		t.Skipf("runs with: .ci/run %s", suite)
	}
}

// Program returns the path of a program from the Debian package pkg, or reports it as Missing. It fails a test
// that has joined no suite, because nothing would install the program for it.
func Program(t testing.TB, name, pkg string) string {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	suite, ok := joined.Load(test)
	if !ok {
		t.Fatalf("%s needs %s, so it must call testsuite.Join", test, name)
	}
	skipUnlessSelected(t, suite.(string))
	for _, dir := range []string{"", "/usr/sbin", "/sbin"} {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	Missing(t, "%s is not installed: apt-get install %s", name, pkg)
	return ""
}

// Missing skips a test because the machine lacks something. With KEYRAFT_REQUIRE=all, which .ci/run sets, it
// fails the test instead.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("KEYRAFT_REQUIRE") == "all" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}
