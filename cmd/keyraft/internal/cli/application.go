package cli

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newApplicationCommand builds "keyraft application", which manages developers' applications and their keys.
func newApplicationCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("application", "Manage applications and their keys at any key manager", "  keyraft application list",
		newApplicationCreateCommand(dial), newApplicationListCommand(dial), newApplicationGetCommand(dial),
		newApplicationUpdateCommand(dial), newApplicationDeleteCommand(dial), newApplicationAcceptCommand(dial),
		newApplicationManagersCommand(dial), newApplicationKeyCommand(dial), newPendingChangesCommand(c, dial),
		newReconcileCommand(c, dial))
	cmd.Long = `Manage applications and their keys at any key manager.

--token accepts a developer's access token with the scope keyraft:applications, or an admin
token. An admin token gives access to all applications of the tenant. See
docs/guides/applications/applications.md.`
	addClientFlags(cmd)
	return cmd
}

// applicationRequest returns a request to the developers' API, which package admin does not cover.
func applicationRequest(method string, body any, segments ...string) admin.Request {
	path := "/devportal/v1/applications"
	for _, segment := range segments {
		path += "/" + url.PathEscape(segment)
	}
	return admin.Request{Method: method, Path: path, Body: body}
}

// requestBuilder returns the request that a command's flags and arguments describe.
type requestBuilder func(cmd *cobra.Command, args []string) (admin.Operation, error)

// newCallCommand builds a "keyraft application" subcommand that sends one request. use is its name, followed by the
// names of its arguments.
func newCallCommand(dial dialer, use, short, example string, show view, build requestBuilder) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: "  keyraft application " + example, Args: requireArgs(strings.Fields(use)[1:]...),
		RunE: runRequest(dial, build, show),
	}
}

// runRequest returns a function that builds one request, sends it and prints the response.
func runRequest(dial dialer, build requestBuilder, show view) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		op, err := build(cmd, args)
		if err != nil {
			return err
		}
		return dial.run(cmd, op, show)
	}
}

// applicationFlags holds the flags that set the fields of an application.
type applicationFlags struct {
	name, description, owner string
	groups, tenants, labels  []string
	set                      []string
	enabled                  bool
}

func (f *applicationFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.description, "description", "", "description of the application (description)")
	fl.StringVar(&f.owner, "owner", "", "name or ID of the new owner; administrators only (owner)")
	fl.BoolVar(&f.enabled, "enabled", true, "set to false to end its tokens, and to suspend its clients and API keys; administrators only, but a developer can enable what she has undeleted (enabled)")
	fl.StringSliceVar(&f.groups, "group", nil, "groups whose members manage its keys and subscriptions (groups)")
	fl.StringSliceVar(&f.tenants, "share-with", nil, "other tenants that also issue tokens for the application's clients; each must accept the share unless the cluster operator creates it (tenants)")
	fl.StringArrayVar(&f.labels, "attribute", nil, "custom attribute as NAME=VALUE (attributes)")
	fl.StringArrayVar(&f.set, "set", nil, setHelp)
}

func (f *applicationFlags) requestFields(cmd *cobra.Command) (map[string]any, error) {
	m := map[string]any{}
	setChangedFields(cmd, m, []flagField{
		{"name", "name", f.name}, {"description", "description", f.description}, {"owner", "owner", f.owner},
		{"group", "groups", f.groups}, {"share-with", "tenants", f.tenants}, {"enabled", "enabled", f.enabled},
	})
	if cmd.Flags().Changed("attribute") {
		labels := map[string]any{}
		if err := setFields(labels, f.labels, nil, "cost-centre=42"); err != nil {
			return nil, err
		}
		for name, value := range labels {
			if raw, ok := value.(json.RawMessage); ok {
				labels[name] = string(raw) // attributes are always strings, even if they look like JSON
			}
		}
		m["attributes"] = labels
	}
	var schema struct {
		Name        string   `json:"name"`
		Description string   `json:"description"`
		Groups      []string `json:"groups"`
		Tenants     []string `json:"tenants"`
	}
	return m, setFields(m, f.set, schema, "access_token_format=opaque")
}

