package pages

import (
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/tenants/audit"
)

// ResetPath is the path of password reset links.
const ResetPath = "/reset"

// passwordSetPage is the template data for the page that confirms a password reset.
type passwordSetPage struct {
	Account string
	Next    wayBack // optional
}

// handleReset handles GET /reset. It redirects at once to replace the link's token with a value bound to this
// browser, which keeps the token out of Referer and history. Opening the link changes nothing,
// because mail scanners may do so.
func (p *pages) handleReset(x *pageRequest) error {
	if token := x.form.Get("token"); token != "" {
		if _, err := p.Resets.UserForToken(x.view, x.tenant, token); err != nil {
			return err
		}
		value, err := p.Resets.SealToken(x.view, x.tenant, token, x.browserID())
		if err != nil {
			return err
		}
		x.redirectTo(x.tenantPath(ResetPath) + "?" + x.withApplication(url.Values{"page": {value}}).Encode())
		x.Response.Header.Set(fasthttp.HeaderReferrerPolicy, "no-referrer")
		return nil
	}
	if x.form.Get("done") == "yes" {
		return x.renderPasswordSet()
	}
	return x.renderReset("")
}

// renderPasswordSet confirms a reset. It leads to the login at which the user has asked for the link, if that was in this browser,
// or else to that login's application.
func (x *pageRequest) renderPasswordSet() error {
	flow, err := interruptedNote.read(x, "")
	if err != nil {
		return err
	}

	page := &passwordSetPage{Account: x.tenantPath(AccountPath)}
	switch home := x.homeOfClient(x.form.Get("client_id")); {
	case flow != "":
		page.Next = wayBack{x.continueURL(flow), "logged_out.back"}
	case home != "":
		page.Next = wayBack{home, "logged_out.back"}
	case x.form.Get("portal") == "yes":
		page.Next = wayBack{x.portalLoginURL(), "account.portal"}
	}
	return x.renderPage(fasthttp.StatusOK, "password_set", "", page)
}

// renderReset shows the form for choosing a new password after a reset. errKey is the translation key of an
// error message to show, or "".
func (x *pageRequest) renderReset(errKey string) error {
	token, err := x.resetToken()
	if err != nil {
		return err
	}
	user, err := x.p.Resets.UserForToken(x.view, x.tenant, token)
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "new_password", "", &newPasswordPage{
		Action: x.tenantPath(ResetPath), Name: "page", Value: x.form.Get("page"),
		Why: "new_password.link", User: user.GetUsername(), Rules: x.passwordRules(), Wrong: errKey,
		First: user.GetPassword() == "", Application: x.application(),
	})
}

// resetToken decrypts the password reset token in the "page" parameter. It returns "" if the parameter is
// missing or was issued to another browser.
func (x *pageRequest) resetToken() (string, error) {
	cookie := x.readCookie(flowCookie)
	if cookie == "" {
		return "", nil
	}
	return x.p.Resets.OpenToken(x.view, x.tenant, x.form.Get("page"), browserOf(cookie))
}

// resetPassword handles POST /reset. It sets the password but does not sign the user in, so a second factor
// is still required. It also remembers this browser for the user, so that wrong passwords entered elsewhere
// cannot block logins from it.
func (p *pages) resetPassword(x *pageRequest) error {
	token, err := x.resetToken()
	if err != nil {
		return err
	}
	if x.form.Get("new") != x.form.Get("again") {
		return x.renderReset("password.differ")
	}
	x.ctx = audit.WithOrigin(x.ctx, x.auditOrigin("password reset link"))
	user, err := p.Resets.ResetPassword(x.ctx, x.view, x.tenant, token, x.form.Get("new"))
	if text := passwordErrorKey(err); text != "" {
		return x.renderReset(text)
	}
	if err != nil {
		return err
	}
	if err := x.rememberBrowser(user); err != nil {
		return err
	}

	done := x.withApplication(url.Values{"done": {"yes"}})
	if x.mayUsePortal(user) {
		done.Set("portal", "yes")
	}
	return x.finishLink(token, x.tenantPath(ResetPath)+"?"+done.Encode())
}
