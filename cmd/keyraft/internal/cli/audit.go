package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tenants/audit"
)

// newAuditCommand builds "keyraft audit", which lists, exports, follows and verifies the audit log.
func newAuditCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("audit", "Read, follow and verify the audit log", "  keyraft audit list --kind client --since 2026-12-01T00:00:00Z",
		newAuditListCommand(dial), newAuditExportCommand(c, dial), newAuditFeedCommand(c), newAuditVerifyCommand(c, dial))
	addClientFlags(cmd)
	return cmd
}

// auditFilters lists the filter flags. Each is sent as the query parameter of the same name.
var auditFilters = []struct{ name, help string }{
	{"since", "earliest time, as Unix seconds or as 2026-12-19T08:00:00Z"},
	{"until", "latest time, in the same format as --since"},
	{"actor", "any part of the name of a user, a client or an admin token, or a user's ID, or the client that a user has used"},
	{"action", "create, update, delete, approve, purge, refuse, lock …"},
	{"kind", "kind of target: client, user, key manager …"},
	{"target", "name or id of the target, or of whom it belongs to"},
	{"search", "any part of that name or id"},
}

func addAuditFilters(cmd *cobra.Command) {
	for _, f := range auditFilters {
		cmd.Flags().String(f.name, "", f.help)
	}
	cmd.Flags().Bool("hide-logins", false, "leave out accepted and refused sign-ins")
}

// withAuditFilters returns req with the given filter flags as query parameters.
func withAuditFilters(cmd *cobra.Command, req admin.Request) admin.Request {
	req.Query = url.Values{}
	for _, f := range auditFilters {
		if value, err := cmd.Flags().GetString(f.name); err == nil && value != "" {
			req.Query.Set(f.name, value)
		}
	}
	if hide, err := cmd.Flags().GetBool("hide-logins"); err == nil && hide {
		req.Query.Set("hide_logins", "true")
	}
	return req
}

func newAuditListCommand(dial dialer) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List audit log entries, newest first",
		Example: "  keyraft audit list --limit 20\n  keyraft audit list --kind client --target orders",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			rows, err := api.list(cmd.Context(), withAuditFilters(cmd, admin.ListAudit(nil).Request), limit)
			if err != nil {
				return err
			}
			return api.printAuditRows(rows)
		}),
	}
	addAuditFilters(cmd)
	cmd.Flags().IntVar(&limit, "limit", 100, "maximum number of entries to show (0: all)")
	return cmd
}

// printAuditRows prints rows as they are stored, or as a table that has the names beside the IDs.
func (a *api) printAuditRows(rows []json.RawMessage) error {
	if a.out.json {
		return a.out.printTable(rows, nil, "")
	}

	named := func(id, name string) string {
		if name == "" {
			return id
		}
		return id + " (" + name + ")"
	}
	for i, line := range rows {
		var row admin.AuditRow
		if err := json.Unmarshal(line, &row); err != nil {
			return fmt.Errorf("the response contains an item that is no audit row: %w", err)
		}

		row.Actor = named(row.Actor, row.ActorName)
		row.Target = named(row.Target, row.TargetName)
		if row.Kind != "application" {
			row.User = cmp.Or(row.User, row.About.ApplicationName, row.About.ClientID)
		}
		shown, err := json.Marshal(row)
		if err != nil {
			return err
		}
		rows[i] = shown
	}

	return a.out.printTable(rows, []column{
		{"TIME", "time", formatUnixTime}, {"ACTOR", "actor", nil}, {"ACTION", "action", nil}, {"KIND", "kind", nil},
		{"TARGET", "target", nil}, {"FROM", "address", nil}, {"FOR", "user", nil}, {"COUNT", "count", nil}, {"MESSAGE", "message", nil},
	}, "no matching entries")
}

// setMessage makes the command's changes carry a message. A commit's may have several lines, which a header cannot.
func (a *api) setMessage(text string) error {
	isBlank := func(c rune) bool { return unicode.IsSpace(c) || unicode.IsControl(c) }
	a.message = strings.Join(strings.FieldsFunc(text, isBlank), " ")
	if len(a.message) > audit.MaxMessage {
		return usage.Errorf("--message has more than %d bytes; give only a commit's hash and subject", audit.MaxMessage)
	}
	return nil
}

func newAuditExportCommand(c console, dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "export [FILE]", Short: "Export the audit log, one entry per line, oldest first",
		Example: "  keyraft audit export audit-$(date +%F).ndjson\n  keyraft audit export --kind client --since 2026-12-01T00:00:00Z",
		Args:    cobra.MaximumNArgs(1),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			to, err := c.findOutFile(append(args, "-")[0])
			if err != nil {
				return err
			}
			err = to.write(0o600, func(w io.Writer) error { return api.exportAuditLog(cmd, w) })
			if err != nil || !api.out.json || to.stdout != nil {
				return err
			}
			return api.out.value(map[string]string{"file": args[0]})
		}),
	}
	addAuditFilters(cmd)
	return cmd
}

func (a *api) exportAuditLog(cmd *cobra.Command, to io.Writer) error {
	resp, err := a.openDownload(cmd.Context(), withAuditFilters(cmd, admin.ExportAudit(nil).Request))
	if err != nil {
		return err
	}
	defer resp.release()
	if _, err := io.Copy(to, resp.Body); err != nil {
		return fmt.Errorf("the download of the audit log was interrupted (%w); try again", err)
	}
	return nil
}

func newAuditVerifyCommand(c console, dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "verify [FILE]", Short: "Verify that no audit log row was changed, removed or inserted",
		Long: `Verify the cluster's audit log or an exported file. If a row was tampered with, the command
reports the first such row and exits with code 1. Store the last hash in another system: as
long as that row has the same hash, the log is unchanged up to that row.

A reader cannot verify a row in which a webhook's URL is hidden from her. The command then
checks all other rows, says so, and exits with code 1 too.`,
		Example: "  keyraft audit verify\n  keyraft audit verify audit-2026-12-19.ndjson", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}

			if len(args) == 1 && args[0] == "-" {
				return verifyAuditLog(out, textfile.NewReader(c.In))
			}
			if len(args) == 1 {
				f, err := os.Open(args[0])
				if err != nil {
					return usage.Errorf("%v", err)
				}
				defer func() { _ = f.Close() }() // only read
				return verifyAuditLog(out, textfile.NewReader(f))
			}

			api, err := dial(cmd)
			if err != nil {
				return err
			}
			from, to := io.Pipe()
			go func() { _ = to.CloseWithError(api.exportAuditLog(cmd, to)) }() // ends with the reader
			defer func() { _ = from.Close() }()
			return verifyAuditLog(out, from)
		},
	}
}

func verifyAuditLog(out printer, in io.Reader) error {
	v, err := audit.Verify(in)
	switch {
	case err != nil:
		return err
	case out.json:
		return out.value(map[string]any{"rows": v.Rows, "first": v.First, "last": v.Last, "hash": v.Hash})
	case v.Rows == 0:
		return out.write("the log is empty\n")
	}
	return out.write(fmt.Sprintf("%d rows verified, %d to %d\nlast hash: %s\n", v.Rows, v.First, v.Last, v.Hash))
}
