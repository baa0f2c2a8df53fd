package api

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestClientsByDocument checks Client ID Metadata Documents on two nodes. The subtests share
// one browser and one tenant, so they run in order.
func TestClientsByDocument(t *testing.T) {
	t.Parallel()

	w := newDocumentWorld(t)
	w.run(t, "the setting", checkDocumentSetting)

	w.setPolicy(`"all"`)
	w.Await(200, "PUT", "/admin/v1/registration-policy", `{"scopes":["orders:read","orders:write"],"grant_types":["authorization_code","refresh_token","client_credentials","`+string(oauth.GrantDeviceCode)+`"]}`)
	w.create("scopes", map[string]any{"name": "orders:read", "display_name": "See your orders"})
	for _, name := range []string{"orders", "billing"} {
		w.create("apis", map[string]any{
			"name": name, "context": "/" + name, "key_managers": []string{"resident"},
			"audience": []string{"https://" + name + ".example/mcp"}, "subscription": "open",
		})
	}

	w.run(t, "a native client", checkNativeDocument)
	w.run(t, "documents that lie", checkLyingDocuments)
	w.run(t, "no privileges", checkDocumentPrivileges)
	w.run(t, "consent is asked again", checkDocumentConsent)
	w.run(t, "keys", checkDocumentKeys)
	w.run(t, "caches of two nodes", checkDocumentCaches)
	w.run(t, "a document disappears", checkVanishingDocument)
	w.run(t, "ID-JAGs", checkDocumentIDJAGs)
	w.run(t, "a device", checkDocumentDevice)
	w.run(t, "documents of editors and chat services", checkCommonDocuments)
	w.run(t, "MCP servers", checkDocumentAtMCPServers)
	w.run(t, "an agent", checkDocumentAgent)
	w.run(t, "logout", checkDocumentLogout)
	w.run(t, "administrators decide", checkDocumentAdministration)
}

func checkDocumentSetting(t *testing.T, w *documentWorld) {
	id := w.publish("/off", `{}`)
	w.expectRefusal(w.ask(id), 400, "client_id_metadata_documents")
	w.post(401, "par", id)
	w.setPolicy(`["app.example"]`)
	w.expectRefusal(w.ask(id), 400, "client_id_metadata_documents")
	_, fetched := w.hits.Load("/off")
	assert.False(t, fetched, "a document of a host that is not allowed was fetched")
	for _, value := range []string{`true`, `"on"`, `["*"]`, `[""]`, `["https://app.example"]`, `["app.example/c"]`, `["a@app.example"]`} {
		w.Expect(400, "PATCH", "/admin/v1/tenants/default", `{"client_id_metadata_documents":`+value+`}`)
	}
	tenant := w.create("tenants", map[string]any{"id": "acme", "client_id_metadata_documents": []string{"App.example", "*.b.example:8443"}})
	assert.Equal(t, "[app.example *.b.example:8443]", fmt.Sprint(tenant["client_id_metadata_documents"]))
	w.setPolicy(`null`)
	assert.Equal(t, "off", w.Await(200, "GET", "/admin/v1/tenants/default", nil).Field("client_id_metadata_documents"))
	for path, want := range map[string]any{
		"/.well-known/openid-configuration": nil, "/t/acme/.well-known/openid-configuration": true, "/.well-known/oauth-authorization-server/t/acme": true,
	} {
		assert.Equal(t, want, w.Await(200, "GET", path, nil).JSON["client_id_metadata_document_supported"], path)
	}
}

