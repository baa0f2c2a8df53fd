package state

import (
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// Limits on a consent: items per list, and total bytes.
const (
	MaxConsentItems = 256
	maxConsentText  = 64 << 10
)

// ScopesFor returns the scopes that the consent covers in a grant that has authorization_details, or has none.
func (x *Consent) ScopesFor(hasDetails bool) []string {
	scopes := slices.Clip(x.GetScopes())
	for _, scope := range x.GetScopesWithDetails() {
		if hasDetails && !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// FitsLimits reports whether a consent is within the size limits.
func (x *Consent) FitsLimits() bool {
	size := 0
	for _, list := range [][]string{x.GetScopes(), x.GetScopesWithDetails(), x.GetResources(), x.GetClaims()} {
		if len(list) > MaxConsentItems {
			return false
		}
		for _, text := range list {
			size += len(text)
		}
	}
	return size <= maxConsentText
}

// Consent returns a user's consent for a client.
func (v *View) Consent(tenant, user, client string) (*Consent, error) {
	return rowAt(v, &Consent{}, tableConsents, tenant, user, client)
}

// ValidConsent returns a user's consent for a client. It ignores a consent that was given to an earlier,
// deleted client with the same ID.
func (v *View) ValidConsent(tenant, user, client string) (*Consent, error) {
	c, err := v.Consent(tenant, user, client)
	if c == nil || err != nil {
		return nil, err
	}

	isOfFormerClient, err := v.IsClientNewer(tenant, client, c.GetGrantedAt(), c.GetGeneration())
	if err != nil {
		return nil, err
	}
	if isOfFormerClient {
		return nil, nil
	}
	return c, nil
}

// ConsentsOf returns a page of the IDs of the clients that a user has given consent to. It leaves out clients
// that were deleted since.
func (v *View) ConsentsOf(tenant, user, after string, limit int) ([]string, error) {
	var current []string
	for {
		ids, err := v.lastParts(tableConsents, after, limit-len(current), tenant, user)
		if err != nil || len(ids) == 0 {
			return current, err
		}
		for _, id := range ids {
			if v.Client(tenant, id) == nil {
				continue
			}
			consent, err := v.ValidConsent(tenant, user, id)
			if err != nil {
				return nil, err
			}
			if consent != nil {
				current = append(current, id)
			}
		}
		after = ids[len(ids)-1]
	}
}

// Consent returns a user's consent for a client, or nil if there is none.
func (b *Batch) Consent(tenant, user, client string) *Consent {
	return readRecord[Consent](b, storage.Key(tableConsents, tenant, user, client))
}

// PutConsent writes a user's consent for a client.
func (b *Batch) PutConsent(c *Consent) {
	b.set(storage.Key(tableConsents, c.GetTenant(), c.GetUser(), c.GetClientId()), encode(c), nil)
}

// DeleteConsent removes a user's consent for a client.
func (b *Batch) DeleteConsent(tenant, user, client string) {
	b.delete(storage.Key(tableConsents, tenant, user, client))
}

// maxPrunedConsents limits the work of one PruneConsents.
const maxPrunedConsents = 4096

// PruneConsents removes a user's consents for clients that no longer exist.
func (b *Batch) PruneConsents(tenant, user string) {
	for _, id := range must(lastParts(b.w.Scan, tableConsents, "", maxPrunedConsents, tenant, user)) {
		if b.Client(tenant, id) == nil {
			b.DeleteConsent(tenant, user, id)
		}
	}
}
