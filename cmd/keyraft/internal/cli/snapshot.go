package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/storage"
)

// snapshotInspector is the type of deps.InspectSnapshot.
type snapshotInspector = func(io.Reader) (any, error)

// errNoInspect is returned if this build cannot read snapshots.
var errNoInspect = errors.New("this build can't read snapshots; use a released binary")

func newSnapshotSaveCommand(dial dialer, inspect snapshotInspector) *cobra.Command {
	return &cobra.Command{
		Use:   "save FILE",
		Short: "Save a verified snapshot of the cluster to a file",
		Long: `Save a snapshot of the cluster to a file with mode 0600. The file appears only after the
snapshot has been verified, so it is always complete. The keys in a snapshot are sealed: you
need the cluster's sealing key to restore it.`,
		Example: "  keyraft operator snapshot save cluster-$(date +%F).snap",
		Args:    requireArgs("FILE"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			size, err := api.saveSnapshot(cmd.Context(), args[0], inspect)
			if err != nil {
				return err
			}
			if api.out.json {
				return api.out.value(map[string]any{"file": args[0], "bytes": size})
			}
			return api.out.write(fmt.Sprintf("saved %s (%s)\nA restore on other machines also needs the cluster's sealing key (seal.key_file, or seal.key in the data folder).\nThe file does not contain that key. Keep a copy of the key in a separate place.\n", args[0], progress.FormatBytes(size)))
		}),
	}
}

// saveSnapshot downloads a snapshot to a temporary file, verifies it with inspect, and renames it to path.
func (a *api) saveSnapshot(ctx context.Context, path string, inspect snapshotInspector) (size int64, err error) {
	if inspect == nil {
		return 0, errNoInspect
	}
	resp, err := a.openStream(ctx, admin.SaveSnapshot(), nil, -1)
	if err != nil {
		return 0, err
	}
	defer resp.release()
	pr := a.io.startProgress("saving "+path, resp.ContentLength)
	err = writeFileAtomic(path, func(f *os.File) error {
		size, err = io.Copy(f, pr.WrapReader(resp.Body, resp.alive))
		pr.Stop()
		if err != nil {
			return fmt.Errorf("save %s: the stream was interrupted after %s (%w); nothing was kept, try again", path, progress.FormatBytes(size), err)
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return fmt.Errorf("read %s again: %w", path, err)
		}
		if err := verifySnapshot(a.io, f, path, size, inspect); err != nil {
			return fmt.Errorf("%s sent an incomplete or invalid snapshot (%w); nothing was kept, try again", a.node, err)
		}
		return nil
	})
	return size, err
}

// writeFileAtomic creates a file with mode 0600. fill writes a temporary file, which is renamed to path on
// success.
func writeFileAtomic(path string, fill func(f *os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".keyraft-snapshot-*")
	if err != nil {
		return fmt.Errorf("create a file next to %s: %w", path, err)
	}
	defer func() {
		_ = f.Close()           // already closed on success
		_ = os.Remove(f.Name()) // already renamed on success
	}()
	if err := fill(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return storage.SyncDir(filepath.Dir(path))
}

// verifySnapshot validates the snapshot in r by passing it to inspect, and shows a progress indicator. path
// and size are the file name and byte count for that indicator.
func verifySnapshot(c console, r io.Reader, path string, size int64, inspect snapshotInspector) error {
	pr := c.startProgress("checking "+path, size)
	defer pr.Stop()
	_, err := inspect(pr.WrapReader(r, func() {}))
	return err
}

func newSnapshotRestoreCommand(dial dialer, inspect snapshotInspector) *cobra.Command {
	var prompt confirmation
	var params admin.RestoreSnapshotParams
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore the cluster from a snapshot",
		Long: `Restore the cluster from a snapshot. The file is verified locally and again by the node, and
then all nodes apply it atomically. The leader first saves a safety backup in its data folder.

What was created since the snapshot is lost, but what was withdrawn stays withdrawn: newer
secrets, passwords and restrictions are kept, and deleted users, clients and issuers come back
disabled. The command lists all of it. Revocations, keys and audit logs stay even with
--exact, except those of removed tenants. A new cluster cannot know what was withdrawn, and
restores the snapshot as it is.`,
		Example: "  keyraft operator snapshot restore cluster.snap --dry-run\n  keyraft operator snapshot restore cluster.snap --yes --keep-refresh",
		Args:    requireArgs("FILE"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.restoreSnapshot(cmd.Context(), args[0], prompt, params, inspect)
		}),
	}
	cmd.Flags().BoolVar(&params.Foreign, "foreign", false, "accept a snapshot of another cluster; this cluster must have its sealing key")
	cmd.Flags().BoolVar(&params.KeepRefresh, "keep-refresh", false, "keep the snapshot's offline_access refresh tokens valid; with --exact or in a new cluster, also those that were used since")
	cmd.Flags().BoolVar(&params.Exact, "exact", false, "restore users, clients and rules as they are in the snapshot, even if that gives withdrawn access back")
	cmd.Flags().BoolVar(&params.DryRun, "dry-run", false, "list what the restore would do, and change nothing")
	prompt.add(cmd)
	return cmd
}

