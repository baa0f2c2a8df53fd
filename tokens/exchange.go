package tokens

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// TokenInfo holds the claims of a token from this cluster that is presented for token exchange (RFC 8693).
type TokenInfo struct {
	Tenant string
	verify.Claims
	Login
	SessionID string   // sid of an ID token
	Resources []string // those that the grant of an ID token named

	SkippedConsent bool // see IDTokenGrant
}

// IsOwnIssuer reports whether issuer is a current or former issuer identifier of this cluster.
func (i *Introspector) IsOwnIssuer(v *state.View, issuer string) bool {
	_, ok := TenantOf(v, issuer)
	return ok
}

// AccessToken returns the claims of a JWT or opaque access token that this cluster issued, or nil if the
// token is not active. It does not check a DPoP or certificate binding. v should be up to date
// (linearizable).
func (i *Introspector) AccessToken(v *state.View, token string) (*TokenInfo, error) {
	h, err := i.findToken(v, token)
	if err != nil || h == nil || !i.isActive(v, h) {
		return nil, err
	}
	return &TokenInfo{Tenant: h.tenant, Claims: h.claims, Login: h.login}, nil
}

// ExpiredJWT is AccessToken for a JWT that has expired. Such a token proves nothing, since its revocation may be
// forgotten; use it only to learn what it held.
func (i *Introspector) ExpiredJWT(v *state.View, token string) (*TokenInfo, error) {
	t, err := verify.Parse(token)
	if err != nil || t.Claims.Expires > nowUnix(i.cfg.Now, v) {
		return nil, nil //nolint:nilnil // as in AccessToken
	}
	found := &cacheEntry{}
	if _, ok, err := i.findJWT(v, "", token, t.Claims.IssuedAt, found); err != nil || !ok || !i.isActive(v, &found.token) {
		return nil, err
	}
	return &TokenInfo{Tenant: found.token.tenant, Claims: found.token.claims, Login: found.token.login}, nil
}

// findIDToken verifies an ID token of the tenant that expires after at (Unix seconds), and returns its claims, or nil. It
// ignores revocations.
func (i *Introspector) findIDToken(v *state.View, tenant, token string, at int64) (*TokenInfo, error) {
	c, err := i.cfg.Signing.ownIDToken(v, tenant, token)
	if err != nil || c == nil || at >= c.Expires || c.IssuedAt == 0 {
		return nil, err
	}
	return c, nil
}

// VerifyIDToken returns the claims of an ID token that the tenant issued, with the scope, resources and binding of its
// grant, and without a jti. It returns nil for a forged, expired or revoked token, any other JWT, or a missing or
// disabled client.
func (i *Introspector) VerifyIDToken(v *state.View, tenant, token string) (*TokenInfo, error) {
	c, err := i.findIDToken(v, tenant, token, nowUnix(i.cfg.Now, v))
	if c == nil {
		return nil, err
	}
	login, err := i.openLogin(v, tenant, c.JTI)
	if login == nil {
		return nil, err
	}

	c.Epoch = login.Epoch
	c.Head = login.Head
	c.Grant = login.Grant
	c.DerivedFrom = login.DerivedFrom
	c.AddTarget(verify.KindGrant, grantOfIDToken(c.JTI))
	c.JTI = ""
	c.Scope = login.Scope
	c.Resources = login.Resources
	c.SkippedConsent = login.SkippedConsent
	c.JKT = login.JKT
	c.X5T = login.X5T
	c.Bound = login.JKT != "" || login.X5T != ""
	c.SessionID = cmp.Or(c.SessionID, login.Session)

	client := v.Client(tenant, c.Audience[0])
	if client == nil || client.GetDisabled() {
		return nil, nil
	}
	c.ClientID = client.GetId()
	c.Application = client.GetApplication()

	// The grant pipeline checks the user and the session.
	if IsRevoked(v, tenant, &c.Claims) {
		return nil, nil
	}
	c.Login = loginOf(c.Raw)
	return c, nil
}
