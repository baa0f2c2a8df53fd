package pages

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// Paths of the self-service account pages.
const (
	AccountPath       = "/account"
	sessionsPath      = "/account/sessions"
	consentsPath      = "/account/consents"
	agentsPath        = "/account/agents"
	authenticatorPath = "/account/authenticator"
	addPasskeyPath    = "/account/passkey"
	recoveryPath      = "/account/recovery"
	removePath        = "/account/remove"
	passwordPath      = "/account/password"
)

// Limits on how long ago the user may have authenticated to use an account page, in seconds.
const (
	anyAge        = -1
	stepUpPageAge = 300 // to open a page that changes sign-in methods
	stepUpFormAge = 900 // to submit its form
)

// Template data for the account page.
type (
	sessionLine struct {
		ID, Agent, Address string
		Since              instant
		Here               bool
	}
	consentLine struct {
		ID, Name       string
		Since          instant
		Scopes, Claims []scope
		Resources      []string
		generation     uint64
	}
	factorLine struct {
		ID, Name    string
		Added, Used instant
	}
	accountPage struct {
		Base, Token, User string
		Name              string // the full name, if known
		Logout            string
		Portal            string // link to the portal, if the tenant has one
		Done              string // selects the confirmation message
		HasPassword       bool
		CanPassword       bool
		PasswordChanged   instant
		Email             emailLine
		Sessions          accountList[sessionLine]
		Grants            accountList[grantLine]
		Consents          accountList[consentLine]
		Agents            accountList[agentLine]
		AllowedAgents     []agentLine // of other people
		Authenticator     *factorLine
		Passkeys          []factorLine
		CanPasskey        bool
		Factors           bool
		Elsewhere         []linkedAccount
		Providers         []providerLink
		Codes             int
		StoredCodes       string // see recoveryPage.Stored
	}
)

// accountRoutes returns the routes of the pages where users manage their own account. It builds each one with
// route. All of them use linearizable reads.
func (p *pages) accountRoutes(
	route func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route,
) []httpapi.Route {
	return []httpapi.Route{
		route("GET", AccountPath, state.Linearizable, withUser(AccountPath, anyAge, p.handleAccount)),
		route("POST", sessionsPath, state.Linearizable, withUserForm(AccountPath, anyAge, p.endSessions)),
		route("POST", consentsPath, state.Linearizable, withUserForm(AccountPath, anyAge, p.forgetConsent)),
		route("POST", agentsPath, state.Linearizable, withUserForm(AccountPath, anyAge, p.stopOwnAgent)),
		route("GET", authenticatorPath, state.Linearizable, withUser(authenticatorPath, stepUpPageAge, p.showAuthenticator)),
		route("POST", authenticatorPath, state.Linearizable, withUserForm(authenticatorPath, stepUpFormAge, p.addAuthenticator)),
		route("GET", addPasskeyPath, state.Linearizable, withUser(addPasskeyPath, stepUpPageAge, p.showPasskey)),
		route("POST", addPasskeyPath, state.Linearizable, withUserForm(addPasskeyPath, stepUpFormAge, p.addPasskey)),
		route("GET", recoveryPath, state.Linearizable, p.handleRecovery),
		route("POST", recoveryPath, state.Linearizable, withUserForm(recoveryPath, stepUpFormAge, p.createRecoveryCodes)),
		route("GET", removePath, state.Linearizable, p.showRemoveFactor),
		route("POST", removePath, state.Linearizable, p.removeFactor),
		route("GET", passwordPath, state.Linearizable, withUser(passwordPath, stepUpPageAge, p.showPassword)),
		route("POST", passwordPath, state.Linearizable, withUserForm(passwordPath, stepUpFormAge, p.changePassword)),
	}
}

// userHandler handles a request from a signed-in user.
type userHandler func(x *pageRequest, login authorize.CurrentLogin) error

