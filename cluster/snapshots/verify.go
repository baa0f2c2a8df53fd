package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// Damage returns what a read has found wrong with a snapshot, or nil. Raft cannot open such a snapshot, so that it is not sent in vain.
func (s *Store) Damage(id string) (err error) {
	s.locked(func() { err = s.damage[id] })
	return err
}

// noteDamage remembers err if it shows that a snapshot is damaged, and returns it with the snapshot's name.
func (s *Store) noteDamage(id string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("snapshot %s: %w", id, err)
	if isDamage(err) {
		s.locked(func() { s.damage[id] = err })
	}
	return err
}

func isDamage(err error) bool {
	return storage.IsDamaged(err) || errors.Is(err, fsm.ErrSnapshot) || errors.Is(err, fs.ErrNotExist)
}

func (s *Store) isSuspect(table string) (is bool) {
	s.locked(func() { is = s.suspects[table] })
	return is
}

// verifyFile checks a file in dir against its description, and each block of a table against its checksum. pace may be nil.
func (s *Store) verifyFile(ctx context.Context, dir string, f file, pace func(bytes int)) error {
	path := filepath.Join(dir, f.Name)
	if err := s.findFile(path, f); err != nil {
		return err
	}
	if storage.IsTable(f.Name) {
		return storage.VerifyTable(ctx, s.fs, path, pace)
	}
	sum, err := s.sumFile(path)
	if err == nil && sum != f.Mark {
		return fmt.Errorf("%w: the checksum of %s is wrong", storage.ErrDamaged, path)
	}
	return err
}

func (s *Store) findFile(path string, f file) error {
	info, err := s.fs.Stat(path)
	if err == nil && info.Size() != f.Size {
		return fmt.Errorf("%w: %s has %d bytes instead of %d", storage.ErrDamaged, path, info.Size(), f.Size)
	}
	return err
}

// checkFiles calls check for each of the files, and returns the first error. It goes on after damage, so that the next snapshot knows
// every table that it must not trust.
func (r *Reader) checkFiles(files []file, check func(dir string, f file) error) (first error) {
	s := r.store
	for _, f := range files {
		err := check(s.path(r.id, storeDir), f)
		if err != nil && !isDamage(err) {
			return err
		}
		if err != nil && storage.IsTable(f.Name) {
			s.locked(func() { s.suspects[f.Name] = true })
		}
		if first == nil {
			first = err
		}
	}
	return first
}

// use calls do with an open snapshot, and remembers the damage that it finds.
func (s *Store) use(id string, do func(*Reader) error) error {
	r, err := s.open(id)
	if err != nil {
		return s.noteDamage(id, err)
	}
	defer func() { _ = r.Close() }() // never fails
	if r.data, err = s.openData(r.meta); err != nil {
		return s.noteDamage(id, err)
	}
	return s.noteDamage(id, do(r))
}

// Verify reads all of a snapshot. It calls pace, unless nil, with the bytes of each read, and pace may block to limit the rate.
func (s *Store) Verify(ctx context.Context, id string, pace func(bytes int)) error {
	return s.use(id, func(r *Reader) error {
		if !r.meta.Checkpoint {
			_, _, err := fsm.InspectSnapshot(pacedReader{r.data, ctx.Err, pace})
			if ctx.Err() != nil {
				return ctx.Err() // the rows only seem to end early
			}
			return err
		}
		l, err := r.readList()
		if err != nil {
			return err
		}
		return r.checkFiles(l.Files, func(dir string, f file) error { return s.verifyFile(ctx, dir, f, pace) })
	})
}

// Scrub is Verify for the background, where it can take hours. It leaves out the tables that a checkpoint shares with the store in
// stateDir, which has a scrub of its own. It keeps no checkpoint from being deleted, but goes on with the same files in the next one.
func (s *Store) Scrub(ctx context.Context, id, stateDir string, pace func(bytes int)) error {
	if m, err := s.readMeta(id); err != nil || !m.Checkpoint {
		return s.Verify(ctx, id, pace)
	}

	var pending map[file]bool
	for {
		var isReplaced bool
		err := s.use(id, func(r *Reader) error {
			defer func() { isReplaced = s.isRetired(id) }()
			l, err := r.readList()
			if err != nil {
				return err
			}
			if pending == nil {
				pending = setOf(l.Files)
			}
			return r.checkFiles(l.Files, func(dir string, f file) error {
				if !pending[f] || s.isRetired(id) || isSameFile(filepath.Join(dir, f.Name), filepath.Join(stateDir, f.Name)) {
					return nil
				}
				delete(pending, f)
				return s.verifyFile(ctx, dir, f, pace)
			})
		})
		if err != nil || !isReplaced {
			return err
		}

		next, _ := s.openNewest()
		if next == nil {
			return nil
		}
		id = next.id
		_ = next.Close() // never fails
	}
}

type pacedReader struct {
	io.Reader
	stopped func() error
	pace    func(bytes int)
}

func (r pacedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.pace != nil {
		r.pace(n)
	}
	if stopped := r.stopped(); stopped != nil {
		return n, stopped
	}
	return n, err
}

// FindFiles returns an error if a file of a snapshot is missing. It reads no rows.
func (s *Store) FindFiles(id string) error {
	return s.use(id, func(r *Reader) error {
		if !r.meta.Checkpoint {
			return nil
		}
		l, err := r.readList()
		if err != nil {
			return err
		}
		return r.checkFiles(l.Files, func(dir string, f file) error { return s.findFile(filepath.Join(dir, f.Name), f) })
	})
}

// ReadHeader returns the position of the state in a snapshot. It does not verify portable rows.
func (s *Store) ReadHeader(id string) (h fsm.Header, err error) {
	err = s.use(id, func(r *Reader) (err error) {
		if !r.meta.Checkpoint {
			h, err = fsm.ReadHeader(r.data)
			return err
		}
		l, err := r.readList()
		if err == nil {
			h = l.Header
		}
		return err
	})
	return h, err
}

// Restore replaces the state of f with a snapshot that Verify has accepted. Call it only before raft starts.
func (s *Store) Restore(f *fsm.FSM, id string) error {
	return s.use(id, func(r *Reader) error {
		if !r.meta.Checkpoint {
			return f.Restore(r.data)
		}
		l, err := r.readList()
		if err != nil {
			return err
		}
		next, err := f.PrepareLinked(s.path(id, storeDir), l.Header)
		if err != nil {
			return err
		}
		defer next.Release()
		return f.Switch(next)
	})
}
