package pages

import (
	"errors"
	"net/url"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/accountmail"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/audit"
)

// Paths of the pages on which a partner asks for an account, and creates it with the link from her mail.
const (
	signUpPath     = "/sign-up"
	NewAccountPath = "/sign-up/account"

	portalLoginPath = "/portal/login"
	maxPortalPage   = 512 // bytes
)

// Template data for these pages.
type (
	signUpPage struct {
		Action, To, SignIn, Address, Wrong string
		IsOn, Sent                         bool
	}
	newAccountPage struct{ Action, Link, Address, Name, Rules, Wrong string }
	signedUpPage   struct {
		SignIn string
		Waits  bool // for an approval
	}
)

func (p *pages) signUpRoutes(
	route func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route,
) []httpapi.Route {
	return []httpapi.Route{
		route("GET", signUpPath, state.Local, p.showSignUp),
		route("POST", signUpPath, state.Linearizable, p.requestSignUp),
		route("GET", NewAccountPath, state.Linearizable, withEndedLink(p.showNewAccount)),
		route("POST", NewAccountPath, state.Linearizable, withEndedLink(p.createAccount)),
	}
}

// signUpLink returns the address that the login page for r offers to those without an account, or "".
func (x *pageRequest) signUpLink(r *state.AuthorizationRequest) string {
	if r.GetClientId() != oauth.PortalClient || !x.p.Mail.OffersSignUp(x.view, x.tenant) {
		return ""
	}
	return x.urlTo(signUpPath, "", url.Values{"ui_locales": {x.lang}})
}

// portalPage returns the page of the portal to which the visitor is going, or "". The portal checks it.
func (x *pageRequest) portalPage() string {
	if to := x.form.Get("to"); len(to) <= maxPortalPage {
		return to
	}
	return ""
}

// urlTo returns the address of a path with a query, which also carries the portal's page unless that is "".
func (x *pageRequest) urlTo(path, page string, query url.Values) string {
	if page != "" {
		query.Set("to", page)
	}
	return x.tenantPath(path) + "?" + query.Encode()
}

func (x *pageRequest) portalLoginURL() string {
	return x.urlTo(portalLoginPath, x.portalPage(), url.Values{"locale": {x.lang}})
}

// showSignUp handles GET /sign-up. It shows the form, or the answer after the form was sent.
func (p *pages) showSignUp(x *pageRequest) error { return x.renderSignUp("", "") }

func (x *pageRequest) renderSignUp(address, errKey string) error {
	return x.renderPage(fasthttp.StatusOK, "sign_up", "", &signUpPage{
		Action: x.tenantPath(signUpPath), To: x.portalPage(), SignIn: x.portalLoginURL(), Address: address, Wrong: errKey,
		IsOn: x.p.Mail.OffersSignUp(x.view, x.tenant), Sent: x.form.Get("sent") == "yes",
	})
}

// requestSignUp handles POST /sign-up. Its answer does not show whether the address has an account.
func (p *pages) requestSignUp(x *pageRequest) error {
	address := truncateString(strings.TrimSpace(x.form.Get("email")), 256)
	err := p.Mail.RequestSignUp(x.ctx, x.view, accountmail.SignUpRequest{
		Tenant: x.tenant, Address: address, Page: x.portalPage(), Network: httpapi.ClientNetwork(x.RequestCtx),
	})
	switch {
	case errors.Is(err, accountmail.ErrOff):
		return x.renderSignUp("", "")
	case errors.Is(err, identity.ErrSignUpAddress):
		return x.renderSignUp(address, "email.wrong")
	case errors.Is(err, identity.ErrSignUpDomain):
		return x.renderSignUp(address, "sign_up.domain")
	case errors.Is(err, accountmail.ErrLimit):
		x.noteRefusal(err)
		return x.renderSignUp(address, "sign_up.many")
	case err != nil:
		return err
	}
	x.redirectTo(x.urlTo(signUpPath, x.portalPage(), url.Values{"sent": {"yes"}, "ui_locales": {x.lang}}))
	return nil
}

// showNewAccount handles GET /sign-up/account. Opening the link changes nothing, because mail scanners may do so.
func (p *pages) showNewAccount(x *pageRequest) error {
	if done := x.form.Get("done"); done != "" {
		return x.renderPage(fasthttp.StatusOK, "signed_up", "", &signedUpPage{SignIn: x.portalLoginURL(), Waits: done == "waits"})
	}
	link, err := p.Resets.OpenSignUpLink(x.view, x.tenant, x.form.Get("link"))
	if err != nil {
		return err
	}
	return x.renderNewAccount(link, "")
}

func (x *pageRequest) renderNewAccount(link *identity.SignUp, errKey string) error {
	return x.renderPage(fasthttp.StatusOK, "new_account", "", &newAccountPage{
		Action: x.tenantPath(NewAccountPath), Link: x.form.Get("link"), Address: link.Address,
		Name: truncateString(x.form.Get("name"), 256), Rules: x.passwordRules(), Wrong: errKey,
	})
}

// createAccount handles POST /sign-up/account. It signs nobody in, so that no one can be led into another's account.
func (p *pages) createAccount(x *pageRequest) error {
	link, err := p.Resets.OpenSignUpLink(x.view, x.tenant, x.form.Get("link"))
	if err != nil {
		return err
	}
	if x.form.Get("new") != x.form.Get("again") {
		return x.renderNewAccount(link, "password.differ")
	}

	link.Language = strings.Clone(x.lang)
	ctx := audit.WithOrigin(x.ctx, x.auditOrigin("sign-up link"))
	user, err := p.Resets.SignUp(ctx, x.view, x.tenant, link, strings.TrimSpace(x.form.Get("name")), x.form.Get("new"))
	if field, ok := errors.AsType[*validation.FieldError](err); ok && field.Field == "name" {
		return x.renderNewAccount(link, "new_account.wrong_name")
	}
	if text := passwordErrorKey(err); text != "" {
		return x.renderNewAccount(link, text)
	}
	if err != nil {
		return err
	}

	p.Mail.TellOfSignUp(x.view, user)
	done := url.Values{"done": {"yes"}, "ui_locales": {x.lang}}
	if user.AwaitsApproval() {
		done.Set("done", "waits")
	}
	return x.finishLink(x.form.Get("link"), x.urlTo(NewAccountPath, link.Page, done))
}
