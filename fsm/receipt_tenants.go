package fsm

import (
	"math"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// noteEndedAccess ends the join tokens that the events of c cover, and notes which of these events end access beyond its tenant.
func (s step) noteEndedAccess(c command.Command) {
	events := s.TakeEvents()
	for _, share := range s.TakeEndedShares() { // whoever has ended it, the owner's later revocations no longer go there
		s.awaitGatewaysOf(share.Owner, share.Receiver, 0)
	}
	if len(events) == 0 {
		return
	}
	s.endJoinTokens()
	tenant := changedTenant(c)
	for _, e := range events {
		if tenant == "" || !reachesBeyond(tenant, e) {
			continue
		}
		s.PutReach(tenant, e)
	}
}

// awaitGatewaysOf makes a tenant's receipts wait until the gateways of another have all events so far, since those have ended what it had
// got from the tenant. until is when that has expired anyway, in Unix seconds, or 0.
func (s step) awaitGatewaysOf(tenant, other string, until int64) {
	s.PutReach(tenant, &state.Event{Tenant: other, Kind: state.KindUnshared, Seq: s.Head(), ExpiresAt: until})
}

// awaitDependentTenants is awaitGatewaysOf for every tenant that had an application or ID-JAGs from another, since a restore may have
// ended that.
func (r *restore) awaitDependentTenants() {
	was := state.NewBatch(r.running)
	defer was.Close()
	for _, t := range r.running.Tenants() {
		shared := was.SharedWith(t.GetId(), math.MaxInt)
		routes := was.IDJAGRoutes(t.GetId())
		for _, app := range shared {
			r.awaitGatewaysOf(app.Owner, t.GetId(), 0)
		}
		for _, route := range routes {
			r.awaitGatewaysOf(t.GetId(), route.Receiver, state.RevocationExpiry(r.now/1000, state.IDJAGLifetime))
		}
	}
}

// changedTenant is tenantOf, also for the commands that change the tenant's own record.
func changedTenant(c command.Command) string {
	switch c := c.(type) {
	case *command.PutTenant:
		return c.GetTenant().GetId()
	case *command.DeleteTenant:
		return c.GetId()
	case *command.EraseTenant:
		return c.GetId()
	}
	return tenantOf(c)
}

// reachesBeyond reports whether e can end access at gateways that do not serve the tenant. A changed subscriber can, like a revocation.
func reachesBeyond(tenant string, e *state.Event) bool {
	switch {
	case e.GetTenant() == "" && !isRevocationKind(e.GetKind()):
		return e.GetKind() == eventKeyManager // a global one may have been disabled
	case e.GetKind() == state.MarkerKind && e.GetIssuedBefore() != 0: // a stop of assertions, which only nodes read
		return false
	}
	return e.GetTenant() != tenant || outside.Namespace{Tenant: e.GetTenant(), Issuer: e.GetIssuer()}.IsGlobal()
}
