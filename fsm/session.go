package fsm

import (
	"bytes"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// endLimit limits the refresh token families that one command revokes.
const endLimit = 256

// Limits on a session's text fields (bytes) and amr values (count).
const (
	maxSessionText = 512
	maxAMR         = 16
)

func validSession(m *state.Session) bool {
	validSizes := len(m.GetSecret()) == 32 && len(m.GetAmr()) <= maxAMR
	if !validIDs(m.GetTenant(), m.GetId(), m.GetUser()) || !validSizes || !validEnd(m.GetExpiresAt()) {
		return false
	}
	texts := append([]string{
		m.GetAcr(), m.GetUserAgent(), m.GetAddress(), m.GetIdentityProvider(), m.GetProviderSubject(),
		m.GetProviderSession(), m.GetProviderName(), m.GetProviderLogin(),
	}, m.GetAmr()...)
	return !slices.ContainsFunc(texts, func(text string) bool { return len(text) > maxSessionText })
}

// putSession creates a login session, or replaces its secret after a repeated login. It fails if the user
// record has changed since the login. A new session is always dated after the last revocation of the user's
// sessions. Otherwise a revocation in the same millisecond would end the new session too.
func (s step) putSession(c *command.PutSession) command.Result {
	next := c.GetSession()
	if !validSession(next) {
		return reject(command.Invalid)
	}
	if s.hasExpired(next.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}

	user := s.User(next.GetTenant(), next.GetUser())
	old := s.Session(next.GetTenant(), next.GetId())
	if old != nil && bytes.Equal(old.GetSecret(), next.GetSecret()) && old.GetUser() == next.GetUser() {
		return command.Result{Generation: old.GetGeneration()} // a retry of the same proposal
	}

	tenant := s.Tenant(next.GetTenant())
	switch {
	case tenant == nil, user == nil, c.GetExpect() != 0 && old == nil:
		return reject(command.NotFound)
	case tenant.GetDisabled() || user.GetDisabled() || s.hasEnded(user, next.GetIdentityProvider()):
		return reject(command.Disabled)
	case user.GetGeneration() != c.GetUserGeneration(), s.HasSignedOut(next.GetTenant(), c.GetPending()):
		return reject(command.Stale)
	case c.GetExpect() == 0 && old != nil:
		return reject(command.Exists)
	case old != nil && old.GetUser() != next.GetUser():
		return reject(command.Conflict)
	case old == nil: // a new session
	case old.GetGeneration() != c.GetExpect() || s.HasSessionEnded(old, user) || s.hasExpired(old.GetExpiresAt()):
		return reject(command.Stale)
	}
	if !s.joinProviderLogin(next) {
		return command.Result{Reject: command.Stale}
	}

	next.CreatedAt = max(s.now, s.SessionsAfter(user)+1)
	next.Generation = s.index
	next.Head = s.Head()
	if old != nil {
		next.CreatedAt = old.GetCreatedAt()
		next.Applications = old.GetApplications()
		next.ExpiresAt = min(next.GetExpiresAt(), old.GetExpiresAt()) // never extend the expiry time
	}
	s.PutSession(old, next)
	return command.Result{Generation: s.index}
}

// recordRefresh counts a refresh as a use of its session, which may be nil.
func (s step) recordRefresh(session *state.Session) {
	t := s.Tenant(session.GetTenant())
	now := s.now / 1000
	if session == nil || !t.IsUseDue(session.GetRefreshedAt(), now) {
		return
	}
	if now-session.GetRefreshedAt() > t.SessionIdle() {
		session.RefreshedSince = now
	}
	session.RefreshedAt = now
	s.PutSession(session, session)
}

// hasLoginEnded reports whether c is a user's change to her own account, and her login has ended since a node checked it.
// Otherwise a thief could add a passkey after an administrator has ended his session and looked at the account.
func (s step) hasLoginEnded(c command.Command) bool {
	own, ok := c.(interface{ GetLogin() *command.Login })
	if !ok || own.GetLogin() == nil {
		return false
	}
	l := own.GetLogin()
	if !fitsKey(l.GetTenant(), l.GetUser(), l.GetSession(), l.GetProviderLogin()) {
		return true
	}

	tenant := s.Tenant(l.GetTenant())
	user := s.User(l.GetTenant(), l.GetUser())
	if user == nil || user.GetDisabled() || tenant.GetDisabled() {
		return true
	}

	if l.GetSession() != "" {
		session := s.Session(l.GetTenant(), l.GetSession())
		return session == nil || s.HasSessionEnded(session, user)
	}
	if l.GetProviderLogin() != "" {
		if at := s.ProviderLogin(l.GetTenant(), l.GetUser(), l.GetProviderLogin()); at == nil || at.GetSignedOut() {
			return true
		}
	}

	origin := &state.Origin{Store: s.IdentitySourceOf(user), Provider: l.GetProvider()}
	return s.HasEnded(l.GetTenant(), origin, l.GetHead()) ||
		s.HasSignedOut(l.GetTenant(), l.GetPending()) ||
		s.HaveLoginsEnded(user, l.GetHead())
}

// joinSession records that a session has signed in to a SAML service provider with a NameID. The provider may keep a
// session for each NameID, so the earlier ones stay. None is ever dropped, because a logout would miss it.
func (s step) joinSession(c *command.JoinSession) command.Result {
	a := c.GetApplication()
	if !validIDs(c.GetTenant(), c.GetId(), a.GetEntityId()) || len(a.GetName()) > maxSessionText || len(a.GetFormat()) > maxSessionText {
		return reject(command.Invalid)
	}
	session := s.Session(c.GetTenant(), c.GetId())
	if session == nil || s.hasExpired(session.GetExpiresAt()) {
		return reject(command.NotFound)
	}
	switch {
	case session.HasJoined(a):
		return command.Result{}
	case len(session.GetApplications()) >= state.MaxSessionApplications:
		return reject(command.NotReady)
	}
	session.Applications = append(session.Applications, a)
	s.PutSession(session, session)
	return command.Result{}
}

// endSession deletes a session and revokes the tokens that came from it, except those of grants with
// offline_access. One command deletes at most endLimit refresh token families. If more remain, it signals that
// by setting Result.Generation to 1, and the caller must send the command again.
func (s step) endSession(c *command.EndSession) command.Result {
	if c.GetTenant() == "" || c.GetId() == "" || !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	session := s.Session(c.GetTenant(), c.GetId())
	var r command.Result
	if session != nil {
		r.Seq = s.revokeSession(session)
		s.DeleteSession(session)
	}
	for i, id := range s.FamiliesOfSession(c.GetTenant(), c.GetId(), endLimit+1) {
		if i == endLimit {
			r.Generation = 1
			break
		}
		f := s.RefreshFamily(c.GetTenant(), id)
		if f == nil || f.GetOffline() {
			s.DetachFamily(c.GetTenant(), c.GetId(), id)
			continue
		}
		r.Seq = s.endGrant(c.GetTenant(), f.GetAuthorization().GetClientId(), id)
	}
	return r
}
