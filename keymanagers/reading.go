package keymanagers

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// Reading says how a key manager's tokens are read.
type Reading = verify.Reading

// maxReadingList limits each list of a Reading, since a gateway goes through them for every new token.
const maxReadingList = 16

// DefaultReading returns how the vendor's tokens are read unless a key manager says otherwise.
func (v Vendor) DefaultReading() Reading { return v.Reading.Or(verify.StandardReading()) }

// ReadingOf returns how m's tokens are read. Where m says nothing, the vendor's values count.
func ReadingOf(m *state.KeyManager, vendor Vendor) Reading {
	return Reading{
		ClientClaims: m.GetClientClaims(), UserClaims: m.GetUserClaims(), SubjectClaim: m.GetSubjectClaim(), ScopeClaims: m.GetScopeClaims(),
		UserMarks: m.GetUserMarks(), ClientMarks: m.GetClientMarks(), AccessTokenMarks: m.GetAccessTokenMarks(),
		DefaultAudience: m.GetDefaultAudience(), FixedTokenLifetime: m.GetFixedTokenLifetime(),
	}.Or(vendor.DefaultReading())
}

// SetReading stores a copy of r in m.
func SetReading(m *state.KeyManager, r Reading) {
	m.ClientClaims = slices.Clone(r.ClientClaims)
	m.ScopeClaims = slices.Clone(r.ScopeClaims)
	m.UserClaims = slices.Clone(r.UserClaims)
	m.SubjectClaim = r.SubjectClaim
	m.UserMarks = slices.Clone(r.UserMarks)
	m.ClientMarks = slices.Clone(r.ClientMarks)
	m.AccessTokenMarks = slices.Clone(r.AccessTokenMarks)
	m.DefaultAudience = slices.Clone(r.DefaultAudience)
	m.FixedTokenLifetime = r.FixedTokenLifetime
}

// checkReading fills in the connector's values, so that the record says in full how its tokens are read, and checks the result.
func (r *Registry) checkReading(m *state.KeyManager) error {
	SetReading(m, ReadingOf(m, r.ClaimsOf(m.GetType())))

	const names, marks = "names of claims", "marks, each a claim's name or claim=value"
	isAudience := func(text string) bool { return text != "" && len(text) <= maxIssuer && isPlainText(text) }
	for _, list := range []struct {
		field, what string
		values      []string
		isValid     func(string) bool
	}{
		{"client_claims", names, m.GetClientClaims(), claimName},
		{"user_claims", names, m.GetUserClaims(), claimName},
		{"scope_claims", names, m.GetScopeClaims(), claimName},
		{"user_marks", marks, m.GetUserMarks(), isMark},
		{"client_marks", marks, m.GetClientMarks(), isMark},
		{"access_token_marks", marks, m.GetAccessTokenMarks(), isMark},
		{"default_audience", "audiences", m.GetDefaultAudience(), isAudience},
	} {
		if len(list.values) > maxReadingList {
			return validation.Errorf(list.field, "at most %d %s", maxReadingList, list.what)
		}
		if i := slices.IndexFunc(list.values, func(value string) bool { return !list.isValid(value) }); i >= 0 {
			return validation.Errorf(list.field, "a list of %s; %.64q is none", list.what, list.values[i])
		}
	}

	switch subject := m.GetSubjectClaim(); {
	case subject == state.NoUserClaims:
		return validation.Errorf("subject_claim", "if its tokens name no user, set user_claims to %s instead", state.NoUserClaims)
	case subject != "" && !claimName(subject):
		return validation.Errorf("subject_claim", "the name of a claim, of at most %d bytes", maxClaim)
	case !m.NamesUsers() && len(m.GetUserClaims()) > 1:
		return validation.Errorf("user_claims", "either names of claims, or only %s", state.NoUserClaims)
	case m.GetFixedTokenLifetime() > m.TokenLifetime():
		return validation.Errorf("fixed_token_lifetime", "at most max_token_lifetime, which is %d seconds; raise that too", m.TokenLifetime())
	}
	return nil
}

func isMark(mark string) bool {
	name, value, hasValue := strings.Cut(mark, "=")
	return claimName(name) && (!hasValue || value != "" && len(value) <= maxClaim && isPlainText(value))
}
