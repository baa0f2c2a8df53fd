package logstore

import (
	"runtime"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// stable implements raft.StableStore, which stores the term and the vote.
type stable struct{ s *Store }

// StableStore returns raft's store for the term and the vote. A missing key returns an error with the text
// "not found", which raft relies on.
func (s *Store) StableStore() raft.StableStore { return stable{s} }

func (t stable) Set(key, value []byte) error {
	return t.s.blockIfBroken(t.s.write("set", func() error { return t.s.engine.Set(key, value) }))
}

func (t stable) SetUint64(key []byte, value uint64) error {
	return t.s.blockIfBroken(t.s.write("set", func() error { return t.s.engine.SetUint64(key, value) }))
}

func (t stable) Get(key []byte) (value []byte, err error) {
	err = t.s.read("get", func() (err error) {
		value, err = t.s.engine.Get(key)
		return err
	}, raftboltdb.ErrKeyNotFound)
	return value, err
}

// GetUint64 returns the number stored under key, or 0 and a "not found" error if there is none.
func (t stable) GetUint64(key []byte) (value uint64, err error) {
	err = t.s.read("get", func() (err error) {
		value, err = t.s.engine.GetUint64(key)
		return err
	}, raftboltdb.ErrKeyNotFound)
	return value, err
}

// blockIfBroken delays returning the write error err if the disk has failed. Raft panics when it cannot store
// its term or vote, and the delay lets the process exit with a clear message first. If the store is
// closed during the delay, the calling goroutine exits.
func (s *Store) blockIfBroken(err error) error {
	if err == nil || s.opts.Latch.Err() == nil {
		return err
	}
	select {
	case <-time.After(s.halt):
	case <-s.end:
		runtime.Goexit()
	}
	return err
}
