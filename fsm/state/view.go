// Package state defines the records and tables of the replicated state. A View reads the state. A Batch,
// which only Apply uses, writes it.
//
// Clients, keys, settings and the revocation index are also held in memory, so the hot path needs no disk
// access. One immutable tree holds decoded records, and another holds the encoded rows of large tables. A
// Batch updates the trees and the store together. The trees are published atomically with the applied index.
//
// A View is immutable and safe for concurrent use. Callers must not modify the records that it returns. A
// Batch belongs to one goroutine.
//
// What is not there is nil, or "" for a name, in memory and on disk alike. An error always means that the store is broken or closed, or
// is a *RowError, and comes with a nil record.
package state

import (
	"bytes"
	"errors"
	"fmt"

	iradix "github.com/hashicorp/go-immutable-radix/v2"

	"github.com/keyraft/keyraft/storage"
)

// View gives read access to the replicated state as of one Raft log index. Rows that are not in memory, such
// as opaque tokens and events, come from disk and may be newer than that index, but never older.
type View struct {
	applied     Applied
	counters    Counters
	tree        any      // see treeOf
	cluster     *Cluster // cached from tree, because every request needs it; may be nil
	largeTables rows
	decoded     *clientCache
	scimPages   *scimPages
	fronts      fronts
	db          watchedDB
	host        *TenantHost
	onRead      func(table byte) // see storage.Options.OnRead
	inBatch     bool             // see failRead
}

// noteRead reports a read from memory.
func (v *View) noteRead(table byte) {
	if v.onRead != nil {
		v.onRead(table)
	}
}

// treeOf returns the small tables of v. The field hides its type, because Go would compile the library's generic
// code again in every package that can reach it. An interface would move each key that is looked up to the heap.
func treeOf(v *View) *iradix.Tree[any] { return v.tree.(*iradix.Tree[any]) }

// TenantHost identifies the tenant that owns a custom host name, and the issuer URL for requests to that
// host.
type TenantHost struct{ Tenant, Issuer string }

// ForHost returns a copy of v for a request that was sent to p, a tenant's custom host name. Issuer URLs
// built from the copy can use that host name. If p is nil, it returns v.
func (v *View) ForHost(p *TenantHost) *View {
	if p == nil || v == nil {
		return v
	}
	from := *v
	from.host = p
	return &from
}

// TenantHost returns the tenant's custom host to which the current request was sent. It returns nil if the
// request used the cluster's own address.
func (v *View) TenantHost() *TenantHost { return v.host }

// HostIssuer returns the tenant's issuer URL at the custom host name that the current request used. It
// returns "" if the request did not use one of this tenant's host names.
func (v *View) HostIssuer(tenant string) string {
	if v.host == nil || v.host.Tenant != tenant {
		return ""
	}
	return v.host.Issuer
}

// Load builds the first View from a newly opened store. An empty store gives a View at index 0.
func Load(db *storage.DB) (*View, error) {
	v := &View{db: watchedDB{db, Watch{ofStore: &rowErrors{}}}, decoded: newClientCache(), scimPages: &scimPages{}, onRead: db.OnRead()}
	raw, err := db.Get(keyApplied)
	if errors.Is(err, storage.ErrNotFound) {
		return v, v.load()
	}
	if err != nil {
		return nil, fmt.Errorf("read the applied index: %w", err)
	}
	if v.applied, err = decodeApplied(raw); err != nil {
		return nil, err
	}

	raw, err = db.Get(keyCounters)
	if errors.Is(err, storage.ErrNotFound) { // none yet: all are zero
		return v, v.load()
	}
	if err != nil {
		return nil, fmt.Errorf("read the counters: %w", err)
	}
	if v.counters, err = decodeCounters(raw); err != nil {
		return nil, fmt.Errorf("read the counters: %w", err)
	}
	return v, v.load()
}

