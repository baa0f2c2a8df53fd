package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// edit changes one source file for one build. The file on disk stays as it is.
type edit struct {
	file string
	old  string // must occur exactly once; empty: append to the file, which may be new
	new  string
}

// overlay maps absolute paths to the text that the compiler sees instead (go build -overlay).
type overlay map[string]string

// apply makes the edits to the files below root.
func (o overlay) apply(root string, edits []edit) error {
	for _, e := range edits {
		path := filepath.Join(root, e.file)
		text, ok := o[path]
		if !ok {
			raw, err := os.ReadFile(path)
			if err != nil && e.old != "" {
				return err
			}
			text = string(raw)
		}
		switch count := strings.Count(text, e.old); {
		case e.old == "":
			o[path] = text + e.new
		case count == 1:
			o[path] = strings.Replace(text, e.old, e.new, 1)
		default:
			return fmt.Errorf("%s contains %q %d times, not once; adapt the edit in test/sim/simulate", e.file, e.old, count)
		}
	}
	return nil
}

// buildTest compiles the test binary of package sim and returns its path. dir is a temporary folder, which also
// receives the binary if binary is empty.
func (o overlay) buildTest(root, dir, binary string) (string, error) {
	replace := map[string]string{}
	for path, text := range o {
		name := filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[path] = name
	}

	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	listFile := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(listFile, list, 0o600); err != nil {
		return "", err
	}

	if binary, err = filepath.Abs(cmp.Or(binary, filepath.Join(dir, "sim.test"))); err != nil {
		return "", err
	}
	cmd := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", listFile, "-o", binary, "./test/sim")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // like the released binary
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the simulation: %w\n%s", err, out)
	}
	return binary, nil
}

// readOutput runs a program and returns its output without surrounding space.
func readOutput(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", name, strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// findRoot returns the folder of the module.
func findRoot() (string, error) {
	file, err := readOutput("go", "env", "GOMOD")
	return filepath.Dir(file), err
}
