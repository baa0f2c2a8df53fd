package grants

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/internal/oauth"
)

// This file decides the audiences of a token when neither its request nor its grant names one (ADR 25).

var errTooManyAudiences = oauth.InvalidScope.Withf("the token would have more than %d audiences; name a resource, or ask for fewer scopes", maxTargets)

// applyDefaultAudience gives the token the audiences of its APIs, and the default of the client, its application or the tenant.
// If these are too many, it gets the audiences of the scopes that its request names, or else the default and those of its oldest
// subscriptions.
func (x *tokenRequest) applyDefaultAudience(p *audiencePolicy) error {
	brought, err := x.findBroughtAudiences(p)
	if err != nil {
		return err
	}

	if !x.isSparing {
		err = x.joinAudiences(p, brought, !x.namesOnlyScopesOfAudiences())
		x.hasUnasked = !brought.IsEmpty()
		if !errors.Is(err, errTooManyAudiences) {
			return err
		}
	}
	if x.isPlain() && !brought.IsEmpty() {
		return x.joinOldestAudiences(p)
	}
	return x.joinAudiences(p, brought, false)
}

// joinOldestAudiences is joinAudiences for a plain request whose token has no room for all of its APIs. Each call keeps fewer.
func (x *tokenRequest) joinOldestAudiences(p *audiencePolicy) error {
	if x.oldest == nil {
		oldest, err := x.caller.KeepOldest(x.describeAudienceRequest(p), maxTargets)
		if err != nil {
			return err
		}
		x.oldest = &oldest
	}

	x.hasUnasked = true
	for len(x.oldest.Audiences) > 0 {
		kept := *x.oldest
		x.oldest.Audiences = kept.Audiences[:len(kept.Audiences)-1]
		if err := x.joinAudiences(p, kept, true); !errors.Is(err, errTooManyAudiences) {
			return err
		}
	}
	x.oldest = nil
	return x.joinAudiences(p, policy.Brought{}, false)
}

// listTargetsBeside returns a default audience with those that a login for the asked scope brings, or nil if its token does without
// the default.
func listTargetsBeside(p *audiencePolicy, audience, asked string) ([]string, error) {
	x := &tokenRequest{in: Input{View: p.v, Tenant: p.tenant, Client: p.client, Issuer: p.issuer, Scope: asked}}
	scopes := scopesForUser(p.v, p.tenant, p.client, nil)
	x.out.Scope, _ = scopes.decide(asked) // the login refuses a bad scope by itself
	brought, err := x.findBroughtAudiences(p)
	if err != nil || len(brought.Audiences) > 0 && !brought.HasAPIWithout && x.namesOnlyScopesOfAudiences() {
		return nil, err
	}

	targets := x.appendBrought(p, []string{audience}, brought)
	if len(targets) > maxTargets {
		return targets[:1], nil
	}
	return targets, nil
}

// isPlain reports whether the request, and the one that began its grant, name no scope.
func (x *tokenRequest) isPlain() bool {
	return x.in.Scope == "" && !x.out.Authorization.GetScopeGiven()
}

// namesOnlyScopesOfAudiences reports whether all the scopes that the token has by request belong to APIs with an audience.
func (x *tokenRequest) namesOnlyScopesOfAudiences() (hasAny bool) {
	if x.isPlain() {
		return false
	}

	for name := range strings.FieldsSeq(x.out.Scope) {
		switch {
		case policy.BelongsToAudience(x.in.View, x.in.Tenant.GetId(), name):
			hasAny = true
		case hasScope(x.in.Scope, name) || !slices.Contains(x.in.Client.GetDefaultScopes(), name):
			return false
		}
	}
	return hasAny
}

// findBroughtAudiences returns the result of policy.Caller.FindAudiences, as far as the token may have these audiences.
func (x *tokenRequest) findBroughtAudiences(p *audiencePolicy) (policy.Brought, error) {
	if hasOwnScope(x.out.Scope) || !x.mayBeForAPI() {
		return policy.Brought{}, nil
	}
	caller, err := x.findCaller()
	if err != nil {
		return policy.Brought{}, err
	}
	return caller.FindAudiences(x.describeAudienceRequest(p)), nil
}

func (x *tokenRequest) describeAudienceRequest(p *audiencePolicy) policy.AudienceRequest {
	allows := func(target string) bool {
		return x.mayCarry(p, target) && !p.posesAsIDToken(target) && x.checkConsented(p, target) == nil
	}
	return policy.AudienceRequest{Scope: x.out.Scope, IsPlain: x.isPlain(), Allows: allows}
}

// mayBeForAPI is false if neither a scope nor a subscription can bring the token an audience. It reads only memory.
func (x *tokenRequest) mayBeForAPI() bool {
	v, tenant := x.in.View, x.in.Tenant.GetId()
	for name := range strings.FieldsSeq(x.out.Scope) {
		if v.IsScopeOfAPI(tenant, name) {
			return true
		}
	}
	return x.isPlain() && (x.out.RootClient != "" || v.MayHaveSubscriptions(x.in.Client))
}

