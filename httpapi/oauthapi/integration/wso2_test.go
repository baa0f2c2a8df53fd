package integration

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
)

const (
	dcrPath          = "/api/identity/oauth2/dcr/v1.1/register"
	registrationPath = "/client-registration/v0.17/register"
)

// enableRegistration allows dynamic registration with the given grant types and returns an initial access
// token.
func (n *node) enableRegistration(t testing.TB, grants ...string) string {
	t.Helper()
	n.must(t, &command.PutTenant{Expect: tenantGeneration(n), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{
		Wso2Compatibility: true,
		Registration:      &state.RegistrationPolicy{GrantTypes: grants}}}})
	return n.mustCreateInitialToken(t, "default", 0)
}

// sendWithBasicAuth sends token as the Basic password, as WSO2 clients do.
func (n *node) sendWithBasicAuth(t testing.TB, method, path, token, body string) *response {
	t.Helper()
	return n.do(t, method, path, body, "Content-Type", "application/json", "Authorization", basicAuth("admin", token))
}

// TestWSO2RegistrationV017IsServed checks the request and response fields that WSO2 products use with the v0.17
// registration API.
func TestWSO2RegistrationV017IsServed(t *testing.T) {
	t.Parallel()
	n := start(t)
	token := n.enableRegistration(t, "authorization_code", "refresh_token", "client_credentials")
	resp := n.sendWithBasicAuth(t, "POST", registrationPath, token,
		`{"callbackUrl":"https://app.example/cb","clientName":"rest_api_admin","owner":"admin","grantType":"client_credentials refresh_token authorization_code","saasApp":true,"tokenType":"JWT"}`)
	resp.expectStatus(t, 200, "")

	got := slices.Sorted(maps.Keys(resp.json))
	assert.Equal(t, "appOwner callBackURL clientId clientName clientSecret isSaasApplication jsonAppAttribute jsonString tokenType", strings.Join(got, " "), "%s", got)
	id, _ := resp.json["clientId"].(string)
	secret, _ := resp.json["clientSecret"].(string)
	assert.Equal(t, "https://app.example/cb", resp.json["callBackURL"], resp.text)
	assert.Equal(t, "rest_api_admin", resp.json["clientName"])
	assert.Equal(t, "JWT", resp.json["tokenType"])
	assert.Equal(t, false, resp.json["isSaasApplication"])

	text, _ := resp.json["jsonString"].(string)
	var inner map[string]string
	require.NoError(t, json.Unmarshal([]byte(text), &inner), "jsonString is %s", text)
	assert.Equal(t, "client_credentials refresh_token authorization_code", inner["grant_types"])
	assert.Equal(t, "https://app.example/cb", inner["redirect_uris"])
	assert.Equal(t, "rest_api_admin", inner["client_name"])

	n.token(t, id, secret, "")
	row := n.view().Client("default", id)
	require.NotNil(t, row)
	assert.True(t, row.GetSelfRegistered())

	several := n.sendMetadata(t, "POST", registrationPath, token, `{"callbackUrl":"regexp=(https://app.example/a|https://app.example/b)","clientName":"x","grantType":"authorization_code"}`)
	several.expectStatus(t, 200, "")
	row = n.view().Client("default", several.json["clientId"].(string))
	assert.Equal(t, []string{"https://app.example/a", "https://app.example/b"}, row.GetRedirectUris(), several.text)
	assert.Equal(t, "regexp=(https://app.example/a|https://app.example/b)", several.json["callBackURL"])
}

// TestWSO2FieldsBypassNoValidation checks that WSO2's field names bypass no validation.
func TestWSO2FieldsBypassNoValidation(t *testing.T) {
	t.Parallel()
	n := start(t)
	token := n.enableRegistration(t)

	for name, tt := range map[string]struct {
		path, token, body, code string
	}{
		"no token":              {registrationPath, "", `{}`, "invalid_token"},
		"a user's password":     {registrationPath, "admin", `{}`, "invalid_token"},
		"no token, 1.1":         {dcrPath, "x", `{}`, "invalid_token"},
		"a pattern":             {registrationPath, token, `{"callbackUrl":"regexp=https://.*","grantType":"authorization_code"}`, "invalid_redirect_uri"},
		"a script":              {registrationPath, token, `{"callbackUrl":"JaVaScRiPt:alert(1)","grantType":"authorization_code"}`, "invalid_redirect_uri"},
		"no callback with code": {registrationPath, token, `{"callbackUrl":"","grantType":"authorization_code"}`, "invalid_redirect_uri"},
		"a number":              {registrationPath, token, `{"clientName":7}`, "invalid_client_metadata"},
		"null":                  {registrationPath, token, `{"callbackUrl":null}`, "invalid_client_metadata"},
		"password":              {registrationPath, token, `{"callbackUrl":"https://app.example/cb","grantType":"password"}`, "invalid_client_metadata"},
		"members of RFC 7591":   {registrationPath, token, `{"redirect_uris":["https://app.example/cb"],"scope":"keyraft:admin"}`, "invalid_client_metadata"},
		"a chosen id":           {dcrPath, token, `{"redirect_uris":["https://app.example/cb"],"ext_param_client_id":"provided_client_id0001"}`, "invalid_client_metadata"},
		"a chosen secret":       {dcrPath, token, `{"redirect_uris":["https://app.example/cb"],"ext_param_client_secret":"x"}`, "invalid_client_metadata"},
		"NTLM":                  {dcrPath, token, `{"redirect_uris":["https://app.example/cb"],"grant_types":["iwa:ntlm"]}`, "invalid_client_metadata"},
		"a page that is none":   {dcrPath, token, `{"redirect_uris":["https://app.example/cb"],"url":"javascript:alert(1)"}`, "invalid_client_metadata"},
	} {
		resp := n.sendWithBasicAuth(t, "POST", tt.path, tt.token, tt.body)
		want := map[bool]int{true: 401, false: 400}[tt.code == "invalid_token"]
		assert.Equal(t, want, resp.status, "%s: %s", name, resp.text)
		assert.Equal(t, tt.code, resp.errorCode(), "%s: %s", name, resp.text)
	}

	assert.Empty(t, n.view().ListClients("default", "", 10))
}

