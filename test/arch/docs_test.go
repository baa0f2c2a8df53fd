package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", name))
	require.NoError(t, err)
	return string(text)
}

func TestArchitecturePageListsTheLayersInOrder(t *testing.T) {
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllStringSubmatch(readPage(t, "docs/internals/architecture.md"), -1) {
		listed = append(listed, row[1])
	}
	assert.Equal(t, layers, listed)
}

// TestNamedFilesExist checks that the pages for contributors name only files that exist.
func TestNamedFilesExist(t *testing.T) {
	fileName := regexp.MustCompile("`(\\w[\\w/-]*/[\\w.-]+\\.\\w+)`")
	for _, page := range []string{"CONTRIBUTING.md", "docs/internals/architecture.md"} {
		for _, match := range fileName.FindAllStringSubmatch(readPage(t, page), -1) {
			_, err := os.Stat(filepath.Join("..", "..", match[1]))
			assert.NoError(t, err, page)
		}
	}
}
