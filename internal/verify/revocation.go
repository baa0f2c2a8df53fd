package verify

import (
	"slices"
	"strings"
)

// Kinds of revocation. A revocation has a kind and a target value. It applies to a token if the token's claim
// or property noted beside the kind equals that value. It also applies if the token's derived_from claim,
// which records where the token comes from, lists the same kind and value.
const (
	KindToken       = "token"       // jti, or root for tokens exchanged from it
	KindGrant       = "grant"       // gid
	KindRoot        = "root"        // root
	KindClient      = "client"      // client_id, or root_client for exchanged tokens
	KindSubject     = "subject"     // sub
	KindApplication = "application" // app
	KindKeyManager  = "keymanager"  // name of the issuer's key manager
	KindKey         = "key"         // kid
	KindAPIKey      = "apikey"      // id of an API key; in a JWT, only in derived_from
	KindSession     = "session"     // only in derived_from; in another issuer's token, sid
)

// resident is the name of the built-in key manager of every tenant.
const resident = "resident"

// Revocation describes a set of revoked tokens. Times are Unix seconds.
type Revocation struct {
	Seq          uint64 // position in the cluster's event log
	Tenant       string // the caller looks revocations up within the token's tenant
	Issuer       string // "" means any issuer name of the tenant itself
	Kind, Target string
	IssuedBefore int64 // 0 if not set
	ExpiresAt    int64 // when all covered tokens have expired and the caller can drop it
}

// CoversToken reports whether r revokes the token with claims c. The caller must check the tenant first. The
// token must match r's issuer, target and time limits. A token that this cluster issued after r stays valid:
// its c.Head, the latest event number at issuance, is at least r.Seq. This exception does not apply if r
// revokes a signing key, because a thief of the key could forge c.Head.
func CoversToken(r Revocation, c *Claims) bool {
	if r.Issuer != "" && r.Issuer != c.Issuer {
		return false
	}
	if r.Issuer == "" && !c.MatchesEmptyIssuer(r.Kind) {
		return false
	}
	trustsHead := c.Own && r.Kind != KindKey // whether to trust the token's head
	if trustsHead && c.Head >= r.Seq {
		return false
	}
	if r.IssuedBefore != 0 && c.DateFor(r.Kind) > r.IssuedBefore {
		return false
	}
	return r.Target != "" && c.hasTarget(r.Kind, r.Target)
}

// DateFor returns the time, in Unix seconds, by which the token is older or newer than a revocation of this kind. That is its iat,
// or 0 without one. For a subject it is the time of her login, because her refresh tokens and sessions at another server go on.
func (c *Claims) DateFor(kind string) int64 {
	if kind == KindSubject && c.LoginAt != 0 {
		return min(c.IssuedAt, c.LoginAt)
	}
	return c.IssuedAt
}

// hasTarget reports whether a revocation of target applies to this token, or to a token that it was exchanged
// from. kind says what target identifies, such as a client or a subject.
func (c *Claims) hasTarget(kind, target string) bool {
	if target == c.revocationTarget(kind) || target == c.inheritedTarget(kind) {
		return true
	}
	return slices.ContainsFunc(c.DerivedFrom, func(source string) bool {
		return len(source) == len(kind)+1+len(target) && source[len(kind)] == ':' &&
			source[len(kind)+1:] == target && source[:len(kind)] == kind
	})
}

// MaxDerivedFrom limits the entries in the derived_from claim. Verifiers ignore further entries, so such a token
// must not be issued. The limit allows a chain of eight exchanges with actor tokens.
const MaxDerivedFrom = 64

// InheritTargets makes revocations of the source token also apply to c, by adding the source's IDs to
// c.DerivedFrom. That includes its signing key, whose thief could otherwise exchange a forged token for a real one.
func (c *Claims) InheritTargets(source *Claims) {
	const usualGrowth = 16 // by the source's own claims, and by what the new token rests on
	c.DerivedFrom = slices.Grow(c.DerivedFrom, len(source.DerivedFrom)+usualGrowth)
	forEachOwnTarget(source, func(kind, target string) bool {
		if isInherited(kind) {
			c.AddTarget(kind, target)
		}
		return true
	})
	for _, entry := range source.DerivedFrom {
		if kind, target, _ := strings.Cut(entry, ":"); target != "" && isInherited(kind) && !c.hasTarget(kind, target) {
			c.DerivedFrom = append(c.DerivedFrom, entry)
		}
	}
}

func isInherited(kind string) bool {
	switch kind {
	case KindToken, KindGrant, KindClient, KindSubject, KindApplication, KindSession, KindKey, KindAPIKey:
		return true
	}
	return false
}

// AddTarget makes a revocation of target also apply to c. It extends c.DerivedFrom, unless a claim names the
// target already.
func (c *Claims) AddTarget(kind, target string) {
	if !c.hasTarget(kind, target) {
		c.DerivedFrom = append(c.DerivedFrom, kind+":"+target)
	}
}

// MatchesEmptyIssuer reports whether a revocation of the given kind can apply to this token if the revocation
// names no issuer. It returns true for this cluster's tokens. For an external server's token, it returns true
// only for KindKeyManager, which revokes that server's tokens as a whole. Other kinds need an issuer, because
// different issuers may use the same subject and client names.
func (c *Claims) MatchesEmptyIssuer(kind string) bool {
	return c.KeyManager == "" || c.KeyManager == resident || kind == KindKeyManager
}

// inheritedTarget returns the ID of the original token (KindToken) or client (KindClient) from which this
// token was derived by token exchange, or "". Revoking the original also revokes this token.
func (c *Claims) inheritedTarget(kind string) string {
	switch kind {
	case KindToken:
		return c.Root
	case KindClient:
		return c.RootClient
	}
	return ""
}

// revocationTarget returns the claim value, such as sub, that revocations of this kind refer to, or "".
func (c *Claims) revocationTarget(kind string) string {
	switch kind {
	case KindToken:
		return c.JTI
	case KindGrant:
		return c.Grant
	case KindRoot:
		return c.Root
	case KindClient:
		return c.ClientID
	case KindSubject:
		return c.Subject
	case KindApplication:
		return c.Application
	case KindKeyManager:
		if c.KeyManager == "" {
			return resident
		}
		return c.KeyManager
	case KindKey:
		return c.KeyID
	}
	return ""
}

// ForEachTarget calls fn for each value by which the token can be revoked, such as its client ID or subject.
// It stops when fn returns false. It does not allocate.
func ForEachTarget(c *Claims, fn func(kind, target string) bool) {
	if !forEachOwnTarget(c, fn) {
		return
	}
	for _, source := range c.DerivedFrom {
		if kind, target, _ := strings.Cut(source, ":"); target != "" && !fn(kind, target) {
			return
		}
	}
}

// forEachOwnTarget is ForEachTarget without derived_from. It returns false if fn has.
func forEachOwnTarget(c *Claims, fn func(kind, target string) bool) bool {
	for _, kind := range [...]string{
		KindToken, KindGrant, KindRoot, KindClient, KindSubject, KindApplication, KindKeyManager, KindKey,
	} {
		target := c.revocationTarget(kind)
		if target != "" && !fn(kind, target) {
			return false
		}
		if ancestor := c.inheritedTarget(kind); ancestor != "" && ancestor != target && !fn(kind, ancestor) {
			return false
		}
	}
	return true
}
