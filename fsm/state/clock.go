package state

import (
	"github.com/keyraft/keyraft/storage"
)

// SetClockBack sets the cluster time to ms, even if ms is earlier. It also corrects the rows on disk whose
// times would otherwise lie in the future: it deletes all sessions and all counts of failed logins, and
// lowers each user's session cutoff to ms. It reads every user, client, credential and consent.
func (b *Batch) SetClockBack(ms int64) {
	b.counters.Clock = ms
	for _, table := range [...]byte{tableSessions, tableSessionsByUser, tableSessionsAtProvider, tableSessionClients, tableAttempts} {
		b.deleteRange([]byte{table}, storage.PrefixEnd([]byte{table}))
	}
	var ahead []*User
	abortOn(b.w.Scan([]byte{tableUsers}, storage.PrefixEnd([]byte{tableUsers}), func(_, value []byte) error {
		u := &User{}
		if err := decode(tableUsers, value, u); err != nil {
			return err
		}
		if u.GetSessionsAfter() > ms {
			ahead = append(ahead, u)
		}
		return nil
	}))
	for _, u := range ahead {
		u.SessionsAfter = ms
		b.PutUser(u, u)
	}
	b.redateProviderRows(ms)
	b.redateEndedLogins(ms)
	b.redateCredentials(ms)
	b.redateClients(ms)
}

// redateClients makes each client older than its next grants, since those from before its creation count as a former client's. For the
// same reason, it deletes the consents from the future.
func (b *Batch) redateClients(ms int64) {
	for _, t := range b.Tenants() {
		var ahead []*Client
		b.EachClient(t.GetId(), func(c *Client) {
			if c.GetCreatedAt() > ms {
				ahead = append(ahead, c)
			}
		})
		for _, c := range ahead {
			c.CreatedAt = ms
			b.PutClient(c)
		}
	}
	for _, c := range must(scanRecords[Consent](b.w.Scan, tableConsents)) {
		if c.GetGrantedAt() > ms {
			b.DeleteConsent(c.GetTenant(), c.GetUser(), c.GetClientId())
		}
	}
}

// redateCredentials moves back what would make a second factor look newer than a login, or a fresh code used.
func (b *Batch) redateCredentials(ms int64) {
	for _, c := range must(scanRecords[Credential](b.w.Scan, tableCredentials)) {
		if max(c.GetCreatedAt(), c.GetUsedAt()) <= ms {
			continue
		}
		c.CreatedAt = min(c.GetCreatedAt(), ms)
		c.UsedAt = min(c.GetUsedAt(), ms)
		if c.GetKind() == KindTOTP {
			c.Counter = min(c.GetCounter(), uint64(ms/1000/TOTPStep))
		}
		b.PutCredential(c)
	}
}

// redateProviderRows moves back what would delay rechecks, or make a provider's events look outdated.
func (b *Batch) redateProviderRows(ms int64) {
	logins := must(scanRecords[ProviderLogin](b.w.Scan, tableProviderLogins))
	accounts := must(scanRecords[ProviderAccount](b.w.Scan, tableProviderAccounts))
	for _, l := range logins {
		if l.GetCheckedAt() > ms || l.GetIssuedAt() > ms/1000 {
			l.CheckedAt = min(l.GetCheckedAt(), ms)
			l.IssuedAt = min(l.GetIssuedAt(), ms/1000)
			b.PutProviderLogin(l)
		}
	}
	for _, a := range accounts {
		if a.GetKnownAt() > ms/1000 {
			a.KnownAt = ms / 1000
			b.ReplaceProviderAccount(nil, a)
		}
	}
}
