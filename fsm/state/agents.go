package state

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// Limits for agents. They bound the work of one stop. The state machine applies them, so changing one requires
// a new cluster feature level.
const (
	MaxAgentDepth    = 4    // ancestors of one agent
	MaxDescendants   = 1000 // agents below one top-level agent
	MaxAgentsOfOwner = 5000 // including descendants
)

// EndedChildTTL is how long an agent that another agent started is kept after its end, in seconds.
const EndedChildTTL = 86_400

// The values of Agent.StopReason.
const (
	StoppedDirectly  = "direct"
	StoppedForParent = "parent" // the parent was stopped, or lost a right that the child has
	StoppedForOwner  = "owner"  // the owner was stopped, disabled or deleted
	StoppedForNow    = "paused" // the owner's directory does not find her, and the agent runs again once it does
)

// Parent returns the client ID of the agent that started this one, or "".
func (a *Agent) Parent() string {
	if all := a.GetAncestors(); len(all) > 0 {
		return all[len(all)-1]
	}
	return ""
}

// HasEnded reports whether the agent's end has come. now is in Unix seconds. It returns false if a is nil.
func (a *Agent) HasEnded(now int64) bool { return a != nil && a.ExpiresAt <= now }

// MayStartAgents reports whether c is an agent that may have children. Only a confidential client that an
// administrator controls qualifies. The rights of other clients depend on facts that a child cannot inherit.
func (c *Client) MayStartAgents() bool {
	a := c.GetAgent()
	if a == nil || a.GetChildless() || len(a.GetAncestors()) >= MaxAgentDepth {
		return false
	}
	fromAdmin := c.IsApproved() && !c.GetSelfRegistered() && !c.BelongsToApplication()
	return c.GetAuthMethod() != "none" && fromAdmin
}

// ExceedsParent returns the API name of a setting in which the child agent c has more rights than parent. It
// returns "" if there is none.
func (c *Client) ExceedsParent(parent *Client) string {
	adds := func(child, parent []string) bool {
		return slices.ContainsFunc(child, func(item string) bool { return !slices.Contains(parent, item) })
	}

	for _, m := range [...]struct {
		field string
		wider bool
	}{
		{"owner", c.GetAgent().GetOwner() != parent.GetAgent().GetOwner()},
		{"expires_at", c.GetAgent().GetExpiresAt() > parent.GetAgent().GetExpiresAt()},
		{"scope", adds(c.GetScopes(), parent.GetScopes()) || c.LostAllScopes(parent)},
		{"grant_types", adds(c.GetGrantTypes(), parent.GetGrantTypes())},
		{"resources", adds(c.GetResources(), parent.GetResources())},
		{"authorization_details_types", adds(c.GetDetailsTypes(), parent.GetDetailsTypes())},
		{"default_audience", c.GetDefaultAudience() != "" && c.GetDefaultAudience() != parent.GetDefaultAudience()},
		{"application", c.GetApplication() != parent.GetApplication()},
		{"roles", adds(c.GetRoles(), parent.GetRoles())},
		{"groups", adds(c.GetGroups(), parent.GetGroups())},
		{"skip_consent", c.GetSkipConsent() && !parent.GetSkipConsent()},
		{"introspection", c.GetIntrospectAny() && !parent.GetIntrospectAny()},
		{"introspection", c.GetIntrospectAudience() && !parent.GetIntrospectAudience()},
		{"token_exchange_subjects", adds(c.GetExchangeSubjects(), parent.GetExchangeSubjects())},
		{"token_exchange_audiences", adds(c.GetExchangeAudiences(), parent.GetExchangeAudiences())},
		{"dpop_bound_access_tokens", parent.GetDpopBound() && !c.GetDpopBound()},
		{"tls_client_certificate_bound_access_tokens", parent.GetTlsBound() && !c.GetTlsBound()},
	} {
		if m.wider {
			return m.field
		}
	}
	return ""
}

// agentIndexKeys returns the index rows of a client. There are none unless it is an agent.
func agentIndexKeys(c *Client) []string {
	a := c.GetAgent()
	if a == nil {
		return nil
	}
	keys := []string{
		string(storage.Key(tableAgents, c.GetTenant(), c.GetId())),
		string(storage.Key(tableAgentsByOwner, c.GetTenant(), a.GetOwner(), c.GetId())),
	}
	for _, ancestor := range a.GetAncestors() {
		keys = append(keys, string(storage.Key(tableAgentsByAncestor, c.GetTenant(), ancestor, c.GetId())))
	}
	return keys
}

