package cli

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newExpiringCommand(dial dialer) *cobra.Command {
	var within string
	cmd := &cobra.Command{
		Use:   "expiring",
		Short: "List the secrets, keys, tokens and certificates that expire soon",
		Long: `List what expires soon or has expired in the last week, soonest first. The list covers all
tenants and the certificates of every node. With --tenant, it covers that tenant, and the
tenant's admin token is enough. Keyraft itself replaces the entries marked as automatic.`,
		Example: "  keyraft operator expiring\n  keyraft operator expiring --within 90d --tenant acme --output json",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			const pageSize = 1000 // each page reads all records
			var list admin.Operation = admin.ListAllExpiring(&admin.ListAllExpiringParams{Within: within, Limit: pageSize})
			if tenant, _ := api.io.Env("KEYRAFT_TENANT"); tenant != "" || cmd.Flags().Changed("tenant") {
				list = admin.ListExpiring(&admin.ListExpiringParams{Within: within, Limit: pageSize})
			}
			return api.printList(cmd.Context(), list, 0, []column{
				{"EXPIRES", "expires_at", formatUnixTime}, {"KIND", "kind", nil}, {"TENANT", "tenant", nil}, {"ID", "id", nil},
				{"DETAIL", "detail", nil}, {"EXPIRED", "expired", nil}, {"AUTOMATIC", "automatic", nil},
			}, "nothing expires within "+within)
		}),
	}
	cmd.Flags().StringVar(&within, "within", "30d", "how far to look ahead, such as 90d or 12h (within)")
	return cmd
}

// warnOfMissingNodes says which nodes have no part in a response that all nodes contribute to.
func (a *api) warnOfMissingNodes(answer json.RawMessage) {
	var response struct {
		Missing []string `json:"missing_nodes"`
	}
	if json.Unmarshal(answer, &response) == nil && len(response.Missing) > 0 {
		_, _ = fmt.Fprintln(a.io.Err, "Warning: these nodes did not answer:", oneLine(strings.Join(response.Missing, ", ")))
	}
}
