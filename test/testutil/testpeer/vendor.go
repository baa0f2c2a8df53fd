package testpeer

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Vendor stands in for a vendor's OpenID provider, with users, a login page and sessions. Its client is "keyraft" with the secret
// "s3cret", and any password is right. It is safe for concurrent use.
type Vendor struct {
	*Issuer
	habits Habits
	issuer string
	now    func() time.Time

	lock     sync.Mutex
	users    map[string]*VendorUser
	sessions map[string]*vendorSession // by cookie
	grants   map[string]*vendorGrant   // by code, access token and refresh token, each with its own prefix
}

// VendorUser is what a test can read and change of a user of a Vendor.
type VendorUser struct {
	IsDisabled, IsDeleted bool
	Groups                []string
	Claims                map[string]any // in her ID tokens
	Userinfo              map[string]any // only there
	LoginClaims           map[string]any // a login keeps those that she had then
	Refusal               Refusal        // if set, the answer to each of her refreshes
	HasNoOfflineAccess    bool           // her codes with that scope are refused
	Refreshes, Revoked    int            // counts of requests
	Prompts               []string       // of her authorizations that got a code

	hasConsented bool
}

type vendorSession struct {
	id, user      string
	began, usedAt time.Time
	claims        map[string]any
	isOver        bool
}

type vendorGrant struct {
	session        *vendorSession
	nonce          string
	began, usedAt  time.Time
	isOffline      bool
	isFirst        bool // it has begun its session
	bringsRefresh  bool
	hasBeenRevoked bool
}

// NewVendor starts a Vendor that calls itself issuer, which must lead to its URL.
func NewVendor(t testing.TB, habits Habits, issuer string, now func() time.Time) *Vendor {
	t.Helper()
	v := &Vendor{
		habits: habits, issuer: issuer, now: now,
		users: map[string]*VendorUser{}, sessions: map[string]*vendorSession{}, grants: map[string]*vendorGrant{},
	}
	v.Issuer = newIssuer(t, "corp", "none", func(*Issuer) http.Handler { return v })
	return v
}

// ChangeUser calls fn with a user locked, and creates her if necessary.
func (v *Vendor) ChangeUser(name string, fn func(*VendorUser)) {
	v.lock.Lock()
	defer v.lock.Unlock()
	v.users[name] = cmp.Or(v.users[name], new(VendorUser))
	fn(v.users[name])
}

// User returns a copy of a user.
func (v *Vendor) User(name string) (user VendorUser) {
	v.ChangeUser(name, func(u *VendorUser) { user = *u })
	return user
}

// EndTokens revokes all refresh tokens of a user.
func (v *Vendor) EndTokens(name string) {
	v.ChangeUser(name, func(*VendorUser) { v.endTokens(name) })
}

func (v *Vendor) endTokens(name string) {
	for key, g := range v.grants {
		if g.session.user == name && strings.HasPrefix(key, "refresh") {
			g.hasBeenRevoked = true
		}
	}
}

// ServeHTTP serves all endpoints.
func (v *Vendor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.lock.Lock()
	defer v.lock.Unlock()

	switch r.URL.Path {
	case "/jwks":
		v.handleJWKS(w, r)
	case v.habits.AuthorizePath:
		v.authorize(w, r)
	default:
		status, body := v.answer(r)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body) // the client notices a failed write
	}
}

func (v *Vendor) answer(r *http.Request) (status int, body any) {
	switch _, secret, _ := r.BasicAuth(); {
	case r.URL.Path == "/.well-known/openid-configuration":
		return http.StatusOK, v.describe()
	case r.URL.Path == "/userinfo":
		g := v.grants[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
		if g == nil {
			return http.StatusUnauthorized, nil
		}
		info := map[string]any{"sub": g.session.user}
		user := v.users[g.session.user]
		if len(user.Groups) > 0 && v.habits.GroupsInUserinfo {
			info["groups"] = user.Groups
		}
		maps.Copy(info, user.Userinfo)
		return http.StatusOK, info
	case secret != "s3cret":
		return Refusal{Status: http.StatusUnauthorized, Code: "invalid_client"}.answer()
	case r.URL.Path == "/revoke":
		v.revoke(r.PostFormValue("token"))
		return http.StatusOK, nil
	case r.PostFormValue("grant_type") == "refresh_token":
		return v.refresh(r.PostFormValue("refresh_token"))
	}
	return v.redeem(r.PostFormValue("code"))
}

func (r Refusal) answer() (status int, body any) {
	return r.Status, map[string]string{"error": r.Code, "error_description": r.Description}
}

func (v *Vendor) describe() map[string]any {
	scopes := []string{"openid", "profile", "email"}
	if v.habits.ListsOffline {
		scopes = append(scopes, "offline_access")
	}
	metadata := map[string]any{
		"issuer": v.issuer, "authorization_endpoint": v.issuer + v.habits.AuthorizePath, "token_endpoint": v.issuer + v.habits.TokenPath,
		"jwks_uri": v.issuer + "/jwks", "userinfo_endpoint": v.issuer + "/userinfo", "scopes_supported": scopes,
	}
	if !v.habits.HasNoRevocation {
		metadata["revocation_endpoint"] = v.issuer + "/revoke"
	}
	return metadata
}

func (v *Vendor) authorize(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	sendBack := func(name, value string) {
		http.Redirect(w, r, asked.Get("redirect_uri")+"?"+url.Values{name: {value}, "state": asked["state"]}.Encode(), http.StatusFound)
	}

	s, isFirst := v.findSession(w, r)
	switch {
	case s == nil && asked.Get("prompt") == "none":
		sendBack("error", "login_required")
		return
	case s == nil:
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, `<form method="post"><input name="username"><input type="password" name="password"></form>`)
		return
	}

	user, consents := v.users[s.user], asked.Get("prompt") == "consent"
	g := &vendorGrant{session: s, nonce: asked.Get("nonce"), isFirst: isFirst}
	g.isOffline = slices.Contains(strings.Fields(asked.Get("scope")), "offline_access")
	g.bringsRefresh = map[Giving]bool{
		Always: true, ForScope: g.isOffline, ForConsent: g.isOffline && consents,
		AtFirstLogin: asked.Get("access_type") == "offline" && (consents || !user.hasConsented),
	}[v.habits.Gives]
	user.hasConsented = true
	user.Prompts = append(user.Prompts, asked.Get("prompt"))
	s.usedAt = v.now()
	sendBack("code", v.issue("code", g))
}

