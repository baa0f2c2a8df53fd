package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
)

// This file keeps tokens revoked that come to a key manager or a trusted issuer only after their revocation (ADR 33).

// revokeAnyIssuer ends all ID-JAGs, and the tokens of the servers that become the tenant's key managers later, up to issuedBefore (Unix
// seconds), or up to now if that is 0.
func (s step) revokeAnyIssuer(tenant string, issuedBefore int64) {
	scope, cutoff := outside.Local(tenant, outside.AnyIssuer), cmp.Or(issuedBefore, max(s.now/1000, 1))
	s.mergeRevocation(&state.Event{
		Tenant: scope.Tenant, Issuer: scope.Issuer, Kind: "keymanager", Target: outside.AllTokens,
		IssuedBefore: cutoff, ExpiresAt: state.KeptForGood,
	})
	s.stopAssertions(tenant, state.StopIDJAGLink(""), cutoff)
}

// stopAssertions refuses the assertions that link stands for, up to issuedBefore (Unix seconds), or up to now if that is 0.
func (s step) stopAssertions(tenant, link string, issuedBefore int64) {
	s.mergeRevocation(&state.Event{
		Tenant: tenant, Kind: state.LinkKind, Target: link,
		IssuedBefore: cmp.Or(issuedBefore, max(s.now/1000, 1)), ExpiresAt: state.RevocationExpiry(s.now/1000, state.MaxAssertionLifetime),
	})
}

// takesFurtherTokens reports whether next may get tokens that were not those of old, which may be nil.
func takesFurtherTokens(old, next *state.KeyManager) bool {
	gainsIssuer := len(without(next.RevocationIssuers(), old.RevocationIssuers())) > 0
	gainsTenants := next.GetGlobal() && !old.GetGlobal()
	return next.GetName() != state.ResidentKeyManager && cmp.Or(gainsIssuer, gainsTenants, hasOtherJWTRule(next, old))
}

// inheritRevocations gives m the revocations that are stored under an issuer which is not its own.
func (s step) inheritRevocations(m *state.KeyManager, from string) {
	owner, more := m.GetTenant(), m.TokenLifetime()
	for _, issuer := range m.RevocationIssuers() {
		if !m.GetGlobal() {
			s.copyRevocations(outside.Main(owner, false, issuer), more, outside.IssuerScopes(owner, from)...)
			continue
		}
		s.copyRevocations(outside.Main(owner, true, issuer), more, outside.Main(owner, true, from))
		for _, tenant := range s.tenantsSeeing(m) {
			s.copyRevocations(outside.Local(tenant, issuer), more, outside.TenantScopes(tenant, from)...)
		}
	}
}

// leaveRevocations stores the revocations that next has so far under its HandoverIssuers, unless old has done so for long enough.
func (s step) leaveRevocations(old, next *state.KeyManager) {
	issuers := next.HandoverIssuers()
	if !takesFurtherTokens(old, next) && next.TokenLifetime() <= old.TokenLifetime() {
		issuers = without(issuers, old.HandoverIssuers())
	}
	owner, own := next.GetTenant(), next.RevocationIssuers()[0]
	for _, issuer := range issuers {
		s.copyRevocations(outside.Main(owner, next.GetGlobal(), issuer), 0, outside.Main(owner, next.GetGlobal(), own))
		if owner != state.GlobalTenant {
			continue
		}
		for _, tenant := range s.tenantsSeeing(next) {
			s.copyRevocations(outside.Local(tenant, issuer), 0, outside.Local(tenant, own))
		}
	}
}

