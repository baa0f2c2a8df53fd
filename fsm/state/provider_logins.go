package state

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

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

// AllProviderAccounts returns a user's accounts at all providers. It sees the batch's own writes.
func (b *Batch) AllProviderAccounts(tenant, user string) []*ProviderAccount {
	return must(scanRecords[ProviderAccount](b.w.Scan, tableProviderAccounts, tenant, user))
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

// Outdates reports whether the provider has given another answer about the account between two Raft indexes. a may be nil.
func (a *ProviderAccount) Outdates(answer string, began, present uint64) bool {
	return a.GetAnswer() != answer && WasWrittenBetween(a.GetAnsweredAt(), began, present)
}

// LoginMarker returns the marker of a ProviderLogin.
func LoginMarker(id string) string { return SourceMarker("", "login", id) }

// The kinds of names by which a provider refers to a user.
const (
	NameSubject = "sub"
	NameEmail   = "email"
	NameSession = "sid"
)

// Serves reports whether a login at the provider, which may be nil, counts at a client.
func (p *IdentityProvider) Serves(client string) bool {
	return len(p.GetClients()) == 0 || slices.Contains(p.GetClients(), client)
}
