package pages

import (
	"net/url"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
)

// advanceFlow continues after a successful login or consent form. It redirects to the client if the flow is
// complete, and otherwise to the next page.
func (x *pageRequest) advanceFlow(r *state.AuthorizationRequest, login authorize.CurrentLogin) error {
	asked := r.GetScope()
	step, err := x.nextStep(r, &login)
	if err != nil {
		return err
	}

	// A form_post response is a page, so it needs the redirect too.
	formPost := r.GetPage() == "" && strings.HasPrefix(r.GetResponseMode(), "form_post")
	if step == authorize.Done && x.enrolled == nil && !formPost {
		return x.finishFlow(r, login)
	}

	if step == authorize.Consent {
		r.Scope = asked // that page narrows it again, and tells the user what she lacks
	}
	if moved, err := x.redirectToNextStep(r); moved || err != nil {
		return err
	}
	return x.showNextStep(r, login, "") // pass who: the request lacks the cookie of a session that just began
}

// redirectOrResume redirects to the next step of the flow, or renders that step directly if the URL would be
// too long.
func (x *pageRequest) redirectOrResume(r *state.AuthorizationRequest) error {
	if moved, err := x.redirectToNextStep(r); moved || err != nil {
		return err
	}
	return x.resumeFlow(r)
}

// redirectToNextStep redirects to the next page of the login, or returns false if the URL would be too long.
// The URL carries r encrypted and bound to this browser's cookie, so a leaked URL is useless.
func (x *pageRequest) redirectToNextStep(r *state.AuthorizationRequest) (bool, error) {
	if r.GetWaiting() == authorize.PageRequests && r.GetClientId() == "" && len(r.GetAmr()) == 0 {
		return true, x.goToNextStep(x.tenantPath(pending.RequestsPath))
	}
	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return false, err
	}
	to := x.tenantPath(continuePath) + "?" + url.Values{"flow": {flow}}.Encode()
	if len(to) > maxRedirectBytes {
		return false, nil
	}
	return true, x.goToNextStep(to)
}

// goToNextStep redirects to the next step of a login. A user who has just set up a second factor first gets
// recovery codes, on a page that links to that step.
func (x *pageRequest) goToNextStep(to string) error {
	if x.enrolled == nil {
		x.redirectTo(to)
		return nil
	}
	codes, err := x.p.Factors.NewRecoveryCodes(x.asUserOf(x.enrolled), x.view, x.enrolled.user)
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "recovery", "", &recoveryPage{Next: to, Codes: codes})
}

// handleContinue handles GET /continue, which shows the next step of an authorization flow.
func (p *pages) handleContinue(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	return x.resumeFlow(r)
}

// resumeFlow shows the next page for the authorization request r. If a user has passed the first login factor
// for r, that login continues, even if the browser already has a session.
func (x *pageRequest) resumeFlow(r *state.AuthorizationRequest) error {
	first, err := x.p.Engine.FirstFactorUser(x.view, r)
	if err != nil {
		return err
	}
	if first != nil {
		return x.showLoginStep(r, first, "")
	}
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	return x.showNextStep(r, login, "")
}
