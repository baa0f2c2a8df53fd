package api

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

const wso2Applications = "/api/am/devportal/v3/applications"

// createKey creates an application and a key with these properties through the WSO2 developer API.
func (m *wso2Fixture) createKey(tokenType, properties string) (path string, key Response) {
	m.t.Helper()
	app := m.Expect(201, "POST", wso2Applications, `{"name":"`+m.t.Name()+tokenType+`","throttlingPolicy":"Unlimited","tokenType":"`+tokenType+`"}`)
	path = wso2Applications + "/" + app.Field("applicationId")
	key = m.expectFields(200, "POST", path+"/generate-keys", `{"keyType":"PRODUCTION","keyManager":"Resident Key Manager","grantTypesToBeSupported":["client_credentials","password","refresh_token"],
		"callbackUrl":"","scopes":["read"],"additionalProperties":`+properties+`}`, "consumerKey", "consumerSecret")
	return path + "/oauth-keys/" + key.Field("keyMappingId"), key
}

// tokenLifetime returns expires_in of a token for the key.
func (m *wso2Fixture) tokenLifetime(key Response, form string) any {
	m.t.Helper()
	w := m.AsClient(key.Field("consumerKey"), key.Field("consumerSecret")).Send("POST", "/oauth2/token", form)
	require.Equal(m.t, 200, w.Status, "%s: %s", form, w.Body)
	return w.JSON["expires_in"]
}

// getClient returns the client registration of a key.
func (m *wso2Fixture) getClient(key Response) map[string]any {
	m.t.Helper()
	return m.Expect(200, "GET", "/admin/v1/clients/"+key.Field("consumerKey"), nil).JSON
}

