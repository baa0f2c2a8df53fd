package pages

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/outage"
)

// A session from an identity provider counts only while the provider stands behind it (ADR 33).

// sessionRecheck is what a request has learnt about the provider's login behind the browser's session.
type sessionRecheck struct {
	isDown  bool                    // the login needs an answer, and none has come
	endedAt *state.IdentityProvider // where the login has ended, if its user has no other way in
}

// onwardPage is the template data for a page that only leads to another site.
type onwardPage struct{ URL string }

// nextStep is Engine.Next for a session whose provider is asked first, if that is due. It empties login if that no longer counts.
// The error is errResponded if the browser must fetch an offline token before it goes on.
func (x *pageRequest) nextStep(r *state.AuthorizationRequest, login *authorize.CurrentLogin) (authorize.Step, error) {
	*login = login.SeenBy(x.view, r)
	if login.Session.GetIdentityProvider() == "" || outage.IsActive(x.ctx) { // the provider's next token could not be stored
		return x.p.Engine.Next(x.view, r, *login)
	}

	isSilent := slices.Contains(r.GetPrompt(), "none")
	if err := x.recheckSession(r, login); err != nil {
		return 0, err
	}
	if x.recheck.isDown && isSilent { // login_required would sign her out of the application
		return 0, flowError(r, oauth.TemporarilyUnavailable.With("the user's identity provider must confirm her login, and does not answer"))
	}

	asked := r.GetScope()
	step, err := x.p.Engine.Next(x.view, r, *login)
	if err != nil || step == authorize.Login || step == authorize.Factor || isSilent || r.GetAskedOffline() || x.enrolled != nil {
		return step, err
	}
	return step, x.fetchOfflineToken(r, asked, login.Session)
}

// recheckSession brings login up to date with what its provider says.
func (x *pageRequest) recheckSession(r *state.AuthorizationRequest, login *authorize.CurrentLogin) error {
	session, user := login.Session, login.User
	err := x.p.Federation.RecheckSession(x.ctx, x.view, session, authorize.OutlivesSession(x.view, r))
	switch {
	case errors.Is(err, command.Stale):
	case errors.Is(err, oauth.TemporarilyUnavailable):
		x.recheck.isDown = true
	case !errors.Is(err, oauth.InvalidGrant):
		return err
	case identity.NeedsExternalLogin(x.view, user):
		x.recheck.endedAt = x.view.IdentityProviderByID(x.tenant, session.GetIdentityProvider())
	}

	if err := x.renewView(); err != nil {
		return err
	}
	if !errors.Is(err, command.Stale) {
		x.noteRefusal(err)
		*login = authorize.CurrentLogin{}
		return nil
	}

	isActive, err := x.p.Sessions.IsActiveByID(x.view, x.tenant, session.GetId())
	if !isActive {
		*login = authorize.CurrentLogin{}
		return err
	}
	login.User, err = x.view.User(x.tenant, user.GetId())
	return err
}

// askToSignIn shows the login page. A browser whose login has just ended goes to its provider instead, which may still know it.
func (x *pageRequest) askToSignIn(r *state.AuthorizationRequest, errKey string) error {
	if x.recheck.isDown {
		errKey = cmp.Or(errKey, "outside.unavailable")
	}

	p := x.recheck.endedAt
	x.recheck.endedAt = nil
	isOffered := func(other *state.IdentityProvider) bool { return other.GetId() == p.GetId() }
	mayChoose := slices.Contains(r.GetPrompt(), "login") || slices.Contains(r.GetPrompt(), "select_account")
	if errKey != "" || mayChoose || !x.IsGet() || // a form may not lead to another site
		!slices.ContainsFunc(x.p.Federation.OfferedProviders(x.view, x.tenant, r.GetClientId()), isOffered) {
		return x.renderLogin(r, errKey)
	}
	return x.visitProvider(r, p)
}

// mayRenew reports whether the login a may go on with an earlier session. A password would leave that with its provider's login,
// which may have ended, or be for only some clients.
func (x *pageRequest) mayRenew(before *state.Session, a identity.Authentication) bool {
	if a.Provider != "" || x.stepsUp != "" {
		return true
	}
	if len(x.view.IdentityProviderByID(x.tenant, before.GetIdentityProvider()).GetClients()) > 0 {
		return false
	}
	err := x.p.Federation.RecheckSession(x.ctx, x.view, before, false)
	return err == nil || errors.Is(err, command.Stale)
}

// fetchOfflineToken sends the browser to the session's provider, and returns errResponded, if r needs a refresh token from there
// that the login has not brought. asked is the scope of r before it was narrowed to the user's.
func (x *pageRequest) fetchOfflineToken(r *state.AuthorizationRequest, asked string, session *state.Session) error {
	scopes, isOffline := strings.Fields(r.GetScope()), authorize.OutlivesSession(x.view, r)
	if !isOffline && !slices.Contains(scopes, oauth.ScopeAdmin) && !slices.Contains(scopes, oauth.ScopeCluster) {
		return nil
	}
	opts, err := x.p.Federation.NeedsOfflineLogin(x.ctx, x.view, session, isOffline)
	if opts == nil || err != nil {
		return err
	}

	r.AskedOffline = true
	later := proto.CloneOf(r)
	later.Scope = asked
	later.OfflineFor = session.GetProviderLogin()
	flow, err := x.p.Engine.SealFlow(x.view, later, x.browserID())
	if err != nil {
		return err
	}

	p := x.view.IdentityProviderByID(x.tenant, session.GetIdentityProvider())
	opts.Client = r.GetClientId()
	opts.Hints = authorize.HintsFor(x.view, r, p) // the token must be for the same organisation
	opts.Prompt = nil
	redirect, err := x.p.Federation.BeginLogin(x.ctx, x.view, x.tenant, p.GetName(), flow, *opts)
	if err == nil {
		err = x.redirectToProvider(redirect)
	}
	if _, isRefusal := errors.AsType[*oauth.Error](err); isRefusal { // the grant does without
		return nil
	}
	if err != nil || r.GetWaiting() == "" {
		return responded(err)
	}
	return responded(x.renderOnward(redirect.URL))
}

// finishOfflineLogin goes on with r after the visit that fetchOfflineToken has begun, whatever has come of it.
func (x *pageRequest) finishOfflineLogin(r *state.AuthorizationRequest, a *federation.ExternalLogin, isDown bool) error {
	login, err := x.currentSession()
	if err != nil {
		return err
	}

	if login = login.SeenBy(x.view, r); !isDown && login.Session.GetProviderLogin() == r.GetOfflineFor() {
		if err := x.p.Federation.AdmitOffline(x.ctx, x.view, a, login.User.GetId(), r.GetOfflineFor()); err != nil {
			return err
		}
		if err := x.renewView(); err != nil {
			return err
		}
	}
	r.OfflineFor = ""
	return x.advanceFlow(r, login)
}
