package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// runAndRecord is runAndReview. It also ends the join tokens that the command's events cover, and notes which of these events
// end access beyond its tenant.
func (s step) runAndRecord(c command.Command) (command.Result, error) {
	r, err := s.runAndReview(c)
	events := s.TakeEvents()
	if err != nil || len(events) == 0 {
		return r, err
	}
	s.endJoinTokens()
	tenant := changedTenant(c)
	for _, e := range events {
		if tenant == "" || !reachesBeyond(tenant, e) {
			continue
		}
		if err := s.PutReach(tenant, e); err != nil {
			return r, err
		}
	}
	return r, nil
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
	case e.GetKind() == state.LinkKind && e.GetIssuedBefore() != 0: // a stop of assertions, which only nodes read
		return false
	}
	return e.GetTenant() != tenant || outside.Scope{Tenant: e.GetTenant(), Issuer: e.GetIssuer()}.IsGlobal()
}
