package pages

import (
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/tenants/audit"
)

// ResetPath is the path of password reset links.
const ResetPath = "/reset"

// passwordSetPage is the template data for the page that confirms a password reset.
type passwordSetPage struct{ Account, Portal string }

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
		x.redirectTo(x.tenantPath(ResetPath) + "?" + url.Values{"page": {value}}.Encode())
		x.Response.Header.Set(fasthttp.HeaderReferrerPolicy, "no-referrer")
		return nil
	}
	if x.form.Get("done") == "yes" {
		page := &passwordSetPage{Account: x.tenantPath(AccountPath)}
		if x.form.Get("portal") == "yes" {
			page.Portal = x.portalLoginURL()
		}
		return x.renderPage(fasthttp.StatusOK, "password_set", "", page)
	}
	return x.renderReset("")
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
		First: user.GetPassword() == "",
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

	if x.mayUsePortal(user) {
		return x.redirectToPage(ResetPath + "?done=yes&portal=yes")
	}
	return x.redirectToPage(ResetPath + "?done=yes")
}
