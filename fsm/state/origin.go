package state

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// Origin says where a token, a session, an API key or an agent comes from. Ending any part of it ends the
// credential (ADR 2). A token carries its origin in the claim derived_from, together with the origins of the
// tokens that it was exchanged from. For a stored credential, the origin follows from its record. An empty field
// is no part of the origin.
type Origin struct {
	Store    string   // see View.IdentitySourceOf
	Provider string   // ID of the identity provider that the user signed in with, or JoinRealms of her ticket's realms
	Login    string   // ID of the ProviderLogin
	Session  string   // sid
	Consent  string   // see ConsentMarker
	Markers  []string // of the tokens of other issuers that the credential was issued for
}

// Kinds of the revocations that end a part of an origin. All parts but the session are markers: hashes that are
// revoked like the ID of a grant.
const (
	SessionKind = "session"
	MarkerKind  = "grant"
)

// JoinRealms returns the Origin.Provider of a login by ticket. The first ID is that of the realm that trusts the others.
func JoinRealms(ids []string) string { return strings.Join(ids, " ") }

// providers yields the ID of each directory, realm and identity provider in the origin.
func (o *Origin) providers(yield func(id string) bool) {
	if o.Store != "" && !yield(o.Store) {
		return
	}
	for id := range strings.FieldsSeq(o.Provider) {
		if !yield(id) {
			return
		}
	}
}

// Targets yields the kind and the target of each revocation that ends a part of the origin.
func (o *Origin) Targets(yield func(kind, target string) bool) {
	for id := range o.providers {
		if !yield(MarkerKind, ProviderMarker(id)) {
			return
		}
	}
	realm, trusted, _ := strings.Cut(o.Provider, " ")
	for id := range strings.FieldsSeq(trusted) {
		if !yield(MarkerKind, TrustMarker(realm, id)) {
			return
		}
	}
	if o.Login != "" && !yield(MarkerKind, LoginMarker(o.Login)) {
		return
	}
	if o.Session != "" && !yield(SessionKind, o.Session) {
		return
	}
	if o.Consent != "" && !yield(MarkerKind, o.Consent) {
		return
	}
	for _, marker := range o.Markers {
		if !yield(MarkerKind, marker) {
			return
		}
	}
}

// HasEnded reports whether a part of the origin was revoked after the event number head, or whether one of its
// providers is disabled or deleted. It reads only memory.
func (v *View) HasEnded(tenant string, o *Origin, head uint64) bool {
	for id := range o.providers {
		if !v.isProviderEnabled(tenant, id) {
			return true
		}
	}
	for kind, target := range o.Targets {
		if _, revoked := v.IsRevoked(tenant, "", kind, target, head, 0); revoked {
			return true
		}
	}
	return false
}

func (v *View) isProviderEnabled(tenant, id string) bool {
	if p := v.IdentityProviderByID(tenant, id); p != nil {
		return !p.GetDisabled()
	}
	if s := v.UserStoreByID(tenant, id); s != nil {
		return !s.GetDisabled()
	}
	return slices.ContainsFunc(v.KerberosRealms(tenant), func(r *KerberosRealm) bool { return r.GetId() == id && !r.GetDisabled() })
}

// HasSessionEnded reports whether the user's session was ended by a change to the user, the tenant or a provider.
// It does not check the session's expiry, and it reads only memory.
func (v *View) HasSessionEnded(s *Session, user *User) bool {
	if s.GetUser() != user.GetId() || s.GetCreatedAt() <= v.SessionsAfter(user) || v.HaveLoginsEnded(user, s.GetHead()) {
		return true
	}
	return v.HasEnded(s.GetTenant(), &Origin{Store: v.IdentitySourceOf(user), Provider: s.GetIdentityProvider()}, s.GetHead())
}

// HaveLoginsEnded reports whether all logins of the user or of her tenant were ended after the event number head.
// That includes the deletion of an earlier user with the same ID. Unlike a time, the number orders the writes of one
// millisecond, and unlike an event, it never expires.
func (v *View) HaveLoginsEnded(user *User, head uint64) bool {
	tenant := v.Tenant(user.GetTenant())
	return head < max(user.GetSessionsHead(), tenant.GetSessionsHead())
}

// ProviderMarker returns the marker of an identity provider, a directory or a realm.
func ProviderMarker(id string) string { return SourceMarker("", "provider", id) }

// TrustMarker returns the marker of a realm's trust in another, both by ID.
func TrustMarker(realm, trusted string) string { return SourceMarker("", "trust of "+realm, trusted) }

// LogoutMarker returns the target under which a provider's logout is recorded for the logins that are under way. kind is
// NameSubject, NameSession or NameEmail. Of all tokens, only a former server's carry it.
func LogoutMarker(provider, kind, name string) string {
	return SourceMarker(provider, "logout of "+kind, name)
}

