package identity

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// Directories caches the connections to the LDAP directories of all tenants. All exported fields are
// required. Changed settings apply from the next query.
type Directories struct {
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	Dial func(ctx context.Context, address string) (net.Conn, error)
	Log  *slog.Logger

	mu    sync.Mutex
	known map[string]*cachedDirectory // by the store's id
}

// cachedDirectory is an LDAP client built from one version of a user store's settings.
type cachedDirectory struct {
	tenant  string
	version state.Version
	*directory.Directory
	unavailable bool // the directory is down, and that was logged
}

// bindLabel is the encryption label that marks a value as an LDAP directory's bind password.
const bindLabel = "directory bind password"

// forStore returns the cached directory client of a user store, and rebuilds it if the settings changed.
func (d *Directories) forStore(v *state.View, s *state.UserStore) (*cachedDirectory, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	old, version := d.known[s.GetId()], v.VersionOf(s.GetGeneration())
	if old != nil && !old.version.Before(version) {
		return old, nil
	}

	cfg, err := d.buildConfig(v, s)
	if err != nil {
		return nil, err
	}
	dir, err := directory.New(*cfg)
	if err != nil {
		return nil, fmt.Errorf("user store %s: %w", s.GetName(), err)
	}

	if old != nil {
		old.Close()
	}
	if d.known == nil {
		d.known = map[string]*cachedDirectory{}
	}
	for id, other := range d.known {
		// A store that is newer than v is not deleted, although v lacks it.
		if v.UserStoreByID(other.tenant, id) == nil && !v.VersionOf(v.Index()).Before(other.version) {
			other.Close()
			delete(d.known, id)
		}
	}

	d.known[s.GetId()] = &cachedDirectory{tenant: s.GetTenant(), version: version, Directory: dir}
	return d.known[s.GetId()], nil
}

// buildConfig converts a user store record to a directory configuration and unseals the bind password.
func (d *Directories) buildConfig(v *state.View, s *state.UserStore) (*directory.Config, error) {
	cfg := &directory.Config{
		Type: s.GetType(), URLs: s.GetUrls(), StartTLS: s.GetStartTls(), ServerName: s.GetServerName(), BindDN: s.GetBindDn(),
		UserBase: s.GetUserBase(), UserFilter: s.GetUserFilter(), Login: s.GetLoginAttributes(),
		ID: s.GetIdAttribute(), Attributes: attributesOf(s),
		GroupBase: s.GetGroupBase(), GroupFilter: s.GetGroupFilter(), GroupName: s.GetGroupNameAttribute(),
		Member: s.GetMemberAttribute(), Nesting: int(s.GetNesting()),
		Timeout: time.Duration(s.GetTimeout()) * time.Millisecond, Connections: int(s.GetConnections()), Dial: d.Dial,
	}

	if len(s.GetAuthorities()) > 0 {
		cfg.Authorities = x509.NewCertPool()
		for _, der := range s.GetAuthorities() {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				return nil, validation.Errorf("certificates", "a certificate can't be parsed")
			}
			cfg.Authorities.AddCert(cert)
		}
	}

	if s.GetBindPassword() == "" {
		return cfg, nil
	}
	plain, err := d.boundSecrets().Open(v, bindLabel, storeDestination(s), s.GetBindPassword())
	if err != nil {
		return nil, passwordError(err)
	}
	cfg.BindPassword = string(plain)
	return cfg, nil
}

// logAvailability logs once when a directory becomes unavailable and once when it recovers.
func (d *Directories) logAvailability(s *state.UserStore, o *cachedDirectory, err error) {
	down := errors.Is(err, directory.ErrUnavailable)
	d.mu.Lock()
	changed := o.unavailable != down
	o.unavailable = down
	d.mu.Unlock()

	switch {
	case changed && down:
		d.Log.Warn("a user store is unavailable; its users can't sign in, but other stores are not affected", "tenant", s.GetTenant(), "store", s.GetName(), "err", err)
	case changed:
		d.Log.Info("the user store is available again", "tenant", s.GetTenant(), "store", s.GetName())
	}
}

// Close closes all idle directory connections.
func (d *Directories) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.known {
		o.Close()
	}
	d.known = nil
}

// directoryStore is a user store backed by an LDAP directory.
type directoryStore struct {
	*Users
	row *state.UserStore
}

func (*directoryStore) isBuiltin() bool { return false }

func (r *directoryStore) ownsName(v *state.View, name string) bool {
	user, _ := findInDomain(v, r.row, name)
	return user != nil
}

