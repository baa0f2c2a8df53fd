package grants

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// maxExtra limits the custom claims of a token, in bytes of JSON. A JWT must fit the 8 KiB header limit of
// many servers, and an opaque token's claims are stored on every node.
const maxExtra = 4 << 10

// customClaims returns the custom claims for an access token, from the user's record and from a trusted
// issuer's assertion. If both have a claim, the user's value is used. Call it before consuming a single-use
// grant such as an authorization code, so that an error leaves the grant usable.
func (p *Pipeline) customClaims(v *state.View, tenant *state.Tenant, client *state.Client, d *Decision) ([]tokens.Claim, error) {
	out, err := p.userClaims(v, tenant, client, d)
	if err != nil {
		return nil, err
	}
	for _, a := range d.Authorization.GetAttributes() {
		known := slices.ContainsFunc(out, func(m tokens.Claim) bool { return m.Name == a.GetName() })
		if !known && !oauth.ReservedClaim(strings.ToLower(a.GetName())) {
			out = append(out, tokens.Claim{Name: a.GetName(), JSON: a.GetJson()})
		}
	}
	size := 0
	for _, m := range out {
		size += len(`,"":`) + len(m.Name) + len(m.JSON)
	}
	if size > maxExtra {
		return nil, oauth.InvalidRequest.Withf("the user's access_token_claims have %d bytes, of at most %d; ask the tenant's administrator to put fewer of them into access tokens", size, maxExtra)
	}
	return out, nil
}

// userClaims returns the access token claims taken from the user's record. The tenant can configure extra
// claims for all clients. A client that no administrator has approved gets those only with the user's
// consent.
func (p *Pipeline) userClaims(v *state.View, tenant *state.Tenant, client *state.Client, d *Decision) ([]tokens.Claim, error) {
	if d.Authorization.GetUser() == "" || len(tenant.GetSettings().GetAccessTokenClaims()) == 0 && len(client.GetAccessTokenClaims()) == 0 {
		return nil, nil
	}
	user, err := v.User(tenant.GetId(), d.Authorization.GetUser())
	if errors.Is(err, state.ErrNotFound) {
		return nil, errUserDenied
	}
	if err != nil {
		return nil, err
	}
	claims := accessClaims(v, tenant, client, user)
	if client.IsVetted() {
		return claims, nil
	}
	asked := TenantClaims(v, tenant, user, d.Scope)
	return slices.DeleteFunc(claims, func(m tokens.Claim) bool {
		return slices.Contains(asked, m.Name) && !slices.Contains(d.consentedClaims, m.Name)
	}), nil
}

// accessClaims returns the user's access token claims under the tenant's and the client's claim rules. The
// client's rules take precedence, but apply only if an administrator approved the client. Missing values and
// reserved claims are omitted.
func accessClaims(v *state.View, tenant *state.Tenant, client *state.Client, user *state.User) []tokens.Claim {
	var ownRules []*state.ClaimRule
	if client.IsVetted() {
		ownRules = client.GetAccessTokenClaims()
	}
	var out []tokens.Claim
	add := func(rule *state.ClaimRule) {
		if oauth.ReservedClaim(strings.ToLower(rule.GetClaim())) {
			return
		}
		if value := claimValue(v, user, rule.GetSource()); value != nil {
			out = append(out, tokens.Claim{Name: rule.GetClaim(), JSON: value})
		}
	}
	for _, rule := range tenant.GetSettings().GetAccessTokenClaims() {
		if !slices.ContainsFunc(ownRules, func(o *state.ClaimRule) bool { return o.GetClaim() == rule.GetClaim() }) {
			add(rule)
		}
	}
	for _, rule := range ownRules {
		add(rule)
	}
	return out
}

// TenantClaims returns the names of the claims that the tenant's rules add to the user's access tokens. It
// omits claims that the client already gets through the given scopes.
func TenantClaims(v *state.View, tenant *state.Tenant, user *state.User, scope string) []string {
	rules := tenant.GetSettings().GetAccessTokenClaims()
	if len(rules) == 0 {
		return nil
	}
	scopeClaims := identity.ScopeClaims(v, tenant.GetId(), scope)
	var names []string
	for _, rule := range rules {
		if !isReleasedByScope(rule, scopeClaims) && !oauth.ReservedClaim(strings.ToLower(rule.GetClaim())) &&
			claimValue(v, user, rule.GetSource()) != nil {
			names = append(names, rule.GetClaim())
		}
	}
	return names
}

// isReleasedByScope reports whether a custom claim rule is redundant, because the granted scopes already
// provide the same claim. The parameter scopeClaims lists the claims that those scopes provide.
func isReleasedByScope(rule *state.ClaimRule, scopeClaims []string) bool {
	claim, source := rule.GetClaim(), rule.GetSource()
	return slices.Contains(scopeClaims, claim) && (source == claim || source == clients.AttributeSource+claim)
}

// claimValue returns the JSON value of the user field or attribute named by source, or nil if it is not set.
func claimValue(v *state.View, u *state.User, source string) []byte {
	if name, ok := strings.CutPrefix(source, clients.AttributeSource); ok {
		return identity.AttributeJSON(u, name)
	}
	return identity.FieldJSON(v, u, source)
}
