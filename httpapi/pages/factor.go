package pages

import (
	"cmp"
	"context"
	"errors"
	"html/template"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// The amr values of second factors (RFC 8176 and its registry).
const (
	amrCode    = "otp"
	amrPasskey = "pop"
)

// Template data for the second factor pages.
type (
	// passkeyForm is the template data for a WebAuthn prompt. The form is hidden without JavaScript.
	passkeyForm struct{ Action, Flow, Options, Value, Token string }
	factorPage  struct {
		Action, Flow, Client, User, Wrong string
		Seen                              string // see describeSession
		Code, Recovery                    bool
		Passkey                           *passkeyForm
	}
	setupPage struct {
		Action, Flow, Client, Wrong string
		Value, Secret, Seen         string
		QR                          template.HTML
		AppLink                     template.URL
		Passkey                     *passkeyForm
	}
)

// newPasskeyForm returns the template data for the form that registers a passkey or signs in with one, or nil
// if c is nil. The form posts to path. flow is the encrypted authorization request, if there is one.
func (x *pageRequest) newPasskeyForm(path, flow string, c *identity.Ceremony) *passkeyForm {
	if c == nil {
		return nil
	}
	return &passkeyForm{Action: x.tenantPath(path), Flow: flow, Options: c.Options, Value: c.Value}
}

// renderFactor shows the second factor page, or the setup page if the user has no second factor.
func (x *pageRequest) renderFactor(r *state.AuthorizationRequest, login *partialLogin, errKey string) error {
	user := login.user
	factors, err := x.p.Factors.ListEnrolled(x.view, user)
	if err != nil {
		return err
	}
	if !factors.HasAny() {
		return x.offerSetUp(r, login, errKey)
	}
	browser := x.browserID()
	flow, err := x.p.Engine.SealFlow(x.view, r, browser)
	if err != nil {
		return err
	}
	ceremony, err := x.p.Factors.BeginFactor(x.view, user, browser)
	if err != nil {
		return err
	}
	seen, err := x.describeSession()
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "factor", originOf(r.GetRedirectUri()), &factorPage{
		Action: x.tenantPath(factorPath), Flow: flow, Client: x.requesterName(r), User: user.GetUsername(), Wrong: errKey, Seen: seen,
		Code: factors.TOTP != nil || factors.Codes > 0, Recovery: factors.Codes > 0, Passkey: x.newPasskeyForm(factorPath, flow, ceremony),
	})
}

// offerSetUp shows the page for setting up an authenticator or passkey. It requires a recent login, so that
// nobody can add a factor in an unattended browser.
func (x *pageRequest) offerSetUp(r *state.AuthorizationRequest, login *partialLogin, errKey string) error {
	if isLeft, err := x.leaveFactorToProvider(r, login); isLeft {
		return err
	}
	if !login.isRecent {
		if r.GetMaxAge() < 0 || r.GetMaxAge() > authorize.FirstFactorLifetime { // max_age is also sent to external providers
			r.MaxAge = authorize.FirstFactorLifetime
		}
		return x.renderLogin(r, cmp.Or(errKey, "login.setup"))
	}
	e, err := x.beginEnrolment(login.user)
	if err != nil {
		return err
	}
	return x.showSetUp(r, login.user, e, errKey)
}

func (x *pageRequest) showSetUp(r *state.AuthorizationRequest, user *state.User, e *identity.Enrolment, errKey string) error {
	ceremony, err := x.p.Factors.BeginRegistration(x.view, user, x.browserID())
	if err != nil {
		return err
	}
	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return err
	}
	image, err := qrCode(e.URI(), x.localText("totp.qr"))
	if err != nil {
		return err
	}
	seen, err := x.describeSession()
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "setup", originOf(r.GetRedirectUri()), &setupPage{
		Action: x.tenantPath(setupPath), Flow: flow, Client: x.requesterName(r), Seen: seen,
		Wrong: errKey, Value: e.Value, Secret: e.Secret(), QR: image, AppLink: appLinkOf(e),
		Passkey: x.newPasskeyForm(setupPath, flow, ceremony),
	})
}

// partialLogin is a login that still needs a second factor. All its fields describe one proof, because a request's flow and
// its session may belong to different users.
type partialLogin struct {
	user     *state.User
	amr      []string // the methods used so far
	provider string   // the ID of the one at which she has signed in, or ""
	basis    *command.Login
	isRecent bool // recent enough to enrol a factor
}

