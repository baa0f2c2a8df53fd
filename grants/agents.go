package grants

import (
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// applyAgentRules applies the rules for agents to the decision of any grant (ADR 26). No token outlives the
// agent, and a token for a person names the agent in act. It does nothing if client is not an agent.
func (p *Pipeline) applyAgentRules(v *state.View, client *state.Client, d *Decision) error {
	agent := client.GetAgent()
	if agent == nil {
		return nil
	}
	if agent.HasEnded(p.nowUnix(v)) {
		return clients.ErrAgentEnded
	}
	d.agent = client
	d.Until = d.limitExpiry(agent.GetExpiresAt())
	var err error
	// An exchange, a refresh and an ID-JAG have named the agent already.
	if a := d.Authorization; a != nil && d.SubjectClient == "" && len(a.GetAct()) == 0 {
		a.Act, err = json.Marshal(actor{Subject: client.GetId()})
	}
	return err
}

// limitToAgent returns the earlier of expires and the end of the client, if it is an agent. Both are in Unix
// seconds.
func limitToAgent(client *state.Client, expires int64) int64 {
	if agent := client.GetAgent(); agent != nil {
		return min(expires, agent.GetExpiresAt())
	}
	return expires
}

// continuesDelegation reports whether client is an agent, and s is an access token of that agent or its parent.
func continuesDelegation(client *state.Client, s *presentedToken) bool {
	agent := client.GetAgent()
	return agent != nil && s.local != nil && !s.isIDToken &&
		(s.client == client.GetId() || s.client == agent.Parent())
}

// isHandedToAgent reports whether an agent may exchange the access token s, although s is not addressed to it.
// The token must belong to the agent's parent, or name the agent in may_act
// (RFC 8693 §4.4).
func isHandedToAgent(in *Input, s *presentedToken) bool {
	client := in.Client
	if client.GetAgent() == nil {
		return false
	}
	if continuesDelegation(client, s) {
		return true
	}
	var mayAct actor // checkMayAct compares the other fields
	return json.Unmarshal(s.findMayAct(), &mayAct) == nil &&
		(mayAct.Subject == client.GetId() || mayAct.ClientID == client.GetId())
}

// isPlainTokenOfOwner reports whether s is a token of the agent's owner for the issuer. Only a top-level agent
// that an administrator has approved may exchange it. Children get their tokens through their parent.
func isPlainTokenOfOwner(in *Input, s *presentedToken) bool {
	agent := in.Client.GetAgent()
	return agent != nil && agent.Parent() == "" && in.Client.IsApproved() &&
		s.subject == agent.GetOwner() && slices.Contains(s.local.Audience, in.Issuer) && !slices.ContainsFunc(s.local.Audience, match.IsOnlyAt)
}

// agentActClaim returns the act claim for an exchange by an agent. next is the new actor, whose Act holds the
// depth earlier actors. The agent is always in the chain: it cannot impersonate, or hide behind an actor token.
func agentActClaim(in *Input, s *presentedToken, next *actor, depth int) ([]byte, error) {
	id := in.Client.GetId()
	isAgent := func(a *actor) bool { return a != nil && a.Issuer == "" && a.Subject == id }

	chain := next.Act
	agentIsSubject := chain == nil && s.local != nil && s.subject == id
	if !isAgent(chain) && !agentIsSubject {
		chain = &actor{Subject: id, Act: chain}
		depth++
	}
	if !isAgent(next) {
		chain = &actor{Issuer: next.Issuer, Subject: next.Subject, Act: chain}
		depth++
	}

	switch {
	case chain == nil:
		return nil, nil
	case depth > maxActors:
		return nil, oauth.InvalidRequest.Withf("subject_token: %s", errChain)
	}
	return json.Marshal(chain)
}

// findAgents returns the agents whose tokens the presented tokens are, or derive from. If the first token
// belongs to an agent, that agent comes first. An element of presented may be nil.
func findAgents(in *Input, presented ...*presentedToken) (found []*state.Client) {
	for _, s := range presented {
		if s == nil || s.local == nil {
			continue
		}
		verify.ForEachTarget(&s.local.Claims, func(kind, target string) bool {
			if kind != verify.KindClient {
				return true
			}
			if c := in.View.Client(in.Tenant.GetId(), target); c.GetAgent() != nil {
				found = append(found, c)
			}
			return true
		})
	}
	return found
}

// narrowForAgents applies the extra rules of a token exchange in which an agent takes part. s and actor are the
// subject token and the actor token, which may be nil. Scope and lifetime never grow in any exchange.
//
// An audience outside the subject token needs the approval of an administrator for every agent in the chain.
// The audiences that a delegation can reach therefore shrink with each step.
func narrowForAgents(in *Input, s, actor *presentedToken, out *Decision) error {
	chain := findAgents(in, s, actor)
	agent := in.Client.GetAgent()
	if agent == nil && len(chain) == 0 {
		return nil
	}

	// An administrator chooses the owner. That choice must not give the agent the owner's rights in Keyraft itself.
	forOwner := agent != nil && in.Client.IsApproved() &&
		out.Authorization.GetUser() == agent.GetOwner() && !hasOwnScope(out.Scope)
	inherited := continuesDelegation(in.Client, s) && (agent.Parent() != "" || out.Authorization.GetUser() == "")
	out.skipsConsent = forOwner || inherited
	if len(chain) > 0 {
		out.agent = chain[0]
	}

	if s.audience == nil { // the delegation begins here
		return nil
	}

	out.exchangedID = s.local.JTI
	ownToken := continuesDelegation(in.Client, s) || agent != nil && s.isIDToken
	isOther := func(a string) bool { return a != in.Client.GetId() }
	namesAPI := !slices.Contains(s.audience, in.Issuer) && slices.ContainsFunc(s.audience, isOther)
	for _, target := range out.Audience {
		if oauth.HasAudience(s.audience, target) {
			continue
		}
		if namesAPI && ownToken {
			return oauth.InvalidTarget.Withf("%.200s is not an audience of the subject token, and an agent can only narrow its tokens", target)
		}
		for _, c := range chain {
			if !c.IsApproved() || !oauth.HasAudience(c.GetExchangeAudiences(), target) {
				return oauth.InvalidTarget.Withf("the token comes from an agent that may not reach %.200s; ask the tenant's administrator to add it to both that agent's resources and its token_exchange_audiences", target)
			}
		}
	}
	return nil
}
