package wso2

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/keymanagers"
)

// keyManagerNames maps alternative key manager field names to ours, so that documents from WSO2 API Manager's
// admin API are accepted unchanged.
var keyManagerNames = map[string]string{
	"displayName": "display_name", "wellKnownEndpoint": "well_known_url", "availableGrantTypes": "grant_types",
	"enableTokenGeneration": "token_generation", "enableMapOAuthConsumerApps": "out_of_band", "enableOAuthAppCreation": "registration",
	"enableSelfValidationJWT": "self_validate_jwt", "self_validate_JWT": "self_validate_jwt",
	"consumerKeyClaim": "consumer_key_claim", "client_id_claim": "consumer_key_claim", "scopesClaim": "scopes_claim",
	"scope_claim": "scopes_claim", "claimMapping": "claim_mappings", "tokenValidation": "token_handling",
	"tokenType": "token_type", "invocation": "token_type", "audience_alias": "alias",
}

// endpointNames maps WSO2's endpoint names, used as top-level fields or in a list, to ours.
var endpointNames = map[string]string{
	"introspectionEndpoint": "introspect", "clientRegistrationEndpoint": "register", "tokenEndpoint": "token",
	"displayTokenEndpoint": "display_token", "revokeEndpoint": "revoke", "displayRevokeEndpoint": "display_revoke",
	"userInfoEndpoint": "userinfo", "authorizeEndpoint": "authorize", "scopeManagementEndpoint": "scopes",

	"introspection_endpoint": "introspect", "client_registration_endpoint": "register", "token_endpoint": "token",
	"display_token_endpoint": "display_token", "revoke_endpoint": "revoke", "display_revoke_endpoint": "display_revoke",
	"userinfo_endpoint": "userinfo", "authorize_endpoint": "authorize", "scope_management_endpoint": "scopes",
}

// typeNames maps WSO2's connector types to ours.
var typeNames = map[string]string{
	"default": "resident", "KeyCloak": "keycloak", "WSO2-IS": "wso2is", "WSO2-IS-7": "wso2is7", "Okta": "okta",
	"AzureAD": "entra", "Forgerock": "forgerock", "Auth0": "auth0", "PingFederate": "pingfederate", "Custom": "plugin",
}

// similarTypes maps WSO2's connector types that have no counterpart to the nearest of ours.
var similarTypes = map[string]string{"CustomKeyManager": "oidc", "other": "oidc", "fsKeyManager": "wso2is7"}

// ourType returns our name for a connector type. Scripts differ in their letter case.
func ourType(kind string) string {
	for name, ourName := range typeNames {
		if strings.EqualFold(name, kind) {
			return ourName
		}
	}
	return cmp.Or(similarTypes[kind], kind)
}

// ignoredFields are accepted in a key manager and discarded. They are WSO2 settings that are fixed in
// Keyraft, and informational fields of a discovery response.
var ignoredFields = []string{
	"id", "isUsed", "enableTokenEncryption", "enableTokenHashing", "enableProvisionedAppValidation", "recognised", "warnings",
}

type jsonObject = map[string]json.RawMessage

// conversion turns one key manager document into our format.
type conversion struct {
	vendorOf func(kind string) (keymanagers.Vendor, bool)
	warnings []string
}

// RenameKeyManager converts the WSO2 field names and values in a key manager document to ours, in place. It
// removes what has no meaning here, and returns a warning for each such part. vendorOf finds the connector of a
// type, which is "" if the document names none.
func RenameKeyManager(m jsonObject, vendorOf func(kind string) (keymanagers.Vendor, bool)) ([]string, error) {
	c := conversion{vendorOf: vendorOf}
	for _, step := range []func(jsonObject) error{
		renameMembers, c.renameType, c.renameClaims, renameEndpoints, renameCertificates, renamePermissions, renameMappings,
		c.renameHandling, c.renameProperties,
	} {
		if err := step(m); err != nil {
			return nil, err
		}
	}
	return c.warnings, nil
}

