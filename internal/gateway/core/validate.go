package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unsafe"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
)

const maxTargets = 8 // kinds that a JWT can be revoked by

// Validate checks a token and returns its identity, which is shared and must not be modified. Errors have
// type *Refusal. It contacts a node only to introspect an uncached token, or to refresh keys for an unknown
// kid (at most every five seconds), or to ask for a quota that it does not know.
//
// A request for a public operation is accepted with any token or none. Its identity is anonymous unless the
// token is valid.
//
// A request that names an API counts as one call of its caller, and is refused with the status 429 if the caller's plan has no room
// for it. Check gives more control over that.
func (g *Gateway) Validate(ctx context.Context, r Request) (who *Identity, err error) {
	var call Call
	if _, err := g.checkInto(ctx, &r, &call); err != nil {
		return nil, err
	}

	if call.rated != nil && r.ClientAddress.IsValid() {
		if _, err := call.CountAddress(r.ClientAddress); err != nil {
			return nil, err
		}
	}
	if err := call.count(call.Calls); err != nil {
		return nil, err
	}
	return call.Identity, nil
}

// addCaller returns the refusal with its tenant and client. e is the token's entry, or nil.
func (g *Gateway) addCaller(refusal *Refusal, e *entry, r *Request) *Refusal {
	if refusal.Tenant != "" || refusal.Reason == Internal { // what has caused one panic could cause another
		return refusal
	}
	out := *refusal // it may be shared
	if e != nil {
		out.Tenant = e.identity.Tenant
		out.ClientID = e.identity.ClientID
	}
	if out.Tenant == "" {
		keys := g.view.Load().keys
		if out.Tenant, _ = g.resolveTenant(keys, r.Tenant); r.Tenant != "" && keys.residentVerifier(r.Tenant) == nil {
			out.Tenant = "" // a caller may have put anything there
		}
	}
	return &out
}

// resolvedRequest is a Request with its tenant and API resolved. api is nil if the request names no API.
type resolvedRequest struct {
	Request
	tenant  string
	open    bool // accept tokens of other tenants if no API is named
	api     *match.API
	now     time.Time
	former  *verify.Token // the parsed Token, if a former server has signed it
	earlier *entry        // of Token, which must be verified again; may be nil
}

// resolveTenant returns the tenant named by the request, the configuration or the gateway's credential, in
// that order. If none names a tenant, it returns the default tenant and sets open to true. The gateway then
// accepts tokens of other tenants too.
func (g *Gateway) resolveTenant(k *keyring, requested string) (tenant string, open bool) {
	switch {
	case requested != "":
		return requested, false
	case g.cfg.Tenant != "":
		return g.cfg.Tenant, false
	case k.only != "":
		return k.only, false
	}
	return defaultTenant, true
}

// decideRequest validates the request's token and checks that it allows the request. It returns the token's
// cache entry, and a refusal if the request is denied. If a public operation is requested without an
// acceptable token, it returns the placeholder entry g.anonymous.
func (g *Gateway) decideRequest(ctx context.Context, r *Request) (*entry, *Refusal) {
	u := resolvedRequest{Request: *r, now: g.cfg.Clock.Now()}
	outdated := g.checkFreshness(u.now, r.Token != "")
	v := g.view.Load() // loaded after the freshness check, so that the view is at least as new as the check
	u.tenant, u.open = g.resolveTenant(v.keys, r.Tenant)
	if r.API != "" {
		u.api = v.keys.table.API(u.tenant, r.API)
	}

	if outdated != "" && g.decidesInOutage(&u, v) {
		if g.view.Load() != v { // the lease that allows this may belong to the newer view
			return g.decideRequest(ctx, r)
		}
		outdated = ""
	}

	if u.api.HasEnded(u.now) && !u.isPreflight() { // a page would see the refusal of a preflight only as a network error
		if outdated != "" { // the sunset may have been moved
			return nil, newRefusal(outdated)
		}
		return g.findLateCaller(ctx, &u, v), newSunsetRefusal(v.keys.table, u.api, u.now)
	}

	unknownAPI := r.API != "" && u.api == nil
	refusal := checkTokenPresent(r)
	needsFreshData := refusal == nil || unknownAPI // an unknown API may be new, and may have public operations
	switch {
	case outdated != "" && (needsFreshData || g.needsNoToken(&u)):
		return nil, newRefusal(outdated)
	case refusal == nil && unknownAPI:
		return nil, newRefusal(UnknownAPI)
	}

	var e *entry
	if refusal == nil {
		e, v, refusal = g.resolveToken(ctx, &u, v)
	}
	if refusal == nil {
		refusal = g.authorizeRequest(e, v, &u)
	}
	if refusal != nil && g.needsNoToken(&u) {
		return g.anonymous, nil
	}

	if refusal != nil && (u.Preflight || u.WebSocket) {
		refusal = g.adviseOnUnlisted(&u, refusal)
	}

	r.admitted = u.admitted
	r.account = u.account
	r.decidedAt = u.now
	return e, refusal
}