// loginOfFlow returns the login of the user who has passed the first factor in r.
func (x *pageRequest) loginOfFlow(r *state.AuthorizationRequest, user *state.User) *partialLogin {
	return &partialLogin{user, r.GetAmr(), r.GetProvider(), authorize.DescribeFirstFactor(r), x.p.Engine.IsFirstFactorRecent(x.view, r)}
}

// loginOfSession returns the login of a session that must step up.
func (x *pageRequest) loginOfSession(l authorize.CurrentLogin) *partialLogin {
	s := l.Session
	return &partialLogin{l.User, s.GetAmr(), s.GetIdentityProvider(), l.Describe(), x.p.Engine.IsLoginRecent(x.view, s)}
}

// asUserOf returns the context in which the user of l changes her own account.
func (x *pageRequest) asUserOf(l *partialLogin) context.Context {
	return command.WithLogin(x.asUser(l.user), l.basis)
}

// requireFactorStep checks that the login is waiting for a second factor, and returns that login. If not, it
// shows the correct page and returns errResponded. This stops users from skipping a step.
func (x *pageRequest) requireFactorStep(r *state.AuthorizationRequest) (*partialLogin, error) {
	first, err := x.p.Engine.FirstFactorUser(x.view, r)
	if err != nil {
		return nil, err
	}
	if first != nil {
		return x.loginOfFlow(r, first), x.joinOtherTab(r, first)
	}

	login, err := x.currentSession()
	if err != nil {
		return nil, err
	}
	step, err := x.p.Engine.Next(x.view, r, login)
	if err != nil {
		return nil, err
	}
	if step != authorize.Factor || login.User == nil {
		return nil, responded(x.showNextStep(r, login, ""))
	}

	authorize.ForgetFirstFactor(r)
	x.stepsUp = login.Session.GetId()
	return x.loginOfSession(login), nil
}

// seenParam holds what was so when a page was shown: describeSession's result for a second factor, or allowedNote for a consent.
const seenParam = "seen"

// describeSession returns a text that changes whenever somebody signs in with this browser.
func (x *pageRequest) describeSession() (string, error) {
	login, err := x.currentSession()
	return strconv.FormatUint(login.Session.GetGeneration(), 10), err
}

// joinOtherTab goes on with the browser's session, and returns errResponded, if the user has passed both factors since this page has
// asked for the second, in another tab or before she went back. Her app still shows the code that she has used up there.
func (x *pageRequest) joinOtherTab(r *state.AuthorizationRequest, user *state.User) error {
	now, err := x.describeSession()
	if seen := x.form.Get(seenParam); err != nil || seen == "" || seen == now {
		return err
	}
	s := x.login.Session
	isSameProof := s.GetUser() == user.GetId() && x.hasOriginOf(r, s)
	if !isSameProof || !slices.Contains(s.GetAmr(), identity.AMRFactors) || s.GetAuthTime() < r.GetAuthenticatedAt() {
		return nil
	}

	authorize.MarkAuthenticated(r, s)
	authorize.KeepOwnLogin(x.view, r, s)
	authorize.ForgetFirstFactor(r)
	return responded(x.advanceFlow(r, authorize.CurrentLogin{Session: s, User: x.login.User}))
}

// hasOriginOf reports whether s has come from the provider, if any, that has given r its first factor. A client that names its provider
// gets only the login that was made there for r, since another may be for another organisation.
func (x *pageRequest) hasOriginOf(r *state.AuthorizationRequest, s *state.Session) bool {
	if authorize.NamesProvider(x.view, r) && s.GetProviderLogin() != r.GetProviderLogin() {
		return false
	}
	return r.GetProvider() == "" || r.GetProvider() == s.GetIdentityProvider()
}

// addFactorAMR returns a copy of amr with method and the multi-factor value added.
func addFactorAMR(amr []string, method string) []string {
	out := slices.Clone(amr)
	for _, m := range []string{method, identity.AMRFactors} {
		if !slices.Contains(out, m) {
			out = append(out, m)
		}
	}
	return out
}

// continueWithFactor continues the login of a user who has just passed the second factor with this mark.
func (x *pageRequest) continueWithFactor(r *state.AuthorizationRequest, user *state.User, amr []string, method string, mark []byte) error {
	r.Factors = mark
	return x.continueLogin(r, user, addFactorAMR(amr, method))
}

