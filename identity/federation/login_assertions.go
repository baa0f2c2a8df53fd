package federation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
)

// A provider's assertion at the token endpoint can be a login (ADR 77). It leads to its account as a browser's login does.

const (
	// maxAssertionLife is for how many seconds a login assertion may be issued.
	maxAssertionLife = 5 * 60
	// maxAdmissions is how often an admission begins anew, because another login of the same person has overtaken it.
	maxAdmissions = 4
)

var (
	errLoginStopped = oauth.InvalidGrant.
			With("the user's logins were ended after this one; sign her in again, and give that time in auth_time (SAML: AuthnInstant)")
	errNotAdmitted = oauth.InvalidGrant.With("the user has no account here that she may use; ask the tenant's administrator")
)

// LoginAssertion is a verified assertion that stands for a login at its provider.
type LoginAssertion struct {
	*ExternalLogin
	UsedKind, UsedID string  // its name among the used one-time values
	UsedUntil        int64   // Unix seconds
	Scope            *string // the most that its grant may have; nil: no limit
	IsBound          bool    // it has cnf
	JKT, X5T         string

	signedAt int64 // Unix seconds by the provider's clock, like loginAt
	loginAt  int64 // 0: it does not say
}

// findAsserter returns the provider of this kind and issuer whose login assertions the client may present.
func findAsserter(v *state.View, client *state.Client, kind, issuer string) (*state.IdentityProvider, error) {
	refusal := oauth.InvalidGrant.Withf("the issuer of this login assertion, %.200q, is no enabled identity provider here", issuer)
	for _, p := range v.IdentityProviders(client.GetTenant()) {
		switch {
		case p.GetKind() != kind || p.GetIssuer() != issuer || p.GetDisabled():
		case !slices.Contains(p.GetAssertionClients(), client.GetId()):
			refusal = oauth.InvalidGrant.Withf("this client may not present login assertions; ask the tenant's administrator to add it to "+
				"the assertion_clients of the identity provider %s", p.GetName())
		case !p.TakesAssertionsOf(client):
			refusal = oauth.InvalidGrant.With("only an approved client may present login assertions; ask the tenant's administrator")
		case cmp.Or(client.GetIdentityProvider(), p.GetName()) != p.GetName():
			refusal = oauth.InvalidGrant.With("the users of this client sign in only at its identity_provider, which is another one")
		case !p.Serves(client.GetId()):
			refusal = oauth.InvalidGrant.Withf("logins at the identity provider %s do not count at this client; ask the tenant's "+
				"administrator to add it to the provider's clients", p.GetName())
		default:
			return p, nil
		}
	}
	return nil, refusal
}

// checkTimes checks what both forms of an assertion say about times, and sets those of its login. expires is in Unix seconds.
func (l *Broker) checkTimes(v *state.View, a *LoginAssertion, expires int64) error {
	now := l.nowSeconds(v)
	switch {
	case expires-a.signedAt > maxAssertionLife:
		return oauth.InvalidGrant.Withf("a login assertion may last %d seconds at most; shorten that at its provider", maxAssertionLife)
	case a.loginAt > a.signedAt+authTolerance:
		return oauth.InvalidGrant.With("its time of authentication is after its time of issue; give both in seconds, by one clock")
	case a.Ends != 0 && a.Ends <= now:
		return oauth.InvalidGrant.With("the login that it stands for has ended (session_expiry); sign the user in again")
	case clients.IssuedBeforeRestore(v, a.signedAt, maxAssertionLife):
		return oauth.InvalidGrant.With("it may have been used before the last restore of this cluster; get a new one")
	}

	a.issuedAt = cmp.Or(a.loginAt, a.signedAt) // so that an event from between the two still counts
	if a.loginAt != 0 || a.Provider.GetTrustAuthTime() {
		a.AuthTime = min(a.issuedAt, now)
	}
	return nil
}

// LoginID returns the ID of the assertion's login. It is the same when a request is sent again.
func (a *LoginAssertion) LoginID() string {
	return outside.Hashed(a.UsedKind + " " + a.UsedID + " " + strconv.FormatBool(a.endsAtLogout))
}