func newApplicationCreateCommand(dial dialer) *cobra.Command {
	var f applicationFlags
	build := func(cmd *cobra.Command, args []string) (admin.Operation, error) {
		m, err := f.requestFields(cmd)
		if err != nil {
			return nil, err
		}
		m["name"] = args[0]
		return applicationRequest("POST", m), nil
	}
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create an application", Args: requireArgs("NAME"),
		Example: `  keyraft application create Orders --description "Sells things"`,
		RunE:    runReviewedRequest(dial, build, "", asResult("")),
	}
	f.add(cmd)
	return cmd
}

func newApplicationListCommand(dial dialer) *cobra.Command {
	return newListCommand(dial, "application", applicationRequest("GET", nil), []column{
		{"ID", "id", nil}, {"NAME", "name", nil}, {"OWNER", "owner", nil}, {"SHARED WITH", "tenants", nil},
		{"OWNER TENANT", "owner_tenant", nil}, {"ENABLED", "enabled", nil}, {"SUSPENDED", "suspended", nil},
		{"CREATED", "created_at", formatUnixTime},
	}, listFilter{"suspended", "show only applications that get no tokens, because they are disabled or have no enabled owner and no group"})
}

func newApplicationGetCommand(dial dialer) *cobra.Command {
	return newCallCommand(dial, "get APPLICATION", "Show one application", "get Orders", asApplication,
		func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return applicationRequest("GET", nil, args[0]), nil
		})
}

func newApplicationUpdateCommand(dial dialer) *cobra.Command {
	var f applicationFlags
	build := func(cmd *cobra.Command, args []string) (admin.Operation, error) {
		m, err := f.requestFields(cmd)
		if err != nil {
			return nil, err
		}
		if len(m) == 0 {
			return nil, usage.Errorf("nothing to change; set at least one field; see --help")
		}
		return applicationRequest("PATCH", m, args[0]), nil
	}

	cmd := &cobra.Command{
		Use: "update APPLICATION", Short: "Update the given fields of an application", Args: requireArgs("APPLICATION"),
		Example: "  keyraft application update Orders --description \"Sells more\"",
		RunE:    runReviewedRequest(dial, build, "", asApplication),
	}
	f.add(cmd)
	cmd.Flags().StringVar(&f.name, "name", "", "name of the application (name)")
	return cmd
}

func newApplicationAcceptCommand(dial dialer) *cobra.Command {
	return newCallCommand(dial, "accept APPLICATION", "Accept an application that another tenant shares with this one", "accept Orders --tenant acme", asResult(""),
		func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return applicationRequest("POST", nil, args[0], "accept"), nil
		})
}

// withConfirmation makes cmd ask for confirmation before it runs. "what" is the warning to print first.
func withConfirmation(c console, cmd *cobra.Command, what string) *cobra.Command {
	prompt := new(confirmation)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := prompt.confirm(c, what); err != nil {
			return err
		}
		return run(cmd, args)
	}
	cmd.Example += " --yes"
	prompt.add(cmd)
	return cmd
}

func newApplicationDeleteCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "delete APPLICATION", Short: "Delete an application and its keys, or stop sharing it with this tenant",
		Example: "  keyraft application delete Orders --yes", Args: requireArgs("APPLICATION"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			const consequence = "Deleting the application immediately invalidates its clients and their tokens, here and at every key manager. " +
				"Its keys at other key managers do not come back if you undelete it."
			return api.deleteToBin(cmd, state.BinApplication, args[0], nil, consequence)
		}),
	}
}

func newApplicationManagersCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "key-managers APPLICATION",
		Short:   "List the key managers where you may get keys",
		Example: "  keyraft application key-managers Orders",
		Args:    requireArgs("APPLICATION"),
		RunE: runListFor(dial, func(args []string) admin.Operation { return applicationRequest("GET", nil, args[0], "key-managers") }, []column{
			{"NAME", "name", nil}, {"TYPE", "type", nil}, {"ISSUER", "issuer", nil}, {"GRANTS", "grant_types", nil},
			{"TOKEN PARAMETERS", "token_parameters", nil}, {"CANNOT", "abilities", formatLimits},
		}, "your roles do not allow any key manager"),
	}
}

