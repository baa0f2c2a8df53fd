package fsm

import (
	"github.com/keyraft/keyraft/fsm/state"
)

// A client and a user of one tenant never share an identifier, because both appear in the sub claim (RFC 9700
// §4.15). Since feature level 2, creating the second of the two is rejected. The rule also applies in every
// tenant that a client is shared with.

// portalClient is the client ID of a tenant's web portal. It is never copied to another tenant, because its
// redirect URIs are specific to the tenant.
const portalClient = "keyraft-portal"

// isSubject reports whether id is a user ID or pairwise subject in the tenant. It always returns false until
// the cluster is upgraded to feature level 2, which introduced this check.
func (s step) isSubject(tenant, id string) (bool, error) {
	if !s.atLevel(2) {
		return false, nil
	}
	return s.IsSubject(tenant, id)
}

// isClient reports whether the tenant has a client with this ID, including one shared by another tenant. It
// always returns false until the cluster is upgraded to feature level 2, which introduced this check.
func (s step) isClient(tenant, id string) bool {
	if !s.atLevel(2) {
		return false
	}
	_, ok := s.Client(tenant, id)
	return ok
}

// isNewSubjectOfClient reports whether a has a pairwise subject identifier that is not yet stored and that
// equals the ID of an OAuth client in the tenant.
func (s step) isNewSubjectOfClient(a *state.Authorization) (bool, error) {
	if a.GetSector() == "" || !s.isClient(a.GetTenant(), a.GetSubject()) {
		return false, nil
	}
	known, err := s.isSubject(a.GetTenant(), a.GetSubject())
	return !known, err
}

// copyableTo returns the listed tenants that client c can be shared with. A tenant qualifies if the client's
// ID is unused there, or if it already has a copy of this client.
func (s step) copyableTo(c *state.Client, tenants []string) ([]string, error) {
	if c.GetAgent() != nil { // its owner and its end belong to one tenant
		return nil, nil
	}
	var recipients []string
	for _, tenant := range tenants {
		if !s.canCopy(c, []string{tenant}) {
			continue
		}
		// An existing copy always stays, because it may predate this rule.
		if _, ok := s.Client(tenant, c.GetId()); !ok && s.atLevel(2) {
			taken, err := s.isSubject(tenant, c.GetId())
			if err != nil {
				return nil, err
			}
			if taken || c.GetId() == portalClient {
				continue
			}
		}
		recipients = append(recipients, tenant)
	}
	return recipients, nil
}
