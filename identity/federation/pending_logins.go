package federation

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/outside"
)

// A logout ends the sessions that it finds. This file makes it end the logins that are still under way too.

// recordLogout keeps the logins that s is about from getting a session. It returns a view with all that have got one before.
// With keys, it is about the logins that have one of these terms of identity.ExternalUser.SCIMTerms instead.
func (l *Broker) recordLogout(ctx context.Context, p *state.IdentityProvider, s Signal, keys ...string) (*state.View, error) {
	v, err := l.cfg.View(ctx, state.Local)
	if err != nil {
		return nil, err
	}

	record := func(marker string, issuedBefore, stopsUntil int64) error {
		c := &command.Revoke{
			Tenant: p.GetTenant(), TargetKind: state.MarkerKind, Target: marker, IssuedBefore: issuedBefore,
			Signalled: true, ExpiresAt: l.nowSeconds(v) + state.MaxLoginTime,
		}
		if p.TakesAssertions() {
			c.StopsLoginsUntil = stopsUntil
		}
		return l.cfg.Propose.Commit(ctx, c)
	}

	// A login assertion may stand for a login of any age, so what ends all of a person's stays on record: that is one row for her. The
	// logout of one browser says nothing about the login of her phone.
	sessionUntil, personUntil := l.nowSeconds(v)+v.LongestTenantLifetime(p.GetTenant()), int64(state.KeptForGood)
	if s.Session != "" && s.Effect == EndSessions {
		personUntil = 0
	}

	markers := keyMarkers(p.GetId(), keys, s.Session != "")
	if len(keys) == 0 {
		markers = personMarkers(p.GetId(), s.Subject, s.Email, s.Session != "")
		if s.Session != "" {
			marker := state.LogoutMarker(p.GetId(), state.NameSession, s.Session)
			if err := record(marker, s.At+providerClockSkew, sessionUntil); err != nil {
				return nil, err
			}
		}
	}
	for _, marker := range markers {
		if err := record(marker, s.At, personUntil); err != nil {
			return nil, err
		}
	}

	return l.cfg.View(ctx, state.Local)
}

// personMarkers returns a marker for each name of a person. With onlyWithoutSession, they stand for those of her logins that name no
// session, which a logout of any session may be about; see Signal.covers.
func personMarkers(provider, subject, email string, onlyWithoutSession bool) (markers []string) {
	for _, name := range [...][2]string{{state.NameSubject, subject}, {state.NameEmail, strings.ToLower(email)}} {
		if onlyWithoutSession {
			name[0] += " without session"
		}
		if name[1] != "" {
			markers = append(markers, state.LogoutMarker(provider, name[0], name[1]))
		}
	}
	return markers
}

// keyMarkers is personMarkers for the keys by which a SCIM source may join a person.
func keyMarkers(provider string, keys []string, onlyWithoutSession bool) (markers []string) {
	for _, key := range keys {
		markers = append(markers, personMarkers(provider, "SCIM key "+key, "", onlyWithoutSession)...)
	}
	return markers
}

// checkNotSignedOut sets a.Pending and returns a, unless either side has ended the login since it began. Its roles and profile
// must not count then. issuedAt is its time by the provider's clock, in Unix seconds.
func (l *Broker) checkNotSignedOut(ctx context.Context, k *loginState, a *ExternalLogin, issuedAt int64) (*ExternalLogin, error) {
	person := l.mapUser(a)
	id, email := a.Provider.GetId(), person.Email
	markers := append(personMarkers(id, a.Subject, email, false), state.UnlinkingMarker(state.LinkedAccountID(id, a.externalID)))
	name, subject := person.SCIMTerms()
	keys := []string{name, subject}
	markers = append(markers, keyMarkers(id, keys, false)...)
	if a.Session != "" {
		markers = append(markers, state.LogoutMarker(id, state.NameSession, a.Session))
	} else {
		markers = slices.Concat(markers, personMarkers(id, a.Subject, email, true), keyMarkers(id, keys, true))
	}
	if a.Name == identity.NoNameID {
		markers = append(markers, personMarkers(id, identity.NameOfIndex(a.Session), "", false)...)
	}
	a.Pending = &state.PendingLogin{Head: k.Head, IssuedAt: issuedAt, Markers: markers}

	v, err := l.cfg.View(ctx, state.Linearizable) // the provider may have taken long to answer
	if err != nil {
		return nil, err
	}
	if v.Epoch() != k.Epoch || v.HasSignedOut(k.Tenant, a.Pending) {
		return nil, errLoginState
	}

	slices.Sort(person.Roles)
	if v.Counters().Level >= 3 { // each login has its own
		person.Claims = nil
	}
	said, err := json.Marshal(person)
	if err != nil {
		return nil, err
	}
	a.began = k.Index
	a.answer = outside.Hashed(string(said))
	if err := l.checkNotOutdated(ctx, v, a); err != nil {
		return nil, err
	}
	return a, nil
}

// checkNotOutdated refuses a login if those of its person were ended here after it began, if a later login has said otherwise
// about her, or if it would undo a later change of her account. She may have held the provider's answer back.
func (l *Broker) checkNotOutdated(ctx context.Context, v *state.View, a *ExternalLogin) error {
	accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
	if err != nil {
		return err
	}
	if len(accounts) == 0 {
		former, err := identity.FormerAccount(v, l.mapUser(a))
		if err != nil {
			return err
		}
		accounts = append(accounts, former)
	}

	saysOtherwise := func(known *state.ProviderAccount) bool {
		return known.GetExternalId() == a.externalID && known.Outdates(a.answer, a.began, v.Index())
	}
	for _, user := range accounts {
		known, err := v.ProviderAccounts(user.GetTenant(), user.GetId(), a.Provider.GetId())
		switch {
		case err != nil:
			return err
		case v.HaveLoginsEnded(user, a.Pending.GetHead()):
			return errLoginState
		case slices.ContainsFunc(known, saysOtherwise):
			return ErrOutdated
		case state.WasWrittenBetween(user.GetGeneration(), a.began, v.Index()) && l.wouldUndo(ctx, v, a, user):
			return ErrOutdated
		}
	}
	return nil
}

// wouldUndo reports whether a login would change the user's record. The mapped claims of a direct one do not count, since two tabs may
// well ask for two organisations.
func (l *Broker) wouldUndo(ctx context.Context, v *state.View, a *ExternalLogin, user *state.User) bool {
	person := l.mapUser(a)
	for name := range person.Claims {
		if !a.isDirect || v.Counters().Level < 3 {
			break
		}
		if person.Claims[name] = identity.AttributeJSON(user, name); person.Claims[name] == nil {
			person.Claims[name] = json.RawMessage("null")
		}
	}
	return l.cfg.Users.WouldChange(ctx, v, person, user)
}

// checkUnchanged refuses a login if the user's record was written after it began.
func (l *Broker) checkUnchanged(ctx context.Context, a *ExternalLogin, user *state.User) error {
	if user.GetGeneration() <= a.began {
		return nil
	}

	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	if state.WasWrittenBetween(user.GetGeneration(), a.began, v.Index()) {
		return errLoginState
	}
	return nil
}
