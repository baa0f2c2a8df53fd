package grants

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// mcpOffer holds the scopes that a client may ask for because its token is only for MCP servers that use them
// (ADR 25). They are never stored with the client, so no other audience and no grant without a user gets them.
type mcpOffer struct {
	serverWide []string
	all        []string
}

// NarrowScopeFor returns the part of the asked scope that package policy allows, for a request that a user approves. user
// is nil until she has signed in. Any other scope causes invalid_scope, or is left out by narrow_scopes or narrow_user_scopes.
//
// The tokens are for the audiences in targets. If these are MCP servers, a client that registered itself may also have
// their scopes and offline_access, and an empty request yields the server-wide scopes. For any client, scopes that the user
// may not have are left out of a token for MCP servers. NarrowScopeFor reads only memory.
func NarrowScopeFor(
	v *state.View, tenant *state.Tenant, client *state.Client, user *state.User, asked string, targets []string,
) (string, error) {
	p, offer := scopesForUser(v, tenant, client, user), findOffer(v, client, targets)
	p.Offer = offer.scopes()
	// An MCP client ends its whole session on invalid_scope. With a narrower token, only the guarded call fails.
	isOtherAPI := func(target string) bool { return findMCPScopes(v, tenant.GetId(), target) == nil }
	p.dropForUser = len(targets) > 0 && !slices.ContainsFunc(targets, isOtherAPI)

	scope, err := p.decide(p.dropOfflineAccess(asked, targets))
	if err != nil {
		return scope, err
	}
	if user != nil { // a scope that is added before the login would count as requested after it
		scope = p.withDefaults(scope)
	}
	if offer == nil {
		return scope, nil
	}

	granted := scopeItems(scope)
	if asked == "" { // an MCP client has no use for the user's profile
		granted = slices.DeleteFunc(granted, oauth.IsStandardScope)
	}

	// Gateways do not know which scope includes which, so the token must name the included scopes.
	held := strings.Join(granted, " ")
	in := &Input{View: v, Tenant: tenant}
	for _, item := range offer.all {
		wanted := asked == "" && slices.Contains(offer.serverWide, item) || coversScope(held, item, in)
		if !wanted || slices.Contains(granted, item) || len(granted) >= maxScopes {
			continue
		}
		if p.CheckScope(item) == nil {
			granted = append(granted, item)
		}
	}
	return strings.Join(granted, " "), nil
}

// dropOfflineAccess removes offline_access from a request for an MCP server if the client may not have it. MCP
// clients add this scope by themselves when discovery lists it, so it must not make the sign-in fail.
func (r *scopeRequest) dropOfflineAccess(asked string, targets []string) string {
	asksInVain := len(targets) == 1 && hasScope(asked, "offline_access") && errors.Is(r.CheckScope("offline_access"), policy.ErrNotRegistered)
	if !asksInVain || findMCPScopes(r.v, r.tenant.GetId(), targets[0]) == nil {
		return asked
	}
	rest := slices.DeleteFunc(strings.Split(asked, " "), func(item string) bool { return item == "offline_access" })
	return cmp.Or(strings.Join(rest, " "), asked) // an empty request would get the default scopes
}

// takesOffers reports whether nobody chose the client's scopes for it, and its users are asked for consent.
func takesOffers(c *state.Client) bool {
	if c.SkipsConsent() || c.GetSharedBy() != "" || c.BelongsToApplication() {
		return false
	}
	return c.GetSelfRegistered() || !c.IsApproved()
}

// HasMCPOffer reports whether the client may ask for the scopes of the targets because they are MCP servers.
func HasMCPOffer(v *state.View, client *state.Client, targets []string) bool {
	return findOffer(v, client, targets) != nil
}

// findOffer returns the scopes that all targets offer to the client. It returns nil unless every target is an
// MCP server, because each target accepts the whole token.
func findOffer(v *state.View, client *state.Client, targets []string) *mcpOffer {
	if len(targets) == 0 || !takesOffers(client) {
		return nil
	}
	var offer *mcpOffer
	for _, target := range targets {
		scopes := findMCPScopes(v, client.GetTenant(), target)
		if scopes == nil {
			return nil
		}
		if offer == nil {
			offer = &mcpOffer{serverWide: scopes.GetServerWide(), all: slices.Clone(scopes.GetAll())}
		}
		offer.all = slices.DeleteFunc(offer.all, func(item string) bool { return !slices.Contains(scopes.GetAll(), item) })
	}
	// A user who manages APIs must not be able to offer Keyraft's own scopes, the users' claims or other clients' scopes.
	offer.all = slices.DeleteFunc(offer.all, func(item string) bool {
		scope := v.Scope(client.GetTenant(), item)
		releasesClaims := len(scope.GetClaims())+len(scope.GetClaimRules()) > 0 && !oauth.IsStandardScope(item)
		return strings.HasPrefix(item, oauth.OwnScopes) || releasesClaims || scope.GetAssignedOnly()
	})
	return offer
}

// findMCPScopes returns the scopes of the MCP server with this address. It returns nil if there is none, or if
// another API has a rule for the same audience and would accept the token too.
func findMCPScopes(v *state.View, tenant, address string) (scopes *state.MCPScopes) {
	count := 0
	v.EachAudienceRule(tenant, oauth.NormalizeAudience(address), func(rule *state.AudienceRule) bool {
		scopes = rule.GetMcp()
		count++
		return count == 1
	})
	if count != 1 {
		return nil
	}
	return scopes
}

// scopes returns the offer for a policy.Holder. o may be nil.
func (o *mcpOffer) scopes() []string {
	if o == nil {
		return nil
	}
	return append(slices.Clip(o.all), "offline_access")
}

// respellTargets returns the requested audiences. If one names an MCP server of the grant but for a trailing slash,
// the grant's spelling replaces it.
func respellTargets(in *Input, allowed []string) []string {
	targets := in.Audience
	for i, target := range in.Audience {
		if oauth.HasAudience(allowed, target) {
			continue
		}
		other := oauth.ToggleTrailingSlash(target)
		if oauth.HasAudience(allowed, other) && findMCPScopes(in.View, in.Tenant.GetId(), other) != nil {
			targets = slices.Clone(targets)
			targets[i] = other
		}
	}
	return targets
}
