package identity

import (
	"context"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
)

// LockoutKeysOf returns the keys under which a user's failed logins are counted, for use with Unlock. A
// directory user has one more key for each login name, such as their email address. These keys are missing
// while the directory is unavailable.
func (u *Users) LockoutKeysOf(ctx context.Context, v *state.View, user *state.User) []string {
	keys := []string{user.GetId()}
	s := v.UserStoreByID(user.GetTenant(), user.GetStore())
	if s == nil {
		return keys
	}
	names, err := u.queryNames(v, s, func(d *directory.Directory) (directory.Names, error) { return d.NamesByID(ctx, user.GetStoreUser()) })
	if err != nil {
		return keys
	}
	return lockoutKeysOf(s, names)
}

// LockoutKeysByName is LockoutKeysOf for a name as users type it at login. It also finds a directory user who
// has never signed in. The result is empty if no user has the name and no failure is counted for it. It
// returns temporarily_unavailable if only an unavailable directory could know the name.
func (u *Users) LockoutKeysByName(ctx context.Context, v *state.View, tenant, username string) ([]string, error) {
	user, err := u.FindByName(v, tenant, username)
	if err != nil {
		return nil, err
	}
	if user != nil {
		return u.LockoutKeysOf(ctx, v, user), nil
	}

	typed, _, err := u.lockoutKey(v, tenant, username)
	if err != nil {
		return nil, err
	}

	var storeErr error
	stores, name := u.storesFor(v, tenant, username)
	for _, s := range stores {
		r, ok := s.(*directoryStore)
		if !ok {
			continue
		}
		names, err := u.queryNames(v, r.row, func(d *directory.Directory) (directory.Names, error) { return d.NamesByName(ctx, name) })
		if err == nil {
			return append(lockoutKeysOf(r.row, names), typed), nil
		}
		if !errors.Is(err, directory.ErrUnknownUser) {
			storeErr = errDirectory
		}
	}

	counters, err := v.AttemptClasses(tenant, typed, "", 1)
	switch {
	case err != nil:
		return nil, err
	case len(counters) > 0:
		return []string{typed}, nil
	}
	return nil, storeErr
}

// queryNames runs a query for a user's login names against the directory of the store s.
func (u *Users) queryNames(
	v *state.View, s *state.UserStore, query func(*directory.Directory) (directory.Names, error),
) (directory.Names, error) {
	if u.cfg.Directories == nil {
		return directory.Names{}, directory.ErrUnknownUser
	}
	d, err := u.cfg.Directories.forStore(v, s)
	if err != nil {
		return directory.Names{}, err
	}
	return query(d.Directory)
}

// lockoutKeysOf returns the keys under which an LDAP user's failed logins are counted: the user's local ID,
// and one key for each login name.
func lockoutKeysOf(s *state.UserStore, names directory.Names) []string {
	keys := []string{externalUserID(&ExternalUser{Tenant: s.GetTenant(), Store: s.GetId(), ID: names.ID})}
	for _, name := range names.Logins {
		keys = append(keys, nameLockoutKey(name))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
