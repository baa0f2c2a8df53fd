package state

import (
	"strconv"

	"github.com/keyraft/keyraft/storage"
)

// RefreshFamily returns a refresh token family by its ID, which is the grant ID (gid) of its tokens.
func (v *View) RefreshFamily(tenant, id string) (*RefreshFamily, error) {
	return rowAt(v, &RefreshFamily{}, tableFamilies, tenant, id)
}

// RefreshFamilies returns up to limit refresh token families of a tenant, starting after the given ID.
func (v *View) RefreshFamilies(tenant, after string, limit int) ([]*RefreshFamily, error) {
	return rowsAfter[RefreshFamily](v, tableFamilies, tenant, after, limit)
}

// FamiliesOf returns up to limit refresh token family IDs of a user, starting after the given ID.
func (v *View) FamiliesOf(tenant, user, after string, limit int) ([]string, error) {
	return v.lastParts(tableFamiliesByUser, after, limit, tenant, user)
}

// FamiliesOfSession returns up to limit refresh token family IDs of a session, after the given ID.
func (v *View) FamiliesOfSession(tenant, sid, after string, limit int) ([]string, error) {
	return v.lastParts(tableFamiliesBySession, after, limit, tenant, sid)
}

// RefreshFamily returns a refresh token family by ID, or nil if it does not exist.
func (b *Batch) RefreshFamily(tenant, id string) *RefreshFamily {
	return readRecord[RefreshFamily](b, storage.Key(tableFamilies, tenant, id))
}

// FamiliesOfSession returns the IDs of up to limit refresh token families created in a session.
func (b *Batch) FamiliesOfSession(tenant, sid string, limit int) []string {
	return must(lastParts(b.w.Scan, tableFamiliesBySession, "", limit, tenant, sid))
}

// PutFamily writes the refresh token family f and its indexes, and schedules its expiry. old is the previous
// record, or nil.
func (b *Batch) PutFamily(old, f *RefreshFamily) {
	a := f.GetAuthorization()
	b.UpdateFamily(f, old.GetExpiresAt())
	if old != nil {
		return
	}
	if a.GetUser() != "" {
		b.set(storage.Key(tableFamiliesByUser, a.GetTenant(), a.GetUser(), f.GetId()), nil, nil)
	}
	if a.GetSession() != "" {
		b.set(storage.Key(tableFamiliesBySession, a.GetTenant(), a.GetSession(), f.GetId()), nil, nil)
	}
}

// UpdateFamily is PutFamily for a stored family, whose row has the expiry time oldExpiry.
func (b *Batch) UpdateFamily(f *RefreshFamily, oldExpiry int64) {
	key := storage.Key(tableFamilies, f.GetAuthorization().GetTenant(), f.GetId())
	b.set(key, encode(f), nil)
	if f.GetExpiresAt() != 0 && f.GetExpiresAt() != oldExpiry {
		b.queueExpiry(f.GetExpiresAt(), key)
	}
}

// DeleteFamily removes a refresh family and its indexes.
func (b *Batch) DeleteFamily(f *RefreshFamily) {
	a := f.GetAuthorization()
	b.delete(storage.Key(tableFamilies, a.GetTenant(), f.GetId()))
	if a.GetUser() != "" {
		b.delete(storage.Key(tableFamiliesByUser, a.GetTenant(), a.GetUser(), f.GetId()))
	}
	if a.GetSession() != "" {
		b.delete(storage.Key(tableFamiliesBySession, a.GetTenant(), a.GetSession(), f.GetId()))
	}
}

// DetachFamily removes a refresh token family from its session's index.
func (b *Batch) DetachFamily(tenant, sid, family string) {
	b.delete(storage.Key(tableFamiliesBySession, tenant, sid, family))
}

// earlierRefreshKind marks, among the used one-time values, the refresh tokens before a family's previous one.
const earlierRefreshKind = "refresh token"

func earlierRefreshID(f *RefreshFamily, number uint64) string {
	return f.GetId() + " " + strconv.FormatUint(number, 10)
}

// KeepPreviousToken copies what f knows of its previous token to a row that expires with the token's grace period.
// The family's own row thus keeps its size, however fast a client rotates.
func (b *Batch) KeepPreviousToken(f *RefreshFamily) {
	b.PutConsumed(f.GetAuthorization().GetTenant(), earlierRefreshKind, earlierRefreshID(f, f.GetNumber()-1), &Consumed{
		ExpiresAt: wholeSeconds(f.GetGraceUntil()), Successor: f.GetSuccessor(), GraceUntil: f.GetGraceUntil(),
	})
}

// RefreshSuccessor returns the sealed successor of the token of f with this number, and the end of that token's
// grace period in Unix milliseconds. Both are zero if they are no longer stored.
func (v *View) RefreshSuccessor(f *RefreshFamily, number uint64) (sealed []byte, graceUntil int64, err error) {
	if number+1 == f.GetNumber() {
		return f.GetSuccessor(), f.GetGraceUntil(), nil
	}
	row, err := v.ConsumedValue(f.GetAuthorization().GetTenant(), earlierRefreshKind, earlierRefreshID(f, number))
	return row.GetSuccessor(), row.GetGraceUntil(), err
}
