package pages

import (
	"cmp"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/accountmail"
)

// Paths of the pages that send mails, or that a mail links to.
const (
	forgotPath = "/forgot"
	emailPath  = "/account/email"
	VerifyPath = "/account/verify"
)

// Template data for these pages.
type (
	// passwordHelp tells a user what to do about a forgotten password. Both fields are optional.
	passwordHelp struct{ URL, Text string }
	forgotPage   struct {
		Action, Flow, Back, Wrong string
		Application               string // see pageRequest.application
		CanSend, Sent             bool
		Help                      passwordHelp
	}
	emailLine struct {
		Address             string
		Verified, CanChange bool
	}
	emailPage  struct{ Action, Back, Token, Address, Wrong string }
	verifyPage struct{ Action, Back, Token, Link, Address, User string }
)

// mailRoutes returns the routes for forgotten passwords and address verification.
func (p *pages) mailRoutes(
	route func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route,
) []httpapi.Route {
	return []httpapi.Route{
		route("GET", forgotPath, state.Local, p.showForgot),
		route("POST", forgotPath, state.Linearizable, p.requestReset),
		route("GET", emailPath, state.Linearizable, withUser(emailPath, stepUpPageAge, p.showEmail)),
		route("POST", emailPath, state.Linearizable, withUserForm(emailPath, stepUpFormAge, p.requestVerification)),
		route("GET", VerifyPath, state.Linearizable, withEndedLink(p.showVerify)),
		route("POST", VerifyPath, state.Linearizable, withEndedLink(p.verifyAddress)),
	}
}

// tenantHelp returns the tenant's own help for forgotten passwords.
func (x *pageRequest) tenantHelp() passwordHelp {
	t := x.view.Tenant(x.tenant)
	return passwordHelp{URL: t.GetSettings().GetPasswordHelpUrl(), Text: t.GetSettings().GetPasswordHelpText()}
}

// loginHelp returns what the login page offers for a forgotten password. flow is the sealed login in progress.
func (x *pageRequest) loginHelp(flow string) passwordHelp {
	if !x.p.Mail.OffersReset(x.view, x.tenant) {
		return x.tenantHelp()
	}
	return passwordHelp{URL: x.forgotURL(flow, url.Values{})}
}

// forgotURL returns the URL of the page for forgotten passwords. It carries flow, if that fits, so that the
// user can return to the same login.
func (x *pageRequest) forgotURL(flow string, query url.Values) string {
	query.Set("ui_locales", x.lang)
	if flow != "" && len(url.QueryEscape(flow)) <= maxRedirectBytes {
		query.Set("flow", flow)
	}
	return x.tenantPath(forgotPath) + "?" + query.Encode()
}

// showForgot handles GET /forgot. It shows the form, or the answer after the form was sent.
func (p *pages) showForgot(x *pageRequest) error { return x.renderForgot("") }

func (x *pageRequest) renderForgot(errKey string) error {
	m := &forgotPage{
		Action: x.tenantPath(forgotPath), Flow: x.form.Get("flow"), Back: x.tenantPath(AccountPath), Wrong: errKey,
		CanSend: x.p.Mail.OffersReset(x.view, x.tenant), Sent: x.form.Get("sent") == "yes", Help: x.tenantHelp(), Application: x.application(),
	}
	if m.Flow != "" {
		m.Back = x.continueURL(m.Flow)
	}
	return x.renderPage(fasthttp.StatusOK, "forgot", "", m)
}

// requestReset handles POST /forgot. It looks up no account, so neither the answer nor its time shows whether
// the account exists.
func (p *pages) requestReset(x *pageRequest) error {
	login := strings.TrimSpace(x.form.Get("username"))
	if login == "" {
		return x.renderForgot("forgot.empty")
	}
	ctx := accountmail.WithApplication(x.ctx, x.application())
	err := p.Mail.RequestReset(ctx, x.view, x.tenant, login, httpapi.ClientIP(x.RequestCtx))
	switch {
	case errors.Is(err, accountmail.ErrOff):
		return x.renderForgot("")
	case errors.Is(err, accountmail.ErrLimit):
		x.noteRefusal(err)
		return x.renderForgot("forgot.many")
	case err != nil:
		return err
	}
	x.redirectTo(x.forgotURL(x.form.Get("flow"), url.Values{"sent": {"yes"}}))

	r, err := x.openOwnFlow(x.form.Get("flow"))
	if err != nil || strings.HasPrefix(r.GetPage(), AccountPath) { // the page after a reset leads there anyway
		interruptedNote.forget(x)
		return nil //nolint:nilerr // a reset needs no login
	}
	return interruptedNote.write(x, "", x.form.Get("flow"))
}

