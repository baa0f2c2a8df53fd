package identity

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxKeptSubject is the longest sub of OpenID Connect Core §2, in ASCII characters.
const maxKeptSubject = 255

// FindSubjectObstacle says why a new account cannot have its subject at the provider p as its ID, or returns "". The text may name
// other people, so it is for administrators. It fails only if the store cannot be read.
func FindSubjectObstacle(v *state.View, p *state.IdentityProvider, subject string) (string, error) {
	if !canBeID(subject) {
		return fmt.Sprintf("the subject %.60q cannot be a user's id, which has at most %d ASCII characters, no space, double quote, slash, "+
			"backslash or percent sign, and no ~ in front; choose another subject_claim, or turn keep_subjects off", subject, maxKeptSubject), nil
	}

	holder, err := findSubjectHolder(v, p, subject)
	if holder == "" {
		return "", err
	}
	return fmt.Sprintf("the subject %q belongs to %s, so keep_subjects cannot give it to a new account; "+
		"link the person to an account with keyraft user link", subject, holder), err
}

// canBeID reports whether a subject fits into a header, and into one segment of a path as SCIM clients build it. A space would also make
// it look like an owner that is no user, and a tilde like an encoded name.
func canBeID(subject string) bool {
	fitsPath := !strings.ContainsAny(subject, "/%") && !strings.HasPrefix(subject, "~") && strings.Trim(subject, ".") != ""
	return len(subject) <= maxKeptSubject && oauth.ValidScope(subject) && fitsPath
}

func findSubjectHolder(v *state.View, p *state.IdentityProvider, subject string) (string, error) {
	tenant := p.GetTenant()
	user, err := v.UserBySubject(tenant, subject)
	switch {
	case err != nil:
		return "", err
	case user != nil:
		return "the user " + user.GetUsername(), nil
	case v.Client(tenant, subject) != nil || oauth.IsOwnClient(subject):
		return "the client " + subject, nil
	case strings.HasPrefix(subject, state.APIKeySubject("")):
		return "the API keys of an application", nil
	case v.IsQualifiedSubject(tenant, subject):
		return "the issuer whose name it begins with", nil
	}

	owner, err := v.IssuerOfSubject(tenant, subject)
	if err != nil {
		return "", err
	}
	deletion, err := v.Deletion(tenant, state.DeletedUser, subject)
	switch {
	case err != nil:
		return "", err
	case v.MayKeepSubject(tenant, p.SubjectOwner(), owner, deletion != nil):
	case owner == "":
		return "a deleted user", nil
	case state.IsProviderOwner(owner):
		return "a deleted user of another identity provider", nil
	default:
		return "a subject of the issuer " + owner, nil
	}

	for _, i := range v.TrustedIssuers(tenant) {
		if owner == "" && !i.GetMapToUser() && BindsSubject(i, subject) && !v.SharesWithProvider(tenant, p.SubjectOwner(), i.RecordName()) {
			return "the trusted issuer " + i.RecordName() + ", whose bound_claims name it", nil
		}
	}
	return "", nil
}

// BindsSubject reports whether the bound_claims of i, or of one of its client rules, name this subject by a pattern
// that does not match all.
func BindsSubject(i *state.TrustedIssuer, subject string) bool {
	claim := cmp.Or(i.GetSubjectClaim(), "sub")
	value, _ := json.Marshal(subject) // a string always encodes
	conditions := slices.Clip(i.GetBoundClaims())
	for _, rule := range i.GetClientMapping() {
		conditions = append(conditions, rule.GetBoundClaims()...)
	}
	return slices.ContainsFunc(conditions, func(b *state.BoundClaim) bool {
		patterns := slices.DeleteFunc(slices.Clone(b.GetPatterns()), func(p string) bool { return strings.Trim(p, "*") == "" })
		return b.GetName() == claim && oauth.ClaimMatches(map[string]json.RawMessage{claim: value}, claim, patterns)
	})
}
