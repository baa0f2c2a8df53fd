package pages

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/oauth"
)

// providerLoginPath starts a login at an external provider. The login page's provider buttons link to it.
const providerLoginPath = "/login/provider"

// providerLink is a button for signing in at an external provider. It is a link, because with a form the CSP
// form-action rule would have to allow every URL that the provider redirects to.
type providerLink struct{ Name, URL string }

const (
	// maxFederationActive limits a tenant's concurrent requests that call an identity provider or process
	// SAML messages.
	maxFederationActive = 32
	// maxFederationQueued limits the federation requests that wait for a free slot.
	maxFederationQueued = 1024
)

// withTenantLimit wraps serve so that it runs within the tenant's limit on concurrent federation requests.
func (p *pages) withTenantLimit(serve func(*pageRequest) error) func(*pageRequest) error {
	return func(x *pageRequest) error {
		leave, err := p.federationQueue.AcquireSlot(x.ctx, x.tenant, 1)
		if err != nil {
			return err
		}
		defer leave()
		return serve(x)
	}
}

// federationRoutes returns the routes for external logins, account linking and SAML. The function plain
// builds one route from a page handler.
func (p *pages) federationRoutes(
	plain func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route,
) []httpapi.Route {
	route := func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route {
		return plain(method, path, read, p.withTenantLimit(serve))
	}
	consumer := route("POST", federation.ConsumerPath, state.Linearizable, p.consumeSAML)
	consumer.MaxBody, consumer.PublicBody = saml.MaxForm, true

	return []httpapi.Route{
		route("GET", providerLoginPath, state.Linearizable, p.handleProviderLogin),
		route("GET", federation.CallbackPath+"{provider}", state.Linearizable, p.handleCallback),
		route("POST", federation.CallbackPath+"{provider}", state.Linearizable, p.handleCallback),
		route("GET", federation.PostLogoutPath, state.Linearizable, p.handleLogoutCallback),
		route("GET", connectPath, state.Linearizable, p.handleConnect),
		route("POST", connectPath, state.Linearizable, withUserForm(AccountPath, stepUpFormAge, p.handleDisconnect)),
		consumer,
		route("GET", saml.MetadataPath, state.Linearizable, p.samlMetadata),
		route("GET", federation.SSOPath, state.Linearizable, p.samlLogin),
		route("POST", federation.SSOPath, state.Linearizable, p.samlLogin),
		route("GET", samlResponsePath, state.Linearizable, p.sendSAMLResponse),
		route("GET", federation.LogoutPath, state.Linearizable, p.samlLogout),
		route("POST", federation.LogoutPath, state.Linearizable, p.samlLogout),
	}
}

// providerLinks returns the login page's buttons for external identity providers. flow is the encrypted
// authorization request, which each link passes on.
func (x *pageRequest) providerLinks(r *state.AuthorizationRequest, flow string) (out []providerLink) {
	for _, p := range x.p.Federation.OfferedProviders(x.view, x.tenant, r.GetClientId()) {
		query := url.Values{"provider": {p.GetName()}, "flow": {flow}}
		out = append(out, providerLink{providerName(p), x.tenantPath(providerLoginPath) + "?" + query.Encode()})
	}
	return out
}

func providerName(p *state.IdentityProvider) string { return cmp.Or(p.GetDisplayName(), p.GetName()) }

// handleProviderLogin handles GET /login/provider, which redirects to an external provider. The login's state
// goes into a separate cookie, so that several logins can run at once.
func (p *pages) handleProviderLogin(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	return x.beginProviderLogin(r, x.form.Get("provider"), x.form.Get("flow"), false)
}

