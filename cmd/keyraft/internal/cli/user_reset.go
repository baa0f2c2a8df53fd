package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newUserResetPasswordCommand(dial dialer) *cobra.Command {
	var link, mail, withdraw bool
	cmd := &cobra.Command{
		Use:   "reset-password USER --link|--mail|--withdraw",
		Short: "Create a single-use password reset link",
		Long: `Create a single-use password reset link that is valid for one hour. It replaces any earlier
link. Anyone with the link can take over the account unless it has a second factor, so send
the link over a private channel. Setting the password ends all existing logins.
Revoking or disabling the user ends the link, so create the link afterwards.
With --mail, the server sends a link to the user's verified address instead.`,
		Example: "  keyraft user reset-password alice --link\n  keyraft user reset-password alice --mail\n  keyraft user reset-password alice --withdraw",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if mail {
				return sendUserMail(cmd, dial, args[0], "password_reset", "a password reset link")
			}
			if withdraw {
				call := admin.WithdrawResetLink(args[0])
				return dial.run(cmd, call, asResult("the password reset link of "+typedArg(cmd, 0)+" was revoked"))
			}
			call := admin.CreateResetLink(args[0])
			return dial.run(cmd, call, asObject)
		},
	}

	cmd.Flags().BoolVar(&link, "link", false, "create the link; it is shown only once")
	cmd.Flags().BoolVar(&mail, "mail", false, "send a link to the user's verified address")
	cmd.Flags().BoolVar(&withdraw, "withdraw", false, "revoke the current link, and the links in all mails to the user")
	cmd.MarkFlagsMutuallyExclusive("link", "mail", "withdraw")
	withToFlag(cmd).MarkFlagsMutuallyExclusive("link", "to", "withdraw")
	cmd.MarkFlagsOneRequired("link", "mail", "withdraw")
	return cmd
}
