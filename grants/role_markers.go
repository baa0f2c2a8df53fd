package grants

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/claims"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// maxListedMarkers limits the scopes, and separately the needs, that a token lists. One marker stands for more, and ends the
// token with any of them.
const maxListedMarkers = 12

// clientMarkers caches what a client's own tokens add to derived_from, so that they need no hashing and no allocation.
type clientMarkers = bounded.Map[clientScope, []string]

// Sizes in bytes.
const (
	maxCachedMarkers = 16 << 20
	markerSize       = 48
)

var errTooManyAPIs = oauth.InvalidTarget.With("the token would be for too many APIs; ask for fewer resources")

type clientScope struct{ client, scope, secret string } // secret is an ID, or ""

// markRoles sets d.accessOrigin to the access token's origin with all that the token has by a role, or a subscription, so that
// it ends with them (ADR 24). The audience must be final, and decides which of the scopes stay.
func (p *Pipeline) markRoles(x *tokenRequest) error {
	in, d := &x.in, &x.out
	subscribed, err := x.markSubscriptions()
	if err != nil {
		return err
	}

	var entries []string
	named := x.findNamedRights()
	switch {
	case d.user != nil:
		entries = x.markUser(d.user, d.Subject, named)
	case in.assertedUser != nil:
		entries = x.markUser(in.assertedUser, state.Workloads, named)
	default:
		entries = p.markOwnToken(x, d.Scope)
		if in.Scope != "" && in.Client.BelongsToApplication() {
			if entries, err = x.markOpenScopes(entries); err != nil {
				return err
			}
		}
	}
	for _, l := range named.OfClients {
		if entry := markerEntry(state.NeedOfAll(l.List).MarkerOf(l.Client)); !slices.Contains(entries, entry) {
			entries = append(slices.Clip(entries), entry)
		}
	}

	if subscribed != nil {
		entries = slices.Concat(entries, subscribed)
	}
	if d.hops != nil {
		entries = slices.Concat(entries, x.markHops())
	}
	if d.apiKey != nil {
		entries = slices.Concat(entries, p.markClient(d.Subject, d.Scope))
	}
	if d.RootClient != "" || len(d.DerivedFrom) > 0 {
		ofKeys, err := p.markForeignKeys(x)
		if err != nil {
			return err
		}
		entries = append(slices.Clip(entries), ofKeys...)
	}

	if d.user != nil || in.assertedUser != nil {
		entries = append(entries, p.markScopesOfClient(x, verify.MaxDerivedFrom-len(entries)-len(d.DerivedFrom))...)
	}
	if len(entries) > verify.MaxDerivedFrom {
		return errTooManyAPIs
	}

	if len(d.DerivedFrom) == 0 {
		d.accessOrigin = entries
		return nil
	}
	d.accessOrigin = slices.Clip(d.DerivedFrom)
	for _, entry := range entries {
		if !slices.Contains(d.accessOrigin, entry) {
			d.accessOrigin = append(d.accessOrigin, entry)
		}
	}
	if len(d.accessOrigin) > verify.MaxDerivedFrom {
		return errLongChain
	}
	return nil
}

// findNamedRights returns the roles, groups and entitlements that the token's claims name.
func (x *tokenRequest) findNamedRights() claims.Named {
	onlyForClient := x.out.Authorization == nil && x.out.Subject == x.in.Client.GetId()
	if x.out.IssuedTokenType == oauth.TypeIDJAG || onlyForClient && !x.in.Client.HasMemberships() {
		return claims.Named{}
	}
	token := x.describeToken()
	return token.NamedRights()
}

