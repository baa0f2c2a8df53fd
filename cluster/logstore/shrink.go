package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/keyraft/keyraft/storage"
)

// bbolt reuses its free pages, but never gives them back. A log that was once long, as for a follower that caught up, would keep its size.

const (
	// shrinkSuffix turns the name of the log into that of its replacement.
	shrinkSuffix = ".new"
	// A file is replaced if it is shrinkFactor times as large as the log's usual size, and at least minShrinkBytes.
	shrinkFactor   = 8
	minShrinkBytes = 32 << 20
	// maxShrinkCopy limits the entries that are copied, in bytes, because writes wait meanwhile.
	maxShrinkCopy = 64 << 20
)

// allKeys lists the keys of the stable store. raft-boltdb cannot list them.
var allKeys = []string{keyTerm, keyVoteTerm, keyCandidate, keyOwner, keyApplied, keyConfirmation}

// Shrink replaces the file with a copy of its content, if it is far larger than that content and than usual, both in bytes. room must
// return an error if the disk cannot take that much more. A failure before the replacement changes nothing.
func (s *Store) Shrink(usual int64, room func(bytes uint64) error) error {
	size, err := s.Size()
	if err != nil || s.bolt.stampFile == nil || size < max(shrinkFactor*usual, minShrinkBytes) {
		return err
	}
	used, err := s.bolt.countBytes(min(size/4, maxShrinkCopy))
	if errors.Is(err, errTooLong) {
		return nil
	}
	if err == nil {
		err = room(4 * uint64(used))
	}
	if err == nil {
		err = s.replaceFile(s.bolt)
	}
	if err != nil {
		return fmt.Errorf("shrink the raft log %s: %w", s.path, err)
	}
	return nil
}

var errTooLong = errors.New("the log is too long to be copied")

// countBytes returns the size of all entries, or errTooLong if it is above limit.
func (e *boltEngine) countBytes(limit int64) (bytes int64, err error) {
	err = catchPanics(func() error {
		return eachEntry(e, func(entry *raft.Log) error {
			if bytes += int64(len(entry.Data) + entryFrame); bytes > limit {
				return errTooLong
			}
			return nil
		})
	})
	return bytes, err
}

// entryFrame is about what an entry takes in the file besides its data, in bytes.
const entryFrame = 128

func (s *Store) replaceFile(e *boltEngine) error {
	path := s.path + shrinkSuffix
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	next, err := newBolt(path, s.opts, os.OpenFile)
	if err != nil {
		return err
	}

	old := next
	defer func() { // outside the lock, since it takes long to free the blocks of a large file
		_ = old.Close()     // nothing in it is needed
		_ = os.Remove(path) // already renamed on success
	}()

	e.mu.Lock()
	defer e.mu.Unlock()
	if s.IsFileGone() { // the new file would hide that
		return os.ErrNotExist
	}
	transactions := uint64(firstTransaction + 1) // newBolt has committed once
	err = catchPanics(func() error {
		if err := e.stamp.check(e.bolt); err != nil {
			return err
		}
		return copyBolt(next, e.bolt, &transactions)
	})
	if err != nil {
		return err
	}

	return s.write("shrink", func() error {
		// The stamp would take the new file for one that has lost its last writes.
		if err := errors.Join(e.stampFile.Truncate(0), e.stampFile.Sync()); err != nil {
			return err
		}
		e.swapping.Lock()
		defer e.swapping.Unlock()
		if err := os.Rename(path, s.path); err != nil {
			return err
		}
		old, e.bolt = e.bolt, next
		e.file, _ = os.Stat(s.path)
		if err := storage.SyncDir(filepath.Dir(s.path)); err != nil {
			return err
		}
		e.stamp.transaction = transactions - 1
		e.advanceStamp()
		return nil
	})
}

// copyBolt copies the entries and the stable keys, and counts its transactions.
func copyBolt(to, from *raftboltdb.BoltStore, transactions *uint64) error {
	var entries []*raft.Log
	err := eachEntry(from, func(entry *raft.Log) error {
		entries = append(entries, entry)
		return nil
	})
	if err == nil {
		*transactions++
		err = to.StoreLogs(entries)
	}

	for _, key := range allKeys {
		value, readErr := from.Get([]byte(key))
		if errors.Is(readErr, raftboltdb.ErrKeyNotFound) {
			continue
		}
		if err = errors.Join(err, readErr); err == nil {
			*transactions++
			err = to.Set([]byte(key), value)
		}
	}
	return err
}
