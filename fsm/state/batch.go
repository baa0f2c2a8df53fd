package state

import (
	"encoding/binary"
	"fmt"
	"slices"

	iradix "github.com/hashicorp/go-immutable-radix/v2"
	"github.com/minio/highwayhash"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// Batch collects the changes of one Raft entry and commits them atomically to the store and the in-memory
// tables. Reads see the batch's own writes. They return no error: one that fails calls Abort.
type Batch struct {
	View     // in-memory lookups see the batch's own writes
	w        *storage.Batch
	txn      any // see txnOf
	change   *owner
	changes  []byte // input for the chain hash: the previous hash, then all writes
	row      []byte // reusable buffer for opaque token rows
	original Counters
	spans    []*EventSpan // see EndCommand
	events   []*Event     // see TakeEvents
	ready    *Ready       // see UseReady

	subscriberChanges SubscriberChanges
	ownerChanges      []OwnerChange
	endedShares       []EndedShare
	freedRoutes       []*BinEntry
}

// chainKey is the key for the running hash of all state changes. It need not be secret: the hash only detects
// accidental differences between nodes.
var chainKey = []byte("keyraft chain of applied changes") // 32 bytes

// NewBatch starts a batch of changes on top of view v.
func NewBatch(v *View) *Batch {
	b := &Batch{
		View: *v, w: v.db.NewBatch(), txn: treeOf(v).Txn(), change: &owner{}, original: v.counters,
		changes: append(make([]byte, 0, 1024), v.applied.Chain[:]...),
	}
	b.inBatch = true
	return b
}

// ReserveBytes preallocates memory for about size bytes of changes.
func (b *Batch) ReserveBytes(size int) { b.changes = slices.Grow(b.changes, size) }

// Close discards the batch. After Commit it only frees memory.
func (b *Batch) Close() { b.w.Close() }

// Commit writes the changes together with the applied index and term, and returns the new view.
func (b *Batch) Commit(index, term uint64) (*View, error) {
	if b.counters != b.original {
		raw := b.counters.encode()
		b.logChange(opSet, keyCounters, raw)
		b.w.Set(keyCounters, raw)
	}
	b.putSpans()
	sum := highwayhash.Sum(b.changes, chainKey)
	next := &View{
		applied: Applied{Index: index, Term: term, Chain: sum}, counters: b.counters, cluster: b.cluster,
		largeTables: b.largeTables, decoded: b.decoded, scimPages: b.scimPages, db: b.db, onRead: b.onRead, fronts: b.fronts,
	}
	b.w.Set(keyApplied, next.applied.encode())
	if err := b.w.Commit(); err != nil {
		return nil, fmt.Errorf("commit entry %d: %w", index, err)
	}
	next.tree = txnOf(b).CommitOnly()
	return next, nil
}

const (
	opSet byte = iota + 1
	opDelete
	opDeleteRange
)

func (b *Batch) logChange(op byte, key, value []byte) {
	b.changes = append(b.changes, op)
	b.changes = binary.BigEndian.AppendUint32(b.changes, uint32(len(key)))
	b.changes = append(b.changes, key...)
	b.changes = binary.BigEndian.AppendUint32(b.changes, uint32(len(value)))
	b.changes = append(b.changes, value...)
}

// set writes one row with the encoded value. For tables that are also held in memory as decoded records, mem
// is the decoded form of value. Other tables ignore mem.
func (b *Batch) set(key, value []byte, mem any) {
	if hasLookups(key[0]) {
		b.reindex(key, value, false)
	}
	b.logChange(opSet, key, value)
	b.w.Set(key, value)
	b.fronts.noteWrite(key)
	switch memoryFormOf(key) {
	case asRows:
		b.largeTables = b.largeTables.put(b.change, key, makeRow(key, value))
	case asRecords:
		txnOf(b).Insert(key, mem)
		b.tree = txnOf(b).CommitOnly() // constant time; later reads of this entry see it
	}
}

func (b *Batch) put(key []byte, m proto.Message) { b.set(key, encode(m), m) }

func (b *Batch) delete(key []byte) {
	if hasLookups(key[0]) {
		b.reindex(key, nil, true)
	}
	b.logChange(opDelete, key, nil)
	b.w.Delete(key)
	switch memoryFormOf(key) {
	case asRows:
		b.largeTables = b.largeTables.remove(b.change, key)
	case asRecords:
		txnOf(b).Delete(key)
		b.tree = txnOf(b).CommitOnly()
	}
}

func (b *Batch) deleteRange(lower, upper []byte) {
	b.logChange(opDeleteRange, lower, upper)
	b.w.DeleteRange(lower, upper)
}

// SetClock advances cluster time to ms. It ignores earlier times.
func (b *Batch) SetClock(ms int64) { b.counters.Clock = max(b.counters.Clock, ms) }

// CountClamp counts a log entry whose timestamp was too far ahead of cluster time and was capped.
func (b *Batch) CountClamp() { b.counters.Clamped++ }

// SetLevel raises the cluster's feature level, the version of the replication rules in effect.
func (b *Batch) SetLevel(level uint32) { b.counters.Level = max(b.counters.Level, uint64(level)) }

// SetEpoch raises the epoch, a counter that increases with each backup restore. It ignores lower values.
func (b *Batch) SetEpoch(epoch uint64) { b.counters.Epoch = max(b.counters.Epoch, epoch) }

// SkipTo advances the event counter to seq, so that the next event has a higher sequence number.
func (b *Batch) SkipTo(seq uint64) { b.counters.Head = max(b.counters.Head, seq) }

// PutCluster writes the cluster's row.
func (b *Batch) PutCluster(c *Cluster) {
	b.put(keyCluster, c)
	b.cluster = c
}

func (b *Batch) deleteTable(table byte) { b.deleteRows(table, func(any) bool { return true }) }

// deleteRows deletes the matching rows of a table that is held in memory.
func (b *Batch) deleteRows(table byte, matches func(row any) bool) {
	var keys [][]byte
	it := treeOf(&b.View).Root().Iterator()
	it.SeekPrefix([]byte{table})
	for key, row, ok := it.Next(); ok; key, row, ok = it.Next() {
		if matches(row) {
			keys = append(keys, key)
		}
	}
	for _, key := range keys {
		b.delete(key)
	}
}

// txnOf returns the changes of b to the small tables. The field hides its type; see treeOf.
func txnOf(b *Batch) *iradix.Txn[any] { return b.txn.(*iradix.Txn[any]) }
