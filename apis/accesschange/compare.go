package accesschange

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// side is a tenant's state before or after the writes.
type side struct {
	v         *state.View
	id        string
	now       int64         // Unix seconds
	tenant    *state.Tenant // nil if it does not exist
	managers  map[uint64]managerState
	served    []*state.API       // see listServed
	mountings map[bool]*mounting // by isSandbox

	listReviewedTenants func() ([]string, error) // whose API keys are being brought up to date
}

type managerState uint8

const (
	refused managerState = iota // it does not exist, or its tokens must be exchanged
	disabled
	accepted
)

func newSide(v *state.View, tenant string, now int64) *side {
	s := &side{v: v, id: tenant, now: now, managers: map[uint64]managerState{0: accepted}, mountings: map[bool]*mounting{}}
	s.tenant = v.Tenant(tenant)
	s.listReviewedTenants = sync.OnceValues(func() ([]string, error) { return v.APIKeyReviews(math.MaxInt32) })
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
	return s.v.API(s.id, name)
}

// version is an API on one side.
type version struct {
	*side
	api       *state.API // nil if it does not exist
	scopes    []string
	allScopes string // the same, separated by spaces
	rules     *match.API

	// Requests for its operations.
	guarded, public []sample
}

func (s *side) readVersion(name string) (*version, error) {
	api, err := s.readAPI(name)
	if api == nil {
		return &version{side: s}, err
	}
	return s.newVersion(api)
}

func (s *side) newVersion(api *state.API) (*version, error) {
	rules := new(gatewayform.API(api)).BuildRules()
	if _, err := new(match.Table).WithChange(match.Change{APIs: []*match.API{rules}}); err != nil { // only then can it check paths
		return &version{side: s}, err
	}

	v := &version{side: s, api: api, scopes: api.AllScopes(), rules: rules}
	v.allScopes = strings.Join(v.scopes, " ")
	for _, op := range listSamples(api) {
		if rules.IsPublic(op.request) {
			v.public = append(v.public, op)
		} else {
			v.guarded = append(v.guarded, op)
		}
	}
	return v, nil
}

// rights is what a caller has at a version of an API.
type rights struct {
	refusal string // why it is not admitted, or ""

	// The scopes that count there, separated by spaces, if it can have a token of that kind.
	ownScope, userScope string
	forItself, forUser  bool
	isAPIKey            bool // it has all these scopes at once, while a token has those that were asked for
}

// allows reports whether the caller's own token passes, and whether that of a user does.
func (s *version) allows(r rights, op sample) (own, user bool) {
	if r.refusal != "" {
		return false, false
	}

	passes := func(scope string, forUser bool) bool {
		op.request.User = forUser
		_, verdict := s.rules.CheckScopes(scope, op.request)
		return verdict == match.Allowed
	}
	return r.forItself && passes(r.ownScope, false), r.forUser && passes(r.userScope, true)
}

func (s *version) allowsAny(r rights) bool {
	return slices.ContainsFunc(s.guarded, func(op sample) bool {
		own, user := s.allows(r, op)
		return own || user
	})
}

// findRights asks the policy about a caller. known lists the scopes that another server's client is taken to have.
func (s *version) findRights(c caller, known []string) (rights, error) {
	manager := c.client.KeyManager
	switch absence := s.findAbsence(c); {
	case absence != "":
		return rights{refusal: absence}, nil
	case s.api == nil:
		return rights{refusal: apiDeleted}, nil
	case s.api.IsOffline():
		return rights{refusal: apiDisabled}, nil
	case s.api.HasEnded(s.now):
		return rights{refusal: apiSunset}, nil
	case c.apiKey != nil && (!s.api.TakesKeys() || !s.tenant.AllowsAPIKeys()):
		return rights{refusal: apiKeysRefused}, nil
	case c.apiKey == nil && s.api.GetTokensOff():
		return rights{refusal: tokensRefused}, nil
	case c.app != nil && c.apiKey == nil: // its key could be at any key manager
	case s.managers[manager] == disabled:
		return rights{refusal: managerDisabled}, nil
	case s.managers[manager] == refused, !s.api.Accepts(manager):
		return rights{refusal: managerRefused}, nil
	}

	who, err := s.findCaller(c)
	if err == nil {
		err = who.CheckAPI(s.api.GetName(), s.ruleFor(c, who))
	}
	if refusal, ok := errors.AsType[*policy.APIRefusal](err); ok {
		return rights{refusal: string(refusal.Verdict)}, nil
	} else if err != nil {
		return rights{}, err
	}

	r := s.findTokenKinds(c)
	own, user, err := s.listScopes(c, known)
	counts := who.CountsScope
	if s.ruleFor(c, who).Required {
		counts = who.CountsSubscribedScope
	}
	ignored := func(name string) bool { return !counts(s.api.GetName(), name) }
	r.ownScope = strings.Join(slices.DeleteFunc(own, ignored), " ")
	r.userScope = strings.Join(slices.DeleteFunc(user, ignored), " ")
	return r, err
}

