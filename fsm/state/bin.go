package state

import (
	"bytes"
	"crypto/sha256"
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

// BinEntry returns the last deleted record of a kind with this ID, or nil if the bin has none. It reads from disk.
func (v *View) BinEntry(tenant, kind, id string) (*BinEntry, error) {
	return rowAt(v, &BinEntry{}, tableBin, tenant, kind, id)
}

// BinEntry is like View.BinEntry, but sees the batch's own writes.
func (b *Batch) BinEntry(tenant, kind, id string) *BinEntry {
	return readRecord[BinEntry](b, storage.Key(tableBin, tenant, kind, id))
}

// BinParts returns what was deleted with a record. e may be nil. It reads from disk.
func (v *View) BinParts(e *BinEntry) ([]*BinPart, error) {
	return scanRecords[BinPart](v.db.Scan, tableBinParts, e.GetTenant(), e.GetKind(), e.GetId())
}

// BinParts is like View.BinParts, but sees the batch's own writes.
func (b *Batch) BinParts(e *BinEntry) []*BinPart {
	return must(scanRecords[BinPart](b.w.Scan, tableBinParts, e.GetTenant(), e.GetKind(), e.GetId()))
}

// NextAPIPart returns the part of a deleted API that follows the one at the position after, and its own position. It returns the
// first for an empty position, and nil behind the last.
func (b *Batch) NextAPIPart(tenant, api string, after []byte) (part *BinPart, position []byte) {
	prefix := storage.Key(tableBinParts, tenant, BinAPI, api)
	abortOn(b.w.Scan(slices.Concat(prefix, after, []byte{0}), storage.PrefixEnd(prefix), func(key, value []byte) error {
		position = bytes.Clone(key[len(prefix):])
		part = must(decodeRow[BinPart](tableBinParts, value))
		return storage.ErrStop
	}))
	return part, position
}

// DeleteAPIPart removes the part at a position that NextAPIPart has returned.
func (b *Batch) DeleteAPIPart(tenant, api string, position []byte) {
	b.delete(append(storage.Key(tableBinParts, tenant, BinAPI, api), position...))
}

// TakeAPIFromBin removes a deleted API's entry. The caller must go on to remove its parts.
func (b *Batch) TakeAPIFromBin(tenant, api string) {
	b.delete(storage.Key(tableBin, tenant, BinAPI, api))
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
func (b *Batch) BinnedApplicationsOf(tenant, owner string) (ids []string) {
	prefix := storage.Key(tableBinByOwner, tenant, owner)
	abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(key, _ []byte) error {
		_, rest, _ := storage.CutUint64(key[len(prefix):])
		id, _, _ := storage.CutString(rest)
		ids = append(ids, id)
		return nil
	}))
	return ids
}

func (e *BinEntry) ownerKey() []byte {
	key := storage.AppendUint64(storage.Key(tableBinByOwner, e.GetTenant(), e.GetOwner()), e.GetGeneration())
	return storage.AppendString(key, e.GetId())
}

// PutInBin stores a deleted record with its parts, in place of an earlier one with the same ID, and schedules its expiry.
func (b *Batch) PutInBin(e *BinEntry, parts []*BinPart) {
	b.RemoveFromBin(e.GetTenant(), e.GetKind(), e.GetId())
	key := storage.Key(tableBin, e.GetTenant(), e.GetKind(), e.GetId())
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

func (e *BinEntry) partKey(encoded []byte) []byte {
	hash := sha256.Sum256(encoded)
	return storage.Key(tableBinParts, e.GetTenant(), e.GetKind(), e.GetId(), string(hash[:16]))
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

// RemoveFromBin erases a deleted record with its parts, if the bin has it. A failed read fails the batch.
func (b *Batch) RemoveFromBin(tenant, kind, id string) {
	e := b.BinEntry(tenant, kind, id)
	if e == nil {
		return
	}
	keys := [][]byte{storage.Key(tableBin, tenant, kind, id)}
	if kind == BinApplication {
		keys = append(keys, e.ownerKey())
	}
	prefix := storage.Key(tableBinParts, tenant, kind, id)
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

// AllProviderAccounts returns a user's accounts at all providers. It sees the batch's own writes.
func (b *Batch) AllProviderAccounts(tenant, user string) []*ProviderAccount {
	return must(scanRecords[ProviderAccount](b.w.Scan, tableProviderAccounts, tenant, user))
}
