package fsm

import "github.com/keyraft/keyraft/fsm/state"

// A client and a user of one tenant never share an identifier, because both appear in the sub claim (RFC 9700
// §4.15). Creating the second of the two is rejected. The rule also applies in every
// tenant that a client is shared with.

// portalClient is the client ID of a tenant's web portal. It is never copied to another tenant, because its
// redirect URIs are specific to the tenant.
const portalClient = "keyraft-portal"

// isClient reports whether the tenant has a client with this ID, including one shared by another tenant.
func (s step) isClient(tenant, id string) bool {
	return s.Client(tenant, id) != nil
}

// isNewSubjectOfClient reports whether a has a pairwise subject identifier that is not yet stored and that
// equals the ID of an OAuth client in the tenant.
func (s step) isNewSubjectOfClient(a *state.Authorization) bool {
	if a.GetSector() == "" || !s.isClient(a.GetTenant(), a.GetSubject()) {
		return false
	}
	return !s.IsSubject(a.GetTenant(), a.GetSubject())
}

// copyableTo returns the listed tenants that client c can be shared with. A tenant qualifies if the client's
// ID is unused there, or if it already has a copy of this client.
func (s step) copyableTo(c *state.Client, tenants []string) []string {
	if c.GetAgent() != nil { // its owner and its end belong to one tenant
		return nil
	}
	var recipients []string
	for _, tenant := range tenants {
		if !s.canCopy(c, []string{tenant}) {
			continue
		}
		if s.Client(tenant, c.GetId()) == nil {
			if s.IsSubject(tenant, c.GetId()) || c.GetId() == portalClient {
				continue
			}
		}
		recipients = append(recipients, tenant)
	}
	return recipients
}
