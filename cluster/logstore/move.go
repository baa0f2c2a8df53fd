package logstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/keyraft/keyraft/storage"
)

// Kind names the library that stores the log's entries.
type Kind string

// The kinds of log stores. The bbolt file keeps the term and the vote for both.
const (
	WAL  Kind = "wal"  // hashicorp/raft-wal, in the folder WALDir; an append needs one sync
	Bolt Kind = "bolt" // raft-boltdb, in the bbolt file; an append needs two syncs
)

// WALDir is the name of the folder with the segments. It lies beside the bbolt file.
const WALDir = "wal"

// markerIndex is the index of the marker. The marker is an entry in the bbolt file which says that the log is
// in WALDir. It has no checksum and follows no other entry, so a release without raft-wal refuses the file.
// Such a release would otherwise start with an empty log. The index is easy to find in the documentation.
const markerIndex = 999_999_999_999_999_999

// copyBytes limits the entries that a move stores with one append.
const copyBytes = 4 << 20

// stores combines the bbolt file with the library that holds the entries. Only Open and MoveLog change it.
type stores struct {
	raft.LogStore // bolt or wal
	raft.StableStore
	bolt *raftboltdb.BoltStore
	wal  *walLog // nil if the entries are in bolt
	dir  string  // the path of WALDir
}

// openStores opens the bbolt file at path, and the WAL folder if the marker says so.
func openStores(path string, segmentBytes int) (*stores, error) {
	bolt, err := openBolt(path)
	if err != nil {
		return nil, err
	}
	s := &stores{LogStore: bolt, StableStore: bolt, bolt: bolt, dir: filepath.Join(filepath.Dir(path), WALDir)}
	if err := catchPanics(func() error { return s.findLog(path, segmentBytes) }); err != nil {
		_ = catchPanics(s.Close) // the first error says more
		return nil, err
	}
	return s, nil
}

func (s *stores) findLog(path string, segmentBytes int) error {
	meta, err := loadWALMeta(s.bolt)
	if err != nil {
		return openError(path, err)
	}
	last, err := s.bolt.LastIndex()
	if err != nil {
		return openError(path, err)
	}
	marked := last == markerIndex
	switch {
	case meta == nil && (marked || folderBytes(s.dir) > 0):
		return openError(path, fmt.Errorf("%w: it has no list of the segments in %s", errDamaged, s.dir))
	case meta != nil && !marked && !meta.current().Moving:
		return openError(path, fmt.Errorf("%w: its marker for %s is missing", errDamaged, s.dir))
	case !marked:
		return nil
	}
	if s.wal, err = openWAL(s.dir, meta, segmentBytes); err != nil {
		return err
	}
	s.LogStore = s.wal
	if term, _ := s.bolt.GetUint64([]byte(keyTerm)); term < s.wal.mark.current().Term { // a missing term is 0
		return openError(path, errOlderBolt)
	}
	return nil
}

// Set stores a value twice. Raft's last write of a vote is such a value. bbolt silently falls back to the
// previous transaction if its newest meta page is damaged, and that transaction must hold the vote too.
func (s *stores) Set(key, value []byte) error {
	if err := s.bolt.Set(key, value); err != nil {
		return err
	}
	return s.bolt.Set(key, value)
}

// SetUint64 stores a number. The end mark gets a copy of the term, by which a start can recognize an older
// copy of the bbolt file. With such a copy, the node could vote twice in one term.
func (s *stores) SetUint64(key []byte, value uint64) error {
	if err := s.bolt.SetUint64(key, value); err != nil || s.wal == nil || string(key) != keyTerm {
		return err
	}
	return s.wal.mark.update(func(end *logEnd) { end.Term = value })
}

func (s *stores) Close() error {
	if s.wal == nil {
		return s.bolt.Close()
	}
	return errors.Join(s.wal.Close(), s.bolt.Close())
}

// Kind returns the kind of store that holds the entries. A new store has the kind Bolt.
func (s *Store) Kind() Kind {
	if s.stores.wal != nil {
		return WAL
	}
	return Bolt
}