// withUser wraps serve so that it requires a login within the last maxAge seconds. Other users must sign in
// first and then return to page.
func withUser(page string, maxAge int64, serve userHandler) func(*pageRequest) error {
	return func(x *pageRequest) error {
		login, err := x.requireUser(page, maxAge)
		if err != nil {
			return err
		}
		return serve(x, login)
	}
}

// withUserForm wraps a form handler so that it requires a valid CSRF token and a login within the last maxAge
// seconds. A user who must sign in first returns to page afterwards.
func withUserForm(page string, maxAge int64, serve userHandler) func(*pageRequest) error {
	return func(x *pageRequest) error {
		login, err := x.requireUserForm(page, maxAge)
		if err != nil {
			return err
		}
		return serve(x, login)
	}
}

// requireUser returns the signed-in user, who must have passed any second factor and authenticated within
// maxAge seconds. Otherwise it shows the missing login step and returns errResponded. After the login, the
// browser returns to page. The request's changes to the account then fail if her session ends meanwhile.
func (x *pageRequest) requireUser(page string, maxAge int64) (authorize.CurrentLogin, error) {
	login, err := x.currentSession()
	if err != nil {
		return authorize.CurrentLogin{}, err
	}

	r := x.p.Engine.NewPageRequest(x.view, x.tenant, page, maxAge)
	r.LoginHint = login.User.GetUsername()
	step, err := x.nextStep(r, &login)
	if err != nil {
		return login, err
	}
	if step == authorize.Done {
		x.ctx = command.WithLogin(x.ctx, login.Describe())
		return login, nil
	}

	if x.IsPost() { // redirect, because the form may contain a password
		x.unsaved = unsavedExpired
		return authorize.CurrentLogin{}, responded(x.redirectOrResume(r))
	}
	return authorize.CurrentLogin{}, responded(x.showNextStep(r, login, ""))
}

// responded ends a handler whose helper has written the response. It returns the error of that write, or errResponded.
func responded(err error) error {
	if err != nil {
		return err
	}
	return errResponded
}

// errOtherLogin refuses a form without the session's token. A page that is older than a change of the password has such a form.
var errOtherLogin = oauth.AccessDenied.With("this form lacks the token of the present login, so nothing was changed; open the page again").
	ShownAs("refusal.other_login_form").WithStatus(fasthttp.StatusForbidden)

// requireUserForm checks a form's CSRF token and returns the signed-in user. It adds the user to
// x.ctx for authorization and auditing. A user whose login is missing or older than maxAge seconds must sign
// in first, and then returns to page.
func (x *pageRequest) requireUserForm(page string, maxAge int64) (authorize.CurrentLogin, error) {
	login, err := x.requireUser(page, maxAge)
	if err != nil {
		return login, err
	}
	hasToken := func() bool {
		return subtle.ConstantTimeCompare([]byte(x.form.Get("token")), []byte(x.csrfToken(login.Session))) == 1
	}
	if !x.tryBrowserIDs(hasToken) {
		if !x.form.Has(stampField) { // not from a page, so the status must tell
			return login, errOtherLogin
		}
		x.noteRefusal(errOtherLogin)
		return login, responded(x.skipForm())
	}

	x.ctx = x.asUser(login.User)
	// If maxAge is set, requireUser has just checked that the login is recent.
	x.ctx = authz.WithPrincipal(x.ctx, authz.Principal{Power: authz.Protocol, Tenant: x.tenant, Person: true, Recent: maxAge != anyAge})
	return login, nil
}

// asUser returns a context in which the audit log names the user as the actor.
func (x *pageRequest) asUser(user *state.User) context.Context {
	origin := x.auditOrigin("user " + user.GetUsername())
	origin.ActorID = user.GetId()
	return audit.WithOrigin(x.ctx, origin)
}

