package core

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// Reason identifies why a token was rejected. The set of values is fixed, so it is safe as a metric label.
type Reason string

// Rejection reasons, in the order of the checks.
const (
	NoToken            Reason = "no_token"
	BadScheme          Reason = "bad_scheme"
	NotSynced          Reason = "not_synced" // no contact with the cluster yet
	Stale              Reason = "stale"      // the last sync is older than MaxStaleness
	Malformed          Reason = "malformed"
	UnknownAPI         Reason = "unknown_api"
	APIDisabled        Reason = "api_disabled"
	APISunset          Reason = "api_sunset"      // the API was deprecated, and has ended
	APIUnsupported     Reason = "api_unsupported" // the API requires a feature that this gateway lacks
	UnknownIssuer      Reason = "unknown_issuer"
	KeyManagerDisabled Reason = "key_manager_disabled"
	KeyManagerNotAtAPI Reason = "key_manager_not_at_api"
	ExchangeNeeded     Reason = "exchange_needed"
	UnknownKey         Reason = "unknown_key"
	BadSignature       Reason = "bad_signature"
	WrongType          Reason = "wrong_type"
	Expired            Reason = "expired"
	NotYetValid        Reason = "not_yet_valid"
	LifetimeExceeded   Reason = "lifetime_exceeded" // another issuer's token could outlive its revocation
	WrongAudience      Reason = "wrong_audience"
	Inactive           Reason = "inactive" // introspection reports the token as not active
	Revoked            Reason = "revoked"
	Bound              Reason = "bound_token"       // the required DPoP proof or certificate is missing
	Unbound            Reason = "unbound_token"     // sent with the scheme DPoP, but bound to no key
	BadProof           Reason = "bad_proof"         // the DPoP proof is invalid for this request or token
	ProofUsed          Reason = "proof_used"        // the DPoP proof was replayed
	ProofsFull         Reason = "proofs_full"       // the DPoP replay cache is full
	AmbiguousPath      Reason = "ambiguous_path"    // servers could read the path as different operations
	UnknownOperation   Reason = "unknown_operation" // matches none of the API's operations
	InsufficientScope  Reason = "insufficient_scope"
	UsersOnly          Reason = "users_only"  // the token does not show that it stands for a user
	Unreachable        Reason = "unreachable" // an opaque token, and no node or key manager answered
	Internal           Reason = "internal"
)

// Refusal is the error that Validate returns for a rejected token. Values are shared and must not be
// modified.
type Refusal struct {
	Reason  Reason
	Status  int    // HTTP status for the caller: 401, 403, 410, 429, or 503 if the gateway cannot decide now
	Code    string // OAuth error code (RFC 6750 §3.1), empty when no token came
	Scope   string // the scopes to ask for: with insufficient_scope, and with every 401 of an MCP server
	Scheme  string // challenge scheme: DPoP, or empty for Bearer
	Message string // advice for the caller; never quotes the token

	KeyManager string // the token's key manager, if known
	// Tenant and ClientID are for the operator's log. ClientID names the client of an authentic token, or a known
	// API key. Otherwise it is empty.
	Tenant, ClientID string
	// ResourceMetadata is the URL of an MCP server's metadata (RFC 9728 §5.1), or empty.
	ResourceMetadata string
	// IsInactive is set with NotSubscribed if there is a subscription that waits for its approval, or was declined.
	IsInactive bool
	// Limit is the limit that a refusal with the status 429 has met. Otherwise it is nil.
	Limit *Limit
	// Deprecation is set with APISunset. Otherwise it is nil.
	Deprecation *Deprecation
	// RPCID is set for a 429 of an MCP server. It is the JSON text of the request's ID, or null if that is unknown.
	RPCID string
}

// withManager sets the name of the token's key manager, if m is not nil, and returns r.
func (r *Refusal) withManager(m *match.Manager) *Refusal {
	if m != nil {
		r.KeyManager = m.Name
	}
	return r
}

// withUnsupportedAlg names the algorithm if that is why verify.Parse has returned err, and returns r.
func (r *Refusal) withUnsupportedAlg(err error) *Refusal {
	if alg := verify.UnsupportedAlg(err); alg != "" {
		r.Message = "the access token is signed with " + alg + ", which is not supported"
	}
	return r
}

