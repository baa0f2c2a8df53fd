package grants

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	objectType = "oauth-authz-req+jwt" // RFC 9101 §10.8
	// objectLife limits exp - iat and the age of nbf in a request object, in seconds (FAPI 2.0 §5.3.2.1).
	objectLife = 3600
)

// CheckObjectClaims checks the type, issuer, audience and times of a request object (RFC 9101 §4) or a signed
// CIBA request (CIBA Core §7.1.1). The caller must have verified the signature. now is in Unix seconds. The
// result is nil, or an error with the code errCode.
func CheckObjectClaims(t *verify.Token, clientID, issuer string, now int64, errCode oauth.Code) *oauth.Error {
	c := &t.Claims
	switch {
	case c.Type != "" && !strings.EqualFold(strings.TrimPrefix(c.Type, "application/"), objectType):
		return errCode.Withf("typ of the request object must be %s, or missing", objectType)
	case c.StatedKind() != verify.Unknown && c.StatedKind() != verify.RequestObject:
		return errCode.Withf("it is not a request object: it is marked as %s", c.StatedKind())
	case c.Issuer != clientID:
		return errCode.With("iss of the request object must be the client_id")
	case c.Subject == clientID:
		return errCode.With("sub is not allowed in a request object: the object could be mistaken for a client assertion (RFC 9101 §10.8)")
	}
	if err := t.Check(verify.Expect{Audience: []string{issuer}, Now: now, MaxLife: objectLife}); err != nil {
		return errCode.Withf("the request object is not valid: %v", err)
	}
	if c.NotBefore != 0 && c.NotBefore < now-objectLife {
		return errCode.With("nbf of the request object is more than an hour ago; sign a new one")
	}
	return nil
}

// objectParams holds the parameters of a request object. It implements Form.
type objectParams map[string][]string

// Get returns the value of a parameter, or "" unless it has exactly one value.
func (m objectParams) Get(name string) string {
	if all := m[name]; len(all) == 1 {
		return all[0]
	}
	return ""
}

// All returns all values of the named parameter in the request object.
func (m objectParams) All(name string) []string { return m[name] }

// ParseObjectParams converts a request object's JSON payload to request parameters (RFC 9101 §4). It returns
// false if the JSON is invalid or a known parameter has the wrong type.
func ParseObjectParams(payload string) (Form, bool) {
	var all map[string]json.RawMessage
	if json.Unmarshal([]byte(payload), &all) != nil {
		return nil, false
	}

	out := objectParams{}
	for name, raw := range all {
		switch name {
		case "iss", "aud", "exp", "iat", "nbf", "jti", "sub": // JWT claims, not request parameters
			continue
		case "claims", "authorization_details":
			out[name] = []string{string(raw)}
			continue
		}

		var text string
		var number int64
		var list []string
		switch {
		case json.Unmarshal(raw, &text) == nil:
			out[name] = []string{text}
		case json.Unmarshal(raw, &number) == nil:
			out[name] = []string{strconv.FormatInt(number, 10)}
		case (name == "resource" || name == "audience") && json.Unmarshal(raw, &list) == nil:
			out[name] = list
		case isKnownParam(name):
			return nil, false
		}
	}
	return out, true
}

// isKnownParam reports whether the authorization or CIBA endpoint uses the named parameter. In a request object, only
// known parameters are rejected for having the wrong JSON type.
func isKnownParam(name string) bool {
	switch name {
	case "client_id", "redirect_uri", "response_type", "response_mode", "scope", "state", "nonce", "code_challenge", "code_challenge_method",
		"prompt", "max_age", "login_hint", "id_token_hint", "ui_locales", "acr_values", "resource", "audience",
		"dpop_jkt", "request", "request_uri",
		"binding_message", "requested_expiry", "login_hint_token":
		return true
	}
	return false
}