func (r *directoryStore) verifyPassword(ctx context.Context, v *state.View, name, password string) (passwordMatch, error) {
	key, err := FoldName(name)
	if err != nil {
		key = randomID() // costs the same as any unknown name
	}
	user, err := r.queryUser(ctx, v, func(d *directory.Directory) (*directory.Entry, error) { return d.VerifyPassword(ctx, key, password) })
	return passwordMatch{user: user}, err
}

// queryProvenUser is queryUser for a ticket or an NTLM response, which its holder may have kept since provedAt. It returns
// errLoginsEnded if her logins were ended after that, before her account can change or come back.
func (r *directoryStore) queryProvenUser(
	ctx context.Context, v *state.View, provedAt time.Time, question func(*directory.Directory) (*directory.Entry, error),
) (*state.User, error) {
	var refusal error
	user, err := r.queryUser(ctx, v, func(d *directory.Directory) (*directory.Entry, error) {
		entry, err := question(d)
		if err != nil {
			return nil, err
		}

		person := userFromEntry(v, r.row, entry)
		person.ProvedAt = max(provedAt.Unix(), 1)
		old, err := v.User(person.Tenant, externalUserID(person))
		if err != nil {
			refusal = err
			return nil, directory.ErrRefused
		}
		if refusal = person.checkNotEnded(v, old); refusal != nil {
			return nil, directory.ErrRefused
		}
		return entry, nil
	})
	if refusal != nil {
		return user, refusal
	}
	return user, err
}

// queryUser runs a directory query and creates or updates the local user record from the result.
func (r *directoryStore) queryUser(
	ctx context.Context, v *state.View, question func(*directory.Directory) (*directory.Entry, error),
) (*state.User, error) {
	if r.row.GetDisabled() || r.cfg.Directories == nil {
		return nil, errUnknownUser
	}

	d, err := r.cfg.Directories.forStore(v, r.row)
	if err != nil {
		return nil, err
	}

	var namedGroups []string
	entry, err := question(d.Directory)
	if err == nil {
		namedGroups, err = settleGroupNames(ctx, v, r.row, d.Directory, entry)
	}
	if !errors.Is(err, directory.ErrBusy) {
		r.cfg.Directories.logAvailability(r.row, d, err)
	}
	switch {
	case errors.Is(err, directory.ErrUnknownUser):
		return nil, errUnknownUser
	case errors.Is(err, directory.ErrRefused):
		return nil, errBadCredentials
	case errors.Is(err, directory.ErrMustChange):
		return nil, &PasswordChangeError{URL: r.row.GetPasswordChangeUrl()}
	case errors.Is(err, directory.ErrTooManyGroups):
		r.cfg.Directories.Log.Warn("a user can't sign in, because they are in too many groups; narrow group_base or group_filter, or raise the server's size limit",
			"tenant", r.row.GetTenant(), "store", r.row.GetName(), "limit", directory.MaxGroups)
		return nil, ErrTooManyGroups
	case err != nil:
		return nil, err
	}

	person := userFromEntry(v, r.row, entry)
	person.namedGroups = namedGroups
	person.renamed = func(ctx context.Context, owner *state.User) (bool, error) {
		return r.isRenamed(ctx, d.Directory, owner)
	}
	user, err := r.ProvisionUser(ctx, v, person)
	if _, isInvalid := errors.AsType[*validation.FieldError](err); isInvalid {
		r.cfg.Directories.Log.Warn("a user can't sign in, because their entry is not valid here",
			"tenant", r.row.GetTenant(), "store", r.row.GetName(), "dn", entry.DN, "err", err)
		return nil, errBadCredentials
	}
	if err != nil {
		return nil, err
	}

	return r.setGone(ctx, user, nil)
}

// setGone adds the directory's own disabling of a user, for a cause of which cannotSignIn is true. If that is nil, it lifts it.
func (r *directoryStore) setGone(ctx context.Context, user *state.User, cause error) (*state.User, error) {
	author := state.ByProvider + r.row.GetId()
	if user.IsDisabledBy(author) == (cause != nil) {
		return user, nil
	}
	next := proto.CloneOf(user)
	next.SetDisabledBy(author, cause != nil)

	// A wrong base or filter looks the same as a deletion, so only what the directory says about her ends her agents.
	pauses := cause != nil && !errors.Is(cause, errBadCredentials)
	return r.commitUser(ctx, &command.PutUser{User: next, Expect: user.GetGeneration(), PauseAgents: pauses})
}

// cannotSignIn reports whether err is the answer of queryUser about one user, and no fault of the directory or the cluster.
func cannotSignIn(err error) bool {
	return errors.Is(err, errUnknownUser) || errors.Is(err, errBadCredentials) || errors.Is(err, ErrTooManyGroups)
}

