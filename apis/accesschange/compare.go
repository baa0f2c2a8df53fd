package accesschange

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/sdk/match"
)

// side is a tenant's state before or after the writes.
type side struct {
	v        *state.View
	id       string
	tenant   *state.Tenant // nil if it does not exist
	managers map[uint64]managerState
}

type managerState uint8

const (
	refused managerState = iota // it does not exist, or its tokens must be exchanged
	disabled
	accepted
)

func newSide(v *state.View, tenant string) *side {
	s := &side{v: v, id: tenant, managers: map[uint64]managerState{0: accepted}}
	s.tenant, _ = v.Tenant(tenant)
	for _, m := range v.KeyManagers(tenant) {
		switch {
		case m.GetDisabled():
			s.managers[idOf(m)] = disabled
		case m.GetTokenType() != "exchanged":
			s.managers[idOf(m)] = accepted
		}
	}
	return s
}

// idOf returns 0 for the built-in key manager, and for nil.
func idOf(m *state.KeyManager) uint64 {
	if m.GetName() == match.Resident {
		return 0
	}
	return m.GetId()
}

// readAPI returns nil if there is no such API.
func (s *side) readAPI(name string) (*state.API, error) {
	api, err := s.v.API(s.id, name)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	}
	return api, err
}

// version is an API on one side.
type version struct {
	*side
	api        *state.API // nil if it does not exist
	scopes     []string
	rules      *match.API
	operations []operation
}

// operation is a sample request for one of an API's rules.
type operation struct {
	name    string
	request match.Request
}

func (s *side) readVersion(name string) (*version, error) {
	api, err := s.readAPI(name)
	if api == nil {
		return &version{side: s}, err
	}
	rules := new(keymanagers.PublishedAPI(api)).BuildRules()
	_, err = new(match.Table).WithChange(match.Change{APIs: []*match.API{rules}}) // only an API in a table can check paths
	return &version{side: s, api: api, scopes: api.AllScopes(), rules: rules, operations: listOperations(api)}, err
}

// listOperations leaves out the public ones, which no caller can lose.
func listOperations(api *state.API) (all []operation) {
	operations := api.GetOperations()
	if api.IsMCP() {
		operations = append([]*state.Operation{{McpMethod: "initialize"}}, operations...)
	} else if len(operations) == 0 {
		operations = []*state.Operation{{Path: "/*"}}
	}
	for _, r := range operations {
		method := cmp.Or(r.GetMethod(), "GET")
		op := operation{method + " " + r.GetPath(), match.Request{Method: method, URL: match.SamplePath(r.GetPath()), ContextRemoved: true}}
		if r.GetPath() == "" {
			method, name := cmp.Or(r.GetMcpMethod(), "tools/call"), cmp.Or(r.GetTool(), r.GetMcpName())
			op.name = strings.TrimSpace(method + " " + name)
			op.request = match.Request{Method: "POST", URL: "/", ContextRemoved: true, MCP: match.NewMCPRequest(method, name), TrustMCPHeaders: true}
		}
		if !r.GetPublic() {
			all = append(all, op)
		}
	}
	return all
}

// rights is what a caller has at a version of an API.
type rights struct {
	refusal string // why it is not admitted, or ""
	scope   string // those that count there, separated by spaces
	forUser bool   // it can have a user's token
}

func (s *version) allows(r rights, op operation) bool {
	if r.refusal != "" {
		return false
	}
	op.request.User = r.forUser
	_, verdict := s.rules.CheckScopes(r.scope, op.request)
	return verdict == match.Allowed
}

func (s *version) allowsAny(r rights) bool {
	return slices.ContainsFunc(s.operations, func(op operation) bool { return s.allows(r, op) })
}

// findRights asks the policy about a caller. known lists the scopes that another server's client is taken to have.
func (s *version) findRights(c caller, known []string) (rights, error) {
	manager := c.client.KeyManager
	switch {
	case s.api == nil:
		return rights{refusal: apiDeleted}, nil
	case s.api.IsOffline():
		return rights{refusal: apiDisabled}, nil
	case c.apiKey != nil && !s.api.TakesKeys():
		return rights{refusal: apiKeysRefused}, nil
	case c.app != nil && c.apiKey == nil: // its key could be at any key manager
	case s.managers[manager] == disabled:
		return rights{refusal: managerDisabled}, nil
	case s.managers[manager] == refused, !s.api.Accepts(manager):
		return rights{refusal: managerRefused}, nil
	}
	who, err := s.findCaller(c)
	if err == nil {
		err = who.CheckAPI(s.api.GetName(), s.api.Rule())
	}
	needsAudience := err == nil && manager == 0 && c.apiKey == nil
	if needsAudience {
		err = s.checkAudiences(who)
	}
	if refusal, ok := errors.AsType[*policy.APIRefusal](err); ok {
		if needsAudience && refusal.Verdict != subscription.IsBlocked {
			return rights{refusal: audienceShared}, nil
		}
		return rights{refusal: string(refusal.Verdict)}, nil
	} else if err != nil {
		return rights{}, err
	}
	scopes, forUser, err := s.listScopes(c, known)
	scopes = slices.DeleteFunc(scopes, func(name string) bool { return !who.CountsScope(s.api.GetName(), name) })
	return rights{scope: strings.Join(scopes, " "), forUser: forUser}, err
}

