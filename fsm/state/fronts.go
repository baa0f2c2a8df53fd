package state

// fronts holds, for each table that the sweep empties from its beginning, a key below which it has no row. Deleted rows stay in Pebble
// as tombstones until a compaction. Without a front, each sweep would step over those of the earlier ones, and add a range tombstone
// on top of theirs.
//
// Fronts are not replicated, and are empty after a start. No result depends on them.
type fronts struct {
	expiry, opaque, spans string

	queued uint64 // see QueuedExpiries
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
