package state

import "github.com/keyraft/keyraft/storage"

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
