package state

import (
	"bytes"
	"math"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// Ready reads rows for a command before it is applied. Most of its methods have the name of the method of Batch that they prepare.
//
// It cannot change a result. The rows stay in the store's cache, which commits keep exact. A decoded record is handed out only in place
// of decoding the very bytes that it came from, and only once, so its taker may modify it. Nobody may modify it before.
//
// A read that fails is left to the batch, and looks like an absent row. Use a Ready from one goroutine at a time, and release it.
type Ready struct {
	view    *View
	rows    storage.Holder
	records []readyRecord
	next    int // where take begins to look, since records are mostly taken in order
}

type readyRecord struct {
	table  byte
	raw    []byte
	record proto.Message // nil once taken
}

// NewReady returns a Ready without rows. v may be any earlier view than the one that the command is applied to, but no fork.
func (v *View) NewReady() *Ready { return &Ready{view: v, rows: v.db.Holder()} }

// Bytes returns the size of the rows.
func (r *Ready) Bytes() int { return r.rows.Bytes() }

// Release lets the cache drop the rows.
func (r *Ready) Release() { r.rows.Release() }

// UseReady lets the batch take decoded records from r, which may be nil.
func (b *Batch) UseReady(r *Ready) { b.ready = r }

// take returns the record that raw decodes to, or nil. r may be nil.
func (r *Ready) take(table byte, raw []byte) proto.Message {
	if r == nil {
		return nil
	}
	for range r.records {
		candidate := &r.records[r.next]
		r.next = (r.next + 1) % len(r.records)
		if record := candidate.record; record != nil && candidate.table == table && bytes.Equal(candidate.raw, raw) {
			candidate.record = nil
			return record
		}
	}
	return nil
}

// keyOf is storage.Key for the parts of a command that nobody has validated yet. It returns nil if they cannot name a row.
func keyOf(table byte, parts ...string) []byte {
	if slices.ContainsFunc(parts, func(part string) bool { return part == "" || len(part) > math.MaxUint16 }) {
		return nil
	}
	return storage.Key(table, parts...)
}

// hold keeps a row ready, without decoding it. key may be nil.
func (r *Ready) hold(key []byte) (raw []byte, exists bool) {
	raw, err := r.rows.Get(key)
	return raw, err == nil
}

// holdDecoded keeps a row ready, and returns its record or nil.
func (r *Ready) holdDecoded(key []byte) proto.Message {
	raw, exists := r.hold(key)
	if !exists {
		return nil
	}
	t := TableByNumber(key[0])
	if t == nil || t.Record == nil {
		return nil
	}
	record, err := t.DecodeRecord(raw)
	if err != nil {
		return nil
	}
	r.records = append(r.records, readyRecord{key[0], raw, record})
	return record
}

// holdGroup keeps the rows ready whose keys begin with tenant and owner, and returns the last parts of the first limit keys.
func (r *Ready) holdGroup(table byte, tenant, owner string, limit int) (ids []string) {
	if keyOf(table, tenant, owner) != nil {
		ids, _ = lastParts(r.rows.Scan, table, "", limit, tenant, owner)
	}
	return ids
}

// User prepares Batch.User.
func (r *Ready) User(tenant, id string) { r.holdDecoded(keyOf(tableUsers, tenant, id)) }

// Session prepares Batch.Session.
func (r *Ready) Session(tenant, id string) { r.holdDecoded(keyOf(tableSessions, tenant, id)) }

// HasSessionClient prepares Batch.HasSessionClient.
func (r *Ready) HasSessionClient(tenant, sid, client string) {
	r.hold(keyOf(tableSessionClients, tenant, sid, client))
}

// ClientsOfSession prepares Batch.ClientsOfSession and Batch.DeleteSession.
func (r *Ready) ClientsOfSession(tenant, sid string) {
	r.holdGroup(tableSessionClients, tenant, sid, 0)
}

// FamiliesOfSession prepares Batch.FamiliesOfSession.
func (r *Ready) FamiliesOfSession(tenant, sid string, limit int) []string {
	return r.holdGroup(tableFamiliesBySession, tenant, sid, limit)
}

// RefreshFamily prepares Batch.RefreshFamily.
func (r *Ready) RefreshFamily(tenant, id string) *RefreshFamily {
	f, _ := r.holdDecoded(keyOf(tableFamilies, tenant, id)).(*RefreshFamily)
	return f
}

// Consent prepares Batch.Consent.
func (r *Ready) Consent(tenant, user, client string) {
	r.holdDecoded(keyOf(tableConsents, tenant, user, client))
}

// PruneConsents prepares Batch.PruneConsents.
func (r *Ready) PruneConsents(tenant, user string) { r.holdGroup(tableConsents, tenant, user, 0) }

// Credential prepares Batch.Credential.
func (r *Ready) Credential(tenant, user, id string) {
	r.holdDecoded(keyOf(tableCredentials, tenant, user, id))
}

// FailedAttempts prepares Batch.FailedAttempts.
func (r *Ready) FailedAttempts(tenant, user, class string) {
	r.holdDecoded(keyOf(tableAttempts, tenant, user, class))
}

// ConsumedValue prepares Batch.ConsumedValue.
func (r *Ready) ConsumedValue(tenant, kind, id string) {
	if keyOf(tableConsumed, tenant, kind, id) != nil {
		r.holdDecoded(consumedKey(tenant, kind, id))
	}
}

// PutSector prepares Batch.PutSector.
func (r *Ready) PutSector(tenant, user, sector string) {
	r.hold(keyOf(tableSectors, tenant, user, sector))
}

// ProviderLogin prepares Batch.ProviderLogin.
func (r *Ready) ProviderLogin(tenant, user, id string) {
	r.holdDecoded(keyOf(tableProviderLogins, tenant, user, id))
}

// ProviderAccount prepares Batch.ProviderAccount.
func (r *Ready) ProviderAccount(tenant, user, provider, subject string) {
	r.holdDecoded(keyOf(tableProviderAccounts, tenant, user, provider, subject))
}

// IDJAGRoutes prepares Batch.IDJAGRoutes.
func (r *Ready) IDJAGRoutes(tenant string) { r.holdGroup(tableConsumed, tenant, idJAGRouteKind, 0) }

// StoredResult prepares Batch.StoredResult.
func (r *Ready) StoredResult(key [16]byte) { r.holdDecoded(keyOf(tableAnswered, string(key[:]))) }

// AuditHeads prepares Batch.AuditHead and Batch.FeedAudit. It decodes nothing, since each row of the log changes them.
func (r *Ready) AuditHeads(tenant string) {
	r.hold(keyOf(tableAuditHeads, tenant))
	r.hold(storage.Key(tableAuditHeads, AuditFeed))
}

// DueEntries returns the keys of the expiry queue that Batch.DeleteExpired is going to process. after is the last key that earlier
// commands will take, or nil.
func (r *Ready) DueEntries(after []byte, upTo int64, limit int) [][]byte {
	lower := r.view.fronts.start(tableExpiry)
	if bytes.Compare(after, lower) >= 0 {
		lower = append(slices.Clip(after), 0)
	}
	due, _ := dueEntries(r.rows.Scan, lower, dueEnd(tableExpiry, upTo), limit)
	return slices.DeleteFunc(due, func(key []byte) bool { return len(key) <= 9 })
}

// DeleteExpired prepares Batch.DeleteExpired for the result of DueEntries. These are many rows, so it reads several at once.
func (r *Ready) DeleteExpired(due [][]byte) {
	const readers, leastRows = 8, 16
	var parts []*Ready
	var reading sync.WaitGroup
	for keys := range slices.Chunk(due, max(leastRows, (len(due)+readers-1)/readers)) {
		part := r.view.NewReady()
		parts = append(parts, part)
		reading.Go(func() {
			for _, key := range keys {
				if s, isSession := part.holdDecoded(key[9:]).(*Session); isSession {
					part.ClientsOfSession(s.GetTenant(), s.GetId())
				}
			}
		})
	}
	reading.Wait()

	for _, part := range parts {
		r.rows.Adopt(&part.rows)
		r.records = append(r.records, part.records...)
	}
}
