package fsm

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// putUser creates or replaces a user. The case-folded name must be unique in the tenant.
func (s step) putUser(c *command.PutUser) command.Result {
	next := c.GetUser()
	if !validIDs(next.GetTenant(), next.GetId(), next.GetKey()) || !fitsKey(next.GetEmailKey()) || !validTime(c.GetRevokeUntil()) {
		return reject(command.Invalid)
	}
	if s.Tenant(next.GetTenant()) == nil {
		return reject(command.NotFound)
	}

	old := s.User(next.GetTenant(), next.GetId())
	switch {
	case c.GetExpect() == 0 && old != nil:
		return reject(command.Exists)
	case c.GetExpect() != 0 && old == nil:
		return reject(command.NotFound)
	case old != nil && old.GetGeneration() != c.GetExpect():
		return reject(command.Stale)
	}

	owner := s.UserIDByName(next.GetTenant(), next.GetKey())
	if owner != "" && owner != next.GetId() || old == nil && s.isClient(next.GetTenant(), next.GetId()) {
		return reject(command.Conflict)
	}
	keepsSubject := old == nil && next.GetSubjectOwner() != ""
	if keepsSubject && !s.mayKeepSubject(next) {
		return reject(command.Conflict)
	}
	if verdict := s.checkScimUser(next); verdict != command.Accepted {
		return command.Result{Reject: verdict}
	}
	if verdict := s.checkFirstCredentials(c); verdict != command.Accepted {
		return command.Result{Reject: verdict}
	}

	subjects := s.subjectsOf(next.GetTenant(), next.GetId())
	next.Generation = s.index
	next.CreatedAt = s.now
	next.UpdatedAt = s.now
	if old != nil {
		next.CreatedAt = old.GetCreatedAt()
		next.SessionsAfter = old.GetSessionsAfter()
		next.SessionsHead = old.GetSessionsHead()
	} else { // a deleted user of a directory or provider comes back with the same ID
		next.SessionsHead = s.Head()
		next.SessionsAfter = s.deletedAt(next.GetTenant(), state.DeletedUser, next.GetId())
	}

	r := command.Result{Generation: s.index}
	settleAuthors(next)
	changesSource := s.joinSourceProvider(old, next)
	s.settleLinkedRoles(next, c.GetCredentials()...)
	switch wasActive := s.IsActive(old); {
	case wasActive && !s.IsActive(next) && c.GetPauseAgents():
		s.pauseAgentsOf(next.GetTenant(), next.GetId())
	case wasActive && !s.IsActive(next):
		s.stopAgentsOf(next.GetTenant(), next.GetId())
	case old.GetDisabled() && len(without(next.GetDisabledBy(), old.GetDisabledBy())) > 0 && !c.GetPauseAgents():
		s.endPauseOf(next, false)
	}

	until := c.GetRevokeUntil()
	if changesSource && until == 0 { // the caller could not know
		until = s.tokensEnd(next.GetTenant())
	}
	if old != nil && old.GetKey() != next.GetKey() {
		s.endFormerName(old.GetTenant(), old.GetKey(), 0)
	}
	if old != nil && old.GetUsername() != next.GetUsername() {
		s.stopMappedNames(old, state.AssertedName.StopMarker, 0)
	}

	disables := next.GetDisabled() && !old.GetDisabled()
	if disables && old != nil {
		s.endAccountsElsewhere(old)
	}
	losesLogins := old != nil && (disables || changesSource)
	if c.GetEndLogins() || losesLogins { // a new user may have the ID of a deleted one
		next.SessionsAfter = s.sessionsEnd(old.GetSessionsAfter(), 0)
		next.SessionsHead = s.sessionsHead(old.GetSessionsHead(), 0)
		s.endFormerTokensOf(cmp.Or(old, next), 0)
		s.stopMappedNames(cmp.Or(old, next), state.AssertedName.StopIDJAGMarker, 0)
		r.Seq = s.revokeSubjects(next.GetTenant(), subjects, until)
	}

	if keepsSubject && s.IssuerOfSubject(next.GetTenant(), next.GetId()) == "" {
		s.PutIssuerOfSubject(next.GetTenant(), next.GetId(), next.GetSubjectOwner())
	}
	s.markHeld(old, next)
	s.PutUser(old, next)
	if old.GetDisabled() && s.IsActive(next) {
		s.endPauseOf(next, true)
	}
	for _, m := range c.GetCredentials() {
		s.addCredential(m)
	}
	return r
}

// mayKeepSubject reports whether nobody else has the sub that a new user brings from her provider.
func (s step) mayKeepSubject(u *state.User) bool {
	tenant, id := u.GetTenant(), u.GetId()
	wasDeleted := s.Deletion(tenant, state.DeletedUser, id) != nil
	return !s.IsSubject(tenant, id) && s.MayKeepSubject(tenant, u.GetSubjectOwner(), s.IssuerOfSubject(tenant, id), wasDeleted)
}

// deleteUser removes a user with their credentials and consents, and revokes their tokens. Their sessions and
// refresh tokens become unusable and are removed when they expire.
func (s step) deleteUser(c *command.DeleteUser) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) || c.GetRevokeUntil() < 0 || c.GetRevokeUntil() > maxClock/1000 {
		return reject(command.Invalid)
	}
	old := s.User(c.GetTenant(), c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	if c.GetExpect() != 0 && c.GetExpect() != old.GetGeneration() {
		return reject(command.Stale)
	}
	subjects := s.subjectsOf(c.GetTenant(), c.GetId())
	s.stopAgentsOf(c.GetTenant(), c.GetId())
	credentials := s.CredentialsOf(c.GetTenant(), c.GetId())
	s.endPendingLogins(credentials...)
	s.endAccountsElsewhere(old)
	s.stopLoginAssertions(old, 0)
	s.binUser(c, old, credentials)
	s.markDeleted(old)
	s.DeleteUser(old, subjects[1:])
	s.DeleteProviderRecords(c.GetTenant(), c.GetId())
	s.DeleteCredentialsAndConsents(c.GetTenant(), c.GetId())
	s.endFormerTokensOf(old, 0)
	s.stopMappedNames(old, state.AssertedName.StopMarker, 0)
	seq := s.revokeSubjects(c.GetTenant(), subjects, c.GetRevokeUntil())
	s.noteDeletion(c.GetTenant(), state.DeletedUser, c.GetId(), &state.Deletion{})
	return command.Result{Seq: seq}
}

// subjectsOf returns all sub values of a user: the user ID, followed by the pairwise subjects.
func (s step) subjectsOf(tenant, user string) []string {
	pairwise := s.SubjectsOf(tenant, user)
	return append([]string{user}, pairwise...)
}

func (s step) revokeSubjects(tenant string, subjects []string, until int64) (seq uint64) {
	for _, subject := range subjects {
		seq = s.recordRevocation(&state.Event{
			Tenant: tenant, Kind: "subject", Target: subject, ExpiresAt: max(until, s.now/1000+state.DefaultLifetime) + state.RevocationGrace,
		})
	}
	return seq
}

// settleAuthors makes sure that a disabling has an author, and that only a disabled user has any.
func settleAuthors(u *state.User) {
	switch {
	case !u.GetDisabled():
		u.DisabledBy = nil
	case len(u.GetDisabledBy()) == 0:
		u.DisabledBy = []string{state.ByAdministrator}
	}
}