// UnlinkingMarker returns the target that ends the logins under way of the linked account with this ID. Of all tokens, only a
// former server's carry it.
func UnlinkingMarker(account string) string { return SourceMarker("", "linked account", account) }

// HasSignedOut reports whether the provider has sent a logout since a login began (SAML Core §3.7.3.1), or its account has been
// unlinked. l may be nil.
func (v *View) HasSignedOut(tenant string, l *PendingLogin) bool {
	return slices.ContainsFunc(l.GetMarkers(), func(marker string) bool {
		_, revoked := v.IsRevoked(tenant, "", MarkerKind, marker, l.GetHead(), l.GetIssuedAt())
		return revoked
	})
}

// ServiceProviderMarker returns the marker of the tokens that were issued for the assertions of a SAML application.
func ServiceProviderMarker(entity string) string { return SourceMarker("", "service provider", entity) }

// ConsentMarker returns the marker of a user's consent for a client. subject is the sub that the client sees, so the
// marker tells a pairwise client nothing new.
func ConsentMarker(subject, client string) string {
	return SourceMarker("", "consent of "+subject, client)
}

// FormerNameMarker returns the marker of a former server's tokens for a folded user name. "" stands for the users who
// are not known here.
func FormerNameMarker(name string) string { return SourceMarker("", "former user", name) }

// SourceMarker returns the marker for a revocation target of another issuer. kind is "token", "client",
// "subject" or "session". The marker is a hash, so it reveals none of the issuer's names.
func SourceMarker(issuer, kind, target string) string {
	var buf [192]byte
	sum := sha256.Sum256(storage.AppendString(appendKey(buf[:0], 0, issuer, kind), target))
	return string(base64.RawURLEncoding.AppendEncode(append(buf[:0], "x."...), sum[:16]))
}

// IssuerMarker returns the marker that all tokens have that were issued for one issuer's tokens.
func IssuerMarker(issuer string) string { return SourceMarker(issuer, "issuer", "") }

// StopMarker returns the target under which the stop of a person is recorded. No token carries it. Its
// issued_before tells which of the person's tokens from other issuers can no longer be exchanged.
func StopMarker(subject string) string { return SourceMarker("", "stop", subject) }

// StopIDJAGMarker is StopMarker for the ID-JAGs of a subject who has no account, or with "" for those of everybody.
func StopIDJAGMarker(subject string) string { return SourceMarker("", "id-jag stop", subject) }

// StopIssuerMarker is StopMarker for all assertions of this issuer.
func StopIssuerMarker(issuer string) string { return SourceMarker(issuer, "stop", "") }

// StopGlobalIssuerMarker is a StopIssuerMarker in GlobalTenant that counts in all tenants, also in later ones.
func StopGlobalIssuerMarker(issuer string) string { return SourceMarker(issuer, "global stop", "") }

// StopTenantMarker is a StopMarker in GlobalTenant for all that a deleted tenant has signed.
func StopTenantMarker(tenant string) string { return SourceMarker("", "stop tenant", tenant) }

// StopHostMarker is StopTenantMarker for a host that a tenant has given up.
func StopHostMarker(host string) string { return SourceMarker("", "stop host", host) }

// StopAllMarker is the StopMarker of everybody.
const StopAllMarker = "stop"

const (
	// UsedIssuerKind marks the one-time values that record from which key managers a tenant has exchanged tokens.
	// Without such a record, a revocation at the key manager needs no second event.
	UsedIssuerKind = "linked issuer"
	// usedIssuerPeriod is how often the record is renewed, in seconds. No exchanged token lives that long.
	usedIssuerPeriod = 30 * 86_400
)

// UsedIssuerRecord returns the ID and the expiry of the record that a node must write before it exchanges a token
// of issuer. now and expires are Unix seconds.
func UsedIssuerRecord(issuer string, now int64) (id string, expires int64) {
	period := now / usedIssuerPeriod
	return IssuerMarker(issuer) + " " + strconv.FormatInt(period, 10), (period + 2) * usedIssuerPeriod
}

// HasUsedIssuer reports whether the tenant may have unexpired tokens that were exchanged from those of issuer.
func (b *Batch) HasUsedIssuer(tenant, issuer string) bool {
	for _, shift := range [...]int64{0, -usedIssuerPeriod, usedIssuerPeriod} { // a node's clock may be ahead
		id, _ := UsedIssuerRecord(issuer, b.Clock()/1000+shift)
		if found := b.ConsumedValue(tenant, UsedIssuerKind, id); found != nil {
			return found != nil
		}
	}
	return false
}