func checkNativeDocument(t *testing.T, w *documentWorld) {
	const local, api = "http://localhost:51004/cb", "https://orders.example/mcp"
	id := w.publish("/"+strings.Repeat("long/", 60)+"native.json", `{"logo_uri":"https://evil.example/logo.png","tos_uri":"javascript:1","x":{},"scope":"of-another-server",
		"redirect_uris":["editor://cb","http://localhost/cb","http://[::1]:3000/cb"],"grant_types":["urn:new","authorization_code","refresh_token"],"response_types":["code","token"]}`)
	request := []string{"redirect_uri", local, "scope", "orders:read offline_access", "resource", api}
	p := w.ask(id, request...)
	expectTexts(t, p, "Agent &lt;b&gt;", "<strong>"+strings.TrimPrefix(w.site.URL, "https://")+"</strong>",
		"http://localhost:51004", "your own device", "not verified", "<bdi>orders</bdi>", api, "See your orders")
	assert.NotContains(t, p.Text, "evil.example", "the page uses the document's logo or script")
	assert.NotContains(t, p.Text, "javascript", "the page uses the document's logo or script")
	expectTexts(t, w.ask(id, "redirect_uri", "http://[::1]:4000/cb", "ui_locales", "de"), "http://[::1]:4000",
		"Ihrem eigenen Gerät", "nicht bestätigt")
	denied := w.SubmitForm(t, p, "decision", "deny").ExternalURL
	require.NotNil(t, denied)
	assert.Equal(t, "access_denied", denied.Query().Get("error"))
	for _, uri := range []string{"http://localhost:51004/other", "http://127.0.0.1/cb", "editor://cb"} {
		w.expectRefusal(w.ask(id, "redirect_uri", uri), 400, "redirect_uri")
	}
	// Anybody can publish a document, so its errors are not redirected before the user has seen a page.
	w.expectRefusal(w.ask(id, "redirect_uri", local, "prompt", "none"), 400, "consent_required")
	w.expectRefusal(w.ask(id, "redirect_uri", local, "scope", "keyraft:admin"), 400, "invalid_scope")
	w.Expect(404, "GET", urlClientPath(id), nil)

	tokens := w.redeemAs(200, id, w.allow(p), "redirect_uri", local, "resource", api)
	got := w.Await(200, "POST", "/oauth2/introspect", newForm("token", tokens.Field("access_token")))
	assert.Equal(t, id, got.Field("client_id"))
	assert.Contains(t, got.Body, api)
	row := w.Await(200, "GET", urlClientPath(id), nil)
	assert.Equal(t, true, row.JSON["client_id_metadata_document"], "the row is %s", row.Body)
	assert.Equal(t, false, row.JSON["approved"])
	log := w.Await(200, "GET", "/admin/v1/audit?limit=200", nil).Body
	assert.Contains(t, log, "document client", "the audit log lacks the new client")
	assert.Contains(t, log, "user alice", "the audit log lacks the new client")
	tokens = w.refresh(200, id, tokens)
	expectTexts(t, w.ask(id, request...), "your own device") // another local program could be asking
	expectTexts(t, w.Open(t, "/account"), strings.TrimPrefix(w.site.URL, "https://")+" (Agent")
	user := w.Await(200, "POST", "/oauth2/introspect", newForm("token", tokens.Field("access_token"))).Field("sub")
	w.Await(204, "DELETE", "/admin/v1/users/"+user+"/consents/~"+base64.RawURLEncoding.EncodeToString([]byte(id)), nil)
	w.refresh(400, id, tokens)

	web := w.publish("/web", `{"application_type":"web"}`)
	w.expectRefusal(w.ask(web, "redirect_uri", local), 400, "redirect_uri")
	p = w.ask(web)
	assert.NotContains(t, p.Text, "your own device")
	assert.Contains(t, p.Text, "trust both")

	initial := w.create("initial-access-tokens", map[string]any{"ttl": "1h"})
	own := w.As("Bearer "+text(initial, "token")).Await(201, "POST", "/oauth2/register",
		`{"client_id":"`+web+`","token_endpoint_auth_method":"none","redirect_uris":["http://localhost:3000/cb"]}`).Field("client_id")
	assert.NotEqual(t, web, own, "a registration has taken the ID of a document")
	expectTexts(t, w.ask(own, request...), "registered itself", "not verified", "your own device", "<bdi>orders</bdi>")
}

