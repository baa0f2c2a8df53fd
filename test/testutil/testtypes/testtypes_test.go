package testtypes

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckSeesTheOverlayBesideTheFilesOnDisk(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kept.go"), []byte("package p\nfunc kept() int { return replaced }"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "replaced.go"), []byte("package p\nvar replaced = 1"), 0o600))
	check := func(name, text string) error {
		return Check(map[string]string{filepath.Join(dir, name): "package p\n" + text})
	}

	assert.NoError(t, check("replaced.go", "import \"os\"\nvar replaced = os.Getpid()"))
	assert.NoError(t, check("added.go", "var added = kept()"))
	assert.ErrorContains(t, check("replaced.go", "import \"os\"\nvar replaced = os.Args"), "cannot use replaced")
	assert.ErrorContains(t, check("added.go", "var added = missing()"), "undefined: missing")
	assert.ErrorContains(t, check("added.go", "func added() { unused := 1 }"), "declared and not used")
	assert.ErrorContains(t, check("added.go", "func added() {"), "expected '}'")
}
