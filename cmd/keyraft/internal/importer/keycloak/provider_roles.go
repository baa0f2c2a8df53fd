package keycloak

import "slices"

// findMappedRoles returns the names here of those of a user's roles that a mapper of the provider gives. Keycloak does not record
// who gave a role, so one that a mapper names counts as the provider's.
func (k *converter) findMappedRoles(u *realmUser, provider string) []string {
	var mapped, own []roleRef
	for _, ref := range refsOf(u.RealmRoles, u.ClientRoles) {
		if k.isMappedRole(ref, provider) {
			mapped = append(mapped, ref)
		} else {
			own = append(own, ref)
		}
	}

	kept := k.nameRoles(own) // a composite of hers may contain one too
	return slices.DeleteFunc(k.nameRoles(mapped), func(name string) bool { return slices.Contains(kept, name) })
}

func (k *converter) isMappedRole(ref roleRef, provider string) bool {
	for _, m := range k.realm.IdentityProviderMappers {
		if m.IdentityProviderAlias == provider && k.findRole(m.Config.Text("role")) == ref {
			return true
		}
	}
	return false
}
