package tokens

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// ExplainEndedIssuer returns why an authentic token has ended, if it was issued for the JWT of a trusted issuer whose tokens have been
// revoked since. Otherwise it returns "". A job has no other way to learn that, since its JWT is still good.
func (i *Introspector) ExplainEndedIssuer(v *state.View, token string) string {
	h, _ := i.findToken(v, token) // the caller's own check has reported any error
	if h == nil {
		return ""
	}

	for _, issuer := range v.TrustedIssuers(h.tenant) {
		marker := state.IssuerMarker(issuer.RecordName())
		_, isRevoked := v.IsRevoked(h.tenant, "", state.MarkerKind, marker, h.claims.Head, h.claims.IssuedAt)
		if !isRevoked || !slices.Contains(h.claims.DerivedFrom, state.MarkerKind+":"+marker) {
			continue
		}

		cause := "the trusted issuer " + issuer.RecordName() + " was changed"
		if m := v.KeyManagerOf(h.tenant, issuer.GetIssuer()); m != nil && m.GetUpdatedAt() > issuer.GetUpdatedAt() {
			cause = "the key manager " + m.GetName() + ", which has the issuer of its JWT, was added or changed"
		}
		return "the token was revoked when " + cause
	}
	return ""
}
