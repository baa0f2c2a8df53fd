package state

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// IdentityProvider returns a tenant's external identity provider by name.
func (v *View) IdentityProvider(tenant, name string) *IdentityProvider {
	return getRecord[*IdentityProvider](v, storage.Key(tableIdentityProviders, tenant, name))
}

// IdentityProviders returns a tenant's identity providers in the order shown on the login page.
func (v *View) IdentityProviders(tenant string) []*IdentityProvider {
	list := allRecords[*IdentityProvider](v, storage.Key(tableIdentityProviders, tenant))
	slices.SortStableFunc(list, func(a, b *IdentityProvider) int { return cmp.Compare(a.GetOrder(), b.GetOrder()) })
	return list
}

// IdentityProviderByID returns a tenant's identity provider by the ID that user records refer to.
func (v *View) IdentityProviderByID(tenant, id string) *IdentityProvider {
	list := v.IdentityProviders(tenant)
	i := slices.IndexFunc(list, func(p *IdentityProvider) bool { return p.GetId() == id })
	if i < 0 {
		return nil
	}
	return list[i]
}

// PutIdentityProvider writes one provider.
func (b *Batch) PutIdentityProvider(p *IdentityProvider) {
	b.put(storage.Key(tableIdentityProviders, p.GetTenant(), p.GetName()), p)
}

// DeleteIdentityProvider removes one provider.
func (b *Batch) DeleteIdentityProvider(tenant, name string) {
	b.delete(storage.Key(tableIdentityProviders, tenant, name))
}

// ServiceProvider returns a SAML service provider by its exact entity ID.
func (v *View) ServiceProvider(tenant, entity string) *ServiceProvider {
	return getRecord[*ServiceProvider](v, storage.Key(tableServiceProviders, tenant, entity))
}

// ServiceProviders returns a tenant's SAML service providers, shortest entity ID first.
func (v *View) ServiceProviders(tenant string) []*ServiceProvider {
	return allRecords[*ServiceProvider](v, storage.Key(tableServiceProviders, tenant))
}

// PutServiceProvider writes a SAML service provider.
func (b *Batch) PutServiceProvider(p *ServiceProvider) {
	b.put(storage.Key(tableServiceProviders, p.GetTenant(), p.GetEntityId()), p)
}

// DeleteServiceProvider removes a SAML service provider.
func (b *Batch) DeleteServiceProvider(tenant, entity string) {
	b.delete(storage.Key(tableServiceProviders, tenant, entity))
}

// EachIdentityProvider calls fn for the identity providers of all tenants, until it returns false.
func (v *View) EachIdentityProvider(fn func(*IdentityProvider) bool) {
	eachRecord(v, storage.Key(tableIdentityProviders), fn)
}
