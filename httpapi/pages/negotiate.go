package pages

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// negotiatedCookie is a session cookie that records a failed Kerberos login. It prevents a loop of
// challenges.
const negotiatedCookie = "keyraft-negotiated"

// mayNegotiate reports whether to try Kerberos before showing the login form. The tenant must enable
// Kerberos, and the client must not demand a new login. It is tried only on a login's first page, and not if
// the form has an error to show (errKey is not empty).
func (x *pageRequest) mayNegotiate(r *state.AuthorizationRequest, login authorize.CurrentLogin, errKey string) bool {
	switch {
	case errKey != "" || r.GetUser() != "": // a login was already tried in this flow
		return false
	case r.GetMaxAge() == 0 || slices.Contains(r.GetPrompt(), "login") || slices.Contains(r.GetPrompt(), "select_account"):
		return false
	case r.GetPage() != "" && login.Session != nil: // the page wants its user to confirm, and a ticket may be another user's
		return false
	}
	return identity.SPNEGOEnabled(x.view, x.tenant) && x.readCookie(negotiatedCookie) == "" && isNavigation(x)
}

// isNavigation reports whether the request is a top-level page load rather than an image, frame or script. A
// request without Sec-Fetch-Dest counts as a page load.
func isNavigation(x *pageRequest) bool {
	to := string(x.Request.Header.Peek("Sec-Fetch-Dest"))
	return to == "" || to == "document"
}

// toNegotiate redirects to the Kerberos login endpoint, with the request r encrypted in the URL.
func (x *pageRequest) toNegotiate(r *state.AuthorizationRequest) error {
	if x.needsChallengeFirst() {
		return x.negotiate(r)
	}
	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return err
	}
	to := x.tenantPath(negotiatePath) + "?" + url.Values{"flow": {flow}}.Encode()
	if len(to) > maxRedirectBytes {
		return x.renderLogin(r, "")
	}
	x.redirectTo(to)
	return nil
}

// needsChallengeFirst reports whether the request must be challenged where it is. Python's requests-kerberos fails on any
// response without the server's proof, even on a redirect to the challenge. Only a plain GET can be sent again.
func (x *pageRequest) needsChallengeFirst() bool {
	return x.IsGet() && bytes.HasPrefix(x.UserAgent(), []byte("python-requests/")) && x.form.Get("request_uri") == ""
}

// handleNegotiate handles GET /login/negotiate.
func (p *pages) handleNegotiate(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	return x.negotiate(r)
}

// negotiate runs a single-step Kerberos login (RFC 4559). The 401 challenge contains the login form for browsers
// without a ticket. The login is tied to the session cookie, never to the connection.
func (x *pageRequest) negotiate(r *state.AuthorizationRequest) error {
	scheme, token, _ := strings.Cut(string(x.Request.Header.Peek(fasthttp.HeaderAuthorization)), " ")
	if !identity.SPNEGOEnabled(x.view, x.tenant) || !isNavigation(x) || x.readCookie(negotiatedCookie) != "" {
		return x.renderLogin(r, "")
	}
	if !strings.EqualFold(scheme, "Negotiate") || token == "" {
		if err := x.renderLogin(r, ""); err != nil {
			return err
		}
		x.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Negotiate")
		x.SetStatusCode(fasthttp.StatusUnauthorized)
		return nil
	}

	raw, err := base64.StdEncoding.DecodeString(token)
	if err != nil {
		raw = nil // rejected below like any invalid ticket
	}
	login, err := x.p.Realms.Accept(x.ctx, x.view, x.tenant, "", raw)
	if err != nil {
		return x.refuseTicket(r, err)
	}
	if err := x.p.Realms.ConsumeLogin(x.ctx, x.tenant, login); err != nil {
		return x.refuseTicket(r, err)
	}
	if login.User.GetDisabled() {
		return x.refuseTicket(r, errUserDisabled)
	}

	if err := x.renewView(); err != nil { // the user may have just been created
		return err
	}
	if login.Reply != nil { // RFC 4559 §5
		x.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Negotiate "+base64.StdEncoding.EncodeToString(login.Reply))
	}

	authorize.ForgetFirstFactor(r)
	r.Provider = login.Realm
	return x.acceptExternalLogin(r, login.User, []string{identity.AMRWindows}, login.AuthTime, false)
}

var errUserDisabled = errors.New("the user is disabled")

// refuseTicket falls back to the login form if err is a refusal, and returns any other error.
func (x *pageRequest) refuseTicket(r *state.AuthorizationRequest, err error) error {
	if !errors.Is(err, oauth.InvalidGrant) && !errors.Is(err, oauth.TemporarilyUnavailable) && !errors.Is(err, errUserDisabled) {
		return err
	}
	x.noteRefusal(err)
	x.setCookie(negotiatedCookie, "no")
	return x.renderLogin(r, "login.ticket")
}
