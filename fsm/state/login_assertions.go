package state

import (
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// endedLogins is the kind of a Deletion whose ID is a LogoutMarker or an UnlinkingMarker. Unlike their revocations, it lies only on
// disk, so it can stay for as long as a provider may assert an old login (ADR 77).
const endedLogins = "ended logins"

// TakesAssertions reports whether any client may present login assertions of the provider, which may be nil.
func (p *IdentityProvider) TakesAssertions() bool { return len(p.GetAssertionClients()) > 0 }

// TakesAssertionsOf reports whether the provider lists a client. An administrator must have approved that, or somebody could register
// a listed ID that has no client yet.
func (p *IdentityProvider) TakesAssertionsOf(c *Client) bool {
	return slices.Contains(p.GetAssertionClients(), c.GetId()) && c.IsApproved()
}

// LoginsEndedAt returns the latest time up to which the logins with one of these markers have ended, in Unix seconds, or 0. It reads
// from disk.
func (v *View) LoginsEndedAt(tenant string, markers []string) (at int64, err error) {
	for _, marker := range markers {
		d, err := v.Deletion(tenant, endedLogins, marker)
		if err != nil {
			return 0, err
		}
		at = max(at, d.GetLoginsBefore())
	}
	return at, nil
}

// NoteEndedLogins remembers, until a time, that the logins with this marker have ended up to at. Both are Unix seconds.
func (b *Batch) NoteEndedLogins(tenant, marker string, at, until int64) {
	old := b.Deletion(tenant, endedLogins, marker)
	row := &Deletion{LoginsBefore: max(at, old.GetLoginsBefore()), ExpiresAt: max(until, old.GetExpiresAt())}
	b.PutDeletion(tenant, endedLogins, marker, row)
}

// redateEndedLogins keeps the logins after a reset of the clock from counting as ended.
func (b *Batch) redateEndedLogins(ms int64) {
	type row struct {
		key  []byte
		note *Deletion
	}
	var ahead []row
	abortOn(b.w.Scan([]byte{tableDeletions}, storage.PrefixEnd([]byte{tableDeletions}), func(key, value []byte) error {
		d := &Deletion{}
		err := decode(tableDeletions, value, d)
		if d.GetLoginsBefore() > ms/1000 {
			ahead = append(ahead, row{slices.Clone(key), d})
		}
		return err
	}))

	for _, r := range ahead {
		r.note.LoginsBefore = ms / 1000
		b.set(r.key, encode(r.note), nil)
	}
}
