package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// keyManagers returns the API path, flags and table columns from which the "keyraft key-manager" subcommands
// are built.
func keyManagers() resourceKind {
	return resourceKind{
		noun: "key manager", use: "key-manager", path: "/admin/v1/key-managers",
		schema:  admin.KeyManagerMembers{},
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
		hasUsage: true, forceHelp: "delete the key manager even if APIs, application keys, subscriptions or blocks use it",
		warning: "Its tokens are no longer accepted, and application keys at this key manager stop working.",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().Bool("enabled", true, "set to false to reject the key manager's tokens (enabled)")
			cmd.Flags().StringSlice("logout-audience", nil, "clients whose logout tokens count, or * for all (signals)")
			addSignalFlags(cmd)
			addTLSFlags(cmd)
			addPrivateKeyFlags(cmd, "connection.")
			cmd.Flags().StringArray("connection", nil, connectionHelp)
		},
		more: setKeyManagerFields, explain: explainKeyManagerChange, reviewed: allWrites,
	}
}

// explainKeyManagerChange returns a warning if a request creates a global key manager or makes one refuse tokens, or "".
func explainKeyManagerChange(name string, r request) string {
	var members struct {
		Global       bool
		Enabled      *bool
		ClientClaims json.RawMessage `json:"client_claims"`
		UserClaims   json.RawMessage `json:"user_claims"`
		SubjectClaim json.RawMessage `json:"subject_claim"`
	}
	_ = convertJSON(r.body, &members) // the server refuses other types
	switch {
	case members.Global && r.method != http.MethodPatch:
		return "A global key manager counts in every tenant: all APIs that take every key manager will accept the tokens of " + oneLine(name) + "."
	case members.Enabled != nil && !*members.Enabled && r.method == http.MethodPatch:
		return "Disabling " + oneLine(name) + ": gateways refuse its tokens a moment later."
	case len(members.ClientClaims)+len(members.UserClaims)+len(members.SubjectClaim) > 0 && r.method == http.MethodPatch:
		return "If this changes a claim that names the client or the user, all tokens that " + oneLine(name) + " has issued so far are refused."
	}
	return ""
}

// setKeyManagerFields copies --enabled, --connection and the flags for signals and TLS into the request body.
func setKeyManagerFields(cmd *cobra.Command, members map[string]any) error {
	if err := cmp.Or(setSignalFields(cmd, members), setTLSFields(cmd, members)); err != nil {
		return err
	}
	if err := setTypedFields(cmd, members, map[string]string{"enabled": "enabled"}); err != nil {
		return err
	}
	fields := map[string]any{}
	err := cmp.Or(setFields(fields, valuesOf(cmd.Flag("connection")), nil, "client_id=keyraft"), setPrivateKeyFields(cmd, fields))
	if members, ok := fields["registration_members"].(json.RawMessage); ok && string(members) != "null" {
		fields["registration_members"] = string(members) // a connection holds texts, and this one is JSON
	}
	if len(fields) > 0 || cmd.Flags().Changed("connection") {
		all := map[string]any{}
		if members["connection"] != nil {
			_ = convertJSON(members["connection"], &all) // from --set; the flags override it
		}
		members["connection"] = overlay(all, fields)
	}
	return err
}

// overlay returns the members of both maps. Those of top win.
func overlay(base, top map[string]any) map[string]any {
	both := map[string]any{}
	maps.Copy(both, base)
	maps.Copy(both, top)
	return both
}

const connectionHelp = "connector setting as FIELD=VALUE (connection)"

// newKeyManagerCommand builds "keyraft key-manager", which manages the token issuers that a tenant uses.
func newKeyManagerCommand(c console, dial dialer) *cobra.Command {
	cmd := keyManagers().buildCommand(dial)
	addDiscovery(c, dial, findChild(cmd, "create"))
	cmd.AddCommand(newKeyManagerCheckCommand(c, dial), newKeyManagerScopesCommand(dial),
		newKeyManagerTypesCommand(dial), newKeyManagerPermitCommand(c, dial),
		newNotifyCredentialCommand(dial), newSignalsCommand(dial, keyManagers()))
	cmd.Long = `Manage the key managers of a tenant. A key manager is an authorization server whose tokens
the tenant accepts and where developers get keys. Keyraft itself is the key manager 'built-in'.

Start with 'keyraft key-manager create NAME URL', which reads the server's discovery document.
Then test it with 'keyraft key-manager check NAME'. See docs/guides/apis/add-a-key-manager.md.`
	return cmd
}

// addDiscovery lets "keyraft key-manager create" take the URL of a server, from which it fills in the settings.
func addDiscovery(c console, dial dialer, create *cobra.Command) {
	create.Use = "create NAME [URL]"
	create.Args = requireArgs("NAME", "[URL]")
	create.Long = `Create a key manager. URL is its issuer or the URL of its discovery document. The type and the
settings are filled in from that document, and the flags override them. Without a URL, the flags
must say everything.`
	create.Example = "  keyraft key-manager create partner https://idp.example/realms/main \\\n" +
		"    --connection client_id=keyraft --connection client_secret=\"$SECRET\"\n" + create.Example
	check := create.Flags().Bool("check", false, "then run 'keyraft key-manager check'; a terminal asks by default")

	create.RunE = dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		members, err := keyManagers().buildBody(cmd)
		if err != nil {
			return err
		}
		var warnings []string
		if len(args) == 2 {
			if members, warnings, err = api.discoverKeyManager(cmd.Context(), args[1], members); err != nil {
				return err
			}
		}

		members["name"] = args[0]
		call := admin.CreateKeyManager(nil, admin.KeyManagerMembers{}).WithBody(members)
		call.Query = creationQuery(cmd)
		reviewed, err := keyManagers().review(cmd.Context(), api, args[0], call.Untyped(), "")
		if err != nil {
			return err
		}

		for _, w := range warnings {
			cmd.PrintErrln("note: " + oneLine(w))
		}
		if err := api.run(cmd.Context(), reviewed, asResult("created "+args[0])); err != nil {
			return err
		}
		return offerCheck(c, cmd, api, args[0], *check)
	})
}

// discoverKeyManager returns the fields that a server's discovery document suggests, with the given ones in their place.
func (a *api) discoverKeyManager(ctx context.Context, url string, given map[string]any) (map[string]any, []string, error) {
	answer, err := a.callPatiently(ctx, requestOf(admin.DiscoverKeyManager(overlay(given, map[string]any{"url": url}))))
	if err != nil {
		return nil, nil, err
	}
	found := map[string]any{}
	var notes struct{ Warnings []string }
	if err := cmp.Or(convertJSON(answer, &found), json.Unmarshal(answer, &notes)); err != nil {
		return nil, nil, fmt.Errorf("the response is not a key manager: %w", err)
	}
	members := overlay(nil, found)
	delete(members, "warnings")
	delete(members, "recognised")
	for _, name := range []string{"connection", "client_key"} { // the answer leaves out their private keys
		if value, isGiven := given[name]; isGiven {
			members[name] = value
		}
	}
	return members, notes.Warnings, nil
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
key manager are not changed, and neither is a developer's scope that exists there already.

You rarely need --push, because a key or an approval creates the scopes of a confirmed API.
Use it to send changed roles. See also 'keyraft api confirm'.`,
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