// wso2ClientRows returns the rows about client registration and settings.
func wso2ClientRows() []wso2Row {
	const (
		old    = "/client-registration/v0.17/register"
		dcr    = "/api/identity/oauth2/dcr/v1.1/register"
		manage = "/keymanager-operations/dcr/register"
		scopes = "/api/identity/oauth2/v1.0/scopes"
		ofREST = `{"callbackUrl":"www.google.lk","clientName":"rest_api_publisher","owner":"admin","grantType":"client_credentials password refresh_token","saasApp":true}`
		noLife = `{"application_access_token_expiry_time":"N/A","user_access_token_expiry_time":"N/A","refresh_token_expiry_time":"N/A","id_token_expiry_time":"N/A"}`
	)

	login := "grant_type=password&scope=read&username=alice&password=" + url.QueryEscape(phrase)
	return []wso2Row{
		{
			name: "POST /client-registration/v0.17/register",
			off: func(m *wso2Fixture) {
				m.expectEqual("the status", m.AsClient("admin", phrase).Send("POST", old, ofREST).Status, 404)
			},
			on: func(m *wso2Fixture) {
				client := m.AsClient("admin@carbon.super", phrase).Send("POST", old, ofREST)
				token := m.AsClient(client.Field("clientId"), client.Field("clientSecret")).Send("POST", "/token",
					"grant_type=password&scope=keyraft:applications&username=admin@carbon.super&password="+url.QueryEscape(phrase))
				w := m.As("Bearer "+token.Field("access_token")).Send("GET", wso2Applications, nil)
				assert.Equal(m.t, 200, client.Status, "%s %s %s", client.Body, token.Body, w.Body)
				assert.Equal(m.t, 200, w.Status, "%s %s %s", client.Body, token.Body, w.Body)
				m.Expect(201, "POST", "/admin/v1/users", `{"username":"new","password":"`+phrase+`","roles":["admin"],"must_change_password":true}`)
				for auth, status := range map[string]int{
					apitest.BasicAuth("alice", phrase): 403, apitest.BasicAuth("new", phrase): 401, apitest.BasicAuth("admin", "admin"): 401, "": 401,
				} {
					m.expectEqual("the status", m.As(auth).Send("POST", old, ofREST).Status, status)
				}
				const other = "/t/acme.com"
				m.Expect(201, "POST", other+"/admin/v1/users", `{"username":"boss@acme.com","password":"`+phrase+`","roles":["admin"]}`)
				for _, now := range []struct {
					settings string
					status   int
				}{{`{"wso2_compatibility":true}`, 200}, {`{"enabled":false}`, 403}, {`{"enabled":true,"wso2_compatibility":false}`, 404}} {
					m.Expect(200, "PATCH", "/admin/v1/tenants/acme.com", now.settings)
					m.expectEqual("the status after "+now.settings,
						m.AsClient("boss@acme.com", phrase).Send("POST", other+old, ofREST).Status, now.status)
				}
			},
		},
		{name: "/api/identity/oauth2/dcr/v1.1/register", on: func(m *wso2Fixture) {
			token := m.Expect(201, "POST", "/admin/v1/initial-access-tokens", `{}`).Field("token")
			client := m.AsClient("admin", token).Send("POST", dcr, `{"client_name":"app","redirect_uris":["https://app.example/cb"],"ext_pkce_mandatory":true}`)
			own := apitest.BasicAuth("admin", client.Field("registration_access_token"))
			w := m.As(own).Send("GET", dcr+"/"+client.Field("client_id"), nil)
			assert.Equal(m.t, 201, client.Status, "%s %s", client.Body, w.Body)
			assert.Equal(m.t, 200, w.Status, "%s %s", client.Body, w.Body)
			assert.Equal(m.t, true, w.JSON["ext_pkce_mandatory"])
		}},
		{name: "/keymanager-operations/dcr/register, ext_param_client_id and ext_param_client_secret", on: func(m *wso2Fixture) {
			const id, secret = "provided_client_id0001", "provided_client_secret0001"
			m.sendAsScript(201, "POST", manage, `{"client_name":"moved","grant_types":["client_credentials"],"ext_param_client_id":"`+id+`","ext_param_client_secret":"`+secret+`"}`)
			m.RequestToken("", id, secret, "")                                                     // as before, at the same path
			m.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"client_secret_post_allowed":true}`) // as one that was imported
			m.sendAsScript(200, "PUT", manage+"/"+id, `{"client_name":"moved","grant_types":["authorization_code"],"redirect_uris":["https://app.example/cb"],"bypassClientCredentials":true}`)
			m.sendAsScript(204, "DELETE", manage+"/"+id, "")
		}},
		{name: "/api/identity/oauth2/v1.0/scopes", on: func(m *wso2Fixture) {
			m.sendAsScript(201, "POST", scopes, `{"name":"pizza:order","displayName":"Order","bindings":["Internal/subscriber"]}`)
			m.expectContains(m.Expect(200, "GET", "/admin/v1/scopes/pizza:order", nil), `"roles":["Internal/subscriber"]`)
		}},
		{name: "/keymanager-operations/user-info/claims", on: func(m *wso2Fixture) {
			const claims = "/keymanager-operations/user-info/claims"
			for _, w := range []Response{
				m.sendAsScript(200, "GET", claims+"?username=alice@carbon.super", ""), m.sendAsScript(200, "POST",
					claims+"/generate", `{"username":"alice"}`),
			} {
				m.expectContains(w, `{"uri":"http://wso2.org/claims/fullname","value":"Alice"}`)
			}
		}},
		{
			name: "/api/am/devportal/v3/applications/{id}/generate-keys and the rest",
			off: func(m *wso2Fixture) {
				m.expectFields(404, "GET", wso2Applications, "", "code", "message", "description")
			},
			on: func(m *wso2Fixture) {
				path, key := m.createKey("JWT", `{}`)
				m.tokenLifetime(key, "grant_type=client_credentials")
				m.expectFields(200, "POST", path+"/generate-token", `{"scopes":["read"],"validityPeriod":3600}`, "accessToken")
				again := m.expectFields(200, "POST", path+"/regenerate-secret", "", "consumerSecret")
				m.RequestToken("", key.Field("consumerKey"), again.Field("consumerSecret"), "")
				m.Expect(200, "DELETE", path, nil)
				known := m.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"known"}`).Field("client_secret")
				app, _, _ := strings.Cut(path, "/oauth-keys")
				m.Expect(200, "POST", app+"/map-keys", `{"keyType":"PRODUCTION","keyManager":"Resident Key Manager","consumerKey":"known","consumerSecret":"`+known+`"}`)
			},
		},
		{name: "application_access_token_expiry_time and user_access_token_expiry_time", on: func(m *wso2Fixture) {
			_, key := m.createKey("JWT", `{"application_access_token_expiry_time":"900","user_access_token_expiry_time":1000}`)
			m.expectEqual("the application's", m.tokenLifetime(key, "grant_type=client_credentials"), 900.0)
			m.Expect(200, "PATCH", "/admin/v1/clients/"+key.Field("consumerKey"), `{"skip_consent":true}`)
			m.expectEqual("the user's", m.tokenLifetime(key, login), 1000.0)
		}},
		{name: "refresh_token_expiry_time, id_token_expiry_time and N/A", on: func(m *wso2Fixture) {
			path, key := m.createKey("JWT", noLife)
			for _, name := range []string{"access_token_lifetime", "user_access_token_lifetime", "refresh_token_lifetime", "id_token_lifetime"} {
				m.expectEqual(name, m.getClient(key)[name], nil)
			}
			m.Expect(200, "PUT", path, `{"supportedGrantTypes":["client_credentials"],"additionalProperties":{"refresh_token_expiry_time":"86400","id_token_expiry_time":"600"}}`)
			m.expectEqual("refresh_token_lifetime", m.getClient(key)["refresh_token_lifetime"], 86400.0)
			m.expectEqual("id_token_lifetime", m.getClient(key)["id_token_lifetime"], 600.0)
		}},
		{
			name: "pkceMandatory, pkceSupportPlain and bypassClientCredentials",
			off: func(m *wso2Fixture) {
				m.Expect(200, "PATCH", "/admin/v1/clients/web", `{"pkce_plain_allowed":true}`)
				m.expectEqual("plain",
					callbackParams(m.t, m.fixture.newBrowser().Open(m.t, authorizePath("code_challenge", verifier, "code_challenge_method", "plain"))).
						Get("error"), "invalid_request")
			},
			on: func(m *wso2Fixture) {
				_, key := m.createKey("JWT", `{"pkceMandatory":"true","pkceSupportPlain":true,"token_reuse":true}`)
				m.expectEqual("token_reuse", m.getClient(key)["token_reuse"], true)
				m.expectEqual("require_pkce", m.getClient(key)["require_pkce"], true)
				m.expectEqual("pkce_plain_allowed", m.getClient(key)["pkce_plain_allowed"], true)
				s, b := m.fixture, m.fixture.newBrowser()
				for _, method := range []string{"plain", ""} {
					p := b.Open(m.t, authorizePath("code_challenge", verifier, "code_challenge_method", method))
					if p.ExternalURL == nil {
						p = b.SubmitForm(m.t, p, "username", "alice", "password", phrase)
					}
					s.redeem(200, s.giveConsent(b, p).Get("code"))
				}
				app := m.Expect(201, "POST", wso2Applications, `{"name":"public"}`).Field("applicationId")
				path, key := m.createKey("", `{}`)
				m.Expect(200, "PATCH", "/admin/v1/clients/"+key.Field("consumerKey"), `{"client_secret_post_allowed":true}`)
				m.Expect(200, "PUT", path, `{"supportedGrantTypes":["authorization_code"],"callbackUrl":"https://app.example/cb","additionalProperties":{"bypassClientCredentials":"true"}}`)
				public := m.Expect(200, "POST", wso2Applications+"/"+app+"/generate-keys", `{"keyType":"SANDBOX","keyManager":"Resident Key Manager","grantTypesToBeSupported":["authorization_code"],
					"callbackUrl":"https://app.example/cb","additionalProperties":{"bypassClientCredentials":"true"}}`)
				m.expectEqual("token_endpoint_auth_method", m.getClient(public)["token_endpoint_auth_method"], "none")
				m.expectEqual("require_pkce", m.getClient(public)["require_pkce"], true)
			},
		},
		{name: "tokenType JWT and OAUTH", on: func(m *wso2Fixture) {
			for kind, dots := range map[string]int{"JWT": 2, "OAUTH": 0} {
				_, key := m.createKey(kind, `{}`)
				m.expectEqual("dots of "+kind,
					strings.Count(m.RequestToken("", key.Field("consumerKey"), key.Field("consumerSecret"), "").Field("access_token"), "."), dots)
			}
		}},
	}
}

