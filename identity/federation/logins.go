package federation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/outside"
)

// Logins records the logins at identity providers, and ends them when a provider says so (ADR 33). All exported fields but
// Patience are required. It is safe for concurrent use.
type Logins struct {
	*Broker
	Sessions *identity.Sessions
	// TokensEnd returns when the tenant's present tokens have all expired, in Unix seconds.
	TokensEnd func(v *state.View, tenant string) int64
	// UpdateOtherAccounts makes the other accounts of a SCIM user follow her. It does nothing for other users.
	UpdateOtherAccounts func(ctx context.Context, u *state.User) error
	// AsProvider returns a context in which the audit log names p as the actor.
	AsProvider func(ctx context.Context, p *state.IdentityProvider) context.Context
	// Patience is how long a request waits for a recheck that it can do without. 0 is a second.
	Patience time.Duration

	background background
}

// Effect is what a signal asks for. Each of the first three includes those before it.
type Effect int

// The effects of signals.
const (
	EndSessions    Effect = iota + 1 // offline grants go on (Back-Channel Logout §2.7)
	EndLogins                        // offline grants end too
	DisableAccount                   // so do agents and API keys
	EnableAccount
)

// Signal is what a verified logout token or security event says. At least one of its names is set.
type Signal struct {
	Effect                  Effect
	Subject, Email, Session string // as the sender knows them
	At                      int64  // Unix seconds by the sender's clock; later logins are not affected
}

// Admit returns the local user of an external login, as ResolveUser does. Unless she is disabled, it records the login. id
// names that record, or is "" if her session needs none.
func (l *Logins) Admit(ctx context.Context, v *state.View, a *ExternalLogin) (user *state.User, id string, err error) {
	return l.admit(ctx, v, a, randomToken())
}

// admit is Admit for a login with this ID.
func (l *Logins) admit(ctx context.Context, v *state.View, a *ExternalLogin, id string) (user *state.User, _ string, err error) {
	p := a.Provider
	if max(len(a.Subject), len(a.Session), len(a.Name)) > maxSubject {
		return nil, "", l.rejectResponse(p, fmt.Errorf("its name for the user or the session is longer than %d bytes", maxSubject))
	}

	if v, err = l.welcomeBack(ctx, v, a); err != nil {
		return nil, "", err
	}
	if user, err = l.ResolveUser(ctx, v, a); err != nil || user.GetDisabled() {
		return user, "", err
	}

	login, err := l.newLogin(v, a, user.GetId(), id)
	if err != nil {
		return nil, "", err
	}
	if !a.isAsserted {
		l.noteToken(v, p, login)
	}

	c := &command.PutProviderLogin{Login: login, ExternalId: a.externalID, Answer: a.answer, Began: a.began}
	if email := l.mapUser(a).Email; len(email) <= maxSubject {
		c.Email = strings.ToLower(email)
	}
	if err = l.commit(ctx, v, c); errors.Is(err, command.Disabled) || errors.Is(err, command.Stale) {
		err = identity.ErrUserChanged
	}
	if p.GetKind() == KindSAML && login.GetClaims() == nil { // a node of format 2 would not sign such a session out by SAML
		return user, "", err
	}
	return user, login.GetId(), err
}

// newLogin returns the record for an external login.
func (l *Logins) newLogin(v *state.View, a *ExternalLogin, user, id string) (login *state.ProviderLogin, err error) {
	p := a.Provider
	login = &state.ProviderLogin{Tenant: p.GetTenant(), User: user, Id: id, Provider: p.GetId(), Claims: l.claimsOf(a)}
	login.ByAssertion, login.EndsAtLogout = a.isAsserted, a.endsAtLogout
	if p.GetKind() == KindSAML { // its NameID may be new each time, and its logouts find the session by themselves
		login.Subject = a.externalID
		login.IssuedAt = l.nowSeconds(v)
		return login, nil
	}

	login.Subject = a.Subject
	login.ProviderSession = a.Session
	login.IssuedAt = a.issuedAt
	if p.GetRecheckAfter() == 0 || a.isAsserted {
		return login, nil
	}

	login.IdTokenHash = outside.Hashed(a.issued.ID)
	if login.RefreshToken, err = l.sealRefreshToken(v, p, login, a.issued); hasToken(login) {
		login.RefreshUntil = a.issued.refreshUntil(l.nowSeconds(v))
	}
	return login, err
}

