package pages

import (
	"errors"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
)

// agentLine is the template data for one of the user's agents.
type agentLine struct {
	ID, Name, Purpose string
	Until, Stopped    instant // Stopped is 0 while the agent runs
	Scopes            []scope
}

func (x *pageRequest) describeAgent(c *state.Client, scopes []string) agentLine {
	a := c.GetAgent()
	return agentLine{
		ID: c.GetId(), Name: clientName(c), Purpose: a.GetPurpose(),
		Until: instant(a.GetExpiresAt() * 1000), Stopped: instant(a.GetStoppedAt()),
		Scopes: x.describeScopes(strings.Join(scopes, " ")),
	}
}

// listAllowedAgents lists the agents of other people that the user has allowed to act for her. It stops at one page of them, since
// her applications include them all.
func (x *pageRequest) listAllowedAgents(m *accountPage, user *state.User) error {
	for after := ""; ; {
		ids, err := x.view.ConsentsOf(x.tenant, user.GetId(), after, pageSize)
		if err != nil {
			return err
		}
		for _, id := range ids {
			client := x.view.Client(x.tenant, id)
			if a := client.GetAgent(); a == nil || a.GetOwner() == user.GetId() || a.HasEnded(x.Time().Unix()) {
				continue
			}
			consent, err := x.view.Consent(x.tenant, user.GetId(), id)
			if err != nil {
				return err
			}
			if consent != nil {
				m.AllowedAgents = append(m.AllowedAgents, x.describeAgent(client, consent.ScopesFor(true)))
			}
		}
		if len(ids) < pageSize || len(m.AllowedAgents) >= pageSize {
			return nil
		}
		after = ids[len(ids)-1]
	}
}

// listAgents lists the user's top-level agents that have not ended. Stopping one also stops its descendants.
func (x *pageRequest) listAgents(m *accountPage, user *state.User) error {
	ids, err := x.view.AgentIDs(x.tenant, user.GetId(), x.form.Get("agents_after"), state.MaxAgentsOfOwner)
	var next string
	for _, c := range x.view.Agents(x.tenant, ids) {
		a := c.GetAgent()
		if a.Parent() != "" || a.HasEnded(x.Time().Unix()) {
			continue
		}
		if len(m.Agents.Rows) == pageSize {
			next = m.Agents.Rows[pageSize-1].ID
			break
		}
		m.Agents.Rows = append(m.Agents.Rows, x.describeAgent(c, c.GetScopes()))
	}
	m.Agents.pageLinks = x.linkPages("agents", "agents_after", next)
	return err
}

// stopOwnAgent handles POST /account/agents. It stops the agent in the "stop" field, if the user owns it.
func (p *pages) stopOwnAgent(x *pageRequest, login authorize.CurrentLogin) error {
	ids, err := x.view.AgentIDs(x.tenant, login.User.GetId(), "", state.MaxAgentsOfOwner)
	if err != nil {
		return err
	}
	target := x.form.Get("stop")
	for _, id := range ids {
		if id != target {
			continue
		}
		if _, err := p.Clients.StopAgent(x.ctx, x.tenant, id); err != nil && !errors.Is(err, command.NotFound) {
			return err
		}
	}
	return x.redirectToAccount()
}
