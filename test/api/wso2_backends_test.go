package api

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// shopCallers holds the credentials of the application Shop, which olga owns.
type shopCallers struct {
	application        string
	own, ofAnn, apiKey string
}

// createShopCallers turns on WSO2's form in the tenant that c administers. The tokens are for the audience, if there is one.
func (c *Client) createShopCallers(tenant, audience string) (shop shopCallers) {
	c.t.Helper()
	grants := []string{"client_credentials", "password"}
	c.Await(200, "PATCH", "/admin/v1/tenants/"+tenant, object{"wso2_compatibility": true, "grant_types": grants})
	c.Await(201, "POST", "/admin/v1/users", object{"username": "olga", "roles": []string{"developer"}})
	c.Await(201, "POST", "/admin/v1/users", object{"username": "ann", "password": phrase})
	app := object{"name": "Shop", "owner": "olga", "attributes": object{"region": "north"}}
	shop.application = c.Await(201, "POST", wso2Applications, app).Field("applicationId")
	at := wso2Applications + "/" + shop.application
	key := c.Await(200, "POST", at+"/generate-keys", object{"keyType": "PRODUCTION", "grantTypesToBeSupported": grants})
	c.Await(200, "PATCH", "/admin/v1/clients/"+key.Field("consumerKey"), object{"skip_consent": true})
	issue := func(pairs ...string) string {
		client := c.AsClient(key.Field("consumerKey"), key.Field("consumerSecret"))
		return client.Await(200, "POST", "/oauth2/token", newForm(append(pairs, "resource", audience)...)).Field("access_token")
	}
	shop.own = issue("grant_type", "client_credentials")
	shop.ofAnn = issue("grant_type", "password", "username", "ann", "password", phrase)
	shop.apiKey = c.Await(200, "POST", at+"/api-keys/PRODUCTION/generate", nil).Field("apikey")
	return shop
}

// wso2ClaimsOf returns the claims in WSO2's dialect, without it.
func wso2ClaimsOf(all object) object {
	claims := object{}
	for name, value := range all {
		if short, ok := strings.CutPrefix(name, "http://wso2.org/claims/"); ok {
			claims[short] = value
		}
	}
	return claims
}

// The claims follow "Passing Enduser Attributes to the Backend" in the manual of WSO2 API Manager.
func TestWSO2sBackendsLearnTheNamesOfUserAndApplication(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.create("plans", object{"name": "Gold"})
	b.create("apis", object{"name": "orders", "context": "/orders/{version}", "version": "v1", "backend_jwt": true, "plans": []string{"Gold"}})
	shop := b.createShopCallers("default", "")
	b.subscribe("orders", object{"application": shop.application})
	jwks, err := b.g.WSO2BackendKeys()
	require.NoError(t, err)
	claimsFor := func(r core.Request) object {
		r.API = "orders"
		r.Method = "GET"
		r.URL = "/orders/v1/5"
		return verifyAssertion(t, string(jwks), b.setBackendHeaders(r, "X-JWT-Assertion").Get("X-JWT-Assertion"))
	}
	want := object{
		"apiname": "orders", "apicontext": "/orders/v1", "version": "v1", "keytype": "PRODUCTION", "tier": "Gold",
		"applicationid": shop.application, "applicationUUId": shop.application, "applicationname": "Shop", "applicationtier": "Unlimited",
		"applicationAttributes": object{"region": "north"}, "subscriber": "olga",
		"usertype": "APPLICATION", "enduser": "olga@carbon.super", "enduserTenantId": "-1234",
	}
	assert.Equal(t, want, wso2ClaimsOf(claimsFor(core.Request{Token: shop.own})), "a client's token")
	assert.Equal(t, want, wso2ClaimsOf(claimsFor(core.Request{APIKey: shop.apiKey})), "an API key")
	want["usertype"], want["enduser"] = "APPLICATION_USER", "ann@carbon.super"
	ann := core.Request{Token: shop.ofAnn}
	assert.Equal(t, want, wso2ClaimsOf(claimsFor(ann)), "a user's token")

	assert.NotContains(t, claimsFor(ann), "aud")
	b.Await(400, "PATCH", "/admin/v1/apis/orders", object{"backend_audience": "acme/orders"})
	b.Await(200, "PATCH", "/admin/v1/apis/orders", object{"backend_audience": "https://orders.internal"})
	testwait.Until(t, "the audience", func() bool { return claimsFor(ann)["aud"] == "https://orders.internal" })
}

