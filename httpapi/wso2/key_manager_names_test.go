package wso2

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/keymanagers"
)

// FuzzRenameKeyManager checks that a converted document is still JSON.
func FuzzRenameKeyManager(f *testing.F) {
	f.Add(`{"type":"other","endpoints":null,"tokenEndpoint":"x","additionalProperties":{"a":1,"self_validate_jwt":"true"}}`)
	f.Add(`{"tokenValidation":[null,{"type":"JWT","value":{"body":{}}}],"claimMapping":[null],"certificates":{"type":"PEM","value":""}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var document jsonObject
		if json.Unmarshal([]byte(text), &document) != nil {
			return
		}
		vendorOf := func(kind string) (keymanagers.Vendor, bool) { return keymanagers.Vendor{}, kind == "oidc" }
		if _, err := RenameKeyManager(document, vendorOf); err == nil {
			_, err = json.Marshal(document)
			assert.NoError(t, err)
		}
	})
}
