package fsm

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxIssuers limits the trusted issuers of a tenant, because all nodes hold them in memory.
	maxIssuers = 500
	// maxIssuerKeys is the maximum size of a trusted issuer's keys and certificates in bytes.
	maxIssuerKeys = 64 << 10
)

// putTrustedIssuer creates or replaces an external issuer whose assertions a tenant accepts.
func (s step) putTrustedIssuer(c *command.PutTrustedIssuer) command.Result {
	next := c.GetIssuer()
	texts := []string{
		next.GetJwksUri(), next.GetSubjectClaim(), next.GetName(), next.GetBearerTokenFile(),
		next.GetKind(), next.GetMetadataUri(), next.GetRolesClaim(), next.GetSharesSubjectsWith(),
	}
	if r := s.checkCommonFields(next.GetTenant(), next.GetIssuer(), texts...); r != command.Accepted {
		return reject(r)
	}
	if !validLists(next.GetAudiences(), next.GetClients(), next.GetScopes()) || !keysFit(next) {
		return reject(command.Invalid)
	}
	for _, m := range slices.Concat(next.GetClaimMapping(), next.GetRoleMapping()) {
		if m.GetRemote() == "" || m.GetLocal() == "" || !fitsKey(m.GetRemote(), m.GetLocal()) {
			return reject(command.Invalid)
		}
	}
	if !validBoundClaims(next.GetBoundClaims()) || !validClientMapping(next) {
		return reject(command.Invalid)
	}

	old := s.TrustedIssuer(next.GetTenant(), next.RecordName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old != nil && old.GetIssuer() != next.GetIssuer() { // the new issuer would take over the old one's subjects
		return reject(command.Invalid)
	}
	if old == nil && len(s.TrustedIssuers(next.GetTenant())) >= maxIssuers {
		return reject(command.NotReady)
	}

	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	next.UpdatedAt = s.now
	s.PutTrustedIssuer(next)

	m := s.KeyManagerOf(next.GetTenant(), next.GetIssuer())
	wasTrusted := old != nil && !old.GetDisabled()
	if wasTrusted && (admitsLess(old, next) || takesRolesAway(old, next) || replacesKeys(old, next)) {
		s.revokeTrustedIssuer(old)
	}
	if old == nil && m.AllowsExchange() && len(s.TrustedIssuersOf(next.GetTenant(), next.GetIssuer())) == 1 {
		s.revokeIssuerMarker(next.GetIssuer(), next.GetTenant()) // its rules take the place of the key manager's
	}
	return command.Result{Generation: s.index}
}

// replacesKeys reports whether next may refuse a signing key that old has accepted.
func replacesKeys(old, next *state.TrustedIssuer) bool {
	source := func(i *state.TrustedIssuer) [3]string {
		return [3]string{i.GetJwksUri(), string(i.GetJwks()), i.GetMetadataUri()}
	}
	return source(old) != source(next) || dropsCertificate(old.GetCertificates(), next.GetCertificates()) ||
		dropsCA(old.GetTls().GetCaCertificates(), next.GetTls().GetCaCertificates())
}

// admitsLess reports whether next may refuse a workload, a client, a scope or a claim that old has admitted.
func admitsLess(old, next *state.TrustedIssuer) bool {
	dropped := func(rule *state.ClientRule) bool {
		return !slices.ContainsFunc(next.GetClientMapping(), func(kept *state.ClientRule) bool {
			return kept.GetClientId() == rule.GetClientId() && !asksMore(rule.GetBoundClaims(), kept.GetBoundClaims())
		})
	}
	life := func(i *state.TrustedIssuer) int64 { return cmp.Or(i.GetMaxLife(), state.DefaultAssertionLifetime) }

	return next.GetDisabled() ||
		old.GetTokenExchange() && !next.GetTokenExchange() ||
		asksMore(old.GetBoundClaims(), next.GetBoundClaims()) ||
		len(without(old.GetAudiences(), next.GetAudiences())) > 0 ||
		state.AllowsLess(old.GetClients(), next.GetClients()) ||
		state.AllowsLess(old.GetScopes(), next.GetScopes()) ||
		old.GetSubjectClaim() != next.GetSubjectClaim() ||
		old.GetMapToUser() != next.GetMapToUser() ||
		old.GetSharesSubjectsWith() != next.GetSharesSubjectsWith() ||
		life(next) < life(old) ||
		dropsMapping(old.GetClaimMapping(), next.GetClaimMapping()) ||
		old.GetClientId() != "" && old.GetClientId() != next.GetClientId() ||
		slices.ContainsFunc(old.GetClientMapping(), dropped) ||
		!old.HasRuleFor(old.GetClientId()) && next.HasRuleFor(old.GetClientId())
}

// dropsMapping reports whether next lacks a rule of old.
func dropsMapping(old, next []*state.ClaimMapping) bool {
	return slices.ContainsFunc(old, func(rule *state.ClaimMapping) bool {
		return !slices.ContainsFunc(next, func(kept *state.ClaimMapping) bool { return proto.Equal(rule, kept) })
	})
}

// asksMore reports whether a token may meet the conditions old, but not next.
func asksMore(old, next []*state.BoundClaim) bool {
	return slices.ContainsFunc(next, func(b *state.BoundClaim) bool {
		return !slices.ContainsFunc(old, func(was *state.BoundClaim) bool {
			return was.GetName() == b.GetName() && !state.AllowsLess(was.GetPatterns(), b.GetPatterns())
		})
	})
}

// takesRolesAway reports whether an assertion may give fewer roles by next than by old. Nothing tells who has got them.
func takesRolesAway(old, next *state.TrustedIssuer) bool {
	equal := func(a, b *state.ClaimMapping) bool { return proto.Equal(a, b) }
	keepsRules := slices.EqualFunc(old.GetRoleMapping(), next.GetRoleMapping(), equal) // even a new one can displace another
	stopsByName := old.GivesRolesByName() && !next.GivesRolesByName()
	return old.GetRolesClaim() != "" && (!keepsRules || stopsByName || old.GetRolesClaim() != next.GetRolesClaim())
}

// deleteTrustedIssuer removes a trusted issuer, and revokes the tokens that were issued for its tokens.
func (s step) deleteTrustedIssuer(c *command.DeleteTrustedIssuer) command.Result {
	if !fitsKey(c.GetTenant(), c.GetIssuer()) {
		return reject(command.Invalid)
	}
	old := s.TrustedIssuer(c.GetTenant(), c.GetIssuer())
	r := deleteRecord(c.GetTenant(), c.GetIssuer(), c.GetExpect(), s.TrustedIssuer, s.DeleteTrustedIssuer)
	if r.Reject != command.Accepted {
		return r
	}
	s.revokeTrustedIssuer(old)
	return r
}

// claimSubject gives a sub to an outside issuer, unless it belongs to another one.
func (s step) claimSubject(c *command.ClaimSubject) command.Result {
	if !validIDs(c.GetTenant(), c.GetSubject(), c.GetIssuer()) {
		return reject(command.Invalid)
	}
	owner := s.IssuerOfSubject(c.GetTenant(), c.GetSubject())
	switch {
	case owner == "":
		s.PutIssuerOfSubject(c.GetTenant(), c.GetSubject(), c.GetIssuer())
	case !s.ShareSubjects(c.GetTenant(), owner, c.GetIssuer()) && !s.SharesWithProvider(c.GetTenant(), owner, c.GetIssuer()):
		return reject(command.Conflict)
	}
	return command.Result{}
}

// assignSubject gives a sub to an outside issuer, whoever had it. It revokes the former owner's tokens, which would
// now pass for the new owner's. It also revokes those under the new owner's qualified name, because a later
// revocation of the sub would miss them.
func (s step) assignSubject(c *command.AssignSubject) (r command.Result) {
	tenant, subject, issuer := c.GetTenant(), c.GetSubject(), c.GetIssuer()
	if verdict := s.checkCommonFields(tenant, subject); verdict != command.Accepted {
		return reject(verdict)
	}
	if !slices.Contains(s.OutsideIssuers(tenant), issuer) {
		return reject(command.NotFound)
	}
	qualified := s.QualifiedSubject(tenant, issuer, subject)
	if !fitsKey(qualified) {
		return reject(command.Invalid)
	}
	user := s.UserBySubject(tenant, subject)
	if s.Client(tenant, subject) != nil || user != nil || s.IsQualifiedSubject(tenant, subject) {
		return reject(command.Conflict)
	}
	owner := s.IssuerOfSubject(tenant, subject)
	s.PutIssuerOfSubject(tenant, subject, issuer)
	r.Seq = s.Head() // the receipt of a repeated request must still wait for the first one's events
	if owner == "" || !s.ShareSubjects(tenant, owner, issuer) {
		r.Seq = s.revokeSubjects(tenant, []string{subject, qualified}, s.now/1000+state.MaxAssertionLifetime)
	}
	return r
}

// validBoundClaims reports whether a trusted issuer's conditions on token claims are complete and within the
// size limits.
func validBoundClaims(all []*state.BoundClaim) bool {
	return len(all) <= maxNames && !slices.ContainsFunc(all, func(b *state.BoundClaim) bool {
		return !validIDs(b.GetName()) || len(b.GetPatterns()) == 0 || !validNames(b.GetPatterns())
	})
}

// validClientMapping validates the rules that map a trusted issuer's tokens to OAuth clients. Each rule must
// name a client and have valid claim conditions, and size limits apply.
func validClientMapping(i *state.TrustedIssuer) bool {
	invalid := func(r *state.ClientRule) bool {
		return !validIDs(r.GetClientId()) || !validBoundClaims(r.GetBoundClaims())
	}
	return fitsKey(i.GetClientId()) && len(i.GetClientMapping()) <= maxNames && !slices.ContainsFunc(i.GetClientMapping(), invalid)
}

// keysFit reports whether a trusted issuer's keys, certificates and mappings are within the size limits.
func keysFit(i *state.TrustedIssuer) bool {
	size := len(i.GetJwks()) + len(i.GetBearerToken()) + proto.Size(i.GetTls())
	for _, c := range i.GetCertificates() {
		size += len(c)
	}
	longestList := max(len(i.GetCertificates()), len(i.GetClaimMapping()), len(i.GetRoleMapping()))
	return size <= maxIssuerKeys && longestList <= maxNames && i.GetMaxLife() >= 0
}

// isIssuerUnchanged reports whether the external issuer whose token or assertion was exchanged for
// authorization a is still enabled and unmodified. generation is the expected version of the issuer's record.
func (s step) isIssuerUnchanged(a *state.Authorization, generation uint64) bool {
	if issuer := s.TrustedIssuer(a.GetTenant(), a.GetIssuer()); issuer != nil {
		return !issuer.GetDisabled() && issuer.GetGeneration() == generation
	}
	m := s.KeyManagerOf(a.GetTenant(), a.GetIssuer())
	canExchange := m != nil && m.AllowsExchange() && !m.GetDisabled()
	return canExchange && m.GetGeneration() == generation
}
