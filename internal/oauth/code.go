package oauth

import (
	"net/http"
)

// Code is an OAuth error code. It implements error, so errors.Is(err, oauth.InvalidGrant) works.
type Code string

// Error codes from RFC 6749 §4.1.2.1 and §5.2 and from its extensions.
const (
	InvalidRequest          Code = "invalid_request"
	InvalidClient           Code = "invalid_client"
	InvalidGrant            Code = "invalid_grant"
	UnauthorizedClient      Code = "unauthorized_client"
	UnsupportedGrantType    Code = "unsupported_grant_type"
	UnsupportedResponseType Code = "unsupported_response_type"
	InvalidScope            Code = "invalid_scope"
	AccessDenied            Code = "access_denied"
	ServerError             Code = "server_error"
	TemporarilyUnavailable  Code = "temporarily_unavailable"

	InvalidToken                   Code = "invalid_token"                    // RFC 6750 §3.1
	InsufficientUserAuthentication Code = "insufficient_user_authentication" // RFC 9470 §3
	InsufficientScope              Code = "insufficient_scope"               // RFC 6750 §3.1

	UnsupportedTokenType        Code = "unsupported_token_type"        // RFC 7009 §2.2.1
	InvalidTarget               Code = "invalid_target"                // RFC 8707 §2
	InvalidAuthorizationDetails Code = "invalid_authorization_details" // RFC 9396 §5
	InvalidDPoPProof            Code = "invalid_dpop_proof"            // RFC 9449 §5
	UseDPoPNonce                Code = "use_dpop_nonce"                // RFC 9449 §8

	AuthorizationPending Code = "authorization_pending" // RFC 8628 §3.5
	SlowDown             Code = "slow_down"             // RFC 8628 §3.5
	ExpiredToken         Code = "expired_token"         // RFC 8628 §3.5

	UnknownUserID         Code = "unknown_user_id"         // OpenID Connect CIBA Core §13
	InvalidBindingMessage Code = "invalid_binding_message" // OpenID Connect CIBA Core §13

	InvalidRedirectURI    Code = "invalid_redirect_uri"    // RFC 7591 §3.2.2
	InvalidClientMetadata Code = "invalid_client_metadata" // RFC 7591 §3.2.2

	InvalidSoftwareStatement    Code = "invalid_software_statement"    // RFC 7591 §3.2.2
	UnapprovedSoftwareStatement Code = "unapproved_software_statement" // RFC 7591 §3.2.2

	LoginRequired        Code = "login_required"         // OpenID Connect Core §3.1.2.6
	InteractionRequired  Code = "interaction_required"   // OpenID Connect Core §3.1.2.6
	ConsentRequired      Code = "consent_required"       // OpenID Connect Core §3.1.2.6
	InvalidRequestURI    Code = "invalid_request_uri"    // OpenID Connect Core §3.1.2.6
	InvalidRequestObject Code = "invalid_request_object" // RFC 9101 §6, OpenID Connect Core §3.1.2.6
	RequestNotSupported  Code = "request_not_supported"  // OpenID Connect Core §3.1.2.6

	// OutcomeUnknown is specific to Keyraft: a write was proposed, but its result did not arrive in time.
	// Retry with the same Idempotency-Key, or read the state.
	OutcomeUnknown Code = "outcome_unknown"
)

// Error returns the code as it appears in a response.
func (c Code) Error() string { return string(c) }

// With returns an Error with this code. description should say what to do; it is sent to the client and must
// not contain secrets or tokens. Characters forbidden by RFC 6749 §5.2 are replaced.
func (c Code) With(description Fixed) *Error {
	return &Error{code: c, description: Text{whole: string(description)}}
}

// Withf returns an Error with this code and a formatted description, which must not contain secrets.
func (c Code) Withf(format string, args ...any) *Error {
	return &Error{code: c, description: Textf(format, args...)}
}

// httpStatus returns the HTTP status that the code's RFC specifies, or 400 by default.
func (c Code) httpStatus() int {
	switch c {
	case InvalidClient, InvalidToken:
		return http.StatusUnauthorized
	case InsufficientScope:
		return http.StatusForbidden
	case ServerError:
		return http.StatusInternalServerError
	case TemporarilyUnavailable, OutcomeUnknown:
		return http.StatusServiceUnavailable
	default:
		return http.StatusBadRequest
	}
}

// UnmetAuthenticationRequirements says that no login could meet the requested acr (OpenID Connect Unmet Authentication Requirements).
const UnmetAuthenticationRequirements Code = "unmet_authentication_requirements"
