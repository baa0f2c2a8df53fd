package state

import "github.com/keyraft/keyraft/storage"

// InitialAccessToken returns one initial access token.
func (v *View) InitialAccessToken(tenant, id string) *InitialAccessToken {
	return getRecord[*InitialAccessToken](v, storage.Key(tableInitialAccessTokens, tenant, id))
}

// InitialAccessTokens returns a tenant's initial access tokens, ordered by ID.
func (v *View) InitialAccessTokens(tenant string) []*InitialAccessToken {
	return allRecords[*InitialAccessToken](v, storage.Key(tableInitialAccessTokens, tenant))
}

// RegistrationCount returns the number of self-registered clients in a tenant.
func (v *View) RegistrationCount(tenant string) uint64 {
	r := getRecord[*Registrations](v, storage.Key(tableRegistrations, tenant))
	return r.GetClients()
}

// PutInitialAccessToken writes an initial access token and schedules its expiry.
func (b *Batch) PutInitialAccessToken(t *InitialAccessToken) {
	key := storage.Key(tableInitialAccessTokens, t.GetTenant(), t.GetId())
	b.put(key, t)
	b.queueExpiry(t.GetExpiresAt(), key)
}

// DeleteInitialAccessToken removes one token.
func (b *Batch) DeleteInitialAccessToken(tenant, id string) {
	b.delete(storage.Key(tableInitialAccessTokens, tenant, id))
}

// PutRegistrations writes how many clients of a tenant have registered themselves.
func (b *Batch) PutRegistrations(tenant string, r *Registrations) {
	b.put(storage.Key(tableRegistrations, tenant), r)
}
