package federation

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// This file leads from a SCIM user to the people who sign in at her source's provider.

// FindPeople returns what the subjects of a source's provider are known as, for those with one of the hashes, or with an account
// that was disabled together with u. It reads all users of the tenant.
func (l *Broker) FindPeople(v *state.View, source *state.ScimSource, u *state.User, hashes []string) (map[string][]string, error) {
	p, _ := v.IdentityProvider(source.GetTenant(), source.GetIdentityProvider())
	people := map[string][]string{}
	isListed := func(hash string) bool { return slices.Contains(hashes, hash) }
	var errMarks error
	matches := func(knownAs []string) bool {
		tie := identity.TieOf(knownAs)
		mark, err := identity.FindEarlierRecord(v, source, knownAs)
		errMarks = cmp.Or(errMarks, err)
		return slices.ContainsFunc(knownAs, isListed) || isListed(tie) || isListed(mark.GetPerson())
	}
	errCreated := v.EachUserOfStore(u.GetTenant(), p.GetId(), func(account *state.User) error {
		if knownAs := identity.AccountKnownAs(account); account.IsDisabledBy(state.ByScim+u.GetId()) || matches(knownAs) {
			people[account.GetStoreUser()] = knownAs
		}
		return nil
	})
	errLinked := l.EachLink(v, p, func(subject string, knownAs []string) {
		if matches(knownAs) {
			people[subject] = knownAs
		}
	})
	return people, errors.Join(errCreated, errLinked, errMarks)
}

// findTiedAccounts returns the accounts of the people who would leave with the SCIM user u. It reads all users of the tenant.
func (l *Broker) findTiedAccounts(v *state.View, p *state.IdentityProvider, u *state.User) (found []*state.ProviderAccount, err error) {
	sources, err := sourcesOf(v, p)
	at := slices.IndexFunc(sources, func(source *state.ScimSource) bool { return source.GetName() == u.GetScim().GetSource() })
	if err != nil || at < 0 {
		return nil, err
	}
	people, err := l.FindPeople(v, sources[at], u, u.GetScim().GetKnownAs())
	for _, id := range slices.Sorted(maps.Keys(people)) {
		isHers, errMatch := identity.IsKnownAs(v, sources[at], u, people[id])
		users, errUsers := l.AccountsOf(v, p, id)
		if err = errors.Join(err, errMatch, errUsers); !isHers {
			continue
		}
		for _, user := range users {
			accounts, errAccounts := v.ProviderAccounts(p.GetTenant(), user.GetId(), p.GetId())
			accounts = slices.DeleteFunc(accounts, func(a *state.ProviderAccount) bool { return a.GetExternalId() != id })
			if len(accounts) == 0 { // she was imported or linked
				accounts = append(accounts, &state.ProviderAccount{
					Tenant: p.GetTenant(), User: user.GetId(), Provider: p.GetId(), Subject: id, ExternalId: id,
				})
			}
			found, err = append(found, accounts...), errors.Join(err, errAccounts)
		}
	}
	return found, err
}
