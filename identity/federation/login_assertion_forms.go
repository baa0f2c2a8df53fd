package federation

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// This file reads the two forms of a login assertion. Each has a mark that no other token of its provider has.

const (
	// usedJWTKind labels used JWTs among the one-time values.
	usedJWTKind = "login assertion"
	// loginClientAttribute marks a SAML assertion as a login assertion, and names the client that may present it.
	loginClientAttribute = "keyraft_login_client"
)

var errOtherPresenter = oauth.InvalidGrant.
	With("the login assertion does not name this client; have its provider name the client that presents it")

// Presenter is who presents a login assertion, and where.
type Presenter struct {
	Client                *state.Client
	Issuer, TokenEndpoint string // of the tenant
}

// ParseLoginJWT returns the unverified JWT in text if it is marked as a login assertion, and otherwise nil.
func ParseLoginJWT(text string) *verify.Token {
	t, err := verify.ParseUpTo(text, maxResponse)
	if err != nil || !t.Claims.IsLoginAssertion() {
		return nil
	}
	return t
}

// VerifyLoginJWT verifies the result of ParseLoginJWT. The error is invalid_grant, or temporarily_unavailable if the provider's keys
// cannot be fetched.
func (l *Broker) VerifyLoginJWT(ctx context.Context, v *state.View, by Presenter, t *verify.Token) (*LoginAssertion, error) {
	c := &t.Claims
	p, err := findAsserter(v, by.Client, KindOIDC, c.Issuer)
	if err != nil {
		return nil, err
	}
	d, err := l.loadDiscovery(ctx, p)
	if err != nil {
		return nil, l.unavailableError(p, err)
	}
	signed, err := l.verifySigned(ctx, p, d, t, []string{by.Issuer, by.TokenEndpoint}, l.nowSeconds(v))
	if errors.Is(err, errNoKeys) {
		return nil, l.unavailableError(p, err)
	}
	if err != nil {
		return nil, oauth.InvalidGrant.Withf("the provider's login assertion is not accepted: %v", err)
	}

	a := &LoginAssertion{
		UsedKind: usedJWTKind, UsedID: seal.Fingerprint(c.Issuer, "jti", c.JTI), UsedUntil: c.Expires + providerClockSkew,
		IsBound: c.Bound, JKT: c.JKT, X5T: c.X5T, signedAt: c.IssuedAt,
	}
	var limits struct {
		Scope         *string  `json:"scope"`
		AuthTime      float64  `json:"auth_time"`
		SessionExpiry *float64 `json:"session_expiry"`
	}
	switch {
	case textOf(signed.fields["client_id"]) != by.Client.GetId():
		return nil, errOtherPresenter
	case c.JTI == "" || c.IssuedAt == 0 || c.Subject == "":
		return nil, oauth.InvalidGrant.With("a login assertion needs the claims sub, jti and iat; have its provider add them")
	case json.Unmarshal([]byte(c.Raw), &limits) != nil, limits.AuthTime < 0:
		return nil, oauth.InvalidGrant.With("its scope must be a string, and its auth_time and session_expiry must be seconds since 1970")
	case signed.fields["act"] != nil || signed.fields["authorization_details"] != nil:
		return nil, oauth.InvalidGrant.With("a login would drop the claims act and authorization_details; leave them out")
	}

	if a.ExternalLogin, err = l.newExternalLogin(p, &loginState{}, signed.fields); err != nil {
		return nil, asGrantError(err)
	}
	a.Session = textOf(signed.fields["sid"])
	a.Scope = limits.Scope
	a.loginAt = int64(min(limits.AuthTime, state.KeptForGood))
	if limits.SessionExpiry != nil {
		a.Ends = int64(min(max(*limits.SessionExpiry, 1), state.KeptForGood))
	}
	return a, l.checkTimes(v, a, c.Expires)
}

// IsLoginAssertion reports whether a SAML assertion is marked as a login assertion. It then counts as nothing else.
func IsLoginAssertion(a *saml.Assertion) bool {
	return slices.ContainsFunc(a.Attributes, func(attribute saml.Attribute) bool { return attribute.Name == loginClientAttribute })
}

// VerifyLoginSAML is VerifyLoginJWT for a SAML message. It returns nil without an error if that is no login assertion, and a trusted
// issuer may know better.
func (l *Broker) VerifyLoginSAML(ctx context.Context, v *state.View, by Presenter, m *saml.Message) (*LoginAssertion, error) {
	p, err := findAsserter(v, by.Client, KindSAML, m.Issuer)
	hasOtherUse := v.HasTrustedIssuer(by.Client.GetTenant(), m.Issuer)
	if err != nil {
		isProvider := func(p *state.IdentityProvider) bool { return p.GetIssuer() == m.Issuer }
		if hasOtherUse || !slices.ContainsFunc(v.IdentityProviders(by.Client.GetTenant()), isProvider) {
			return nil, nil //nolint:nilnil // as it says
		}
		return nil, err
	}

	if _, err := l.loadMetadata(ctx, p, freshDocument); err != nil {
		return nil, l.unavailableError(p, err)
	}
	opened, err := l.openBy(ctx, p, m)
	switch {
	case hasOtherUse && (err != nil || !IsLoginAssertion(opened.Assertion)):
		return nil, nil //nolint:nilnil // as it says
	case err != nil:
		return nil, oauth.InvalidGrant.Withf("%s", err)
	case !IsLoginAssertion(opened.Assertion):
		return nil, oauth.InvalidGrant.Withf("it is no login assertion, since no attribute %s names the client", loginClientAttribute)
	}
	return l.readLoginSAML(v, by, p, opened.Assertion)
}

func (l *Broker) readLoginSAML(v *state.View, by Presenter, p *state.IdentityProvider, signed *saml.Assertion) (*LoginAssertion, error) {
	isForBrowser := func(c saml.Confirmation) bool { return c.Recipient != by.TokenEndpoint || c.InResponseTo != "" }
	if slices.ContainsFunc(signed.Confirmed, isForBrowser) {
		return nil, oauth.InvalidGrant.Withf("a login assertion has only the Recipient %.200s, and no InResponseTo", by.TokenEndpoint)
	}
	_, err := signed.Check(saml.Expect{
		Audience:  []string{by.Issuer, by.TokenEndpoint, oauth.EndpointURL(by.Issuer, saml.MetadataPath)},
		Recipient: []string{by.TokenEndpoint}, Now: l.nowSeconds(v), Skew: providerClockSkew,
	})
	if err != nil {
		return nil, oauth.InvalidGrant.Withf("%s", err)
	}
	if textOf(signed.Claims()[loginClientAttribute]) != by.Client.GetId() {
		return nil, errOtherPresenter
	}

	a := &LoginAssertion{
		UsedKind: saml.ConsumedKind, UsedID: signed.UsedID(), UsedUntil: signed.LastUse() + providerClockSkew,
		signedAt: signed.IssuedAt, loginAt: signed.Login.At,
	}
	if a.ExternalLogin, err = l.newSAMLLogin(v, p, &loginState{}, signed); err != nil {
		return nil, asGrantError(err)
	}
	a.Ends = signed.Login.Ends
	return a, l.checkTimes(v, a, signed.LastUse())
}
