package cli

import (
	"context"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// runFunc is the type of cobra's RunE.
type runFunc = func(cmd *cobra.Command, args []string) error

// runList returns a function that fetches a list and prints it as a table.
func runList(dial dialer, op admin.Operation, columns []column, emptyText string) runFunc {
	return runListFor(dial, func([]string) admin.Operation { return op }, columns, emptyText)
}

// runListFor is like runList for a list that depends on the command's arguments.
func runListFor(dial dialer, operation func(args []string) admin.Operation, columns []column, emptyText string) runFunc {
	return dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		return api.printList(cmd.Context(), operation(args), 0, columns, emptyText)
	})
}

func (a *api) printList(ctx context.Context, op admin.Operation, limit int, columns []column, emptyText string) error {
	items, err := a.list(ctx, op, limit)
	if err != nil {
		return err
	}
	return a.out.printTable(items, columns, emptyText)
}

// listFilter is a boolean flag that filters a list. Its query parameter has the same name with underscores.
type listFilter struct{ flag, help string }

// newListCommand builds "keyraft NOUN list", which prints a tenant's resources of one kind.
func newListCommand(dial dialer, noun string, op admin.Operation, columns []column, filters ...listFilter) *cobra.Command {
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

			req := op.Untyped()
			emptyText := "no " + noun + "s; create one with 'keyraft " + noun + " create'"
			query := url.Values{}
			for _, f := range append([]listFilter{{flag: "search"}}, filters...) {
				if cmd.Flags().Changed(f.flag) {
					query.Set(strings.ReplaceAll(f.flag, "-", "_"), cmd.Flag(f.flag).Value.String())
				}
			}
			if len(query) > 0 {
				req.Query, emptyText = query, "no such "+noun+"s"
			}
			return api.printList(cmd.Context(), req, limit, columns, emptyText)
		},
	}

	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of entries to show (0: all)")
	cmd.Flags().String("search", "", "show only entries whose name contains this text (case-insensitive)")
	for _, f := range filters {
		cmd.Flags().Bool(f.flag, false, f.help)
	}
	return cmd
}