// ruleFor returns what the API asks of a caller. An open one may not be open to another server's client that is no application's key.
func (s *version) ruleFor(c caller, who *policy.Caller) subscription.Rule {
	rule := s.api.Rule()
	if _, application := subscription.ApplicationIn(who.Holders[len(who.Holders)-1]); application != "" || c.client.KeyManager == 0 {
		return rule
	}

	isOpenTo := func(m *state.KeyManager) bool {
		return m.GetId() == c.client.KeyManager && s.v.IsOpenToClientsOf(s.api, m.GetId())
	}
	rule.Required = rule.Required || !slices.ContainsFunc(s.v.KeyManagers(s.id), isOpenTo)
	return rule
}

// findTokenKinds returns rights that say whether the caller can have a token for itself, and one for a user.
func (s *side) findTokenKinds(c caller) rights {
	if c.app != nil || c.client.KeyManager != 0 {
		return rights{forItself: true, forUser: c.apiKey == nil, isAPIKey: c.apiKey != nil}
	}

	client := s.v.Client(s.id, c.client.ID)
	const own = string(oauth.GrantClientCredentials)
	forUser := slices.ContainsFunc(client.GetGrantTypes(), func(grant string) bool { return grant != own })
	return rights{forItself: !forUser || slices.Contains(client.GetGrantTypes(), own), forUser: forUser}
}

func (s *side) findCaller(c caller) (*policy.Caller, error) {
	if c.app != nil {
		return policy.CallerOf(s.v, s.id, c.app, c.isSandbox), nil
	}
	return policy.CallerOfClient(s.v, c.client)
}

// listScopes returns those of the API's scopes that the caller can get for itself, and for a user.
func (s *version) listScopes(c caller, known []string) (own, user []string, err error) {
	if c.app != nil {
		own, err = s.listScopesOfKey(c)
		return own, slices.Clone(own), err
	}
	if c.client.KeyManager != 0 {
		return s.listForeignScopes(c.client, known)
	}

	client := s.v.Client(s.id, c.client.ID)
	if own, err = s.listScopesOfClient(client, policy.ForClient(s.v, s.tenant, client)); err != nil {
		return nil, nil, err
	}
	user, err = s.listScopesOfClient(client, policy.ForUser(s.v, s.tenant, client, nil))
	return own, user, err
}

func (s *version) listScopesOfKey(c caller) ([]string, error) {
	app, owner, err := s.v.ApplicationAndOwner(c.app.GetTenant(), c.app.GetId())
	if err != nil {
		return nil, err
	}

	key := policy.Key{Application: cmp.Or(app, c.app), Owner: owner, IsSandbox: c.isSandbox}
	key.IsApproved = key.Application.GetOwner() == "" && (c.apiKey == nil || c.apiKey.GetApproved())
	holder := policy.ForKey(s.v, s.tenant, key)
	scopes, err := holder.ListScopesAt(s.api.GetName())
	scopes = slices.DeleteFunc(scopes, func(name string) bool { return !keyNames(c.apiKey, name) })
	if c.apiKey == nil || err != nil {
		return scopes, err
	}
	return s.keepStoredScopes(c.apiKey.GetId(), scopes)
}

// keepStoredScopes returns those of the scopes that an API key's record has. It could be given more, as at an open API, but gateways
// know only these. While the keys are being reviewed, the record may lag behind, and all count.
func (s *side) keepStoredScopes(id string, scopes []string) ([]string, error) {
	stored, errKey := s.v.APIKey(s.id, id)
	reviewed, errReview := s.listReviewedTenants()
	if stored != nil && !slices.Contains(reviewed, s.id) {
		granted := stored.GrantedScopes()
		scopes = slices.DeleteFunc(scopes, func(name string) bool { return !slices.Contains(granted, name) })
	}
	return scopes, errors.Join(errKey, errReview)
}

