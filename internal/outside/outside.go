// Package outside holds the names under which the tokens of other key managers are revoked. The state machine
// writes them, and nodes and gateways look them up (ADR 33).
package outside

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
)

// Targets of the kind keymanager. Each stands for a class of tokens, and none can be the name of a key manager.
const (
	AllTokens = "*"
	NoClient  = "*client" // the tokens that name no client
	Nobody    = "*nobody" // the tokens that name neither a client nor a subject
)

// NoClaim in place of a claim's name says that a key manager's tokens do not name their client, or their subject.
const NoClaim = "none"

// SessionsOf returns the target of the kind session that stands for a subject's tokens without sid.
func SessionsOf(subject string) string { return "of:" + subject }

// Hashed returns the name for a text that may be a secret, and so must not be stored.
func Hashed(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hashPrefix + base64.RawURLEncoding.EncodeToString(sum[:])
}

// IsHashed reports whether a name has the form that Hashed returns.
func IsHashed(name string) bool { return strings.HasPrefix(name, hashPrefix) }

const hashPrefix = "sha256-"

// Reserved begins the issuers that Keyraft makes up. No key manager may have one.
const Reserved = "urn:keyraft:"

// AnyIssuer holds the revocations that may concern an issuer which no record names yet. No token is looked up under it. A key
// manager gets a copy when it begins to take further tokens.
const AnyIssuer = Reserved + "any"

// EndpointIssuer is like AnyIssuer for the server with this introspection endpoint. It returns "" if there is none.
func EndpointIssuer(url string) string {
	if url == "" {
		return ""
	}
	return serverPrefix + Hashed(strings.ToLower(strings.TrimRight(url, "/")))
}

// AnyEndpoint is the EndpointIssuer for the tokens that an administrator has revoked by their text, which means the same at
// every URL. A jti does not, and no server may end another one's tokens.
const AnyEndpoint = serverPrefix + "any"

// IsHandover reports whether the issuer of an event stands for AnyIssuer or an EndpointIssuer.
func IsHandover(issuer string) bool {
	issuer = strings.TrimPrefix(strings.TrimPrefix(issuer, globalPrefix), localPrefix)
	return issuer == AnyIssuer || strings.HasPrefix(issuer, serverPrefix)
}

// RecordIssuer holds the tenants' own revocations at the key manager with this ID while it is not global.
func RecordIssuer(id uint64) string { return Reserved + "record:" + strconv.FormatUint(id, 10) }

const (
	namePrefix   = Reserved + "key-manager:"
	serverPrefix = Reserved + "endpoint:"
	globalPrefix = Reserved + "global:"
	localPrefix  = Reserved + "local:"
	liftPrefix   = Reserved + "lifted:"

	globalTenant = "default"
)

// Issuers returns the issuers under which a key manager's revocations are stored. Each gets all of them, and so keeps
// them if it moves to another record. A key manager without an issuer gets one that is made from its name.
func Issuers(name string, issuers []string) []string {
	if len(issuers) == 0 {
		return []string{namePrefix + name}
	}
	return issuers
}

// NameIn returns the name of the key manager, if issuer was made from it.
func NameIn(issuer string) (name string, ok bool) { return strings.CutPrefix(issuer, namePrefix) }

// Scope is the tenant and the issuer of an event.
type Scope struct{ Tenant, Issuer string }

// Main returns the scope of a revocation that counts wherever a key manager of owner is used. That of a global key
// manager is apart from its owner's private ones, because every tenant may read it.
func Main(owner string, isGlobal bool, issuer string) Scope {
	if isGlobal {
		return Scope{globalTenant, globalPrefix + issuer}
	}
	return Scope{owner, issuer}
}

// IsGlobal reports whether s holds the revocations of a global key manager for all tenants, or their lifts.
func (s Scope) IsGlobal() bool {
	return s.Tenant == globalTenant && strings.HasPrefix(LiftedIssuer(s.Issuer), globalPrefix)
}

// Local returns the scope of a revocation at a global key manager that counts only in the tenant.
func Local(tenant, issuer string) Scope {
	if tenant == globalTenant {
		issuer = localPrefix + issuer
	}
	return Scope{tenant, issuer}
}

// Scopes returns all scopes that count in the tenant, for a key manager of owner with these Issuers.
func Scopes(owner string, isGlobal bool, tenant string, issuers []string) []Scope {
	scopes := make([]Scope, 0, 2*len(issuers))
	for _, issuer := range issuers {
		scopes = append(scopes, Main(owner, isGlobal, issuer))
	}
	if owner == globalTenant { // it is global, or may have been
		for _, issuer := range issuers {
			scopes = append(scopes, Local(tenant, issuer))
		}
	}
	return scopes
}

// TokenScopes is Scopes for one token. If a rule has matched it, its iss may have revocations from another record.
func TokenScopes(owner string, isGlobal bool, tenant string, issuers []string, iss string) []Scope {
	scopes := Scopes(owner, isGlobal, tenant, issuers)
	if iss == "" || slices.Contains(issuers, iss) {
		return scopes
	}
	return append(scopes, IssuerScopes(tenant, iss)...)
}

// TenantScopes returns where a tenant's own revocations of an issuer are, whichever record has had it.
func TenantScopes(tenant, issuer string) []Scope {
	return slices.Compact([]Scope{{tenant, issuer}, Local(tenant, issuer)})
}

// IssuerScopes is TenantScopes with the revocations for all tenants.
func IssuerScopes(tenant, issuer string) []Scope {
	return append(TenantScopes(tenant, issuer), Main(globalTenant, true, issuer))
}

// Lifts returns the scope of the events that lift the revocations in s. A token without iat counts as issued just
// after the issued_before of such an event with the same kind and target.
func (s Scope) Lifts() Scope { return Scope{s.Tenant, liftPrefix + s.Issuer} }

// LiftedIssuer returns the issuer whose revocation an event lifts. It returns any other issuer as it is.
func LiftedIssuer(issuer string) string { return strings.TrimPrefix(issuer, liftPrefix) }