// markSubscriptions returns the entries for each of the token's audiences, sets x.isSandbox, and drops the scopes that would not count
// at their APIs. It refuses a token by which a client further back in a chain would get round a block or the sandbox.
func (x *tokenRequest) markSubscriptions() (entries []string, err error) {
	in, d := &x.in, &x.out
	tenant := in.Tenant.GetId()
	forService := slices.ContainsFunc(d.Audience, func(audience string) bool { return audience != in.Issuer })
	behind, err := x.findCallersBehind()
	standsAlone := !in.Client.BelongsToApplication() && d.RootClient == "" && behind == nil
	if err != nil {
		return nil, err
	}
	if x.isSandbox = false; standsAlone && !forService && x.listSubscribedScopes(false) == nil {
		return nil, nil
	}

	caller, err := x.findCaller()
	if err != nil {
		return nil, err
	}
	if d.apiKey != nil {
		behind = append(behind, caller)
		caller = policy.CallerOf(in.View, tenant, &state.Application{Tenant: tenant, Id: d.apiKey.GetApplication()}, false)
	}
	if !caller.IsSandbox && slices.ContainsFunc(behind, func(c *policy.Caller) bool { return c.IsSandbox }) {
		return nil, oauth.InvalidGrant.With("the presented token comes from a sandbox key, so only a sandbox key can get another for it")
	}
	if x.isSandbox = caller.IsSandbox; !forService {
		return x.markSubscribedScopes(nil, caller, false), nil
	}

	for _, audience := range d.Audience {
		if audience == in.Issuer && !in.View.HasAPIWith(tenant, audience) { // only gateways take it, and they know the subscriptions
			continue
		}
		audience = oauth.NormalizeAudience(audience)
		if err := x.narrowScopeAt(caller, audience); err != nil {
			return nil, err
		}
		for _, holder := range caller.Holders {
			entries = append(entries, markerEntry(state.SubscriptionMarker(audience, holder, caller.IsSandbox)))
		}
		for _, c := range behind {
			for _, holder := range c.Holders {
				entries = append(entries, markerEntry(state.SubscriptionMarker(audience, holder, false)))
			}
			err = cmp.Or(err, c.CheckBlocks(audience))
		}
	}
	if refusal, ok := errors.AsType[*policy.APIRefusal](err); ok {
		return nil, oauth.InvalidTarget.Withf("a client behind the new token is blocked at the API %.100s", refusal.API)
	} else if err != nil {
		return nil, err
	}
	return x.markSubscribedScopes(entries, caller, true), nil
}

// narrowScopeAt leaves the token the scopes that count at the APIs with a normalized audience. A service that checks tokens by
// itself knows no subscriptions. A client that has asked for more for itself is refused, as for any other scope. So is a request of
// which nothing remains, because an answer without scope would mean that it has got everything (RFC 6749 §5.1).
func (x *tokenRequest) narrowScopeAt(caller *policy.Caller, audience string) error {
	kept := caller.NarrowScope(audience, x.out.Scope)
	mayNarrow := x.out.Authorization != nil || x.in.Tenant.GetSettings().GetNarrowScopes()
	if kept != x.out.Scope && (kept == "" || !mayNarrow) {
		for name := range strings.FieldsSeq(x.in.Scope) {
			if hasScope(x.out.Scope, name) && !hasScope(kept, name) {
				return oauth.InvalidScope.Withf("the subscription to %.200s does not give the scope %.100s; ask for less, or ask the API's developer for it", audience, name)
			}
		}
	}
	x.out.Scope = kept
	return nil
}

// markOpenScopes adds the entries of the scopes that a key has for itself only because it has asked for them at an open API. No record
// says that it has them, so its token ends like a user's if one is restricted, and like its owner's if she loses a role.
func (x *tokenRequest) markOpenScopes(entries []string) ([]string, error) {
	v, tenant := x.in.View, x.in.Tenant.GetId()
	holder := policy.ForClient(v, x.in.Tenant, x.in.Client)
	var marks []string
	var needs []state.Need
	for name := range strings.FieldsSeq(x.out.Scope) {
		if !holder.MayAskAtOpenAPI(name) {
			continue
		}
		marks = append(marks, markerEntry(state.ScopeMarker(name)))
		if len(v.RolesForScope(tenant, name)) > 0 {
			needs = append(needs, state.NeedOfScope(name))
		}
	}
	if marks == nil {
		return entries, nil
	}

	if len(marks) > maxListedMarkers {
		marks = append(x.markAPIsOf(strings.Fields(x.out.Scope)), markerEntry(state.ManyScopesMarker))
	}
	if needs != nil {
		app, err := v.Application(tenant, x.in.Client.GetApplication())
		if err != nil {
			return nil, err
		}
		marks = appendNeeds(marks, app.GetOwner(), needs)
	}
	return slices.Concat(entries, marks), nil
}

