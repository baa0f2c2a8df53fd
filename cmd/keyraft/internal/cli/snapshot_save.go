package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cluster/backup"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newSnapshotSaveCommand(dial dialer) *cobra.Command {
	var keep int
	cmd := &cobra.Command{
		Use:   "save DESTINATION",
		Short: "Save a verified snapshot to a file, a folder, S3 or standard output",
		Long: `Save a snapshot of the cluster to a file, a folder, s3://BUCKET/PATH, or - for standard
output. It appears there only after it has been verified, so it is always complete. In a
folder, its name holds the cluster's ID and the time. Files get the mode 0600.

The keys in a snapshot are sealed: you need the cluster's sealing key to restore it. For
backups by schedule, give the nodes the setting backup.to.`,
		Example: `  keyraft operator snapshot save cluster.snap
  keyraft operator snapshot save s3://backups/keyraft --keep 14
  keyraft operator snapshot save - | gzip > cluster.snap.gz`,
		Args: requireArgs("DESTINATION"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			file, errFile := api.io.findOutFile(args[0]) // backup.Parse knows the other kinds of destination
			if info, err := os.Lstat(args[0]); errFile == nil && err == nil && info.Mode()&fs.ModeSymlink != 0 {
				args[0] = file.path
			}
			to, err := backup.Parse(args[0], proxyForS3)
			switch {
			case err != nil:
				return usage.Errorf("the destination %v", err)
			case keep < 0:
				return usage.Errorf("--keep %d is below 0; leave it out to keep all", keep)
			case keep > 0 && !to.IsFolder():
				return usage.Errorf("--keep needs a folder; end the destination with a slash")
			case file.isStream:
				return api.printSnapshot(cmd.Context(), file)
			}
			return api.saveSnapshot(cmd.Context(), to, keep)
		}),
	}
	cmd.Flags().IntVar(&keep, "keep", 0, "afterwards, keep only this many of the cluster's backups in the folder (0: all)")
	return cmd
}