// checkTokenPresent returns a refusal unless the request carries a token with a known scheme.
func checkTokenPresent(r *Request) *Refusal {
	switch {
	case r.Token == "":
		return newRefusal(NoToken)
	case r.Scheme != "" && !strings.EqualFold(r.Scheme, "Bearer") && !strings.EqualFold(r.Scheme, schemeDPoP):
		return newRefusal(BadScheme)
	}
	return nil
}

// needsNoToken reports whether the request is a CORS preflight or asks for a public operation.
func (g *Gateway) needsNoToken(u *resolvedRequest) bool {
	if u.isRecheck && (u.Token != "" || u.APIKey != "") {
		return false
	}
	preflight := u.isPreflight() && (u.FiltersPreflight || u.api != nil && !u.api.ChecksPreflights)
	if u.api == nil {
		return preflight && u.API == ""
	}
	return u.api.IsPublic(g.apiRequest(&u.Request)) || preflight && u.api.AllowsPreflight(g.apiRequest(&u.Request))
}

// adviseOnUnlisted adds the cure to the refusal of a preflight or a handshake that a setting of its API would let pass.
func (g *Gateway) adviseOnUnlisted(u *resolvedRequest, refusal *Refusal) *Refusal {
	if refusal.Reason != NoToken && refusal.Reason != UnknownOperation {
		return refusal
	}
	plain := *u
	plain.WebSocket = false
	plain.FiltersPreflight = true
	if !g.needsNoToken(&plain) {
		return refusal
	}

	advised := *refusal // it may be shared
	advised.Message = "a CORS preflight passes only at an API with pass_preflights; set that, or let the proxy answer preflights"
	if u.WebSocket {
		advised.Message = "this public operation takes no WebSocket; ask the API's developer to mark it with websocket"
	}
	return &advised
}

func (r *Request) isPreflight() bool {
	return r.Preflight && r.Method == "OPTIONS" && r.MethodOverride == "" && r.Token == ""
}

// apiRequest returns the parts of a request that select an operation of its API.
func (g *Gateway) apiRequest(u *Request) match.Request {
	return match.Request{
		Method: u.Method, Override: u.MethodOverride, URL: u.URL, ContextRemoved: g.cfg.ContextRemoved,
		MCP: u.MCP, TrustMCPHeaders: g.cfg.TrustMCPHeaders, WebSocket: u.WebSocket,
	}
}

var tokenTooLarge = fmt.Sprintf("the access token is too large; have its issuer put fewer claims into it, so that it has at most %d bytes",
	verify.MaxSize)

