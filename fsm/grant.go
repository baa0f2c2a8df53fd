package fsm

import (
	"bytes"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// checkGenerations checks that the tenant, client, user, issuer and consent of a grant still have the
// versions recorded in d. It returns the tenant and the client. After a change it returns command.Stale, and
// the grant must be validated again.
func (s step) checkGenerations(a *state.Authorization, d *command.Decided) (*state.Tenant, *state.Client, command.Reject) {
	tenant := s.Tenant(a.GetTenant())
	if tenant == nil {
		return nil, nil, command.NotFound
	}
	client := s.Client(a.GetTenant(), a.GetClientId())
	if client == nil {
		return nil, nil, command.NotFound
	}

	if tenant.GetDisabled() || client.GetDisabled() {
		return nil, nil, command.Disabled
	}
	if tenant.GetGeneration() != d.GetTenant() || client.GetGeneration() != d.GetClient() {
		return nil, nil, command.Stale
	}

	if d.GetUser() != 0 {
		user := s.User(a.GetTenant(), a.GetUser())
		if user.GetDisabled() || user.GetGeneration() != d.GetUser() {
			return nil, nil, command.Stale
		}
	}
	if d.GetIssuer() != 0 && !s.isIssuerUnchanged(a, d.GetIssuer()) {
		return nil, nil, command.Stale
	}
	if d.GetConsent() != 0 {
		consent := s.Consent(a.GetTenant(), a.GetUser(), a.GetClientId())
		if consent.GetGeneration() != d.GetConsent() {
			return nil, nil, command.Stale
		}
	}
	return tenant, client, command.Accepted
}

// sessionOf returns a grant's login session, or nil.
func (s step) sessionOf(a *state.Authorization) *state.Session {
	if a.GetSession() == "" {
		return nil
	}
	return s.Session(a.GetTenant(), a.GetSession())
}

// isLiveSession reports whether session, which is the result of sessionOf, exists and has not expired. It returns true for grants
// without a session. It does not detect sessions ended by a change to the user, such as a new password; call checkGenerations for that.
func (s step) isLiveSession(a *state.Authorization, session *state.Session) bool {
	return a.GetSession() == "" || session != nil && session.GetUser() == a.GetUser() && !s.hasExpired(session.GetExpiresAt())
}

// validAuthorization reports whether an authorization has its required IDs and all its IDs fit in storage
// keys.
func validAuthorization(a *state.Authorization) bool {
	return a.GetTenant() != "" && a.GetClientId() != "" && a.GetGrant() != "" &&
		fitsKey(a.GetTenant(), a.GetClientId(), a.GetUser(), a.GetSession(), a.GetGrant(), a.GetSector(), a.GetSubject(), a.GetProviderLogin())
}

// redeemGrant atomically consumes a one-time value, such as an authorization code, and stores the grant (I3).
// Reuse can revoke the tokens from the first use (RFC 6749 §4.1.2). The rejection then carries the
// revocation's sequence number.
func (s step) redeemGrant(c *command.Redeem) command.Result {
	a, f := c.GetAuthorization(), c.GetFamily()
	if !validAuthorization(a) || !fitsKey(c.GetValueKind(), c.GetValueId()) {
		return reject(command.Invalid)
	}
	validFamily := f.GetId() == a.GetGrant() && len(f.GetHash()) == 32 && f.GetAuthorization() == nil
	if f != nil && !validFamily {
		return reject(command.Invalid)
	}

	if c.GetValueKind() != "" {
		if s.hasExpired(c.GetValueExpiresAt()) {
			return reject(command.AlreadyExpired)
		}
		old := s.ConsumedValue(a.GetTenant(), c.GetValueKind(), c.GetValueId())
		if old != nil {
			return s.handleReuse(c, old)
		}
	}

	tenant, client, verdict := s.checkGenerations(a, c.GetDecided())
	if verdict != command.Accepted {
		return command.Result{Reject: verdict}
	}
	session := s.sessionOf(a)
	if !f.GetOffline() && !s.isLiveSession(a, session) {
		return command.Result{Reject: command.Stale}
	}
	if a.GetSector() != "" { // the loss of a role has ended only the tokens of those subjects that were on record
		marker := state.AnyNeed.MarkerOf(a.GetUser())
		if _, hasLost := s.IsRevoked(a.GetTenant(), "", state.MarkerKind, marker, c.GetDecided().GetHead(), 0); hasLost {
			return reject(command.Stale)
		}
	}

	if f != nil && s.wasEndedSince(c.GetDecided().GetHead(), a, client) {
		return reject(command.Stale)
	}
	if f != nil && s.hasExpired(f.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	if s.isNewSubjectOfClient(a) {
		return command.Result{Reject: command.Conflict}
	}
	if !s.extendProviderLogin(a, f) {
		return command.Result{Reject: command.Stale}
	}

	if c.GetValueKind() != "" {
		s.PutConsumed(a.GetTenant(), c.GetValueKind(), c.GetValueId(), &state.Consumed{
			ExpiresAt: c.GetValueExpiresAt(), Proposal: s.key[:],
		})
	}
	if session != nil && (c.GetListsClientBlindly() || !s.HasSessionClient(a.GetTenant(), a.GetSession(), a.GetClientId())) {
		s.PutSessionClient(a.GetTenant(), a.GetSession(), a.GetClientId())
	}
	if a.GetSector() != "" {
		s.PutSector(a.GetTenant(), a.GetUser(), a.GetSector(), a.GetSubject())
	}

	if f != nil {
		old := s.RefreshFamily(a.GetTenant(), f.GetId())
		if old != nil && bytes.Equal(old.GetHash(), f.GetHash()) {
			return command.Result{Generation: old.GetGeneration()} // a retry of the same proposal
		}
		if old != nil {
			return reject(command.Exists)
		}

		f.Authorization = a
		f.Number = 1
		f.CreatedAt = s.now
		f.Generation = s.index
		s.PutFamily(nil, f)
		s.raiseLongestLifetime(tenant, client, f)
		s.addToLease(f)
	}
	return command.Result{Generation: s.index}
}

// wasEndedSince reports whether a revocation after the event number head covers a grant. That could not know of the grant's
// refresh token, which may outlive it.
func (s step) wasEndedSince(head uint64, a *state.Authorization, client *state.Client) bool {
	if head >= s.Head() {
		return false
	}
	revoked := func(kind, target string) bool {
		if target == "" || !fitsKey(target) {
			return false
		}
		_, found := s.IsRevoked(a.GetTenant(), "", kind, target, head, s.now/1000)
		return found
	}

	user := s.User(a.GetTenant(), a.GetUser())
	origin := state.Origin{
		Store: s.IdentitySourceOf(user), Provider: a.GetProvider(), Consent: state.ConsentMarker(a.GetUser(), a.GetClientId()),
		Markers: []string{a.GetGrant()},
	}
	for kind, target := range origin.Targets {
		if revoked(kind, target) {
			return true
		}
	}

	return slices.ContainsFunc([][2]string{
		{"client", a.GetClientId()}, {"subject", a.GetSubject()}, {"application", client.GetApplication()},
		{"root", a.GetRoot()}, {"keymanager", state.ResidentKeyManager},
	}, func(target [2]string) bool { return revoked(target[0], target[1]) })
}

// handleReuse handles an attempt to redeem a one-time value, such as an authorization code, that was already
// used. A retry of the command that first used it succeeds. Any other attempt is rejected, and also revokes
// the grant if c.RevokeOnReuse is set.
func (s step) handleReuse(c *command.Redeem, old *state.Consumed) command.Result {
	if bytes.Equal(old.GetProposal(), s.key[:]) {
		return command.Result{}
	}
	if !c.GetRevokeOnReuse() {
		return reject(command.AlreadyUsed)
	}
	a := c.GetAuthorization()
	seq := s.endGrant(a.GetTenant(), a.GetClientId(), a.GetGrant())
	return command.Result{Reject: command.AlreadyUsed, Seq: seq}
}

// raiseLongestLifetime records the lifetime of the refresh tokens in f if it is the client's longest so far.
// A revocation of the client is stored for that long, so no token outlives the revocation.
func (s step) raiseLongestLifetime(tenant *state.Tenant, client *state.Client, f *state.RefreshFamily) {
	lifetime := f.GetExpiresAt() - s.now/1000
	if lifetime <= state.LongestLifetime(tenant, client) {
		return
	}
	client = cloneOf(client)
	client.LongestLifetime = lifetime
	s.PutClient(client)
}

// rotateRefresh replaces a refresh token with a new one. Reusing an old token revokes the whole family (RFC
// 9700 §4.14.2). During a grace period, reusing the previous token only returns command.InGrace. A provisional
// command leaves the verdict on an old token to its node, and returns command.Conflict.
func (s step) rotateRefresh(c *command.RotateRefresh) command.Result {
	validHashes := len(c.GetPresented()) == 32 && len(c.GetNext()) == 32
	validTimes := c.GetGrace() >= 0 && c.GetGrace() <= 1000*maxLifetime && validTime(c.GetExpiresAt())
	if !fitsKey(c.GetTenant(), c.GetFamily()) || !validHashes || !validTimes {
		return reject(command.Invalid)
	}

	f := s.RefreshFamily(c.GetTenant(), c.GetFamily())
	if f == nil {
		return reject(command.NotFound)
	}
	if s.hasExpired(f.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}

	a := f.GetAuthorization()
	switch {
	case bytes.Equal(f.GetHash(), c.GetPresented()):
	case bytes.Equal(f.GetHash(), c.GetNext()) && bytes.Equal(f.GetPrevious(), c.GetPresented()):
		return command.Result{Generation: f.GetGeneration()} // a retry of the same proposal
	case c.GetProvisional():
		return reject(command.Conflict)
	case bytes.Equal(f.GetPrevious(), c.GetPresented()) && s.now < f.GetGraceUntil():
		return reject(command.InGrace)
	default:
		seq := s.endGrant(a.GetTenant(), a.GetClientId(), f.GetId())
		return command.Result{Reject: command.AlreadyUsed, Seq: seq}
	}

	_, _, verdict := s.checkGenerations(a, c.GetDecided())
	if verdict != command.Accepted {
		return command.Result{Reject: verdict}
	}
	offline := f.GetOffline() && !c.GetBySession()
	var session *state.Session
	if !offline {
		if session = s.sessionOf(a); !s.isLiveSession(a, session) {
			return command.Result{Reject: command.Stale}
		}
	}

	oldExpiry := f.GetExpiresAt()
	f.ExpiresAt = c.GetExpiresAt()
	if f.GetEndsAt() != 0 {
		f.ExpiresAt = min(f.GetExpiresAt(), f.GetEndsAt())
	}
	if s.hasExpired(f.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	if c.GetProvisional() && s.now < f.GetGraceUntil() {
		s.KeepPreviousToken(f)
	}

	f.Offline = offline
	f.Number++
	f.Previous = f.GetHash()
	f.Hash = c.GetNext()
	f.Successor = c.GetSuccessor()
	f.GraceUntil = s.now + c.GetGrace()
	f.Unconfirmed = c.GetProvisional()
	f.ConfirmedBy = nil
	f.Generation = s.index
	switch {
	case c.GetGrace() != 0:
	case c.GetProvisional():
		f.GraceUntil = 0 // the successor stays until it is confirmed
	default:
		f.Successor = nil
	}

	s.UpdateFamily(f, oldExpiry)
	s.recordRefresh(session)
	return command.Result{Generation: s.index}
}

// confirmRefresh records that the current token of a family is handed out. It returns command.AlreadyUsed if
// another request has confirmed or used that token.
func (s step) confirmRefresh(c *command.ConfirmRefresh) command.Result {
	if !fitsKey(c.GetTenant(), c.GetFamily()) || c.GetGrace() < 0 || c.GetGrace() > 1000*maxLifetime {
		return reject(command.Invalid)
	}
	f := s.RefreshFamily(c.GetTenant(), c.GetFamily())
	switch {
	case f == nil:
		return reject(command.NotFound)
	case bytes.Equal(f.GetConfirmedBy(), s.key[:]):
		return command.Result{} // a retry of the same proposal
	case f.GetNumber() != c.GetNumber() || !f.GetUnconfirmed():
		return reject(command.AlreadyUsed)
	}
	f.Unconfirmed = false
	f.ConfirmedBy = bytes.Clone(s.key[:])
	if c.GetGrace() != 0 {
		f.GraceUntil = s.now + c.GetGrace()
	}
	if f.GetGraceUntil() == 0 {
		f.Successor = nil
	}
	s.PutFamily(f, f) // its expiry and indexes stay
	return command.Result{}
}

// endGrantCommand validates an EndGrant command, deletes the grant's refresh token family and revokes its
// tokens.
func (s step) endGrantCommand(c *command.EndGrant) command.Result {
	if !validIDs(c.GetTenant(), c.GetGrant(), c.GetClientId()) {
		return reject(command.Invalid)
	}
	seq := s.endGrant(c.GetTenant(), c.GetClientId(), c.GetGrant())
	return command.Result{Seq: seq}
}

// endGrant deletes a grant's refresh token family, if any, and revokes all tokens of the grant. The
// revocation lasts until the last of them has expired. seq is the sequence number of the revocation
// event.
func (s step) endGrant(tenant, client, grant string) (seq uint64) {
	f := s.RefreshFamily(tenant, grant)
	if f != nil {
		s.DeleteFamily(f)
	}
	t := s.Tenant(tenant)
	c := s.Client(tenant, client)
	lifetime := state.LongestAccessLifetime(t, c)
	return s.recordRevocation(&state.Event{
		Tenant: tenant, Kind: "grant", Target: grant, ExpiresAt: state.RevocationExpiry(s.now/1000, lifetime),
	})
}