func TestWSO2sPathsGiveNoRightsOverKeyraft(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const scopes, clients = "/api/identity/oauth2/v1.0/scopes", "/keymanager-operations/dcr/register"
	s.Expect(400, "POST", scopes, object{"name": "keyraft:admin", "bindings": []string{"Internal/creator"}})
	s.create("scopes", object{"name": "keyraft:apis", "roles": []string{}})
	s.Expect(400, "PUT", scopes+"/name/keyraft:apis", object{"bindings": []string{"Internal/creator"}})
	s.Expect(400, "DELETE", scopes+"/name/keyraft:apis", nil)
	client := object{"client_name": "shop", "grant_types": []string{"client_credentials"}}
	id := s.Expect(201, "POST", clients, client).Field("client_id")
	client["application_scopes"] = []string{"keyraft:admin"}
	s.Expect(400, "POST", clients, client)
	s.Expect(400, "PUT", clients+"/"+id, client)
	s.Expect(201, "POST", scopes, object{"name": "payroll", "bindings": []string{"hr"}})
	client["application_scopes"], client["ext_application_owner"] = []string{"payroll"}, "alice@carbon.super"
	s.Expect(400, "POST", clients, client)
	s.create("scopes", object{"name": "everything", "includes": []string{"payroll"}})
	s.Expect(400, "POST", clients, object{"client_name": "w", "ext_application_owner": "alice", "application_scopes": []string{"everything"}})
	client["grant_types"], client["redirect_uris"] = []string{"authorization_code"}, []string{callback}
	s.Expect(400, "PUT", clients+"/"+s.Expect(201, "POST", clients, client).Field("client_id"),
		object{"client_name": "shop", "ext_application_owner": "alice", "grant_types": []string{"client_credentials"}})
	client["grant_types"] = []string{"client_credentials"}
	s.patchUser("alice", object{"roles": []string{"hr"}})
	s.Expect(201, "POST", clients, client)

	s.patchUser("alice", object{"claims": object{"role": "admin", "floor": "2"}})
	claims := s.Expect(200, "GET", "/keymanager-operations/user-info/claims?username=alice", nil).Body
	assert.Contains(t, claims, "claims/floor")
	assert.NotContains(t, claims, "admin")
}

