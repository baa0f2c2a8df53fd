package grants

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// audiencePolicy decides which audiences a client's tokens may have (ADR 25). For those of APIs, it asks package policy.
type audiencePolicy struct {
	v          *state.View
	tenant     *state.Tenant
	client     *state.Client
	issuer     string
	rootClient string // see Decision.RootClient
	hops       []*state.Hop
	sunsets    policy.Sunsets
	// mayHaveRoot means that the request is a token exchange whose subject token has not been read yet.
	mayHaveRoot bool
}

func (in *Input) audiencePolicy() audiencePolicy {
	return audiencePolicy{v: in.View, tenant: in.Tenant, client: in.Client, issuer: in.Issuer, sunsets: in.sunsets}
}

// audienceSource names the setting from which a default audience comes.
type audienceSource uint8

const (
	fromServer audienceSource = iota // the issuer, or the recipient of encrypted tokens
	fromClient
	fromApplication
	fromTenant
)

// defaultAudience returns the audience for a token request that names none, and where that value came from.
// It uses the first that is set: the client's default, the recipient of its encrypted tokens, the
// application's default, the tenant's default, the issuer. For Keyraft's own scopes and the portal client,
// the application's and the tenant's defaults are skipped.
func (p *audiencePolicy) defaultAudience(scope string) (string, audienceSource) {
	if audience := p.client.GetDefaultAudience(); audience != "" {
		return audience, fromClient
	}
	if p.client.GetAccessTokenEncryptedAlg() != "" && p.client.GetAccessTokenFormat() != formatOpaque {
		return clients.EncryptionRecipient(p.client), fromServer
	}
	audience, from := p.v.ApplicationAudience(p.client), fromApplication
	if audience == "" {
		audience = p.tenant.GetSettings().GetDefaultAudience()
		from = fromTenant
	}
	// Keyraft's own APIs accept only the issuer. A default for many clients must not lock administrators out.
	if audience == "" || hasOwnScope(scope) || oauth.IsOwnClient(p.client.GetId()) {
		return p.issuer, fromServer
	}
	return audience, from
}

// hasOwnScope reports whether the space-separated list contains a scope of Keyraft's own APIs.
func hasOwnScope(scope string) bool {
	return strings.HasPrefix(scope, oauth.OwnScopes) || strings.Contains(scope, " "+oauth.OwnScopes)
}

