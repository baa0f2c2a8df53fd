package tokens

import (
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// KeyMetrics holds statistics about the signing keys of one algorithm across all tenants.
type KeyMetrics struct {
	Next, Active, Retired, Revoked int

	// Age is the age of the oldest active key.
	Age time.Duration
	// Overdue is the longest delay of a scheduled key creation or activation in any tenant. It is 0 if all
	// are on schedule.
	Overdue time.Duration
}

// CollectMetrics returns statistics about all signing keys in the view, by algorithm.
func (j *KeyJob) CollectMetrics(v *state.View) map[string]KeyMetrics {
	now := j.cfg.Now().UnixMilli()
	out := make(map[string]KeyMetrics, state.AlgCount)
	for _, t := range v.Tenants() {
		keys := v.SigningKeys(t.GetId())
		for _, alg := range state.SigningAlgs() {
			if t.GetDeletion() != nil || alg != t.WantedAlg() && findPredecessor(keys, alg) == nil {
				continue
			}
			f := out[alg]
			for _, k := range keys {
				if k.GetAlg() == alg {
					f.count(k, now)
				}
			}
			f.Overdue = max(f.Overdue, elapsedSince(j.dueSince(t, keys, alg, now), now))
			out[alg] = f
		}
	}
	return out
}

func (f *KeyMetrics) count(k *state.SigningKey, now int64) {
	switch k.GetStatus() {
	case keyNext:
		f.Next++
	case keyActive:
		f.Active++
		f.Age = max(f.Age, elapsedSince(k.GetCreatedAt(), now))
	case keyRetired:
		f.Retired++
	case keyRevoked:
		f.Revoked++
	}
}

// dueSince returns when the next rotation step for a tenant and algorithm is due, in Unix milliseconds.
func (j *KeyJob) dueSince(t *state.Tenant, keys []*state.SigningKey, alg string, now int64) int64 {
	active, next := keyWith(keys, alg, keyActive), keyWith(keys, alg, keyNext)
	switch last := findPredecessor(keys, alg); {
	case active != nil:
		return j.stepAt(active, next)
	case next != nil:
		return next.GetSignsFrom()
	case alg == t.WantedAlg(), last.GetStatus() == keyRevoked && isInDevice(last):
		return max(t.GetCreatedAt(), last.GetRetiredAt())
	}
	return now // the algorithm is out of use
}

func elapsedSince(ms, now int64) time.Duration {
	return time.Duration(max(0, now-ms)) * time.Millisecond
}
