package pages

import (
	"cmp"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/httpapi"
)

// devicePage is the template data for the device flow's user code form. Wrong is the previous attempt's
// error, if any: "code" (malformed code), "unknown" (no such code) or "many" (too many attempts).
type devicePage struct{ Action, Code, Wrong, Provider string }

// deviceForm handles GET /device. It shows the user code form, prefilled from verification_uri_complete. The
// code is not looked up until the user has signed in.
func (p *pages) deviceForm(x *pageRequest) error { return x.deviceForm(x.form.Get("user_code"), "") }

func (x *pageRequest) deviceForm(typed, errKey string) error {
	if code, ok := pending.NormalizeUserCode(typed); ok {
		typed = pending.FormatUserCode(code)
	}
	page := &devicePage{Action: x.tenantPath(pending.DevicePath), Code: truncateString(typed, 64), Wrong: errKey}
	page.Provider = x.findProvider(cmp.Or(httpapi.PathParam(x.RequestCtx, "provider"), x.form.Get("identity_provider"))).GetName()

	to := ""
	if len(x.view.IdentityProviders(x.tenant)) > 0 { // the device's client may name one
		to = anyOrigin
	}
	return x.renderPage(fasthttp.StatusOK, "device", to, page)
}

// handleDevice handles POST /device, which carries a user code or the user's decision on a device request.
func (p *pages) handleDevice(x *pageRequest) error {
	if x.form.Get("flow") != "" {
		return p.handleDecision(x)
	}
	typed := x.form.Get("user_code")
	code, ok := pending.NormalizeUserCode(typed)
	if !ok {
		return x.deviceForm(typed, "code")
	}
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	r := p.Engine.BeginApproval(x.view, x.tenant, authorize.PageDevice)
	r.UserCode = code
	authorize.SetProviderHint(x.view, r, x.form.Get("identity_provider"))
	if x.form.Has(stampField) && login.Session == nil { // so that the login page has an address that keeps the code
		return x.redirectOrResume(r)
	}
	return x.showNextStep(r, login, "")
}

// lookUpDevice finds the device request for a user code and asks the signed-in user to approve it.
func (x *pageRequest) lookUpDevice(r *state.AuthorizationRequest, login authorize.CurrentLogin) error {
	d, hash, err := x.p.Pending.DeviceByUserCode(x.ctx, x.tenant, r.GetUserCode(), login.User.GetId(), httpapi.ClientIP(x.RequestCtx))
	switch {
	case errors.Is(err, pending.ErrUnknown):
		x.noteRefusal(err)
		return x.deviceForm(r.GetUserCode(), "unknown")
	case errors.Is(err, pending.ErrTooMany):
		x.noteRefusal(err)
		return x.deviceForm("", "many")
	case err != nil:
		return err
	}
	if err := x.renewView(); err != nil { // the view must contain the device's client
		return err
	}
	if err := x.p.Engine.AttachDevice(x.view, r, login, d, hash); err != nil {
		return err
	}
	if x.form.Has(stampField) && !authorize.NamesProvider(x.view, r) { // so that Back and a reload look no code up
		return x.redirectOrResume(r)
	}
	return x.showNextStep(r, login, "")
}