// auditOrigin describes this request and its actor for the audit log.
func (x *pageRequest) auditOrigin(actor string) audit.Origin {
	return audit.Origin{
		Tenant: x.tenant, Actor: actor, Address: httpapi.ClientIP(x.RequestCtx), Request: string(x.Response.Header.Peek("X-Request-Id")),
	}
}

// csrfToken returns the token that binds a form to a session and a browser. It is derived from the browser's
// cookie, so others cannot compute it.
func (x *pageRequest) csrfToken(s *state.Session) string {
	sum := sha256.Sum256([]byte("account form\x00" + s.GetId() + "\x00" + x.browserID()))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// mayUsePortal reports whether the portal is on, and the user has a role for it. Its client exists only after its first login.
func (x *pageRequest) mayUsePortal(user *state.User) bool {
	if x.view.Client(x.tenant, oauth.PortalClient).GetDisabled() {
		return false
	}
	return x.view.HasRoleForScope(x.tenant, user, oauth.ScopeApplications) || x.view.HasRoleForScope(x.tenant, user, oauth.ScopeAPIs)
}

// handleAccount handles GET /account, which shows the user's profile, sign-in methods, sessions, consents and agents.
func (p *pages) handleAccount(x *pageRequest, login authorize.CurrentLogin) error {
	m := &accountPage{
		Base: x.tenantPath(AccountPath), Token: x.csrfToken(login.Session), User: login.User.GetUsername(), Done: x.form.Get("done"),
		HasPassword: login.User.GetPassword() != "", PasswordChanged: instant(login.User.GetPasswordChangedAt()),
		CanPassword: !login.User.HasIdentitySource(),
		Name:        cmp.Or(login.User.GetName(), strings.TrimSpace(login.User.GetGivenName()+" "+login.User.GetFamilyName())),
		Email:       x.describeEmail(login.User), Logout: x.tenantPath(LogoutPath),
	}
	if x.mayUsePortal(login.User) {
		m.Portal = x.tenantPath("/portal")
	}
	if err := errors.Join(x.listAccess(m, login), x.listFactors(m, login.User), x.listLinkedAccounts(m, login.User)); err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "account", "", m)
}

// listAccess adds all to m that has access to the account.
func (x *pageRequest) listAccess(m *accountPage, login authorize.CurrentLogin) error {
	return errors.Join(x.listSessions(m, login), x.listConsents(m, login.User), x.listAgents(m, login.User),
		x.listAllowedAgents(m, login.User), x.listGrants(m, login.User))
}

func (x *pageRequest) listSessions(m *accountPage, login authorize.CurrentLogin) error {
	after := x.form.Get("sessions_after")
	page, err := x.p.Sessions.ListActive(x.view, login.User, after, pageSize)
	if err != nil {
		return err
	}

	isCurrent := func(s *state.Session) bool { return s.GetId() == login.Session.GetId() }
	rows := slices.DeleteFunc(page.Sessions, isCurrent)
	slices.SortStableFunc(rows, func(a, b *state.Session) int {
		return cmp.Or(cmp.Compare(b.GetAuthTime(), a.GetAuthTime()), cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()),
			cmp.Compare(b.GetGeneration(), a.GetGeneration()))
	})
	if after == "" {
		rows = slices.Insert(rows, 0, login.Session)
	}

	for _, s := range rows {
		m.Sessions.Rows = append(m.Sessions.Rows, sessionLine{
			ID: s.GetId(), Agent: agentName(s.GetUserAgent()), Address: s.GetAddress(),
			Since: instant(cmp.Or(s.GetAuthTime()*1000, s.GetCreatedAt())), Here: isCurrent(s),
		})
	}
	m.Sessions.pageLinks = x.linkPages("sessions", "sessions_after", page.Next)
	return nil
}

