package fsm

import (
	"crypto/subtle"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxUses limits the uses of one initial access token.
const maxUses = 1_000_000

// putInitialAccessToken stores an initial access token for dynamic client registration.
func (s step) putInitialAccessToken(c *command.PutInitialAccessToken) (command.Result, error) {
	t := c.GetToken()
	validLimits := t.GetUnlimited() == (t.GetUsesLeft() == 0) && t.GetUsesLeft() <= maxUses && t.GetExpiresAt() <= maxClock/1000
	if !validIDs(t.GetTenant(), t.GetId()) || len(t.GetHash()) != 32 || !validLimits {
		return reject(command.Invalid)
	}
	if s.hasExpired(t.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	if _, ok := s.Tenant(t.GetTenant()); !ok {
		return reject(command.NotFound)
	}
	if _, ok := s.InitialAccessToken(t.GetTenant(), t.GetId()); ok {
		return reject(command.Exists)
	}
	t.CreatedAt = s.now
	s.PutInitialAccessToken(t)
	return command.Result{Generation: s.index}, nil
}

// deleteInitialAccessToken revokes an initial access token.
func (s step) deleteInitialAccessToken(c *command.DeleteInitialAccessToken) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	if _, ok := s.InitialAccessToken(c.GetTenant(), c.GetId()); !ok {
		return reject(command.NotFound)
	}
	s.DeleteInitialAccessToken(c.GetTenant(), c.GetId())
	return command.Result{}, nil
}

// registerClient atomically consumes one use of an initial access token and creates the client.
// Concurrent requests cannot exceed the token's use limit.
func (s step) registerClient(c *command.RegisterClient) (command.Result, error) {
	next := c.GetClient()
	if !fitsKey(next.GetTenant(), c.GetToken()) || !next.GetSelfRegistered() || next.GetDisabled() {
		return reject(command.Invalid)
	}
	tenant, known := s.Tenant(next.GetTenant())
	token, ok := s.InitialAccessToken(next.GetTenant(), c.GetToken())
	switch open := tenant.GetSettings().GetRegistration().GetOpen(); {
	case c.GetToken() == "" && open: // open registration needs no token
		token = &state.InitialAccessToken{Unlimited: true}
	case !ok || subtle.ConstantTimeCompare(token.GetHash(), c.GetHash()) != 1:
		return reject(command.AlreadyUsed)
	case s.hasExpired(token.GetExpiresAt()):
		return reject(command.AlreadyExpired)
	}
	if !known || tenant.GetDisabled() {
		return reject(command.Disabled)
	}
	if s.RegistrationCount(next.GetTenant()) >= c.GetLimit() {
		return reject(command.NotReady)
	}
	r, err := s.putClient(&command.PutClient{Client: next})
	if err != nil || r.Reject != command.Accepted {
		return r, err
	}
	s.countRegistered(next.GetTenant(), 1)
	if token.GetUnlimited() {
		return r, nil
	}
	if token.GetUsesLeft() <= 1 {
		s.DeleteInitialAccessToken(next.GetTenant(), c.GetToken())
		return r, nil
	}
	used := cloneOf(token)
	used.UsesLeft--
	s.PutInitialAccessToken(used)
	return r, nil
}

// useClient records a self-registered client's first use, so that it is not deleted as unused. The
// version number of the client record does not change.
func (s step) useClient(c *command.UseClient) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	old, ok := s.Client(c.GetTenant(), c.GetId())
	if !ok {
		return reject(command.NotFound)
	}
	if old.GetUnusedUntil() == 0 {
		return command.Result{}, nil
	}
	used := cloneOf(old)
	used.UnusedUntil = 0
	s.PutClient(used)
	return command.Result{}, nil
}

// countRegistered adjusts the tenant's count of self-registered clients.
func (s step) countRegistered(tenant string, delta int64) {
	s.PutRegistrations(tenant, &state.Registrations{Clients: uint64(max(0, int64(s.RegistrationCount(tenant))+delta))})
}
