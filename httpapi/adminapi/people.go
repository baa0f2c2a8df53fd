package adminapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/keymanagers"
)

// signOutTimeout limits all calls to other servers that follow the revocation of one person.
const signOutTimeout = 10 * time.Second

// person is a subject of another key manager.
type person struct {
	*state.Principal
	known []string // her subjects there, as far as her account here tells them
}

// findAccountsElsewhere returns a user, who may be nil, as the subject of each key manager at which she signs in.
func (r *request) findAccountsElsewhere(u *state.User) (people []person, err error) {
	if u == nil {
		return nil, nil
	}
	credentials, source, err := r.readWaysIn(u)
	for _, account := range r.view.AccountsElsewhere(u, credentials, source) {
		people = append(people, person{account, []string{account.Target}})
	}
	return people, err
}

// readWaysIn returns a user's credentials, and her SCIM source or nil.
func (r *request) readWaysIn(u *state.User) (credentials []*state.Credential, source *state.ScimSource, err error) {
	if u.GetScim() != nil {
		if source, err = r.view.ScimSource(r.tenant, u.GetScim().GetSource()); err != nil {
			return nil, nil, err
		}
	}
	credentials, err = r.view.CredentialsOf(r.tenant, u.GetId())
	return credentials, source, err
}

// findPersonAt adds to the subject p what is known here of a user of that name who has signed in at p's server. Her name may have the
// provider's in front, as in corp/erin.
func (r *request) findPersonAt(p *state.Principal) (person, error) {
	found := person{Principal: p}
	for _, provider := range r.view.IdentityProviders(r.tenant) {
		if r.view.KeyManagerBehind(provider).GetId() != p.Manager.GetId() {
			continue
		}
		for _, name := range []string{provider.GetName() + "/" + p.Target, p.Target} {
			key, err := identity.FoldName(name)
			if err != nil { // no account has such a name
				continue
			}
			u, err := r.view.UserByName(r.tenant, key)
			if err != nil {
				return found, err
			}
			if u != nil && u.GetStore() == provider.GetId() {
				found.known = append(found.known, u.GetStoreUser())
			}
		}
	}
	return found, nil
}

// revokePeople revokes subjects of other key managers, and adds the results to done. It revokes their names first, so that nothing
// depends on those servers. Their IDs come last, which also ends what a refresh token has given before the sessions ended.
func (a *api) revokePeople(ctx context.Context, r *request, people []person, issuedBefore int64, done *revokeResponse) error {
	revoke := func(ctx context.Context, p person, subject string) error {
		ctx, cancel := context.WithTimeout(ctx, a.WriteTimeout)
		defer cancel()
		revoked, err := a.commitStop(ctx, newRevoke(p.Principal, subject, issuedBefore, state.KeptForGood))
		done.advance(revoked)
		return err
	}

	for _, p := range people {
		if err := revoke(ctx, p, p.Target); err != nil {
			return err
		}
	}

	calls, cancel := context.WithTimeout(r.ctx, signOutTimeout)
	defer cancel()
	for _, p := range people {
		external := r.view.ExternalRevocations(p.Principal)[0]
		user := a.signOut(calls, r, p, &external, issuedBefore == 0)
		for _, subject := range user.Subjects {
			if err := revoke(command.WithoutKey(r.ctx), p, subject); err != nil && !errors.Is(err, command.Invalid) {
				return err
			}
		}
		done.Add(external, user)
	}
	return nil
}

// signOut looks a person up at her server if the connector can, and ends her sessions there if endsSessions is set. All tenants
// share the users of a global key manager, so that is asked only if the revocation counts in all of them.
func (a *api) signOut(ctx context.Context, r *request, p person, e *state.ExternalRevocation, endsSessions bool) *access.EndedUser {
	user := &access.EndedUser{Status: access.UserUnconfirmed, Subjects: slices.Compact(p.known)}
	if len(p.known) > 0 {
		user.Status = access.UserConfirmed
	}

	if p.Manager.GetDisabled() || p.Manager.GetGlobal() && !e.Everywhere {
		return user
	}
	connector, _ := a.KeyManagers.ConnectorFor(r.view, p.Manager) // a record that only verifies JWTs needs no working one
	keeper, ok := connector.(keymanagers.UserKeeper)
	if !ok {
		return user
	}

	var ids []string
	var err error
	for _, name := range slices.Compact(append([]string{p.Target}, p.known...)) {
		if ids, err = keeper.FindUsers(ctx, name); err != nil || len(ids) > 0 {
			break
		}
	}
	switch {
	case err != nil:
		user.Error = "she could not be looked up: " + err.Error()
		return user
	case len(ids) == 0:
		user.Status = access.UserUnknown
		return user
	}

	user.Status = access.UserConfirmed
	user.Subjects = ids
	user.SessionsEnded = endsSessions
	for i := 0; i < len(ids) && user.SessionsEnded; i++ {
		if err := keeper.EndSessions(ctx, ids[i]); err != nil {
			user.SessionsEnded = false
			user.Error = "she could not be signed out: " + err.Error()
		}
	}
	return user
}
