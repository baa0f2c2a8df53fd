package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm"
)

// restoreDir holds the temporary files of a restore.
const restoreDir = "restore"

// removeLeftovers deletes the unfinished snapshots and restores that a crash has left. Nothing else ever
// deletes them. Call it after the log is locked, and before raft starts.
func (d *folder) removeLeftovers() error {
	return errors.Join(os.RemoveAll(filepath.Join(d.cfg.DataDir, restoreDir)), d.snapshots.RemoveLeftovers())
}

// findNewestSnapshot returns the ID of the newest snapshot, or "" if the log is whole without one. It returns an error unless the two
// cover every entry, and that snapshot has all its files and no known damage.
func (d *folder) findNewestSnapshot() (string, error) {
	first, err := d.logs.FirstIndex() // read first: a snapshot is listed before the log is cut
	if err != nil {
		return "", err
	}
	all, err := d.snapshots.Usable()
	switch {
	case err != nil:
		return "", err
	case len(all) == 0 && first <= 1:
		return "", nil
	case len(all) == 0 || all[0].Index+1 < first:
		return "", fmt.Errorf("the snapshot of the entries before %d is missing", first)
	}

	id := all[0].ID
	if err := d.snapshots.Damage(id); err != nil {
		return "", err
	}
	return id, d.snapshots.FindFiles(id)
}

// receiver implements transport.Snapshots.
type receiver struct {
	store *snapshots.Store
	fsm   *fsm.FSM
}

func (r receiver) ReceiveRows(ctx context.Context, rows io.Reader, size int64) (transport.Received, error) {
	return r.store.ReceiveRows(ctx, r.fsm, rows, size)
}

func (r receiver) ReceiveFiles(ctx context.Context, from transport.Sender) (transport.Received, error) {
	return r.store.ReceiveFiles(ctx, r.fsm, from)
}

func (r receiver) ReceiveAhead(ctx context.Context, from transport.Sender) error {
	return r.store.ReceiveAhead(ctx, from)
}