// MoveLog moves all entries into the given kind of store, and deletes what an interrupted move has left. The
// disk needs room for a second copy of the entries. No other call may run at the same time, so call MoveLog
// before raft starts. A failed write trips the latch.
//
// A crash at any step loses nothing. The marker alone decides which copy counts, and the marker changes only
// while both copies are complete. The other copy is deleted only while the record says Moving, so that
// damage to the marker cannot cause a deletion.
func (s *Store) MoveLog(to Kind) error {
	if to != WAL && to != Bolt {
		return fmt.Errorf("%q is no kind of log store; choose %s or %s", to, WAL, Bolt)
	}
	err := s.finishMove()
	if err != nil || to == s.Kind() {
		return err
	}
	if to == WAL {
		err = s.moveToWAL()
	} else {
		err = s.moveToBolt()
	}
	if err != nil {
		return err
	}
	return s.finishMove()
}

// runSteps runs the steps of a move in order, until one fails.
func (s *Store) runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := s.write("move", step); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) moveToWAL() error {
	f := s.stores
	meta := &walMeta{store: f.bolt, record: walRecord{LogID: rand.Uint64(), Moving: true}}
	var target *walLog
	err := s.runSteps(
		func() error { return meta.update(func(*walRecord) {}) },
		func() error { return errors.Join(os.MkdirAll(f.dir, 0o700), storage.SyncDir(filepath.Dir(f.dir))) },
		func() (err error) {
			target, err = openWAL(f.dir, meta, s.opts.SegmentBytes)
			return err
		},
	)
	if err == nil {
		err = s.copyEntries(target)
	}
	if err == nil {
		err = s.runSteps(
			func() error { return errors.Join(target.mark.sync(), storage.SyncDir(f.dir)) },
			func() error {
				return f.bolt.StoreLog(&raft.Log{Index: markerIndex, Type: raft.LogNoop, Data: []byte("the log is in the folder " + WALDir)})
			},
		)
	}
	if target != nil && err != nil {
		_ = target.Close() // the first error says more
	}
	if err == nil {
		f.wal = target
		f.LogStore = target
	}
	return err
}

func (s *Store) moveToBolt() error {
	f := s.stores
	err := s.runSteps(func() error { return f.wal.meta.update(func(r *walRecord) { r.Moving = true }) })
	if err == nil {
		err = s.copyEntries(f.bolt)
	}
	if err == nil {
		err = s.runSteps(func() error { return f.bolt.DeleteRange(markerIndex, markerIndex) })
	}
	if err != nil {
		return err
	}
	source := f.wal
	f.wal = nil
	f.LogStore = f.bolt
	return source.Close()
}

// copyEntries verifies all entries and appends them to target.
func (s *Store) copyEntries(target raft.LogStore) error {
	first, err := s.log.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return err
	}
	var batch []*raft.Log
	size := 0
	for index := first; index <= last; index++ {
		entry := &raft.Log{}
		if err := s.log.GetLog(index, entry); err != nil {
			return err
		}
		batch = append(batch, entry)
		size += len(entry.Data)
		if len(batch) < chunk && size < copyBytes && index < last {
			continue
		}
		if err := s.runSteps(func() error { return target.StoreLogs(batch) }); err != nil {
			return err
		}
		batch = nil
		size = 0
	}
	return nil
}

// finishMove deletes the copy of the entries that does not count, if the record says that there may be one.
func (s *Store) finishMove() error {
	f := s.stores
	if f.wal == nil {
		if meta, err := loadWALMeta(f.bolt); err != nil || meta == nil {
			return err
		}
		return s.runSteps(
			func() error { return errors.Join(os.RemoveAll(f.dir), storage.SyncDir(filepath.Dir(f.dir))) },
			func() error { return f.bolt.Set([]byte(keyWAL), []byte{}) },
		)
	}
	if !f.wal.meta.current().Moving {
		return nil
	}
	for {
		first, err := f.bolt.FirstIndex()
		if err != nil {
			return err
		}
		if first == markerIndex {
			return s.runSteps(func() error { return f.wal.meta.update(func(r *walRecord) { r.Moving = false }) }, f.wal.markEnd)
		}
		if err := s.runSteps(func() error { return f.bolt.DeleteRange(first, min(first+chunk, markerIndex)-1) }); err != nil {
			return err
		}
	}
}
