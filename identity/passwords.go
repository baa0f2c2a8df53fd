package identity

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// sameName reports whether password, normalized like a user name, equals key, a normalized user name.
func sameName(password, key string) bool {
	folded, err := FoldName(password)
	return err == nil && folded == key
}

// errCheck is the single error for a wrong password or an unknown, disabled or locked user.
var errCheck = oauth.InvalidGrant.With("the user name or the password is wrong, or too many were tried; wait some minutes and try again").ShownAs("refusal.password")

// Names of a user's failed login counters. Each browser that the user has signed in with has its own counter,
// and all other browsers share one. Counters expire, so a user has only a few.
const (
	classUnknownBrowser = ""
	classKnown          = "known:" // followed by the browser ID
)

// classOf returns the name of a browser's failed-login counter. Unknown browsers ("") share a counter.
func classOf(browser string) string {
	if browser == "" {
		return classUnknownBrowser
	}
	return classKnown + browser
}

// Check verifies a user name and password against the tenant's user stores and returns the user. v may be
// outdated if it has no directories. browser is the ID from Browsers.BrowserID, or "". A failure counts toward the lockout, even for
// an unknown name, so timing does not reveal which names exist. Errors: invalid_grant with one text for all
// causes, temporarily_unavailable if a relevant directory is down, seal.ErrBusy. A right password may give
// *PasswordChangeError or ErrTooManyGroups, which do not count toward the lockout.
func (u *Users) Check(ctx context.Context, v *state.View, tenant, username, password, browser string) (*state.User, error) {
	if u.cfg.AdmitCheck != nil {
		if err := u.cfg.AdmitCheck(); err != nil {
			return nil, err
		}
	}

	class := classOf(browser)
	username = strings.TrimSpace(username) // phones add a space after a completed word
	stores, name := u.storesFor(v, tenant, username)
	account, named, err := u.lockoutKey(v, tenant, username)
	if err != nil {
		return nil, err
	}
	refusals.NotesOf(ctx).User = named.GetUsername()

	result := passwordResult{}
	// Do not forward attempts on a locked account to a directory. It counts failures too, and would lock the
	// account for all its services.
	if lock, err := u.lockStatus(v, tenant, account, class); err != nil {
		return nil, err
	} else if !lock.locked || len(stores) == 1 && stores[0].isBuiltin() {
		if result, err = verifyInStores(ctx, v, stores, name, password); err != nil {
			return nil, err
		}
	}
	user := result.user
	isCorrect := user != nil && !user.GetDisabled()

	// Reread the state to see concurrent failed attempts and changes to the user.
	hadDirectories := len(v.UserStores(tenant)) > 0
	if v, err = u.cfg.View(ctx, state.Linearizable); err != nil {
		return nil, err
	}
	if !hadDirectories && u.wasOutdated(named, v, tenant, username) {
		return u.Check(ctx, v, tenant, username, password, browser)
	}

	lock, err := u.lockStatus(v, tenant, account, class)
	if err != nil {
		return nil, err
	}
	if result.blocked != nil && !lock.locked {
		return nil, result.blocked
	}
	if isCorrect {
		if user, err = u.recheckUser(v, user); err != nil {
			return nil, err
		}
		isCorrect = user != nil
	}

	if lock.locked || !isCorrect && result.isInconclusive() {
		// Do a dummy write of the same cost that neither sets nor extends a lock.
		account, isCorrect = lockedAccount, false
	}
	if !isCorrect || lock.counted && !isAddressOfOther(v, account, username, user) {
		if err := u.RecordAttempt(ctx, v, tenant, account, class, isCorrect); err != nil {
			return nil, err
		}
	}

	switch {
	case isCorrect && result.fresh != "" && u.HasOldHash(user):
		return u.upgradeHash(ctx, user, result.fresh)
	case isCorrect:
		return user, nil
	case result.storeErr != nil:
		return nil, errDirectory
	case named == nil && result.user == nil && !result.isRejected:
		return nil, errCheck.Because("unknown user")
	case named.GetDisabled():
		return nil, errCheck.Because("the user is disabled")
	case lock.locked:
		return nil, errCheck.Because("the user is locked after too many failed logins")
	case result.user != nil:
		return nil, errCheck.Because("the user was changed during the login")
	case named == nil || named.GetStore() != "":
		return nil, errCheck.Because("wrong password, or the user's directory does not let the user sign in")
	case named.GetPassword() == "":
		return nil, errCheck.Because("the user has no password")
	}
	return nil, errCheck.Because("wrong password")
}

// wasOutdated reports whether a password check of the built-in user checked, who may be nil, could end differently
// in the newer view v.
func (u *Users) wasOutdated(checked *state.User, v *state.View, tenant, username string) bool {
	now, _ := u.FindByName(v, tenant, username)
	return checked.GetId() != now.GetId() || checked.GetPassword() != now.GetPassword() ||
		checked.GetDisabled() != now.GetDisabled() || len(v.UserStores(tenant)) > 0
}

// lockedAccount is the key of a dummy account. Login attempts on a locked account are recorded under it, so
// that they take the usual time but do not extend the lock. No real account has this key.
const lockedAccount = "-locked"

// upgradeHash replaces a user's imported password hash with the given new hash, without ending any session.
// If the user was changed concurrently, the next login tries again.
func (u *Users) upgradeHash(ctx context.Context, user *state.User, fresh string) (*state.User, error) {
	row := proto.CloneOf(user)
	row.Password = fresh
	renewed, err := u.put(ctx, row, user.GetGeneration(), false)
	if reject := command.Accepted; errors.As(err, &reject) {
		return user, nil
	}
	return renewed, err
}