// TestWSO2DCRV11IsServed tests RFC 7591 and RFC 7592 with WSO2's fields.
func TestWSO2DCRV11IsServed(t *testing.T) {
	t.Parallel()
	n := start(t)
	token := n.enableRegistration(t, "client_credentials", "authorization_code", "urn:ietf:params:oauth:grant-type:device_code")
	resp := n.sendWithBasicAuth(t, "POST", dcrPath, token, `{"redirect_uris":[""],"client_name":"application_1","grant_types":["client_credentials","device_code"],
		"ext_application_owner":"admin","ext_application_token_lifetime":999999,"ext_token_type":"JWT","ext_pkce_mandatory":true,"ext_pkce_support_plain":true,"url":"https://app.example/"}`)
	resp.expectStatus(t, 201, "")

	for name, want := range map[string]any{
		"client_name": "application_1", "ext_application_display_name": "application_1", "ext_token_type": "JWT",
		"ext_pkce_mandatory": true, "ext_pkce_support_plain": false,
		"ext_public_client": false, "require_pkce": true, "client_uri": "https://app.example/",
		"client_secret_expires_at": 0.0, "redirect_uris": nil,
		"ext_application_token_lifetime": nil, "access_token_lifetime": nil, // only operators can set these
		"registration_client_uri": issuer + oauthapi.RegisterPath + "/" + resp.json["client_id"].(string),
	} {
		assert.Equal(t, want, resp.json[name], name)
	}
	grantTypes, _ := resp.json["grant_types"].([]any)
	require.Len(t, grantTypes, 2)
	assert.Equal(t, "urn:ietf:params:oauth:grant-type:device_code", grantTypes[1])

	id, own := resp.json["client_id"].(string), resp.json["registration_access_token"].(string)
	n.token(t, id, resp.json["client_secret"].(string), "")
	n.sendWithBasicAuth(t, "GET", dcrPath+"/"+id, own, "").expectStatus(t, 200, "")
	n.sendWithBasicAuth(t, "GET", dcrPath+"/"+id, token, "").expectStatus(t, 401, "invalid_token")

	changed := n.sendWithBasicAuth(t, "PUT", dcrPath+"/"+id, own, `{"redirect_uris":["https://client.example/callback"],"grant_types":["authorization_code"],"ext_public_client":true,"ext_application_display_name":"Two"}`)
	changed.expectStatus(t, 200, "")
	assert.Equal(t, "none", changed.json["token_endpoint_auth_method"], changed.text)
	assert.Equal(t, true, changed.json["ext_public_client"])
	assert.Equal(t, "Two", changed.json["client_name"])
	assert.Equal(t, id, changed.json["client_id"])
	own = changed.json["registration_access_token"].(string)
	n.sendWithBasicAuth(t, "PUT", dcrPath+"/"+id, own, `{"client_id":"other","redirect_uris":["https://client.example/callback"]}`).expectStatus(t, 400, "invalid_client_metadata")

	n.sendMetadata(t, "DELETE", dcrPath+"/"+id, own, "").expectStatus(t, 204, "")
	n.sendMetadata(t, "GET", dcrPath+"/"+id, own, "").expectStatus(t, 401, "invalid_token")
	// names are not secret, so lookup by name is not allowed
	n.do(t, "GET", dcrPath+"?client_name=application_1", "", "Authorization", "Bearer "+token).expectStatus(t, 405, "invalid_request")
}

// TestWSO2PathAliasesWorkInEveryTenant checks the WSO2 path aliases in every tenant.
func TestWSO2PathAliasesWorkInEveryTenant(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	for _, tenant := range []string{"", "/t/acme"} {
		want := n.do(t, "GET", tenant+oauthapi.OpenIDPath, "").text
		for _, path := range []string{"/oauth2/token/.well-known/openid-configuration", "/oauth2/oidcdiscovery/.well-known/openid-configuration"} {
			resp := n.do(t, "GET", tenant+path, "")
			assert.Equal(t, 200, resp.status, path)
			assert.Equal(t, want, resp.text, path)
		}
	}
	d := newDeviceEnv(t)
	begun := d.do(t, "POST", "/oauth2/device_authorize", "client_id=tv&scope=openid")
	begun.expectStatus(t, 200, "")
	poll := "client_id=tv&grant_type=device_code&device_code=" + begun.json["device_code"].(string)
	d.do(t, "POST", oauthapi.TokenPath, poll).expectStatus(t, 400, "unsupported_grant_type")
	d.enableWSO2Compatibility(t)
	d.do(t, "POST", oauthapi.TokenPath, poll).expectStatus(t, 400, "authorization_pending")
}

// enableWSO2Compatibility turns on WSO2 compatibility for the default tenant.
func (n *node) enableWSO2Compatibility(t testing.TB) {
	t.Helper()
	row := n.view().Tenant("default")
	row = proto.CloneOf(row)
	if row.Settings == nil {
		row.Settings = &state.TenantSettings{}
	}
	row.Settings.Wso2Compatibility = true
	n.must(t, &command.PutTenant{Tenant: row, Expect: row.GetGeneration()})
}