// stopLeftIssuers refuses the JWTs so far wherever they cease to belong to the key manager old, if it is disabled, or has
// revocations or keys there. A trusted issuer cannot inherit those, as it does not know in which claims to look. old is nil for a
// creation, and next for a deletion.
func (s step) stopLeftIssuers(old, next *state.KeyManager) {
	if old.GetGlobal() && !next.GetGlobal() {
		next = nil
	}
	left := without(old.AllIssuers(), next.AllIssuers())
	if hasOtherJWTRule(old, next) {
		left = append(left, outside.AnyIssuer)
	}
	for _, issuer := range left {
		if old.GetGlobal() && s.HasRevocationsIn(outside.Main(old.GetTenant(), true, issuer)) {
			s.stopAssertions(state.GlobalTenant, state.StopGlobalIssuerLink(issuer), 0)
			continue
		}
		for _, tenant := range s.tenantsSeeing(old) {
			keys, err := s.ClientsAt(tenant, old.GetId())
			scopes := outside.Scopes(old.GetTenant(), old.GetGlobal(), tenant, old.RevocationIssuers())
			if s.Fail(err); old.GetDisabled() || len(keys) > 0 || slices.ContainsFunc(scopes, s.HasRevocationsIn) {
				s.stopAssertions(tenant, state.StopIssuerLink(issuer), 0)
			}
		}
	}
}

// stopLeftAddresses refuses what a tenant has signed at the addresses that it gives up. Other tenants that trust them would take
// it for a stranger's, and miss its revocations. next is nil if the tenant is gone.
func (s step) stopLeftAddresses(old, next *state.Tenant) {
	cutoff := s.now/1000 + state.RevocationGrace // nodes learn of it a little later
	if next == nil {
		s.stopAssertions(state.GlobalTenant, state.StopTenantLink(old.GetId()), cutoff)
	}
	for _, host := range without(old.GetHosts(), next.GetHosts()) {
		s.stopAssertions(state.GlobalTenant, state.StopHostLink(host), cutoff)
	}
	cluster, _ := s.Cluster()
	if left := without(cluster.IssuersOf(old), cluster.IssuersOf(next)); old != nil && len(left) > 0 {
		s.disableTrustIn(left)
	}
}

// disableTrustIn disables all trusted issuers and identity providers at these issuers, which may pass to somebody else.
func (s step) disableTrustIn(issuers []string) {
	isLeft := func(trusted string) bool { // a SAML entity ID lies below the issuer
		isAt := func(issuer string) bool {
			return strings.HasPrefix(trusted+"/", strings.TrimSuffix(issuer, oauth.TokenIssuer)+"/")
		}
		return slices.ContainsFunc(issuers, isAt)
	}
	var changes []command.Command
	for _, t := range s.Tenants() {
		if t.GetDeletion() != nil {
			continue
		}
		for _, i := range s.TrustedIssuers(t.GetId()) {
			if !i.GetDisabled() && isLeft(i.GetIssuer()) {
				i = cloneOf(i)
				i.Disabled = true
				changes = append(changes, &command.PutTrustedIssuer{Issuer: i, Expect: i.GetGeneration()})
			}
		}
		for _, p := range s.IdentityProviders(t.GetId()) {
			if !p.GetDisabled() && isLeft(p.GetIssuer()) {
				p = cloneOf(p)
				p.Disabled = true
				changes = append(changes, &command.PutIdentityProvider{Provider: p, Expect: p.GetGeneration()})
			}
		}
	}
	for _, c := range changes {
		_, err := s.runAndReview(c)
		s.Fail(err)
	}
}

// acceptKey lets a key of a global key manager count in the tenants. The caller must store k.
func (s step) acceptKey(k *state.ApplicationKey, tenants []string) {
	for _, tenant := range tenants {
		k.Accept(tenant)
	}
	s.passRevocationsOn(k, tenants)
}

// passRevocationsOn revokes a key's client in the tenants as far as its own tenant has, by name or with all tokens.
func (s step) passRevocationsOn(k *state.ApplicationKey, tenants []string) {
	m := s.FindKeyManager(k.GetTenant(), k.GetKeyManager(), k.GetKeyManagerId())
	for _, tenant := range tenants {
		client := &state.Ending{Manager: m, Kind: "client", Target: k.GetConsumerKey(), Tenants: []string{tenant}}
		for _, issuer := range slices.Concat(m.RevocationIssuers(), m.AllHandoverIssuers()) {
			s.passRevocationOn(client, outside.Local(k.GetTenant(), issuer), outside.Local(tenant, issuer))
		}
	}
}

