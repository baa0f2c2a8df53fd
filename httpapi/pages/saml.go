package pages

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// samlResponsePath is the internal page that sends our response to a SAML login or logout request.
const samlResponsePath = "/saml/continue"

// samlMessage returns the SAML request or response in the request's parameters.
func (x *pageRequest) samlMessage() *federation.Message {
	m := &federation.Message{Value: cmp.Or(x.form.Get("SAMLRequest"), x.form.Get("SAMLResponse")), Relay: x.form.Get("RelayState")}
	if !x.IsPost() {
		m.Query = string(x.URI().QueryString())
	}
	return m
}

// samlLogin handles GET and POST /saml/sso, which receives a SAML service provider's authentication request.
func (p *pages) samlLogin(x *pageRequest) error {
	if x.form.Get("SAMLRequest") == "" {
		return oauth.InvalidRequest.With("SAMLRequest is missing; begin at the application").ShownAs("refusal.saml_missing")
	}
	w, err := p.Federation.ParseSSORequest(x.view, x.tenant, x.samlMessage())
	if err != nil {
		return err
	}
	page, err := x.samlResponseURL(w)
	if err != nil {
		return err
	}
	return x.redirectToPage(page)
}

// samlResponseURL returns the relative URL of the page that sends the response to SAML request w. The URL
// carries w, encrypted, in a query parameter.
func (x *pageRequest) samlResponseURL(w *federation.SSORequest) (string, error) {
	value, err := x.p.Federation.SealRequest(x.view, w)
	return samlResponsePath + "?" + url.Values{"request": {value}}.Encode(), err
}

// serviceProviderName returns the display name of the SAML service provider that requested a login. page is a
// URL that carries the encrypted request. It returns "" if that URL is invalid.
func (x *pageRequest) serviceProviderName(page string) string {
	u, err := url.Parse(page)
	if err != nil {
		return ""
	}
	w, err := x.p.Federation.OpenRequest(x.view, x.tenant, u.Query().Get("request"))
	if err != nil {
		return "" // the error is reported when the page is opened
	}
	p := x.view.ServiceProvider(x.tenant, w.Provider)
	return cmp.Or(p.GetDisplayName(), w.Provider)
}

// sendSAMLResponse handles GET /saml/continue. It sends the service provider an assertion, after a login if
// needed, or a logout response.
func (p *pages) sendSAMLResponse(x *pageRequest) error {
	w, err := p.Federation.OpenRequest(x.view, x.tenant, x.form.Get("request"))
	if err != nil {
		return err
	}
	if w.Logout {
		answer, err := p.Federation.AnswerLogout(x.ctx, x.view, w)
		if err != nil {
			return err
		}
		return x.sendViaBrowser(answer)
	}

	if err := x.checkTenant(); err != nil {
		return err
	}
	if w.Refusal != "" {
		return x.failSAMLLogin(w, w.Refusal)
	}

	login, err := x.requireSAMLLogin(w)
	if err != nil {
		return err
	}
	// The session may outlive the user's account or roles in a directory, or the user's identity provider.
	user, err := p.Users.RefreshUser(x.ctx, x.view, login.User)
	if err != nil {
		return err
	}

	if user, err = identity.UserOfSession(x.view, user, login.Session); err != nil {
		return err
	}

	hasRole := func(role string) bool { return x.view.HasRole(x.tenant, user, role) }
	answer, err := p.Federation.AnswerSSO(x.ctx, x.view, w, login.Session, user, hasRole)
	if err != nil {
		return err
	}
	return x.sendViaBrowser(answer)
}

// failSAMLLogin sends the service provider a response with the given failure status.
func (x *pageRequest) failSAMLLogin(w *federation.SSORequest, status string) error {
	answer, err := x.p.Federation.FailSSO(x.ctx, x.view, w, status)
	if err != nil {
		return err
	}
	return x.sendViaBrowser(answer)
}

// requireSAMLLogin returns the browser's login if the user has nothing more to do for the SAML request w.
// Otherwise it shows the next login step or sends a failure response, and returns errResponded.
func (x *pageRequest) requireSAMLLogin(w *federation.SSORequest) (authorize.CurrentLogin, error) {
	login, err := x.currentSession()
	if err != nil {
		return login, err
	}
	need := w.LoginNeed(login.Session.GetAmr(), identity.SPNEGOEnabled(x.view, x.tenant))
	if need == federation.NeedImpossible {
		return login, responded(x.failSAMLLogin(w, saml.StatusNoAuthnContext))
	}

	// A session of another user or of the wrong kind needs a new login. The user is asked only once, because
	// the new login may be just as unsuitable.
	otherUser := login.Session != nil && !w.MatchesUser(login.Session, login.User)
	otherKind := login.Session != nil && (need == federation.NeedPassword || need == federation.NeedTicket)
	mustRetry := (otherUser || otherKind) && !w.Retried
	w.Retried = w.Retried || mustRetry

	r, err := x.newSAMLPageRequest(w, login)
	if err != nil {
		return login, err
	}
	if need == federation.NeedFactor {
		r.AcrValues = []string{authorize.ACRFactors}
	}

	step, err := x.nextStep(r, &login)
	switch {
	case err != nil || step == authorize.Done && !mustRetry:
		return login, err
	case w.Passive:
		err = x.failSAMLLogin(w, saml.StatusNoPassive)
	case !mustRetry:
		err = x.showNextStep(r, login, "")
	case otherUser:
		err = x.renderLogin(r, "login.other_user")
	case need == federation.NeedPassword:
		err = x.renderLogin(r, "login.by_password")
	default:
		err = x.toNegotiate(r)
	}
	return login, responded(err)
}

