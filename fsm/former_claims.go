package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// A revocation names a client or a user, but not the claim in which to find them. So the claims go wherever it goes (ADR 33).

// passClaimsToRules updates the former claims of the key managers whose jwt rules may get the tokens that old gives up.
func (s step) passClaimsToRules(tenant string, old *state.KeyManager) {
	for _, m := range s.KeyManagers(tenant) {
		if m.GetId() == old.GetId() || !hasOtherJWTRule(m, nil) {
			continue
		}
		next := cloneOf(m)
		if s.keepFormerClaims(m, next); !proto.Equal(m, next) {
			next.Generation = s.index
			s.PutKeyManager(m, next)
			s.keyManagerChanged(next)
		}
	}
}

// These limit the work of a gateway for each token, and the size of a global record.
const (
	maxFormerClaims    = 32
	maxClaimsOfATenant = 4
	maxClaimsOfTenants = 64
)

// keepFormerClaims notes in next the other claims in which revocations so far have found a token's client or user. Where they
// do not fit, it revokes the earlier tokens. old may be nil.
func (s step) keepFormerClaims(old, next *state.KeyManager) {
	all := append(allNamingClaims(old), next.GetFormerClaims()...)
	for _, issuer := range s.inheritedIssuers(state.GlobalTenant, old, next) {
		if !s.hasRevokedNames(outside.Main(state.GlobalTenant, true, issuer)) {
			continue
		}
		used := s.claimsUsedFor(state.GlobalTenant, issuer)
		if takesFurtherTokens(old, next) { // these revocations may come from a record that is not global now
			used = claimsFor("", used)
		}
		all = append(all, used...)
	}
	for _, tenant := range s.tenantsSeeing(next) {
		all = append(all, s.claimsUsedFor(tenant, append(s.revokedIssuers(tenant, old, next), next.IssuersIn(tenant)...)...)...)
	}
	if !next.GetGlobal() {
		all = claimsFor("", claimsIn(next.GetTenant(), all))
	}
	next.FormerClaims = nil
	s.addCommonClaims(next, claimsIn("", all))
	if next.GetGlobal() {
		s.addClaimsOfTenants(next, all)
		for _, tenant := range s.tenantsSeeing(next) {
			s.revokeUnreadTokens(tenant, old, next)
		}
	}
}

func (s step) addCommonClaims(m *state.KeyManager, all []*state.NamingClaims) {
	for _, claims := range all {
		if !readsClaims(m, "", claims) {
			m.FormerClaims = append(m.FormerClaims, claims)
		}
	}
	if excess := len(m.GetFormerClaims()) - maxFormerClaims; excess > 0 {
		m.FormerClaims = m.GetFormerClaims()[excess:]
		for _, issuer := range m.RevocationIssuers() {
			s.revokeEarlierTokens(outside.Main(m.GetTenant(), m.GetGlobal(), issuer))
		}
	}
}

// addClaimsOfTenants adds those that fit, in their order, so that no tenant can push out another's.
func (s step) addClaimsOfTenants(m *state.KeyManager, all []*state.NamingClaims) {
	common := len(m.GetFormerClaims())
	for _, claims := range all {
		tenant, added := claims.GetTenant(), m.GetFormerClaims()[common:]
		fits := len(added) < maxClaimsOfTenants && len(claimsIn(tenant, added)) < maxClaimsOfATenant
		if fits && s.HasTenant(tenant) && !readsClaims(m, tenant, claims) {
			m.FormerClaims = append(m.FormerClaims, claims)
		}
	}
}

// readsClaims reports whether a tenant's revocations at m look into these claims.
func readsClaims(m *state.KeyManager, tenant string, c *state.NamingClaims) bool {
	return slices.ContainsFunc(claimsIn(tenant, allNamingClaims(m)), func(o *state.NamingClaims) bool {
		return o.GetType() == c.GetType() && o.GetConsumerKeyClaim() == c.GetConsumerKeyClaim() && o.GetSubjectClaim() == c.GetSubjectClaim()
	})
}

// claimsIn returns those that count in a tenant, or with "" in all.
func claimsIn(tenant string, all []*state.NamingClaims) []*state.NamingClaims {
	return slices.DeleteFunc(slices.Clone(all), func(c *state.NamingClaims) bool { return c.GetTenant() != "" && c.GetTenant() != tenant })
}

// claimsFor returns copies that count in this tenant only, or with "" in all.
func claimsFor(tenant string, all []*state.NamingClaims) (copies []*state.NamingClaims) {
	for _, claims := range all {
		claims = cloneOf(claims)
		claims.Tenant = tenant
		copies = append(copies, claims)
	}
	return copies
}

