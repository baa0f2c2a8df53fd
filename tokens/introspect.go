package tokens

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
)

// ResidentKeyManager is the name of the built-in key manager, which is this cluster itself.
const ResidentKeyManager = "resident"

// Caller identifies the sender of an introspection request.
type Caller struct {
	// Client is the authenticated client; nil for a gateway or an operator.
	Client *state.Client
	// Tenants lists the tenants whose tokens a gateway or operator may see; empty means all. A Client sees
	// only its own tenant.
	Tenants []string
	// IsOperator says that the caller has an admin token.
	IsOperator bool
}

func (c *Caller) isPrivileged() bool { return c.Client == nil }

// canSee reports whether the caller may introspect the token h. Gateways and operators need access
// to the token's tenant. A client must be in that tenant. It must also be the token's client, be in its
// audience, or have an administrator's approval to introspect other clients' tokens.
func (c *Caller) canSee(h *ownToken) bool {
	if c.isPrivileged() {
		return len(c.Tenants) == 0 || slices.Contains(c.Tenants, h.tenant)
	}
	if c.Client.GetTenant() != h.tenant {
		return false
	}
	approved := c.Client.IsApproved()
	if c.Client.GetIntrospectAny() && approved || c.Client.GetId() == h.claims.ClientID {
		return true
	}
	return slices.ContainsFunc(h.claims.Audience, func(a string) bool {
		return c.Client.IsAudience(a) ||
			c.Client.GetIntrospectAudience() && approved && c.Client.IsAssignedResource(a)
	})
}

// Introspection is a token introspection response (RFC 7662 §2.2). The claims are set only for an active
// token.
type Introspection struct {
	Active                               bool
	Scope, ClientID, Subject, Issuer, ID string
	Audience                             []string
	Expires, IssuedAt                    int64 // seconds

	Username string // set only if the subject is not pairwise

	// Principal is the kind of subject that the token represents.
	Principal verify.Principal

	JKT, X5T string // key binding: cnf (RFC 9449 §6.2, RFC 8705 §3.2)
	Login           // set if a user authorized the token
	WSO2     bool   // add WSO2's extra fields

	// Detailed adds the revocation targets and the epoch and head of the token. Only gateways and operators
	// get them.
	Detailed                             bool
	Grant, Root, RootClient, Application string
	DerivedFrom                          []string
	Epoch, Head                          uint64

	// Foreign is set if this cluster never issued the token. It is not part of the response.
	Foreign bool
	// Tenant is the tenant of an active token. It is not part of the response either.
	Tenant string
}

// AppendJSON appends the response as JSON. All inactive responses are identical.
func (a *Introspection) AppendJSON(dst []byte) []byte {
	if !a.Active {
		return append(dst, `{"active":false}`...)
	}

	dst = append(dst, `{"active":true`...)
	if a.Scope != "" {
		dst = appendString(append(dst, `,"scope":`...), a.Scope)
	}
	dst = appendString(append(dst, `,"client_id":`...), a.ClientID)
	dst = appendString(append(dst, `,"sub":`...), a.Subject)
	dst = appendAudience(append(dst, `,"aud":`...), a.Audience)
	dst = appendString(append(dst, `,"iss":`...), a.Issuer)
	dst = strconv.AppendInt(append(dst, `,"exp":`...), a.Expires, 10)
	dst = strconv.AppendInt(append(dst, `,"iat":`...), a.IssuedAt, 10)
	dst = appendString(append(dst, `,"jti":`...), a.ID)

	if a.JKT != "" {
		dst = append(dst, `,"token_type":"DPoP"`...)
	} else {
		dst = append(dst, `,"token_type":"Bearer"`...)
	}
	if a.Username != "" {
		dst = appendString(append(dst, `,"username":`...), a.Username)
	}
	dst = appendConfirmation(dst, a.JKT, a.X5T)
	if a.WSO2 {
		dst = appendWSO2(dst, a.Principal == verify.PrincipalClient, a.JKT, a.X5T)
	}
	dst = a.Login.appendFields(dst)
	if !a.Detailed {
		return append(dst, '}')
	}

	dst = append(appendEvent(append(dst, `,"ev":"`...), a.Epoch, a.Head), '"')
	for _, m := range [...][2]string{{"gid", a.Grant}, {"root", a.Root}, {"root_client", a.RootClient}, {"app", a.Application}} {
		if m[1] != "" {
			dst = append(append(append(dst, `,"`...), m[0]...), `":`...)
			dst = appendString(dst, m[1])
		}
	}
	dst = appendList(dst, "derived_from", a.DerivedFrom)
	return append(dst, '}')
}