// beginProviderLogin sends the browser to a provider. flow is r in its encrypted form.
func (x *pageRequest) beginProviderLogin(r *state.AuthorizationRequest, provider, flow string, isRepeated bool) error {
	pageLimitsAge := r.GetPage() != "" && r.GetMaxAge() > 0
	redirect, err := x.p.Federation.BeginLogin(x.ctx, x.view, x.tenant, provider, flow, federation.LoginOptions{
		Client: r.GetClientId(), Hint: r.GetLoginHint(), MaxAge: r.GetMaxAge(), Choose: slices.Contains(r.GetPrompt(), "select_account"),
		Fresh: slices.Contains(r.GetPrompt(), "login") || r.GetMaxAge() == 0 || pageLimitsAge, IsRepeated: isRepeated,
		Hints: authorize.HintsFor(x.view, r, x.findProvider(provider)),
	})
	if errors.Is(err, oauth.TemporarilyUnavailable) {
		x.noteRefusal(err)
		return x.showNextStep(r, authorize.CurrentLogin{}, "outside.unavailable")
	}
	if err != nil {
		return err
	}
	return x.redirectToProvider(redirect)
}

// findProvider returns the provider with a name that may come from anybody, or nil.
func (x *pageRequest) findProvider(name string) *state.IdentityProvider {
	return x.view.IdentityProvider(x.tenant, truncateString(name, 256))
}

// redirectToProvider stores the state of an external login in a cookie and sends the browser to the provider.
func (x *pageRequest) redirectToProvider(redirect *federation.Redirect) error {
	if err := x.keepState(redirect); err != nil {
		return err
	}
	return x.sendViaBrowser(redirect)
}

// handleCallback handles /login/callback/{provider}, the redirect URI for external OpenID Connect
// providers. POST is for the response mode form_post.
func (p *pages) handleCallback(x *pageRequest) error {
	id := x.form.Get("state")
	a, err := p.Federation.FinishOIDCLogin(x.ctx, x.view, x.tenant, x.readState(id), federation.Callback{
		Provider: httpapi.PathParam(x.RequestCtx, "provider"), State: id,
		Code: x.form.Get("code"), Issuer: x.form.Get("iss"), Error: x.form.Get("error"), Description: x.form.Get("error_description"),
	})
	return x.finishExternalLogin(id, a, err)
}

// consumeSAML handles POST /saml/acs, which receives the response of an external SAML provider.
func (p *pages) consumeSAML(x *pageRequest) error {
	relay := x.form.Get("RelayState")
	a, err := p.Federation.FinishSAMLLogin(x.ctx, x.view, x.tenant, x.readState(relay), relay, x.form.Get("SAMLResponse"))
	return x.finishExternalLogin(relay, a, err)
}

// finishExternalLogin continues a login, or the linking of an account, after the user returns from an
// external identity provider. The arguments a and err are the result of the login there. id identifies the
// login's state, which is now deleted.
func (x *pageRequest) finishExternalLogin(id string, a *federation.ExternalLogin, err error) error {
	if err = x.resumeExternalLogin(id, a, err); err == nil {
		return nil
	}
	return x.settleProviderError(x.p.Federation.FlowOf(x.view, x.tenant, x.readState(id), id), err)
}

