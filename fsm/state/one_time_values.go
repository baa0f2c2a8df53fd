package state

import "github.com/keyraft/keyraft/storage"

// KerberosKind is the kind of one-time value for Kerberos authenticators. They are used up in all tenants at once, because
// tenants on one host name accept the same tickets.
const KerberosKind = "kerberos authenticator"

func consumedKey(tenant, kind, id string) []byte {
	if kind == KerberosKind {
		tenant = GlobalTenant
	}
	return storage.Key(tableConsumed, tenant, kind, id)
}

// ConsumedValue returns the record of a used one-time value, or nil.
func (v *View) ConsumedValue(tenant, kind, id string) (*Consumed, error) {
	return rowAt(v, &Consumed{}, tableConsumed, tenant, kind, id)
}

// IsConsumed reports whether a one-time value has been used.
func (v *View) IsConsumed(tenant, kind, id string) (bool, error) {
	row, err := v.valueAt(storage.Key(tableConsumed, tenant, kind, id))
	return row != nil, err
}

// ConsumedValue returns the record of a used one-time value, or nil if the value is unused.
func (b *Batch) ConsumedValue(tenant, kind, id string) *Consumed {
	return readRecord[Consumed](b, consumedKey(tenant, kind, id))
}

// PutConsumed records a one-time value as used, until it has expired.
func (b *Batch) PutConsumed(tenant, kind, id string, c *Consumed) {
	key := consumedKey(tenant, kind, id)
	b.set(key, encode(c), nil)
	b.queueExpiry(c.GetExpiresAt(), key)
}