// resolveToken validates the request's token and returns its cache entry. On a cache miss, it verifies the
// JWT or introspects the token. It refuses expired and revoked tokens. It also returns the gateway state that
// it used, which may be newer than v.
func (g *Gateway) resolveToken(ctx context.Context, u *resolvedRequest, v *view) (*entry, *view, *Refusal) {
	if len(u.Token) > verify.MaxSize {
		return nil, nil, refusalOf(Malformed, tokenTooLarge)
	}

	id := g.cache.hash.hashBytes(unsafe.Slice(unsafe.StringData(u.Token), len(u.Token))) // read only, not kept
	e := u.held
	if e == nil {
		e = g.cache.findEntry(id, u.Token)
	}
	if e != nil && e.tenant == u.tenant {
		if refusal, known := g.recheckEntry(e, v, u); known {
			return e, v, refusal
		}
	}

	g.counts.misses.Add(1)
	miss := *u // on the heap, so that a hit allocates nothing
	miss.earlier = cmp.Or(g.early.find(id, u.tenant), e)
	if strings.HasPrefix(u.Token, match.OpaquePrefix) {
		if len(u.Token) > maxOpaque || strings.Trim(u.Token, base64URL) != "" {
			return nil, nil, newRefusal(Malformed)
		}
		return g.resolveOpaque(ctx, id, &miss, nil)
	}
	if match.LooksLikeAPIKey(u.Token) { // it must not be introspected at a third party
		refusal := newRefusal(WrongType)
		refusal.Message = "this is an API key; send it in the API's key header, or as Bearer if api_key_header includes Authorization"
		return nil, nil, refusal
	}
	return g.verify(ctx, id, &miss, v)
}

// checkFreshness returns NotSynced until the cluster has recorded the gateway, and Stale once that record has
// ended. In between, it returns Stale if the revocations are out of date, and "" otherwise. FailOpen mode
// returns "" for old data too, and counts the request in a metric if hasToken is true.
func (g *Gateway) checkFreshness(now time.Time, hasToken bool) Reason {
	if g.admission.Load() == resuming {
		g.awaitFirstContact()
	}
	switch g.admission.Load() {
	case unrecorded:
		return NotSynced
	case expelled, deregistered:
		return Stale
	}
	freshAt := g.freshAt.Load()
	if freshAt != nil && g.cfg.Clock.isWithin(*freshAt, now, g.cfg.MaxStaleness) {
		return ""
	}
	if g.cfg.FailMode == FailOpen {
		if hasToken {
			g.counts.open.Add(1)
		}
		return ""
	}
	if freshAt == nil {
		return NotSynced
	}
	return Stale
}

// recheckEntry checks a cached token against the current time, revocations and keys. known is false if the
// cache entry cannot be used and the token must be verified again.
func (g *Gateway) recheckEntry(e *entry, v *view, u *resolvedRequest) (refusal *Refusal, known bool) {
	if refusal := e.finalRefusal.Load(); refusal != nil {
		return refusal, true
	}

	seconds, skew := u.now.Unix(), g.skew
	if e.until != 0 && seconds >= e.until && u.held == nil {
		g.cache.removeEntry(e)
		return nil, false
	}
	if seconds >= e.claims.Expires+skew {
		g.cache.removeEntry(e)
		return newRefusal(Expired), true
	}
	if v.mayLackRevocations(e.claims.Expires) { // an opaque token can still be introspected
		g.cache.removeEntry(e)
		return newRefusal(Expired), !e.identity.Opaque
	}
	if g.isEarly(&e.claims.Claims, seconds) {
		return newRefusal(NotYetValid), true
	}

	checked := e.gen.Load()
	if checked == v.gen {
		return nil, true
	}
	// An entry that is out of date stays until its successor replaces it, which needs to know when the token was first seen.
	if checked < v.managersGen && !v.keys.stillTrusts(e) || v.keys.findCaller(e) != e.caller {
		return nil, false
	}
	return v.checkEnded(e), true
}

// isEarly reports whether a token's nbf or iat lies in the future. now is in Unix seconds.
func (g *Gateway) isEarly(c *verify.Claims, now int64) bool {
	return max(c.NotBefore, c.IssuedAt) > now+g.skew
}

