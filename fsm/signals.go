package fsm

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// This file holds the rules by which key managers and identity providers end access (ADR 33).

const (
	// loginMargin is how long a provider login is kept beyond its sessions, in seconds.
	loginMargin = 12 * 3600
	// claimTime is how long a node has a provider's refresh token to itself, in milliseconds.
	claimTime        = 30_000
	maxLoginSessions = 16
	maxSignalRecord  = 64 << 10 // bytes
)

func (s step) putProviderLogin(c *command.PutProviderLogin) command.Result {
	l := c.GetLogin()
	if !validIDs(l.GetTenant(), l.GetUser(), l.GetId(), l.GetProvider(), l.GetSubject()) || proto.Size(c) > maxSignalRecord {
		return reject(command.Invalid)
	}

	user := s.User(l.GetTenant(), l.GetUser())
	existing := s.ProviderLogin(l.GetTenant(), l.GetUser(), l.GetId())
	old := s.ProviderAccount(l.GetTenant(), l.GetUser(), l.GetProvider(), l.GetSubject())
	switch {
	case user == nil || user.GetDisabled():
		return reject(command.Disabled)
	case existing != nil:
		return reject(command.Exists)
	case old.Outdates(c.GetAnswer(), c.GetBegan(), s.index):
		return reject(command.Stale)
	}

	s.ReplaceProviderAccount(old, &state.ProviderAccount{
		Tenant: l.GetTenant(), User: l.GetUser(), Provider: l.GetProvider(), Subject: l.GetSubject(),
		ExternalId: c.GetExternalId(), Email: c.GetEmail(), KnownAt: max(old.GetKnownAt(), l.GetIssuedAt()),
		Answer: c.GetAnswer(), AnsweredAt: s.index,
	})

	l.Sessions = nil
	l.Clients = nil
	tenant := s.Tenant(l.GetTenant())
	l.CheckedAt = s.now
	l.ExpiresAt = s.now/1000 + tenant.SessionLifetime() + loginMargin
	s.PutProviderLogin(l)
	return command.Result{}
}

// joinProviderLogin adds a session to the login that it comes from, if any. It reports false if that has ended.
func (s step) joinProviderLogin(session *state.Session) bool {
	if session.GetProviderLogin() == "" {
		return true
	}
	l := s.ProviderLogin(session.GetTenant(), session.GetUser(), session.GetProviderLogin())
	if l == nil || l.GetSignedOut() || len(l.GetSessions()) >= maxLoginSessions {
		return false
	}
	if !slices.Contains(l.GetSessions(), session.GetId()) {
		l.Sessions = append(l.Sessions, session.GetId())
		if session.GetExpiresAt() >= l.GetExpiresAt() { // the tenant's setting has changed in between
			l.ExpiresAt = min(session.GetExpiresAt()+loginMargin, maxClock/1000)
		}
		s.PutProviderLogin(l)
	}
	return true
}

// extendProviderLogin keeps the login that a new grant comes from, if any, until the grant's last token has expired.
// f may be nil. It reports false if the login has ended.
func (s step) extendProviderLogin(a *state.Authorization, f *state.RefreshFamily) bool {
	if a.GetProviderLogin() == "" {
		return true
	}
	l := s.ProviderLogin(a.GetTenant(), a.GetUser(), a.GetProviderLogin())
	if l == nil {
		return false
	}
	tenant := s.Tenant(a.GetTenant())
	refreshesFor := tenant.LongestSessionLifetime()
	if f != nil && (f.GetOffline() || a.GetSession() == "") {
		refreshesFor = min(cmp.Or(f.GetEndsAt(), maxClock), maxClock/1000) - s.now/1000
	}
	l.ExpiresAt = max(l.GetExpiresAt(), s.accessEnd(a.GetTenant(), a.GetClientId())+refreshesFor)
	if !slices.Contains(l.GetClients(), a.GetClientId()) {
		l.Clients = append(l.Clients, a.GetClientId())
	}
	s.PutProviderLogin(l)
	return true
}

// endProviderLogin deletes no refresh tokens: they fail at their next use, because their login is gone.
func (s step) endProviderLogin(c *command.EndProviderLogin) (r command.Result) {
	if !validIDs(c.GetTenant(), c.GetUser(), c.GetId()) {
		return reject(command.Invalid)
	}
	l := s.ProviderLogin(c.GetTenant(), c.GetUser(), c.GetId())
	switch {
	case l == nil:
		return r
	case len(l.GetSessions()) > int(c.GetEndedSessions()):
		return reject(command.Stale)
	case !c.GetOffline():
		l.SignedOut = true
		s.PutProviderLogin(l)
		return r
	}
	s.DeleteProviderLogin(l)
	if len(l.GetClients()) > 0 {
		r.Seq = s.recordRevocation(&state.Event{
			Tenant: l.GetTenant(), Kind: state.MarkerKind, Target: state.LoginMarker(l.GetId()),
			ExpiresAt: s.accessEnd(l.GetTenant(), l.GetClients()...),
		})
	}
	return r
}

