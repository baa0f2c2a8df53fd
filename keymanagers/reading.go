package keymanagers

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// Reading says how a key manager's tokens are read.
type Reading = verify.Reading

// maxReadingList limits each list of a Reading, since a gateway goes through them for every new token.
const maxReadingList = 16

// DefaultReading returns how the vendor's tokens are read unless a key manager says otherwise.
func (v Vendor) DefaultReading() Reading { return v.Reading.Or(verify.StandardReading()) }

// VendorReading implements gatewayform.VendorReading. An unknown type differs in nothing.
func (r *Registry) VendorReading(vendor string) Reading {
	v, _ := r.Vendor(vendor)
	return v.Reading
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

// CheckReading fills in the connector's values, so that the record says in full how its tokens are read, and checks the result.
func (r *Registry) CheckReading(m *state.KeyManager) error {
	SetReading(m, gatewayform.Reading(m, r.VendorReading(m.GetType())))

	const names, marks = "names of claims", "marks, each a claim's name or claim=value"
	isAudience := func(text string) bool { return text != "" && len(text) <= MaxIssuer && IsPlainText(text) }
	for _, list := range []struct {
		field, what string
		values      []string
		isValid     func(string) bool
	}{
		{"client_claims", names, m.GetClientClaims(), IsClaimName},
		{"user_claims", names, m.GetUserClaims(), IsClaimName},
		{"scope_claims", names, m.GetScopeClaims(), IsClaimName},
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
	case subject != "" && !IsClaimName(subject):
		return validation.Errorf("subject_claim", "the name of a claim, of at most %d bytes", maxClaim)
	case !m.NamesUsers() && len(m.GetUserClaims()) > 1:
		return validation.Errorf("user_claims", "either names of claims, or only %s", state.NoUserClaims)
	case m.GetFixedTokenLifetime() > m.TokenLifetime():
		return validation.Errorf("fixed_token_lifetime", "at most max_token_lifetime, which is %s; raise that too",
			wording.Duration(m.TokenLifetime()))
	}
	return nil
}

func isMark(mark string) bool {
	name, value, hasValue := strings.Cut(mark, "=")
	return IsClaimName(name) && (!hasValue || value != "" && len(value) <= maxClaim && IsPlainText(value))
}
