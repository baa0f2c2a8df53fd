package oauthapi

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// openIDMetadata holds the discovery fields for user claims and for signed or encrypted responses (OpenID
// Connect Discovery §3, RFC 9701 §7).
type openIDMetadata struct {
	Userinfo           string   `json:"userinfo_endpoint"`
	Scopes             []string `json:"scopes_supported"` // standard scopes only; a tenant's own are not public
	Claims             []string `json:"claims_supported"`
	ClaimsParameter    bool     `json:"claims_parameter_supported"`
	UserinfoAlgs       []string `json:"userinfo_signing_alg_values_supported"`
	UserinfoEncAlgs    []string `json:"userinfo_encryption_alg_values_supported"`
	UserinfoEncMethods []string `json:"userinfo_encryption_enc_values_supported"`
	IDTokenEncAlgs     []string `json:"id_token_encryption_alg_values_supported"`
	IDTokenEncMethods  []string `json:"id_token_encryption_enc_values_supported"`
	IntrospectionAlgs  []string `json:"introspection_signing_alg_values_supported"`
}

func newOpenIDMetadata(issuer string, t *state.Tenant, grants []oauth.GrantType) openIDMetadata {
	scopes, claims := identity.StandardScopes()
	return openIDMetadata{
		Userinfo: oauth.EndpointURL(issuer, UserinfoPath), Scopes: append([]string{"openid", "offline_access"}, scopes...),
		Claims: append([]string{
			"iss", "sub", "aud", "exp", "iat", "auth_time", "nonce", "acr", "amr", "sid", "at_hash", "roles", "groups", "entitlements",
		}, claims...),
		// The claims parameter is useful only with the authorization code grant.
		ClaimsParameter: slices.Contains(grants, oauth.GrantAuthorizationCode),
		UserinfoAlgs:    t.AllowedAlgs(), IntrospectionAlgs: t.AllowedAlgs(),
		UserinfoEncAlgs: verify.EncryptionAlgs(), UserinfoEncMethods: verify.EncryptionMethods(),
		IDTokenEncAlgs: verify.EncryptionAlgs(), IDTokenEncMethods: verify.EncryptionMethods(),
	}
}