// isBlank reports whether a value is one that WSO2's forms send for a field that was left empty.
func isBlank(raw json.RawMessage) bool {
	return slices.Contains([]string{"", "null", `""`, "[]", "{}"}, string(bytes.Join(bytes.Fields(raw), nil)))
}

func renameMembers(m jsonObject) error {
	for _, name := range ignoredFields {
		delete(m, name)
	}
	if name, _ := access.DecodeString(m["name"]); name == residentName {
		m["name"] = access.QuoteJSON(match.Resident)
	}
	if raw, ok := m["allowedOrganizations"]; ok { // tenants have no organizations
		if !isBlank(raw) && string(bytes.Join(bytes.Fields(raw), nil)) != `["ALL"]` {
			return access.InvalidField("allowedOrganizations", "only ALL is supported; use permissions to choose the roles that may get keys")
		}
		delete(m, "allowedOrganizations")
	}
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if ourName, ok := keyManagerNames[name]; ok {
			if err := renameField(m, name, ourName, m[name]); err != nil {
				return err
			}
		}
	}
	if mode, ok := access.DecodeString(m["token_type"]); ok {
		m["token_type"] = access.QuoteJSON(strings.ToLower(mode))
	}
	return nil
}

func (c *conversion) renameType(m jsonObject) error {
	kind, _ := access.DecodeString(m["type"])
	switch _, isOurs := c.vendorOf(kind); {
	case kind == "" || isOurs:
	case kind == "tokenExchange":
		m["type"], m["token_type"] = access.QuoteJSON("oidc"), access.QuoteJSON(keymanagers.TokensExchanged)
	default:
		m["type"] = access.QuoteJSON(ourType(kind))
		if similarTypes[kind] != "" {
			c.warnings = append(c.warnings, fmt.Sprintf("type: there is no connector %s here, so %s is used", kind, ourType(kind)))
		}
	}
	return nil
}

// renameClaims turns WSO2's single claims for the client and the scopes into our lists. The connector's claims for the client follow
// the given one. A blank value stands for the connector's list.
func (c *conversion) renameClaims(m jsonObject) error {
	kind, _ := access.DecodeString(m["type"])
	vendor, _ := c.vendorOf(kind)
	usual := vendor.DefaultReading()

	for _, pair := range [][2]string{{"consumer_key_claim", "client_claims"}, {"scopes_claim", "scope_claims"}} {
		from, to := pair[0], pair[1]
		raw, isSent := m[from]
		name, isText := access.DecodeString(raw)
		list := []string{name}
		switch {
		case !isSent:
			continue
		case isBlank(raw):
			list = []string{}
		case !isText:
			return access.InvalidField(from, "must be the name of a claim; for several, use %s", to)
		case to == "client_claims":
			list = append(list, slices.DeleteFunc(slices.Clone(usual.ClientClaims), func(other string) bool { return other == name })...)
		case name == usual.ScopeClaims[0]:
			list = usual.ScopeClaims
		}

		value, _ := json.Marshal(list) // cannot fail: only strings
		if err := renameField(m, from, to, value); err != nil {
			return err
		}
	}
	return nil
}

func renameField(m jsonObject, from, to string, value json.RawMessage) error {
	if _, twice := m[to]; twice {
		return access.InvalidField(from, "this field is an alias of %s; send only one of them", to)
	}
	delete(m, from)
	m[to] = value
	return nil
}