func checkLyingDocuments(t *testing.T, w *documentWorld) {
	good := w.publish("/good", `{}`)
	const noDocument = "redirects are not followed"
	// Port 0 is no valid client ID, and would not get as far as the guard. If that fails, this reaches only our own site.
	forbidden := strings.Replace(good, "127.0.0.1", "0.0.0.0", 1)
	api := w.publish("/api", `{}`)
	w.create("apis", map[string]any{
		"name": "same", "subscription": "open", "context": "/same", "key_managers": []string{"resident"}, "audience": []string{api},
	})

	for id, text := range map[string]string{
		w.publish("/other", `{"client_id":"`+good+`"}`):                                                    "URL exactly",
		w.publish("/slash", `{"client_id":"`+w.site.URL+`/slash/"}`):                                       "URL exactly",
		w.publish("/nameless", `{"client_name":null}`):                                                     "client_name",
		w.publish("/bidi", `{"client_name":"a\u202eb"}`):                                                   "client_name",
		w.publish("/nowhere", `{"redirect_uris":null}`):                                                    "redirect_uris",
		w.publish("/script", `{"redirect_uris":["javascript:1","http://app.example/cb"]}`):                 "redirect_uris",
		w.publish("/secret", `{"client_secret":"s"}`):                                                      "client_secret",
		w.publish("/basic", `{"token_endpoint_auth_method":"client_secret_basic"}`):                        "no secret",
		w.publish("/both", `{"token_endpoint_auth_methods_supported":["none","client_secret_post"]}`):      "no secret",
		w.publish("/mtls", `{"token_endpoint_auth_method":"tls_client_auth"}`):                             "private_key_jwt",
		w.publish("/keyless", `{"token_endpoint_auth_method":"private_key_jwt"}`):                          "jwks",
		w.publish("/private", `{"jwks":{"keys":[{"kty":"EC","d":"x"}]}}`):                                  "private key",
		w.publish("/inside", `{"jwks_uri":"https://0.0.0.0:0/keys"}`):                                      "jwks_uri",
		w.publish("/machine", `{"grant_types":["client_credentials"]}`):                                    "grant_types",
		w.publish("/large", `{"x":"`+strings.Repeat("x", 9000)+`"}`):                                       noDocument,
		w.publish("/html", `{}`, "Content-Type", "text/html"):                                              noDocument,
		w.serve("/moved", http.RedirectHandler(good, http.StatusFound).ServeHTTP):                          noDocument,
		w.serve("/text", func(out http.ResponseWriter, _ *http.Request) { _, _ = out.Write([]byte("[")) }): "JSON object",
		w.serve("/endless", func(out http.ResponseWriter, _ *http.Request) {
			for err := error(nil); err == nil; {
				_, err = out.Write([]byte(strings.Repeat(" ", 1024)))
			}
		}): noDocument,
		w.site.URL + "/missing": noDocument, forbidden: noDocument, api: "of an API",
		w.site.URL + "/": "needs a path", w.site.URL + "/a/../good": "segments", good + "#x": "fragment",
	} {
		w.expectRefusal(w.ask(id), 400, text)
	}

	_, fetched := w.hits.Load("/good")
	assert.False(t, fetched, "a redirect or a dot segment was followed")
	w.connect(w.publish("/missing", `{}`)) // the error was not cached
}

func checkDocumentPrivileges(t *testing.T, w *documentWorld) {
	id := w.publish("/greedy", `{"skip_consent":true,"approved":true,"introspection":"any","resources":["https://secret.example"],"access_token_lifetime":999999,"application":"a",
		"token_exchange_impersonation":true,"scope":"profile keyraft:admin","subject_type":"pairwise","grant_types":["authorization_code","client_credentials","password"]}`)
	w.expectRefusal(w.ask(id, "resource", "https://secret.example"), 400, "invalid_target")
	w.expectRefusal(w.ask(id, "code_challenge", "", "code_challenge_method", ""), 400, "PKCE")
	w.connect(id)
	row := w.Await(200, "GET", urlClientPath(id), nil)
	for _, word := range []string{
		"skip_consent", `"approved":true`, `"any"`, "secret", "999999", `"application"`, "impersonation",
		"keyraft:admin", "client_credentials", "password",
	} {
		assert.NotContains(t, row.Body, word, "the document has gained %s", word)
	}
	w.post(400, "token", id, "grant_type", "client_credentials")
	w.second.AsClient(id, "x").Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	for _, patch := range []string{`{"approved":true}`, `{"skip_consent":true}`, `{"client_name":"Mine"}`, `{"application":"a"}`} {
		w.Expect(400, "PATCH", urlClientPath(id), patch)
	}
	w.Await(200, "PATCH", urlClientPath(id), `{"enabled":false}`)
}

