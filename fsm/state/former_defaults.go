package state

import (
	"slices"
	"strings"
)

// A record from feature level 1 lacks some members, and then means what was the default there. Level 3 writes these defaults into the
// records. Only this file knows them, for a replay and for a cluster at level 2.

// isOpenUnnamed reports whether the API is open without naming to whom. It then admits partners, and the clients of the key managers
// from level 1.
func (a *API) isOpenUnnamed() bool { return a.IsOpen() && a.GetOpenTo() == nil }

// IsOpenToPartners reports whether partners may find the API and ask for it, and call it if it is open.
func (a *API) IsOpenToPartners() bool { return a.GetPartners() || a.isOpenUnnamed() }

// OpenToOf returns the key managers whose every client may call an open API, and nil for any other API. Do not modify the result.
func (v *View) OpenToOf(a *API) *OpenTo {
	if !a.isOpenUnnamed() {
		return a.GetOpenTo()
	}
	return a.openToAmong(v.KeyManagers(a.GetTenant()))
}

func (a *API) openToAmong(managers []*KeyManager) *OpenTo {
	named := &OpenTo{}
	for _, m := range managers {
		if m.GetId() != 0 && !m.GetNamedOnly() && a.Accepts(m.GetId()) {
			named.KeyManagers = append(named.KeyManagers, &KeyManagerRef{Name: m.GetName(), Id: m.GetId()})
		}
	}
	return named
}

// SpellLike leaves out of next what old leaves out, if that means the same. Otherwise a write that changes nothing would make a draft,
// or discard one. old may be nil.
func (v *View) SpellLike(old, next *API, byDeveloper bool) {
	switch {
	case !old.isOpenUnnamed() || !next.GetPartners():
	case !next.IsOpen():
		if byDeveloper && !next.GetPublicDocs() { // her closing must not wait for a permission that she has not asked for
			next.Partners = old.GetPartners()
		}
	case slices.Equal(next.GetOpenTo().sortedIDs(), next.openToAmong(v.KeyManagers(next.GetTenant())).sortedIDs()):
		next.OpenTo = nil
		next.Partners = old.GetPartners()
	}
}

func (o *OpenTo) sortedIDs() (ids []uint64) {
	for _, ref := range o.GetKeyManagers() {
		ids = append(ids, ref.GetId())
	}
	slices.Sort(ids)
	return ids
}

// WriteOutAPI makes an API and its draft name whom they admit, and reports whether that has changed a. a may be nil.
func (b *Batch) WriteOutAPI(a *API) (isChanged bool) {
	for _, version := range []*API{a, a.GetDraft()} {
		if version.isOpenUnnamed() {
			// A key manager in the bin counts again if it comes back.
			version.OpenTo = version.openToAmong(append(b.KeyManagers(a.GetTenant()), b.keyManagersInBin(a.GetTenant())...))
			version.Partners = true
			isChanged = true
		}
	}
	return isChanged
}

// keyManagersInBin is like KeyManagers for the deleted ones.
func (b *Batch) keyManagersInBin(tenant string) (deleted []*KeyManager) {
	for _, owner := range slices.Compact([]string{tenant, GlobalTenant}) {
		for _, e := range must(scanRecords[BinEntry](b.w.Scan, tableBin, owner, BinKeyManager)) {
			if owner == tenant || e.GetKeyManager().GetGlobal() {
				deleted = append(deleted, e.GetKeyManager())
			}
		}
	}
	return deleted
}

// GivesRolesByName reports whether each role in the provider's claim gives the role of that name. p may be nil.
func (p *IdentityProvider) GivesRolesByName() bool {
	return p.GetRolesClaim() != "" && givesByName(p.RolesByName, p.GetRoleMapping())
}

// GivesRolesByName reports whether each role in the issuer's claim gives the role of that name. i may be nil.
func (i *TrustedIssuer) GivesRolesByName() bool {
	return i.GetRolesClaim() != "" && givesByName(i.RolesByName, i.GetRoleMapping())
}

// givesByName reads roles_by_name. Without it, the first rule replaces the roles by name.
func givesByName(setting *bool, mapping []*ClaimMapping) bool {
	if setting == nil {
		return len(mapping) == 0
	}
	return *setting
}

// WriteOutRolesByName sets roles_by_name to what its absence means, and reports whether that has changed p. p may be nil.
func (p *IdentityProvider) WriteOutRolesByName() bool {
	if p.GetRolesClaim() == "" || p.RolesByName != nil {
		return false
	}
	p.RolesByName = new(p.GivesRolesByName())
	return true
}

// WriteOutRolesByName sets roles_by_name to what its absence means, and reports whether that has changed i.
func (i *TrustedIssuer) WriteOutRolesByName() bool {
	if i.GetRolesClaim() == "" || i.RolesByName != nil {
		return false
	}
	i.RolesByName = new(i.GivesRolesByName())
	return true
}

// mappedSource ends the RoleSource of a provider with rules, but without roles_by_name. Users keep it until their next login.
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

// refusesRolesByName reports whether a provider is set to give no roles by name. Without the setting, ReadsRolesAs tells.
func (p *IdentityProvider) refusesRolesByName() bool {
	return p.RolesByName != nil && !p.GetRolesByName()
}

// MayLackSecretMarker reports whether a token from this second may be from level 1, where no token named its client's secret.
func (v *View) MayLackSecretMarker(issuedAt int64) bool {
	return issuedAt <= v.Cluster().GetLevel2At()/1000
}
