package adminapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

const agentsPath = "/admin/v1/agents"

// maxID is the length in bytes above which no ID or name is stored.
const maxID = 1024

// agentEndpoints returns the endpoints that manage and stop a tenant's agents (ADR 26).
func (a *api) agentEndpoints() []endpoint {
	itemPath := agentsPath + "/{id}"
	stop := func(path string, serve func(*request) error) endpoint {
		return endpoint{
			method: "POST", path: path, tenanted: true, idempotent: true, revokes: true, query: []string{"wait", "timeout"},
			timeout: a.WriteTimeout + maxReceiptTimeout + 2*time.Second, serve: serve,
		}
	}
	return []endpoint{
		{method: "POST", path: agentsPath, tenanted: true, idempotent: true, joinsDryRun: true, serve: a.createAgent},
		{
			method: "GET", path: agentsPath, tenanted: true, offersStale: true,
			query: []string{"limit", "cursor", "search", "owner"}, cost: httpapi.Lengthy, joinsDryRun: true, serve: a.listAgents,
		},
		{method: "GET", path: itemPath, tenanted: true, offersStale: true, cost: httpapi.Lengthy, joinsDryRun: true, serve: a.getAgent},
		{method: "PATCH", path: itemPath, tenanted: true, idempotent: true, joinsDryRun: true, serve: a.patchAgent},
		{method: "DELETE", path: itemPath, tenanted: true, idempotent: true, joinsDryRun: true, serve: a.deleteAgent},
		{method: "GET", path: itemPath + "/tree", tenanted: true, offersStale: true, cost: httpapi.Lengthy, serve: a.getAgentTree},
		{method: "POST", path: itemPath + "/resume", tenanted: true, idempotent: true, serve: a.resumeAgent},
		stop(itemPath+"/stop", a.stopAgent),
		stop("/admin/v1/stops", a.stopUserOrTree),
	}
}

// agentMembers holds the members of a request that an ordinary client does not have. Nil keeps a value.
type agentMembers struct {
	Name           *string         `json:"name"`
	Owner          *string         `json:"owner"` // a user's ID or name
	Purpose        *string         `json:"purpose"`
	ExpiresAt      json.RawMessage `json:"expires_at"`
	MayStartAgents *bool           `json:"may_start_agents"`
}

// agentBody is the request body that creates or changes an agent.
type agentBody struct {
	clientBody
	agentMembers
}

// readAgentBody decodes the request body. It also returns the members that belong to the client, as a patch.
func (r *request) readAgentBody() (*agentBody, access.Document, error) {
	body, patch := new(agentBody), access.Document{}
	if err := httpapi.DecodeJSON(r.RequestCtx, body); err != nil {
		return nil, nil, err
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &patch); err != nil {
		return nil, nil, err
	}
	for _, name := range httpapi.MemberNames(agentMembers{}) {
		delete(patch, name)
	}
	body.Author.Name = audit.ActorOf(r.ctx)
	return body, patch, body.readSecretChange()
}