// commit proposes c. Below feature level 3 it leaves out what that level has added: a login then holds no claims, like one from
// before the upgrade, and a refusal's words end the user's agents.
func (l *Logins) commit(ctx context.Context, v *state.View, c command.Command) error {
	if v.Counters().Level < 3 {
		switch c := c.(type) {
		case *command.PutProviderLogin:
			c.Login.Claims = nil
		case *command.RecheckProviderLogin:
			c.Claims = nil
		case *command.SwitchProviderAccount:
			c.PauseAgents = false
		}
	}
	return l.cfg.Propose.Commit(ctx, c)
}

// welcomeBack enables a user whom a recheck has disabled, since her provider vouches for her again. It returns a view
// that shows the change.
func (l *Logins) welcomeBack(ctx context.Context, v *state.View, a *ExternalLogin) (*state.View, error) {
	accounts, err := l.findAccounts(v, a.Provider, Signal{Effect: EnableAccount, Subject: a.Subject})
	accounts = slices.DeleteFunc(accounts, func(account *state.ProviderAccount) bool { return !account.GetUntilLogin() })
	if err != nil || len(accounts) == 0 {
		return v, err
	}
	for _, account := range accounts {
		back := &command.SwitchProviderAccount{At: a.issuedAt, UntilLogin: true}
		if err := l.switchAccount(l.AsProvider(ctx, a.Provider), v, account, back); err != nil {
			return nil, err
		}
	}
	return l.cfg.View(ctx, state.Linearizable)
}

// Apply carries out a signal of the provider p. One that names nobody here is no error. After a failure, a second
// call does the rest. v must be linearizable.
func (l *Logins) Apply(ctx context.Context, v *state.View, p *state.IdentityProvider, s Signal) (err error) {
	if s.Effect != EnableAccount {
		if v, err = l.recordLogout(ctx, p, s); err != nil {
			return err
		}
	}

	found, err := l.findPerson(v, p, s)
	if err != nil {
		return err
	}
	if len(found.keys) > 0 {
		if v, err = l.recordLogout(ctx, p, s, found.keys...); err != nil {
			return err
		}
		if found, err = l.findPerson(v, p, s); err != nil {
			return err
		}
	}

	if s.Effect == DisableAccount || s.Effect == EnableAccount {
		if err := l.switchPerson(ctx, v, found, s); err != nil {
			return err
		}
	}
	if s.Effect == EnableAccount {
		return nil
	}

	// A user who has signed in since stays enabled, but loses her earlier logins.
	for _, account := range found.accounts {
		if err := l.endLoginsOf(ctx, v, account, s); err != nil {
			return err
		}
	}
	return nil
}

// person is whom a signal is about.
type person struct {
	accounts []*state.ProviderAccount
	// keys is set if she is a SCIM user, and the signal ends access. It has the terms of identity.ExternalUser.SCIMTerms that a login
	// under way may have instead of the signal's names.
	keys []string
}

func (l *Logins) findPerson(v *state.View, p *state.IdentityProvider, s Signal) (found person, err error) {
	accounts, err := l.findAccounts(v, p, s)
	if err != nil {
		return person{}, err
	}
	if len(accounts) == 0 && s.Email != "" { // its other names may be ones that no ID token has
		if accounts, err = l.findAccounts(v, p, Signal{Email: s.Email}); err != nil {
			return person{}, err
		}
	}
	if s.Effect == EnableAccount {
		accounts = slices.DeleteFunc(accounts, func(a *state.ProviderAccount) bool { return !s.isSurelyAbout(v, a) })
	}

	if found.accounts, err = l.addOtherAccounts(v, p, accounts, s.Effect); err != nil {
		return person{}, err
	}
	if namesPerson := s.Subject != "" || s.Email != ""; s.Effect == EnableAccount || !namesPerson {
		return found, nil
	}

	for _, a := range accounts {
		user, err := v.User(a.GetTenant(), a.GetUser())
		if err != nil {
			return person{}, err
		}
		ownLogout := s.Effect == EndSessions && a.GetSubject() == s.Subject // frequent, and about no other subject
		if user.GetScim() == nil || ownLogout || isUnlinked(v, a) {
			continue
		}
		found.keys = append(slices.Concat(found.keys, user.GetScim().KeyTerms()), state.ScimExternalID(a.GetExternalId()))
	}

	found.keys = slices.Compact(slices.Sorted(slices.Values(found.keys)))
	return found, nil
}

