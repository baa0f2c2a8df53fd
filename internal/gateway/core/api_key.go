package core

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// PrincipalAPIKey is the Identity.Principal of a request with an API key. The identity's Subject and
// Application hold the ID of the key's application. ClientID and TokenID hold the ID of the key.
const PrincipalAPIKey = "apikey"

// Rejection reasons that only API keys have.
const (
	UnknownAPIKey   = Reason(match.UnknownAPIKey)
	WrongAPI        = Reason(match.WrongAPI)        // the key was made for other APIs, or the request names no API
	APIKeysOff      = Reason(match.APIKeysOff)      // the API accepts no keys
	APIKeySuspended = Reason(match.APIKeySuspended) // its application is, or its tenant allows no keys
	WrongNetwork    = Reason(match.WrongNetwork)    // the client's address is unknown or outside the key's networks
)

// APIKeyHeaders returns the names of the request headers that may hold an API key for the named API. They are
// the API's api_key_header, or else Config.APIKeyHeaders. tenant may be empty, as in a Request. The caller must
// not modify the result. APIKeyHeaders is safe for concurrent use.
func (g *Gateway) APIKeyHeaders(tenant, api string) []string {
	keys := g.view.Load().keys
	tenant, _ = g.resolveTenant(keys, tenant)
	if a := keys.table.API(tenant, api); a != nil && a.Keys.Header != "" {
		return match.SplitHeaders(a.Keys.Header)
	}
	return g.cfg.APIKeyHeaders
}

// takeBearerKey turns a bearer token that is an API key into the request's key, if the API reads keys from
// Authorization. A client that only repeats its key there is not refused for that.
func (g *Gateway) takeBearerKey(r *Request) {
	if !match.LooksLikeAPIKey(r.Token) || r.Scheme != "" && !strings.EqualFold(r.Scheme, "Bearer") {
		return
	}
	isAuthorization := func(name string) bool { return strings.EqualFold(name, "Authorization") }
	if r.Token == r.APIKey || slices.ContainsFunc(g.APIKeyHeaders(r.Tenant, r.API), isAuthorization) {
		r.APIKey = r.Token
		r.Token = ""
	}
}

// usesAPIKey reports whether the request is decided by its API key. If the request has an access token too,
// only the token counts, unless the API accepts none.
func (r *Request) usesAPIKey() bool { return r.APIKey != "" && checkTokenPresent(r) != nil }

// decideAPIKey checks the request's API key, and returns an entry with its identity or a refusal. It never
// contacts a node and caches nothing, so invalid keys use up no resources.
func (g *Gateway) decideAPIKey(r *Request) (*entry, *Refusal) {
	u := resolvedRequest{Request: *r, now: g.cfg.Clock.Now()}
	if outdated := g.checkTenantFreshness(r.Tenant, u.now, true); outdated != "" {
		return nil, newRefusal(outdated)
	}
	v := g.view.Load() // loaded after the freshness check, so that the view is at least as new as the check
	u.tenant, _ = g.resolveTenant(v.keys, r.Tenant)
	if u.api = v.keys.table.API(u.tenant, r.API); u.api == nil && r.API != "" {
		return nil, newRefusal(UnknownAPI)
	}
	if u.api.HasEnded(u.now) && !u.isPreflight() {
		refusal := newSunsetRefusal(v.keys.table, u.api, u.now)
		if hash, ok := match.HashKeyOf(u.tenant, u.APIKey); ok && v.keys.apiKeys.find(hash.ID()).Matches(u.tenant, hash) {
			refusal = refusal.withClient(u.tenant, hash.ID()) // so that the usage shows who still calls
		}
		return nil, refusal
	}
	e, refusal := g.checkAPIKey(&u, v)
	if refusal != nil && g.needsNoToken(&u) {
		return g.anonymous, nil
	}
	r.decidedAt = u.now
	return e, refusal
}

