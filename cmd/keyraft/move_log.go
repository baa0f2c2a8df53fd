package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

// newMoveLogCommand builds the command that moves a stopped node's Raft log into another store.
func newMoveLogCommand(c console, d deps) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "move-log DATA-DIR --to bolt|wal",
		Short: "Move the Raft log of a stopped node into another store",
		Long: `Move the Raft log of a stopped node into the store bolt or wal. The command works offline.
Run it as the user that runs the node. The disk needs room for a second copy of the log. If the
command is interrupted, nothing is lost, and you can run it again.

Move the log to bolt before you start a release that does not know the store wal. This release
moves the log at each start into the store that the setting raft.log_store names.`,
		Example: "  keyraft operator move-log /var/lib/keyraft --to bolt",
		Args:    requireArgs("DATA-DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if to != "bolt" && to != "wal" {
				return usageErrorf("name the store with --to bolt or --to wal")
			}
			if d.MoveLog == nil {
				return errors.New("this build cannot move a log; use a released binary")
			}
			if _, err := os.Stat(args[0]); err != nil {
				return usageErrorf("%v; name the data folder of a stopped node", err)
			}
			done, err := d.MoveLog(args[0], to)
			if err != nil {
				return err
			}
			text, err := json.Marshal(done)
			if err != nil {
				return fmt.Errorf("encode the result: %w", err)
			}
			return out.printObject(text)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "the store that gets the log: bolt or wal")
	return cmd
}
