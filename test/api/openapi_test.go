package api

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/docs"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestOpenAPI compares docs/openapi.yaml with a running server. Both must have the same operations, and each
// operation gets a valid and an invalid request. Every response must match the documented status, headers and
// schema, without extra fields.
func TestOpenAPI(t *testing.T) {
	testsuite.JoinInPart(t, "mail")
	t.Parallel()

	for _, media := range []string{
		"text/html", "text/css", "text/event-stream", "text/javascript", "application/x-ndjson", "application/samlmetadata+xml",
		"image/svg+xml",
	} {
		openapi3filter.RegisterBodyDecoder(media, openapi3filter.PlainBodyDecoder)
	}
	openapi3filter.RegisterBodyDecoder(httpapi.SCIMContentType, openapi3filter.JSONBodyDecoder)

	doc := loadDocument(t)
	node := apitest.StartDev(t)
	compareRoutes(t, doc, node.Routes)

	h := &openAPISuite{t: t, doc: doc, node: node, good: map[string]bool{}, bad: map[string]bool{}}
	var err error
	h.router, err = gorillamux.NewRouter(doc)
	require.NoError(t, err)

	h.checkWithoutCredentials()
	h.checkOAuth()
	h.checkClients()
	h.checkUsers()
	h.checkOpenID()
	h.checkLogin()
	h.checkAccount()
	h.checkMail()
	h.checkPortal()
	h.checkDeviceAndCIBA()
	h.checkDynamicRegistration()
	h.checkRevocations()
	h.checkGateways()
	h.checkKeysAndTenants()
	h.checkRegistry()
	adminOf(t, node).register("roles", "b", "clerk", "guest", "staff")
	h.checkTrustedIssuers()
	h.checkAgents()
	h.checkCrossAppRuleRoutes()
	h.checkPlanRoutes()
	h.checkWebhookRoutes()
	h.checkSCIM()
	h.checkOwnerships()
	h.checkUserStores()
	h.checkFederation()
	h.checkKerberosRealms()
	h.checkKeyManagers()
	h.checkAPIs()
	h.checkTenants()
	h.checkAudit()
	h.checkApplications()
	h.checkAPIKeys()
	h.checkSubscriptions()
	h.checkBin()
	h.checkWSO2Applications()
	h.checkWSO2Admin()
	h.checkOperations()
	h.checkCluster()
	h.checkPeers()
	h.checkClockReset()
	h.checkCopyAndIssuer()
	h.checkSnapshots()

	h.checkCoverage()
}

func readDocument(t *testing.T) *openapi3.T {
	t.Helper()
	text, err := docs.OpenAPI()
	require.NoError(t, err)
	doc, err := openapi3.NewLoader().LoadFromData(text)
	require.NoError(t, err)
	return doc
}

// loadDocument reads and validates the OpenAPI document. It closes all schemas, so that undocumented
// fields fail.
func loadDocument(t *testing.T) *openapi3.T {
	t.Helper()
	doc := readDocument(t)
	require.NoError(t, doc.Validate(t.Context()))
	for _, s := range doc.Components.Schemas {
		closeSchema(s.Value)
	}
	return doc
}

func closeSchema(s *openapi3.Schema) {
	if s == nil {
		return
	}
	if s.Properties != nil && s.AdditionalProperties.Has == nil {
		closed := false
		s.AdditionalProperties.Has = &closed
	}
	for _, p := range s.Properties {
		if p.Ref == "" {
			closeSchema(p.Value)
		}
	}
	if s.Items != nil && s.Items.Ref == "" {
		closeSchema(s.Items.Value)
	}
}

