package pages

import (
	"errors"
	"html/template"
	"net/url"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// Template data for the pages that change a user's sign-in methods.
type (
	authenticatorPage struct {
		Action, Back, Token, Wrong string
		Value, Secret              string
		QR                         template.HTML
		AppLink                    template.URL
		Replaces                   bool
	}
	addPasskeyPage struct {
		Back, Wrong string
		Passkey     *passkeyForm
	}
	removePage struct {
		Action, Back, Token, ID, Name string
		Last                          bool
	}
	passwordPage struct {
		Action, Back, Token, Wrong, User, Rules string
		HasPassword                             bool
	}
)

// showAuthenticator handles GET /account/authenticator, which starts TOTP enrolment.
func (p *pages) showAuthenticator(x *pageRequest, login authorize.CurrentLogin) error {
	e, err := x.beginEnrolment(login.User)
	if err != nil {
		return err
	}
	return x.renderAuthenticator(login, e, "")
}

func (x *pageRequest) renderAuthenticator(login authorize.CurrentLogin, e *identity.Enrolment, errKey string) error {
	factors, err := x.p.Factors.ListEnrolled(x.view, login.User)
	if err != nil {
		return err
	}
	image, err := qrCode(e.URI(), x.localText("totp.qr"))
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "authenticator", "", &authenticatorPage{
		Action: x.tenantPath(authenticatorPath), Back: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session), Wrong: errKey,
		Value: e.Value, Secret: e.Secret(), QR: image, AppLink: appLinkOf(e), Replaces: factors.TOTP != nil,
	})
}

// addAuthenticator handles POST /account/authenticator, which confirms TOTP enrolment with the first code.
func (p *pages) addAuthenticator(x *pageRequest, login authorize.CurrentLogin) error {
	value := x.form.Get("enrolment")
	mark, err := x.confirmEnrolment(x.ctx, login.User, hasOneFactor(login))
	switch {
	case errors.Is(err, oauth.InvalidGrant):
		x.noteRefusal(err)
		e, err := p.Factors.ResumeTOTP(x.view, login.User, x.browserID(), value)
		if err != nil {
			return err
		}
		return x.renderAuthenticator(login, e, "totp.wrong")
	case errors.Is(err, oauth.InvalidRequest), errors.Is(err, command.Stale): // expired, or changed concurrently
		return x.redirectToPage(authenticatorPath + "?" + unsavedParam + "=" + unsavedExpired)
	case errors.Is(err, identity.ErrEnrolled): // in another tab
		return x.redirectToPage(AccountPath + "?done=authenticator")
	case err != nil:
		return err
	}
	enrolmentNote.forget(x)
	return x.finishEnrolment(login, amrCode, mark)
}

// hasOneFactor reports whether the session lacks a second factor. Such a session may add only the account's first.
func hasOneFactor(login authorize.CurrentLogin) bool {
	return !slices.Contains(login.Session.GetAmr(), identity.AMRFactors)
}

// finishEnrolment upgrades the session to multi-factor after the user has set up a second factor. It then
// redirects to the account page.
func (x *pageRequest) finishEnrolment(login authorize.CurrentLogin, method string, mark []byte) error {
	if err := x.renewView(); err != nil { // so that it has the new factor
		return err
	}
	marks, err := identity.RemainingMarks(x.view, login.User, slices.Concat(login.Session.GetFactors(), mark))
	if err != nil {
		return err
	}
	x.stepsUp = login.Session.GetId()
	amr := addFactorAMR(login.Session.GetAmr(), method)
	if _, err := x.signIn(login.User, identity.Authentication{AMR: amr, ACR: authorize.ACRFactors, Factors: marks}); err != nil {
		return err
	}
	if method == amrCode {
		return x.redirectToPage(AccountPath + "?done=authenticator")
	}
	return x.redirectToAccount()
}

// showPasskey handles GET /account/passkey, which starts passkey registration.
func (p *pages) showPasskey(x *pageRequest, login authorize.CurrentLogin) error {
	return x.offerPasskey(login, "")
}

