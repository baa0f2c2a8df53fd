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

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/keyraft/keyraft/storage"
)

// boltEngine is raft-boltdb with checksums for the term and the vote, and a safer write of the vote.
type boltEngine struct{ *raftboltdb.BoltStore }

// Set stores a value twice. Raft's last write of a vote is such a value. bbolt silently falls back to the
// previous transaction if its newest meta page is damaged, and that transaction must hold the vote too.
func (e boltEngine) Set(key, value []byte) error {
	value = withChecksum(key, value)
	if err := e.BoltStore.Set(key, value); err != nil {
		return err
	}
	return e.BoltStore.Set(key, value)
}

func (e boltEngine) SetUint64(key []byte, value uint64) error {
	return e.BoltStore.Set(key, withChecksum(key, binary.BigEndian.AppendUint64(nil, value)))
}

// Get verifies and removes the checksum. A value from an older release has none.
func (e boltEngine) Get(key []byte) ([]byte, error) {
	stored, err := e.BoltStore.Get(key)
	end := len(stored) - len(checksumMark) - crc32.Size
	if !isVoteKey(key) || end < 0 || !bytes.HasPrefix(stored[end:], []byte(checksumMark)) {
		return stored, err
	}
	if !bytes.Equal(stored, withChecksum(key, stored[:end])) {
		return nil, fmt.Errorf("%w: the checksum of %s is wrong", errDamaged, key)
	}
	return stored[:end], nil
}

func (e boltEngine) GetUint64(key []byte) (uint64, error) {
	value, err := e.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: %s is not a number", errDamaged, key)
	}
	return binary.BigEndian.Uint64(value), nil
}

// checksumMark stands between a value and its checksum. An older release reads only the first eight bytes of a
// number. It does not recognize the candidate, and so refuses to repeat its vote in that term, which is safe.
const checksumMark = "\x00crc:"

func isVoteKey(key []byte) bool {
	return string(key) == keyTerm || string(key) == keyVoteTerm || string(key) == keyCandidate
}

// withChecksum returns a value as it is stored. With a damaged term or vote, a node could vote twice in one term.
func withChecksum(key, value []byte) []byte {
	if !isVoteKey(key) {
		return value
	}
	return binary.BigEndian.AppendUint32(slices.Concat(value, []byte(checksumMark)), crc32.ChecksumIEEE(value))
}

// openBolt opens the bbolt file. If the file is damaged, it returns an error instead of panicking.
func openBolt(path string) (*raftboltdb.BoltStore, error) {
	err := verifyPages(path)
	if err != nil {
		return nil, openError(path, err)
	}
	var bolt *raftboltdb.BoltStore
	err = withFile(func(open openFile) (err error) {
		bolt, err = raftboltdb.New(raftboltdb.Options{
			Path:                    path,
			MsgpackUseNewTimeFormat: true,
			BoltOptions: &bbolt.Options{
				Timeout:        lockWait,
				NoFreelistSync: true,                  // avoids writing the freelist with each commit
				FreelistType:   bbolt.FreelistMapType, // stays fast when there are many free pages
				OpenFile:       open,
			},
		})
		return err
	})
	if err != nil {
		return nil, openError(path, err)
	}
	return bolt, nil
}

// verifyPages reads every used page of an existing bbolt file to detect damage. bbolt does the same when it
// opens the file, but on its own goroutine, where a panic cannot be recovered.
func verifyPages(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	return withFile(func(open openFile) error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockWait, OpenFile: open})
		if err != nil {
			return err
		}
		err = db.View(func(tx *bbolt.Tx) error {
			if now, err := os.Stat(path); err == nil && now.Size() < tx.Size() { // the cut-off part would read as zeros
				return fmt.Errorf("%w: it is cut short", errDamaged)
			}
			return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error { return walkBucket(b) })
		})
		return errors.Join(err, db.Close())
	})
}

// walkBucket checks that a bucket's keys ascend and that it has no nested buckets.
func walkBucket(b *bbolt.Bucket) error {
	var last []byte
	cursor := b.Cursor()
	for key, value := cursor.First(); key != nil; key, value = cursor.Next() {
		if value == nil || last != nil && bytes.Compare(key, last) <= 0 {
			return errDamaged
		}
		last = append(last[:0], key...)
	}
	return nil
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
