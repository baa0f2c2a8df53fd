package wire

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
)

// Event kinds that carry the current definition of a key manager or API. Data is a Manager or an API, or null
// after a deletion. Tenant is empty for a global key manager. Gateways request these kinds with ParamAlso.
const (
	KindManager = "manager"
	KindAPI     = "api"
)

// Event kinds that say who may call an API. Event.Data holds a match.Subscriber or a match.Subscription, or null after a
// deletion. Gateways request them with ParamAlso.
const (
	KindSubscriber    = "subscriber"
	KindSubscription  = "subscription"
	SubscriptionKinds = KindSubscriber + "," + KindSubscription
)

// ParamAlso is the query parameter that requests additional event kinds, separated by commas. Nodes ignore
// unknown kinds and list the included kinds in the response header HeaderAlso.
const (
	ParamAlso  = "also"
	HeaderAlso = "X-Keyraft-Also"
)

// Manager is the key manager definition that nodes send to gateways. It never contains connector credentials.
type Manager struct {
	Tenant           string          `json:"tenant"`
	Name             string          `json:"name"`
	ID               uint64          `json:"id"` // 0: the built-in one
	Type             string          `json:"type"`
	Enabled          bool            `json:"enabled"`
	Global           bool            `json:"global"`
	Issuers          []string        `json:"issuers"` // compared byte by byte
	JWKS             json.RawMessage `json:"jwks,omitempty"`
	Pinned           bool            `json:"pinned,omitempty"` // the keys have no kid, so each key is tried
	ClaimMappings    []ClaimMapping  `json:"claim_mappings,omitempty"`
	TokenHandling    []TokenHandling `json:"token_handling,omitempty"`
	SelfValidateJWT  bool            `json:"self_validate_jwt"` // if false, JWTs are introspected through a node
	TokenType        string          `json:"token_type"`        // direct, exchanged, both
	JWTsWithoutIss   bool            `json:"jwts_without_iss,omitempty"`
	MaxTokenLifetime int64           `json:"max_token_lifetime,omitempty"` // seconds
	// OwnClientID is Keyraft's client ID at the key manager. A token with this audience is meant for Keyraft.
	OwnClientID string `json:"own_client_id,omitempty"`
	// Requires names the features without which its tokens must be refused. With FeatureOpenTo, no API is open to its
	// clients without naming it.
	Requires []string `json:"requires,omitempty"`

	verify.Reading
}

// ClaimMapping renames a claim in an external issuer's tokens from Remote to Local.
type ClaimMapping struct {
	Remote string `json:"remote"`
	Local  string `json:"local"`
}

// TokenHandling is a rule for recognizing a key manager's opaque tokens.
type TokenHandling struct {
	Order int    `json:"order"`
	Kind  string `json:"kind"` // reference, custom
	Value string `json:"value"`
}

// EncodeData encodes a Manager or an API as JSON for Event.Data. It returns false if the result exceeds
// MaxData.
func EncodeData(v any) (data []byte, ok bool) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil || b.Len() > MaxData {
		return nil, false
	}
	return bytes.TrimSpace(b.Bytes()), true
}

// TokenTarget returns the revocation target for a third-party token of any form.
func TokenTarget(token string) string {
	if jwt, err := verify.ParseAnyAlgorithm(token); err == nil {
		return jwt.Claims.TokenID()
	}
	return OpaqueTarget(token)
}

// RefusalTTL is how long a gateway, and a node, repeat another server's word that a token is not active. It is short, because a
// replica of that server may not know a new token yet.
const RefusalTTL = 5 * time.Second

// OpaqueTarget returns the revocation target for a third-party token that is no JWT. The target is a SHA-256
// hash, so the token is never stored.
func OpaqueTarget(token string) string {
	return outside.Hashed(token)
}
