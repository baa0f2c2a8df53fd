package grants

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxTargets limits the number of resource and audience parameters in a request.
const maxTargets = policy.MaxAudiences

// ParseTargets returns the resource and audience parameters of a request that a user will approve. It returns
// invalid_target if the client may not ask for one of them. issuer is the tenant's issuer identifier.
//
// If there are no such parameters and no administrator has approved the client, it returns the default
// audience of the client's application, if that applies, and the token's others. A developer chose that audience, so the user must
// see it on the consent page.
func ParseTargets(v *state.View, tenant *state.Tenant, client *state.Client, issuer string, form Form) ([]string, error) {
	policy := audiencePolicy{v: v, tenant: tenant, client: client, issuer: issuer}
	targets, err := policy.parseTargets(form)
	if err != nil || targets != nil || client.IsApproved() {
		return targets, err
	}
	if audience, from := policy.defaultAudience(form.Get("scope")); from == fromApplication {
		return listTargetsBeside(&policy, audience, form.Get("scope"))
	}
	return nil, nil
}

// parseStartTargets returns the resource and audience parameters of a device authorization or CIBA request.
// It returns invalid_target if the client may not ask for one of them.
func (p *Pipeline) parseStartTargets(v *state.View, client *state.Client, form Form) ([]string, error) {
	issuer, err := p.cfg.Keys.Issuer(v, client.GetTenant())
	if err != nil {
		return nil, err
	}
	tenant := v.Tenant(client.GetTenant())
	return ParseTargets(v, tenant, client, issuer, form)
}

// readTargets returns a request's resource (RFC 8707 §2) and audience (RFC 8693 §2.1) parameters in order,
// without duplicates, or nil if there are none. The values keep the client's spelling.
func readTargets(form Form) ([]string, error) {
	resources, audiences := form.All("resource"), form.All("audience")
	if len(resources) == 0 && len(audiences) == 0 {
		return nil, nil
	}
	if len(resources)+len(audiences) > maxTargets {
		return nil, oauth.InvalidTarget.Withf("at most %d resources and audiences in one request", maxTargets)
	}
	var out []string
	for i, target := range slices.Concat(resources, audiences) {
		if i < len(resources) && strings.Contains(target, "#") {
			return nil, oauth.InvalidTarget.With("resource must be an absolute URI without a fragment (RFC 8707); leave out the # and what follows it")
		}
		if i < len(resources) && !isResourceURI(target) {
			return nil, oauth.InvalidTarget.Withf("resource must be an absolute URI without a fragment (RFC 8707); "+
				"for an audience that is no URI, send audience=%.200s instead", target)
		}
		// Normalizing drops segments such as "x/..". Their text would reach aud and the consent page unchecked.
		if oauth.NormalizeAudience(target) != target && !oauth.ValidAudience(target) {
			return nil, errUnknownTarget(target)
		}
		if !slices.Contains(out, target) {
			out = append(out, target)
		}
	}
	return out, nil
}

func isResourceURI(s string) bool {
	u, err := url.Parse(s)
	return err == nil && u.IsAbs() && !strings.Contains(s, "#")
}

func errUnknownTarget(target string) error {
	return oauth.InvalidTarget.Withf("%.200s is not registered as a resource of the client, nor as the audience of an API that clients may ask for; "+
		"an API's name is not its audience: see the catalogue for that, or ask only for the API's scopes", target)
}

// narrowAudience returns the requested subset of a grant's allowed resources, or all of them if none is
// requested (RFC 8707 §2.2). If allowed is empty, any resource of the client may be requested.
func narrowAudience(in *Input, allowed []string) ([]string, error) {
	if len(allowed) == 0 {
		return in.Audience, nil
	}
	if in.Audience == nil {
		return allowed, nil
	}
	targets := respellTargets(in, allowed)
	for _, target := range targets {
		if !oauth.HasAudience(allowed, target) {
			return nil, oauth.InvalidTarget.Withf("%.200s is not among the resources of this grant; name it in the authorization request", target)
		}
	}
	return targets, nil
}

// decideAndMarkAudience runs decideAudience and markRoles. Each audience takes room in the token's origin, so a token that has too
// little does without those that nobody has asked for, and a plain one without those of its newest subscriptions.
func (p *Pipeline) decideAndMarkAudience(x *tokenRequest) error {
	x.caller = nil // a retry has another view
	x.oldest = nil
	x.hasUnasked = false
	scope := x.out.Scope
	for x.isSparing = false; ; x.isSparing = true {
		if err := x.decideAudience(); err != nil {
			return err
		}
		err := p.markRoles(x)
		lacksRoom := errors.Is(err, errTooManyAPIs) || errors.Is(err, errLongChain)
		if !lacksRoom || !x.hasUnasked || x.isSparing && x.oldest == nil {
			return err
		}
		x.out.Scope = scope
		x.out.Audience = nil
	}
}

