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
machines first. All tokens and sessions end, because revocations may have expired too early.
If the cluster time is not ahead, nothing changes.`,
		Example: "  keyraft operator reset-clock\n  keyraft operator reset-clock --yes",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			if err := prompt.confirm(io, "Resetting the cluster time at "+api.currentNode()+" ends all tokens and sessions of every tenant."); err != nil {
				return err
			}
			return api.run(cmd.Context(), admin.ResetClock(admin.Empty{}), asResult("the cluster time was set back; all tokens and sessions have ended"))
		}),
	}
	prompt.add(cmd)
	return cmd
}
