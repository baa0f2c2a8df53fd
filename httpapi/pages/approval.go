package pages

import (
	"encoding/base64"
	"net/url"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/repeats"
)

// approvalPage is the template data for approving a device or CIBA request. It includes the code or message
// that lets the user recognize the request (RFC 8628 §5.4).
type approvalPage struct {
	Action, Flow, Client, User string
	Code, Address              string // of a device
	Message                    string // of a CIBA request
	Unapproved, SelfRegistered bool
	Shared                     bool // the client belongs to another tenant
	Scopes, Claims             []scope
	Details, Resources         []string
	Facts                      clientFacts
}

// decidedPage is the template data for the page shown after a device or CIBA approval or denial.
type decidedPage struct{ Allowed bool }

var errNotPending = oauth.AccessDenied.With("this request was already decided or has expired; start again at the device").ShownAs("refusal.decided")

// showApproval shows the next page of a device or CIBA flow once the user is signed in.
func (x *pageRequest) showApproval(r *state.AuthorizationRequest, login authorize.CurrentLogin, flow string) error {
	device := r.GetWaiting() == authorize.PageDevice
	switch {
	case device && r.GetClientId() == "":
		return x.lookUpDevice(r, login)
	case device:
		return x.renderDeviceApproval(r, login, flow)
	case r.GetClientId() == "":
		return x.renderRequests(login)
	}
	return x.renderBackchannel(r, login, flow)
}

var errOtherPage = oauth.InvalidRequest.With("this form belongs to another page; start again").ShownAs("refusal.other_page")

func (x *pageRequest) renderDeviceApproval(r *state.AuthorizationRequest, login authorize.CurrentLogin, flow string) error {
	hash, err := base64.RawURLEncoding.DecodeString(r.GetId())
	if err != nil {
		return err
	}
	d, err := x.p.Pending.DeviceOf(x.view, x.tenant, hash)
	if err != nil {
		return err
	}
	if d == nil {
		return x.recallDecision(r)
	}
	m := x.newApprovalPage(r, login, flow)
	m.Action = x.tenantPath(pending.DevicePath)
	m.Code = pending.FormatUserCode(d.GetUserCode())
	m.Address = d.GetAddress()
	return x.renderPage(fasthttp.StatusOK, "ask", "", m)
}

func (x *pageRequest) newApprovalPage(r *state.AuthorizationRequest, login authorize.CurrentLogin, flow string) *approvalPage {
	client := x.view.ClientOf(r)
	return &approvalPage{
		Flow: flow, Client: clientName(client), Unapproved: !client.IsApproved(), SelfRegistered: client.GetSelfRegistered(),
		Shared: client.GetSharedBy() != "", User: login.User.GetUsername(), Facts: x.clientFactsOf(r, login.User),
		Scopes: x.describeRequestedScopes(r, login.User), Claims: x.describeClaims(authorize.ConsentClaims(x.view, r, login.User)),
		Details: formatDetails(r.GetDetails()), Resources: r.GetResources(),
	}
}

// handleDecision handles the form that approves or denies a device or CIBA request. An encrypted form field
// identifies the request and the user, so neither can be swapped.
func (p *pages) handleDecision(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	if r.GetWaiting() == "" || r.GetClientId() == "" {
		return errOtherPage
	}
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	step, err := x.nextStep(r, &login)
	if err != nil {
		return err
	}
	// The session has ended or is too weak, or the page is out of date.
	if step != authorize.Page || !authorize.WasShown(x.view, r, login) {
		return x.showNextStep(r, login, "")
	}

	allow := x.form.Get("decision") == "allow"
	wasAllowed, err := decisionNote.read(x, r.GetId())
	if err != nil {
		return err
	}
	if wasAllowed != nil && *wasAllowed && !allow {
		return x.renderAllowedBefore(r)
	}
	if err := x.storeDecision(r, login, allow); err != nil {
		return err
	}
	if !x.form.Has(stampField) { // not from a page, so there is no history to go back in
		return x.renderDecided(allow)
	}
	if err := decisionNote.write(x, r.GetId(), &allow); err != nil {
		return err
	}
	return x.redirectToPage(x.relativePath() + "?" + url.Values{"allowed": {strconv.FormatBool(allow)}, "ui_locales": {x.lang}}.Encode())
}

// decisionNote holds whether a browser has allowed the request that it has decided last.
var decisionNote = note[*bool]{"keyraft-decision", repeats.Lifetime}

// recallDecision confirms this browser's decision on r again, as after Back. It returns errNotPending if it knows of none.
func (x *pageRequest) recallDecision(r *state.AuthorizationRequest) error {
	isAllowed, err := decisionNote.read(x, r.GetId())
	if err != nil {
		return err
	}
	if isAllowed == nil {
		return errNotPending
	}
	return x.renderDecided(*isAllowed)
}

func (x *pageRequest) renderDecided(isAllowed bool) error {
	return x.renderPage(fasthttp.StatusOK, "told", "", &decidedPage{Allowed: isAllowed})
}

// withDecided wraps the page to which handleDecision redirects, so that it confirms the decision.
func withDecided(serve func(*pageRequest) error) func(*pageRequest) error {
	return func(x *pageRequest) error {
		if !x.form.Has("allowed") {
			return serve(x)
		}
		return x.renderDecided(x.form.Get("allowed") == "true")
	}
}

// storeDecision stores the user's decision on a device or CIBA request. For an approval it stores the consent
// first.
func (x *pageRequest) storeDecision(r *state.AuthorizationRequest, login authorize.CurrentLogin, allow bool) error {
	hash, err := x.pendingHash(r, login)
	if err != nil {
		return err
	}
	var a *state.Authorization
	if allow {
		if err := x.storeConsent(r, login.User); err != nil {
			return err
		}
		if a, err = x.p.Engine.ApproveRequest(x.view, r, login); err != nil {
			return err
		}
	}
	if r.GetWaiting() == authorize.PageDevice {
		return x.p.Pending.DecideDevice(x.ctx, x.tenant, hash, a)
	}
	return x.p.Pending.DecideBackchannel(x.ctx, x.tenant, login.User.GetId(), hash, a)
}

// pendingHash returns the storage key of the flow's pending device or CIBA request.
func (x *pageRequest) pendingHash(r *state.AuthorizationRequest, login authorize.CurrentLogin) ([]byte, error) {
	if r.GetWaiting() == authorize.PageDevice {
		return base64.RawURLEncoding.DecodeString(r.GetId())
	}
	b, hash, err := x.p.Pending.BackchannelOf(x.view, x.tenant, login.User.GetId(), r.GetId())
	if err != nil {
		return hash, err
	}
	if b == nil {
		return hash, errNotPending
	}
	return hash, nil
}