// findCaller returns whose subscriptions count for the token. It reads them from disk once for each decision.
func (x *tokenRequest) findCaller() (_ *policy.Caller, err error) {
	if x.caller == nil {
		holder := policy.ForClient(x.in.View, x.in.Tenant, x.in.Client)
		holder.RootClient = x.out.RootClient
		holder.Hops = x.out.hops
		holder.Sunsets = x.in.sunsets
		x.caller, err = holder.Caller()
	}
	return x.caller, err
}

// decideAudience completes the audience of a token after the grant has decided on the token's subject. It
// applies the default audience, and checks each audience against the current rules of the APIs.
func (x *tokenRequest) decideAudience() error {
	d := &x.out
	if d.apiKey != nil { // its API has admitted the key's application, whichever client exchanges it
		return nil
	}

	if d.hops != nil {
		if err := x.admitByHops(); err != nil {
			return err
		}
	}

	policy := x.in.audiencePolicy()
	policy.rootClient = d.RootClient
	policy.hops = d.hops
	if len(d.Audience) == 0 {
		return x.applyDefaultAudience(&policy)
	}

	// The rules of token exchange have already decided which audiences the client may pass on. A renewal passes
	// nothing on.
	exchanged := d.IssuedTokenType != "" && d.Authorization != nil
	inherits := exchanged && !d.choosesAudience
	var defaults []string
	if d.IssuedTokenType != "" && !exchanged {
		defaults = x.listDefaultAudiences(&policy)
	}

	var kept []string
	var refusal error
	for i, target := range d.Audience {
		var err error
		if !x.hasChecked(target) {
			err = policy.checkTarget(target, inherits || oauth.HasAudience(defaults, target))
		}
		if err == nil && !inherits {
			err = x.checkConsented(&policy, target)
		}
		switch {
		case err == nil && refusal != nil:
			kept = append(kept, target)
		case err == nil:
		case x.in.Audience != nil || !isRefusal(err):
			return err
		case refusal == nil: // a grant loses a resource that is no longer allowed, as it loses a scope
			refusal = err
			kept = slices.Clone(d.Audience[:i])
		}
	}

	if refusal == nil || len(kept) == 0 {
		return refusal
	}
	d.Audience = kept
	return nil
}

// hasChecked reports whether target has passed checkTarget when the request was read, and the grant has named no other client
// whose subscriptions count.
func (x *tokenRequest) hasChecked(target string) bool {
	return x.in.isAdmitted && x.out.RootClient == "" && slices.Contains(x.in.Audience, target)
}

// listDefaultAudiences returns the audiences that the token would get if the grant had named none. A renewed token
// keeps these even if its client cannot ask for them.
func (x *tokenRequest) listDefaultAudiences(policy *audiencePolicy) (defaults []string) {
	named := x.out.Audience
	if x.applyDefaultAudience(policy) == nil {
		defaults = x.out.Audience
	}
	x.out.Audience = named
	x.hasUnasked = false
	return defaults
}

// checkConsented returns invalid_target if a client requests a user's token for an audience (target) that the
// user has not consented to. Clients approved by an administrator are exempt. So are the issuer, and a
// default audience that does not come from the client's application.
func (x *tokenRequest) checkConsented(policy *audiencePolicy, target string) error {
	d := &x.out
	if d.user == nil || policy.client.IsApproved() {
		return nil
	}
	wasShown := wasInBrowser(d.Authorization) || d.fromIDJAG // otherwise only the client has named the resources
	if oauth.HasAudience(d.consentedResources, target) || wasShown && oauth.HasAudience(d.Authorization.GetResources(), target) {
		return nil
	}
	for name := range strings.FieldsSeq(d.Scope) {
		if policy.standsFor(name, target) {
			return nil
		}
	}
	audience, from := policy.defaultAudience("")
	if from != fromApplication && oauth.SameAudience(audience, target) || oauth.SameAudience(policy.issuer, target) {
		return nil
	}
	return oauth.InvalidTarget.Withf("the user has not consented to %.200s; name it as resource in the authorization request", target)
}

// usesPlainTyp reports whether an access token gets the typ header JWT instead of at+jwt (ADR 7). The
// access_token_typ setting of the APIs in audience overrides that of the client. If those APIs disagree, the
// token gets at+jwt.
func usesPlainTyp(in *Input, audience []string) bool {
	typ := ""
	for _, target := range audience {
		if target == in.Issuer {
			continue // a token for this server
		}
		in.View.EachAudienceRule(in.Tenant.GetId(), oauth.NormalizeAudience(target), func(rule *state.AudienceRule) bool {
			if typ != oauth.TypAccessToken && rule.GetAccessTokenTyp() != "" {
				typ = rule.GetAccessTokenTyp()
			}
			return true
		})
	}
	typ = cmp.Or(typ, in.Client.GetAccessTokenTyp())
	return typ == oauth.TypJWT
}
