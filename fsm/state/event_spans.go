package state

import (
	"errors"

	"github.com/minio/highwayhash"

	"github.com/keyraft/keyraft/storage"
)

// An event's number does not say which history it belongs to: a cluster that has lost writes uses the numbers
// again. So every Raft entry that writes events also stores a hash, in a row that outlives them (ADR 37).
const (
	// SpanHashSize is the length of EventSpan.Hash in bytes.
	SpanHashSize = 16
	// keptSpans is how many event numbers below the head keep their hash, even if the events have expired.
	keptSpans = 1 << 16
)

func spanKey(last uint64) []byte { return storage.AppendUint64([]byte{tableEventSpans}, last) }

// SpanAt returns the span that holds the event number seq. It returns nil if seq is above the head, or too
// old to have a hash. It reads from disk.
func (v *View) SpanAt(seq uint64) (*EventSpan, error) {
	if seq > v.Head() {
		return nil, nil
	}
	return findSpan(v.db.Get, v.db.Scan, seq)
}

// SpanAt is like View.SpanAt.
func (l *Log) SpanAt(seq uint64) (*EventSpan, error) {
	span, err := findSpan(l.rows.Get, l.rows.Scan, seq)
	return span, l.rows.watch.note(err)
}

// SpanAt is like View.SpanAt. It does not know the events of this batch.
func (b *Batch) SpanAt(seq uint64) *EventSpan { return must(findSpan(b.w.Get, b.w.Scan, seq)) }

func findSpan(get func([]byte) ([]byte, error), scan scanner, seq uint64) (found *EventSpan, err error) {
	raw, err := get(spanKey(seq)) // gateways usually stand at the end of a span
	if err == nil {
		return decodeSpan(raw)
	}
	if !errors.Is(err, storage.ErrNotFound) {
		return nil, err
	}

	err = eachSpan(scan, seq, func(span *EventSpan) bool {
		if span.GetFirst() <= seq {
			found = span
		}
		return false
	})
	return found, err
}

// eachSpan calls fn for the spans that end at seq or later, in order, until fn returns false.
func eachSpan(scan scanner, seq uint64, fn func(*EventSpan) bool) error {
	return scan(spanKey(seq), []byte{tableEventSpans + 1}, func(_, value []byte) error {
		span, err := decodeSpan(value)
		if err != nil {
			return err
		}
		if !fn(span) {
			return storage.ErrStop
		}
		return nil
	})
}

func decodeSpan(raw []byte) (*EventSpan, error) {
	span := &EventSpan{}
	if err := decode(tableEventSpans, raw, span); err != nil {
		return nil, err
	}
	return span, nil
}

// FirstEventSince returns the lowest event number that was written at the cluster time ms or later.
func (b *Batch) FirstEventSince(ms int64) (seq uint64) {
	seq = b.original.Head + 1
	abortOn(eachSpan(b.w.Scan, 0, func(span *EventSpan) bool {
		if span.GetWrittenAt() < ms {
			return true
		}
		seq = span.GetFirst()
		return false
	}))
	return seq
}

// EndCommand notes that the events above the number `before` come from one command, so that its receipt can
// cover them all.
func (b *Batch) EndCommand(before uint64) {
	if b.counters.Head > before+1 {
		b.endSpan(before, false)
		b.endSpan(b.counters.Head, true)
	}
}

func (b *Batch) endSpan(last uint64, oneCommand bool) {
	first := b.original.Head + 1
	if n := len(b.spans); n > 0 {
		first = b.spans[n-1].GetLast() + 1
	}
	if first <= last {
		b.spans = append(b.spans, &EventSpan{First: first, Last: last, OneCommand: oneCommand})
	}
}

// putSpans writes the spans of this batch's events. It must follow all other changes.
func (b *Batch) putSpans() {
	if b.endSpan(b.counters.Head, false); len(b.spans) == 0 {
		return
	}
	hash := highwayhash.Sum128(b.changes, chainKey)
	for _, span := range b.spans {
		span.Hash = hash[:]
		span.WrittenAt = b.counters.Clock
		b.set(spanKey(span.GetLast()), encode(span), nil)
	}
}

// trimSpans deletes the spans from which no gateway can continue, except the most recent ones.
func (b *Batch) trimSpans() {
	if b.counters.Head > keptSpans {
		b.deleteBelow(spanKey(min(b.counters.Floor, b.counters.Head-keptSpans)))
	}
}