// recheckProviderLogin returns command.Conflict for a claim while another node has one.
func (s step) recheckProviderLogin(c *command.RecheckProviderLogin) command.Result {
	if !validIDs(c.GetTenant(), c.GetUser(), c.GetId()) || proto.Size(c) > maxSignalRecord {
		return reject(command.Invalid)
	}
	l := s.ProviderLogin(c.GetTenant(), c.GetUser(), c.GetId())
	switch {
	case l == nil:
		return command.Result{Reject: command.NotFound}
	case l.GetRound() != c.GetRound():
		return reject(command.Stale)
	case c.GetClaim() && s.now < l.GetClaimedUntil():
		return reject(command.Conflict)
	case c.GetClaim():
		l.ClaimedUntil = s.now + claimTime
	case c.GetConfirm():
		l.CheckedAt = s.now
		l.ClaimedUntil = 0
		l.RefreshUntil = c.GetRefreshUntil()
		s.updateLinkedRoles(s.User(l.GetTenant(), l.GetUser()), l.GetProvider())
	default:
		l.ClaimedUntil = s.now
	}
	l.RefreshToken = cmp.Or(c.GetRefreshToken(), l.GetRefreshToken()) // the provider has replaced it, whatever has failed since
	if c.GetDropToken() {
		l.RefreshToken = ""
	}
	l.Claims = cmp.Or(c.GetClaims(), l.GetClaims())
	l.Renewed = c.GetRenewed()
	l.Round++
	s.PutProviderLogin(l)
	return command.Result{}
}

// switchProviderAccount changes the user by PutUser, so that all of hers ends as it does when an administrator or
// SCIM disables her. A provider lifts only its own disabling, and only once it has enabled all her accounts.
func (s step) switchProviderAccount(c *command.SwitchProviderAccount) (r command.Result) {
	if !validIDs(c.GetTenant(), c.GetUser(), c.GetProvider(), c.GetSubject()) {
		return reject(command.Invalid)
	}

	user := s.User(c.GetTenant(), c.GetUser())
	old := s.ProviderAccount(c.GetTenant(), c.GetUser(), c.GetProvider(), c.GetSubject())
	all := s.ProviderAccounts(c.GetTenant(), c.GetUser(), c.GetProvider())
	if user == nil || c.GetAt() < old.GetKnownAt() {
		return r
	}

	author := state.ByProvider + c.GetProvider()
	wasDisabled := user.IsDisabledBy(author)
	if c.GetUntilLogin() && wasDisabled && !old.GetUntilLogin() {
		return r // only an event undoes an event
	}

	account := &state.ProviderAccount{
		Tenant: c.GetTenant(), User: c.GetUser(), Provider: c.GetProvider(), Subject: c.GetSubject(),
		ExternalId: cmp.Or(old.GetExternalId(), c.GetSubject()), Email: old.GetEmail(), KnownAt: c.GetAt(), Disabled: c.GetDisabled(),
		Answer: old.GetAnswer(), AnsweredAt: old.GetAnsweredAt(),
	}
	otherDisabled := func(a *state.ProviderAccount) bool { return a.GetDisabled() && a.GetSubject() != c.GetSubject() }
	if disabled := c.GetDisabled() || wasDisabled && slices.ContainsFunc(all, otherDisabled); disabled != wasDisabled {
		next := cloneOf(user)
		next.SetDisabledBy(author, disabled)
		put := &command.PutUser{User: next, Expect: user.GetGeneration(), RevokeUntil: c.GetRevokeUntil(), PauseAgents: c.GetPauseAgents()}
		if r = s.runSteps(put); r.Reject != command.Accepted {
			return r
		}
	}

	account.Pauses = c.GetDisabled() && c.GetPauseAgents()
	if old.GetPauses() && c.GetDisabled() && !account.GetPauses() { // an event is more than a refusal's words
		s.endPauseOf(user, false)
	}
	account.UntilLogin = c.GetDisabled() && c.GetUntilLogin()
	s.ReplaceProviderAccount(old, account)
	return r
}

func (s step) putSignalStream(c *command.PutSignalStream) command.Result {
	next := c.GetStream()
	if !validIDs(next.GetTenant(), next.GetSource()) || proto.Size(next) > maxSignalRecord {
		return reject(command.Invalid)
	}
	old := s.SignalStream(next.GetTenant(), next.GetSource())
	next.VerifiedAt = old.GetVerifiedAt()
	next.LastEventAt = old.GetLastEventAt()
	if old.GetId() != next.GetId() {
		next.VerifiedAt = 0
	}
	s.PutSignalStream(next)
	return command.Result{}
}

func (s step) recordSignal(c *command.RecordSignal) command.Result {
	if !validIDs(c.GetTenant(), c.GetId()) || !fitsKey(c.GetSource()) || !validEnd(c.GetExpiresAt()) {
		return reject(command.Invalid)
	}
	s.PutConsumed(c.GetTenant(), state.SignalKind, c.GetId(), &state.Consumed{ExpiresAt: c.GetExpiresAt()})
	stream := s.SignalStream(c.GetTenant(), c.GetSource())
	switch {
	case stream == nil:
		return command.Result{}
	case c.GetVerifies():
		stream.VerifiedAt = s.now / 1000
	default:
		stream.LastEventAt = s.now / 1000
	}
	s.PutSignalStream(stream)
	return command.Result{}
}
