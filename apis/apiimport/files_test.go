package apiimport

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestALinkToAHiddenPlaceIsNotRead(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), ".specs") // only what lies below it counts
	for _, name := range []string{".env", ".git/config", "docs/plain.md", "..data/mounted.md"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte("text-1"), 0o600))
	}
	for link, to := range map[string]string{
		"docs/intro.md": "../.env", "g": ".git", "chain.md": "docs/intro.md", "d": "docs", "mounted.md": "..data/mounted.md",
	} {
		require.NoError(t, os.Symlink(to, filepath.Join(folder, link)))
	}
	attach := func(ref string) (string, error) {
		return AttachFiles("openapi.yaml", "openapi: 3.0.3\ninfo: {description: {$ref: "+ref+"}}", ReadBelow(folder))
	}

	for _, ref := range []string{"docs/intro.md", "g/config", "chain.md", "d/intro.md"} {
		_, err := attach(ref)
		assert.ErrorContains(t, err, "hidden", ref)
	}
	for _, ref := range []string{"d/plain.md", "mounted.md"} {
		whole, err := attach(ref)
		require.NoError(t, err)
		assert.Contains(t, whole, "text-1")
	}
}