// IntrospectorConfig configures the validation of this cluster's tokens. All fields are required.
type IntrospectorConfig struct {
	Signing *SigningKeys
	Shared  *ClusterKeys
	Now     func() time.Time
}

// Introspector validates the tokens that this cluster issued.
type Introspector struct {
	cfg  IntrospectorConfig
	seen *tokenCache
}

// NewIntrospector validates the configuration and returns an Introspector.
func NewIntrospector(cfg IntrospectorConfig) (*Introspector, error) {
	if cfg.Signing == nil || cfg.Shared == nil || cfg.Now == nil {
		return nil, errors.New("tokens: IntrospectorConfig needs Signing, Shared and Now")
	}
	return &Introspector{cfg: cfg, seen: newTokenCache()}, nil
}

// Introspect returns the current state of a token. A token that is malformed, forged, expired, revoked,
// unknown or hidden from the caller is inactive. An error means that the check itself failed. v should
// include all committed writes, so that a revoked token is never active (I2).
func (i *Introspector) Introspect(v *state.View, caller *Caller, token string) (Introspection, error) {
	h, isOwn, err := i.recognizeAny(v, token)
	if err != nil || h == nil || !caller.canSee(h) || !i.isActive(v, h) {
		return Introspection{Foreign: !isOwn}, err
	}
	return i.describeFor(v, caller, h)
}

// describeFor returns what the caller learns of an active token.
func (i *Introspector) describeFor(v *state.View, caller *Caller, h *ownToken) (_ Introspection, err error) {
	c := &h.claims
	a := h.describe(v)
	if h.former != nil {
		a.Expires = min(a.Expires, h.former.until)
	}
	if a.Username, err = i.lookupUsername(v, h); err != nil {
		return Introspection{}, err
	}

	a.DerivedFrom = c.DerivedFrom // claim rules find the token's login by it
	if caller.isPrivileged() {
		a.Detailed = true
		a.Grant = c.Grant
		a.Root = c.Root
		a.RootClient = c.RootClient
		a.Application = c.Application
		a.Epoch = c.Epoch
		a.Head = c.Head
	}
	return a, nil
}

// ClaimedTenant returns the only tenant for which Introspect can find token active, or fallback if there is none. It
// checks no signature. It returns "" for an opaque token that v lacks, and that a newer state may have.
func (i *Introspector) ClaimedTenant(v *state.View, token, fallback string) string {
	if !IsOpaque(token) {
		if t, err := verify.Parse(token); err == nil {
			if tenant, ok := TenantOf(v, t.Claims.Issuer); ok {
				return tenant
			}
		}
		return fallback
	}

	if h, err := i.findToken(v, token); err == nil && h != nil {
		return h.tenant
	}
	minute, isOwn, err := opaqueMinute(i.cfg.Shared, v, token)
	if err != nil || isOwn && uint64(max(nowUnix(i.cfg.Now, v), 0)) < minute*60 {
		return ""
	}
	return fallback
}

