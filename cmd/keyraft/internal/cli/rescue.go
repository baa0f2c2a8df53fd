package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/storage"
)

// newSnapshotRescueCommand builds the command that creates a snapshot from one node's data folder after a
// permanent loss of quorum.
func newSnapshotRescueCommand(c console, d deps) *cobra.Command {
	return &cobra.Command{
		Use:   "rescue DATA-DIR FILE",
		Short: "Create a snapshot from a stopped node's data folder, offline",
		Long: `Create a snapshot from the data folder of a stopped node. Use this when a cluster has
permanently lost its quorum. The folder is not modified: the command works on a copy next to
FILE, which needs as much disk space as the folder.

The snapshot includes the node's last log entries, even if they were never committed.
Entries that only the lost nodes had are missing. If you have several folders, use the one
with the highest last_term, then last_index. Restore the snapshot with --foreign into a new
cluster that has the same sealing key. Never start the old nodes again.`,
		Example: "  keyraft operator snapshot rescue /var/lib/keyraft rescued.snap",
		Args:    requireArgs("DATA-DIR", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if d.RescueSnapshot == nil || d.InspectSnapshot == nil {
				return errNoInspect
			}
			found, err := rescueInto(c, d, args[0], args[1])
			if err != nil {
				return err
			}
			text, err := json.Marshal(found)
			if err != nil {
				return fmt.Errorf("encode the result: %w", err)
			}
			return out.printObject(text)
		},
	}
}

func rescueInto(c console, d deps, dir, path string) (found any, err error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, usage.Errorf("%v; name the data folder of a stopped node", err)
	}
	scratch, err := os.MkdirTemp(filepath.Dir(path), ".keyraft-rescue-*")
	if err != nil {
		return nil, fmt.Errorf("create a folder next to %s: %w", path, err)
	}
	defer func() { _ = os.RemoveAll(scratch) }() // a copy
	err = storage.FillFile(path, func(f *os.File) error {
		pr := c.startProgress("reading "+dir, 0)
		found, err = d.RescueSnapshot(dir, scratch, f)
		pr.Stop()
		if err != nil {
			return err
		}
		size, err := f.Seek(0, io.SeekCurrent)
		if err == nil {
			_, err = f.Seek(0, io.SeekStart)
		}
		if err != nil {
			return fmt.Errorf("read %s again: %w", path, err)
		}
		return verifySnapshot(c, f, path, size, d.InspectSnapshot)
	})
	return found, err
}