// switchPerson disables or enables her accounts, and then those that follow a SCIM user among them.
func (l *Logins) switchPerson(ctx context.Context, v *state.View, who person, s Signal) error {
	var users []string
	for _, account := range who.accounts {
		c := &command.SwitchProviderAccount{Disabled: s.Effect == DisableAccount, At: s.At}
		if err := l.switchAccount(ctx, v, account, c); err != nil {
			return err
		}
		users = append(users, account.GetUser())
	}
	after, err := l.cfg.View(ctx, state.Stale) // this node has applied the changes
	if err != nil {
		return err
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(users))) {
		user, err := after.User(who.accounts[0].GetTenant(), id)
		if user != nil {
			err = l.UpdateOtherAccounts(ctx, user)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isSurelyAbout reports whether s names an account by more than an address that anybody could have claimed.
func (s Signal) isSurelyAbout(v *state.View, a *state.ProviderAccount) bool {
	if s.Email == "" || s.Subject == a.GetSubject() || identity.SameAddress(s.Email, a.GetExternalId()) {
		return true
	}
	user, _ := v.User(a.GetTenant(), a.GetUser())
	fromSource := user.GetScim() != nil && !user.GetScim().GetAdopted()
	return (fromSource || user.GetEmailVerified()) && identity.SameAddress(s.Email, user.GetEmail())
}

// addOtherAccounts adds the accounts that the same people have at p as other users here. Only the one that she has last signed in
// with knows a person's present address.
func (l *Logins) addOtherAccounts(
	v *state.View, p *state.IdentityProvider, all []*state.ProviderAccount, effect Effect,
) ([]*state.ProviderAccount, error) {
	for _, a := range slices.Clone(all) {
		subject, externalID := a.GetSubject(), a.GetExternalId()
		user, err := v.User(a.GetTenant(), a.GetUser())
		if err != nil {
			return nil, err
		}
		if isStandIn(a) && user.GetScim().GetExternalId() != "" {
			subject, externalID = user.GetScim().GetExternalId(), user.GetScim().GetExternalId()
		}

		others, err := l.findAccounts(v, p, Signal{Effect: effect, Subject: subject})
		if err != nil {
			return nil, err
		}
		users, err := l.AccountsOf(v, p, externalID)
		if err != nil {
			return nil, err
		}
		own, err := v.ProviderAccounts(p.GetTenant(), a.GetUser(), p.GetId())
		if err != nil {
			return nil, err
		}

		for _, user := range users {
			others = append(others, &state.ProviderAccount{
				Tenant: p.GetTenant(), User: user.GetId(), Provider: p.GetId(), Subject: subject, ExternalId: externalID,
			})
		}
		if at := slices.IndexFunc(own, isStandIn); at >= 0 && !isUnlinked(v, a) {
			others = append(others, own[at])
		}
		all = addAccounts(all, others...)
	}
	return all, nil
}

// findAccounts returns the accounts at p that s may be about.
func (l *Logins) findAccounts(v *state.View, p *state.IdentityProvider, s Signal) (found []*state.ProviderAccount, err error) {
	kind, name := state.NameSubject, s.Subject
	switch {
	case name != "":
	case s.Session != "":
		kind, name = state.NameSession, s.Session
	default:
		kind, name = state.NameEmail, strings.ToLower(s.Email)
	}

	users, err := v.UsersAtProvider(p.GetTenant(), p.GetId(), kind, name)
	if err != nil {
		return nil, err
	}
	for _, user := range slices.Compact(users) {
		accounts, err := v.ProviderAccounts(p.GetTenant(), user, p.GetId())
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(accounts, func(a *state.ProviderAccount) bool {
			return kind != state.NameSession && a.GetSubject() != name && a.GetEmail() != name
		})...)
	}

	// A user who was imported or linked has no record until she signs in.
	if p.GetSubjectClaim() == kind || p.GetSubjectClaim() == "" && kind == state.NameSubject { // the name is her external ID
		others, err := l.AccountsOf(v, p, name)
		if err != nil {
			return nil, err
		}
		for _, user := range others {
			if !slices.Contains(users, user.GetId()) {
				found = append(found, &state.ProviderAccount{
					Tenant: p.GetTenant(), User: user.GetId(), Provider: p.GetId(), Subject: name, ExternalId: name,
				})
			}
		}
	}

	if kind == state.NameSession {
		return found, nil
	}
	// The name may be another person's subject, so it can only end the access of somebody who has signed in under a different one.
	provisioned, err := findProvisionedAccounts(v, p, state.ScimExternalID(name))
	isLinked := func(a *state.ProviderAccount) bool { return !isUnlinked(v, a) }
	if s.Effect == EnableAccount || slices.ContainsFunc(found, isLinked) {
		provisioned = slices.DeleteFunc(provisioned, func(a *state.ProviderAccount) bool { return !isStandIn(a) && a.GetExternalId() != name })
	}
	if kind == state.NameEmail {
		for _, term := range []string{state.ScimAddress(name), state.ScimNamed(identity.SCIMKey(name))} {
			more, errMore := findProvisionedAccounts(v, p, term)
			provisioned, err = append(provisioned, more...), errors.Join(err, errMore)
		}
	}
	return addAccounts(found, provisioned...), err
}

// addAccounts appends those of the others that all lacks.
func addAccounts(all []*state.ProviderAccount, others ...*state.ProviderAccount) []*state.ProviderAccount {
	for _, other := range others {
		isSame := func(a *state.ProviderAccount) bool {
			return a.GetUser() == other.GetUser() && a.GetSubject() == other.GetSubject()
		}
		if !slices.ContainsFunc(all, isSame) {
			all = append(all, other)
		}
	}
	return all
}

// standIn, followed by her ID, is the subject of a SCIM user's account at her provider until her first login.
const standIn = "SCIM user "

func isStandIn(a *state.ProviderAccount) bool { return a.GetSubject() == standIn+a.GetUser() }

// findProvisionedAccounts returns the accounts at p of the users whom one of its SCIM sources knows by this index term. Their last
// login may have had other names.
func findProvisionedAccounts(v *state.View, p *state.IdentityProvider, term string) ([]*state.ProviderAccount, error) {
	var found []*state.ProviderAccount
	sources, err := sourcesOf(v, p)
	for _, source := range sources {
		users, errUsers := identity.FindSCIMUsers(v, source, term)
		err = errors.Join(err, errUsers)
		for _, user := range users {
			accounts, errAccounts := v.ProviderAccounts(p.GetTenant(), user.GetId(), p.GetId())
			accounts = slices.DeleteFunc(accounts, func(a *state.ProviderAccount) bool { return isUnlinked(v, a) })
			if len(accounts) == 0 {
				subject := standIn + user.GetId()
				accounts = append(accounts, &state.ProviderAccount{
					Tenant: p.GetTenant(), User: user.GetId(), Provider: p.GetId(), Subject: subject, ExternalId: subject,
				})
			}
			found, err = append(found, accounts...), errors.Join(err, errAccounts)
		}
	}
	return found, err
}

// switchAccount completes c and proposes it, unless the user has unlinked the account.
func (l *Logins) switchAccount(ctx context.Context, v *state.View, a *state.ProviderAccount, c *command.SwitchProviderAccount) error {
	user, err := v.User(a.GetTenant(), a.GetUser())
	if user == nil {
		return err
	}
	if linked, err := isLinked(v, user, a); !linked {
		return err
	}

	c.Tenant = a.GetTenant()
	c.User = a.GetUser()
	c.Provider = a.GetProvider()
	c.Subject = a.GetSubject()
	c.RevokeUntil = l.TokensEnd(v, a.GetTenant())
	if err := l.commit(ctx, v, c); err != nil {
		return fmt.Errorf("change a user for her provider: %w", err)
	}
	return l.cfg.Users.NotifyEndedSessions(ctx, user)
}

// isLinked reports whether a is still the user's account.
func isLinked(v *state.View, user *state.User, a *state.ProviderAccount) (bool, error) {
	fromSource := v.IdentitySourceOf(user) == a.GetProvider() && isStandIn(a) // she needs no link
	if user.GetStore() == a.GetProvider() || fromSource {
		return true, nil
	}
	link, err := v.Credential(a.GetTenant(), a.GetUser(), state.LinkedAccountID(a.GetProvider(), a.GetExternalId()))
	return link != nil, err
}

// isUnlinked reports whether a is known to be no longer its user's account.
func isUnlinked(v *state.View, a *state.ProviderAccount) bool {
	user, _ := v.User(a.GetTenant(), a.GetUser())
	if user == nil {
		return false
	}
	linked, err := isLinked(v, user, a)
	return !linked && err == nil
}

// covers reports whether s is about a login of its user. session and at are the login's sid and time at the provider.
func (s Signal) covers(session string, at int64) bool {
	switch {
	case s.Session == "":
		return at <= s.At
	case session == "": // it may be the one
		return (s.Subject != "" || s.Email != "") && at <= s.At
	}
	return session == s.Session && at <= s.At+providerClockSkew
}

func (l *Logins) endLoginsOf(ctx context.Context, v *state.View, a *state.ProviderAccount, s Signal) error {
	logins, err := loginsAt(v, a.GetTenant(), a.GetUser(), a.GetProvider(), a.GetSubject())
	if err != nil {
		return err
	}

	endsAll := s.Effect != EndSessions
	for _, login := range logins {
		if !s.covers(login.GetProviderSession(), login.GetIssuedAt()) {
			endsAll = false
			continue
		}
		if err := l.endLogin(ctx, login, s.Effect != EndSessions || login.GetEndsAtLogout(), allSessions); err != nil {
			return err
		}
	}
	if endsAll {
		l.RevokeAtProviders(logins)
	}
	return nil
}

// loginsAt returns a user's logins at one provider: those of one subject there, or with "" all.
func loginsAt(v *state.View, tenant, user, provider, subject string) ([]*state.ProviderLogin, error) {
	logins, err := v.ProviderLogins(tenant, user)
	return slices.DeleteFunc(logins, func(login *state.ProviderLogin) bool {
		return login.GetProvider() != provider || subject != "" && login.GetSubject() != subject
	}), err
}

// whichSessions selects among the sessions that a login has started or renewed.
type whichSessions bool

const (
	allSessions     whichSessions = false
	restingSessions whichSessions = true // those that no later login has renewed
)

// endLogin ends the sessions of a login first, because nothing leads to them once its record is gone.
func (l *Logins) endLogin(ctx context.Context, login *state.ProviderLogin, offline bool, which whichSessions) error {
	for login != nil && (offline || !login.GetSignedOut()) {
		if err := l.endSessions(ctx, login, which); err != nil {
			return err
		}
		err := l.cfg.Propose.Commit(ctx, &command.EndProviderLogin{
			Tenant: login.GetTenant(), User: login.GetUser(), Id: login.GetId(), Offline: offline, EndedSessions: uint32(len(login.GetSessions())),
		})
		if !errors.Is(err, command.Stale) {
			return err
		}
		if login, err = l.readLogin(ctx, login); err != nil {
			return err
		}
	}
	return nil
}

func (l *Logins) endSessions(ctx context.Context, login *state.ProviderLogin, which whichSessions) error {
	for _, sid := range login.GetSessions() {
		if which == restingSessions {
			v, err := l.cfg.View(ctx, state.Linearizable)
			if err != nil {
				return err
			}
			session, err := v.Session(login.GetTenant(), sid)
			if err != nil {
				return err
			}
			if session.GetProviderLogin() != login.GetId() {
				continue
			}
		}
		if err := l.Sessions.EndSession(ctx, login.GetTenant(), sid); err != nil {
			return err
		}
	}
	return nil
}

// readLogin returns the latest version of a login, or nil if it has ended.
func (l *Logins) readLogin(ctx context.Context, login *state.ProviderLogin) (*state.ProviderLogin, error) {
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	return v.ProviderLogin(login.GetTenant(), login.GetUser(), login.GetId())
}

// KeysURL returns the jwks_uri of an OpenID provider, from the cache if possible.
func (l *Broker) KeysURL(ctx context.Context, p *state.IdentityProvider) (string, error) {
	d, err := l.loadDiscovery(ctx, p)
	if err != nil {
		return "", err
	}
	return d.JWKS, nil
}
