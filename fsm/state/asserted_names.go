package state

import (
	"slices"
	"strings"
)

// AssertedName is a person's name as another issuer writes it. Stops go by it, because the sub that she gets here changes
// with the tenant's settings, and a signed assertion does not (ADR 3).
type AssertedName struct {
	Issuer string // the iss; "" for every issuer
	Claim  string // a path with dots or a JSON pointer; "" for the claim that counts as the subject when the assertion is presented
	Value  string // an address counts in any case of letters
}

// Marker returns the marker of the tokens that were issued for assertions with this name.
func (n AssertedName) Marker() string { return n.marker("name") }

// StopMarker returns the target whose issued_before tells which assertions with this name are refused. No token carries it.
// That of the zero name has the time of the latest such stop, which spares later assertions the search.
func (n AssertedName) StopMarker() string { return n.marker("stop") }

// StopIDJAGMarker is StopMarker for ID-JAGs only.
func (n AssertedName) StopIDJAGMarker() string { return n.marker("id-jag stop") }

// claimSeparators gives a path with dots and a JSON pointer (RFC 6901) the same spelling.
var claimSeparators = strings.NewReplacer("/", ".", "~1", ".", "~0", "~")

func (n AssertedName) marker(kind string) string {
	if strings.Contains(n.Value, "@") {
		n.Value = strings.ToLower(n.Value)
	}
	return SourceMarker(n.Issuer, kind+" in "+strings.TrimLeft(claimSeparators.Replace(n.Claim), "."), n.Value)
}

// SubjectClaims returns the claims by which a tenant may know the people of an issuer, or with "" those of all issuers. The
// claims of identity providers always count, since one server may have several issuers. It reads only memory.
func (v *View) SubjectClaims(tenant, issuer string) []string {
	claims := appendSubjectClaims([]string{"sub"}, v.IdentityProviders(tenant)...)
	if issuer == "" {
		return appendSubjectClaims(appendSubjectClaims(claims, v.TrustedIssuers(tenant)...), v.KeyManagers(tenant)...)
	}
	m := v.KeyManagerOf(tenant, issuer)
	return appendSubjectClaims(appendSubjectClaims(claims, v.TrustedIssuersOf(tenant, issuer)...), m)
}

func appendSubjectClaims[R interface{ GetSubjectClaim() string }](claims []string, records ...R) []string {
	for _, record := range records {
		if claim := record.GetSubjectClaim(); claim != "" && !slices.Contains(claims, claim) {
			claims = append(claims, claim)
		}
	}
	return claims
}
