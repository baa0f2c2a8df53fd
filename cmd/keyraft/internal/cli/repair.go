package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// newRepairCommand builds the command that lets a node start again after its data folder was damaged.
func newRepairCommand(c console, d deps) *cobra.Command {
	return &cobra.Command{
		Use:   "repair DATA-DIR",
		Short: "Set the damaged files of a stopped node aside, so that it can start again",
		Long: `Prepare the data folder of a stopped node for a start after its files were damaged or lost.
The command works offline and deletes nothing. It moves files into DATA-DIR/set-aside. Run it
as the user that runs the node.

If only the state is damaged, the node rebuilds the state from its own snapshot and log.
Otherwise the node fetches all data from the leader, so a majority of the voters must run
without it. The node keeps its ID and needs no join token. Repair one node at a time.`,
		Example: "  keyraft operator repair /var/lib/keyraft",
		Args:    requireArgs("DATA-DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if d.RepairFolder == nil {
				return errors.New("this build cannot repair a data folder; use a released binary")
			}
			if _, err := os.Stat(args[0]); err != nil {
				return usage.Errorf("%v; name the data folder of a stopped node", err)
			}
			summary, err := d.RepairFolder(args[0])
			if err != nil {
				return err
			}
			text, err := json.Marshal(summary)
			if err != nil {
				return fmt.Errorf("encode the result: %w", err)
			}
			return out.printObject(text)
		},
	}
}
