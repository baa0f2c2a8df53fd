// Package snapshots keeps a node's Raft snapshots, and moves them between nodes (ADR 73).
//
// A snapshot is a folder with meta.json, meta.sum and state.bin. From feature level 3 it is a checkpoint: state.bin only lists the files
// of a Pebble store in the subfolder store, whose tables are hard links to those of the state. Below that level, state.bin holds portable
// rows (portable.go).
//
// Raft never sees the data. A snapshot is first completed as a Draft, whether this node takes, receives or restores it. Raft's sink only
// gets the draft's ticket, and gives the folder its name. So raft's main loop waits for no peer, and for no work that grows with the state.
//
// A write that fails or hangs trips the node's storage.Latch. A failed read does not. A Store is safe for concurrent use.
package snapshots

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/storage"
)

// Names in the folder of one snapshot. The first two are those of raft's FileSnapshotStore, with which format 2 reads them.
const (
	dataFile = "state.bin"
	metaFile = "meta.json"
	// sumFile holds a checksum of the cluster's ID and metaFile, from which raft reads the list of members at each start. A snapshot of
	// format 2 can lack it.
	sumFile  = "meta.sum"
	storeDir = "store"

	// unfinished ends the name of a folder that is no snapshot.
	unfinished = ".tmp"
)

// Config configures a Store. Dir and ClusterID are required.
type Config struct {
	Dir       string
	ClusterID string
	NodeID    string
	Storage   storage.Options
	Room      func(bytes uint64) error         // returns an error if the disk cannot take that much more
	Observe   func(op string, d time.Duration) // for a histogram: snapshot_write and snapshot_close
}

// Store is a raft.SnapshotStore.
type Store struct {
	cfg Config
	fs  vfs.FS

	listed atomic.Bool // see WasListed
	serial atomic.Uint64
	inbox  inbox

	naming chan struct{} // full while a snapshot gets or loses its name

	mu       sync.Mutex
	drafts   map[string]*Draft // by ticket
	readers  map[string]int    // by ID
	retired  map[string]bool   // IDs that Tidy deletes
	hidden   map[string]bool   // see Hide
	damage   map[string]error  // by ID
	suspects map[string]bool   // names of tables that were damaged in some snapshot
}

// New returns the store in cfg.Dir. It touches no file.
func New(cfg Config) *Store {
	if cfg.Storage.Latch == nil {
		cfg.Storage.Latch = storage.NewLatch(nil)
	}
	if cfg.Room == nil {
		cfg.Room = func(uint64) error { return nil }
	}
	if cfg.Observe == nil {
		cfg.Observe = func(string, time.Duration) {}
	}
	return &Store{
		cfg: cfg, fs: storage.GuardedFS(cfg.Storage), inbox: inbox{turn: make(chan struct{}, 1)}, naming: make(chan struct{}, 1),
		drafts: map[string]*Draft{}, readers: map[string]int{}, retired: map[string]bool{},
		hidden: map[string]bool{}, damage: map[string]error{}, suspects: map[string]bool{},
	}
}

func (s *Store) path(names ...string) string {
	return filepath.Join(s.cfg.Dir, filepath.Join(names...))
}

func (s *Store) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// meta is the content of metaFile.
type meta struct {
	raft.SnapshotMeta
	CRC        []byte // of dataFile
	Checkpoint bool   `json:",omitempty"`
}

func (s *Store) sumOf(rawMeta []byte) []byte {
	return fmt.Appendf(nil, "%x\n", sha256.Sum256(append([]byte(s.cfg.ClusterID), rawMeta...)))
}

func (s *Store) readMeta(id string) (*meta, error) {
	raw, err := s.readFile(s.path(id, metaFile))
	if err != nil {
		return nil, err
	}
	m := &meta{}
	sum, sumErr := s.readFile(s.path(id, sumFile))
	isIntact := json.Unmarshal(raw, m) == nil && (sumErr != nil || string(sum) == string(s.sumOf(raw)))
	if !isIntact || m.ID != id || m.Version != raft.SnapshotVersionMax || !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", m.Term, m.Index)) {
		return nil, errors.New("its metadata is damaged, or comes from another cluster")
	}
	return m, nil
}

// Folders returns the IDs of all complete snapshots, including those that are damaged.
func (s *Store) Folders() []string {
	names, _ := s.fs.List(s.cfg.Dir) // a missing folder holds no snapshots
	return s.currentOf(names)
}

func (s *Store) currentOf(names []string) []string {
	s.locked(func() {
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, unfinished) || s.retired[name] })
	})
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := s.fs.Stat(s.path(name))
		return err != nil || !info.IsDir()
	})
}

func comparePositions(a, b *raft.SnapshotMeta) int {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
}

// Usable returns the snapshots with intact metadata that are not hidden, the newest first.
func (s *Store) Usable() ([]*raft.SnapshotMeta, error) {
	s.naming <- struct{}{} // or the old snapshot could be gone, and the new one not yet listed
	defer func() { <-s.naming }()
	return s.usable()
}

