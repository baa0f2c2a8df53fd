package oauth

import (
	"slices"
	"strings"
)

// maxScopes limits the number of items in a scope value, to limit the cost of processing it.
const maxScopes = 256

// OwnScopes is the prefix of the scopes that give access to Keyraft's own APIs.
const OwnScopes = "keyraft:"

// ScopeAdmin is the scope of access tokens that may use the admin API of their tenant.
const ScopeAdmin = "keyraft:admin"

// ScopeRead is the scope of access tokens that see what an administrator of their tenant sees, and change nothing.
const ScopeRead = "keyraft:read"

// ScopeRevoke is the scope of a client's own access tokens that may end the tokens and logins of people, and nothing else. It is built
// in from feature level 3 on, so state.View.IsRevokeScope knows it, and IsBuiltInScope and IsAdminScope do not.
const ScopeRevoke = "keyraft:revoke"

// ScopeApplications is the scope of access tokens that may manage applications and their
// keys in the developer portal's API.
const ScopeApplications = "keyraft:applications"

// The roles that every tenant has. Each gives its scope, unless the tenant has registered that with other roles.
const (
	RoleAdmin        = "admin"         // ScopeAdmin
	RoleAPIDeveloper = "api-developer" // ScopeAPIs
	RoleDeveloper    = "developer"     // ScopeApplications
	RolePartner      = "partner"       // ScopeApplications, and only what an administrator has opened to partners

	// RoleReader gives ScopeRead. It has a prefix because many tenants, and the servers that they import, have a role "reader".
	RoleReader = "keyraft-reader"
)

// IsBuiltInRole reports whether every tenant has the role.
func IsBuiltInRole(role string) bool {
	switch role {
	case RoleAdmin, RoleAPIDeveloper, RoleDeveloper, RolePartner, RoleReader:
		return true
	}
	return false
}

// ScopeAPIs allows managing one's own APIs, with their scopes and subscriptions, and nothing else in the admin API.
const ScopeAPIs = "keyraft:apis"

// ScopeCluster allows operating the whole cluster, like a cluster admin token. Administrators of the default
// tenant can get it if that tenant's setting operates_cluster is true.
const ScopeCluster = "keyraft:cluster"

// PortalClient is the OAuth client ID of the built-in web portal, which calls the server in-process.
const PortalClient = "keyraft-portal"

// CLIClient is the OAuth client ID with which "keyraft login" signs a user in.
const CLIClient = "keyraft-cli"

// IsOwnClient reports whether the server registers the client by itself. No administrator has given such a client its scopes, so
// it gets only those that the user's roles allow.
func IsOwnClient(id string) bool { return id == PortalClient || id == CLIClient }

// ValidScope reports whether s is a single scope-token: printable ASCII without spaces, double quotes or
// backslashes (RFC 6749 §3.3).
func ValidScope(s string) bool {
	for i := range len(s) {
		if s[i] == ' ' || !isQuotable(rune(s[i])) {
			return false
		}
	}
	return s != ""
}

// SplitScope splits a scope value at single spaces, keeping the order and dropping duplicates (RFC 6749
// §3.3). It returns invalid_scope for a forbidden character, an empty item or more than 256 items.
func SplitScope(s string) ([]string, error) {
	if s == "" {
		return nil, nil
	}
	if strings.Count(s, " ") >= maxScopes {
		return nil, InvalidScope.Withf("scope has more than %d items; ask for fewer", maxScopes)
	}
	items := strings.Split(s, " ")
	kept := items[:0]
	for _, item := range items {
		if !ValidScope(item) {
			return nil, InvalidScope.With("scope must be a list of names separated by single spaces, of printable ASCII without quotes and backslashes")
		}
		if !slices.Contains(kept, item) {
			kept = append(kept, item)
		}
	}
	return kept, nil
}

// IsAdminScope reports whether scope lets its holder administer a tenant, the tenant's APIs or the cluster, or read all of a tenant.
func IsAdminScope(scope string) bool {
	return scope == ScopeAdmin || scope == ScopeAPIs || scope == ScopeCluster || scope == ScopeRead
}

// IsStandardScope reports whether OpenID Connect Core (§5.4, §11) defines scope.
func IsStandardScope(scope string) bool {
	switch scope {
	case "openid", "offline_access", "profile", "email", "address", "phone":
		return true
	}
	return false
}

// IsBuiltInScope reports whether every tenant has the scope without registering it. The state machine calls it, so
// changing its results requires a new feature level.
func IsBuiltInScope(scope string) bool {
	switch scope {
	case ScopeAdmin, ScopeApplications, ScopeAPIs, ScopeCluster, ScopeRead:
		return true
	}
	return IsStandardScope(scope)
}