// RecheckAtDirectory updates a user from her directory, if she has one. If she can no longer sign in with her entry, she is
// disabled until she can again. An error means that the directory has not told, or that the write has failed.
func (u *Users) RecheckAtDirectory(ctx context.Context, v *state.View, user *state.User) error {
	s := v.UserStoreByID(user.GetTenant(), user.GetStore())
	if s == nil || s.GetDisabled() || u.cfg.Directories == nil {
		return nil
	}

	store := &directoryStore{u, s}
	_, err := store.queryUser(ctx, v, func(d *directory.Directory) (*directory.Entry, error) {
		entry, err := d.ByID(ctx, user.GetStoreUser())
		if errors.Is(err, directory.ErrUnusable) || errors.Is(err, directory.ErrUnknownUser) {
			if err := d.CheckFindsUsers(ctx); err != nil {
				return entry, err
			}
		}
		return entry, err
	})

	if cannotSignIn(err) {
		_, err = store.setGone(ctx, user, err)
	}
	return err
}

// isRenamed reports whether the given user was renamed or deleted in the LDAP directory, which frees their
// old name. It returns false for a disabled user.
func (r *directoryStore) isRenamed(ctx context.Context, d *directory.Directory, owner *state.User) (bool, error) {
	entry, err := d.ByID(ctx, owner.GetStoreUser())
	switch {
	case errors.Is(err, directory.ErrUnknownUser):
		return true, nil
	case errors.Is(err, directory.ErrRefused) || errors.Is(err, directory.ErrTooManyGroups):
		return false, nil
	case err != nil:
		return false, err
	}
	key, err := FoldName(r.row.GetName() + "/" + entry.Name)
	return err != nil || key != owner.GetKey(), nil // what can't be a name is not this one
}

// PasswordChangeError means that the password is right, but the user's directory demands a new password
// before any login. It wraps an invalid_grant error that says so.
type PasswordChangeError struct {
	URL string // the store's password_change_url, or ""
}

// Error returns the text of the wrapped error.
func (e *PasswordChangeError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the *oauth.Error for the client.
func (e *PasswordChangeError) Unwrap() error {
	if e.URL == "" {
		return oauth.InvalidGrant.With("the password must be changed first; change it in the user's directory, then sign in again")
	}
	return oauth.InvalidGrant.Withf("the password must be changed first; change it at %s, then sign in again", e.URL)
}

// errUserDenied is the error for a user whose user store no longer allows them to sign in.
var errUserDenied = oauth.InvalidGrant.With("the user may not sign in now, or the login has ended; start again").ShownAs("refusal.user_denied")

// RefreshUser returns the user with current data and roles from their user store. It returns invalid_grant if
// the user is disabled or deleted there, which disables her here too, and temporarily_unavailable if the store is down.
func (u *Users) RefreshUser(ctx context.Context, v *state.View, user *state.User) (*state.User, error) {
	if user.GetStore() == "" {
		return user, nil
	}
	isEnabledHome := func(r *state.KerberosRealm) bool { return r.GetId() == user.GetStore() && !r.GetDisabled() }
	if slices.ContainsFunc(v.KerberosRealms(user.GetTenant()), isEnabledHome) {
		return user, nil // a realm provides user data only in tickets
	}
	if p := v.IdentityProviderByID(user.GetTenant(), user.GetStore()); p != nil && !p.GetDisabled() {
		return user, nil // keep the data from the last login
	}

	s := v.UserStoreByID(user.GetTenant(), user.GetStore())
	if s == nil || u.cfg.Directories == nil {
		return nil, errUserDenied.Because("the user's store was removed")
	}

	byID := func(d *directory.Directory) (*directory.Entry, error) { return d.ByID(ctx, user.GetStoreUser()) }
	now, err := (&directoryStore{u, s}).queryUser(ctx, v, byID)
	if cannotSignIn(err) {
		if err := u.RecheckAtDirectory(ctx, v, user); err != nil {
			u.cfg.Log.Warn("cannot disable a user whom her directory refuses", "tenant", user.GetTenant(), "user", user.GetUsername(), "err", err)
		}
	}

	switch {
	case errors.Is(err, ErrTooManyGroups):
		return nil, err
	case cannotSignIn(err):
		return nil, errUserDenied.Because("the directory no longer lets the user sign in")
	case err != nil:
		return nil, errDirectory
	}
	return now, nil
}

// NeedsExternalLogin reports whether the user must sign in at the identity provider or Kerberos realm that the
// account belongs to. Only such a login shows that the user still exists there, and with which roles. A directory
// is different, because RefreshUser can ask it at any time.
func NeedsExternalLogin(v *state.View, user *state.User) bool {
	inDirectory := v.UserStoreByID(user.GetTenant(), user.GetStore()) != nil
	return user.HasIdentitySource() && !inDirectory
}
