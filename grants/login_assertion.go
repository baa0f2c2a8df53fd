package grants

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/outage"
)

// In the JWT and the SAML bearer grant, an identity provider's assertion can be a login (ADR 77).

// mayPresentLogins reports whether a provider whose assertions fit the grant type lists the client. It needs no grant type for those.
func mayPresentLogins(v *state.View, client *state.Client, grant oauth.GrantType) bool {
	kind := federation.KindOIDC
	if grant == oauth.GrantSAML2Bearer {
		kind = federation.KindSAML
	} else if grant != oauth.GrantJWTBearer {
		return false
	}
	return slices.ContainsFunc(v.IdentityProviders(client.GetTenant()), func(p *state.IdentityProvider) bool {
		return p.GetKind() == kind && slices.Contains(p.GetAssertionClients(), client.GetId())
	})
}

// explainUnlisted returns the refusal of a client that lacks the grant type, and that no provider lists. For a login assertion, the
// grant type is not what is missing.
func explainUnlisted(client *state.Client, grant oauth.GrantType, form Form, refusal error) error {
	switch {
	case client.GetSharedBy() != "":
	case grant == oauth.GrantJWTBearer && federation.ParseLoginJWT(form.Get("assertion")) != nil:
		return oauth.UnauthorizedClient.With("no identity provider lists this client in assertion_clients, so it may not present " +
			"login assertions; ask the tenant's administrator")
	case grant == oauth.GrantSAML2Bearer: // such a client gets no XML parsed
		return oauth.UnauthorizedClient.Withf("the client is not registered for the grant type %s, and no identity provider lists it in "+
			"assertion_clients; ask the tenant's administrator", grant)
	}
	return refusal
}

func (c *Config) presenterOf(in *Input) federation.Presenter {
	return federation.Presenter{Client: in.Client, Issuer: in.Issuer, TokenEndpoint: oauth.EndpointURL(in.Issuer, c.TokenPath)}
}

// authorizeLogin decides on a verified login assertion, and moves in.View on to a state that has its user. Only the write that stores
// the grant uses the assertion up, so a request that fails can be sent again.
func (c *Config) authorizeLogin(ctx context.Context, in *Input, login *federation.LoginAssertion, out *Decision) error {
	if err := outage.Forgo(ctx); err != nil {
		return err
	}
	if err := checkPossession(login.IsBound, login.JKT, login.X5T, in, oauth.InvalidGrant); err != nil {
		return err
	}
	if _, err := narrowDetails(in, nil); err != nil { // no user has approved any details
		return err
	}
	if isUsed, err := in.View.IsConsumed(in.Tenant.GetId(), login.UsedKind, login.UsedID); isUsed || err != nil {
		return cmp.Or(err, redeemError(command.AlreadyUsed))
	}

	asked := in.Scope
	if asked == "" && login.Scope != nil {
		asked = *login.Scope
	}
	v, user, err := c.Logins.AdmitAssertion(ctx, in.View, login, hasScope(asked, "offline_access"))
	if err != nil {
		return err
	}
	tenant := in.Tenant.GetId()
	isChanged := v.Epoch() != in.View.Epoch() || v.Tenant(tenant).GetGeneration() != in.Tenant.GetGeneration() ||
		v.Client(tenant, in.Client.GetId()).GetGeneration() != in.Client.GetGeneration() || v.IsSuspended(in.Client) ||
		v.IdentityProviderByID(tenant, login.Provider.GetId()).GetGeneration() != login.Provider.GetGeneration()
	if isChanged {
		return command.Stale
	}
	in.View, in.isAdmitted = v, false

	if out.Scope, err = decideLoginScope(in, user, login.Scope); err != nil {
		return err
	}
	strength := login.Strength()
	a := &state.Authorization{
		User: user.GetId(), AuthTime: login.AuthTime, Acr: strength.ACR, Amr: strength.AMR, Factors: strength.Factors,
		Provider: login.Provider.GetId(), ProviderLogin: login.LoginID(), ByAssertion: true, EndsAt: login.Ends,
		Resources: in.Audience, ScopeGiven: asked != "", Jkt: login.JKT, X5T: login.X5T,
	}
	out.Authorization = a
	out.Refresh = true
	out.Offline = hasScope(out.Scope, "offline_access")
	out.Use = OneTime{Kind: login.UsedKind, ID: login.UsedID, ExpiresAt: login.UsedUntil}
	out.followAssertion(a)
	if err := c.Subject.setSubject(a, in, user.GetId()); err != nil {
		return err
	}
	out.Subject = a.GetSubject()
	return nil
}

// followAssertion sets what holds for all tokens of a grant that has begun with a login assertion. The administrator who has listed
// the client has consented in place of its users, who see no page of ours.
func (d *Decision) followAssertion(a *state.Authorization) {
	if a.GetByAssertion() {
		d.PreAuthenticated, d.skipsConsent = true, true
		d.Until = a.GetEndsAt()
	}
}

// decideLoginScope returns the scope of a login assertion's grant. limit, which may be nil, is the assertion's own. A request without
// a scope gets as much of that as the client and the user may have, like a refresh.
func decideLoginScope(in *Input, user *state.User, limit *string) (string, error) {
	if limit == nil {
		return NarrowScopeFor(in.View, in.Tenant, in.Client, user, in.Scope, in.Audience)
	}
	allowed := scopeItems(*limit)
	asked, err := narrowToList(in.Scope, allowed, false)
	if err != nil {
		return "", err
	}
	if in.Scope == "" {
		return remainingScope(in.View, in.Tenant, in.Client, user, asked, in.Audience)
	}

	scope, err := NarrowScopeFor(in.View, in.Tenant, in.Client, user, asked, in.Audience)
	isBeyond := func(name string) bool { return !slices.Contains(allowed, name) } // one of the client's default scopes
	return strings.Join(slices.DeleteFunc(scopeItems(scope), isBeyond), " "), err
}
