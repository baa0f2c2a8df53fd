package fsm

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// The tokens of a former server count as the tenant's own. Nothing bounds their life but former_keys_until, so the
// rules in this file keep revocations until then (ADR 33).

// maxFormerKeys is the size limit of former_keys in bytes.
const maxFormerKeys = 16 << 10

// trackSwitchOver updates what follows from the former keys of next, which replaces old. old may be nil.
func (s step) trackSwitchOver(old, next *state.Tenant) {
	was, until, now := old.GetSwitchOver(), next.GetSettings().GetFormerKeysUntil(), s.now/1000
	if next.SwitchOver = was; until <= max(was.GetUntil(), now) {
		return
	}
	next.SwitchOver = &state.SwitchOver{Head: was.GetHead(), Until: until, TokensAfter: was.GetTokensAfter()}
	if now >= state.RevocationExpiry(was.GetUntil(), 0) { // the first one, or the revocations of the last may be gone
		next.SwitchOver.Head = s.Head()
		next.SwitchOver.TokensAfter = was.GetUntil()
	}
	for _, e := range must(s.RevocationsIn(outside.Namespace{Tenant: next.GetId()})) {
		if !reachesFormerTokens(e) || e.GetExpiresAt() >= state.RevocationExpiry(until, 0) {
			continue
		}
		// Gateways need no new event, because they ask a node about such a token again and again. A new number would also
		// revoke the tokens that were issued here since.
		s.ProlongRevocation(e, state.RevocationExpiry(until, 0))
	}
}

// reachesFormerTokens reports whether e may cover a former server's token and could expire before it. The revocation
// of a single token lasts until its exp.
func reachesFormerTokens(e *state.Event) bool {
	switch e.GetKind() {
	case "client", "subject", "application", "keymanager", state.MarkerKind:
		return e.GetIssuer() == "" && e.GetExpiresAt() != 0
	}
	return false
}

// outlastSwitchOver makes the revocation e last as long as a former server's tokens count.
func (s step) outlastSwitchOver(e *state.Event) {
	t := s.Tenant(e.GetTenant())
	end := state.RevocationExpiry(t.GetSwitchOver().GetUntil(), 0)
	if end <= s.now/1000 || !reachesFormerTokens(e) {
		return
	}
	e.ExpiresAt = max(e.GetExpiresAt(), end)
}

// endFormerTokensOf ends the tokens of a former server that may be the user's, but do not name her ID: those that
// name nobody who is known here, and those with her name, which may go to somebody else. Nor can its refresh tokens be
// traded for ours any longer.
func (s step) endFormerTokensOf(user *state.User, issuedBefore int64) {
	s.endFormerName(user.GetTenant(), "", issuedBefore)
	s.endFormerName(user.GetTenant(), user.GetKey(), issuedBefore)
	s.stopLoginAssertions(user, issuedBefore)
}

func (s step) endFormerName(tenant, name string, issuedBefore int64) {
	s.endFormerMarker(tenant, state.FormerNameMarker(name), issuedBefore)
}

func (s step) endFormerMarker(tenant, marker string, issuedBefore int64) {
	t := s.Tenant(tenant)
	if end := state.RevocationExpiry(t.GetSwitchOver().GetUntil(), 0); end > s.now/1000 {
		s.mergeRevocation(&state.Event{Tenant: tenant, Kind: state.MarkerKind, Target: marker, IssuedBefore: issuedBefore, ExpiresAt: end})
	}
}