func (s *version) listForeignScopes(ref state.ClientRef, known []string) (own, user []string, err error) {
	row, err := s.v.Subscriber(ref)
	if row.GetLimited() {
		known = row.GetScopes()
	} else if row != nil { // Keyraft gives a key the scopes of its subscriptions
		known = s.scopes
	}

	user = without(known, row.GetWithheld())
	return without(user, row.GetForUsers()), user, err
}

func without(names, dropped []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(dropped, name) })
}

func (s *version) listScopesOfClient(client *state.Client, holder policy.Holder) (scopes []string, err error) {
	if s.api.IsMCP() && client.GetSelfRegistered() {
		holder.Offer = s.scopes
	}

	for _, name := range s.scopes {
		if err := holder.CheckScope(name); err == nil {
			scopes = append(scopes, name)
		} else if !policy.IsDenial(err) {
			return nil, err
		}
	}
	return scopes, nil
}

// keyNames reports whether an API key, which may be nil, has not been narrowed to other scopes.
func keyNames(k *state.APIKey, scope string) bool {
	return k == nil || k.GetAllScopes() || slices.Contains(k.GetScopes(), scope)
}

// findAbsence returns why a caller can call no API at all, or "".
func (s *side) findAbsence(c caller) string {
	var exists, disabled bool
	switch {
	case c.app != nil:
		app, err := s.v.Application(c.app.GetTenant(), c.app.GetId())
		exists = app != nil || err != nil
		disabled = app.GetSuspended()
	case c.client.KeyManager != 0:
		exists = true // only its key manager would know otherwise
		disabled = s.v.IsSuspendedAt(s.id, c.client.KeyManager, c.client.ID)
	default:
		client := s.v.Client(s.id, c.client.ID)
		exists = client != nil
		disabled = exists && (client.GetDisabled() || s.v.IsSuspended(client))
	}

	switch {
	case !exists:
		return callerDeleted
	case disabled:
		return callerDisabled
	}
	return ""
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
	risks         []risk
	lostRoutes    []lostRoute
	managerRisks  map[uint64]*change
	lostReaches   map[state.ClientRef]lostReach
	verdicts      map[[2]rights]outcome
	revision      *revision // nil unless the API has been in force, and stays
	openings      map[[2]rights]openings
}

// findManagerRisks returns, by the key manager's ID, a changed setting by which its tokens may be refused.
func findManagerRisks(before, after *side) map[uint64]*change {
	risks := map[uint64]*change{}
	for _, old := range before.v.KeyManagers(before.id) {
		next := after.v.KeyManager(old.GetTenant(), old.GetName())
		risks[idOf(old)] = findManagerRisk(old, next)
	}
	return risks
}

// outcome is what the writes do to one caller at one API. loss and gain may be nil.
type outcome struct {
	had        bool // it could call the API before
	loss, gain *change
	openings
}

func (x *comparison) newPair(name string) (*apiPair, error) {
	before, errBefore := x.before.readVersion(name)
	after, errAfter := x.after.readVersion(name)
	p := &apiPair{
		name: name, before: before, after: after, risks: listAPIRisks(before.api, after.api), managerRisks: x.managerRisks,
		lostReaches: x.lostReaches, verdicts: map[[2]rights]outcome{}, openings: map[[2]rights]openings{},
	}
	for _, audience := range slices.Concat(before.api.GetAudience(), after.api.GetAudience()) {
		if before.v.HasAPIWith(x.tenant, audience) != after.v.HasAPIWith(x.tenant, audience) {
			p.claimed = append(p.claimed, audience)
		}
	}

	err := errors.Join(errBefore, errAfter)
	if err == nil {
		p.revision, err = newRevision(p)
	}
	return p, err
}

