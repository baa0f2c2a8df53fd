package api

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// seen is what the backend of the API "plain" gets for a request.
type seen struct {
	status int
	header http.Header
	target string
}

// door sends a GET for target through one of the gateway's listeners, and does with the answer what its proxy would.
type door func(target string, header ...string) seen

func headerOf(pairs []string) http.Header {
	header := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		header.Add(pairs[i], pairs[i+1])
	}
	return header
}

func (f *mcpFixture) openDoors(t *testing.T) map[string]door {
	conn, err := grpc.NewClient(f.addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })

	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Target", r.RequestURI)
		_ = json.NewEncoder(w).Encode(r.Header)
	})

	copyHeaders := func(r Response, target string, header []string) seen {
		out := seen{r.Status, headerOf(header), target}
		for name, values := range r.Header {
			if core.IsBackendHeader(name) {
				out.header[name] = values
			}
		}
		if r.Status == 204 {
			out.status = 200
		}
		return out
	}

	return map[string]door{
		"validate": func(target string, header ...string) seen {
			all := append([]string{"X-Forwarded-Method", "GET", "X-Forwarded-Uri", target}, header...)
			return copyHeaders(f.at(t, "listen").Send("GET", "/validate?api=plain", nil, all...), target, header)
		},
		"ext_authz": func(target string, header ...string) seen {
			all := append([]string{"X-Keyraft-Api", "plain"}, header...)
			return copyHeaders(f.at(t, "ext_authz_listen").Send("GET", "/validate"+target, nil, all...), target, header)
		},
		"proxy": func(target string, header ...string) seen {
			r := f.at(t, "proxy_listen").Send("GET", target, nil, header...)
			out := seen{status: r.Status}
			if r.Status == 200 {
				require.NoError(t, json.Unmarshal([]byte(r.Body), &out.header))
			}
			out.target = out.header.Get("Target")
			return out
		},
		"gRPC": func(target string, header ...string) seen {
			request := &authv3.AttributeContext_HttpRequest{Method: "GET", Host: mcpHost, Path: target, Headers: map[string]string{}}
			for name, values := range headerOf(header) {
				request.Headers[strings.ToLower(name)] = strings.Join(values, ",")
			}

			answer, err := authv3.NewAuthorizationClient(conn).Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
				Request: &authv3.AttributeContext_Request{Http: request}, ContextExtensions: map[string]string{"api": "plain"},
			}})
			require.NoError(t, err)
			if denied := answer.GetDeniedResponse(); denied != nil {
				return seen{status: int(denied.GetStatus().GetCode())}
			}

			ok, out := answer.GetOkResponse(), seen{200, headerOf(header), target}
			for _, h := range ok.GetHeaders() {
				out.header.Set(h.GetHeader().GetKey(), h.GetHeader().GetValue())
			}
			for _, name := range ok.GetHeadersToRemove() {
				out.header.Del(name)
			}
			if len(ok.GetQueryParametersToRemove()) > 0 {
				assert.Equal(t, []string{"access_token"}, ok.GetQueryParametersToRemove())
				out.target, _, _ = strings.Cut(target, "&access_token=")
			}
			return out
		},
	}
}

// verifyAssertion checks a JWT for the backend with another library, and returns its claims.
func verifyAssertion(t *testing.T, jwks, jwt string) (claims object) {
	t.Helper()
	var keys jose.JSONWebKeySet
	require.NoError(t, json.Unmarshal([]byte(jwks), &keys))
	signed, err := jose.ParseSigned(jwt, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
	require.NoError(t, err)
	payload, err := signed.Verify(keys)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(payload, &claims))
	return claims
}

