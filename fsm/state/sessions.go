package state

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// CachedTables returns the tables on disk whose rows sign-ins and token requests read again and again. The store
// keeps the recently used rows of these tables in memory (ADR 39).
func CachedTables() []byte {
	return []byte{
		tableUsers, tableSessions, tableConsents, tableFamilies, tableCredentials, tableOutsideSubjects, tablePairwise,
		tableSubscriptions, tableSubscribers,
	}
}

// Credential returns one credential of a user, such as a passkey or TOTP secret.
func (v *View) Credential(tenant, user, id string) (*Credential, error) {
	return rowAt(v, &Credential{}, tableCredentials, tenant, user, id)
}

// CredentialsOf returns all credentials of a user, ordered by ID. The number per user is limited.
func (v *View) CredentialsOf(tenant, user string) ([]*Credential, error) {
	scan := func(prefix, _ []byte, fn func(key, value []byte) error) error { return v.db.ScanPrefix(prefix, fn) }
	return credentialsOf(scan, tenant, user)
}

// UserByPasskey returns the id of the user whose passkey has this id, or "".
func (v *View) UserByPasskey(tenant, passkey string) (string, error) {
	id, err := v.valueAt(storage.Key(tableCredentialsByPasskey, tenant, passkey))
	return string(id), err
}

// ConsentsOf returns a page of the IDs of the clients that a user has given consent to. It leaves out clients
// that were deleted since.
func (v *View) ConsentsOf(tenant, user, after string, limit int) ([]string, error) {
	var current []string
	for {
		ids, err := v.lastParts(tableConsents, after, limit-len(current), tenant, user)
		if err != nil || len(ids) == 0 {
			return current, err
		}
		for _, id := range ids {
			if v.Client(tenant, id) == nil {
				continue
			}
			consent, err := v.ValidConsent(tenant, user, id)
			if err != nil {
				return nil, err
			}
			if consent != nil {
				current = append(current, id)
			}
		}
		after = ids[len(ids)-1]
	}
}

// maxPrunedConsents limits the work of one PruneConsents.
const maxPrunedConsents = 4096

// PruneConsents removes a user's consents for clients that no longer exist.
func (b *Batch) PruneConsents(tenant, user string) {
	for _, id := range must(lastParts(b.w.Scan, tableConsents, "", maxPrunedConsents, tenant, user)) {
		if b.Client(tenant, id) == nil {
			b.DeleteConsent(tenant, user, id)
		}
	}
}

func credentialsOf(scan scanner, tenant, user string) ([]*Credential, error) {
	prefix := storage.Key(tableCredentials, tenant, user)
	var out []*Credential
	err := scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		c := &Credential{}
		if err := decode(tableCredentials, value, c); err != nil {
			return err
		}
		out = append(out, c)
		return nil
	})
	return out, err
}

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

// FamiliesOfSession returns the IDs of up to limit refresh token families created in a session.
func (b *Batch) FamiliesOfSession(tenant, sid string, limit int) []string {
	return must(lastParts(b.w.Scan, tableFamiliesBySession, "", limit, tenant, sid))
}

// ClientsOfSession returns the IDs of all clients that got tokens in a session.
func (b *Batch) ClientsOfSession(tenant, sid string) []string {
	return must(lastParts(b.w.Scan, tableSessionClients, "", math.MaxInt, tenant, sid))
}

// DetachFamily removes a refresh token family from its session's index.
func (b *Batch) DetachFamily(tenant, sid, family string) {
	b.delete(storage.Key(tableFamiliesBySession, tenant, sid, family))
}

// PutConsent writes a user's consent for a client.
func (b *Batch) PutConsent(c *Consent) {
	b.set(storage.Key(tableConsents, c.GetTenant(), c.GetUser(), c.GetClientId()), encode(c), nil)
}

// DeleteConsent removes a user's consent for a client.
func (b *Batch) DeleteConsent(tenant, user, client string) {
	b.delete(storage.Key(tableConsents, tenant, user, client))
}

// Credential returns one credential of a user, or nil if it does not exist.
func (b *Batch) Credential(tenant, user, id string) *Credential {
	return readRecord[Credential](b, storage.Key(tableCredentials, tenant, user, id))
}

// CredentialsOf returns all credentials of a user, including the batch's own writes.
func (b *Batch) CredentialsOf(tenant, user string) []*Credential {
	return must(credentialsOf(b.w.Scan, tenant, user))
}

// UserByPasskey returns the ID of the user who owns the passkey, or "".
func (b *Batch) UserByPasskey(tenant, passkey string) string {
	return b.readString(storage.Key(tableCredentialsByPasskey, tenant, passkey))
}

// Kinds of user credential. The IDs of passkeys and linked external accounts are unique per tenant. Recovery
// codes are a fallback for another second factor and do not count as one on their own.
const (
	KindExternal = "external"
	KindPasskey  = "passkey"
	KindTOTP     = "totp"
	KindRecovery = "recovery"
)

// IsFactor reports whether the credential is a second factor. Recovery codes and linked accounts are not.
func (c *Credential) IsFactor() bool { return c.GetKind() == KindTOTP || c.GetKind() == KindPasskey }

// HasUniqueID reports whether the credential's ID identifies one user in the tenant. This is true for
// passkeys and linked external accounts.
func (c *Credential) HasUniqueID() bool {
	return c.GetKind() == KindPasskey || c.GetKind() == KindExternal
}

// PutCredential writes a user's credential. It also indexes passkeys and linked external accounts by ID.
func (b *Batch) PutCredential(c *Credential) {
	b.set(storage.Key(tableCredentials, c.GetTenant(), c.GetUser(), c.GetId()), encode(c), nil)
	if c.HasUniqueID() {
		b.set(storage.Key(tableCredentialsByPasskey, c.GetTenant(), c.GetId()), []byte(c.GetUser()), nil)
	}
	if key := c.keyAtProvider(); key != nil {
		b.set(key, nil, nil)
	}
}

// DeleteCredential removes a user's credential and its index rows.
func (b *Batch) DeleteCredential(c *Credential) {
	b.delete(storage.Key(tableCredentials, c.GetTenant(), c.GetUser(), c.GetId()))
	if c.HasUniqueID() {
		b.delete(storage.Key(tableCredentialsByPasskey, c.GetTenant(), c.GetId()))
	}
	if key := c.keyAtProvider(); key != nil {
		b.delete(key)
	}
}

// DeleteCredentials removes all credentials of a user.
func (b *Batch) DeleteCredentials(tenant, user string) {
	for _, c := range b.CredentialsOf(tenant, user) {
		b.DeleteCredential(c)
	}
}

// DeleteCredentialsAndConsents removes the credentials and the consents of a user.
func (b *Batch) DeleteCredentialsAndConsents(tenant, user string) {
	b.DeleteCredentials(tenant, user)
	if len(must(lastParts(b.w.Scan, tableConsents, "", 1, tenant, user))) == 0 {
		return
	}
	consents := storage.Key(tableConsents, tenant, user)
	b.deleteRange(consents, storage.PrefixEnd(consents))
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

// The timing of TOTP codes (RFC 6238 §5.2, §6).
const (
	TOTPStep  = 30 // seconds
	TOTPDrift = 1  // the steps by which a clock may be off, either way
)
