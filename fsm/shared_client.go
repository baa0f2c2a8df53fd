package fsm

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// A shared client has a copy in each tenant that it is shared with, with the same ID and secrets. Token
// requests there read one row as usual, and that tenant's issuer signs. Copies are updated atomically with
// the original.

// canCopy reports whether client c can be shared with all listed tenants without a client ID conflict.
func (s step) canCopy(c *state.Client, tenants []string) bool {
	for _, tenant := range tenants {
		if other := s.Client(tenant, c.GetId()); other != nil && other.GetSharedBy() != c.GetTenant() {
			return false
		}
	}
	return true
}

// shareClient makes `with` the list of tenants that have a copy of client c. A new copy gets scopes and other
// access only if its tenant is also in `accepted`. Tenants that are no longer listed lose their copy, and its
// tokens are revoked. seq is the sequence number of the last revocation event, or 0.
func (s step) shareClient(c *state.Client, tenants, accepted []string) (seq uint64) {
	if slices.Equal(c.GetSharedWith(), tenants) {
		return 0
	}
	before := c.GetSharedWith()
	next := cloneOf(c)
	next.SharedWith = tenants
	next.Generation = s.index
	s.PutClient(next)
	for _, tenant := range before {
		if !slices.Contains(tenants, tenant) {
			seq = max(seq, s.endCopy(tenant, c.GetId()))
		}
	}
	return max(seq, s.syncCopies(c, next, accepted))
}

// syncCopies creates or updates the copy of client c in each tenant that c is shared with. `before` is c's
// previous version. A new copy gets scopes and redirect URIs only if its tenant is listed in accepted. If a
// copy becomes disabled or public, its tokens are revoked. seq is the last such revocation's event number, or 0.
func (s step) syncCopies(before, c *state.Client, accepted []string) (seq uint64) {
	for _, id := range c.GetSharedWith() {
		tenant := s.Tenant(id)
		if tenant == nil {
			continue
		}
		old := s.Client(id, c.GetId())
		var next *state.Client
		if old == nil {
			next = newCopyOf(c, id, slices.Contains(accepted, id), s.now)
		} else {
			next = s.updatedCopyOf(before, c, old)
		}
		next.Generation = s.index
		s.updateLifetimes(tenant, old, next)
		s.trackClientAlgs(tenant, old, next)
		s.PutClient(next)
		if endsTokens(old, next) {
			seq = max(seq, s.revokeClient(tenant, next))
		}
	}
	return seq
}

// isOwnScope reports whether a scope grants access to Keyraft's own APIs.
func isOwnScope(scope string) bool { return strings.HasPrefix(scope, "keyraft:") }

// endCopy deletes a tenant's copy of a client that another tenant shared with it, and revokes the copy's
// tokens. It returns the revocation's sequence number, or 0 if there is no such client.
func (s step) endCopy(tenant, id string) uint64 {
	c := s.Client(tenant, id)
	if c == nil {
		return 0
	}
	s.DeleteClient(tenant, id)
	t := s.Tenant(tenant)
	return s.revokeClient(t, c)
}

// dropClient deletes a client, together with its copies in the tenants that it is shared with, and revokes
// their tokens. It returns the sequence number of the last revocation.
func (s step) dropClient(c *state.Client) uint64 {
	for _, tenant := range c.GetSharedWith() {
		s.endCopy(tenant, c.GetId())
	}
	s.DeleteClient(c.GetTenant(), c.GetId())
	if c.IsCountedAsRegistered() {
		s.countRegistered(c.GetTenant(), -1)
	}
	t := s.Tenant(c.GetTenant())
	return s.revokeClient(t, c)
}
