package federation

import (
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// CheckWhoGetsAccounts refuses a provider next that would give an account to anybody in the world, unless the record old, which may
// be nil, does so already. The error is a *validation.FieldError.
func CheckWhoGetsAccounts(old, next *state.IdentityProvider) error {
	public := admitsEverybody(next)
	wasSo := admitsEverybody(old) != nil && old.GetIssuer() == next.GetIssuer()
	if public == nil || wasSo {
		return nil
	}

	first := public.Owners[0]
	return validation.Errorf("bound_claims",
		"anybody can sign in at %s, so say who gets an account here, for example {%q: [%q]}. The condition must be on one of these claims: %s. "+
			"To let everybody in as a partner, set make_partners",
		public.Name, first.Name, first.Example, public.OwnerClaims())
}

// admitsEverybody describes p, which may be nil, if it makes an ordinary account for anybody who has one there. Otherwise it returns nil.
func admitsEverybody(p *state.IdentityProvider) *oauth.SharedIssuer {
	public, ok := oauth.PublicProviderOf(p.GetIssuer())
	if !ok || !p.GetProvision() || p.GetMakePartners() || p.GetKind() != KindOIDC {
		return nil
	}
	restricts := func(b *state.BoundClaim) bool { return public.RestrictsOwner(b.GetName(), b.GetPatterns()) }
	if slices.ContainsFunc(p.GetBoundClaims(), restricts) {
		return nil
	}
	return public
}

// checkConditions returns ErrUnknown unless a login meets its provider's bound_claims. An address must be verified for that.
func (a *ExternalLogin) checkConditions() error { return a.check(a.Provider.GetBoundClaims()) }

// authenticationClaims say how a user has signed in. A refresh need not repeat them (OpenID Connect Core §12.2).
var authenticationClaims = []string{"acr", "acrs", "amr", "auth_time", "idp", "identity_provider"}

// checkConditions returns ErrUnknown if the answer to a recheck shows that its user no longer meets the bound_claims of p.
func (a *answer) checkConditions(p *state.IdentityProvider) error {
	said := &ExternalLogin{Provider: p, claims: a.claims}
	isUnknown := func(b *state.BoundClaim) bool {
		isGiven := oauth.FindClaim(a.claims, b.GetName()) != nil && said.mayIdentify(b.GetName())
		return slices.Contains(authenticationClaims, b.GetName()) || !isGiven && !a.isWhole()
	}
	return said.check(slices.DeleteFunc(slices.Clone(p.GetBoundClaims()), isUnknown))
}

func (a *ExternalLogin) check(conditions []*state.BoundClaim) error {
	unmet := clients.UnmetClaim(conditions, a.claims)
	if i := slices.IndexFunc(conditions, func(b *state.BoundClaim) bool { return !a.mayIdentify(b.GetName()) }); i >= 0 {
		unmet = conditions[i].GetName()
	}
	if unmet != "" {
		return fmt.Errorf("%w: her claim %.100s does not meet the provider's bound_claims", ErrUnknown, unmet)
	}
	return nil
}

// checkOpenness returns a failed finding for a provider that admits everybody.
func checkOpenness(p *state.IdentityProvider) []Finding {
	public := admitsEverybody(p)
	if public == nil {
		return nil
	}
	return []Finding{{
		"accounts", false, fmt.Sprintf("anybody who can sign in at %s gets an account", public.Name),
		"add a condition on one of these claims to bound_claims: " + public.OwnerClaims(),
	}}
}
