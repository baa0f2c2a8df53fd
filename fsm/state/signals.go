package state

import (
	"math"

	"github.com/keyraft/keyraft/storage"
)

const (
	// SignalKind marks the one-time values that stand for received events and logout tokens.
	SignalKind = "signal"
)

// The kinds of names by which a provider refers to a user.
const (
	NameSubject = "sub"
	NameEmail   = "email"
	NameSession = "sid"
)

// LoginMarker returns the marker of a ProviderLogin.
func LoginMarker(id string) string { return SourceMarker("", "login", id) }

// EachIdentityProvider calls fn for the identity providers of all tenants, until it returns false.
func (v *View) EachIdentityProvider(fn func(*IdentityProvider) bool) {
	eachRecord(v, storage.Key(tableIdentityProviders), fn)
}

// scanRecords decodes all rows whose keys begin with parts.
func scanRecords[T any, P recordPointer[T]](scan scanner, table byte, parts ...string) (rows []P, err error) {
	prefix := storage.Key(table, parts...)
	err = scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		row, err := decodeRow[T, P](table, value)
		rows = append(rows, row)
		return err
	})
	return rows, err
}

// UsersAtProvider returns the IDs of the users whom a provider knows by a name. An ID may be listed twice.
func (v *View) UsersAtProvider(tenant, provider, kind, name string) ([]string, error) {
	return v.lastParts(tableUsersAtProvider, "", math.MaxInt, tenant, SourceMarker(provider, kind, name))
}

// ProviderLogin returns a login, or nil if it has ended.
func (v *View) ProviderLogin(tenant, user, id string) (*ProviderLogin, error) {
	return rowAt(v, &ProviderLogin{}, tableProviderLogins, tenant, user, id)
}

// ProviderLogins returns a user's logins at all providers.
func (v *View) ProviderLogins(tenant, user string) ([]*ProviderLogin, error) {
	return scanRecords[ProviderLogin](v.db.Scan, tableProviderLogins, tenant, user)
}

// ProviderLogin is View.ProviderLogin, and sees the batch's own writes.
func (b *Batch) ProviderLogin(tenant, user, id string) *ProviderLogin {
	return readRecord[ProviderLogin](b, storage.Key(tableProviderLogins, tenant, user, id))
}

func (l *ProviderLogin) keys() (row, index []byte) {
	name := SourceMarker(l.GetProvider(), NameSession, l.GetProviderSession())
	return storage.Key(tableProviderLogins, l.GetTenant(), l.GetUser(), l.GetId()),
		storage.Key(tableUsersAtProvider, l.GetTenant(), name, l.GetUser(), l.GetId())
}

// PutProviderLogin writes a login, indexes it and schedules its expiry.
func (b *Batch) PutProviderLogin(l *ProviderLogin) {
	row, index := l.keys()
	b.set(row, encode(l), nil)
	b.queueExpiry(l.GetExpiresAt(), row)
	if l.GetProviderSession() != "" {
		b.set(index, nil, nil)
	}
}

// DeleteProviderLogin removes a login and its index row.
func (b *Batch) DeleteProviderLogin(l *ProviderLogin) {
	row, index := l.keys()
	b.delete(row)
	b.delete(index)
}

// ProviderAccounts returns a user's accounts at one provider.
func (v *View) ProviderAccounts(tenant, user, provider string) ([]*ProviderAccount, error) {
	return scanRecords[ProviderAccount](v.db.Scan, tableProviderAccounts, tenant, user, provider)
}

// ProviderAccounts is View.ProviderAccounts with the batch's own writes.
func (b *Batch) ProviderAccounts(tenant, user, provider string) []*ProviderAccount {
	return must(scanRecords[ProviderAccount](b.w.Scan, tableProviderAccounts, tenant, user, provider))
}

// ProviderAccount returns an account, or nil.
func (b *Batch) ProviderAccount(tenant, user, provider, subject string) *ProviderAccount {
	return readRecord[ProviderAccount](b, storage.Key(tableProviderAccounts, tenant, user, provider, subject))
}

// keys returns the key of the account's row, and then those of its index rows.
func (a *ProviderAccount) keys() [][]byte {
	keys := [][]byte{storage.Key(tableProviderAccounts, a.GetTenant(), a.GetUser(), a.GetProvider(), a.GetSubject())}
	for _, name := range [...][2]string{{NameSubject, a.GetSubject()}, {NameEmail, a.GetEmail()}} {
		if name[1] != "" {
			hash := SourceMarker(a.GetProvider(), name[0], name[1])
			keys = append(keys, storage.Key(tableUsersAtProvider, a.GetTenant(), hash, a.GetUser(), a.GetSubject()))
		}
	}
	return keys
}

// ReplaceProviderAccount writes next in place of old, with their index rows. Either may be nil.
func (b *Batch) ReplaceProviderAccount(old, next *ProviderAccount) {
	if old != nil {
		for _, key := range old.keys() {
			b.delete(key)
		}
	}
	if next != nil {
		keys := next.keys()
		b.set(keys[0], encode(next), nil)
		for _, key := range keys[1:] {
			b.set(key, nil, nil)
		}
	}
}

// DeleteProviderRecords removes a user's logins and accounts at all providers.
func (b *Batch) DeleteProviderRecords(tenant, user string) {
	for _, l := range must(scanRecords[ProviderLogin](b.w.Scan, tableProviderLogins, tenant, user)) {
		b.DeleteProviderLogin(l)
	}
	for _, a := range must(scanRecords[ProviderAccount](b.w.Scan, tableProviderAccounts, tenant, user)) {
		b.ReplaceProviderAccount(a, nil)
	}
}

// SignalStream returns the stream of a source, or nil.
func (v *View) SignalStream(tenant, source string) (*SignalStream, error) {
	return rowAt(v, &SignalStream{}, tableSignalStreams, tenant, source)
}

// SignalStreams returns the streams of all tenants.
func (v *View) SignalStreams() ([]*SignalStream, error) {
	return scanRecords[SignalStream](v.db.Scan, tableSignalStreams)
}

// SignalStream is View.SignalStream, and sees the batch's own writes.
func (b *Batch) SignalStream(tenant, source string) *SignalStream {
	return readRecord[SignalStream](b, storage.Key(tableSignalStreams, tenant, source))
}

// PutSignalStream writes a stream, or deletes it if it has no settings.
func (b *Batch) PutSignalStream(s *SignalStream) {
	key := storage.Key(tableSignalStreams, s.GetTenant(), s.GetSource())
	if s.GetSettings() == nil {
		b.delete(key)
		return
	}
	b.set(key, encode(s), nil)
}

// WasWrittenBetween reports whether a record of this generation was written after the Raft index began, and up to the present one. A
// higher generation has come with another cluster's backup, and says nothing.
func WasWrittenBetween(generation, began, present uint64) bool {
	return began < generation && generation <= present
}

// Outdates reports whether the provider has given another answer about the account between two Raft indexes. a may be nil.
func (a *ProviderAccount) Outdates(answer string, began, present uint64) bool {
	return a.GetAnswer() != answer && WasWrittenBetween(a.GetAnsweredAt(), began, present)
}
