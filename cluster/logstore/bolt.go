package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"reflect"
	"runtime/debug"
	"slices"
	"time"

	metrics "github.com/hashicorp/go-metrics"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/keyraft/keyraft/storage"
)

// The buckets of raft-boltdb.
const (
	bucketLogs = "logs"
	bucketConf = "conf"
)

// boltEngine is raft-boltdb with writes that also store a stamp. bbolt's data pages have no checksums, so
// without the stamp, a damaged count or pointer could pass for a shorter log or a missing vote.
type boltEngine struct {
	*raftboltdb.BoltStore
	db *bbolt.DB
}

// stampOf returns the low half of a transaction's ID, followed by a checksum of the vote and of the log's ends.
func stampOf(tx *bbolt.Tx, id int) uint64 {
	const trailer = 20 // an encoded entry ends with its term and type
	entries := tx.Bucket([]byte(bucketLogs)).Cursor()
	var covered []byte
	if first, _ := entries.First(); first != nil {
		last, entry := entries.Last()
		covered = slices.Concat(first, last, entry[len(entry)-trailer:])
	}
	sum := crc32.ChecksumIEEE(covered)
	for _, key := range []string{keyTerm, keyVoteTerm, keyCandidate} {
		sum = crc32.Update(sum, crc32.IEEETable, tx.Bucket([]byte(bucketConf)).Get([]byte(key)))
	}
	return uint64(id)<<32 | uint64(sum)
}

// checkStamp compares the content with the stamp of transaction id. That of an older release has left none.
func checkStamp(tx *bbolt.Tx, id int) error {
	logs := tx.Bucket([]byte(bucketLogs))
	if logs == nil || tx.Bucket([]byte(bucketConf)) == nil {
		return fmt.Errorf("%w: a bucket is missing", errDamaged)
	}
	if stamp := logs.Sequence(); uint32(stamp>>32) == uint32(id) && stamp != stampOf(tx, id) {
		return fmt.Errorf("%w: it has lost entries or the vote", errDamaged)
	}
	return nil
}

// update changes a bucket and the stamp in one transaction. The stamp is a bucket's sequence number, which lies
// in a page that every commit writes anyway.
func (e boltEngine) update(bucket string, change func(*bbolt.Bucket) error) error {
	return e.db.Update(func(tx *bbolt.Tx) error {
		if err := checkStamp(tx, tx.ID()-1); err != nil { // the new stamp would hide the damage
			return err
		}
		if err := change(tx.Bucket([]byte(bucket))); err != nil {
			return err
		}
		return tx.Bucket([]byte(bucketLogs)).SetSequence(stampOf(tx, tx.ID()))
	})
}

func (e boltEngine) StoreLogs(entries []*raft.Log) error {
	defer metrics.MeasureSince([]string{"raft", "boltdb", "storeLogs"}, time.Now())
	return e.update(bucketLogs, func(b *bbolt.Bucket) error {
		var format codec.MsgpackHandle
		for _, entry := range entries {
			var value []byte
			if err := codec.NewEncoderBytes(&value, &format).Encode(entry); err != nil {
				return err
			}
			if err := b.Put(binary.BigEndian.AppendUint64(nil, entry.Index), value); err != nil {
				return err
			}
		}
		return nil
	})
}

func (e boltEngine) DeleteRange(low, high uint64) error {
	return e.update(bucketLogs, func(b *bbolt.Bucket) (err error) {
		for index := low; index <= high && err == nil; index++ {
			err = b.Delete(binary.BigEndian.AppendUint64(nil, index))
		}
		return err
	})
}

func (e boltEngine) Set(key, value []byte) error {
	return e.update(bucketConf, func(b *bbolt.Bucket) error { return b.Put(key, withChecksum(key, value)) })
}

func (e boltEngine) SetUint64(key []byte, value uint64) error {
	return e.Set(key, binary.BigEndian.AppendUint64(nil, value))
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
func openBolt(path string, salvage bool) (e boltEngine, err error) {
	if err := verifyPages(path, salvage); err != nil {
		return e, openError(path, err)
	}
	err = withFile(func(open openFile) (err error) {
		e.BoltStore, err = raftboltdb.New(raftboltdb.Options{
			Path:                    path,
			MsgpackUseNewTimeFormat: true,
			BoltOptions: &bbolt.Options{
				Timeout:        lockWait,
				NoFreelistSync: true,                  // avoids writing the freelist with each commit
				FreelistType:   bbolt.FreelistMapType, // stays fast when there are many free pages
				OpenFile:       open,
			},
		})
		if err != nil {
			return err
		}
		// raft-boltdb offers neither its database nor a way to add to a transaction.
		e.db = (*bbolt.DB)(reflect.ValueOf(e.BoltStore).Elem().FieldByName("conn").UnsafePointer())
		stamp := func() error { return e.update(bucketLogs, func(*bbolt.Bucket) error { return nil }) }
		if err := catchPanics(stamp); err != nil { // New commits without a stamp
			return errors.Join(err, e.Close())
		}
		return nil
	})
	if err != nil {
		return e, openError(path, err)
	}
	return e, nil
}

// verifyPages reads every used page of an existing bbolt file to detect damage. It writes nothing, so the next
// start finds the same damage.
func verifyPages(path string, salvage bool) error {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	return withFile(func(open openFile) error {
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
			pages := pageReader{file: file, size: size, seen: make([]bool, uint64(tx.Size())/size)}
			_, err := pages.checkTree(uint64(tx.Cursor().Bucket().Root()), nil, true)
			if isNew := tx.ID() <= 1; err != nil || salvage || isNew {
				return err
			}
			return errors.Join(pages.checkMetas(), checkStamp(tx, tx.ID()))
		})
	})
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
