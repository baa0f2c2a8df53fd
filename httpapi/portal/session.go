package portal

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// The names of the portal's cookies, without the __Host- prefix and the tenant suffix. Each cookie has a
// label that ties its encrypted value to one purpose.
const (
	sessionCookie = "keyraft-portal"
	flowCookie    = "keyraft-portal-login"
	sessionLabel  = "portal session\x00"
	flowLabel     = "portal login\x00"
	maxCookie     = 4096 // bytes; the browsers' limit

	// A session with an ML-DSA token needs several cookies.
	sessionPartSize = maxCookie - 256
	maxSessionParts = 4
)

// Header marks requests from the portal. Other sites cannot send it, because the server never allows a
// cross-origin request with cookies.
const Header = httpapi.PortalHeader

// session is the content of the portal's encrypted session cookie.
type session struct {
	Access   string `json:"a"` // access token, or an admin token
	Refresh  string `json:"r,omitempty"`
	Ends     int64  `json:"e,omitempty"` // expiry of the access token in Unix seconds
	Scope    string `json:"s,omitempty"`
	Operator string `json:"o,omitempty"` // a random ID, if she has signed in with an admin token
	Since    int64  `json:"b"`           // sign-in time in Unix seconds
	Until    int64  `json:"u"`           // session expiry in Unix seconds, extended by use
}

// A portal session expires after idleTimeout seconds without use, and at the latest after sessionLifetime
// seconds. The page extends it while the user is active.
const (
	idleTimeout     = 30 * 60
	sessionLifetime = 12 * 60 * 60
)

// Session returns the request's portal session, or the zero value. Use it as httpapi.Config.Session.
func (p *Portal) Session(c *fasthttp.RequestCtx) httpapi.Session {
	if !isPortalRequest(c) {
		return httpapi.Session{}
	}
	v, err := p.View(httpapi.Context(c), state.Stale)
	if err != nil {
		return httpapi.Session{}
	}
	s, err := p.sessionOf(c, v)
	if err != nil || s == nil {
		return httpapi.Session{}
	}
	return httpapi.Session{Token: s.Access, ID: s.Operator}
}

// isPortalRequest reports whether the request comes from the portal's script, or from a same-origin link such
// as a download.
func isPortalRequest(c *fasthttp.RequestCtx) bool {
	site := string(c.Request.Header.Peek("Sec-Fetch-Site"))
	if c.IsGet() && site == "same-origin" && string(c.Request.Header.Peek("Sec-Fetch-Mode")) == "navigate" {
		return true
	}
	return string(c.Request.Header.Peek(Header)) == "1" && (site == "" || site == "same-origin")
}

var errNotPortal = oauth.AccessDenied.With("only the portal itself may call this endpoint").WithStatus(fasthttp.StatusForbidden)

// sessionOf returns the request's portal session, or nil if the cookie is missing, invalid or expired.
func (p *Portal) sessionOf(c *fasthttp.RequestCtx, v *state.View) (*session, error) {
	tenant := httpapi.TenantID(c)
	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return nil, err
	}
	value := sessionCookieOf(c, issuer)
	if value == "" {
		return nil, nil
	}
	plain, err := p.Sealer.Open(v, sessionLabel+sessionContext(v, tenant), value)
	if err != nil || plain == nil {
		return nil, err
	}
	s := &session{}
	if json.Unmarshal(plain, s) != nil || p.Now().Unix() >= s.Until {
		return nil, nil // a malformed cookie means no session
	}
	if s.Operator != "" {
		if hasEnded, err := v.IsConsumed(state.GlobalTenant, httpapi.EndedSessionKind, s.Operator); hasEnded || err != nil {
			return nil, err
		}
	}
	return s, nil
}

// sessionContext follows sessionLabel. It changes with each reset of the clock, which thus ends all sessions: the records of ended
// ones may have expired too early. A restore keeps those records.
func sessionContext(v *state.View, tenant string) string {
	reset := v.Revocation(state.GlobalTenant, "", state.MarkerKind, state.StopAllMarker, 1)
	return tenant + "\x00" + strconv.FormatInt(reset.IssuedBefore, 10)
}

