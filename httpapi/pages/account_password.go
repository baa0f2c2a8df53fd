package pages

import (
	"errors"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

var errNoPasswordHere = oauth.AccessDenied.With("the user signs in at a directory or an identity provider, and has no password here").
	ShownAs("refusal.provider_account")

// showPassword handles GET /account/password, which shows the change password form.
func (p *pages) showPassword(x *pageRequest, login authorize.CurrentLogin) error {
	if login.User.HasIdentitySource() {
		return errNoPasswordHere
	}
	return x.renderPassword(login, "")
}

func (x *pageRequest) renderPassword(login authorize.CurrentLogin, errKey string) error {
	return x.renderPage(fasthttp.StatusOK, "password", "", &passwordPage{
		Action: x.tenantPath(passwordPath), Back: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session),
		Wrong: errKey, User: login.User.GetUsername(), HasPassword: login.User.GetPassword() != "", Rules: x.passwordRules(),
	})
}

// changePassword handles POST /account/password. It ends all existing logins and starts a new session for
// this browser.
func (p *pages) changePassword(x *pageRequest, login authorize.CurrentLogin) error {
	user := login.User
	if user.HasIdentitySource() {
		return errNoPasswordHere
	}
	if user.GetPassword() != "" {
		browser, err := p.Browsers.BrowserID(x.view, x.tenant, x.readCookie(knownCookie), user.GetUsername())
		if err != nil {
			return err
		}
		if user, err = p.Users.Check(x.ctx, x.view, x.tenant, user.GetUsername(), x.form.Get("current"), browser); err != nil {
			if errors.Is(err, oauth.InvalidGrant) {
				x.noteRefusal(err)
				return x.renderPassword(login, x.wrongPasswordKey("password.wrong", "password.wrong_again"))
			}
			return err
		}
		if user.GetId() != login.User.GetId() { // the name has just passed to somebody else, or is also a directory's
			return x.renderPassword(login, "password.wrong")
		}
	}

	next := x.form.Get("new")
	if next != x.form.Get("again") {
		return x.renderPassword(login, "password.differ")
	}
	changed, err := p.Users.ChangePassword(x.ctx, x.view, user, next)
	switch {
	case passwordErrorKey(err) != "":
		return x.renderPassword(login, passwordErrorKey(err))
	case errors.Is(err, command.Stale):
		return x.redirectToPage(passwordPath)
	case err != nil:
		return err
	}
	if err := x.renewView(); err != nil {
		return err
	}

	how := identity.Authentication{
		AMR: slices.Clone(login.Session.GetAmr()), ACR: login.Session.GetAcr(), Factors: login.Session.GetFactors(),
	}
	for i, method := range how.AMR {
		if method == identity.AMRExternal || method == identity.AMRWindows { // the new session rests on the password alone
			how.AMR[i] = identity.AMRPassword
		}
	}
	if login.User.GetPassword() == "" || !hasOneFactor(login) { // not every factor was checked, so keep the old times
		how.Earlier = true
		how.AuthTime = login.Session.GetAuthTime()
		how.Ends = login.Session.GetExpiresAt()
	}

	if _, err := x.signIn(changed, how); err != nil {
		return err
	}
	if err := x.rememberBrowser(changed); err != nil {
		return err
	}
	return x.redirectToAccount()
}