// describe returns what every caller learns of an active token, except the username.
func (h *ownToken) describe(v *state.View) Introspection {
	c := &h.claims
	tenant := v.Tenant(h.tenant)
	return Introspection{
		Active: true, Scope: c.Scope, ClientID: c.ClientID, Subject: c.Subject, Issuer: c.Issuer, ID: c.JTI,
		Audience: c.Audience, Expires: c.Expires, IssuedAt: c.IssuedAt, JKT: c.JKT, X5T: c.X5T, Login: h.login,
		Principal: c.Principal(), Tenant: h.tenant, WSO2: tenant.GetSettings().GetWso2Compatibility(),
	}
}

// lookupUsername returns the name of the token's user. It returns "" for a pairwise subject, which must not
// reveal the user (OpenID Connect Core §8).
func (i *Introspector) lookupUsername(v *state.View, h *ownToken) (string, error) {
	if h.claims.Principal() != verify.PrincipalUser {
		return "", nil
	}
	u, err := v.User(h.tenant, h.claims.Subject)
	return u.GetUsername(), err
}

// Subject describes the user, client or workload that an access token of this cluster represents.
type Subject struct {
	Tenant, ClientID, Subject, Scope string
	Audience                         []string
	JKT, X5T                         string // keys whose possession the sender must prove
	Bound                            bool   // the token is not a bearer token
	Userinfo                         []string
	AuthTime                         int64 // last authentication in Unix seconds; 0 if unknown or no user
	Principal                        verify.Principal
	Claims                           *verify.Claims // of the token; read only
}

// UserOf returns the user that a token represents, even if disabled. It returns nil for a client, a workload
// or a deleted user.
func (i *Introspector) UserOf(v *state.View, s *Subject) (*state.User, error) {
	if s.Principal != verify.PrincipalUser {
		return nil, nil //nolint:nilnil // as it says
	}
	return v.UserBySubject(s.Tenant, s.Subject)
}

// SubjectOf returns the subject of an active local access token, or nil. If the token is bound to a key,
// the caller must verify possession.
func (i *Introspector) SubjectOf(v *state.View, token string) (*Subject, error) {
	return i.SubjectOfBearer(v, token, new(refusals.Notes))
}

// SubjectOfBearer is SubjectOf for the token that authenticates a request. It notes why the token is not active.
func (i *Introspector) SubjectOfBearer(v *state.View, token string, notes *refusals.Notes) (*Subject, error) {
	h, isOwn, err := i.recognizeToken(v, token)
	if err != nil {
		return nil, err
	}
	if notes.Token = explainInactive(v, h, isOwn); notes.Token != "" {
		return nil, nil
	}
	return h.toSubject(), nil
}

func (h *ownToken) toSubject() *Subject {
	c := &h.claims
	return &Subject{
		Tenant: h.tenant, ClientID: c.ClientID, Subject: c.Subject, Scope: c.Scope, Audience: c.Audience,
		JKT: c.JKT, X5T: c.X5T, Bound: c.Bound, Userinfo: h.login.userinfo, AuthTime: h.login.AuthTime,
		Principal: c.Principal(), Claims: c,
	}
}

// ownToken is a verified token that this cluster issued. It is immutable.
type ownToken struct {
	tenant string
	claims verify.Claims
	login  Login
	former *formerToken // nil unless the tenant's former server has signed it
}

// findToken verifies an unexpired token of this cluster and returns it, or nil. It ignores revocations.
func (i *Introspector) findToken(v *state.View, token string) (*ownToken, error) {
	h, _, err := i.recognizeToken(v, token)
	return h, err
}

