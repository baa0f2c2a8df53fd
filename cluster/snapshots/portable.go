package snapshots

import (
	"context"
	"io"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm"
)

// Below feature level 3, a snapshot holds portable rows, because a node of format 2 may get it or start on this folder. This file makes
// such snapshots, and can go with that format.

// WriteRows makes a draft with the portable rows of a state.
func (s *Store) WriteRows(rows *fsm.Snapshot) (*Draft, error) {
	return s.draft(func(d *Draft) error { return d.writeData(rows.WriteTo) })
}

// AdoptAsRows is Adopt for a cluster that needs portable rows. takenAt is in Unix milliseconds.
func (s *Store) AdoptAsRows(f *fsm.FSM, dir string, takenAt int64) (*Draft, error) {
	return s.draft(func(d *Draft) error {
		rows, err := fsm.OpenSnapshot(dir, s.cfg.Storage, takenAt)
		if err != nil {
			return err
		}
		defer rows.Release()
		if err := d.writeData(rows.WriteTo); err != nil {
			return err
		}
		d.Next, err = f.PrepareLinked(dir, rows.Header)
		return err
	})
}

// ReceiveRows makes a draft of the size bytes of portable rows that a leader sends. It verifies them, and builds the next state of f.
func (s *Store) ReceiveRows(ctx context.Context, f *fsm.FSM, r io.Reader, size int64) (*Draft, error) {
	return s.receive(ctx, func(d *Draft) error {
		if err := d.writeData(func(w io.Writer) (int64, error) { return size, copyExactly(w, r, size) }); err != nil {
			return err
		}
		rows, err := s.fs.Open(d.path(dataFile))
		if err != nil {
			return err
		}
		defer func() { _ = rows.Close() }() // only read
		d.Next, err = f.PrepareRows(pacedReader{Reader: rows, stopped: ctx.Err})
		return err
	})
}

// spareOf returns which of the older snapshots stays beside m: the newest intact one that is not at the same position.
func (s *Store) spareOf(older []*raft.SnapshotMeta, m *meta) []*raft.SnapshotMeta {
	for _, o := range older {
		if comparePositions(o, &m.SnapshotMeta) < 0 && s.Damage(o.ID) == nil {
			return []*raft.SnapshotMeta{o}
		}
	}
	return nil
}

// IsNewestPortable reports whether the newest snapshot holds portable rows.
func (s *Store) IsNewestPortable() bool {
	all, err := s.Usable()
	if err != nil || len(all) == 0 {
		return false
	}
	m, err := s.readMeta(all[0].ID)
	return err == nil && !m.Checkpoint
}
