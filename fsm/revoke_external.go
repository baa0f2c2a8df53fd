package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// This file ends the tokens of other key managers. A revocation belongs to the ID of one record, and is never copied (ADR 33).

// deletionTime is how long Keyraft tries to delete a key's client at its server, in seconds.
const deletionTime = 7 * 86_400

// endElsewhere ends p at the other key managers, and with it the tokens that were exchanged from its tokens. It
// covers those issued up to issuedBefore, or up to now if that is 0. until is when they have all expired, or 0 if
// only their key manager's record tells. Both are Unix seconds. It returns the last event's number, or 0.
func (s step) endElsewhere(p *state.Principal, issuedBefore, until int64) (seq uint64) {
	for _, e := range s.ExternalRevocations(p) {
		if e.Manager == nil {
			continue
		}
		namespace, end, cutoff := e.Namespace(p), s.externalExpiry(p, &e, until), s.externalCutoff(&e, issuedBefore)
		for _, e.Target = range targetsOf(p, &e) {
			exchanged := s.revokeExchanged(p, &e, end)
			seq = max(seq, exchanged, s.recordRevocation(&state.Event{
				Tenant: namespace.Tenant, Issuer: namespace.Issuer, Kind: e.Kind, Target: e.Target, IssuedBefore: cutoff, ExpiresAt: end,
			}))
		}
	}
	return seq
}

// targetsOf returns the spellings of e's target. A jti also ends as an opaque token, because a server may take it for one, as
// WSO2 does. An address, and a name that somebody may have typed, also end in lower case.
func targetsOf(p *state.Principal, e *state.ExternalRevocation) []string {
	switch {
	case e.Kind == "token" && !outside.IsHashed(e.Target):
		return []string{outside.Hashed(e.Target), e.Target}
	case e.Kind == "subject" && (p.ByAdmin || strings.Contains(e.Target, "@")):
		return slices.Compact([]string{e.Target, strings.ToLower(e.Target)})
	}
	return []string{e.Target}
}

// endAccountsElsewhere ends a user's tokens so far at the key managers and trusted issuers at which she signs in. It reads her
// links, so call it before they are removed.
func (s step) endAccountsElsewhere(u *state.User) {
	credentials := s.CredentialsOf(u.GetTenant(), u.GetId())
	var source *state.ScimSource
	if u.GetScim() != nil {
		source = s.ScimSource(u.GetTenant(), u.GetScim().GetSource())
	}
	for _, account := range s.AccountsElsewhere(u, credentials, source) {
		s.endElsewhere(account, 0, 0)
	}
	s.endAtIssuers(u, s.KeysAtProviders(u, credentials, source))
}

// externalExpiry returns when the events of e may be deleted. Nothing bounds the life of a token without iat, so what
// an administrator ends stays ended for good. Signals and developers could fill the memory that way.
func (s step) externalExpiry(p *state.Principal, e *state.ExternalRevocation, until int64) int64 {
	end := state.RevocationExpiry(s.now/1000+state.MaxSignalLead, e.Manager.TokenLifetime())
	switch {
	case e.IsDeleted && p.Remains:
		return state.KeptForGood
	case e.IsDeleted:
		return end + deletionTime
	case !p.ByAdmin:
		return cmp.Or(until, end)
	case e.Kind == "token":
		return max(until, end)
	}
	return state.KeptForGood
}

// externalCutoff returns the issued_before of e's event. The tokens carry no event number, so only their iat tells
// that they were issued later.
func (s step) externalCutoff(e *state.ExternalRevocation, issuedBefore int64) int64 {
	if e.IsDeleted || e.Kind == "token" {
		return issuedBefore
	}
	return cmp.Or(issuedBefore, max(s.now/1000, 1))
}

// revokeExchanged revokes the tokens that were exchanged from those that e ends. They are newer than their source,
// so no issued_before applies to them.
func (s step) revokeExchanged(p *state.Principal, e *state.ExternalRevocation, until int64) (seq uint64) {
	tenants := []string{p.Tenant}
	if e.Everywhere {
		tenants = s.tenantsSeeing(e.Manager)
	}
	if e.Kind != "token" {
		until = state.KeptForGood // they may be from a time when the key manager allowed longer lifetimes
	}
	for _, issuer := range e.Manager.AllIssuers() {
		last := s.revokeMarker(tenants, issuer, state.SourceMarker(issuer, e.Kind, e.Target), until)
		seq = max(seq, last)
	}
	return seq
}

// revokeKeyManager revokes all tokens of m, wherever it is used, up to issuedBefore (Unix seconds), or up to now if that is 0.
func (s step) revokeKeyManager(m *state.KeyManager, issuedBefore int64) {
	all := &state.Principal{Tenant: m.GetTenant(), Manager: m, Kind: "keymanager", Target: outside.AllTokens, ByAdmin: true}
	s.endElsewhere(all, issuedBefore, 0)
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