// proxyForS3 applies HTTPS_PROXY as a node does. Plain HTTP goes directly, because it carries a machine's AWS role.
func proxyForS3(r *http.Request) (*url.URL, error) {
	if r.URL.Scheme != "https" {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

// downloadSnapshot passes a new snapshot of the cluster to store, which must verify it. If store reads its copy back, it does so
// through watch.
func (a *api) downloadSnapshot(
	ctx context.Context, store func(r io.Reader, watch func(io.Reader, int64) io.Reader) (backup.Backup, error),
) (backup.Backup, error) {
	resp, err := a.openDownload(ctx, admin.SaveSnapshot())
	if err != nil {
		return backup.Backup{}, err
	}
	defer resp.release()
	pr := a.io.startProgress("saving the snapshot", resp.ContentLength)
	defer func() { pr.Stop() }()
	saved, err := store(pr.WrapReader(resp.Body, resp.alive), func(stored io.Reader, size int64) io.Reader {
		pr.Stop()
		pr = a.io.startProgress("checking the stored copy", size)
		return pr.WrapReader(stored, func() {})
	})
	if errors.Is(err, fsm.ErrSnapshot) {
		err = fmt.Errorf("download from %s: %w; nothing was kept, try again", a.currentNode(), err)
	}
	return saved, err
}

func (a *api) saveSnapshot(ctx context.Context, to backup.Location, keep int) error {
	saved, err := a.downloadSnapshot(ctx, func(r io.Reader, watch func(io.Reader, int64) io.Reader) (backup.Backup, error) {
		return to.SaveWatched(ctx, r, watch)
	})
	if err != nil {
		return err
	}
	if _, err := a.send(ctx, confirmBackup(saved)); err != nil {
		_, _ = fmt.Fprintln(a.io.Err, "Warning: the backup is good, but the cluster has not recorded it:", oneLine(err.Error()))
	}
	removed, err := to.Prune(ctx, saved, keep)
	if err != nil {
		return fmt.Errorf("%s is saved, but old backups remain: %w", saved.Location, err)
	}
	if a.out.json {
		return a.out.value(map[string]any{"file": saved.Location, "bytes": saved.Bytes, "removed": removed})
	}
	text := fmt.Sprintf("saved %s (%s)\n", saved.Location, progress.FormatBytes(saved.Bytes))
	if removed > 0 {
		text += fmt.Sprintf("old backups removed: %d\n", removed)
	}
	return a.out.write(text + "A restore on other machines also needs the cluster's sealing key (seal.key_file, or seal.key in the data folder).\n" +
		"The file does not contain that key. Keep a copy of the key in a separate place.\n")
}

// printSnapshot writes a snapshot to a stream. It verifies all of it first, because the next program in a
// pipe cannot tell a broken stream from a whole one.
func (a *api) printSnapshot(ctx context.Context, to outFile) error {
	if a.io.Terminal && to.stdout != nil {
		return usage.Errorf("standard output is a terminal; send it to a file or a program")
	}
	f, release, err := createScratchFile()
	if err != nil {
		return err
	}
	defer release()
	saved, err := a.downloadSnapshot(ctx, func(r io.Reader, _ func(io.Reader, int64) io.Reader) (backup.Backup, error) {
		return backup.Verify(io.TeeReader(r, f))
	})
	if err != nil {
		return err
	}
	if err := to.write(0o600, copyFrom(io.NewSectionReader(f, 0, saved.Bytes))); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(a.io.Err, "wrote %s; it counts as a backup once you pass the stored copy to 'keyraft operator snapshot confirm'\n",
		progress.FormatBytes(saved.Bytes))
	return nil
}

// createScratchFile returns a private temporary file, which release deletes.
func createScratchFile() (f *os.File, release func(), err error) {
	if f, err = os.CreateTemp("", "keyraft-snapshot-*"); err != nil {
		return nil, nil, fmt.Errorf("%w; set TMPDIR to a folder with room for the snapshot", err)
	}
	_ = os.Remove(f.Name()) // a killed process then leaves nothing, except on Windows
	return f, func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}, nil
}

// openSnapshot opens a file, an object in S3, or standard input for "-".
func openSnapshot(ctx context.Context, c console, source string) (io.ReadCloser, error) {
	if source == "-" {
		if c.Interactive {
			return nil, usage.Errorf("standard input is a terminal; send a snapshot to it, or name a file")
		}
		return io.NopCloser(c.In), nil
	}
	from, err := backup.Parse(source, proxyForS3)
	if err != nil {
		return nil, usage.Errorf("the source %v", err)
	}
	if from.IsFolder() {
		return nil, usage.Errorf("%s is a folder; name one of the files that 'keyraft operator snapshot list' shows", from)
	}
	r, err := from.Open(ctx)
	if _, onDisk := errors.AsType[*fs.PathError](err); onDisk {
		return nil, usage.Errorf("%v; name a snapshot file", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", from, err)
	}
	return r, nil
}

// openSnapshotFile is openSnapshot for a caller that reads twice. It copies a stream to a temporary file.
func openSnapshotFile(ctx context.Context, c console, source string) (_ *io.SectionReader, release func(), err error) {
	r, err := openSnapshot(ctx, c, source)
	if err != nil {
		return nil, nil, err
	}
	closeSource := func() { _ = r.Close() } // only read
	if f, ok := r.(*os.File); ok && sizeOf(f) > 0 {
		return io.NewSectionReader(f, 0, sizeOf(f)), closeSource, nil
	}
	defer closeSource()

	f, release, err := createScratchFile()
	if err != nil {
		return nil, nil, err
	}
	pr := c.startProgress("reading "+source, 0)
	defer pr.Stop()
	size, err := io.Copy(f, pr.WrapReader(r, func() {}))
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("copy %s: %w", source, err)
	}
	return io.NewSectionReader(f, 0, size), release, nil
}

func describeBackup(b backup.Backup) admin.BackupConfirmation {
	return admin.BackupConfirmation{ClusterID: b.Cluster, TakenAt: b.TakenAt.Unix(), Bytes: &b.Bytes, Location: b.Location}
}

func confirmBackup(b backup.Backup) admin.Operation { return admin.ConfirmBackup(describeBackup(b)) }

func newSnapshotConfirmCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "confirm FILE",
		Short: "Verify a snapshot that you have stored yourself, and record it as a backup",
		Long: `Verify a stored snapshot, and tell the cluster that it has this backup. The alert on the age
of backups then counts it. You need this only after 'snapshot save -' or a download, where
Keyraft cannot see whether the snapshot arrived. FILE may be in S3, or - for standard input.`,
		Example: "  gunzip < cluster.snap.gz | keyraft operator snapshot confirm -",
		Args:    requireArgs("FILE"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			r, err := openSnapshot(cmd.Context(), api.io, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = r.Close() }() // only read
			pr := api.io.startProgress("checking "+args[0], sizeOf(r))
			stored, err := backup.Verify(pr.WrapReader(r, func() {}))
			pr.Stop()
			if err != nil {
				return fmt.Errorf("%s: %w; take a new backup", args[0], err)
			}
			stored.Location = args[0]
			return api.run(cmd.Context(), confirmBackup(stored), asResult("the backup is good, and the cluster has recorded it"))
		}),
	}
}

func newSnapshotListCommand(c console) *cobra.Command {
	return &cobra.Command{
		Use:     "list FOLDER",
		Short:   "List the backups in a folder or in S3, newest first; needs no cluster",
		Example: "  keyraft operator snapshot list /var/backups/keyraft\n  keyraft operator snapshot list s3://backups/keyraft",
		Args:    requireArgs("FOLDER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			folder, err := backup.ParseFolder(args[0], proxyForS3)
			if err != nil {
				return usage.Errorf("the location %v", err)
			}
			found, err := folder.List(cmd.Context())
			if err != nil {
				return err
			}

			rows := make([]json.RawMessage, len(found))
			for i, b := range found {
				if rows[i], err = json.Marshal(describeBackup(b)); err != nil {
					return err
				}
			}
			columns := []column{{"TAKEN", "taken_at", formatUnixTime}, {"BYTES", "bytes", nil}, {"LOCATION", "location", nil}}
			return out.printTable(rows, columns, "no backups")
		},
	}
}
