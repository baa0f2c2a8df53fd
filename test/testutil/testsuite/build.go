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

// Keyraft returns the absolute path of the program under test. KEYRAFT_BIN may name it, as it does when
// the Makefile tests all packages. Otherwise the first call builds it into build/test.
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
	if err := trackSources(root); err != nil {
		return "", err
	}
	return filepath.Join(dir, "keyraft"), buildPrograms(root, dir)
})

var programs = []string{"./cmd/keyraft", "./cmd/keyraft-signer"}

// trackSources looks at the sources of the programs, so that "go test" drops its cached result when one changes.
func trackSources(root string) error {
	const format = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}` +
		`{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{.Dir}}{{end}}`
	list := exec.Command("go", append([]string{"list", "-deps", "-f", format}, programs...)...)
	list.Dir = root
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the sources of the programs: %w", err)
	}
	for line := range strings.Lines(string(out) + filepath.Join(root, "go.mod")) {
		if _, err := os.Stat(strings.TrimSpace(line)); err != nil {
			return err
		}
	}
	return nil
}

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
	build := exec.Command("go", append([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir}, programs...)...)
	build.Dir = root
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // like the released programs, also under "make race"
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the programs: %w\n%s", err, out)
	}
	return nil
}
