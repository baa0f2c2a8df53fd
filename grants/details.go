package grants

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Limits of authorization_details (RFC 9396).
const (
	maxDetails      = 16
	maxDetailsSize  = 8 << 10 // bytes
	maxDetailsDepth = 6
)

// ParseDetails validates authorization_details (RFC 9396 §2) and returns it as compact JSON, or nil if text
// is empty. Each type must be allowed for both the client and the tenant. The error is
// invalid_authorization_details.
func ParseDetails(tenant *state.Tenant, client *state.Client, text string) ([]byte, error) {
	if text == "" {
		return nil, nil
	}

	var list []json.RawMessage
	if len(text) > maxDetailsSize || !identity.StrictJSON([]byte(text), maxDetailsDepth) ||
		json.Unmarshal([]byte(text), &list) != nil || len(list) == 0 || len(list) > maxDetails {
		return nil, oauth.InvalidAuthorizationDetails.Withf("authorization_details must be a JSON array of 1 to %d objects, at most %d bytes and %d levels, without duplicate names", maxDetails, maxDetailsSize, maxDetailsDepth)
	}

	for _, detail := range list {
		kind := detailsType(detail)
		if kind == "" {
			return nil, oauth.InvalidAuthorizationDetails.With("each of authorization_details must be an object with a type")
		}
		if !slices.Contains(client.GetDetailsTypes(), kind) || !slices.Contains(tenant.GetSettings().GetDetailsTypes(), kind) {
			return nil, oauth.InvalidAuthorizationDetails.Withf("the type %.100s of authorization_details is not known here, or the client is not registered for it", kind)
		}
	}

	var short bytes.Buffer
	if err := json.Compact(&short, []byte(text)); err != nil {
		return nil, err
	}
	return short.Bytes(), nil
}

// detailsType returns the type field of an authorization_details object, or "" if it is missing or invalid.
func detailsType(detail json.RawMessage) string {
	var object map[string]json.RawMessage // a struct would match names case-insensitively
	var kind string
	if json.Unmarshal(detail, &object) != nil || json.Unmarshal(object["type"], &kind) != nil {
		return ""
	}
	return kind
}

// narrowDetails returns the authorization_details for a new token (RFC 9396 §6). If the token request has
// that parameter, each of its objects must equal one in `granted`. If not, the result is `granted`, whose types
// must still be allowed. Dropping the others could widen a token, because details can also limit its scope.
func narrowDetails(in *Input, granted []byte) ([]byte, error) {
	asked, err := ParseDetails(in.Tenant, in.Client, in.Form.Get("authorization_details"))
	if err != nil {
		return nil, err
	}
	if asked == nil {
		if _, err := ParseDetails(in.Tenant, in.Client, string(granted)); err != nil {
			return nil, oauth.InvalidGrant.With("the grant has a type of authorization_details that the client is not registered for; ask for its other objects, or ask the tenant's administrator")
		}
		return granted, nil
	}
	var previous, want []json.RawMessage
	if len(granted) > 0 {
		if err := json.Unmarshal(granted, &previous); err != nil {
			return nil, err
		}
	}
	if err := json.Unmarshal(asked, &want); err != nil {
		return nil, err
	}
	for _, detail := range want {
		if !slices.ContainsFunc(previous, func(h json.RawMessage) bool { return bytes.Equal(h, detail) }) {
			return nil, oauth.InvalidAuthorizationDetails.With("authorization_details asks for more than was granted; ask for some of its objects as they are, or leave it out")
		}
	}
	return asked, nil
}