// formatLimits shows what a key manager with the given abilities cannot do for a developer.
func formatLimits(abilities json.RawMessage) string {
	var has, limits []string
	_ = json.Unmarshal(abilities, &has) // anything else counts as none
	for _, limit := range [...]struct{ ability, text string }{
		{"secrets", "keep two secrets"}, {"rotate_secret", "promise a new secret"},
		{"add_scopes", "add an API's scopes"}, {"add_audiences", "add an API's audience"},
	} {
		if !slices.Contains(has, limit.ability) {
			limits = append(limits, limit.text)
		}
	}
	return cmp.Or(strings.Join(limits, ", "), "-")
}

func newPendingChangesCommand(c console, dial dialer) *cobra.Command {
	list := &cobra.Command{
		Use:     "list",
		Short:   "List the changes that have not reached their key manager yet",
		Example: "  keyraft application pending-changes list",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListPendingChanges(nil), []column{
			{"APPLICATION", "application", nil}, {"KEY", "key", nil}, {"KEY MANAGER", "key_manager", nil}, {"ACTION", "action", nil},
			{"TRIED", "attempts", nil}, {"NEXT", "next_at", formatUnixTime}, {"ERROR", "error", nil},
		}, "no pending changes"),
	}
	retry := newCallCommand(dial, "retry APPLICATION KEY", "Retry a pending change now", "pending-changes retry APPLICATION KEY",
		asResult("done"), func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return admin.RetryPendingChange(args[0], args[1]), nil
		})
	drop := newCallCommand(dial, "drop APPLICATION KEY", "Discard a pending change", "pending-changes drop APPLICATION KEY",
		asResult("forgotten"), func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return admin.DropPendingChange(args[0], args[1]), nil
		})
	return newParentCommand("pending-changes", "List, retry and drop changes that have not reached their key manager", "  keyraft application pending-changes list",
		list, retry, withConfirmation(c, drop, "The change will never be sent. Anything left at the key manager stays there."))
}

const notRepaired = "differences could not be repaired"

func newReconcileCommand(c console, dial dialer) *cobra.Command {
	var repair bool
	prompt := new(confirmation)
	cmd := &cobra.Command{
		Use: "reconcile KEY-MANAGER", Short: "Find clients that exist only in Keyraft or only at the key manager",
		Long: `Find keys whose client no longer exists at the key manager, and orphaned clients: clients
that Keyraft created there but that belong to no key. --repair marks such keys as failed, so
developers can create them again, and deletes orphaned clients. Other clients are not
changed.`,
		Example: "  keyraft application reconcile keycloak\n  keyraft application reconcile keycloak --repair --yes",
		Args:    requireArgs("KEY-MANAGER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			call := admin.CompareKeyManager(args[0])
			if repair {
				if err := prompt.confirm(c, "Repairing deletes the orphaned clients that Keyraft created at "+oneLine(args[0])+"."); err != nil {
					return err
				}
				call = admin.RepairKeyManager(args[0])
			}

			api, err := dial(cmd)
			if err != nil {
				return err
			}
			answer, err := api.send(cmd.Context(), call)
			if err != nil {
				return err
			}
			var found struct {
				Items     []json.RawMessage `json:"items"`
				BothSides bool              `json:"both_sides"`
			}
			if err := json.Unmarshal(answer, &found); err != nil {
				return err
			}

			failed := func(line reportStatus) bool { return line.Error != "" }
			if api.out.json {
				if err := api.out.printObject(answer); err != nil {
					return err
				}
				return failedLines(found.Items, notRepaired, failed)
			}

			same := "both sides have the same clients"
			if !found.BothSides {
				same = "every key has its client at the key manager"
				cmd.PrintErrln("note: this key manager cannot list its clients, so orphaned clients are not detected")
			}
			columns := []column{
				{"ONLY", "only", nil}, {"CLIENT ID", "consumer_key", nil}, {"CLIENT", "client_name", nil}, {"APPLICATION", "application", nil},
				{"KEY", "key", nil}, {"REPAIRED", "repaired", nil}, {"ERROR", "error", nil},
			}
			if err := api.out.printTable(found.Items, columns, same); err != nil {
				return err
			}
			return failedLines(found.Items, notRepaired, failed)
		},
	}

	cmd.Flags().BoolVar(&repair, "repair", false, "repair the differences")
	prompt.add(cmd)
	return cmd
}
