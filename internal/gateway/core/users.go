package core

import "github.com/keyraft/keyraft/internal/verify"

// StandsForUser reports whether a valid access token stands for a user. own is true if this cluster has issued it. Another server's
// token does if it has one of its key manager's user marks, so verify.ClaimMapping must have read it.
func StandsForUser(c *verify.Claims, own bool) bool {
	if own {
		return c.Principal() == verify.PrincipalUser
	}
	return c.ForUser
}

func (e *entry) isUser() bool { return StandsForUser(&e.claims.Claims, e.claims.verifier.manager.Own) }
