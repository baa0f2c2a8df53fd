package storage

import "errors"

// Holder reads rows, and keeps them in the cache until Release, whatever else is read meanwhile. Commits keep them up to date. Of a
// table that is not cached, only Pebble's blocks get warm. Use a Holder from one goroutine at a time. A fork has none.
type Holder struct {
	db    *DB
	cells []*cell
	bytes int
}

// Holder returns a Holder without rows.
func (d *DB) Holder() Holder { return Holder{db: d} }

// Get is like DB.Get, but the caller must not modify the value.
func (h *Holder) Get(key []byte) ([]byte, error) {
	if err := h.db.beginCall(); err != nil {
		return nil, err
	}
	defer h.db.guard.endCall()
	return h.db.getCommitted(h, key)
}

// Scan is like DB.Scan. It holds the rows if they are a group; see Options.GroupedTables.
func (h *Holder) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	if err := h.db.beginCall(); err != nil {
		return err
	}
	defer h.db.guard.endCall()
	return h.db.scanCommitted(h, lower, upper, fn)
}

// Bytes returns the size that the held keys and values had when they were read.
func (h *Holder) Bytes() int { return h.bytes }

// Adopt takes over the rows of other, which must not be used again.
func (h *Holder) Adopt(other *Holder) {
	h.cells = append(h.cells, other.cells...)
	h.bytes += other.bytes
}

// Release lets the cache drop the rows. It may be called twice, and after the store is closed.
func (h *Holder) Release() {
	for _, c := range h.cells {
		c.release()
	}
	h.cells, h.bytes = nil, 0
}

// getCommitted returns the committed value of key, which the caller must not modify. holder may be nil.
func (d *DB) getCommitted(holder *Holder, key []byte) ([]byte, error) {
	if !d.cache.covers(key) {
		return d.get(d.engine, key)
	}
	row, err := d.readCached(holder, key, false)
	if err != nil {
		return nil, err
	}
	return row.rowValue()
}

// rowValue returns the result of a Get.
func (c *content) rowValue() ([]byte, error) {
	if !c.hasValue {
		return nil, ErrNotFound
	}
	return c.value, nil
}

// readCached returns a row or a group from the cache, or else from Pebble. holder may be nil.
func (d *DB) readCached(holder *Holder, key []byte, isGroup bool) (*content, error) {
	if holder == nil {
		if got := d.cache.lookUp(key, isGroup); got != nil {
			return got, nil
		}
	}

	held := d.cache.hold(key, isGroup)
	got, err := d.cache.fill(held, func() ([]byte, bool, error) {
		if isGroup {
			return d.fetchGroup(key)
		}
		value, err := d.get(d.engine, key)
		if errors.Is(err, ErrNotFound) {
			return nil, false, nil
		}
		return value, true, err
	})
	if holder == nil || err != nil {
		held.release()
		return got, err
	}

	holder.cells = append(holder.cells, held)
	holder.bytes += len(key) + len(got.value)
	return got, nil
}

// copyOf returns the result of a Get that its caller may modify.
func copyOf(value []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return append(make([]byte, 0, len(value)), value...), nil
}
