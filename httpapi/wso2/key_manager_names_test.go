package wso2

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/keymanagers"
)

// rename converts the members of a key manager. Every connector has the one setting client_id.
func rename(t *testing.T, members string) (document jsonObject, warnings []string, err error) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte("{"+members+"}"), &document))
	warnings, err = RenameKeyManager(document, func(kind string) (keymanagers.Vendor, bool) {
		return keymanagers.Vendor{Type: kind, Connection: []keymanagers.Field{{Name: "client_id"}}}, kind == "oidc" || kind == "keycloak"
	})
	return document, warnings, err
}

func TestKeyManagersOfWSO2AreConverted(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, sent, want, warning string }{
		{"our own names stay", `"type":"oidc","endpoints":{"token":"t"}`, `"type":"oidc","endpoints":{"token":"t"}`, ""},
		{"fields get our names", `"displayName":"A","enableTokenGeneration":false`, `"display_name":"A","token_generation":false`, ""},
		{"fields without a meaning here are dropped", `"id":"8d26","enableTokenHashing":false,"allowedOrganizations":["ALL"]`, ``, ""},
		{"so are empty ones", `"additionalProperties":null,"allowedOrganizations":[ ]`, ``, ""},
		{"the built-in key manager gets our name", `"name":"Resident Key Manager"`, `"name":"resident"`, ""},

		{"a type counts in any case", `"type":"KEYCLOAK"`, `"type":"keycloak"`, ""},
		{"a custom connector becomes the generic one", `"type":"CustomKeyManager"`, `"type":"oidc"`, "oidc is used"},
		{"so does the type other", `"type":"other"`, `"type":"oidc"`, "oidc is used"},
		{"the tokens of tokenExchange are only exchanged", `"type":"tokenExchange","tokenType":"DIRECT"`,
			`"type":"oidc","token_type":"exchanged"`, ""},

		{"the client's claim goes before the usual ones", `"consumerKeyClaim":"azp"`, `"client_claims":["azp","client_id"]`, ""},
		{"the claim for scopes replaces them", `"scopesClaim":"rights"`, `"scope_claims":["rights"]`, ""},
		{"a blank claim stands for them", `"consumerKeyClaim":""`, `"client_claims":[]`, ""},
		{"a mapping gets our names", `"claimMapping":[{"remoteClaim":"a","localClaim":"b"}]`, `"claim_mappings":[{"remote":"a","local":"b"}]`, ""},
		{"a blank mapping is dropped", `"claimMapping":[{"remoteClaim":"","localClaim":""}]`, `"claim_mappings":[]`, ""},

		{"listed and single endpoints merge", `"endpoints":[{"name":"token_endpoint","value":"t"}],"revokeEndpoint":"r"`,
			`"endpoints":{"token":"t","revoke":"r"}`, ""},
		{"an endpoint may come in both forms", `"endpoints":[{"name":"token_endpoint","value":"t"}],"tokenEndpoint":"t"`,
			`"endpoints":{"token":"t"}`, ""},
		{"the list may be null", `"endpoints":null,"tokenEndpoint":"t"`, `"endpoints":{"token":"t"}`, ""},

		{"a certificate is decoded", `"certificates":{"type":"PEM","value":"LS0t"}`, `"certificates":{"kind":"pem","value":"---"}`, ""},
		{"a blank certificate is none", `"certificates":{"type":"PEM","value":""}`, `"certificates":null`, ""},
		{"public access clears the roles", `"permissions":{"permissionType":"PUBLIC"}`, `"permissions":{"kind":"public","roles":null}`, ""},

		{"a reference rule holds a pattern", `"tokenValidation":[{"id":1,"enable":true,"type":"REFERENCE","value":"a+"}]`,
			`"token_handling":[{"kind":"custom","value":"a+"}]`, ""},
		{"a rule that is off is dropped", `"tokenValidation":[{"enable":false,"type":"CUSTOM","value":".*"}]`, `"token_handling":[]`, ""},
		{"a blank rule is ignored", `"tokenValidation":[{"id":null,"enable":true,"type":"JWT","value":""}]`, `"token_handling":[]`,
			"tokenValidation[0]"},
		{"each rule for JWTs is ignored", `"tokenValidation":[{"type":"JWT"},{"type":"jwt","value":{"header":{},"body":{}}}]`,
			`"token_handling":[]`, "tokenValidation[1]"},

		{"a setting that the connector lacks is ignored", `"type":"Keycloak","additionalProperties":{"client_id":"a","Password":"hidden"}`,
			`"type":"keycloak","connection":{"client_id":"a"}`, "additionalProperties.Password"},
		{"self_validate_jwt moves to the top", `"additionalProperties":{"self_validate_jwt":"true"}`, `"self_validate_jwt":true`, ""},
		{"constraints do too", `"additionalProperties":{"constraints":{"lifetime":{"type":"RANGE","value":{"min":60,"max":900}}}}`,
			`"constraints":{"lifetime":{"kind":"range","values":[60,900]}}`, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			document, warnings, err := rename(t, tt.sent)
			require.NoError(t, err)
			got, err := json.Marshal(document)
			require.NoError(t, err)
			assert.JSONEq(t, "{"+tt.want+"}", string(got))
			assert.Equal(t, tt.warning == "", len(warnings) == 0, warnings)
			assert.Contains(t, strings.Join(warnings, "\n"), tt.warning)
			assert.NotContains(t, strings.Join(warnings, "\n"), "hidden")
		})
	}
}

func TestUnclearKeyManagersOfWSO2AreRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, sent, field string }{
		{"a field comes under both names", `"displayName":"a","display_name":"b"`, "displayName"},
		{"an endpoint has two values", `"endpoints":[{"name":"token_endpoint","value":"a"}],"tokenEndpoint":"b"`, "tokenEndpoint"},
		{"an endpoint is unknown", `"endpoints":[{"name":"x","value":"y"}]`, "endpoints"},
		{"it is limited to an organization", `"allowedOrganizations":["sales"]`, "allowedOrganizations"},
		{"a single claim is a list", `"scopesClaim":["a"]`, "scopes_claim"},
		{"the constraints are no object", `"additionalProperties":{"constraints":7}`, "additionalProperties.constraints"},
	} {
		_, _, err := rename(t, tt.sent)
		problem, _ := httpapi.AsProblem(err)
		field, _, _ := strings.Cut(problem.Detail, ": ")
		assert.Equal(t, 400, problem.Status, tt.name)
		assert.Equal(t, tt.field, field, tt.name)
	}
}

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