func (s *side) findCaller(c caller) (*policy.Caller, error) {
	if c.app != nil {
		return policy.CallerOf(s.v, s.id, c.app, c.isSandbox), nil
	}
	return policy.CallerOfClient(s.v, c.client)
}

// checkAudiences returns a refusal unless the caller can get a token for one of the audiences of an API that admits it.
func (s *version) checkAudiences(who *policy.Caller) (err error) {
	for _, audience := range s.api.GetAudience() {
		if _, err = who.CheckAudience(audience); err == nil {
			break
		}
	}
	return err
}

// listScopes returns those of the API's scopes that the caller can get, and whether it can have a user's token.
func (s *version) listScopes(c caller, known []string) (scopes []string, forUser bool, err error) {
	if c.app != nil {
		app, owner, err := s.v.ApplicationAndOwner(c.app.GetTenant(), c.app.GetId())
		if err != nil {
			return nil, false, err
		}
		holder := policy.ForKey(s.v, s.tenant, policy.Key{Application: cmp.Or(app, c.app), Owner: owner, IsSandbox: c.isSandbox})
		scopes, err = holder.ListScopesAt(s.api.GetName())
		return slices.DeleteFunc(scopes, func(name string) bool { return !keyNames(c.apiKey, name) }), c.apiKey == nil, err
	}
	if c.client.KeyManager != 0 {
		row, err := s.v.Subscriber(c.client)
		if row.GetLimited() {
			known = row.GetScopes()
		} else if row != nil { // Keyraft gives a key the scopes of its subscriptions
			known = s.scopes
		}
		return slices.DeleteFunc(slices.Clone(known), func(name string) bool { return slices.Contains(row.GetWithheld(), name) }), true, err
	}
	client, _ := s.v.Client(s.id, c.client.ID)
	forUser = slices.ContainsFunc(client.GetGrantTypes(), func(grant string) bool { return grant != string(oauth.GrantClientCredentials) })
	holder := policy.ForClient(s.v, s.tenant, client)
	if forUser {
		holder = policy.ForUser(s.v, s.tenant, client, nil)
	}
	if s.api.IsMCP() && client.GetSelfRegistered() {
		holder.Offer = s.scopes
	}
	for _, name := range s.scopes {
		if err := holder.CheckScope(name); err == nil {
			scopes = append(scopes, name)
		} else if !policy.IsDenial(err) {
			return nil, false, err
		}
	}
	return scopes, forUser, nil
}

// keyNames reports whether an API key, which may be nil, has not been narrowed to other scopes.
func keyNames(k *state.APIKey, scope string) bool {
	return k == nil || k.GetAllScopes() || slices.Contains(k.GetScopes(), scope)
}

// isActive reports whether a client can get tokens at all.
func (s *side) isActive(ref state.ClientRef) bool {
	if ref.KeyManager != 0 {
		return !s.v.IsSuspendedAt(s.id, ref.KeyManager, ref.ID)
	}
	client, exists := s.v.Client(s.id, ref.ID)
	return exists && !client.GetDisabled() && !s.v.IsSuspended(client)
}

// defaultAudience returns that of one of our clients, or "".
func (s *side) defaultAudience(client *state.Client) string {
	return cmp.Or(client.GetDefaultAudience(), s.v.ApplicationAudience(client), s.tenant.GetSettings().GetDefaultAudience())
}

// apiPair is an API before and after the writes.
type apiPair struct {
	name          string
	before, after *version
	claimed       []string // its audiences that only one of the sides has any API for
	verdicts      map[[2]rights][2]*change
}

func (x *comparison) newPair(name string) (*apiPair, error) {
	before, errBefore := x.before.readVersion(name)
	after, errAfter := x.after.readVersion(name)
	p := &apiPair{name: name, before: before, after: after, verdicts: map[[2]rights][2]*change{}}
	for _, audience := range slices.Concat(before.api.GetAudience(), after.api.GetAudience()) {
		if before.v.HasAPIWith(x.tenant, audience) != after.v.HasAPIWith(x.tenant, audience) {
			p.claimed = append(p.claimed, audience)
		}
	}
	return p, errors.Join(errBefore, errAfter)
}