// load reads the tables that are kept in memory from the database into v.
func (v *View) load() error {
	txn := iradix.New[any]().Txn()
	var large rowsBuilder
	fill := func(key, value []byte) error {
		if memoryFormOf(key) == asRows {
			return large.add(key, value)
		}
		row, err := decodeInMemory(key, value)
		if err != nil {
			return err
		}
		txn.Insert(bytes.Clone(key), row)
		return nil
	}

	for number, form := range memoryForms { // in the order of the keys
		if form == onDiskOnly {
			continue
		}
		scan := v.db.Scan
		if form == asRows {
			scan = v.db.ScanOnce
		}
		prefix := []byte{byte(number)}
		if err := scan(prefix, storage.PrefixEnd(prefix), fill); err != nil {
			return fmt.Errorf("build the memory views: %w", err)
		}
	}

	v.largeTables = large.finish()
	v.tree = txn.CommitOnly()
	v.cluster = getRecord[*Cluster](v, keyCluster)
	return nil
}

// ReadErr returns nil if the store behind v has answered every read so far, by any caller. A failure is final: the disk is broken, or a
// restore has closed the store. Whoever acts on rules that return no error must check it afterwards.
func (v *View) ReadErr() error { return v.db.ReadErr() }

// Applied returns the Raft index and term of the last applied entry, and a running hash of all changes.
func (v *View) Applied() Applied { return v.applied }

// Index returns the Raft index of the last entry in this view.
func (v *View) Index() uint64 { return v.applied.Index }

// Head returns the highest sequence number in the event log.
func (v *View) Head() uint64 { return v.counters.Head }

// PredatesRestore reports whether a record created at createdAt (Unix milliseconds) came from the last
// restored backup. Such a record may lack changes that were made after the backup was taken.
func (v *View) PredatesRestore(createdAt int64) bool {
	c := v.Cluster()
	return c.GetRestoredAt() != 0 && createdAt <= c.GetRestoredAt()
}

// Epoch returns a counter that increases each time the cluster is restored from a backup.
func (v *View) Epoch() uint64 { return v.counters.Epoch }

// Version orders the states of one record, for a cache. Its generation alone does not, since a restore can bring back an older one.
type Version struct{ epoch, generation uint64 }

// VersionOf returns the version of a record that has this generation in v.
func (v *View) VersionOf(generation uint64) Version { return Version{v.Epoch(), generation} }

// Before reports whether a is older than b.
func (a Version) Before(b Version) bool {
	return a.epoch < b.epoch || a.epoch == b.epoch && a.generation < b.generation
}

// Counters returns the cluster-wide counters, such as the cluster time and the feature level.
func (v *View) Counters() Counters { return v.counters }

// Clock returns the cluster time in Unix milliseconds.
func (v *View) Clock() int64 { return v.counters.Clock }

// Cluster returns the cluster record, or nil before the cluster is bootstrapped.
func (v *View) Cluster() *Cluster { return v.cluster }

// Position describes how far a store has applied the Raft log, and for which cluster.
type Position struct {
	Applied  Applied
	Counters Counters
	Cluster  *Cluster // nil for an empty store
}

// ReadPosition reads the last applied log index, the counters and the cluster record from a snapshot.
func ReadPosition(s *storage.Snapshot) (p Position, err error) {
	read := func(key []byte, into func(raw []byte) error) error {
		raw, err := s.Get(key)
		if errors.Is(err, storage.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		return into(raw)
	}

	if err := read(keyApplied, func(raw []byte) (err error) { p.Applied, err = decodeApplied(raw); return err }); err != nil {
		return p, err
	}
	if err := read(keyCounters, func(raw []byte) (err error) { p.Counters, err = decodeCounters(raw); return err }); err != nil {
		return p, err
	}
	err = read([]byte{tableCluster}, func(raw []byte) error { p.Cluster = &Cluster{}; return decode(tableCluster, raw, p.Cluster) })
	return p, err
}
