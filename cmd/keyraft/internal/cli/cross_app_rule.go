package cli

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// newCrossAppRuleCommand builds "keyraft cross-app-rule", which manages the list of who may get an ID-JAG for
// which other authorization server.
func newCrossAppRuleCommand(dial dialer) *cobra.Command {
	return resourceKind{
		noun: "cross-app rule", use: "cross-app-rule", path: "/admin/v1/cross-app-rules",
		schema:  admin.CrossAppRuleMembers{},
		example: "chat --client-id editor --audience https://auth.chat.example --resource https://mcp.chat.example --scope chat.read --group engineering",
		fields: []resourceFlag{
			{"client-id", "client_id", "client that may ask for ID-JAGs", false},
			{"audience", "audience", "issuer identifier of the other authorization server", false},
			{"audience-client-id", "audience_client_id", "the client's ID at the other server; defaults to --client-id", false},
			{"resource", "resources", "resources that the client may ask for, such as the address of an MCP server", true},
			{"scope", "scopes", "scopes of the other server that the client may ask for", true},
			{"details-type", "authorization_details_types", "types of authorization_details that the client may ask for", true},
			{"role", "roles", "the rule covers users with one of these roles", true},
			{"group", "groups", "the rule covers members of these groups", true},
			{"sso-client-id", "sso_client_id", "client with which the other server signs users in here; it decides the sub claim", false},
			{"description", "description", "description of the rule", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"ENABLED", "enabled", nil}, {"CLIENT", "client_id", nil}, {"AUDIENCE", "audience", nil},
			{"RESOURCES", "resources", nil}, {"SCOPES", "scopes", nil},
		},
		warning: "The client gets no more ID-JAGs by this rule. ID-JAGs that it already has stay valid for up to five minutes.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.Bool("all-users", false, "cover all users, instead of --role and --group (all_users)")
			f.Bool("include-email", false, "put the user's verified e-mail address into the ID-JAG (include_email)")
			f.Bool("enabled", true, "set to false to turn the rule off (enabled)")
		},
		nextStep: func(json.RawMessage) string {
			return "ID-JAGs are a preview. If the tenant has not turned them on yet, run: keyraft tenant set TENANT id_jag=true"
		},
		more: copySwitches("all-users", "include-email", "enabled"),
	}.buildCommand(dial)
}

// copySwitches returns a resourceKind.more that copies boolean flags to the members of the same names.
func copySwitches(flags ...string) func(*cobra.Command, map[string]any) error {
	return func(cmd *cobra.Command, members map[string]any) error {
		for _, flag := range flags {
			if !cmd.Flags().Changed(flag) {
				continue
			}
			on, err := cmd.Flags().GetBool(flag)
			if err != nil {
				return err
			}
			members[strings.ReplaceAll(flag, "-", "_")] = on
		}
		return nil
	}
}
