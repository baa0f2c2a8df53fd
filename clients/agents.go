package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/wording"
)

// maxAgentEnd is the latest end of an agent: the year 2200, in Unix seconds. It catches times in milliseconds.
const maxAgentEnd = 7_258_118_400

// AgentSettings holds what an agent has in addition to the registration of a client (ADR 26).
type AgentSettings struct {
	Name      string // becomes the client's name
	Owner     string // user ID
	Purpose   string
	ExpiresAt int64 // Unix seconds
	Childless bool  // it may not start further agents
}

// check validates the settings. A new agent must end after now, which is in Unix seconds.
func (s *AgentSettings) check(isNew bool, now int64) error {
	for _, m := range [...][2]string{{"name", s.Name}, {"purpose", s.Purpose}} {
		if strings.TrimSpace(m[1]) == "" || !isPlainText(m[1]) {
			return fieldErrorf(m[0], "1 to %d bytes of UTF-8 without control characters are needed", maxText)
		}
	}
	startsExpired := isNew && s.ExpiresAt <= now
	if s.ExpiresAt <= 0 || s.ExpiresAt > maxAgentEnd || startsExpired {
		return fieldErrorf("expires_at", "a time in the future is needed; %s", wording.TimeForms("expires_at"))
	}
	return nil
}

// agentGrants returns the grant types that an agent has by default. A child agent has no others.
func agentGrants() []string {
	return []string{string(oauth.GrantClientCredentials), string(oauth.GrantTokenExchange)}
}

// withAgentGrants returns a copy of r with the default grant types of an agent, if r names none.
func (r *Registration) withAgentGrants() *Registration {
	d := *r
	if d.GrantTypes != nil {
		return &d
	}
	if len(d.RedirectURIs) > 0 {
		d.GrantTypes = []string{string(oauth.GrantAuthorizationCode), string(oauth.GrantRefreshToken)}
	}
	if d.AuthMethod != string(oauth.AuthNone) {
		d.GrantTypes = append(d.GrantTypes, agentGrants()...)
	}
	return &d
}

// FollowRedirects gives an agent the code flow with its first redirect URI, as a new one gets it. old is the stored client.
func (r *Registration) FollowRedirects(old *state.Client) {
	const code, refresh = string(oauth.GrantAuthorizationCode), string(oauth.GrantRefreshToken)
	isFirst := len(old.GetRedirectUris()) == 0 && len(r.RedirectURIs) > 0
	if agent := old.GetAgent(); agent == nil || agent.Parent() != "" || !isFirst || slices.Contains(r.GrantTypes, code) {
		return
	}

	r.GrantTypes = append(slices.Clip(r.GrantTypes), code)
	if !slices.Contains(r.GrantTypes, refresh) {
		r.GrantTypes = append(r.GrantTypes, refresh)
	}
	if len(r.ResponseTypes) == 0 {
		r.ResponseTypes = nil // the default follows the grants
	}
}

// PutAgent creates an agent if old is nil. Otherwise it changes the agent old, or makes the client old an agent.
// That revokes the client's earlier tokens. reg is the whole registration, or nil to keep that of old.
//
// The result has a secret if this call made one. Besides the errors of Registry, it returns command.Disabled for
// a disabled owner, and command.NotReady if the owner has too many agents.
func (r *Registry) PutAgent(
	ctx context.Context, v *state.View, tenant string, old *state.Client, reg *Registration, s AgentSettings,
) (*Registered, error) {
	if err := s.check(old.GetAgent() == nil, r.nowUnix(v)); err != nil {
		return nil, err
	}

	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, err
	}
	c, err := r.buildAgentClient(v, m, tenant, old, reg)
	if err != nil {
		return nil, err
	}

	if c.GetAgent() == nil {
		c.Agent = &state.Agent{}
	}
	c.Name = s.Name
	c.Agent.Owner = s.Owner
	c.Agent.Purpose = s.Purpose
	c.Agent.ExpiresAt = s.ExpiresAt
	c.Agent.Childless = s.Childless
	if err := checkAgentChange(v, old, c); err != nil {
		return nil, err
	}

	c.RegistrationToken = nil // or the agent could change its own name and limits
	var change SecretChange
	if reg != nil {
		change = reg.SecretChange
	}
	secret, err := r.changeSecrets(v, m, c, change)
	if err != nil {
		return nil, err
	}
	if len(c.GetScopes()) == 0 && len(old.GetScopes()) > 0 {
		return nil, metadataError("scope", "an agent without scopes may ask for all those of OpenID Connect; keep one scope, or stop the agent")
	}

	return r.store(ctx, &command.PutAgent{Client: c, Expect: old.GetGeneration()}, secret)
}

