package state

import "github.com/keyraft/keyraft/storage"

// The values of API.visibility. The empty string means VisibleToAll.
const (
	VisibleToAll         = "all"
	VisibleToRoles       = "roles"
	VisibleToSubscribers = "subscribers"
)

// IsHidden reports whether some developers may not see the API.
func (a *API) IsHidden() bool { return a.GetVisibility() != "" }

// IsReadableByAll reports whether the catalogue shows the API to people without an account. They never get more than every partner.
func (a *API) IsReadableByAll() bool {
	return a.GetPublicDocs() && !a.IsHidden() && a.IsOpenToPartners() && !a.IsOffline()
}

// HasPublicCatalogue reports whether a tenant shows any API to people without an account. It reads from disk.
func (v *View) HasPublicCatalogue(tenant string) (bool, error) {
	if t := v.Tenant(tenant); t == nil || t.GetDisabled() {
		return false, nil
	}
	names, err := lookUp(v.db.Scan, tenant, apisReadableByAll, 1, "")
	return len(names) > 0, err
}

// APIDocumentation returns what an API's last imported OpenAPI document says, or nil if it has had none. It reads from disk.
func (v *View) APIDocumentation(tenant, api string) (*APIDocumentation, error) {
	return rowAt(v, &APIDocumentation{}, tableAPIDocumentation, tenant, api)
}

// APIDocumentation is like View.APIDocumentation, but sees the batch's own writes.
func (b *Batch) APIDocumentation(tenant, api string) *APIDocumentation {
	return readRecord[APIDocumentation](b, storage.Key(tableAPIDocumentation, tenant, api))
}

// PutAPIDocumentation replaces an API's documentation, unless d is nil.
func (b *Batch) PutAPIDocumentation(api *API, d *APIDocumentation) {
	if d != nil {
		b.set(storage.Key(tableAPIDocumentation, api.GetTenant(), api.GetName()), encode(d), nil)
	}
}

// DeleteAPIDocumentation removes an API's documentation, if it has any.
func (b *Batch) DeleteAPIDocumentation(api *API) {
	b.delete(storage.Key(tableAPIDocumentation, api.GetTenant(), api.GetName()))
}