// withAudienceOf says how to get a token for the API, which may be nil, from the key manager m, and returns r.
func (r *Refusal) withAudienceOf(api *match.API, ofGateway []string, m *match.Manager) *Refusal {
	audiences := ofGateway
	if api != nil && len(api.Audience) > 0 {
		audiences = api.Audience
	}

	switch {
	case len(audiences) > 0 && m.Own:
		r.Message += "; get one for " + audiences[0] + ", by adding audience=" + audiences[0] + " to the token request"
	case len(audiences) > 0:
		r.Message += "; get one for " + audiences[0] + ", by asking for a scope of this API or by naming that audience"
	case m.Own && len(m.Issuers) > 0:
		r.Message += "; this API has none, so get one for the issuer, by adding audience=" + m.Issuers[0] + " to the token request"
	default:
		r.Message += "; this API has none, so get one without naming an audience or a resource"
	}
	return r
}

// withScopes names the scopes that the request needs, if any, and returns r.
func (r *Refusal) withScopes(api *match.API, needs []string) *Refusal {
	r.Scope = strings.Join(needs, " ")
	if r.Reason != InsufficientScope || len(needs) == 0 {
		return r
	}
	if len(needs) == 1 {
		r.Message += "; get one with " + needs[0]
		return r
	}

	conjunction := " or "
	if api.MCP != nil || slices.Equal(needs, api.Scopes) || isScopeSet(api, r.Scope) {
		conjunction = " and "
	}
	r.Message += "; get one with " + strings.Join(needs, conjunction)
	return r
}

// withClient sets the client of an authentic token, and returns r.
func (r *Refusal) withClient(tenant, id string) *Refusal {
	r.Tenant = tenant
	r.ClientID = id
	return r
}

// Error returns the reason and the message.
func (r *Refusal) Error() string { return string(r.Reason) + ": " + r.Message }

// ReasonOf returns the Reason of a *Refusal, or Internal for any other error.
func ReasonOf(err error) Reason {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.Reason
	}
	return Internal
}

const (
	codeInvalidToken      = "invalid_token"
	codeInsufficientScope = "insufficient_scope"
	codeInvalidRequest    = "invalid_request"
	codeInvalidProof      = "invalid_dpop_proof"
	codeUnavailable       = "temporarily_unavailable"
)

// allReasons returns every Reason value.
func allReasons() []Reason {
	return []Reason{UnknownAPIKey, WrongAPI, APIKeysOff, APIKeySuspended, NotSubscribed, SubscriptionBlocked, NoSandbox, WrongNetwork,
		NoToken, BadScheme, NotSynced, Stale, Malformed, UnknownAPI, APIDisabled, APIUnsupported, UnknownIssuer, KeyManagerDisabled,
		KeyManagerNotAtAPI, ExchangeNeeded, AmbiguousPath, UnknownOperation, UnknownKey, BadSignature, WrongType,
		Expired, NotYetValid, LifetimeExceeded, WrongAudience, Inactive, Revoked,
		Bound, Unbound, BadProof, ProofUsed, ProofsFull, BadMCPRequest, InsufficientScope, UsersOnly, Unreachable, Internal,
		RateLimited, QuotaExceeded, BudgetExceeded, TokenRateLimited, TokensReserved, APISunset}
}