// recheckUser rereads a user whose password was just verified. It returns nil if the user has since been
// deleted or disabled, or has a new password. Rehashing the same password does not count.
func (u *Users) recheckUser(v *state.View, checked *state.User) (*state.User, error) {
	user, err := v.User(checked.GetTenant(), checked.GetId())
	switch {
	case user == nil:
		return nil, err
	case user.GetDisabled():
		return nil, nil
	case user.GetPassword() == checked.GetPassword():
		return user, nil
	case !u.HasOldHash(checked) || user.GetPassword() == "" || user.GetPasswordChangedAt() != checked.GetPasswordChangedAt():
		return nil, nil
	}
	return user, nil
}

// lockoutKey returns the key under which failed logins for username are counted. It is the user ID, or for an
// unknown name a digest that keeps the name out of the state. It also returns the user, or nil.
func (u *Users) lockoutKey(v *state.View, tenant, username string) (string, *state.User, error) {
	user, err := u.FindByName(v, tenant, username)
	if err != nil {
		return "", nil, err
	}
	if user != nil {
		return user.GetId(), user, nil
	}
	_, name := domainOf(v, tenant, username) // the same counter with or without the domain prefix
	return nameLockoutKey(name), nil, nil
}

// nameLockoutKey returns the key under which failed logins are counted for a name that no user record has.
func nameLockoutKey(name string) string {
	key, _ := FoldName(name)
	sum := sha256.Sum256([]byte("nobody\x00" + key))
	return "-" + base64.RawURLEncoding.EncodeToString(sum[:12])
}

// IsLocked reports whether the account is locked after too many failed logins from browsers that the user has
// not signed in from before. A browser with an earlier successful login has its own lock, which IsLocked
// ignores.
func (u *Users) IsLocked(v *state.View, tenant, user string) (bool, error) {
	lock, err := u.lockStatus(v, tenant, user, classUnknownBrowser)
	return lock.locked, err
}

// LockedUntil returns when the account's lockout ends, in Unix milliseconds, or 0 if it is not locked.
func (u *Users) LockedUntil(v *state.View, tenant, user string) (int64, error) {
	a, err := v.FailedAttempts(tenant, user, classUnknownBrowser)
	if a == nil || a.GetLockedUntil() <= u.clusterNow(v).UnixMilli() {
		return 0, err
	}
	return a.GetLockedUntil(), nil
}

// AllLocked returns up to limit users of a tenant whose accounts are locked after failed logins.
func (u *Users) AllLocked(v *state.View, tenant string, limit int) (out []*state.User, err error) {
	err = v.LockedAccounts(tenant, classUnknownBrowser, u.clusterNow(v).UnixMilli(), func(id string) (bool, error) {
		user, err := v.User(tenant, id)
		if user == nil {
			return err == nil, err // skip unknown names; anyone can lock any number of them
		}
		out = append(out, user)
		return len(out) < limit, nil
	})
	return out, err
}

// lockState says whether one of an account's failed-login counters exists and has caused a lockout.
type lockState struct {
	locked  bool
	counted bool // failed attempts are on record
}

func (u *Users) lockStatus(v *state.View, tenant, user, class string) (lockState, error) {
	a, err := v.FailedAttempts(tenant, user, class)
	if err != nil {
		return lockState{}, err
	}
	if a == nil {
		return lockState{}, nil
	}
	return lockState{locked: a.GetLockedUntil() > u.clusterNow(v).UnixMilli(), counted: true}, nil
}

// RecordAttempt records a user's authentication attempt for account lockout. isCorrect is true if the attempt
// succeeded. A user has several failure counters, such as one per known browser; class selects the counter.
func (u *Users) RecordAttempt(ctx context.Context, v *state.View, tenant, user, class string, isCorrect bool) error {
	p := u.PolicyFor(v, tenant)
	err := u.cfg.Propose.Commit(ctx, &command.RecordAttempt{
		Tenant: tenant, User: user, Class: class, Ok: isCorrect,
		Limit: p.Failures, Window: p.Window.Milliseconds(), Lock: p.Lock.Milliseconds(),
	})
	if err != nil {
		return fmt.Errorf("count an attempt: %w", err)
	}
	return nil
}

// Unlock clears all failure counters of an account: for unknown and known browsers, second factors and device
// code lookups.
func (u *Users) Unlock(ctx context.Context, tenant, user string) error {
	v, err := u.cfg.View(ctx, state.Linearizable) // a stale view would miss the newest counters
	if err != nil {
		return err
	}
	for after := ""; ; {
		classes, err := v.AttemptClasses(tenant, user, after, unlockPage)
		if err != nil {
			return err
		}
		for _, class := range classes {
			if err := u.RecordAttempt(ctx, v, tenant, user, class, true); err != nil {
				return err
			}
		}
		if len(classes) < unlockPage {
			return nil
		}
		after = classes[unlockPage-1]
	}
}

// unlockPage is the number of an account's failed-login counters that Unlock reads at a time.
const unlockPage = 100

// HasOldHash reports whether the user's password is stored as an imported hash, which the next login replaces.
func (u *Users) HasOldHash(user *state.User) bool {
	return u.cfg.Passwords.NeedsRehash(user.GetPassword())
}
