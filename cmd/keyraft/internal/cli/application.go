package cli

import (
	"encoding/json"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

const applicationsPath = "/devportal/v1/applications"

// newApplicationCommand builds "keyraft application", which manages developers' applications and their keys.
func newApplicationCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("application", "Manage applications and their keys at any key manager", "  keyraft application list",
		newApplicationCreateCommand(dial), newApplicationListCommand(dial), newApplicationGetCommand(dial), newApplicationUpdateCommand(dial), newApplicationDeleteCommand(c, dial),
		newApplicationAcceptCommand(dial), newApplicationManagersCommand(dial), newApplicationKeyCommand(c, dial), newPendingChangesCommand(c, dial), newReconcileCommand(c, dial))
	cmd.Long = `Manage applications and their keys at any key manager.

--token accepts a developer's access token with the scope keyraft:applications, or an admin
token. An admin token gives access to all applications of the tenant. See
docs/guides/applications/applications.md.`
	addClientFlags(cmd)
	return cmd
}

func applicationPath(id string, rest ...string) string {
	path := applicationsPath + "/" + url.PathEscape(id)
	for _, r := range rest {
		path += "/" + url.PathEscape(r)
	}
	return path
}

// newCallCommand builds a "keyraft application" subcommand that sends the API request returned by ask. args
// names the positional arguments. The subcommand prints the response, or sentence if the response is empty.
func newCallCommand(dial dialer, use, short, example string, args []string, sentence string, ask func(cmd *cobra.Command, args []string) (request, error)) *cobra.Command {
	text := use
	for _, a := range args {
		text += " " + a
	}
	return &cobra.Command{
		Use: text, Short: short, Example: "  keyraft application " + example, Args: requireArgs(args...),
		RunE: runRequest(dial, ask, func(api *api, answer json.RawMessage) error { return api.printResult(answer, sentence) }),
	}
}

// runRequest returns a cobra RunE function that makes one API call. It builds the request with ask and prints
// the response with show.
func runRequest(dial dialer, ask func(cmd *cobra.Command, args []string) (request, error), show func(api *api, answer json.RawMessage) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		r, err := ask(cmd, args)
		if err != nil {
			return err
		}
		api, err := dial(cmd)
		if err != nil {
			return err
		}
		answer, err := api.call(cmd.Context(), r)
		if err != nil {
			return err
		}
		return show(api, answer)
	}
}

// applicationFlags holds the flags that set the fields of an application.
type applicationFlags struct {
	name, description, owner string
	groups, tenants, labels  []string
}

func (f *applicationFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.description, "description", "", "description of the application (description)")
	fl.StringVar(&f.owner, "owner", "", "user id of the new owner; administrators only (owner)")
	fl.StringSliceVar(&f.groups, "group", nil, "groups whose members have the same rights as the owner (groups)")
	fl.StringSliceVar(&f.tenants, "share-with", nil, "other tenants that also issue tokens for the application's clients; each must accept the share unless the cluster operator creates it (tenants)")
	fl.StringArrayVar(&f.labels, "attribute", nil, "custom attribute as NAME=VALUE (attributes)")
}

func (f *applicationFlags) requestFields(cmd *cobra.Command) (map[string]any, error) {
	m := map[string]any{}
	for _, t := range []struct {
		flag, member string
		value        any
	}{{"name", "name", f.name}, {"description", "description", f.description}, {"owner", "owner", f.owner}, {"group", "groups", f.groups}, {"share-with", "tenants", f.tenants}} {
		if cmd.Flags().Changed(t.flag) {
			m[t.member] = t.value
		}
	}
	if cmd.Flags().Changed("attribute") {
		labels := map[string]any{}
		if err := setFields(labels, f.labels, "cost-centre=42"); err != nil {
			return nil, err
		}
		for name, value := range labels {
			if raw, ok := value.(json.RawMessage); ok {
				labels[name] = string(raw) // attributes are always strings, even if they look like JSON
			}
		}
		m["attributes"] = labels
	}
	return m, nil
}

func newApplicationCreateCommand(dial dialer) *cobra.Command {
	var f applicationFlags
	cmd := newCallCommand(dial, "create", "Create an application", "create Orders --description \"Sells things\"", []string{"NAME"}, "", func(cmd *cobra.Command, args []string) (request, error) {
		m, err := f.requestFields(cmd)
		if err != nil {
			return request{}, err
		}
		m["name"] = args[0]
		return request{method: "POST", path: applicationsPath, body: m}, nil
	})
	f.add(cmd)
	return cmd
}

func newApplicationListCommand(dial dialer) *cobra.Command {
	return newListCommand(dial, "application", applicationsPath, []column{
		{"ID", "id", nil}, {"NAME", "name", nil}, {"OWNER", "owner", nil}, {"SHARED WITH", "tenants", nil}, {"OWNER TENANT", "owner_tenant", nil}, {"CREATED", "created_at", formatUnixTime},
	})
}

func newApplicationGetCommand(dial dialer) *cobra.Command {
	return newCallCommand(dial, "get", "Show one application", "get ID", []string{"ID"}, "", func(_ *cobra.Command, args []string) (request, error) {
		return request{method: "GET", path: applicationPath(args[0])}, nil
	})
}