// saveSession extends the session's idle timeout and stores it in the encrypted cookie.
func (p *Portal) saveSession(c *fasthttp.RequestCtx, v *state.View, tenant, issuer string, s *session) error {
	now := p.Now().Unix()
	s.Since = cmp.Or(s.Since, now)
	s.Until = min(now+idleTimeout, s.Since+sessionLifetime)
	plain, err := json.Marshal(s)
	if err != nil {
		return err
	}
	sealed, err := p.Sealer.Seal(v, sessionLabel+sessionContext(v, tenant), plain)
	if err != nil {
		return err
	}
	if len(sealed) > maxSessionParts*sessionPartSize {
		return errors.New("the portal's session is too large for its cookies")
	}
	setSessionCookie(c, sealed, issuer)
	return nil
}

// sessionInfo describes the signed-in user to the portal's script. It never contains tokens.
type sessionInfo struct {
	SignedIn bool     `json:"signed_in"`
	Tenant   string   `json:"tenant"`
	Name     string   `json:"name,omitempty"`
	Subject  string   `json:"sub,omitempty"`
	Scopes   []string `json:"scopes,omitempty"`
	Groups   []string `json:"groups,omitempty"` // groups that applications can be shared with
	// Operator means that an admin token is in use. Cluster means that the caller may manage the cluster,
	// which is possible only in the default tenant.
	Operator  bool  `json:"operator"`
	Cluster   bool  `json:"cluster"`
	ExpiresIn int64 `json:"expires_in,omitempty"` // seconds; 0 if there is no expiry

	// These tell the sign-in page whom to speak to.
	NoUsers  bool `json:"no_users,omitempty"`
	SignUp   bool `json:"sign_up,omitempty"`
	Partners bool `json:"partners,omitempty"` // they sign up, or become developers at their first login

	Catalogue bool `json:"catalogue,omitempty"` // some APIs can be read without an account

	IsPartner bool `json:"is_partner,omitempty"` // the user who is signed in

	// ReadOnly means that the caller sees what an administrator sees, but is none. Scopes says what she may change all the same.
	ReadOnly bool `json:"read_only,omitempty"`
}

// describeVisitor returns the sessionInfo for somebody who is not signed in.
func (p *Portal) describeVisitor(v *state.View, tenant string) sessionInfo {
	users, _, err := v.FindUsers(tenant, state.UserQuery{Query: state.Query{Limit: 1}})
	w := sessionInfo{Tenant: tenant, NoUsers: err == nil && len(users) == 0, SignUp: p.OffersSignUp(v, tenant)}
	w.Catalogue, _ = v.HasPublicCatalogue(tenant) // without it, she can still sign in
	w.Partners = w.SignUp || slices.ContainsFunc(v.IdentityProviders(tenant), func(provider *state.IdentityProvider) bool {
		return provider.GetMakePartners() || provider.GetMakeDevelopers()
	})
	return w
}

// getSession handles GET /portal/session. It describes the current session and extends it.
func (p *Portal) getSession(c *fasthttp.RequestCtx, v *state.View) error {
	if !isPortalRequest(c) {
		return errNotPortal
	}
	// Without a leader, the node's own state must do, so that the page of the cluster opens. The answer gives no access.
	if current, err := access.AwaitView(httpapi.Context(c), p.View, state.Linearizable); err == nil {
		v = current
	}

	s, err := p.sessionOf(c, v)
	if err != nil {
		return err
	}
	if s == nil {
		return httpapi.WriteJSON(c, fasthttp.StatusOK, p.describeVisitor(v, httpapi.TenantID(c)))
	}
	issuer, err := p.Keys.Issuer(v, httpapi.TenantID(c))
	if err != nil {
		return err
	}
	if err := p.saveSession(c, v, httpapi.TenantID(c), issuer, s); err != nil {
		return err
	}
	return p.writeSession(c, v, s)
}

func (p *Portal) writeSession(c *fasthttp.RequestCtx, v *state.View, s *session) error {
	w, err := p.describeSession(c, v, s)
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, w)
}

