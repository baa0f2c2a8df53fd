package pages

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A login that goes to a provider without our login page. If the client names that provider, the page never appears, and whatever
// it would have said goes back to the application (ADR 74).

// maxProviderVisits ends a loop between us and a provider. A login needs further visits if other tabs overtake it, or for a second
// factor.
const maxProviderVisits = 4

// visitProvider sends the browser to p for a login that starts anew.
func (x *pageRequest) visitProvider(r *state.AuthorizationRequest, p *state.IdentityProvider) error {
	if r.GetProviderVisits() >= maxProviderVisits {
		return x.renderLogin(r, "outside.denied")
	}
	r.ProviderVisits++
	r.OwnLogin = nil
	r.AskedOffline = false
	authorize.ForgetFirstFactor(r)
	if r.GetPage() != "" {
		r.LoginHint = "" // it is her name here, which the provider does not know
	}

	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return err
	}
	if err := x.beginProviderLogin(r, p.GetName(), flow, false); err != nil {
		return err
	}

	to := string(x.Response.Header.Peek(fasthttp.HeaderLocation))
	if isOwnForm := x.IsPost() && x.form.Get("flow") != "" && r.GetRedirectUri() == ""; isOwnForm && to != "" {
		return x.renderOnward(to)
	}
	return nil
}

// renderOnward leads to another site from a form that may not do so, not even by a redirect.
func (x *pageRequest) renderOnward(to string) error {
	x.Response.Header.Del(fasthttp.HeaderLocation)
	x.Response.Header.Set("Refresh", "0; url="+to)
	return x.renderPage(fasthttp.StatusOK, "onward", "", &onwardPage{to})
}

// refusalInPlaceOfLogin returns what a client that names its provider gets instead of the login page with the message errKey.
func refusalInPlaceOfLogin(errKey string) *oauth.Error {
	switch errKey {
	case "outside.unavailable":
		return oauth.TemporarilyUnavailable.With("the identity provider is unavailable; try again shortly")
	case "outside.unknown":
		return oauth.AccessDenied.With("the identity provider knows the user, but she has no account here; ask the tenant's administrator").
			ShownAs("refusal.user_denied")
	case "outside.disabled":
		return oauth.AccessDenied.With("the user's account is disabled; ask the tenant's administrator").ShownAs("refusal.user_denied")
	case "outside.stale":
		return oauth.LoginRequired.With("the request needs a newer login, and the identity provider has not confirmed one (auth_time)").
			ShownAs("refusal.provider_old_login")
	}
	return oauth.LoginRequired.With("the login at the identity provider was not completed; start again").ShownAs("refusal.not_signed_in")
}

// settleProviderError handles err, with which the return from a provider has failed. If the client names its provider, the browser
// goes there again if that helps, and otherwise to the application. flow is that of the login, or "".
func (x *pageRequest) settleProviderError(flow string, err error) error {
	if _, isSettled := errors.AsType[*authorize.Failure](err); isSettled || flow == "" || errors.Is(err, errResponded) {
		return err
	}
	r, errFlow := x.openOwnFlow(flow)
	if errFlow != nil || !authorize.NamesProvider(x.view, r) {
		return err
	}
	if _, err := x.p.Engine.Next(x.view, r, authorize.CurrentLogin{}); err != nil { // the redirect URI, or the provider, may be gone
		return err
	}

	wasOvertaken := errors.Is(err, federation.ErrOutdated) || errors.Is(err, command.Stale) || errors.Is(err, identity.ErrUserChanged)
	if wasOvertaken && r.GetOfflineFor() == "" {
		x.noteRefusal(err)
		return x.visitProvider(r, authorize.DirectProvider(x.view, r))
	}

	refusal, isRefusal := errors.AsType[*oauth.Error](err)
	switch {
	case !isRefusal:
		return err
	case refusal.Code() == oauth.InvalidRequest || refusal.Code() == oauth.InvalidGrant: // neither is the application's fault
		refusal = oauth.AccessDenied.Withf("%s", refusal.Description()).ShownAs(refusal.PageKey())
	}
	return flowError(r, refusal)
}

var errNoSecondFactor = oauth.UnmetAuthenticationRequirements.
	With("the login needs a second factor, and the identity provider has confirmed none that counts here (second_factor_acr, second_factor_amr)").
	ShownAs("refusal.provider_no_factor")

// leaveFactorToProvider is for a login that needs a second factor, of a user who has none here. If that is her provider's matter, it
// asks the provider once, and then refuses. It reports false if she is to set one up.
func (x *pageRequest) leaveFactorToProvider(r *state.AuthorizationRequest, login *partialLogin) (isLeft bool, err error) {
	p := x.view.IdentityProviderByID(x.tenant, login.provider)
	isRequested := authorize.NeedsStepUp(r, nil)
	wasAsked := r.GetAskedForFactor() || isRequested && r.GetVouched()

	switch {
	case !federation.MapsSecondFactor(p) || !federation.IsOffered(x.view, p, r.GetClientId()):
		isLeft = isRequested && authorize.NamesProvider(x.view, r)
	case !wasAsked:
		r.AskedForFactor = true
		return true, x.visitProvider(r, p)
	default:
		isLeft = isRequested || authorize.NamesProvider(x.view, r) // if only her account needs one, other logins can set it up
	}
	if isLeft {
		return true, flowError(r, errNoSecondFactor)
	}
	return false, nil
}

// sessionAtProvider stands in for the session of a client's logout if that has ended here, since the provider's may go on and would sign
// the user in again at once. It returns nil unless the client names an OpenID provider.
func (x *pageRequest) sessionAtProvider(client *state.Client) *state.Session {
	p := x.view.IdentityProvider(x.tenant, client.GetIdentityProvider())
	if p.GetKind() != federation.KindOIDC {
		return nil
	}
	return &state.Session{Tenant: x.tenant, IdentityProvider: p.GetId()}
}
