package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// keyManagers returns the API path, flags and table columns from which the "keyraft key-manager" subcommands
// are built.
func keyManagers() resourceKind {
	return resourceKind{
		noun: "key manager", use: "key-manager", path: "/admin/v1/key-managers",
		example: "partner --type oidc --issuer https://idp.example --set 'endpoints={\"jwks\":\"https://idp.example/jwks\"}' --set registration=false",
		fields: []resourceFlag{
			{"type", "type", "kind of server; 'keyraft key-manager types' lists them", false},
			{"display-name", "display_name", "name shown to developers", false},
			{"description", "description", "description of the key manager", false},
			{"issuer", "issuer", "the iss of its tokens", false},
			{"grant-type", "grant_types", "grant types that developers may choose; defaults to all", true},
		},
		columns: []column{
			{"NAME", "name", nil}, {"TYPE", "type", nil}, {"ENABLED", "enabled", nil}, {"GLOBAL", "global", nil}, {"ISSUER", "issuer", nil},
		},
		hasUsage: true, forceHelp: "delete the key manager even if APIs or application keys use it",
		warning: "Its tokens are no longer accepted, and application keys at this key manager stop working.",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().Bool("enabled", true, "set to false to reject the key manager's tokens (enabled)")
			cmd.Flags().StringSlice("logout-audience", nil, "clients whose logout tokens count, or * for all (signals)")
			addSignalFlags(cmd)
			addTLSFlags(cmd)
			addPrivateKeyFlags(cmd, "connection.")
			cmd.Flags().StringArray("connection", nil, connectionHelp)
			cmd.Flags().StringArray("set", nil, "any other field, as FIELD=JSON; see docs/guides/apis/add-a-key-manager.md")
		},
		more: setKeyManagerFields,
		explain: func(_ context.Context, _ *api, name string, r request) (string, error) {
			return explainGlobal(name, r.body), nil
		},
	}
}

// explainGlobal returns a warning if the request body makes a key manager global, or "".
func explainGlobal(name string, body any) string {
	var members struct{ Global bool }
	if convertJSON(body, &members) != nil || !members.Global {
		return ""
	}
	return "A global key manager counts in every tenant: all APIs that take every key manager will accept the tokens of " + oneLine(name) + "."
}

// setKeyManagerFields copies --enabled, --set, --connection and the flags for signals into the request body.
func setKeyManagerFields(cmd *cobra.Command, members map[string]any) error {
	if err := cmp.Or(setSignalFields(cmd, members), setTLSFields(cmd, members)); err != nil {
		return err
	}
	if err := setTypedFields(cmd, members, map[string]string{"enabled": "enabled"}); err != nil {
		return err
	}
	pairs, err := cmd.Flags().GetStringArray("set")
	if err != nil {
		return err
	}
	if err := setFields(members, pairs, `registration=false`); err != nil {
		return err
	}
	if pairs, err = cmd.Flags().GetStringArray("connection"); err != nil {
		return err
	}
	fields := map[string]any{}
	err = cmp.Or(setFields(fields, pairs, "client_id=keyraft"), setPrivateKeyFields(cmd, fields))
	if len(fields) > 0 || cmd.Flags().Changed("connection") {
		members["connection"] = fields
	}
	return err
}

const connectionHelp = "connector setting as FIELD=VALUE (connection)"

// newKeyManagerCommand builds "keyraft key-manager", which manages the token issuers that a tenant uses.
func newKeyManagerCommand(c console, dial dialer) *cobra.Command {
	cmd := keyManagers().buildCommand(c, dial)
	cmd.AddCommand(newKeyManagerAddCommand(c, dial), newKeyManagerCheckCommand(c, dial), newKeyManagerScopesCommand(dial),
		newKeyManagerTypesCommand(dial), newKeyManagerPermitCommand(c, dial), newKeyManagerSwitchCommand(c, dial, "enable"),
		newKeyManagerSwitchCommand(c, dial, "disable"), newNotifyCredentialCommand(dial), newSignalsCommand(dial, keyManagers()))
	cmd.Long = `Manage the key managers of a tenant. A key manager is an authorization server whose tokens
the tenant accepts and where developers get keys. The built-in key manager is called
resident.

Start with 'keyraft key-manager add NAME URL', which reads the server's discovery document.
Then test it with 'keyraft key-manager check NAME'. See docs/guides/apis/add-a-key-manager.md.`
	return cmd
}