func (x *pageRequest) resumeExternalLogin(id string, a *federation.ExternalLogin, err error) error {
	outcome := err
	denied, repeats := errors.Is(err, federation.ErrDenied), errors.Is(err, federation.ErrRepeat)
	isDown := errors.Is(err, oauth.TemporarilyUnavailable) && a != nil && a.Link == ""
	if err != nil && !denied && !repeats && !isDown {
		return err
	}

	x.noteRefusal(err)
	x.forgetState(id)
	switch {
	case a.Link != "" && denied:
		return x.redirectToPage(AccountPath)
	case a.Link != "":
		return x.finishConnect(a)
	}

	r, err := x.openOwnFlow(a.Flow)
	if err != nil {
		return err
	}
	x.lang = i18n.Language(r.GetUiLocales(), string(x.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	x.noteClient(r)
	if r.GetOfflineFor() != "" {
		return x.finishOfflineLogin(r, a, isDown)
	}
	if repeats {
		return x.beginProviderLogin(r, a.Provider.GetName(), a.Flow, true)
	}
	if denied && authorize.NamesProvider(x.view, r) {
		return outcome
	}
	if denied {
		return x.showNextStep(r, authorize.CurrentLogin{}, "outside.denied")
	}
	if isDown {
		return x.showNextStep(r, authorize.CurrentLogin{}, "outside.unavailable")
	}

	user, login, err := x.p.Federation.Admit(x.ctx, x.view, a)
	if errors.Is(err, federation.ErrUnknown) {
		x.noteRefusal(err)
		if errors.Is(err, federation.ErrDisabled) {
			return x.showNextStep(r, authorize.CurrentLogin{}, "outside.disabled")
		}
		return x.showNextStep(r, authorize.CurrentLogin{}, "outside.unknown")
	}
	if err != nil {
		return err
	}
	if err := x.renewView(); err != nil { // the user may have just been created
		return err
	}
	if user.GetDisabled() {
		return x.showNextStep(r, authorize.CurrentLogin{}, "outside.disabled")
	}

	if len(a.Hint) > maxHint {
		a.Hint = "" // without a hint, the provider asks the user to confirm logout
	}
	x.setCookie(hintCookie, a.Hint)

	authorize.ForgetFirstFactor(r)
	r.Provider = a.Provider.GetId()
	r.ProviderSubject = a.Subject
	r.ProviderSession = a.Session
	r.ProviderName = a.Name
	r.ProviderLogin = login
	r.ProviderEnds = a.Ends
	r.Pending = a.Pending

	if a.AuthTime == 0 && !x.p.Engine.AcceptsAuthTime(x.view, r, 0, false) {
		x.p.Federation.ReportMissingAuthTime(a)
	}
	strength := a.Strength()
	r.Factors = strength.Factors
	return x.acceptExternalLogin(r, user, strength.AMR, a.AuthTime, a.Fresh)
}

// acceptExternalLogin continues authorization request r after another server authenticated the user. If that
// login is too old for r, the user must sign in again. amr has the login's methods. `at` is the login
// time in Unix seconds, or 0 if unknown. fresh means that the user logged in after r started.
func (x *pageRequest) acceptExternalLogin(r *state.AuthorizationRequest, user *state.User, amr []string, at int64, fresh bool) error {
	if !x.p.Engine.AcceptsAuthTime(x.view, r, at, fresh) {
		errKey := "outside.stale"
		if slices.Contains(amr, identity.AMRWindows) {
			errKey = "login.recent"
		}
		return x.showNextStep(r, authorize.CurrentLogin{}, errKey)
	}
	r.Vouched = true
	r.ProvedAt = at
	return x.continueLogin(r, user, amr)
}

// samlMetadata handles GET /saml/metadata, which returns the tenant's SAML metadata.
func (p *pages) samlMetadata(x *pageRequest) error {
	data, err := p.Federation.SAMLMetadata(x.ctx, x.view, x.tenant)
	if err != nil {
		return err
	}
	httpapi.SetPageHeaders(&x.Response.Header)
	x.SetContentType("application/samlmetadata+xml")
	x.SetBody(data)
	return nil
}

// anyOrigin is passed to renderPage when a form may redirect to an application whose origin is not known yet.
// The page's Content-Security-Policy then does not restrict form-action.
const anyOrigin = "*"

// repostForm makes the browser repeat a cross-site SAML POST from our own origin, so that it includes our
// SameSite cookies.
func (x *pageRequest) repostForm() error {
	// This request lacks the browser's cookies, which x.stamp would replace.
	params := [][2]string{{"again", "yes"}, {stampField, x.p.Repeats.NewStamp()}}
	for _, name := range []string{"SAMLRequest", "SAMLResponse", "RelayState"} {
		if value := x.form.Get(name); value != "" {
			params = append(params, [2]string{name, value})
		}
	}
	return x.renderPage(fasthttp.StatusOK, "form_post", anyOrigin, &formPost{Action: x.tenantPath(x.relativePath()), Params: params})
}

// isSAMLPath reports whether the request is for a SAML endpoint, which other sites may post to.
func (x *pageRequest) isSAMLPath() bool { return strings.HasPrefix(x.relativePath(), "/saml/") }
