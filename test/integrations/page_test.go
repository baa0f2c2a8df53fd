package integrations

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const pagesFolder = "../../docs/integrations"

// block is a fenced code block of a guide page.
type block struct {
	heading  string // the nearest heading above the block
	language string
	file     string // the block's title; empty for a block that is not a file
	text     string
}

var fencePattern = regexp.MustCompile("^```(\\S*)(?: title=\"([^\"]+)\")?")

// parseBlocks returns the fenced code blocks of a Markdown page.
func parseBlocks(page string) []block {
	var blocks []block
	var heading string
	inside := false
	for line := range strings.Lines(page) {
		fence := fencePattern.FindStringSubmatch(line)
		switch {
		case fence != nil && inside:
			inside = false
		case fence != nil:
			inside = true
			blocks = append(blocks, block{heading: heading, language: fence[1], file: fence[2]})
		case inside:
			blocks[len(blocks)-1].text += line
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}
	return blocks
}

func TestParseBlocks(t *testing.T) {
	got := parseBlocks("# Page\n## Set up\n```sh\n# a comment\nls\n```\n## Files\n```yaml title=\"a/b.yaml\"\nx: 1\n```\n")
	want := []block{{"Set up", "sh", "", "# a comment\nls\n"}, {"Files", "yaml", "a/b.yaml", "x: 1\n"}}
	assert.Equal(t, want, got)
}

// TestEveryPageIsTestedAndListed checks that each guide page has a test and a link in docs/integrations/README.md.
func TestEveryPageIsTestedAndListed(t *testing.T) {
	var sources strings.Builder
	files, err := filepath.Glob("*_test.go")
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		sources.Write(text)
	}
	index, err := os.ReadFile(indexPage)
	require.NoError(t, err)
	pages, err := os.ReadDir(pagesFolder)
	require.NoError(t, err)
	for _, page := range pages {
		if page.Name() == filepath.Base(indexPage) {
			continue
		}
		if !strings.Contains(sources.String(), `openGuide(t, "`+strings.TrimSuffix(page.Name(), ".md")+`"`) {
			t.Errorf("no test opens docs/integrations/%s", page.Name())
		}
		if !strings.Contains(string(index), "("+page.Name()+")") {
			t.Errorf("docs/integrations/README.md has no row for %s; make integrations adds it", page.Name())
		}
	}
}
