package state

import (
	"cmp"

	"github.com/keyraft/keyraft/storage"
)

// MaxGroups limits the groups that a user is given here, and separately those from her directory. Active Directory's own limit is 1,015.
const MaxGroups = 1024

// GroupLimit returns MaxGroups, or the lower limit before feature level 2 for the groups that a user is given here.
func (v *View) GroupLimit() int {
	if v.Counters().Level < 2 {
		return 256
	}
	return MaxGroups
}

// CountOwnGroups returns the number of the user's groups that do not come from her directory.
func (u *User) CountOwnGroups() int { return len(u.GetGroups()) - len(u.GetStoreGroups()) }

// PutUser writes a user and updates the indexes. old is the previous record, or nil.
func (b *Batch) PutUser(old, u *User) {
	if old != nil && old.GetKey() != u.GetKey() {
		b.delete(storage.Key(tableUsersByName, old.GetTenant(), old.GetKey()))
	}
	b.set(storage.Key(tableUsers, u.GetTenant(), u.GetId()), encode(u), nil)
	if old == nil || old.GetKey() != u.GetKey() {
		b.set(storage.Key(tableUsersByName, u.GetTenant(), u.GetKey()), []byte(u.GetId()), nil)
	}
	b.indexAddress(old, u)
	b.indexStore(old, u)
	b.indexScimUser(old, u)
	b.noteOwner(u.GetTenant(), u.GetId(), old)
}

// indexAddress updates the address index when a user changes from old to next. Either may be nil.
func (b *Batch) indexAddress(old, next *User) {
	if old.GetEmailKey() == next.GetEmailKey() {
		return
	}
	if old.GetEmailKey() != "" {
		b.delete(storage.Key(tableUsersByAddress, old.GetTenant(), old.GetEmailKey(), old.GetId()))
	}
	if next.GetEmailKey() != "" {
		b.set(storage.Key(tableUsersByAddress, next.GetTenant(), next.GetEmailKey(), next.GetId()), nil, nil)
	}
}

// UsersByAddress returns the IDs of up to limit users whose email_key is key.
func (v *View) UsersByAddress(tenant, key string, limit int) ([]string, error) {
	return v.lastParts(tableUsersByAddress, "", limit, tenant, key)
}

// DeleteUser removes a user and their index rows. subjects lists the user's pairwise subjects, which are
// removed too.
func (b *Batch) DeleteUser(u *User, subjects []string) {
	for _, subject := range subjects {
		b.delete(storage.Key(tablePairwise, u.GetTenant(), subject))
	}
	b.delete(storage.Key(tableUsers, u.GetTenant(), u.GetId()))
	b.delete(storage.Key(tableUsersByName, u.GetTenant(), u.GetKey()))
	b.indexAddress(u, nil)
	b.indexStore(u, nil)
	b.indexScimUser(u, nil)
	b.noteOwner(u.GetTenant(), u.GetId(), u)
	prefix := storage.Key(tableSectors, u.GetTenant(), u.GetId())
	b.deleteRange(prefix, storage.PrefixEnd(prefix))
}

// SubjectsOf returns a user's pairwise subjects, including the batch's own writes.
func (b *Batch) SubjectsOf(tenant, user string) []string {
	prefix := storage.Key(tableSectors, tenant, user)
	var out []string
	abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(_, subject []byte) error {
		out = append(out, string(subject))
		return nil
	}))
	return out
}

// UserBySubject returns the user for a user ID or pairwise subject, or nil.
func (b *Batch) UserBySubject(tenant, subject string) *User {
	id := b.readString(storage.Key(tablePairwise, tenant, subject))
	id = cmp.Or(id, subject)
	return b.User(tenant, id)
}

// SessionsAfter returns the time (Unix milliseconds) at or before which the user's sessions are invalid.
// Events such as a password change or a tenant-wide revocation move this time forward.
func (v *View) SessionsAfter(u *User) int64 {
	t := v.Tenant(u.GetTenant())
	return max(u.GetSessionsAfter(), t.GetSessionsAfter())
}

// FailedAttempts returns one of a user's failed login counters, or nil. class names the counter: each browser
// that the user has signed in with has its own, and all other browsers share one.
func (b *Batch) FailedAttempts(tenant, user, class string) *Attempts {
	return readRecord[Attempts](b, storage.Key(tableAttempts, tenant, user, class))
}

// PutAttempts writes a failed login counter and schedules its expiry.
func (b *Batch) PutAttempts(tenant, user, class string, a *Attempts) {
	key := storage.Key(tableAttempts, tenant, user, class)
	b.set(key, encode(a), nil)
	b.queueExpiry(a.GetExpiresAt(), key)
}

// DeleteAttempts deletes one of a user's failed login counters. class names the counter: each browser that
// the user has signed in with has its own, and all other browsers share one.
func (b *Batch) DeleteAttempts(tenant, user, class string) {
	b.delete(storage.Key(tableAttempts, tenant, user, class))
}

// FailedAttempts returns a user's failed login counter, or nil. class selects the counter:
// the user's known browsers are counted separately from other callers.
func (v *View) FailedAttempts(tenant, user, class string) (*Attempts, error) {
	return rowAt(v, &Attempts{}, tableAttempts, tenant, user, class)
}

// AttemptClasses returns up to limit names of a user's failed login counters, starting after the given name.
// A user has several counters, for example one for each browser that they have signed in with.
func (v *View) AttemptClasses(tenant, user, after string, limit int) ([]string, error) {
	return v.lastParts(tableAttempts, after, limit, tenant, user)
}

// LockedAccounts calls fn for each account that is locked out at the given Unix millisecond time, until fn
// returns false or an error. class selects which of an account's failed login counters to check.
func (v *View) LockedAccounts(tenant, class string, now int64, fn func(account string) (more bool, err error)) error {
	prefix := storage.Key(tableAttempts, tenant)
	return v.db.Scan(prefix, storage.PrefixEnd(prefix), func(key, value []byte) error {
		account, rest, _ := storage.CutString(key[len(prefix):])
		if rowClass, _, _ := storage.CutString(rest); rowClass != class {
			return nil
		}

		a := &Attempts{}
		if err := decode(tableAttempts, value, a); err != nil {
			return err
		}
		if a.GetLockedUntil() <= now {
			return nil
		}

		more, err := fn(account)
		if err != nil {
			return err
		}
		if !more {
			return storage.ErrStop
		}
		return nil
	})
}

// ListUsers returns up to limit users of a tenant in ID order, starting after the given ID.
func (v *View) ListUsers(tenant, after string, limit int) ([]*User, error) {
	return rowsAfter[User](v, tableUsers, tenant, after, limit)
}
