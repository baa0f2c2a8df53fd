// Package pages serves the HTML pages: authorization, login, consent, logout, device and CIBA approval, and
// errors. They are rendered on the server, work without JavaScript and load nothing from other origins.
//
// An authorization request in progress (a flow) is carried in a hidden field, sealed and bound to a browser
// cookie. A form from another site lacks this value and is rejected. Every POST is
// also checked against Origin and Sec-Fetch-Site.
//
// A POST gets a page or a 303, never a redirect that keeps the method. A successful login or consent
// gets a 303, so that Reload and Back do not resend a password. A form that is sent again gets its first
// answer: see once.go. Handlers are safe for concurrent use.
//
// Sources: RFC 6749 §4.1, RFC 9700 §4; OpenID Connect Core §3.1.2, RP-Initiated Logout; WCAG 2.2; RFC 8628
// §3.3, §5.4.
package pages

import (
	"context"
	"errors"
	"html/template"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/accountmail"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/repeats"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// Paths of the pages, relative to a tenant's issuer.
const (
	AuthorizePath = "/oauth2/authorize"
	LogoutPath    = "/oauth2/logout"
	// wso2LogoutPath is WSO2's path for the logout endpoint.
	wso2LogoutPath = "/oidc/logout"
	loginPath      = "/login"
	continuePath   = "/continue"

	newPasswordPath = "/login/password"
	negotiatePath   = "/login/negotiate"
	consentPath     = "/consent"
	passkeyPath     = "/passkey"
	factorPath      = "/factor"
	setupPath       = "/factor/setup"
	assetsPath      = "/assets/{name}"
)

// Deps holds the services that the pages call. All fields are required.
type Deps struct {
	Clients    *clients.Registry
	Engine     *authorize.Engine
	View       state.ViewFunc
	Keys       *tokens.SigningKeys
	Revoker    *tokens.Revoker
	Users      *identity.Users
	Sessions   *identity.Sessions
	Consents   *identity.Consents
	Browsers   *identity.Browsers
	Factors    *identity.Factors
	Resets     *identity.Resets
	Pending    *pending.Requests
	Federation *federation.Logins
	Realms     *identity.Realms
	Mail       *accountmail.Service

	LogoutTickets *identity.LogoutTickets
	Repeats       *repeats.Memory
	Sealer        *tokens.Sealer
	Now           func() time.Time
}

type pages struct {
	Deps
	render          *renderer
	federationQueue *fairshare.Queue // limits concurrent federation requests per tenant
}

// Routes validates d and returns the routes of all pages.
func Routes(d Deps) ([]httpapi.Route, error) {
	if validation.AnyNil(d.Clients, d.Engine, d.View, d.Keys, d.Revoker, d.Users, d.Sessions, d.Consents, d.Browsers,
		d.Factors, d.Resets, d.Pending, d.Federation, d.Realms, d.Mail, d.LogoutTickets, d.Repeats, d.Sealer, d.Now) {
		return nil, errors.New("pages: every field of Deps is required")
	}

	render, err := loadRenderer()
	if err != nil {
		return nil, err
	}
	p := &pages{d, render, fairshare.New(maxFederationActive, maxFederationQueued)}
	route := func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route {
		return httpapi.Route{Method: method, Path: path, Tenanted: true, Class: httpapi.Page, Read: read, Serve: p.wrapHandler(serve)}
	}

	routes := append([]httpapi.Route{
		// Linearizable, because another node may have just written the session or consent.
		route("GET", AuthorizePath, state.Linearizable, p.handleAuthorize),
		route("POST", AuthorizePath, state.Linearizable, p.handleAuthorize),
		route("POST", loginPath, state.Local, p.handleLogin), // see openLogin
		route("GET", continuePath, state.Linearizable, p.handleContinue),
		route("GET", negotiatePath, state.Linearizable, p.handleNegotiate),
		route("POST", newPasswordPath, state.Linearizable, p.newPassword),
		route("GET", ResetPath, state.Linearizable, withEndedLink(p.handleReset)),
		route("POST", ResetPath, state.Linearizable, withEndedLink(p.resetPassword)),
		route("POST", consentPath, state.Linearizable, p.handleConsent),
		route("GET", LogoutPath, state.Linearizable, p.handleLogout),
		route("POST", LogoutPath, state.Linearizable, p.handleLogout),
		route("GET", wso2LogoutPath, state.Linearizable, p.handleLogout),
		route("POST", wso2LogoutPath, state.Linearizable, p.handleLogout),
		route("GET", CheckSessionPath, state.Local, p.handleSessionFrame),
		route("POST", CheckSessionPath, state.Linearizable, p.handleSessionCheck),
		route("GET", pending.DevicePath, state.Local, withDecided(p.deviceForm)),
		route("GET", "/oauth2"+pending.DevicePath, state.Local, p.deviceForm),
		route("GET", pending.DevicePath+"/{provider}", state.Local, p.deviceForm),
		route("POST", pending.DevicePath, state.Linearizable, p.handleDevice),
		route("GET", pending.RequestsPath, state.Linearizable, withDecided(p.handleRequests)),
		route("POST", pending.RequestsPath, state.Linearizable, p.handleDecision),
		{Method: "GET", Path: brandingPath, Tenanted: true, Class: httpapi.Page, Read: state.Local, Serve: p.handleBranding},
		{Method: "GET", Path: monogramPath, Tenanted: true, Class: httpapi.Page, Read: state.Local, Serve: p.handleMonogram},
		{Method: "GET", Path: assetsPath, AnyHost: true, Class: httpapi.Page, NoView: true, Serve: p.handleAsset},
		route("POST", passkeyPath, state.Linearizable, p.passkeyLogin),
		route("POST", factorPath, state.Linearizable, p.secondFactor),
		route("POST", setupPath, state.Linearizable, p.setUp),
	}, slices.Concat(p.accountRoutes(route), p.mailRoutes(route), p.signUpRoutes(route), p.federationRoutes(route))...)
	return httpapi.SetDefaultPower(authz.Protocol, withFormAddresses(routes, route)), nil
}

// pageRequest is one browser request with its tenant, parameters, language and view of the state.
type pageRequest struct {
	*fasthttp.RequestCtx
	p          *pages
	ctx        context.Context
	view       *state.View
	provedAt   uint64 // the head of the event log in the view on which the request's proof of a login is checked
	stepsUp    string // the ID of the session whose login the request adds a factor to, or ""
	tenant     string
	form       httpapi.Values
	duplicates []string // repeated parameters of an authorization request
	secure     bool
	lang       string

	passwordChangeURL string // the login page links to this address; set after a directory demanded a new password

	login     identity.BrowserSession // what currentSession has found in loginView
	loginView *state.View
	recheck   sessionRecheck

	enrolled     *partialLogin // has just set up a first second factor, and gets recovery codes before the next step
	loggedOutFor string        // ID of the client that asked for the logout

	answer  firstAnswer // what a repeat of the request's form must know
	unsaved string      // why the request's form has changed nothing; see unsavedParam
	flow    string      // that of the login page, if the request has led to one
}

// renewView lets x.view include all that the request has read or written so far. It does not ask the leader,
// because one linearizable read is enough for a request.
func (x *pageRequest) renewView() error { return x.readView(state.Local) }

func (x *pageRequest) readView(freshness state.Freshness) error {
	v, err := x.p.View(x.ctx, freshness)
	if err != nil {
		return err
	}
	x.view = v
	return nil
}

// wrapHandler adapts a page handler to a route. It parses the request, and turns errors into an error page or
// a redirect to the client.
func (p *pages) wrapHandler(serve func(*pageRequest) error) func(*fasthttp.RequestCtx, *state.View) error {
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		x := &pageRequest{RequestCtx: c, p: p, ctx: httpapi.Context(c), view: v, provedAt: v.Head(), tenant: httpapi.TenantID(c)}
		x.lang = i18n.Language("", string(c.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
		return x.handleError(x.run(serve))
	}
}

// run parses the request and checks its tenant, and then calls serve unless the request was redirected.
func (x *pageRequest) run(serve func(*pageRequest) error) error {
	if moved, err := x.parseRequest(); err != nil || moved {
		return err
	}
	if !slices.Contains(openWhileSuspended, x.relativePath()) {
		if err := x.checkTenant(); err != nil {
			return err
		}
	}

	if moved, err := x.followAddressNote(); err != nil || moved {
		return err
	}

	x.ctx = accountmail.WithLanguage(x.ctx, x.lang)
	return x.serveOnce(serve)
}

// openWhileSuspended lists the pages that a suspended tenant still serves. Its sessions only pause, so logouts must end them.
var openWhileSuspended = []string{
	LogoutPath, wso2LogoutPath, CheckSessionPath, federation.LogoutPath, federation.PostLogoutPath, saml.MetadataPath, samlResponsePath,
}

// checkTenant refuses a page of a suspended tenant.
func (x *pageRequest) checkTenant() error {
	if t := x.view.Tenant(x.tenant); t.GetDisabled() {
		return access.ErrSuspended
	}
	return nil
}

// parseRequest decodes the query or form and checks the origin of a POST. A cross-site POST arrives without
// our cookies (RFC 6265bis §5.6.7). If the page allows such a POST, the browser is told to repeat the request
// from our own site. moved is true if parseRequest has already sent a redirect or a form that reposts.
func (x *pageRequest) parseRequest() (moved bool, err error) {
	issuer, err := x.p.Keys.Issuer(x.view, x.tenant)
	if err != nil {
		return false, err
	}
	x.secure = strings.HasPrefix(issuer, "https://")

	host, _, _ := strings.Cut(string(x.Request.Header.Host()), ":")
	if x.IsGet() && x.view.TenantHost() != nil && strings.HasSuffix(host, ".") {
		// A host with a trailing dot is a separate origin for cookies and passkeys, so redirect to the
		// issuer.
		x.redirectTo(strings.TrimSuffix(oauth.EndpointURL(issuer, x.relativePath())+"?"+string(x.URI().QueryString()), "?"))
		return true, nil
	}

	switch {
	case x.relativePath() == AuthorizePath:
		x.form, x.duplicates, err = httpapi.ParseQueryOrForm(x.RequestCtx)
	case x.IsPost() && x.isSAMLPath():
		x.form, err = httpapi.ParseWrappedForm(x.RequestCtx, "SAMLRequest", "SAMLResponse")
	case x.IsPost():
		x.form, err = httpapi.ParseForm(x.RequestCtx)
	default:
		x.form, err = httpapi.ParseQuery(x.RequestCtx)
	}
	if err != nil {
		return false, err
	}

	if x.IsPost() && !sameOrigin(x, issuer) && !x.isLogoutResponse() {
		if x.isSAMLPath() && x.form.Get("again") == "" {
			return true, x.repostForm()
		}
		if x.allowsCrossSitePost() && len(x.PostBody()) <= maxRedirectBytes {
			x.redirectTo(x.tenantPath(x.relativePath()) + "?" + string(x.PostBody()))
			return true, nil
		}
		return false, errOrigin
	}

	x.lang = i18n.Language(x.form.Get("ui_locales"), string(x.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	return false, nil
}

// maxRedirectBytes limits the data that is put into a redirect URL, to a size that servers and proxies
// accept.
const maxRedirectBytes = 6 << 10

var errOrigin = oauth.AccessDenied.With("this form was not sent by a page of this server, or is too long for a cross-site request; open the application again").ShownAs("refusal.other_origin").WithStatus(fasthttp.StatusForbidden)

// relativePath returns the request path without the tenant prefix.
func (x *pageRequest) relativePath() string {
	return httpapi.RelativePath(x.RequestCtx)
}

// allowsCrossSitePost reports whether the request is for the authorization or logout endpoint, which clients
// may post to (OpenID Connect Core §3.1.2.1, RP-Initiated Logout §2), or is a provider's response (Form Post Response Mode §2).
func (x *pageRequest) allowsCrossSitePost() bool {
	path := x.relativePath()
	return path == AuthorizePath || path == LogoutPath || path == wso2LogoutPath || strings.HasPrefix(path, federation.CallbackPath)
}

// redirectTo sends a 303 redirect, which the browser follows with GET.
func (x *pageRequest) redirectTo(to string) { httpapi.SeeOther(x.RequestCtx, to) }

// errResponded stops a handler after a failed check has written the response, such as a login page.
var errResponded = errors.New("pages: the response is already written")

// handleError redirects an OAuth error to the client if its redirect URI was validated, and otherwise shows
// an error page. It returns all other errors to the HTTP server.
func (x *pageRequest) handleError(err error) error {
	var failure *authorize.Failure
	var refusal *oauth.Error
	if err == nil || errors.Is(err, errResponded) {
		return nil
	}

	if errors.Is(err, command.Stale) {
		err = identity.ErrUserChanged
	}
	if !errors.Is(refusals.NotesOf(x.ctx).Err, federation.ErrUnknown) { // that says more than the application may know
		x.noteRefusal(err)
	}
	switch {
	case errors.As(err, &failure) && failure.Request != nil && failure.Request.GetWaiting() == "":
		x.noteClient(failure.Request)
		answer, err := x.p.Engine.ErrorResponse(x.ctx, x.view, failure.Request, failure.Err)
		if err != nil {
			return err
		}
		if x.isUnsafeRedirect(failure) {
			return x.renderErrorLink(failure.Err, answer)
		}
		return x.respondToClient(answer)
	case errors.As(err, &refusal):
		return x.renderPage(refusal.Status(), "error", "", &errorPage{refusal: x.describeRefusal(refusal), Back: x.findWayBack()})
	}
	return err
}

// isUnsafeRedirect reports whether sending f to the client's redirect URI would make the server an open
// redirector (RFC 9700 §4.11.2). That is so if no administrator has approved the client and the user
// has not seen a page yet. prompt=none errors are exempt inside an iframe, after the user has consented, and
// for self-registered clients.
func (x *pageRequest) isUnsafeRedirect(f *authorize.Failure) bool {
	client := x.view.ClientOf(f.Request)
	if client != nil && client.IsApproved() || x.relativePath() != AuthorizePath {
		return false
	}
	switch f.Err.Code() {
	case oauth.LoginRequired, oauth.ConsentRequired, oauth.InteractionRequired:
		return !x.allowsSilentError(client)
	}
	return true
}

// allowsSilentError reports whether a prompt=none error, such as login_required, may be redirected to a
// client that no administrator has approved. It may if the request comes from an iframe or the user has
// consented to the client. It also may if the client registered itself, as OpenID Connect conformance
// requires. Anybody can publish a metadata document, so that does not count as registering.
func (x *pageRequest) allowsSilentError(client *state.Client) bool {
	registeredItself := client.GetSelfRegistered() && !client.HasDocument() && client.GetApplication() == ""
	if string(x.Request.Header.Peek("Sec-Fetch-Dest")) == "iframe" || registeredItself {
		return true
	}
	login, err := x.currentSession()
	if err != nil || login.User == nil {
		return false
	}
	consent, _ := x.view.ValidConsent(x.tenant, login.User.GetId(), client.GetId())
	return consent != nil
}

// renderErrorLink shows an error page with a link or form back to the client, instead of redirecting
// automatically.
func (x *pageRequest) renderErrorLink(refusal *oauth.Error, resp *authorize.Response) error {
	p := &errorPage{refusal: x.describeRefusal(refusal), Where: originOf(resp.URI), Back: x.findWayBack()}
	if resp.IsFormPost() {
		p.Action = resp.URI
		p.Params = resp.Params
	} else {
		p.Link = template.URL(resp.RedirectURL()) //nolint:gosec // of a redirect URI that is registered, which is of no script
	}
	return x.renderPage(refusal.Status(), "error", originOf(resp.URI), p)
}

// respondToClient sends an authorization response to the client by redirect or form_post.
func (x *pageRequest) respondToClient(resp *authorize.Response) error {
	if resp.IsFormPost() {
		return x.renderPage(fasthttp.StatusOK, "form_post", originOf(resp.URI), &formPost{Action: resp.URI, Params: resp.Params})
	}
	x.redirectTo(resp.RedirectURL())
	return nil
}

// tenantPath prepends the issuer's path and the request's tenant prefix, such as /auth/t/acme, to path.
func (x *pageRequest) tenantPath(path string) string {
	return httpapi.TenantPrefix(x.RequestCtx) + path
}