// recognizeToken verifies that this cluster issued token. h holds the token's data, and is nil unless the
// token is authentic and unexpired. isOwn is true if this cluster issued the token, even if it has expired.
func (i *Introspector) recognizeToken(v *state.View, token string) (h *ownToken, isOwn bool, err error) {
	if v.Cluster() == nil {
		return nil, false, nil
	}

	now := nowUnix(i.cfg.Now, v)
	digest := i.seen.digestOf(token)
	if g, ok := i.seen.Load(digest); ok {
		holds, err := i.isEntryCurrent(v, g)
		switch {
		case err != nil:
			return nil, false, err
		case now >= g.token.claims.Expires:
			return nil, true, nil
		case holds:
			return &g.token, true, nil
		}
	}

	g := &cacheEntry{epoch: v.Epoch()}
	var ok bool
	if IsOpaque(token) {
		isOwn, ok, err = i.findOpaque(v, token, now, g)
	} else {
		isOwn, ok, err = i.findJWT(v, "", token, now, g)
	}
	if err != nil || !ok {
		return nil, isOwn, err
	}

	g.left = g.token.claims.Expires - now
	i.seen.Store(digest, g)
	return &g.token, true, nil
}

// findToRevoke is findToken for a token that is about to be revoked, which may be a former server's. It also finds an
// expired one that IsRevocable. It does not cache a JWT.
func (i *Introspector) findToRevoke(v *state.View, tenant, token string) (*ownToken, error) {
	if _, isCached := i.seen.Load(i.seen.digestOf(token)); isCached || IsOpaque(token) {
		if h, err := i.findToken(v, token); h != nil || err != nil {
			return h, err
		}
	}

	g, at := &cacheEntry{}, nowUnix(i.cfg.Now, v)
	if IsOpaque(token) {
		if _, ok, err := i.findOpaque(v, token, at-revocableFor, g); !ok {
			return nil, err
		}
		return &g.token, nil
	}

	if t, err := verify.Parse(token); err == nil && IsRevocable(t.Claims.Expires, at) {
		at = min(at, t.Claims.Expires-1)
	}
	_, ok, err := i.findJWT(v, tenant, token, at, g)
	switch {
	case err != nil:
		return nil, err
	case ok:
		return &g.token, nil
	}
	h, _, err := i.findFormer(v, token, at)
	return h, err
}

// isEntryCurrent reports whether a cached token verification is still valid. For a JWT, the tenant's signing
// keys must be unchanged. For an opaque token, neither a restore nor the deletion of its tenant
// may have come since.
func (i *Introspector) isEntryCurrent(v *state.View, g *cacheEntry) (bool, error) {
	if g.set == nil {
		t := v.Tenant(g.token.tenant)
		return g.epoch == v.Epoch() && t != nil && t.GetCreatedAt() == g.since, nil
	}
	set, err := i.cfg.Signing.keySetOf(v, g.token.tenant)
	return set == g.set, err
}

// findJWT verifies a JWT into g. If no tenant has its issuer, it tries the keys of the tenant orElse, which may get that host back.
func (i *Introspector) findJWT(v *state.View, orElse, token string, now int64, g *cacheEntry) (isOwn, isValid bool, err error) {
	t, err := verify.ParseWithOthers(token)
	if err != nil {
		return false, false, nil // a bad token is inactive, never an error
	}
	tenant, ok := TenantOf(v, t.Claims.Issuer)
	if !ok {
		tenant = orElse
	}
	if tenant == "" || t.Header.KeyID == "" {
		return false, false, nil
	}
	if g.set, err = i.cfg.Signing.keySetOf(v, tenant); err != nil {
		return false, false, err
	}
	key, ok := g.set.public.Lookup(t.Header.KeyID)
	if !ok || !i.cfg.Signing.isSignedHere(g.set, &t.Header, token) && t.Verify(key) != nil {
		return false, false, nil
	}
	// Check allows for clock skew, but local tokens expire exactly on time.
	if t.Check(verify.Expect{Type: oauth.TypAccessToken, Own: true, Now: now}) != nil || now >= t.Claims.Expires {
		return true, false, nil
	}
	g.token = ownToken{tenant: tenant, claims: t.Claims, login: readLogin(t.Others)}
	g.size = len(t.Claims.Raw)
	return true, true, nil
}

