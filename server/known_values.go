package server

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// isKnownValue reports whether a value of a refused request is a word of the protocols or names something of the
// tenant, so that it is no secret. It implements httpapi.Config.IsKnown.
func isKnownValue(v *state.View, r *refusals.Record, value string) bool {
	if isProtocolWord(value) {
		return true
	}
	tenant := cmp.Or(r.Tenant, tokens.DefaultTenant)
	_, isOurIssuer := tokens.TenantOf(v, value)
	client := v.Client(tenant, r.Client)
	registered := slices.Concat(client.GetScopes(), client.GetResources(), client.GetRedirectUris(), client.GetDetailsTypes())
	return slices.Contains([]bool{
		isOurIssuer, slices.Contains(registered, value), v.HasTrustedIssuer(tenant, value), len(v.APINames(tenant, value)) > 0,
		v.Tenant(value) != nil, v.Client(tenant, value) != nil, v.Scope(tenant, value) != nil, v.Role(tenant, value) != nil,
		v.Group(tenant, value) != nil, v.KeyManager(tenant, value) != nil, v.IdentityProvider(tenant, value) != nil,
		v.ServiceProvider(tenant, value) != nil, isRead(v.API(tenant, value)), isRead(v.User(tenant, value)),
	}, true) || identity.IsUserName(v, tenant, value)
}

// protocolWords lists the values that the protocols define for the parameters of a request.
var protocolWords = []string{
	"code", "token", "id_token", "access_token", "none", "login", "consent", "select_account", "create", "query", "fragment", "form_post",
	"jwt", "JWT", "plain", "S256", "true", "false", "Bearer", "DPoP", oauth.ClientAssertionJWT, oauth.ClientAssertionSPIFFE,
	string(oauth.GrantAuthorizationCode), string(oauth.GrantClientCredentials), string(oauth.GrantRefreshToken), string(oauth.GrantPassword),
	string(oauth.GrantImplicit), string(oauth.GrantDeviceCode), string(oauth.GrantTokenExchange), string(oauth.GrantJWTBearer),
	string(oauth.GrantSAML2Bearer), string(oauth.GrantCIBA), string(oauth.GrantKerberos), string(oauth.GrantNTLM),
	string(oauth.TypeAccessToken), string(oauth.TypeRefreshToken), string(oauth.TypeIDToken), string(oauth.TypeJWT),
	string(oauth.AuthSecretBasic), string(oauth.AuthSecretPost), string(oauth.AuthSecretJWT), string(oauth.AuthPrivateKeyJWT),
	string(oauth.AuthTLS), string(oauth.AuthSelfSignedTLS), string(oauth.AuthWorkloadJWT),
}

func isProtocolWord(value string) bool {
	return oauth.IsStandardScope(value) || oauth.IsBuiltInScope(value) ||
		slices.Contains(protocolWords, value) || slices.Contains(verify.SupportedAlgs(), value)
}

func isRead[T any](record *T, err error) bool { return err == nil && record != nil }
