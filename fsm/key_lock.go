package fsm

// An application key's field Until holds back writes to its client, while the key manager may still apply an earlier
// one. That client can outlive the key. Its lock then waits among the one-time values, where it expires by itself.

import (
	"strconv"

	"github.com/keyraft/keyraft/fsm/state"
)

type lockName struct{ kind, id string }

// lockNames returns the names under which k's lock waits. A restore may bring the key back from before it had a client. The
// client may return in another tenant at the same key manager, or in the same tenant at a new record of that server.
func lockNames(k *state.ApplicationKey) []lockName {
	if k.GetKeyManagerId() == 0 {
		return nil
	}
	names := []lockName{{"key locked in " + k.GetTenant(), k.GetId()}}
	if client := k.GetConsumerKey(); client != "" {
		names = append(names,
			lockName{"client locked at " + strconv.FormatUint(k.GetKeyManagerId(), 10), client},
			lockName{"client locked in " + k.GetTenant(), client})
	}
	return names
}

// savedLock returns the end of the lock that waits for k's client, in Unix milliseconds, or 0.
func (s step) savedLock(k *state.ApplicationKey) (until int64) {
	for _, name := range lockNames(k) {
		lock, err := s.ConsumedValue(state.GlobalTenant, name.kind, name.id)
		s.Fail(err)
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
	for _, name := range lockNames(k) {
		s.PutConsumed(state.GlobalTenant, name.kind, name.id, lock)
	}
}

// keepLocks passes the locks of the running cluster's keys on to the restored ones.
func (r *rewrite) keepLocks() error {
	table := tableOf[*state.ApplicationKey]()
	type versions struct{ backup, running *state.ApplicationKey }
	var changed []versions
	err := table.EachPair(r.backup, r.running, func(pair state.RowPair) error {
		if !pair.Differs() {
			return nil
		}
		backup, running, err := decodePair(table, pair)
		if err != nil {
			return err
		}
		if r.leaveLock(running.(*state.ApplicationKey)); exists(backup) {
			changed = append(changed, versions{backup.(*state.ApplicationKey), running.(*state.ApplicationKey)})
		}
		return nil
	})
	for _, v := range changed { // only now, because the client may have moved to another key
		k, err := r.ApplicationKey(v.backup.GetTenant(), v.backup.GetApplication(), v.backup.GetId())
		until := max(r.savedLock(k), v.running.LockedUntil())
		if r.Fail(err); k == nil || until <= r.now {
			continue
		}
		k.Until, k.Generation = max(k.GetUntil(), until), r.index
		if k.GetStep() == state.KeyStepRegister { // a failed creation could be repeated at once, and would find the client
			k.State = state.KeyPending
		}
		r.PutApplicationKey(k, k)
	}
	return err
}
