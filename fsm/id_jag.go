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
func (s step) putCrossAppRule(c *command.PutCrossAppRule) command.Result {
	next := c.GetRule()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription(), next.GetAudience()); r != command.Accepted {
		return reject(r)
	}
	if !validIDs(next.GetClientId()) || next.GetAudience() == "" || proto.Size(next) > maxCrossAppRule {
		return reject(command.Invalid)
	}
	old := s.CrossAppRule(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	next.CreatedAt = old.GetCreatedAt()
	if old == nil {
		if s.CountCrossAppRules(next.GetTenant()) >= state.MaxCrossAppRules {
			return command.Result{Reject: command.NotReady}
		}
		next.CreatedAt = s.now
	}
	next.Generation = s.index
	next.UpdatedAt = s.now
	s.PutCrossAppRule(old, next)
	return command.Result{Generation: s.index}
}

// deleteCrossAppRule removes a rule. ID-JAGs that were already issued stay valid until they expire.
func (s step) deleteCrossAppRule(c *command.DeleteCrossAppRule) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.CrossAppRule(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	s.DeleteCrossAppRule(old)
	return command.Result{}
}

// revokeAtReceivers passes a tenant's revocation on to the tenants that have lately got its ID-JAGs.
func (s step) revokeAtReceivers(tenant, kind, target string) {
	routes := s.IDJAGRoutes(tenant)
	for _, route := range slices.Compact(routes) {
		end := state.RevocationExpiry(s.now/1000, state.IDJAGLifetime) // such a token expires with its ID-JAG
		if t := s.Tenant(route.Receiver); t != nil && t.GetDeletion() == nil {
			s.mergeRevocation(&state.Event{Tenant: route.Receiver, Kind: state.MarkerKind, Target: route.Target(kind, target), ExpiresAt: end})
		} else if route.Receiver != tenant {
			s.awaitGatewaysOf(tenant, route.Receiver, end)
		}
	}
}