// buildAgentClient returns the client record for PutAgent.
func (r *Registry) buildAgentClient(
	v *state.View, m generator, tenant string, old *state.Client, reg *Registration,
) (*state.Client, error) {
	switch {
	case old.GetSharedBy() != "" || len(old.GetSharedWith()) > 0:
		return nil, fieldErrorf("client_id", "a client that tenants share cannot be an agent; register another client")
	case oauth.IsOwnClient(old.GetId()) || old == nil && oauth.IsOwnClient(reg.ClientID):
		return nil, fieldErrorf("client_id", "the client of the portal or the command line cannot be an agent; choose another client")
	case reg == nil && len(old.GetHops()) > 0, reg != nil && len(reg.Hops) > 0:
		return nil, errHopsOfAgent
	case reg == nil:
		return proto.CloneOf(old), nil
	case old != nil && reg.ClientID != old.GetId():
		return nil, fieldErrorf("client_id", "an id never changes; register a new client")
	case old != nil:
		return r.buildClient(v, tenant, old, reg.withAgentGrants())
	}
	reg = reg.withAgentGrants()
	if reg.ClientID == "" {
		reg.ClientID = m.id()
	}
	return r.buildClient(v, tenant, nil, reg)
}

// checkAgentChange returns a *validation.FieldError if the change from old to next would resume an agent, or would give a
// child agent more rights than its parent. The state machine enforces the same rules.
func checkAgentChange(v *state.View, old, next *state.Client) error {
	if old.GetAgent() == nil {
		return nil
	}
	if old.GetDisabled() && !next.GetDisabled() {
		return fieldErrorf("enabled", "the client is a stopped agent; resume the agent, or keep the client disabled")
	}
	parent := v.Client(old.GetTenant(), old.GetAgent().Parent())
	if parent == nil || next.GetDisabled() {
		return nil
	}
	if field := next.ExceedsParent(parent); field != "" {
		return fieldErrorf(field, "the agent would have more rights than the agent that started it; change that agent first")
	}
	return nil
}

// ChildRequest describes the agent that another agent wants to start. An empty field means the parent's value.
type ChildRequest struct {
	Name, Purpose string
	Scope         string
	Resources     []string
	Lifetime      int64 // seconds; the child never ends later than its parent
}

// StartChild creates an agent below parent, which must have authenticated on v. The child has the parent's owner,
// and never the scopes of Keyraft's own APIs. It returns the child with its secret, and its end in Unix seconds.
// Refusals are *oauth.Error.
func (r *Registry) StartChild(ctx context.Context, v *state.View, parent *state.Client, req *ChildRequest) (*Registered, int64, error) {
	c, err := buildChild(parent, req, r.nowUnix(v))
	if err != nil {
		return nil, 0, err
	}

	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, 0, err
	}
	c.Id = m.id()
	secret, err := r.newSecret(v, m, c)
	if err != nil {
		return nil, 0, err
	}

	end := c.GetAgent().GetExpiresAt()
	child, err := r.store(ctx, &command.PutAgent{Client: c, ParentGeneration: parent.GetGeneration()}, secret)
	switch {
	case errors.Is(err, command.NotReady):
		err = oauth.InvalidRequest.Withf("the tree has %d running agents, or its owner has %d agents; stop one first", state.MaxDescendants, state.MaxAgentsOfOwner)
	case errors.Is(err, command.Disabled), errors.Is(err, command.NotFound):
		err = oauth.InvalidClient.With("the agent was stopped; ask its owner")
	case errors.Is(err, command.AlreadyExpired):
		err = oauth.InvalidRequest.With("the new agent would already have ended; ask for a longer expires_in")
	case errors.Is(err, command.Stale):
		err = oauth.TemporarilyUnavailable.With("the client is being changed at the same time; try again").WithRetryAfter(1)
	}
	return child, end, err
}

