package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// A node in outage mode goes on with the state that it had. The rules in this file make the rest of the cluster
// allow for that (ADR 13). None of them changes anything until a tenant sets an outage bound.

// latestTime returns the Unix millisecond by which the current entry is taken to be committed. The cluster time can lag.
func (s step) latestTime() int64 { return s.now + state.RevocationGrace*1000 }

// trackOutageBound updates what follows from the outage bound of next, which replaces old. old may be nil.
func (s step) trackOutageBound(old, next *state.Tenant) {
	was, is := old.GetSettings().GetOutageBound(), next.GetSettings().GetOutageBound()
	former := old.GetFormerOutage()
	if former.GetUntil() < s.now {
		former = nil
	}
	if is < was {
		former = &state.FormerOutage{Bound: max(was, former.GetBound()), Until: max(s.latestTime()+was*1000, former.GetUntil())}
	}
	next.FormerOutage = former
	longest := max(is, former.GetBound())
	if longest == 0 {
		return
	}
	// A retired signing key must stay published for the last token that a cut-off node can sign with it.
	next.LongestLifetime = max(next.GetLongestLifetime(), longest+state.OutageLifetime)
	if cluster := s.Cluster(); cluster != nil && !cluster.GetUsesOutageMode() {
		cluster = cloneOf(cluster)
		cluster.UsesOutageMode = true
		s.PutCluster(cluster)
	}
}

// noteRemovedTenant keeps the outage bound of t for receipts, since a cut-off node does not learn that t is gone.
func (s step) noteRemovedTenant(t *state.Tenant) {
	if t.OutageReach(s.now) <= 0 {
		return
	}
	removed := &state.Tenant{Id: t.GetId()}
	s.trackOutageBound(t, removed)
	cluster := s.Cluster()
	cluster = cloneOf(cluster)
	cluster.RemovedTenants = slices.DeleteFunc(append(cluster.RemovedTenants, removed), func(t *state.Tenant) bool {
		return t.OutageReach(s.now) <= 0
	})
	s.PutCluster(cluster)
}

// outlastOutage makes the revocation e last until the tokens have expired that a cut-off node may still issue.
func (s step) outlastOutage(e *state.Event) {
	t := s.Tenant(e.GetTenant())
	if reach := t.OutageReach(s.now); reach > 0 && e.GetExpiresAt() != 0 {
		e.ExpiresAt = max(e.GetExpiresAt(), state.RevocationExpiry((s.now+reach)/1000, state.OutageLifetime))
	}
}

// noteDeparture keeps a removed node on receipts, since it may not know of its removal. Its own record cannot do
// that, because a new node may take its ID.
func (s step) noteDeparture(id string) {
	s.changeDepartures(func(all []*state.Departure) []*state.Departure {
		return append(all, &state.Departure{Node: id, LeftBy: s.latestTime()})
	})
}

// forgetDeparture undoes noteDeparture for a removed node that has stopped serving.
func (s step) forgetDeparture(n *state.Node) {
	s.changeDepartures(func(all []*state.Departure) []*state.Departure {
		return slices.DeleteFunc(all, func(d *state.Departure) bool {
			return d.GetNode() == n.GetId() && d.GetLeftBy() == n.GetRemovedAt()+state.RevocationGrace*1000
		})
	})
}

func (s step) changeDepartures(change func([]*state.Departure) []*state.Departure) {
	cluster := s.Cluster()
	if !cluster.GetUsesOutageMode() {
		return
	}
	cluster = cloneOf(cluster)
	cluster.Departures = slices.DeleteFunc(change(cluster.GetDepartures()), func(d *state.Departure) bool {
		return d.GetLeftBy()+state.MaxOutageBound*1000 < s.now
	})
	s.PutCluster(cluster)
}

// departuresOfBackup returns the nodes of another cluster whose backup is restored. Some may only be cut off, and
// still serve with the same keys.
func (r *restore) departuresOfBackup() []*state.Departure {
	backed := r.backup.Cluster()
	running := r.running.Cluster()
	if !backed.GetUsesOutageMode() || backed.GetId() == running.GetId() {
		return nil
	}
	all := slices.Clone(backed.GetDepartures())
	for _, n := range r.backup.Nodes() {
		if !n.GetRemoved() {
			all = append(all, &state.Departure{Node: n.GetId(), LeftBy: r.now})
		}
	}
	return all
}

// keepOutageBound treats a restore like any other change of a tenant's outage bound.
func (r *restore) keepOutageBound(tenant string) {
	restored := r.Tenant(tenant)
	old := r.running.Tenant(tenant)
	if old == nil {
		old = restored
	}
	if old.OutageReach(r.now) > 0 || restored.OutageReach(r.now) > 0 {
		next := cloneOf(restored)
		r.trackOutageBound(old, next)
		r.PutTenant(next)
	}
}

// keepRemovedTenants notes the tenants that a restore removes, and those that the backup's cluster had just deleted.
func (r *restore) keepRemovedTenants() {
	for _, t := range r.running.Tenants() {
		if !r.HasTenant(t.GetId()) {
			r.noteRemovedTenant(t)
		}
	}
	if backed := r.backup.Cluster(); !r.isOwnPast {
		for _, t := range backed.GetRemovedTenants() {
			r.noteRemovedTenant(t)
		}
	}
}
