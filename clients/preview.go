package clients

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// Preview is the result of validating a registration without storing it.
type Preview struct {
	Problems []*validation.FieldError `json:"problems"` // one per broken rule; empty if the registration is valid
	Warnings []*validation.FieldError `json:"warnings"` // settings that are allowed but risky

	KeepsSecret bool `json:"keeps_secret,omitempty"` // the chosen secret is the current one, so nothing would be rotated
}

// placeholderID replaces the client ID in a preview when the ID is yet to be generated.
const placeholderID = "cAAAAAAAAAAAA"

// PreviewRegistration reports all problems in reg without storing anything. old is the client to update, or
// nil for a new client. imported is an optional client secret imported from another server.
func (r *Registry) PreviewRegistration(
	v *state.View, tenant string, old *state.Client, reg *Registration, imported Secret,
) (*Preview, error) {
	draft := *reg
	draft.ClientID = cmp.Or(reg.ClientID, old.GetId(), placeholderID)
	draft.SecretChange.Chosen = cmp.Or(imported, reg.SecretChange.Chosen)
	draft.allowSchemes(v, tenant, old)
	effective := draft.withDefaults()

	p := &Preview{Problems: []*validation.FieldError{}, Warnings: effective.collectWarnings()}
	p.Warnings = slices.DeleteFunc(p.Warnings, func(w *validation.FieldError) bool {
		return isMootWarning(v, tenant, draft.ClientID, w.Detail)
	})
	switch taken := v.Client(tenant, draft.ClientID) != nil; {
	case old != nil && draft.ClientID != old.GetId():
		p.Problems = append(p.Problems, metadataError("client_id", "an id never changes; register a new client"))
	case old == nil && taken && reg.ClientID != "":
		p.Problems = append(p.Problems, metadataError("client_id", "a client with this id is already registered; choose another id"))
	}

	chosen := draft.SecretChange.Chosen
	p.KeepsSecret, _ = r.cfg.Keys.isStoredAs(v, chosen, old.CurrentSecret()) // checkNotRetired reports the error
	if chosen != (Secret{}) && !p.KeepsSecret && hasValidPrevious(old, r.nowUnix(v)*1000) {
		p.Warnings = append(p.Warnings, metadataError("client_secret", "the previous secret still works and may be in use, and a new secret ends it at once"))
	}

	rules := append(effective.rulesFor(old, r.cfg.Grants),
		func() error { return draft.checkCopy(old) },
		func() error { return draft.SecretChange.check(old, effective.AuthMethod, r.nowUnix(v)) },
		func() error {
			holder := &state.Client{Tenant: tenant, Id: draft.ClientID, Secrets: old.GetSecrets()}
			return r.checkNotRetired(v, holder, draft.SecretChange.Chosen)
		},
		func() error {
			_, err := r.buildClient(v, tenant, old, &draft) // repeats the first problem, or finds a remaining one
			return err
		})

	for _, rule := range rules {
		err := rule()
		if fieldErr, ok := errors.AsType[*validation.FieldError](err); ok {
			if !slices.ContainsFunc(p.Problems, func(known *validation.FieldError) bool { return known.Error() == fieldErr.Error() }) {
				p.Problems = append(p.Problems, fieldErr)
			}
		} else if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// collectWarnings returns a warning for each setting that is allowed but risky.
func (r *Registration) collectWarnings() []*validation.FieldError {
	w := []*validation.FieldError{}
	for _, risk := range oauth.GrantRisks(r.GrantTypes) {
		w = append(w, metadataError("grant_types", risk))
	}
	for i, uri := range r.RedirectURIs[:min(len(r.RedirectURIs), maxURIs)] {
		if risk := oauth.RedirectRisk(uri); risk != "" {
			w = append(w, metadataError(indexedField("redirect_uris", i), risk))
		}
	}
	for i, uri := range r.PostLogoutRedirectURIs[:min(len(r.PostLogoutRedirectURIs), maxURIs)] {
		if risk := oauth.PatternRisk(uri); risk != "" {
			w = append(w, metadataError(indexedField("post_logout_redirect_uris", i), risk))
		}
	}

	w = append(w, r.warnOfSkippedKeys()...)
	if i := slices.IndexFunc(r.GrantTypes, NeedsEarlierConsent); i >= 0 && !r.SkipConsent && !CanAskForConsent(r.GrantTypes) {
		w = append(w, metadataError("skip_consent", fmt.Sprintf("skip_consent: the grant %s needs the consent of the tenant's users, and this client has no grant that could ask them; turn skip_consent on", r.GrantTypes[i])))
	}
	if r.IdentityProvider != "" && slices.ContainsFunc(r.GrantTypes, func(g string) bool { return oauth.GrantType(g).SignsInHere() }) {
		w = append(w, metadataError("grant_types", "grant_types: with identity_provider, the password, Kerberos and NTLM grants are refused; remove them"))
	}
	if r.ExchangeImpersonation {
		w = append(w, metadataError("token_exchange_impersonation", "token_exchange_impersonation: exchanged tokens don't identify the actor; turn this off if an act claim is acceptable (RFC 8693 §1.1)"))
	}
	if r.AccessTokenTyp == oauth.TypJWT {
		w = append(w, metadataError("access_token_typ", PlainTypWarning()))
	}
	if r.TokenReuse && r.GrantTypes != nil && !r.hasGrant(oauth.GrantClientCredentials) {
		w = append(w, metadataError("token_reuse", "token_reuse: only the client credentials grant reuses tokens; add it to grant_types, or turn this off"))
	}
	if r.AudienceIsEndpoint {
		w = append(w, metadataError("assertion_audience_token_endpoint", "assertion_audience_token_endpoint: assertions with the token endpoint as audience are accepted and audited; have the client use the issuer as aud, then turn this off (RFC 7523 as revised)"))
	}
	if r.PlainPKCE {
		w = append(w, metadataError("pkce_plain_allowed", "pkce_plain_allowed: anyone who sees the authorization request can redeem its code; have the client send code_challenge_method=S256, then turn this off (RFC 7636 §7.2)"))
	}
	if names := r.privilegedFields(); len(names) > 0 && r.Approved != nil && !*r.Approved {
		w = append(w, metadataError("approved", unapprovedWarning(strings.Join(names, ", "))))
	}
	return w
}

// NeedsEarlierConsent reports whether a grant type is meant for users, but shows them no page on which to consent.
func NeedsEarlierConsent(grant string) bool {
	silent := []oauth.GrantType{oauth.GrantPassword, oauth.GrantKerberos, oauth.GrantNTLM, oauth.GrantSAML2Bearer}
	return slices.Contains(silent, oauth.GrantType(grant))
}

// CanAskForConsent reports whether one of the grant types shows users the consent page.
func CanAskForConsent(grants []string) bool {
	asking := []oauth.GrantType{oauth.GrantAuthorizationCode, oauth.GrantImplicit, oauth.GrantDeviceCode, oauth.GrantCIBA}
	return slices.ContainsFunc(asking, func(grant oauth.GrantType) bool { return slices.Contains(grants, string(grant)) })
}

func unapprovedWarning(setting string) string {
	return fmt.Sprintf("approved: no administrator has approved this client, so %s has no effect; look at its redirect URIs and scopes, then approve it", setting)
}

// Describe converts a stored client to its API form, with what depends on the time and on the tenant's scopes.
func Describe(v *state.View, c *state.Client, now time.Time) *Registered {
	out := FromClient(c)
	out.Warnings = slices.DeleteFunc(out.Warnings, func(w string) bool { return isMootWarning(v, c.GetTenant(), c.GetId(), w) })
	out.describeSecrets(c, max(now.UnixMilli(), v.Clock()))
	if hasSlowHash(c) {
		w := "client_secret: the secret still has the slow hash of another server; its first use replaces the hash, unless the secret has fewer than 20 characters"
		out.Warnings = append(out.Warnings, w)
	}
	tenant := v.Tenant(c.GetTenant())
	out.Warnings = append(out.Warnings, warnOfAlgs(v, tenant, c)...)
	for _, name := range c.GetScopes() {
		if !v.KnowsScope(tenant, name) {
			out.UnknownScopes = append(out.UnknownScopes, name)
		}
		if !c.IsApproved() && isAssignedOnly(v, c.GetTenant(), name) {
			out.Warnings = append(out.Warnings, unapprovedWarning(name))
		}
		if v.Scope(c.GetTenant(), name) == nil && (name == "groups" || name == "roles") {
			w := fmt.Sprintf("scope: the scope %s releases no claim until the tenant defines it; create the scope %[1]s with the claim %[1]s", name)
			out.Warnings = append(out.Warnings, w)
		}
	}
	if len(out.UnknownScopes) > 0 {
		w := fmt.Sprintf("unknown_scopes: no token gets %s, which the tenant has not registered; correct the name, or create the scope", strings.Join(out.UnknownScopes, ", "))
		out.Warnings = append(out.Warnings, w)
	}
	return out
}
