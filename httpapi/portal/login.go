package portal

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
)

// authorizePath is the authorization endpoint, relative to a tenant's issuer.
const authorizePath = "/oauth2/authorize"

// loginTimeout is how long a portal login may take, in seconds.
const loginTimeout = 1800

// flow is the state of a portal login in progress. It is stored in an encrypted cookie.
type flow struct {
	State    string `json:"s"`
	Verifier string `json:"v"` // RFC 7636
	To       string `json:"t"` // portal page to return to
	Ends     int64  `json:"e"` // expiry in Unix seconds
}

// handleLogin redirects to the authorization endpoint. ?to= is the page to return to, ?again=1 forces a new
// login, and ?locale= selects the language.
func (p *Portal) handleLogin(c *fasthttp.RequestCtx, v *state.View) error {
	tenant := httpapi.TenantID(c)
	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	query, err := httpapi.ParseQuery(c)
	if err != nil {
		return err
	}

	// Cookies are per host, so start the login on the host of the callback.
	// A proxy may replace the Host header, so the redirect happens only once.
	if at, err := url.Parse(oauth.Origin(issuer)); err == nil && at.Host != string(c.Host()) && !query.Has("moved") {
		moved := url.Values{"to": {query.Get("to")}, "moved": {"1"}}
		for _, name := range []string{"again", "locale"} {
			if query.Has(name) {
				moved.Set(name, query.Get(name))
			}
		}
		httpapi.SeeOther(c, oauth.EndpointURL(issuer, Path)+"/login?"+moved.Encode())
		return nil
	}

	if err := p.ensureClient(httpapi.Context(c), v, tenant, issuer); err != nil {
		return err
	}

	f := flow{State: randomString(), Verifier: randomString(), To: safeReturnPath(query.Get("to")), Ends: p.Now().Unix() + loginTimeout}
	if earlier, _ := p.flowOf(c, v, tenant, issuer); earlier != nil && !query.Has("to") { // she has left that login to sign up
		f.To = earlier.To
	}
	plain, err := json.Marshal(f)
	if err != nil {
		return err
	}
	sealed, err := p.Sealer.Seal(v, flowLabel+tenant, plain)
	if err != nil {
		return err
	}
	setCookie(c, flowCookie, sealed, issuer)

	challenge := sha256.Sum256([]byte(f.Verifier))
	ask := url.Values{
		"response_type": {"code"}, "client_id": {oauth.PortalClient}, "redirect_uri": {oauth.EndpointURL(issuer, Path) + "/callback"},
		"state": {f.State}, "code_challenge": {base64.RawURLEncoding.EncodeToString(challenge[:])}, "code_challenge_method": {"S256"},
	}
	if query.Has("again") {
		ask.Set("max_age", "0")
	}
	if locale := query.Get("locale"); locale != "" {
		ask.Set("ui_locales", locale)
	}
	httpapi.SeeOther(c, oauth.EndpointURL(issuer, authorizePath)+"?"+ask.Encode())
	return nil
}

// handleCallback redeems the authorization code and starts the portal session. It reports errors by fixed
// codes, never with text from the URL.
func (p *Portal) handleCallback(c *fasthttp.RequestCtx, v *state.View) error {
	tenant := httpapi.TenantID(c)
	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	query, err := httpapi.ParseQuery(c)
	if err != nil {
		return err
	}

	f, err := p.flowOf(c, v, tenant, issuer)
	if err != nil {
		return err
	}
	setCookie(c, flowCookie, "", issuer)

	fail := func(word string) error {
		refusals.NotesOf(httpapi.Context(c)).Err = cmp.Or(err, errors.New("the login to the portal ended with "+word))
		var page, pageQuery string
		if f != nil { // so that the next attempt leads there too
			page, pageQuery, _ = strings.Cut(f.To, "?")
		}
		httpapi.SeeOther(c, oauth.EndpointURL(issuer, Path)+page+"?"+strings.TrimSuffix("error="+word+"&"+pageQuery, "&"))
		return nil
	}
	switch {
	case f == nil || subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(f.State)) != 1:
		return fail("login_lost")
	case query.Get("iss") != issuer: // RFC 9207
		return fail("login_lost")
	case query.Get("error") == string(oauth.AccessDenied):
		return fail("access_denied")
	case query.Get("error") == string(oauth.InvalidScope):
		return fail("no_rights")
	case query.Get("error") != "":
		return fail("login_failed")
	}

	s, err := p.requestTokens(c, v, tenant, form{
		"grant_type": {string(oauth.GrantAuthorizationCode)}, "code": {query.Get("code")},
		"redirect_uri": {oauth.EndpointURL(issuer, Path) + "/callback"}, "code_verifier": {f.Verifier},
	})
	if refusal, ok := errors.AsType[*oauth.Error](err); ok && refusal.Status() < 500 {
		return fail("login_failed")
	}
	if err != nil {
		return err
	}
	if awaitsApproval(v, tenant, s) { // a session from now would lack her role afterwards
		return fail("unapproved")
	}

	if err := p.startSession(c, v, tenant, issuer, s); err != nil {
		return err
	}
	httpapi.SeeOther(c, oauth.EndpointURL(issuer, Path)+f.To)
	return nil
}