// findOpaque loads an opaque token's stored claims into g. isOwn is true if this cluster issued the token.
// isValid is true if the token is also stored and has not expired.
func (i *Introspector) findOpaque(v *state.View, token string, now int64, g *cacheEntry) (isOwn, isValid bool, err error) {
	minute, isOwn, err := opaqueMinute(i.cfg.Shared, v, token)
	if err != nil || !isOwn || uint64(max(now, 0)) >= minute*60 {
		return isOwn, false, err
	}

	var row *state.OpaqueToken
	var failed error
	err = i.cfg.Shared.ForEachVersion(v, KeyHash, func(_ uint32, key *seal.Key) bool {
		row, failed = v.OpaqueToken(minute, seal.Hash(key, []byte(token)))
		return row == nil && failed == nil
	})
	switch {
	case err != nil:
		return false, false, err
	case failed != nil:
		return false, false, fmt.Errorf("read an opaque token: %w", failed)
	case row == nil || now >= row.GetExpiresAt():
		return true, false, nil
	}

	t := v.Tenant(row.GetTenant())
	g.size = proto.Size(row)
	g.since = t.GetCreatedAt()
	g.token = ownToken{tenant: row.GetTenant(), claims: verify.Claims{
		Issuer: row.GetIssuer(), Subject: row.GetSubject(), ClientID: row.GetClientId(), JTI: row.GetId(),
		Audience: row.GetAudience(), Scope: row.GetScope(), IssuedAt: row.GetIssuedAt(), Expires: row.GetExpiresAt(),
		Own: true, Epoch: row.GetEpoch(), Head: row.GetHead(),
		Grant: row.GetGrant(), Root: row.GetRoot(), RootClient: row.GetRootClient(), Application: row.GetApplication(),
		JKT: row.GetJkt(), X5T: row.GetX5T(),
		Bound: row.GetJkt() != "" || row.GetX5T() != "", DerivedFrom: row.GetDerivedFrom(),
	}, login: Login{
		AuthTime: row.GetAuthTime(), ACR: row.GetAcr(), AMR: row.GetAmr(), Act: row.GetAct(), Details: row.GetDetails(),
		userinfo: row.GetUserinfoClaims(), custom: row.GetClaims(),
	}}
	return true, true, nil
}

// isActive reports whether the token's tenant and client are enabled and no revocation covers the token.
func (i *Introspector) isActive(v *state.View, h *ownToken) bool {
	return explainInactive(v, h, true) == ""
}

// explainInactive says why a result of recognizeToken is not active. It returns "" for an active token.
func explainInactive(v *state.View, h *ownToken, isOwn bool) string {
	switch {
	case h == nil && isOwn:
		return "the token has expired, or is not an access token"
	case h == nil:
		return "unknown token"
	}
	if t := v.Tenant(h.tenant); t == nil || t.GetDisabled() {
		return "the token's tenant is suspended or deleted"
	}
	if client := v.Client(h.tenant, h.claims.ClientID); client == nil || client.GetDisabled() {
		return "the token's client is disabled or deleted"
	}
	if IsRevoked(v, h.tenant, &h.claims) {
		return "the token was revoked"
	}
	if h.former != nil {
		return explainFormer(v, h)
	}
	if tenant, ok := TenantOf(v, h.claims.Issuer); !ok || tenant != h.tenant {
		return "the token's tenant has given up its issuer"
	}
	return ""
}

// IsRevoked reports whether a token issued by this cluster is revoked. For a revoked signing key, it ignores
// the event log position recorded in the token (c.Head), because an attacker with the key could forge it.
func IsRevoked(v *state.View, tenant string, c *verify.Claims) bool {
	hit := false
	verify.ForEachTarget(c, func(kind, target string) bool {
		head := c.Head
		switch kind {
		case verify.KindKey:
			head = 0
		case verify.KindKeyManager:
			target = ResidentKeyManager
		}
		_, hit = v.IsRevoked(tenant, "", kind, target, head, c.IssuedAt)
		return !hit
	})
	return hit
}
