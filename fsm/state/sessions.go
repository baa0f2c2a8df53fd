package state

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// MaxSessionApplications limits the pairs of SAML service provider and NameID in a session.
const MaxSessionApplications = 100

// HasJoined reports whether the session has signed in to a's service provider with a's NameID.
func (s *Session) HasJoined(a *SessionApplication) bool {
	return slices.ContainsFunc(s.GetApplications(), func(b *SessionApplication) bool {
		return b.GetEntityId() == a.GetEntityId() && b.GetName() == a.GetName() && b.GetFormat() == a.GetFormat()
	})
}

// PutSession writes the login session s, indexes it by user and schedules its expiry. old is the stored
// version of the session, or nil if s is new.
func (b *Batch) PutSession(old, s *Session) {
	key := storage.Key(tableSessions, s.GetTenant(), s.GetId())
	b.set(key, encode(s), nil)
	if s.GetExpiresAt() != old.GetExpiresAt() {
		b.queueExpiry(s.GetExpiresAt(), key)
	}
	if old == nil {
		b.set(storage.Key(tableSessionsByUser, s.GetTenant(), s.GetUser(), s.GetId()), nil, nil)
	}
	for _, key := range s.keysOfNames() { // no name ever leaves a session
		b.set(key, nil, nil)
	}
}

// DeleteSession removes a session, its indexes and the list of its clients.
func (b *Batch) DeleteSession(s *Session) {
	b.delete(storage.Key(tableSessions, s.GetTenant(), s.GetId()))
	b.delete(storage.Key(tableSessionsByUser, s.GetTenant(), s.GetUser(), s.GetId()))
	for _, key := range s.keysOfNames() {
		b.delete(key)
	}
	clients := storage.Key(tableSessionClients, s.GetTenant(), s.GetId())
	b.deleteRange(clients, storage.PrefixEnd(clients))
}

// ClientsOfSession returns the IDs of all clients that got tokens in a session.
func (b *Batch) ClientsOfSession(tenant, sid string) []string {
	return must(lastParts(b.w.Scan, tableSessionClients, "", math.MaxInt, tenant, sid))
}

// AddSAMLLogin notes a login that starts or renews the session. If its provider and subject have had another index, the entry
// has none, so that the list stays short and a logout of either ends the session.
func (s *Session) AddSAMLLogin(l *SAMLLogin) {
	for _, old := range s.GetSamlLogins() {
		if old.GetProvider() == l.GetProvider() && old.GetSubject() == l.GetSubject() {
			old.IssuedAt = min(old.GetIssuedAt(), l.GetIssuedAt())
			if old.GetSession() != l.GetSession() {
				old.Session = ""
			}
			return
		}
	}
	s.SamlLogins = append(s.SamlLogins, l)
}

// SessionsAtProvider returns the IDs of the sessions that a SAML provider has started or renewed for a NameID.
func (v *View) SessionsAtProvider(tenant, provider, subject string) ([]string, error) {
	return v.lastParts(tableSessionsAtProvider, "", math.MaxInt, tenant, SourceMarker(provider, NameSubject, subject))
}

// SessionsAtApplication returns the IDs of the sessions that have signed in to a SAML service provider with a NameID.
func (v *View) SessionsAtApplication(tenant, entity, name string) ([]string, error) {
	return v.SessionsAtProvider(tenant, ServiceProviderMarker(entity), name)
}

// keysOfNames returns the rows by which the logouts of identity providers and service providers find the session.
func (s *Session) keysOfNames() (keys [][]byte) {
	add := func(provider, name string) {
		keys = append(keys, storage.Key(tableSessionsAtProvider, s.GetTenant(), SourceMarker(provider, NameSubject, name), s.GetId()))
	}
	for _, l := range s.GetSamlLogins() {
		add(l.GetProvider(), l.GetSubject())
	}
	for _, a := range s.GetApplications() {
		add(ServiceProviderMarker(a.GetEntityId()), a.GetName())
	}
	return keys
}

// Session returns one session by its sid.
func (v *View) Session(tenant, id string) (*Session, error) {
	return rowAt(v, &Session{}, tableSessions, tenant, id)
}

// SessionsOf returns up to limit session IDs of a user, starting after the given ID.
func (v *View) SessionsOf(tenant, user, after string, limit int) ([]string, error) {
	return v.lastParts(tableSessionsByUser, after, limit, tenant, user)
}

// ClientsOfSession returns a page of the IDs of the clients that a session has signed in to.
func (v *View) ClientsOfSession(tenant, sid, after string, limit int) ([]string, error) {
	return v.lastParts(tableSessionClients, after, limit, tenant, sid)
}

// SessionsAfter returns the time (Unix milliseconds) at or before which the user's sessions are invalid.
// Events such as a password change or a tenant-wide revocation move this time forward.
func (v *View) SessionsAfter(u *User) int64 {
	t := v.Tenant(u.GetTenant())
	return max(u.GetSessionsAfter(), t.GetSessionsAfter())
}

// Session returns a session by ID, or nil if it does not exist.
func (b *Batch) Session(tenant, id string) *Session {
	return readRecord[Session](b, storage.Key(tableSessions, tenant, id))
}

// PutSessionClient records that a session has signed in to a client, for logout notifications. The row is
// deleted with the session.
func (b *Batch) PutSessionClient(tenant, sid, client string) {
	b.set(storage.Key(tableSessionClients, tenant, sid, client), nil, nil)
}

// HasSessionClient reports whether a session has signed in to a client.
func (b *Batch) HasSessionClient(tenant, sid, client string) bool {
	_, exists := b.get(storage.Key(tableSessionClients, tenant, sid, client))
	return exists
}
