package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// deletedAPIFlag selects a deleted API by its creation time, since its name may be another's by now.
type deletedAPIFlag int64

func (f *deletedAPIFlag) add(cmd *cobra.Command) {
	cmd.Flags().Int64Var((*int64)(f), "created-at-ms", 0, "a deleted API of this name, as 'keyraft statement --deleted' lists it")
}

func (f *deletedAPIFlag) addTo(query url.Values) {
	if *f != 0 {
		query.Set("created_at_ms", strconv.FormatInt(int64(*f), 10))
	}
}

var deletedAPIColumns = []column{{"API", "api", nil}, {"CREATED AT MS", "created_at_ms", nil}, {"DELETED", "deleted_at", formatUnixTime}}

// newStatementCommand builds "keyraft statement", which prints a month of an API for a bill.
func newStatementCommand(dial dialer) *cobra.Command {
	var month string
	var deleted deletedAPIFlag
	var listsDeleted bool
	cmd := &cobra.Command{
		Use: "statement API --month MONTH", Short: "Print a month of an API's calls as CSV, for a bill",
		Long: `Print one month of an API as CSV, with a row for each subscriber, key type and plan, also for those who have left.
A row has the name, the owner and the plan, the served, failed, refused and throttled calls, and any model tokens.
A warning says if a gateway has not reported yet. A deleted API keeps its statements, apart from any later API of its name.`,
		Example: "  keyraft statement orders --month 2027-01 > bill.csv\n  keyraft statement --deleted",
		Args: func(cmd *cobra.Command, args []string) error {
			if listsDeleted {
				return requireArgs()(cmd, args)
			}
			return requireArgs("API")(cmd, args)
		},
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if listsDeleted {
				return printDeletedAPIs(cmd.Context(), api)
			}
			return printStatement(cmd.Context(), api, args[0], month, deleted)
		}),
	}
	cmd.Flags().StringVar(&month, "month", "", "one of the last 24 months of UTC, such as 2027-01")
	cmd.Flags().BoolVar(&listsDeleted, "deleted", false, "list the deleted APIs whose statements are kept")
	deleted.add(cmd)
	addClientFlags(cmd)
	return cmd
}

func printDeletedAPIs(ctx context.Context, a *api) error {
	items, err := a.list(ctx, admin.ListDeletedAPIUsage(nil), 0)
	if err != nil {
		return err
	}
	if a.out.json {
		list, err := json.Marshal(map[string]any{"items": append([]json.RawMessage{}, items...)})
		if err != nil {
			return err
		}
		return a.out.printJSON(list)
	}
	return a.out.printTable(items, deletedAPIColumns, "no deleted API has statements")
}

func printStatement(ctx context.Context, a *api, name, month string, deleted deletedAPIFlag) error {
	start, err := time.Parse("2006-01", month)
	if err != nil {
		return usage.Errorf("name a month of UTC, as in --month %s", time.Now().UTC().Format("2006-01"))
	}
	if a.out.json {
		return usage.Errorf("a statement is CSV; for JSON, use keyraft usage --by month")
	}

	get := admin.Request{Method: http.MethodGet, Path: "/admin/v1/apis/" + admin.EscapeName(name) + "/statement"}
	get.Query = url.Values{"month": {month}}
	deleted.addTo(get.Query)
	resp, err := a.openDownload(ctx, get)
	if err != nil {
		return err
	}
	defer resp.release()

	text, err := io.ReadAll(resp.Body) // a part of a bill would look like the whole
	if err != nil {
		return fmt.Errorf("the download of the statement was interrupted (%w); try again", err)
	}

	if n, _ := strconv.Atoi(resp.Header.Get("X-Keyraft-Unreported-Gateways")); n > 0 {
		a.io.warn(fmt.Sprintf("This statement may be incomplete: %d of the gateways have not reported yet. Fetch it again later.", n))
	}
	if deleted == 0 {
		noteNamesakes(ctx, a, name, start, resp.Header.Get("X-Keyraft-Created-At-Ms"))
	}
	return a.out.write(string(text))
}

// noteNamesakes points to the statements of other APIs that had the name in the same month. shown is the creation time of this one's.
func noteNamesakes(ctx context.Context, a *api, name string, month time.Time, shown string) {
	_ = a.eachItem(ctx, admin.ListDeletedAPIUsage(nil), 0, func(item json.RawMessage) bool { // the statement is right without the note
		var other admin.DeletedAPIUsage
		if json.Unmarshal(item, &other) != nil || other.API != name || strconv.FormatInt(other.CreatedAtMs, 10) == shown {
			return true
		}

		if other.CreatedAtMs < month.AddDate(0, 1, 0).UnixMilli() && (other.DeletedAt == nil || *other.DeletedAt >= month.Unix()) {
			a.io.warn(fmt.Sprintf("A deleted API had this name then. For its statement, add --created-at-ms %d.", other.CreatedAtMs))
		}
		return true
	})
}
