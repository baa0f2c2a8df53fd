package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const (
	faultyShell = "#!/bin/sh\necho $1\n"
	faultyGo    = "package a\n\nfunc init() {\n\tvar n int\n\tn = 1\n\tn = 2\n\tprintln(n)\n}\n"
	faultyHook  = "import { useState } from 'react'\nexport const Page = ({ a }: { a: boolean }) => <p>{a && useState(0)[0]}</p>\n"
)

// checkout is a git repository without any commit, which holds a copy of this folder.
type checkout string

// newCheckout exempts the files that it is given, and writes none of them.
func newCheckout(t *testing.T, exempt ...string) checkout {
	c := checkout(t.TempDir())
	require.NoError(t, os.CopyFS(filepath.Join(string(c), "tools/lint"), os.DirFS(".")))
	rules, err := os.ReadFile("../../.golangci.yml")
	require.NoError(t, err)
	c.write(t, ".golangci.yml", string(rules))
	c.write(t, "tools/lint/exempt.txt", strings.Join(exempt, "\n")+"\n")
	c.write(t, "nested/go.mod", "module nested\n\ngo 1.27\n")

	out, err := exec.Command("git", "init", string(c)).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return c
}

func (c checkout) write(t *testing.T, name, text string) {
	path := filepath.Join(string(c), name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func (c checkout) lint(t *testing.T, languages ...string) (string, error) {
	golangci, err := filepath.Abs("../../bin/golangci-lint")
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), filepath.Join(string(c), "tools/lint/run.sh"), languages...)
	cmd.Env = append(os.Environ(), "GOLANGCI_LINT="+golangci)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestFaultInANewFileFails(t *testing.T) {
	testsuite.Join(t, "linters")
	for _, fault := range []struct{ language, file, text, rule string }{
		{"go", "nested/a/new.go", faultyGo, "ineffassign"},
		{"go", "nested/new_test.go", faultyGo, "ineffassign"},
		{"java", "a b/New.java", "package a;\nimport java.util.List;\nclass New {}\n", "UnnecessaryImport"},
		{"javascript", "loadtest/new.js", "export default () => process.env.A\n", "no-undef"},
		{"javascript", ".hidden/new.mjs", "const unused = 1\n", "no-unused-vars"},
		{"javascript", "testdata/new.ts", "export const a: any = 1\n", "no-explicit-any"},
		{"javascript", "web/portal/src/new.tsx", faultyHook, "rules-of-hooks"},
		{"python", "a/dist/new.py", "import os\n", "F401"},
		{"shell", "new.sh", faultyShell, "SC2086"},
		{"shell", ".ci/new", faultyShell, "SC2086"},
	} {
		t.Run(fault.file, func(t *testing.T) {
			c := newCheckout(t)
			c.write(t, fault.file, fault.text)

			out, err := c.lint(t, fault.language)
			assert.Error(t, err)
			assert.Contains(t, out, fault.rule)
		})
	}
}

func TestSoundExemptAndBuiltFilesPass(t *testing.T) {
	testsuite.Join(t, "linters")
	c := newCheckout(t, "renamed.sh old.sh", "nested/old.go")
	c.write(t, "renamed.sh", faultyShell)
	c.write(t, "nested/old.go", faultyGo)
	c.write(t, "web/portal/dist/built.js", "const unused = 1\n")
	c.write(t, "nested/new.go", "package a\n")
	c.write(t, "a/New.java", "package a;\n\nrecord New(int size) {}\n")
	c.write(t, "loadtest/new.js", "export default () => console.log(__ENV.A, __VU)\n")
	c.write(t, "new.py", "print(1)\n")

	out, err := c.lint(t)
	assert.NoError(t, err, out)
}

func TestExemptFileMustExist(t *testing.T) {
	testsuite.Join(t, "linters")
	out, err := newCheckout(t, "gone.py").lint(t, "python")
	assert.Error(t, err)
	assert.Contains(t, out, "gone.py is gone")
}
