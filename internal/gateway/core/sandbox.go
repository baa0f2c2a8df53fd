package core

import (
	"net/http"

	"github.com/keyraft/keyraft/internal/match"
)

// CheckSandbox returns a refusal for a sandbox credential, unless its API's record says that whoever has asked keeps such calls from
// production. The gateway's own proxy needs no such check, since it chooses the backend.
func (c *Call) CheckSandbox() *Refusal {
	if c.Identity.KeyType != KeyTypeSandbox || c.account != nil && c.account.api.Backend.SandboxURL == match.SandboxByProxy {
		return nil
	}

	refusal := &Refusal{
		Reason: NoSandbox, Status: http.StatusForbidden, Code: "invalid_token", Tenant: c.Identity.Tenant, ClientID: c.Identity.ClientID,
		Message: "nothing here keeps a sandbox key from production; use a production key, or have the API's developer " +
			"route by key type and set its sandbox_backend to " + match.SandboxByProxy,
	}
	if c.account == nil {
		refusal.Message = "a sandbox key works only at an API that says where its calls go; use a production key, or name the API in the proxy"
	}
	return refusal
}

// refuseSandbox applies CheckSandbox if the gateway is configured to, and counts a refusal.
func (c *Call) refuseSandbox() *Refusal {
	if !c.g.cfg.RefusesSandbox {
		return nil
	}
	refusal := c.CheckSandbox()
	if refusal != nil {
		c.g.counts.countDecision(refusal)
		c.Refuse(refusal.Reason)
	}
	return refusal
}