func (x *pageRequest) listConsents(m *accountPage, user *state.User) error {
	after := x.form.Get("consents_after")
	ids, err := x.view.ConsentsOf(x.tenant, user.GetId(), after, pageSize+1)
	if err != nil {
		return err
	}
	var next string
	if len(ids) > pageSize {
		ids = ids[:pageSize]
		next = ids[pageSize-1]
	}
	m.Consents.pageLinks = x.linkPages("applications", "consents_after", next)

	for _, id := range ids {
		c, err := x.view.Consent(x.tenant, user.GetId(), id)
		if err != nil {
			return err
		}
		if c == nil { // withdrawn since the list was read
			continue
		}

		name := id
		if client := x.view.Client(x.tenant, id); client != nil {
			name = clientLabel(client)
		}
		m.Consents.Rows = append(m.Consents.Rows, consentLine{
			ID: id, Name: name, Since: instant(c.GetGrantedAt()), Scopes: x.describeScopes(strings.Join(c.ScopesFor(true), " ")),
			Claims: x.describeClaims(c.GetClaims()), Resources: x.nameResources(c.GetResources()), generation: c.GetGeneration(),
		})
	}

	slices.SortStableFunc(m.Consents.Rows, func(a, b consentLine) int {
		return cmp.Or(cmp.Compare(b.Since, a.Since), cmp.Compare(b.generation, a.generation))
	})
	return nil
}

func (x *pageRequest) listFactors(m *accountPage, user *state.User) error {
	factors, err := x.p.Factors.ListEnrolled(x.view, user)
	if err != nil {
		return err
	}
	line := func(c *state.Credential) factorLine {
		return factorLine{ID: c.GetId(), Name: c.GetName(), Added: instant(c.GetCreatedAt()), Used: instant(c.GetUsedAt())}
	}
	if factors.TOTP != nil {
		m.Authenticator = new(line(factors.TOTP))
	}
	for _, c := range factors.Passkeys {
		m.Passkeys = append(m.Passkeys, line(c))
	}
	m.Factors = factors.HasAny()
	m.Codes = factors.Codes
	m.StoredCodes = cmp.Or(factors.Recovery.GetId(), noCodes)
	m.CanPasskey, err = x.p.Factors.SupportsPasskeys(x.view, x.tenant)
	return err
}

// redirectToAccount redirects to the account page with a success message.
func (x *pageRequest) redirectToAccount() error { return x.redirectToPage(AccountPath + "?done=yes") }

// endSessions handles POST /account/sessions. It ends the session in the "end" field, the device or offline grant in
// "grant" or, with others=yes, all of the user's but this session and its grants.
func (p *pages) endSessions(x *pageRequest, login authorize.CurrentLogin) error {
	if x.form.Get("others") != "" {
		if err := p.Sessions.EndOthers(x.ctx, x.view, login.User, login.Session.GetId()); err != nil {
			return err
		}
		if err := x.endOtherGrants(login); err != nil {
			return err
		}
		return x.redirectToPage(AccountPath + "?done=others")
	}
	if id := x.form.Get("grant"); id != "" {
		if err := x.endOwnGrant(login.User, id); err != nil {
			return err
		}
		return x.redirectToAccount()
	}

	sid := x.form.Get("end")
	if sid == login.Session.GetId() {
		return x.signOut(login.Session, logoutPlan{})
	}
	own, err := p.Sessions.HasActive(x.view, login.User, sid)
	if err != nil {
		return err
	}
	if own { // users may end only their own sessions
		if err := p.Sessions.EndSession(x.ctx, x.tenant, sid); err != nil {
			return err
		}
	}
	return x.redirectToAccount()
}

// forgetConsent handles POST /account/consents, which revokes the user's consent for a client.
func (p *pages) forgetConsent(x *pageRequest, login authorize.CurrentLogin) error {
	err := p.Consents.RevokeConsent(x.ctx, x.tenant, login.User.GetId(), x.form.Get("client"))
	if err != nil && !errors.Is(err, command.NotFound) && !errors.Is(err, command.Invalid) {
		return err
	}
	return x.redirectToAccount()
}
