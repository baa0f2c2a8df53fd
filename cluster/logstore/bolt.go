package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/keyraft/keyraft/storage"
)

// firstTransaction is the ID with which bbolt creates a file.
const firstTransaction = 1

// boltEngine is raft-boltdb with checksums for the term and the vote, and a stamp after each write.
type boltEngine struct {
	stampFile *os.File // nil if it could not be created, as on a full disk

	mu    sync.Mutex // held by each write
	stamp stamp

	swapping sync.RWMutex // held by each read; Store.Shrink changes the next two while it holds both locks
	bolt     *raftboltdb.BoltStore
	file     os.FileInfo // of the open file; nil if unknown
}

func (e *boltEngine) FirstIndex() (uint64, error) {
	e.swapping.RLock()
	defer e.swapping.RUnlock()
	return e.bolt.FirstIndex()
}

func (e *boltEngine) LastIndex() (uint64, error) {
	e.swapping.RLock()
	defer e.swapping.RUnlock()
	return e.bolt.LastIndex()
}

func (e *boltEngine) GetLog(index uint64, into *raft.Log) error {
	e.swapping.RLock()
	defer e.swapping.RUnlock()
	return e.bolt.GetLog(index, into)
}

func (e *boltEngine) Stats() bbolt.Stats {
	e.swapping.RLock()
	defer e.swapping.RUnlock()
	return e.bolt.Stats()
}

// update calls write, which must commit one transaction.
func (e *boltEngine) update(write func() error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.stamp.check(e.bolt); err != nil { // the new stamp would hide the damage
		return err
	}
	if err := write(); err != nil {
		return err
	}
	e.advanceStamp()
	return nil
}

func (e *boltEngine) advanceStamp() {
	e.stamp = stamp{e.stamp.transaction + 1, sumEnds(e.bolt)}
	_, _ = e.stampFile.WriteAt(e.stamp.encode(), 0) // the write itself is safe without it
}

func (e *boltEngine) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	_ = e.stampFile.Close()
	return e.bolt.Close()
}

func (e *boltEngine) StoreLog(entry *raft.Log) error { return e.StoreLogs([]*raft.Log{entry}) }

func (e *boltEngine) StoreLogs(entries []*raft.Log) error {
	return e.update(func() error { return e.bolt.StoreLogs(entries) })
}

func (e *boltEngine) DeleteRange(low, high uint64) error {
	return e.update(func() error { return e.bolt.DeleteRange(low, high) })
}

func (e *boltEngine) Set(key, value []byte) error {
	return e.update(func() error { return e.bolt.Set(key, withChecksum(key, value)) })
}

func (e *boltEngine) SetUint64(key []byte, value uint64) error {
	return e.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// Get verifies and removes the checksum.
func (e *boltEngine) Get(key []byte) ([]byte, error) {
	e.swapping.RLock()
	defer e.swapping.RUnlock()
	stored, err := e.bolt.Get(key)
	if err != nil || !isVoteKey(key) {
		return stored, err
	}
	value := stored[:max(len(stored)-crc32.Size, 0)]
	if !bytes.Equal(stored, withChecksum(key, value)) {
		return nil, fmt.Errorf("%w: the checksum of %s is wrong", errDamaged, key)
	}
	return value, nil
}

func (e *boltEngine) GetUint64(key []byte) (uint64, error) {
	value, err := e.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: %s is not a number", errDamaged, key)
	}
	return binary.BigEndian.Uint64(value), nil
}

func isVoteKey(key []byte) bool {
	return string(key) == keyTerm || string(key) == keyVoteTerm || string(key) == keyCandidate
}

// withChecksum returns a value as it is stored. With a damaged term or vote, a node could vote twice in one term.
func withChecksum(key, value []byte) []byte {
	if !isVoteKey(key) {
		return value
	}
	return binary.BigEndian.AppendUint32(slices.Clone(value), crc32.ChecksumIEEE(value))
}