// revokeUnreadTokens ends a tenant's earlier tokens of the issuers that now pass to next, if that has no room for their claims.
func (s step) revokeUnreadTokens(tenant string, old, next *state.KeyManager) {
	isUnread := func(claims *state.NamingClaims) bool { return !readsClaims(next, tenant, claims) }
	issuers := append(s.revokedIssuers(tenant, old, next), next.IssuersIn(tenant)...)
	isGained := func(issuer string) bool {
		return takesFurtherTokens(old, next) && !slices.Contains(old.IssuersIn(tenant), issuer)
	}
	for _, f := range s.FormerIssuers(tenant) {
		passesNow := isGained(f.GetIssuer()) || f.GetLeftAt() == s.now
		if passesNow && slices.Contains(issuers, f.GetIssuer()) && slices.ContainsFunc(f.GetClaims(), isUnread) {
			s.revokeEarlierTokens(outside.Local(tenant, f.GetIssuer()))
		}
	}
	if slices.Contains(issuers, outside.AnyIssuer) && slices.ContainsFunc(s.claimsUsedFor(tenant, outside.AnyIssuer), isUnread) {
		for _, issuer := range next.RevocationIssuers() {
			if isGained(issuer) || hasOtherJWTRule(next, old) {
				s.revokeEarlierTokens(outside.Local(tenant, issuer))
			}
		}
	}
}

// revokeEarlierTokens revokes all tokens of a scope so far, and blocks those without iat.
func (s step) revokeEarlierTokens(scope outside.Scope) {
	e := &state.Event{Kind: "keymanager", Target: outside.AllTokens, IssuedBefore: max(s.now/1000, 1), ExpiresAt: state.KeptForGood}
	s.repeatRevocation(e, scope, false)
}

// revokedIssuers returns those of inheritedIssuers at which the tenant has revoked a client or a subject.
func (s step) revokedIssuers(tenant string, old, next *state.KeyManager) []string {
	return slices.DeleteFunc(s.inheritedIssuers(tenant, old, next), func(issuer string) bool {
		return !slices.ContainsFunc(outside.TenantScopes(tenant, issuer), s.hasRevokedNames)
	})
}

// inheritedIssuers returns the issuers whose revocations in a tenant may have come to count for the tokens of next.
func (s step) inheritedIssuers(tenant string, old, next *state.KeyManager) (issuers []string) {
	if takesFurtherTokens(old, next) {
		issuers = append(next.IssuersIn(next.GetTenant()), outside.AnyIssuer)
	}
	if hasOtherJWTRule(next, nil) {
		for _, f := range s.FormerIssuers(tenant) {
			issuers = append(issuers, f.GetIssuer())
		}
	}
	return issuers
}

// hasRevokedNames reports whether a scope has the revocation of a client, a subject or a session.
func (s step) hasRevokedNames(scope outside.Scope) bool {
	events, err := s.RevocationsIn(scope)
	s.Fail(err)
	return slices.ContainsFunc(events, func(e *state.Event) bool { return e.GetKind() != "token" && e.GetKind() != "keymanager" })
}

// claimsUsedFor returns the claims of the key managers that have or had one of these issuers in a tenant. AnyIssuer stands for all.
func (s step) claimsUsedFor(tenant string, issuers ...string) (all []*state.NamingClaims) {
	add := func(claims []*state.NamingClaims, isGlobal bool) {
		if !isGlobal { // one tenant must not decide how the others read their tokens
			claims = claimsFor(tenant, claims)
			slices.Reverse(claims) // the newest matter most
		}
		all = append(all, claims...)
	}
	isMeant := func(issuer string) bool {
		return slices.Contains(issuers, issuer) || slices.Contains(issuers, outside.AnyIssuer)
	}
	for _, f := range s.FormerIssuers(tenant) {
		if isMeant(f.GetIssuer()) {
			add(f.GetClaims(), f.GetGlobal())
		}
	}
	for _, m := range s.KeyManagers(tenant) {
		if slices.ContainsFunc(m.IssuersIn(tenant), isMeant) {
			add(claimsIn(tenant, allNamingClaims(m)), m.GetGlobal())
		}
	}
	return all
}

func namingClaimsOf(m *state.KeyManager) *state.NamingClaims {
	return &state.NamingClaims{Type: m.GetType(), ConsumerKeyClaim: m.GetConsumerKeyClaim(), SubjectClaim: m.GetSubjectClaim()}
}

// allNamingClaims returns the former and the present claims of m, which may be nil.
func allNamingClaims(m *state.KeyManager) []*state.NamingClaims {
	if m == nil {
		return nil
	}
	return append(slices.Clone(m.GetFormerClaims()), namingClaimsOf(m))
}
