package adminapi

import "github.com/keyraft/keyraft/identity"

// roleReader is an identity provider or a trusted issuer.
type roleReader interface {
	identity.RoleRules
	GetRolesClaim() string
}

// decideRolesByName returns the roles_by_name to store in next, which has none yet and replaces old. sent is the request's.
//
// At feature level 1 the rules alone decide, so it is left out. Only a request that asks for something else gets it, and thus
// the advice to upgrade.
func (r *request) decideRolesByName(sent *bool, old, next roleReader) (*bool, error) {
	wanted := isTrue(sent, false)
	if next.GetRolesClaim() == "" {
		if wanted && !old.GivesRolesByName() {
			return nil, invalidField("roles_claim", "roles_by_name needs the name of the claim with the roles")
		}
		return nil, nil
	}

	asksForChange := sent != nil && wanted != old.GivesRolesByName() && wanted != next.GivesRolesByName()
	if r.view.Counters().Level < 2 && !asksForChange {
		return nil, nil
	}
	return &wanted, nil
}

// showRolesByName returns roles_by_name for a response, or nil if it is off.
func showRolesByName(rules identity.RoleRules) *bool {
	if !rules.GivesRolesByName() {
		return nil
	}
	return new(true)
}