func TestNothingGivesADeletedNameBackAsASideEffect(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const wso2Scopes = "/api/identity/oauth2/v1.0/scopes"
	kinds := []string{"roles", "groups", "scopes"}
	for _, kind := range kinds {
		s.create(kind, object{"name": "staff"})
		s.create(kind, object{"name": "unused"})
	}
	s.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
	s.patchUser("alice", object{"groups": []string{"staff"}})
	s.createMachine("job", object{"scope": "staff", "roles": []string{"staff"}})
	for _, kind := range kinds[:2] { // as in an earlier release, whose deletions left the holders
		s.Await(204, "DELETE", "/admin/v1/"+kind+"/staff", nil)
	}
	alice, err := s.node.LocalView().User("default", s.userID("alice"))
	require.NoError(t, err)
	alice.Roles, alice.Groups = []string{"staff"}, []string{"staff"}
	require.NoError(t, command.Propose(s.node.Propose).Commit(t.Context(), &command.PutUser{User: alice, Expect: alice.GetGeneration()}))

	s.Await(204, "DELETE", "/admin/v1/scopes/staff", nil) // it leaves its clients, so its name gives nothing back
	s.Expect(201, "POST", "/admin/v1/scopes?once=staff", object{"name": "staff"})
	assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/clients/job", nil).Field("scope"), "staff")

	for _, kind := range kinds[:2] {
		s.Await(204, "DELETE", "/admin/v1/"+kind+"/unused", nil)
		for name, status := range map[string]int{"staff": 409, "unused": 201} {
			s.Expect(status, "POST", "/admin/v1/"+kind+"?once="+name, object{"name": name})
		}
	}
	assert.Equal(t, "bindings", s.Send("POST", wso2Scopes, object{"name": "pay", "bindings": []string{"staff"}}).Field("field"))
	newSCIMClient(&s.Client, "hr").Expect(409, "POST", "/Groups", scimGroup("staff"))
	for _, kind := range kinds[:2] {
		s.create(kind, object{"name": "staff"})
	}
}
