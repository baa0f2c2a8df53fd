package arch

import (
	"io/fs"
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
	pages := []string{"CONTRIBUTING.md", "docs/internals/architecture.md", "docs/internals/recipes.md", "docs/internals/testing.md"}
	for _, page := range pages {
		for _, match := range fileName.FindAllStringSubmatch(readPage(t, page), -1) {
			_, err := os.Stat(filepath.Join("..", "..", match[1]))
			assert.NoError(t, err, page)
		}
	}
}

func TestEveryPageIsInTheNavigation(t *testing.T) {
	navigation, records := readPage(t, "mkdocs.yml"), readPage(t, "docs/internals/adr/README.md")
	require.NoError(t, fs.WalkDir(os.DirFS("../../docs"), ".", func(name string, _ fs.DirEntry, err error) error {
		listed := strings.Contains(navigation, " "+name+"\n") || strings.Contains(records, "("+path.Base(name)+")")
		if path.Ext(name) == ".md" && !listed {
			t.Errorf("add %s to mkdocs.yml, or to the index of the decision records", name)
		}
		return err
	}))
}

// "make docs" checks the links within the manual, but not those that lead into it or out of it.
func TestLinksToAndFromTheManualResolve(t *testing.T) {
	pageName := regexp.MustCompile(`\b(docs/[\w/-]+\.md)\b`)
	sourceLink := regexp.MustCompile(`github\.com/keyraft/keyraft/(?:blob|tree)/main/([\w/.-]*\w)`)
	check := func(name, text string, pattern *regexp.Regexp) {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			_, err := os.Stat("../../" + match[1])
			assert.NoError(t, err, name)
		}
	}
	for _, f := range parse(t) {
		if !f.test {
			check(f.path, string(f.text), pageName)
		}
	}
	for _, name := range []string{"README.md", "CONTRIBUTING.md", "SECURITY.md", "loadtest/README.md", "docs/openapi.yaml"} {
		check(name, readPage(t, name), pageName)
	}
	require.NoError(t, fs.WalkDir(os.DirFS("../.."), "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" {
			check(name, readPage(t, name), sourceLink)
		}
		if path.Dir(name) == "docs/openapi" {
			check(name, readPage(t, name), pageName)
		}
		return err
	}))
}
