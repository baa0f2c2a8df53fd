package cluster

import (
	"os"
	"path/filepath"
)

// fileReadings returns the metrics of the files beside the state.
func (n *Node) fileReadings() []reading {
	logBytes, _ := n.store.Size() // the scrub reports a missing file
	var snapshotBytes int64
	for _, id := range n.snapshots.listFolders() {
		if info, err := os.Stat(filepath.Join(n.snapshots.dir, id, snapshotData)); err == nil {
			snapshotBytes += info.Size()
		}
	}
	return []reading{
		gaugeReading("keyraft_log_file_bytes", "Size of the Raft log, raft.db. The file reuses its free space, but never shrinks.", logBytes),
		gaugeReading("keyraft_snapshot_files_bytes", "Size of the snapshots in the data folder.", snapshotBytes),
	}
}
