package fsm

import (
	"crypto/sha256"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
)

// noteDeletion notes that a record was deleted now. See state.Deletion.
func (s step) noteDeletion(tenant, kind, id string, d *state.Deletion) {
	d.Head = s.Head()
	d.ExpiresAt = s.now/1000 + state.DeletionRetention
	s.PutDeletion(tenant, kind, id, d)
}

// deletedAt returns when a record was last deleted, in Unix milliseconds that are rounded down to seconds, or 0.
func (s step) deletedAt(tenant, kind, id string) int64 {
	d := s.Deletion(tenant, kind, id)
	return min(d.DeletedAt(), s.now/1000) * 1000
}

// noteDeletedAPI keeps other API developers from the name, the context, the audiences and the scopes of a deleted API.
func (s step) noteDeletedAPI(api *state.API) {
	s.noteDeletion(api.GetTenant(), state.RefAPI, api.GetName(), &state.Deletion{Api: &state.API{
		Name: api.GetName(), Owner: api.GetOwner(), Context: api.GetContext(), Version: api.GetVersion(), NormalAudience: api.GetNormalAudience(),
		Address: api.GetAddress(), Scopes: api.AllScopes(),
	}})
}

// noteLeftPlace keeps other API developers from the context and the audiences that an API gives up, as after its deletion.
// old may be nil.
func (s step) noteLeftPlace(old, next *state.API) {
	left := &state.API{Name: old.GetName(), Owner: next.GetOwner(), NormalAudience: old.AudiencesBeyond(next)}
	if old.ExpandedContext() != next.ExpandedContext() {
		left.Context = old.GetContext()
		left.Version = old.GetVersion()
		left.Address = old.GetAddress()
	}
	if left.GetContext() != "" || len(left.GetNormalAudience()) > 0 {
		place := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", left.GetName(), left.ExpandedContext(), left.GetNormalAudience()))
		s.noteDeletion(old.GetTenant(), state.LeftByAPI, fmt.Sprintf("%x", place[:8]), &state.Deletion{Api: left})
	}
}
