package storage

import (
	"bytes"
	"cmp"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// watchers holds the sets that learn of a store's writes.
type watchers struct {
	mu   sync.RWMutex // a commit holds it for reading
	sets []*KeySet
}

// WatchWrites adds the keys of all later writes to set, until stop is called. A write that set does not learn of is visible to all
// reads after this call.
func (d *DB) WatchWrites(set *KeySet) (stop func()) {
	w := &d.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sets = append(w.sets, set)

	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.sets = slices.DeleteFunc(w.sets, func(other *KeySet) bool { return other == set })
	}
}

// commitWatched commits the batch, and tells the watchers before, since Pebble takes a large batch's data away.
func (b *Batch) commitWatched() error {
	w := &b.db.watchers
	w.mu.RLock()
	defer w.mu.RUnlock()
	for _, set := range w.sets {
		if err := b.engine.addKeysTo(set); err != nil {
			return err
		}
	}
	return b.engine.commit()
}

func (b *pebbleBatch) addKeysTo(set *KeySet) error {
	for writes := b.batch.Reader(); ; {
		kind, key, value, ok, err := writes.Next()
		switch {
		case !ok:
			return err
		case kind == pebble.InternalKeyKindRangeDelete:
			set.addRange(key, value)
		default:
			set.Add(key)
		}
	}
}

// ScanSpans is Scan for the rows of several spans, which must be in order and apart from each other.
func (d *DB) ScanSpans(spans []Span, fn func(key, value []byte) error) error {
	if len(spans) == 0 {
		return nil
	}
	if d.fork != nil {
		return errForked
	}
	if err := d.beginCall(); err != nil {
		return err
	}
	defer d.guard.endCall()
	return d.scan(spanReader{d.engine, spans}, nil, nil, fn)
}

// ScanSpans is DB.ScanSpans for the rows of the snapshot.
func (s *Snapshot) ScanSpans(spans []Span, fn func(key, value []byte) error) error {
	if len(spans) == 0 {
		return nil
	}
	if err := s.beginCall(); err != nil {
		return err
	}
	defer s.endCall()
	return s.db.scan(spanReader{s.rows, spans}, nil, nil, fn)
}

// spanReader scans its spans, whatever bounds it is given.
type spanReader struct {
	rowReader
	spans []Span
}

func (r spanReader) scan(_, _ []byte, fn func(key, value []byte) bool) error {
	return r.scanSpans(r.spans, fn)
}

func (r pebbleReader) scanSpans(spans []Span, fn func(key, value []byte) bool) (err error) {
	it, err := r.reader.NewIter(&pebble.IterOptions{LowerBound: spans[0].Lower, UpperBound: spans[len(spans)-1].Upper})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, it.Close()) }()

	ok := it.First()
	for _, span := range spans {
		if ok && bytes.Compare(it.Key(), span.Lower) < 0 {
			ok = it.SeekGE(span.Lower)
		}
		for ; ok && bytes.Compare(it.Key(), span.Upper) < 0; ok = it.Next() {
			value, err := it.ValueAndErr()
			if err != nil || !fn(it.Key(), value) {
				return err
			}
		}
		if !ok {
			break
		}
	}
	return nil
}
