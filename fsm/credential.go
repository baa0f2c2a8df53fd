package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Limits on a user's credentials.
const (
	maxCredentials = 32
	maxSealed      = 4 << 10
	maxPasskey     = 16 << 10
)

// maxRecoveryCodes is the maximum number of recovery codes per credential. A 64-bit mask tracks the used
// codes.
const maxRecoveryCodes = 64

func validCredential(m *state.Credential) bool {
	switch m.GetKind() {
	case state.KindTOTP, state.KindRecovery:
		if len(m.GetSealed()) == 0 || len(m.GetPublic()) != 0 {
			return false
		}
	case state.KindPasskey, state.KindExternal:
		if len(m.GetPublic()) == 0 || len(m.GetSealed()) != 0 {
			return false
		}
	default:
		return false
	}
	fits := len(m.GetName()) <= maxSessionText && len(m.GetSealed()) <= maxSealed && len(m.GetPublic()) <= maxPasskey
	return fits && validIDs(m.GetTenant(), m.GetUser(), m.GetId())
}

// putCredential adds a credential to a user. A passkey ID may belong to only one user per tenant (WebAuthn L2
// §7.1 step 22).
func (s step) putCredential(c *command.PutCredential) command.Result {
	next := c.GetCredential()
	if !validCredential(next) || !fitsKey(c.GetReplaces()) {
		return reject(command.Invalid)
	}
	if c.GetMoves() {
		return s.moveLink(c)
	}

	user := s.User(next.GetTenant(), next.GetUser())
	if user == nil {
		return reject(command.NotFound)
	}
	if user.GetDisabled() {
		return reject(command.Disabled)
	}
	if c.GetUserGeneration() != 0 && c.GetUserGeneration() != user.GetGeneration() {
		return reject(command.Stale)
	}
	if s.isCredentialTaken(next) {
		return command.Result{Reject: command.Conflict}
	}

	have := s.CredentialsOf(next.GetTenant(), next.GetUser())
	var replaced *state.Credential
	for _, m := range have {
		switch {
		case m.GetId() == next.GetId():
			return reject(command.Exists)
		case m.GetId() == c.GetReplaces():
			replaced = m
		case m.GetKind() == next.GetKind() && !m.HasUniqueID():
			return reject(command.Stale) // only one of this kind is allowed, and the caller did not know this one
		}
	}

	enrolled := slices.ContainsFunc(have, (*state.Credential).IsFactor)
	if enrolled && c.GetFirst() || !enrolled && next.GetKind() == state.KindRecovery {
		return reject(command.Stale)
	}

	if c.GetReplaces() != "" && replaced == nil {
		return reject(command.Stale)
	}
	if replaced != nil {
		if replaced.GetKind() != next.GetKind() {
			return reject(command.Conflict)
		}
	} else if len(have) >= maxCredentials {
		return reject(command.NotReady)
	}
	if r := s.consumeChallenge(next.GetTenant(), c.GetChallenge(), c.GetChallengeEndsAt()); r != command.Accepted {
		return command.Result{Reject: r}
	}

	if replaced != nil {
		s.DeleteCredential(replaced)
	}
	if !enrolled { // a restore may have brought some back
		s.dropLoneRecoveryCodes(user)
	}
	s.addCredential(next)
	s.updateLinkedRoles(user, "")
	return command.Result{Generation: s.index}
}

func (s step) addCredential(m *state.Credential) {
	m.CreatedAt = s.now
	m.UsedAt = 0
	m.Generation = s.index
	m.Confirmed = true
	s.PutCredential(m)
}

// checkFirstCredentials checks the credentials that a user is created with.
func (s step) checkFirstCredentials(c *command.PutUser) command.Reject {
	user, all := c.GetUser(), c.GetCredentials()
	if len(all) > maxCredentials || len(all) > 0 && c.GetExpect() != 0 {
		return command.Invalid
	}

	for i, m := range all {
		sameUser := m.GetTenant() == user.GetTenant() && m.GetUser() == user.GetId()
		excludes := func(other *state.Credential) bool {
			return other.GetId() == m.GetId() || other.GetKind() == m.GetKind() && !m.HasUniqueID()
		}
		if !sameUser || !validCredential(m) || slices.ContainsFunc(all[:i], excludes) {
			return command.Invalid
		}
		if s.isCredentialTaken(m) {
			return command.Conflict
		}
	}
	return command.Accepted
}

// isCredentialTaken reports whether another user has this passkey or linked account.
func (s step) isCredentialTaken(m *state.Credential) bool {
	if !m.HasUniqueID() {
		return false
	}
	owner := s.UserByPasskey(m.GetTenant(), m.GetId())
	return owner != "" && owner != m.GetUser()
}

