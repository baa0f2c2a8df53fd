package saml

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
)

// ConsumedKind marks SAML assertions in the table of used one-time values. The token endpoint and browser
// logins share it, so an assertion cannot be used at both.
const ConsumedKind = "saml assertion"

// UsedID returns the assertion's key for replay detection: a hash of its issuer and ID (SAML core §1.3.4).
func (a *Assertion) UsedID() string {
	sum := sha256.Sum256([]byte(strconv.Itoa(len(a.Issuer)) + ":" + a.Issuer + a.ID))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// ErrNoSubject means that an assertion has no NameID, and no attribute is configured to replace the NameID.
var ErrNoSubject = errors.New("the assertion has no NameID; let the provider send one, or name an attribute in subject_claim")

// Claims converts the assertion to claims, with the NameID as sub. Each attribute appears under its name, and
// under its friendly name if that is free. Multiple values become a list.
func (a *Assertion) Claims() map[string]json.RawMessage {
	values := map[string][]string{}
	for _, attribute := range a.Attributes {
		values[attribute.Name] = append(values[attribute.Name], attribute.Values...)
	}
	for _, attribute := range a.Attributes {
		if _, taken := values[attribute.Friendly]; !taken && attribute.Friendly != "" {
			values[attribute.Friendly] = attribute.Values
		}
	}
	delete(values, "sub") // an attribute never passes for the NameID
	if a.Subject.Value != "" {
		values["sub"] = []string{a.Subject.Value}
	}

	out := make(map[string]json.RawMessage, len(values))
	for name, all := range values {
		var value any = all
		if len(all) == 1 {
			value = all[0]
		}
		if text, err := json.Marshal(value); err == nil { // encoding strings cannot fail
			out[name] = text
		}
	}
	return out
}
