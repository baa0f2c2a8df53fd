package grants

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// checkAuthorization checks that a grant's user, session, consent and assertion issuer still allow new tokens. It
// removes scopes that are no longer allowed from d. It saves the versions of the checked records in *seen, to detect
// concurrent changes. The client credentials grant skips the checks.
func (p *Pipeline) checkAuthorization(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, d *Decision, seen *command.Decided,
) error {
	*seen = command.Decided{Client: client.GetGeneration(), Tenant: tenant.GetGeneration(), Head: v.Head()}
	a := d.Authorization
	if a == nil {
		return nil
	}

	a.Tenant = tenant.GetId()
	a.ClientId = client.GetId()
	if err := checkAssertingIssuer(tenant, d, seen); err != nil {
		return err
	}
	if d.SubjectClient != "" {
		return checkSubjectClient(v, tenant, d)
	}

	if a.GetUser() == "" {
		if d.AssertedBy == nil && !d.skipsConsent {
			return oauth.InvalidGrant.With("the grant does not identify who authorized it; start again")
		}
		if hasScope(d.Scope, "openid") { // otherwise the token could read the userinfo of a local user with the same subject
			return oauth.InvalidScope.With("openid needs a user of this tenant, and the assertion names none; leave it out")
		}
		return nil
	}

	user, err := v.User(tenant.GetId(), a.GetUser())
	if err != nil {
		return err
	}
	if user == nil {
		return errUserDenied.Because("the user was deleted")
	}
	if user.GetStore() != "" { // even if she is disabled, since her directory may accept her again
		if user, err = p.cfg.refreshUser(ctx, v, user, d.AssertedBy != nil); err != nil {
			return err
		}
	}

	if d.Rotated != nil {
		user = withoutLapse(user, a.GetProvider())
	}

	seen.User = user.GetGeneration()
	d.user = user
	refusals.NotesOf(ctx).User = user.GetUsername()
	if user.GetDisabled() {
		return errUserDenied.Because("the user is disabled")
	}

	// A password lockout does not affect grants for which the user has already authenticated, wherever the
	// wrong passwords were entered.
	if p.cfg.Locked != nil && !wasInBrowser(a) && !d.PreAuthenticated {
		locked, err := p.cfg.Locked(v, tenant.GetId(), user.GetId())
		if err != nil {
			return err
		}
		if locked {
			return errUserDenied.Because("the user is locked after too many failed logins")
		}
	}

	if err := checkSecondFactor(v, user, d); err != nil {
		return err
	}
	if err := checkPasswordChange(user, d); err != nil {
		return err
	}
	if d.Rotated != nil && d.Rotated.family.GetCreatedAt() <= v.SessionsAfter(user) {
		return errUserDenied.Because("the user's logins were ended, for example by a new password")
	}

	if err := downgradeOffline(v, tenant, client, user, d); err != nil {
		return err
	}
	if err := p.checkSession(v, client, user, d); err != nil {
		return err
	}

	if d.hops != nil { // they have given the scopes, on this view and without a consent
		return nil
	}

	// Drop the scopes that the client or the user has lost since the grant.
	if d.Scope, err = remainingScope(v, tenant, client, user, d.Scope, d.Audience); err != nil {
		return err
	}
	return p.checkConsent(v, client, d, seen)
}

// refreshUser is RefreshUser for a user whom the request may have found by her name. If her directory has renamed her, that
// name may be somebody else's by now, and the error is command.Stale.
func (c *Config) refreshUser(ctx context.Context, v *state.View, user *state.User, isByName bool) (*state.User, error) {
	fresh, err := c.RefreshUser(ctx, v, user)
	if err != nil {
		return fresh, err
	}
	if isByName && fresh.GetUsername() != user.GetUsername() {
		return nil, command.Stale
	}
	return fresh, nil
}

func wasInBrowser(a *state.Authorization) bool { return a.GetSession() != "" || a.GetAtBrowser() }

// AdmitsUser reports whether the user has one of the client's only_roles, or needs none. An agent is also bound by
// those of its ancestors. user is nil if the subject's roles are unknown.
func AdmitsUser(v *state.View, client *state.Client, user *state.User) bool {
	return v.ClientAdmits(client, user) && !slices.ContainsFunc(client.GetAgent().GetAncestors(), func(id string) bool {
		ancestor := v.Client(client.GetTenant(), id)
		return !v.ClientAdmits(ancestor, user)
	})
}

// RefuseUser returns the error, with the given code, for a user whom AdmitsUser refuses.
func RefuseUser(code oauth.Code) *oauth.Error {
	return code.With("this client is only for users with certain roles; ask the tenant's administrator for one")
}

// checkOnlyRoles applies AdmitsUser to the decision of any grant, unless the token's subject is a client.
func (x *tokenRequest) checkOnlyRoles(v *state.View, client *state.Client) error {
	forClient := x.out.Authorization == nil || x.out.SubjectClient != ""
	if forClient || AdmitsUser(v, client, cmp.Or(x.out.user, x.in.assertedUser)) {
		return nil
	}
	return RefuseUser(oauth.InvalidGrant)
}

