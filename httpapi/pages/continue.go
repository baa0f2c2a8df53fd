package pages

import (
	"net/url"
	"strings"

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
	if r.GetWaiting() == authorize.PageRequests && r.GetClientId() == "" && len(r.GetAmr()) == 0 && x.enrolled == nil {
		return true, x.redirectToPage(pending.RequestsPath)
	}
	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return false, err
	}
	to := x.continueURL(flow)
	if len(to) > maxRedirectBytes {
		return false, nil
	}

	if len(r.GetAmr()) > 0 { // so that Back finds out whether she has finished the login since
		seen, err := x.describeSession()
		if err != nil {
			return false, err
		}
		to += "&" + seenParam + "=" + seen
	}
	if x.unsaved != "" {
		to += "&" + unsavedParam + "=" + x.unsaved
	}
	if x.enrolled != nil { // she first gets recovery codes, on a page that links to the next step
		if err := x.issueRecoveryCodes(x.asUserOf(x.enrolled), x.enrolled.user, x.answer.Session); err != nil {
			return false, err
		}
		to += "&" + codesParam + "=yes"
	}
	x.redirectTo(to)
	return true, nil
}

// continueURL returns the address of the next step of a login.
func (x *pageRequest) continueURL(flow string) string {
	return x.tenantPath(continuePath) + "?" + url.Values{"flow": {flow}}.Encode()
}

// handleContinue handles GET /continue, which shows the next step of an authorization flow.
func (p *pages) handleContinue(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	if x.form.Has(codesParam) {
		return x.showCodesOfLogin(r)
	}
	return x.resumeFlow(r)
}

// resumeFlow shows the next page for the authorization request r. If a user has passed the first login factor
// for r, that login continues, even if the browser had a session before.
func (x *pageRequest) resumeFlow(r *state.AuthorizationRequest) error {
	first, err := x.p.Engine.FirstFactorUser(x.view, r)
	if err != nil {
		return err
	}
	if first != nil {
		if err := x.joinOtherTab(r, first); err != nil {
			return err
		}
		return x.showLoginStep(r, first, "")
	}
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	return x.showNextStep(r, login, "")
}

// renewOldFlow lets a login page that has been open for too long go on, if it leads to one of our pages. An application's request must
// start again, and the user learns that before a session is made.
func (x *pageRequest) renewOldFlow(r *state.AuthorizationRequest) error {
	now := x.p.Now().Unix()
	if now < r.GetStartedAt()+authorize.FlowLifetime {
		return nil
	}
	if strings.HasPrefix(r.GetPage(), AccountPath) {
		r.StartedAt = now
		return nil
	}
	_, err := x.p.Engine.Next(x.view, r, authorize.CurrentLogin{})
	return err
}