// markClient returns the entries of a token without a user. It names every scope, since the holder may lose each. The
// caller must not modify the result.
func (p *Pipeline) markClient(holder, scope string) []string {
	return p.loadMarkers(clientScope{client: holder, scope: scope})
}

func (p *Pipeline) loadMarkers(key clientScope) []string {
	entries, ok := p.clientMarkers.Load(key)
	if ok {
		return entries
	}
	var needs []state.Need
	for _, item := range slices.Sorted(strings.FieldsSeq(key.scope)) { // or requests that differ only in their order would share no token
		needs = append(needs, state.NeedOfScope(item))
	}
	entries = appendNeeds(nil, key.client, needs)
	if key.secret != "" {
		entries = append(entries, markerEntry(state.SecretMarker(key.client, key.secret)))
	}

	entries = slices.Clip(entries)
	p.clientMarkers.Store(clientScope{strings.Clone(key.client), strings.Clone(key.scope), strings.Clone(key.secret)}, entries)
	return entries
}

// markScopesOfClient returns the entries by which a user's token ends when its client loses a scope. The standard scopes have none,
// to keep tokens small: their loss ends the tokens of all the client's users. One entry stands for all if more would exceed room,
// or shorten a chain of exchanges.
func (p *Pipeline) markScopesOfClient(x *tokenRequest, room int) []string {
	scopes := slices.DeleteFunc(strings.Fields(x.out.Scope), oauth.IsStandardScope)
	if len(scopes) == 0 {
		return nil
	}

	holder := state.UsersOfClient(x.in.Client.GetId())
	if len(scopes) > room || len(x.out.parents) > 0 {
		return []string{markerEntry(state.AnyNeed.MarkerOf(holder))}
	}
	return p.markClient(holder, strings.Join(scopes, " "))
}

// markUser returns the entries of a token whose subject has the roles of user.
func (x *tokenRequest) markUser(user *state.User, holder string, named claims.Named) (entries []string) {
	v, tenant := x.in.View, x.in.Tenant.GetId()
	scopes := strings.Fields(x.out.Scope)
	for item := range strings.FieldsSeq(x.out.Scope) {
		if !v.HasRoleForScope(tenant, user, item) {
			scopes = x.appendGivingScopes(scopes, user, item)
		}
	}

	var needs []state.Need
	for _, scope := range scopes {
		entries = append(entries, markerEntry(state.ScopeMarker(scope)))
		if len(v.RolesForScope(tenant, scope)) > 0 { // if it gets its first role, its ScopeMarker is revoked
			needs = append(needs, state.NeedOfScope(scope))
		}
	}
	if len(entries) > maxListedMarkers {
		entries = []string{markerEntry(state.ManyScopesMarker)}
	}

	entries = append(entries, markerEntry(state.AdmissionMarker(x.in.Client.GetId())))
	roles := append(x.findAdmittingRoles(user), named.Roles...)
	slices.Sort(roles)
	for _, role := range slices.Compact(roles) {
		needs = append(needs, state.NeedOfRole(role))
	}

	for _, rule := range x.out.crossAppRules {
		if !rule.GetAllUsers() && !v.HasRole(tenant, user, rule.GetRoles()...) { // a group has admitted her
			named.Lists = append(named.Lists, state.ListOfGroups)
		}
	}
	slices.Sort(named.Lists)
	for _, list := range slices.Compact(named.Lists) {
		needs = append(needs, state.NeedOfAll(list))
	}

	if len(roles)+len(named.Lists) > 0 {
		entries = append(entries, markerEntry(state.RolesMarker))
	}
	if max(len(scopes), len(needs)) > maxListedMarkers {
		entries = append(entries, x.markAPIsOf(scopes)...)
	}
	return appendNeeds(entries, holder, needs)
}