// newSAMLPageRequest builds the request that makes the user sign in for the SAML AuthnRequest w. After the
// login, the browser goes to the page that sends the SAML response.
func (x *pageRequest) newSAMLPageRequest(w *federation.SSORequest, login authorize.CurrentLogin) (*state.AuthorizationRequest, error) {
	page, err := x.samlResponseURL(w)
	if err != nil {
		return nil, err
	}
	r := x.p.Engine.NewPageRequest(x.view, x.tenant, page, anyAge)
	r.LoginHint = login.User.GetUsername()
	if w.Subject != "" && (login.Session == nil || !w.MatchesUser(login.Session, login.User)) {
		r.LoginHint = truncateString(w.Subject, 256)
	}
	if w.Force { // ForceAuthn: the login must be newer than the request
		r.MaxAge = max(r.GetStartedAt()-w.At, 0)
		r.Prompt = []string{"login"}
	}
	return r, nil
}

// sendViaBrowser sends a message to another server by redirect or by an auto-submitted form.
func (x *pageRequest) sendViaBrowser(redirect *federation.Redirect) error {
	if redirect.Form == nil {
		x.redirectTo(redirect.URL)
		return nil
	}
	return x.renderPage(fasthttp.StatusOK, "form_post", originOf(redirect.URL), &formPost{Action: redirect.URL, Params: redirect.Form})
}

// samlLogout handles GET and POST /saml/slo, which receives SAML logout requests and responses.
func (p *pages) samlLogout(x *pageRequest) error {
	switch {
	case x.isLogoutResponse():
		return x.confirmLogout()
	case x.form.Get("SAMLResponse") != "":
		return x.finishProviderLogout(x.form.Get("RelayState"))
	}

	s, err := x.sessionToEnd()
	if err != nil {
		return err
	}
	e, err := p.Federation.ParseLogoutRequest(x.ctx, x.view, x.tenant, x.samlMessage(), s)
	if err != nil {
		return err
	}
	named, err := p.Federation.FindSessions(x.ctx, e)
	if err != nil {
		return err
	}

	notified := true
	for _, other := range named {
		if other.GetId() == s.GetId() {
			e.Here = true
			continue
		}
		// Only that session's browser can notify its other applications.
		notified = notified && !slices.ContainsFunc(other.GetApplications(), func(a *state.SessionApplication) bool {
			return a.GetEntityId() != e.By
		})
		if err := p.Sessions.EndSession(x.ctx, x.tenant, other.GetId()); err != nil {
			return err
		}
	}

	next := logoutPlan{by: e.By}
	if e.Answer != nil {
		if next.backIfConfirmed, err = x.samlResponseURL(e.Answer); err != nil {
			return err
		}
		e.Answer.Partial = true
		if next.returnURL, err = x.samlResponseURL(e.Answer); err != nil {
			return err
		}
		next.backIfConfirmed = x.tenantPath(next.backIfConfirmed)
		next.returnURL = x.tenantPath(next.returnURL)
	}
	if !notified {
		next.backIfConfirmed = ""
	}

	if s != nil && !e.Here { // this browser has a different session, which stays
		x.redirectTo(cmp.Or(next.backIfConfirmed, next.returnURL, x.tenantPath(AccountPath)))
		return nil
	}
	return x.signOut(s, next)
}

// isLogoutResponse reports whether the request is a SAML application's response to our logout request. It
// arrives in a frame and needs no cookies.
func (x *pageRequest) isLogoutResponse() bool {
	return x.relativePath() == federation.LogoutPath && x.form.Get("SAMLResponse") != "" && federation.IsLogoutAnswer(x.form.Get("RelayState"))
}

// confirmLogout verifies an application's SAML logout response and shows a confirmation. The confirmation
// appears in an iframe of the logout page.
func (x *pageRequest) confirmLogout() error {
	if err := x.p.Federation.ConfirmLogout(x.view, x.tenant, x.samlMessage()); err != nil {
		return err
	}
	err := x.renderLoggedOut(&loggedOutPage{Confirmed: true})
	httpapi.AllowFraming(&x.Response.Header)
	return err
}

// beginProviderLogout returns the redirect that signs the user out at the external identity provider that
// authenticated session s. It returns nil if there is no such provider or that provider started the logout.
func (x *pageRequest) beginProviderLogout(s *state.Session, e logoutPlan) (*federation.Redirect, error) {
	hint := x.readCookie(hintCookie)
	if hint != "" {
		x.setCookie(hintCookie, "")
	}
	if p := x.view.IdentityProviderByID(x.tenant, s.GetIdentityProvider()); p == nil || p.GetIssuer() == e.by {
		return nil, nil //nolint:nilnil // there is nobody to tell
	}
	redirect, err := x.p.Federation.BeginProviderLogout(x.ctx, x.view, s, e.returnURL, hint)
	if err != nil || redirect == nil {
		return nil, err
	}
	return redirect, x.keepState(redirect)
}
