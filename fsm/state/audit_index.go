package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/keyraft/keyraft/storage"
)

const (
	// AuditBlockRows is how many rows of a log are indexed together. It is part of the stored format.
	AuditBlockRows = 1024
	// AuditFeed stands in place of a tenant for the feed, which numbers the rows of all logs.
	AuditFeed = ""
)

// AuditBlockStart returns the first sequence number of the block that holds row seq, which must not be 0.
func AuditBlockStart(seq uint64) uint64 { return seq - (seq-1)%AuditBlockRows }

// IsIndexed reports whether the block that holds row seq is in the index. It leaves the index with its first row.
func (h *AuditHead) IsIndexed(seq uint64) bool {
	return seq <= h.GetIndexed() && AuditBlockStart(seq) > h.GetTrimmed()
}

// NextBlockEnd returns the last sequence number of the block that is indexed next.
func (h *AuditHead) NextBlockEnd() uint64 {
	return AuditBlockStart(max(h.GetIndexed(), h.GetTrimmed())+AuditBlockRows) + AuditBlockRows - 1
}

func auditTermKey(tenant string, block uint64, term []byte) []byte {
	return append(storage.AppendUint64(storage.Key(tableAuditIndex, tenant), block), term...)
}

func auditSpanKey(last uint64) []byte { return storage.AppendUint64([]byte{tableAuditFeed}, last) }

// IndexAudit stores the terms of the block that ends with row head.Indexed, and head.
func (b *Batch) IndexAudit(tenant string, head *AuditHead, terms []*AuditTerm) {
	for _, t := range terms {
		b.set(auditTermKey(tenant, AuditBlockStart(head.GetIndexed()), t.GetTerm()), encode(&AuditTerm{Rows: t.GetRows()}), nil)
	}
	b.putAuditHead(tenant, head)
}

// TrimAuditIndex removes the index of the blocks that start with from <= seq <= to.
func (b *Batch) TrimAuditIndex(tenant string, from, to uint64) {
	b.deleteRange(auditTermKey(tenant, from, nil), auditTermKey(tenant, to+1, nil))
}

// FeedAudit gives the rows of span the next positions in the feed.
func (b *Batch) FeedAudit(span *AuditSpan) {
	head := b.AuditHead(AuditFeed)
	head.Seq += span.GetCount()
	b.set(auditSpanKey(head.GetSeq()), encode(span), nil)
	b.putAuditHead(AuditFeed, head)
}

// TrimAuditFeed removes the positions up to last from the feed, and updates its head.
func (b *Batch) TrimAuditFeed(head *AuditHead, last uint64) {
	b.deleteRange(auditSpanKey(head.GetTrimmed()+1), auditSpanKey(last+1))
	head.Trimmed = last
	b.putAuditHead(AuditFeed, head)
}

func eachAuditSpan(scan scanner, from uint64, fn func(last uint64, span *AuditSpan) bool) error {
	return scan(auditSpanKey(from), []byte{tableAuditFeed + 1}, func(key, value []byte) error {
		span, err := decodeRow[AuditSpan](tableAuditFeed, value)
		if err != nil {
			return err
		}
		last, _, _ := storage.CutUint64(key[1:])
		if !fn(last, span) {
			return storage.ErrStop
		}
		return nil
	})
}

func eachAuditRow(scan scanner, tenant string, from, to uint64, fn func(seq uint64, line []byte) bool) error {
	const lineField = 1
	return scan(auditKey(tenant, from), append(auditKey(tenant, to), 0), func(key, value []byte) error {
		seq := binary.BigEndian.Uint64(key[len(key)-8:])
		line, _ := cutField(value, lineField)
		if line == nil {
			return &RowError{Table: tableAudit, cause: fmt.Errorf("row %d has no text", seq)}
		}
		if !fn(seq, line) {
			return storage.ErrStop
		}
		return nil
	})
}

// AuditLogs reads the logs, their index and their feed as they were at one moment. Its callbacks return false to
// stop, and must not keep the bytes that they get.
type AuditLogs struct{ rows watchedSnapshot }

// OpenAuditLogs returns a reader that is at least as new as v. The caller must close it.
func (v *View) OpenAuditLogs() (*AuditLogs, error) {
	rows, err := v.db.Snapshot()
	return &AuditLogs{watchedSnapshot{rows, v.db.watch}}, err
}

// Close releases the reader.
func (l *AuditLogs) Close() { _ = l.rows.Close() } // only read

// Head returns the ends of a tenant's log, or of the AuditFeed. It returns nil if there is none yet.
func (l *AuditLogs) Head(tenant string) (*AuditHead, error) {
	value, err := l.rows.Get(storage.Key(tableAuditHeads, tenant))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	head, err := decodeRow[AuditHead](tableAuditHeads, value)
	return head, l.rows.watch.note(err)
}

// EachRow calls fn for the rows of a tenant with from <= seq <= to, in order.
func (l *AuditLogs) EachRow(tenant string, from, to uint64, fn func(seq uint64, line []byte) bool) error {
	return eachAuditRow(l.rows.Scan, tenant, from, to, fn)
}

// EachTerm calls fn for each of a block's terms that begins with prefix, with the rest of the term and its rows.
func (l *AuditLogs) EachTerm(tenant string, block uint64, prefix []byte, fn func(rest []byte, rows []uint32)) error {
	lower := auditTermKey(tenant, block, prefix)
	return l.rows.Scan(lower, storage.PrefixEnd(lower), func(key, value []byte) error {
		term, err := decodeRow[AuditTerm](tableAuditIndex, value)
		fn(bytes.TrimPrefix(key, lower), term.GetRows())
		return err
	})
}

// EachSpan calls fn for the feed's spans that end at position from or later, with their last positions.
func (l *AuditLogs) EachSpan(from uint64, fn func(last uint64, span *AuditSpan) bool) error {
	return eachAuditSpan(l.rows.Scan, from, fn)
}

// EachPosition calls fn for the rows of a tenant or of the AuditFeed, from a position on. In a tenant's log, the
// positions are the sequence numbers. It leaves out positions whose rows were deleted.
func (l *AuditLogs) EachPosition(log string, from uint64, fn func(position uint64, tenant string, line []byte) bool) error {
	if log != AuditFeed {
		return l.EachRow(log, from, math.MaxUint64, func(seq uint64, line []byte) bool { return fn(seq, log, line) })
	}
	var failed error
	goesOn := true
	err := l.EachSpan(from, func(last uint64, span *AuditSpan) bool {
		first := span.GetLastSeq() - min(span.GetCount()-1, last-from)
		failed = l.EachRow(span.GetTenant(), first, span.GetLastSeq(), func(seq uint64, line []byte) bool {
			goesOn = fn(last-(span.GetLastSeq()-seq), span.GetTenant(), line)
			return goesOn
		})
		return goesOn && failed == nil
	})
	return errors.Join(err, failed)
}
