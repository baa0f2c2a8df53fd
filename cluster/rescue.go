package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/storage"
)

// RescueResult describes the data recovered from a stopped node. Among the nodes of a cluster, the highest
// LastTerm, then LastIndex, marks the most complete data.
type RescueResult struct {
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id"`
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	Epoch     uint64 `json:"epoch"`
	Head      uint64 `json:"revocation_head"`
	Clock     int64  `json:"clock_ms"` // of the last entry
}

// RescueData writes a backup to w from dir, the data folder of a stopped node. It applies the whole log,
// including entries that may not have been committed. It works on a copy in scratch, an empty folder that the
// caller removes, and needs no decryption key.
//
// Restore the backup into a new cluster as usual. That cluster has its own ID and CA, so old nodes
// cannot connect to it. It rejects tokens issued after the last rescued log entry.
func RescueData(dir, scratch string, w io.Writer, log *slog.Logger) (RescueResult, error) {
	id, err := readIdentity(dir)
	if err != nil {
		return RescueResult{}, fmt.Errorf("%s holds no node's state: %w", dir, err)
	}
	if err := id.checkFormat(dir); err != nil {
		return RescueResult{}, err
	}
	for _, name := range []string{logFile, snapshotsDir, stateDir} {
		if err := copyTree(filepath.Join(scratch, name), filepath.Join(dir, name)); err != nil {
			return RescueResult{}, fmt.Errorf("copy %s: %w", filepath.Join(dir, name), err)
		}
	}
	halted, halt := context.WithCancelCause(context.Background()) // the latch halts from a goroutine of its own
	defer halt(nil)
	n := newNode(Config{DataDir: scratch, NodeID: id.NodeID, Logger: log, Now: time.Now, Fatal: halt})
	n.id = &identity{ClusterID: id.ClusterID}
	defer n.cancel()
	n.folder.latch = storage.NewLatch(n.cfg.Fatal)
	err = n.openStores(true)
	if err == nil {
		err = n.folder.reconcileStores(raft.DefaultConfig())
	}
	out := RescueResult{NodeID: id.NodeID, ClusterID: id.ClusterID}
	if err == nil {
		err = n.folder.replayLog(&out)
	}
	if err == nil && halted.Err() == nil {
		err = n.folder.rescueTo(w, &out)
	}
	if n.fsm != nil {
		err = errors.Join(err, n.fsm.Kill()) // the copy is thrown away
	}
	if n.folder.store != nil {
		err = errors.Join(err, n.folder.store.Close())
	}
	return out, errors.Join(context.Cause(halted), err)
}

// replayLog applies the Raft log entries that the state does not contain yet.
func (d *folder) replayLog(out *RescueResult) error {
	last, err := d.logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read where the log ends: %w", err)
	}
	for i := d.adapter.seen + 1; i <= last; i++ {
		var l raft.Log
		if err := d.logs.GetLog(i, &l); err != nil {
			return fmt.Errorf("log entry %d of %d can't be read: %w; rescue from another node's folder, or restore a backup", i, last, err)
		}
		out.LastTerm, out.LastIndex = l.Term, i
		if l.Type == raft.LogCommand {
			d.adapter.Apply(&l)
		}
	}
	if at := d.fsm.View().Applied(); out.LastIndex < at.Index {
		out.LastTerm, out.LastIndex = at.Term, at.Index
	}
	return nil
}

func (d *folder) rescueTo(w io.Writer, out *RescueResult) error {
	v := d.fsm.View()
	if _, ok := v.Cluster(); !ok {
		return errors.New("the folder holds a node that had not got the cluster's state yet; rescue from another node's folder")
	}
	if row, ok := v.Node(out.NodeID); ok && row.GetRemoved() {
		return fmt.Errorf("node %s was removed from its cluster, so its data is out of date; rescue from another node's folder", out.NodeID)
	}
	out.Epoch = v.Epoch()
	out.Head = v.Head()
	out.Clock = v.Clock()
	s, err := d.fsm.Snapshot(v.Clock())
	if err != nil {
		return err
	}
	defer s.Release()
	_, err = s.WriteTo(w)
	return err
}

// copyTree copies a file or a folder. A missing source is not an error.
func copyTree(to, from string) error {
	info, err := os.Stat(from)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return os.CopyFS(to, os.DirFS(from))
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // only read
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