// newRefusal returns a Refusal with the HTTP status, error code and message for a reason. It allocates only
// the Refusal.
func newRefusal(reason Reason) *Refusal {
	r := &Refusal{Reason: reason, Status: 401, Code: codeInvalidToken}
	switch reason {
	case NoToken:
		r.Code = ""
		r.Message = "send an access token in the header Authorization: Bearer TOKEN"
	case BadScheme:
		r.Code = codeInvalidRequest
		r.Message = "use the scheme Bearer, or DPoP for a token that is bound to a key"
	case NotSynced:
		r.Status = 503
		r.Code = codeUnavailable
		r.Message = "the gateway has not reached the cluster yet; try again soon"
	case Stale:
		r.Status = 503
		r.Code = codeUnavailable
		r.Message = "the gateway has had no contact with the cluster for too long; try again later"
	case Malformed:
		r.Message = "the access token is not well-formed; send the whole access_token that the token endpoint gives for a client's ID and secret"
	case UnknownAPI:
		r.Status = 403
		r.Code = codeInvalidRequest
		r.Message = "the gateway knows no API of this name; check the address and its version in the catalogue"
	case APIDisabled:
		r.Status = 403
		r.Code = codeInvalidRequest
		r.Message = "the API is disabled, or no administrator has confirmed it yet"
	case APISunset:
		r.Status = 410
		r.Code = codeInvalidRequest
		r.Message = "the API was retired"
	case APIUnsupported:
		r.Status = 403
		r.Code = codeInvalidRequest
		r.Message = "the API requires a feature that this gateway lacks; ask an administrator to upgrade the gateway"
	case ExchangeNeeded:
		r.Message = "tokens of this key manager are not accepted directly: exchange the token at the token endpoint (RFC 8693)"
	case AmbiguousPath:
		r.Status = 403
		r.Code = codeInvalidRequest
		r.Message = "the path is ambiguous; send it without dot segments, empty segments, semicolons or control characters; " +
			"a slash within a value needs encoded_slashes, and the path with that slash decoded must not be one that you may not call"
	case UnknownOperation:
		r.Status = 403
		r.Code = codeInvalidRequest
		r.Message = "the API has no operation with this method and path, or has closed it; check them and the version in the catalogue"
	case BadMCPRequest:
		r.Status = 403
		r.Code = codeInvalidRequest
		r.Message = "the request does not clearly name its MCP method and name"
	case UnknownIssuer:
		r.Message = "no key manager is configured for the token's issuer"
	case KeyManagerDisabled:
		r.Message = "the token's key manager is disabled"
	case KeyManagerNotAtAPI:
		r.Status = 403
		r.Message = "the token's key manager may not be used at this API"
	case NotSubscribed:
		r.Status = 403
		r.Message = "this API needs an active subscription that covers this caller; ask the API's owner for one, or wait for its approval"
	case SubscriptionBlocked:
		r.Status = 403
		r.Message = "the subscription to this API is blocked; ask its developer"
	case NoSandbox:
		r.Status = 403
		r.Message = "this API has no sandbox; use a production key"
	case UnknownKey:
		r.Message = "the token's signing key is not published"
	case BadSignature:
		r.Message = "the token's signature does not match"
	case WrongType:
		r.Message = "this is not an access token"
	case Expired:
		r.Message = "the access token has expired; get a new one"
	case NotYetValid:
		r.Message = "the access token is not valid yet; check the clocks"
	case LifetimeExceeded:
		r.Message = "the access token is older or lives longer than its key manager's max_token_lifetime allows"
	case WrongAudience:
		r.Message = "the access token is meant for another audience"
	case Inactive:
		r.Message = "the access token is not active; get a new one"
	case Revoked:
		r.Message = "the access token was revoked; get a new one"
	case Bound:
		r.Message = "the access token is bound to a key or certificate; send it with the DPoP scheme and a proof, or over a connection with the certificate"
	case Unbound:
		r.Message = "the access token is bound to no DPoP key; send it with the scheme Bearer"
	case BadProof:
		r.Code = codeInvalidProof
		r.Scheme = schemeDPoP
		r.Message = "the DPoP proof is not valid for this request and this token"
	case ProofUsed:
		r.Code = codeInvalidProof
		r.Scheme = schemeDPoP
		r.Message = "the DPoP proof was used before; create a new one for each request"
	case ProofsFull:
		r.Status = 503
		r.Code = codeUnavailable
		r.Message = "the DPoP replay cache is full; try again shortly"
	case InsufficientScope:
		r.Status = 403
		r.Code = codeInsufficientScope
		r.Message = "the access token lacks a scope that this API needs"
	case UsersOnly:
		r.Status = 403
		r.Message = "this operation is for users only; send an access token for which a user has signed in"
	case Unreachable:
		r.Status = 503
		r.Code = codeUnavailable
		r.Message = "no node is reachable to check this token; try again soon"
	default:
		r.Reason = Internal
		r.Status = 503
		r.Code = codeUnavailable
		r.Message = "internal gateway error; see the gateway's log"
	}
	return r
}