func newApplicationUpdateCommand(dial dialer) *cobra.Command {
	var f applicationFlags
	cmd := newCallCommand(dial, "update", "Update the given fields of an application", "update ID --description \"Sells more\"", []string{"ID"}, "", func(cmd *cobra.Command, args []string) (request, error) {
		m, err := f.requestFields(cmd)
		if err == nil && len(m) == 0 {
			err = usage.Errorf("nothing to change; set at least one field; see --help")
		}
		return request{method: "PATCH", path: applicationPath(args[0]), body: m}, err
	})
	f.add(cmd)
	cmd.Flags().StringVar(&f.name, "name", "", "name of the application (name)")
	return cmd
}

func newApplicationAcceptCommand(dial dialer) *cobra.Command {
	return newCallCommand(dial, "accept", "Accept an application that another tenant shares with this one", "accept ID --tenant acme", []string{"ID"}, "", func(_ *cobra.Command, args []string) (request, error) {
		return request{method: "POST", path: applicationPath(args[0], "accept")}, nil
	})
}

// withConfirmation makes cmd ask for confirmation before it runs. "what" is the warning to print first.
func withConfirmation(c console, cmd *cobra.Command, what string) *cobra.Command {
	ask := new(confirmation)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := ask.promptUser(c, fixedText(what)); err != nil {
			return err
		}
		return run(cmd, args)
	}
	cmd.Example += " --yes"
	ask.add(cmd)
	return cmd
}

func newApplicationDeleteCommand(c console, dial dialer) *cobra.Command {
	return withConfirmation(c, newCallCommand(dial, "delete", "Delete an application and its keys, or stop sharing it with this tenant", "delete ID", []string{"ID"}, "deleted", func(_ *cobra.Command, args []string) (request, error) {
		return request{method: "DELETE", path: applicationPath(args[0])}, nil
	}), "Deleting the application immediately invalidates its clients and their tokens, here and at every key manager.")
}

func newApplicationManagersCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "key-managers ID", Short: "List the key managers where you may get keys", Example: "  keyraft application key-managers ID", Args: requireArgs("ID"),
		RunE: runList(dial, func(args []string) string { return applicationPath(args[0], "key-managers") }, []column{{"NAME", "name", nil}, {"TYPE", "type", nil}, {"ISSUER", "issuer", nil}, {"GRANTS", "grant_types", nil}, {"CAN", "abilities", nil}}, "your roles do not allow any key manager"),
	}
}

func newPendingChangesCommand(c console, dial dialer) *cobra.Command {
	const path = "/admin/v1/pending-changes"
	at := func(args []string, rest string) string {
		return path + "/" + url.PathEscape(args[0]) + "/" + url.PathEscape(args[1]) + rest
	}
	list := &cobra.Command{
		Use: "list", Short: "List the changes that have not reached their key manager yet", Example: "  keyraft application pending-changes list", Args: requireArgs(),
		RunE: runList(dial, func([]string) string { return path }, []column{{"APPLICATION", "application", nil}, {"KEY", "key", nil}, {"KEY MANAGER", "key_manager", nil}, {"ACTION", "action", nil}, {"TRIED", "attempts", nil}, {"NEXT", "next_at", formatUnixTime}, {"ERROR", "error", nil}}, "no pending changes"),
	}
	names := []string{"APPLICATION", "KEY"}
	return newParentCommand("pending-changes", "List, retry and drop changes that have not reached their key manager", "  keyraft application pending-changes list", list,
		newCallCommand(dial, "retry", "Retry a pending change now", "pending-changes retry APPLICATION KEY", names, "done", func(_ *cobra.Command, args []string) (request, error) {
			return request{method: "POST", path: at(args, "/retry")}, nil
		}),
		withConfirmation(c, newCallCommand(dial, "drop", "Discard a pending change", "pending-changes drop APPLICATION KEY", names, "forgotten", func(_ *cobra.Command, args []string) (request, error) {
			return request{method: "DELETE", path: at(args, "")}, nil
		}), "The change will never be sent. Anything left at the key manager stays there."))
}

const notRepaired = "differences could not be repaired"

func newReconcileCommand(c console, dial dialer) *cobra.Command {
	var repair bool
	ask := new(confirmation)
	cmd := &cobra.Command{
		Use: "reconcile KEY-MANAGER", Short: "Find clients that exist only in Keyraft or only at the key manager",
		Long: `Find keys whose client no longer exists at the key manager, and orphaned clients: clients
that Keyraft created there but that belong to no key. --repair marks such keys as failed, so
developers can create them again, and deletes orphaned clients. Other clients are not
changed.`,
		Example: "  keyraft application reconcile keycloak\n  keyraft application reconcile keycloak --repair --yes", Args: requireArgs("KEY-MANAGER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := request{method: "GET", path: "/admin/v1/key-managers/" + url.PathEscape(args[0]) + "/reconcile"}
			if repair {
				if err := ask.promptUser(c, fixedText("Repairing deletes the orphaned clients that Keyraft created at "+oneLine(args[0])+".")); err != nil {
					return err
				}
				r.method = "POST"
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			answer, err := api.call(cmd.Context(), r)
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
			if err := api.out.printTable(found.Items, []column{{"ONLY", "only", nil}, {"CLIENT ID", "consumer_key", nil}, {"CLIENT", "client_name", nil}, {"APPLICATION", "application", nil}, {"KEY", "key", nil}, {"REPAIRED", "repaired", nil}, {"ERROR", "error", nil}}, same); err != nil {
				return err
			}
			return failedLines(found.Items, notRepaired, failed)
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "repair the differences")
	ask.add(cmd)
	return cmd
}
