// Package apply keeps a cluster's configuration equal to a folder of YAML files, and exports a cluster to such
// files. It implements "keyraft apply" and "keyraft export" (docs/operate/apply.md, ADR 42).
//
// The package is an ordinary client of the admin API, so it has only the caller's permissions. It knows the
// kinds of objects, but not their members: it takes those from the OpenAPI document that the server publishes.
//
// Load reads the files. NewPlan checks them and compares them with the cluster, without changing anything.
// Plan.Run makes the changes. No type of this package is safe for concurrent use.
package apply

import (
	"encoding/base64"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	defaultTenant   = "default"
	residentManager = "resident"
	ownershipsPath  = "/admin/v1/ownerships"
)

// The names of the kinds that need special handling. Owner and Keep documents describe no object: the first names a
// folder, and the second protects an object from --prune.
const (
	kindOwner        = "Owner"
	kindKeep         = "Keep"
	kindTenant       = "Tenant"
	kindPolicy       = "RegistrationPolicy"
	kindRole         = "Role"
	kindGroup        = "Group"
	kindScope        = "Scope"
	kindKeyManager   = "KeyManager"
	kindApplication  = "Application"
	kindPlan         = "Plan"
	kindAPI          = "API"
	kindClient       = "Client"
	kindAgent        = "Agent"
	kindRealm        = "KerberosRealm"
	kindIssuer       = "TrustedIssuer"
	kindGateway      = "Gateway"
	kindSubscription = "Subscription"
	kindUser         = "User" // the target of a reference, or a test user
)

// kind describes one kind of object in the admin API.
type kind struct {
	name   string // as in the files
	noun   string // as in messages
	path   string // of the collection, below the tenant's prefix
	schema string // the OpenAPI schema of the request that creates the object
	key    string // the member that holds the name; "" if a tenant has exactly one such object

	// omitted lists the members that the API accepts but files must not have, each with the reason.
	omitted map[string]string
	// zeroCounts lists the members for which false, 0 or an empty value differs from a missing member.
	zeroCounts []string
	references []reference
	// textMember names a member, at any depth, in which the server stores all numbers and booleans as texts.
	textMember string
	// storedSecret returns the secret member that an object has, although its response does not show it, or "".
	storedSecret func(response object) string
	// addresses lists the members that decide which servers receive the object's secrets.
	addresses []string
}

// reference is a member that names tenants, or other objects of the same tenant. The server refuses unknown names.
type reference struct {
	path string // member names, separated by dots; it passes through lists
	kind string
}

var mappedRoles = reference{"role_mapping.local", kindRole}

