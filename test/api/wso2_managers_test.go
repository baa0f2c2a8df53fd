package api

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const wso2Managers = "/api/am/admin/v4/key-managers"

// addKeyManager registers a key manager through the WSO2 admin API, with additional fields.
func (m *wso2Fixture) addKeyManager(name, members string) Response {
	m.t.Helper()
	return m.sendAsScript(201, "POST", wso2Managers, `{"name":"`+name+`","displayName":"Theirs","type":"KeyCloak","issuer":"https://`+name+`.example/realms/shop","enabled":true,
		"tokenEndpoint":"https://`+name+`.example/token","certificates":{"type":"JWKS","value":"https://`+name+`.example/jwks"},"additionalProperties":{"client_id":"us","client_secret":"a secret of ours"},`+members+`}`)
}

// wso2ManagerRows returns the rows about key managers and gateways.
func wso2ManagerRows() []wso2Row {
	const internal = "/internal/data/v1/"
	ours := func(m *wso2Fixture, name string) Response {
		return m.Expect(200, "GET", "/admin/v1/key-managers/"+name, nil)
	}

	return []wso2Row{
		{name: "/api/am/admin/v4/key-managers", on: func(m *wso2Fixture) {
			creation := m.addKeyManager("flat", `"consumerKeyClaim":"azp"`)
			m.expectContains(creation, `"endpoints":[{"name":"token_endpoint","value":"https://flat.example/token"}]`)
			m.sendAsScript(200, "PUT", wso2Managers+"/"+creation.Field("id"), creation.Body) // as a script sends it back
			m.expectContains(ours(m, "flat"), `"token":"https://flat.example/token"`)
			assert.NotContains(m.t, creation.Body, "a secret of ours", "a secret is shown")
			m.sendAsScript(200, "DELETE", wso2Managers+"/flat", "")
		}},
		{name: "consumerKeyClaim and scopesClaim", on: func(m *wso2Fixture) {
			m.addKeyManager("claims", `"consumerKeyClaim":"azp","scopesClaim":"scp"`)
			m.expectContains(ours(m, "claims"), `"client_claims":["azp","client_id"]`, `"scope_claims":["scp"]`)
			m.Expect(200, "PATCH", "/admin/v1/key-managers/claims", `{"client_id_claim":"cid","scope_claim":"scope"}`)
			m.expectContains(ours(m, "claims"), `"client_claims":["cid","azp","client_id"]`, `"scope_claims":["scope"]`)
		}},
		{name: "tokenValidation", on: func(m *wso2Fixture) {
			m.addKeyManager("opaque", `"introspectionEndpoint":"https://opaque.example/introspect",
				"tokenValidation":[{"id":1,"enable":true,"type":"REFERENCE","value":"opq-[0-9]{9}"},{"id":2,"enable":false,"type":"CUSTOM","value":"x"},{"id":3,"enable":true,"type":"JWT","value":{"tid":"7"}}]`)
			m.expectContains(ours(m, "opaque"), `"token_handling":[{"order":1,"kind":"custom","value":"opq-[0-9]{9}"}]`)
			for token, manager := range map[string]string{"opq-123456789": "opaque", "opq-1234567890": ""} { // all of it has to match
				m.expectEqual("whose "+token+" is", m.Expect(200, "POST", "/admin/v1/explain", `{"token":"`+token+`"}`).Field("key_manager"), manager)
			}
			m.expectContains(m.Expect(200, "POST", "/admin/v1/key-managers/opaque/check", nil), "all of it matches opq-[0-9]{9}, not just a part")
		}},
		{name: "permissions", on: func(m *wso2Fixture) {
			m.register("roles", "Internal/guest")
			m.addKeyManager("closed", `"permissions":{"permissionType":"DENY","roles":["Internal/guest"]}`)
			m.expectContains(ours(m, "closed"), `"permissions":{"kind":"deny","roles":["Internal/guest"]}`)
		}},
		{name: "tokenType of a key manager and alias", on: func(m *wso2Fixture) {
			m.addKeyManager("exchanged", `"tokenType":"EXCHANGED","alias":"https://us.example/oauth2/token"`)
			m.expectContains(ours(m, "exchanged"), `"token_type":"exchanged"`, `"alias":"https://us.example/oauth2/token"`)
			m.Expect(200, "PATCH", "/admin/v1/key-managers/exchanged", `{"invocation":"BOTH","audience_alias":"us"}`)
			m.expectContains(ours(m, "exchanged"), `"token_type":"both"`, `"alias":"us"`)
		}},
		{name: "GET /internal/data/v1/keymanagers", on: func(m *wso2Fixture) {
			m.turnOn("wso2_gateways", "default")
			m.addKeyManager("told", `"consumerKeyClaim":"azp"`)
			w := m.AsClient("admin", m.node.Ready["gateway_credential"]).Send("GET", internal+"keymanagers", nil, "xWSO2Tenant", "carbon.super")
			m.expectContains(w, `"name":"told"`, `"consumer_key_claim":"azp"`, `"name":"Resident Key Manager"`)
			assert.NotContains(m.t, w.Body, "a secret of ours", "a secret is told")
		}},
		{name: "POST /internal/data/v1/notify and GET /internal/data/v1/revokedjwt", on: func(m *wso2Fixture) {
			gateway := apitest.BasicAuth("admin", m.node.Ready["gateway_credential"])
			m.turnOn("wso2_gateways", "default", "acme.com")
			m.addKeyManager("notifies", `"consumerKeyClaim":"azp"`)
			notifier := func(at, of string) string {
				return apitest.BasicAuth("admin",
					m.expectFields(201, "POST", at+"/admin/v1/key-managers/"+of+"/notify-credential", "", "credential").Field("credential"))
			}
			acmeNotifier, corp := notifier("/t/acme.com", "resident"), notifier("", "notifies")
			for notice, list := range map[string]string{
				`"type":"token_revocation","accessToken":"jti-of-theirs","expiryTime":4102444800000,"tokenType":"JWT","tenantId":-1234`: `"revokedJWTList":[{"jwt_signature":"jti-of-theirs"`,
				`"type":"consumer_app_revocation_event","consumerKey":"app-of-theirs","revocationTime":1700000000000`:                   `"revokedJWTConsumerKeyList":[{"consumerKey":"app-of-theirs"`,
				`"type":"subject_entity_revocation_event","entityId":"kim","entityType":"USER_ID","revocationTime":1700000000000`:       `"revokedJWTSubjectEntityList":[{"entityId":"kim"`,
			} {
				m.expectEqual("the answer", m.As(acmeNotifier).Send("POST", internal+"notify", `{"eventId":"e1","tenantDomain":"acme.com",`+notice+`}`).Body,
					`{"status":"SUCCESS"}`)
				m.expectContains(m.As(gateway).Send("GET", internal+"revokedjwt?tenantDomain=acme.com", nil), list)
			}
			w := m.As(corp).Send("POST", internal+"notify", `{"eventId":"e2","type":"token_revocation","accessToken":"jti-1","expiryTime":4102444800000,"tokenType":"JWT"}`, "X-WSO2-KEY-MANAGER", "notifies")
			assert.Equal(m.t, 200, w.Status, w.Body)
			m.expectContains(m.Expect(200, "GET", "/gateway/v1/revocations?since=0", nil), `"target":"jti-1"`)
		}},
		{name: "codes of gateways, 900900 to 900918", on: func(m *wso2Fixture) {
			m.Expect(201, "POST", "/admin/v1/apis", `{"subscription":"open","name":"pizza","version":"v1","context":"/pizza","operations":[{"method":"GET","path":"/menu","scopes":["write"]}]}`)
			for profile, codes := range map[string]map[string]string{
				"none": {"": ""}, "wso2": {"": "900902", "Bearer nonsense": "900901", "Bearer " + m.clientToken(): "900910"},
			} {
				at := m.startGateway(profile)
				for auth, code := range codes {
					w := at.As(auth).Send("GET", "/validate", nil, "X-Keyraft-Api", "pizza", "X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/pizza/menu")
					m.expectEqual("X-Keyraft-Code for "+auth, w.Header.Get("X-Keyraft-Code"), code)
					m.expectEqual("the body's code for "+auth, w.Field("code"), code)
					assert.NotEmpty(m.t, w.Header.Get("X-Keyraft-Reason"), "no reason")
				}
			}
		}},
	}
}

