package snapshots

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// listMagic begins the dataFile of a checkpoint. A release that knows only portable rows takes it for a newer form of those.
const listMagic = "KRSNAP\x03\x00"

// list is the dataFile of a checkpoint.
type list struct {
	Header fsm.Header `json:"header"`
	Files  []file     `json:"files"`
}

// file describes one file of a store. Two files with the same description have the same content.
type file struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	// Mark is a checksum, except for a table. Hashing those would cost each snapshot a read of its new tables, and their blocks have
	// checksums. A table never changes, so the node that first listed it and its time of modification there tell it from all others.
	Mark string `json:"mark"`
}

func sizeOf(files []file) (bytes int64) {
	for _, f := range files {
		bytes += f.Size
	}
	return bytes
}

func setOf(files []file) map[file]bool {
	set := make(map[file]bool, len(files))
	for _, f := range files {
		set[f] = true
	}
	return set
}

// describe lists the files of the closed store in dir.
func (s *Store) describe(dir string) ([]file, error) {
	names, err := storage.StoreFiles(s.fs, dir)
	if err != nil {
		return nil, err
	}

	files := make([]file, len(names))
	for i, name := range names {
		info, err := s.fs.Stat(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		files[i] = file{Name: name, Size: info.Size(), Mark: fmt.Sprint(s.cfg.NodeID, "@", info.ModTime().UnixNano())}
		if !storage.IsTable(name) {
			if files[i].Mark, err = s.sumFile(filepath.Join(dir, name)); err != nil {
				return nil, err
			}
		}
	}
	return files, nil
}

func (s *Store) sumFile(path string) (string, error) {
	content, err := s.readFile(path)
	sum := newSum()
	_, _ = sum.Write(content) // a hash never fails
	return fmt.Sprintf("%016x", sum.Sum64()), err
}

// writeList completes a draft whose storeDir is in place.
func (d *Draft) writeList() error {
	raw, err := json.Marshal(d.list)
	if err != nil {
		return err
	}
	d.meta.Checkpoint = true
	return d.writeData(bytes.NewBuffer(append([]byte(listMagic), raw...)).WriteTo)
}

func (r *Reader) readList() (*list, error) {
	data, err := r.store.openData(r.meta)
	if err != nil {
		return nil, err
	}
	defer func() { _ = data.Close() }() // only read

	raw, err := io.ReadAll(data)
	if err != nil {
		return nil, err
	}
	l := &list{}
	return l, json.Unmarshal(bytes.TrimPrefix(raw, []byte(listMagic)), l)
}

// openNewest returns the newest snapshot and its files if it is a checkpoint whose list can be read, and otherwise nil.
func (s *Store) openNewest() (*Reader, []file) {
	all, err := s.Usable()
	if err != nil || len(all) == 0 {
		return nil, nil
	}
	r, err := s.open(all[0].ID)
	if err != nil {
		return nil, nil
	}
	if r.meta.Checkpoint {
		if l, err := r.readList(); err == nil {
			return r, l.Files
		}
	}
	_ = r.Close() // never fails
	return nil, nil
}

// Link begins a draft with the checkpoint that link creates in the folder that it is given. Call Finish next.
func (s *Store) Link(link func(dir string) (fsm.Header, error)) (*Draft, error) {
	return s.draft(func(d *Draft) (err error) {
		d.list.Header, err = link(d.path(storeDir))
		return err
	})
}

// Finish completes a draft from Link. With copies, the draft shares no table with the state, and so survives damage there. The error
// wraps storage.ErrDamaged if the state is found damaged.
func (d *Draft) Finish(ctx context.Context, copies bool) (err error) {
	if d.list.Files, err = d.store.describe(d.path(storeDir)); err != nil {
		return err
	}
	tables := tablesOf(d.list.Files)
	if copies {
		if err := d.copyTables(ctx, tables); err != nil {
			return err
		}
	}
	if err := d.clearSuspects(ctx, tables); err != nil {
		return err
	}
	return d.writeList()
}

// clearSuspects verifies the tables whose namesakes were damaged in an earlier snapshot, since they may be the same files.
func (d *Draft) clearSuspects(ctx context.Context, tables []file) error {
	s := d.store
	for _, f := range tables {
		if !s.isSuspect(f.Name) {
			continue
		}
		if err := s.verifyFile(ctx, d.path(storeDir), f, nil); err != nil {
			return err
		}
		d.cleared = append(d.cleared, f.Name)
	}
	return nil
}

// copyTables replaces each link to a table of the state with a copy. It takes over the copies that the newest snapshot has.
func (d *Draft) copyTables(ctx context.Context, tables []file) error {
	s := d.store
	earlier, files := s.openNewest()
	if earlier != nil {
		defer func() { _ = earlier.Close() }() // never fails
	}
	known := setOf(files)

	var fresh []file
	for _, f := range tables {
		if !known[f] || s.isSuspect(f.Name) || !d.reuseCopy(s.path(earlier.id, storeDir, f.Name), f) {
			fresh = append(fresh, f)
		}
	}
	if err := s.cfg.Room(uint64(sizeOf(fresh))); err != nil {
		return fmt.Errorf("a snapshot needs about %d bytes: %w", sizeOf(fresh), err)
	}

	for _, f := range fresh {
		if err := d.copyTable(ctx, f); err != nil {
			return err
		}
	}
	return s.syncDir(d.path(storeDir))
}

func (d *Draft) reuseCopy(from string, f file) bool {
	s, to := d.store, d.path(storeDir, f.Name)
	if info, err := s.fs.Stat(from); err != nil || info.Size() != f.Size || isSameFile(from, to) {
		return false
	}
	return s.fs.Link(from, to+unfinished) == nil && s.fs.Rename(to+unfinished, to) == nil
}

// copyTable verifies its copy, because the snapshot before may be the last one from which the state can be rebuilt.
func (d *Draft) copyTable(ctx context.Context, f file) error {
	s, path := d.store, d.path(storeDir, f.Name)
	source, err := s.fs.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // only read

	if err := s.copyInto(path+unfinished, source, f.Size); err != nil {
		return err
	}
	if err := s.fs.Rename(path+unfinished, path); err != nil {
		return err
	}
	return s.verifyFile(ctx, d.path(storeDir), f, nil)
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// Adopt makes a draft of the closed store in dir, and of the same tables the next state of f.
func (s *Store) Adopt(f *fsm.FSM, dir string, header fsm.Header) (*Draft, error) {
	return s.draft(func(d *Draft) (err error) {
		d.list.Header = header
		if err := storage.LinkStore(s.cfg.Storage, dir, d.path(storeDir)); err != nil {
			return err
		}
		if d.list.Files, err = s.describe(d.path(storeDir)); err != nil {
			return err
		}
		return d.prepare(f)
	})
}

// prepare completes a draft whose storeDir is in place, and which is to replace the state of f.
func (d *Draft) prepare(f *fsm.FSM) (err error) {
	if err := d.writeList(); err != nil {
		return err
	}
	d.Next, err = f.PrepareLinked(d.path(storeDir), d.list.Header)
	return err
}

// Overlap says how the tables of the newest snapshot relate to those of the state.
type Overlap struct {
	Shared   int64 // bytes in files that the state uses too
	Copied   int64 // bytes in copies of such files
	Outdated int64 // bytes in tables that the state has dropped
}

// CompareWith compares the newest snapshot with the store in dir, if it is a readable checkpoint. It reads no table.
func (s *Store) CompareWith(dir string) (o Overlap) {
	r, files := s.openNewest()
	if r == nil {
		return o
	}
	defer func() { _ = r.Close() }() // never fails

	for _, f := range files {
		live := filepath.Join(dir, f.Name)
		if !storage.IsTable(f.Name) {
			continue
		}
		if isSameFile(s.path(r.id, storeDir, f.Name), live) {
			o.Shared += f.Size
		} else if _, err := s.fs.Stat(live); errors.Is(err, fs.ErrNotExist) {
			o.Outdated += f.Size
		} else {
			o.Copied += f.Size
		}
	}
	return o
}

// BytesBeside returns what the snapshots take on the disk beyond the tables that they share with the store in dir.
func (s *Store) BytesBeside(dir string) (bytes int64) {
	for _, id := range s.Folders() {
		if info, err := s.fs.Stat(s.path(id, dataFile)); err == nil {
			bytes += info.Size()
		}
	}
	o := s.CompareWith(dir)
	return bytes + o.Copied + o.Outdated
}

// CanLink reports whether the file system has hard links. It tries with a table of the store in dir, and assumes so if there is none.
func (s *Store) CanLink(dir string) bool {
	names, _ := storage.StoreFiles(s.fs, dir) // then there is none
	at := slices.IndexFunc(names, storage.IsTable)
	if at < 0 {
		return true
	}
	probe := s.path(s.newTicket())
	err := s.fs.Link(filepath.Join(dir, names[at]), probe)
	_ = s.fs.Remove(probe) // the next start would do so
	return err == nil || errors.Is(err, fs.ErrNotExist)
}