// kinds lists every kind. A kind refers only to itself and to kinds before it, so this is the order of creation.
var kinds = []*kind{
	{
		name: kindTenant, noun: "tenant", path: "/admin/v1/tenants", schema: "TenantCreation", key: "id",
		omitted:    map[string]string{"settings": "write each setting directly below spec"},
		zeroCounts: []string{"refresh_grace", "refresh_token_rotation"},
	},
	{name: kindRole, noun: "role", path: "/admin/v1/roles", schema: "RoleMembers", key: "name"},
	{
		name: kindGroup, noun: "group", path: "/admin/v1/groups", schema: "GroupMembers", key: "name",
		references: []reference{{"roles", kindRole}},
	},
	{
		name: kindScope, noun: "scope", path: "/admin/v1/scopes", schema: "ScopeMembers", key: "name",
		references: []reference{{"roles", kindRole}, {"includes", kindScope}},
	},
	{
		name: kindPolicy, noun: "registration policy", path: "/admin/v1/registration-policy", schema: "RegistrationPolicyRequest",
		references: []reference{{"scopes", kindScope}},
		textMember: "bound_claims",
	},
	{
		name: kindKeyManager, noun: "key manager", path: "/admin/v1/key-managers", schema: "KeyManagerMembers", key: "name",
		references: []reference{{"permissions.roles", kindRole}},
		textMember: "constraints",
		addresses:  keyManagerAddresses,
	},
	{
		name: kindApplication, noun: "application", path: "/devportal/v1/applications", schema: "ApplicationMembers", key: "name",
		omitted:    map[string]string{"owner": "files manage only applications without an owner; share it with groups instead"},
		references: []reference{{"tenants", kindTenant}},
	},
	{name: kindPlan, noun: "plan", path: "/admin/v1/plans", schema: "PlanMembers", key: "name"},
	{
		name: kindAPI, noun: "API", path: "/admin/v1/apis", schema: "APIMembers", key: "name",
		omitted:    map[string]string{leftOutMember: "name each in a Keep document, such as Subscription/API/application/NAME"},
		zeroCounts: []string{"api_keys", "access_tokens"},
		references: []reference{
			{"subscription_role", kindRole}, {"key_managers", kindKeyManager}, {"scopes", kindScope}, {"operations.scopes", kindScope},
			{"operations.scope_sets", kindScope}, {"owner", kindUser}, {"visible_roles", kindRole}, {"plans", kindPlan},
			{"open_to", kindKeyManager},
		},
	},
	{
		name: "IdentityProvider", noun: "identity provider", path: "/admin/v1/identity-providers", schema: "IdentityProviderMembers", key: "name",
		references:   []reference{mappedRoles},
		storedSecret: func(response object) string { return secretIf(response["confidential"] == true, "client_secret") },
		addresses:    []string{"issuer", "signals.poll_url", "signals.issuer", "ca_certificates"},
		textMember:   "bound_claims",
	},
	{
		name: kindClient, noun: "client", path: "/admin/v1/clients", schema: "ClientRegistration", key: "client_id",
		zeroCounts: []string{"refresh_grace", "refresh_token_rotation"},
		references: []reference{
			{"access_token_encrypted_for", kindClient}, {"only_roles", kindRole}, {"roles", kindRole}, {"groups", kindGroup},
			{"identity_provider", "IdentityProvider"},
			{"hops.from", kindScope}, {"hops.to", kindScope}, {"hops.from_api", kindAPI}, {"hops.to_api", kindAPI},
		},
	},
	{
		name: kindAgent, noun: "agent", path: "/admin/v1/agents", schema: "AgentRequest", key: "client_id",
		omitted: map[string]string{
			"enabled":     "a file must not resume an agent that somebody has stopped; use 'keyraft agent stop' or 'keyraft agent resume'",
			"client_name": "write name instead",
			"hops":        "an agent can only narrow its tokens; give the hop to a service's client",
		},
		zeroCounts: []string{"refresh_grace", "refresh_token_rotation"},
		references: []reference{
			{"owner", kindUser}, {"access_token_encrypted_for", kindClient}, {"only_roles", kindRole}, {"roles", kindRole}, {"groups", kindGroup},
			{"identity_provider", "IdentityProvider"},
		},
	},
	{
		name: kindSubscription, noun: "subscription", path: "/admin/v1/subscriptions", schema: "SubscriptionMembers", key: "name",
		omitted:    map[string]string{exceptVersionsMember: "describe the subscription to that version, with its state"},
		references: []reference{{"api", kindAPI}, {"application", kindApplication}, {"key_manager", kindKeyManager}, {"client_id", kindClient}},
	},
	{
		name: "UserStore", noun: "user store", path: "/admin/v1/user-stores", schema: "UserStoreMembers", key: "name",
		references:   []reference{mappedRoles},
		storedSecret: func(response object) string { return secretIf(response["bind_dn"] != nil, "bind_password") },
		addresses:    []string{"urls", "server_name", "certificates"},
	},
	{
		name: kindRealm, noun: "Kerberos realm", path: "/admin/v1/kerberos-realms", schema: "KerberosRealmMembers", key: "name",
		references:   []reference{{"user_store", "UserStore"}, {"trusted_realms", kindRealm}, mappedRoles},
		storedSecret: func(response object) string { return secretIf(!isEmpty(response["services"]), "keytab") },
	},
	{
		name: "ServiceProvider", noun: "service provider", path: "/admin/v1/service-providers",
		schema: "ServiceProviderMembers", key: "entity_id",
		references: []reference{{"roles", kindRole}},
	},
	{
		name: kindIssuer, noun: "trusted issuer", path: "/admin/v1/trusted-issuers", schema: "TrustedIssuerMembers", key: "name",
		storedSecret: func(response object) string { return secretIf(response["has_bearer_token"] == true, "bearer_token") },
		addresses:    []string{"jwks_uri", "metadata", "ca_certificates"},
		references:   []reference{{"client_id", kindClient}, {"client_mapping.client_id", kindClient}, {"scopes", kindScope}, mappedRoles},
		textMember:   "bound_claims",
	},
	{
		name: "CrossAppRule", noun: "cross-app rule", path: "/admin/v1/cross-app-rules", schema: "CrossAppRuleMembers", key: "name",
		references: []reference{{"client_id", kindClient}, {"sso_client_id", kindClient}, {"roles", kindRole}, {"groups", kindGroup}},
	},
	{
		name: "Webhook", noun: "webhook", path: "/admin/v1/webhooks", schema: "WebhookMembers", key: "name",
		storedSecret: func(object) string { return "secret" },
	},
	{
		name: kindGateway, noun: "gateway", path: "/admin/v1/gateways", schema: "GatewayRequest", key: "name",
		references:   []reference{{"tenants", kindTenant}},
		storedSecret: func(response object) string { return secretIf(response["certificate_name"] == nil, "credential") },
	},
}

