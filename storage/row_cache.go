package storage

import (
	"bytes"
	"hash/crc32"
	"sync"
	"sync/atomic"
)

const (
	cacheSlots   = 8192
	maxCachedRow = 2048 // bytes of key and value
)

// rowCache holds recently used rows of some tables (ADR 39). A sign-in reads the same user and session several
// times, and each read from Pebble costs several microseconds.
//
// The cache never changes what a read returns. A commit removes its rows before Pebble has the new values, and
// no reader can add a row during a commit. A hit takes no lock.
type rowCache struct {
	tables [256]bool // by the first byte of the key
	slots  []atomic.Pointer[cachedRow]

	mu      sync.Mutex         // held during a commit, and while a reader adds a row
	commits atomic.Uint64      // finished commits that changed a cached table
	changes [256]atomic.Uint64 // started commits that changed the table
}

// cachedRow is an immutable result of a read.
type cachedRow struct {
	key   string
	value []byte
	kind  rowKind
	at    uint64 // for emptyPrefix: the table's count of changes
}

type rowKind uint8

const (
	rowPresent  rowKind = iota
	rowMissing          // no row has the key
	emptyPrefix         // no row begins with the key
)

func newRowCache(tables []byte) *rowCache {
	c := &rowCache{}
	for _, table := range tables {
		c.tables[table] = true
	}
	if len(tables) > 0 {
		c.slots = make([]atomic.Pointer[cachedRow], cacheSlots)
	}
	return c
}

// covers reports whether key belongs to a cached table.
func (c *rowCache) covers(key []byte) bool { return len(key) > 0 && c.tables[key[0]] }

// overlaps reports whether a cached table can have a row with lower <= key < upper. upper must not be empty.
func (c *rowCache) overlaps(lower, upper []byte) bool {
	first := 0
	if len(lower) > 0 {
		first = int(lower[0])
	}
	for table := first; table <= int(upper[0]); table++ {
		if c.tables[table] && bytes.Compare([]byte{byte(table)}, upper) < 0 {
			return true
		}
	}
	return false
}

// slotOf returns the only place for key. A caller who forces collisions causes only misses.
func (c *rowCache) slotOf(key []byte) *atomic.Pointer[cachedRow] {
	return &c.slots[crc32.ChecksumIEEE(key)%cacheSlots]
}

// findRow returns the cached result of reading key, or nil.
func (c *rowCache) findRow(key []byte) *cachedRow {
	if row := c.slotOf(key).Load(); row != nil && row.kind != emptyPrefix && row.key == string(key) {
		return row
	}
	return nil
}

// isEmpty reports whether the cache knows that no row begins with prefix.
func (c *rowCache) isEmpty(prefix []byte) bool {
	row := c.slotOf(prefix).Load()
	wasEmpty := row != nil && row.kind == emptyPrefix && row.key == string(prefix)
	return wasEmpty && row.at == c.changes[prefix[0]].Load()
}

// add stores the result of a read. commits is the value of c.commits before that read. add does nothing if a
// commit has run since then or is running, because the result may be outdated.
func (c *rowCache) add(key, value []byte, kind rowKind, commits uint64) {
	if len(key)+len(value) > maxCachedRow || !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if c.commits.Load() == commits {
		c.slotOf(key).Store(&cachedRow{key: string(key), value: bytes.Clone(value), kind: kind, at: c.changes[key[0]].Load()})
	}
}

// cacheChanges holds a batch's writes to cached tables.
type cacheChanges struct {
	rows  map[string]*cachedRow // the last write of each key
	order []*cachedRow          // all writes, so that no result depends on the order of a map
	wipes bool                  // a range deletion touches a cached table, so rows is incomplete
}

func (w *cacheChanges) record(key, value []byte, kind rowKind) {
	if w.rows == nil {
		w.rows = map[string]*cachedRow{}
	}
	row := &cachedRow{key: string(key), value: bytes.Clone(value), kind: kind}
	w.rows[row.key] = row
	w.order = append(w.order, row)
}

// commit calls write, which must commit the changes w to Pebble, and updates the cache.
func (c *rowCache) commit(w *cacheChanges, write func() error) error {
	if len(w.order) == 0 && !w.wipes {
		return write()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.commits.Add(1)
	if w.wipes {
		for i := range c.slots {
			c.slots[i].Store(nil)
		}
		return write()
	}

	slots := make([]*atomic.Pointer[cachedRow], len(w.order))
	for i, row := range w.order {
		c.changes[row.key[0]].Add(1)
		slots[i] = c.slotOf([]byte(row.key))
		slots[i].Store(nil)
	}
	if err := write(); err != nil {
		return err
	}

	for i, row := range w.order {
		if w.rows[row.key] == row && len(row.key)+len(row.value) <= maxCachedRow {
			slots[i].Store(row)
		}
	}
	return nil
}

// copyValue returns the result of Get for the row.
func (r *cachedRow) copyValue() ([]byte, error) {
	if r.kind == rowMissing {
		return nil, ErrNotFound
	}
	return append(make([]byte, 0, len(r.value)), r.value...), nil
}