func checkDocumentConsent(t *testing.T, w *documentWorld) {
	id := w.publish("/changing", `{}`)
	consentPage := w.ask(id)
	w.publish("/changing", `{"client_name":"Other"}`)
	w.expectRefusal(w.SubmitForm(t, consentPage, "decision", "allow"), 400, "has just changed")
	w.Expect(404, "GET", urlClientPath(id), nil)

	tokens := w.connect(id)
	for _, change := range []string{`{"client_name":"Third"}`, `{"client_name":"Third","redirect_uris":["` + callback + `","https://evil.example/cb"]}`} {
		callbackParams(t, w.ask(id)) // the consent is remembered
		w.publish("/changing", change)
		tokens = w.refresh(200, id, tokens)
		w.allow(w.ask(id))
	}
	w.publish("/changing", `{"redirect_uris":["https://new.example/cb"]}`)
	w.expectRefusal(w.ask(id), 400, "redirect_uri")

	id = w.publish("/resources", `{}`)
	w.allow(w.ask(id, "scope", "orders:read", "resource", "https://orders.example/mcp"))
	w.allow(w.ask(id, "scope", "orders:write", "resource", "https://billing.example/mcp"))
	callbackParams(t, w.ask(id, "scope", "orders:read", "resource", "https://orders.example/mcp"))
	expectTexts(t, w.ask(id, "scope", "orders:write", "resource", "https://orders.example/mcp"), "Allow access?")
	w.redeemAs(400, id, w.allow(w.ask(id, "scope", "orders:write")), "resource", "https://orders.example/mcp")
}

func checkDocumentKeys(t *testing.T, w *documentWorld) {
	first, next := testproof.New(t), testproof.New(t)
	id := w.publish("/keys", `{"token_endpoint_auth_methods_supported":["tls_client_auth","none","private_key_jwt"],"jwks":`+string(first.JWKS(t, "k"))+`}`)
	signed := func(key *testproof.Key, pairs ...string) []string {
		claims := map[string]any{"iss": id, "sub": id, "aud": w.issuer, "jti": rand.Text(), "exp": time.Now().Unix() + 120}
		return append(pairs, "client_assertion_type", oauth.ClientAssertionJWT, "client_assertion",
			key.Sign(t, map[string]any{"alg": key.Alg, "kid": "k"}, claims))
	}
	var request []string
	for name, values := range authorizeForm("client_id", id, "scope", "profile") {
		request = append(request, name, values[0])
	}
	w.post(401, "par", id, request...)
	pushed := w.post(201, "par", id, signed(first, request...)...).Field("request_uri")
	w.Expect(404, "GET", urlClientPath(id), nil)
	code := w.allow(w.Open(t, "/oauth2/authorize?"+url.Values{"client_id": {id}, "request_uri": {pushed}}.Encode()))
	w.redeemAs(401, id, code)
	tokens := w.redeemAs(200, id, code, signed(first)...)

	keys := w.serve("/jwks", func(out http.ResponseWriter, _ *http.Request) { _, _ = out.Write(next.JWKS(t, "k")) })
	w.publish("/keys", `{"token_endpoint_auth_method":"private_key_jwt","jwks_uri":"`+keys+`"}`)
	w.refresh(401, id, tokens, signed(first)...)
	w.refresh(200, id, tokens, signed(next)...)
	got := w.post(200, "introspect", id, signed(next, "token", tokens.Field("access_token"))...)
	assert.Equal(t, true, got.JSON["active"], "the client's own token is %s", got.Body)
	callbackParams(t, w.ask(id)) // a new key needs no consent

	w.publish("/keys", `{}`)
	w.refresh(400, id, tokens)
	w.expectActive(tokens, false)
	expectTexts(t, w.ask(id), "Allow access?")
}

// checkDocumentCaches checks that a node's old copy does not undo what another node has stored.
func checkDocumentCaches(t *testing.T, w *documentWorld) {
	id := w.publish("/cached", `{}`, "Cache-Control", "max-age=3600")
	request := authorizeForm("client_id", id, "scope", "profile")
	atFirst := w.As("")
	atFirst.Await(201, "POST", "/oauth2/par", request)
	w.publish("/cached", `{"redirect_uris":["https://new.example/cb"]}`, "Cache-Control", "max-age=3600")
	atFirst.Await(201, "POST", "/oauth2/par", request) // from the cache

	b := *w.Browser
	b.Base = func() string { return w.second.BaseURL }
	b.SubmitForm(t, b.Open(t, authorizePath("client_id", id, "scope", "profile", "redirect_uri", "https://new.example/cb")),
		"decision", "allow")
	atFirst.Await(400, "POST", "/oauth2/par", request)
	assert.NotContains(t, w.Await(200, "GET", urlClientPath(id), nil).Body, callback, "the old redirect URI is back")
}

