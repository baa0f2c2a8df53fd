package grants

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// This file is the resource authorization server's half of the Identity Assertion JWT Authorization Grant
// (draft-ietf-oauth-identity-assertion-authz-grant §4.4, ADR 34).

// asGrantOrIDJAG is asGrant for a request that names its client. Only such a request may present an ID-JAG.
var asGrantOrIDJAG = jwtUse{findIssuer: asGrant.findIssuer, code: asGrant.code, fits: func(c *verify.Claims) (verify.Kind, bool) {
	kind, ok := grantKind(c)
	return kind, ok || kind == verify.IDJAG
}}

// authorizeIDJAG fills in out from an ID-JAG that has passed all checks of an ordinary assertion. The token gets
// at most what the ID-JAG, the request and the tenant's own rules all allow.
func (g jwtBearer) authorizeIDJAG(in *Input, x *assertion, out *Decision) (err error) {
	if !in.Tenant.GetSettings().GetIdJag() {
		return oauth.InvalidGrant.With(idJAGIsOff)
	}
	if err := checkIDJAG(in, x); err != nil {
		return err
	}
	if out.markers, err = g.findIDJAGSource(in, x.claims); err != nil {
		return err
	}

	if out.Audience, err = narrowIDJAGResources(in, x.fields["resource"]); err != nil {
		return err
	}
	if isNamedByIssuer(in, x) { // the administrator's list takes the place of the consent that an offer needs
		x.offer = findOffer(in.View, in.Client, out.Audience)
	}
	if out.Scope, err = narrowIDJAGScope(in, x); err != nil {
		return err
	}

	granted, err := ParseDetails(in.Tenant, in.Client, string(x.fields["authorization_details"]))
	if err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, granted); err != nil {
		return err
	}

	// auth_time, acr and amr are not copied: another server's word must not count as a recent or strong login.
	if out.Authorization, err = x.newAuthorization(in, g.subject); err != nil {
		return err
	}
	if out.Authorization.Act, err = buildIDJAGActClaim(in, x); err != nil {
		return err
	}

	// The provider's administrator decides in place of the user, but never about Keyraft's own APIs.
	out.skipsConsent = (in.Client.IsApproved() || isNamedByIssuer(in, x)) && !hasOwnScope(out.Scope)
	if out.skipsConsent {
		out.Authorization.Resources = out.Audience
	}
	out.reportsResources = out.Audience != nil
	out.Subject = out.Authorization.GetSubject()
	out.AssertedBy = x.issuer
	out.fromIDJAG = true
	out.PreAuthenticated = true
	out.Use = x.use
	out.Until = x.expires // RFC 7521 §4.1
	return nil
}

// checkIDJAG checks what the draft demands of an ID-JAG beyond RFC 7523 (§3.1, §4.4.1, §9.1).
func checkIDJAG(in *Input, x *assertion) error {
	c := x.claims
	login := x.dateOfLogin(c.IssuedAt)
	revoked := isStoppedAt(in, state.StopIDJAGMarker(""), c.IssuedAt) || isStoppedAt(in, state.StopIDJAGMarker(x.sub), login) ||
		x.hasStoppedName(in, state.AssertedName.StopIDJAGMarker, login)
	switch {
	case c.Issuer == "", c.Subject == "", c.JTI == "", c.IssuedAt == 0:
		return oauth.InvalidGrant.With("an ID-JAG needs the claims iss, sub, jti and iat; have its issuer add them")
	case len(c.Audience) != 1 || c.Audience[0] != in.Issuer:
		return oauth.InvalidGrant.Withf("the aud of an ID-JAG must be %q and nothing else; ask its issuer for that audience", in.Issuer)
	case c.ClientID != in.Client.GetId():
		return oauth.InvalidGrant.With("the client_id claim of the ID-JAG does not name this client; ask its issuer for an ID-JAG for this client")
	case in.withoutClient, in.isPublic() && c.JKT == "" && !isNamedByIssuer(in, x):
		return oauth.InvalidGrant.With("a public client can present an ID-JAG only if it is bound to a DPoP key, or if the trusted issuer lists the client; otherwise register the client with a secret or a key")
	case revoked, x.user != nil && in.View.SessionsAfter(x.user) >= c.IssuedAt*1000:
		return errIDJAGRevoked
	}
	return nil
}

var errIDJAGRevoked = oauth.InvalidGrant.With("the ID-JAG was revoked, or is older than the trust in its issuer; get a new one")

// isNamedByIssuer reports whether an administrator listed the request's client in the trusted issuer's record.
func isNamedByIssuer(in *Input, x *assertion) bool {
	return slices.Contains(x.issuer.GetClients(), in.Client.GetId())
}

