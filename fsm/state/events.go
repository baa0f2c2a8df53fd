package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// EachEvent calls fn for each event in this view with a sequence number above since, until fn returns false.
// It skips an event if a newer one for the same object replaced it after the view was created. Use EachChange
// to also get the newer event.
func (v *View) EachEvent(since uint64, fn func(*Event) bool) error {
	if since >= v.counters.Head {
		return nil
	}
	return v.db.Scan(eventKey(since+1), eventKey(v.counters.Head+1), eachEvent(fn))
}

// EachChange calls fn for each event numbered above since, until fn returns false. Events may be newer than
// v. epoch counts the cluster's restores from backup, and head is the latest event number.
func (v *View) EachChange(since uint64, fn func(*Event) bool) (epoch, head uint64, err error) {
	l, err := v.OpenLog()
	if err != nil {
		return 0, 0, err
	}
	defer l.Close()
	return l.Epoch, l.Head, l.EachAfter(since, fn)
}

// Log is a consistent snapshot of the event log. It holds disk space until it is closed. It is safe for
// concurrent use.
type Log struct {
	Epoch, Head uint64
	Floor       uint64 // see Counters.Floor
	Clock       int64  // cluster time of the snapshot, in milliseconds
	rows        watchedSnapshot
}

// OpenLog returns a snapshot of the current event log, which may be newer than this view. The caller must
// close it.
func (v *View) OpenLog() (*Log, error) {
	now, err := v.db.Snapshot()
	if err != nil {
		return nil, err
	}
	l := &Log{rows: watchedSnapshot{now, v.db.watch}}

	raw, err := now.Get(keyCounters)
	if errors.Is(err, storage.ErrNotFound) {
		return l, nil
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("read the counters: %w", err)
	}
	c, err := decodeCounters(raw)
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("read the counters: %w", err)
	}

	l.Epoch = c.Epoch
	l.Head = c.Head
	l.Floor = c.Floor
	l.Clock = c.Clock
	return l, nil
}

// EachAfter calls fn for each event after the given sequence number, in order, until fn returns false.
func (l *Log) EachAfter(since uint64, fn func(*Event) bool) error {
	if since >= l.Head {
		return nil
	}
	return l.rows.Scan(eventKey(since+1), eventKey(l.Head+1), eachEvent(fn))
}

// Close releases the snapshot.
func (l *Log) Close() { _ = l.rows.Close() }

func eachEvent(fn func(*Event) bool) func(key, value []byte) error {
	return func(_, value []byte) error {
		e := &Event{}
		if err := decode(tableEvents, value, e); err != nil {
			return err
		}
		if !fn(e) {
			return storage.ErrStop
		}
		return nil
	}
}

// FirstSeq returns the number under which the stored event seq was first recorded. See Event.FirstSeq.
func (v *View) FirstSeq(seq uint64) (uint64, error) {
	raw, err := v.db.Get(eventKey(seq))
	if err != nil {
		return 0, err
	}

	var e Event
	if err := decode(tableEvents, raw, &e); err != nil {
		return 0, v.failRead(err)
	}
	return cmp.Or(e.GetFirstSeq(), seq), nil
}

// HasEventsOf reports whether the log has an event of the tenant with one of these kinds. A failed read fails the batch.
func (b *Batch) HasEventsOf(tenant string, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return len(must(lastParts(b.w.Scan, tableRevocations, "", 1, tenant, "", kind))) > 0
	})
}

// parseTarget sets the event's tenant, issuer, kind and target from a revocation index key, without
// allocating.
func (e *Event) parseTarget(key string) error {
	for _, part := range [...]*string{&e.Tenant, &e.Issuer, &e.Kind, &e.Target} {
		end := 2
		if len(key) >= end {
			end += int(key[0])<<8 | int(key[1])
		}
		if len(key) < end {
			return errors.New("key of a revocation is cut short: the store is damaged")
		}
		*part, key = key[2:end], key[end:]
	}
	return nil
}

// PutEvent appends e to the event log and returns its new sequence number. If e has an expiry time, it
// schedules the removal.
func (b *Batch) PutEvent(e *Event) uint64 {
	b.counters.Head++
	e.Seq = b.counters.Head
	b.events = append(b.events, e)
	key := eventKey(e.Seq)
	b.set(key, encode(e), nil)
	if e.GetExpiresAt() != 0 {
		b.queueExpiry(e.GetExpiresAt(), key)
	}
	return e.Seq
}

// DeleteEvent removes an event that a later event supersedes. This does not count as a gap in the event log
// (Counters.Floor is unchanged), because readers still receive the later event.
func (b *Batch) DeleteEvent(seq uint64) { b.delete(eventKey(seq)) }

// RequireSnapshot makes every gateway load a new snapshot of the revocations. It marks all events so far as
// dropped from the event log.
func (b *Batch) RequireSnapshot() { b.counters.Floor = b.counters.Head }