func checkVanishingDocument(t *testing.T, w *documentWorld) {
	id := w.publish("/vanishing", `{"post_logout_redirect_uris":["https://app.example/bye"]}`)
	tokens := w.connect(id)
	w.serve("/vanishing", func(out http.ResponseWriter, _ *http.Request) {
		http.Error(out, strings.Repeat("down", 9000), http.StatusBadGateway)
	})
	w.refresh(503, id, tokens)
	w.expectRefusal(w.ask(id), 503, "temporarily_unavailable")
	w.serve("/vanishing", http.NotFound)
	w.refresh(401, id, tokens)
	w.expectRefusal(w.ask(id), 400, "invalid_client")
	w.expectActive(tokens, true)
	w.post(200, "revoke", id, "token", tokens.Field("access_token"))
	w.expectActive(tokens, false)

	w.publish("/vanishing", `{}`)
	tokens = w.redeemAs(200, id, callbackParams(t, w.ask(id)).Get("code"))
	w.publish("/vanishing", `{"client_id":"https://new-owner.example/c"}`)
	w.refresh(401, id, tokens)
	w.expectActive(tokens, false)
	w.publish("/vanishing", `{}`)
	w.refresh(400, id, tokens)
}

func checkDocumentDevice(t *testing.T, w *documentWorld) {
	id := w.publish("/device", `{"redirect_uris":null,"grant_types":["`+string(oauth.GrantDeviceCode)+`"]}`)
	started := w.post(200, "device_authorization", id, "scope", "profile")
	poll := []string{"grant_type", string(oauth.GrantDeviceCode), "device_code", started.Field("device_code")}
	got := w.post(400, "token", id, poll...)
	assert.Equal(t, "authorization_pending", got.Field("error"), got.Body)
	p := w.SubmitForm(t, w.Open(t, "/device"), "user_code", started.Field("user_code"))
	expectTexts(t, p, "Published by", "not verified")
	w.Expect(404, "GET", urlClientPath(id), nil)
	expectTexts(t, w.SubmitForm(t, p, "decision", "allow"), "Access allowed")
	w.expectActive(w.post(200, "token", id, poll...), true)
}

func checkDocumentAdministration(t *testing.T, w *documentWorld) {
	own := w.publish("/own", `{"client_name":"From the document"}`)
	client := w.Await(201, "POST", "/admin/v1/clients",
		map[string]any{"client_id": own, "client_name": "By hand", "token_endpoint_auth_method": "none", "redirect_uris": []string{callback}})
	got := client.Header.Get("Location")
	assert.Equal(t, urlClientPath(own), got, "Location")
	expectTexts(t, w.ask(own), "By hand")
	byHand := w.connect(own)
	_, fetched := w.hits.Load("/own")
	assert.False(t, fetched, "the document of an administrator's client was fetched")

	id := w.publish("/managed", `{}`)
	tokens := w.connect(id)
	w.Await(200, "PATCH", urlClientPath(id), `{"enabled":false,"user_access_token_lifetime":120}`)
	w.publish("/managed", `{"client_name":"New","enabled":true}`)
	w.expectRefusal(w.ask(id), 400, "disabled")
	w.refresh(401, id, tokens)
	w.Await(200, "PATCH", urlClientPath(id), `{"enabled":true}`)
	tokens = w.connect(id)
	assert.Equal(t, 120.0, tokens.JSON["expires_in"], "the changed document has reset the lifetime")
	w.Await(204, "DELETE", urlClientPath(id), nil)
	w.refresh(400, id, tokens)
	tokens = w.connect(id) // the old consent does not count

	w.Await(200, "PUT", "/admin/v1/registration-policy", `{"max_clients":1}`)
	waiting := w.ask(w.publish("/too-many", `{}`))
	w.expectRefusal(w.SubmitForm(t, waiting, "decision", "allow"), 403, "limit of clients")

	w.setPolicy(`["127.0.0.1"]`)
	w.expectActive(tokens, true)
	w.setPolicy(`["app.example"]`)
	w.expectActive(tokens, false)
	w.expectActive(byHand, true)
	w.refresh(401, id, tokens)
	w.expectRefusal(w.ask(id), 400, "client_id_metadata_documents")
	w.expectRefusal(w.SubmitForm(t, waiting, "decision", "allow"), 400, "client is gone")
	w.setPolicy(`"all"`)
	w.refresh(400, id, tokens)
}
