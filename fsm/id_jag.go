package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxCrossAppRule is the maximum encoded size of a cross-app rule in bytes.
const maxCrossAppRule = 128 << 10

// putCrossAppRule creates or replaces a rule that lets a client get ID-JAGs.
func (s step) putCrossAppRule(c *command.PutCrossAppRule) (command.Result, error) {
	next := c.GetRule()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription(), next.GetAudience()); r != command.Accepted {
		return reject(r)
	}
	if !validIDs(next.GetClientId()) || next.GetAudience() == "" || proto.Size(next) > maxCrossAppRule {
		return reject(command.Invalid)
	}
	old, err := s.CrossAppRule(next.GetTenant(), next.GetName())
	if err != nil {
		return command.Result{}, err
	}
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	next.CreatedAt = old.GetCreatedAt()
	if old == nil {
		count, err := s.CountCrossAppRules(next.GetTenant())
		if err != nil || count >= state.MaxCrossAppRules {
			return command.Result{Reject: command.NotReady}, err
		}
		next.CreatedAt = s.now
	}
	next.Generation = s.index
	next.UpdatedAt = s.now
	s.PutCrossAppRule(old, next)
	return command.Result{Generation: s.index}, nil
}

// deleteCrossAppRule removes a rule. ID-JAGs that were already issued stay valid until they expire.
func (s step) deleteCrossAppRule(c *command.DeleteCrossAppRule) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old, err := s.CrossAppRule(c.GetTenant(), c.GetName())
	if err != nil {
		return command.Result{}, err
	}
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	s.DeleteCrossAppRule(old)
	return command.Result{}, nil
}

// revokeAtReceivers passes a tenant's revocation on to the tenants that have lately got its ID-JAGs.
func (s step) revokeAtReceivers(tenant, kind, target string) {
	routes, err := s.IDJAGRoutes(tenant)
	s.Fail(err)
	for _, route := range slices.Compact(routes) {
		end := state.RevocationExpiry(s.now/1000, state.IDJAGLifetime) // such a token expires with its ID-JAG
		if t, ok := s.Tenant(route.Receiver); ok && t.GetDeletion() == nil {
			s.mergeRevocation(&state.Event{Tenant: route.Receiver, Kind: state.MarkerKind, Target: route.Target(kind, target), ExpiresAt: end})
		} else if route.Receiver != tenant {
			s.Fail(s.awaitGatewaysOf(tenant, route.Receiver, end))
		}
	}
}
