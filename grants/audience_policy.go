package grants

import (
	"errors"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// audiencePolicy decides which audiences a client's tokens may have (ADR 25). It reads only memory, except to
// find the roles of an application's owner.
type audiencePolicy struct {
	v      *state.View
	tenant *state.Tenant
	client *state.Client
	issuer string
	root   *state.Client // in a token exchange, the client of the first token; may be nil
}

func (in *Input) audiencePolicy() audiencePolicy {
	return audiencePolicy{v: in.View, tenant: in.Tenant, client: in.Client, issuer: in.Issuer}
}

// holder identifies the subject of a token: a user, a workload or the client itself. The zero value means
// that the subject is not known yet.
type holder struct {
	user     *state.User // a user, or a workload with the roles that its issuer asserted
	isClient bool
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
	if audience == "" || hasOwnScope(scope) || p.client.GetId() == oauth.PortalClient {
		return p.issuer, fromServer
	}
	return audience, from
}

// hasOwnScope reports whether the space-separated list contains a scope of Keyraft's own APIs.
func hasOwnScope(scope string) bool {
	return strings.HasPrefix(scope, oauth.OwnScopes) || strings.Contains(scope, " "+oauth.OwnScopes)
}

// parseTargets returns the request's resource and audience parameters, or nil if there are none. It returns
// invalid_target if the client may not ask for one of them, whoever the token's subject is.
func (p *audiencePolicy) parseTargets(form Form) ([]string, error) {
	targets, err := readTargets(form)
	if err != nil {
		return nil, err
	}
	for _, target := range targets {
		if err := p.checkTarget(target, holder{}, false); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

// checkTarget returns invalid_target unless the client may get a token for the audience target. tokenHolder is the
// token's subject. granted means that the client is already allowed this audience, as in a token exchange.
// The rules of APIs with this audience then still apply.
func (p *audiencePolicy) checkTarget(target string, tokenHolder holder, granted bool) error {
	if p.isOwnIssuer(target) {
		return nil
	}
	verdict, err := p.askAPIs(target, tokenHolder, p.isAssigned(target))
	switch {
	case err != nil:
		return err
	case verdict == refused:
		return errAPIRule(target)
	case verdict == admitted, granted, p.isListed(target), p.isDefault(target):
		return nil
	}
	return errUnknownTarget(target)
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

func (p *audiencePolicy) isDefault(target string) bool {
	audience, _ := p.defaultAudience("")
	return oauth.SameAudience(audience, target)
}

func (p *audiencePolicy) isListed(target string) bool {
	return oauth.HasAudience(p.client.GetResources(), target)
}

// isKeptByAncestor reports whether target is a resource that an agent above the client has not passed on.
func (p *audiencePolicy) isKeptByAncestor(target string) bool {
	for _, id := range p.client.GetAgent().GetAncestors() {
		if ancestor, _ := p.v.Client(p.tenant.GetId(), id); oauth.HasAudience(ancestor.GetResources(), target) {
			return !p.isListed(target)
		}
	}
	return false
}

// isAssigned reports whether an administrator allowed the client to use the audience `target`. The target
// must be the client's default audience or one of its assigned resources.
func (p *audiencePolicy) isAssigned(target string) bool {
	c := p.client
	if c.GetDefaultAudience() != "" && oauth.SameAudience(c.GetDefaultAudience(), target) {
		return true
	}
	return oauth.HasAudience(c.AssignedResources(), target)
}

// verdict says whether the access rules of the registered APIs allow a token for a given audience.
type verdict uint8

const (
	noRule verdict = iota
	admitted
	refused
)

// askAPIs decides whether the client may get a token for the audience `target` on behalf of tokenHolder. Each API
// with that audience may have an access rule (audience_access) that lists the allowed roles and applications.
// All of these rules must allow the request, because all of these APIs would accept the token. assigned means
// that an administrator allowed the client to request this audience.
func (p *audiencePolicy) askAPIs(target string, tokenHolder holder, assigned bool) (result verdict, err error) {
	p.v.EachAudienceRule(p.tenant.GetId(), oauth.NormalizeAudience(target), func(rule *state.AudienceRule) bool {
		var ok bool
		ok, err = p.admits(rule.GetAccess(), tokenHolder, assigned)
		if !ok && err == nil {
			ok, err = p.admitsRoot(rule.GetAccess(), tokenHolder, target)
		}
		if !ok {
			result = refused
		} else if !rule.GetDormant() {
			result = admitted
		}
		return ok
	})
	return result, err
}

// admits reports whether an API's access rule lets the client get a token for that API. The rule must list
// the client's application or a role of the token's user. A client that acts for itself has the roles of its
// application's owner. assigned means that an administrator gave the client the API's audience; that is
// enough unless the token has a user and the rule lists roles. Roles are not checked while the subject is
// unknown.
func (p *audiencePolicy) admits(access *state.AudienceAccess, tokenHolder holder, assigned bool) (bool, error) {
	c, roles := p.client, access.GetRoles()
	switch {
	case access.AdmitsApplication(c.GetSharedBy(), c.GetApplication()):
		return true, nil
	case len(roles) == 0:
		return assigned, nil
	case tokenHolder.user != nil:
		return p.v.HasRole(p.tenant.GetId(), tokenHolder.user, roles...), nil
	case !tokenHolder.isClient || assigned:
		return true, nil
	case c.GetApplication() == "" || c.GetSharedBy() != "":
		return false, nil
	}
	return p.v.IsOwnedByRole(p.tenant.GetId(), c.GetApplication(), roles)
}

// admitsRoot reports whether the rule admits an exchanged token by the client of the first token. Gateways know
// only that client and the last one, so those in between do not count. It never replaces a user's role.
func (p *audiencePolicy) admitsRoot(access *state.AudienceAccess, tokenHolder holder, target string) (bool, error) {
	if p.root == nil || tokenHolder.user != nil && len(access.GetRoles()) > 0 {
		return false, nil
	}
	first := audiencePolicy{v: p.v, tenant: p.tenant, client: p.root}
	return first.admits(access, tokenHolder, first.isAssigned(target))
}

func isRefusal(err error) bool { return errors.Is(err, oauth.InvalidTarget) }