func TestTheBackendLearnsWhoCallsAtEveryDoor(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	keyFile := filepath.Join(t.TempDir(), "key.pem")
	require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	f := newMCPFixture(t, "backend-key-file", keyFile)
	doors, jwks := f.openDoors(t), f.at(t, "listen").Expect(200, "GET", "/.well-known/jwks.json", nil).Body
	f.acme.Await(200, "PATCH", "/admin/v1/clients/machine", `{"claim_rules":[{"claim":"org","value":" Müller\n100%"},
		{"claim":"shop.sizes","value":[1,2]},{"claim":"application","value":"chosen"}]}`)
	jwt := "Bearer " + f.issue("other:use", mcp+"/plain")
	f.acme.Await(200, "PATCH", "/admin/v1/clients/machine", object{"access_token_format": "opaque"})
	opaque := "Bearer " + f.issue("other:use", mcp+"/plain")
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", `{"claim_headers":["org","shop.sizes","given_name","application"],"backend_jwt":true,
		"operations":[{"path":"/*"},{"path":"/open","public":true}]}`)
	testwait.Until(t, "the new rules", func() bool { return doors["proxy"]("/plain/open").status == 200 })

	var forged []string
	for _, name := range []string{
		"Keyraft-Application", "keyraft-key-type", "Keyraft-Assertion", "JWT-Assertion",
	} {
		forged = append(forged, "X-"+name, "forged")
	}
	for name, send := range doors {
		for _, token := range []string{jwt, opaque} {
			got := send("/plain/a", append(forged, "Authorization", token)...)
			require.Equal(t, 200, got.status, name)
			assert.NotContains(t, fmt.Sprint(got.header), "forged", name)
			assert.Equal(t, "%20M%C3%BCller%0A100%25", got.header.Get("X-Keyraft-Claim-Org"), name)
			assert.Equal(t, "[1,2]", got.header.Get("X-Keyraft-Claim-Shop-Sizes"), name)
			claims := verifyAssertion(t, jwks, got.header.Get("X-Keyraft-Assertion"))
			assert.Subset(t, claims, object{"aud": "acme/plain", "sub": "machine", "principal": "client", "org": " Müller\n100%"}, name)
			assert.NotEqual(t, "chosen", claims["application"], name)
			assert.LessOrEqual(t, claims["exp"].(float64)-claims["iat"].(float64), 60.0, name)
		}
		anonymous := send("/plain/open", forged...)
		assert.NotContains(t, fmt.Sprint(anonymous.header), "forged", name)
		assert.Empty(t, anonymous.header.Get("X-Keyraft-Assertion"), name)
		for _, spelling := range []string{
			"X-Keyraft-Claim-Given-Name",
			"X-Keyraft-Claim-Admin", "X_Keyraft_Claim_Org", "X-Keyraft-Key_Type", "x_jwt_assertion", "X.Keyraft.Subject",
		} {
			got := send("/plain/a", "Authorization", jwt, spelling, "forged")
			assert.True(t, got.status == 401 || !strings.Contains(fmt.Sprint(got.header), "forged"), "%s: %s", name, spelling)
		}
	}

	f.acme.Await(200, "PATCH", "/admin/v1/tenants/acme", object{"wso2_compatibility": true})
	var got seen
	testwait.Until(t, "WSO2's header", func() bool {
		got = doors["proxy"]("/plain/a", "Authorization", jwt)
		return got.header.Get("X-JWT-Assertion") != ""
	})
	assert.Empty(t, got.header.Get("X-Keyraft-Assertion"))
	assert.Subset(t, verifyAssertion(t, jwks, got.header.Get("X-JWT-Assertion")), object{
		"iss": "wso2.org/products/am", "http://wso2.org/claims/apicontext": "/plain", "http://wso2.org/claims/usertype": "APPLICATION",
	})
}

func TestTheBackendsJWTIsSignedWithRSAOnlyInWSO2sForm(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	send, jwks := f.openDoors(t)["proxy"], f.at(t, "listen").Expect(200, "GET", "/.well-known/jwks.json", nil).Body
	token := "Bearer " + f.issue("other:use", mcp+"/plain")
	algorithmIn := func(header string) string {
		var jwt string
		testwait.Until(t, header, func() bool {
			jwt = send("/plain/a", "Authorization", token).header.Get(header)
			return jwt != ""
		})
		verifyAssertion(t, jwks, jwt)
		signed, err := jose.ParseSigned(jwt, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
		require.NoError(t, err)
		return signed.Signatures[0].Header.Algorithm
	}
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", object{"backend_jwt": true})
	assert.Equal(t, "ES256", algorithmIn("X-Keyraft-Assertion"))
	f.acme.Await(200, "PATCH", "/admin/v1/tenants/acme", object{"wso2_compatibility": true})
	assert.Equal(t, "RS256", algorithmIn("X-JWT-Assertion"))
}

func TestATokenComesFromOtherPlacesOnlyIfTheAPISaysSo(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "log-level", "debug")
	doors, token := f.openDoors(t), f.issue("other:use", mcp+"/plain")
	const version, protocol = "Sec-WebSocket-Version", "Sec-WebSocket-Protocol"
	inQuery, second := "/plain/a?b=c&access_token="+token, f.issue("orders:read", mcp)
	places := [][]string{
		{"/plain/a?b=c", "X-Token", token}, {"/plain/a?b=c", "X-Token", "Bearer " + token, "Authorization", "Basic YTpi"},
		{inQuery, version, "13"}, {"/plain/a?b=c", version, "13", protocol, "chat, bearer, " + token},
	}
	for name, send := range doors {
		for _, place := range places {
			assert.Equal(t, 401, send(place[0], place[1:]...).status, "%s: %.20s", name, place)
		}
	}
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", object{"token_header": "X-Token", "websocket_token": true})
	testwait.Until(t, "the setting", func() bool { return doors["proxy"]("/plain/a", "X-Token", token).status == 200 })
	for name, send := range doors {
		for _, place := range places {
			got := send(place[0], place[1:]...)
			assert.Equal(t, "machine", got.header.Get("X-Keyraft-Subject"), "%s: %.20s", name, place)
			if name == "proxy" || name == "gRPC" {
				assert.NotContains(t, fmt.Sprint(got), token, name)
				assert.Equal(t, "/plain/a?b=c", got.target, name)
			}
		}
		assert.Equal(t, 200, send("/plain/a", "Authorization", "Bearer "+token).status, name)
		for other, status := range map[string]int{
			"Bearer " + token: 200, "Bearer of-the-backend": 200,
			"Bearer " + second: 401, "Token\t" + second + "=": 401, "Bearer kr1_abc": 401,
		} {
			assert.Equal(t, status, send("/plain/a", "X-Token", token, "Authorization", other).status, "%s: beside %.12s", name, other)
			assert.Equal(t, status, send(inQuery, version, "13", "Authorization", other).status, "%s: beside %.12s", name, other)
		}
		assert.Equal(t, 401, send(inQuery).status, "%s: no handshake", name)
		assert.Equal(t, 401, send(inQuery+"&Access.Token="+second, version, "13").status, "%s: a second parameter", name)
		assert.Equal(t, 401, send("/plain/a", "X-Token", token, "X_Token", second).status, "%s: another spelling", name)
		assert.Equal(t, 401, send(inQuery, version, "13", "X-Token", token).status, "%s: two tokens", name)
	}

	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprintf(conn, "HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n%s: %s\r\n\r\n", protocol, r.Header.Get(protocol))
	})
	for offered, want := range map[string]string{"bearer, ": "bearer", "chat, bearer, ": "chat"} {
		response, err := http.DefaultClient.Do(f.at(t, "proxy_listen").NewRequest("GET", "/plain/a", nil,
			"Connection", "Upgrade", "Upgrade", "websocket", version, "13", protocol, offered+token))
		require.NoError(t, err)
		assert.Equal(t, want, response.Header.Get(protocol))
		_ = response.Body.Close()
	}
	log, err := os.ReadFile(f.logFile)
	require.NoError(t, err)
	assert.NotContains(t, string(log), token[strings.LastIndexByte(token, '.'):])
}

// setBackendHeaders returns the headers that a Go program passes on, as soon as they include want.
func (b *gatewayFixture) setBackendHeaders(r core.Request, want string) (header http.Header) {
	testwait.Until(b.t, want, func() bool {
		header = http.Header{"x_keyraft_subject": {"forged"}}
		who, err := b.g.Validate(b.t.Context(), r)
		return err == nil && b.g.SetBackendHeaders(b.t.Context(), header, r, who) == nil && header.Get(want) != ""
	})
	return header
}

func TestClaimsOfOtherServersReachTheBackendMapped(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", `{"claim_mappings":[{"remote":"sub","local":"person"}]}`)
	b.createOpenAPI(object{"name": "orders", "subscription": "open", "claim_headers": []string{"person"}})
	for _, token := range []string{b.partners["acme"].Token("k1", nil), "acme_token"} {
		header := b.setBackendHeaders(core.Request{Token: token, API: "orders"}, "X-Keyraft-Claim-Person")
		assert.Equal(t, "bob", header.Get("X-Keyraft-Claim-Person"))
		assert.NotContains(t, fmt.Sprint(header), "forged")
	}
	for _, claims := range [][]string{{"a_b", "a.b"}, {"--"}, {"a b"}} {
		b.Await(400, "PATCH", "/admin/v1/apis/orders", object{"claim_headers": claims})
	}
	b.Await(400, "PATCH", "/admin/v1/apis/orders", object{"token_header": "X-JWT-Assertion"})
	b.Await(400, "PATCH", "/admin/v1/apis/orders", object{"token_header": "Keyraft-Token"})
}

func TestAClaimMappingTurnsNoClientIntoAUserForWSO2sBackends(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.Await(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", `{"claim_mappings":[{"remote":"preferred_username","local":"login"}]}`)
	b.createOpenAPI(object{"name": "orders", "subscription": "open", "backend_jwt": true})
	jwks, err := b.g.BackendKeys()
	require.NoError(t, err)
	for name, want := range map[string]string{"service-account-shop": "APPLICATION", "ann": "APPLICATION_USER"} {
		token := b.partners["acme"].Token("k1", object{"preferred_username": name, "sid": "1"})
		jwt := b.setBackendHeaders(core.Request{Token: token, API: "orders"}, "X-JWT-Assertion").Get("X-JWT-Assertion")
		assert.Equal(t, want, verifyAssertion(t, string(jwks), jwt)["http://wso2.org/claims/usertype"], name)
	}
}

func TestNobodyTakesTheBackendsJWTForAToken(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.createOpenAPI(object{"name": "orders", "subscription": "open", "backend_jwt": true, "claim_headers": []string{"typ", "token_use"}})
	token := b.partners["acme"].Token("k1", object{"claim typ": "Bearer", "token_use": "access"})
	jwt := b.setBackendHeaders(core.Request{Token: token, API: "orders"}, core.HeaderAssertion).Get(core.HeaderAssertion)
	jwks, err := b.g.BackendKeys()
	require.NoError(t, err)
	assert.Equal(t, "bob", verifyAssertion(t, string(jwks), jwt)["sub"])
	b.checkDecision("an unknown issuer", core.Request{Token: jwt, API: "orders"}, core.UnknownIssuer)

	var keys jose.JSONWebKeySet
	require.NoError(t, json.Unmarshal(jwks, &keys))
	der, err := x509.MarshalPKIXPublicKey(keys.Keys[0].Key)
	require.NoError(t, err)
	manager := b.partners["acme"].KeyManager(object{"order": 9, "kind": "reference", "value": "gateway_"})
	manager["name"], manager["issuer"] = "gateway", verifyAssertion(t, string(jwks), jwt)["iss"]
	manager["certificates"] = object{"kind": "pem", "value": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))}
	b.create("key-managers", manager)
	b.awaitReason(core.WrongType, core.Request{Token: jwt, API: "orders"})
	b.checkDecision("its key is trusted", core.Request{Token: jwt, API: "orders"}, core.WrongType)
}
