package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

// newManPagesCommand builds "keyraft man-pages", which writes one manual page for each command.
func newManPagesCommand(io console) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "man-pages FOLDER",
		Short:   "Write a manual page for each command into a folder",
		Long:    "Write a manual page for each command into a folder. SOURCE_DATE_EPOCH sets the date of the pages.",
		Example: "  keyraft man-pages ~/.local/share/man/man1",
		Args:    requireArgs("FOLDER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, io.Out)
			if err != nil {
				return err
			}
			if err := writeManPages(newRootCommand(io, deps{}), args[0], io.readVersion().Version); err != nil {
				return fmt.Errorf("write the manual pages: %w", err)
			}
			if out.json {
				return out.value(map[string]string{"folder": args[0]})
			}
			return out.write("wrote the manual pages into " + args[0] + "\n")
		},
	}
	return cmd
}

// writeManPages writes the pages of root and its subcommands. It changes their help texts.
func writeManPages(root *cobra.Command, dir, version string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	escapeHelp(root)
	return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "Keyraft " + version, Manual: "Keyraft Manual"}, dir)
}

// escapeHelp protects the help texts from the page generator, which reads them as Markdown. It would drop
// "<name>", and turn "*" and "_" into italics.
func escapeHelp(cmd *cobra.Command) {
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`, "`", "\\`").Replace
	cmd.DisableAutoGenTag = true
	cmd.Short = escape(cmd.Short)
	lines := strings.Split(cmd.Long, "\n")
	for i, line := range lines {
		if !strings.HasPrefix(line, "\t") && !strings.HasPrefix(line, "    ") { // code blocks are taken as they are
			lines[i] = escape(line)
		}
	}
	cmd.Long = strings.Join(lines, "\n")
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { f.Usage = escape(f.Usage) })
	for _, child := range cmd.Commands() {
		escapeHelp(child)
	}
}