// interruptedNote holds the login that a user has left to reset her password.
var interruptedNote = note[string]{"keyraft-login", identity.ResetLifetime * time.Second}

// application returns the ID of the client at which a password reset has begun, if a link can lead back there.
func (x *pageRequest) application() string {
	id := cmp.Or(x.p.Engine.PeekFlow(x.view, x.tenant, x.form.Get("flow")).GetClientId(), x.form.Get("client_id"))
	if x.homeOfClient(id) == "" {
		return ""
	}
	return id
}

// withApplication adds the result of application to a query.
func (x *pageRequest) withApplication(query url.Values) url.Values {
	if id := x.application(); id != "" {
		query.Set("client_id", id)
	}
	return query
}

// describeEmail returns the user's address for the account page.
func (x *pageRequest) describeEmail(user *state.User) emailLine {
	canChange := user.GetStore() == "" && x.p.Mail.IsOn(x.view, x.tenant)
	return emailLine{Address: user.GetEmail(), Verified: user.GetEmailVerified(), CanChange: canChange}
}

// showEmail handles GET /account/email, which asks for the address to verify.
func (p *pages) showEmail(x *pageRequest, login authorize.CurrentLogin) error {
	line := x.describeEmail(login.User)
	if !line.CanChange {
		return x.redirectToPage(AccountPath)
	}
	if line.Verified {
		line.Address = ""
	}
	return x.renderEmail(login, line.Address, "")
}

func (x *pageRequest) renderEmail(login authorize.CurrentLogin, address, errKey string) error {
	return x.renderPage(fasthttp.StatusOK, "email", "", &emailPage{
		Action: x.tenantPath(emailPath), Back: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session), Address: address, Wrong: errKey,
	})
}

// requestVerification handles POST /account/email. It sends a link to the address and leaves the account
// unchanged. The answer does not depend on whether another account has that address.
func (p *pages) requestVerification(x *pageRequest, login authorize.CurrentLogin) error {
	address := truncateString(strings.TrimSpace(x.form.Get("email")), 256)
	err := p.Mail.RequestVerification(x.ctx, x.view, login.User, address)
	switch {
	case errors.Is(err, accountmail.ErrOff), errors.Is(err, accountmail.ErrExternal):
		return x.redirectToPage(AccountPath)
	case errors.Is(err, accountmail.ErrAddress):
		return x.renderEmail(login, address, "email.wrong")
	case errors.Is(err, accountmail.ErrLimit):
		x.noteRefusal(err)
		return x.renderEmail(login, address, "email.many")
	case err != nil:
		return err
	}
	return x.redirectToPage(AccountPath + "?done=mailed")
}

// verifyURL returns the path of the page for the verification link in this request.
func (x *pageRequest) verifyURL() string {
	return VerifyPath + "?" + url.Values{"link": {truncateString(x.form.Get("link"), 1024)}}.Encode()
}

// showVerify handles GET /account/verify, which a verification mail links to. It changes nothing, because
// mail scanners open links.
func (p *pages) showVerify(x *pageRequest) error {
	login, err := x.requireUser(x.verifyURL(), stepUpPageAge)
	if err != nil {
		return err
	}
	address, err := p.Resets.AddressForLink(x.view, login.User, x.form.Get("link"))
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "verify", "", &verifyPage{
		Action: x.tenantPath(VerifyPath), Back: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session),
		Link: x.form.Get("link"), Address: address, User: login.User.GetUsername(),
	})
}

// verifyAddress handles POST /account/verify, which stores the address as verified.
func (p *pages) verifyAddress(x *pageRequest) error {
	login, err := x.requireUserForm(x.verifyURL(), stepUpFormAge)
	if err != nil {
		return err
	}
	err = p.Resets.VerifyAddress(x.ctx, x.view, login.User, x.form.Get("link"))
	if errors.Is(err, command.Stale) {
		return x.redirectToPage(x.verifyURL())
	}
	if err != nil {
		return err
	}
	return x.finishLink(x.form.Get("link"), x.tenantPath(AccountPath)+"?done=verified")
}
