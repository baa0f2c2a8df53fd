package wso2

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
)

// DeviceCode is WSO2's short name for the device code grant type (RFC 8628).
const DeviceCode = "device_code"

// grantTypeOf expands WSO2's short name for the device code grant. It returns other names unchanged.
func grantTypeOf(name string) string {
	if name == DeviceCode {
		return string(oauth.GrantDeviceCode)
	}
	return name
}

// FromDCR converts WSO2's DCR fields to RFC 7591 in place. It fills in a missing client_id from id and drops
// empty redirect URIs.
func FromDCR(members map[string]json.RawMessage, id string) error {
	for _, name := range []string{"ext_param_client_id", "ext_param_client_secret"} {
		if _, ok := members[name]; ok {
			return oauth.InvalidClientMetadata.Withf("%s: a client can't choose its id and secret; omit the field and read both from the response", name)
		}
	}
	if _, ok := members["client_id"]; !ok && id != "" {
		members["client_id"] = access.QuoteJSON(id)
	}
	aliases := map[string]string{"ext_application_display_name": "client_name", "ext_pkce_mandatory": "require_pkce", "url": "client_uri"}
	for wso2Name, ourName := range aliases {
		if _, ok := members[ourName]; !ok && members[wso2Name] != nil {
			members[ourName] = members[wso2Name]
		}
	}
	if string(members["ext_public_client"]) == "true" {
		members["token_endpoint_auth_method"] = access.QuoteJSON(string(oauth.AuthNone))
	}
	var list []string
	if json.Unmarshal(members["redirect_uris"], &list) == nil {
		setList(members, "redirect_uris", slices.DeleteFunc(list, func(s string) bool { return s == "" }))
	}
	if list = nil; json.Unmarshal(members["grant_types"], &list) == nil {
		setGrants(members, list)
	}
	return nil
}

// ToDCR encodes an RFC 7591 registration response with WSO2's additional fields. uri is the
// registration_client_uri.
func ToDCR(r *clients.SelfRegistered, uri string) ([]byte, error) {
	body, err := r.Marshal(uri)
	if err != nil {
		return nil, err
	}
	extra, err := json.Marshal(struct {
		Name      string           `json:"ext_application_display_name,omitempty"`
		TokenType string           `json:"ext_token_type"`
		Token     *clients.Seconds `json:"ext_application_token_lifetime,omitempty"`
		UserToken *clients.Seconds `json:"ext_user_token_lifetime,omitempty"`
		Refresh   *clients.Seconds `json:"ext_refresh_token_lifetime,omitempty"`
		IDToken   *clients.Seconds `json:"ext_id_token_lifetime,omitempty"`
		PKCE      bool             `json:"ext_pkce_mandatory"`
		Plain     bool             `json:"ext_pkce_support_plain"`
		Public    bool             `json:"ext_public_client"`
	}{
		r.ClientName, tokenTypeOf(r, "Default"), r.AccessTokenLifetime, r.UserTokenLifetime, r.RefreshLifetime, r.IDTokenLifetime,
		r.RequirePKCE, r.PlainPKCE, r.AuthMethod == string(oauth.AuthNone),
	})
	if err != nil {
		return nil, err
	}
	return append(append(body[:len(body)-1], ','), extra[1:]...), nil // neither object is empty
}

// tokenTypeOf returns WSO2's name for the client's access token format: "JWT", or the parameter `opaque` for
// opaque tokens. The caller passes that name because it differs between WSO2's APIs.
func tokenTypeOf(r *clients.SelfRegistered, opaque string) string {
	if r.AccessTokenFormat == "opaque" {
		return opaque
	}
	return "JWT"
}

// FromRegistration converts the JSON fields of a WSO2 client registration request (API v0.17) to RFC 7591
// metadata, in place. It keeps only the client name, grant types and callback URLs.
func FromRegistration(members map[string]json.RawMessage, _ string) error {
	var in struct {
		Callback   string `json:"callbackUrl"`
		Name       string `json:"clientName"`
		GrantTypes string `json:"grantType"`
	}
	for name, to := range map[string]*string{"callbackUrl": &in.Callback, "clientName": &in.Name, "grantType": &in.GrantTypes} {
		if raw, ok := members[name]; ok && (json.Unmarshal(raw, to) != nil || string(raw) == "null") {
			return oauth.InvalidClientMetadata.Withf("%s: must be a string", name)
		}
	}
	clear(members)
	if in.Name != "" {
		members["client_name"] = access.QuoteJSON(in.Name)
	}
	types := strings.Fields(in.GrantTypes)
	if len(types) == 0 || hasRedirect(types) {
		setList(members, "redirect_uris", splitCallbacks(in.Callback)) // other grants send junk, such as "www.google.lk" in WSO2's examples
	}
	setGrants(members, types)
	return nil
}

// hasRedirect reports whether one of the grant types leads a browser to a callback URL.
func hasRedirect(grantTypes []string) bool {
	return slices.Contains(grantTypes, string(oauth.GrantAuthorizationCode)) || slices.Contains(grantTypes, string(oauth.GrantImplicit))
}

// splitCallbacks splits WSO2's callbackUrl, a single URI or regexp=(a|b), into redirect URIs. Other regular
// expression syntax is not supported and fails the later URI validation.
func splitCallbacks(s string) []string {
	rest, several := strings.CutPrefix(s, "regexp=")
	if !several {
		if s == "" {
			return nil
		}
		return []string{s}
	}
	rest = strings.TrimSuffix(strings.TrimPrefix(rest, "("), ")")
	return strings.Split(rest, "|")
}

// ToRegistration encodes a registered client as the JSON response of WSO2's client registration API v0.17.
func ToRegistration(r *clients.SelfRegistered, _ string) ([]byte, error) {
	callback := strings.Join(r.RedirectURIs, "|")
	if len(r.RedirectURIs) > 1 {
		callback = "regexp=(" + callback + ")"
	}
	metadata := map[string]string{"grant_types": strings.Join(r.GrantTypes, " "), "redirect_uris": callback, "client_name": r.ClientName}
	text, err := json.Marshal(metadata)
	if err != nil {
		return nil, err
	}
	return json.Marshal(struct {
		ID         string `json:"clientId"`
		Secret     string `json:"clientSecret,omitempty"`
		Name       string `json:"clientName"`
		Callback   string `json:"callBackURL"` // as WSO2 writes it
		SaaS       bool   `json:"isSaasApplication"`
		Owner      string `json:"appOwner"`
		Text       string `json:"jsonString"`
		Attributes string `json:"jsonAppAttribute"`
		TokenType  string `json:"tokenType"`
	}{r.ClientID, r.Secret(), r.ClientName, callback, false, "", string(text), "{}", tokenTypeOf(r, "OAUTH")})
}

// setGrants stores names as grant_types in the client metadata `members`. It first replaces WSO2's short
// grant type names with the standard ones, modifying names in place.
func setGrants(members map[string]json.RawMessage, names []string) {
	for i := range names {
		names[i] = grantTypeOf(names[i])
	}
	setList(members, "grant_types", names)
}

// setList stores list as the JSON field name, or removes the field if list is empty.
func setList(members map[string]json.RawMessage, name string, list []string) {
	if len(list) == 0 {
		delete(members, name)
		return
	}
	text, err := json.Marshal(list)
	if err == nil { // cannot fail for strings
		members[name] = text
	}
}
