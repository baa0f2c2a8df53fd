package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newResetClockCommand(io console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use:   "reset-clock",
		Short: "Set the cluster time back to the clocks of the voters",
		Long: `Set the cluster time back to the time on which a majority of the voters agrees. Use this
command when the nodes report that the cluster time is ahead. Correct the clocks of the
machines first. If the cluster time is not ahead, nothing changes.

All tokens, API keys and sessions end, because revocations may have expired too early. Admin
tokens that have an expiry, join tokens and initial access tokens are deleted.`,
		Example: "  keyraft operator reset-clock\n  keyraft operator reset-clock --yes",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			if err := prompt.insist(io, "Resetting the cluster time at "+api.currentNode()+" ends all tokens, API keys and sessions of every tenant, and the admin tokens that have an expiry."); err != nil {
				return err
			}
			return api.run(cmd.Context(), admin.ResetClock(admin.Empty{}), asResult("the cluster time was set back; all tokens, API keys and sessions have ended"))
		}),
	}
	prompt.add(cmd)
	return cmd
}