func (a *api) restoreSnapshot(
	ctx context.Context, path string, prompt confirmation, params admin.RestoreSnapshotParams, inspect snapshotInspector,
) error {
	if inspect == nil {
		return errNoInspect
	}
	f, err := os.Open(path)
	if err != nil {
		return usage.Errorf("%v; name a snapshot file", err)
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	size := info.Size()
	if err := verifySnapshot(a.io, f, path, size, inspect); err != nil {
		return fmt.Errorf("%s can't be restored: %w; nothing was sent, use another file", path, err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("read %s again: %w", path, err)
	}
	loss := "Later changes are lost unless they withdrew access"
	if params.Exact || params.Foreign {
		loss = "All later changes are lost, withdrawn access comes back"
	}
	prompt.yes = prompt.yes || params.DryRun
	warning := "Restoring " + path + " resets the whole cluster at " + a.node + " to that state. " + loss + ", and every node and gateway reloads its data."
	if err := prompt.confirm(a.io, warning); err != nil {
		return err
	}
	pr := a.io.startProgress("sending "+path, size)
	resp, err := a.openStream(ctx, admin.RestoreSnapshot(&params), func(alive func()) io.Reader { return pr.WrapReader(f, alive) }, size)
	pr.Stop()
	if err != nil {
		return err
	}
	defer resp.release()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxRestoreReport))
	if err != nil {
		return fmt.Errorf("read the response from %s: %w; check 'keyraft operator status'", a.node, err)
	}
	if answer = bytes.TrimSpace(answer); !json.Valid(answer) {
		answer = nil
	}
	return a.printRestore(answer, path)
}

// maxRestoreReport limits the response to a restore, in bytes. It may list millions of records.
const maxRestoreReport = 1 << 30

// printRestore prints the response to a restore: the changed records, the warnings and the result.
func (a *api) printRestore(answer json.RawMessage, path string) error {
	var result struct {
		restorePosition
		DryRun       bool                 `json:"dry_run"`
		SafetyBackup *member.SafetyBackup `json:"safety_backup"`
		Warnings     []string             `json:"warnings"`
		Changes      []json.RawMessage    `json:"changes"`
	}
	if a.out.json || json.Unmarshal(answer, &result) != nil {
		return a.printResult(answer, "restored "+path)
	}
	text := ""
	if len(result.Changes) > 0 {
		columns := []column{
			{"TENANT", "tenant", nil}, {"KIND", "kind", nil}, {"ID", "id", nil}, {"NAME", "name", nil}, {"OUTCOME", "outcome", nil},
			{"FIELDS", "fields", nil},
		}
		if err := a.out.printTable(result.Changes, columns, ""); err != nil {
			return err
		}
		text = "\n"
	}
	for _, warning := range result.Warnings {
		text += "Warning: " + oneLine(warning) + "\n"
	}
	if result.DryRun {
		return a.out.write(text + "This was a dry run; nothing was changed.\n")
	}
	if saved := result.SafetyBackup; saved != nil {
		text += oneLine("The safety backup is "+saved.File+" in the data folder of node "+saved.Node) + ".\n"
	}
	position, err := json.Marshal(result.restorePosition)
	if err == nil {
		err = a.out.write(text)
	}
	if err != nil {
		return err
	}
	return a.printResult(position, "restored "+path)
}

// restorePosition is the part of a restore's response that says where the cluster is now.
type restorePosition struct {
	Epoch uint64 `json:"epoch,omitempty"`
	Index uint64 `json:"index,omitempty"`
	Head  uint64 `json:"revocation_head,omitempty"`
}

// streamResponse is a response whose request is canceled if no data is transferred for too long.
type streamResponse struct {
	*http.Response
	alive func() // resets the idle timeout; call it on progress
	stop  func()
}

func (s *streamResponse) release() {
	_ = s.Body.Close() // only read
	s.stop()
}

// openStream sends a request with a streamed body or response. body may be nil; otherwise it returns a reader
// of size bytes, which must call alive after each read to reset the idle timeout. A status other than 2xx is
// an error. The caller must release the response.
func (a *api) openStream(ctx context.Context, op admin.Operation, body func(alive func()) io.Reader, size int64) (*streamResponse, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(idleTimeout, func() {
		cancel(fmt.Errorf("no data was transferred for %s", idleTimeout))
	})
	alive := func() { timer.Reset(idleTimeout) }
	stop := func() { timer.Stop(); cancel(nil) }
	var reader io.Reader
	if body != nil {
		// After the last byte, the node needs time to verify and commit the snapshot.
		reader = body(func() { timer.Reset(callTimeout) })
	}
	r := requestOf(op)
	req, err := a.newRequest(ctx, r, reader)
	if err != nil {
		stop()
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/octet-stream")
		req.ContentLength = size
	} else {
		req.Header.Set("Accept", "application/octet-stream, application/problem+json")
	}
	resp, err := a.http.Do(req)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		stop()
		return nil, a.explainConnError(err)
	}
	if resp.StatusCode/100 != 2 {
		answer, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // show as much as could be read
		_ = resp.Body.Close()
		stop()
		return nil, a.parseError(r, resp, answer)
	}
	return &streamResponse{resp, alive, stop}, nil
}

func newSnapshotInspectCommand(c console, inspect snapshotInspector) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "inspect FILE",
		Short:   "Verify a snapshot file and show its header, offline",
		Example: "  keyraft operator snapshot inspect cluster.snap\n  keyraft operator snapshot inspect cluster.snap --output json",
		Args:    requireArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if inspect == nil {
				return errNoInspect
			}
			f, err := os.Open(args[0])
			if err != nil {
				return usage.Errorf("%v; name a snapshot file", err)
			}
			defer func() { _ = f.Close() }() // only read
			pr := c.startProgress("reading "+args[0], 0)
			header, err := inspect(pr.WrapReader(f, func() {}))
			pr.Stop()
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			text, err := json.Marshal(header)
			if err != nil {
				return fmt.Errorf("encode the header: %w", err)
			}
			return out.printObject(text)
		},
	}
	return cmd
}