// passRevocationOn sums up the revocations of one scope that cover a client, and repeats that in another.
func (s step) passRevocationOn(client *state.Ending, from, to outside.Scope) {
	sum, isLifted := &state.Event{Kind: client.Kind, Target: client.Target}, true
	for _, e := range []*state.Event{{Kind: client.Kind, Target: client.Target}, {Kind: "keymanager", Target: outside.AllTokens}} {
		found, _ := s.Revocation(from.Tenant, from.Issuer, e.GetKind(), e.GetTarget(), 1)
		sum.IssuedBefore, sum.ExpiresAt = max(sum.IssuedBefore, found.IssuedBefore), max(sum.ExpiresAt, found.ExpiresAt)
		isLifted = isLifted && s.cutoffIn(from.Lifts(), e) >= found.IssuedBefore
	}
	known, _ := s.Revocation(to.Tenant, to.Issuer, client.Kind, client.Target, 1)
	if known.IssuedBefore >= sum.IssuedBefore && known.ExpiresAt >= sum.ExpiresAt { // a repetition would undo that tenant's lift
		return
	}
	s.repeatRevocation(sum, to, isLifted)
	_, err := s.revokeExchanged(client, sum.ExpiresAt)
	s.Fail(err)
}

// copyRevocations repeats the revocations of some scopes in another, with their lifts and for more seconds longer.
func (s step) copyRevocations(to outside.Scope, more int64, from ...outside.Scope) {
	var all []*state.Event
	var isLifted []bool
	for _, scope := range from { // read first, as to may be among them
		events, err := s.RevocationsIn(scope)
		s.Fail(err)
		mayBeUnrelated := slices.Contains(outside.IssuerScopes(scope.Tenant, outside.AnyIssuer), scope)
		for _, e := range events {
			lifts := s.cutoffIn(scope.Lifts(), e) >= e.GetIssuedBefore()
			if mayBeUnrelated { // a lift may be for a namesake, but no whole server must be blocked
				lifts = e.GetKind() == "keymanager"
			}
			all, isLifted = append(all, e), append(isLifted, lifts)
		}
	}
	for i, e := range all {
		e = cloneOf(e)
		if e.GetKind() != "token" { // which is kept until its exp
			e.ExpiresAt = min(e.GetExpiresAt()+more, state.KeptForGood)
		}
		s.repeatRevocation(e, to, isLifted[i])
	}
}

// repeatRevocation merges e into a scope. Tokens without iat stay blocked if either e or that scope has blocked them.
func (s step) repeatRevocation(e *state.Event, to outside.Scope, isLifted bool) {
	e.Tenant, e.Issuer = to.Tenant, to.Issuer
	if e.GetIssuedBefore() == 0 { // no lift applies
		s.mergeRevocation(e)
		return
	}
	blockedUntil, liftedUntil := s.cutoffIn(to, e), s.cutoffIn(to.Lifts(), e)
	if !isLifted {
		e.IssuedBefore = max(e.GetIssuedBefore(), liftedUntil+1)
	}
	s.mergeRevocation(e)
	if isLifted && blockedUntil <= liftedUntil {
		lift := cloneOf(e)
		lift.Issuer = to.Lifts().Issuer
		s.mergeRevocation(lift)
	}
}

// cutoffIn returns the issued_before that a scope has for e's target, or 0.
func (s step) cutoffIn(scope outside.Scope, e *state.Event) int64 {
	found, _ := s.Revocation(scope.Tenant, scope.Issuer, e.GetKind(), e.GetTarget(), 1)
	return found.IssuedBefore
}

// tenantsSeeing returns the tenants in which m counts.
func (s step) tenantsSeeing(m *state.KeyManager) (tenants []string) {
	if !m.GetGlobal() {
		return []string{m.GetTenant()}
	}
	for _, t := range s.Tenants() {
		if t.GetDeletion() == nil {
			tenants = append(tenants, t.GetId())
		}
	}
	return tenants
}
