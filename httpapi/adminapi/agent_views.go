package adminapi

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/tokens"
)

// agentView is an agent as the API shows it. It has all members of a client too.
type agentView struct {
	ID             string     `json:"id"` // the same as client_id
	Name           string     `json:"name"`
	Status         string     `json:"status"` // active, stopped or ended
	Owner          string     `json:"owner"`  // user ID
	OwnerName      string     `json:"owner_name,omitempty"`
	Purpose        string     `json:"purpose"`
	ExpiresAt      int64      `json:"expires_at"`
	Parent         string     `json:"parent,omitempty"`
	MayStartAgents bool       `json:"may_start_agents"`
	StoppedAt      int64      `json:"stopped_at,omitempty"`
	StopReason     string     `json:"stop_reason,omitempty"`
	LastToken      *tokenView `json:"last_token,omitempty"`
	clients.Registered
	Secret string `json:"client_secret,omitempty"` // only in the response that made it
}

// tokenView describes a token that a node remembers. Times are Unix seconds.
type tokenView struct {
	ID          string   `json:"id"`
	Parent      string   `json:"parent,omitempty"`
	Root        string   `json:"root"`
	ClientID    string   `json:"client_id"`
	Subject     string   `json:"subject"`
	SubjectName string   `json:"subject_name,omitempty"`
	GrantType   string   `json:"grant_type"`
	Scope       string   `json:"scope"`
	Audience    []string `json:"audience"`
	IssuedAt    int64    `json:"issued_at"`
	ExpiresAt   int64    `json:"expires_at"`
	Status      string   `json:"status,omitempty"` // in a tree: active, revoked or expired
}

// usernameOf returns the name of the user with the given ID or pairwise subject, or "". The name is only for
// display, so an error gives "" too.
func (r *request) usernameOf(subject string) string {
	user, _ := r.view.UserBySubject(r.tenant, subject)
	return user.GetUsername()
}

func (r *request) describeToken(t *grants.IssuedToken) *tokenView {
	return &tokenView{
		ID: t.ID, Parent: t.Parent, Root: cmp.Or(t.Root, t.ID), ClientID: t.ClientID, Subject: t.Subject, SubjectName: r.usernameOf(t.Subject),
		GrantType: cmp.Or(t.GrantType, "implicit"), Scope: t.Scope,
		Audience: append([]string{}, t.Audience...), IssuedAt: toSeconds(t.At), ExpiresAt: t.Expires,
	}
}

func (a *api) nowUnix(r *request) int64 { return max(a.Now().Unix(), toSeconds(r.view.Clock())) }

// describeAgent converts the agent c to its API form. last is its latest token, or nil.
func (a *api) describeAgent(r *request, c *state.Client, last *grants.IssuedToken) *agentView {
	agent := c.GetAgent()
	out := &agentView{
		ID: c.GetId(), Name: c.GetName(), Status: "active", Owner: agent.GetOwner(), OwnerName: r.usernameOf(agent.GetOwner()),
		Purpose: agent.GetPurpose(), ExpiresAt: agent.GetExpiresAt(), Parent: agent.Parent(), MayStartAgents: !agent.GetChildless(),
		StoppedAt: toSeconds(agent.GetStoppedAt()), StopReason: agent.GetStopReason(), Registered: *clients.Describe(r.view, c, a.Now()),
	}
	switch {
	case c.GetDisabled():
		out.Status = "stopped"
	case agent.HasEnded(a.nowUnix(r)):
		out.Status = "ended"
	}
	if last != nil {
		out.LastToken = r.describeToken(last)
	}
	return out
}

// describeAgents converts agents to their API form, and asks all nodes for their latest tokens. With recent, the
// report also lists earlier tokens. complete is false if a node did not answer.
func (a *api) describeAgents(
	r *request, agents []*state.Client, recent bool,
) (views []*agentView, seen grants.ActivityReport, complete bool) {
	if a.AgentActivity != nil && len(agents) > 0 {
		q := &grants.ActivityQuery{Tenant: r.tenant, Recent: recent}
		for _, c := range agents {
			q.Agents = append(q.Agents, grants.KeyOfAgent(c))
		}
		seen, complete = a.AgentActivity(r.ctx, q)
	}
	views = make([]*agentView, len(agents))
	for i, c := range agents {
		views[i] = a.describeAgent(r, c, seen.Last[c.GetId()])
	}
	return views, seen, complete
}

// writeChangedAgent sends the agent that this request has just written. secret is its new secret, or "".
func (a *api) writeChangedAgent(r *request, status int, id, secret string) (err error) {
	if r.view, err = access.AwaitView(r.ctx, a.View, state.Stale); err != nil { // this node has applied the write
		return err
	}
	c := r.view.Client(r.tenant, id)
	if c.GetAgent() == nil {
		return errNoAgent
	}
	out := a.describeAgent(r, c, nil)
	out.Secret = secret
	if status == fasthttp.StatusCreated {
		r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(agentsPath+"/"+encodePathName(id)))
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(c.GetGeneration()))
	return r.writeJSON(status, out)
}

func (a *api) getAgent(r *request) error {
	c, err := r.pathAgent()
	if err != nil {
		return err
	}
	views, _, _ := a.describeAgents(r, []*state.Client{c}, false)
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(c.GetGeneration()))
	return r.writeJSON(fasthttp.StatusOK, views[0])
}

func (a *api) listAgents(r *request) error {
	owner := r.query.Get("owner")
	if owner != "" {
		user, err := r.findUser(owner)
		if err != nil {
			return err
		}
		owner = cmp.Or(user.GetId(), owner[:min(len(owner), maxID)]) // a deleted user still owns agents
	}
	found, err := readPage(a, r, "agents", access.Listing[*state.Client]{
		Read:   func(q state.Query) ([]*state.Client, string, error) { return r.view.FindAgents(r.tenant, owner, q) },
		Cursor: (*state.Client).GetId,
	})
	if err != nil {
		return err
	}
	views, _, _ := a.describeAgents(r, found.Items, false)
	return r.writeJSON(fasthttp.StatusOK, page[*agentView]{Items: views, Next: found.Next})
}

// agentTree is an agent with its descendants and their latest tokens.
type agentTree struct {
	Agents   []*agentView `json:"agents"` // parents come before their children
	Tokens   []*tokenView `json:"tokens"` // newest first; only what the nodes remember
	AllNodes bool         `json:"all_nodes_answered"`
}

// getAgentTree handles GET /admin/v1/agents/{id}/tree.
func (a *api) getAgentTree(r *request) error {
	c, err := r.pathAgent()
	if err != nil {
		return err
	}
	ids, err := r.view.DescendantIDs(r.tenant, c.GetId())
	if err != nil {
		return err
	}
	agents := append([]*state.Client{c}, r.view.Agents(r.tenant, ids)...)
	state.SortByDepth(agents[1:])
	views, seen, complete := a.describeAgents(r, agents, true)
	tree := agentTree{Agents: views, Tokens: make([]*tokenView, len(seen.Recent)), AllNodes: complete}
	for i, t := range seen.Recent {
		line := r.describeToken(t)
		switch {
		case t.Expires <= a.nowUnix(r):
			line.Status = "expired"
		case tokens.IsRevoked(r.view, r.tenant, t.ToClaims()):
			line.Status = "revoked"
		default:
			line.Status = "active"
		}
		tree.Tokens[i] = line
	}
	return r.writeJSON(fasthttp.StatusOK, tree)
}