// startGateway runs the reference gateway with an error profile until the test ends.
func (m *wso2Fixture) startGateway(profile string) *Client {
	m.t.Helper()
	credential := filepath.Join(m.t.TempDir(), "credential")
	require.NoError(m.t, os.WriteFile(credential, []byte(m.node.Ready["gateway_credential"]), 0o600))
	process, err := proc.Start(proc.Spec{
		Bin: testsuite.Keyraft(m.t), Log: filepath.Join(m.t.TempDir(), "gateway.log"),
		Args: []string{"gateway", "--nodes", m.BaseURL, "--credential-file", credential, "--listen", "127.0.0.1:0", "--error-profile", profile},
	})
	require.NoError(m.t, err)
	m.t.Cleanup(func() {
		assert.Zero(m.t, process.Terminate(time.Minute))
	})
	ready, err := process.AwaitReady(m.t.Context())
	require.NoError(m.t, err)
	at := NewClient(m.t, "http://"+ready.Listen, "")
	testwait.Until(m.t, "the gateway to reach the node", func() bool {
		return at.As("Bearer x").Send("GET", "/validate?api=pizza", nil).Header.Get("X-Keyraft-Reason") != "not_synced"
	})
	return at
}

func TestHarmlessPartsOfWSO2KeyManagersAreIgnored(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	const login = `"Username":"admin","Password":"hidden"`
	for i, tt := range []struct{ members, warning string }{
		{`"type":"other","tokenValidation":[{"type":"JWT"},{"type":"jwt","value":{"header":{},"body":{}}}]`, "tokenValidation[1]"},
		{`"type":"WSO2-IS","additionalProperties":{` + login + `,"ServerURL":"hidden"}`, "additionalProperties.ServerURL"},
		{`"type":"Keycloak","additionalProperties":{` + login + `,"client_id":"a","client_secret":"hidden"}`, "additionalProperties.Password"},
		{`"type":"other","endpoints":null,"additionalProperties":null,"claimMapping":[{"remoteClaim":""}],"permissions":null`, "oidc"},
	} {
		body := fmt.Sprintf(`{"name":"m%d","issuer":"https://a.example/realms/r%[1]d","tokenEndpoint":"https://a.example/token",
			"clientRegistrationEndpoint":"https://a.example/api/identity/oauth2/dcr/v1.1/register",
			"certificates":{"type":"JWKS","value":"https://a.example/jwks"},%s}`,
			i, tt.members)
		creation := admin.Await(201, "POST", wso2Managers, body)
		assert.Contains(t, fmt.Sprint(creation.JSON["warnings"]), tt.warning)
		assert.NotContains(t, creation.Body, "hidden")
		admin.Await(200, "PUT", wso2Managers+"/"+creation.Field("id"), body)
		admin.Await(200, "PUT", wso2Managers+"/"+creation.Field("id"), creation.Body)
	}
	const path = "/admin/v1/key-managers/m1"
	admin.Await(200, "PATCH", path, `{"additionalProperties":{"ServerURL":"x"}}`)
	admin.Expect(400, "PATCH", path, `{"connection":{"ServerURL":"x"}}`)
}
