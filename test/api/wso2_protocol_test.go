package api

import (
	"crypto/md5"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// wso2ProtocolRows returns the rows about OAuth and OpenID Connect endpoints.
func wso2ProtocolRows() []wso2Row {
	const device = "/oauth2/device_authorize"
	return []wso2Row{
		{name: "POST /oauth2/token", on: func(m *wso2Fixture) { m.clientToken() }},
		{
			name: "POST /token and POST /revoke",
			off: func(m *wso2Fixture) {
				m.postAsClient(404, "/token", "grant_type", "client_credentials")
				m.postAsClient(404, "/revoke", "token", m.clientToken())
			},
			on: func(m *wso2Fixture) {
				token := m.postAsClient(200, "/token", "grant_type", "client_credentials").Field("access_token")
				m.postAsClient(200, "/t/carbon.super/revoke", "token", token)
				m.expectEqual("the token", m.postAsClient(200, "/oauth2/introspect", "token", token).Body, `{"active":false}`)
				m.postAsClient(404, "/t/acme.com/token", "grant_type", "client_credentials") // that tenant has it off
			},
		},
		{name: "GET /oauth2/authorize", on: func(m *wso2Fixture) {
			s := m.fixture
			s.redeem(200, s.giveConsent(s.Browser, s.signIn(s.Open(m.t, authorizePath()))).Get("code"))
		}},
		{
			name: "POST /oauth2/revoke with its headers",
			off: func(m *wso2Fixture) {
				w := m.postAsClient(200, "/oauth2/revoke", "token", m.userTokens("read").Field("access_token"))
				assert.Empty(m.t, w.Header.Get("RevokedAccessToken")+w.Header.Get("AuthorizedUser"))
			},
			on: func(m *wso2Fixture) {
				got := m.userTokens("read")
				// in this order: the second ends both
				for _, pair := range [][2]string{{"access_token", "RevokedAccessToken"}, {"refresh_token", "RevokedRefreshToken"}} {
					member, header := pair[0], pair[1]
					w := m.postAsClient(200, "/oauth2/revoke", "token", got.Field(member), "token_type_hint", member)
					m.expectEqual(header, w.Header.Get(header), got.Field(member))
					m.expectEqual("AuthorizedUser", w.Header.Get("AuthorizedUser"), "alice@carbon.super")
				}
				w := m.postAsClient(200, "/oauth2/revoke", "token", got.Field("access_token"))
				assert.Empty(m.t, w.Header.Get("RevokedAccessToken"), "a token that was revoked before is told of again")
				apart := &wso2Fixture{m.fixture, m.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"apart","subject_type":"pairwise","skip_consent":true,"scope":"openid read",
					"redirect_uris":["https://apart.example/cb"],"grant_types":["password","refresh_token","authorization_code"]}`).Field("client_secret"), "apart"}
				for _, member := range []string{"access_token", "refresh_token"} {
					w := apart.postAsClient(200, "/oauth2/revoke", "token", apart.userTokens("read").Field(member))
					m.expectEqual("AuthorizedUser for a client that is not to know them", w.Header.Get("AuthorizedUser"), "")
				}
			},
		},
		{
			name: "POST /oauth2/introspect with aut",
			off: func(m *wso2Fixture) {
				m.expectEqual("aut", m.postAsClient(200, "/oauth2/introspect", "token", m.clientToken()).JSON["aut"], nil)
			},
			on: func(m *wso2Fixture) {
				m.expectEqual("aut", m.postAsClient(200, "/oauth2/introspect", "token", m.clientToken()).JSON["aut"], "APPLICATION")
				userToken := m.userTokens("read").Field("access_token")
				m.expectEqual("aut", m.postAsClient(200, "/oauth2/introspect", "token", userToken).JSON["aut"], "APPLICATION_USER")
			},
		},
		{name: "GET /oauth2/userinfo?schema=openid", on: func(m *wso2Fixture) {
			w := m.As("Bearer "+m.userTokens("openid").Field("access_token")).Send("GET", "/oauth2/userinfo?schema=openid", nil)
			assert.Equal(m.t, 200, w.Status, w.Body)
			assert.NotEmpty(m.t, w.Field("sub"))
		}},
		{name: "/oauth2/jwks and both places of discovery", on: func(m *wso2Fixture) {
			for _, path := range []string{"/oauth2/token", "/oauth2/oidcdiscovery"} {
				w := m.Expect(200, "GET", path+"/.well-known/openid-configuration", nil)
				m.expectEqual("jwks_uri", w.Field("jwks_uri"), m.BaseURL+"/oauth2/jwks")
			}
			m.expectContains(m.Expect(200, "GET", "/oauth2/jwks", nil), `"kid"`)
		}},
		{name: "/oidc/logout", on: func(m *wso2Fixture) {
			p := m.fixture.newBrowser().Open(m.t, "/oidc/logout")
			assert.Equal(m.t, 200, p.Status)
			assert.Contains(m.t, p.Text, "You are signed out")
		}},
		{
			name: "/oauth2/device_authorize and grant_type=device_code",
			off: func(m *wso2Fixture) {
				deviceCode := m.postAsClient(200, device, "scope", "read").Field("device_code")
				refusal := m.postAsClient(400, "/oauth2/token", "grant_type", "device_code", "device_code", deviceCode)
				m.expectEqual("the refusal", refusal.Field("error"), "unsupported_grant_type")
			},
			on: func(m *wso2Fixture) {
				deviceCode := m.postAsClient(200, device, "scope", "read").Field("device_code")
				refusal := m.postAsClient(400, "/oauth2/token", "grant_type", "device_code", "device_code", deviceCode)
				m.expectEqual("the refusal", refusal.Field("error"), "authorization_pending")
			},
		},
		{name: "/t/{tenant}/oauth2/...", on: func(m *wso2Fixture) {
			token := m.postAsClient(200, "/t/carbon.super/oauth2/token", "grant_type", "client_credentials").Field("access_token")
			m.expectEqual("the issuer of carbon.super", jwtClaims(m.t, token)["iss"], m.BaseURL)
			m.expectEqual("that of a domain", m.Expect(200, "GET", "/t/acme.com/oauth2/token/.well-known/openid-configuration", nil).Field("issuer"), m.BaseURL+"/t/acme.com")
		}},
		{name: "issuer https://host:9443/oauth2/token", on: func(m *wso2Fixture) {
			const issuer = "https://wso2.example:9443/oauth2/token"
			node := apitest.Start(m.t, map[string]string{"dev": "true", "issuer": issuer})
			o := NewClient(m.t, node.URL, "")
			accessToken := o.RequestToken("", node.Ready["client_id"], node.Ready["client_secret"], "").Field("access_token")
			m.expectEqual("iss", jwtClaims(m.t, accessToken)["iss"], issuer)
		}},
		{
			name: "grant_type=iwa:ntlm and windows_token",
			off: func(m *wso2Fixture) {
				m.postAsClient(400, "/oauth2/token", "grant_type", "iwa:ntlm", "windows_token", "x")
			},
			on: func(m *wso2Fixture) {
				client := testpeer.NewNTLMClient(m.t, "LAB", "alice", phrase)
				s := newFixtureWith(m.t, map[string]string{"dev": "true", "ntlm-helper": "/bin/false", "ntlm-domain": "LAB"}, http.DefaultClient)
				s.patch("tenants/default", 200, `{"grant_types":["iwa:ntlm"]}`)
				s.patch("clients/web", 200, `{"grant_types":["iwa:ntlm"],"redirect_uris":[],"response_types":[]}`)
				s.create("user-stores", map[string]any{
					"name": "LAB", "type": "active_directory", "order": 1, "urls": []string{"ldap://127.0.0.1:1"}, "user_base": testpeer.DomainBase,
				})
				s.ntlmChallenge(client.NegotiateMessage(m.t)) // TestActiveDirectory goes on to a token, with a domain
			},
		},
		{
			name: "grant_type=kerberos, kerberos_realm and kerberos_token",
			off: func(m *wso2Fixture) {
				m.postAsClient(400, "/oauth2/token", "grant_type", "kerberos", "kerberos_realm", "EXAMPLE.COM", "kerberos_token", "x")
			},
			on: func(m *wso2Fixture) {
				kdc := testpeer.StartKDC(m.t, "")
				m.Expect(201, "POST", "/admin/v1/kerberos-realms",
					`{"name":"`+kdc.Realm+`","services":["HTTP/localhost"],"keytab":`+apitest.ToJSON(kdc.ExportKeytab(m.t, "HTTP/localhost"))+`}`)
				kdc.SignIn(m.t, "alice", "10m")
				m.postAsClient(200, "/oauth2/token", "grant_type", "kerberos", "kerberos_realm", kdc.Realm,
					"kerberos_token", kdc.Token(m.t), "scope", "read")
			},
		},
		{
			name: "scope=device_x",
			off: func(m *wso2Fixture) {
				m.postAsClient(400, "/oauth2/token", "grant_type", "client_credentials", "scope", "device_1")
			},
			on: func(m *wso2Fixture) {
				m.expectEqual("the scope",
					m.postAsClient(200, "/oauth2/token", "grant_type", "client_credentials", "scope", "device_1").Field("scope"), "device_1")
				m.expectEqual("a user's scope", m.userTokens("read device_2").Field("scope"), "read device_2")
				for _, other := range []string{"a_device_1", "write", "keyraft:admin"} {
					m.postAsClient(400, "/oauth2/token", "grant_type", "client_credentials", "scope", other)
				}
				m.Expect(201, "POST", "/admin/v1/scopes", `{"name":"device_admin"}`) // it has a rule of its own now
				m.postAsClient(400, "/oauth2/token", "grant_type", "client_credentials", "scope", "device_admin")
			},
		},
		{name: "claims aut, azp, binding_ref, binding_type", on: func(m *wso2Fixture) {
			for _, claim := range []string{"aut", "azp"} {
				m.expectEqual(claim, jwtClaims(m.t, m.clientToken())[claim], nil)
			}
			secret := m.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"orders","access_token_profile":"wso2"}`).Field("client_secret")
			got := jwtClaims(m.t, m.RequestToken("", "orders", secret, "").Field("access_token"))
			m.expectEqual("aut", got["aut"], "APPLICATION")
			m.expectEqual("azp", got["azp"], "orders")
			m.expectEqual("binding_type", got["binding_type"], nil)
			key, nonce := testproof.New(m.t), ""
			for range 2 { // the first answer has the nonce
				proof := testproof.NewClaims("POST", m.BaseURL+"/oauth2/token", time.Now().Unix())
				if nonce != "" {
					proof["nonce"] = nonce
				}
				w := m.AsClient("orders", secret).Send("POST", "/oauth2/token", "grant_type=client_credentials", "DPoP", key.SignProof(m.t, proof))
				if nonce = w.Header.Get("DPoP-Nonce"); w.Status == 200 {
					got = jwtClaims(m.t, w.Field("access_token"))
				}
			}
			m.expectEqual("binding_type", got["binding_type"], "DPoP")
			cnf, _ := got["cnf"].(map[string]any)
			jkt, _ := cnf["jkt"].(string)
			sum := md5.Sum([]byte(jkt))
			m.expectEqual("binding_ref", got["binding_ref"], hex.EncodeToString(sum[:]))
		}},
		{name: "timestamp_skew is not taken off a lifetime", on: func(m *wso2Fixture) {
			m.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"access_token_lifetime":3600,"refresh_token_lifetime":86400}`)
			secret := m.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"inherits"}`).Field("client_secret")
			got := jwtClaims(m.t, m.RequestToken("", "inherits", secret, "").Field("access_token"))
			m.expectEqual("the lifetime", got["exp"].(float64)-got["iat"].(float64), 3600.0)
		}},
		{name: "enable_token_hashing and [oauth.token_cleanup] are nothing to set", on: func(m *wso2Fixture) {
			w := m.addKeyManager("hashed", `"enableTokenHashing":true,"enableTokenEncryption":false`)
			assert.NotContains(m.t, w.Body, "Hashing", "it is kept")
		}},
	}
}