// joinAudiences sets the token's audiences to the brought ones. It has the default too if keepsDefault is set, if one of its APIs
// has no audience, or if it would have no other.
func (x *tokenRequest) joinAudiences(p *audiencePolicy, brought policy.Brought, keepsDefault bool) error {
	d := &x.out
	if !keepsDefault && !brought.HasAPIWithout && len(brought.Audiences) > 0 {
		d.Audience = brought.Audiences
		return x.addAudiences(p, false)
	}

	audience, from, err := x.checkDefaultAudience(p)
	switch {
	case err == nil:
		x.defaultAudience[0] = audience
		d.Audience = x.defaultAudience[:]
	case isRefusal(err) && !brought.IsEmpty(): // one API's refusal must not keep the client from its others
		d.Audience = nil
	default:
		return err
	}

	if d.Audience = x.appendBrought(p, d.Audience, brought); len(d.Audience) == 0 {
		return err
	}
	return x.addAudiences(p, brought.IsEmpty() && from != fromClient && audience == p.issuer)
}

// appendBrought adds the brought audiences that are missing. The issuer stands for the APIs without one.
func (x *tokenRequest) appendBrought(p *audiencePolicy, audiences []string, brought policy.Brought) []string {
	if brought.HasAPIWithout && x.mayCarry(p, p.issuer) {
		if !oauth.ShareAudience(audiences, []string{p.issuer, p.tenant.GetSettings().GetDefaultAudience()}) {
			audiences = append(audiences, p.issuer)
		}
	}
	for _, target := range brought.Audiences {
		if !oauth.HasAudience(audiences, target) {
			audiences = append(audiences, target)
		}
	}
	return audiences
}

// checkDefaultAudience returns the token's default audience, and invalid_target if the client may not have that.
func (x *tokenRequest) checkDefaultAudience(p *audiencePolicy) (audience string, from audienceSource, err error) {
	switch audience, from = p.defaultAudience(x.out.Scope); from {
	case fromServer:
		if audience != p.issuer { // the recipient of encrypted tokens
			err = p.checkTarget(audience, true)
		}
	case fromClient:
		err = p.checkTarget(audience, false)
	case fromApplication:
		if err = p.checkTarget(audience, false); err == nil {
			err = x.checkConsented(p, audience)
		}
	case fromTenant:
		// A tenant's default must not keep people from signing in to applications that do not call the API.
		if err = p.checkTarget(audience, false); isRefusal(err) {
			return p.issuer, from, nil
		}
	}
	return audience, from, err
}

// mayCarry reports whether the rules of exchange, encryption and agents let the token have an audience that its request has not named.
func (x *tokenRequest) mayCarry(p *audiencePolicy, target string) bool {
	if x.out.passesOn && !mayExchangeFor(p.client, target) {
		return false
	}
	holder := p.holder()
	return canDecrypt(p.v, p.client, target) && !holder.ExceedsAgent(target)
}

// mayAdd is mayCarry for an audience whose APIs have yet to admit the client.
func (x *tokenRequest) mayAdd(p *audiencePolicy, target string) (bool, error) {
	if !x.mayCarry(p, target) {
		return false, nil
	}

	err := p.checkTarget(target, true)
	if isRefusal(err) {
		return false, nil
	}
	return err == nil, err
}

// addAudiences adds the client's extra_audiences and those of scopes and roles to the default audience, or
// replaces it if it is only a fallback. It leaves out what an API's rule refuses. A token for Keyraft's own APIs gets
// none, because their servers could use it here.
func (x *tokenRequest) addAudiences(p *audiencePolicy, isFallback bool) error {
	d, client := &x.out, p.client
	var offered []string
	for _, target := range client.GetExtraAudiences() {
		if client.IsApproved() && p.isListed(target) && !isRefusal(p.checkTarget(target, false)) {
			offered = append(offered, target)
		}
	}
	for name := range strings.SplitSeq(d.Scope, " ") {
		scope := p.v.Scope(p.tenant.GetId(), name)
		offered = append(offered, scope.GetAudiences()...)
	}
	token := x.describeToken()
	offered = append(offered, token.Audiences()...)
	if hasOwnScope(d.Scope) {
		return nil
	}

	for _, target := range offered {
		switch mayAdd, err := x.mayAdd(p, target); {
		case err != nil:
			return err
		case !mayAdd:
		case isFallback:
			d.Audience, isFallback = []string{target}, false
		case !oauth.HasAudience(d.Audience, target):
			d.Audience = append(d.Audience, target)
		}
	}
	if len(d.Audience) > maxTargets {
		return errTooManyAudiences
	}
	return nil
}
