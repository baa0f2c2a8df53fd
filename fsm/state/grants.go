package state

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// valueAt reads a row from the store, and returns nil if there is none. The row may be newer than the view's index, but never older.
func (v *View) valueAt(key []byte) ([]byte, error) {
	value, err := v.db.Get(key)
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, v.failRead(err)
	case value == nil:
		return []byte{}, nil
	}
	return value, nil
}

// rowAt is valueAt for a record, which it decodes.
func rowAt[T proto.Message](v *View, into T, table byte, parts ...string) (T, error) {
	var none T
	raw, err := v.valueAt(storage.Key(table, parts...))
	if raw == nil {
		return none, err
	}

	if err := decode(table, raw, into); err != nil {
		return none, v.failRead(err)
	}
	return into, nil
}

// User returns one user by id.
func (v *View) User(tenant, id string) (*User, error) {
	return rowAt(v, &User{}, tableUsers, tenant, id)
}

// UserByName returns the user whose case-folded name is key.
func (v *View) UserByName(tenant, key string) (*User, error) {
	id, err := v.valueAt(storage.Key(tableUsersByName, tenant, key))
	if id == nil {
		return nil, err
	}
	return v.User(tenant, string(id))
}

// Session returns one session by its sid.
func (v *View) Session(tenant, id string) (*Session, error) {
	return rowAt(v, &Session{}, tableSessions, tenant, id)
}

// Consent returns a user's consent for a client.
func (v *View) Consent(tenant, user, client string) (*Consent, error) {
	return rowAt(v, &Consent{}, tableConsents, tenant, user, client)
}

// Limits on a consent: items per list, and total bytes.
const (
	MaxConsentItems = 256
	maxConsentText  = 64 << 10
)

// ScopesFor returns the scopes that the consent covers in a grant that has authorization_details, or has none.
func (x *Consent) ScopesFor(hasDetails bool) []string {
	scopes := slices.Clip(x.GetScopes())
	for _, scope := range x.GetScopesWithDetails() {
		if hasDetails && !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// FitsLimits reports whether a consent is within the size limits.
func (x *Consent) FitsLimits() bool {
	size := 0
	for _, list := range [][]string{x.GetScopes(), x.GetScopesWithDetails(), x.GetResources(), x.GetClaims()} {
		if len(list) > MaxConsentItems {
			return false
		}
		for _, text := range list {
			size += len(text)
		}
	}
	return size <= maxConsentText
}

// ValidConsent returns a user's consent for a client. It ignores a consent that was given to an earlier,
// deleted client with the same ID.
func (v *View) ValidConsent(tenant, user, client string) (*Consent, error) {
	c, err := v.Consent(tenant, user, client)
	if now := v.Client(tenant, client); c != nil && now.GetCreatedAt() > c.GetGrantedAt() {
		return nil, nil
	}
	return c, err
}

// ConsumedValue returns the record of a used one-time value, or nil.
func (v *View) ConsumedValue(tenant, kind, id string) (*Consumed, error) {
	return rowAt(v, &Consumed{}, tableConsumed, tenant, kind, id)
}

// RefreshFamily returns a refresh token family by its ID, which is the grant ID (gid) of its tokens.
func (v *View) RefreshFamily(tenant, id string) (*RefreshFamily, error) {
	return rowAt(v, &RefreshFamily{}, tableFamilies, tenant, id)
}

// RefreshFamilies returns up to limit refresh token families of a tenant, starting after the given ID.
func (v *View) RefreshFamilies(tenant, after string, limit int) ([]*RefreshFamily, error) {
	return rowsAfter[RefreshFamily](v, tableFamilies, tenant, after, limit)
}

// rowsAfter returns up to limit records of a tenant, starting after the given ID.
func rowsAfter[T any, P recordPointer[T]](v *View, table byte, tenant, after string, limit int) ([]P, error) {
	found, _, err := findRows[T, P](v, table, tenant, Query{After: after, Limit: limit}, nil)
	return found, err
}

// lastParts lists one page of IDs from a database index whose keys have the form (table, parts..., ID). It
// returns up to limit IDs that sort after the ID given in after.
func (v *View) lastParts(table byte, after string, limit int, parts ...string) ([]string, error) {
	return lastParts(v.db.Scan, table, after, limit, parts...)
}

type scanner func(lower, upper []byte, fn func(key, value []byte) error) error

func lastParts(scan scanner, table byte, after string, limit int, parts ...string) ([]string, error) {
	prefix := storage.Key(table, parts...)
	var out []string
	err := scan(storage.AppendString(append([]byte(nil), prefix...), after), storage.PrefixEnd(prefix), func(key, _ []byte) error {
		if len(out) == limit {
			return storage.ErrStop
		}
		if last, _, ok := storage.CutString(key[len(prefix):]); ok && (after == "" || last != after) {
			out = append(out, last)
		}
		return nil
	})
	return out, err
}

// SessionsOf returns up to limit session IDs of a user, starting after the given ID.
func (v *View) SessionsOf(tenant, user, after string, limit int) ([]string, error) {
	return v.lastParts(tableSessionsByUser, after, limit, tenant, user)
}

// FamiliesOf returns up to limit refresh token family IDs of a user, starting after the given ID.
func (v *View) FamiliesOf(tenant, user, after string, limit int) ([]string, error) {
	return v.lastParts(tableFamiliesByUser, after, limit, tenant, user)
}

// FamiliesOfSession returns up to limit refresh token family IDs of a session, after the given ID.
func (v *View) FamiliesOfSession(tenant, sid, after string, limit int) ([]string, error) {
	return v.lastParts(tableFamiliesBySession, after, limit, tenant, sid)
}

// ClientsOfSession returns a page of the IDs of the clients that a session has signed in to.
func (v *View) ClientsOfSession(tenant, sid, after string, limit int) ([]string, error) {
	return v.lastParts(tableSessionClients, after, limit, tenant, sid)
}

// PairwiseSubjects returns a user's pairwise subject identifiers, one per sector.
func (v *View) PairwiseSubjects(tenant, user string) ([]string, error) {
	prefix := storage.Key(tableSectors, tenant, user)
	var out []string
	err := v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, subject []byte) error {
		out = append(out, string(subject))
		return nil
	})
	return out, err
}