func (x *pageRequest) offerPasskey(login authorize.CurrentLogin, errKey string) error {
	ceremony, err := x.p.Factors.BeginRegistration(x.view, login.User, x.browserID())
	if err != nil {
		return err
	}
	if ceremony == nil {
		return oauth.InvalidRequest.With("passkeys need a host name, but this server is reached by IP address; use an authenticator").ShownAs("refusal.passkey_host")
	}
	form := x.newPasskeyForm(addPasskeyPath, "", ceremony)
	form.Token = x.csrfToken(login.Session)
	return x.renderPage(fasthttp.StatusOK, "add_passkey", "", &addPasskeyPage{Back: x.tenantPath(AccountPath), Wrong: errKey, Passkey: form})
}

// addPasskey handles POST /account/passkey, which registers the passkey that the browser created.
func (p *pages) addPasskey(x *pageRequest, login authorize.CurrentLogin) error {
	mark, err := p.Factors.Register(x.ctx, x.view, login.User, x.browserID(), x.form.Get("ceremony"),
		x.form.Get("answer"), x.form.Get("name"), hasOneFactor(login))
	var field *validation.FieldError
	switch {
	case errors.As(err, &field):
		return x.offerPasskey(login, "add_passkey.name_wrong")
	case isAuthFailure(err):
		x.noteRefusal(err)
		return x.offerPasskey(login, passkeyErrorKey(err))
	case errors.Is(err, command.NotReady):
		return x.offerPasskey(login, "add_passkey.many")
	case err != nil:
		return err
	}
	return x.finishEnrolment(login, amrPasskey, mark)
}

// requireFactors returns the user's second factors. If there are none, it redirects to the account page and
// returns errResponded.
func (x *pageRequest) requireFactors(user *state.User) (*identity.EnrolledFactors, error) {
	factors, err := x.p.Factors.ListEnrolled(x.view, user)
	if err != nil {
		return factors, err
	}
	if !factors.HasAny() {
		return nil, responded(x.redirectToPage(AccountPath))
	}
	return factors, nil
}

// removeFactorURL returns the path of the page that removes the second factor id.
func removeFactorURL(id string) string { return removePath + "?" + url.Values{"id": {id}}.Encode() }

// showRemoveFactor handles GET /account/remove, which asks the user to confirm removing a second factor.
func (p *pages) showRemoveFactor(x *pageRequest) error {
	id := x.form.Get("id")
	login, err := x.requireUser(removeFactorURL(id), stepUpPageAge)
	if err != nil {
		return err
	}
	factors, err := x.requireFactors(login.User)
	if err != nil {
		return err
	}

	m := &removePage{Action: x.tenantPath(removePath), Back: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session), ID: id}
	count := len(factors.Passkeys)
	if factors.TOTP != nil {
		count++
	}
	m.Last = count == 1

	found := factors.TOTP.GetId() == id
	if found {
		m.Name = x.localText("account.authenticator")
	}
	for _, c := range factors.Passkeys {
		if c.GetId() == id {
			found = true
			m.Name = nameOf(x, c)
		}
	}
	if !found {
		return x.redirectToPage(AccountPath)
	}
	return x.renderPage(fasthttp.StatusOK, "remove", "", m)
}

func nameOf(x *pageRequest, c *state.Credential) string {
	if c.GetName() != "" {
		return c.GetName()
	}
	return x.localText("account.passkey")
}

// removeFactor handles POST /account/remove, which deletes a second factor.
func (p *pages) removeFactor(x *pageRequest) error {
	id := x.form.Get("id")
	login, err := x.requireUserForm(removeFactorURL(id), stepUpFormAge)
	if err != nil {
		return err
	}
	factors, err := p.Factors.ListEnrolled(x.view, login.User)
	if err != nil {
		return err
	}

	isPasskey := slices.ContainsFunc(factors.Passkeys, func(c *state.Credential) bool { return c.GetId() == id })
	if id == "" || !isPasskey && id != factors.TOTP.GetId() && id != factors.Recovery.GetId() { // a linked account has rules of its own
		return x.redirectToAccount()
	}
	if err := p.Factors.Remove(x.ctx, login.User, id); err != nil && !errors.Is(err, command.NotFound) {
		return err
	}
	return x.redirectToAccount()
}
