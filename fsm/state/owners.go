package state

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// Agents and applications work without a login of their owner, so the leader asks her directory or provider
// whether she is still there (ADR 33).

// keptLoginTime is how much longer an expiring login stays if it is needed for that, in seconds.
const keptLoginTime = 86_400

// ownerIndexes lists the tables whose keys have the tenant, and then an owner after a prefix.
var ownerIndexes = [...]struct {
	table  byte
	prefix string
}{{tableAgentsByOwner, ""}, {tableApplicationsByHolder, HeldByOwner("")}}

// Owners returns the sorted IDs of all who have an agent or an application. Not each is a user's. It reads from disk.
func (v *View) Owners(tenant string) (owners []string, err error) {
	for _, index := range ownerIndexes {
		start := storage.Key(index.table, tenant)
		err := v.db.Scan(start, storage.PrefixEnd(start), func(key, _ []byte) error {
			holder, _, _ := storage.CutString(key[len(start):])
			if owner, ok := strings.CutPrefix(holder, index.prefix); ok && owner != "" {
				owners = append(owners, owner)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners), nil
}

func (b *Batch) isOwner(tenant, user string) bool {
	for _, index := range ownerIndexes {
		if len(must(lastParts(b.w.Scan, index.table, "", 1, tenant, index.prefix+user))) > 0 {
			return true
		}
	}
	return false
}

// LoginToRecheck returns the latest of a user's logins at a provider that has a refresh token, or nil.
func LoginToRecheck(logins []*ProviderLogin, provider string) (latest *ProviderLogin) {
	for _, l := range logins {
		if l.GetProvider() == provider && l.GetRefreshToken() != "" && l.GetIssuedAt() >= latest.GetIssuedAt() {
			latest = l
		}
	}
	return latest
}

// expireProviderLogin deletes a login, unless the rechecks of an owner need it. now is in Unix seconds.
func (b *Batch) expireProviderLogin(l *ProviderLogin, now int64) {
	if !b.isNeededForRechecks(l) {
		b.DeleteProviderLogin(l)
		return
	}
	l.ExpiresAt = now + keptLoginTime
	b.PutProviderLogin(l)
}

func (b *Batch) isNeededForRechecks(l *ProviderLogin) bool {
	if p := b.IdentityProviderByID(l.GetTenant(), l.GetProvider()); p.GetRecheckAfter() == 0 {
		return false
	}
	if !b.isOwner(l.GetTenant(), l.GetUser()) {
		return false
	}
	logins := must(scanRecords[ProviderLogin](b.w.Scan, tableProviderLogins, l.GetTenant(), l.GetUser()))
	return LoginToRecheck(logins, l.GetProvider()).GetId() == l.GetId()
}
