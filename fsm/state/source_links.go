package state

import (
	"crypto/sha256"
	"encoding/base64"
	"strconv"

	"github.com/keyraft/keyraft/storage"
)

// A token that is exchanged from a third party's token carries links in its derived_from claim (ADR 94). A link
// is a revocation target of the kind "grant", so every gateway that knows derived_from enforces it.

// LinkKind is the revocation kind under which links are revoked.
const LinkKind = "grant"

// SourceLink returns the link for a revocation target of another issuer. kind is "token", "client" or
// "subject". The link is a hash, so it reveals none of the issuer's names.
func SourceLink(issuer, kind, target string) string {
	sum := sha256.Sum256(storage.Key(0, issuer, kind, target))
	return "x." + base64.RawURLEncoding.EncodeToString(sum[:16])
}

// IssuerLink returns the link that all tokens have that were exchanged from one issuer's tokens.
func IssuerLink(issuer string) string { return SourceLink(issuer, "issuer", "") }

// StopLink returns the target under which the stop of a person is recorded. No token carries it. Its
// issued_before tells which of the person's tokens from other issuers can no longer be exchanged.
func StopLink(subject string) string { return SourceLink("", "stop", subject) }

const (
	// LinkedIssuerKind marks the one-time values that record which issuers a tenant has linked tokens to. Without
	// such a record, a revocation at the issuer needs no second event.
	LinkedIssuerKind = "linked issuer"
	// linkPeriod is how often the record is renewed, in seconds. No linked token lives that long.
	linkPeriod = 30 * 86_400
)

// LinkedIssuerRecord returns the ID and the expiry of the record that a node must write before it links a token
// to issuer. now and expires are Unix seconds.
func LinkedIssuerRecord(issuer string, now int64) (id string, expires int64) {
	period := now / linkPeriod
	return IssuerLink(issuer) + " " + strconv.FormatInt(period, 10), (period + 2) * linkPeriod
}

// HasLinkedIssuer reports whether the tenant may have unexpired tokens that are linked to issuer.
func (b *Batch) HasLinkedIssuer(tenant, issuer string) (bool, error) {
	for _, shift := range [...]int64{0, -linkPeriod, linkPeriod} { // a node's clock may be ahead
		id, _ := LinkedIssuerRecord(issuer, b.Clock()/1000+shift)
		if found, err := b.ConsumedValue(tenant, LinkedIssuerKind, id); found != nil || err != nil {
			return found != nil, err
		}
	}
	return false, nil
}