// indexAgent updates the indexes of agents when a client changes from old to next. Either may be nil. It also
// schedules or cancels the removal of a child agent.
func (b *Batch) indexAgent(old, next *Client) {
	before, after := agentIndexKeys(old), agentIndexKeys(next)
	for _, key := range before {
		if !slices.Contains(after, key) {
			b.delete([]byte(key))
		}
	}
	for _, key := range after {
		if !slices.Contains(before, key) {
			b.set([]byte(key), nil, nil)
		}
	}
	oldExpiry, at := childExpiry(old), childExpiry(next)
	if at == oldExpiry {
		return
	}
	// The end may be years away. Without this deletion, each replaced child would leave a row until then.
	if oldExpiry != math.MaxInt64 {
		b.delete(expiryKey(ExpiryMinute(oldExpiry), storage.Key(tableClients, old.GetTenant(), old.GetId())))
	}
	if at != math.MaxInt64 {
		b.queueExpiry(at, storage.Key(tableClients, next.GetTenant(), next.GetId()))
	}
}

// childExpiry returns when a child agent is deleted, in Unix seconds. It returns math.MaxInt64 for any other
// client.
func childExpiry(c *Client) int64 {
	if c.GetAgent().Parent() == "" {
		return math.MaxInt64
	}
	return c.GetAgent().GetExpiresAt() + EndedChildTTL
}

// AgentIDs returns the client IDs of up to limit agents of a tenant, starting after the given ID. If owner is
// not "", it returns only that user's agents. It reads from disk.
func (v *View) AgentIDs(tenant, owner, after string, limit int) ([]string, error) {
	if owner == "" {
		return v.lastParts(tableAgents, after, limit, tenant)
	}
	return v.lastParts(tableAgentsByOwner, after, limit, tenant, owner)
}

// DescendantIDs returns the client IDs of all agents below an agent. It reads from disk.
func (v *View) DescendantIDs(tenant, id string) ([]string, error) {
	return v.lastParts(tableAgentsByAncestor, "", math.MaxInt, tenant, id)
}

// AgentIDs is View.AgentIDs, and sees the batch's own writes.
func (b *Batch) AgentIDs(tenant, owner, after string, limit int) []string {
	if owner == "" {
		return must(lastParts(b.w.Scan, tableAgents, after, limit, tenant))
	}
	return must(lastParts(b.w.Scan, tableAgentsByOwner, after, limit, tenant, owner))
}

// DescendantIDs is View.DescendantIDs, and sees the batch's own writes.
func (b *Batch) DescendantIDs(tenant, id string) []string {
	return must(lastParts(b.w.Scan, tableAgentsByAncestor, "", math.MaxInt, tenant, id))
}

// Agents returns the agents with the given IDs, in that order. It leaves out an ID that names no agent in this
// view, because the indexes on disk may be newer than the view.
func (v *View) Agents(tenant string, ids []string) []*Client {
	found := make([]*Client, 0, len(ids))
	for _, id := range ids {
		if c := v.Client(tenant, id); c.GetAgent() != nil {
			found = append(found, c)
		}
	}
	return found
}

// SortByDepth sorts agents so that each parent comes before its children. Agents of one depth keep their order.
func SortByDepth(agents []*Client) {
	slices.SortStableFunc(agents, func(a, b *Client) int {
		return len(a.GetAgent().GetAncestors()) - len(b.GetAgent().GetAncestors())
	})
}

// FindAgents runs q on the IDs, names and purposes of a tenant's agents. If owner is not "", it looks only at
// that user's.
func (v *View) FindAgents(tenant, owner string, q Query) (found []*Client, next string, err error) {
	prefix := storage.Key(tableAgents, tenant)
	if owner != "" {
		prefix = storage.Key(tableAgentsByOwner, tenant, owner)
	}
	agentField := fieldNumber(&Client{}, "agent")
	byName, byPurpose := q.Search.inFields(&Client{}, "id", "name"), q.Search.inFields(&Agent{}, "purpose")
	var key, record []byte
	next, err = v.scanQuery(prefix, q, func(id, _ []byte) (bool, error) {
		key = appendKey(key[:0], tableClients, tenant, string(id))
		row, ok := v.largeTables.get(key)
		if !ok { // the index on disk may be newer than the view
			return false, nil
		}
		record = unpackClient(record[:0], row)
		agent, _ := cutField(record, agentField)
		if agent == nil || !byName.accepts(record) && !byPurpose.accepts(agent) {
			return false, nil
		}
		found = append(found, v.listedClient(row))
		return true, nil
	})
	return found, next, err
}
