package grants

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A hop is the one way in which an exchange widens access (ADR 75). It stands in for the client's grant type, its exchange settings, its
// scopes, its subscription and the user's consent, but only for the token that is exchanged by it.

// hopRoute is a hop that a subject token can take.
type hopRoute struct {
	hop      *state.Hop
	audience []string // of the API to which it leads
}

// findHops returns those of the hops by which the request exchanges s, or nil if it is an ordinary exchange. They have to give all
// that the request names.
func findHops(in *Input, hops []*state.Hop, s *presentedToken) (routes []hopRoute) {
	if len(hops) == 0 || !isCallersToken(in, s) || in.Scope == "" && asksForOrdinaryExchange(in, s) {
		return nil
	}

	for _, h := range hops {
		isAsked := in.Scope == "" || hasScope(in.Scope, h.GetTo())
		if !isAsked || !isTokenFor(in, s, h.GetFromApi(), h.GetFrom()) || in.View.IncludesOwnScope(in.Tenant.GetId(), h.GetTo()) {
			continue
		}
		audience := listAudiencesOf(in, h.GetToApi(), h.GetTo())
		isOther := func(target string) bool { return !oauth.HasAudience(audience, target) }
		if audience != nil && !slices.ContainsFunc(in.Audience, isOther) {
			routes = append(routes, hopRoute{h, audience})
		}
	}

	for name := range strings.FieldsSeq(in.Scope) {
		if !slices.ContainsFunc(routes, func(r hopRoute) bool { return r.hop.GetTo() == name }) {
			return nil
		}
	}
	return routes
}

// explainUnfitHops returns the refusal of a client that can exchange s only by a hop, and has none for it.
func explainUnfitHops(in *Input, s *presentedToken) error {
	for _, h := range in.Client.HopsInForce() {
		if !hasScope(s.local.Scope, h.GetFrom()) || in.Scope != "" && !hasScope(in.Scope, h.GetTo()) {
			continue
		}
		for _, end := range [...][2]string{{h.GetFromApi(), h.GetFrom()}, {h.GetToApi(), h.GetTo()}} {
			if listAudiencesOf(in, end[0], end[1]) == nil {
				return oauth.UnauthorizedClient.Withf("the client's hop does not work, because the API %.100s no longer takes "+
					"the scope %.100s in this server's tokens; ask the tenant's administrator", end[0], end[1])
			}
		}
	}
	return errOnlyHops
}

// asksForOrdinaryExchange reports whether a request without a scope is one that the client can make without a hop. A new hop must not
// change its answer.
func asksForOrdinaryExchange(in *Input, s *presentedToken) bool {
	isNew := func(target string) bool {
		return !mayExchangeFor(in.Client, target) && !oauth.HasAudience(s.audience, target)
	}
	hasKey := checkPossession(s.local.Bound, s.local.JKT, s.local.X5T, in, oauth.InvalidRequest) == nil
	return in.notRegistered == nil && hasKey && mayExchange(in.Client, s) && !slices.ContainsFunc(in.Audience, isNew)
}

// isCallersToken reports whether s is an access token whose chain another client has begun. Otherwise the service could get the next
// scope without a caller.
func isCallersToken(in *Input, s *presentedToken) bool {
	if s.local == nil || s.isIDToken || s.local.Tenant != in.Tenant.GetId() {
		return false
	}
	staysAtOneAPI := slices.ContainsFunc(s.local.Audience, match.IsOnlyAt)
	return cmp.Or(s.local.RootClient, s.client) != in.Client.GetId() && !staysAtOneAPI
}

// isTokenFor reports whether the tenant's own token s is meant for an API, and has one of its scopes.
func isTokenFor(in *Input, s *presentedToken, api, scope string) bool {
	return hasScope(s.local.Scope, scope) && oauth.ShareAudience(s.local.Audience, listAudiencesOf(in, api, scope))
}