// compare returns what a caller loses and gains.
func (p *apiPair) compare(c caller) (outcome, error) {
	if c.apiKey != nil && !c.apiKey.IsFor(p.name) {
		return outcome{}, nil
	}

	known := p.before.scopes
	if p.before.api == nil {
		known = p.after.scopes
	}
	before, err := p.before.findRights(c, known)
	if err != nil {
		return outcome{}, err
	}
	after, err := p.after.findRights(c, known)
	if err != nil {
		return outcome{}, err
	}
	if p.losesForeignKey(c) {
		after = rights{refusal: callerDeleted}
	}

	result, ok := p.verdicts[[2]rights{before, after}]
	if !ok {
		result = p.compareRights(before, after)
		p.verdicts[[2]rights{before, after}] = result
	}
	if result.had && result.loss == nil {
		result.loss = graver(p.findRisk(c), cmp.Or(p.findLostRoute(c, before), p.findLostReach(c, after)))
	}
	if result.openings, err = p.findOpenings(c, known, before, after); err != nil {
		return outcome{}, err
	}

	if c.app != nil || p.before.findAbsence(c) != "" || p.after.findAbsence(c) != "" {
		return result, nil
	}
	lost, gained, err := p.compareAudiences(c.client)
	result.loss = graver(result.loss, lost)
	result.gain = cmp.Or(result.gain, gained)
	result.byAnything = cmp.Or(result.byAnything, gained)
	return result, err
}

// losesForeignKey reports whether a client at another key manager stops being a key, while that key manager stays.
func (p *apiPair) losesForeignKey(c caller) bool {
	if c.client.KeyManager == 0 || p.after.managers[c.client.KeyManager] == refused {
		return false
	}

	old, _ := p.before.v.Subscriber(c.client) // findRights has read both
	next, _ := p.after.v.Subscriber(c.client)
	return old != nil && next == nil
}

func (p *apiPair) compareRights(before, after rights) outcome {
	had := p.before.allowsAny(before)
	switch {
	case !had && p.after.allowsAny(after):
		return outcome{gain: &change{}}
	case !had:
		return outcome{}
	case after.refusal != "":
		return outcome{had: true, loss: &change{Reason: after.refusal}}
	}

	result := outcome{had: true}
	for _, op := range slices.Concat(p.before.guarded, p.before.public, p.after.guarded) { // a new operation may narrow an old one
		if narrows(p.before, before, p.after, after, op) {
			result.loss = &change{Reason: operationRefused, Operation: op.operation}
			break
		}
	}
	if result.loss == nil && !before.isAPIKey {
		result.loss = p.findNeededScope(before)
	}
	for _, op := range slices.Concat(p.before.guarded, p.after.guarded) {
		if narrows(p.after, after, p.before, before, op) {
			result.gain = &change{Operation: op.operation}
			break
		}
	}
	return result
}

// findNeededScope returns a loss if a token that the caller could get so far has just enough scopes for an operation, and then no more.
func (p *apiPair) findNeededScope(before rights) *change {
	held := strings.Fields(before.ownScope + " " + before.userScope)
	for _, op := range slices.Concat(p.before.guarded, p.after.guarded) {
		op.request.User = true
		needs, _ := p.before.rules.CheckScopes("", op.request)

		for _, scopes := range append([][]string{needs}, op.alternatives...) {
			token := rights{userScope: strings.Join(scopes, " "), forUser: true}
			if keepsAll(scopes, held) && narrows(p.before, token, p.after, token, op) {
				return &change{Reason: scopeNeeded, Operation: op.operation}
			}
		}
	}
	return nil
}

// narrows reports whether a request passes at one version with the rights there, but not at another.
func narrows(from *version, had rights, to *version, has rights, op sample) bool {
	ownPassed, userPassed := from.allows(had, op)
	ownPasses, userPasses := to.allows(has, op)
	if ownPassed && !ownPasses {
		return true
	}
	return userPassed && !userPasses
}

// findRisk returns a loss if a changed setting may hit a caller whose rights have stayed, or nil.
func (p *apiPair) findRisk(c caller) (found *change) {
	if endsEarlier(p.before.api, p.after.api) {
		found = &change{Reason: apiSunset, isUnlikely: p.after.api.GetSunsetAt()-p.after.now >= enoughNotice}
	}
	if c.app == nil && !c.anonymous && p.needsNewAudience(c.client) {
		found = graver(found, &change{Reason: audienceChanged, Audience: p.after.api.GetAudience()[0]})
	}
	for _, r := range p.risks {
		if r.hits(c) {
			found = graver(found, &change{Reason: apiChanged, Setting: r.setting, isUnlikely: r.isUnlikely})
		}
	}
	return graver(found, p.findCallerRisk(c))
}