func (p *Portal) describeSession(c *fasthttp.RequestCtx, v *state.View, s *session) (sessionInfo, error) {
	w := sessionInfo{SignedIn: true, Tenant: httpapi.TenantID(c), Scopes: strings.Fields(s.Scope), Operator: s.Operator != ""}
	if w.Operator {
		token, err := p.Operator(v, s.Access)
		if err != nil {
			return sessionInfo{}, err
		}
		w.SignedIn = token != nil
		w.Cluster = token != nil && token.GetTenant() == "" && w.Tenant == tokens.DefaultTenant
		w.Scopes = scopes
		if w.ReadOnly = token.GetReadOnly(); w.ReadOnly {
			w.Scopes = []string{oauth.ScopeRead}
		}
		return w, nil
	}

	w.ReadOnly = slices.Contains(w.Scopes, oauth.ScopeRead) && !slices.Contains(w.Scopes, oauth.ScopeAdmin) && v.HasReadScope(w.Tenant)
	w.ExpiresIn = max(0, s.Ends-p.Now().Unix())
	// no signature check: the token comes from our sealed cookie
	if t, err := verify.Parse(s.Access); err == nil && t.Claims.Principal() == verify.PrincipalUser {
		if tokens.IsRevoked(v, w.Tenant, &t.Claims) {
			return p.describeVisitor(v, w.Tenant), nil
		}
		w.Subject = t.Claims.Subject
		w.Cluster = w.Tenant == tokens.DefaultTenant && slices.Contains(w.Scopes, oauth.ScopeCluster) &&
			grants.IsOperator(v, oauth.PortalClient, w.Subject)
		user, err := v.User(w.Tenant, w.Subject)
		if err != nil {
			return sessionInfo{}, err
		}
		if user != nil {
			w.Name = user.GetUsername()
			w.Groups = user.GetGroups()
			w.IsPartner = v.IsPartner(user)
		}
	}
	return w, nil
}

// renewSession handles POST /portal/session, which refreshes the session's access token. Concurrent requests
// from two windows get the same token.
func (p *Portal) renewSession(c *fasthttp.RequestCtx, v *state.View) error {
	if !isPortalRequest(c) {
		return errNotPortal
	}

	tenant := httpapi.TenantID(c)
	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	s, err := p.sessionOf(c, v)
	if err != nil {
		return err
	}

	if s != nil && s.Operator != "" {
		return p.writeSession(c, v, s)
	}
	if s != nil && s.Refresh != "" {
		next, err := p.requestTokens(c, v, tenant, form{"grant_type": {string(oauth.GrantRefreshToken)}, "refresh_token": {s.Refresh}})
		var refusal *oauth.Error
		switch {
		case err == nil:
			next.Since = s.Since
			if err := p.saveSession(c, v, tenant, issuer, next); err != nil {
				return err
			}
			return p.writeSession(c, v, next)
		case !errors.As(err, &refusal) || refusal.Status() >= 500:
			return err
		}
	}

	setSessionCookie(c, "", issuer)
	return httpapi.WriteJSON(c, fasthttp.StatusOK, sessionInfo{Tenant: tenant})
}

// signInWithToken handles POST /portal/session/token, where an operator signs in with an admin token.
func (p *Portal) signInWithToken(c *fasthttp.RequestCtx, v *state.View) error {
	if !isPortalRequest(c) {
		return errNotPortal
	}
	if err := httpapi.CheckAdminNetwork(c); err != nil {
		return err
	}

	var in struct {
		Token string `json:"token"`
	}
	if err := httpapi.DecodeJSON(c, &in); err != nil {
		return err
	}

	tenant := httpapi.TenantID(c)
	admin, err := p.Operator(v, strings.TrimSpace(in.Token))
	if err != nil {
		return err
	}
	if admin == nil || admin.GetTenant() != "" && admin.GetTenant() != tenant {
		return httpapi.NewProblem(fasthttp.StatusUnauthorized, string(oauth.InvalidToken), "token", "this is not an admin token of this cluster, or it has expired; the first node printed one when it started")
	}

	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	s := &session{Access: strings.TrimSpace(in.Token), Operator: rand.Text()}
	if err := p.startSession(c, v, tenant, issuer, s); err != nil {
		return err
	}
	if p.SignedIn != nil {
		p.SignedIn(tenant, admin, httpapi.ClientIP(c))
	}
	return p.writeSession(c, v, s)
}

// endSession handles POST /portal/session/end. It deletes the cookie and revokes the session's tokens. The
// response has the URL that also ends the login at the authorization server, and then returns to the portal.
func (p *Portal) endSession(c *fasthttp.RequestCtx, v *state.View) error {
	if !isPortalRequest(c) {
		return errNotPortal
	}

	tenant := httpapi.TenantID(c)
	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	s, err := p.sessionOf(c, v)
	if err != nil {
		return err
	}

	setSessionCookie(c, "", issuer)
	answer := struct {
		Logout string `json:"logout,omitempty"`
	}{}
	ofUser := s != nil && s.Operator == ""
	if ofUser || cookieOf(c, httpapi.LoginCookie, issuer) != "" { // the login outlasts a session that has idled out or was replaced
		if answer.Logout, err = p.logoutURL(v, tenant, issuer, cmp.Or(s, &session{})); err != nil {
			return err
		}
	}

	if err := p.revokeSession(c, v, s); err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, answer)
}

