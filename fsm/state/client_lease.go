package state

// expireClient deletes a client whose time is over, unless it still has a refresh token. now is in Unix seconds.
func (b *Batch) expireClient(key []byte, c *Client, now int64) error {
	for _, id := range c.GetLease().GetFamilies() {
		live, err := b.isFamilyLive(c.GetTenant(), id, now)
		if err != nil {
			return err
		}
		if live {
			// Look again after half of the time that the client is overdue, so that a long grant causes few writes.
			b.queueExpiry(now+1+min((now-c.GetUnusedUntil())/2, 86_400), key)
			return nil
		}
	}
	b.DeleteClient(c.GetTenant(), c.GetId())
	if n := b.RegistrationCount(c.GetTenant()); c.IsCountedAsRegistered() && n > 0 {
		b.PutRegistrations(c.GetTenant(), &Registrations{Clients: n - 1})
	}
	return nil
}

// isFamilyLive reports whether a refresh token family may still be usable. It knows only the common ways in
// which one ends, so it must not decide on access.
func (b *Batch) isFamilyLive(tenant, id string, now int64) (bool, error) {
	f, err := b.RefreshFamily(tenant, id)
	if err != nil || f.GetExpiresAt() <= now {
		return false, err
	}
	a := f.GetAuthorization()
	for _, target := range [...][2]string{{"client", a.GetClientId()}, {"subject", a.GetSubject()}} {
		if r, ok := b.Revocation(tenant, "", target[0], target[1], 0); ok && r.coversToken(f.GetHead(), f.GetCreatedAt()/1000) {
			return false, nil
		}
	}
	if f.GetOffline() || a.GetSession() == "" {
		return true, nil
	}
	session, err := b.Session(tenant, a.GetSession())
	return session.GetExpiresAt() > now, err
}