// renameEndpoints merges WSO2's top-level endpoint fields and its name/value list into one endpoints object.
func renameEndpoints(m jsonObject) error {
	endpoints := jsonObject{}
	var list []struct{ Name, Value string }
	switch raw := m["endpoints"]; {
	case raw == nil:
	case json.Unmarshal(raw, &list) == nil:
		for _, e := range list {
			ourName, ok := endpointNames[e.Name]
			if !ok {
				return access.InvalidField("endpoints", "%s is not a known endpoint", access.SanitizeName(e.Name))
			}
			endpoints[ourName] = access.QuoteJSON(e.Value)
		}
	case json.Unmarshal(raw, &endpoints) != nil:
		return nil // the decoder reports the error later
	}

	flat := false
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if ourName, ok := endpointNames[name]; ok {
			switch listed := endpoints[ourName]; { // WSO2's own responses have both forms
			case isBlank(listed):
				endpoints[ourName] = m[name]
			case !isBlank(m[name]) && !access.SameValue(listed, m[name]):
				return access.InvalidField(name, "this field is an alias of %s; send only one of them", ourName)
			}
			delete(m, name)
			flat = true
		}
	}

	if !flat && list == nil {
		return nil
	}
	var err error
	m["endpoints"], err = json.Marshal(endpoints)
	return err
}

// nestedObject decodes m[name] as a JSON object, or returns nil if it is not an object. The returned function
// writes the object, with any changes, to m[name].
func nestedObject(m jsonObject, name string) (object jsonObject, store func() error) {
	if json.Unmarshal(m[name], &object) != nil {
		return nil, nil
	}
	return object, func() (err error) {
		m[name], err = json.Marshal(object)
		return err
	}
}

func renameCertificates(m jsonObject) error {
	object, store := nestedObject(m, "certificates")
	if object["type"] != nil && object["value"] != nil && isBlank(object["value"]) {
		m["certificates"] = json.RawMessage("null")
		return nil
	}
	kind, ok := access.DecodeString(object["type"])
	if !ok {
		return nil
	}
	if err := renameField(object, "type", "kind", access.QuoteJSON(strings.ToLower(kind))); err != nil {
		return err
	}
	if value, ok := access.DecodeString(object["value"]); ok && strings.EqualFold(kind, keymanagers.CertificatesPEM) {
		if pem, err := base64.StdEncoding.DecodeString(value); err == nil { // WSO2 stores PEM in base64
			object["value"] = access.QuoteJSON(string(pem))
		}
	}
	return store()
}

func renamePermissions(m jsonObject) error {
	object, store := nestedObject(m, "permissions")
	if kind, ok := access.DecodeString(object["permissionType"]); ok {
		if err := renameField(object, "permissionType", "kind", access.QuoteJSON(strings.ToLower(kind))); err != nil {
			return err
		}
	}
	if object == nil {
		return nil
	}
	kind, _ := access.DecodeString(object["kind"])
	if _, named := object["roles"]; kind == keymanagers.PermissionPublic && !named {
		object["roles"] = json.RawMessage("null") // a patch to public access clears the old roles
	}
	return store()
}

// objectList decodes m[name] as a list of objects, or returns nil if it is not one.
func objectList(m jsonObject, name string) (list []jsonObject) {
	if json.Unmarshal(m[name], &list) != nil {
		return nil
	}
	return list
}

func renameMappings(m jsonObject) (err error) {
	const name = "claim_mappings"
	list := slices.DeleteFunc(objectList(m, name), func(c jsonObject) bool {
		return c["remoteClaim"] != nil && isBlank(c["remoteClaim"]) && isBlank(c["localClaim"])
	})
	for _, c := range list {
		for from, to := range map[string]string{"remoteClaim": "remote", "localClaim": "local"} {
			if value, ok := c[from]; ok {
				if err := renameField(c, from, to, value); err != nil {
					return err
				}
			}
		}
	}
	if list != nil {
		m[name], err = json.Marshal(list)
	}
	return err
}