func newKeyManagerAddCommand(c console, dial dialer) *cobra.Command {
	var kind string
	var connection, more []string
	var check bool
	cmd := &cobra.Command{
		Use: "add NAME URL", Short: "Add a key manager from its discovery document",
		Long: `Add a key manager. URL is its issuer or the URL of its discovery document. The settings are
filled in from that document, and any warnings are printed.`,
		Example: "  keyraft key-manager add partner https://idp.example/realms/main --type keycloak \\\n    --connection client_id=keyraft --connection client_secret=\"$SECRET\"",
		Args:    requireArgs("NAME", "URL"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			discovery := map[string]any{"url": args[1]}
			if kind != "" {
				discovery["type"] = kind
			}
			if err := cmp.Or(setFields(discovery, more, "registration=false"), setTLSFields(cmd, discovery)); err != nil {
				return err
			}
			fields := map[string]any{}
			_ = convertJSON(discovery["connection"], &fields) // from --set; the answer leaves out its private key
			if fields == nil {
				fields = map[string]any{}
			}
			if err := cmp.Or(setFields(fields, connection, "client_id=keyraft"), setPrivateKeyFields(cmd, fields)); err != nil {
				return err
			}
			answer, err := api.send(cmd.Context(), admin.DiscoverKeyManager(discovery))
			if err != nil {
				return err
			}
			found := map[string]json.RawMessage{}
			warnings := []string{}
			if err := json.Unmarshal(answer, &found); err != nil {
				return err
			}
			if err := json.Unmarshal(found["warnings"], &warnings); err != nil {
				return err
			}
			delete(found, "warnings")
			delete(found, "recognised")
			body := map[string]any{"name": args[0]}
			for name, value := range found {
				body[name] = value
			}
			if len(fields) > 0 {
				body["connection"] = fields
			}
			if key, ok := discovery["client_key"]; ok { // the answer leaves it out
				body["client_key"] = key
			}
			if err := api.io.warnOrAsk(explainGlobal(args[0], body)); err != nil {
				return err
			}
			if answer, err = api.send(cmd.Context(), admin.CreateKeyManager(admin.KeyManagerMembers{}).WithBody(body)); err != nil {
				return err
			}
			for _, w := range warnings {
				cmd.PrintErrln("note: " + oneLine(w))
			}
			if err := api.printResult(answer, "added "+args[0]); err != nil {
				return err
			}
			return offerCheck(c, cmd, api, args[0], check)
		}),
	}
	cmd.Flags().StringVar(&kind, "type", "", "kind of server (type); detected automatically by default")
	cmd.Flags().StringArrayVar(&connection, "connection", nil, connectionHelp)
	cmd.Flags().StringArrayVar(&more, "set", nil, "any other field, as FIELD=JSON")
	cmd.Flags().BoolVar(&check, "check", false, "then run 'keyraft key-manager check'; a terminal asks by default")
	addTLSFlags(cmd)
	addPrivateKeyFlags(cmd, "connection.")
	return cmd
}

// reportStatus holds the JSON fields that show whether one item of a key manager report has failed.
type reportStatus struct {
	Error string `json:"error"`
}

// failedLines returns an error if the callback `failed` is true for any JSON item of a report (lines). The
// error reads "2 of 5 " followed by `what`, and makes the command exit with code 1.
func failedLines(lines []json.RawMessage, what string, failed func(reportStatus) bool) error {
	count := 0
	for _, text := range lines {
		var line reportStatus
		if err := json.Unmarshal(text, &line); err != nil {
			return fmt.Errorf("the response is not a report: %w", err)
		}
		if failed(line) {
			count++
		}
	}
	if count > 0 {
		return fmt.Errorf("%d of %d %s", count, len(lines), what)
	}
	return nil
}

func newKeyManagerScopesCommand(dial dialer) *cobra.Command {
	var push bool
	cmd := &cobra.Command{
		Use: "scopes NAME", Short: "Show which of the tenant's scopes exist at a key manager",
		Long: `Show which of the tenant's scopes exist at a key manager. --push writes all of them to the
key manager, with their roles if it supports binding roles to scopes. Other scopes at the
key manager are not changed.`,
		Example: "  keyraft key-manager scopes partner\n  keyraft key-manager scopes partner --push", Args: requireArgs("NAME"),
	}
	cmd.RunE = runRequest(dial, func(_ *cobra.Command, args []string) (admin.Operation, error) {
		if push {
			return admin.PutScopesAtKeyManager(args[0]), nil
		}
		return admin.ScopesAtKeyManager(args[0]), nil
	}, func(api *api, answer json.RawMessage) error {
		var found struct {
			Items []json.RawMessage `json:"items"`
		}
		if err := json.Unmarshal(answer, &found); err != nil {
			return err
		}
		show := func() error {
			return api.out.printTable(found.Items, []column{
				{"SCOPE", "name", nil}, {"THERE", "there", nil}, {"ERROR", "error", nil},
			}, "the tenant has no scopes")
		}
		if api.out.json {
			show = func() error { return api.out.printObject(answer) }
		}
		if err := show(); err != nil {
			return err
		}
		return failedLines(found.Items, "scopes could not be written there", func(line reportStatus) bool { return line.Error != "" })
	})
	cmd.Flags().BoolVar(&push, "push", false, "write the tenant's scopes to the key manager")
	return cmd
}

func newKeyManagerTypesCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "types",
		Short:   "List the key manager types and their capabilities",
		Example: "  keyraft key-manager types\n  keyraft key-manager types --output json",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListConnectors(), []column{
			{"TYPE", "type", nil}, {"NAME", "display_name", nil}, {"ABILITIES", "abilities", nil},
		}, "no connectors"),
	}
}