// revokeSession makes every copy of a session's cookie worthless. s may be nil.
func (p *Portal) revokeSession(c *fasthttp.RequestCtx, v *state.View, s *session) error {
	if s == nil {
		return nil
	}
	if s.Operator != "" { // her admin token stays valid
		_, err := p.Propose(httpapi.Context(c), &command.Consume{ // a rejection means that it has ended already
			Tenant: state.GlobalTenant, ValueKind: httpapi.EndedSessionKind, Id: s.Operator, ExpiresAt: p.Now().Unix() + sessionLifetime,
		})
		return err
	}
	client := v.Client(httpapi.TenantID(c), oauth.PortalClient)
	if client == nil {
		return nil
	}
	return p.Revoker.RevokeToken(signOutContext(c, v, s), v, client, cmp.Or(s.Refresh, s.Access))
}

// startSession saves a new session, and ends the one that it replaces, which no sign-out could reach any more. Two sessions of users
// need none of that, because they end with the browser's login.
func (p *Portal) startSession(c *fasthttp.RequestCtx, v *state.View, tenant, issuer string, s *session) error {
	old, err := p.sessionOf(c, v)
	if old != nil && old.Operator+s.Operator != "" {
		err = p.revokeSession(c, v, old)
	}
	if err != nil {
		return err
	}
	return p.saveSession(c, v, tenant, issuer, s)
}

// cookieName returns the full name of a cookie, with a tenant suffix and, for HTTPS, a security prefix.
func cookieName(c *fasthttp.RequestCtx, name, issuer string) string {
	if tenant := httpapi.TenantID(c); tenant != tokens.DefaultTenant {
		name += "-" + tenant
	}
	return cookieScope(c, issuer).Prefix + name
}

func cookieScope(c *fasthttp.RequestCtx, issuer string) httpapi.CookieScope {
	return httpapi.CookieScopeOf(c, strings.HasPrefix(issuer, "https://"))
}

func cookieOf(c *fasthttp.RequestCtx, name, issuer string) string {
	value := c.Request.Header.Cookie(cookieName(c, name, issuer))
	if len(value) > maxCookie {
		return ""
	}
	return string(value)
}

func sessionPartName(part int) string {
	if part == 0 {
		return sessionCookie
	}
	return sessionCookie + "_" + strconv.Itoa(part) // no tenant's suffix begins like this
}

// sessionCookieOf joins the parts of the session's cookie. Only the last one is shorter than sessionPartSize.
func sessionCookieOf(c *fasthttp.RequestCtx, issuer string) (value string) {
	for part := 0; part < maxSessionParts && len(value) == part*sessionPartSize; part++ {
		value += cookieOf(c, sessionPartName(part), issuer)
	}
	return value
}

// setSessionCookie is setCookie for a value that may need several cookies. It deletes those that are left over.
func setSessionCookie(c *fasthttp.RequestCtx, value, issuer string) {
	for part := range maxSessionParts {
		name, size := sessionPartName(part), min(len(value), sessionPartSize)
		if part == 0 || size > 0 || cookieOf(c, name, issuer) != "" {
			setCookie(c, name, value[:size], issuer)
		}
		value = value[size:]
	}
}

// setCookie sets a cookie that lasts until the browser closes. An empty value deletes it. If the issuer URL
// uses HTTPS, the cookie is Secure and gets the __Host- prefix.
func setCookie(c *fasthttp.RequestCtx, name, value, issuer string) {
	cookie := fasthttp.AcquireCookie()
	defer fasthttp.ReleaseCookie(cookie)
	cookie.SetKey(cookieName(c, name, issuer))
	cookie.SetValue(value)
	scope := cookieScope(c, issuer)
	cookie.SetPath(scope.Path)
	cookie.SetHTTPOnly(true)
	cookie.SetSecure(scope.Secure)
	cookie.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	if value == "" {
		cookie.SetExpire(fasthttp.CookieExpireDelete)
	}
	c.Response.Header.SetCookie(cookie)
}