// secondFactor handles POST /factor, which checks a TOTP code, a recovery code or a passkey.
func (p *pages) secondFactor(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	if x.form.Get("cancel") != "" {
		return flowError(r, oauth.AccessDenied.With("the user did not sign in").ShownAs("refusal.not_signed_in"))
	}

	login, err := x.requireFactorStep(r)
	if err != nil {
		return err
	}

	user := login.user
	var mark []byte
	method, errKey := amrCode, "factor.wrong"
	if answer := x.form.Get("answer"); answer != "" {
		mark, err = p.Factors.CheckPasskey(x.ctx, x.view, user, x.browserID(), x.form.Get("ceremony"), answer)
		method, errKey = amrPasskey, passkeyErrorKey(err)
	} else {
		mark, err = p.Factors.CheckCode(x.ctx, x.view, user, x.form.Get("code"))
	}
	if isAuthFailure(err) {
		x.noteRefusal(err)
		return x.renderFactor(r, login, errKey)
	}
	if err != nil {
		return err
	}
	return x.continueWithFactor(r, user, login.amr, method, mark)
}

// isAuthFailure reports whether err means invalid credentials rather than a server failure.
func isAuthFailure(err error) bool {
	return errors.Is(err, oauth.InvalidGrant) || errors.Is(err, oauth.InvalidRequest)
}

// passkeyErrorKey returns the message key for an error of which isAuthFailure is true.
func passkeyErrorKey(err error) string {
	if errors.Is(err, oauth.InvalidRequest) {
		return "passkey.expired"
	}
	return "passkey.wrong"
}

// setUp handles POST /factor/setup, which enrols the user's first authenticator or passkey. A user who
// already has a second factor is asked for it instead.
func (p *pages) setUp(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	if x.form.Get("cancel") != "" {
		return flowError(r, oauth.AccessDenied.With("the user did not set up a second factor").ShownAs("refusal.no_factor"))
	}

	login, err := x.requireFactorStep(r)
	if err != nil {
		return err
	}
	user := login.user
	factors, err := p.Factors.ListEnrolled(x.view, user)
	if err != nil {
		return err
	}
	if factors.HasAny() || !login.isRecent {
		return x.renderFactor(r, login, "")
	}

	var mark []byte
	method, value := amrCode, x.form.Get("enrolment")
	if answer := x.form.Get("answer"); answer != "" {
		method = amrPasskey
		mark, err = p.Factors.Register(x.asUserOf(login), x.view, user, x.browserID(), x.form.Get("ceremony"), answer, "", true)
		if isAuthFailure(err) {
			x.noteRefusal(err)
			return x.renderFactor(r, login, passkeyErrorKey(err))
		}
	} else {
		mark, err = x.confirmEnrolment(x.asUserOf(login), user, true)
	}
	switch {
	case errors.Is(err, oauth.InvalidGrant):
		x.noteRefusal(err)
		e, err := p.Factors.ResumeTOTP(x.view, user, x.browserID(), value)
		if err != nil {
			return err
		}
		return x.showSetUp(r, user, e, "totp.wrong")
	case errors.Is(err, oauth.InvalidRequest), errors.Is(err, command.Stale), errors.Is(err, identity.ErrEnrolled):
		if err := x.renewView(); err != nil {
			return err
		}
		return x.renderFactor(r, login, "") // offer a new secret, or ask for a factor that was added concurrently
	case err != nil:
		return err
	}

	if err := x.renewView(); err != nil { // so that it has the new factor
		return err
	}
	enrolmentNote.forget(x)
	x.enrolled = login
	return x.continueWithFactor(r, user, login.amr, method, mark)
}

// passkeyLogin handles POST /passkey, a login with only a passkey and no username.
func (p *pages) passkeyLogin(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	user, mark, err := p.Factors.FinishLogin(x.ctx, x.view, x.tenant, x.browserID(), x.form.Get("ceremony"), x.form.Get("answer"))
	if isAuthFailure(err) {
		x.noteRefusal(err)
		return x.showNextStep(r, authorize.CurrentLogin{}, passkeyErrorKey(err))
	}
	if err != nil {
		return err
	}
	authorize.ForgetFirstFactor(r)
	return x.continueWithFactor(r, user, nil, amrPasskey, mark)
}
