// Package outside holds the names under which the tokens of other key managers are revoked. The state machine
// writes them, and nodes and gateways look them up (ADR 33).
package outside

import (
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
)

// AllTokens is the target of the kind keymanager that stands for all of a server's tokens. It cannot be the name of a key manager.
const AllTokens = "*"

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

const (
	recordPrefix = Reserved + "record:"
	globalPrefix = Reserved + "global:"

	globalTenant = "default"
)

// Namespace is the tenant and the issuer of an event. For another key manager, that issuer is made from the ID of its record, so
// revocations stay with the record however it is changed.
type Namespace struct{ Tenant, Issuer string }

// InTenant returns the namespace of the revocations that count in one tenant, at the key manager with this ID.
func InTenant(tenant string, manager uint64) Namespace {
	return Namespace{tenant, recordPrefix + strconv.FormatUint(manager, 10)}
}

// Everywhere returns the namespace of the revocations that count in all tenants, at the global key manager with this ID.
func Everywhere(manager uint64) Namespace {
	return Namespace{globalTenant, globalPrefix + strconv.FormatUint(manager, 10)}
}

// Namespaces returns all namespaces that count in a tenant, for the key manager with this ID.
func Namespaces(tenant string, manager uint64, isGlobal bool) []Namespace {
	if isGlobal {
		return []Namespace{InTenant(tenant, manager), Everywhere(manager)}
	}
	return []Namespace{InTenant(tenant, manager)}
}

// IsGlobal reports whether s is the result of Everywhere.
func (s Namespace) IsGlobal() bool {
	return s.Tenant == globalTenant && strings.HasPrefix(s.Issuer, globalPrefix)
}
