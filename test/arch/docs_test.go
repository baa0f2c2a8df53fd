package arch

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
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

// TestArchitecturePage checks that the package table lists every package, and only existing ones.
func TestArchitecturePage(t *testing.T) {
	_, section, _ := strings.Cut(readPage(t, "docs/internals/architecture.md"), "\n## Packages\n")
	section, _, _ = strings.Cut(section, "\n## ")
	used := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\|").FindAllStringSubmatch(section, -1) {
		for name := range strings.SplitSeq(row[1], "`, `") {
			used[name] = false
		}
	}
	for _, f := range parse(t) {
		dir := path.Dir(f.path)
		listed := false
		for name := range used {
			if prefix, ok := strings.CutSuffix(name, "..."); name == dir || ok && strings.HasPrefix(dir+"/", prefix) {
				used[name], listed = true, true
			}
		}
		if !listed {
			t.Errorf("add package %s to the table in docs/internals/architecture.md", dir)
			used[dir] = true
		}
	}
	for name, exists := range used {
		assert.True(t, exists, "docs/internals/architecture.md lists %s, which is not a package", name)
	}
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