// checkEnded refuses a token that is revoked, or that another issuer gave for a tenant which is suspended, deleted or
// not served here. It remembers a revocation in e.
func (v *view) checkEnded(e *entry) *Refusal {
	m := e.claims.verifier.manager
	if !m.Own && v.keys.residentVerifier(e.tenant) == nil {
		return newRefusal(UnknownIssuer)
	}
	if !v.set.isRevoked(e) {
		e.gen.Store(v.gen)
		return nil
	}
	refusal := newRefusal(Revoked).withClient(e.identity.Tenant, e.identity.ClientID)
	e.finalRefusal.Store(refusal)
	return refusal
}

// isRevoked reports whether any revocation in the set covers the token.
func (s *revset) isRevoked(e *entry) bool {
	named, bare := s.named.Load(), s.bare.Load()
	for i := range e.claims.targets {
		t := &e.claims.targets[i]
		if named && s.coversTarget(t.named, t, &e.claims) {
			return true
		}
		if bare && s.coversTarget(t.bare, t, &e.claims) {
			return true
		}
	}
	return false
}

// coversTarget reports whether a revocation that is stored under id covers the token.
func (s *revset) coversTarget(id digest, t *target, c *claims) bool {
	for search := s.newSearch(id); ; {
		r, ok := search.next()
		if !ok {
			return false
		}
		found := verify.Revocation{Seq: r.seq, Issuer: c.Issuer, Kind: t.kind, Target: t.value, IssuedBefore: int64(r.issuedBefore)}
		if c.seenAt != 0 && c.seenAt <= found.IssuedBefore && c.seenHead < r.seq { // it was here first, whatever its iat says
			found.IssuedBefore = 0
		}
		if verify.CoversToken(found, &c.Claims) {
			return true
		}
	}
}

// verify fully validates a JWT or a third-party opaque token and caches the result under id. It returns the
// cache entry and the view (keys and revocations) that it used, which may be newer than v.
func (g *Gateway) verify(ctx context.Context, id digest, u *resolvedRequest, v *view) (*entry, *view, *Refusal) {
	m, t, err := v.keys.findManager(u.tenant, u.Token)
	if err != nil { // not a JWT; may be a third-party opaque token
		if m == nil {
			return nil, nil, newRefusal(Malformed).withUnsupportedAlg(err)
		}
		if verdict := v.keys.table.CheckAccess(m, u.api); verdict != match.Allowed {
			return nil, nil, newRefusal(Reason(verdict)).withManager(m)
		}
		return g.resolveOpaque(ctx, id, u, m)
	}

	c := &t.Claims
	if verdict := v.keys.table.CheckAccess(m, u.api); verdict != match.Allowed {
		return g.findUnwelcomeCaller(ctx, id, u, v, t, m), nil, newRefusal(Reason(verdict)).withManager(m)
	}
	from := v.keys.verifiers[m]
	if from.introspectJWTs {
		return g.resolveOpaque(ctx, id, u, m)
	}

	key, reason := from.verifySignature(t)
	if reason != "" && from.former.HaveSigned(t, u.now.Unix()) {
		return g.resolveFormer(ctx, id, u, t, m)
	}
	lacksKey := from.mayLackKey(reason, c.KeyID)
	if lacksKey {
		g.refreshFor(ctx, from, c.KeyID)
	}
	if latest := g.view.Load(); lacksKey && latest != v { // a poll may have brought the key, even if the refresh has not
		if now, _, _ := latest.keys.findManager(u.tenant, u.Token); now != nil && now.ID == m.ID && now.Own == m.Own {
			v, m, from = latest, now, latest.keys.verifiers[now]
			if verdict := v.keys.table.CheckAccess(m, u.api); verdict != match.Allowed {
				return nil, nil, newRefusal(Reason(verdict)).withManager(m)
			}
			key, reason = from.verifySignature(t)
		}
	}
	if reason != "" {
		return nil, nil, newRefusal(reason).withManager(m)
	}

	subject, err := from.check(t, u.now.Unix(), g.skew)
	if err != nil {
		return nil, nil, refusalOf(ReasonOfCheck(err), err.Error()).withManager(m).withClient(m.Tenant, c.ClientID)
	}
	if v.mayLackRevocations(c.Expires) {
		return nil, nil, newRefusal(Expired).withManager(m).withClient(m.Tenant, c.ClientID)
	}

	e := g.newEntry(id, u, *c, from)
	e.identity.Subject = subject
	e.claims.key = key
	e.setCaller(v.keys.findCaller(e))
	refusal := v.checkEnded(e)
	g.remember(e) // even if it is revoked, so that rejecting it again is cheap
	return e, v, refusal
}