// deleteCredential removes a credential. A linked account is a way to sign in like a password, so the user's logins end with it.
func (s step) deleteCredential(c *command.DeleteCredential) command.Result {
	old := s.findCredential(c.GetTenant(), c.GetUser(), c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	user := s.User(old.GetTenant(), old.GetUser())
	if c.GetUserGeneration() != 0 && c.GetUserGeneration() != user.GetGeneration() {
		return command.Result{Reject: command.Stale}
	}
	s.DeleteCredential(old)
	s.updateLinkedRoles(user, "")
	r := command.Result{Generation: s.index}
	if old.IsFactor() {
		s.dropLoneRecoveryCodes(user)
	}
	if old.GetKind() == state.KindExternal {
		s.endPendingLogins(old)
		end := s.tokensEnd(old.GetTenant()) + state.RevocationGrace
		r.Seq = s.revokeAll(&state.Event{Tenant: old.GetTenant(), Kind: "subject", Target: old.GetUser(), ExpiresAt: end})
	}
	return r
}

// endPendingLogins ends the logins that are under way for those of the credentials that are linked accounts. They would no longer find
// the user whose logins have ended, and get a new account.
func (s step) endPendingLogins(deleted ...*state.Credential) {
	for _, c := range deleted {
		if c.GetKind() == state.KindExternal {
			s.recordRevocation(&state.Event{
				Tenant: c.GetTenant(), Kind: state.MarkerKind, Target: state.UnlinkingMarker(c.GetId()), ExpiresAt: s.now/1000 + state.MaxLoginTime,
			})
		}
	}
}

// dropLoneRecoveryCodes deletes the recovery codes of a user who has no factor. They would stand in for her next.
func (s step) dropLoneRecoveryCodes(user *state.User) {
	have := s.CredentialsOf(user.GetTenant(), user.GetId())
	if slices.ContainsFunc(have, (*state.Credential).IsFactor) {
		return
	}
	for _, m := range have {
		if m.GetKind() == state.KindRecovery {
			s.DeleteCredential(m)
		}
	}
}

func (s step) findCredential(tenant, user, id string) *state.Credential {
	if !fitsKey(tenant, user, id) {
		return nil
	}
	return s.Credential(tenant, user, id)
}

// challengeKind labels used passkey challenges in the table of consumed one-time values.
const challengeKind = "passkey challenge"

// consumeChallenge marks a passkey challenge as used until its expiry time endsAt (WebAuthn L2 §13.4.3). It
// rejects a challenge that is expired or already used. An empty challenge is accepted and not recorded.
func (s step) consumeChallenge(tenant, challenge string, endsAt int64) command.Reject {
	if challenge == "" {
		return command.Accepted
	}
	r := s.consumeValue(&command.Consume{Tenant: tenant, ValueKind: challengeKind, Id: challenge, ExpiresAt: endsAt})
	return r.Reject
}

// useCredential records one use of a credential that the caller has verified. It rejects replays and locked
// accounts across all nodes.
func (s step) useCredential(c *command.UseCredential) command.Result {
	if len(c.GetPublic()) > maxPasskey || !fitsKey(c.GetAttempts()) {
		return reject(command.Invalid)
	}

	old := s.findCredential(c.GetTenant(), c.GetUser(), c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	user := s.User(c.GetTenant(), c.GetUser())
	if user == nil || user.GetDisabled() {
		return reject(command.Disabled)
	}

	var tried *state.Attempts
	if c.GetAttempts() != "" {
		tried = s.FailedAttempts(c.GetTenant(), c.GetUser(), c.GetAttempts())
		if tried.GetLockedUntil() > s.now {
			return reject(command.NotReady)
		}
	}

	next, refused := advanceCounter(old, c)
	if refused != command.Accepted {
		return reject(refused)
	}
	if r := s.consumeChallenge(c.GetTenant(), c.GetChallenge(), c.GetChallengeEndsAt()); r != command.Accepted {
		return command.Result{Reject: r}
	}

	if tried != nil {
		s.DeleteAttempts(c.GetTenant(), c.GetUser(), c.GetAttempts())
	}
	next.UsedAt = s.now
	next.Generation = s.index
	s.PutCredential(next)
	return command.Result{Generation: s.index}
}

// advanceCounter returns a copy of the credential with its counter updated for one more use. It rejects a
// replayed code or counter.
func advanceCounter(old *state.Credential, c *command.UseCredential) (*state.Credential, command.Reject) {
	next := cloneOf(old)
	switch old.GetKind() {
	case state.KindTOTP:
		if c.GetCounter() <= old.GetCounter() {
			return nil, command.AlreadyUsed
		}
		next.Counter = c.GetCounter()
	case state.KindRecovery:
		if c.GetCounter() >= maxRecoveryCodes {
			return nil, command.Invalid
		}
		bit := uint64(1) << c.GetCounter()
		if old.GetCounter()&bit != 0 {
			return nil, command.AlreadyUsed
		}
		next.Counter = old.GetCounter() | bit
	case state.KindPasskey:
		if len(c.GetPublic()) == 0 {
			return nil, command.Invalid
		}
		if (c.GetCounter() != 0 || old.GetCounter() != 0) && c.GetCounter() <= old.GetCounter() {
			return nil, command.AlreadyUsed
		}
		next.Counter = c.GetCounter()
		next.Public = c.GetPublic()
	}
	return next, command.Accepted
}