// parseInstant parses a JSON value that holds Unix seconds, as a number or a string, or an RFC 3339 time. It
// returns Unix seconds, rounded down, or 0 for any other value.
func parseInstant(raw json.RawMessage) int64 {
	var text string
	if json.Unmarshal(raw, &text) != nil {
		text = string(raw)
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return max(at.Unix(), 0)
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds > 0 && seconds < 1<<53 {
		return int64(seconds)
	}
	return 0
}

// findUser returns the user with the given ID or name, or nil.
func (r *request) findUser(idOrName string) (*state.User, error) {
	if len(idOrName) > maxID {
		return nil, nil
	}
	user, err := r.view.User(r.tenant, idOrName)
	if user != nil || err != nil {
		return user, err
	}

	key, err := identity.FoldName(idOrName)
	if err != nil {
		return nil, nil // nobody has such a name
	}
	return r.view.UserByName(r.tenant, key)
}

var errNoOwner = invalidField("owner", "the id or name of an enabled user of this tenant is needed")

// mergeSettings returns the settings of the client old, which may be nil or no agent yet, with those of the body.
func (r *request) mergeSettings(old *state.Client, body *agentBody) (clients.AgentSettings, error) {
	before := old.GetAgent()
	s := clients.AgentSettings{
		Name: cmp.Or(body.ClientName, old.GetName(), body.ClientID), Owner: before.GetOwner(), Purpose: before.GetPurpose(),
		ExpiresAt: before.GetExpiresAt(), Childless: before.GetChildless(),
	}

	if body.Name != nil && (*body.Name != old.GetName() || body.ClientName == "") { // a caller may send back both names, and change one
		s.Name = *body.Name
	}
	if body.Purpose != nil {
		s.Purpose = *body.Purpose
	}
	if body.ExpiresAt != nil {
		s.ExpiresAt = parseInstant(body.ExpiresAt)
	}
	if body.MayStartAgents != nil {
		s.Childless = !*body.MayStartAgents
	}

	if body.Owner != nil && *body.Owner != s.Owner {
		owner, err := r.findUser(*body.Owner)
		if err != nil {
			return s, err
		}
		s.Owner = owner.GetId()
	}
	if s.Owner == "" {
		return s, errNoOwner
	}
	return s, nil
}

// saveAgent applies a request to the client old. It creates an agent if old is nil.
func (a *api) saveAgent(r *request, old *state.Client, body *agentBody, patch access.Document) (*clients.Registered, error) {
	settings, err := r.mergeSettings(old, body)
	if err != nil {
		return nil, err
	}
	reg := &body.Registration
	if old != nil {
		reg = nil
		if patch = maps.Clone(patch); body.ClientID == old.GetId() {
			delete(patch, "client_id")
		}
	}
	if old != nil && len(patch) > 0 {
		reg = new(clients.Registration)
		if err := r.patchedClient(&clients.FromClient(old).Registration, patch, reg); err != nil {
			return nil, err
		}
	}
	client, err := a.Clients.PutAgent(r.ctx, r.view, r.tenant, old, reg, settings)
	switch {
	case errors.Is(err, command.Disabled):
		return nil, errNoOwner
	case errors.Is(err, command.NotReady):
		return nil, conflictError("conflict", "owner", "a user may own at most %d agents; delete some first", state.MaxAgentsOfOwner)
	}
	return client, err
}

// createAgent handles POST /admin/v1/agents. If client_id names a client, that client becomes the agent.
func (a *api) createAgent(r *request) error {
	body, patch, err := r.readAgentBody()
	if err != nil {
		return err
	}
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Register); err != nil {
		return err
	}
	var old *state.Client
	if len(body.ClientID) <= maxID {
		old = r.view.Client(r.tenant, body.ClientID)
	}
	if old.GetAgent() != nil {
		return a.repeatCreation(r, old)
	}
	client, err := a.saveAgent(r, old, body, patch)
	if errors.Is(err, command.Exists) {
		return errAgentExists
	}
	if err != nil {
		return err
	}
	return a.writeChangedAgent(r, fasthttp.StatusCreated, client.ClientID, client.Secret())
}

var errAgentExists = conflictError("exists", "client_id", "this client is an agent already; update it, or choose another id")

// repeatCreation answers a request to create the existing agent c. Only a retry with the Idempotency-Key of the
// first request succeeds.
func (a *api) repeatCreation(r *request, c *state.Client) error {
	if !command.HasKey(r.ctx) {
		return errAgentExists
	}
	// A command without an agent record changes nothing. The state machine returns the stored result or Invalid.
	err := a.Propose.Commit(r.ctx, &command.PutAgent{Client: &state.Client{Tenant: r.tenant, Id: c.GetId()}})
	if errors.Is(err, command.Invalid) {
		return errAgentExists
	}
	if err != nil {
		return err
	}
	secret, ok, err := a.Clients.RederiveSecret(r.ctx, r.view, c)
	if err != nil {
		return err
	}
	if !ok { // the client had its secret before it became an agent
		secret = ""
	}
	return a.writeChangedAgent(r, fasthttp.StatusCreated, c.GetId(), secret)
}

