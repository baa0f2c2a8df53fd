package adminapi

import "github.com/keyraft/keyraft/identity"

// storeRolesByName returns the roles_by_name for a record that replaces old, and reads its roles from claim. sent is the request's.
func storeRolesByName(sent *bool, old identity.RoleRules, claim string) (*bool, error) {
	wanted := isTrue(sent, false)
	switch {
	case claim != "":
		return &wanted, nil
	case wanted && !old.GivesRolesByName(): // removing the claim takes no second change
		return nil, invalidField("roles_claim", "roles_by_name needs the name of the claim with the roles")
	}
	return nil, nil
}

// showRolesByName returns roles_by_name for a response, or nil if it is off.
func showRolesByName(rules identity.RoleRules) *bool {
	if !rules.GivesRolesByName() {
		return nil
	}
	return new(true)
}
