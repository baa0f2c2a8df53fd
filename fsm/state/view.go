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

// getRecord looks up a record in the in-memory tables, and returns the zero value if there is none.
func getRecord[T any](v *View, key []byte) T {
	v.noteRead(key[0])
	got, ok := treeOf(v).Get(key)
	if !ok {
		var none T
		return none
	}
	return got.(T)
}

// eachRecord calls fn for each in-memory record with the key prefix, in key order, until fn returns false.
func eachRecord[T any](v *View, prefix []byte, fn func(T) bool) {
	it := treeOf(v).Root().Iterator()
	it.SeekPrefix(prefix)
	for _, got, ok := it.Next(); ok; _, got, ok = it.Next() {
		if v.noteRead(prefix[0]); !fn(got.(T)) {
			return
		}
	}
}

func allRecords[T any](v *View, prefix []byte) []T {
	var out []T
	eachRecord(v, prefix, func(r T) bool { out = append(out, r); return true })
	return out
}

// Cluster returns the cluster record, or nil before the cluster is bootstrapped.
func (v *View) Cluster() *Cluster { return v.cluster }

// Tenant returns one tenant.
func (v *View) Tenant(id string) *Tenant {
	var buf [96]byte
	return getRecord[*Tenant](v, storage.AppendString(append(buf[:0], tableTenants), id))
}

// Tenants returns all tenants, shortest ID first.
func (v *View) Tenants() []*Tenant { return allRecords[*Tenant](v, []byte{tableTenants}) }

// TenantsAfter returns up to limit tenants, starting after the given ID, which need not exist. IDs are
// ordered by length, then by their bytes.
func (v *View) TenantsAfter(after string, limit int) []*Tenant {
	var out []*Tenant
	it := treeOf(v).Root().Iterator()
	it.SeekLowerBound(storage.AppendString([]byte{tableTenants}, after))
	for key, got, ok := it.Next(); ok && len(out) < limit && key[0] == tableTenants; key, got, ok = it.Next() {
		if t := got.(*Tenant); t.GetId() != after {
			out = append(out, t)
		}
	}
	return out
}

// Client returns one client. A miss costs as much as a hit, so that timing does not tell which IDs exist.
func (v *View) Client(tenant, id string) *Client {
	v.noteRead(tableClients)
	var buf [192]byte
	row, ok := v.largeTables.get(appendKey(buf[:0], tableClients, tenant, id))
	if !ok {
		v.decoded.readDecoy()
		return nil
	}
	c, err := v.decoded.getOrDecode(row)
	if err != nil {
		_ = v.failRead(err) // the request fails by its Watch
	}
	return c
}

// ListClients returns up to limit clients of a tenant, starting after the given ID.
func (v *View) ListClients(tenant, after string, limit int) []*Client {
	found, _ := v.FindClients(tenant, Query{After: after, Limit: limit})
	return found
}

// ClientNames returns the IDs and names of up to limit clients of a tenant, starting after the given ID. It
// is much faster than loading whole clients.
func (v *View) ClientNames(tenant, after string, limit int) []ClientName {
	found, _ := clientRows(v, tenant, Query{After: after, Limit: limit}, clientName)
	return found
}

// EachClient calls fn for each client of a tenant. It decodes them all, but leaves the cache of clients alone.
func (v *View) EachClient(tenant string, fn func(*Client)) {
	v.largeTables.scanPrefix(storage.Key(tableClients, tenant), func(row string) bool {
		v.noteRead(tableClients)
		fn(v.listedClient(row))
		return true
	})
}

// ClientsSince calls fn for each client of a tenant that was added or changed since an older view. It may
// also report unchanged clients. It is fast when few clients have changed.
func (v *View) ClientsSince(old *View, tenant string, fn func(*Client)) {
	v.largeTables.scanChanged(old.largeTables, storage.Key(tableClients, tenant), func(row string) { fn(v.listedClient(row)) })
}

// SigningKeys returns a tenant's signing keys, ordered by kid. An empty tenant means all tenants.
func (v *View) SigningKeys(tenant string) []*SigningKey {
	if tenant == "" {
		return allRecords[*SigningKey](v, []byte{tableSigningKeys})
	}
	return allRecords[*SigningKey](v, storage.Key(tableSigningKeys, tenant))
}

// SigningKey returns one signing key.
func (v *View) SigningKey(tenant, kid string) *SigningKey {
	return getRecord[*SigningKey](v, storage.Key(tableSigningKeys, tenant, kid))
}

// SAMLKeyPrefix followed by a tenant ID is the name of the cluster key that signs the tenant's SAML messages.
const SAMLKeyPrefix = "saml/"

// ClusterKeys returns the versions of a key that all nodes share, oldest first.
func (v *View) ClusterKeys(name string) []*ClusterKey {
	return allRecords[*ClusterKey](v, storage.Key(tableClusterKeys, name))
}

// AllClusterKeys returns every version of every shared key.
func (v *View) AllClusterKeys() []*ClusterKey {
	return allRecords[*ClusterKey](v, []byte{tableClusterKeys})
}

// Node returns one member of the cluster, removed ones included.
func (v *View) Node(id string) *Node { return getRecord[*Node](v, storage.Key(tableNodes, id)) }

// Nodes returns all members by id, removed ones included.
func (v *View) Nodes() []*Node { return allRecords[*Node](v, []byte{tableNodes}) }

