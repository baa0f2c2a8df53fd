package cli

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newUserInviteCommand(dial dialer) *cobra.Command {
	return withToFlag(&cobra.Command{
		Use:   "invite USER",
		Short: "Send an invitation to a user who has no password yet",
		Long: `Send a mail with a link that lets the user choose a first password. The link also verifies the
address. It works once, for three days. A new invitation ends the earlier one.`,
		Example: "  keyraft user create alice --email alice@example.com --no-password\n  keyraft user invite alice",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return sendUserMail(cmd, dial, args[0], "invitation", "an invitation")
		},
	})
}

func newUserVerifyEmailCommand(dial dialer) *cobra.Command {
	return withToFlag(&cobra.Command{
		Use:     "verify-email USER",
		Short:   "Send a link that verifies a user's email address",
		Long:    "Send a link that verifies a user's email address. The user must open it within a day, and sign in.",
		Example: "  keyraft user verify-email alice",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return sendUserMail(cmd, dial, args[0], "verification", "a verification link")
		},
	})
}

// withToFlag adds the flag that sendUserMail reads.
func withToFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().String("to", "", "send the mail only if this is still the user's address (to)")
	return cmd
}

// sendUserMail lets the server send a mail of this kind to the user. what names the mail in the output.
func sendUserMail(cmd *cobra.Command, dial dialer, user, kind, what string) error {
	address, _ := cmd.Flags().GetString("to")
	mail := admin.SendUserMail(user, admin.UserMailRequest{Kind: kind, To: address})
	return dial.run(cmd, mail, func(api *api, answer json.RawMessage) error {
		var sent admin.SentMail
		if err := json.Unmarshal(answer, &sent); err != nil {
			return fmt.Errorf("read the server's answer: %w", err)
		}
		return api.printSummary(answer, what+" was sent to "+oneLine(sent.To))
	})
}

func newTestMailCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "test-mail ADDRESS",
		Short: "Send a test mail to check a node's smtp settings",
		Long: `Send a test mail from the node that this command calls. If the mail is not accepted, the command
prints the mail server's answer. Each node has its own smtp settings, so test every node.`,
		Example: "  keyraft operator test-mail you@example.com",
		Args:    requireArgs("ADDRESS"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return dial.run(cmd, admin.SendTestMail(admin.TestMailRequest{To: args[0]}), asResult("the mail server accepted a test mail for "+oneLine(args[0])))
		},
	}
}
