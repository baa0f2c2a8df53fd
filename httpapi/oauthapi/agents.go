package oauthapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
)

// Paths where an agent starts and stops further agents, below a tenant's issuer.
const (
	AgentsPath    = "/oauth2/agents"
	StopAgentPath = "/oauth2/agents/stop"
)

// agentHandler lets agents manage their children (ADR 26). An agent authenticates as at the token endpoint.
type agentHandler struct {
	clients  *clients.Authenticator
	registry *clients.Registry
	now      func() time.Time

	started   window.Window // by tree
	maxStarts int           // in one window
}

func newAgentHandler(d *Deps) *agentHandler {
	return &agentHandler{
		clients: d.Clients, registry: d.Registry, now: d.Now,
		started: window.Window{Duration: time.Hour}, maxStarts: cmp.Or(d.Limits.ChildAgents, defaultChildAgents),
	}
}

func (h *agentHandler) routes() []httpapi.Route {
	return []httpapi.Route{
		{Method: "POST", Path: AgentsPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Serve: h.handleStart},
		{Method: "POST", Path: StopAgentPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Revokes: true, Serve: h.handleStop},
	}
}

// agentRequest is the request of an authenticated agent.
type agentRequest struct {
	ctx  context.Context // names the agent in the audit log
	form httpapi.Values
	auth clients.Authenticated
}

// authenticateAgent parses the form and checks that the caller is an agent with credentials.
func (h *agentHandler) authenticateAgent(c *fasthttp.RequestCtx, v *state.View) (*agentRequest, error) {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return nil, err
	}
	credentials := clientCredentials(c, &form)
	credentials.Linearizable = true
	auth, err := h.clients.Authenticate(httpapi.Context(c), v, &credentials)
	if err != nil {
		return nil, err
	}
	if auth.Client.GetAgent() == nil || auth.Client.GetAuthMethod() == string(oauth.AuthNone) {
		return nil, oauth.UnauthorizedClient.With("only an agent with credentials may call this endpoint; ask the tenant's administrator")
	}
	if err := h.clients.ConsumeAssertion(httpapi.Context(c), &auth); err != nil {
		return nil, err
	}
	origin := audit.Origin{
		Tenant: auth.Client.GetTenant(), Actor: "client " + auth.Client.GetId(), Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c),
	}
	return &agentRequest{audit.WithOrigin(httpapi.Context(c), origin), form, auth}, nil
}

// handleStart handles POST /oauth2/agents, which creates a child of the calling agent.
func (h *agentHandler) handleStart(c *fasthttp.RequestCtx, v *state.View) error {
	r, err := h.authenticateAgent(c, v)
	if err != nil {
		return err
	}
	if r.auth.Workload != nil { // a secret would outlive the JWT, and escape the limits of its issuer
		return oauth.UnauthorizedClient.With("an agent that a workload's JWT authenticates may not start agents; give it credentials of its own")
	}

	ask := &clients.ChildRequest{
		Name: strings.Clone(r.form.Get("name")), Purpose: strings.Clone(r.form.Get("purpose")), Scope: r.form.Get("scope"),
		Resources: slices.Concat(r.form.All("resource"), r.form.All("audience")),
	}
	if text := r.form.Get("expires_in"); text != "" {
		if ask.Lifetime, err = strconv.ParseInt(text, 10, 64); err != nil || ask.Lifetime < 1 {
			return oauth.InvalidRequest.With("expires_in must be a positive number of seconds; leave it out for the end of the calling agent")
		}
	}

	if err := h.countStart(r.auth.Client); err != nil {
		return err
	}
	child, end, err := h.registry.StartChild(r.ctx, r.auth.View, r.auth.Client, ask)
	if err != nil {
		return err
	}

	return httpapi.WriteJSON(c, fasthttp.StatusCreated, struct {
		ID        string   `json:"client_id"`
		Secret    string   `json:"client_secret"`
		Name      string   `json:"name"`
		Scope     string   `json:"scope,omitempty"`
		Resources []string `json:"resources,omitempty"`
		Grants    []string `json:"grant_types"`
		ExpiresAt int64    `json:"expires_at"`
	}{child.ClientID, child.Secret(), child.ClientName, child.Scope, child.Resources, child.GrantTypes, end})
}

// countStart counts one attempt of parent to start a child, and returns a 429 error above the limit. The whole
// tree shares the limit, because each new child would otherwise bring a limit of its own.
func (h *agentHandler) countStart(parent *state.Client) error {
	if !parent.MayStartAgents() { // StartChild refuses it, and it must not use up the limit of its tree
		return nil
	}
	top := parent.GetId()
	if ancestors := parent.GetAgent().GetAncestors(); len(ancestors) > 0 {
		top = ancestors[0]
	}
	now := h.now()
	if h.started.Add(now, parent.GetTenant()+"\x00"+top, "") <= h.maxStarts {
		return nil
	}
	return oauth.SlowDown.Withf("this tree of agents may start %d agents in an hour; reuse the running agents, or try again later", h.maxStarts).
		WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(h.started.SecondsLeft(now))
}

var errNotDescendant = oauth.InvalidRequest.With("agent_id must be the client_id of the calling agent, or of an agent below it")

// handleStop handles POST /oauth2/agents/stop, which stops the calling agent or one of its descendants.
func (h *agentHandler) handleStop(c *fasthttp.RequestCtx, v *state.View) error {
	r, err := h.authenticateAgent(c, v)
	if err != nil {
		return err
	}
	caller := r.auth.Client
	var target *state.Client
	if id := r.form.Get("agent_id"); len(id) <= maxAgentID {
		target = r.auth.View.Client(caller.GetTenant(), id)
	}
	if target.GetId() != caller.GetId() && !slices.Contains(target.GetAgent().GetAncestors(), caller.GetId()) {
		return errNotDescendant
	}
	if !target.GetDisabled() { // a repeated call writes nothing
		if _, err := h.registry.StopAgent(r.ctx, caller.GetTenant(), target.GetId()); err != nil && !errors.Is(err, command.NotFound) {
			return err
		}
	}
	c.SetStatusCode(fasthttp.StatusOK)
	return nil
}

// maxAgentID is the length in bytes above which no client ID is stored.
const maxAgentID = 1024