// compareRoutes compares the routing table with the document, both ways.
func compareRoutes(t *testing.T, doc *openapi3.T, routes []httpapi.Route) {
	t.Helper()
	served := map[string]bool{}
	for _, r := range routes {
		for i, path := range append([]string{r.Path}, r.Aliases...) {
			served[r.Method+" "+path] = true
			item := doc.Paths.Value(path)
			if item == nil || item.GetOperation(r.Method) == nil {
				t.Errorf("the server has %s %s, the document has not", r.Method, path)
				continue
			}
			documented, _ := item.GetOperation(r.Method).Extensions["x-keyraft-tenanted"].(bool)
			if i == 0 && documented != r.Tenanted {
				t.Errorf("%s %s: x-keyraft-tenanted is %v, in the routing table it is %v", r.Method, path, documented, r.Tenanted)
			}
			isDryRun := func(p *openapi3.ParameterRef) bool { return strings.HasSuffix(p.Ref, "/DryRun") }
			assert.Equal(t, r.CanBeTried, slices.ContainsFunc(item.GetOperation(r.Method).Parameters, isDryRun),
				"%s %s: the route and the document must agree on the parameter dry_run", r.Method, path)
		}
	}
	for path, item := range doc.Paths.Map() {
		for method := range item.Operations() {
			assert.True(t, served[method+" "+path], "the document has %s %s, the server has not", method, path)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}

// openAPISuite validates requests and responses against the OpenAPI document.
type openAPISuite struct {
	t         *testing.T
	doc       *openapi3.T
	router    routers.Router
	node      *apitest.Node
	good, bad map[string]bool // by operation id
}

// apiCall is a request with its expected status. header contains pairs of name and value.
type apiCall struct {
	method, path string
	body         any // see Client.Send
	header       []string
	auth         string
	status       int
	code         string // expected error code
}

// check sends a request and validates the response. If success is expected, it also validates the
// request.
func (h *openAPISuite) check(a apiCall) Response {
	h.t.Helper()

	client := NewClient(h.t, h.node.URL, a.auth)
	if form, ok := a.body.(string); ok && form == "" {
		a.body = url.Values{}
	}
	req := client.NewRequest(a.method, a.path, a.body, a.header...)

	route, params, err := h.router.FindRoute(req)
	require.NoError(h.t, err, "%s %s is not in the document", a.method, a.path)
	input := &openapi3filter.RequestValidationInput{
		Request: req, PathParams: params, Route: route,
		Options: &openapi3filter.Options{AuthenticationFunc: requireScheme, MultiError: true, IncludeResponseStatus: true},
	}
	if a.status < 400 {
		if err := openapi3filter.ValidateRequest(h.t.Context(), input); err != nil {
			h.t.Errorf("%s %s: the document refuses a good request: %s", a.method, a.path, shortenError(err))
		}
	}

	// A node responds with 503 for a moment after a leadership transfer.
	r := apitest.RetryUnavailable(a.status, func() Response { return client.Send(a.method, a.path, a.body, a.header...) })
	code := r.Field("code") + r.Field("error")
	require.Equal(h.t, a.status, r.Status, "%s %s: %s", a.method, a.path, r.Body)
	if a.code != "" && r.Header.Get("Content-Type") != httpapi.SCIMContentType {
		require.Equal(h.t, a.code, code, "%s %s: %s", a.method, a.path, r.Body)
	}

	err = openapi3filter.ValidateResponse(h.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: r.Status, Header: r.Header,
		Body: io.NopCloser(strings.NewReader(r.Body)), Options: input.Options,
	})
	if err != nil {
		h.t.Errorf("%s %s: the answer %d is not what the document says: %s\n%.600s", a.method, a.path, r.Status, shortenError(err), r.Body)
	}

	if id := route.Operation.OperationID; a.status < 400 {
		h.good[id] = true
	} else {
		h.bad[id] = true
	}
	return r
}

// shortenError leaves out the schema that the library prints with each error.
func shortenError(err error) string {
	var out []string
	keep := true
	for line := range strings.Lines(err.Error()) {
		line = strings.TrimRight(line, "\n")
		switch {
		case strings.HasPrefix(line, "Schema:"), strings.HasPrefix(line, "Value:"):
			keep = false
		case line != "" && line[0] != ' ':
			keep = true
		}
		if keep && line != "" {
			out = append(out, line)
		}
	}
	return strings.Join(out, "; ")
}

// checkAdmin calls check for an admin API path with the admin token.
func (h *openAPISuite) checkAdmin(method, path string, body any, status int, header ...string) Response {
	h.t.Helper()
	return h.check(apiCall{
		method: method, path: "/admin/v1/" + path, body: body, header: header, auth: "Bearer " + h.node.AdminToken(), status: status,
	})
}

// requireScheme returns an error unless the request uses the required authentication scheme.
func requireScheme(_ context.Context, in *openapi3filter.AuthenticationInput) error {
	header := in.RequestValidationInput.Request.Header.Get("Authorization")
	if scheme, _, _ := strings.Cut(header, " "); strings.EqualFold(scheme, in.SecurityScheme.Scheme) {
		return nil
	}
	return errors.New("no credentials of the scheme " + in.SecurityScheme.Scheme)
}

// checkWithoutCredentials checks that every protected operation rejects a missing or wrong token.
func (h *openAPISuite) checkWithoutCredentials() {
	for path, item := range h.doc.Paths.Map() {
		for method, op := range item.Operations() {
			isAnonymous := func(r openapi3.SecurityRequirement) bool { return len(r) == 0 }
			if op.Security == nil || len(*op.Security) == 0 || slices.ContainsFunc(*op.Security, isAnonymous) {
				continue
			}
			path = strings.NewReplacer("{id}", "x", "{client_id}", "x", "{token}", "x", "{key}", "x", "{secret}", "x").Replace(path)
			h.check(apiCall{method: method, path: path, status: 401})
			h.check(apiCall{method: method, path: path, auth: "Bearer wrong", status: 401, code: "invalid_token"})
		}
	}
}

func (h *openAPISuite) checkOAuth() {
	id, secret := h.node.Ready["client_id"], h.node.Ready["client_secret"]
	basic := apitest.BasicAuth(id, secret)
	form := "client_id=" + id + "&client_secret=" + secret

	got := h.check(apiCall{method: "POST", path: "/oauth2/token", body: "grant_type=client_credentials&scope=read", auth: basic, status: 200})
	token := url.QueryEscape(got.Field("access_token"))
	for _, auth := range []string{basic, "Bearer " + h.node.AdminToken(), "Bearer " + h.node.Ready["gateway_credential"]} {
		a := h.check(apiCall{method: "POST", path: "/oauth2/introspect", body: "token=" + token, auth: auth, status: 200})
		assert.Equal(h.t, true, a.JSON["active"], "introspection of a fresh token: %s", a.Body)
	}

	h.check(apiCall{method: "POST", path: "/oauth2/revoke", body: "token=" + token, auth: basic, status: 200})
	a := h.check(apiCall{method: "POST", path: "/oauth2/introspect", body: "token=" + token, auth: basic, status: 200})
	assert.Equal(h.t, false, a.JSON["active"], "introspection of a revoked token: %s", a.Body)

	for _, bad := range []apiCall{
		{body: "grant_type=client_credentials", status: 401, code: "invalid_client"},
		{body: "grant_type=client_credentials", auth: apitest.BasicAuth(id, "wrong"), status: 401, code: "invalid_client"},
		{body: "grant_type=urn:x", auth: basic, status: 400, code: "unsupported_grant_type"},
		{body: "grant_type=client_credentials&scope=admin", auth: basic, status: 400, code: "invalid_scope"},
		{body: "grant_type=client_credentials&resource=https://x.example", auth: basic, status: 400, code: "invalid_target"},
		{body: "grant_type=client_credentials&scope=read&scope=write", auth: basic, status: 400, code: "invalid_request"},
		{body: map[string]string{"grant_type": "client_credentials"}, auth: basic, status: 400, code: "invalid_request"},
		{body: "grant_type=client_credentials&" + form, auth: basic, status: 400, code: "invalid_request"},
		{body: strings.Repeat("x", 70<<10), auth: basic, status: 413, code: "invalid_request"},
		{body: "grant_type=client_credentials", auth: basic, header: []string{"Content_Length", "1"}, status: 400, code: "invalid_request"},
		{body: "grant_type=client_credentials", auth: basic, header: []string{"Content-Encoding", "gzip"}, status: 415},
		{body: "grant_type=client_credentials", auth: basic, header: []string{"DPoP", "x"}, status: 400, code: "invalid_dpop_proof"},
	} {
		bad.method = "POST"
		bad.path = "/oauth2/token"
		h.check(bad)
	}

	for _, path := range []string{"/oauth2/introspect", "/oauth2/revoke"} {
		h.check(apiCall{method: "POST", path: path, body: "token=x", status: 401, code: "invalid_client"})
		h.check(apiCall{method: "POST", path: path, body: "", auth: basic, status: 400, code: "invalid_request"})
	}

	gate := []string{"Content_Length", "1"}
	for _, path := range []string{
		"/oauth2/jwks", "/.well-known/jwks.json", "/.well-known/openid-configuration", "/.well-known/oauth-authorization-server",
	} {
		h.check(apiCall{method: "GET", path: path, status: 200})
		h.check(apiCall{method: "GET", path: path, header: gate, status: 400})
	}
}

func (h *openAPISuite) checkClients() {
	for _, path := range []string{"refusals", "traffic", "clients/" + h.node.Ready["client_id"] + "/usage"} {
		h.checkAdmin("GET", path+"?consistency=x", nil, 400)
		h.checkAdmin("GET", path, nil, 200)
	}

	client := h.checkAdmin("POST", "clients", map[string]any{
		"client_id": "orders", "client_name": "Orders", "scope": "read write", "resources": []string{"https://api.example"},
	}, 201)
	assert.NotEmpty(h.t, client.Field("client_secret"), "no secret in %s", client.Body)
	h.checkAdmin("POST", "clients", map[string]any{"client_id": "orders"}, 409)
	h.checkAdmin("POST", "clients", map[string]any{"client_id": "b", "grant_types": []string{"telepathy"}}, 400)
	h.checkAdmin("POST", "clients", map[string]any{"colour": "red"}, 400)

	moved := map[string]any{"client_id": "moved", "client_secret_post_allowed": true, "client_secret_sha256": strings.Repeat("0a", 32)}
	client = h.checkAdmin("POST", "clients", moved, 201)
	assert.Empty(h.t, client.Field("client_secret"), "a client that came with a hash got another secret")
	h.checkAdmin("POST", "clients", map[string]any{"client_id": "short", "client_secret_sha256": "0a"}, 400)
	h.checkAdmin("POST", "clients", "client_id=x", 415)

	key := []string{"Idempotency-Key", "0123456789abcdef"}
	first := h.checkAdmin("POST", "clients", map[string]any{"client_name": "once"}, 201, key...)
	again := h.checkAdmin("POST", "clients", map[string]any{"client_name": "once"}, 201, key...)
	assert.Equal(h.t, first.Field("client_secret"), again.Field("client_secret"), "a retry under one Idempotency-Key made another secret")
	h.checkAdmin("POST", "clients", map[string]any{"client_name": "other"}, 422, key...)

	page := h.checkAdmin("GET", "clients?limit=1", nil, 200)
	h.checkAdmin("GET", "clients?limit=1&cursor="+page.Field("next_cursor"), nil, 200)
	h.checkAdmin("GET", "clients?consistency=stale", nil, 200)
	h.checkAdmin("GET", "clients?limit=many", nil, 400)
	h.checkAdmin("GET", "clients?cursor=forged", nil, 400)

	one := h.checkAdmin("GET", "clients/orders", nil, 200)
	h.checkAdmin("GET", "clients/nobody", nil, 404)
	h.checkAdmin("PUT", "clients/orders", map[string]any{"client_name": "Orders 2", "scope": "read"}, 200, "If-Match", one.Header.Get("ETag"))
	h.checkAdmin("PUT", "clients/orders", map[string]any{"scope": "read"}, 412, "If-Match", one.Header.Get("ETag"))
	h.checkAdmin("PATCH", "clients/orders", map[string]any{"access_token_lifetime": 600, "client_name": nil}, 200)
	h.checkAdmin("PATCH", "clients/orders", map[string]any{"access_token_lifetime": 0}, 400)

	h.checkAdmin("POST", "clients/orders/preview", map[string]any{"redirect_uris": []string{"http://shop.example/cb"}}, 200)
	h.checkAdmin("POST", "clients/orders/preview", map[string]any{"colour": "red"}, 400)
	h.checkAdmin("POST", "clients/nobody/preview", map[string]any{}, 404)
	h.checkAdmin("POST", "clients/orders/token-preview", map[string]any{}, 200)
	h.checkAdmin("POST", "clients/nobody/token-preview", map[string]any{}, 404)
	h.checkAdmin("POST", "users", object{"username": "tester"}, 201)
	h.checkAdmin("POST", "clients", object{"client_id": "tested", "grant_types": []string{"authorization_code"},
		"redirect_uris": []string{"https://shop.example/cb"}}, 201)
	h.checkAdmin("POST", "clients/tested/test-token", object{"user": "@tester", "scope": "openid"}, 200)
	h.checkAdmin("POST", "clients/tested/test-token", object{}, 400)
	h.checkAdmin("POST", "registrations/preview", map[string]any{"client_id": "orders", "grant_types": []string{"implicit"}}, 200)
	h.checkAdmin("POST", "registrations/preview", map[string]any{"colour": "red"}, 400)

	h.checkAdmin("POST", "clients/orders/secret", nil, 200)
	h.checkAdmin("POST", "clients/orders/secret", map[string]any{"keep": "10m"}, 200)
	h.checkAdmin("POST", "clients/orders/secret", map[string]any{"keep": "soon"}, 400)
	h.checkAdmin("POST", "clients/orders/end-leaked-secret?wait=gateways&timeout=1ms", nil, 200)

	h.checkAdmin("DELETE", "clients/nobody", nil, 404)
	h.checkAdmin("DELETE", "clients/orders", nil, 204)
}

func (h *openAPISuite) checkDynamicRegistration() {
	invitation := h.checkAdmin("POST", "initial-access-tokens", map[string]any{"ttl": "10m", "uses": 2}, 201)
	h.checkAdmin("POST", "initial-access-tokens", nil, 201)
	h.checkAdmin("POST", "initial-access-tokens", map[string]any{"ttl": "0s"}, 400)
	h.checkAdmin("POST", "initial-access-tokens", map[string]any{"uses": -1}, 400)
	h.checkAdmin("GET", "initial-access-tokens", nil, 200)

	h.checkAdmin("GET", "registration-policy", nil, 200)
	h.checkAdmin("PUT", "registration-policy", map[string]any{"scopes": []string{"orders read"}}, 400)
	keys := json.RawMessage(testproof.New(h.t).JWKS(h.t, "k"))
	for name, issuers := range map[string][]map[string]any{
		"no keys":    {{"issuer": "https://d.example"}},
		"both":       {{"issuer": "https://d.example", "jwks": keys, "jwks_uri": "https://d.example/jwks"}},
		"no issuer":  {{"issuer": "", "jwks": keys}},
		"twice":      {{"issuer": "x", "jwks": keys}, {"issuer": "x", "jwks": keys}},
		"HMAC":       {{"issuer": "x", "jwks": keys, "alg": "HS256"}},
		"a secret":   {{"issuer": "x", "jwks": map[string]any{"keys": []any{map[string]any{"kty": "oct", "k": "AA"}}}}},
		"no address": {{"issuer": "x", "jwks_uri": "https://0.0.0.0:0/"}},
	} {
		got := h.checkAdmin("PUT", "registration-policy", map[string]any{"statement_issuers": issuers}, 400)
		assert.Equal(h.t, "statement_issuers", got.Field("field"), "%s: %s", name, got.Body)
	}

	h.checkAdmin("PUT", "registration-policy", map[string]any{"unused_lifetime": "yesterday"}, 400)
	h.checkAdmin("PUT", "registration-policy", map[string]any{
		"grant_types": []string{"client_credentials"}, "scopes": []string{"orders"}, "unused_lifetime": "240h", "max_per_address": 1000,
		"statement_issuers": []map[string]any{
			{"issuer": "https://d.example", "jwks": keys, "alg": "ES256", "software_ids": []string{"s1"}},
		},
	}, 200)
	got := h.checkAdmin("GET", "registration-policy", nil, 200)
	assert.Equal(h.t, 864000.0, got.JSON["unused_lifetime"], got.Body)
	assert.Equal(h.t, 1000.0, got.JSON["max_per_address"])

	register := func(method, path, token string, body any, status int) Response {
		h.t.Helper()
		return h.check(apiCall{method: method, path: "/oauth2/register" + path, body: body, auth: "Bearer " + token, status: status})
	}

	register("POST", "", "kri_x.y", map[string]any{}, 401)
	register("POST", "", invitation.Field("token"), map[string]any{"scope": "payments"}, 400)
	register("POST", "", invitation.Field("token"), map[string]any{"software_statement": "x"}, 400)
	client := register("POST", "", invitation.Field("token"), map[string]any{"client_name": "Own", "scope": "orders"}, 201)

	path, token := "/"+client.Field("client_id"), client.Field("registration_access_token")
	register("GET", path, token, nil, 200)
	register("GET", path, "krr_x", nil, 401)
	register("PUT", path, token, map[string]any{"client_name": "Own"}, 400)
	token = register("PUT", path, token, map[string]any{"client_id": client.Field("client_id"), "client_name": "Own 2"},
		200).Field("registration_access_token")
	register("DELETE", path, token, nil, 204)
	register("DELETE", path, token, nil, 401)

	h.checkWSO2Protocol()
	h.checkAdmin("DELETE", "initial-access-tokens/"+invitation.Field("id"), nil, 204)
	h.checkAdmin("DELETE", "initial-access-tokens/"+invitation.Field("id"), nil, 404)
}

func (h *openAPISuite) checkRevocations() {
	token := h.check(apiCall{
		method: "POST", path: "/oauth2/token", body: "grant_type=client_credentials",
		auth: apitest.BasicAuth(h.node.Ready["client_id"], h.node.Ready["client_secret"]), status: 200,
	}).Field("access_token")
	a := h.checkAdmin("POST", "explain", map[string]any{"token": token}, 200)
	assert.Equal(h.t, true, a.JSON["accepted"], "explain of a fresh token: %s", a.Body)
	h.checkAdmin("POST", "revocations", map[string]any{"token": token}, 200)
	a = h.checkAdmin("POST", "explain", map[string]any{"token": token}, 200)
	assert.Equal(h.t, "revoked", a.Field("reason"), "explain of a revoked token: %s", a.Body)
	h.checkAdmin("POST", "explain", map[string]any{"token": ""}, 400)
	h.checkAdmin("POST", "revocations/preview", map[string]any{"client_id": h.node.Ready["client_id"]}, 200)
	h.checkAdmin("POST", "revocations/preview", map[string]any{"client_id": "nobody"}, 404)
	h.checkAdmin("POST", "revocations/preview", map[string]any{"token": token}, 400)
	h.checkAdmin("POST", "revocations?wait=gateways&timeout=1s&force=true", map[string]any{"subject": "somebody", "issued_before": 1}, 200)
	h.checkAdmin("POST", "revocations", map[string]any{"subject": "nobody"}, 404)
	h.checkAdmin("POST", "revocations", map[string]any{"client_id": h.node.Ready["client_id"], "issued_before": 1}, 200)
	h.checkAdmin("POST", "revocations", map[string]any{}, 400)
	h.checkAdmin("POST", "revocations", map[string]any{"subject": "a", "root": "b"}, 400)
	h.checkAdmin("POST", "revocations", map[string]any{"client_id": "nobody"}, 404)
	h.checkAdmin("POST", "revocations?wait=everyone", map[string]any{"subject": "a"}, 400)
}

func (h *openAPISuite) checkKeysAndTenants() {
	h.checkAdmin("GET", "keys", nil, 200)
	h.checkAdmin("GET", "keys?limit=x", nil, 400)
	h.checkAdmin("GET", "signers", nil, 200)
	h.checkAdmin("GET", "signers?limit=x", nil, 400)
	h.checkAdmin("POST", "keys/rotate", map[string]any{"signer": "builtin"}, 200)
	h.checkAdmin("POST", "keys/rotate", nil, 200)
	h.checkAdmin("POST", "keys/rotate", map[string]any{"alg": "EdDSA", "emergency": true}, 200)
	h.checkAdmin("POST", "keys/rotate", map[string]any{"alg": "HS256"}, 400)
	h.checkAdmin("GET", "tenants", nil, 200)
	h.checkAdmin("GET", "tenants?name=x", nil, 400)
	h.checkAdmin("GET", "tenants/default", nil, 200)
	h.checkAdmin("GET", "tenants/nobody", nil, 404)
}

func (h *openAPISuite) checkRegistry() {
	h.checkAdmin("POST", "roles", map[string]any{"name": "clerk"}, 201)

	for path, members := range map[string]map[string]any{
		"roles":  {"name": "head", "description": "Of the office"},
		"groups": {"name": "head", "description": "Of the office", "roles": []string{"clerk"}},
		"scopes": {"name": "head", "display_name": "Orders", "roles": []string{"clerk"}, "claims": []string{"office"}},
	} {
		h.checkAdmin("POST", path, members, 201)
		h.checkAdmin("POST", path, members, 409)
		h.checkAdmin("GET", path+"?limit=1", nil, 200)
		h.checkAdmin("GET", path+"?limit=x", nil, 400)
		one := path + "/head"
		got := h.checkAdmin("GET", one, nil, 200)
		h.checkAdmin("PUT", one, map[string]any{"description": "Another"}, 200, "If-Match", got.Header.Get("ETag"))
		h.checkAdmin("PUT", one, map[string]any{}, 412, "If-Match", got.Header.Get("ETag"))
		h.checkAdmin("PATCH", one, map[string]any{"description": nil}, 200)
		h.checkAdmin("PATCH", one, map[string]any{"colour": "red"}, 400)
		h.checkAdmin("DELETE", path+"/~aGVhZA", nil, 204)
		h.checkAdmin("DELETE", one, nil, 404)
		h.checkAdmin("GET", one, nil, 404)
	}

	h.checkAdmin("DELETE", "groups/head?confirm_lockout=true", nil, 404)
	h.checkAdmin("POST", "scopes", map[string]any{"name": "used"}, 201)
	h.checkAdmin("GET", "scopes/used/usage", nil, 200)
	h.checkAdmin("GET", "scopes/unused/usage", nil, 404)
	h.checkAdmin("DELETE", "scopes/used", nil, 204)
	h.checkAdmin("DELETE", "roles/clerk?force=perhaps", nil, 400)
	h.checkAdmin("DELETE", "roles/clerk?force=true", nil, 204)

	h.checkAdmin("PATCH", "tenants/default",
		map[string]any{"refresh_idle_lifetime": "8h", "narrow_scopes": false, "scope_patterns": []string{"device_.*"}}, 200)
	h.checkAdmin("PATCH", "tenants/default", map[string]any{"scope_patterns": []string{"("}}, 400)

	h.checkAdmin("PATCH", "tenants/default", map[string]any{
		"password_min_length": 10, "password_max_length": 100, "password_refused": []string{"Keyraft2026!"},
		"lockout_failures": 10, "lockout_window": "15m", "lockout_time": 900,
	}, 200)
	h.checkAdmin("PATCH", "tenants/default", map[string]any{"password_min_length": 7}, 400)
	h.checkAdmin("PATCH", "tenants/default", map[string]any{
		"password_min_length": nil, "password_max_length": nil, "password_refused": nil, "lockout_failures": nil,
		"lockout_window": nil, "lockout_time": nil,
	}, 200)

	h.checkAdmin("PATCH", "tenants/default", map[string]any{"refresh_idle_lifetime": nil, "scope_patterns": nil}, 200)
}

func (h *openAPISuite) checkOperations() {
	for _, path := range []string{"/livez", "/readyz", "/readyz?verbose&require=leader", "/metrics"} {
		h.check(apiCall{method: "GET", path: path, status: 200})
		h.check(apiCall{method: "GET", path: path, header: []string{"Content_Length", "1"}, status: 400})
	}
}

func (h *openAPISuite) checkCluster() {
	h.checkAdmin("GET", "cluster/status", nil, 200)
	h.checkAdmin("GET", "cluster/checksum", nil, 200)
	h.check(apiCall{method: "GET", path: "/admin/v1/cluster/metrics?events=1", auth: "Bearer " + h.node.AdminToken(), status: 200})
	h.checkAdmin("GET", "cluster/metrics?events=0", nil, 400)

	h.checkAdmin("POST", "cluster/passes?x=1", nil, 400)
	pass := h.checkAdmin("POST", "cluster/passes", nil, 201).Field("pass")
	h.check(apiCall{method: "POST", path: "/admin/v1/cluster/watch", body: "pass=" + pass, status: 200})
	h.check(apiCall{method: "POST", path: "/admin/v1/cluster/watch", body: "pass=" + pass + "A", status: 401})

	h.checkAdmin("GET", "cluster/status?since=1", nil, 400)
	h.checkAdmin("GET", "cluster/checksum?x=1", nil, 400)
	for _, path := range []string{"expiring", "cluster/expiring"} {
		h.checkAdmin("GET", path+"?within=4000d", nil, 200)
		h.checkAdmin("GET", path+"?within=soon", nil, 400)
	}

	h.checkAdmin("POST", "cluster/log-level", map[string]any{"level": "error", "ttl": "1m"}, 200)
	h.checkAdmin("POST", "cluster/log-level", map[string]any{"level": "loud"}, 400)
	h.checkAdmin("GET", "cluster/log-level", nil, 200)
	h.checkAdmin("GET", "cluster/log-level?x=1", nil, 400)

	clusterID := h.checkAdmin("GET", "cluster/status", nil, 200).Field("cluster_id")
	h.checkAdmin("POST", "cluster/backups", map[string]any{"cluster_id": clusterID, "taken_at": 1}, 204)
	h.checkAdmin("POST", "cluster/backups", map[string]any{"cluster_id": clusterID, "taken_at": 1 << 40}, 400)
	h.checkAdmin("POST", "cluster/backups", map[string]any{"cluster_id": "other", "taken_at": 1}, 409)
	h.checkAdmin("GET", "cluster/status", nil, 200)

	h.checkAdmin("POST", "cluster/members", map[string]any{"node_id": "later", "suffrage": "voter", "ttl": 60}, 201)
	h.checkAdmin("POST", "cluster/members", map[string]any{"node_id": h.node.Ready["node_id"]}, 409)
	h.checkAdmin("POST", "cluster/members", map[string]any{"node_id": "a b"}, 400)
	h.checkAdmin("POST", "cluster/join-tokens", map[string]any{"ttl": "1000h"}, 400)

	token := h.checkAdmin("POST", "cluster/join-tokens", map[string]any{"ttl": "10m", "suffrage": "nonvoter"}, 201).Field("token")
	parsed, err := ca.ParseJoinToken(token)
	require.NoError(h.t, err)
	h.check(apiCall{method: "GET", path: "/cluster/v1/port?ca=" + hex.EncodeToString(parsed.Fingerprint[:]), status: 200})
	h.check(apiCall{method: "GET", path: "/cluster/v1/port?ca=" + strings.Repeat("0", 64), status: 404, code: "other_cluster"})
	second := apitest.Start(h.t, map[string]string{
		"dev": "true", "node-id": "second", "non-voter": "true", "join": h.node.URL, "join-token": token,
	})

	members, _ := h.checkAdmin("GET", "cluster/members", nil, 200).JSON["items"].([]any)
	for _, m := range members { // the other node reports its disk too
		m := m.(map[string]any)
		require.NotNil(h.t, m["disk_size_bytes"], "the disk of a member")
		assert.NotNil(h.t, m["disk_free_bytes"], "the disk of a member")
	}
	h.checkAdmin("GET", "cluster/members?limit=x", nil, 400)

	h.checkAdmin("POST", "cluster/members/nobody/promote", nil, 404)
	h.checkAdmin("POST", "cluster/members/second/promote", nil, 200)
	h.checkAdmin("POST", "cluster/transfer-leader", map[string]any{"id": "nobody"}, 409)
	h.checkAdmin("POST", "cluster/transfer-leader", nil, 200)

	h.checkAdmin("POST", "cluster/gossip-keys/rotate", map[string]any{"pool": "all"}, 400)
	h.checkAdmin("POST", "cluster/gossip-keys/rotate", nil, 200)
	h.checkAdmin("GET", "cluster/keys", nil, 200)
	h.checkAdmin("GET", "cluster/sealing-keys", nil, 200)
	h.checkAdmin("GET", "cluster/sealing-keys?x=1", nil, 400)
	h.checkAdmin("POST", "cluster/sealing-keys/reseal", nil, 200)
	h.checkAdmin("POST", "cluster/sealing-keys/reseal?x=1", nil, 400)
	h.checkAdmin("POST", "cluster/keys/tag/rotate", nil, 200)
	h.checkAdmin("POST", "cluster/keys/pairwise/rotate", nil, 400)
	h.checkAdmin("POST", "cluster/keys/ca/rotate", map[string]any{"emergency": true}, 400)

	h.checkAdmin("DELETE", "cluster/members/nobody", nil, 404)
	h.checkAdmin("DELETE", "cluster/members/second?force=perhaps", nil, 400)
	h.checkAdmin("DELETE", "cluster/members/second", nil, 204)
	select {
	case err := <-second.Done:
		assert.ErrorIs(h.t, err, cluster.ErrRemoved)
		second.Done <- nil
	case <-time.After(testwait.Patience):
		h.t.Error("the removed node still runs")
	}
}

func (h *openAPISuite) checkSnapshots() {
	saved := h.checkAdmin("GET", "cluster/snapshot", nil, 200)
	h.checkAdmin("GET", "cluster/snapshot?x=1", nil, 400)
	h.checkAdmin("POST", "cluster/snapshot", []byte(saved.Body)[:len(saved.Body)/2], 422)
	h.checkAdmin("POST", "cluster/snapshot", map[string]any{}, 415)
	h.checkAdmin("POST", "cluster/snapshot?foreign=perhaps", []byte(saved.Body), 400)
	a := h.checkAdmin("POST", "cluster/snapshot", []byte(saved.Body), 200)
	assert.Equal(h.t, 2.0, a.JSON["epoch"], "the epoch after a restore: %s", a.Body)
	h.checkAdmin("GET", "clients", nil, 200) // it goes on
}

// checkCoverage fails for each operation that did not receive both a valid and an invalid request.
func (h *openAPISuite) checkCoverage() {
	for path, item := range h.doc.Paths.Map() {
		for method, op := range item.Operations() {
			isImplemented := op.Responses.Status(501) == nil
			if isImplemented && !h.good[op.OperationID] && !needsExternalLogin(op.OperationID) {
				h.t.Errorf("%s %s was never asked a good thing", method, path)
			}
			assert.True(h.t, h.bad[op.OperationID], "%s %s was never asked a bad thing", method, path)
		}
	}
}
