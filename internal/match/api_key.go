package match

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"math/big"
	"net/netip"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/subscription"
)

// OpaquePrefix begins every opaque access token of Keyraft's own.
const OpaquePrefix = "kr1_"

// An API key is APIKeyPrefix, 43 random characters (256 bits) and a checksum of 6 characters. The checksum is
// the CRC-32 (IEEE) of everything before it. Both parts are numbers in base 62, padded with zeros.
const (
	APIKeyPrefix = "krk1_"

	base62         = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	randomLength   = 43
	checksumLength = 6
	apiKeyLength   = len(APIKeyPrefix) + randomLength + checksumLength
	apiKeyIDLength = 24
)

// The headers that hold an API key, beside Authorization, unless the API or the gateway names others. WSO2 uses the first.
const (
	HeaderAPIKey  = "ApiKey"
	HeaderXAPIKey = "X-API-Key"
)

// The verdicts that only API keys get.
const (
	UnknownAPIKey   Verdict = "unknown_api_key"
	APIKeyExpired   Verdict = "expired"
	WrongAPI        Verdict = "wrong_api"
	APIKeysOff      Verdict = "api_keys_off"
	APIKeySuspended Verdict = "api_key_suspended"
	WrongNetwork    Verdict = "wrong_network"
	WrongAudience   Verdict = "wrong_audience"
)

// FormatAPIKey returns the API key for 256 random bits.
func FormatAPIKey(random [32]byte) string {
	digits := new(big.Int).SetBytes(random[:]).Text(len(base62))
	text := APIKeyPrefix + strings.Repeat("0", randomLength-len(digits)) + digits
	sum := computeChecksum([]byte(text))
	return text + string(sum[:])
}

func computeChecksum(text []byte) (digits [checksumLength]byte) {
	sum := crc32.ChecksumIEEE(text)
	for i := checksumLength - 1; i >= 0; i-- {
		digits[i] = base62[sum%62]
		sum /= 62
	}
	return digits
}

// LooksLikeAPIKey reports whether text has the prefix of an API key. The rest may be damaged.
func LooksLikeAPIKey(text string) bool { return strings.HasPrefix(text, APIKeyPrefix) }

// ContainsAPIKey reports whether text has an API key in Keyraft's form anywhere in it. The checksum may be wrong.
func ContainsAPIKey(text string) bool {
	_, rest, found := strings.Cut(text, APIKeyPrefix)
	for found {
		if len(rest)-len(strings.TrimLeft(rest, base62)) >= apiKeyLength-len(APIKeyPrefix) {
			return true
		}
		_, rest, found = strings.Cut(rest, APIKeyPrefix)
	}
	return false
}

// APIKeyHash is the SHA-256 of an API key in lowercase hex. A key has 256 random bits, so its hash needs no
// salt and no secret. For a key that another gateway has issued, see HashImportedKey.
type APIKeyHash string

// HashAPIKey returns the hash of an API key. It returns false if the form or the checksum of text is wrong.
func HashAPIKey(text string) (APIKeyHash, bool) {
	if len(text) != apiKeyLength || !LooksLikeAPIKey(text) || strings.Trim(text[len(APIKeyPrefix):], base62) != "" {
		return "", false
	}
	raw := []byte(text)
	const end = apiKeyLength - checksumLength
	if computeChecksum(raw[:end]) != [checksumLength]byte(raw[end:]) {
		return "", false
	}
	sum := sha256.Sum256(raw)
	return APIKeyHash(hex.EncodeToString(sum[:])), true
}

// HashImportedKey returns the hash under which a tenant has an imported API key, given the key's SHA-256. Several tenants may import
// the same key, and none must be able to choose the ID of another's.
func HashImportedKey(tenant string, sum [sha256.Size]byte) APIKeyHash {
	bound := sha256.Sum256(slices.Concat([]byte("keyraft imported key\x00"), sum[:], []byte(tenant)))
	return APIKeyHash(hex.EncodeToString(bound[:]))
}

// HashKeyOf is HashAPIKey for a text that may also be one of the tenant's imported keys, which have no particular form.
func HashKeyOf(tenant, text string) (APIKeyHash, bool) {
	if LooksLikeAPIKey(text) || text == "" {
		return HashAPIKey(text)
	}
	return HashImportedKey(tenant, sha256.Sum256([]byte(text))), true
}

// ID returns the public ID of the key: the first 24 characters of its hash.
func (h APIKeyHash) ID() string { return string(h[:min(len(h), apiKeyIDLength)]) }

// ParseNetwork parses a network in CIDR notation, or a single IP address. It clears the host bits, and
// converts an IPv4-mapped IPv6 network to IPv4.
func ParseNetwork(text string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(text)
	if address, notAddress := netip.ParseAddr(text); notAddress == nil && address.Zone() == "" {
		network, err = address.Prefix(address.BitLen())
	}
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%.60q is not an IP address or a network such as 192.0.2.0/24", text)
	}
	const mappedBits = 96
	if network = network.Masked(); network.Addr().Is4In6() {
		network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-mappedBits)
	}
	return network, nil
}

// APIKeyRule holds an API's settings for API keys.
type APIKeyRule struct {
	Off    bool   `json:"off,omitempty"`
	Header string `json:"header,omitempty"` // see SplitHeaders; "": the gateway decides
	Query  string `json:"query,omitempty"`  // names of query parameters, in the same form; "": none
}

