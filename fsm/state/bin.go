package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// BinRetention is how many seconds an application, a client, a user or an API stays in the bin.
const BinRetention = 30 * 86_400

// The kinds of records that the bin holds.
const (
	BinApplication      = "application"
	BinClient           = "client"
	BinUser             = "user"
	BinAPI              = "api"
	BinKeyManager       = "key-manager"
	BinIdentityProvider = "identity-provider"
)

// BinKinds returns all kinds of records that the bin holds.
func BinKinds() []string {
	return []string{BinApplication, BinClient, BinUser, BinAPI, BinKeyManager, BinIdentityProvider}
}

// Record returns the deleted record.
func (e *BinEntry) Record() proto.Message {
	switch e.GetKind() {
	case BinApplication:
		return e.GetApplication()
	case BinClient:
		return e.GetClient()
	case BinUser:
		return e.GetUser()
	case BinAPI:
		return e.GetApi()
	case BinKeyManager:
		return e.GetKeyManager()
	}
	return e.GetIdentityProvider()
}

// KeyInUse returns the key that the record has in its own table.
func (e *BinEntry) KeyInUse() []byte {
	inUse := [...]byte{tableApplications, tableClients, tableUsers, tableAPIs, tableKeyManagers, tableIdentityProviders}
	return storage.Key(inUse[slices.Index(BinKinds(), e.GetKind())], e.GetTenant(), e.GetId())
}

// KeyInBin returns what the entry has in place of an ID in the keys of its rows. e may be nil.
func (e *BinEntry) KeyInBin() string {
	if e.GetSlot() == 0 {
		return e.GetId()
	}
	return fmt.Sprintf("%s\x00%08x", e.GetId(), e.GetSlot())
}

func (e *BinEntry) key(table byte) []byte {
	return storage.Key(table, e.GetTenant(), e.GetKind(), e.KeyInBin())
}

