package fsm

import (
	"math"

	"github.com/keyraft/keyraft/fsm/state"
)

// An agent is paused while its owner's directory does not find her, which may be a mistake in the settings. Any other stop replaces
// the pause, and stays.

func isPaused(c *state.Client) bool {
	return c.GetDisabled() && c.GetAgent().GetStopReason() == state.StoppedForNow
}

// mayRun reports whether an agent runs, or would do so again by itself.
func mayRun(c *state.Client) bool { return !c.GetDisabled() || isPaused(c) }

// pauseAgentsOf pauses the running agents that a user owns, and revokes their tokens.
func (s step) pauseAgentsOf(tenant, user string) {
	for _, c := range s.Agents(tenant, s.AgentIDs(tenant, user, "", math.MaxInt)) {
		if !c.GetDisabled() {
			s.stopOne(c, state.StoppedForNow)
		}
	}
}

// endPauseOf lets the paused agents of a user run again, or else stops them for good.
func (s step) endPauseOf(owner *state.User, resumes bool) {
	tenant := owner.GetTenant()
	agents := s.Agents(tenant, s.AgentIDs(tenant, owner.GetId(), "", math.MaxInt))
	state.SortByDepth(agents)
	for _, c := range agents {
		switch parent := c.GetAgent().Parent(); {
		case !isPaused(c):
		case !resumes:
			s.stopOne(c, state.StoppedForOwner)
		case parent != "" && !fitsParent(c, s.findAgent(tenant, parent)):
			s.stopOne(c, state.StoppedForParent)
		default:
			s.markRunning(c)
		}
	}
}