// resolveFormer decides on a JWT that the former server of m's issuer has signed. A node finds out its user and its
// application, so that their revocations reach it.
func (g *Gateway) resolveFormer(
	ctx context.Context, id digest, u *resolvedRequest, t *verify.Token, m *match.Manager,
) (*entry, *view, *Refusal) {
	if err := t.Check(verify.Expect{Now: u.now.Unix(), Skew: g.skew}); err != nil {
		return nil, nil, newRefusal(ReasonOfCheck(err)).withManager(m)
	}
	u.former = t
	return g.resolveOpaque(ctx, id, u, nil)
}

// check validates the type and claims of a token whose signature is verified. It applies the key manager's
// claim mappings and returns the subject.
func (p *verifier) check(t *verify.Token, now, skew int64) (subject string, err error) {
	c := &t.Claims
	expect := verify.Expect{Issuer: c.Issuer, Own: p.manager.Own, Now: now, Skew: skew}
	if p.manager.Own {
		expect.Type = oauth.TypAccessToken
		return c.Subject, t.Check(expect)
	}
	if err := t.Check(expect); err != nil {
		if kind := c.StatedKind(); kind != verify.Unknown && kind != verify.AccessToken { // that is the more useful reason
			return "", fmt.Errorf("%w: %s", verify.ErrType, kind)
		}
		_, _ = p.reading.ReadAccessToken(c) // only so that the refusal names the client
		return "", err
	}
	if subject, err = p.reading.ReadAccessToken(c); err != nil {
		return "", err
	}
	return subject, p.lifetime.Check(c, now)
}

// refusalOf refuses a token that its issuer vouches for. The usual message of Malformed would not fit it, so that is replaced by detail.
func refusalOf(reason Reason, detail string) *Refusal {
	refusal := newRefusal(reason)
	if reason == Malformed {
		refusal.Message = detail
	}
	return refusal
}

// ReasonOfCheck returns the reason for which a gateway refuses a token after an error of the package verify.
func ReasonOfCheck(err error) Reason {
	switch {
	case errors.Is(err, verify.ErrExpired):
		return Expired
	case errors.Is(err, verify.ErrNotYet):
		return NotYetValid
	case errors.Is(err, verify.ErrLifetime):
		return LifetimeExceeded
	case errors.Is(err, verify.ErrType):
		return WrongType
	case errors.Is(err, verify.ErrIssuer):
		return UnknownIssuer
	case errors.Is(err, verify.ErrAudience):
		return WrongAudience
	}
	return Malformed
}

// newEntry builds a cache entry. It copies the token, because the caller's string may alias a request buffer.
func (g *Gateway) newEntry(id digest, u *resolvedRequest, c verify.Claims, from *verifier) *entry {
	m := from.manager
	issuer := c.Issuer
	if !m.Own {
		issuer = m.IssuerOf(issuer)
	}
	c.KeyManager = m.Name
	c.Issuer = ownIssuer

	e := &entry{id: id, token: strings.Clone(u.Token), tenant: u.tenant, claims: claims{Claims: c, verifier: from}}
	e.claims.targets = e.claims.space[:0]
	if m.Own {
		verify.ForEachTarget(&c, func(kind, value string) bool {
			named, bare := g.cache.hash.hashTarget(m.Tenant, ownIssuer, kind, value), g.cache.hash.hashTarget(m.Tenant, "", kind, value)
			e.claims.targets = append(e.claims.targets, target{kind: kind, value: value, named: named, bare: bare})
			return true
		})
	} else {
		e.claims.seenAt = u.now.Unix()
		e.claims.seenHead = g.view.Load().head
		if u.earlier != nil && u.earlier.claims.seenAt != 0 {
			e.claims.seenAt = u.earlier.claims.seenAt
			e.claims.seenHead = u.earlier.claims.seenHead
		}
		g.addForeignTargets(e)
	}

	e.identity = Identity{
		Tenant: m.Tenant, KeyManager: m.Name, Issuer: issuer,
		Subject: c.Subject, ClientID: c.ClientID, Application: c.Application, TokenID: c.JTI, Grant: c.Grant,
		Scope: c.Scope, Audience: c.Audience, IssuedAt: c.IssuedAt, Expires: c.Expires, payload: c.Raw,
	}
	if m.Own {
		e.identity.Principal = string(c.Principal())
		e.identity.Actors = actorsOfJWT(&c)
	} else {
		e.identity.forUser = c.ForUser
	}
	return e
}

