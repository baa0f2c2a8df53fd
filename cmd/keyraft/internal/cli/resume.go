package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newResumeCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "resume",
		Short: "Let a restored copy act in place of the original",
		Long: `A cluster that was restored from another's backup is silent: it sends no webhooks, reads no
signals, and leaves key managers alone. Run this command once it has replaced the original.
Never run it in a rehearsal, or the original loses the signals that this cluster takes.`,
		Example: "  keyraft operator resume",
		Args:    requireArgs(),
		RunE: dial.forCluster().withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			return api.run(cmd.Context(), admin.ResumeCopy(admin.Empty{}), asResult("the cluster acts in its own name"))
		}),
	}
}
