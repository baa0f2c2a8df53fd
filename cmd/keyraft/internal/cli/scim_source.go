package cli

import (
	"encoding/json"
	"fmt"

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
			{"join-by", "join_by", "key that joins users with logins, set once: externalId (the default) is the subject, userName the user name", false},
			{"description", "description", "description of the source", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"ENABLED", "enabled", nil}, {"IDENTITY PROVIDER", "identity_provider", nil}, {"JOIN BY", "join_by", nil},
			{"PROVISIONED ONLY", "provisioned_only", nil}, {"HAS TOKEN", "has_token", nil},
		},
		warning: "Its token stops working. Its users and groups stay, and those whom it has kept out stay out.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.Bool("provisioned-only", false, "set to false to undo disable-unjoined for future logins (provisioned_only)")
			f.Bool("adopt-existing", false, "let the source take over built-in users and groups of the same name (adopt_existing)")
			f.Bool("trust-email", false, "treat the source's email addresses as verified (trust_email)")
			f.Bool("enabled", true, "set to false to refuse the source's token (enabled)")
		},
		more: copySwitches("provisioned-only", "adopt-existing", "trust-email", "enabled"),
	}.buildCommand(dial)

	cmd.AddCommand(&cobra.Command{
		Use: "token NAME", Short: "Create the token of a SCIM source",
		Long:    "Create the token of a SCIM source. It is shown only once and replaces the previous token.",
		Example: "  keyraft scim-source token hr",
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.CreateSCIMToken(args[0]), asObject)
		}),
	}, newUnjoinedCommand(dial), newDisableUnjoinedCommand(c, dial))
	return cmd
}

func newUnjoinedCommand(dial dialer) *cobra.Command {
	columns := []column{
		{"ID", "id", nil}, {"USERNAME", "username", nil}, {"EMAIL", "email", nil}, {"SUBJECT", "subject", nil},
		{"ENABLED", "enabled", nil}, {"ADMINISTRATOR", "administrator", nil}, {"WARNINGS", "warnings", nil},
	}
	return &cobra.Command{
		Use: "unjoined NAME", Short: "List the provider's accounts that a SCIM source has not joined",
		Long:    "List the provider's accounts that a SCIM source has not joined. The source cannot end their access.",
		Example: "  keyraft scim-source unjoined hr",
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.printList(cmd.Context(), admin.ListUnjoinedAccounts(args[0], nil), 0, columns, "no unjoined accounts")
		}),
	}
}

func newDisableUnjoinedCommand(c console, dial dialer) *cobra.Command {
	var timeout string
	cmd := &cobra.Command{
		Use: "disable-unjoined NAME", Short: "Disable the unjoined accounts, and admit only provisioned people",
		Long: `Disable the accounts that 'keyraft scim-source unjoined' lists, except those of administrators,
and show the receipt. From then on the provider admits only provisioned people. An account is
enabled again when the source provisions its person. Run this after the first synchronization.`,
		Example: "  keyraft scim-source disable-unjoined hr",
		Args:    requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			timeout, err := parseWaitFlags("gateways", timeout)
			if err != nil {
				return err
			}
			call := admin.DisableUnjoinedAccounts(args[0], &admin.DisableUnjoinedAccountsParams{Wait: "gateways", Timeout: timeout})
			return dial.run(cmd, call, func(a *api, answer json.RawMessage) error {
				var done struct{ Disabled int }
				if err := json.Unmarshal(answer, &done); err != nil {
					return err
				}
				return printReceipt(a.out, answer, true, fmt.Sprintf("accounts disabled: %d\n", done.Disabled))
			})
		},
	}
	cmd.Flags().StringVar(&timeout, "timeout", "5s", "how long to wait for the gateways")
	return withConfirmation(c, cmd, "The unjoined accounts lose their sessions, tokens and agents, and only provisioned people can sign in.")
}