// renameHandling converts WSO2's rules for recognizing a key manager's tokens to Keyraft's format, in m.
// WSO2's rule type "reference" becomes "custom". Both hold a pattern, but Keyraft matches it against the
// whole token, while WSO2 accepts a partial match.
func (c *conversion) renameHandling(m jsonObject) (err error) {
	const name = "token_handling"
	list := objectList(m, name)
	rules := []jsonObject{}
	for i, h := range list {
		kind, isWSO2 := access.DecodeString(h["type"])
		if isWSO2 {
			if string(h["enable"]) == "false" {
				continue
			}
			if strings.EqualFold(kind, "jwt") || isBlank(h["value"]) {
				const text = "tokenValidation[%d]: the rule is ignored, as it names no opaque tokens; JWTs are recognised by their issuer, or by jwts_without_iss"
				c.warnings = append(c.warnings, fmt.Sprintf(text, i))
				continue
			}

			delete(h, "enable")
			delete(h, "id")
			if kind = strings.ToLower(kind); kind == keymanagers.HandlingReference {
				kind = keymanagers.HandlingCustom
			}
			if err := renameField(h, "type", "kind", access.QuoteJSON(kind)); err != nil {
				return err
			}
		}
		rules = append(rules, h)
	}

	if list != nil {
		m[name], err = json.Marshal(rules)
	}
	return err
}

// renameProperties rewrites a key manager's JSON in place from WSO2's format to Keyraft's. It moves
// constraints and self_validate_jwt from additionalProperties to the top level, and the settings that the
// connector knows to connection.
func (c *conversion) renameProperties(m jsonObject) error {
	const name = "additionalProperties"
	if isBlank(m[name]) {
		delete(m, name)
	}
	object, _ := nestedObject(m, name)
	if object == nil {
		return nil
	}
	delete(m, name)

	if raw, ok := object["self_validate_jwt"]; ok {
		delete(object, "self_validate_jwt")
		if value, quoted := access.DecodeString(raw); quoted {
			raw = json.RawMessage(value)
		}
		if _, exists := m["self_validate_jwt"]; !exists && json.Valid(raw) {
			m["self_validate_jwt"] = raw
		}
	}

	if raw, ok := object["constraints"]; ok {
		delete(object, "constraints")
		limits, err := limitsOf(raw)
		if err != nil {
			return err
		}
		if err := renameField(m, "constraints", "constraints", limits); err != nil {
			return err
		}
	}

	c.dropUnknownSettings(m, object)
	if len(object) == 0 {
		return nil
	}
	fields, err := json.Marshal(object)
	if err != nil {
		return err
	}
	return renameField(m, name, "connection", fields)
}

// dropUnknownSettings removes the settings that the connector of m lacks, as WSO2's connectors ignore them too.
func (c *conversion) dropUnknownSettings(m, settings jsonObject) {
	kind, _ := access.DecodeString(m["type"])
	vendor, ok := c.vendorOf(kind)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if ok && !slices.ContainsFunc(vendor.Connection, func(f keymanagers.Field) bool { return f.Name == name }) {
			delete(settings, name)
			warning := fmt.Sprintf("additionalProperties.%s: the connector %s has no such setting, so it is ignored", access.SanitizeName(name), vendor.Type)
			c.warnings = append(c.warnings, warning)
		}
	}
}

// limitsOf converts WSO2's field constraints, {field: {type, value: {min, max, pattern, allowed}}}, to our
// format.
func limitsOf(raw json.RawMessage) (json.RawMessage, error) {
	wso2Limits := map[string]struct {
		Type  string `json:"type"`
		Value struct {
			Min, Max json.RawMessage
			Pattern  json.RawMessage
			Allowed  []json.RawMessage
		} `json:"value"`
	}{}
	if err := json.Unmarshal(raw, &wso2Limits); err != nil {
		return nil, access.InvalidField("additionalProperties.constraints", "an object of fields with their type and value is expected")
	}
	limits := map[string]any{}
	for field, c := range wso2Limits {
		values := c.Value.Allowed
		for _, item := range []json.RawMessage{c.Value.Min, c.Value.Max, c.Value.Pattern} {
			if item != nil {
				values = append(values, item)
			}
		}
		limits[field] = map[string]any{"kind": strings.ToLower(c.Type), "values": access.NonNil(values)}
	}
	return json.Marshal(limits)
}