// awaitsApproval reports whether the user of a new session has signed up, and has no role yet.
func awaitsApproval(v *state.View, tenant string, s *session) bool {
	t, err := verify.Parse(s.Access)
	if err != nil {
		return false
	}
	user, _ := v.User(tenant, t.Claims.Subject) // nil after an error
	return user.AwaitsApproval()
}

// flowOf returns the login in progress, or nil if the cookie is missing, invalid or expired.
func (p *Portal) flowOf(c *fasthttp.RequestCtx, v *state.View, tenant, issuer string) (*flow, error) {
	value := cookieOf(c, flowCookie, issuer)
	if value == "" {
		return nil, nil
	}
	plain, err := p.Sealer.Open(v, flowLabel+tenant, value)
	if err != nil || plain == nil {
		return nil, err
	}
	f := &flow{}
	if json.Unmarshal(plain, f) != nil || f.Ends <= p.Now().Unix() {
		return nil, nil // a malformed cookie means no login
	}
	return f, nil
}

// requestTokens makes an in-process token request as the portal's client and returns the tokens as a session.
func (p *Portal) requestTokens(c *fasthttp.RequestCtx, v *state.View, tenant string, f form) (*session, error) {
	var answer grants.Response
	err := p.Pipeline.Token(httpapi.Context(c), v, &grants.Request{
		Credentials: clients.Request{Tenant: tenant, ID: oauth.PortalClient, Linearizable: true, IsPortal: true},
		GrantType:   f.Get("grant_type"), Form: f,
	}, &answer)
	if err != nil {
		return nil, err
	}
	expiry := p.Now().Unix() + answer.ExpiresIn
	return &session{Access: string(answer.Token), Refresh: string(answer.Refresh), Ends: expiry, Scope: answer.Scope}, nil
}

// form holds the parameters of an in-process token request.
type form url.Values

// Get returns the first value of the named token request parameter, or "" if it is missing.
func (f form) Get(name string) string { return url.Values(f).Get(name) }

// All returns all values of the named token request parameter.
func (f form) All(name string) []string { return f[name] }

// scopes lists the scopes registered for the web portal's OAuth client. Each user is granted only those that
// they are allowed to have.
var scopes = []string{oauth.ScopeAdmin, oauth.ScopeApplications, oauth.ScopeAPIs, oauth.ScopeCluster}

// scopeOfOwnClient returns the scope that the client of the portal or of the command line should have. old is nil for a new one. A client
// that lets administrators in gets the readers' scope once, so that an administrator can take it away.
func scopeOfOwnClient(v *state.View, tenant string, old *state.Client) (scope string, isChanged bool) {
	has := scopes
	if old != nil {
		has = old.GetScopes()
	}
	admitsOnlyAdmins := slices.Contains(has, oauth.ScopeAdmin) && !slices.Contains(has, oauth.ScopeRead)
	if admitsOnlyAdmins && !old.GetWasGivenReading() && v.HasReadScope(tenant) {
		return strings.Join(has, " ") + " " + oauth.ScopeRead, true
	}
	return strings.Join(has, " "), false
}

// ensureClient creates the tenant's portal client, or points it to the issuer. Its other settings are the administrator's.
// The client has no secret, because every node and backup would have to hold it. Instead, PKCE and a cookie
// bind the authorization code to the browser.
func (p *Portal) ensureClient(ctx context.Context, v *state.View, tenant, issuer string) error {
	callback := oauth.EndpointURL(issuer, Path) + "/callback"
	old := v.Client(tenant, oauth.PortalClient)
	scope, gainsScope := scopeOfOwnClient(v, tenant, old)
	var err error
	switch {
	case old == nil:
		_, err = p.Clients.Create(ctx, v, tenant, &clients.Registration{
			ClientID: oauth.PortalClient, ClientName: "Keyraft portal", AuthMethod: string(oauth.AuthNone), SkipConsent: true,
			AccessTokenFormat: "jwt", GrantTypes: []string{string(oauth.GrantAuthorizationCode), string(oauth.GrantRefreshToken)},
			ResponseTypes: []string{"code"}, RedirectURIs: []string{callback}, Scope: scope,
			Author: clients.Author{Name: "keyraft"},
		})
	case old.GetDisabled():
		return oauth.AccessDenied.Withf("the portal is turned off here: its client %s is disabled", oauth.PortalClient).
			ShownAs("refusal.portal_off").WithStatus(fasthttp.StatusForbidden)
	case gainsScope, !slices.Equal(old.GetRedirectUris(), []string{callback}):
		reg := clients.FromClient(old).Registration
		reg.RedirectURIs = []string{callback}
		reg.Scope = scope
		_, err = p.Clients.Update(ctx, v, tenant, oauth.PortalClient, &reg, old.GetGeneration())
	}
	if errors.Is(err, command.Exists) || errors.Is(err, command.Stale) {
		return nil // another node was quicker
	}
	return err
}

// safeReturnPath returns its argument if that is a safe path within the portal, with or without a query. Otherwise
// it returns "", which selects the start page.
func safeReturnPath(to string) string {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./~%?=&+*"
	local := strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "//") && !strings.Contains(to, "..")
	if !local || len(to) > 512 || strings.Trim(to, alphabet) != "" {
		return ""
	}
	return to
}

func randomString() string {
	var raw [32]byte
	_, _ = rand.Read(raw[:]) // never fails (crypto/rand)
	return base64.RawURLEncoding.EncodeToString(raw[:])
}
