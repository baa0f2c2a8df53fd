package accesschange

import (
	"errors"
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
	return h.inUse.listOpenedBy(e.AsDisabledAPI())
}

// ListFreed returns those of the entries, which may be of any tenant, that keep no request from any API.
func ListFreed(v *state.View, entries []*state.BinEntry) (freed []*state.BinEntry, err error) {
	tenants := map[string]*HeldRoutes{}
	for _, e := range entries {
		if tenants[e.GetTenant()] == nil {
			tenants[e.GetTenant()] = NewHeldRoutes(v, e.GetTenant())
		}
		opened, err := tenants[e.GetTenant()].ListOpenedBy(e)
		if err != nil {
			return nil, err
		}
		if opened == nil {
			freed = append(freed, e)
		}
	}
	return freed, nil
}

func (s *side) listOpenedBy(deleted *state.API) (names []string, err error) {
	if mountOf(deleted, false).Backend == nil {
		return nil, nil
	}
	served, err := s.listServed()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(served, func(api *state.API) bool { return api.GetName() == deleted.GetName() }) { // gateways have only that
		return nil, nil
	}

	return listHeldBack(deleted, nil, served), nil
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
	return len(listHeldBack(deleted, nil, served)) > 0, err
}

// confirmFreedPaths adds the APIs that get requests from which a written one has kept them, because it has moved or is purged.
func (x *comparison) confirmFreedPaths(name string) error {
	old, _, errOld := x.before.readForGateways(name)
	next, isDeleted, errNext := x.after.readForGateways(name)
	if err := errors.Join(errOld, errNext); err != nil || mountOf(old, false).Backend == nil {
		return err
	}
	confirm := func(reason string, apis []string) {
		for _, api := range apis {
			x.confirm(Confirmation{Reason: reason, Kind: state.BinAPI, Name: api, About: name})
		}
	}

	if isDeleted && !x.after.v.KeepsRoutesClosed() {
		opened, err := x.after.listOpenedBy(next)
		confirm(pathOpensLater, opened)
		return err
	}
	if next != nil && hasSameRoute(asEnabled(old), asEnabled(next)) {
		return nil
	}

	served, err := x.after.listServed()
	others := slices.DeleteFunc(slices.Clone(served), func(api *state.API) bool { return api.GetName() == name })
	confirm(pathOpens, listHeldBack(old, next, others))
	return err
}

// readForGateways returns what gateways have under a name: an API in use, a deleted one as disabled, or nil.
func (s *side) readForGateways(name string) (_ *state.API, isDeleted bool, err error) {
	if api, err := s.readAPI(name); api != nil || err != nil {
		return api, false, err
	}
	e, err := s.v.BinEntry(s.id, state.BinAPI, name)
	return e.AsDisabledAPI(), e.GetHoldsRoute(), err
}

// listHeldBack returns the names of the served APIs from which one keeps requests that they get if instead, which may be nil, takes its
// place. A disabled API counts, since enabling it asks nothing.
func listHeldBack(keeper, instead *state.API, served []*state.API) (names []string) {
	for _, api := range served {
		if isHeldBack(api, keeper, instead, served, false) || isHeldBack(api, keeper, instead, served, true) {
			names = append(names, api.GetName())
		}
	}
	return names
}

// isHeldBack is listHeldBack for the requests of one key type, and for one API among those that are served.
func isHeldBack(api, keeper, instead *state.API, served []*state.API, isSandbox bool) bool {
	if keeper.GetUnconfirmed() { // no gateway has it
		return false
	}
	overlaps := listOverlaps(mountOf(api, false), mountOf(keeper, false))
	if len(overlaps) == 1 && api.ExpandedContext() != keeper.ExpandedContext() {
		return false
	}

	var without []match.Mount
	for _, other := range served {
		if other == api {
			without = append(without, mountOf(asEnabled(api), isSandbox))
		} else if other.ExpandedContext() == api.ExpandedContext() || other.ExpandedContext() == keeper.ExpandedContext() {
			without = append(without, mountOf(other, isSandbox))
		}
	}
	with := append(slices.Clip(without), mountOf(keeper, isSandbox))
	if mount := mountOf(instead, isSandbox); mount.Backend != nil {
		without = append(without, mount)
	}

	target := mountOf(api, isSandbox)
	for _, host := range slices.Concat(api.Hosts(), keeper.Hosts(), []string{otherHost}) {
		opens := func(below string) bool {
			return leadsTo(target, match.NewRoutes(without), host, below) && !leadsTo(target, match.NewRoutes(with), host, below)
		}
		if slices.ContainsFunc(overlaps, opens) {
			return true
		}
	}
	return false
}
