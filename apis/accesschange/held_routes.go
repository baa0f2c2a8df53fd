package accesschange

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// HeldRoutes says what the deleted APIs of a tenant keep closed. It reads the tenant's APIs when it first needs them.
type HeldRoutes struct{ inUse side }

// NewHeldRoutes returns the HeldRoutes of a tenant in v.
func NewHeldRoutes(v *state.View, tenant string) *HeldRoutes {
	return &HeldRoutes{side{v: v, id: tenant}}
}

// ListOpenedBy returns the names of the APIs to which a proxy gives further requests once an entry has left the bin.
func (h *HeldRoutes) ListOpenedBy(e *state.BinEntry) (names []string, err error) {
	deleted := e.AsDisabledAPI()
	if mountOf(deleted, false).Backend == nil {
		return nil, nil
	}
	served, err := h.inUse.listServed()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(served, func(api *state.API) bool { return api.GetName() == deleted.GetName() }) { // gateways have only that
		return nil, nil
	}

	return listHeldBack(deleted, served), nil
}

// IsOpenedByNamesake reports whether another API would get requests of an entry if next took its name. Gateways have one API of
// each name, so only next can keep these from others. It may be nil, if it is not in force at once.
func (h *HeldRoutes) IsOpenedByNamesake(e *state.BinEntry, next *state.API) (bool, error) {
	deleted := e.AsDisabledAPI()
	if mountOf(deleted, false).Backend == nil {
		return false, nil
	}
	if next != nil && next.ExpandedContext() == deleted.ExpandedContext() && next.SharesRouteWith(deleted) {
		return false, nil
	}

	served, err := h.inUse.listServed()
	return len(listHeldBack(deleted, served)) > 0, err
}

// listHeldBack returns the names of the served APIs from which a deleted one keeps requests.
func listHeldBack(deleted *state.API, served []*state.API) (names []string) {
	for _, api := range served {
		if !api.IsOffline() && (isHeldBack(api, deleted, served, false) || isHeldBack(api, deleted, served, true)) {
			names = append(names, api.GetName())
		}
	}
	return names
}

// isHeldBack reports whether the deleted API keeps a request of one key type from api, which is among those that are served.
func isHeldBack(api, deleted *state.API, served []*state.API, isSandbox bool) bool {
	overlaps := listOverlaps(api, deleted)
	if len(overlaps) == 1 && api.ExpandedContext() != deleted.ExpandedContext() {
		return false
	}

	var without []match.Mount
	for _, other := range served {
		if other == api || other.ExpandedContext() == api.ExpandedContext() || other.ExpandedContext() == deleted.ExpandedContext() {
			without = append(without, mountOf(other, isSandbox))
		}
	}
	with := append(slices.Clip(without), mountOf(deleted, isSandbox))

	target := mountOf(api, isSandbox)
	for _, host := range slices.Concat(api.Hosts(), deleted.Hosts(), []string{otherHost}) {
		opens := func(below string) bool {
			return leadsTo(target, without, host, below) && !leadsTo(target, with, host, below)
		}
		if slices.ContainsFunc(overlaps, opens) {
			return true
		}
	}
	return false
}
