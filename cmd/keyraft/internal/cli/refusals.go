package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

const (
	noRefusals    = "no node remembers such a refusal; older ones are in the logs of the nodes and gateways"
	nodeIsMissing = "A node did not answer, so what it has seen is missing.\n"
)

// refusalColumns is the table of one tenant's refusals.
var refusalColumns = []column{
	{"TIME", "at_ms", formatUnixMillis}, {"REQUEST ID", "request_id", nil}, {"CLIENT", "client_id", nil}, {"USER", "user", nil},
	{"GRANT", "grant_type", nil}, {"ROUTE", "route", nil}, {"GATEWAY", "gateway", nil}, {"API", "api", nil},
	{"FROM", "remote", nil}, {"CAUSE", "cause", nil},
}

type refusalList struct {
	Items    []json.RawMessage `json:"items"`
	Complete bool              `json:"complete"`
}

func newRefusalsCommand(dial dialer) *cobra.Command {
	var params admin.ListRefusalsParams
	cmd := &cobra.Command{
		Use:   "refusals [REQUEST-ID]",
		Short: "Show why recent requests were refused",
		Long: `Show the requests that nodes and gateways have recently refused, with their true causes, newest
first. The request ID is in the X-Request-Id header of each refusal. With the cluster's admin
token, it is found in any tenant. The plain list leaves out the mistakes of administrators and
developers, whose errors have told them everything.`,
		Example: "  keyraft refusals\n  keyraft refusals --client orders\n  keyraft refusals 5f0c2a9be1d4-0000002a",
		Args:    requireArgs("[REQUEST-ID]"),
		RunE: dial.withAPI(func(cmd *cobra.Command, node *api, args []string) error {
			if params.Limit < 1 {
				return usage.Errorf("--limit %d is below 1", params.Limit)
			}
			if len(args) > 0 {
				params.RequestID = args[0]
			}

			list := admin.ListRefusals(&params)
			list.Query.Set("consistency", "stale") // refusals matter most when there is no leader
			return node.run(cmd.Context(), list, func(a *api, answer json.RawMessage) error {
				return printRefusals(a.out, answer, &params)
			})
		}),
	}

	cmd.Flags().StringVar(&params.ClientID, "client", "", "only the refusals of this client")
	cmd.Flags().BoolVar(&params.AllTenants, "all-tenants", false, "include all tenants, and requests that belong to none")
	cmd.Flags().IntVar(&params.Limit, "limit", 50, "maximum number of refusals to show")
	addClientFlags(cmd)
	return cmd
}

func printRefusals(out printer, answer json.RawMessage, asked *admin.ListRefusalsParams) error {
	var list refusalList
	err := json.Unmarshal(answer, &list)
	switch {
	case err != nil:
		return fmt.Errorf("the response is not a list of refusals: %w", err)
	case out.json:
		return out.printJSON(answer)
	case asked.RequestID != "" && len(list.Items) == 1:
		err = printRefusal(out, list.Items[0])
	case asked.RequestID != "" || asked.AllTenants:
		err = out.printTable(list.Items, slices.Insert(slices.Clone(refusalColumns), 2, column{"TENANT", "tenant", nil}), noRefusals)
	default:
		err = out.printTable(list.Items, refusalColumns, noRefusals)
	}
	if err != nil || list.Complete {
		return err
	}
	return out.write(nodeIsMissing)
}

// printRefusal prints all fields of one refusal, in alphabetical order.
func printRefusal(out printer, item json.RawMessage) error {
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(item, &fields); err != nil || fields == nil {
		return errors.New("the response is not a list of refusals")
	}
	fields["at"] = strconv.AppendQuote(nil, formatUnixMillis(fields["at_ms"]))
	delete(fields, "at_ms")
	text, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	return out.printObject(text)
}

func formatUnixMillis(value json.RawMessage) string {
	var at int64
	if json.Unmarshal(value, &at) != nil {
		return "-"
	}
	return time.UnixMilli(at).UTC().Format(time.RFC3339)
}

func newClientUsageCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "usage CLIENT",
		Short:   "Show a client's use, when each secret was last used, and its recent failures",
		Example: "  keyraft client usage orders",
		Args:    requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.GetClientUsage(args[0]), printClientUsage)
		}),
	}
}

func printClientUsage(a *api, answer json.RawMessage) error {
	if a.out.json {
		return a.out.printJSON(answer)
	}
	var use struct {
		LastUsedAt        json.RawMessage `json:"last_used_at"`
		Tokens, Refused   uint64
		Secrets, Refusals []json.RawMessage
		Complete          bool
	}
	if err := json.Unmarshal(answer, &use); err != nil {
		return fmt.Errorf("the response is not the use of a client: %w", err)
	}
	head := fmt.Sprintf("last used      %s\nlast 24 hours  %d issued, %d refused\n", formatUnixTime(use.LastUsedAt), use.Tokens, use.Refused)
	if !use.Complete {
		head += nodeIsMissing
	}
	secretColumns := []column{
		{"SECRET", "state", nil}, {"CREATED", "created_at", formatUnixTime},
		{"EXPIRES", "expires_at", formatUnixTime}, {"LAST USED", "last_used_at", formatUnixTime},
	}
	return errors.Join(
		a.out.write(head+"\n"), a.out.printTable(use.Secrets, secretColumns, "no secrets"),
		a.out.write("\n"), a.out.printTable(use.Refusals, refusalColumns, "no recent refusals"))
}
