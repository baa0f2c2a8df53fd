package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newStatementCommand builds "keyraft statement", which prints a month of an API for a bill.
func newStatementCommand(dial dialer) *cobra.Command {
	var month string
	cmd := &cobra.Command{
		Use: "statement API --month MONTH", Short: "Print a month of an API's calls as CSV, for a bill", Args: requireArgs("API"),
		Long: `Print one month of an API as CSV, with a row for each subscriber and key type, also for those who have left.
A row has the name, the owner and the plan, the served, failed, refused and throttled calls, and any model tokens.`,
		Example: "  keyraft statement orders --month 2027-01 > bill.csv",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if _, err := time.Parse("2006-01", month); err != nil {
				return usage.Errorf("name a month of UTC, as in --month %s", time.Now().UTC().Format("2006-01"))
			}
			if api.out.json {
				return usage.Errorf("a statement is CSV; for JSON, use keyraft usage --by month")
			}

			path := "/admin/v1/apis/" + admin.EscapeName(args[0]) + "/statement"
			get := admin.Request{Method: http.MethodGet, Path: path, Query: url.Values{"month": {month}}}
			resp, err := api.openStream(cmd.Context(), get, nil, -1)
			if err != nil {
				return err
			}
			defer resp.release()

			text, err := io.ReadAll(resp.Body) // a part of a bill would look like the whole
			if err != nil {
				return fmt.Errorf("the download of the statement was interrupted (%w); try again", err)
			}
			return api.out.write(string(text))
		}),
	}
	cmd.Flags().StringVar(&month, "month", "", "one of the last 24 months of UTC, such as 2027-01")
	addClientFlags(cmd)
	return cmd
}
