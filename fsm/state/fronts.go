package state

import "strings"

// fronts holds, for each table that the sweep empties from its beginning, a key below which it has no row. Deleted rows stay in Pebble
// as tombstones until a compaction. Without a front, each sweep would step over those of the earlier ones, and add a range tombstone
// on top of theirs.
//
// Fronts are not replicated, and are empty after a start. No result depends on them.
type fronts struct {
	expiry, opaque, spans string
	erasure               *erasure // nil unless a tenant is being erased

	queued uint64 // see QueuedExpiries
}

// erasure holds the fronts among the rows of one tenant, by table. It is immutable once a view has it.
type erasure struct {
	tenantPart string // as it follows the table's number in a key
	fronts     [lastTable + 1]string
}

// continueErasure returns the fronts of a tenant, for the batch to advance.
func (f *fronts) continueErasure(tenantPart string) *erasure {
	next := erasure{tenantPart: tenantPart}
	if f.erasure != nil && f.erasure.tenantPart == tenantPart {
		next = *f.erasure
	}
	f.erasure = &next
	return f.erasure
}

func (e *erasure) hasPassed(key []byte) bool {
	return int(key[0]) < len(e.fronts) && string(key) < e.fronts[key[0]] && strings.HasPrefix(string(key[1:]), e.tenantPart)
}

// of returns the front of a table, or nil if it has none.
func (f *fronts) of(table byte) *string {
	switch table {
	case tableExpiry:
		return &f.expiry
	case tableOpaque:
		return &f.opaque
	case tableEventSpans:
		return &f.spans
	}
	return nil
}

// start returns the key at which a scan of the table begins.
func (f *fronts) start(table byte) []byte {
	if front := *f.of(table); front != "" {
		return []byte(front)
	}
	return []byte{table}
}

// advance notes that key's table has no rows below key.
func (f *fronts) advance(key []byte) {
	if front := f.of(key[0]); string(key) > *front {
		*front = string(key)
	}
}

func (f *fronts) noteWrite(key []byte) {
	if front := f.of(key[0]); front != nil && string(key) < *front {
		*front = string(key)
	}
	if f.erasure != nil && f.erasure.hasPassed(key) {
		f.erasure = nil
	}
	if key[0] == tableExpiry {
		f.queued++
	}
}

// deleteBelow deletes the rows below end, in a table that has a front.
func (b *Batch) deleteBelow(end []byte) {
	b.logChange(opDeleteRange, end[:1], end) // the chain is the same on all nodes, wherever their fronts are
	b.w.DeleteRange(b.fronts.start(end[0]), end)
	b.fronts.advance(end)
}

// QueuedExpiries returns how many entries were added to the expiry queue since this node has opened its store.
func (v *View) QueuedExpiries() uint64 { return v.fronts.queued }
