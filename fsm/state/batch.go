package state

import (
	"encoding/binary"
	"errors"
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
		largeTables: b.largeTables, decoded: b.decoded, scimPages: b.scimPages, db: b.db, onRead: b.onRead,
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

// PutTenant writes one tenant.
func (b *Batch) PutTenant(t *Tenant) { b.put(storage.Key(tableTenants, t.GetId()), t) }

// PutClient writes a client and indexes its private-use redirect schemes. If UnusedUntil is set, it schedules
// the client's expiry.
func (b *Batch) PutClient(c *Client) {
	key := storage.Key(tableClients, c.GetTenant(), c.GetId())
	old := b.Client(c.GetTenant(), c.GetId())
	b.indexDocument(c.GetTenant(), c.GetId(), old, c)
	b.indexAgent(old, c)
	b.retireSecrets(old, c)
	b.noteClient(old)
	b.noteClient(c)
	b.noteClientAsOwner(old, c)
	b.set(key, encode(c), nil)
	if c.GetUnusedUntil() != 0 {
		b.queueExpiry(c.GetUnusedUntil(), key)
	}
}

// DeleteClient removes a client and its index entries.
func (b *Batch) DeleteClient(tenant, id string) {
	old := b.Client(tenant, id)
	b.indexDocument(tenant, id, old, nil)
	b.indexAgent(old, nil)
	b.subscriberChanges.Clients = append(b.subscriberChanges.Clients, ClientRef{tenant, 0, id}) // its subscriptions go too
	if old != nil {
		b.subscriberChanges.DeletedClients = append(b.subscriberChanges.DeletedClients, old)
	}
	b.noteOwner(tenant, ClientOwner+id, nil)
	b.delete(storage.Key(tableClients, tenant, id))
	b.deleteLastUse(tenant, UseOfClient, id)
}

// PutSigningKey writes one signing key.
func (b *Batch) PutSigningKey(k *SigningKey) {
	b.put(storage.Key(tableSigningKeys, k.GetTenant(), k.GetId()), k)
}

// DeleteSigningKey removes one signing key.
func (b *Batch) DeleteSigningKey(tenant, kid string) {
	b.delete(storage.Key(tableSigningKeys, tenant, kid))
}

// PutClusterKey writes one version of a cluster key.
func (b *Batch) PutClusterKey(k *ClusterKey) {
	b.put(clusterKeyKey(k.GetName(), k.GetVersion()), k)
}

// PutNode writes the record of a cluster member.
func (b *Batch) PutNode(n *Node) { b.put(storage.Key(tableNodes, n.GetId()), n) }

// DeleteNode deletes a member's record completely, for a restore or long after the member's removal.
func (b *Batch) DeleteNode(id string) { b.delete(storage.Key(tableNodes, id)) }

// DeleteAdminTokens deletes all cluster and tenant admin tokens.
func (b *Batch) DeleteAdminTokens() {
	b.deleteTable(tableAdminTokens)
	b.deleteRange([]byte{tableTenantTokens}, []byte{tableTenantTokens + 1})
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

// DeleteClusterKey deletes one version of a cluster key.
func (b *Batch) DeleteClusterKey(name string, version uint32) { b.delete(clusterKeyKey(name, version)) }

// PutJoinToken writes a join token and schedules its expiry.
func (b *Batch) PutJoinToken(hash [32]byte, t *JoinToken) {
	key := storage.Key(tableJoinTokens, string(hash[:]))
	b.put(key, t)
	b.queueExpiry(wholeSeconds(t.GetExpiresAt()), key)
}

// DeleteJoinTokens deletes all join tokens.
func (b *Batch) DeleteJoinTokens() { b.deleteTable(tableJoinTokens) }

// DeleteJoinTokensIf deletes the join tokens for which matches returns true.
func (b *Batch) DeleteJoinTokensIf(matches func(*JoinToken) bool) {
	b.deleteRows(tableJoinTokens, func(row any) bool { return matches(row.(*JoinToken)) })
}

// PutGateway writes a gateway and indexes its credential. old is the previous record, or nil.
func (b *Batch) PutGateway(old, g *Gateway) {
	b.retireCredential(old, g)
	if old != nil {
		b.delete(storage.Key(tableGatewaysByCred, string(old.GetCredential())))
	}
	b.put(storage.Key(tableGateways, g.GetId()), g)
	b.set(storage.Key(tableGatewaysByCred, string(g.GetCredential())), []byte(g.GetId()), g.GetId())
}

// DeleteGateway removes one gateway and its credential.
func (b *Batch) DeleteGateway(g *Gateway) {
	b.delete(storage.Key(tableGatewaysByCred, string(g.GetCredential())))
	b.delete(storage.Key(tableGateways, g.GetId()))
}

// PutAdminToken writes an admin token under its hash.
func (b *Batch) PutAdminToken(hash [32]byte, t *AdminToken) {
	b.put(storage.Key(tableAdminTokens, string(hash[:])), t)
}

// PutOpaque writes an opaque token. It reuses one encoding buffer for the whole batch.
func (b *Batch) PutOpaque(hash [32]byte, t *OpaqueToken) {
	row, ok := AppendOpaque(appendOpaqueKey(b.row[:0], ExpiryMinute(t.GetExpiresAt()), hash), t)
	if !ok {
		row = append(row[:opaqueKeySize], encode(t)...)
	}
	b.row = row
	b.set(row[:opaqueKeySize:opaqueKeySize], row[opaqueKeySize:], nil)
}

// PutEvent appends e to the event log and returns its new sequence number. If e has an expiry time, it
// schedules the removal.
func (b *Batch) PutEvent(e *Event) uint64 {
	b.counters.Head++
	e.Seq = b.counters.Head
	b.events = append(b.events, e)
	key := eventKey(e.Seq)
	b.set(key, encode(e), nil)
	if e.GetExpiresAt() != 0 {
		b.queueExpiry(e.GetExpiresAt(), key)
	}
	return e.Seq
}

// DeleteEvent removes an event that a later event supersedes. This does not count as a gap in the event log
// (Counters.Floor is unchanged), because readers still receive the later event.
func (b *Batch) DeleteEvent(seq uint64) { b.delete(eventKey(seq)) }

func revocationKey(tenant, issuer, kind, target string, issuedBefore int64) []byte {
	class := classAll
	if issuedBefore != 0 {
		class = classBefore
	}
	return appendRevocationKey(nil, tenant, issuer, kind, target, class)
}

// PutRevocation appends a revocation or change event, indexes it by target and returns its sequence number.
// old is the earlier revocation that it replaces, or nil. An ExpiresAt of 0 never expires.
func (b *Batch) PutRevocation(old *Revocation, e *Event) uint64 {
	if old != nil {
		b.DeleteEvent(old.Seq)
	}
	key := revocationKey(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	seq := b.PutEvent(e)
	b.set(key, indexRowOf(seq, e).encode(), nil)
	if e.GetExpiresAt() != 0 {
		b.queueExpiry(e.GetExpiresAt(), key)
	}
	return seq
}

// indexRowOf returns the row of the revocation index for the event e with the sequence number seq.
func indexRowOf(seq uint64, e *Event) Revocation {
	return Revocation{Seq: seq, IssuedBefore: e.GetIssuedBefore(), ExpiresAt: e.GetExpiresAt()}
}

// ProlongRevocation keeps the stored revocation e until expiresAt (Unix seconds), under its number.
func (b *Batch) ProlongRevocation(e *Event, expiresAt int64) {
	e.ExpiresAt = expiresAt
	key := revocationKey(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	b.set(eventKey(e.GetSeq()), encode(e), nil)
	b.queueExpiry(expiresAt, eventKey(e.GetSeq()))
	b.set(key, indexRowOf(e.GetSeq(), e).encode(), nil)
	b.queueExpiry(expiresAt, key)
}

// KerberosKind is the kind of one-time value for Kerberos authenticators. They are used up in all tenants at once, because
// tenants on one host name accept the same tickets.
const KerberosKind = "kerberos authenticator"

func consumedKey(tenant, kind, id string) []byte {
	if kind == KerberosKind {
		tenant = GlobalTenant
	}
	return storage.Key(tableConsumed, tenant, kind, id)
}

// ConsumedValue returns the record of a used one-time value, or nil if the value is unused.
func (b *Batch) ConsumedValue(tenant, kind, id string) *Consumed {
	return readRecord[Consumed](b, consumedKey(tenant, kind, id))
}

// PutConsumed records a one-time value as used, until it has expired.
func (b *Batch) PutConsumed(tenant, kind, id string, c *Consumed) {
	key := consumedKey(tenant, kind, id)
	b.set(key, encode(c), nil)
	b.queueExpiry(c.GetExpiresAt(), key)
}

// StoredResult returns the result stored under an idempotency key, or nil.
func (b *Batch) StoredResult(key [16]byte) *Answered {
	return readRecord[Answered](b, storage.Key(tableAnswered, string(key[:])))
}

// PutResult stores a command result under its idempotency key and schedules its expiry.
func (b *Batch) PutResult(key [16]byte, a *Answered) {
	row := storage.Key(tableAnswered, string(key[:]))
	b.set(row, encode(a), nil)
	b.queueExpiry(wholeSeconds(a.GetExpiresAt()), row)
}

// get returns the value of a row, and whether the row exists. The value of an index row may be empty.
func (b *Batch) get(key []byte) ([]byte, bool) {
	value, err := b.w.Get(key)
	if errors.Is(err, storage.ErrNotFound) {
		return nil, false
	}
	return must(value, err), true
}

// read decodes a row, and reports whether it exists. If not, into stays as it is.
func (b *Batch) read(key []byte, into proto.Message) bool {
	raw, ok := b.get(key)
	if !ok {
		return false
	}

	abortOn(decode(key[0], raw, into))
	return true
}

// readRecord returns the record in a row, or nil.
func readRecord[T any, P recordPointer[T]](b *Batch, key []byte) P {
	record := P(new(T))
	if !b.read(key, record) {
		return nil
	}
	return record
}

// queueExpiry schedules the removal of a row at expiresAt (Unix seconds), rounded up to a whole minute.
func (b *Batch) queueExpiry(expiresAt int64, row []byte) {
	b.set(expiryKey(ExpiryMinute(expiresAt), row), nil, nil)
}

// txnOf returns the changes of b to the small tables. The field hides its type; see treeOf.
func txnOf(b *Batch) *iradix.Txn[any] { return b.txn.(*iradix.Txn[any]) }