// withoutNames fails the gateway's questions for names while isDown is set.
type withoutNames struct {
	http.RoundTripper
	isDown *atomic.Bool
}

func (w withoutNames) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.isDown.Load() && r.URL.Path == wire.NamesPath {
		return nil, errors.New("down")
	}
	return w.RoundTripper.RoundTrip(r)
}

func TestAGatewayKeepsNamesWhileNoNodeAnswers(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.create("apis", object{"name": "orders", "subscription": "open", "backend_jwt": true})
	shop := b.createShopCallers("default", "")
	var isDown atomic.Bool
	var minutes atomic.Int64
	b.close()
	g, err := core.New(core.Config{
		Nodes: []string{b.node.URL}, Credential: func(context.Context) (string, error) { return b.credential, nil },
		WrapTransport: func(next http.RoundTripper) http.RoundTripper { return withoutNames{next, &isDown} },
		Clock:         core.Clock{Now: func() time.Time { return time.Now().Add(time.Duration(minutes.Load()) * time.Minute) }},
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	b.close = func() { cancel(); <-done }
	identify := func(token string) (who *core.Identity) {
		testwait.Until(t, "the first sync", func() bool {
			who, err = g.Validate(ctx, core.Request{Token: token, API: "orders"})
			return err == nil
		})
		return who
	}
	own, ann := identify(shop.own), identify(shop.ofAnn)
	request := core.Request{API: "orders"}
	nameOfApplication := func() any {
		header := http.Header{}
		require.NoError(t, g.SetBackendHeaders(ctx, header, request, own))
		return wso2ClaimsOf(jwtClaims(t, header.Get("X-JWT-Assertion")))["applicationname"]
	}
	require.Equal(t, "Shop", nameOfApplication())
	b.Await(200, "PUT", wso2Applications+"/"+shop.application, object{"name": "Store"})

	isDown.Store(true)
	minutes.Store(2)
	assert.Equal(t, "Shop", nameOfApplication())
	var refusal *core.Refusal
	require.ErrorAs(t, g.SetBackendHeaders(ctx, http.Header{}, request, ann), &refusal)
	assert.Equal(t, 503, refusal.Status)

	isDown.Store(false)
	minutes.Store(4)
	assert.Equal(t, "Store", nameOfApplication())
}

func TestAGatewayGetsNamesOnlyInItsTenantsWithWSO2sForm(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("tenants", object{"id": "acme", "wso2_compatibility": true})
	ask := newForm("tenant", "default", "user", strings.TrimPrefix(s.pathOfUser("alice"), "users/"))
	ofAll := s.As("Bearer " + text(s.create("gateways", object{"name": "all"}), "credential"))
	ofAcme := s.As("Bearer " + text(s.create("gateways", object{"name": "acme", "tenants": []string{"acme"}}), "credential"))
	ofAll.Expect(404, "POST", "/gateway/v1/names", ask)
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	assert.Equal(t, "alice", ofAll.Expect(200, "POST", "/gateway/v1/names", ask).Field("user"))
	ofAcme.Expect(404, "POST", "/gateway/v1/names", ask)
}

// collectAssertions returns the JWTs that the backend of the API "plain" gets, by the credential and its expected enduser.
func (f *mcpFixture) collectAssertions(t *testing.T) map[[2]string]string {
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", object{"backend_jwt": true})
	shop, send := f.acme.createShopCallers("acme", mcp+"/plain"), f.openDoors(t)["proxy"]
	all := map[[2]string]string{}
	for caller, header := range map[[2]string][]string{
		{"a user's token", "ann@acme"}: {"Authorization", "Bearer " + shop.ofAnn}, {"an API key", "olga@acme"}: {"X-Plain-Key", shop.apiKey},
		{"a client's token", "olga@acme"}: {"Authorization", "Bearer " + shop.own},
	} {
		testwait.Until(t, caller[0], func() bool {
			all[caller] = send("/plain/a", header...).header.Get("X-JWT-Assertion")
			return all[caller] != ""
		})
	}
	return all
}

func TestABackendFindsTheCertificateThatItKnows(t *testing.T) {
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(7)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "wso2carbon.pem")
	require.NoError(t, os.WriteFile(file, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
	), 0o600))
	f := newMCPFixture(t, "backend-key-file", file)
	jwks := f.at(t, "proxy_listen").Expect(200, "GET", "/jwks", nil).Body
	assert.Contains(t, jwks, base64.StdEncoding.EncodeToString(certificate))
	uri := f.at(t, "listen").Expect(200, "GET", "/.well-known/openid-configuration", nil).Field("jwks_uri")
	assert.Equal(t, jwks, NewClient(t, uri, "").Expect(200, "GET", "", nil).Body)

	thumbprint := sha1.Sum(certificate)
	for caller, jwt := range f.collectAssertions(t) {
		assert.Subset(t, wso2ClaimsOf(verifyAssertion(t, jwks, jwt)), object{"enduser": caller[1], "subscriber": "olga@acme"}, caller[0])
		signed, err := jose.ParseSigned(jwt, []jose.SignatureAlgorithm{jose.RS256})
		require.NoError(t, err)
		assert.Equal(t, base64.RawURLEncoding.EncodeToString(thumbprint[:]), signed.Signatures[0].Header.ExtraHeaders["x5t"], caller[0])
	}
}

