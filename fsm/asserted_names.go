package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// assertedNamesOf returns the names in the assertions that yield this sub for a person without an account.
func (s step) assertedNamesOf(tenant, subject string) []state.AssertedName {
	owner := s.IssuerOfSubject(tenant, subject)
	values := []string{subject}
	namespace, plain, _ := strings.Cut(subject, "#")
	if qualified := owner == "" || owner == namespace || s.IsQualifiedSubject(tenant, subject); qualified && plain != "" {
		owner = cmp.Or(owner, namespace)
		values = append(values, plain)
	}

	var issuers []string
	for _, name := range s.OutsideIssuers(tenant) {
		if owner != "" && s.ShareSubjects(tenant, owner, name) {
			record := s.TrustedIssuer(tenant, name)
			issuers = append(issuers, cmp.Or(record.GetIssuer(), name))
		}
	}
	if issuers == nil { // hers is gone, or has not named her yet
		return namesAt(values, "")
	}
	return namesAt(values, slices.Compact(slices.Sorted(slices.Values(issuers)))...)
}

// stopMappedNames is stopNames for the assertions that stand for a user, whose name may pass to somebody else.
func (s step) stopMappedNames(user *state.User, marker func(state.AssertedName) string, issuedBefore int64) {
	s.stopNames(user.GetTenant(), mappedNames(s.TrustedIssuers(user.GetTenant()), user), marker, issuedBefore)
}

func mappedNames(issuers []*state.TrustedIssuer, user *state.User) (names []state.AssertedName) {
	for _, i := range issuers {
		if i.GetMapToUser() {
			names = append(names, state.AssertedName{Issuer: i.GetIssuer(), Value: user.GetUsername()})
		}
	}
	return names
}

func namesAt(values []string, issuers ...string) (names []state.AssertedName) {
	for _, issuer := range issuers {
		for _, value := range values {
			names = append(names, state.AssertedName{Issuer: issuer, Value: value})
		}
	}
	return names
}

// stopNames is stopAssertions for those with one of these names as their subject, by the present settings or by later ones.
func (s step) stopNames(tenant string, names []state.AssertedName, marker func(state.AssertedName) string, issuedBefore int64) {
	if len(names) > 0 {
		s.stopAssertions(tenant, marker(state.AssertedName{}), issuedBefore)
	}
	for _, name := range names {
		for _, name.Claim = range append(s.SubjectClaims(tenant, name.Issuer), "") {
			s.stopAssertions(tenant, marker(name), issuedBefore)
		}
	}
}

// revokeTokensOfOldNames is for a provider that is about to be stored. If it names people by a new claim, it ends what was
// exchanged from other issuers' tokens, since no stop could find those by that name.
func (s step) revokeTokensOfOldNames(p *state.IdentityProvider) {
	tenant := p.GetTenant()
	for _, name := range s.OutsideIssuers(tenant) {
		record := s.TrustedIssuer(tenant, name)
		issuer := cmp.Or(record.GetIssuer(), name)
		if !slices.Contains(s.SubjectClaims(tenant, issuer), cmp.Or(p.GetSubjectClaim(), "sub")) {
			s.revokeExchangedFrom(issuer, tenant)
		}
	}
}