// addForeignTargets gives the entry of another issuer's token its targets in every scope that counts in its tenant.
func (g *Gateway) addForeignTargets(e *entry) {
	c, m := &e.claims, e.claims.verifier.manager
	scopes := outside.Namespaces(e.tenant, m.ID, m.Global)
	c.Issuer = scopes[0].Issuer
	verify.ForEachTarget(&c.Claims, func(kind, value string) bool {
		byName := kind == verify.KindKeyManager && value == m.Name
		for i, scope := range scopes {
			if i > 0 && (byName || kind == verify.KindKey) { // no tenant revokes these by itself
				break
			}
			t := target{kind: kind, value: value, named: g.cache.hash.hashTarget(scope.Tenant, scope.Issuer, kind, value)}
			if t.bare = t.named; byName {
				t.bare = g.cache.hash.hashTarget(m.Tenant, "", kind, value)
			}
			c.targets = append(c.targets, t)
		}
		return true
	})
}

// authorizeRequest checks that the valid token e may be used for request u. It checks the token's issuer,
// tenant, audience, scopes and DPoP or certificate binding. It returns nil if the request is allowed.
func (g *Gateway) authorizeRequest(e *entry, v *view, u *resolvedRequest) *Refusal {
	m := e.claims.verifier.manager
	if u.api != nil {
		if verdict := v.keys.table.CheckAccess(m, u.api); verdict != match.Allowed {
			return newRefusal(Reason(verdict))
		}
	}
	// An API of the gateway's own belongs to no tenant, so CheckAccess accepts every tenant's tokens for it.
	if m.Own && m.Tenant != u.tenant && !u.open {
		return newRefusal(UnknownIssuer) // the subject belongs to another tenant
	}

	if !e.hasFitNames.Load() {
		if err := CheckNames(e.identity.Issuer, e.identity.Subject, e.identity.ClientID); err != nil {
			return refusalOf(Malformed, err.Error())
		}
		e.hasFitNames.Store(true)
	}
	if e.caller.IsSuspended {
		return newRefusal(Revoked)
	}

	if !v.keys.table.AcceptsAudience(match.AudienceCheck{
		Tenant: u.tenant, API: u.api, Gateway: g.cfg.Audience, Manager: m, ClientID: e.claims.ClientID, Audience: e.identity.Audience,
	}) {
		return newRefusal(WrongAudience).withAudienceOf(u.api, g.cfg.Audience, m)
	}

	if u.api != nil {
		admitted, verdict := v.checkSubscription(e, u.api)
		if verdict != match.Allowed {
			return newRefusal(Reason(verdict)).noteInactive(v.keys.table, u.api, &e.caller)
		}
		if u.admitted = admitted.identity; u.api.Tenant != "" {
			u.account = &admitted.account
		}

		request := g.apiRequest(&u.Request)
		request.User = u.api.HasUsersOnly() && e.isUser()
		if needs, verdict := u.api.CheckScopes(u.admitted.Scope, request); verdict != match.Allowed {
			return newRefusal(Reason(verdict)).withScopes(u.api, needs)
		}
	}
	return g.checkPossession(&e.claims.Claims, &u.Request)
}
