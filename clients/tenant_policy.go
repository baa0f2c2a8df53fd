package clients

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// checkTenantPolicy checks client c against its tenant's rules. Tokens that never expire need the tenant's
// permission, and encrypted tokens need a suitable recipient key. An unchanged lifetime is always accepted,
// so that the client can still be edited after the rules change.
func checkTenantPolicy(v *state.View, c, old *state.Client) error {
	t := v.Tenant(c.GetTenant())
	for _, m := range [...]struct {
		field    string
		now, was int64
	}{
		{"access_token_lifetime", c.GetAccessTokenLifetime(), old.GetAccessTokenLifetime()},
		{"user_access_token_lifetime", c.GetUserAccessTokenLifetime(), old.GetUserAccessTokenLifetime()},
		{"refresh_token_lifetime", c.GetRefreshTokenLifetime(), old.GetRefreshTokenLifetime()},
	} {
		if m.now == state.Never && m.was != state.Never && !t.GetSettings().GetAllowNeverExpires() {
			return fieldErrorf(m.field, "%d means that tokens never expire, which the cluster's operator has not allowed for this tenant (allow_never_expires); give a lifetime, or leave it out for the default", NeverExpires)
		}
	}

	if err := checkAllowedAlgs(t, c, old); err != nil {
		return err
	}
	if err := checkOnlyRoles(v, c, old); err != nil {
		return err
	}
	if err := checkIdentityProvider(v, c, old); err != nil {
		return err
	}
	if err := checkClaimReferences(v, c, old); err != nil {
		return err
	}
	return checkRecipientKey(v, c)
}

// algFields names the field with the algorithm for each use.
var algFields = [state.KeyUses]string{
	"access_token_signed_response_alg", "id_token_signed_response_alg", "userinfo_signed_response_alg",
	"authorization_signed_response_alg", "introspection_signed_response_alg",
}

// checkAllowedAlgs refuses a new choice of an algorithm that the tenant's key set may not have. old may be nil.
func checkAllowedAlgs(t *state.Tenant, c, old *state.Client) error {
	for use := range state.KeyUses {
		if alg := c.ChooseAlg(use).Named; !t.AllowsAlg(alg) && alg != old.ChooseAlg(use).Named {
			return fieldErrorf(algFields[use], "%s", state.PostQuantumAdvice)
		}
	}
	return nil
}

// warnOfAlgs returns a warning for each algorithm of the client that does not sign at present.
func warnOfAlgs(v *state.View, t *state.Tenant, c *state.Client) (warnings []string) {
	for _, choice := range c.AlgChoices() {
		if !t.AllowsAlg(choice.Named) {
			warnings = append(warnings, algFields[choice.Use]+": "+choice.Wanted(t)+" signs instead; "+state.PostQuantumAdvice)
		} else if delay := choice.ExplainDelay(t, v.AlgStates(t)); delay != "" {
			warnings = append(warnings, algFields[choice.Use]+": "+delay)
		}
	}
	return warnings
}

// checkOnlyRoles refuses unknown roles. One that was deleted later admits nobody, and blocks no other change.
func checkOnlyRoles(v *state.View, c, old *state.Client) error {
	for i, role := range c.GetOnlyRoles() {
		if slices.Contains(c.GetOnlyRoles()[:i], role) || len(role) > 255 {
			return fieldErrorf("only_roles", "each name must have 1 to 255 bytes and appear only once")
		}
		if v.Role(c.GetTenant(), role) == nil && !slices.Contains(old.GetOnlyRoles(), role) {
			return fieldErrorf("only_roles", "there is no role %q; create it first", role)
		}
	}
	return nil
}

// checkIdentityProvider refuses a provider at which the client's users could not sign in. One that was deleted later admits nobody,
// and blocks no other change.
func checkIdentityProvider(v *state.View, c, old *state.Client) error {
	name := c.GetIdentityProvider()
	if name == "" || name == old.GetIdentityProvider() {
		return nil
	}
	switch p := v.IdentityProvider(c.GetTenant(), name); {
	case p == nil:
		return fieldErrorf("identity_provider", "there is no identity provider %q; create it first", name)
	case !p.Serves(c.GetId()):
		return fieldErrorf("identity_provider", "%s is only for other clients; add this one to its clients first", name)
	}
	return nil
}

// checkRecipientKey checks that the recipient of the client's encrypted access tokens exists and has a
// suitable key.
func checkRecipientKey(v *state.View, c *state.Client) error {
	if c.GetAccessTokenEncryptedAlg() == "" || EncryptionRecipient(c) == c.GetId() {
		return nil // checkEncryption covers the client's own key
	}
	server := v.Client(c.GetTenant(), EncryptionRecipient(c))
	if server == nil {
		return fieldErrorf("access_token_encrypted_for", "there is no client with that id; register the resource server as a client first, with its public key in jwks")
	}
	if _, err := verify.FindEncryptionKey(server.GetJwks(), c.GetAccessTokenEncryptedAlg()); err != nil {
		return fieldErrorf("access_token_encrypted_for", "that client has no key for %s in its jwks, with use enc: %v", c.GetAccessTokenEncryptedAlg(), err)
	}
	return nil
}

// EncryptionRecipient returns the ID of the client (the resource server) whose key encrypts the access tokens
// of c. The default is c itself.
func EncryptionRecipient(c *state.Client) string {
	return cmp.Or(c.GetAccessTokenEncryptedFor(), c.GetId())
}

// ServesAudience reports whether every audience value is either c's client ID or one of the resource
// indicators (RFC 8707) in c's registration.
func ServesAudience(c *state.Client, audience []string) bool {
	return !slices.ContainsFunc(audience, func(a string) bool { return a != c.GetId() && !oauth.HasAudience(c.GetResources(), a) })
}
