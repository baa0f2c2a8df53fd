package accesschange

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// A client that calls by a hop has no subscription, so the comparison of holders does not see it.

// canTake reports whether both APIs of a hop have its scopes, and take the tenant's own tokens.
func (s *side) canTake(h *state.Hop) bool {
	from, to := s.v.ScopesOfAPI(s.id, h.GetFromApi()), s.v.ScopesOfAPI(s.id, h.GetToApi())
	return from.HasScope(h.GetFrom()) && to.HasScope(h.GetTo()) && !from.GetDormant() && !to.GetDormant()
}

// mayEndHops spares most writes a look at all clients.
func (x *comparison) mayEndHops(s subject) bool {
	if s.api == "" || s.holder != "" {
		return s.scope != "" && x.before.v.Scope(x.tenant, s.scope) != nil || s.manager != ""
	}
	old, next, err := x.readBoth(s.api)
	hasSameScopes := proto.Equal(x.before.v.ScopesOfAPI(x.tenant, s.api), x.after.v.ScopesOfAPI(x.tenant, s.api))
	return err != nil || old != nil && (next == nil || next.GetDeleting() || !hasSameScopes)
}

// confirmEndedHops adds the clients whose hops go, or stop working, by the write of another record.
func (x *comparison) confirmEndedHops(written []subject) {
	if !slices.ContainsFunc(written, x.mayEndHops) {
		return
	}

	var clients []*state.Client
	x.before.v.EachClient(x.tenant, func(c *state.Client) {
		if len(c.HopsInForce()) > 0 {
			clients = append(clients, c)
		}
	})
	for _, old := range clients {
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
}

// addHops adds a row for each client that has a hop to the API.
func (r *Roster) addHops() error {
	v, api := r.after.v, r.apiPair.after.api
	if api.IsOffline() || api.HasEnded(r.after.now) {
		return nil
	}

	var rows []Access
	v.EachClient(r.tenant, func(c *state.Client) {
		row := Access{ClientID: c.GetId()}
		for _, h := range c.HopsInForce() {
			if h.GetToApi() == api.GetName() && r.after.canTake(h) {
				row.UserScopes = append(row.UserScopes, h.GetTo())
			}
		}
		if row.UserScopes != nil {
			rows = append(rows, row)
		}
	})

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