func (g *Gateway) checkAPIKey(u *resolvedRequest, v *view) (*entry, *Refusal) {
	hash, ok := match.HashKeyOf(u.tenant, u.APIKey)
	if !ok {
		return nil, newAPIKeyRefusal(Malformed)
	}
	k := v.keys.apiKeys.find(hash.ID())
	if !k.Matches(u.tenant, hash) {
		if g.knowsRevokedAPIKey(v, u.tenant, hash.ID()) {
			return nil, newAPIKeyRefusal(Revoked).withClient(u.tenant, hash.ID())
		}
		return nil, newAPIKeyRefusal(UnknownAPIKey)
	}

	scope, needs, verdict := v.keys.table.CheckAPIKey(k, match.APIKeyUse{
		API: u.api, Request: g.apiRequest(&u.Request), Audience: g.cfg.Audience, Now: u.now.Unix(),
		Address: u.ClientAddress, Reported: u.ForwardedFor,
	})
	if verdict != match.Allowed {
		refusal := newAPIKeyRefusal(Reason(verdict)).withClient(u.tenant, hash.ID()).withScopes(u.api, needs)
		return nil, refusal.noteInactive(v.keys.table, u.api, new(k.Caller()))
	}

	// The nodes delete the keys of a revoked application or tenant in batches. The revocation applies at once.
	from := v.keys.residentVerifier(k.Tenant)
	claims := verify.Claims{Own: true, Head: k.Head, IssuedAt: k.CreatedAt, Application: k.Application}
	e := g.newEntry(digest{}, &resolvedRequest{tenant: k.Tenant}, claims, from)
	if v.set.isRevoked(e) {
		return nil, newAPIKeyRefusal(Revoked).withClient(u.tenant, hash.ID())
	}

	e.identity = Identity{
		Tenant: k.Tenant, KeyManager: match.Resident, Issuer: from.manager.Issuers[0], Principal: PrincipalAPIKey,
		Subject: k.Application, Application: k.Application, ClientID: k.Hash.ID(), TokenID: k.Hash.ID(),
		Scope: k.Scope, Audience: u.api.Audience, IssuedAt: k.CreatedAt, Expires: k.ExpiresAt, Opaque: true,
	}
	e.setCaller(k.Caller())
	e.identity.Scope = scope
	if u.api.Backend.JWT {
		var a account
		a.open(v.keys.table, u.api, e)
		e.identity.plan = a.planForBackend()
	}
	return e, nil
}

// knowsRevokedAPIKey reports whether the gateway still has the revocation of a key.
func (g *Gateway) knowsRevokedAPIKey(v *view, tenant, id string) bool {
	for _, issuer := range [...]string{"", ownIssuer} {
		search := v.set.newSearch(g.cache.hash.hashTarget(tenant, issuer, verify.KindAPIKey, id))
		if _, found := search.next(); found {
			return true
		}
	}
	return false
}

func newAPIKeyRefusal(reason Reason) *Refusal {
	r := &Refusal{Reason: reason, Status: http.StatusUnauthorized, Code: codeInvalidToken}
	switch reason {
	case Malformed:
		r.Message = "the API key is not well-formed; copy the whole key"
	case UnknownAPIKey:
		r.Message = "the API key is not known; it may have been revoked, or belong to another tenant"
	case Revoked:
		r.Message = "the API key was revoked; create a new one"
	case Expired:
		r.Message = "the API key has expired; create a new one"
	case UnknownIssuer:
		r.Message = "the tenant of the API key is suspended"
	case KeyManagerDisabled:
		r.Message = "the built-in key manager is disabled, so its API keys are refused"
	case WrongAudience:
		r.Message = "the gateway requires an audience that the API lacks; ask an administrator to set the API's audience"
	case WrongAPI:
		r.Status = http.StatusForbidden
		r.Message = "the API key was made for other APIs, or the proxy names no API"
	case APIKeysOff, KeyManagerNotAtAPI:
		r.Status = http.StatusForbidden
		r.Message = "the API accepts no API keys; send an access token"
	case APIKeySuspended:
		r.Status = http.StatusForbidden
		r.Message = "the API key is suspended; the list of its application's API keys says why"
	case NotSubscribed:
		r.Status = http.StatusForbidden
		r.Message = "the key's application has no active subscription to this API; ask for one"
	case WrongNetwork:
		r.Status = http.StatusForbidden
		r.Message = "the API key may not be used from this address or from one that it reports, or the proxy does not report the address"
	case InsufficientScope:
		r = newRefusal(reason)
		r.Message = "the API key lacks a scope that this API needs"
	default:
		r = newRefusal(reason)
	}
	return r
}

// ExplainAPIKey returns the Explanation for an API key. reason is empty if the key is accepted. scope lists
// the required scopes, if the key lacks them.
func ExplainAPIKey(reason Reason, scope string) Explanation {
	e := Explanation{Accepted: reason == "", Rule: checks[reason], KeyManager: match.Resident, Reason: reason, Scope: scope}
	switch reason {
	case "", UnknownAPIKey, WrongAPI, APIKeysOff, APIKeySuspended, WrongNetwork, Expired:
		e.Rule = "api_key"
	}
	switch {
	case e.Accepted:
		e.Detail = "the API key is active" + passesUnlessLimited
	case scope != "":
		e.Detail = fmt.Sprintf("the operation requires one of these scopes: %s", strings.ReplaceAll(scope, " ", ", "))
	default:
		e.Detail = newAPIKeyRefusal(reason).Message
	}
	return e
}

// explainAPIKeyDecision returns the Explanation for the decision about an API key. refusal may be nil.
func explainAPIKeyDecision(refusal *Refusal) Explanation {
	if refusal == nil {
		return ExplainAPIKey("", "")
	}
	return ExplainAPIKey(refusal.Reason, refusal.Scope)
}
