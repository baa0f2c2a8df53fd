package pages

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Names of the cookies, without their prefix.
const (
	flowCookie          = "keyraft-flow" // binds a login in progress to this browser
	tabCookiePrefix     = "keyraft-tab-" // a copy of a new flowCookie, which no other tab overwrites
	sessionCookie       = httpapi.LoginCookie
	knownCookie         = "keyraft-known" // users who have signed in with this browser before
	stateCookiePrefix   = "keyraft-away-" // state of an external login; see stateCookie
	hintCookie          = "keyraft-hint"  // hint for logout at the external provider
	maxCookie           = 4096            // bytes
	maxHint             = 3072            // bytes; sent with every request, along with all other cookies
	knownCookieLifetime = 400 * 86_400    // seconds; the maximum that browsers allow
	stateCookieLifetime = 1800            // seconds; the content expires then too
)

// cookieName returns the full name of a cookie. With HTTPS it has a security prefix; plain HTTP is
// for development only. A tenant suffix keeps the logins of tenants on one host apart.
func (x *pageRequest) cookieName(cookie string) string {
	if x.tenant != "default" {
		cookie += "-" + x.tenant
	}
	return httpapi.CookieScopeOf(x.RequestCtx, x.secure).Prefix + cookie
}

func (x *pageRequest) readCookie(name string) string {
	value := x.Request.Header.Cookie(x.cookieName(name))
	if len(value) > maxCookie {
		return ""
	}
	return string(value)
}

// cookiesWithPrefix returns the names, as readCookie takes them, of this tenant's cookies that have prefix and then no hyphen.
func (x *pageRequest) cookiesWithPrefix(prefix string) (names []string) {
	for fullName := range x.Request.Header.Cookies() {
		_, rest, _ := strings.Cut(string(fullName), prefix)
		own, _, _ := strings.Cut(rest, "-")
		if x.cookieName(prefix+own) == string(fullName) {
			names = append(names, prefix+own)
		}
	}
	return names
}

// setCookie sets an HttpOnly, SameSite=Lax cookie. An empty value deletes it.
func (x *pageRequest) setCookie(name, value string) {
	var lifetime int64
	switch {
	case name == knownCookie:
		lifetime = knownCookieLifetime
	case strings.HasPrefix(name, stateCookiePrefix):
		lifetime = stateCookieLifetime
	}
	x.setCookieFor(name, value, lifetime)
}

// setSessionCookie sends the new cookie of s. It outlasts a closed browser only if the tenant's remember_me says so.
func (x *pageRequest) setSessionCookie(s identity.BrowserSession) {
	var lifetime int64
	if mode := x.rememberMe(); mode == state.RememberAlways || mode == state.RememberAsk && s.Remember {
		lifetime = s.Session.GetExpiresAt() - x.view.Clock()/1000
	}
	x.setCookieFor(sessionCookie, s.Cookie, lifetime)
	x.answer.Session = s.Session.GetId()
	x.answer.NewCookie = s.Cookie
}

func (x *pageRequest) deleteSessionCookie() {
	x.setCookie(sessionCookie, "")
	x.answer.Session = ""
	x.answer.SignedOut = true
}

func (x *pageRequest) rememberMe() string {
	tenant := x.view.Tenant(x.tenant)
	return tenant.GetSettings().GetRememberMe()
}

// setCookieFor is setCookie with a lifetime in seconds. With 0, the cookie lasts until the browser is closed.
func (x *pageRequest) setCookieFor(name, value string, lifetime int64) {
	c := fasthttp.AcquireCookie()
	defer fasthttp.ReleaseCookie(c)
	c.SetKey(x.cookieName(name))
	c.SetValue(value)
	c.SetPath(httpapi.CookieScopeOf(x.RequestCtx, x.secure).Path)
	c.SetHTTPOnly(true)
	c.SetSecure(x.secure)
	c.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	if value == "" {
		c.SetExpire(fasthttp.CookieExpireDelete)
	} else {
		c.SetMaxAge(int(lifetime))
	}
	x.Response.Header.SetCookie(c)
}

// browserID returns the hash of the cookie that ties logins to this browser, setting it if missing.
func (x *pageRequest) browserID() string {
	value := x.readCookie(flowCookie)
	if len(value) != 43 {
		var raw [32]byte
		rand.Read(raw[:]) // never fails: crypto/rand ends the process instead
		value = base64.RawURLEncoding.EncodeToString(raw[:])
		x.setCookie(flowCookie, value)
		x.setCookie(tabCookiePrefix+rand.Text()[:8], value)
		x.Request.Header.SetCookie(x.cookieName(flowCookie), value) // for later calls in this request
	}
	return browserOf(value)
}

// tryBrowserIDs reports whether fits holds with one of this browser's IDs, which then stays its ID for this request. A browser has
// several if it has opened several pages at once before it had any, as when it restores its tabs.
func (x *pageRequest) tryBrowserIDs(fits func() bool) bool {
	if fits() {
		return true
	}

	latest := x.readCookie(flowCookie)
	if latest == "" {
		return false
	}
	for _, name := range x.cookiesWithPrefix(tabCookiePrefix) {
		x.Request.Header.SetCookie(x.cookieName(flowCookie), cmp.Or(x.readCookie(name), latest))
		if fits() {
			return true
		}
	}
	x.Request.Header.SetCookie(x.cookieName(flowCookie), latest)
	return false
}

func browserOf(cookie string) string {
	sum := sha256.Sum256([]byte("flow\x00" + cookie))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// currentSession returns this browser's session and user. Both are nil if nobody is signed in. It renews the
// cookie if needed.
//
// The answer stays the same until x.view changes.
func (x *pageRequest) currentSession() (authorize.CurrentLogin, error) {
	if cookie := x.readCookie(sessionCookie); cookie != "" && x.loginView != x.view {
		s, err := x.p.Sessions.FromCookie(x.view, x.tenant, cookie)
		if err != nil {
			return authorize.CurrentLogin{}, err
		}
		if s.Cookie != "" {
			x.setSessionCookie(s)
		}
		x.login = s
		x.loginView = x.view
	}
	return authorize.CurrentLogin{Session: x.login.Session, User: x.login.User}, nil
}

// sessionToEnd returns this browser's session, or nil. An idle one counts, because its tokens go on.
func (x *pageRequest) sessionToEnd() (*state.Session, error) {
	login, err := x.currentSession()
	return cmp.Or(login.Session, x.login.Idle, x.login.Restored), err
}

// sameOrigin reports whether a form was posted from this server's origin, according to Sec-Fetch-Site and
// Origin. A request with neither header passes, because it is not from a browser.
func sameOrigin(x *pageRequest, issuer string) bool {
	if site := string(x.Request.Header.Peek("Sec-Fetch-Site")); site != "" && site != "same-origin" && site != "none" {
		return false
	}
	from := string(x.Request.Header.Peek(fasthttp.HeaderOrigin))
	if from == "" {
		return true
	}
	return from == oauth.Origin(issuer)
}

// originOf returns the origin of uri as a CSP source. For a custom scheme or an IPv6 host it returns only the
// scheme.
func originOf(uri string) string {
	u, err := url.Parse(uri)
	switch {
	case err != nil || u.Scheme == "":
		return ""
	case strings.Contains(u.Host, "["): // CSP cannot express an IPv6 address
		return u.Scheme + ":"
	case u.Scheme == "http" || u.Scheme == "https":
		return u.Scheme + "://" + u.Host
	}
	return u.Scheme + ":"
}
