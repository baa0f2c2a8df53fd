package accesschange

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// A client that calls by a hop has no subscription, so the comparison of holders does not see it.

// canTake reports whether both APIs of a hop have its scopes, and take the tenant's own tokens.
func (s *side) canTake(h *state.Hop) bool {
	from, to := s.v.ScopesOfAPI(s.id, h.GetFromApi()), s.v.ScopesOfAPI(s.id, h.GetToApi())
	return from.HasScope(h.GetFrom()) && to.HasScope(h.GetTo()) && !from.GetDormant() && !to.GetDormant()
}

// listHopsConcerned returns the IDs of the clients with a hop that the write of a record may end.
func (x *comparison) listHopsConcerned(s subject) ([]string, error) {
	rules := x.before.v.Rules(x.tenant)
	switch {
	case s.api != "" && s.holder == "":
		return rules.LookUp(state.ClientsByHopAPI, s.api)
	case s.scope != "":
		return rules.LookUp(state.ClientsByHopScope, s.scope)
	case s.manager == "":
		return nil, nil
	}

	var apis []string
	if err := x.eachAPI(func(api *state.API) { apis = append(apis, api.GetName()) }); err != nil {
		return nil, err
	}
	return rules.LookUp(state.ClientsByHopAPI, apis...)
}

// confirmEndedHops adds the clients whose hops go, or stop working, by the write of another record.
func (x *comparison) confirmEndedHops(written []subject) error {
	var ids []string
	for _, s := range written {
		more, err := x.listHopsConcerned(s)
		if err != nil {
			return err
		}
		ids = append(ids, more...)
	}

	for _, id := range state.SortedIDs(ids) {
		old := x.before.v.Client(x.tenant, id)
		next := x.after.v.Client(x.tenant, old.GetId())
		isWritten := slices.Contains(written, subject{tenant: x.tenant, client: old.GetId()})
		var ended []string
		for _, h := range old.HopsInForce() {
			stays := slices.ContainsFunc(next.HopsInForce(), h.IsSameAs)
			if stays && x.before.canTake(h) && !x.after.canTake(h) || !stays && next != nil && !isWritten {
				ended = append(ended, h.GetFrom()+" -> "+h.GetTo())
			}
		}
		if ended == nil {
			continue
		}

		c := Confirmation{Reason: hopsEnd, Kind: state.BinClient, Name: old.GetId(), About: listNames(ended)}
		if !x.reader.IsAdmin || x.report.confirmed[hopsEnd] >= maxListed {
			c.Name, c.About = "", "…"
		}
		x.confirm(c)
	}
	return nil
}

// addHops adds a row for each client that has a hop to the API.
func (r *Roster) addHops() error {
	v, api := r.after.v, r.apiPair.after.api
	if api.IsOffline() || api.HasEnded(r.after.now) {
		return nil
	}

	ids, err := v.Rules(r.tenant).LookUp(state.ClientsByHopAPI, api.GetName())
	if err != nil {
		return err
	}
	var rows []Access
	for _, id := range ids {
		row := Access{ClientID: id}
		for _, h := range v.Client(r.tenant, id).HopsInForce() {
			if h.GetToApi() == api.GetName() && r.after.canTake(h) {
				row.UserScopes = append(row.UserScopes, h.GetTo())
			}
		}
		if row.UserScopes != nil {
			rows = append(rows, row)
		}
	}

	needsRole := func(scope string) bool { return !v.HasRoleForScope(r.tenant, nil, scope) }
	for _, found := range rows {
		c := caller{client: state.ClientRef{Tenant: r.tenant, ID: found.ClientID}}
		subscriber, err := v.Subscriber(c.client)
		if err != nil {
			return err
		}
		holder := cmp.Or(subscriber.GetHolder(), c.client.Holder())
		isBlocked := func(holder string) bool { return v.SubscriptionRule(r.tenant, api.GetName(), holder).IsBlock() }
		if r.after.findAbsence(c) != "" || isBlocked(holder) || isBlocked(c.client.Holder()) {
			continue
		}

		c.isSandbox = subscriber.GetSandbox()
		row := r.identify(holder, c)
		row.UserScopes = state.SortedIDs(found.UserScopes)
		row.Scopes = slices.DeleteFunc(slices.Clone(row.UserScopes), needsRole)
		row.GrantedBy, row.LastUsedWithin = "hop", "unknown"
		r.entries = append(r.entries, entry{place: placeOf(row.Name, holder) + "hop " + row.ClientID + "\x00", row: &row})
	}
	return nil
}
