package state

import (
	"errors"
	"sync/atomic"

	"github.com/keyraft/keyraft/storage"
)

// Many readers go on without a record that they could not read. So each *RowError is also noted here, and a request whose reads have met
// one fails, whatever its handler has made of it.

// rowErrors collects the *RowError of some reads. It is safe for concurrent use.
type rowErrors struct {
	count atomic.Uint64
	last  atomic.Pointer[RowError]
}

func (r *rowErrors) add(e *RowError) {
	r.last.Store(e)
	r.count.Add(1)
}

// Watch tells whether the reads of one request have met an unreadable row. The zero value watches nothing.
type Watch struct {
	ofStore *rowErrors
	// own is nil while the store has had no such read, so that the usual request costs nothing. The first one then fails all requests
	// that are under way.
	own *rowErrors
}

// NewWatch returns a watch for a request that begins now.
func (v *View) NewWatch() Watch {
	w := Watch{ofStore: v.db.watch.ofStore}
	if w.Err() != nil {
		w.own = &rowErrors{}
	}
	return w
}

// WatchedBy returns v for the reads of a request. v may be nil.
func (v *View) WatchedBy(w Watch) *View {
	if v == nil || w.own == nil {
		return v
	}
	watched := *v
	watched.db.watch.own = w.own
	return &watched
}

// UnreadableRows returns how many reads have met a *RowError since the store was opened.
func (v *View) UnreadableRows() uint64 { return v.db.watch.ofStore.count.Load() }

// Err returns a *RowError that the request may have met, or nil.
func (w Watch) Err() error {
	from := w.own
	if from == nil {
		from = w.ofStore
	}
	if from == nil {
		return nil
	}

	if last := from.last.Load(); last != nil {
		return last
	}
	return nil
}

// note returns err, which may be nil, and remembers it if it is a *RowError.
func (w Watch) note(err error) error {
	e, ok := errors.AsType[*RowError](err)
	if !ok || e.isNoted { // a scan passes on the error of a read within it
		return err
	}

	e.isNoted = true
	w.ofStore.add(e)
	if w.own != nil {
		w.own.add(e)
	}
	return err
}

// watchedDB is a store that notes the errors with which its scans end.
type watchedDB struct {
	*storage.DB
	watch Watch
}

func (d watchedDB) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	return d.watch.note(d.DB.Scan(lower, upper, fn))
}

// watchedSnapshot is the same for a snapshot.
type watchedSnapshot struct {
	*storage.Snapshot
	watch Watch
}

func (s watchedSnapshot) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	return s.watch.note(s.Snapshot.Scan(lower, upper, fn))
}
