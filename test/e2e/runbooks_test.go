package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// runbook is a parsed runbook page.
type runbook struct {
	text     string
	headings []string
	commands []string // lines of shell blocks that begin with keyraft
	queries  []string // lines of promql blocks
	links    []string
}

var (
	inlineCommand = regexp.MustCompile("`(keyraft [^`]+)`")
	markdownLink  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
)

// runbooks returns all runbooks by name.
func runbooks(t *testing.T) map[string]runbook {
	t.Helper()
	files, err := filepath.Glob(docsPath("operate/runbooks", "*"))
	require.NoError(t, err, "there are no runbooks")
	require.NotEmpty(t, files, "there are no runbooks")
	out := map[string]runbook{}
	for _, file := range files {
		name, is := strings.CutSuffix(filepath.Base(file), ".md")
		if !is {
			t.Errorf("%s is no page", file)
			continue
		}
		out[name] = parseRunbook(read(t, file))
	}
	return out
}

func parseRunbook(text string) runbook {
	r := runbook{text: text}
	block := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "```"):
			block, _ = strings.CutPrefix(line, "```")
		case block == "promql":
			r.queries = append(r.queries, line)
		case block == "sh":
			if strings.HasPrefix(line, "keyraft ") {
				r.commands = append(r.commands, line)
			}
		case strings.HasPrefix(line, "#"):
			r.headings = append(r.headings, line)
		default:
			for _, m := range inlineCommand.FindAllStringSubmatch(line, -1) {
				r.commands = append(r.commands, m[1])
			}
			for _, m := range markdownLink.FindAllStringSubmatch(line, -1) {
				r.links = append(r.links, m[1])
			}
		}
	}
	return r
}

// TestRunbooksAreComplete checks that each runbook has the six standard sections, is short, and has valid
// links.
func TestRunbooksAreComplete(t *testing.T) {
	t.Parallel()
	for name, page := range runbooks(t) {
		want := []string{
			"# " + name, "## What it means", "## Impact", "## What to check", "## Usual causes", "## What to do", "## How to confirm recovery",
		}
		assert.Empty(t, cmp.Diff(want, page.headings, cmpopts.EquateEmpty()), name)
		for i, part := range regexp.MustCompile(`(?m)^#+ .*$`).Split(page.text, -1) {
			if i > 1 && len(strings.TrimSpace(part)) < 10 {
				t.Errorf("%s: nothing stands below %q", name, want[i-1])
			}
		}
		lines := strings.Count(page.text, "\n")
		assert.GreaterOrEqual(t, lines, 20, name)
		assert.LessOrEqual(t, lines, 40, name)
		assert.NotZero(t, len(page.queries)+len(page.commands), "%s names nothing to look at", name)
		for _, link := range page.links {
			file, anchor, _ := strings.Cut(link, "#")
			text, err := os.ReadFile(docsPath("operate/runbooks", file))
			if err != nil {
				t.Errorf("%s links to %s: %v", name, link, err)
			} else if anchor != "" && !slices.Contains(anchors(string(text)), anchor) {
				t.Errorf("%s links to %s, and there is no such heading", name, link)
			}
		}
	}
}

// anchors are the names that GitHub gives to the headings of a page.
func anchors(text string) (all []string) {
	for line := range strings.Lines(text) {
		if heading := strings.TrimLeft(line, "#"); heading != line {
			name := strings.ToLower(strings.TrimSpace(heading))
			all = append(all, strings.ReplaceAll(regexp.MustCompile(`[^a-z0-9 -]`).ReplaceAllString(name, ""), " ", "-"))
		}
	}
	return all
}

// TestRunbookCommandsExist checks that all commands and flags in the runbooks exist.
func TestRunbookCommandsExist(t *testing.T) {
	t.Parallel()

	w := newTestEnv(t)
	seen := map[string]bool{}
	for name, page := range runbooks(t) {
		for _, command := range page.commands {
			command, _, _ = strings.Cut(command, " #")
			if seen[command] {
				continue
			}
			seen[command] = true

			args := strings.Fields(command)[1:]
			got := w.cli(nil, "", append(args, "--help")...)
			if got.code != 0 {
				t.Errorf("%s: %q: exit code %d: %s", name, command, got.code, got.err)
				continue
			}

			path, group := parseUsage(got.out)
			if !slices.Equal(args[:min(len(path), len(args))], path) {
				t.Errorf("%s: %q is none of the commands; the nearest is %q", name, command, path)
			} else if rest := args[len(path):]; group && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
				t.Errorf("%s: %q: there is no command %q", name, command, rest[0])
			}
		}
	}

	if len(seen) < 10 {
		t.Errorf("only %d commands in all pages: are they found?", len(seen))
	}
}

// parseUsage returns a command's path from its help text, and whether it has subcommands.
func parseUsage(help string) (path []string, group bool) {
	_, rest, _ := strings.Cut(help, "Usage:\n  keyraft ")
	line, _, _ := strings.Cut(rest, "\n")
	for _, word := range strings.Fields(line) {
		if strings.HasPrefix(word, "[") || strings.ToLower(word) != word {
			break
		}
		path = append(path, word)
	}
	return path, strings.Contains(help, "Available Commands:")
}
