package logstore

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// The keys under which raft stores its term and its vote.
const (
	keyTerm      = "CurrentTerm"
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
)

// Vote is what a node must remember in order to vote only once in each term.
type Vote struct {
	Term      uint64 `json:"term"`
	VoteTerm  uint64 `json:"vote_term"`
	Candidate []byte `json:"candidate"`
}

// Verify reads the vote and every entry, and returns an error for the first one that is damaged or missing.
// Call Verify before raft starts, because raft panics on such an entry. An error does not trip the latch.
func (s *Store) Verify() error {
	if _, err := s.ReadVote(); err != nil {
		return err
	}
	return catchPanics(func() error {
		first, err := s.engine.FirstIndex()
		if err != nil {
			return err
		}
		last, err := s.engine.LastIndex()
		for index := first; err == nil && index != 0 && index <= last; index++ {
			if _, err = s.readEntry(index); err != nil {
				err = fmt.Errorf("entry %d of the raft log %s is damaged: %w", index, s.path, err)
			}
		}
		return err
	})
}

// readEntry reads and verifies one entry, and returns the size of its data in bytes.
func (s *Store) readEntry(index uint64) (size int, err error) {
	var entry raft.Log
	if err := s.engine.GetLog(index, &entry); err != nil {
		return 0, err
	}
	if entry.Index != index {
		return 0, errSealSum
	}
	return len(entry.Data), check(&entry)
}

// ReadVote returns the stored term and vote. They are zero in a new store. An error does not trip the latch.
func (s *Store) ReadVote() (v Vote, err error) {
	err = catchPanics(func() error {
		var errs [3]error
		v.Term, errs[0] = s.engine.GetUint64([]byte(keyTerm))
		v.VoteTerm, errs[1] = s.engine.GetUint64([]byte(keyVoteTerm))
		v.Candidate, errs[2] = s.engine.Get([]byte(keyCandidate))
		for _, err := range errs {
			if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return Vote{}, fmt.Errorf("read the vote in the raft log %s: %w", s.path, err)
	}
	return v, nil
}

// WriteVote stores a term and a vote that ReadVote returned for an earlier log file of the same node.
// Call WriteVote before raft starts. It writes the term last, so a stored term implies a stored vote.
func (s *Store) WriteVote(v Vote) error {
	return s.write("set", func() error {
		if len(v.Candidate) > 0 {
			if err := errors.Join(s.engine.Set([]byte(keyCandidate), v.Candidate), s.engine.SetUint64([]byte(keyVoteTerm), v.VoteTerm)); err != nil {
				return err
			}
		}
		return s.engine.SetUint64([]byte(keyTerm), v.Term)
	})
}

// HoldIfBroken returns err, but first delays it if the disk has failed. Use it for errors on which raft
// panics, so that the process can exit with a clear message. If the store is closed during the delay, the
// calling goroutine exits.
func (s *Store) HoldIfBroken(err error) error { return s.blockIfBroken(err) }
