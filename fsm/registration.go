package fsm

import (
	"crypto/subtle"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxUses limits the uses of one initial access token.
const maxUses = 1_000_000

// putInitialAccessToken stores an initial access token for dynamic client registration.
func (s step) putInitialAccessToken(c *command.PutInitialAccessToken) command.Result {
	t := c.GetToken()
	validLimits := t.GetUnlimited() == (t.GetUsesLeft() == 0) && t.GetUsesLeft() <= maxUses && t.GetExpiresAt() <= maxClock/1000
	if !validIDs(t.GetTenant(), t.GetId()) || len(t.GetHash()) != 32 || !validLimits {
		return reject(command.Invalid)
	}
	if s.hasExpired(t.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	if s.Tenant(t.GetTenant()) == nil {
		return reject(command.NotFound)
	}
	if s.InitialAccessToken(t.GetTenant(), t.GetId()) != nil {
		return reject(command.Exists)
	}
	t.CreatedAt = s.now
	s.PutInitialAccessToken(t)
	return command.Result{Generation: s.index}
}

// deleteInitialAccessToken revokes an initial access token.
func (s step) deleteInitialAccessToken(c *command.DeleteInitialAccessToken) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	if s.InitialAccessToken(c.GetTenant(), c.GetId()) == nil {
		return reject(command.NotFound)
	}
	s.DeleteInitialAccessToken(c.GetTenant(), c.GetId())
	return command.Result{}
}

// registerClient atomically consumes one use of an initial access token and creates the client.
// Concurrent requests cannot exceed the token's use limit.
func (s step) registerClient(c *command.RegisterClient) command.Result {
	next := c.GetClient()
	if !fitsKey(next.GetTenant(), c.GetToken()) || !next.GetSelfRegistered() || next.GetDisabled() {
		return reject(command.Invalid)
	}

	tenant := s.Tenant(next.GetTenant())
	token := s.InitialAccessToken(next.GetTenant(), c.GetToken())
	switch open := tenant.GetSettings().GetRegistration().GetOpen(); {
	case c.GetToken() == "" && open: // open registration needs no token
		token = &state.InitialAccessToken{Unlimited: true}
	case token == nil || subtle.ConstantTimeCompare(token.GetHash(), c.GetHash()) != 1:
		return reject(command.AlreadyUsed)
	case s.hasExpired(token.GetExpiresAt()):
		return reject(command.AlreadyExpired)
	}
	if tenant == nil || tenant.GetDisabled() {
		return reject(command.Disabled)
	}
	if s.RegistrationCount(next.GetTenant()) >= c.GetLimit() {
		return reject(command.NotReady)
	}

	r := s.putClient(&command.PutClient{Client: next})
	if r.Reject != command.Accepted {
		return r
	}
	s.countRegistered(next.GetTenant(), 1)

	if token.GetUnlimited() {
		return r
	}
	if token.GetUsesLeft() <= 1 {
		s.DeleteInitialAccessToken(next.GetTenant(), c.GetToken())
		return r
	}
	used := cloneOf(token)
	used.UsesLeft--
	s.PutInitialAccessToken(used)
	return r
}

// useClient postpones or cancels the deletion of a self-registered client. The
// version number of the client record does not change.
func (s step) useClient(c *command.UseClient) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) || !validTime(c.GetUntil()) || c.GetUntil() == 0 {
		return reject(command.Invalid)
	}
	old := s.Client(c.GetTenant(), c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	if old.GetUnusedUntil() == 0 {
		return command.Result{}
	}
	used := cloneOf(old)
	used.UnusedUntil = c.GetUntil()
	switch {
	case old.GetLease() == nil:
		used.Lease = &state.ClientLease{}
	case c.GetUntil() <= old.GetUnusedUntil(): // earlier tokens rely on the later time
		return command.Result{}
	}
	s.PutClient(used)
	return command.Result{}
}

// carryLease decides when next expires. The client may have been used since the update from old was prepared.
func carryLease(old, next *state.Client) {
	if old.GetLease() != nil && next.GetUnusedUntil() != 0 {
		next.UnusedUntil = old.GetUnusedUntil()
		next.Lease = old.GetLease()
		return
	}
	next.UnusedUntil = min(next.GetUnusedUntil(), old.GetUnusedUntil())
	next.Lease = nil
}

// maxLeaseFamilies limits the refresh token families that a client's record lists.
const maxLeaseFamilies = 8

// addToLease keeps a client that expires for as long as its new refresh token family f lives. A family that no
// longer fits into the list keeps the client until its absolute end, even if it is revoked earlier.
func (s step) addToLease(f *state.RefreshFamily) {
	client := s.Client(f.GetAuthorization().GetTenant(), f.GetAuthorization().GetClientId())
	if client.GetLease() == nil {
		return
	}
	client = cloneOf(client)
	families := append(client.Lease.Families, f.GetId())
	if len(families) > maxLeaseFamilies {
		oldest := s.RefreshFamily(client.GetTenant(), families[0])
		client.UnusedUntil = min(max(client.GetUnusedUntil(), oldest.GetEndsAt()), maxClock/1000)
		families = families[1:]
	}
	client.Lease.Families = families
	s.PutClient(client)
}

// countRegistered adjusts the tenant's count of self-registered clients.
func (s step) countRegistered(tenant string, delta int64) {
	s.PutRegistrations(tenant, &state.Registrations{Clients: uint64(max(0, int64(s.RegistrationCount(tenant))+delta))})
}
