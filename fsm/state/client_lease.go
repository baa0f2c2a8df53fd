package state

// expireClient deletes a client whose time is over, unless it still has a refresh token. now is in Unix seconds.
func (b *Batch) expireClient(key []byte, c *Client, now int64) {
	for _, id := range c.GetLease().GetFamilies() {
		if b.isFamilyLive(c.GetTenant(), id, now) {
			// Look again after half of the time that the client is overdue, so that a long grant causes few writes.
			b.queueExpiry(now+1+min((now-c.GetUnusedUntil())/2, 86_400), key)
			return
		}
	}
	b.DeleteClient(c.GetTenant(), c.GetId())
	if n := b.RegistrationCount(c.GetTenant()); c.IsCountedAsRegistered() && n > 0 {
		b.PutRegistrations(c.GetTenant(), &Registrations{Clients: n - 1})
	}
}

// isFamilyLive reports whether a refresh token family may still be usable. It knows only the common ways in
// which one ends, so it must not decide on access.
func (b *Batch) isFamilyLive(tenant, id string, now int64) bool {
	f := b.RefreshFamily(tenant, id)
	if f.GetExpiresAt() <= now {
		return false
	}
	a := f.GetAuthorization()
	for _, target := range [...][2]string{{"client", a.GetClientId()}, {"subject", a.GetSubject()}} {
		if r := b.Revocation(tenant, "", target[0], target[1], 0); r.coversToken(f.GetHead(), f.GetCreatedAt()/1000) {
			return false
		}
	}
	if f.GetOffline() || a.GetSession() == "" {
		return true
	}
	session := b.Session(tenant, a.GetSession())
	return session.GetExpiresAt() > now
}
