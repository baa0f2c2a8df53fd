package state

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// Lifetimes in seconds. The state machine computes stored values from them, so all nodes must agree on them.
// Changing one requires a new cluster feature level.
const (
	// DefaultLifetime is the lifetime of an access token if neither its client nor its tenant
	// sets one.
	DefaultLifetime = 3600
	// MaxLoginTime is the longest that a login takes at a provider and then waits for a second factor, with a margin.
	MaxLoginTime = 2700
	// DefaultSessionLifetime and DefaultSessionIdle apply to login sessions unless their tenant has its own values.
	DefaultSessionLifetime = 12 * 3600
	DefaultSessionIdle     = 2 * 3600
	// MaxSessionLifetime limits both settings.
	MaxSessionLifetime = 3650 * 86_400
	// RevocationGrace is how long a revocation is stored after the last token that it covers
	// has expired. It allows for clocks that differ by up to a minute in either direction.
	// Gateways rely on half of it (wire.RevocationRetention).
	RevocationGrace = 120
	// MaxSignalLead is how far the clock of an issuer that ends its own tokens or logins may be ahead.
	MaxSignalLead = 300
	// DefaultAssertionLifetime and MaxAssertionLifetime limit how long a trusted issuer's token may be valid. A
	// token that is issued for it ends with it.
	DefaultAssertionLifetime = 3600
	MaxAssertionLifetime     = 86_400
)

// PollRepeatWindow is how long after a device or CIBA poll another one counts as the same, in milliseconds.
const PollRepeatWindow = 1000

// SessionLifetime returns how long a login session that begins now lasts at most, in seconds.
func (t *Tenant) SessionLifetime() int64 {
	return cmp.Or(t.GetSettings().GetSessionLifetime(), DefaultSessionLifetime)
}

// Values of a tenant's remember_me.
const (
	RememberAsk    = "ask"    // the login page has a checkbox
	RememberAlways = "always" // also after a login at a provider
)

// SessionIdle returns how long a browser stays signed in without a visit or a refresh, in seconds.
func (t *Tenant) SessionIdle() int64 {
	return cmp.Or(t.GetSettings().GetSessionIdleLifetime(), DefaultSessionIdle)
}

// IsUseDue reports whether a session's use at now should be recorded, given the last recorded one. Both are Unix seconds.
// Recording only a few uses for each idle limit saves writes.
func (t *Tenant) IsUseDue(last, now int64) bool { return now-last > t.SessionIdle()/8 }

// LongestSessionLifetime is SessionLifetime for any session, also one that began under earlier settings.
func (t *Tenant) LongestSessionLifetime() int64 {
	return max(DefaultSessionLifetime, t.SessionLifetime(), t.GetLongestSession())
}

// RevocationExpiry returns when a revocation may be deleted, given the time of the revocation
// and the longest lifetime of the tokens that it covers. All values are in seconds.
func RevocationExpiry(now, longestLifetime int64) int64 {
	return now + longestLifetime + RevocationGrace
}

// LongestLifetime returns the longest lifetime that a token of client c can have, in seconds.
// It includes tokens that were issued under earlier settings. If c is nil, only the tenant counts.
func LongestLifetime(t *Tenant, c *Client) int64 {
	return max(DefaultLifetime,
		t.GetLongestLifetime(), t.GetSettings().GetAccessTokenLifetime(), t.GetSettings().GetUserAccessTokenLifetime(),
		c.GetLongestLifetime(), c.GetAccessTokenLifetime(), c.GetUserAccessTokenLifetime(), c.GetRefreshTokenLifetime(),
		c.GetIdTokenLifetime())
}

// UpdateLongestLifetime records in c the longest lifetime that the client's tokens can have, including tokens
// issued under earlier settings. old is the previous client record, or nil.
func (c *Client) UpdateLongestLifetime(t *Tenant, old *Client) {
	c.LongestLifetime = old.GetLongestLifetime()
	c.LongestLifetime = LongestLifetime(t, c)
}

// LongestAccessLifetime is LongestLifetime for access tokens and ID tokens alone. A revocation needs to last only
// this long if the same write ends the refresh tokens in another way.
func LongestAccessLifetime(t *Tenant, c *Client) int64 {
	return max(LongestLifetime(t, nil), t.GetSettings().GetIdTokenLifetime(),
		c.GetLongestAccessLifetime(), c.GetAccessTokenLifetime(),
		c.GetUserAccessTokenLifetime(), c.GetIdTokenLifetime())
}

// LongestTenantLifetime returns the longest lifetime that any token of the tenant can have, in seconds.
// Deleted clients do not count, because their tokens are already revoked. It reads only memory.
func (v *View) LongestTenantLifetime(tenant string) int64 {
	t := v.Tenant(tenant)
	return max(LongestLifetime(t, nil), v.longestCounted(tenant, ofAllTokens))
}

// LongestTenantAccessLifetime is LongestTenantLifetime for access tokens and ID tokens alone.
func (v *View) LongestTenantAccessLifetime(tenant string) int64 {
	t := v.Tenant(tenant)
	return max(LongestAccessLifetime(t, nil), v.longestCounted(tenant, ofAccessTokens))
}

// A tenant's clients are counted by these two kinds of lifetime, so that the next longest is known when a client is deleted.
const (
	ofAllTokens    = "all"
	ofAccessTokens = "access"
)

// lifetimeKeys returns the rows that count a client, which has this key and may be nil. The longest lifetime sorts first.
func lifetimeKeys(key []byte, record proto.Message) (keys []string) {
	add := func(kind string, seconds int64) {
		if seconds > DefaultLifetime {
			keys = append(keys, string(storage.AppendUint64(storage.Key(tableLifetimes, keyPart(key, 0), kind), ^uint64(seconds))))
		}
	}
	c, _ := record.(*Client)
	add(ofAllTokens, LongestLifetime(nil, c))
	add(ofAccessTokens, LongestAccessLifetime(nil, c))
	return keys
}

// longestCounted returns 0 if no client's lifetime exceeds DefaultLifetime.
func (v *View) longestCounted(tenant, kind string) (seconds int64) {
	prefix := storage.Key(tableLifetimes, tenant, kind)
	treeOf(v).Root().WalkPrefix(prefix, func(key []byte, _ any) bool {
		inverted, _, _ := storage.CutUint64(key[len(prefix):])
		seconds = int64(^inverted)
		return true
	})
	return seconds
}

// countLifetimes moves one client from the rows before to the rows after.
func (b *Batch) countLifetimes(before, after []string) {
	if slices.Equal(before, after) {
		return
	}
	add := func(keys []string, change int) {
		for _, key := range keys {
			text := getRecord[string](&b.View, []byte(key))
			count, _ := strconv.Atoi(text) // 0 without a row
			if text = strconv.Itoa(count + change); count+change > 0 {
				b.set([]byte(key), []byte(text), text)
			} else {
				b.delete([]byte(key))
			}
		}
	}
	add(before, -1)
	add(after, 1)
}
