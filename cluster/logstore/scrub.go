package logstore

import (
	"context"
	"errors"
	"fmt"
	"os"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// keyOwner is the key under which the file names the node that it belongs to.
const keyOwner = "KeyraftOwner"

// IsDamaged reports whether err was caused by a damaged entry or page, and not by a failed disk operation.
func IsDamaged(err error) bool {
	return errors.Is(err, errSealSum) || errors.Is(err, errSealForm) || errors.Is(err, errUnsealed) || errors.Is(err, errDamaged)
}

// CheckOwner returns an error if Claim has stored another owner. The log of another node holds that node's
// vote, and may lack entries that this node has acknowledged. An error does not trip the latch.
func (s *Store) CheckOwner(owner string) error {
	_, err := s.readOwner(owner)
	return err
}

// Claim stores the owner in a file that has none yet. Otherwise Claim works like CheckOwner.
func (s *Store) Claim(owner string) error {
	if found, err := s.readOwner(owner); found || err != nil {
		return err
	}
	return s.write("set", func() error { return s.engine.Set([]byte(keyOwner), []byte(owner)) })
}

func (s *Store) readOwner(want string) (found bool, err error) {
	var stored []byte
	err = catchPanics(func() (err error) {
		stored, err = s.engine.Get([]byte(keyOwner))
		return err
	})
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		return false, nil
	case err == nil && string(stored) != want:
		return true, fmt.Errorf("the raft log %s belongs to %q, not to %q", s.path, stored, want)
	}
	return true, err
}

// IsFileGone reports whether the open file was deleted or replaced. Writes to such a file succeed, but the
// next start does not find them.
func (s *Store) IsFileGone() bool {
	s.bolt.swapping.RLock()
	defer s.bolt.swapping.RUnlock()
	now, err := os.Stat(s.path)
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	return s.bolt.file != nil && !os.SameFile(now, s.bolt.file)
}

// Scrub reads the entries up to the given index, without the cache, and returns the index of the last damaged
// one, or 0. It may run beside raft if upTo is committed. It calls pace with the bytes of each entry,
// and pace may block to limit the rate. Damage does not trip the latch.
func (s *Store) Scrub(ctx context.Context, upTo uint64, pace func(bytes int)) (damaged uint64, err error) {
	first, err := s.log.FirstIndex()
	for index := first; err == nil && first != 0 && index <= upTo; index++ {
		size := 0
		cause := catchPanics(func() (err error) {
			size, err = s.readEntry(index)
			return err
		})
		pace(size + entryOverhead)
		if err = errors.Join(ctx.Err(), s.checkUsable()); err != nil || cause == nil {
			continue
		}
		// A snapshot may have replaced the entry, or the end of the log, in the meantime.
		var last uint64
		if last, err = s.log.LastIndex(); err != nil || last < index {
			break
		}
		if first, err = s.log.FirstIndex(); first != 0 && first <= index {
			damaged = index
		}
		index = max(index+1, first) - 1
	}
	return damaged, err
}

// entryOverhead is what reading an entry costs besides its data, expressed in bytes.
const entryOverhead = 512