// SplitHeaders returns the names in a list such as "Authorization, X-Shop-Key". There is at least one, which may be empty.
func SplitHeaders(list string) []string {
	names := strings.Split(list, ",")
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, " ")
	}
	return names
}

// APIKey describes an API key to gateways. Times are Unix seconds.
type APIKey struct {
	Hash        APIKeyHash     `json:"hash"`
	Tenant      string         `json:"tenant"`
	Application string         `json:"application"`
	APIs        []string       `json:"apis,omitempty"`       // the only ones at which it works; empty: all
	Scope       string         `json:"scope,omitempty"`      // separated by spaces
	AllScopes   bool           `json:"all_scopes,omitempty"` // Scope is for all of its APIs, and at each only that API's scopes count
	Networks    []netip.Prefix `json:"networks,omitempty"`   // empty: every address
	Suspended   bool           `json:"suspended,omitempty"`  // its application is, or the tenant allows no API keys at present
	Sandbox     bool           `json:"sandbox,omitempty"`
	CreatedAt   int64          `json:"created_at"`
	ExpiresAt   int64          `json:"expires_at,omitempty"` // 0: never
	Head        uint64         `json:"head"`                 // only later revocations cover the key
}

// Matches reports whether k is the tenant's key with this hash. k may be nil.
func (k *APIKey) Matches(tenant string, hash APIKeyHash) bool {
	return k != nil && k.Tenant == tenant && subtle.ConstantTimeCompare([]byte(k.Hash), []byte(hash)) == 1
}

// Caller returns who calls with the key.
func (k *APIKey) Caller() Caller { return callerOfKey(k.Application, k.Scope, k.Sandbox) }

// APIKeyUse describes a request that presents an API key.
type APIKeyUse struct {
	API      *API // nil if the request names no API
	Request  Request
	Address  netip.Addr // of the client; the zero value if it is unknown
	Reported string     // the addresses that Address has reported, as in X-Forwarded-For
	Audience []string   // the gateway's own audiences
	Now      int64      // Unix seconds
}

// CheckAPIKey decides whether the key k may be used for a request. A key stands for a client credentials token
// of its application, so the rules for the built-in key manager apply too. CheckAPIKey ignores revocations. It
// returns the key's scopes that count for the request. If the verdict is InsufficientScope, needs lists the required ones.
func (t *Table) CheckAPIKey(k *APIKey, u APIKeyUse) (scope string, needs []string, v Verdict) {
	caller := k.Caller()
	if v = t.admitAPIKey(k, &caller, u); v != Allowed {
		return "", nil, v
	}
	if k.AllScopes {
		caller.Scope = subscription.Keep(caller.Scope, u.API.namesScope)
	}
	scope = t.CountScopes(u.API, &caller)
	needs, v = u.API.CheckScopes(scope, u.Request)
	if v == Allowed && len(scope) > maxScopeHeader {
		scope = u.API.keepScopesFor(scope, u.Request)
	}
	return scope, needs, v
}

// maxScopeHeader is how many bytes of an API key's scopes a backend gets in any case. Many servers take 8 KiB for all headers.
const maxScopeHeader = 4 << 10

// keepScopesFor returns those of the scopes that the rules for a request name, or all if it is not known which rules these are.
func (a *API) keepScopesFor(scope string, r Request) string {
	reached := a.listReached(r)
	if a.MCP != nil || len(reached) == 0 {
		return scope
	}

	named := slices.Clone(a.Scopes)
	for _, operation := range reached {
		named = append(append(named, operation.Scopes...), slices.Concat(operation.ScopeSets...)...)
	}
	return subscription.Keep(scope, func(name string) bool { return slices.Contains(named, name) })
}

func (t *Table) admitAPIKey(k *APIKey, caller *Caller, u APIKeyUse) Verdict {
	switch {
	case k.ExpiresAt != 0 && u.Now >= k.ExpiresAt:
		return APIKeyExpired
	case k.Suspended:
		return APIKeySuspended
	case u.API == nil, u.API.Tenant != k.Tenant, len(k.APIs) > 0 && !slices.Contains(k.APIs, u.API.Name):
		return WrongAPI
	}
	own := t.Manager(k.Tenant, Resident)
	if verdict := t.checkManager(own, u.API); verdict != Allowed {
		return verdict
	}
	subscribed := t.CheckSubscription(u.API, caller)
	switch {
	case u.API.Keys.Off:
		return APIKeysOff
	case subscribed != Allowed:
		return subscribed
	case len(k.Networks) > 0 && !k.allowsAddress(u.Address, u.Reported):
		return WrongNetwork
	case len(u.API.Audience) == 0 &&
		!t.AcceptsAudience(AudienceCheck{Tenant: k.Tenant, Gateway: u.Audience, Manager: own, Audience: own.Issuers}):
		return WrongAudience // nobody has checked that the application may have the gateway's audience
	}
	return Allowed
}

// namesScope reports whether any rule of the API, which must be in a Table, asks for a scope.
func (a *API) namesScope(name string) bool {
	a.routes.scopesOnce.Do(func() {
		all := slices.Clone(a.Scopes)
		for _, r := range a.Operations {
			all = append(append(all, r.Scopes...), slices.Concat(r.ScopeSets...)...)
		}
		if a.MCP != nil {
			for _, rule := range a.MCP.Rules {
				all = append(all, rule.Scopes...)
			}
		}
		slices.Sort(all)
		a.routes.scopes = slices.Compact(all)
	})
	_, found := slices.BinarySearch(a.routes.scopes, name)
	return found
}
