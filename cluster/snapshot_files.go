package cluster

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// The files in the folder of one snapshot. Raft writes the first two.
const (
	snapshotData = "state.bin"
	snapshotMeta = "meta.json"
	// snapshotSum holds a checksum of the cluster's ID and snapshotMeta. Raft reads the list of members from
	// snapshotMeta at each start, and has no checksum for it. A crash can leave a snapshot without it.
	snapshotSum = "meta.sum"
)

// restoreDir holds the temporary files of a restore.
const restoreDir = "restore"

// Create starts a snapshot that gets a snapshotSum when it is complete.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configurationIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	// Raft names a snapshot by its term, index and millisecond. A name that is taken would count as a failed disk.
	time.Sleep(time.Millisecond)
	sink, err := s.SnapshotStore.Create(version, index, term, c, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &summedSink{SnapshotSink: sink, store: s}, nil
}

type summedSink struct {
	raft.SnapshotSink
	store  *snapshots
	summed bool // raft calls Close twice
}

// Close completes the snapshot, and then writes its snapshotSum.
func (k *summedSink) Close() error {
	if err := k.SnapshotSink.Close(); err != nil || k.summed {
		return err
	}
	k.summed = true
	if sum, err := k.store.sumMeta(k.ID()); err == nil {
		_ = storage.WriteFile(filepath.Join(k.store.dir, k.ID(), snapshotSum), []byte(sum)) // the snapshot works without it
	}
	return nil
}

func (s *snapshots) sumMeta(id string) (string, error) {
	meta, err := os.ReadFile(filepath.Join(s.dir, id, snapshotMeta))
	return fmt.Sprintf("%x\n", sha256.Sum256(append([]byte(s.clusterID), meta...))), err
}

// hasWrongSum reports whether a snapshot's metadata is damaged or comes from another cluster.
func (s *snapshots) hasWrongSum(id string) bool {
	want, err := os.ReadFile(filepath.Join(s.dir, id, snapshotSum))
	if err != nil {
		return false
	}
	got, err := s.sumMeta(id)
	return err == nil && got != string(want)
}

// listFolders returns the IDs of all complete snapshots, including those that raft cannot read.
func (s *snapshots) listFolders() (ids []string) {
	entries, _ := os.ReadDir(s.dir) // a missing folder holds no snapshots
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), ".tmp") {
			ids = append(ids, e.Name())
		}
	}
	return ids
}

// removeLeftovers deletes the unfinished snapshots and restores that a crash has left. Nothing else ever
// deletes them. Call it after the log is locked, and before raft starts.
func (d *folder) removeLeftovers() error {
	errs := []error{os.RemoveAll(filepath.Join(d.cfg.DataDir, restoreDir))}
	entries, _ := os.ReadDir(d.snapshots.dir) // the snapshot store has just created the folder
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") {
			errs = append(errs, os.RemoveAll(filepath.Join(d.snapshots.dir, e.Name())))
		}
	}
	return errors.Join(errs...)
}

// hasOwnName reports whether a snapshot's term and index agree with its ID. The metadata has no checksum, and
// raft would believe a flipped index.
func hasOwnName(m *raft.SnapshotMeta) bool {
	return strings.HasPrefix(m.ID, fmt.Sprintf("%d-%d-", m.Term, m.Index))
}

// checkNewestSnapshot returns an error unless the newest snapshot and the log together cover every entry. If
// read is set, it also verifies the snapshot's checksum.
func (d *folder) checkNewestSnapshot(read bool) error {
	first, err := d.logs.FirstIndex() // read first: a snapshot is listed before the log is cut
	if err != nil {
		return err
	}
	all, err := d.snapshots.listUsable()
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
	_, r, err := d.snapshots.SnapshotStore.Open(all[0].ID)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", all[0].ID, err)
	}
	return r.Close()
}

func (d *folder) findNewestSnapshot() error {
	if err := d.checkNewestSnapshot(false); err != nil {
		return err
	}

	all, err := d.snapshots.listUsable()
	if err != nil || len(all) == 0 {
		return err
	}
	_, err = os.Stat(filepath.Join(d.snapshots.dir, all[0].ID, snapshotData))
	return err
}

func (s *snapshots) readHeader(id string) (fsm.Header, error) {
	_, r, err := s.Open(id)
	if err != nil {
		return fsm.Header{}, err
	}
	defer func() { _ = r.Close() }()
	return fsm.ReadHeader(r)
}

func (s *snapshots) verify(id string) error {
	_, r, err := s.Open(id)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	if _, _, err = fsm.InspectSnapshot(r); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return err
}
