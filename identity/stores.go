package identity

import (
	"context"
	"errors"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// store is a source of users: the built-in store or a directory.
type store interface {
	// isBuiltin reports whether this is the built-in store.
	isBuiltin() bool
	// verifyPassword returns the user with this name and password, and a replacement hash if the stored hash
	// was imported. Errors: errUnknownUser, errBadCredentials, seal.ErrBusy, and for a right password
	// *PasswordChangeError or ErrTooManyGroups. Any other error means that the store is unavailable.
	verifyPassword(ctx context.Context, v *state.View, name, password string) (passwordMatch, error)
	// ownsName reports, without querying the store, whether name is known to belong to it.
	ownsName(v *state.View, name string) bool
}

var (
	errUnknownUser    = errors.New("no user in this store has the name")
	errBadCredentials = errors.New("the password is wrong, or the user may not sign in")
)

// errDirectory is the error when a directory that may contain the user is unavailable.
var errDirectory = oauth.TemporarilyUnavailable.With("the directory that knows this user can't be reached now; try again shortly").ShownAs("refusal.directory").WithRetryAfter(2)

// domainOf splits a name such as CORP/alice into the tenant's user store and the bare name. A backslash also
// works as separator. The store is nil if the name has no known domain.
func domainOf(v *state.View, tenant, username string) (*state.UserStore, string) {
	i := strings.IndexAny(username, `/\`)
	if i <= 0 {
		return nil, username
	}
	s := v.UserStore(tenant, username[:i])
	if s == nil {
		return nil, username
	}
	return s, username[i+1:]
}

// storesFor returns the user stores to search, in order, and username without its domain. If username
// includes a domain, only that domain's store is returned. Otherwise the built-in store comes first.
func (u *Users) storesFor(v *state.View, tenant, username string) ([]store, string) {
	localStores := []store{builtin{u, tenant, findByLogin}}
	if u.cfg.Directories == nil {
		return localStores, username
	}
	if s, name := domainOf(v, tenant, username); s != nil {
		return []store{&directoryStore{u, s}}, name
	}
	out := []store{builtin{u, tenant, findBuiltinByName}}
	for _, s := range v.UserStores(tenant) {
		if !s.GetDisabled() {
			out = append(out, &directoryStore{u, s})
		}
	}
	if len(out) == 1 {
		return localStores, username
	}
	if FoldAddress(username) != "" { // last, so that an address never hides a name in a directory
		out = append(out, builtin{u, tenant, findByLogin})
	}
	return out, username
}

// FindByName returns the stored user with the given name, or nil. A domain prefix selects that
// directory. Otherwise it tries built-in users, then directory users who have signed in before, and then
// the verified addresses of built-in users.
func (u *Users) FindByName(v *state.View, tenant, username string) (*state.User, error) {
	return findByLogin(v, tenant, username)
}

func findByName(v *state.View, tenant, username string) (*state.User, error) {
	if s, name := domainOf(v, tenant, username); s != nil {
		return findInDomain(v, s, name)
	}
	key, err := FoldName(username)
	if err != nil {
		key = "" // matches no user
	}
	user, err := v.UserByName(tenant, key)
	if user != nil || err != nil {
		return user, err
	}
	for _, s := range v.UserStores(tenant) {
		if user, err := findInDomain(v, s, username); user != nil || err != nil {
			return user, err
		}
	}
	return nil, nil
}

// TrimWSO2Name removes the prefix and tenant domain that WSO2 clients add to a user name, so
// PRIMARY/ann@carbon.super becomes ann. It does not shorten the name of an existing user, because that name
// may be an email address in the tenant's domain.
func TrimWSO2Name(v *state.View, tenant, name string) (string, error) {
	name = strings.TrimSpace(name)
	bare := strings.TrimPrefix(name, "PRIMARY/")
	for _, candidate := range []string{name, bare} {
		if user, err := findByName(v, tenant, candidate); user != nil || err != nil {
			return candidate, err
		}
	}
	return strings.TrimSuffix(bare, "@"+oauth.WSO2Domain(tenant)), nil
}

// findInDomain returns the local record of the user with the given name in the LDAP user store s. It returns
// nil if there is none, or if the record belongs to another store.
func findInDomain(v *state.View, s *state.UserStore, name string) (*state.User, error) {
	key, err := FoldName(s.GetName() + "/" + name)
	if err != nil {
		key = "" // matches no user
	}
	user, err := v.UserByName(s.GetTenant(), key)
	if user != nil && user.GetStore() != s.GetId() {
		return v.UserByName(s.GetTenant(), "")
	}
	return user, err
}

// passwordMatch is the result of a successful password check: the user and an optional new hash to store.
type passwordMatch struct {
	user  *state.User // the authenticated user
	fresh string      // a replacement password hash, or ""
}

// passwordResult is the outcome of checking a password against the user stores.
type passwordResult struct {
	passwordMatch
	isRejected bool  // a store knows the name and rejected the password
	storeErr   error // why a store was unavailable
	// blocked says why the user can't sign in although the password is right.
	blocked error
}

// isInconclusive reports whether the password could not be checked: one user store, such as an LDAP
// directory, was unavailable, and no other user store rejected the password.
func (p passwordResult) isInconclusive() bool { return p.storeErr != nil && !p.isRejected }

// verifyInStores checks a password at the first user store, such as an LDAP directory, that knows the name.
// After a wrong password, it still queries the remaining stores with a random name, so that timing does not
// reveal whether the user exists. It skips an unavailable store, unless the name is known to belong
// to that store; the login then fails.
func verifyInStores(ctx context.Context, v *state.View, stores []store, name, password string) (passwordResult, error) {
	var p passwordResult
	taken := false
	for _, s := range stores {
		match, err := s.verifyPassword(ctx, v, name, password)
		var change *PasswordChangeError
		switch {
		case !taken && (errors.As(err, &change) || errors.Is(err, ErrTooManyGroups)):
			p.blocked = err
			return p, nil
		case err == nil && !taken:
			p.passwordMatch = match
			return p, nil
		case err == nil || errors.Is(err, errUnknownUser):
			continue
		case errors.Is(err, errBadCredentials):
			p.isRejected = p.isRejected || !taken
		case ctx.Err() != nil || s.isBuiltin():
			return p, err
		default:
			p.storeErr = err
			if !s.ownsName(v, name) {
				continue
			}
		}

		name = randomID()
		password = randomID()
		taken = true
	}
	return p, nil
}

// builtin is the store of users created through the admin API.
type builtin struct {
	*Users
	tenant string
	find   func(v *state.View, tenant, name string) (*state.User, error) // findBuiltinByName or findByLogin
}

func (builtin) isBuiltin() bool                   { return true }
func (builtin) ownsName(*state.View, string) bool { return false }

// verifyPassword checks a built-in user's password. It returns the user, and a replacement hash if the stored
// hash was imported. It computes a hash even for an unknown user, to avoid a timing leak.
func (b builtin) verifyPassword(ctx context.Context, v *state.View, name, password string) (passwordMatch, error) {
	user, err := b.find(v, b.tenant, name)
	if err != nil {
		return passwordMatch{}, err
	}
	known := user != nil && user.GetStore() == ""
	stored := b.dummy
	if known && user.GetPassword() != "" {
		stored = user.GetPassword()
	}

	folded, err := foldPassword(password)
	differsAsTyped := err == nil && folded != password
	if err != nil {
		folded = randomID() // never matches, and costs the same as any wrong password
	}
	isCorrect, fresh, err := b.cfg.Passwords.Verify(ctx, b.tenant, stored, folded)
	if err == nil && !isCorrect && differsAsTyped && b.cfg.Passwords.NeedsRehash(stored) {
		isCorrect, fresh, err = b.verifyAsTyped(ctx, b.tenant, stored, password, folded)
	}

	switch {
	case err != nil:
		return passwordMatch{}, err
	case !known:
		return passwordMatch{}, errUnknownUser
	case !isCorrect || user.GetPassword() == "":
		return passwordMatch{}, errBadCredentials
	}
	return passwordMatch{user, fresh}, nil
}
