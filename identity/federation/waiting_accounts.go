package federation

import (
	"errors"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// After a change of subject_claim, an account waits for the login that moves it. Until then nothing tells its new key, so another
// account under that key would split its person.

// WaitingAdvice says what to do about a result of FindWaiting.
const WaitingAdvice = "has not signed in since the provider's subject_claim changed, and may be the same person; " +
	"wait for her login, or give it her new subject with keyraft user link"

const maxNamesakes = 16

// FindWaiting returns a waiting account of p that has one of these names or addresses there, or nil. p may be nil.
func (l *Broker) FindWaiting(v *state.View, p *state.IdentityProvider, names ...string) (*state.User, error) {
	claims := []string{"sub", "oid"}
	if p.GetKind() != KindOIDC {
		claims = append([]string{"sub"}, permanentAttributes...)
	}

	for _, claim := range claims {
		if p == nil || claim == subjectClaimOf(p) {
			continue
		}
		former := idUnder(p, claim)
		users, err := findByNames(v, p, former, names)
		if err != nil {
			return nil, err
		}
		for _, user := range users {
			before, errBefore := l.SubjectsAt(v, user, former)
			now, errNow := l.SubjectsAt(v, user, p.GetId())
			if err := errors.Join(errBefore, errNow); err != nil {
				return nil, err
			}
			if len(before) > 0 && len(now) == 0 {
				return user, nil
			}
		}
	}
	return nil, nil //nolint:nilnil // nobody waits
}

// findByNames returns the users whom p, while it had the ID former, may have known by one of the names.
func findByNames(v *state.View, p *state.IdentityProvider, former string, names []string) (users []*state.User, err error) {
	add := func(user *state.User, errRead error) {
		if err = errors.Join(err, errRead); user != nil {
			users = append(users, user)
		}
	}
	for _, name := range names {
		if name == "" {
			continue
		}
		if key, errName := identity.FoldName(p.GetName() + "/" + name); errName == nil {
			add(v.UserByName(p.GetTenant(), key))
		}
		ids, errIDs := v.UsersAtProvider(p.GetTenant(), former, state.NameEmail, strings.ToLower(name))
		imported, errImported := identity.UsersByAddress(v, p.GetTenant(), name, maxNamesakes) // they may never have signed in
		users, err = append(users, imported...), errors.Join(err, errIDs, errImported)
		for _, id := range ids {
			add(v.User(p.GetTenant(), id))
		}
	}
	return users, err
}
