package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// reconcileStores checks, before raft starts, that the data on disk is not missing any log entries. If a
// crash left the state older than the newest intact snapshot, it restores that snapshot.
func (d *folder) reconcileStores(config *raft.Config) error {
	first, err := d.store.LogStore().FirstIndex()
	if err != nil {
		return fmt.Errorf("read where the log begins: %w", err)
	}
	last, err := d.store.LogStore().LastIndex()
	if err != nil {
		return fmt.Errorf("read where the log ends: %w", err)
	}

	snaps, err := d.snapshots.List()
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	snapIndex, err := d.catchUp(snaps)
	if err != nil {
		return err
	}

	applied := d.fsm.View().Index()
	if applied > max(last, snapIndex) {
		return d.dataFolderError("the state is at index %d, but the log ends at %d: the log was lost, and with it this node's votes", applied, last)
	}
	if first > snapIndex+1 { // raft resumes from the snapshot, regardless of the state
		return d.dataFolderError("the newest intact snapshot is at index %d and the state at %d, but the log begins at %d: the entries between are gone", snapIndex, applied, first)
	}

	d.adapter.seen = snapIndex
	config.NoSnapshotRestoreOnStart = true // catchUp has restored it if necessary
	return nil
}

// catchUp runs at startup and restores the newest intact snapshot in snaps if the node's state is older than
// that snapshot. It returns the snapshot's raft index, or 0 if there is no intact snapshot.
func (d *folder) catchUp(snaps []*raft.SnapshotMeta) (uint64, error) {
	for _, meta := range snaps { // newest first
		v := d.fsm.View()
		if v.Index() >= meta.Index {
			return meta.Index, nil // the state already includes this snapshot
		}

		h, err := d.snapshots.ReadHeader(meta.ID)
		if err != nil {
			d.skipSnapshot(meta.ID, err)
			continue
		}
		if h.Index > meta.Index {
			return 0, d.dataFolderError("snapshot %s says index %d for a state at %d", meta.ID, meta.Index, h.Index)
		}
		if v.Epoch() > h.Epoch || v.Epoch() == h.Epoch && v.Index() >= h.Index && v.Index() > 0 {
			return meta.Index, nil
		}

		if err := d.snapshots.Verify(d.ctx, meta.ID, nil); err != nil {
			d.skipSnapshot(meta.ID, err)
			continue
		}
		if err := d.snapshots.Restore(d.fsm, meta.ID); err != nil {
			return 0, fmt.Errorf("restore the state at the start: %w", err)
		}
		d.log.Info("the state was behind the newest snapshot and was restored from it", "snapshot", meta.ID, "index", h.Index)
		return meta.Index, nil
	}
	return 0, nil
}

// skipSnapshot hides a damaged snapshot from raft, which would otherwise treat its index as applied.
func (d *folder) skipSnapshot(id string, err error) {
	d.log.Warn("a snapshot is damaged; trying an older one", "snapshot", id, "error", err)
	d.snapshots.Hide(id)
}
