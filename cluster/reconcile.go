package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// reconcileStores checks, before raft starts, that the data on disk is not missing any log entries. If a
// crash left the state older than the newest intact snapshot, it restores that snapshot.
func (n *Node) reconcileStores(config *raft.Config) error {
	first, err := n.store.LogStore().FirstIndex()
	if err != nil {
		return fmt.Errorf("read where the log begins: %w", err)
	}
	last, err := n.store.LogStore().LastIndex()
	if err != nil {
		return fmt.Errorf("read where the log ends: %w", err)
	}
	snaps, err := n.snapshots.List()
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	snapIndex, err := n.catchUp(snaps)
	if err != nil {
		return err
	}
	applied := n.fsm.View().Index()
	if applied > max(last, snapIndex) {
		return n.dataFolderError("the state is at index %d, but the log ends at %d: the log was lost, and with it this node's votes", applied, last)
	}
	if first > snapIndex+1 { // raft resumes from the snapshot, regardless of the state
		return n.dataFolderError("the newest intact snapshot is at index %d and the state at %d, but the log begins at %d: the entries between are gone", snapIndex, applied, first)
	}
	n.adapter.seen = snapIndex
	config.NoSnapshotRestoreOnStart = true // catchUp has restored it if necessary
	return nil
}

// catchUp runs at startup and restores the newest intact snapshot in snaps if the node's state is older than
// that snapshot. It returns the snapshot's raft index, or 0 if there is no intact snapshot.
func (n *Node) catchUp(snaps []*raft.SnapshotMeta) (uint64, error) {
	for _, meta := range snaps { // newest first
		v := n.fsm.View()
		if v.Index() >= meta.Index {
			return meta.Index, nil // the state already includes this snapshot
		}
		h, err := n.peekSnapshot(meta.ID)
		if err != nil {
			n.skipSnapshot(meta.ID, err)
			continue
		}
		if h.Index > meta.Index {
			return 0, n.dataFolderError("snapshot %s says index %d for a state at %d", meta.ID, meta.Index, h.Index)
		}
		if v.Epoch() > h.Epoch || v.Epoch() == h.Epoch && v.Index() >= h.Index && v.Index() > 0 {
			return meta.Index, nil
		}
		if err := n.verify(meta.ID); err != nil {
			n.skipSnapshot(meta.ID, err)
			continue
		}
		_, r, err := n.snapshots.Open(meta.ID)
		if err != nil {
			return 0, fmt.Errorf("open snapshot %s: %w", meta.ID, err)
		}
		err = n.fsm.Restore(r)
		_ = r.Close()
		if err != nil {
			return 0, fmt.Errorf("restore snapshot %s at start: %w", meta.ID, err)
		}
		n.log.Info("the state was behind the newest snapshot and was restored from it", "snapshot", meta.ID, "index", h.Index)
		return meta.Index, nil
	}
	return 0, nil
}

// skipSnapshot hides a damaged snapshot from raft, which would otherwise treat its index as applied.
func (n *Node) skipSnapshot(id string, err error) {
	n.log.Warn("a snapshot is damaged; trying an older one", "snapshot", id, "error", err)
	n.snapshots.damaged = append(n.snapshots.damaged, id)
}
