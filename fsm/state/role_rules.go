package state

import "strings"

// mappedSource ends the RoleSource of a provider without roles_by_name, for which the first rule replaces the roles by name.
const mappedSource = ", mapped"

// RoleSource describes how a provider, which may be nil, reads its users' roles. It is "" if it reads none.
func (p *IdentityProvider) RoleSource() string {
	source := p.GetRolesClaim()
	if source == "email" && p.GetTrustEmail() {
		source += ", unverified"
	}
	if len(p.GetRoleMapping()) > 0 && p.RolesByName == nil {
		source += mappedSource
	}
	return source
}

// ReadsRolesAs reports whether a provider, which may be nil, still reads roles as it did when it had this RoleSource.
func (p *IdentityProvider) ReadsRolesAs(source string) bool {
	if p != nil && p.RolesByName != nil {
		source = strings.TrimSuffix(source, mappedSource)
	}
	return source != "" && p.RoleSource() == source
}

// GivesRolesByName reports whether each role in the provider's claim gives the role of that name. p may be nil.
func (p *IdentityProvider) GivesRolesByName() bool {
	return p.GetRolesClaim() != "" && givesByName(p.RolesByName, p.GetRoleMapping())
}

// GivesRolesByName reports whether each role in the issuer's claim gives the role of that name. i may be nil.
func (i *TrustedIssuer) GivesRolesByName() bool {
	return i.GetRolesClaim() != "" && givesByName(i.RolesByName, i.GetRoleMapping())
}

func givesByName(setting *bool, mapping []*ClaimMapping) bool {
	if setting == nil {
		return len(mapping) == 0
	}
	return *setting
}
