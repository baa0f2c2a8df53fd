package fsm

import "github.com/keyraft/keyraft/fsm/command"

// issueOpaque stores an opaque token if its client and tenant have not changed since the token request was
// validated. It needs no duplicate check: a retry writes the same bytes, and random 256-bit tokens do not
// collide (ADR 4).
func (s step) issueOpaque(c *command.IssueOpaque) command.Result {
	t := c.GetToken()
	if len(c.GetHash()) != 32 || t.GetId() == "" || !fitsKey(t.GetTenant(), t.GetClientId()) {
		return reject(command.Invalid)
	}
	if s.hasExpired(t.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	client := s.Client(t.GetTenant(), t.GetClientId())
	if client == nil {
		return reject(command.NotFound)
	}
	tenant := s.Tenant(t.GetTenant())
	if tenant == nil {
		return reject(command.NotFound)
	}
	if client.GetDisabled() || tenant.GetDisabled() {
		return reject(command.Disabled)
	}
	if client.GetGeneration() != c.GetClientGeneration() || tenant.GetGeneration() != c.GetTenantGeneration() {
		return reject(command.Stale)
	}
	t.Proposal = append([]byte(nil), s.key[:]...) // a slice of s.key would put all of s on the heap
	s.PutOpaque([32]byte(c.GetHash()), t)
	return command.Result{}
}
