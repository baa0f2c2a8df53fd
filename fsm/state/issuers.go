package state

import "github.com/keyraft/keyraft/storage"

// TrustedIssuer returns a tenant's trusted issuer by its iss value. The comparison is exact.
func (v *View) TrustedIssuer(tenant, issuer string) (*TrustedIssuer, bool) {
	return getRecord[*TrustedIssuer](v, storage.Key(tableTrustedIssuers, tenant, issuer))
}

// TrustedIssuers returns a tenant's trusted issuers, shortest iss value first.
func (v *View) TrustedIssuers(tenant string) []*TrustedIssuer {
	return allRecords[*TrustedIssuer](v, storage.Key(tableTrustedIssuers, tenant))
}

// PutTrustedIssuer writes one trusted issuer.
func (b *Batch) PutTrustedIssuer(i *TrustedIssuer) {
	b.put(storage.Key(tableTrustedIssuers, i.GetTenant(), i.GetIssuer()), i)
}

// DeleteTrustedIssuer removes one trusted issuer.
func (b *Batch) DeleteTrustedIssuer(tenant, issuer string) {
	b.delete(storage.Key(tableTrustedIssuers, tenant, issuer))
}