// binEntries returns the deleted records of a kind with this ID, the oldest deletion first.
func binEntries(scan scanner, tenant, kind, id string) (all []*BinEntry, err error) {
	for _, slots := range [...][2]uint32{{0, 0}, {1, math.MaxUint32}} { // the keys of the latter are longer, and lie elsewhere
		first := &BinEntry{Tenant: tenant, Kind: kind, Id: id, Slot: slots[0]}
		last := &BinEntry{Tenant: tenant, Kind: kind, Id: id, Slot: slots[1]}
		err := scan(first.key(tableBin), append(last.key(tableBin), 0), func(_, value []byte) error {
			e, err := decodeRow[BinEntry](tableBin, value)
			if e.GetId() == id {
				all = append(all, e)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	slices.SortStableFunc(all, func(a, b *BinEntry) int { return cmp.Compare(a.GetDeletedAt(), b.GetDeletedAt()) })
	return all, nil
}

// pickEntry returns the entry with this generation, or else the last, or nil.
func pickEntry(all []*BinEntry, generation uint64) (picked *BinEntry) {
	for _, e := range all {
		if picked == nil || picked.GetGeneration() != generation {
			picked = e
		}
	}
	return picked
}

// BinEntries returns the deleted records of a kind with this ID, the oldest deletion first. It reads from disk.
func (v *View) BinEntries(tenant, kind, id string) ([]*BinEntry, error) {
	return binEntries(v.db.Scan, tenant, kind, id)
}

// BinEntries is like View.BinEntries, but sees the batch's own writes.
func (b *Batch) BinEntries(tenant, kind, id string) []*BinEntry {
	return must(binEntries(b.w.Scan, tenant, kind, id))
}

// BinEntry returns the last deleted record of a kind with this ID, or nil if the bin has none. It reads from disk.
func (v *View) BinEntry(tenant, kind, id string) (*BinEntry, error) {
	return v.BinEntryOf(tenant, kind, id, 0)
}

// BinEntry is like View.BinEntry, but sees the batch's own writes.
func (b *Batch) BinEntry(tenant, kind, id string) *BinEntry { return b.BinEntryOf(tenant, kind, id, 0) }

// BinEntryOf is like BinEntry, but prefers the entry with this generation.
func (v *View) BinEntryOf(tenant, kind, id string, generation uint64) (*BinEntry, error) {
	all, err := v.BinEntries(tenant, kind, id)
	return pickEntry(all, generation), err
}

// BinEntryOf is like View.BinEntryOf, but sees the batch's own writes.
func (b *Batch) BinEntryOf(tenant, kind, id string, generation uint64) *BinEntry {
	return pickEntry(b.BinEntries(tenant, kind, id), generation)
}

// BinParts returns what was deleted with a record. e may be nil. It reads from disk.
func (v *View) BinParts(e *BinEntry) ([]*BinPart, error) {
	return scanRecords[BinPart](v.db.Scan, tableBinParts, e.GetTenant(), e.GetKind(), e.KeyInBin())
}

// BinParts is like View.BinParts, but sees the batch's own writes.
func (b *Batch) BinParts(e *BinEntry) []*BinPart {
	return must(scanRecords[BinPart](b.w.Scan, tableBinParts, e.GetTenant(), e.GetKind(), e.KeyInBin()))
}

// partsPrefix returns how the keys of the parts begin that return by a change.
func (c *APIChange) partsPrefix() []byte {
	return (&BinEntry{Tenant: c.GetTenant(), Kind: BinAPI, Id: c.GetApi(), Slot: c.GetBinSlot()}).key(tableBinParts)
}

// NextAPIPart returns the next part that returns by a change, and its position. It returns nil behind the last.
func (b *Batch) NextAPIPart(c *APIChange) (part *BinPart, position []byte) {
	prefix := c.partsPrefix()
	abortOn(b.w.Scan(slices.Concat(prefix, c.GetAfter(), []byte{0}), storage.PrefixEnd(prefix), func(key, value []byte) error {
		position = bytes.Clone(key[len(prefix):])
		part = must(decodeRow[BinPart](tableBinParts, value))
		return storage.ErrStop
	}))
	return part, position
}

// DeleteAPIPart removes the part at a position that NextAPIPart has returned.
func (b *Batch) DeleteAPIPart(c *APIChange, position []byte) {
	b.delete(append(c.partsPrefix(), position...))
}

// TakeAPIFromBin removes a deleted API's entry. The caller must go on to remove its parts.
func (b *Batch) TakeAPIFromBin(e *BinEntry) { b.delete(e.key(tableBin)) }

// AsDisabledAPI returns the API that gateways keep for an entry, or nil if they keep none. e may be nil.
func (e *BinEntry) AsDisabledAPI() *API {
	if !e.GetHoldsRoute() {
		return nil
	}
	api := proto.CloneOf(e.GetApi())
	api.Disabled = true
	api.Plans = nil // these may go, and nobody would tell gateways
	return api
}

// Row returns the entry's key in the store.
func (e *BinEntry) Row() []byte { return e.key(tableBin) }

// KeepsRoutesClosed reports whether a deleted API stays in the bin for as long as it keeps requests from another API.
func (v *View) KeepsRoutesClosed() bool { return v.Counters().Level >= 3 }

// DueRoutes returns the entries with holds_route among the first limit rows that expire by upTo, in milliseconds. It reads from disk.
func (v *View) DueRoutes(upTo int64, limit int) (due []*BinEntry, err error) {
	entries, err := dueEntries(v.db.Scan, v.fronts.start(tableExpiry), dueEnd(tableExpiry, upTo), limit)
	for _, key := range entries {
		row := key[9:]
		if row[0] != tableBin {
			continue
		}
		err = errors.Join(err, v.db.Scan(row, append(slices.Clip(row), 0), func(_, value []byte) error {
			e, err := decodeRow[BinEntry](tableBin, value)
			if e.GetHoldsRoute() {
				due = append(due, e)
			}
			return err
		}))
	}
	return due, err
}

// TakeFreedRoutes returns the APIs with holds_route that the batch has erased from the bin since the last call.
func (b *Batch) TakeFreedRoutes() []*BinEntry {
	freed := b.freedRoutes
	b.freedRoutes = nil
	return freed
}

// FindInBin runs q on the IDs and names of a tenant's deleted records of one kind. It reads from disk.
func (v *View) FindInBin(tenant, kind string, q Query) (found []*BinEntry, next string, err error) {
	test := q.Search.inFields(&BinEntry{}, "id", "name")
	next, err = v.scanQuery(storage.Key(tableBin, tenant, kind), q, func(_, value []byte) (bool, error) {
		if !test.accepts(value) {
			return false, nil
		}
		e, err := decodeRow[BinEntry](tableBin, value)
		found = append(found, e)
		return true, err
	})
	return found, next, err
}

// WasDeletedBy reports whether owner, in the form of Application.owner, has deleted the record. A later client with the same
// ID has not.
func (v *View) WasDeletedBy(e *BinEntry, owner string) bool {
	return owner != "" && e.GetDeletedBy() == owner && !v.IsClientLostSince(e, owner)
}

// IsClientLostSince reports whether owner is a client that is deleted, or is newer than the deletion of e.
func (v *View) IsClientLostSince(e *BinEntry, owner string) bool {
	id, isClient := strings.CutPrefix(owner, ClientOwner)
	client := v.Client(e.GetTenant(), id)
	return isClient && (client == nil || client.GetCreatedAt() > e.GetDeletedAt())
}

// BinnedApplicationsOf returns the IDs of an owner's deleted applications, the oldest deletion first.
func (b *Batch) BinnedApplicationsOf(tenant, owner string) []string {
	ids, err := scanBinnedApplications(b.w.Scan, tenant, owner)
	abortOn(err)
	return ids
}

// BinnedApplicationsOf is like that of a Batch. It reads from disk.
func (v *View) BinnedApplicationsOf(tenant, owner string) ([]string, error) {
	return scanBinnedApplications(v.db.Scan, tenant, owner)
}

func scanBinnedApplications(scan scanner, tenant, owner string) (ids []string, err error) {
	prefix := storage.Key(tableBinByOwner, tenant, owner)
	err = scan(prefix, storage.PrefixEnd(prefix), func(key, _ []byte) error {
		_, rest, _ := storage.CutUint64(key[len(prefix):])
		id, _, _ := storage.CutString(rest)
		ids = append(ids, id)
		return nil
	})
	return ids, err
}

func (e *BinEntry) ownerKey() []byte {
	key := storage.AppendUint64(storage.Key(tableBinByOwner, e.GetTenant(), e.GetOwner()), e.GetGeneration())
	return storage.AppendString(key, e.GetId())
}

// PutInBin stores a deleted record with its parts, in place of any in its slot, and schedules its expiry.
func (b *Batch) PutInBin(e *BinEntry, parts []*BinPart) {
	key := e.key(tableBin)
	b.RemoveFromBin(readRecord[BinEntry](b, key))
	b.set(key, encode(e), nil)
	if e.GetExpiresAt() != 0 {
		b.queueExpiry(e.GetExpiresAt(), key)
	}
	if e.GetKind() == BinApplication {
		b.set(e.ownerKey(), nil, nil)
	}
	for _, part := range parts {
		b.PutBinPart(e, part)
	}
}

// RewriteInBin stores another form of an entry's record. The entry keeps its parts and its expiry.
func (b *Batch) RewriteInBin(e *BinEntry) { b.set(e.key(tableBin), encode(e), nil) }

func (e *BinEntry) partKey(encoded []byte) []byte {
	hash := sha256.Sum256(encoded)
	return storage.Key(tableBinParts, e.GetTenant(), e.GetKind(), e.KeyInBin(), string(hash[:16]))
}

// PutBinPart adds a part to a record in the bin.
func (b *Batch) PutBinPart(e *BinEntry, part *BinPart) {
	value := encode(part)
	b.set(e.partKey(value), value, nil)
}

// DeleteBinPart takes a part from a record in the bin.
func (b *Batch) DeleteBinPart(e *BinEntry, part *BinPart) { b.delete(e.partKey(encode(part))) }

// fewParts is how many rows RemoveFromBin deletes one by one. A deleted range costs the same for any number, but slows reads.
const fewParts = 256

// RemoveFromBin erases a stored entry with its parts. e may be nil. A failed read fails the batch.
func (b *Batch) RemoveFromBin(e *BinEntry) {
	if e == nil {
		return
	}
	if e.GetHoldsRoute() {
		b.freedRoutes = append(b.freedRoutes, e)
	}

	keys := [][]byte{e.key(tableBin)}
	if e.GetKind() == BinApplication {
		keys = append(keys, e.ownerKey())
	}
	prefix := e.key(tableBinParts)
	abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(key, _ []byte) error {
		if keys = append(keys, bytes.Clone(key)); len(keys) > fewParts {
			return storage.ErrStop
		}
		return nil
	}))
	if len(keys) > fewParts {
		b.deleteRange(prefix, storage.PrefixEnd(prefix))
	}
	for _, key := range keys {
		b.delete(key)
	}
}
