//go:build unix

package testsuite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Keyraft returns the absolute path of the program under test. The Makefile and .ci/run build it once for all
// packages and name it in KEYRAFT_BIN. Without that variable it is built into build/test.
func Keyraft(t testing.TB) string {
	t.Helper()
	path, err := findKeyraft()
	if err != nil {
		t.Fatal(err)
	}
	return trackFile(t, path)
}

// Signer returns the path of keyraft-signer, which lies beside the program of Keyraft.
func Signer(t testing.TB) string {
	t.Helper()
	return trackFile(t, filepath.Join(filepath.Dir(Keyraft(t)), "keyraft-signer"))
}

// trackFile looks at a file, so that "go test" drops its cached result when the file changes.
func trackFile(t testing.TB, path string) string {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return path
}

var findKeyraft = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("KEYRAFT_BIN"); path != "" {
		return filepath.Abs(path)
	}
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	root := filepath.Dir(strings.TrimSpace(string(goMod)))
	dir := filepath.Join(root, "build", "test")
	return filepath.Join(dir, "keyraft"), buildPrograms(root, dir)
})

// buildPrograms brings the programs in dir up to date. The tests of several packages take turns, so only the
// first of them links.
func buildPrograms(root, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // releases the lock
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", dir, err)
	}
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir, "./cmd/keyraft", "./cmd/keyraft-signer")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the programs: %w\n%s", err, out)
	}
	return nil
}
