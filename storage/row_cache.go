package storage

import (
	"bytes"
	"hash/crc32"
	"sync"
	"sync/atomic"
)

const (
	cacheBuckets = 4096
	bucketCells  = 4    // besides those that are held
	maxCachedKey = 1024 // bytes
	maxCachedRow = 2048 // bytes of key and value; a larger row stays only while it is held
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// rowCache holds recently used rows of some tables, also the absent ones, and the rows of a Holder (ADR 39). Each read from Pebble
// costs several microseconds, or a wait for the disk.
//
// The cache never changes what a read returns. A reader first gets a cell, then reads Pebble, and fills the cell only if its content
// is still the same. A commit replaces the content of its cells both before and after it writes to Pebble. A hit takes no lock.
type rowCache struct {
	hasRows, hasGroups [256]bool // by the first byte of the key
	buckets            []bucket

	commitMu sync.Mutex
	wipes    [256]atomic.Uint64 // rises before and after a range deletion in the table, and so outdates all its cells
}

// bucket is a list of cells, the newest first.
type bucket struct {
	mu    sync.Mutex // guards changes of the list, and new holds
	first atomic.Pointer[cell]
}

// cellName names a row, or a group by its prefix.
type cellName struct {
	key     string
	isGroup bool
}

type cell struct {
	cellName
	hash    uint32
	holds   atomic.Int32 // the cell stays in its bucket unless this is 0
	next    atomic.Pointer[cell]
	content atomic.Pointer[content] // nil at first
}

// content is the immutable result of a read. Apart from beingWritten, no cell gets the same pointer twice.
type content struct {
	value    []byte
	wipes    uint64
	isKnown  bool
	hasValue bool // false for an absent row, and for a group that is too large
}

// beingWritten is the content of a cell during a commit.
var beingWritten = &content{}

func newRowCache(rowTables, groupTables []byte) *rowCache {
	c := &rowCache{}
	for _, table := range rowTables {
		c.hasRows[table] = true
	}
	for _, table := range groupTables {
		c.hasGroups[table] = true
	}
	if len(rowTables)+len(groupTables) > 0 {
		c.buckets = make([]bucket, cacheBuckets)
	}
	return c
}

// covers reports whether the row with this key can be cached.
func (c *rowCache) covers(key []byte) bool {
	return len(key) > 0 && len(key) <= maxCachedKey && c.hasRows[key[0]]
}

// hashOf has no seed, so that a simulation repeats its reads. A caller who forces collisions causes only misses.
func hashOf(key []byte) uint32 { return crc32.Checksum(key, castagnoli) }

func (b *bucket) find(hash uint32, key []byte, isGroup bool) *cell {
	for c := b.first.Load(); c != nil; c = c.next.Load() {
		if c.hash == hash && c.isGroup == isGroup && c.key == string(key) {
			return c
		}
	}
	return nil
}

// lookUp returns the current content for key, or nil.
func (c *rowCache) lookUp(key []byte, isGroup bool) *content {
	hash := hashOf(key)
	found := c.buckets[hash%cacheBuckets].find(hash, key, isGroup)
	if found == nil {
		return nil
	}
	if got := found.content.Load(); got.isCurrent(c.wipes[key[0]].Load()) {
		return got
	}
	return nil
}

func (c *content) isCurrent(wipes uint64) bool { return c != nil && c.isKnown && c.wipes == wipes }

// hold returns the cell for key, which it adds if necessary. The caller must release it.
func (c *rowCache) hold(key []byte, isGroup bool) *cell {
	hash := hashOf(key)
	b := &c.buckets[hash%cacheBuckets]
	b.mu.Lock()
	defer b.mu.Unlock()

	held := b.find(hash, key, isGroup)
	if held == nil {
		b.makeRoom()
		held = &cell{cellName: cellName{string(key), isGroup}, hash: hash}
		held.next.Store(b.first.Load())
		b.first.Store(held)
	}
	held.holds.Add(1)
	return held
}

// makeRoom drops the oldest cells that nobody holds.
func (b *bucket) makeRoom() {
	link, kept := &b.first, 0
	for c := link.Load(); c != nil; c = link.Load() {
		if c.holds.Load() == 0 {
			if kept++; kept >= bucketCells {
				link.Store(c.next.Load())
				continue
			}
		}
		link = &c.next
	}
}

func (c *cell) release() {
	if c.holds.Add(-1) > 0 {
		return
	}
	if got := c.content.Load(); got != nil && len(c.key)+len(got.value) > maxCachedRow {
		c.content.CompareAndSwap(got, &content{})
	}
}

// fill returns the content of a held cell. If that is not current, it calls fetch, which must read from Pebble.
func (c *rowCache) fill(held *cell, fetch func() (value []byte, hasValue bool, err error)) (*content, error) {
	old := held.content.Load()
	wipes := c.wipes[held.key[0]].Load()
	if old.isCurrent(wipes) {
		return old, nil
	}

	value, hasValue, err := fetch()
	if err != nil {
		return nil, err
	}
	got := &content{value: value, wipes: wipes, isKnown: true, hasValue: hasValue}
	if isWiping := wipes%2 == 1; old != beingWritten && !isWiping {
		held.content.CompareAndSwap(old, got)
	}
	return got, nil
}

// cacheChanges holds a batch's writes to cached tables.
type cacheChanges struct {
	byName map[cellName]*cacheWrite
	order  []*cacheWrite // so that no result depends on the order of a map
	wiped  []byte        // the tables that a range deletion touches
}

// cacheWrite is the last write of a row, or stands for the writes to a group.
type cacheWrite struct {
	content
	key     []byte
	isGroup bool
	cell    *cell // during the commit
}

// record notes the write of a row, or its deletion.
func (w *cacheChanges) record(c *rowCache, key, value []byte, hasValue bool) {
	if c.covers(key) {
		w.writeOf(key, false).content = content{value: bytes.Clone(value), isKnown: true, hasValue: hasValue}
	}
	if prefix := c.groupOf(key); prefix != nil {
		w.writeOf(prefix, true)
	}
}

func (w *cacheChanges) find(key []byte, isGroup bool) *cacheWrite {
	return w.byName[cellName{string(key), isGroup}]
}

func (w *cacheChanges) writeOf(key []byte, isGroup bool) *cacheWrite {
	if old := w.find(key, isGroup); old != nil {
		return old
	}
	if w.byName == nil {
		w.byName = map[cellName]*cacheWrite{}
	}
	write := &cacheWrite{key: bytes.Clone(key), isGroup: isGroup}
	w.byName[cellName{string(key), isGroup}] = write
	w.order = append(w.order, write)
	return write
}

// recordRange notes the deletion of the rows with lower <= key < upper. upper must not be empty.
func (w *cacheChanges) recordRange(c *rowCache, lower, upper []byte) {
	first := 0
	if len(lower) > 0 {
		first = int(lower[0])
	}
	for table := first; table <= int(upper[0]); table++ {
		isCached := c.hasRows[table] || c.hasGroups[table]
		if isCached && bytes.Compare([]byte{byte(table)}, upper) < 0 && !w.wipes(byte(table)) {
			w.wiped = append(w.wiped, byte(table))
		}
	}
}

func (w *cacheChanges) wipes(table byte) bool { return bytes.IndexByte(w.wiped, table) >= 0 }

// commit calls write, which must commit the changes w to Pebble, and updates the cache.
func (c *rowCache) commit(w *cacheChanges, write func() error) error {
	if len(w.order)+len(w.wiped) == 0 {
		return write()
	}
	countWipes := func() {
		for _, table := range w.wiped {
			c.wipes[table].Add(1)
		}
	}

	c.commitMu.Lock()
	defer c.commitMu.Unlock()
	for _, row := range w.order {
		row.cell = c.hold(row.key, row.isGroup)
		row.cell.content.Store(beingWritten)
	}
	countWipes()
	err := write()
	countWipes()

	for _, row := range w.order {
		table := row.key[0]
		row.isKnown = row.isKnown && err == nil && !w.wipes(table)
		row.wipes = c.wipes[table].Load()
		row.cell.content.Store(&row.content)
		row.cell.release()
		row.key, row.cell = nil, nil // the cache keeps row alive
	}
	return err
}