// JoinToken returns the join token with that hash.
func (v *View) JoinToken(hash [32]byte) *JoinToken {
	return getRecord[*JoinToken](v, storage.Key(tableJoinTokens, string(hash[:])))
}

// Gateway returns one registered gateway.
func (v *View) Gateway(id string) *Gateway {
	return getRecord[*Gateway](v, storage.Key(tableGateways, id))
}

// Gateways returns all registered gateways by id.
func (v *View) Gateways() []*Gateway { return allRecords[*Gateway](v, []byte{tableGateways}) }

// GatewayByCredential returns the gateway whose credential has that hash.
func (v *View) GatewayByCredential(hash [32]byte) *Gateway {
	id := getRecord[string](v, storage.Key(tableGatewaysByCred, string(hash[:])))
	if id == "" {
		return nil
	}
	return v.Gateway(id)
}

// AdminToken returns the operator's token with that hash. It hides the tokens that may only take backups or only read,
// so that no caller can mistake one for an operator's.
func (v *View) AdminToken(hash [32]byte) *AdminToken {
	if t := v.AdminOrBackupToken(hash); t != nil && !t.IsLimited() {
		return t
	}
	return nil
}

// IsLimited reports whether the token may only take backups, or only read.
func (t *AdminToken) IsLimited() bool { return t.GetBackupOnly() || t.GetReadOnly() }

// AdminOrBackupToken is like AdminToken, but also finds a limited token.
func (v *View) AdminOrBackupToken(hash [32]byte) *AdminToken {
	return getRecord[*AdminToken](v, storage.Key(tableAdminTokens, string(hash[:])))
}

// IsRevoked reports whether a token was revoked through target, such as its client ID. kind is the type of
// target. seq is the matching revocation's sequence number in the cluster's event log. head is the log's
// latest sequence number when the token was issued, or 0 for a third-party token. iat is the token's issue
// time in Unix seconds.
func (v *View) IsRevoked(tenant, issuer, kind, target string, head uint64, iat int64) (seq uint64, revoked bool) {
	if head >= v.Head() {
		return 0, false // there are no events after the token was issued
	}
	var buf [256]byte
	key := appendRevocationKey(buf[:0], tenant, issuer, kind, target, classAll)
	leaf, at, found := v.largeTables.findLeaf(key)
	if found {
		if r := revocationOf(leaf.row(at)); r.coversToken(head, iat) {
			return r.Seq, true
		}
	}
	key[len(key)-1] = classBefore[0] // the next possible key
	if row, ok := v.largeTables.getAdjacent(leaf, at, found, key); ok {
		if r := revocationOf(row); r.coversToken(head, iat) {
			return r.Seq, true
		}
	}
	return 0, false
}

// Revocation looks up the stored revocation of a target, such as a client. A target can have two: one for all
// its tokens, and one for tokens issued up to a given time. An issuedBefore of 0 selects the first; any other
// value selects the second. If there is none, the result is zero, and covers no token.
func (v *View) Revocation(tenant, issuer, kind, target string, issuedBefore int64) Revocation {
	row, ok := v.largeTables.get(revocationKey(tenant, issuer, kind, target, issuedBefore))
	if !ok {
		return Revocation{}
	}
	return revocationOf(row)
}

// coversToken reports whether r revokes a token. iat is the token's issue time, and head is the number of the
// latest event at that time. A token issued after r was recorded is never revoked by it.
func (r Revocation) coversToken(head uint64, iat int64) bool {
	return head < r.Seq && (r.IssuedBefore == 0 || iat <= r.IssuedBefore)
}

// HasRevocation reports whether the view holds the revocation e under the same sequence number.
func (v *View) HasRevocation(e *Event) bool {
	r := v.Revocation(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	return r.Seq != 0 && r == indexRowOf(e.GetSeq(), e)
}

// OpaqueToken looks up an opaque token by its expiry time (in Unix minutes) and its hash. It returns
// nil if there is no such token.
func (v *View) OpaqueToken(minute uint64, hash [32]byte) (*OpaqueToken, error) {
	raw, err := v.valueAt(opaqueKey(minute, hash))
	if raw == nil {
		return nil, err
	}
	t := &OpaqueToken{}
	if ParseOpaque(raw, t) {
		return t, nil
	}
	if err := decode(tableOpaque, raw, t); err != nil { // it resets t
		return nil, v.failRead(err)
	}
	return t, nil
}

// DueMinute returns the earliest expiry time of any row or opaque token, in minutes since the Unix epoch. The
// bool is false if nothing is scheduled to expire.
func (v *View) DueMinute() (minute uint64, found bool, err error) {
	for _, table := range []byte{tableExpiry, tableOpaque} {
		err = v.db.Scan([]byte{table}, []byte{table + 1}, func(key, _ []byte) error {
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

// AdminTokens calls fn with the hash and the record of each bearer token for the admin API.
func (v *View) AdminTokens(fn func(hash [32]byte, t *AdminToken)) {
	it := treeOf(v).Root().Iterator()
	it.SeekPrefix([]byte{tableAdminTokens})
	for key, got, ok := it.Next(); ok; key, got, ok = it.Next() {
		if hash, _, ok := storage.CutString(key[1:]); ok && len(hash) == 32 {
			fn([32]byte([]byte(hash)), got.(*AdminToken))
		}
	}
}