func TestTheLibrariesOfWSO2sBackendsAcceptTheJWT(t *testing.T) {
	testsuite.Join(t, "verifiers")
	testsuite.Program(t, "npm", "npm")
	testsuite.Program(t, "python3", "python3-venv")

	dir := testsuite.InstallOnce(t, `npm init -y && npm install --save-exact --no-audit byu-jwt@3.1.2
		python3 -m venv . && bin/pip install --no-compile cryptography==51.0.1 PyJWT==2.16.0`)

	f := newMCPFixture(t)
	for caller, jwt := range f.collectAssertions(t) {
		parts := strings.Split(jwt, ".")
		claims := jwtClaims(t, jwt)
		claims["http://wso2.org/claims/enduser"] = "admin@acme"
		payload, err := json.Marshal(claims)
		require.NoError(t, err)
		forged := parts[0] + "." + base64.RawURLEncoding.EncodeToString(payload) + "." + parts[2]

		for script, program := range map[string]string{"byu.cjs": "node", "pyjwt.py": dir + "/bin/python"} {
			read := func(jwt string) (string, error) {
				cmd := exec.CommandContext(t.Context(), program, "testdata/wso2_backends/"+script, "http://"+f.addr["listen"], jwt)
				cmd.Env = append(cmd.Environ(), "NODE_PATH="+dir+"/node_modules", "NODE_NO_WARNINGS=1", "no_proxy=127.0.0.1")
				out, err := cmd.CombinedOutput()
				return strings.TrimSpace(string(out)), err
			}

			user, err := read(jwt)
			require.NoError(t, err, "%s and %s: %s", script, caller[0], user)
			assert.Equal(t, caller[1], user, "%s and %s", script, caller[0])

			_, err = read(forged)
			assert.Error(t, err, "%s and a forged JWT", script)
		}
	}
}

// The codes and statuses follow "Error Handling" in the manual of WSO2 API Manager.
func TestWSO2sCodesTellWhyASubscriptionDoesNotCount(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "error-profile", "wso2")
	shop, doors := f.acme.createShopCallers("acme", mcp+"/plain"), f.openDoors(t)
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", object{"subscription": "approval"})
	expect := func(status int, code string) {
		t.Helper()
		header := []string{"X-Plain-Key", shop.apiKey}
		testwait.Until(t, code, func() bool {
			return f.at(t, "proxy_listen").Send("GET", "/plain/a", nil, header...).Field("code") == code
		})
		for name, send := range doors {
			assert.Equal(t, status, send("/plain/a", header...).status, "%s at %s", code, name)
		}
	}
	expect(403, "900908")
	at := f.acme.subscribe("plain", object{"application": shop.application, "state": "requested"})
	expect(401, "900909")
	f.acme.Await(200, "PATCH", at, object{"state": "blocked"})
	expect(401, "900907")
	f.acme.Await(200, "PATCH", at, object{"state": "active"})
	expect(200, "")
	f.acme.Await(204, "DELETE", at, nil)
	expect(403, "900908")
}

