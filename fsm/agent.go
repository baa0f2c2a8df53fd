package fsm

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// An agent is a client with an agent record (ADR 26). It is stopped while the client is disabled. These rules
// always hold: a running child has a running parent, the same owner, no later end and no more rights.

// putAgent creates or replaces an agent, or makes a client an agent. It rejects a missing owner with NotFound,
// a disabled owner or stopped parent with Disabled, and a full tree with NotReady.
func (s step) putAgent(c *command.PutAgent) command.Result {
	next := c.GetClient()
	a := next.GetAgent()
	fits := fitsKey(next.GetTenant(), next.GetId(), a.GetPurpose()) && fitsKey(a.GetAncestors()...)
	if !fits || !validIDs(a.GetOwner()) || !validEnd(a.GetExpiresAt()) {
		return reject(command.Invalid)
	}

	old := s.Client(next.GetTenant(), next.GetId())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old.GetSharedBy() != "" || len(old.GetSharedWith()) > 0 || next.GetId() == portalClient { // a copy would not be an agent
		return reject(command.Conflict)
	}

	if old != nil {
		a.Ancestors = old.GetAgent().GetAncestors()
	}
	a.CreatedAt = s.now
	a.StoppedAt = 0
	a.StopReason = ""
	if before := old.GetAgent(); before != nil {
		a.CreatedAt = before.GetCreatedAt()
		a.StoppedAt = before.GetStoppedAt()
		a.StopReason = before.GetStopReason()
		next.Disabled = next.GetDisabled() || old.GetDisabled()
	} else if s.hasExpired(a.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	if next.GetDisabled() {
		s.markStopped(next, state.StoppedDirectly)
	}
	next.UnusedUntil = 0

	if r := s.checkParent(old, next, c.GetParentGeneration()); r != command.Accepted {
		return reject(r)
	}
	surplus, verdict := s.findRoom(old, next)
	if verdict != command.Accepted {
		return command.Result{Reject: verdict}
	}

	r := s.storeClient(&command.PutClient{Client: next, Expect: c.GetExpect()})
	if r.Reject != command.Accepted {
		return r
	}
	for _, child := range surplus {
		s.DeleteClient(child.GetTenant(), child.GetId())
	}
	if old == nil {
		return r
	}

	r.Seq = max(r.Seq, s.revokeOutdated(old, next))
	seq := s.updateDescendants(next)
	r.Seq = max(r.Seq, seq)
	return r
}

// checkParent checks a child agent against its parent. old is nil for a new child. Its parent must then still
// have the generation with which it authenticated.
func (s step) checkParent(old, next *state.Client, generation uint64) command.Reject {
	ancestors := next.GetAgent().GetAncestors()
	if len(ancestors) == 0 || old != nil && next.GetDisabled() {
		return command.Accepted
	}
	parent := s.Client(next.GetTenant(), next.GetAgent().Parent())
	switch {
	case parent.GetAgent() == nil || parent.GetDisabled():
		return command.Disabled
	case old == nil && parent.GetGeneration() != generation:
		return command.Stale
	case !fitsParent(next, parent) || !slices.Equal(parent.GetAgent().GetAncestors(), ancestors[:len(ancestors)-1]):
		return command.Invalid
	}
	return command.Accepted
}

// fitsParent reports whether child may run below parent, which may be nil.
func fitsParent(child, parent *state.Client) bool {
	return parent.MayStartAgents() && !parent.GetDisabled() && child.ExceedsParent(parent) == ""
}

// checkOwner returns NotFound or Disabled unless the owner of the agent c may have running agents.
func (s step) checkOwner(c *state.Client) command.Reject {
	owner := s.User(c.GetTenant(), c.GetAgent().GetOwner())
	switch {
	case owner == nil:
		return command.NotFound
	case owner.GetDisabled() || s.hasEnded(owner, ""):
		return command.Disabled
	}
	return command.Accepted
}

// findRoom checks that the owner and the tree can take the agent next, if it is new to them. If they are full,
// it returns the tree's stopped and ended children. The caller must delete those.
func (s step) findRoom(old, next *state.Client) (surplus []*state.Client, verdict command.Reject) {
	tenant, a := next.GetTenant(), next.GetAgent()
	if old.GetAgent().GetOwner() == a.GetOwner() {
		return nil, command.Accepted
	}
	if verdict := s.checkOwner(next); verdict != command.Accepted {
		return nil, verdict
	}

	owned := s.AgentIDs(tenant, a.GetOwner(), "", math.MaxInt)
	newChild := old == nil && a.Parent() != ""
	top := next.GetId()
	if newChild {
		top = a.GetAncestors()[0]
	}
	tree := s.DescendantIDs(tenant, top)
	excess := len(owned) + len(tree) + 1 - state.MaxAgentsOfOwner // a new owner gets the descendants too
	if newChild {
		excess = max(len(owned)+1-state.MaxAgentsOfOwner, len(tree)+1-state.MaxDescendants)
	}

	if excess > 0 && newChild {
		surplus = slices.DeleteFunc(s.Agents(tenant, tree), func(c *state.Client) bool {
			return !c.GetDisabled() && !s.hasExpired(c.GetAgent().GetExpiresAt())
		})
	}
	if excess > len(surplus) {
		return nil, command.NotReady
	}
	return surplus, command.Accepted
}

// revokeOutdated revokes an agent's tokens if they no longer fit its record, which changed from old to next. It
// returns the sequence number, or 0. The tokens of a client that was no agent lack the act claim.
func (s step) revokeOutdated(old, next *state.Client) uint64 {
	tenant := s.Tenant(next.GetTenant())
	before, after := old.GetAgent(), next.GetAgent()
	mayOutlive := after.GetExpiresAt() < min(before.GetExpiresAt(), state.RevocationExpiry(s.now/1000, state.LongestLifetime(tenant, next)))
	if next.GetDisabled() || before.GetOwner() == after.GetOwner() && !mayOutlive {
		return 0
	}
	return s.revokeClient(tenant, next)
}

// updateDescendants passes the owner, the end and a stop of the stored agent c on to its descendants. It stops
// a child that has more rights than its parent now. It returns the last sequence number, or 0.
func (s step) updateDescendants(c *state.Client) (seq uint64) {
	ids := s.DescendantIDs(c.GetTenant(), c.GetId())
	all := s.Agents(c.GetTenant(), ids)
	state.SortByDepth(all)
	for _, old := range all {
		parent := s.Client(old.GetTenant(), old.GetAgent().Parent())
		next := old
		parentAgent, agent := parent.GetAgent(), old.GetAgent()
		if parentAgent != nil && (parentAgent.GetOwner() != agent.GetOwner() || parentAgent.GetExpiresAt() < agent.GetExpiresAt()) {
			next = cloneOf(old)
			next.Agent.Owner = parentAgent.GetOwner()
			next.Agent.ExpiresAt = min(agent.GetExpiresAt(), parentAgent.GetExpiresAt())
			s.writeAgent(next)
			seq = max(seq, s.revokeOutdated(old, next))
		}
		if !next.GetDisabled() && !fitsParent(next, parent) {
			seq = s.stopOne(next, state.StoppedForParent)
		}
	}
	return seq
}

// writeAgent stores a changed copy of an agent under a new generation. Requests in progress then decide again.
func (s step) writeAgent(c *state.Client) {
	c.Generation = s.index
	c.UpdatedAt = s.now
	s.PutClient(c)
}

// markStopped disables the agent c in memory. An agent that is already stopped keeps its time and reason.
func (s step) markStopped(c *state.Client, reason string) {
	c.Disabled = true
	if c.GetAgent().GetStoppedAt() == 0 {
		c.Agent.StoppedAt = s.now
		c.Agent.StopReason = reason
	}
}

// stopOne stops one agent, revokes its tokens and returns the sequence number. It ignores descendants.
func (s step) stopOne(c *state.Client, reason string) uint64 {
	if mayRun(c) {
		c = cloneOf(c)
		c.Agent.StoppedAt = 0
		s.markStopped(c, reason)
		s.writeAgent(c)
	}
	tenant := s.Tenant(c.GetTenant())
	return s.revokeClient(tenant, c)
}

// findAgent returns an agent, or nil if there is none.
func (s step) findAgent(tenant, id string) *state.Client {
	if !fitsKey(tenant, id) {
		return nil
	}
	if c := s.Client(tenant, id); c.GetAgent() != nil {
		return c
	}
	return nil
}

// stopAgent stops an agent and its descendants. A repeated stop writes a new event, so it has a receipt too.
func (s step) stopAgent(c *command.StopAgent) command.Result {
	agent := s.findAgent(c.GetTenant(), c.GetId())
	if agent == nil {
		return reject(command.NotFound)
	}
	own := s.stopOne(agent, state.StoppedDirectly)
	seq := s.updateDescendants(agent)
	return command.Result{Seq: max(own, seq)}
}

// resumeAgent enables a stopped agent. It rejects an ended agent with AlreadyExpired, a disabled or deleted
// owner with Disabled, and a child that does not fit its parent with Conflict.
func (s step) resumeAgent(c *command.ResumeAgent) command.Result {
	old := s.findAgent(c.GetTenant(), c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	if s.hasExpired(old.GetAgent().GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	if s.checkOwner(old) != command.Accepted {
		return command.Result{Reject: command.Disabled}
	}
	if parent := old.GetAgent().Parent(); parent != "" && !fitsParent(old, s.findAgent(c.GetTenant(), parent)) {
		return reject(command.Conflict)
	}
	s.markRunning(old)
	return command.Result{Generation: s.index}
}

// markRunning stores a stopped agent as one that runs.
func (s step) markRunning(old *state.Client) {
	next := cloneOf(old)
	next.Disabled = false
	next.Agent.StoppedAt = 0
	next.Agent.StopReason = ""
	s.writeAgent(next)
}

// stopAgentsOf stops the running agents that a user owns. Children have the owner of their parent, so this
// includes all descendants.
func (s step) stopAgentsOf(tenant, user string) {
	ids := s.AgentIDs(tenant, user, "", math.MaxInt)
	for _, c := range s.Agents(tenant, ids) {
		if !mayRun(c) {
			continue
		}
		s.stopOne(c, state.StoppedForOwner)
	}
}

// stopUserAgents stops a person's agents, and revokes every token and session of the person. Tokens that other
// issuers gave the person up to now can no longer be exchanged.
func (s step) stopUserAgents(c *command.StopUserAgents) (r command.Result) {
	subjects := append([]string{c.GetUser()}, c.GetSubjects()...)
	validSubjects := max(len(subjects), len(c.GetNames())) <= maxNames && validIDs(subjects...)
	if !validIDs(c.GetTenant()) || !validSubjects || !validTime(c.GetRevokeUntil()) {
		return reject(command.Invalid)
	}
	s.stopAgentsOf(c.GetTenant(), c.GetUser())
	now := s.now / 1000
	until := max(c.GetRevokeUntil(), now+state.DefaultLifetime) + state.RevocationGrace
	names := namesAt(c.GetNames(), "")
	if names == nil {
		names = s.assertedNamesOf(c.GetTenant(), c.GetUser())
	}
	s.stopNames(c.GetTenant(), names, state.AssertedName.StopMarker, 0)
	for _, name := range names {
		s.recordRevocation(&state.Event{Tenant: c.GetTenant(), Kind: state.MarkerKind, Target: name.Marker(), ExpiresAt: until})
	}
	for _, subject := range subjects {
		s.stopAssertions(c.GetTenant(), state.StopMarker(subject), 0)
		r.Seq = s.revokeAll(&state.Event{Tenant: c.GetTenant(), Kind: "subject", Target: subject, ExpiresAt: until})
	}
	return r
}

// revokeDescendants revokes the tokens of the agents below c, up to issuedBefore (Unix seconds) unless that is 0.
func (s step) revokeDescendants(c *state.Client, issuedBefore int64) {
	if c.GetAgent() == nil {
		return
	}
	tenant := s.Tenant(c.GetTenant())
	ids := s.DescendantIDs(c.GetTenant(), c.GetId())
	for _, child := range s.Agents(c.GetTenant(), ids) {
		s.revokeClientBefore(tenant, child, issuedBefore)
	}
}

// dropDescendants deletes the agents below c, and revokes their tokens.
func (s step) dropDescendants(c *state.Client) {
	if c.GetAgent() == nil {
		return
	}
	ids := s.DescendantIDs(c.GetTenant(), c.GetId())
	for _, child := range s.Agents(c.GetTenant(), ids) {
		s.dropClient(child)
	}
}
