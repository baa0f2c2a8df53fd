package pages

import (
	"cmp"
	"context"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/repeats"
)

// New recovery codes are shown by a GET, so that a reload or Back shows them again and sends no form.

// recoveryPage is the template data for the page that offers or shows recovery codes.
type recoveryPage struct {
	Action, Back, Token string
	Next                string // the next step of a login, which replaces Back
	Codes               []string
	Replaces            bool
	Stored              string  // the ID of the codes that the form would replace
	Created             instant // of the stored codes, if the user has expected to see new ones
}

// newCodes are recovery codes that a browser may still see.
type newCodes struct {
	Codes         []string `json:"c"`
	ID            string   `json:"i"` // of their credential
	User          string   `json:"u"`
	Session       string   `json:"s"` // "" if the login has none yet
	SessionsAfter int64    `json:"a"`
}

var codesNote = note[newCodes]{"keyraft-codes", repeats.Lifetime}

const (
	noCodes    = "none"
	codesParam = "codes" // asks for the codes in codesNote
)

// handleRecovery handles GET /account/recovery, which shows new recovery codes or offers to create some.
func (p *pages) handleRecovery(x *pageRequest) error {
	if !x.form.Has(codesParam) {
		return withUser(recoveryPath, stepUpPageAge, p.offerRecoveryCodes)(x)
	}
	login, err := x.requireUser(AccountPath, anyAge)
	if err != nil {
		return err
	}
	return x.showNewCodes(login.User, "")
}

func (p *pages) offerRecoveryCodes(x *pageRequest, login authorize.CurrentLogin) error {
	factors, err := x.requireFactors(login.User)
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "recovery", "", &recoveryPage{
		Action: x.tenantPath(recoveryPath), Back: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session), Replaces: factors.Codes > 0,
		Stored: cmp.Or(factors.Recovery.GetId(), noCodes),
	})
}

// createRecoveryCodes handles POST /account/recovery. It replaces only the codes that its page knew of, however old that page is.
func (p *pages) createRecoveryCodes(x *pageRequest, login authorize.CurrentLogin) error {
	factors, err := x.requireFactors(login.User)
	if err != nil {
		return err
	}

	if cmp.Or(x.form.Get("replaces"), noCodes) == cmp.Or(factors.Recovery.GetId(), noCodes) {
		err = x.issueRecoveryCodes(x.ctx, login.User, login.Session.GetId())
	}
	if errors.Is(err, command.Stale) { // her factors have changed meanwhile
		return x.redirectToPage(AccountPath)
	} else if err != nil {
		return err
	}
	return x.redirectToPage(recoveryPath + "?" + codesParam + "=yes")
}

// issueRecoveryCodes replaces the user's codes, and leaves the new ones for showNewCodes. session is the ID of hers, or "".
func (x *pageRequest) issueRecoveryCodes(ctx context.Context, user *state.User, session string) error {
	codes, err := x.p.Factors.NewRecoveryCodes(ctx, x.view, user)
	if err := cmp.Or(err, x.renewView()); err != nil {
		return err
	}
	factors, err := x.p.Factors.ListEnrolled(x.view, user)
	if err != nil {
		return err
	}
	return codesNote.write(x, "", newCodes{codes, factors.Recovery.GetId(), user.GetId(), session, x.view.SessionsAfter(user)})
}

// showNewCodes shows the codes that this browser has just got for the user, while they and her login are valid. After that it says
// from when her codes are. next is the next step of a login, or "".
func (x *pageRequest) showNewCodes(user *state.User, next string) error {
	factors, err := x.p.Factors.ListEnrolled(x.view, user)
	if err != nil {
		return err
	}
	if factors.Recovery == nil {
		x.redirectTo(cmp.Or(next, x.tenantPath(AccountPath)))
		return nil
	}
	issued, err := codesNote.read(x, "")
	if err != nil {
		return err
	}

	m := &recoveryPage{Back: x.tenantPath(AccountPath), Next: next, Created: instant(factors.Recovery.GetCreatedAt())}
	isSameLogin := issued.SessionsAfter == x.view.SessionsAfter(user) && (issued.Session == "" || issued.Session == x.login.Session.GetId())
	if issued.User == user.GetId() && issued.ID == factors.Recovery.GetId() && isSameLogin {
		m.Codes = issued.Codes
	}
	return x.renderPage(fasthttp.StatusOK, "recovery", "", m)
}

// showCodesOfLogin shows the codes of a user who has set up her first factor during the login r.
func (x *pageRequest) showCodesOfLogin(r *state.AuthorizationRequest) error {
	user, err := x.p.Engine.FirstFactorUser(x.view, r)
	if err != nil {
		return err
	}
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	if user = cmp.Or(user, login.User); user == nil {
		return x.resumeFlow(r)
	}
	return x.showNewCodes(user, x.continueURL(x.form.Get("flow")))
}
