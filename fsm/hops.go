package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// A client's hops are part of its record. Whatever command changes them, publishChanges sees the difference.

// publishHops ends the tokens of the hops that are gone, and tells gateways of the APIs whose backends may get the caller's token now,
// or no longer.
func (s step) publishHops(changes []state.HopChange) {
	for _, change := range changes {
		if !s.isLive(change.Tenant) {
			continue
		}

		var markers, apis []string
		for _, h := range change.Removed {
			markers = append(markers, h.Marker(change.Client))
		}
		s.revokeAccessTokens(change.Tenant, markers)

		for _, h := range slices.Concat(change.Added, change.Removed) {
			apis = append(apis, h.GetFromApi())
		}
		for _, name := range state.SortedIDs(apis) {
			if s.isAPIInUse(change.Tenant, name) {
				s.emitChanged(change.Tenant, eventAPI, name)
			}
		}
	}
}

func (s step) isAPIInUse(tenant, name string) bool {
	api := s.API(tenant, name)
	return api != nil && !api.GetDeleting()
}

// isHopDangling reports whether an API or a scope of the hop does not exist.
func (s step) isHopDangling(tenant string, h *state.Hop) bool {
	if !fitsKey(h.GetFromApi(), h.GetToApi(), h.GetFrom(), h.GetTo()) {
		return true
	}
	t := s.Tenant(tenant)
	hasScopes := s.KnowsScope(t, h.GetFrom()) && s.KnowsScope(t, h.GetTo())
	return !hasScopes || !s.isAPIInUse(tenant, h.GetFromApi()) || !s.isAPIInUse(tenant, h.GetToApi())
}

// addsDanglingHop reports whether a deletion has overtaken the write of next. old may be nil.
func (s step) addsDanglingHop(old, next *state.Client) bool {
	return slices.ContainsFunc(next.HopsBeyond(old), func(h *state.Hop) bool { return s.isHopDangling(next.GetTenant(), h) })
}

// dropHopsAtAPI removes the hops from and to a deleted API, since anybody may get its name.
func (s step) dropHopsAtAPI(tenant, name string) {
	s.dropHops(tenant, s.LookUp(tenant, state.ClientsByHopAPI, name), func(h *state.Hop) bool {
		return h.GetFromApi() == name || h.GetToApi() == name
	})
}

// dropHopsWithScope is dropHopsAtAPI for a scope.
func (s step) dropHopsWithScope(tenant, name string) {
	s.dropHops(tenant, s.LookUp(tenant, state.ClientsByHopScope, name), func(h *state.Hop) bool {
		return h.GetFrom() == name || h.GetTo() == name
	})
}

// dropDanglingHops removes the hops of the newer clients that a restore keeps, if it does not keep their APIs and scopes.
func (s step) dropDanglingHops(tenant string) {
	s.dropHops(tenant, s.LookUpAll(tenant, state.ClientsByHopAPI), func(h *state.Hop) bool { return s.isHopDangling(tenant, h) })
}

func (s step) dropHops(tenant string, clients []string, isGone func(*state.Hop) bool) {
	for _, id := range clients {
		old := s.Client(tenant, id)
		if !slices.ContainsFunc(old.GetHops(), isGone) {
			continue
		}
		next := cloneOf(old)
		next.Hops = slices.DeleteFunc(next.Hops, isGone)
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutClient(next)
	}
}

// hasLostHop reports whether an API or a scope of a hop was deleted while its client was in the bin.
func (u undeletion) hasLostHop(h *state.Hop) bool {
	tenant, binnedAt := u.entry.GetTenant(), u.entry.GetDeletedAt()
	if u.isHopDangling(tenant, h) {
		return true
	}
	isNewerAPI := func(name string) bool { return u.API(tenant, name).GetCreatedAt() > binnedAt }
	return isNewerAPI(h.GetFromApi()) || isNewerAPI(h.GetToApi()) || u.hasLostScope(h.GetFrom()) || u.hasLostScope(h.GetTo())
}