// findCallerRisk is findRisk for the settings of the caller, of its key manager and of the tenant.
func (p *apiPair) findCallerRisk(c caller) *change {
	if c.app != nil || c.anonymous {
		return nil
	}
	if manager := c.client.KeyManager; manager != 0 {
		return p.managerRisks[manager]
	}

	old := p.before.v.Client(c.client.Tenant, c.client.ID)
	next := p.after.v.Client(c.client.Tenant, c.client.ID)
	if audience := p.before.defaultAudience(old); p.losesDefaultAudience(audience, p.after.defaultAudience(next)) {
		return &change{Reason: callerChanged, Setting: "default_audience"}
	}
	if setting := findClientRisk(old, next); setting != "" {
		return mayBeHit(callerChanged, setting)
	}
	return mayBeHit(tenantChanged, findTenantRisk(p.before.tenant, p.after.tenant, old))
}

// mayBeHit returns nil without a setting.
func mayBeHit(reason, setting string) *change {
	if setting == "" {
		return nil
	}
	return &change{Reason: reason, Setting: setting}
}

// losesDefaultAudience reports whether the API may have taken tokens for a client's old default audience, but not for the new.
func (p *apiPair) losesDefaultAudience(old, next string) bool {
	takes := func(s *version, audience string) bool {
		if len(s.api.GetAudience()) > 0 {
			return oauth.HasAudience(s.api.GetAudience(), audience)
		}
		return audience == "" || audience == s.tenant.GetSettings().GetDefaultAudience()
	}
	if old == next || !takes(p.before, old) {
		return false
	}
	return !takes(p.after, next) || !takes(p.after, old)
}

// findAnonymousLoss returns what those lose who call the API's public operations without a credential, or nil.
func (p *apiPair) findAnonymousLoss() *change {
	switch {
	case len(p.before.public) == 0, p.before.api.HasEnded(p.before.now):
		return nil
	case p.after.api == nil:
		return &change{Reason: apiDeleted}
	case p.after.api.IsOffline():
		return &change{Reason: apiDisabled}
	}

	for _, op := range slices.Concat(p.before.public, p.after.guarded) {
		if p.before.rules.IsPublic(op.request) && !p.after.rules.IsPublic(op.request) {
			return &change{Reason: operationRefused, Operation: op.operation}
		}
	}
	c := caller{anonymous: true}
	return graver(p.findRisk(c), p.findLostRoute(c, rights{}))
}

// comparePlans returns a loss if the holder gets a lower limit, or nil.
func (p *apiPair) comparePlans(holder string) (*change, error) {
	if len(p.after.api.GetPlans()) == 0 {
		return nil, nil
	}

	old, err := p.before.findPlan(holder)
	if err != nil {
		return nil, err
	}
	next, err := p.after.findPlan(holder)
	if err != nil || !lowersLimit(old, next) {
		return nil, err
	}
	return &change{Reason: limitLowered}, nil
}

// findPlan returns nil if the API offers none.
func (s *version) findPlan(holder string) (*state.Plan, error) {
	subscribed, err := s.v.Subscription(s.id, s.api.GetName(), holder)
	if err != nil {
		return nil, err
	}
	return s.v.PlanOf(s.api, subscribed)
}

// needsNewAudience reports whether the API may refuse the audience that a client has asked for so far.
func (p *apiPair) needsNewAudience(ref state.ClientRef) bool {
	old, next := p.before.api, p.after.api
	narrower := len(old.GetAudience()) == 0 || len(old.AudiencesBeyond(next)) > 0
	if len(next.GetAudience()) == 0 || !narrower {
		return false
	}

	client := p.after.v.Client(ref.Tenant, ref.ID)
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

		switch err := guarded.checkAudience(ref, audience); {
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

// checkAudience returns a *policy.APIRefusal if an API keeps the client from having audience.
func (s *side) checkAudience(ref state.ClientRef, audience string) error {
	who, err := policy.CallerOfClient(s.v, ref)
	if err != nil {
		return err
	}
	_, err = who.CheckAudience(audience)
	return err
}

// assigns reports whether one of our clients has an audience without an API: by its resources, a default, or one of its scopes.
func (s *side) assigns(id, audience string) bool {
	client := s.v.Client(s.id, id)
	needsAPI := client.GetDefaultAudience() == "" && s.v.AudienceNeedsAPI(client)
	if oauth.SameAudience(s.defaultAudience(client), audience) && !needsAPI {
		return true
	}

	return client.IsAssignedResource(audience) || slices.ContainsFunc(client.GetScopes(), func(name string) bool {
		scope := s.v.Scope(s.id, name)
		return oauth.HasAudience(scope.GetAudiences(), audience)
	})
}
