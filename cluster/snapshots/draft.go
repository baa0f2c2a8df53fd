package snapshots

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// Draft is a complete snapshot that has no place in the log yet. Its maker must discard it in the end.
type Draft struct {
	// Next is the state to which this node switches when raft installs the snapshot. It is nil for a snapshot of the node's own state.
	Next *fsm.NextState

	store  *Store
	ticket string // the name of the folder
	meta   meta   // until the sink is closed, only what describes dataFile
	list   list   // of a checkpoint
	id     string // of the snapshot that it has become; guarded by Store.mu

	cleared    []string // the suspect tables that it has verified
	isReceived bool     // it holds the turn of the inbox
}

func (s *Store) newTicket() string { return fmt.Sprint("draft-", s.serial.Add(1), unfinished) }

// draft returns a new draft after fill has completed it.
func (s *Store) draft(fill func(*Draft) error) (*Draft, error) { return s.complete(&Draft{}, fill) }

func (s *Store) complete(d *Draft, fill func(*Draft) error) (*Draft, error) {
	d.store = s
	d.ticket = s.newTicket()
	s.locked(func() { s.drafts[d.ticket] = d })
	err := storage.MakeDir(s.fs, s.path(d.ticket))
	if err == nil {
		err = fill(d)
	}
	if err != nil {
		d.Discard()
		return nil, err
	}
	return d, nil
}

func (d *Draft) path(names ...string) string {
	return d.store.path(append([]string{d.ticket}, names...)...)
}

// writeData creates dataFile with what fill writes.
func (d *Draft) writeData(fill func(io.Writer) (int64, error)) error {
	return d.store.writeFile(d.path(dataFile), func(w io.Writer) (err error) {
		sum := newSum()
		d.meta.Size, err = fill(io.MultiWriter(sum, w))
		d.meta.CRC = sum.Sum(nil)
		return err
	})
}

// Ticket returns what raft must copy into its sink in place of the data.
func (d *Draft) Ticket() *strings.Reader { return strings.NewReader(d.ticket) }

// Index returns the raft index that the sink has given the draft.
func (d *Draft) Index() uint64 { return d.meta.Index }

// Discard deletes what is left over: the draft and its next state, or else the snapshots and the state that they have replaced. That can
// take long. What cannot be deleted is logged, and left to the next start.
func (d *Draft) Discard() {
	s := d.store
	var isNamed bool
	s.locked(func() {
		delete(s.drafts, d.ticket)
		isNamed = d.id != ""
	})
	if d.Next != nil {
		d.Next.Release()
	}
	err := errors.Join(s.fs.RemoveAll(d.path()), s.deleteRetired())
	if d.isReceived {
		if isNamed {
			err = errors.Join(err, s.inbox.clear(s))
		}
		s.inbox.leave()
	}
	if log := s.cfg.Storage.Logger; err != nil && log != nil && s.cfg.Storage.Latch.Err() == nil {
		log.Warn("the files of an old snapshot could not be deleted", "error", err)
	}
}

// Create returns a sink that takes the ticket of a Draft.
func (s *Store) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("create a snapshot of version %d: only version %d is known", version, raft.SnapshotVersionMax)
	}
	m := raft.SnapshotMeta{Version: version, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex}
	for at := time.Now().UnixMilli(); ; at++ {
		m.ID = fmt.Sprintf("%d-%d-%d", term, index, at)
		if _, err := s.fs.Stat(s.path(m.ID)); err != nil && !s.isRetired(m.ID) {
			return &sink{store: s, meta: m}, s.cfg.Storage.Latch.Err()
		}
	}
}

type sink struct {
	store  *Store
	meta   raft.SnapshotMeta
	ticket []byte
	closed bool // raft calls Close twice
}

// maxTicket is more than the length of any ticket.
const maxTicket = 64

var errNoTicket = errors.New("raft was given no ticket of a prepared snapshot")

func (k *sink) ID() string { return k.meta.ID }

func (k *sink) Write(p []byte) (int, error) {
	if len(k.ticket)+len(p) > maxTicket {
		return 0, errNoTicket
	}
	k.ticket = append(k.ticket, p...)
	return len(p), nil
}

func (k *sink) Cancel() error {
	k.closed = true
	return nil
}

// Close makes the draft a durable snapshot, and retires those that it replaces.
func (k *sink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	s := k.store
	defer s.observe("snapshot_close", time.Now())

	var d *Draft
	s.locked(func() { d = s.drafts[string(k.ticket)] })
	if d == nil {
		return errNoTicket
	}
	k.meta.Size = d.meta.Size
	d.meta.SnapshotMeta = k.meta
	raw, err := json.Marshal(d.meta)
	if err != nil {
		return err
	}
	if err := s.writeBytes(d.path(metaFile), raw); err != nil {
		return err
	}
	if err := s.writeBytes(d.path(sumFile), s.sumOf(raw)); err != nil {
		return err
	}
	if err := s.syncDir(d.path()); err != nil {
		return err
	}
	return s.name(d, &d.meta)
}

// ErrOvertaken means that the node has installed a snapshot while it took one of its earlier state.
var ErrOvertaken = errors.New("a newer snapshot has arrived in the meantime")

// name gives a draft its final name, and retires the older snapshots.
func (s *Store) name(d *Draft, m *meta) error {
	s.naming <- struct{}{}
	defer func() { <-s.naming }()

	others, err := s.usable()
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(slices.Clone(others), func(o *raft.SnapshotMeta) bool { return comparePositions(o, &m.SnapshotMeta) <= 0 })
	if len(kept) > 0 && d.Next == nil {
		return ErrOvertaken
	}
	if !m.Checkpoint {
		kept = append(kept, s.spareOf(others[len(kept):], m)...)
	}

	replaced := s.Folders()
	if err := s.fs.Rename(d.path(), s.path(m.ID)); err != nil {
		return err
	}
	if err := s.syncDir(s.cfg.Dir); err != nil {
		return err
	}
	s.locked(func() {
		d.id = m.ID
		for _, name := range d.cleared {
			delete(s.suspects, name)
		}
		for _, id := range replaced {
			if !slices.ContainsFunc(kept, func(o *raft.SnapshotMeta) bool { return o.ID == id }) {
				s.retired[id] = true
			}
		}
	})
	return nil
}

// Install switches f to the state of the snapshot that raft has just stored. The error means that the state is unchanged.
func (r *Reader) Install(f *fsm.FSM) error {
	if r.Draft == nil || r.Draft.Next == nil {
		return errNoTicket
	}
	if err := f.Switch(r.Draft.Next); err != nil {
		return err
	}

	// A deposed leader can hold a later snapshot, of a restore that was never committed. The next start would go back to it.
	others, _ := r.store.Usable() // an error must not follow the switch
	for _, other := range others {
		if comparePositions(other, &r.meta.SnapshotMeta) > 0 && f.IsRunning() {
			r.store.Retire(other.ID)
		}
	}
	return nil
}
