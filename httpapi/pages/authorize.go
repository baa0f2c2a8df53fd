package pages

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// handleAuthorize handles GET and POST /oauth2/authorize (RFC 6749 §3.1).
func (p *pages) handleAuthorize(x *pageRequest) error {
	r, err := p.Engine.Parse(x.ctx, x.view, x.tenant, &x.form)
	if len(x.duplicates) > 0 {
		return duplicateParamError(r, err, x.duplicates)
	}
	if err != nil {
		return err
	}
	// Parse may have found the client only in a fresher view.
	if err := x.renewView(); err != nil {
		return err
	}
	x.lang = i18n.Language(r.GetUiLocales(), string(x.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	return x.showNextStep(r, login, "")
}

// duplicateParamError returns the error for an authorization request that repeats the named parameters; r and
// err are the result of parsing it. The error is redirected to the client only if the client and its redirect
// URI are unambiguous.
func duplicateParamError(r *state.AuthorizationRequest, err error, names []string) error {
	refusal := oauth.InvalidRequest.Withf("the parameter %s is repeated", truncateString(names[0], 40))
	for _, name := range [...]string{"client_id", "redirect_uri", "request", "request_uri"} {
		if slices.Contains(names, name) {
			return &authorize.Failure{Err: refusal}
		}
	}
	var failure *authorize.Failure
	switch {
	case err == nil:
		return &authorize.Failure{Err: refusal, Request: r}
	case errors.As(err, &failure) && failure.Request != nil:
		return &authorize.Failure{Err: refusal, Request: failure.Request}
	}
	return err
}

// showNextStep shows the next page of an authorization flow, or responds to the client if the flow is
// complete. errKey is the message key of the previous attempt's error, or "".
func (x *pageRequest) showNextStep(r *state.AuthorizationRequest, login authorize.CurrentLogin, errKey string) error {
	asked := r.GetScope() // Next narrows it
	step, err := x.nextStep(r, &login)
	if err != nil {
		return err
	}

	switch step {
	case authorize.Done:
		return x.finishFlow(r, login)
	case authorize.Login:
		first, err := x.p.Engine.FirstFactorUser(x.view, r)
		if err != nil {
			return err
		}
		if first != nil {
			return x.showLoginStep(r, first, errKey)
		}
		if p := authorize.DirectProvider(x.view, r); p != nil && errKey == "" {
			return x.visitProvider(r, p)
		}
		if x.mayNegotiate(r, login, errKey) {
			return x.toNegotiate(r)
		}
		return x.askToSignIn(r, errKey)
	case authorize.Factor:
		return x.renderFactor(r, x.loginOfSession(login), errKey)
	}

	authorize.MarkShown(x.view, r, login)
	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return err
	}

	if step == authorize.Page {
		return x.showApproval(r, login, flow)
	}
	return x.renderConsent(r, login, flow, asked)
}

// finishFlow sends the authorization response to the client, or redirects to the internal page that required
// the login.
func (x *pageRequest) finishFlow(r *state.AuthorizationRequest, login authorize.CurrentLogin) error {
	if r.GetPage() != "" {
		return x.redirectToPage(r.GetPage())
	}
	answer, err := x.p.Engine.FinishRequest(x.ctx, x.view, r, login)
	if err != nil {
		return err
	}
	return cmp.Or(x.noteFinish(r, answer), x.respondToClient(answer))
}

// renderLogin shows the login page. A client that names its provider gets an error instead.
func (x *pageRequest) renderLogin(r *state.AuthorizationRequest, errKey string) error {
	if authorize.NamesProvider(x.view, r) {
		return flowError(r, refusalInPlaceOfLogin(errKey))
	}

	browser := x.browserID()
	flow, err := x.p.Engine.SealFlow(x.view, r, browser)
	if err != nil {
		return err
	}
	ceremony, err := x.p.Factors.BeginLogin(x.view, x.tenant, browser)
	if err != nil {
		return err
	}
	hint, err := x.suggestUsername(r)
	if err != nil {
		return err
	}
	if errKey == "" && x.IsPost() && x.form.Has("flow") { // a later step has come back to the first
		x.unsaved = unsavedExpired
	}
	x.flow = flow
	return x.renderPage(fasthttp.StatusOK, "login", originOf(r.GetRedirectUri()), &loginPage{
		Action: x.tenantPath(loginPath), Flow: flow, Client: x.requesterName(r), Hint: hint, Wrong: errKey,
		About: x.clientLinksOf(r), Own: r.GetPage() != "" || r.GetClientId() == "",
		Passkey: x.newPasskeyForm(passkeyPath, flow, ceremony), Providers: x.providerLinks(r, flow), ChangeURL: x.passwordChangeURL,
		Help: x.loginHelp(flow), SignUp: x.signUpLink(r),
		OffersRemember: x.rememberMe() == state.RememberAsk, Remember: x.form.Get("remember") != "",
	})
}

// requesterName returns the display name of the client, SAML application or internal page that requires the
// login.
func (x *pageRequest) requesterName(r *state.AuthorizationRequest) string {
	switch {
	case strings.HasPrefix(r.GetPage(), samlResponsePath+"?"):
		return x.serviceProviderName(r.GetPage())
	case r.GetPage() != "":
		return x.localText("account.title")
	case r.GetWaiting() != "" && r.GetClientId() == "":
		return x.localText(r.GetWaiting() + ".title")
	case r.GetClientId() == oauth.PortalClient:
		return x.formatText("login.portal", "brand", brandOf(x.RequestCtx, x.view).Name)
	}
	return clientLabel(x.view.ClientOf(r))
}

// redirectToPage redirects to a path within the tenant. The path must not come from user input.
func (x *pageRequest) redirectToPage(page string) error {
	x.redirectTo(x.tenantPath(page))
	return nil
}

// flowError wraps err so that it is sent to the client's redirect URI. If the login is for one of Keyraft's
// own pages, the error is shown to the user instead.
func flowError(r *state.AuthorizationRequest, err *oauth.Error) error {
	if r.GetPage() != "" {
		return &authorize.Failure{Err: err}
	}
	return &authorize.Failure{Err: err, Request: r}
}

// formatDetails returns each object of authorization_details as indented JSON. Only the resource server knows
// what the fields mean, so the user sees all of them (RFC 9396 §11.2).
func formatDetails(list []byte) []string {
	var objects []json.RawMessage
	if json.Unmarshal(list, &objects) != nil { // there are none
		return nil
	}
	var out []string
	for _, o := range objects {
		var spread bytes.Buffer
		if json.Indent(&spread, o, "", "  ") == nil {
			out = append(out, spread.String())
		}
	}
	return out
}

func clientName(c *state.Client) string {
	return cmp.Or(c.GetName(), c.GetId())
}

// openFlow decrypts the authorization request in the "flow" parameter. It fails if another browser started
// the flow.
func (x *pageRequest) openFlow() (*state.AuthorizationRequest, error) {
	if x.readCookie(flowCookie) == "" {
		if x.readCookie(stampCookie) != "" { // the browser keeps cookies, so a logout has deleted that one
			return nil, &authorize.Failure{Err: errLoginEnded}
		}
		return nil, &authorize.Failure{Err: oauth.InvalidRequest.With("this browser blocks cookies for this server, or the login was started in another browser; allow cookies and start again at the application").ShownAs("refusal.cookies")}
	}

	r, err := x.openOwnFlow(x.form.Get("flow"))
	if err != nil {
		return r, err
	}

	x.noteClient(r)
	x.lang = i18n.Language(r.GetUiLocales(), string(x.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	return r, nil
}

// currentFlow returns the sealed login that the request belongs to, or "".
func (x *pageRequest) currentFlow() string { return cmp.Or(x.flow, x.form.Get("flow")) }

// openOwnFlow decrypts an authorization request that is bound to this browser.
func (x *pageRequest) openOwnFlow(flow string) (r *state.AuthorizationRequest, err error) {
	x.tryBrowserIDs(func() bool {
		r, err = x.p.Engine.OpenFlow(x.view, x.tenant, flow, browserOf(x.readCookie(flowCookie)))
		return err == nil
	})
	return r, err
}

// openLogin is openFlow for the login form. The password check ends with a linearizable read, so the request
// needs one before it only if it does not get that far, or sends the password to a directory.
func (x *pageRequest) openLogin() (*state.AuthorizationRequest, error) {
	if r, err := x.openFlow(); err == nil && x.form.Get("cancel") == "" && len(x.view.UserStores(x.tenant)) == 0 {
		return r, nil
	}
	if err := x.readView(state.Linearizable); err != nil {
		return nil, err
	}
	return x.openFlow()
}

// handleLogin handles POST /login, which checks a username and password.
func (p *pages) handleLogin(x *pageRequest) error {
	r, err := x.openLogin()
	if err != nil {
		return err
	}
	if x.form.Get("cancel") != "" {
		return flowError(r, oauth.AccessDenied.With("the user did not sign in").ShownAs("refusal.not_signed_in"))
	}

	if err := x.renewOldFlow(r); err != nil {
		return err
	}

	username := x.form.Get("username")
	browser, err := p.Browsers.BrowserID(x.view, x.tenant, x.readCookie(knownCookie), username)
	if err != nil {
		return err
	}
	user, err := p.Users.Check(x.ctx, x.view, x.tenant, username, x.form.Get("password"), browser)
	if err := x.renewView(); err != nil {
		return err
	}
	x.provedAt = x.view.Head() // the first view may have been old, and a password outlasts the revocations since

	x.noteRefusal(err)
	if errors.Is(err, oauth.InvalidGrant) {
		r.LoginHint = truncateString(username, 256)
		return x.showRefusedLogin(r, err)
	}
	if errors.Is(err, oauth.TemporarilyUnavailable) {
		r.LoginHint = truncateString(username, 256)
		return x.showNextStep(r, authorize.CurrentLogin{}, "login.unavailable")
	}
	if err != nil {
		return err
	}

	if err := x.rememberBrowser(user); err != nil {
		return err
	}
	authorize.ForgetFirstFactor(r)
	return x.continueLogin(r, user, []string{identity.AMRPassword})
}

// showRefusedLogin shows the login page again after a password login failed with err. Only a user who gave
// the right password learns the reason.
func (x *pageRequest) showRefusedLogin(r *state.AuthorizationRequest, err error) error {
	errKey := x.wrongPasswordKey("login.wrong", "login.wrong_again")
	var change *identity.PasswordChangeError
	switch {
	case errors.As(err, &change):
		errKey = "login.change_first"
		x.passwordChangeURL = change.URL
	case errors.Is(err, identity.ErrTooManyGroups):
		errKey = "login.groups"
	}
	return x.showNextStep(r, authorize.CurrentLogin{}, errKey)
}

// wrongPasswordKey returns the message key first for a form's first failure, and again, which mentions the lockout,
// for later ones. It does not look at the account, because that would tell a stranger which names exist.
func (x *pageRequest) wrongPasswordKey(first, again string) string {
	if x.form.Get("retry") != "" {
		return again
	}
	return first
}

// continueLogin continues a flow after the user has authenticated with the methods in amr. It starts a
// session only after any required second factor and password change.
func (x *pageRequest) continueLogin(r *state.AuthorizationRequest, user *state.User, amr []string) error {
	r.Remember = r.GetRemember() || x.form.Get("remember") != ""
	needed, err := x.needsSecondFactor(r, user, amr)
	if err != nil {
		return err
	}
	if err := x.checkProofHolds(user, r.GetProvider()); err != nil {
		return err
	}
	if needed && authorize.IsSilent(r) {
		return flowError(r, oauth.InteractionRequired.With("a second factor is needed"))
	}
	if needed || identity.MustChange(user, amr) {
		x.p.Engine.RecordFirstFactor(x.view, r, user, amr)
		return x.redirectOrResume(r)
	}

	acr := authorize.ACRPassword
	if slices.Contains(amr, identity.AMRFactors) {
		acr = authorize.ACRFactors
	}
	how := identity.Authentication{
		AMR: amr, ACR: acr, Provider: r.GetProvider(), ProviderLogin: r.GetProviderLogin(), Ends: r.GetProviderEnds(),
		ProviderSubject: r.GetProviderSubject(), ProviderSession: r.GetProviderSession(), ProviderName: r.GetProviderName(),
		Pending: r.GetPending(), Factors: r.GetFactors(), Remember: r.GetRemember(),
		BySAML: x.view.IdentityProviderByID(x.tenant, r.GetProvider()).GetKind() == federation.KindSAML,
	}
	if r.GetVouched() && !slices.Contains(amr, amrCode) && !slices.Contains(amr, amrPasskey) { // or else the auth time is now
		how.Earlier = true
		how.AuthTime = r.GetProvedAt()
	}

	s, err := x.signIn(user, how)
	if err != nil {
		return err
	}
	authorize.MarkAuthenticated(r, s)
	authorize.KeepOwnLogin(x.view, r, s)
	return x.advanceFlow(r, authorize.CurrentLogin{Session: s, User: user})
}

func (x *pageRequest) needsSecondFactor(r *state.AuthorizationRequest, user *state.User, amr []string) (bool, error) {
	needed, err := identity.FactorNeeded(x.view, user, amr)
	return needed || authorize.NeedsStepUp(r, amr), err
}

// showLoginStep shows the next page of an unfinished login: second factor, password change or the login page.
// errKey is the message key of the previous attempt's error, or "".
func (x *pageRequest) showLoginStep(r *state.AuthorizationRequest, user *state.User, errKey string) error {
	needed, err := x.needsSecondFactor(r, user, r.GetAmr())
	switch {
	case err != nil:
		return err
	case needed:
		return x.renderFactor(r, x.loginOfFlow(r, user), errKey)
	case identity.MustChange(user, r.GetAmr()):
		return x.renderNewPassword(r, user, errKey)
	}
	return x.renderLogin(r, errKey)
}

// maxSAMLLogins limits the NameIDs of one session. A transient one is new at each login. The next login starts a new session.
const maxSAMLLogins = 16

// sessionEndTolerance covers the rounding by which a provider's one end of a session differs between logins, in seconds.
const sessionEndTolerance = 5

// signIn starts a session for a user who has just authenticated, or renews her session in this browser, also an idle one, so
// that its tokens go on. Any other session there ends. The old cookie always becomes invalid.
// Afterwards, x.view includes the session.
func (x *pageRequest) signIn(user *state.User, a identity.Authentication) (*state.Session, error) {
	a.UserAgent = truncateString(string(x.UserAgent()), 200)
	a.Address = httpapi.ClientIP(x.RequestCtx)

	old, err := x.currentSession()
	if err != nil {
		return nil, err
	}
	if x.stepsUp != "" && x.stepsUp != old.Session.GetId() { // a new session would lose the login's origin, and outlast its end
		return nil, identity.ErrUserChanged
	}

	var s identity.BrowserSession
	before := cmp.Or(old.Session, x.login.Idle)
	full := a.ProviderSubject != "" && len(before.GetSamlLogins()) >= maxSAMLLogins
	endsSooner := a.Ends != 0 && a.Ends+sessionEndTolerance < before.GetExpiresAt() // its tokens would outlive a shortened one
	if before.GetUser() == user.GetId() && !full && !endsSooner && x.mayRenew(before, a) {
		a.Remember = a.Remember || x.login.Remember
		s, err = x.p.Sessions.StepUp(x.ctx, x.view, before, user, a)
	} else {
		a.Issuer = tokens.LoginIssuer(x.view, x.tenant)
		s, err = x.p.Sessions.Start(x.ctx, x.view, x.tenant, user, a)
		if other := cmp.Or(before, x.login.Restored); err == nil && other != nil { // no later logout would reach its tokens
			err = x.p.Sessions.EndSession(x.ctx, x.tenant, other.GetId())
		}
	}

	if err := cmp.Or(err, x.renewView()); err != nil {
		return nil, err
	}
	if err := x.checkProofHolds(user, a.Provider); err != nil { // the session is later than that revocation
		if endErr := x.p.Sessions.EndSession(x.ctx, x.tenant, s.Session.GetId()); endErr != nil {
			return nil, endErr
		}
		return nil, err
	}

	x.setSessionCookie(s)
	return s.Session, nil
}

// checkProofHolds returns command.Stale if all logins of the tenant, or those of the user's provider, were ended after the
// request's proof was checked. A revocation of the user's own changes her record, which the later steps compare.
func (x *pageRequest) checkProofHolds(user *state.User, provider string) error {
	tenant := x.view.Tenant(x.tenant)
	origin := &state.Origin{Store: x.view.IdentitySourceOf(user), Provider: provider}
	if tenant.GetSessionsHead() > x.provedAt || x.view.HasEnded(x.tenant, origin, x.provedAt) {
		return command.Stale
	}
	return nil
}

// rememberBrowser gives this browser its own count of wrong passwords. Call it only when the user has just entered or chosen her
// password, or a thief of her session could get a new count whenever he likes.
func (x *pageRequest) rememberBrowser(user *state.User) error {
	known, err := x.p.Browsers.RememberUser(x.view, x.tenant, x.readCookie(knownCookie), user)
	if known != "" {
		x.setCookie(knownCookie, known)
	}
	return err
}

func truncateString(s string, limit int) string {
	return strings.ToValidUTF8(s[:min(len(s), limit)], "")
}
