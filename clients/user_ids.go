package clients

import (
	"encoding/base64"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// userIDLength is the length of a user's id: 128 bits in base64url (see package identity).
const userIDLength = 22

// checkNoUser rejects a new client ID that is, or looks like, the ID of a user of the tenant. The client and
// the user would otherwise have the same sub in their tokens (RFC 9700 §4.15). The state machine checks again
// for an existing user when it stores the client.
func checkNoUser(v *state.View, tenant, id string) error {
	taken, err := v.IsSubject(tenant, id)
	if err != nil {
		return err
	}
	if taken {
		return errUserID
	}
	owner, err := v.IssuerOfSubject(tenant, id)
	if err != nil {
		return err
	}
	if state.IsProviderOwner(owner) {
		return fieldErrorf("client_id", "a deleted user had this id from her identity provider, and may return; choose another id")
	}
	if isUserID(id) {
		return fieldErrorf("client_id", "it has the form of a user's id, which a user had or may get; choose another id")
	}
	return nil
}

var errUserID = fieldErrorf("client_id", "a user of this tenant has this id, and tokens would not tell them apart; choose another id")

// isUserID reports whether id looks like a generated user ID (22 base64url characters), whether or not such a
// user exists. It returns false for an all-lowercase or all-uppercase ID, because random IDs almost always
// mix cases.
func isUserID(id string) bool {
	if len(id) != userIDLength || strings.ToLower(id) == id || strings.ToUpper(id) == id {
		return false
	}
	_, err := base64.RawURLEncoding.Strict().DecodeString(id)
	return err == nil
}