// openBolt opens the bbolt file. If the file is damaged, it returns an error instead of panicking.
func openBolt(path string, o Options) (*boltEngine, error) {
	transaction, err := verifyPages(path, o.Salvage)
	if err != nil {
		return nil, openError(path, err)
	}
	if last, ok := readStamp(path); ok && !o.Salvage {
		if err := verifyStamp(path, last, transaction); err != nil {
			return nil, openError(path, err)
		}
	}

	e := &boltEngine{stamp: stamp{transaction: transaction}}
	err = withFile(func(open openFile) (err error) {
		if e.bolt, err = newBolt(path, o, open); err != nil {
			return err
		}

		e.file, _ = os.Stat(path)
		e.stampFile, _ = os.OpenFile(path+StampSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		if err := catchPanics(func() error { e.advanceStamp(); return nil }); err != nil { // New has committed once
			return errors.Join(err, e.Close())
		}
		return nil
	})
	if err != nil {
		return nil, openError(path, err)
	}
	return e, nil
}

// newBolt opens or creates a file for writing, which commits one transaction.
func newBolt(path string, o Options, open openFile) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{
		Path:                    path,
		MsgpackUseNewTimeFormat: true,
		NoSync:                  o.UnsafeNoSync,
		BoltOptions: &bbolt.Options{
			Timeout:        lockWait,
			NoFreelistSync: true,                  // avoids writing the freelist with each commit
			FreelistType:   bbolt.FreelistMapType, // stays fast when there are many free pages
			NoGrowSync:     o.UnsafeNoSync,
			OpenFile:       open,
		},
	})
}

// verifyStamp compares the log with its stamp, unless that is older than the log's last transaction.
func verifyStamp(path string, s stamp, transaction uint64) error {
	switch {
	case s.transaction < transaction, transaction == firstTransaction: // the caller knows whether the log may be new
		return nil
	case s.transaction > transaction: // a stamp is written only after the sync
		return fmt.Errorf("%w: it has lost its last writes", errDamaged)
	}
	return withFile(func(open openFile) error {
		options := &bbolt.Options{ReadOnly: true, Timeout: lockWait, OpenFile: open}
		store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
		if err != nil {
			return err
		}
		defer func() { _ = store.Close() }() // only read
		return s.check(store)
	})
}

// verifyPages reads every used page of a bbolt file to detect damage, and returns the ID of its last transaction. It
// writes nothing, so the next start finds the same damage.
func verifyPages(path string, salvage bool) (transaction uint64, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return firstTransaction, nil
	}

	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // only read

	err = withFile(func(open openFile) error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockWait, OpenFile: open})
		if err != nil {
			return err
		}
		defer func() { _ = db.Close() }() // only read

		return db.View(func(tx *bbolt.Tx) error {
			if now, err := os.Stat(path); err == nil && now.Size() < tx.Size() { // the cut-off part would read as zeros
				return fmt.Errorf("%w: it is cut short", errDamaged)
			}

			size := uint64(db.Info().PageSize)
			pages := pageReader{file: file, salvage: salvage, size: size, seen: make([]bool, uint64(tx.Size())/size)}
			_, err := pages.checkTree(uint64(tx.Cursor().Bucket().Root()), nil, true)
			transaction = uint64(tx.ID())
			if err != nil || salvage || transaction <= firstTransaction {
				return err
			}

			if tx.Bucket([]byte("logs")) == nil || tx.Bucket([]byte("conf")) == nil { // raft-boltdb would create it anew
				return fmt.Errorf("%w: a bucket is missing", errDamaged)
			}
			return pages.checkMetas()
		})
	})
	return transaction, err
}

// IsLocked reports whether Open failed because another process has the file open.
func IsLocked(err error) bool { return errors.Is(err, bolterrors.ErrTimeout) }

var errDamaged = errors.New("the file is damaged")

type openFile func(name string, flag int, perm os.FileMode) (*os.File, error)

// withFile calls do and converts bbolt panics and mmap faults into errors. do receives a function for opening
// the database file. After a panic, withFile closes that file to release its lock.
func withFile(do func(openFile) error) (err error) {
	var file *os.File
	defer func() {
		if r := recover(); r != nil {
			_ = file.Close() // nil is harmless
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return do(func(name string, flag int, perm os.FileMode) (f *os.File, err error) {
		file, err = os.OpenFile(name, flag, perm)
		return file, err
	})
}

// catchPanics runs the callback and converts bbolt panics and mmap faults into errors.
func catchPanics(do func() error) error {
	return withFile(func(openFile) error { return do() })
}

func openError(path string, err error) error {
	if !errors.Is(err, bolterrors.ErrTimeout) {
		return fmt.Errorf("open the raft log %s: %w", path, err)
	}
	if pid := storage.LockHolder(path); pid != 0 {
		return fmt.Errorf("open the raft log %s: process %d has it open; stop that process or choose another data directory: %w", path, pid, err)
	}
	return fmt.Errorf("open the raft log %s: another process has it open; stop that process or choose another data directory: %w", path, err)
}
