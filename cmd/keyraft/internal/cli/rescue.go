package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/storage"
)

// newSnapshotRescueCommand builds the command that creates a snapshot from one node's data folder after a
// permanent loss of quorum, or when a committed command stops every node.
func newSnapshotRescueCommand(c console, d deps) *cobra.Command {
	var before uint64
	cmd := &cobra.Command{
		Use:   "rescue DATA-DIR FILE",
		Short: "Create a snapshot from a stopped node's data folder, offline",
		Long: `Create a snapshot from the data folder of a stopped node. Use this when a cluster has
permanently lost its quorum. The folder is not modified: the command works on a copy next to
FILE, which needs as much disk space as the folder.

The snapshot includes the node's last log entries, even if they were never committed.
Entries that only the lost nodes had are missing. If you have several folders, use the one
with the highest last_term, then last_index. Restore the snapshot with --foreign --replace into a new
cluster that has the same sealing key. Never start the old nodes again.

If every node stops with "entry N can't be applied", pass --before N. The snapshot then ends
before that entry, and the command lists the writes that it has left out.`,
		Example: `  keyraft operator snapshot rescue /var/lib/keyraft rescued.snap
  keyraft operator snapshot rescue /var/lib/keyraft rescued.snap --before 326`,
		Args: requireArgs("DATA-DIR", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if d.RescueSnapshot == nil || d.InspectSnapshot == nil {
				return errNoInspect
			}
			to, err := c.findOutFile(args[1])
			if err != nil {
				return err
			}
			found, err := rescueInto(c, d, args[0], to, before)
			if err != nil {
				return err
			}
			text, err := json.Marshal(found)
			if err != nil {
				return fmt.Errorf("encode the result: %w", err)
			}
			return printRescue(to.yield(out, c), text)
		},
	}
	cmd.Flags().Uint64Var(&before, "before", 0, "leave out the log entry with this `index`, and all later ones")
	return cmd
}

// printRescue prints the summary of a rescue, and below it a table of the commands that were left out.
func printRescue(out printer, result json.RawMessage) error {
	summary, list, hasList := bytes.Cut(result, []byte(`,"left_out":`)) // it is the last member
	if out.json || !hasList {
		return out.printObject(result)
	}
	var leftOut []json.RawMessage
	if err := json.Unmarshal(bytes.TrimSuffix(list, []byte("}")), &leftOut); err != nil {
		return fmt.Errorf("read the result: %w", err)
	}
	return errors.Join(
		out.printObject(json.RawMessage(string(summary)+"}")),
		out.write("\nThe snapshot lacks these writes. Repeat those that you need, except the one that stopped the nodes.\n"),
		out.printTable(leftOut, []column{
			{"INDEX", "index", nil}, {"TIME", "at", formatUnixTime}, {"COMMAND", "command", nil},
			{"TENANT", "tenant", nil}, {"TARGET", "target", nil}, {"ACTOR", "actor", nil},
		}, ""))
}

func rescueInto(c console, d deps, dir string, to outFile, before uint64) (found any, err error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, usage.Errorf("%v; name the data folder of a stopped node", err)
	}

	path := to.path
	if to.isStream { // it gets the snapshot only once that is verified
		if c.Terminal && to.stdout != nil {
			return nil, usage.Errorf("standard output is a terminal; send it to a file or a program")
		}
		path = filepath.Join(os.TempDir(), "rescued.snap")
	}

	scratch, err := os.MkdirTemp(filepath.Dir(path), ".keyraft-rescue-*")
	if err != nil {
		return nil, fmt.Errorf("create a folder next to %s: %w", path, err)
	}
	defer func() { _ = os.RemoveAll(scratch) }() // a copy
	if to.isStream {
		path = filepath.Join(scratch, filepath.Base(path))
	}

	err = storage.FillFile(path, func(f *os.File) error {
		pr := c.startProgress("reading "+dir, 0)
		found, err = d.RescueSnapshot(dir, scratch, before, f)
		pr.Stop()
		if err != nil {
			return err
		}

		size, err := f.Seek(0, io.SeekCurrent)
		if err != nil {
			return fmt.Errorf("read %s again: %w", path, err)
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return fmt.Errorf("read %s again: %w", path, err)
		}
		if err := verifySnapshot(c, f, path, size, d.InspectSnapshot); err != nil || !to.isStream {
			return err
		}
		return to.write(0o600, copyFrom(io.NewSectionReader(f, 0, size)))
	})
	return found, err
}
