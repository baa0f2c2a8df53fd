package server

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/httpapi"
)

// readCosts lists the paths of all GET routes by their cost, except those for gateways and probes, which are always cheap.
// Only the admin API, the developer API and SCIM wait for a place.
var readCosts = map[httpapi.Cost]string{
	httpapi.Costly: `
		/admin/v1/admin-tokens /admin/v1/api-keys /admin/v1/apis /admin/v1/apis/{id}
		/admin/v1/apis/{id}/confirmation /admin/v1/apis/{id}/document /admin/v1/audit /admin/v1/audit/feed /admin/v1/bin
		/admin/v1/clients /admin/v1/cluster/audit/feed /admin/v1/cross-app-rules /admin/v1/dry-runs/{id}/access-changes
		/admin/v1/expiring /admin/v1/groups /admin/v1/identity-providers /admin/v1/initial-access-tokens /admin/v1/kerberos-realms
		/admin/v1/key-managers /admin/v1/key-managers/{id}/usage /admin/v1/ownerships /admin/v1/ownerships/{id}
		/admin/v1/pending-changes /admin/v1/plans /admin/v1/roles /admin/v1/scim-sources /admin/v1/scim-sources/{id}/unjoined
		/admin/v1/scopes /admin/v1/scopes/{id}/usage /admin/v1/service-providers /admin/v1/subscriptions /admin/v1/tenants
		/admin/v1/tenants/{id}/admin-tokens /admin/v1/trusted-issuers /admin/v1/user-stores /admin/v1/users
		/admin/v1/users/{id}/consents /admin/v1/users/{id}/grants /admin/v1/users/{id}/sessions /admin/v1/webhooks

		/devportal/v1/apis /devportal/v1/apis/{id} /devportal/v1/apis/{id}/document /devportal/v1/applications
		/devportal/v1/applications/{id}/apis /devportal/v1/applications/{id}/key-managers /devportal/v1/bin /devportal/v1/subscriptions

		/api/am/admin/v4/key-managers /api/am/devportal/v3/apis /api/am/devportal/v3/apis/{id} /api/am/devportal/v3/applications
		/api/am/devportal/v3/key-managers /api/am/devportal/v3/subscriptions /api/am/publisher/v4/apis /api/am/publisher/v4/apis/{id}
		/api/am/publisher/v4/search /api/identity/oauth2/v1.0/scopes

		/scim/v2/Groups /scim/v2/Groups/{id} /scim/v2/Users`,

	httpapi.Lengthy: `
		/admin/v1/agents /admin/v1/agents/{id} /admin/v1/agents/{id}/tree /admin/v1/apis/{id}/statement /admin/v1/apis/{id}/usage
		/admin/v1/audit/export /admin/v1/clients/{id}/usage /admin/v1/cluster/checksum /admin/v1/cluster/expiring
		/admin/v1/cluster/sealing-keys /admin/v1/gateways /admin/v1/gateways/{id} /admin/v1/key-managers/{id}/reconcile
		/admin/v1/key-managers/{id}/scopes /admin/v1/refusals /admin/v1/subscriptions/{id}/usage /admin/v1/traffic /admin/v1/usage
		/admin/v1/usage/deleted-apis /admin/v1/apis/{id}/access /admin/v1/key-managers/{id}/discovery

		/devportal/v1/applications/{id}/api-keys /devportal/v1/applications/{id}/open-api-usage /devportal/v1/subscriptions/{id}/usage`,

	httpapi.Cheap: `
		/admin/v1/clients/{id} /admin/v1/cluster/keys /admin/v1/cluster/log-level /admin/v1/cluster/members /admin/v1/cluster/metrics
		/admin/v1/cluster/snapshot /admin/v1/cluster/status /admin/v1/cluster/watch /admin/v1/connectors /admin/v1/cross-app-rules/{id}
		/admin/v1/groups/{id} /admin/v1/identity-providers/{id} /admin/v1/identity-providers/{id}/signals
		/admin/v1/kerberos-realms/{id} /admin/v1/key-managers/{id} /admin/v1/key-managers/{id}/signals /admin/v1/keys /admin/v1/mail
		/admin/v1/plans/{id} /admin/v1/receipt /admin/v1/registration-policy /admin/v1/roles/{id} /admin/v1/saml-keys
		/admin/v1/scim-sources/{id} /admin/v1/scopes/{id} /admin/v1/service-providers/{id} /admin/v1/signers
		/admin/v1/subscriptions/{id} /admin/v1/tenants/{id} /admin/v1/trusted-issuers/{id} /admin/v1/user-stores/{id}
		/admin/v1/users/{id} /admin/v1/users/{id}/credentials /admin/v1/webhooks/{id}

		/devportal/v1/applications/{id} /devportal/v1/applications/{id}/api-keys/{key} /devportal/v1/applications/{id}/keys
		/devportal/v1/applications/{id}/keys/{key} /devportal/v1/applications/{id}/keys/{key}/secrets /devportal/v1/subscriptions/{id}

		/api/am/admin/v4/key-managers/{id} /api/am/devportal/v3/applications/{id} /api/am/devportal/v3/applications/{id}/oauth-keys
		/api/am/devportal/v3/applications/{id}/oauth-keys/{key} /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/secrets
		/api/am/devportal/v3/subscriptions/{id} /api/am/devportal/v3/throttling-policies/application
		/api/identity/oauth2/dcr/v1.1/register/{client_id} /api/identity/oauth2/v1.0/scopes/name/{id}
		/keymanager-operations/dcr/register/{id} /keymanager-operations/user-info/claims /services/Version

		/scim/v2/Me /scim/v2/ResourceTypes /scim/v2/ResourceTypes/{id} /scim/v2/Schemas /scim/v2/Schemas/{id}
		/scim/v2/ServiceProviderConfig /scim/v2/Users/{id}

		/.well-known/jwks.json /.well-known/oauth-authorization-server /.well-known/openid-configuration /oauth2/jwks
		/oauth2/oidcdiscovery/.well-known/openid-configuration /oauth2/register/{client_id}
		/oauth2/token/.well-known/openid-configuration /oauth2/userinfo

		/account /account/authenticator /account/connect /account/email /account/passkey /account/password /account/recovery
		/account/remove /account/verify /assets/{name} /branding.css /branding.svg /continue /device /forgot /login/callback/{provider}
		/device/{provider}
		/login/left /login/negotiate /login/provider /oauth2/authorize /oauth2/check_session /oauth2/device /oauth2/logout /oidc/logout
		/requests /reset /saml/continue /saml/metadata /saml/slo /saml/sso /sign-up /sign-up/account

		/ /openapi.json /portal /portal/assets/{build}/{name} /portal/callback /portal/cli-login /portal/login /portal/session
		/portal/{a} /portal/{a}/{b} /portal/{a}/{b}/{c} /portal/{a}/{b}/{c}/{d}`,
}

// setCosts gives each route that reads its cost.
func setCosts(routes []httpapi.Route) {
	for cost, text := range readCosts {
		paths := strings.Fields(text)
		for i, route := range routes {
			switch {
			case route.Class == httpapi.SCIM && strings.HasSuffix(route.Path, "/.search"):
				routes[i].Cost = httpapi.Costly
			case route.Method != "GET":
			case route.Class == httpapi.Gateway, route.Class == httpapi.Ops:
				routes[i].Cost = httpapi.Cheap
			case slices.Contains(paths, route.Path):
				routes[i].Cost = cost
			}
		}
	}
}