var errNoAgent = notFound("there is no such agent")

// pathAgent returns the agent named by the {id} path segment, or a 404 error.
func (r *request) pathAgent() (*state.Client, error) {
	id, err := r.pathName()
	if err != nil {
		return nil, err
	}
	if c := r.view.Client(r.tenant, id); c.GetAgent() != nil {
		return c, nil
	}
	return nil, errNoAgent
}

// patchAgent applies a JSON merge patch (RFC 7396) to an agent.
func (a *api) patchAgent(r *request) error {
	c, err := r.pathAgent()
	if err != nil {
		return err
	}
	if err := a.dropReadOnlyOfAgent(r, c); err != nil {
		return err
	}
	body, patch, err := r.readAgentBody()
	if err != nil {
		return err
	}

	for attempt := 1; ; attempt++ {
		cond, err := r.ifMatch(c.GetGeneration())
		if err != nil {
			return err
		}

		client, err := a.saveAgent(r, c, body, patch)
		switch {
		case err == nil:
			return a.writeChangedAgent(r, fasthttp.StatusOK, client.ClientID, client.Secret())
		case !errors.Is(err, command.Stale):
			return err
		}

		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
		if c, err = r.pathAgent(); err != nil {
			return err
		}
	}
}

// dropReadOnlyOfAgent removes the read-only members from the request body, so that a caller can send back what
// it has read (ADR 42). It returns an error if the request tries to change one of them.
func (a *api) dropReadOnlyOfAgent(r *request, c *state.Client) error {
	sent := access.Document{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &sent); err != nil {
		return err
	}
	delete(sent, "last_token") // these change while the record stays the same
	delete(sent, "status")
	rest, err := json.Marshal(sent)
	if err != nil {
		return err
	}
	r.Request.SetBodyRaw(rest)
	return access.DropReadOnly(r.RequestCtx, a.describeAgent(r, c, nil), agentBody{})
}

// deleteAgent deletes an agent and its descendants, and revokes their tokens.
func (a *api) deleteAgent(r *request) error {
	c, err := r.pathAgent()
	if err != nil {
		return a.repeatDeletion(r, err)
	}
	cond, err := r.ifMatch(c.GetGeneration())
	if err != nil {
		return err
	}
	_, err = a.Clients.Delete(r.ctx, r.tenant, c.GetId(), cond.NamedGeneration())
	if errors.Is(err, command.Stale) {
		return errChanged
	}
	return httpapi.NoContentOr(r.RequestCtx, err)
}

// repeatDeletion answers a request to delete a missing agent. A retry with the Idempotency-Key of the deletion
// gets the stored result. Any other request gets the error missing.
func (a *api) repeatDeletion(r *request, missing error) error {
	if !command.HasKey(r.ctx) || !errors.Is(missing, errNoAgent) {
		return missing
	}
	// No client has the empty ID, so this command cannot delete a client that is no agent.
	_, err := a.Clients.Delete(r.ctx, r.tenant, "", 0)
	if errors.Is(err, command.NotFound) {
		return missing
	}
	return httpapi.NoContentOr(r.RequestCtx, err)
}

// resumeAgent lets a stopped agent get new tokens. Its earlier tokens stay revoked.
func (a *api) resumeAgent(r *request) error {
	c, err := r.pathAgent()
	if err != nil {
		return err
	}
	switch err := a.Propose.Commit(r.ctx, &command.ResumeAgent{Tenant: r.tenant, Id: c.GetId()}); {
	case errors.Is(err, command.AlreadyExpired):
		return conflictError("conflict", "expires_at", "the agent has ended; give it a later end first")
	case errors.Is(err, command.Disabled):
		return conflictError("conflict", "owner", "the agent's owner is disabled or deleted; enable the user, or name another owner first")
	case errors.Is(err, command.Conflict):
		return conflictError("conflict", "parent", "the agent that started this one is stopped, or has fewer rights; resume or change that agent first")
	case err != nil:
		return err
	}
	return a.writeChangedAgent(r, fasthttp.StatusOK, c.GetId(), "")
}
