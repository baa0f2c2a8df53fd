package state

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// RecordName returns the name that identifies the record, which is its iss unless it was given another. Subjects
// and issued tokens belong to this name, since several records may have one iss (ADR 34).
func (i *TrustedIssuer) RecordName() string { return cmp.Or(i.GetName(), i.GetIssuer()) }

// HasRuleFor reports whether a rule of the issuer's client_mapping names a client ID.
func (i *TrustedIssuer) HasRuleFor(client string) bool {
	return slices.ContainsFunc(i.GetClientMapping(), func(r *ClientRule) bool { return r.GetClientId() == client })
}

// DeletedClientID returns what stands for a deleted client in a trusted issuer. No client can have it as its ID.
func DeletedClientID(id string) string {
	const shown = 200 // bytes; the result must still be a valid name
	return "deleted/" + id[:min(len(id), shown)]
}

// TrustedIssuer returns a tenant's trusted issuer by its RecordName. The comparison is exact.
func (v *View) TrustedIssuer(tenant, name string) *TrustedIssuer {
	return getRecord[*TrustedIssuer](v, storage.Key(tableTrustedIssuers, tenant, name))
}

// TrustedIssuersOf returns the tenant's records for an iss value, enabled or not.
func (v *View) TrustedIssuersOf(tenant, iss string) (records []*TrustedIssuer) {
	eachRecord(v, storage.Key(tableTrustedIssuers, tenant), func(i *TrustedIssuer) bool {
		if i.GetIssuer() == iss {
			records = append(records, i)
		}
		return true
	})
	return records
}

// HasTrustedIssuer reports whether the tenant has a record for an iss value.
func (v *View) HasTrustedIssuer(tenant, iss string) bool {
	return len(v.TrustedIssuersOf(tenant, iss)) > 0
}

// TrustedIssuers returns a tenant's trusted issuers, shortest name first.
func (v *View) TrustedIssuers(tenant string) []*TrustedIssuer {
	return allRecords[*TrustedIssuer](v, storage.Key(tableTrustedIssuers, tenant))
}

// PutTrustedIssuer writes one trusted issuer.
func (b *Batch) PutTrustedIssuer(i *TrustedIssuer) {
	b.put(storage.Key(tableTrustedIssuers, i.GetTenant(), i.RecordName()), i)
}

// DeleteTrustedIssuer removes one trusted issuer.
func (b *Batch) DeleteTrustedIssuer(tenant, name string) {
	b.delete(storage.Key(tableTrustedIssuers, tenant, name))
}
