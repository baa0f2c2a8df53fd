package fsm

import "github.com/keyraft/keyraft/fsm/state"

// A line of versions closes over a deleted one, so that API keys and callers of a retired version still reach the later ones. A new
// API of the deleted one's name has no place in it. succeeds stays as it was written, for the files that name it.

// leaveLine lets the versions right after an API follow the one called earlier instead, or none.
func (s step) leaveLine(tenant, api, earlier string) {
	if !s.keysFollowVersions() {
		return
	}
	for _, later := range s.APIsLinkedTo(tenant, api) {
		switch {
		case later.EarlierVersion() != api:
		case later.GetName() == earlier: // the line was a circle
			s.relink(later, true, "")
		default:
			s.relink(later, true, earlier)
		}
	}
}

// takeNoPlaceInLine cuts the links to a new API's name that a deletion before level 2 has left.
func (s step) takeNoPlaceInLine(api *state.API) {
	if s.Deletion(api.GetTenant(), state.RefAPI, api.GetName()) != nil {
		s.leaveLine(api.GetTenant(), api.GetName(), "")
	}
}

// findPlaceInLine links back, which returns from the bin, to the nearest version that is still what it was at its deletion.
func (s step) findPlaceInLine(deleted, back *state.API) {
	if !s.keysFollowVersions() || back.GetSucceeds() == "" {
		return
	}
	isSame := func(name string) bool {
		earlier := s.API(back.GetTenant(), name)
		return earlier != nil && earlier.GetCreatedAt() <= back.GetCreatedAt()
	}

	back.SkipsDeleted = !isSame(back.GetSucceeds())
	if back.GetSkipsDeleted() && isSame(deleted.GetSkipsTo()) {
		back.SkipsTo = deleted.GetSkipsTo()
	}
}

// rejoinLine gives an API that is back from the bin its successors again. A namesake is newer than those of the original.
func (s step) rejoinLine(api *state.API) {
	if !s.keysFollowVersions() {
		return
	}
	for _, later := range s.APIsLinkedTo(api.GetTenant(), api.GetName()) {
		if later.GetSkipsDeleted() && later.GetSucceeds() == api.GetName() && api.GetCreatedAt() <= later.GetCreatedAt() {
			s.relink(later, false, "")
		}
	}
}

func (s step) relink(old *state.API, skips bool, to string) {
	next := cloneOf(old)
	next.SkipsDeleted, next.SkipsTo = skips, to
	s.PutAPI(old, next)
	s.emitChanged(next.GetTenant(), eventAPI, next.GetName())
}
