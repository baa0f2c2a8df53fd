package pages

import (
	"crypto/subtle"
	"errors"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

// connectPath is the page where users link external accounts to their own.
const connectPath = "/account/connect"

// Template data for linked external accounts.
type (
	linkedAccount struct {
		ID, Name string
		Added    instant
	}
	connectPage struct{ Back, Name, Go string }
)

// listLinkedAccounts adds the user's linked external accounts, and the providers available for linking, to m.
func (x *pageRequest) listLinkedAccounts(m *accountPage, user *state.User) error {
	if identity.NeedsExternalLogin(x.view, user) {
		return nil
	}
	have, err := x.p.Federation.LinkedAccounts(x.view, user)
	if err != nil {
		return err
	}
	for _, c := range have {
		name := c.GetName()
		if p := x.view.IdentityProvider(x.tenant, name); p != nil {
			name = providerName(p)
		}
		m.Elsewhere = append(m.Elsewhere, linkedAccount{c.GetId(), name, instant(c.GetCreatedAt())})
	}

	if user.GetSignedUp() {
		return nil
	}
	for _, p := range x.p.Federation.OfferedProviders(x.view, x.tenant, "") {
		query := url.Values{"provider": {p.GetName()}}
		m.Providers = append(m.Providers, providerLink{providerName(p), x.tenantPath(connectPath) + "?" + query.Encode()})
	}
	return nil
}

// handleConnect handles GET /account/connect. It asks for confirmation and, given the CSRF token, redirects
// to the provider. Without confirmation, a crafted link could connect an attacker's external account.
func (p *pages) handleConnect(x *pageRequest) error {
	provider := x.form.Get("provider")
	page := connectPath + "?" + url.Values{"provider": {provider}}.Encode()
	login, err := x.requireUser(page, stepUpPageAge)
	if err != nil {
		return err
	}
	row := x.view.IdentityProvider(x.tenant, provider)
	if row == nil || identity.NeedsExternalLogin(x.view, login.User) || login.User.GetSignedUp() {
		return x.redirectToPage(AccountPath)
	}
	token := x.csrfToken(login.Session)
	if subtle.ConstantTimeCompare([]byte(x.form.Get("token")), []byte(token)) != 1 {
		return x.renderPage(fasthttp.StatusOK, "connect", "", &connectPage{
			Back: x.tenantPath(AccountPath), Name: providerName(row), Go: x.tenantPath(page) + "&" + url.Values{"token": {token}}.Encode(),
		})
	}
	options := federation.LoginOptions{Link: login.User.GetId(), Fresh: true, MaxAge: 0}
	redirect, err := p.Federation.BeginLogin(x.ctx, x.view, x.tenant, provider, "", options)
	if err != nil {
		return err
	}
	return x.redirectToProvider(redirect)
}

// finishConnect links the external account to the signed-in user after the browser returns from the provider.
func (x *pageRequest) finishConnect(a *federation.ExternalLogin) error {
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	if login.Session == nil {
		return oauth.InvalidRequest.With("you have signed out meanwhile; sign in, and connect the account again").ShownAs("refusal.signed_out_connect")
	}
	if login, err = x.requireUser(AccountPath, anyAge); err != nil { // she may have got a second factor meanwhile
		return err
	}
	if err := x.p.Federation.LinkAccount(x.ctx, x.view, login.User, a); err != nil {
		return err
	}
	if err := x.renewView(); err != nil {
		return err
	}
	// This records the names by which the provider's events find her. If a SCIM source has just deactivated her, it has found the link.
	if _, _, err := x.p.Federation.Admit(x.ctx, x.view, a); err != nil && !errors.Is(err, federation.ErrUnknown) {
		return err
	}
	return x.redirectToAccount()
}

// handleDisconnect handles POST /account/connect, which unlinks an external account. That ends the user's logins. This browser
// gets a new session for the rest of its time, unless its login came from a provider.
func (p *pages) handleDisconnect(x *pageRequest, login authorize.CurrentLogin) error {
	generation, err := p.Federation.UnlinkAccount(x.ctx, x.view, login.User, x.form.Get("remove"))
	if err != nil {
		return err
	}
	if err := errors.Join(p.Users.NotifyEndedSessions(x.ctx, login.User), x.renewView()); err != nil {
		return err
	}
	user, err := x.view.User(x.tenant, login.User.GetId())
	if err != nil {
		return err
	}
	if user == nil {
		return command.NotFound
	}
	if s := login.Session; user.GetGeneration() == generation && s.GetIdentityProvider() == "" {
		how := identity.Authentication{
			AMR: s.GetAmr(), ACR: s.GetAcr(), Factors: s.GetFactors(), Earlier: true, AuthTime: s.GetAuthTime(), Ends: s.GetExpiresAt(),
		}
		if _, err := x.signIn(user, how); err != nil {
			return err
		}
	}
	return x.redirectToAccount()
}

// handleLogoutCallback handles GET /login/left, where the browser returns after logout at an OpenID Connect
// provider.
func (p *pages) handleLogoutCallback(x *pageRequest) error {
	return x.finishProviderLogout(x.form.Get("state"))
}

// finishProviderLogout completes the logout with this id after the browser returns from an external provider.
// It redirects to the post-logout URL, or shows the logged-out page if there is none.
func (x *pageRequest) finishProviderLogout(id string) error {
	returnURL, err := x.p.Federation.FinishProviderLogout(x.view, x.tenant, x.readState(id), id)
	if err != nil {
		return err
	}
	x.forgetState(id)
	if returnURL == "" {
		return x.renderLoggedOut(&loggedOutPage{})
	}
	x.redirectTo(returnURL)
	return nil
}