// listAudiencesOf returns the audiences that an API accepts, or nil unless it uses the scope and takes the tenant's own tokens.
func listAudiencesOf(in *Input, api, scope string) []string {
	rule := in.View.ScopesOfAPI(in.Tenant.GetId(), api)
	if !rule.HasScope(scope) {
		return nil
	}
	if !slices.Contains(rule.GetBrings(), state.DefaultAudience) {
		return rule.GetBrings()
	}
	if audience := in.Tenant.GetSettings().GetDefaultAudience(); audience != "" {
		return []string{in.Issuer, audience}
	}
	return []string{in.Issuer}
}

// takeHops sets the scope and the audience of a token that is exchanged by hops. user is nil if its subject is a client or a workload.
func takeHops(in *Input, routes []hopRoute, user *state.User, out *Decision) (err error) {
	if out.Audience, err = chooseAudienceOfHops(in, routes); err != nil {
		return err
	}

	var scopes []string
	var refusal error
	for _, r := range routes {
		name := r.hop.GetTo()
		isTaken := func(h *state.Hop) bool { return h.GetTo() == name && h.GetToApi() == r.hop.GetToApi() }
		if err := checkRoleForHop(in, user, name); err != nil {
			refusal = err
		} else if !slices.ContainsFunc(out.hops, isTaken) {
			out.hops = append(out.hops, r.hop)
			scopes = append(scopes, name)
		}
	}

	settings := in.Tenant.GetSettings()
	mayNarrow := in.Scope == "" || settings.GetNarrowScopes() || user != nil && settings.GetNarrowUserScopes()
	if refusal != nil && (scopes == nil || !mayNarrow) {
		return refusal
	}
	slices.Sort(scopes)
	out.Scope = strings.Join(slices.Compact(scopes), " ")
	return nil
}

// chooseAudienceOfHops refuses a token that one API could present at another.
func chooseAudienceOfHops(in *Input, routes []hopRoute) ([]string, error) {
	if in.Audience != nil {
		return in.Audience, nil
	}

	shared := routes[0].audience
	if shared[0] == in.Issuer { // the API has none of its own
		shared = shared[:1]
	}
	for _, r := range routes[1:] {
		shared = slices.DeleteFunc(slices.Clone(shared), func(audience string) bool { return !oauth.HasAudience(r.audience, audience) })
		if len(shared) == 0 {
			return nil, oauth.InvalidTarget.With("the client's hops lead to several APIs, and a token is for one; name its scope or its audience")
		}
	}
	return slices.Clip(shared), nil
}

func checkRoleForHop(in *Input, user *state.User, scope string) error {
	switch {
	case in.View.HasRoleForScope(in.Tenant.GetId(), user, scope):
		return nil
	case user == nil:
		return oauth.InvalidScope.Withf("the scope %.100s needs a user with a role, and subject_token stands for a client or a workload", scope)
	}
	r := scopesForUser(in.View, in.Tenant, in.Client, user)
	return r.explain(scope, policy.ErrNeedsRole)
}

// admitByHops refuses a token of which no API takes the scope: a hop lifts neither a block nor the limits of a sandbox key.
func (x *tokenRequest) admitByHops() error {
	caller, err := x.findCaller()
	if err != nil {
		return err
	}

	var refusal error
	var admitted []string
	for _, h := range x.out.hops {
		if err := caller.CheckAPI(h.GetToApi(), x.in.View.ScopesOfAPI(x.in.Tenant.GetId(), h.GetToApi()).Rule()); err != nil {
			refusal = err
		} else {
			admitted = append(admitted, h.GetTo())
		}
	}
	if !slices.ContainsFunc(x.out.hops, func(h *state.Hop) bool { return !slices.Contains(admitted, h.GetTo()) }) {
		return nil
	}
	if _, isRefused := errors.AsType[*policy.APIRefusal](refusal); isRefused {
		return oauth.InvalidTarget.Withf("%s", refusal)
	}
	return refusal
}

// markHops returns the entries by which the token ends with its hops, and by which gateways admit it.
func (x *tokenRequest) markHops() (entries []string) {
	for _, h := range x.out.hops {
		entries = append(entries, markerEntry(h.Marker(x.in.Client.GetId())))
		if x.out.user == nil { // so that it ends if the scope gets a role
			entries = append(entries, markerEntry(state.ScopeMarker(h.GetTo())))
		}
	}
	return entries
}
