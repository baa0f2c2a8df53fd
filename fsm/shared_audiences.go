package fsm

import (
	"math"

	"github.com/keyraft/keyraft/fsm/state"
)

// handOverVersions gives the APIs that share an audience with the stored API next to its owner. Otherwise nobody could hand over
// two versions, since each would have to wait for the other.
func (s step) handOverVersions(next *state.API) {
	others := must(s.Rules(next.GetTenant()).APIsWith(next.GetNormalAudience()...))

	var moved []*state.API
	for _, old := range others {
		if old.GetOwner() == next.GetOwner() {
			continue
		}
		other := cloneOf(old)
		other.Owner = next.GetOwner()
		other.Generation = s.index
		other.Draft = nil // it names the former owner
		s.PutAPI(old, other)
		s.emitChanged(other.GetTenant(), eventAPI, other.GetName()) // gateways know whether it has a developer
		moved = append(moved, other)
	}

	for _, other := range moved {
		s.handOverVersions(other)
	}
}

// clearDefaultAudiences takes the audiences of a deleted API off the tenant, the applications and the clients that have one of them
// as their default, unless another API has it. They would otherwise get it without a subscription, or get no token at all.
func (s step) clearDefaultAudiences(deleted *state.API) {
	tenant := deleted.GetTenant()
	defaults := must(s.Rules(tenant).DefaultsOf(s.AudiencesOnlyOf(deleted, deleted.AudiencesInForce()), math.MaxInt))

	if defaults.Tenant {
		old := s.Tenant(tenant)
		next := cloneOf(old)
		next.Settings.DefaultAudience = ""
		next.Generation = s.index
		s.PutTenant(next)
		s.keysChanged(tenant) // gateways receive this setting together with the keys
	}

	for _, old := range defaults.Applications {
		next := cloneOf(old)
		next.DefaultAudience = ""
		next.AudienceNeedsApi = false
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutApplication(old, next)
	}

	for _, id := range defaults.Clients {
		old := s.Client(tenant, id)
		next := cloneOf(old)
		next.DefaultAudience = ""
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutClient(next)
	}
}