// compare returns what a caller loses and gains. Each may be nil.
func (p *apiPair) compare(c caller) (loss, gain *change, err error) {
	isForOtherAPIs := c.apiKey != nil && !c.apiKey.IsFor(p.name)
	if isForOtherAPIs || c.app == nil && !p.after.isActive(c.client) {
		return nil, nil, nil
	}
	known := p.before.scopes
	if p.before.api == nil {
		known = p.after.scopes
	}
	both := [2]rights{{refusal: string(subscription.NotSubscribed)}}
	existed := c.app != nil || p.before.isActive(c.client)
	if existed {
		if both[0], err = p.before.findRights(c, known); err != nil {
			return nil, nil, err
		}
	}
	if both[1], err = p.after.findRights(c, known); err != nil {
		return nil, nil, err
	}
	verdict, isKnown := p.verdicts[both]
	if !isKnown {
		verdict[0], verdict[1] = p.compareRights(both[0], both[1])
		p.verdicts[both] = verdict
	}
	loss, gain = verdict[0], verdict[1]
	if !existed || c.app != nil {
		return loss, gain, nil
	}
	if loss == nil && p.needsNewAudience(c.client) && p.before.allowsAny(both[0]) {
		loss = &change{Reason: audienceChanged, Audience: p.after.api.GetAudience()[0]}
	}
	lost, gained, err := p.compareAudiences(c.client)
	return cmp.Or(loss, lost), cmp.Or(gain, gained), err
}

func (p *apiPair) compareRights(before, after rights) (loss, gain *change) {
	switch could := p.before.allowsAny(before); {
	case !could && p.after.allowsAny(after):
		return nil, &change{}
	case !could:
		return nil, nil
	case after.refusal != "":
		return &change{Reason: after.refusal}, nil
	}
	for _, op := range p.before.operations {
		switch could, can := p.before.allows(before, op), p.after.allows(after, op); {
		case could && !can && loss == nil:
			loss = &change{Reason: operationRefused, Operation: op.name}
		case can && !could && gain == nil:
			gain = &change{Operation: op.name}
		}
	}
	return loss, gain
}

// needsNewAudience reports whether the API may refuse the audience that a client has asked for so far.
func (p *apiPair) needsNewAudience(ref state.ClientRef) bool {
	old, next := p.before.api, p.after.api
	isNarrower := len(old.GetAudience()) == 0 || len(old.AudiencesBeyond(next)) > 0
	if len(next.GetAudience()) == 0 || !isNarrower {
		return false
	}
	client, _ := p.after.v.Client(ref.Tenant, ref.ID)
	return ref.KeyManager != 0 || !oauth.HasAudience(next.GetAudience(), p.after.defaultAudience(client))
}

// compareAudiences finds what one of our clients loses or gains because it has an audience from an administrator, for which it
// needs no subscription while no API has that audience.
func (p *apiPair) compareAudiences(ref state.ClientRef) (loss, gain *change, err error) {
	if ref.KeyManager != 0 {
		return nil, nil, nil
	}
	for _, audience := range p.claimed {
		free, guarded := p.before.side, p.after.side
		if free.v.HasAPIWith(free.id, audience) {
			free, guarded = guarded, free
		}
		if !free.assigns(ref.ID, audience) {
			continue
		}
		who, err := policy.CallerOfClient(guarded.v, ref)
		if err == nil {
			_, err = who.CheckAudience(audience)
		}
		switch {
		case err == nil:
		case !errors.As(err, new(*policy.APIRefusal)):
			return nil, nil, err
		case guarded == p.after.side:
			loss = &change{Reason: audienceRestricted, Audience: audience}
		default:
			gain = &change{Audience: audience}
		}
	}
	return loss, gain, nil
}

// assigns reports whether one of our clients has an audience without an API: by its resources, a default, or one of its scopes.
func (s *side) assigns(id, audience string) bool {
	client, _ := s.v.Client(s.id, id)
	needsAPI := client.GetDefaultAudience() == "" && s.v.AudienceNeedsAPI(client)
	isDefault := oauth.SameAudience(s.defaultAudience(client), audience) && !needsAPI
	return isDefault || client.IsAssignedResource(audience) || slices.ContainsFunc(client.GetScopes(), func(name string) bool {
		scope, _ := s.v.Scope(s.id, name)
		return oauth.HasAudience(scope.GetAudiences(), audience)
	})
}
