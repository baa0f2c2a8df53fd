package pages

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// CheckSessionPath is the path of the check_session_iframe (OpenID Connect Session Management §3.2), relative
// to a tenant's issuer.
const CheckSessionPath = "/oauth2/check_session"

// Results of a session check (OpenID Connect Session Management §3.1).
const (
	sessionUnchanged = "unchanged"
	sessionChanged   = "changed"
	sessionError     = "error"
)

var errNoSessionManagement = oauth.InvalidRequest.With("session management is off in this tenant; an administrator can set session_management").WithStatus(fasthttp.StatusNotFound)

func (x *pageRequest) hasSessionManagement() bool {
	tenant := x.view.Tenant(x.tenant)
	return tenant.GetSettings().GetSessionManagement()
}

// handleSessionFrame handles GET /oauth2/check_session. Any site may embed the page, because it has nothing
// to read or to click.
func (p *pages) handleSessionFrame(x *pageRequest) error {
	if !x.hasSessionManagement() {
		return errNoSessionManagement
	}
	if err := x.renderPage(fasthttp.StatusOK, "check_session", "", nil); err != nil {
		return err
	}
	httpapi.AllowAnyFraming(&x.Response.Header)
	return nil
}

// handleSessionCheck handles POST /oauth2/check_session. The frame's script sends the application's message
// and origin, and passes the result back to the application.
func (p *pages) handleSessionCheck(x *pageRequest) error {
	if !x.hasSessionManagement() {
		return errNoSessionManagement
	}
	result, err := x.checkSession(x.form.Get("message"), x.form.Get("origin"))
	if err != nil {
		return err
	}
	httpapi.SetPageHeaders(&x.Response.Header)
	x.SetContentType("text/plain; charset=utf-8")
	x.SetBodyString(result)
	return nil
}

// checkSession returns the result for a message, which is a client ID, a space and a session_state.
func (x *pageRequest) checkSession(message, origin string) (string, error) {
	space := strings.LastIndexByte(message, ' ')
	if space <= 0 || space == len(message)-1 {
		return sessionError, nil
	}
	s, err := x.p.Engine.OpenSessionState(x.view, x.tenant, message[space+1:])
	switch {
	case err != nil:
		return "", err
	case s == nil: // the application then asks for a new session_state with prompt=none
		return sessionChanged, nil
	case s.ClientID != message[:space] || s.Origin != origin:
		return sessionError, nil
	}
	active, err := x.p.Sessions.IsActiveByID(x.view, x.tenant, s.Session)
	if err != nil || !active {
		return sessionChanged, err
	}
	return sessionUnchanged, nil
}
