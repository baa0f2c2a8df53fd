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
	// LeftOut lists the commands from RescueOptions.Before on, in the order of the log.
	LeftOut []LeftOutCommand `json:"left_out,omitempty"`
}

// RescueOptions says how RescueData works.
type RescueOptions struct {
	Scratch string // an empty folder for a working copy, which the caller removes
	Before  uint64 // the index of the first log entry to leave out, or 0 for none
	Logger  *slog.Logger
}

// RescueData writes a backup to w from dir, the data folder of a stopped node. It applies the log up to o.Before, or
// else all of it, including entries that may not have been committed. It changes nothing in dir, and needs no
// decryption key.
//
// Restore the backup into a new cluster as usual. That cluster has its own ID and CA, so old nodes
// cannot connect to it.
func RescueData(dir string, w io.Writer, o RescueOptions) (RescueResult, error) {
	id, err := readIdentity(dir)
	if err != nil {
		return RescueResult{}, fmt.Errorf("%s holds no node's state: %w", dir, err)
	}
	if err := id.checkFormat(dir); err != nil {
		return RescueResult{}, err
	}

	names := []string{logFile, snapshotsDir}
	if o.Before == 0 { // otherwise the state may have that entry already, so it is rebuilt from snapshot and log
		names = append(names, stateDir)
	}
	tables := copiedTables{}
	for _, name := range names {
		if err := tables.copyTree(filepath.Join(o.Scratch, name), filepath.Join(dir, name)); err != nil {
			return RescueResult{}, fmt.Errorf("copy %s: %w", filepath.Join(dir, name), err)
		}
	}

	halted, halt := context.WithCancelCause(context.Background()) // the latch halts from a goroutine of its own
	defer halt(nil)
	n := newNode(Config{DataDir: o.Scratch, NodeID: id.NodeID, Logger: o.Logger, Now: time.Now, Fatal: halt})
	n.id = &identity{ClusterID: id.ClusterID}
	defer n.cancel()
	n.folder.latch = storage.NewLatch(n.cfg.Fatal)

	out := RescueResult{NodeID: id.NodeID, ClusterID: id.ClusterID}
	rescue := func() error {
		if err := n.openStores(true); err != nil {
			return err
		}
		if err := n.folder.reconcileStores(raft.DefaultConfig()); err != nil {
			return err
		}
		if err := n.folder.replayLog(o.Before, &out); err != nil {
			return err
		}
		if halted.Err() != nil {
			return nil // its cause is reported below
		}
		return n.folder.rescueTo(w, &out)
	}
	err = rescue()

	if n.fsm != nil {
		err = errors.Join(err, n.fsm.Kill()) // the copy is thrown away
	}
	if n.folder.store != nil {
		err = errors.Join(err, n.folder.store.Close())
	}
	return out, errors.Join(context.Cause(halted), err)
}

// replayLog applies the log entries that the state lacks, and describes those from the index before on, unless that is 0.
func (d *folder) replayLog(before uint64, out *RescueResult) error {
	last, err := d.logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read where the log ends: %w", err)
	}
	switch {
	case before > last:
		return fmt.Errorf("this node's log ends at entry %d, so it lacks entry %d; rescue from another node's folder", last, before)
	case before != 0 && before <= d.adapter.seen:
		return fmt.Errorf("this node's snapshot already includes the entries up to %d; name a later one, or restore a backup", d.adapter.seen)
	}

	for i := d.adapter.seen + 1; i <= last; i++ {
		var l raft.Log
		if err := d.logs.GetLog(i, &l); err != nil {
			return fmt.Errorf("log entry %d of %d can't be read: %w; rescue from another node's folder, or restore a backup", i, last, err)
		}
		if before != 0 && i >= before {
			out.LeftOut = append(out.LeftOut, describeEntry(&l)...)
			continue
		}
		out.LastTerm = l.Term
		out.LastIndex = i
		if l.Type == raft.LogCommand {
			d.adapter.Apply(&l)
		}
	}

	if at := d.fsm.View().Applied(); out.LastIndex < at.Index {
		out.LastTerm = at.Term
		out.LastIndex = at.Index
	}
	return nil
}

func (d *folder) rescueTo(w io.Writer, out *RescueResult) error {
	v := d.fsm.View()
	if v.Cluster() == nil {
		return errors.New("the folder holds a node that had not got the cluster's state yet; rescue from another node's folder")
	}
	if row := v.Node(out.NodeID); row != nil && row.GetRemoved() {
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

// copiedTables holds the source and the copy of each table by its name, so that the copies share what state and snapshot share.
type copiedTables map[string]copiedTable

type copiedTable struct {
	source os.FileInfo
	copy   string
}

// copyTree copies a file or a folder. A missing source is not an error.
func (c copiedTables) copyTree(to, from string) error {
	info, err := os.Stat(from)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		entries, err := os.ReadDir(from)
		err = errors.Join(err, os.MkdirAll(to, 0o700))
		for _, e := range entries {
			if err == nil {
				err = c.copyTree(filepath.Join(to, e.Name()), filepath.Join(from, e.Name()))
			}
		}
		return err
	}

	if earlier, ok := c[info.Name()]; ok && os.SameFile(earlier.source, info) && os.Link(earlier.copy, to) == nil {
		return nil
	}
	if storage.IsTable(info.Name()) {
		c[info.Name()] = copiedTable{info, to}
	}
	return copyFile(to, from)
}

func copyFile(to, from string) error {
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
