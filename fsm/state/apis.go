package state

import (
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// VersionedTitle returns what subscribers know an API by, or "" if it has no title. Its versions often share one.
func (a *API) VersionedTitle() string {
	if a.GetTitle() == "" {
		return ""
	}
	return strings.TrimSpace(a.GetTitle() + " " + a.GetVersion())
}

// ExpandedContext returns the API's context with its version, and without a slash at the end.
func (a *API) ExpandedContext() string {
	return strings.TrimSuffix(strings.ReplaceAll(a.GetContext(), "{version}", a.GetVersion()), "/")
}

// API returns one API, or nil.
func (v *View) API(tenant, name string) (*API, error) {
	return rowAt(v, &API{}, tableAPIs, tenant, name)
}

// ListAPIs returns up to limit APIs of a tenant, shortest name first, starting after the given name.
func (v *View) ListAPIs(tenant, after string, limit int) ([]*API, error) {
	return rowsAfter[API](v, tableAPIs, tenant, after, limit)
}

// APINames returns the names of the APIs that have the audience and accept this server's tokens. The audience
// must have the form of oauth.NormalizeAudience. APINames reads only memory.
func (v *View) APINames(tenant, audience string) (names []string) {
	if len(audience) > maxAudience {
		return nil
	}
	prefix := storage.Key(tableAudienceRules, tenant, ruleOfAPI, audience)
	treeOf(v).Root().WalkPrefix(prefix, func(key []byte, _ any) bool {
		if name, _, ok := storage.CutString(key[len(prefix):]); ok {
			names = append(names, name)
		}
		return false
	})
	return names
}

// FindAPIs runs q on the names and contexts of a tenant's APIs. Shorter names come first.
func (v *View) FindAPIs(tenant string, q Query) (found []*API, next string, err error) {
	return findRows[API](v, tableAPIs, tenant, q, q.Search.inFields(&API{}, "name", "context", "title"))
}

// FindAPIsInNameOrder is FindAPIs in alphabetical order.
func (v *View) FindAPIsInNameOrder(tenant string, q Query) (found []*API, next string, err error) {
	order := nameOrder{tableAPIs, tableAPIs, fieldNumber(&API{}, "name")}
	return findInNameOrder[API](v, order, tenant, q, q.Search.inFields(&API{}, "name", "context", "title"))
}

// API returns what gateways have of an API in the database snapshot that l reads, or nil. One in the bin is disabled, so that no other
// API gets its requests.
func (l *Log) API(tenant, name string) (*API, error) {
	t, err := rowIn(l, &Tenant{}, tableTenants, tenant)
	if t == nil || t.GetDeletion() != nil {
		return nil, err
	}
	api, err := rowIn(l, &API{}, tableAPIs, tenant, name)
	if err != nil {
		return nil, err
	}
	if api != nil && !api.GetDeleting() { // gateways hear of a deletion once, before they lose its blocks
		return api, nil
	}

	deleted, err := binEntries(l.rows.Scan, tenant, BinAPI, name)
	return pickEntry(deleted, 0).AsDisabledAPI(), err
}

// API returns an API by name, or nil if it does not exist. It sees the batch's own writes.
func (b *Batch) API(tenant, name string) *API {
	return readRecord[API](b, storage.Key(tableAPIs, tenant, name))
}

// PutAPI writes an API and its key manager references. old is the previous record, or nil.
func (b *Batch) PutAPI(old, a *API) {
	b.releaseAPI(old)
	b.indexAudiences(old, a)
	b.indexScopes(old, a)
	b.indexBroughtAudiences(old, a)
	b.set(storage.Key(tableAPIs, a.GetTenant(), a.GetName()), encode(a), nil)
	for _, m := range a.GetKeyManagers() {
		b.UseKeyManager(m.GetId(), UseAPI, a.GetTenant(), a.GetName())
	}
}

// DeleteAPI removes an API.
func (b *Batch) DeleteAPI(a *API) {
	b.releaseAPI(a)
	b.indexAudiences(a, nil)
	b.indexScopes(a, nil)
	b.indexBroughtAudiences(a, nil)
	b.delete(storage.Key(tableAPIs, a.GetTenant(), a.GetName()))
}

func (b *Batch) releaseAPI(a *API) {
	for _, m := range a.GetKeyManagers() {
		b.ReleaseKeyManager(m.GetId(), UseAPI, a.GetTenant(), a.GetName())
	}
}
