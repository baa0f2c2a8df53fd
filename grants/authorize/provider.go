package authorize

import (
	"cmp"
	"net/url"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A client that names its provider gets only a login that was made there for this very request (ADR 74).

// NamesProvider reports whether the client of r names its provider.
func NamesProvider(v *state.View, r *state.AuthorizationRequest) bool {
	return v.ClientOf(r).GetIdentityProvider() != ""
}

// DirectProvider returns the provider to which r leads without the login page: that of its client, or else that of its hint. It
// returns nil if there is none, or if that is not available.
func DirectProvider(v *state.View, r *state.AuthorizationRequest) *state.IdentityProvider {
	name := cmp.Or(v.ClientOf(r).GetIdentityProvider(), r.GetProviderHint())
	if name == "" {
		return nil
	}
	if p := v.IdentityProvider(r.GetTenant(), name); p != nil && federation.IsOffered(v, p, r.GetClientId()) {
		return p
	}
	return nil
}

// SetProviderHint makes r ask for the provider with this name. As a hint, one that names none is ignored.
func SetProviderHint(v *state.View, r *state.AuthorizationRequest, name string) {
	if name != "" && len(name) <= maxHint && v.IdentityProvider(r.GetTenant(), name) != nil {
		r.ProviderHint = name
	}
}

// maxForwarded limits the parameters that are kept for a provider, in bytes of a query. They must fit into a cookie with the rest.
const maxForwarded = 1024

// parseProviderParams reads the hint at a provider, and the parameters that the client's providers want.
func parseProviderParams(v *state.View, r *state.AuthorizationRequest, client *state.Client, form Form) *oauth.Error {
	SetProviderHint(v, r, cmp.Or(form.Get("identity_provider"), form.Get("kc_idp_hint")))

	forwarded := url.Values{}
	for _, p := range v.IdentityProviders(r.GetTenant()) {
		if named := client.GetIdentityProvider(); named != "" && named != p.GetName() || !p.Serves(client.GetId()) {
			continue
		}
		for _, name := range p.GetForwardParameters() {
			if value := form.Get(name); value != "" {
				forwarded.Set(name, value)
			}
		}
	}
	if query := forwarded.Encode(); len(query) <= maxForwarded {
		r.Forwarded = query
		return nil
	}
	return oauth.InvalidRequest.Withf("the parameters for the identity provider are longer than %d bytes together", maxForwarded)
}

// HintsFor returns what the provider p may learn of r.
func HintsFor(v *state.View, r *state.AuthorizationRequest, p *state.IdentityProvider) federation.Hints {
	forwarded, _ := url.ParseQuery(r.GetForwarded()) // it was sealed
	h := federation.Hints{
		IsDirect: p != nil && DirectProvider(v, r).GetId() == p.GetId(), Locales: r.GetUiLocales(), ACRValues: r.GetAcrValues(),
		NeedsFactor: r.GetAskedForFactor() || NeedsStepUp(r, nil), Forwarded: forwarded,
	}
	if r.GetWaiting() == "" { // or else the prompt is our own
		h.Prompt = r.GetPrompt()
	}
	return h
}

// KeepOwnLogin records in r what its login has made of the session s, if that login was at the provider that its client names.
func KeepOwnLogin(v *state.View, r *state.AuthorizationRequest, s *state.Session) {
	r.OwnLogin = nil
	if NamesProvider(v, r) && r.GetVouched() && r.GetProvider() == DirectProvider(v, r).GetId() {
		r.OwnLogin = &state.Session{
			Id: s.GetId(), AuthTime: s.GetAuthTime(), Acr: s.GetAcr(), Amr: s.GetAmr(), Factors: s.GetFactors(),
			IdentityProvider: s.GetIdentityProvider(), ProviderLogin: s.GetProviderLogin(), ConfirmedAt: s.GetConfirmedAt(),
		}
	}
}

// SeenBy returns the browser's login as it counts for r. If the client names its provider, that is the login of r alone, whatever
// other tabs have done to the session since. Without one, nobody is signed in.
func (l CurrentLogin) SeenBy(v *state.View, r *state.AuthorizationRequest) CurrentLogin {
	if !NamesProvider(v, r) {
		return l
	}
	own := r.GetOwnLogin()
	if own == nil || own.GetId() != l.Session.GetId() || own.GetIdentityProvider() != DirectProvider(v, r).GetId() {
		return CurrentLogin{}
	}

	s := proto.CloneOf(l.Session)
	s.AuthTime, s.Acr, s.Amr, s.Factors = own.GetAuthTime(), own.GetAcr(), own.GetAmr(), own.GetFactors()
	s.IdentityProvider, s.ProviderLogin, s.ConfirmedAt = own.GetIdentityProvider(), own.GetProviderLogin(), own.GetConfirmedAt()
	s.Generation = r.GetLogin()
	return CurrentLogin{s, l.User}
}

// lacksHintedLogin reports whether r asks for another provider than the one from which the session s has come.
func lacksHintedLogin(v *state.View, r *state.AuthorizationRequest, s *state.Session) bool {
	p := DirectProvider(v, r)
	signedInForIt := r.GetLogin() != 0 && r.GetUser() == s.GetUser() // on our page, after that provider had failed her
	return p != nil && p.GetId() != s.GetIdentityProvider() && !signedInForIt
}

// checkNamedProvider returns a *Failure if the client names a provider at which nobody can sign in for it.
func checkNamedProvider(v *state.View, r *state.AuthorizationRequest, client *state.Client) error {
	name := client.GetIdentityProvider()
	if name == "" || DirectProvider(v, r) != nil {
		return nil
	}

	problem := "does not list this client in its clients"
	switch p := v.IdentityProvider(r.GetTenant(), name); {
	case p == nil:
		problem = "was deleted"
	case p.GetDisabled():
		problem = "is disabled"
	}
	refusal := oauth.TemporarilyUnavailable.Withf("the client's identity provider %s %s; ask the tenant's administrator", name, oauth.Fixed(problem))
	return &Failure{Err: refusal, Request: r}
}

// leavesPromptToProvider reports whether prompt=consent is for the client's provider alone. Libraries send it with offline_access.
func leavesPromptToProvider(client *state.Client, r *state.AuthorizationRequest) bool {
	return client.GetIdentityProvider() != "" && client.SkipsConsent() && r.GetWaiting() == ""
}

// IsSilent reports whether r forbids any page.
func IsSilent(r *state.AuthorizationRequest) bool { return slices.Contains(r.GetPrompt(), "none") }