// parseTargets returns the request's resource and audience parameters, or nil if there are none. It returns
// invalid_target if the client may not ask for one of them.
func (p *audiencePolicy) parseTargets(form Form) ([]string, error) {
	targets, err := readTargets(form)
	if err != nil {
		return nil, err
	}
	for _, target := range targets {
		if err := p.checkTarget(target, false); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

// checkTarget returns invalid_target unless the client may get a token for the audience target. granted means that the
// client is already allowed this audience, as in a token exchange. The APIs with this audience must admit it all the same.
func (p *audiencePolicy) checkTarget(target string, granted bool) error {
	if p.isOwnIssuer(target) {
		return nil
	}
	holder := p.holder()
	isOffered, err := holder.CheckAudience(target)
	refusal, isRefused := errors.AsType[*policy.APIRefusal](err)
	switch {
	case isRefused && p.mayHaveRoot && refusal.Verdict == subscription.NotSubscribed:
		return nil
	case isRefused:
		return oauth.InvalidTarget.Withf("%s", refusal)
	case errors.Is(err, policy.ErrExceedsGrant):
		return oauth.InvalidTarget.Withf("%.200s is not among the agent's resources", target)
	case err != nil:
		return err
	case p.posesAsIDToken(target):
		return oauth.InvalidTarget.Withf("%.200s is also a client's ID; ask an administrator to take its API over, or to change its audience", target)
	case isOffered, granted, p.isAssigned(target):
		return nil
	case p.isListed(target), p.isDefault(target):
		return oauth.InvalidTarget.Withf("no API offers %.200s any more; choose another audience for the key or its application", target)
	}
	return p.explainUnknownTarget(target)
}

// explainUnknownTarget tells the audience of an API whose name was sent instead, but only to a client that may have its tokens.
func (p *audiencePolicy) explainUnknownTarget(target string) error {
	api, err := p.v.API(p.tenant.GetId(), target)
	if err != nil {
		return err
	}
	if len(api.GetAudience()) == 0 {
		return errUnknownTarget(target)
	}

	audience := api.GetAudience()[0]
	holder := p.holder()
	isOffered, err := holder.CheckAudience(audience)
	if err != nil || !isOffered || len(p.v.APINames(p.tenant.GetId(), oauth.NormalizeAudience(audience))) > 1 { // it may call another
		return errUnknownTarget(target)
	}
	return oauth.InvalidTarget.Withf("%.100s is the name of an API; send its audience instead, which is %.200s", target, audience)
}

// posesAsIDToken reports whether an API developer's API has an audience that is the ID of another client that signs users in.
// That one might take the token for its ID token.
func (p *audiencePolicy) posesAsIDToken(audience string) (hasOwner bool) {
	other := p.v.Client(p.tenant.GetId(), audience)
	signsUsersIn := func(grant string) bool {
		return grant != string(oauth.GrantClientCredentials) && grant != string(oauth.GrantTokenExchange)
	}
	if !slices.ContainsFunc(other.GetGrantTypes(), signsUsersIn) || audience == p.client.GetId() {
		return false
	}
	p.v.EachAudienceRule(p.tenant.GetId(), oauth.NormalizeAudience(audience), func(rule *state.AudienceRule) bool {
		api, err := p.v.API(p.tenant.GetId(), rule.GetApi())
		hasOwner = err != nil || api == nil || api.GetOwner() != ""
		return !hasOwner
	})
	return hasOwner
}

// standsFor reports whether a scope names the audience, or an API with that audience uses it.
func (p *audiencePolicy) standsFor(name, audience string) (found bool) {
	if scope := p.v.Scope(p.tenant.GetId(), name); oauth.HasAudience(scope.GetAudiences(), audience) {
		return true
	}
	p.v.EachAudienceRule(p.tenant.GetId(), oauth.NormalizeAudience(audience), func(api *state.AudienceRule) bool {
		found = p.v.ScopesOfAPI(p.tenant.GetId(), api.GetApi()).HasScope(name)
		return !found
	})
	return found
}

func (p *audiencePolicy) holder() policy.Holder {
	holder := policy.ForClient(p.v, p.tenant, p.client)
	holder.RootClient = p.rootClient
	holder.Hops = p.hops
	holder.Sunsets = p.sunsets
	return holder
}

// isOwnIssuer reports whether the requested audience, target, is the tenant's issuer URL and the client may ask for
// it. That is so if the issuer is its default audience, or if a configured default has taken that place.
func (p *audiencePolicy) isOwnIssuer(target string) bool {
	if !oauth.SameAudience(target, p.issuer) {
		return false
	}
	audience, from := p.defaultAudience("")
	return from != fromServer || audience == p.issuer
}

// isAssigned reports whether an administrator has given the client an audience, which then needs no API.
func (p *audiencePolicy) isAssigned(target string) bool {
	if p.client.IsAssignedResource(target) {
		return true
	}
	audience, from := p.defaultAudience("")
	return oauth.SameAudience(audience, target) && (from != fromApplication || !p.v.AudienceNeedsAPI(p.client))
}

func (p *audiencePolicy) isDefault(target string) bool {
	audience, _ := p.defaultAudience("")
	return oauth.SameAudience(audience, target)
}

func (p *audiencePolicy) isListed(target string) bool {
	return oauth.HasAudience(p.client.GetResources(), target)
}

func isRefusal(err error) bool { return errors.Is(err, oauth.InvalidTarget) }
