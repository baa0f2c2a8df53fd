package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
)

// hasOwnName reports whether a snapshot's term and index agree with its ID. The metadata has no checksum, and
// raft would believe a flipped index.
func hasOwnName(m *raft.SnapshotMeta) bool {
	return strings.HasPrefix(m.ID, fmt.Sprintf("%d-%d-", m.Term, m.Index))
}

// renewSnapshotJob takes a new snapshot when followers cannot catch up from the leader's newest one, because
// that snapshot is damaged or missing. If the new one is unusable too, the leader hands over.
func (n *Node) renewSnapshotJob(ctx context.Context) error {
	// Only a follower's need makes raft list or open a snapshot, so an idle cluster reads no files here.
	listed := n.snapshots.listed.Swap(false)
	failed := n.snapshots.failed.Swap(false)
	if !listed && !failed {
		return nil
	}
	cause := n.checkNewestSnapshot(failed)
	if cause == nil {
		return nil
	}
	n.log.Warn("followers cannot catch up from the newest snapshot, so this leader takes a new one", "error", cause)
	err := n.Snapshot()
	if err == nil {
		err = n.checkNewestSnapshot(true)
	}
	if err != nil && ctx.Err() == nil {
		return errors.Join(fmt.Errorf("replace a damaged snapshot: %w; check this node's disk", err), n.transferTo(ctx, ""))
	}
	return nil
}

// checkNewestSnapshot returns an error unless the newest snapshot and the log together cover every entry. If
// read is set, it also verifies the snapshot's checksum.
func (n *Node) checkNewestSnapshot(read bool) error {
	first, err := n.logs.FirstIndex() // read first: a snapshot is listed before the log is cut
	if err != nil {
		return err
	}
	all, err := n.snapshots.listUsable()
	switch {
	case err != nil:
		return err
	case len(all) == 0 && first <= 1:
		return nil
	case len(all) == 0 || all[0].Index+1 < first:
		return fmt.Errorf("the snapshot of the entries before %d is missing", first)
	case !read:
		return nil
	}
	_, r, err := n.snapshots.SnapshotStore.Open(all[0].ID)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", all[0].ID, err)
	}
	return r.Close()
}