// hasID reports whether the objects of the kind have an ID that outlasts their name. An application loses its name in files
// when it is renamed or gets an owner, and its subscriptions lose theirs with it.
func (k *kind) hasID() bool { return k.name == kindApplication || k.name == kindSubscription }

// findSecret returns the secret member that an object has, although its response does not show it, or "".
func (k *kind) findSecret(response object) string {
	if k.storedSecret == nil {
		return ""
	}
	return k.storedSecret(response)
}

func secretIf(isStored bool, member string) string {
	if isStored {
		return member
	}
	return ""
}

// Kinds returns the names of all kinds of objects, in the order in which they are created.
func Kinds() []string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = k.name
	}
	return names
}

// findKind returns the kind of this name, or nil.
func findKind(name string) *kind {
	if i := slices.IndexFunc(kinds, func(k *kind) bool { return k.name == name }); i >= 0 {
		return kinds[i]
	}
	return nil
}

// target identifies an object. For a tenant and its registration policy, name is the tenant's ID.
type target struct {
	kind         *kind
	tenant, name string
}

// identity is the same for all targets that mean one object. An agent is also a client.
type identity struct{ tenant, record string }

// identify returns the object's tenant and the name of its ownership record.
func (t target) identify() identity {
	if t.kind.name == kindAgent {
		return identity{t.tenant, kindClient + "/" + t.name}
	}
	return identity{t.tenant, t.kind.name + "/" + t.name}
}

// isBuiltIn reports whether the object exists as soon as its tenant does.
func (t target) isBuiltIn() bool {
	return t.kind.key == "" || t.kind.name == kindKeyManager && t.name == residentManager
}

// isPermanent reports whether --prune must leave the object. Deleting a tenant would delete its users too, and
// the server refuses to delete a built-in role.
func (t target) isPermanent() bool {
	return t.isBuiltIn() || t.kind.name == kindTenant || t.kind.name == kindRole && oauth.IsBuiltInRole(t.name)
}

// String names the object in a message.
func (t target) String() string {
	switch {
	case t.kind.name == kindTenant:
		return "tenant " + formatValue(t.name)
	case t.kind.key == "":
		return "the " + t.kind.noun + " of tenant " + formatValue(t.tenant)
	case t.kind.name == kindSubscription && t.tenant == defaultTenant:
		return describeSubscription(t.name)
	case t.kind.name == kindSubscription:
		return describeSubscription(t.name) + " of tenant " + formatValue(t.tenant)
	case t.tenant == defaultTenant:
		return t.kind.noun + " " + formatValue(t.name)
	}
	return t.kind.noun + " " + formatValue(t.name) + " of tenant " + formatValue(t.tenant)
}

// tenantPrefix returns the start of all paths of a tenant.
func tenantPrefix(tenant string) string {
	if tenant == defaultTenant {
		return ""
	}
	return "/t/" + url.PathEscape(tenant)
}

// collectionPath returns the path that lists and creates a tenant's objects of the kind.
func (k *kind) collectionPath(tenant string) string {
	if k.name == kindTenant {
		return k.path
	}
	return tenantPrefix(tenant) + k.path
}

// encodeName returns a name as a path segment. A name that would need escaping becomes "~" and its base64url.
func encodeName(name string) string {
	if strings.HasPrefix(name, "~") || strings.Trim(name, ".") == "" || url.PathEscape(name) != name {
		return "~" + base64.RawURLEncoding.EncodeToString([]byte(name))
	}
	return name
}
