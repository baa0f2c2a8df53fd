package state

import (
	"bytes"
	"cmp"
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// DeleteExpired removes rows that have expired by upTo, in Unix milliseconds. It removes all expired opaque
// tokens. For other rows, it processes up to limit entries of the index by expiry time, and returns the
// number of entries processed. The entries of the bin for which stays is true get a further term instead.
func (b *Batch) DeleteExpired(upTo int64, limit int, stays func(*BinEntry) bool) int {
	b.deleteBelow(dueEnd(tableOpaque, upTo))
	b.trimSpans()

	end := dueEnd(tableExpiry, upTo)
	due, err := dueEntries(b.w.Scan, b.fronts.start(tableExpiry), end, limit)
	if err != nil {
		Abort(fmt.Errorf("read the expiry queue: %w", err))
	}
	if len(due) > 0 { // first, because a row that stays is queued again
		b.fronts.advance(due[len(due)-1])
	}

	for _, key := range due {
		b.expireRow(key[9:], upTo/1000, stays)
		b.delete(key)
	}
	return len(due)
}

// dueEnd returns the key, in a table that is sorted by minutes, behind the whole minutes that are over at upTo (Unix milliseconds).
func dueEnd(table byte, upTo int64) []byte {
	return storage.AppendUint64([]byte{table}, uint64(max(upTo, 0))/60_000+1)
}

// dueEntries returns the first limit keys of the expiry queue with lower <= key < upper.
func dueEntries(scan scanner, lower, upper []byte, limit int) (due [][]byte, err error) {
	err = scan(lower, upper, func(key, _ []byte) error {
		if len(due) == limit {
			return storage.ErrStop
		}
		due = append(due, bytes.Clone(key))
		return nil
	})
	return due, err
}

// expireRow deletes the row with this key when its scheduled removal is due. It keeps the row if its expiry
// has since been extended beyond now.
func (b *Batch) expireRow(key []byte, now int64, stays func(*BinEntry) bool) {
	raw, ok := b.get(key)
	if !ok {
		return
	}
	record, end, err := decodeExpiring(key[0], raw, b.ready)
	abortOn(err)
	if end > now {
		return
	}

	switch r := record.(type) { // some records have index rows or counters to update
	case *Event:
		seq, _, _ := storage.CutUint64(key[1:])
		b.counters.Floor = max(b.counters.Floor, seq)
		b.delete(key)
	case *RefreshFamily:
		b.DeleteFamily(r)
	case *APIKey:
		b.DeleteAPIKey(r)
	case *BinEntry:
		if !stays(r) {
			b.RemoveFromBin(r)
			break
		}
		r.ExpiresAt = now + BinRetention
		b.RewriteInBin(r)
		b.queueExpiry(r.GetExpiresAt(), key)
	case *Session:
		b.DeleteSession(r)
	case *ProviderLogin:
		b.expireProviderLogin(r, now)
	case *Client:
		b.expireClient(key, r, now)
	case *DeviceRequest:
		b.delete(key)
		if r.GetStatus() == StatusPending {
			b.delete(storage.Key(tableDevicesByUserCode, r.GetTenant(), r.GetUserCode()))
		}
	case *BackchannelRequest:
		b.delete(key)
		if r.GetStatus() == StatusPending {
			b.UnlistBackchannel(r.GetTenant(), r.GetUser(), r.GetId())
		}
	default:
		b.delete(key)
	}
}

// wholeSeconds converts milliseconds to seconds, rounding up.
func wholeSeconds(ms int64) int64 {
	if ms > 0 && ms%1000 != 0 {
		return ms/1000 + 1
	}
	return ms / 1000
}

// decodeExpiring decodes a row that is in the expiry queue. It returns the record (nil for a
// revocation) and its expiry time in seconds. ready may be nil.
func decodeExpiring(table byte, raw []byte, ready *Ready) (proto.Message, int64, error) {
	if table == tableRevocations {
		r, err := decodeRevocation(raw)
		return nil, cmp.Or(r.ExpiresAt, math.MaxInt64), err // 0: replaced by a revocation that never expires
	}
	t := TableByNumber(table)
	if t == nil || t.expiry == nil {
		return nil, 0, fmt.Errorf("rows of table %#x do not expire: the expiry queue is damaged", table)
	}
	if record := ready.take(table, raw); record != nil {
		return record, t.expiry(record), nil
	}
	record, err := t.DecodeRecord(raw)
	if err != nil {
		return nil, 0, err
	}
	return record, t.expiry(record), nil
}

// expiringRecord is a record with the field expires_at.
type expiringRecord interface{ GetExpiresAt() int64 }

func expiryInSeconds(m proto.Message) int64 { return m.(expiringRecord).GetExpiresAt() }
func expiryInMillis(m proto.Message) int64  { return wholeSeconds(m.(expiringRecord).GetExpiresAt()) }
func requestExpiry(m proto.Message) int64   { return expiryInSeconds(m) + expiredRequestTTL }

func unusedClientExpiry(m proto.Message) int64 {
	c := m.(*Client)
	return cmp.Or(c.GetUnusedUntil(), childExpiry(c))
}

// DueMinute returns the earliest expiry time of any row or opaque token, in minutes since the Unix epoch. The
// bool is false if nothing is scheduled to expire.
func (v *View) DueMinute() (minute uint64, found bool, err error) {
	for _, table := range []byte{tableExpiry, tableOpaque} {
		err = v.db.Scan(v.fronts.start(table), []byte{table + 1}, func(key, _ []byte) error {
			if m, _, ok := storage.CutUint64(key[1:]); ok && (!found || m < minute) {
				minute, found = m, true
			}
			return storage.ErrStop
		})
		if err != nil {
			return 0, false, err
		}
	}
	return minute, found, nil
}

// queueExpiry schedules the removal of a row at expiresAt (Unix seconds), rounded up to a whole minute.
func (b *Batch) queueExpiry(expiresAt int64, row []byte) {
	b.set(expiryKey(ExpiryMinute(expiresAt), row), nil, nil)
}