// AdmitAssertion is Admit for a login assertion, which it does not use up. It returns a view that shows the user and her login.
// isOffline says that the grant is to outlast a logout at the provider. A refusal is invalid_grant. v must be linearizable.
func (l *Logins) AdmitAssertion(ctx context.Context, v *state.View, a *LoginAssertion, isOffline bool) (*state.View, *state.User, error) {
	a.isAsserted, a.isDirect, a.endsAtLogout = true, true, !isOffline
	for range maxAdmissions {
		user, errAdmit := l.admitAssertion(ctx, v, a)
		isOvertaken := errors.Is(errAdmit, errLoginState) || errors.Is(errAdmit, identity.ErrUserChanged)
		if errAdmit != nil && !isOvertaken {
			return nil, nil, asGrantError(errAdmit)
		}

		var err error
		if v, err = l.cfg.View(ctx, state.Linearizable); err != nil {
			return nil, nil, err
		}
		if isOvertaken {
			continue
		}
		if user, err = v.User(user.GetTenant(), user.GetId()); user == nil || user.GetDisabled() {
			return nil, nil, cmp.Or(err, asGrantError(ErrDisabled))
		}
		// Whoever has ended her logins in the meantime may have missed this one, or her new account.
		return v, user, checkNotStopped(v, a, user)
	}
	return nil, nil, oauth.TemporarilyUnavailable.With("the user is being changed at the same time; try again").WithRetryAfter(1)
}

// admitAssertion is one attempt of AdmitAssertion.
func (l *Logins) admitAssertion(ctx context.Context, v *state.View, a *LoginAssertion) (*state.User, error) {
	if err := a.checkConditions(); err != nil {
		return nil, err
	}
	began := &loginState{Tenant: a.Provider.GetTenant(), Epoch: v.Epoch(), Head: v.Head(), Index: v.Index()}
	if _, err := l.checkNotSignedOut(ctx, began, a.ExternalLogin, a.issuedAt); err != nil {
		return nil, err
	}

	accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
	if err != nil {
		return nil, err
	}
	if len(accounts) == 0 {
		former, err := identity.FormerAccount(v, l.mapUser(a.ExternalLogin))
		if err != nil {
			return nil, err
		}
		accounts = append(accounts, former)
	}
	if err := checkNotStopped(v, a, accounts[0]); err != nil {
		return nil, err
	}
	if login, err := v.ProviderLogin(a.Provider.GetTenant(), accounts[0].GetId(), a.LoginID()); login != nil || err != nil {
		return accounts[0], err
	}
	if err := l.checkNotHeldBack(v, a, accounts[0]); err != nil {
		return nil, err
	}

	user, _, err := l.admit(ctx, v, a.ExternalLogin, a.LoginID())
	if errors.Is(err, command.Exists) { // another request has brought the same assertion
		return user, nil
	}
	return user, err
}

// checkNotStopped refuses the assertion of a login from before its person's logins were ended, whether she had an account then or not.
func checkNotStopped(v *state.View, a *LoginAssertion, user *state.User) error {
	endedAt, err := v.LoginsEndedAt(a.Provider.GetTenant(), a.Pending.GetMarkers())
	if err != nil {
		return err
	}
	if endedAt = max(endedAt, v.SessionsAfter(user)/1000); endedAt != 0 && a.loginAt <= endedAt {
		return errLoginStopped
	}
	return nil
}

// checkNotHeldBack refuses an assertion that would give back a role which a later login has taken from the user.
func (l *Logins) checkNotHeldBack(v *state.View, a *LoginAssertion, user *state.User) error {
	isLost := func(role string) bool { return !slices.Contains(user.GetRoles(), role) }
	if user.GetId() == "" || !slices.ContainsFunc(l.mapUser(a.ExternalLogin).Roles, isLost) {
		return nil
	}

	known, err := v.ProviderAccounts(user.GetTenant(), user.GetId(), a.Provider.GetId())
	isLater := func(account *state.ProviderAccount) bool {
		return account.GetKnownAt() > a.signedAt && account.GetAnswer() != a.answer
	}
	if slices.ContainsFunc(known, isLater) {
		return oauth.InvalidGrant.With("a later login of the user has fewer roles than this assertion; get a new one")
	}
	return err
}

// asGrantError returns the error of a login as the token endpoint says it.
func asGrantError(err error) error {
	refusal, isRefusal := errors.AsType[*oauth.Error](err)
	switch {
	case errors.Is(err, ErrUnknown):
		return errNotAdmitted.Becausef("%v", err)
	case isRefusal && (refusal.Code() == oauth.AccessDenied || refusal.Code() == oauth.InvalidRequest):
		return oauth.InvalidGrant.Withf("%s", refusal.Description())
	}
	return err
}
