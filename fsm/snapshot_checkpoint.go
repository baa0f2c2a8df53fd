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
