package clients

import (
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
)

// checkExchange validates the token exchange settings against the client's grant types and resources.
func (r *Registration) checkExchange() error {
	canExchange := slices.Contains(r.GrantTypes, string(oauth.GrantTokenExchange))
	for _, m := range [...]struct {
		field string
		set   bool
	}{
		{"token_exchange_subjects", len(r.ExchangeSubjects) > 0},
		{"token_exchange_audiences", len(r.ExchangeAudiences) > 0},
		{"token_exchange_impersonation", r.ExchangeImpersonation},
	} {
		if m.set && !canExchange {
			return fieldErrorf(m.field, "requires the grant type %s; add it to grant_types, or leave this out", oauth.GrantTokenExchange)
		}
	}
	if len(r.ExchangeSubjects) > 0 && r.AuthMethod == string(oauth.AuthNone) {
		return fieldErrorf("token_exchange_subjects", "a public client may exchange only the JWTs of trusted issuers; choose a token_endpoint_auth_method other than none")
	}

	if err := checkAudiences("token_exchange_subjects", r.ExchangeSubjects); err != nil {
		return err
	}
	if err := checkAudiences("token_exchange_audiences", r.ExchangeAudiences); err != nil {
		return err
	}
	for _, a := range r.ExchangeAudiences {
		if !oauth.HasAudience(r.Resources, a) {
			return fieldErrorf("token_exchange_audiences", "%.128q is not among the client's resources; add it there", a)
		}
	}
	return nil
}
