package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func validConsent(m *state.Consent) bool {
	return validIDs(m.GetTenant(), m.GetUser(), m.GetClientId()) && m.FitsLimits()
}

// putConsent stores a user's consent for a client.
func (s step) putConsent(c *command.PutConsent) command.Result {
	next := c.GetConsent()
	if !validConsent(next) {
		return reject(command.Invalid)
	}
	user := s.User(next.GetTenant(), next.GetUser())
	client := s.Client(next.GetTenant(), next.GetClientId())
	if client == nil || user == nil {
		return reject(command.NotFound)
	}
	if client.GetDisabled() || user.GetDisabled() {
		return reject(command.Disabled)
	}
	old := s.Consent(next.GetTenant(), next.GetUser(), next.GetClientId())
	if old.GetGeneration() != c.GetExpect() {
		return reject(command.Stale)
	}
	next.GrantedAt = s.now
	next.Generation = s.index
	s.PutConsent(next)
	if c.GetExpect() == 0 { // some programs register anew at each start, and their consents would pile up
		s.PruneConsents(next.GetTenant(), next.GetUser())
	}
	return command.Result{Generation: s.index}
}

// deleteConsent deletes a user's consent for a client, and revokes the tokens that came from it. It deletes
// the refresh token families that c lists. Any other one that relies on the consent fails at its next use.
func (s step) deleteConsent(c *command.DeleteConsent) command.Result {
	if !validIDs(c.GetTenant(), c.GetUser(), c.GetClientId()) || len(c.GetFamilies()) > endLimit || !fitsKey(c.GetFamilies()...) {
		return reject(command.Invalid)
	}
	old := s.Consent(c.GetTenant(), c.GetUser(), c.GetClientId())
	var r command.Result
	r.Seq = s.revokeConsent(c)
	if old != nil {
		s.DeleteConsent(c.GetTenant(), c.GetUser(), c.GetClientId())
	}
	for _, id := range c.GetFamilies() {
		f := s.RefreshFamily(c.GetTenant(), id)
		if a := f.GetAuthorization(); f == nil || a.GetUser() != c.GetUser() || a.GetClientId() != c.GetClientId() {
			continue
		}
		r.Seq = s.endGrant(c.GetTenant(), c.GetClientId(), id)
	}
	return r
}
