package federation

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// What a provider learns of an application's request, and what the application learns of its refusal.

// Hints holds the parts of an authorization request that a provider may get.
type Hints struct {
	// IsDirect says that no button has led there, so the provider's pages stand in for ours. Only then does it get the next three,
	// and the client's ID.
	IsDirect  bool
	Prompt    []string
	Locales   string
	ACRValues []string

	NeedsFactor bool       // the login must have a second factor
	Forwarded   url.Values // of which it gets those in its forward_parameters
}

func (h Hints) isSilent() bool { return h.IsDirect && slices.Contains(h.Prompt, "none") }

// classesFor returns the values of acr to ask p for. Ours mean nothing there.
func (h Hints) classesFor(p *state.IdentityProvider) (classes []string) {
	if h.IsDirect {
		classes = slices.DeleteFunc(slices.Clone(h.ACRValues), func(acr string) bool {
			return acr == identity.ACRPassword || acr == identity.ACRFactors
		})
	}
	switch {
	case !h.NeedsFactor || !MapsSecondFactor(p):
		return classes
	case len(p.GetSecondFactorAcr()) == 0 && p.GetKind() == KindOIDC: // it has no word of its own
		return append(classes, identity.ACRFactors)
	}
	isOther := func(acr string) bool { return slices.Contains(p.GetSecondFactorAcr(), acr) }
	return append(slices.Clone(p.GetSecondFactorAcr()), slices.DeleteFunc(classes, isOther)...)
}

// withHints returns the authorization request u with the hints of opts.
func withHints(u url.URL, p *state.IdentityProvider, opts LoginOptions) url.URL {
	query := u.Query()
	set := func(name, value string) {
		if value != "" && !query.Has(name) {
			query.Set(name, value)
		}
	}

	set("acr_values", strings.Join(opts.classesFor(p), " "))
	if opts.IsDirect {
		set("ui_locales", opts.Locales)
		set("keyraft_client_id", opts.Client)
	}
	for _, name := range p.GetForwardParameters() {
		set(name, opts.Forwarded.Get(name))
	}
	u.RawQuery = query.Encode()
	return u
}

// ownParameters are those of an authorization request by which Keyraft speaks as the provider's client. Whoever could set one would
// choose what the provider sends, or where.
var ownParameters = strings.Fields(`client_id client_secret client_assertion client_assertion_type redirect_uri response_type response_mode
	scope state nonce code_challenge code_challenge_method request request_uri claims resource audience authorization_details dpop_jkt
	id_token_hint access_type prompt max_age login_hint ui_locales acr_values keyraft_client_id`)

const maxForwardParameters = 16

// checkHintSettings validates forward_parameters and the values that count as a second factor.
func checkHintSettings(p *state.IdentityProvider) error {
	names := p.GetForwardParameters()
	switch {
	case len(names) > 0 && p.GetKind() != KindOIDC:
		return validation.Errorf("forward_parameters", "only for OpenID Connect providers; a SAML request has no place for them")
	case len(names) > maxForwardParameters:
		return validation.Errorf("forward_parameters", "at most %d names", maxForwardParameters)
	}
	for _, name := range names {
		if !urlName(name) {
			return validation.Errorf("forward_parameters", "each name has 1 to 64 letters, digits, dots, hyphens and underscores")
		}
		if slices.Contains(ownParameters, strings.ToLower(name)) {
			return validation.Errorf("forward_parameters", "%s is this server's to set; list only parameters of your own, such as org", name)
		}
	}

	isInvalid := func(value string) bool { return len(value) > maxName || !oauth.ValidScope(value) }
	for i, values := range [...][]string{p.GetSecondFactorAcr(), p.GetSecondFactorAmr()} {
		if field := [...]string{"second_factor_acr", "second_factor_amr"}[i]; len(values) > 16 || slices.ContainsFunc(values, isInvalid) {
			return validation.Errorf(field, "at most 16 values, each of 1 to %d ASCII characters without spaces and quotes", maxName)
		}
	}
	return nil
}

// ErrOutdated means that the user, or what her provider says about her, has changed since the browser left for it. Another visit
// brings an answer that counts.
var ErrOutdated = fmt.Errorf("%w", errLoginState)

// refusalsAboutUser are the errors of a provider that mean the same to an application (OpenID Connect Core §3.1.2.6).
var refusalsAboutUser = []oauth.Code{
	oauth.AccessDenied, oauth.LoginRequired, oauth.InteractionRequired, oauth.ConsentRequired, "account_selection_required",
	oauth.UnmetAuthenticationRequirements,
}

// deniedError returns an ErrDenied that is also an *oauth.Error with the provider's code and words.
func deniedError(code oauth.Code, description string) error {
	refusal := code.With("the identity provider has not signed the user in")
	if description != "" {
		refusal = code.Withf("%.300s", description)
	}
	return errors.Join(ErrDenied, refusal.ShownAs("refusal.not_signed_in"))
}

// FlowOf returns the flow of the login with this state, or "". It tells whom a failed login was for.
func (l *Broker) FlowOf(v *state.View, tenant, value, id string) string {
	k, err := l.openState(v, loginStateLabel, tenant, value, id)
	if err != nil || k.Link != "" {
		return ""
	}
	return k.Flow
}
