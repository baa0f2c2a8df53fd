package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (s step) putAdminToken(c *command.PutAdminToken) command.Result {
	if len(c.GetHash()) != 32 || c.GetToken().GetId() == "" {
		return reject(command.Invalid)
	}
	have := 0
	s.AdminTokens(func(_ [32]byte, t *state.AdminToken) {
		if t.GetTenant() == "" {
			have++
		}
	})
	if have >= maxTenantTokens {
		return reject(command.NotReady)
	}
	s.PutAdminToken([32]byte(c.GetHash()), c.GetToken())
	return command.Result{}
}

// putTenantToken stores a new admin token for a tenant.
func (s step) putTenantToken(c *command.PutTenantToken) command.Result {
	t := c.GetToken()
	if len(c.GetHash()) != 32 || !validIDs(t.GetTenant(), t.GetId()) || !fitsKey(t.GetName()) {
		return reject(command.Invalid)
	}
	if t.GetExpiresAt() != 0 && t.GetExpiresAt() <= s.now {
		return reject(command.AlreadyExpired)
	}
	if s.AdminToken([32]byte(c.GetHash())) != nil {
		return reject(command.Exists)
	}
	have := s.TenantTokens(t.GetTenant(), maxTenantTokens)
	if slices.Contains(have, t.GetId()) {
		return reject(command.Exists)
	}
	if len(have) >= maxTenantTokens {
		return reject(command.NotReady)
	}
	s.PutTenantToken([32]byte(c.GetHash()), t)
	return command.Result{Generation: s.index}
}

// deleteTenantToken revokes an admin token of a tenant, or of the cluster if the tenant is empty.
func (s step) deleteTenantToken(c *command.DeleteTenantToken) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	if c.GetTenant() == "" {
		return s.deleteOperatorToken(c.GetId())
	}
	if !s.DeleteTenantToken(c.GetTenant(), c.GetId()) {
		return reject(command.NotFound)
	}
	return command.Result{}
}

// deleteOperatorToken revokes a cluster admin token. It returns Conflict unless another non-expiring token
// remains, so that operators cannot lock themselves out.
func (s step) deleteOperatorToken(id string) command.Result {
	var hash [32]byte
	found, others := false, 0
	s.AdminTokens(func(h [32]byte, t *state.AdminToken) {
		switch {
		case t.GetTenant() != "":
		case t.GetId() == id:
			hash, found = h, true
		case t.GetExpiresAt() == 0 && !t.IsLimited():
			others++
		}
	})
	switch {
	case !found:
		return reject(command.NotFound)
	case others == 0:
		return reject(command.Conflict)
	}
	s.DeleteAdminToken(hash)
	s.DeleteJoinTokens() // it may have made one, and a member has every key
	return command.Result{}
}