// buildChild returns the record of a new child agent, without its ID and secret. It copies only the listed
// settings, so a setting that is added later gives children no rights. now is in Unix seconds.
func buildChild(parent *state.Client, req *ChildRequest, now int64) (*state.Client, error) {
	grants := slices.DeleteFunc(agentGrants(), func(g string) bool { return !slices.Contains(parent.GetGrantTypes(), g) })
	if !parent.MayStartAgents() || len(grants) == 0 {
		return nil, oauth.UnauthorizedClient.Withf("the client may not start agents: it must be an agent that an administrator registered with may_start_agents, and have fewer than %d ancestors", state.MaxAgentDepth)
	}

	parentAgent := parent.GetAgent()
	s := AgentSettings{Name: req.Name, Purpose: req.Purpose, ExpiresAt: parentAgent.GetExpiresAt()}
	s.Name = cmp.Or(s.Name, parent.GetName())
	s.Purpose = cmp.Or(s.Purpose, parentAgent.GetPurpose())
	if req.Lifetime > 0 && req.Lifetime < s.ExpiresAt-now {
		s.ExpiresAt = now + req.Lifetime
	}
	if err := s.check(true, now); err != nil {
		return nil, oauth.InvalidRequest.Withf("%s", err)
	}

	scopes, resources, err := narrowForChild(parent, req)
	if err != nil {
		return nil, err
	}

	c := &state.Client{
		Tenant: parent.GetTenant(), Name: s.Name, AuthMethod: string(oauth.AuthSecretBasic), SecretPostAllowed: true,
		Scopes: scopes, GrantTypes: grants, Resources: resources, DefaultAudience: parent.GetDefaultAudience(),
		Application: parent.GetApplication(), Approval: parent.GetApproval(), DpopBound: parent.GetDpopBound(), TlsBound: parent.GetTlsBound(),
		AccessTokenFormat: parent.GetAccessTokenFormat(), AccessTokenTyp: parent.GetAccessTokenTyp(),
		SigningAlg: parent.GetSigningAlg(), AccessTokenLifetime: parent.GetAccessTokenLifetime(),
		UserAccessTokenLifetime: parent.GetUserAccessTokenLifetime(), DetailsTypes: slices.Clone(parent.GetDetailsTypes()),
		DeveloperResources: slices.DeleteFunc(slices.Clone(resources), parent.IsAssignedResource),
		Agent: &state.Agent{
			Owner: parentAgent.GetOwner(), Purpose: s.Purpose, ExpiresAt: s.ExpiresAt,
			Ancestors: append(slices.Clone(parentAgent.GetAncestors()), parent.GetId()),
		},
	}

	if parent.GetAccessTokenProfile() == ProfileWSO2 { // Keycloak's consists of claim rules, which no child inherits
		c.AccessTokenProfile = ProfileWSO2
	}
	if parent.GetAccessTokenEncryptedAlg() != "" {
		c.AccessTokenEncryptedAlg = parent.GetAccessTokenEncryptedAlg()
		c.AccessTokenEncryptedEnc = parent.GetAccessTokenEncryptedEnc()
		c.AccessTokenEncryptedFor = EncryptionRecipient(parent)
	}
	return c, nil
}

// narrowForChild returns the scopes and resources of a new child agent. It returns invalid_scope or
// invalid_target if the request names one that the parent cannot pass on.
func narrowForChild(parent *state.Client, req *ChildRequest) (scopes, resources []string, err error) {
	scopes = slices.DeleteFunc(slices.Clone(parent.GetScopes()), func(s string) bool { return strings.HasPrefix(s, oauth.OwnScopes) })
	if asked := strings.Fields(req.Scope); len(asked) > 0 {
		if i := slices.IndexFunc(asked, func(s string) bool { return !slices.Contains(scopes, s) }); i >= 0 {
			return nil, nil, oauth.InvalidScope.Withf("the agent cannot pass on the scope %.100s; ask for less", asked[i])
		}
		scopes = slices.DeleteFunc(scopes, func(s string) bool { return !slices.Contains(asked, s) })
	}
	if len(scopes) == 0 && len(parent.GetScopes()) > 0 { // an empty list would allow the standard scopes
		return nil, nil, oauth.InvalidScope.With("the agent has no scope that it can pass on; ask the tenant's administrator")
	}
	resources = slices.Clone(parent.GetResources())
	if len(req.Resources) == 0 {
		return scopes, resources, nil
	}
	if i := slices.IndexFunc(req.Resources, func(r string) bool { return !oauth.HasAudience(resources, r) }); i >= 0 {
		return nil, nil, oauth.InvalidTarget.Withf("%.200s is not among the agent's resources; ask for less", req.Resources[i])
	}
	return scopes, slices.DeleteFunc(resources, func(r string) bool { return !oauth.HasAudience(req.Resources, r) }), nil
}

// StopAgent stops an agent and its descendants, and revokes their tokens and all tokens derived from those. It
// is one write. The result holds the position of the last revocation. The error wraps command.NotFound if there
// is no such agent.
func (r *Registry) StopAgent(ctx context.Context, tenant, id string) (command.Result, error) {
	result, err := r.cfg.Propose(ctx, &command.StopAgent{Tenant: tenant, Id: id})
	if err != nil {
		return command.Result{}, fmt.Errorf("stop agent %q: %w", id, err)
	}
	if err := result.Err(); err != nil {
		return command.Result{}, fmt.Errorf("stop agent %q: %w", id, err)
	}
	return result, nil
}

func (r *Registry) nowUnix(v *state.View) int64 { return max(r.cfg.Now().Unix(), v.Clock()/1000) }
