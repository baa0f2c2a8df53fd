package fsm

// An application key's field Until holds back writes to its client, while the key manager may still apply an earlier
// one. That client can outlive the key. Its lock then waits among the one-time values, where it expires by itself.

import (
	"strconv"

	"github.com/keyraft/keyraft/fsm/state"
)

// lockKinds returns the kinds of value under which the lock of k's client waits. The client may return in another tenant
// at the same key manager, or in the same tenant at a new record of that server.
func lockKinds(k *state.ApplicationKey) []string {
	if k.GetKeyManagerId() == 0 || k.GetConsumerKey() == "" {
		return nil
	}
	return []string{"client locked at " + strconv.FormatUint(k.GetKeyManagerId(), 10), "client locked in " + k.GetTenant()}
}

// savedLock returns the end of the lock that waits for k's client, in Unix milliseconds, or 0.
func (s step) savedLock(k *state.ApplicationKey) (until int64) {
	for _, kind := range lockKinds(k) {
		lock := s.ConsumedValue(state.GlobalTenant, kind, k.GetConsumerKey())
		until = max(until, lock.GetExpiresAt()*1000)
	}
	return until
}

// leaveLock saves the lock of a key that goes away, for the next key of the same client.
func (s step) leaveLock(k *state.ApplicationKey) {
	if k.LockedUntil() <= s.now {
		return
	}
	lock := &state.Consumed{ExpiresAt: (max(k.LockedUntil(), s.savedLock(k)) + 999) / 1000}
	for _, kind := range lockKinds(k) {
		s.PutConsumed(state.GlobalTenant, kind, k.GetConsumerKey(), lock)
	}
}

// keepLocks passes the locks of the running cluster's keys on to the restored ones.
func (r *restore) keepLocks() {
	var keys []*state.ApplicationKey
	r.eachChangedKey(func(_, running, restored *state.ApplicationKey) {
		r.leaveLock(running)
		keys = append(keys, restored)
	})
	for _, k := range keys { // only now, because the client may have moved to another key
		if until := r.savedLock(k); until > r.now {
			k.Until = max(k.GetUntil(), until)
			k.Generation = r.index
			r.PutApplicationKey(k, k)
		}
	}
}
