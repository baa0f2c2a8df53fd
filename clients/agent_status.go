package clients

import (
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ErrAgentEnded refuses a request of an agent after its end.
var ErrAgentEnded = oauth.InvalidClient.With("the agent has reached its end (expires_at); stop working, and ask the tenant's administrator for a later end")

var errChildEnded = oauth.InvalidClient.With("the agent has reached its end (expires_at); stop working, and ask the agent that started it for a new agent")

// isStoppedAgent reports whether client is a stopped agent of an enabled tenant. The credentials of such a client
// are still checked, so that checkAgentRuns can tell it about the stop.
func isStoppedAgent(v *state.View, client *state.Client) bool {
	if client.GetAgent() == nil || !client.GetDisabled() {
		return false
	}
	tenant := v.Tenant(client.GetTenant())
	return tenant != nil && !tenant.GetDisabled()
}

// checkAgentRuns returns invalid_client if client is an agent that is stopped or has ended. The error names the
// cause, so return it only to a caller whose credentials are valid. It reads no clock for other clients.
func (a *Authenticator) checkAgentRuns(v *state.View, client *state.Client) error {
	agent := client.GetAgent()
	switch {
	case agent == nil:
		return nil
	case client.GetDisabled():
		return explainStop(agent)
	case !agent.HasEnded(max(a.cfg.Now().Unix(), v.Clock()/1000)):
		return nil
	case agent.Parent() != "":
		return errChildEnded
	}
	return ErrAgentEnded
}

// explainStop returns the error for a stopped agent. It does not say who stopped the agent, or what happened to
// the owner's account, because a thief may hold the agent's secret.
func explainStop(agent *state.Agent) error {
	at := time.UnixMilli(agent.GetStoppedAt()).UTC().Format(time.RFC3339)
	switch agent.GetStopReason() {
	case state.StoppedForParent:
		return oauth.InvalidClient.Withf("the agent was stopped at %s, because the agent that started it was stopped or lost a right; stop working, and ask that agent for a new agent", at)
	case state.StoppedForNow:
		return oauth.InvalidClient.Withf("the agent was paused at %s, together with all agents of its owner; stop working, and try again in some minutes", at)
	case state.StoppedForOwner:
		return oauth.InvalidClient.Withf("the agent was stopped at %s, together with all agents of its owner; stop working, and ask the tenant's administrator to resume it", at)
	}
	return oauth.InvalidClient.Withf("the agent was stopped at %s, and its tokens are revoked; stop working, and ask the tenant's administrator to resume it", at)
}