// findIDJAGSource returns the markers for a token that is made from the ID-JAG of another tenant of
// this cluster. It refuses the ID-JAG if that tenant has revoked it. It returns nil for other issuers.
func (g jwtBearer) findIDJAGSource(in *Input, c *verify.Claims) ([]string, error) {
	provider, isOwn := tokens.TenantOf(in.View, c.Issuer)
	if !isOwn {
		return nil, nil
	}
	if provider == in.Tenant.GetId() { // draft §9.3
		return nil, oauth.InvalidGrant.With("a server does not accept its own ID-JAG; present it to the server that it was made for")
	}

	origin, err := tokens.OpenIDJAGOrigin(g.sealer, in.View, provider, c)
	if err != nil {
		return nil, err
	}
	if origin == nil {
		return nil, errIDJAGRevoked
	}

	route := state.IDJAGRoute{Provider: provider, Receiver: in.Tenant.GetId()}
	var markers []string
	kind, id, _ := route.Row(c.Expires)
	// With the route in this view, every later revocation at the provider reaches the new token.
	isKnown, err := in.View.IsConsumed(provider, kind, id)
	if err != nil {
		return nil, err
	}
	if !isKnown {
		return nil, errIDJAGRevoked
	}

	verify.ForEachTarget(origin.Claims(in.View, provider, c), func(kind, target string) bool {
		markers = append(markers, route.Target(kind, target))
		return true
	})
	return markers, nil
}

// narrowIDJAGResources returns the token's audience: the resources of the ID-JAG, or those of them that the
// request names. The pipeline then applies the tenant's rules for audiences.
func narrowIDJAGResources(in *Input, claim json.RawMessage) ([]string, error) {
	if claim == nil {
		return in.Audience, nil
	}
	resources, ok := parseResourceClaim(claim)
	if !ok {
		return nil, oauth.InvalidGrant.Withf("the resource claim of the ID-JAG must be an absolute URI, or an array of 1 to %d of them", maxTargets)
	}
	if in.Audience == nil {
		return resources, nil
	}
	for _, target := range in.Audience {
		if !oauth.HasAudience(resources, target) {
			return nil, oauth.InvalidTarget.Withf("%.200s is not a resource of the ID-JAG; ask its issuer for an ID-JAG for this resource", target)
		}
	}
	return in.Audience, nil
}

// parseResourceClaim reads a JSON string or array of resources, without duplicates. It returns false unless
// there are 1 to maxTargets valid resources.
func parseResourceClaim(claim []byte) ([]string, bool) {
	list := make([]string, 1)
	if json.Unmarshal(claim, &list[0]) != nil && json.Unmarshal(claim, &list) != nil {
		return nil, false
	}
	if len(list) == 0 || len(list) > maxTargets || slices.ContainsFunc(list, func(s string) bool { return !isValidResource(s) }) {
		return nil, false
	}
	return keepShared(list, list), true
}

// narrowIDJAGScope returns the requested scopes that the ID-JAG and the tenant's rules allow. It drops the
// others, because MCP clients repeat their first request even if the provider granted less. It returns
// invalid_scope if nothing remains. An ID-JAG without a scope claim grants no scope.
func narrowIDJAGScope(in *Input, x *assertion) (string, error) {
	r := x.scopeRequest(in)
	r.drop = true
	r.limitTo(func(scope string) bool { return !isUserOnlyScope(scope) && coversScope(x.claims.Scope, scope, in) })
	asked := cmp.Or(in.Scope, strings.Join(scopeItems(x.claims.Scope), " "))
	if asked == "" {
		return "", nil
	}
	return r.decide(asked)
}

// buildIDJAGActClaim returns the act claim for the new token, or nil. It keeps the actors of the ID-JAG. An actor
// without iss gets the ID-JAG's issuer, so that it cannot pass for a client of this tenant. If the client is an
// agent, it becomes the current actor.
func buildIDJAGActClaim(in *Input, x *assertion) ([]byte, error) {
	isAgent := in.Client.GetAgent() != nil
	depth := 0
	if isAgent {
		depth = 1
	}
	a, _, err := parseActor(string(x.fields["act"]), x.issuer.RecordName(), depth)
	if err != nil {
		return nil, oauth.InvalidGrant.Withf("%s", err)
	}

	if isAgent {
		a = &actor{Subject: in.Client.GetId(), Act: a}
	}
	if a == nil {
		return nil, nil
	}
	return json.Marshal(a)
}

// storeDocumentClient creates the row of a client by document whose first ID-JAG was just accepted. It then
// returns command.Stale, so that the request is decided again with that row. It does nothing for other requests.
func (p *Pipeline) storeDocumentClient(ctx context.Context, in *Input, d *Decision) error {
	if !d.fromIDJAG || !in.Client.HasDocument() || in.Client.GetGeneration() != 0 {
		return nil
	}
	if err := p.cfg.Clients.StoreDocumentClient(ctx, in.View, in.Client, d.AssertedBy.GetIssuer()); err != nil {
		return err
	}
	return command.Stale
}

// reportedResources returns the resources for the token response (draft §4.4.1), or nil for other grants.
func (d *Decision) reportedResources() []string {
	if !d.reportsResources {
		return nil
	}
	return d.Audience
}
