package federation

import (
	"context"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxCounted limits the accounts that are read for a CutOff.
const maxCounted = 50_000

// CutOff describes how the update of a provider would part people from their accounts.
type CutOff struct {
	Field       string // whose change does so
	Consequence string
	Accounts    int
	Disabled    int  // of those
	Moves       bool // only the subject claim changes, so logins can move the accounts
}

// FindCutOff returns what storing next in place of old would do to its accounts, or nil if everybody keeps hers. next must have its ID.
func (l *Broker) FindCutOff(ctx context.Context, v *state.View, old, next *state.IdentityProvider) (*CutOff, error) {
	keepsID, keepsClaim := old.GetId() == next.GetId(), subjectClaimOf(old) == subjectClaimOf(next)
	if cut, err := findLeftBehind(v, old, next); cut != nil || err != nil {
		return cut, err
	}
	if keepsID && keepsClaim && old.GetClientId() == next.GetClientId() {
		return nil, nil
	}
	cut, isMore, err := countAccounts(v, old.GetTenant(), old.GetId())
	if err != nil || cut.Accounts == 0 {
		return nil, err
	}

	count := fmt.Sprintf("%d accounts", cut.Accounts)
	if isMore {
		count = "more than " + count
	} else if cut.Accounts == 1 {
		count = "1 account"
	}
	cutsOff := fmt.Sprintf("cuts off %s, and %d disabled among them could return with a new one", count, cut.Disabled)
	const endsLogins = "Their logins and agents end. Setting it back brings the accounts back"

	switch {
	case !keepsID && (old.GetIssuer() != next.GetIssuer() || old.GetKind() != next.GetKind()):
		cut.Field = "issuer"
		cut.Consequence = fmt.Sprintf("a new issuer %s. %s. If everybody keeps her subject there, set keep_accounts", cutsOff, endsLogins)
	case !keepsID:
		cut.Field, cut.Moves = "subject_claim", true
		cut.Consequence = fmt.Sprintf("an account moves to a new subject_claim at a login that also has the former claim, or by an "+
			"administrator if that was no permanent ID. Where logins lack it, the change %s. %s", cutsOff, endsLogins)
	case !keepsClaim:
		cut.Field = "subject_claim"
		cut.Consequence = fmt.Sprintf("unless the new subject_claim has the same values as the former one, keep_accounts %s. "+
			"From feature level 3 on, they move at their next login without keep_accounts", cutsOff)
	case l.mayBePairwise(ctx, next):
		cut.Field = "client_id"
		cut.Consequence = fmt.Sprintf("if the provider gives each client other subjects, a new client_id %s. "+
			"Setting it back brings the accounts back", cutsOff)
	default:
		return nil, nil
	}
	return cut, nil
}

// findLeftBehind describes the accounts that the provider had with the settings of next, if next keeps another ID than theirs.
func findLeftBehind(v *state.View, old, next *state.IdentityProvider) (*CutOff, error) {
	former := IDAfter(old, next)
	if former == next.GetId() {
		return nil, nil
	}
	cut, _, err := countAccounts(v, old.GetTenant(), former)
	if err != nil || cut.Accounts == 0 {
		return nil, err
	}

	cut.Field = "keep_accounts"
	cut.Consequence = fmt.Sprintf("the provider has had these settings before. With keep_accounts, its accounts of that time (%d) stay "+
		"cut off, and %d disabled among them could return with a new one. Leave it out to bring them back", cut.Accounts, cut.Disabled)
	return cut, nil
}

// mayBePairwise reports whether the keys of p's accounts may depend on our client there (OpenID Connect Core §8).
func (l *Broker) mayBePairwise(ctx context.Context, p *state.IdentityProvider) bool {
	if p.GetKind() != KindOIDC || subjectClaimOf(p) != "sub" {
		return false
	}
	d, err := l.loadDiscovery(ctx, p)
	return err != nil || slices.Contains(d.SubjectTypes, "pairwise")
}

// countAccounts counts the accounts that the provider with this ID has created, or that are linked to it. isMore says that it has
// stopped at maxCounted.
func countAccounts(v *state.View, tenant, provider string) (cut *CutOff, isMore bool, err error) {
	cut = new(CutOff)
	for after := ""; ; {
		ids, err := v.UsersOfStore(tenant, provider, after, indexPage)
		if err != nil || len(ids) == 0 {
			return cut, false, err
		}
		for _, after = range ids {
			if cut.Accounts == maxCounted {
				return cut, true, nil
			}
			user, err := v.User(tenant, after)
			if err != nil {
				return nil, false, err
			}
			cut.Accounts++
			if user.GetDisabled() {
				cut.Disabled++
			}
		}
	}
}
