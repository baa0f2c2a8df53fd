package fsm

import (
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/storage"
)

// Checkpoint makes dir, which must not exist, a closed store that shares its tables with the state. That store holds at least all
// that was applied before the call, and the header says exactly what. It may run concurrently with Apply, and does not hold it up.
func (f *FSM) Checkpoint(dir string) (Header, error) {
	if f.halted.Load() {
		return Header{}, errHalted
	}
	db := f.liveStore()
	if err := db.Flush(); err != nil {
		return Header{}, err
	}
	return f.linkFlushed(db, dir)
}

// ErrMoved means that later entries were flushed before a checkpoint was made.
var ErrMoved = errors.New("the state has moved on before its checkpoint was made")

// BeginCheckpoint starts to flush the state. Call it between two entries. link then makes dir a checkpoint of exactly that state, and
// may run concurrently with Apply: a checkpoint has only what is flushed, and later entries stay in memory until a memtable is full. If
// that happens first, link fails with ErrMoved.
func (f *FSM) BeginCheckpoint() (link func(dir string) (Header, error), err error) {
	if f.halted.Load() { // after a snapshot, raft would delete entries that were never applied
		return nil, errHalted
	}
	db, want := f.liveStore(), headerOf(f.View())
	flushed, err := db.AsyncFlush()
	if err != nil {
		return nil, fmt.Errorf("start the flush: %w", err)
	}

	return func(dir string) (Header, error) {
		if err := db.AwaitFlush(flushed); err != nil {
			return Header{}, err
		}
		got, err := f.linkFlushed(db, dir)
		if err == nil && got != want {
			return Header{}, errors.Join(ErrMoved, storage.Remove(f.cfg.Storage, dir))
		}
		return got, err
	}, nil
}

func (f *FSM) linkFlushed(db *storage.DB, dir string) (Header, error) {
	if err := db.Checkpoint(dir); err != nil {
		return Header{}, err
	}
	s, err := OpenSnapshot(dir, f.cfg.Storage, 0)
	if err != nil {
		return Header{}, errors.Join(err, storage.Remove(f.cfg.Storage, dir))
	}
	defer s.Release()
	return s.Header, nil
}

// OpenSnapshot returns the rows of the closed store in dir, and changes no file. takenAt is in Unix milliseconds. Release closes the
// store again. A failure never stops the node.
func OpenSnapshot(dir string, o storage.Options, takenAt int64) (*Snapshot, error) {
	db, err := storage.OpenCheckpoint(dir, o)
	if err != nil {
		return nil, fmt.Errorf("open a checkpoint: %w", err)
	}
	s := &Snapshot{db: db}
	if s.rows, err = db.Snapshot(); err == nil {
		s.Header, err = headerIn(s.rows)
	}
	if err != nil {
		_ = db.CloseDirty() // it would repeat the cause
		return nil, err
	}
	s.Header.TakenAt = takenAt
	return s, nil
}
