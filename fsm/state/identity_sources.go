package state

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/storage"
)

// deletedProvider is the ID of no provider.
const deletedProvider = "deleted"

// IdentitySourceOf returns the ID of the directory, realm or identity provider that the user's account belongs to, or "" if it is
// the built-in store's. Such an account has no password here, and all that its user has made ends with that source (ADR 32).
func (v *View) IdentitySourceOf(u *User) string {
	if u.GetScim().GetProvider() == "" {
		return u.GetStore()
	}
	if p := v.IdentityProvider(u.GetTenant(), u.GetScim().GetProvider()); p != nil {
		return p.GetId()
	}
	return deletedProvider
}

// HasIdentitySource reports whether View.IdentitySourceOf names one.
func (u *User) HasIdentitySource() bool { return u.GetStore() != "" || u.GetScim().GetProvider() != "" }

// IsActive reports whether the user exists, and neither she nor her identity source is disabled.
func (v *View) IsActive(u *User) bool {
	lostSource := u.HasIdentitySource() && !v.isProviderEnabled(u.GetTenant(), v.IdentitySourceOf(u))
	return u != nil && !u.GetDisabled() && !lostSource
}

// LinkedAccountID returns the ID of the credential that links a provider's subject to a user. The same account always
// gives the same ID, so it cannot be linked to two users of a tenant. The dot keeps it apart from the IDs of passkeys, which
// their users choose.
func LinkedAccountID(provider, subject string) string {
	sum := sha256.Sum256([]byte("external\x00" + strconv.Itoa(len(provider)) + ":" + provider + subject))
	return "x." + base64.RawURLEncoding.EncodeToString(sum[:])
}

// LinkedAccount names an account at an identity provider. As JSON, it is the Public of a credential of KindExternal.
type LinkedAccount struct {
	Provider string `json:"provider"` // the ID
	Subject  string `json:"subject"`
}

// LinkedAccount returns the account that a credential links to its user. It is empty for other kinds of credential.
func (c *Credential) LinkedAccount() (link LinkedAccount) {
	if c.GetKind() != KindExternal || json.Unmarshal(c.GetPublic(), &link) != nil {
		return LinkedAccount{}
	}
	return link
}

// indexStore updates the index of UsersOfStore when a user changes from old to next. Either may be nil.
func (b *Batch) indexStore(old, next *User) {
	if old.GetStore() == next.GetStore() {
		return
	}
	if old.GetStore() != "" {
		b.delete(storage.Key(tableUsersByStore, old.GetTenant(), old.GetStore(), old.GetId(), ""))
	}
	if next.GetStore() != "" {
		b.set(storage.Key(tableUsersByStore, next.GetTenant(), next.GetStore(), next.GetId(), ""), nil, nil)
	}
}

// keyAtProvider returns the row by which UsersOfStore finds the user of a link, or nil for other kinds of credential.
func (c *Credential) keyAtProvider() []byte {
	provider := c.LinkedAccount().Provider
	if provider == "" {
		return nil
	}
	return storage.Key(tableUsersByStore, c.GetTenant(), provider, c.GetUser(), c.GetId())
}

// UsersOfStore returns up to limit IDs, in order and after the given one, of the users who come from the identity provider,
// directory or realm with this ID, or are linked to it. Only an empty result is the end. It reads only keys.
func (v *View) UsersOfStore(tenant, store, after string, limit int) ([]string, error) {
	ids, err := v.lastParts(tableUsersByStore, after, limit, tenant, store)
	return slices.Compact(ids), err
}

// Prefixes and values of User.DisabledBy.
const (
	ByAdministrator = "administrator"
	ByScim          = "scim "     // and the ID of the source's user who was deactivated
	ByProvider      = "provider " // and the ID of an identity provider or a directory
	// ByNotJoined is the author if an account was disabled because no SCIM source had joined it. A source undoes that by joining it.
	ByNotJoined = ByScim + "not joined"
)

// IsDisabledBy reports whether this author has disabled the user.
func (u *User) IsDisabledBy(author string) bool { return slices.Contains(u.GetDisabledBy(), author) }

// SetDisabledBy adds or removes the disabling of one author. The user is enabled once none is left.
func (u *User) SetDisabledBy(author string, isDisabled bool) {
	if u.IsDisabledBy(author) == isDisabled {
		return
	}
	u.DisabledBy = slices.DeleteFunc(u.DisabledBy, func(other string) bool { return other == author })
	if isDisabled {
		u.DisabledBy = append(u.DisabledBy, author)
	}
	u.Disabled = len(u.DisabledBy) > 0
}
