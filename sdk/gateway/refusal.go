package gateway

import (
	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Refusal is the error for a refused request. It is shared and must not be modified.
//
// Reason says why, Status is the HTTP status for the caller, and Message is advice that never quotes the token. The method
// Respond sends all that as the response. Without an [net/http.ResponseWriter], use Body, and Challenge for the header
// WWW-Authenticate (RFC 6750 §3). Tenant, ClientID and KeyManager are for your log.
//
// [core.Refusal] has the details.
type Refusal = core.Refusal

// Reason says why a request was refused. It comes from a fixed set, so it is safe as a metric label. A later release may
// add to the set. The method Describe returns a reason's usual message.
type Reason = core.Reason

// ReasonOf returns the Reason of a *[Refusal], or [Internal] for any other error.
func ReasonOf(err error) Reason { return core.ReasonOf(err) }

// The reasons for which the gateway cannot decide now. Their status is 503.
const (
	NotSynced   = core.NotSynced   // it has not reached the cluster yet
	Stale       = core.Stale       // the last sync is older than Config.MaxStaleness
	Unreachable = core.Unreachable // no node or key manager has answered about an opaque token
	ProofsFull  = core.ProofsFull  // it remembers Config.MaxProofs DPoP proofs already
	Internal    = core.Internal    // see its log
)

// The reasons that lie in the token.
const (
	NoToken            = core.NoToken            // the request has none
	BadScheme          = core.BadScheme          // the scheme is neither Bearer nor DPoP
	Malformed          = core.Malformed          // it cannot be parsed
	UnknownIssuer      = core.UnknownIssuer      // no key manager has its issuer
	KeyManagerDisabled = core.KeyManagerDisabled // its key manager is disabled
	ExchangeNeeded     = core.ExchangeNeeded     // its key manager's tokens must be exchanged first (RFC 8693)
	UnknownKey         = core.UnknownKey         // its signing key is not published
	BadSignature       = core.BadSignature       // its signature does not match
	WrongType          = core.WrongType          // it is not an access token
	Expired            = core.Expired            // its exp has passed
	NotYetValid        = core.NotYetValid        // it is dated in the future
	LifetimeExceeded   = core.LifetimeExceeded   // it is another issuer's, and could outlive its revocation
	WrongAudience      = core.WrongAudience      // it is meant for somebody else
	Inactive           = core.Inactive           // introspection reports it as not active
	Revoked            = core.Revoked            // a revocation covers it
	Bound              = core.Bound              // it lacks the DPoP proof or certificate that it is bound to
	Unbound            = core.Unbound            // it came with the scheme DPoP, but is bound to no key
	BadProof           = core.BadProof           // the DPoP proof is not valid for this request and token
	ProofUsed          = core.ProofUsed          // the DPoP proof was used before
)

// The reasons that only API keys have.
const (
	UnknownAPIKey   = core.UnknownAPIKey   // the gateway knows no such key
	WrongAPI        = core.WrongAPI        // the key was made for other APIs, or the request names no API
	APIKeysOff      = core.APIKeysOff      // the API accepts no keys
	APIKeySuspended = core.APIKeySuspended // its application is suspended, or its tenant allows no keys
	WrongNetwork    = core.WrongNetwork    // the client's address is unknown or outside the key's networks
)

// The reasons that lie in the rules of an API.
const (
	UnknownAPI          = core.UnknownAPI          // there is no API of this name
	APIDisabled         = core.APIDisabled         // it is disabled
	APISunset           = core.APISunset           // it was deprecated, and has ended
	APIUnsupported      = core.APIUnsupported      // it requires a feature that this release lacks
	KeyManagerNotAtAPI  = core.KeyManagerNotAtAPI  // it does not accept the token's key manager
	AmbiguousPath       = core.AmbiguousPath       // servers could read the path as different operations
	UnknownOperation    = core.UnknownOperation    // the request matches none of its operations
	BadMCPRequest       = core.BadMCPRequest       // the MCP headers are missing, malformed or differ from the body
	InsufficientScope   = core.InsufficientScope   // the token lacks a scope
	UsersOnly           = core.UsersOnly           // the token does not show that it stands for a user
	NotSubscribed       = core.NotSubscribed       // no active subscription covers the caller
	SubscriptionBlocked = core.SubscriptionBlocked // the caller's subscription is blocked
	NoSandbox           = core.NoSandbox           // the key is a sandbox key; see Config.Sandbox
)

// The reasons for which a caller's plan has no room. Their status is 429.
const (
	RateLimited      = core.RateLimited      // by its rate of calls
	QuotaExceeded    = core.QuotaExceeded    // by its quota of calls
	BudgetExceeded   = core.BudgetExceeded   // by its budget of model tokens
	TokenRateLimited = core.TokenRateLimited // by its rate of model tokens
	TokensReserved   = core.TokensReserved   // running calls may need all model tokens that are left
)
