package state

import "github.com/keyraft/keyraft/storage"

// Kinds of user credential. The IDs of passkeys and linked external accounts are unique per tenant. Recovery
// codes are a fallback for another second factor and do not count as one on their own.
const (
	KindExternal = "external"
	KindPasskey  = "passkey"
	KindTOTP     = "totp"
	KindRecovery = "recovery"
)

// The timing of TOTP codes (RFC 6238 §5.2, §6).
const (
	TOTPStep  = 30 // seconds
	TOTPDrift = 1  // the steps by which a clock may be off, either way
)

// IsFactor reports whether the credential is a second factor. Recovery codes and linked accounts are not.
func (c *Credential) IsFactor() bool { return c.GetKind() == KindTOTP || c.GetKind() == KindPasskey }

// HasUniqueID reports whether the credential's ID identifies one user in the tenant. This is true for
// passkeys and linked external accounts.
func (c *Credential) HasUniqueID() bool {
	return c.GetKind() == KindPasskey || c.GetKind() == KindExternal
}

// Credential returns one credential of a user, such as a passkey or TOTP secret.
func (v *View) Credential(tenant, user, id string) (*Credential, error) {
	return rowAt(v, &Credential{}, tableCredentials, tenant, user, id)
}

// CredentialsOf returns all credentials of a user, ordered by ID. The number per user is limited.
func (v *View) CredentialsOf(tenant, user string) ([]*Credential, error) {
	return credentialsOf(v.db.Scan, tenant, user)
}

func credentialsOf(scan scanner, tenant, user string) ([]*Credential, error) {
	prefix := storage.Key(tableCredentials, tenant, user)
	var out []*Credential
	err := scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		c := &Credential{}
		if err := decode(tableCredentials, value, c); err != nil {
			return err
		}
		out = append(out, c)
		return nil
	})
	return out, err
}

// UserByPasskey returns the id of the user whose passkey has this id, or "".
func (v *View) UserByPasskey(tenant, passkey string) (string, error) {
	id, err := v.valueAt(storage.Key(tableCredentialsByPasskey, tenant, passkey))
	return string(id), err
}

// Credential returns one credential of a user, or nil if it does not exist.
func (b *Batch) Credential(tenant, user, id string) *Credential {
	return readRecord[Credential](b, storage.Key(tableCredentials, tenant, user, id))
}

// CredentialsOf returns all credentials of a user, including the batch's own writes.
func (b *Batch) CredentialsOf(tenant, user string) []*Credential {
	return must(credentialsOf(b.w.Scan, tenant, user))
}

// UserByPasskey returns the ID of the user who owns the passkey, or "".
func (b *Batch) UserByPasskey(tenant, passkey string) string {
	return b.readString(storage.Key(tableCredentialsByPasskey, tenant, passkey))
}

// PutCredential writes a user's credential. It also indexes passkeys and linked external accounts by ID.
func (b *Batch) PutCredential(c *Credential) {
	b.set(storage.Key(tableCredentials, c.GetTenant(), c.GetUser(), c.GetId()), encode(c), nil)
	if c.HasUniqueID() {
		b.set(storage.Key(tableCredentialsByPasskey, c.GetTenant(), c.GetId()), []byte(c.GetUser()), nil)
	}
	if key := c.keyAtProvider(); key != nil {
		b.set(key, nil, nil)
	}
}

// DeleteCredential removes a user's credential and its index rows.
func (b *Batch) DeleteCredential(c *Credential) {
	b.delete(storage.Key(tableCredentials, c.GetTenant(), c.GetUser(), c.GetId()))
	if c.HasUniqueID() {
		b.delete(storage.Key(tableCredentialsByPasskey, c.GetTenant(), c.GetId()))
	}
	if key := c.keyAtProvider(); key != nil {
		b.delete(key)
	}
}

// DeleteCredentials removes all credentials of a user.
func (b *Batch) DeleteCredentials(tenant, user string) {
	for _, c := range b.CredentialsOf(tenant, user) {
		b.DeleteCredential(c)
	}
}

// DeleteCredentialsAndConsents removes the credentials and the consents of a user.
func (b *Batch) DeleteCredentialsAndConsents(tenant, user string) {
	b.DeleteCredentials(tenant, user)
	if len(must(lastParts(b.w.Scan, tableConsents, "", 1, tenant, user))) == 0 {
		return
	}
	consents := storage.Key(tableConsents, tenant, user)
	b.deleteRange(consents, storage.PrefixEnd(consents))
}
