package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// newExportCommand builds "keyraft export", which writes the configuration as files for "keyraft apply".
func newExportCommand(c console, dial dialer) *cobra.Command {
	var o apply.ExportOptions
	var dir string
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write the configuration as YAML files for 'keyraft apply'",
		Long: `Write the configuration as YAML files for 'keyraft apply'. Without --tenant, the export has
all tenants that you may see. It has no secrets: it names an environment variable for each.
It has no users, tokens or signing keys either, so it does not replace a backup.`,
		Example: "  keyraft export --dir config/ --owner platform\n  keyraft export --tenant acme --kind Client,API",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			if dir == "-" {
				dir = ""
			}
			if err := checkExportFolder(dir); err != nil {
				return err
			}

			o.Tenant = fromFlag(cmd, c, "tenant", "KEYRAFT_TENANT", "")
			export, err := apply.NewExport(cmd.Context(), api.asCaller(), o)
			if err != nil {
				return printProblems(c, err)
			}
			if err := writeExport(api.out, export, dir); err != nil {
				return err
			}
			_, _ = fmt.Fprint(c.Err, summarizeExport(export)) // the export itself is complete
			return nil
		}),
	}

	addClientFlags(cmd)
	f := cmd.Flags()
	f.StringVarP(&dir, "dir", "d", "", "an empty or new folder for the files; without it, the YAML goes to standard output")
	f.StringSliceVar(&o.Kinds, "kind", nil, "export only these kinds: "+strings.Join(apply.Kinds(), ", "))
	f.StringVar(&o.Owner, "owner", "", "add an Owner document of this name, which 'keyraft apply --prune' needs")
	return cmd
}

// checkExportFolder refuses a folder that has files, except hidden ones such as .git. An export would overwrite
// their comments and references to secrets, and files of deleted objects would stay.
func checkExportFolder(dir string) error {
	if dir == "" {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return usage.Errorf("%v; name a folder with --dir", err)
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }) {
		return usage.Errorf("%s is not empty; name a new folder, or delete its files first", dir)
	}
	return nil
}

func writeExport(out printer, export *apply.Export, dir string) error {
	if dir == "" && out.json {
		return out.value(export)
	}
	if dir == "" {
		text, err := export.YAML()
		if err != nil {
			return err
		}
		return out.write(string(text))
	}

	files, err := export.Files()
	if err != nil {
		return err
	}
	paths := []string{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return err
		}
		if err := os.WriteFile(path, files[name], 0o640); err != nil {
			return err
		}
		paths = append(paths, path)
	}

	if out.json {
		return out.value(map[string]any{"files": paths, "skipped": export.Skipped})
	}
	return out.write(fmt.Sprintf("Wrote %d documents to %d files in %s.\n", len(export.Documents), len(paths), dir))
}

// maxSkippedShown limits the names that the summary has for each reason.
const maxSkippedShown = 20

// summarizeExport says what the export leaves out, and which secrets another cluster needs.
func summarizeExport(export *apply.Export) string {
	var b strings.Builder
	b.WriteString("No export has users, secrets, API keys, admin tokens, initial access tokens, SCIM sources, signing keys or revocations.\n")
	for _, reason := range slices.Sorted(maps.Keys(export.Skipped)) {
		names := export.Skipped[reason]
		_, _ = fmt.Fprintf(&b, "Left out: %s (%d):\n", reason, len(names)) // writes to memory cannot fail
		b.WriteString("  " + strings.Join(names[:min(len(names), maxSkippedShown)], "\n  ") + "\n")
		if len(names) > maxSkippedShown {
			b.WriteString("  and more; --output json names all\n")
		}
	}
	for _, dependent := range export.Dependents {
		b.WriteString("Left out: " + dependent + ".\n")
	}
	for _, restriction := range export.Restrictions {
		b.WriteString("Restriction left out: " + restriction + ".\n")
	}
	if len(export.Variables) > 0 {
		b.WriteString("To create these objects in another cluster, set:\n  " + strings.Join(export.Variables, "\n  ") + "\n")
	}
	return b.String()
}
