package snapshots

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

const (
	inboxDir = "inbox" + unfinished
	// inboxLife is how long files wait in inboxDir after the last transfer.
	inboxLife = time.Hour
)

// inbox holds the verified files that a leader has sent, until a snapshot of them is installed. So a transfer that breaks off goes on
// with the next file, also if the leader has taken another snapshot since.
type inbox struct {
	turn chan struct{} // full during a transfer; guards the rest

	files  map[string]file // by name; nil if there is no inboxDir
	usedAt time.Time
}

func (in *inbox) enter(ctx context.Context) error {
	select {
	case in.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (in *inbox) leave() {
	in.usedAt = time.Now()
	<-in.turn
}

func (in *inbox) clear(s *Store) error {
	in.files = nil
	return s.fs.RemoveAll(s.path(inboxDir))
}

func (in *inbox) expire(s *Store) error {
	select {
	case in.turn <- struct{}{}:
		defer func() { <-in.turn }()
	default:
		return nil
	}
	if in.files == nil || time.Since(in.usedAt) < inboxLife {
		return nil
	}
	return in.clear(s)
}

// receive calls fill with a new draft when no other transfer runs. The next one waits until that draft is discarded.
func (s *Store) receive(ctx context.Context, fill func(*Draft) error) (*Draft, error) {
	if err := s.inbox.enter(ctx); err != nil {
		return nil, err
	}
	return s.complete(&Draft{isReceived: true}, fill)
}

// ReceiveAhead stores the offered files that this node lacks, for a snapshot that is still to come.
func (s *Store) ReceiveAhead(ctx context.Context, from transport.Sender) error {
	if err := s.inbox.enter(ctx); err != nil {
		return err
	}
	defer s.inbox.leave()
	_, err := s.fillInbox(ctx, from)
	return err
}

// ReceiveFiles makes a draft of the checkpoint that a leader offers, and of the same tables the next state of f. It fetches only the files
// that this node lacks, and verifies every block.
func (s *Store) ReceiveFiles(ctx context.Context, f *fsm.FSM, from transport.Sender) (*Draft, error) {
	return s.receive(ctx, func(d *Draft) error {
		l, err := s.fillInbox(ctx, from)
		if err != nil {
			return err
		}
		if err := storage.LinkStore(s.cfg.Storage, s.path(inboxDir), d.path(storeDir)); err != nil {
			return err
		}
		d.list = *l
		return d.prepare(f)
	})
}

func parseOffer(offer []byte) (*list, error) {
	l := &list{}
	if err := json.Unmarshal(offer, l); err != nil {
		return nil, fmt.Errorf("read the list of a snapshot's files: %w", err)
	}
	for i, f := range l.Files {
		isPlain := filepath.IsLocal(f.Name) && filepath.Base(f.Name) == f.Name && f.Name != "."
		if !isPlain || f.Size < 0 || i > 0 && f.Name <= l.Files[i-1].Name {
			return nil, fmt.Errorf("the list of a snapshot's files is wrong at %q", f.Name)
		}
	}
	return l, l.Header.CheckLevel()
}

// fillInbox leaves exactly the offered files in inboxDir.
func (s *Store) fillInbox(ctx context.Context, from transport.Sender) (*list, error) {
	l, err := parseOffer(from.Offer())
	if err != nil {
		return nil, err
	}
	if err := s.keepInInbox(l.Files); err != nil {
		return nil, err
	}
	s.linkOwnTables(ctx, l.Files)

	var wanted []int
	var bytes uint64
	for i, f := range l.Files {
		if s.inbox.files[f.Name] != f {
			wanted = append(wanted, i)
			bytes += uint64(f.Size)
		}
	}
	if err := s.cfg.Room(bytes); err != nil {
		return nil, fmt.Errorf("the snapshot needs %d more bytes: %w", bytes, err)
	}

	data, err := from.Ask(wanted)
	for _, i := range wanted {
		if err == nil {
			err = s.receiveFile(ctx, data, i, l.Files[i])
		}
	}
	return l, err
}

// keepInInbox deletes all other files there, including one that has arrived only in part.
func (s *Store) keepInInbox(files []file) error {
	if err := storage.MakeDir(s.fs, s.path(inboxDir)); err != nil {
		return err
	}
	kept := setOf(files)
	if s.inbox.files == nil {
		s.inbox.files = map[string]file{}
	}
	maps.DeleteFunc(s.inbox.files, func(_ string, f file) bool {
		return !kept[f] || s.findFile(s.path(inboxDir, f.Name), f) != nil
	})

	names, err := s.fs.List(s.path(inboxDir))
	slices.Sort(names)
	for _, name := range names {
		if _, ok := s.inbox.files[name]; !ok && err == nil {
			err = s.fs.Remove(s.path(inboxDir, name))
		}
	}
	return err
}

// linkOwnTables takes the offered tables that are intact in this node's newest snapshot, which an earlier transfer has brought.
func (s *Store) linkOwnTables(ctx context.Context, offered []file) {
	own, files := s.openNewest()
	if own == nil {
		return
	}
	defer func() { _ = own.Close() }() // never fails

	known, dir := setOf(files), s.path(own.id, storeDir)
	for _, f := range tablesOf(offered) {
		if !known[f] || s.inbox.files[f.Name] == f || s.verifyFile(ctx, dir, f, nil) != nil {
			continue
		}
		if s.fs.Link(filepath.Join(dir, f.Name), s.path(inboxDir, f.Name)) == nil {
			s.inbox.files[f.Name] = f
		}
	}
}

func (s *Store) receiveFile(ctx context.Context, data io.Reader, number int, f file) error {
	if err := s.copyInto(s.path(inboxDir, f.Name), data, f.Size); err != nil {
		return err
	}
	err := s.verifyFile(ctx, s.path(inboxDir), f, nil)
	if isDamage(err) {
		return &transport.DamagedFileError{Number: number, Err: err}
	}
	if err == nil {
		s.inbox.files[f.Name] = f
	}
	return err
}