// UserBySubject returns the user for a sub value, which is a user ID or a pairwise subject.
func (v *View) UserBySubject(tenant, subject string) (*User, error) {
	id, err := v.valueAt(storage.Key(tablePairwise, tenant, subject))
	if err != nil {
		return nil, err
	}
	if id == nil {
		return v.User(tenant, subject)
	}
	return v.User(tenant, string(id))
}

// IsSubject reports whether subject is a user ID or a pairwise subject in the tenant.
func (v *View) IsSubject(tenant, subject string) (bool, error) {
	return isSubject(v.db.Get, tenant, subject)
}

func isSubject(get func(key []byte) ([]byte, error), tenant, subject string) (bool, error) {
	for _, table := range [...]byte{tableUsers, tablePairwise} {
		switch _, err := get(storage.Key(table, tenant, subject)); {
		case err == nil:
			return true, nil
		case !errors.Is(err, storage.ErrNotFound):
			return false, err
		}
	}
	return false, nil
}

// The Batch methods below see the batch's own writes.

// User returns a user by ID, or nil if the user does not exist.
func (b *Batch) User(tenant, id string) *User {
	return readRecord[User](b, storage.Key(tableUsers, tenant, id))
}

// UserIDByName returns the ID of the user with this case-folded name, or "".
func (b *Batch) UserIDByName(tenant, key string) string {
	return b.readString(storage.Key(tableUsersByName, tenant, key))
}

// Session returns a session by ID, or nil if it does not exist.
func (b *Batch) Session(tenant, id string) *Session {
	return readRecord[Session](b, storage.Key(tableSessions, tenant, id))
}

// Consent returns a user's consent for a client, or nil if there is none.
func (b *Batch) Consent(tenant, user, client string) *Consent {
	return readRecord[Consent](b, storage.Key(tableConsents, tenant, user, client))
}

// RefreshFamily returns a refresh token family by ID, or nil if it does not exist.
func (b *Batch) RefreshFamily(tenant, id string) *RefreshFamily {
	return readRecord[RefreshFamily](b, storage.Key(tableFamilies, tenant, id))
}

// PutFamily writes the refresh token family f and its indexes, and schedules its expiry. old is the previous
// record, or nil.
func (b *Batch) PutFamily(old, f *RefreshFamily) {
	a := f.GetAuthorization()
	key := storage.Key(tableFamilies, a.GetTenant(), f.GetId())
	b.set(key, encode(f), nil)
	if f.GetExpiresAt() != 0 && f.GetExpiresAt() != old.GetExpiresAt() {
		b.queueExpiry(f.GetExpiresAt(), key)
	}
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

// PutSessionClient records that a session has signed in to a client, for logout notifications. The row is
// deleted with the session.
func (b *Batch) PutSessionClient(tenant, sid, client string) {
	key := storage.Key(tableSessionClients, tenant, sid, client)
	if _, ok := b.get(key); !ok {
		b.set(key, nil, nil)
	}
}

// PutSector stores a user's pairwise subject for a sector, and the reverse mapping. Revocations use both to
// find all subjects of a user.
func (b *Batch) PutSector(tenant, user, sector, subject string) {
	key := storage.Key(tableSectors, tenant, user, sector)
	if b.readString(key) != subject {
		b.set(key, []byte(subject), nil)
		b.set(storage.Key(tablePairwise, tenant, subject), []byte(user), nil)
	}
}

// IsSubject reports whether subject is a user ID or a pairwise subject in the tenant.
func (b *Batch) IsSubject(tenant, subject string) bool {
	return must(isSubject(b.w.Get, tenant, subject))
}

func (b *Batch) readString(key []byte) string {
	raw, _ := b.get(key)
	return string(raw)
}