func (s *Store) usable() (all []*raft.SnapshotMeta, err error) {
	names, err := s.fs.List(s.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, id := range s.currentOf(names) {
		var isHidden bool
		s.locked(func() { isHidden = s.hidden[id] })
		if m, err := s.readMeta(id); err == nil && !isHidden {
			all = append(all, &m.SnapshotMeta)
		}
	}
	slices.SortFunc(all, func(a, b *raft.SnapshotMeta) int { return cmp.Or(comparePositions(b, a), cmp.Compare(b.ID, a.ID)) })
	return all, s.cfg.Storage.Latch.Err()
}

// List is Usable for raft.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	s.listed.Store(true)
	return s.Usable()
}

// WasListed reports whether raft has looked for a snapshot since the last call. After its start, it does so only for a follower.
func (s *Store) WasListed() bool { return s.listed.Swap(false) }

// Hide keeps a damaged snapshot from raft, which assumes at its start that the newest one is applied.
func (s *Store) Hide(id string) { s.locked(func() { s.hidden[id] = true }) }

// Open returns a *Reader. It reads none of the data, because raft opens a snapshot before it knows whether the follower is there.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := s.Damage(id); err != nil {
		return nil, nil, err
	}
	r, err := s.open(id)
	if err != nil {
		return nil, nil, s.noteDamage(id, err)
	}
	return &r.meta.SnapshotMeta, r, nil
}

func (s *Store) open(id string) (*Reader, error) {
	r := &Reader{store: s, id: id}
	var isRetired bool
	s.locked(func() {
		if isRetired = s.retired[id]; isRetired {
			return
		}
		s.readers[id]++
		for _, d := range s.drafts {
			if d.id == id {
				r.Draft = d
			}
		}
	})
	if isRetired {
		return nil, fmt.Errorf("a newer snapshot has replaced it: %w", fs.ErrNotExist)
	}

	var err error
	if r.meta, err = s.readMeta(id); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Reader is an open snapshot, whose files stay until it is closed.
type Reader struct {
	Draft *Draft // from which the snapshot was made, until that is discarded

	store   *Store
	id      string
	meta    *meta
	data    io.ReadCloser // nil before the first Read
	closing sync.Once
}

// Index returns the snapshot's raft index.
func (r *Reader) Index() uint64 { return r.meta.Index }

// Read reads dataFile, and fails before its end if the checksum is wrong.
func (r *Reader) Read(p []byte) (n int, err error) {
	if r.data == nil {
		if r.data, err = r.store.openData(r.meta); err != nil {
			return 0, r.store.noteDamage(r.id, err)
		}
	}
	if n, err = r.data.Read(p); err != nil && !errors.Is(err, io.EOF) {
		err = r.store.noteDamage(r.id, err)
	}
	return n, err
}

// Close may be called more than once.
func (r *Reader) Close() error {
	r.closing.Do(func() {
		if r.data != nil {
			_ = r.data.Close() // only read
		}
		r.store.locked(func() {
			if r.store.readers[r.id]--; r.store.readers[r.id] == 0 {
				delete(r.store.readers, r.id)
			}
		})
	})
	return nil
}

// Retire takes a snapshot out of use. Tidy deletes it.
func (s *Store) Retire(id string) { s.locked(func() { s.retired[id] = true }) }

func (s *Store) isRetired(id string) (is bool) {
	s.locked(func() { is = s.retired[id] })
	return is
}

// Tidy deletes the retired snapshots that nobody reads, and the files that a leader has sent in vain. That can take long, so raft's own
// goroutines do not call it.
func (s *Store) Tidy() error {
	return errors.Join(s.deleteRetired(), s.inbox.expire(s))
}

func (s *Store) deleteRetired() error {
	var unread []string
	s.locked(func() {
		for id := range s.retired {
			if s.readers[id] == 0 {
				unread = append(unread, id)
			}
		}
	})
	slices.Sort(unread)

	for _, id := range unread {
		// The new name keeps a crash from leaving half a snapshot. Its failure must not trip the latch: the folder may be gone.
		doomed := s.path(s.newTicket())
		s.naming <- struct{}{}
		err := vfs.Root(s.fs).Rename(s.path(id), doomed)
		<-s.naming
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.locked(func() {
			delete(s.retired, id)
			delete(s.hidden, id)
			delete(s.damage, id)
		})
		if err := s.fs.RemoveAll(doomed); err != nil {
			return err
		}
	}
	return nil
}

// RemoveLeftovers deletes the unfinished snapshots that a crash has left, or creates the folder. Call it after the data folder is
// locked, and before raft starts.
func (s *Store) RemoveLeftovers() error {
	names, err := s.fs.List(s.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return storage.MakeDir(s.fs, s.cfg.Dir)
	}
	slices.Sort(names)
	for _, name := range names {
		if strings.HasSuffix(name, unfinished) {
			if err := s.fs.RemoveAll(s.path(name)); err != nil {
				return err
			}
		}
	}
	return err
}
