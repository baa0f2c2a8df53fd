package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

var accessColumns = []column{
	{"CALLER", "name", nil}, {"BY", "credential", nil}, {"KEY TYPE", "key_type", nil}, {"SCOPES", "scopes", nil},
	{"FOR USERS", "user_scopes", nil}, {"PLAN", "plan", nil}, {"GRANTED BY", "granted_by", nil}, {"GRANTED", "granted_at", formatUnixTime},
	{"LAST USED", "last_used", nil},
}

// newAPIAccessCommand builds "keyraft api access", which reports who may call an API.
func newAPIAccessCommand(dial dialer) *cobra.Command {
	var asCSV bool
	cmd := &cobra.Command{
		Use: "access API", Short: "Report who may call an API, who granted that, and when it was last used",
		Long: `List each client and API key that can pass at least one operation of an API, with the scopes
and the plan that count, who has granted that and when, and when a gateway last admitted it.`,
		Example: "  keyraft api access orders\n  keyraft api access orders --csv > orders-access.csv",
		Args:    requireArgs("API"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if asCSV && api.out.json {
				return usage.Errorf("--csv and --output json are both given; keep one")
			}
			return printAccessReport(cmd.Context(), api, args[0], asCSV)
		}),
	}
	cmd.Flags().BoolVar(&asCSV, "csv", false, "print all columns as CSV, for a spreadsheet")
	return cmd
}

func printAccessReport(ctx context.Context, a *api, name string, asCSV bool) error {
	get := admin.Request{Method: http.MethodGet, Path: "/admin/v1/apis/" + admin.EscapeName(name) + "/access"}
	if asCSV {
		get.Query = url.Values{"format": {"csv"}}
	}
	resp, err := a.openDownload(ctx, get)
	if err != nil {
		return err
	}
	defer resp.release()
	text, err := io.ReadAll(resp.Body) // a part of the report would look like the whole
	if err != nil {
		return fmt.Errorf("the download of the report was interrupted (%w); try again", err)
	}

	switch {
	case asCSV:
		return a.out.write(string(text))
	case a.out.json:
		return a.out.printJSON(text)
	}

	var report admin.AccessReport
	if err := json.Unmarshal(text, &report); err != nil {
		return fmt.Errorf("the response is not a report: %w", err)
	}
	lines := make([]json.RawMessage, len(report.Items))
	for i, row := range report.Items {
		if lines[i], err = json.Marshal(formatAccessRow(row)); err != nil {
			return err
		}
	}
	return a.out.printTable(lines, accessColumns, "nobody may call it")
}

// formatAccessRow returns the cells of accessColumns.
func formatAccessRow(row admin.AccessReportRow) map[string]any {
	client := "client " + row.ClientID
	if row.KeyManager != "resident" {
		client += " at " + row.KeyManager
	}
	if row.StartedBy != "" {
		client += ", started by " + row.StartedBy
	}
	credentials := map[string]string{
		"client": client, "api_key": "API key " + row.APIKey, "application": "no key yet", "other_clients": "any other client",
		"anonymous": "no credential",
	}
	grants := map[string]string{"approver": "an approver", "rule": "self-service", "open": "open API", "public": "public operations"}

	lastUsed := row.LastUsedWithin
	layouts := map[string]string{"hour": "2006-01-02 15:00-15:59 UTC", "day": time.DateOnly, "month": "2006-01"}
	if row.LastUsedAt != nil {
		lastUsed = time.Unix(*row.LastUsedAt, 0).UTC().Format(layouts[lastUsed])
	}
	return map[string]any{
		"name": cmp.Or(row.Name, "anybody"), "credential": credentials[row.Kind], "key_type": row.KeyType, "scopes": row.Scopes,
		"user_scopes": row.UserScopes, "plan": row.Plan, "granted_by": cmp.Or(row.ApprovedBy, grants[row.GrantedBy]),
		"granted_at": row.GrantedAt, "last_used": lastUsed,
	}
}
