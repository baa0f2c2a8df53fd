package cli

import (
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// runList returns a cobra RunE function that fetches a list and prints it as a table. at(args) gives the API
// path. The parameter "none" is the message for an empty list.
func runList(dial dialer, at func(args []string) string, columns []column, none string) func(*cobra.Command, []string) error {
	return dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		items, err := api.list(cmd.Context(), at(args), 0)
		if err != nil {
			return err
		}
		return api.out.printTable(items, columns, none)
	})
}

// listFilter is a boolean flag that filters a list. Its query parameter has the same name with underscores.
type listFilter struct{ flag, help string }

// newListCommand builds "keyraft NOUN list", which prints a tenant's resources of one kind.
func newListCommand(dial dialer, noun, path string, columns []column, filters ...listFilter) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the " + noun + "s of a tenant",
		Example: "  keyraft " + noun + " list\n  keyraft " + noun + " list --limit 20 --output json",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 {
				return usage.Errorf("--limit %d is below 0; leave it out for all", limit)
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			at := path
			none := "no " + noun + "s; create one with 'keyraft " + noun + " create'"
			query := url.Values{}
			for _, f := range append([]listFilter{{flag: "search"}}, filters...) {
				if cmd.Flags().Changed(f.flag) {
					query.Set(strings.ReplaceAll(f.flag, "-", "_"), cmd.Flag(f.flag).Value.String())
				}
			}
			if len(query) > 0 {
				at, none = path+"?"+query.Encode(), "no such "+noun+"s"
			}
			items, err := api.list(cmd.Context(), at, limit)
			if err != nil {
				return err
			}
			return api.out.printTable(items, columns, none)
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of entries to show (0: all)")
	cmd.Flags().String("search", "", "show only entries whose name contains this text (case-insensitive)")
	for _, f := range filters {
		cmd.Flags().Bool(f.flag, false, f.help)
	}
	return cmd
}
