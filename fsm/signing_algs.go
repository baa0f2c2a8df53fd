package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (s step) algStates(t *state.Tenant) state.AlgStates {
	cluster := s.Cluster()
	return state.NewAlgStates(s.SigningKeys(t.GetId()), state.KeysMayBeCached(cluster, t))
}

// withOwnKeySet returns a copy of t whose KeySet may be changed.
func withOwnKeySet(t *state.Tenant) *state.Tenant {
	t = cloneOf(t)
	t.KeySet = cmp.Or(t.GetKeySet(), &state.KeySetUse{})
	return t
}

// noteKeySetUse leaves the tenant's generation alone, because no administrator has changed anything.
func (s step) noteKeySetUse(c *command.NoteKeySetUse) command.Result {
	alg := c.GetClientAlg()
	if !fitsKey(c.GetTenant()) || alg != "" && state.AlgIndex(alg) < 0 {
		return reject(command.Invalid)
	}
	t := s.Tenant(c.GetTenant())
	if t == nil {
		return reject(command.NotFound)
	}
	t = withOwnKeySet(t)
	t.KeySet.Fetched = t.GetKeySet().GetFetched() || c.GetFetched()
	if alg != "" && !slices.Contains(t.GetKeySet().GetClientAlgs(), alg) {
		t.KeySet.ClientAlgs = append(t.KeySet.ClientAlgs, alg)
		s.keysChanged(t.GetId()) // their order
	}
	s.PutTenant(t)
	return command.Result{}
}

// forgetClientAlg removes alg from the tenant's client_algs once its last key has left the set.
func (s step) forgetClientAlg(t *state.Tenant, alg string) {
	i := slices.Index(t.GetKeySet().GetClientAlgs(), alg)
	remains := func(k *state.SigningKey) bool { return k.GetAlg() == alg && k.GetStatus() != statusExpired }
	if i >= 0 && !slices.ContainsFunc(s.SigningKeys(t.GetId()), remains) {
		t = withOwnKeySet(t)
		t.KeySet.ClientAlgs = slices.Delete(t.KeySet.ClientAlgs, i, i+1)
		s.PutTenant(t)
	}
}

// trackTenantAlg records in next, which replaces old, the algorithm that signs until a new one is ready. old may be nil.
func (s step) trackTenantAlg(old, next *state.Tenant) {
	if next.KeySet = old.GetKeySet(); old != nil && old.WantedAlg() != next.WantedAlg() {
		next.KeySet = withOwnKeySet(old).GetKeySet()
		next.KeySet.FormerAlg = state.AlgChoice{}.InForce(old, s.algStates(old))
	}
}

// trackClientAlgs is trackTenantAlg for a client of the tenant t.
func (s step) trackClientAlgs(t *state.Tenant, old, next *state.Client) {
	next.AlgChanges = nil
	if old == nil {
		return
	}

	states := s.algStates(t)
	for use := range state.KeyUses {
		from, to := old.ChooseAlg(use).InForce(t, states), next.ChooseAlg(use).Wanted(t)
		hadIDTokens := old.GetsIDTokens() || old.GetIdTokenAlg() != ""
		newUse := from == "" || use == state.ForIDToken && !hadIDTokens
		mustWait := to != "" && to != from && !states.IsReady(to)
		if mustWait && !newUse {
			next.AlgChanges = append(next.AlgChanges, &state.AlgChange{Use: uint32(use), From: from, To: to})
		}
	}
}
