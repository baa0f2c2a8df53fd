package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// TestManPagesContainTheHelp checks that each command has a page, and that the page has every word of the command's help.
func TestManPagesContainTheHelp(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	got := (cliCall{args: []string{"man-pages", dir}}).run(t)
	require.Zero(t, got.code, got.err)

	unescape := strings.NewReplacer(`\-`, "-", `\&`, "", `\\`, `\`)
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		if cmd.Name() == "help" || cmd.Hidden {
			return
		}

		name := strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1"
		raw, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Error(err)
			return
		}

		help := cmd.Short + " " + cmd.Long
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				help += " --" + f.Name + " " + f.Usage
			}
		})

		page := unescape.Replace(string(raw))
		for word := range strings.FieldsSeq(help) {
			if strings.Trim(word, "#-") != "" && !strings.Contains(page, word) { // marks of headings and lists become formatting
				t.Errorf("%s lacks %q", name, word)
			}
		}
	})
}