// downgradeOffline makes the refresh token end with the login session if the client or the user is no longer
// allowed the offline_access scope. One that has no session is refused.
func downgradeOffline(v *state.View, tenant *state.Tenant, client *state.Client, user *state.User, d *Decision) error {
	restsOnScope := d.Rotated != nil && d.Authorization.GetSession() == "" &&
		hasScope(d.Rotated.family.GetAuthorization().GetScope(), "offline_access")
	if !d.Offline && !restsOnScope {
		return nil
	}
	_, err := remainingScope(v, tenant, client, user, "offline_access", d.Audience)
	if !errors.Is(err, oauth.InvalidScope) {
		return err
	}
	if restsOnScope {
		return errUserDenied.Because("the client or the user may no longer have offline_access")
	}
	d.Offline = false
	return nil
}

// checkSubjectClient checks a token exchange whose subject token represents a client, d.SubjectClient. It
// returns invalid_grant if that client is now disabled or deleted.
func checkSubjectClient(v *state.View, tenant *state.Tenant, d *Decision) error {
	subjectClient := v.Client(tenant.GetId(), d.SubjectClient)
	if subjectClient == nil || subjectClient.GetDisabled() {
		return oauth.InvalidGrant.With("the client that is the token's subject is disabled or deleted; ask its owner")
	}
	return nil
}

// errUserDenied rejects a grant without revealing whether the user is unknown, disabled or locked.
var errUserDenied = oauth.InvalidGrant.With("the user may not sign in now, or the login has ended; start again").ShownAs("refusal.user_denied")

// checkAssertingIssuer verifies that the tenant still trusts the external issuer whose assertion the grant is
// based on, if any. It stores the version of that issuer's record in seen.Issuer, so that the Raft state
// machine can detect a concurrent change.
func checkAssertingIssuer(tenant *state.Tenant, d *Decision, seen *command.Decided) error {
	if d.AssertedBy == nil {
		return nil
	}
	if d.AssertedBy.GetDisabled() || d.AssertedBy.GetTenant() != tenant.GetId() {
		return oauth.InvalidGrant.With("the issuer of the assertion is not trusted here")
	}
	seen.Issuer = d.AssertedBy.GetGeneration()
	d.Authorization.Issuer = d.AssertedBy.RecordName()
	return nil
}

// checkSession returns an error if the login session behind a grant has ended, and lets the new tokens expire with it, since
// no logout finds an expired session. An offline grant needs its session only when the code is redeemed.
func (p *Pipeline) checkSession(v *state.View, client *state.Client, user *state.User, d *Decision) error {
	a := d.Authorization
	if a.GetSession() == "" || d.Offline && d.Rotated != nil {
		return nil
	}

	session, err := v.Session(a.GetTenant(), a.GetSession())
	if err != nil {
		return err
	}
	if session == nil || v.HasSessionEnded(session, user) || v.PredatesRestore(session.GetCreatedAt()) ||
		session.GetExpiresAt() <= max(p.cfg.Now().Unix(), v.Clock()/1000) {
		return errUserDenied.Because("the login session has ended")
	}

	if d.Rotated != nil {
		d.Rotated.session = session
	}
	if a.GetProvider() == "" { // an ID token names only the session
		a.Provider = session.GetIdentityProvider()
	}
	if !d.outlivesSession(client) {
		d.Until = d.limitExpiry(session.GetExpiresAt())
	}
	return err
}

// outlivesSession reports whether the grant has offline_access, which counts only with a refresh token.
func (d *Decision) outlivesSession(client *state.Client) bool {
	return d.Offline && slices.Contains(client.GetGrantTypes(), string(oauth.GrantRefreshToken))
}

// checkConsent verifies that the user's stored consent still covers the granted scope. First-party clients
// may skip consent. It stores the consent's version in seen.Consent, to detect a concurrent change.
func (p *Pipeline) checkConsent(v *state.View, client *state.Client, d *Decision, seen *command.Decided) error {
	a, scope := d.Authorization, d.Scope
	if a.GetSkippedConsent() && !client.SkipsConsent() { // her other consents do not cover its resources and details
		return oauth.InvalidGrant.With("the user has not consented to this grant, and the client now has to ask; take them through the login page")
	}
	// Even an empty scope needs consent if the client is not approved, or if the user has not seen the client.
	nothingToApprove := scope == "" && !d.PreAuthenticated && client.IsApproved()
	if client.SkipsConsent() || d.skipsConsent || nothingToApprove {
		return nil
	}

	consent, err := v.ValidConsent(a.GetTenant(), a.GetUser(), client.GetId())
	if err != nil {
		return err
	}
	if consent == nil {
		return oauth.InvalidGrant.Withf("the user has not consented to this client, or no longer; %s", adviseOnConsent(client))
	}
	consented := consent.ScopesFor(len(d.Details) > 0 && !d.isHandedOver)
	for item := range strings.FieldsSeq(scope) {
		if !slices.Contains(consented, item) {
			return oauth.InvalidGrant.Withf("the user has not consented to the scope %.100s; %s", item, adviseOnConsent(client))
		}
	}

	seen.Consent = consent.GetGeneration()
	d.consentedClaims = consent.GetClaims()
	if !client.HasDocument() { // its scopes count only at the resources that the same request named
		d.consentedResources = consent.GetResources()
	}
	return nil
}

// adviseOnConsent says how the client can get a consent, or do without one.
func adviseOnConsent(client *state.Client) string {
	setting := "skip_consent"
	if !client.IsApproved() {
		setting = "skip_consent and approved"
	}
	if clients.CanAskForConsent(client.GetGrantTypes()) {
		return "take them through the login page, or ask the tenant's administrator to set " + setting
	}
	return "the client has no grant that could ask them, so ask the tenant's administrator to set " + setting
}
