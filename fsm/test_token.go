package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Keyraft's own test tokens name their user in their origin. Another key manager's cannot, so they are stored.

func (s step) recordTestToken(c *command.RecordTestToken) (command.Result, error) {
	t := c.GetToken()
	hasIssuers := len(t.GetIssuers()) > 0 && validNames(t.GetIssuers())
	if !validIDs(t.GetTenant(), t.GetUser(), t.GetTarget()) || !hasIssuers || t.GetExpiresAt() > state.KeptForGood {
		return reject(command.Invalid)
	}
	if s.hasExpired(t.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	user, err := s.User(t.GetTenant(), t.GetUser())
	if err != nil || !s.IsActive(user) {
		return command.Result{Reject: command.Disabled}, err
	}
	s.PutTestToken(t)
	return command.Result{}, nil
}

// Whose test tokens revokeTestTokens revokes.
const (
	anybody     = false
	onlyLeavers = true
)

// revokeTestTokens revokes the test tokens of a user, or of all in the tenant if user is "".
func (s step) revokeTestTokens(tenant, user string, sparesActive bool) error {
	all, err := s.TestTokens(tenant, user)
	for _, t := range all {
		u, err := s.User(tenant, t.GetUser())
		if err != nil {
			return err
		}
		if sparesActive && s.IsActive(u) {
			continue
		}
		s.DeleteTestToken(t)
		if m := s.FindKeyManager(tenant, t.GetKeyManager(), t.GetKeyManagerId()); m != nil { // it may have been changed since
			t.Issuers, t.Global = append(t.Issuers, without(m.RevocationIssuers(), t.GetIssuers())...), t.GetGlobal() || m.GetGlobal()
		}
		s.revokeTestToken(t, tenant, true)
		if t.GetGlobal() { // it also works where its application is shared
			s.revokeTestToken(t, state.GlobalTenant, false)
		}
	}
	return err
}

func (s step) revokeTestToken(t *state.TestToken, tenant string, onlyHere bool) {
	for _, issuer := range t.GetIssuers() {
		p := s.principalOf(&command.Revoke{Tenant: tenant, Issuer: issuer, TargetKind: "token", Target: t.GetTarget(), OnlyHere: onlyHere})
		_, err := s.endElsewhere(p, 0, t.GetExpiresAt())
		s.Fail(err)
	}
}