// listSubscribedScopes returns a need for each of the token's scopes with which it must end, when a subscription no longer gives it.
// In a token for Keyraft's issuer these are only the assigned_only ones, since only gateways take it, and they know the subscriptions.
func (x *tokenRequest) listSubscribedScopes(isForService bool) (needs []state.Need) {
	v, tenant := x.in.View, x.in.Tenant.GetId()
	for name := range strings.FieldsSeq(x.out.Scope) {
		if scope := v.Scope(tenant, name); scope.GetAssignedOnly() || isForService && v.IsScopeOfAPI(tenant, name) {
			needs = append(needs, state.NeedOfScope(name))
		}
	}
	return needs
}

// markSubscribedScopes adds the entries of listSubscribedScopes for each holder that has subscriptions.
func (x *tokenRequest) markSubscribedScopes(entries []string, caller *policy.Caller, isForService bool) []string {
	for _, holder := range caller.Holders {
		if x.in.View.HasSubscriptions(x.in.Tenant.GetId(), holder) {
			entries = appendNeeds(entries, state.SubscriberOf(holder), x.listSubscribedScopes(isForService))
		}
	}
	return entries
}

// markAPIsOf returns an entry for each API to which one of the scopes belongs.
func (x *tokenRequest) markAPIsOf(scopes []string) (entries []string) {
	var apis []string
	for _, name := range scopes {
		if scope := x.in.View.Scope(x.in.Tenant.GetId(), name); scope.GetApi() != "" && !slices.Contains(apis, scope.GetApi()) {
			apis = append(apis, scope.GetApi())
		}
	}
	if len(apis) > maxListedMarkers {
		return []string{markerEntry(state.ManyAPIsMarker)}
	}
	for _, api := range apis {
		entries = append(entries, markerEntry(state.APIScopesMarker(api)))
	}
	return entries
}

// appendGivingScopes adds the scopes that include item and for which the user has a role, so that the token ends with any of them.
func (x *tokenRequest) appendGivingScopes(scopes []string, user *state.User, item string) []string {
	v, tenant := x.in.View, x.in.Tenant.GetId()
	holder := policy.ForUser(v, x.in.Tenant, x.in.Client, user)
	candidates := holder.AppendScopes(nil)
	if holder.CheckScope(item) != nil { // an MCP server has offered it
		candidates = nil
		for _, scope := range v.Scopes(tenant) {
			candidates = append(candidates, scope.GetName())
		}
	}
	for _, wide := range candidates {
		if v.ScopeImplies(tenant, wide, item) && v.HasRoleForScope(tenant, user, wide) && !slices.Contains(scopes, wide) {
			scopes = append(scopes, wide)
		}
	}
	return scopes
}

// findAdmittingRoles returns a role of the user for each rule that admits her by one: those of the client, of the agents
// above it, and of an ID-JAG.
func (x *tokenRequest) findAdmittingRoles(user *state.User) (roles []string) {
	v, tenant, client := x.in.View, x.in.Tenant.GetId(), x.in.Client
	addFirst := func(required []string) {
		if i := slices.IndexFunc(required, func(role string) bool { return v.HasRole(tenant, user, role) }); i >= 0 {
			roles = append(roles, required[i])
		}
	}
	addFirst(client.GetOnlyRoles())
	for _, id := range client.GetAgent().GetAncestors() {
		ancestor := v.Client(tenant, id)
		addFirst(ancestor.GetOnlyRoles())
	}
	for _, rule := range x.out.crossAppRules {
		addFirst(rule.GetRoles())
	}
	return roles
}

func appendNeeds(entries []string, holder string, needs []state.Need) []string {
	if len(needs) > maxListedMarkers {
		needs = []state.Need{state.AnyNeed}
	}
	for _, need := range needs {
		entries = append(entries, markerEntry(need.MarkerOf(holder)))
	}
	return entries
}

// markerEntry returns the entry of derived_from for a marker.
func markerEntry(marker string) string { return state.MarkerKind + ":" + marker }
