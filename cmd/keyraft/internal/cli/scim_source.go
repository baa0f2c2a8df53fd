package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// newSCIMSourceCommand builds "keyraft scim-source", which manages the systems that provision users and groups.
func newSCIMSourceCommand(c console, dial dialer) *cobra.Command {
	cmd := resourceKind{
		noun: "SCIM source", use: "scim-source", path: "/admin/v1/scim-sources", example: "hr --identity-provider corp",
		schema: admin.SCIMSourceMembers{},
		fields: []resourceFlag{
			{"identity-provider", "identity_provider", "provider at which the source's users sign in", false},
			{"description", "description", "description of the source", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"ENABLED", "enabled", nil}, {"IDENTITY PROVIDER", "identity_provider", nil}, {"HAS TOKEN", "has_token", nil},
		},
		warning: "Its token stops working, and people whom it has deleted can sign in at the provider again. Its users and groups stay.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.Bool("link-username", false, "link logins by userName too; only if people cannot choose their name (link_username)")
			f.Bool("adopt-existing", false, "let the source take over built-in users and groups of the same name (adopt_existing)")
			f.Bool("trust-email", false, "treat the source's email addresses as verified (trust_email)")
			f.Bool("enabled", true, "set to false to refuse the source's token (enabled)")
		},
		more: copySwitches("link-username", "adopt-existing", "trust-email", "enabled"),
	}.buildCommand(c, dial)
	cmd.AddCommand(&cobra.Command{
		Use: "token NAME", Short: "Create the token of a SCIM source",
		Long:    "Create the token of a SCIM source. It is shown only once and replaces the previous token.",
		Example: "  keyraft scim-source token hr",
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.CreateSCIMToken(args[0]), asObject)
		}),
	})
	return cmd
}