func TestAClaimArrivesInTheHeaderThatTheAPINames(t *testing.T) {
	t.Parallel()

	f := newMCPFixture(t)
	doors := f.openDoors(t)
	f.acme.Await(200, "PATCH", "/admin/v1/clients/machine", `{"claim_rules":[{"claim":"org","value":"north"}]}`)
	token := "Bearer " + f.issue("other:use", mcp+"/plain")

	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", `{"claim_headers":["org=X-Org-ID","client_id=X-Forwarded-User","email=X-User-Email"],
		"operations":[{"path":"/*"},{"path":"/open","public":true}]}`)
	testwait.Until(t, "the new rules", func() bool { return doors["proxy"]("/plain/open").status == 200 })

	for _, name := range []string{"proxy", "gRPC"} {
		got := doors[name]("/plain/a", "Authorization", token, "X-Org-ID", "forged").header
		assert.Equal(t, []string{"north"}, got.Values("X-Org-ID"), name)
		assert.Equal(t, "machine", got.Get("X-Forwarded-User"), name)
	}

	answer := f.at(t, "listen").As(token).Expect(204, "GET", "/validate?api=plain", nil,
		"X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/plain/a")
	assert.Equal(t, "north", answer.Header.Get("X-Org-ID"))

	for name, send := range doors {
		for _, spelling := range []string{"X-User-Email", "x_user_email", "X-Org-ID"} {
			for _, got := range []seen{send("/plain/a", "Authorization", token, spelling, "forged"), send("/plain/open", spelling, "forged")} {
				assert.True(t, got.status == 401 || !strings.Contains(fmt.Sprint(got.header), "forged"), "%s: %s", name, spelling)
			}
		}
	}

	for _, header := range []string{
		"", "Authorization", "Host", "X-Keyraft-Subject", "X-JWT-Assertion", "X-Forwarded-For", "X-Plain-Key", "X_Org", "Set-Cookie",
		"X-HTTP-Method-Override", "X-Original-URL", "OpenAI-Organization",
	} {
		f.acme.Await(400, "PATCH", "/admin/v1/apis/plain", object{"claim_headers": []string{"org=" + header}})
	}
	f.acme.Await(400, "PATCH", "/admin/v1/apis/plain", object{"claim_headers": []string{"org=X-Org", "email=x-org"}})
}

func TestTheProxyPassesOnOnlyATokenThatItHasChecked(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	shop, send := f.acme.createShopCallers("acme", mcp+"/plain"), f.openDoors(t)["proxy"]
	token := "Bearer " + shop.own
	testwait.Until(t, "the API key", func() bool { return send("/plain/a", "X-Plain-Key", shop.apiKey).status == 200 })
	assert.Empty(t, send("/plain/a", "Authorization", token).header.Get("Authorization"))
	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", `{"pass_token":true,"token_header":"X-Token","websocket_token":true,
		"api_key_header":"X-Plain-Key,Authorization","operations":[{"path":"/*"},{"path":"/open","public":true}]}`)
	testwait.Until(t, "the new rules", func() bool { return send("/plain/open").status == 200 })

	assert.Equal(t, token, send("/plain/a", "Authorization", token).header.Get("Authorization"))
	assert.Equal(t, shop.own, send("/plain/a", "X-Token", shop.own).header.Get("X-Token"))
	assert.Equal(t, token, send("/plain/a?access_token="+shop.own, "Sec-WebSocket-Version", "13").header.Get("Authorization"))
	for _, header := range [][]string{{"X-Plain-Key", shop.apiKey}, {"Authorization", "Bearer " + shop.apiKey}} {
		got := send("/plain/a", header...)
		require.Equal(t, 200, got.status, header[0])
		assert.NotContains(t, fmt.Sprint(got), shop.apiKey, header[0])
	}
	for _, header := range [][]string{
		{"Authorization", token, "X-Plain-Key", shop.apiKey}, {"X-Token", shop.apiKey}, {"X-Token", shop.apiKey + " " + shop.own},
	} {
		assert.NotContains(t, fmt.Sprint(send("/plain/a", header...)), shop.apiKey, header[0])
	}
	unchecked := send("/plain/open", "Authorization", "Bearer of-another-api")
	assert.NotContains(t, fmt.Sprint(unchecked), "of-another-api")
}

func TestAtAnAPIWithoutTokensTheKeyDecides(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	shop, doors := f.acme.createShopCallers("acme", mcp+"/plain"), f.openDoors(t)
	send, token := doors["proxy"], "Bearer "+shop.own
	testwait.Until(t, "the API key", func() bool { return send("/plain/a", "X-Plain-Key", shop.apiKey).status == 200 })
	assert.Equal(t, 401, send("/plain/a", "X-Plain-Key", shop.apiKey, "Authorization", "Bearer unchecked").status)

	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", `{"access_tokens":false,"token_header":null,"api_key_header":"X-Plain-Key,Authorization"}`)
	testwait.Until(t, "the end of tokens", func() bool { return send("/plain/a", "Authorization", token).status == 401 })
	for name, ask := range doors {
		assert.Equal(t, 401, ask("/plain/a", "Authorization", token).status, name)
		assert.Equal(t, 200, ask("/plain/a", "X-Plain-Key", shop.apiKey, "Authorization", "Bearer unchecked").status, name)
		assert.Equal(t, 200, ask("/plain/a", "Authorization", "Bearer "+shop.apiKey).status, name)
	}
	withOwn := func() seen { return send("/plain/a", "X-Plain-Key", shop.apiKey, "Authorization", "Basic dTpw") }
	assert.Empty(t, withOwn().header.Get("Authorization"))

	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", `{"pass_token":true}`)
	testwait.Until(t, "the backend's credential", func() bool { return withOwn().header.Get("Authorization") == "Basic dTpw" })
	for _, value := range []string{"Bearer " + shop.apiKey, shop.apiKey, `Key id="` + shop.apiKey + `"`} {
		got := send("/plain/a", "X-Plain-Key", shop.apiKey, "Authorization", value)
		assert.Equal(t, 200, got.status)
		assert.Empty(t, got.header.Get("Authorization"))
	}
}

func TestTheProxyTakesAnAPIKeyOutOfEveryQuery(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	shop, send := f.acme.createShopCallers("acme", mcp+"/plain"), f.openDoors(t)["proxy"]
	testwait.Until(t, "the API key", func() bool { return send("/plain/a", "X-Plain-Key", shop.apiKey).status == 200 })
	got := send("/plain/a?q=krk1_&key="+shop.apiKey+"&b=%20+", "X-Plain-Key", shop.apiKey)
	assert.Contains(t, fmt.Sprint(got), "/a?q=krk1_&b=%20+")
}

func TestAPartnersFirstMistakesNameTheNextStep(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	for _, path := range []string{"/oauth/token", "/oauth2/token/"} {
		assert.Contains(t, f.machine.Expect(404, "POST", path, "grant_type=client_credentials").Body, "try /oauth2/token", path)
	}
	proxy, token := f.at(t, "proxy_listen"), f.issue("other:use", mcp+"/plain")
	assert.Contains(t, proxy.As(token).Expect(401, "GET", "/plain/a", nil).Body, "Authorization: Bearer TOKEN")
	secret := f.acme.Await(201, "POST", "/admin/v1/clients", `{"client_id":"partner"}`).Field("client_secret")
	assert.Contains(t, proxy.As("Bearer "+secret).Expect(401, "GET", "/plain/a", nil).Body, "that the token endpoint gives")

	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain", `{"operations":[{"path":"/v1/*"}]}`)
	caller := proxy.As("Bearer " + token)
	testwait.Until(t, "the new rules", func() bool { return caller.Send("GET", "/plain/v2/a", nil).Status != 200 })
	for _, path := range []string{"/plain/v2/a", "/plane/v1/a"} {
		assert.Regexp(t, "check .*version", caller.Send("GET", path, nil).Body, path)
	}
}
