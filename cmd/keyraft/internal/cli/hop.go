package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newHopCommand builds "keyraft hop", which edits the field hops of clients.
func newHopCommand(dial dialer) *cobra.Command {
	cmd := newParentCommand("hop", "Let a service call the next API for its caller", "  keyraft hop list",
		newHopCreateCommand(dial), newHopListCommand(dial), newHopDeleteCommand(dial))
	addClientFlags(cmd)
	return cmd
}

// hop is one hop of a client. In flags, an API may be left out.
type hop struct {
	ClientID string `json:"client_id,omitempty"` // only in lists
	From     string `json:"from"`
	FromAPI  string `json:"from_api,omitempty"`
	To       string `json:"to"`
	ToAPI    string `json:"to_api,omitempty"`
}

// clientWithHops is what these commands read of a client.
type clientWithHops struct {
	ClientID string `json:"client_id"`
	Hops     []hop  `json:"hops"`
}

func (h *hop) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&h.From, "from", "", "the scope that the caller's token needs")
	f.StringVar(&h.To, "to", "", "the scope of the new token")
	f.StringVar(&h.FromAPI, "from-api", "", "the API that the client serves, if several use the scope of --from")
	f.StringVar(&h.ToAPI, "to-api", "", "the API that the new token is for, if several use the scope of --to")
}

func (h *hop) check() error {
	if h.From == "" || h.To == "" {
		return usage.Errorf("a hop needs both scopes, as in --from orders:write --to pay:charge")
	}
	return nil
}

func (h *hop) matches(stored hop) bool {
	return h.From == stored.From && h.To == stored.To &&
		cmp.Or(h.FromAPI, stored.FromAPI) == stored.FromAPI && cmp.Or(h.ToAPI, stored.ToAPI) == stored.ToAPI
}

func newHopCreateCommand(dial dialer) *cobra.Command {
	var h hop
	cmd := &cobra.Command{
		Use:   "create CLIENT",
		Short: "Allow a client to exchange a caller's scope for one of the next API",
		Long: `Allow a service's client to exchange a caller's token that has one scope for a token with a
scope of the next API. It needs no other setting, no subscription and no consent. The user still
needs the roles of that scope. Gateways then pass the caller's token on to the service.`,
		Example: "  keyraft hop create orders --from orders:write --to pay:charge\n" +
			"  keyraft hop create orders --from orders:write --to pay:charge --to-api pay-v2",
		Args: requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if err := h.check(); err != nil {
				return err
			}
			stored, err := api.changeHops(cmd.Context(), args[0], func(hops []hop) ([]hop, error) { return append(hops, h), nil })
			if err != nil {
				return err
			}
			i := slices.IndexFunc(stored, h.matches)
			if i < 0 {
				return fmt.Errorf("the hop was removed in the meantime; look at 'keyraft hop list %s'", shellWord(args[0]))
			}

			made := stored[i]
			if made.ClientID = args[0]; api.out.json {
				return api.out.value(made)
			}
			return api.printSummary(nil, fmt.Sprintf("%s may now exchange a caller's %s at the API %s for %s at the API %s",
				made.ClientID, made.From, made.FromAPI, made.To, made.ToAPI))
		}),
	}
	h.addFlags(cmd)
	return cmd
}

func newHopDeleteCommand(dial dialer) *cobra.Command {
	var h hop
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "delete CLIENT",
		Short: "Remove a hop, and revoke its tokens",
		Long:  "Remove a hop. That revokes the tokens that the client has got by it, and all that were exchanged from them.",
		Example: "  keyraft hop delete orders --from orders:write --to pay:charge\n" +
			"  keyraft hop delete orders --from orders:write --to pay:charge --wait gateways --yes",
		Args: requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			timeout, err := parseWaitFlags(wait.target, wait.timeout)
			if err := cmp.Or(h.check(), err); err != nil {
				return err
			}
			if err := api.confirmChanges(admin.AccessChanges{}, "Removing the hop revokes its tokens."); err != nil {
				return err
			}

			_, err = api.changeHops(cmd.Context(), args[0], func(hops []hop) ([]hop, error) {
				if !slices.ContainsFunc(hops, h.matches) {
					return nil, fmt.Errorf("%s has no such hop; 'keyraft hop list %s' shows those that it has", oneLine(args[0]), shellWord(args[0]))
				}
				return slices.DeleteFunc(hops, h.matches), nil
			})
			switch {
			case err != nil:
				return err
			case wait.isSet():
				return api.run(cmd.Context(), admin.GetReceipt(&admin.GetReceiptParams{Timeout: timeout}), asReceipt(true, ""))
			}
			return api.printResult(nil, "removed the hop, and revoked its tokens")
		}),
	}
	h.addFlags(cmd)
	wait.add(cmd)
	return cmd
}

// changeHops replaces a client's hops by the result of change, and returns them as stored. It undoes no concurrent update.
func (a *api) changeHops(ctx context.Context, id string, change func([]hop) ([]hop, error)) ([]hop, error) {
	for attempt := 1; ; attempt++ {
		var client clientWithHops
		var etag string
		read := requestOf(admin.GetClient(id))
		read.etag = &etag
		answer, err := a.callPatiently(ctx, read)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(answer, &client); err != nil {
			return nil, fmt.Errorf("read the client: %w", err)
		}
		hops, err := change(client.Hops)
		if err != nil {
			return nil, err
		}

		var changed clientWithHops
		write := admin.PatchClient(id, admin.ClientPatch{"hops": hops})
		write.IfMatch = etag
		err = a.sendAs(ctx, write, &changed)
		if admin.StatusOf(err) != http.StatusPreconditionFailed || attempt == maxUpdateAttempts {
			return changed.Hops, err
		}
	}
}

func newHopListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list [CLIENT]",
		Short:   "List the hops of a tenant, or of one client",
		Example: "  keyraft hop list\n  keyraft hop list orders --output json",
		Args:    requireArgs("[CLIENT]"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			rows, err := api.listHops(cmd.Context(), args)
			if err != nil {
				return err
			}
			return api.out.printTable(rows, []column{
				{"CLIENT", "client_id", nil}, {"FROM", "from", nil}, {"FROM API", "from_api", nil}, {"TO", "to", nil}, {"TO API", "to_api", nil},
			}, "no hops; create one with 'keyraft hop create'")
		}),
	}
}

// listHops returns the hops of the client in ids, or without one those of all clients.
func (a *api) listHops(ctx context.Context, ids []string) (rows []json.RawMessage, err error) {
	var malformed error
	addClient := func(answer json.RawMessage) bool {
		var client clientWithHops
		malformed = json.Unmarshal(answer, &client)
		for _, h := range client.Hops {
			h.ClientID = client.ClientID
			row, _ := json.Marshal(h) // it has only strings
			rows = append(rows, row)
		}
		return malformed == nil
	}

	if len(ids) == 0 {
		err = a.eachItem(ctx, admin.ListClients(nil), 0, addClient)
		return rows, cmp.Or(err, malformed)
	}
	answer, err := a.send(ctx, admin.GetClient(ids[0]))
	if err != nil {
		return nil, err
	}
	addClient(answer)
	return rows, malformed
}
