package gatewayapi

import (
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// In outage mode, nodes and gateways accept tokens without the latest revocations. A receipt names each of them until
// it has the revocation or its bound has ended (ADR 13).

// clockSpread is how far the clocks of two serving nodes can differ.
const clockSpread = 10 * time.Second

// outageTenants returns the tenants that are in outage mode or were so lately, as far as include accepts them.
func outageTenants(v *state.View, include func(*state.Tenant) bool) (tenants []*state.Tenant) {
	if !v.UsesOutageMode() {
		return nil
	}
	cluster := v.Cluster()
	for _, t := range slices.Concat(v.Tenants(), cluster.GetRemovedTenants()) {
		if t.OutageReach(v.Clock()) > 0 && include(t) {
			tenants = append(tenants, t)
		}
	}
	return tenants
}

// mayLackInOutage reports whether a tenant's outage mode matters to the receipt. That of another tenant stops
// mattering one bound after the last event that has reached it.
func (b *receiptBuilder) mayLackInOutage(t *state.Tenant) bool {
	owed := b.dutyOf(&state.GatewayInstance{Tenants: []string{t.GetId()}})
	if !owed.concerned || owed.isNews {
		return owed.concerned
	}
	written := b.writtenBy(owed.seq)
	return written.Add(withMargin(t.OutageReach(written.UnixMilli()))).After(b.committed)
}

// outageEnd returns when data that was last confirmed at the given time stops serving the revocation's tenants, or
// the zero time if it never serves them. served limits the tenants unless it is empty.
func (b *receiptBuilder) outageEnd(confirmed time.Time, served []string) (end time.Time) {
	for _, t := range b.inOutageMode {
		if reach := t.OutageReach(confirmed.UnixMilli()); reach > 0 && servesTenant(served, t.GetId()) {
			end = later(end, confirmed.Add(withMargin(reach)))
		}
	}
	return end
}

// knowsOutageMode reports whether a process may follow the tenants' bounds. The protocol allows that only to one
// that counts its starts.
func knowsOutageMode(record *state.GatewayInstance) bool { return record.GetStart() != 0 }

// closesAt returns when a silent fail-closed process refuses the revocation's tokens at the latest, if it had fresh
// data no later than lastFresh.
func (b *receiptBuilder) closesAt(record *state.GatewayInstance, lastFresh time.Time) time.Time {
	if record.GetSilentSince() != 0 { // it has closed for all other tenants
		return b.outageEnd(earlier(lastFresh, time.UnixMilli(record.GetSilentSince()).Add(clockSpread)), record.GetTenants())
	}
	end := lastFresh.Add(closingTime(record))
	if knowsOutageMode(record) {
		end = later(end, b.outageEnd(lastFresh, record.GetTenants()))
	}
	return end
}

// closedRecord returns the record of a process that has had no fresh data since the given time, and so has closed.
func closedRecord(v *state.View, record *state.GatewayInstance, since time.Time) *state.GatewayInstance {
	closed := record.WithStatus(state.InstanceClosed)
	isServed := func(t *state.Tenant) bool { return servesTenant(record.GetTenants(), t.GetId()) }
	if knowsOutageMode(record) && outageTenants(v, isServed) != nil {
		closed.SilentSince = since.UnixMilli()
	}
	return closed
}

// cutOffNodes returns a line for each node that may still serve the revocation's tenants without it.
func (b *receiptBuilder) cutOffNodes(v *state.View, now time.Time) (lines []Confirmation) {
	add := func(node string, confirmed time.Time) {
		if end := b.outageEnd(confirmed, nil); end.After(now) {
			lines = append(lines, Confirmation{Node: node, Reason: wire.CutOff, ClosesAt: end, MS: -1})
		}
	}

	cluster := v.Cluster()
	for _, d := range cluster.GetDepartures() {
		add(d.GetNode(), earlier(b.lastConfirmed(d.GetNode()), time.UnixMilli(d.GetLeftBy())))
	}
	for i, node := range b.nodes {
		row := v.Node(node)
		listed := row.GetRemoved() && slices.ContainsFunc(lines, func(c Confirmation) bool { return c.Node == node })
		if r := b.reports[i]; !listed && (r == nil || !r.Persisted) {
			add(node, b.lastConfirmed(node))
		}
	}
	return lines
}

// lastConfirmed returns the latest time at which a leader may have confirmed a state of the node that lacks the
// revocation. Any leader that has the revocation can tell, because all later leaders have it too.
func (b *receiptBuilder) lastConfirmed(node string) time.Time {
	at := b.committed
	for _, r := range b.reports {
		if r == nil || r.SilentMS == nil {
			continue
		}
		silence, ok := r.SilentMS[node]
		if !ok {
			silence = r.SilentMS[""]
		}
		at = earlier(at, r.timeOf(silence))
	}
	return at
}

// addOutageFacts completes the report of a node that has the query's event.
func (p *Pollers) addOutageFacts(r *report) {
	r.Persisted = p.cfg.PersistEvents == nil || p.cfg.PersistEvents() == nil
	if p.cfg.LastConfirmed == nil {
		return
	}
	r.SilentMS = make(map[string]int64)
	for node, at := range p.cfg.LastConfirmed() {
		r.SilentMS[node] = time.Since(at).Milliseconds()
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
