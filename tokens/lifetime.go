package tokens

import "github.com/keyraft/keyraft/fsm/state"

// AccessLifetime returns the lifetime in seconds of access tokens that the client gets for itself, not for a
// user.
func AccessLifetime(t *state.Tenant, c *state.Client) int64 {
	return firstLifetime(t, c.GetAccessTokenLifetime(), t.GetSettings().GetAccessTokenLifetime())
}

// UserLifetime returns the lifetime of the access tokens that the client gets for a user, in seconds.
func UserLifetime(t *state.Tenant, c *state.Client) int64 {
	return firstLifetime(t, c.GetUserAccessTokenLifetime(), c.GetAccessTokenLifetime(),
		t.GetSettings().GetUserAccessTokenLifetime(), t.GetSettings().GetAccessTokenLifetime())
}

// firstLifetime returns the first positive token lifetime in set, or DefaultLifetime. The result is
// capped at MaxLifetime, except for state.Never if the tenant allows tokens that never expire.
func firstLifetime(t *state.Tenant, set ...int64) int64 {
	for _, life := range set {
		switch {
		case life <= 0:
		case life >= state.Never && t.GetSettings().GetAllowNeverExpires():
			return state.Never
		default:
			return min(life, MaxLifetime)
		}
	}
	return DefaultLifetime
}