// findSession returns the browser's session, which a posted login form begins, or nil.
func (v *Vendor) findSession(w http.ResponseWriter, r *http.Request) (s *vendorSession, isNew bool) {
	if name := r.PostFormValue("username"); v.users[name] != nil {
		s = &vendorSession{id: rand.Text(), user: name, began: v.now(), usedAt: v.now(), claims: maps.Clone(v.users[name].LoginClaims)}
		v.sessions[s.id] = s
		http.SetCookie(w, &http.Cookie{Name: "session", Value: s.id})
		isNew = true
	} else if cookie, err := r.Cookie("session"); err == nil {
		s = v.sessions[cookie.Value]
	}

	if s == nil || v.restOf(s) <= 0 || v.users[s.user].IsDisabled || v.users[s.user].IsDeleted {
		return nil, false
	}
	return s, isNew
}

// restOf returns how long a session goes on without another use.
func (v *Vendor) restOf(s *vendorSession) time.Duration {
	if s.isOver {
		return 0
	}
	idle, longest := cmp.Or(v.habits.SessionIdle, 12*time.Hour), cmp.Or(v.habits.SessionMax, 12*time.Hour)
	return min(s.usedAt.Add(idle).Sub(v.now()), s.began.Add(longest).Sub(v.now()))
}

func (v *Vendor) issue(kind string, g *vendorGrant) string {
	value := kind + rand.Text()
	v.grants[value] = g
	return value
}

func (v *Vendor) redeem(code string) (status int, body any) {
	g := v.grants[code]
	delete(v.grants, code)
	switch {
	case g == nil:
		return invalidGrant("").answer()
	case g.isOffline && v.users[g.session.user].HasNoOfflineAccess:
		return Refusal{http.StatusBadRequest, "not_allowed", "Offline tokens not allowed for the user or client"}.answer()
	case g.isOffline && g.isFirst && v.habits.SessionIdle > 0:
		g.session.isOver = true
	case g.bringsRefresh && v.habits.OnePerUser:
		v.endTokens(g.session.user)
	}

	g.began = v.now()
	tokens := v.newTokens(g)
	if g.bringsRefresh {
		tokens["refresh_token"] = v.issue("refresh", g)
	}
	g.nonce = ""
	return http.StatusOK, tokens
}

func (v *Vendor) refresh(token string) (status int, body any) {
	g, h := v.grants[token], v.habits
	if g == nil {
		return h.Invalid.answer()
	}
	user := v.users[g.session.user]
	user.Refreshes++

	isIdle := h.TokenIdle > 0 && v.now().Sub(g.usedAt) >= h.TokenIdle
	isOld := h.TokenMax > 0 && v.now().Sub(g.began) >= h.TokenMax
	switch {
	case g.hasBeenRevoked || isIdle || isOld || v.isBound(g) && v.restOf(g.session) <= 0:
		return h.Invalid.answer()
	case user.Refusal.Status != 0:
		return user.Refusal.answer()
	case user.IsDeleted:
		return cmp.Or(h.Deleted, h.Invalid).answer()
	case user.IsDisabled:
		return cmp.Or(h.Disabled, h.Invalid).answer()
	case v.isBound(g):
		g.session.usedAt = v.now()
	}

	tokens := v.newTokens(g)
	if h.Rotates {
		delete(v.grants, token)
	}
	if h.Rotates || h.Renews {
		tokens["refresh_token"] = v.issue("refresh", g)
	}
	return http.StatusOK, tokens
}

// isBound reports whether the refresh token of a grant ends with its session.
func (v *Vendor) isBound(g *vendorGrant) bool { return v.habits.SessionIdle > 0 && !g.isOffline }

// newTokens returns a response without a refresh token.
func (v *Vendor) newTokens(g *vendorGrant) map[string]any {
	s, user := g.session, v.users[g.session.user]
	g.usedAt = v.now()
	claims := map[string]any{
		"iss": v.issuer, "sub": s.user, "aud": "keyraft", "azp": nil, "scp": nil, "sid": s.id, "nonce": g.nonce, "auth_time": s.began.Unix(),
		"iat": v.now().Add(-v.habits.Backdates).Unix(), "exp": v.now().Add(time.Hour).Unix(),
	}
	if len(user.Groups) > 0 && !v.habits.HasNoGroups && !v.habits.GroupsInUserinfo {
		claims["groups"] = user.Groups
	}
	maps.Copy(claims, user.Claims)
	maps.Copy(claims, s.claims)

	tokens := map[string]any{"access_token": v.issue("access", g), "token_type": "Bearer", "id_token": v.Token("k1", claims)}
	if v.isBound(g) {
		tokens["refresh_expires_in"] = int(v.restOf(s).Seconds())
	}
	return tokens
}

func (v *Vendor) revoke(token string) {
	g := v.grants[token]
	if g == nil {
		return
	}
	g.hasBeenRevoked = true
	v.users[g.session.user].Revoked++
	if v.habits.RevokesAll {
		v.endTokens(g.session.user)
	}
}
