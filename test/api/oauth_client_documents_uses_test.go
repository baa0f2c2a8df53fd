package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// checkCommonDocuments checks documents of the kinds that VS Code, Claude and ChatGPT publish.
func checkCommonDocuments(t *testing.T, w *documentWorld) {
	for _, c := range []struct{ path, redirect, members string }{
		{"/editor", "http://127.0.0.1:50123/", `{"application_type":"native","token_endpoint_auth_method":"none","logo_uri":"https://cdn.example/logo.png",
			"redirect_uris":["http://127.0.0.1:33418/","https://editor.example/redirect"],"grant_types":["authorization_code","refresh_token","` + string(oauth.GrantDeviceCode) + `"]}`},
		{"/public-chat", callback, `{"token_endpoint_auth_method":"none","response_types":["code"],
			"grant_types":["authorization_code","refresh_token","urn:ietf:params:oauth:grant-type:jwt-bearer"]}`},
		{"/signing-chat", callback, `{"token_endpoint_auth_method":"private_key_jwt","token_endpoint_auth_methods_supported":["none","private_key_jwt"],
			"token_endpoint_auth_signing_alg":"RS256","jwks_uri":"` + w.site.URL + `/chat-keys"}`},
	} {
		expectTexts(t, w.ask(w.publish(c.path, c.members), "redirect_uri", c.redirect), "Allow access?")
	}
}

// checkDocumentAtMCPServers checks that a client gets the scopes of MCP servers before it has a row, and that a
// consent for one server does not count at another server with the same scope names.
func checkDocumentAtMCPServers(t *testing.T, w *documentWorld) {
	const notes, files = "https://notes.example/mcp", "https://files.example/mcp"
	for name, address := range map[string]string{"notes": notes, "files": files} {
		w.Await(201, "POST", "/admin/v1/apis", `{"subscription":"open","name":"`+name+`","kind":"mcp","audience":"`+address+`",
			"scopes":["mcp:use"],"operations":[{"tool":"erase","scopes":["mcp:erase"]}]}`)
	}
	id := w.publish("/mcp-client", `{"scope":"mcp:use unknown"}`)
	w.expectRefusal(w.ask(id, "scope", "mcp:use"), 400, "invalid_scope") // the document's list alone gives nothing
	w.expectRefusal(w.ask(id, "scope", "unknown", "resource", notes), 400, "invalid_scope")
	tokens := w.refresh(200, id, w.redeemAs(200, id, w.allow(w.ask(id, "scope", "", "resource", notes))))
	assert.Contains(t, tokens.Field("scope"), "mcp:use")
	assert.Equal(t, notes, audienceOf(t, tokens.JSON))

	initial := w.create("initial-access-tokens", map[string]any{"ttl": "1h"})
	registered := w.As("Bearer "+text(initial, "token")).Await(201, "POST", "/oauth2/register", `{"token_endpoint_auth_method":"none","redirect_uris":["`+callback+`"]}`)
	for _, client := range []string{id, registered.Field("client_id")} {
		w.allow(w.ask(client, "scope", "mcp:use mcp:erase", "resource", notes))
		w.allow(w.ask(client, "scope", "mcp:use", "resource", files))
		callbackParams(t, w.ask(client, "scope", "mcp:erase", "resource", notes))
		expectTexts(t, w.ask(client, "scope", "mcp:use mcp:erase", "resource", files), "Allow access?")
	}
}

// checkDocumentAgent checks that a changed document does not rename, remove or resume an agent.
func checkDocumentAgent(t *testing.T, w *documentWorld) {
	id := w.publish("/agent", `{}`)
	path := strings.Replace(urlClientPath(id), "clients", "agents", 1)
	w.connect(id)
	w.Await(201, "POST", "/admin/v1/agents",
		map[string]any{"client_id": id, "name": "Planner", "owner": "alice", "purpose": "Plans", "expires_at": time.Now().Unix() + 3600})
	w.publish("/agent", `{"client_name":"Other"}`)
	tokens := w.connect(id)
	assert.Contains(t, apitest.ToJSON(jwtClaims(t, tokens.JSON["access_token"])["act"]), id)

	w.Await(200, "POST", path+"/stop", `{}`)
	w.publish("/agent", `{"client_name":"Third"}`)
	w.refresh(401, id, tokens)
	w.expectRefusal(w.ask(id), 400, "disabled")
	w.expectActive(tokens, false)
	got := w.Await(200, "GET", path, nil)
	assert.Equal(t, "Planner", got.Field("name"), "the agent is %s", got.Body)
	assert.Equal(t, "stopped", got.Field("status"))
}

// checkDocumentLogout ends the browser's session.
func checkDocumentLogout(t *testing.T, w *documentWorld) {
	const bye = "https://app.example/bye"
	id := w.publish("/leaving", `{"post_logout_redirect_uris":["`+bye+`"]}`)
	logout := func(uri string) *testbrowser.Page {
		return w.Open(t, "/oauth2/logout?"+newForm("client_id", id, "post_logout_redirect_uri", uri).Encode())
	}
	w.expectRefusal(logout(bye), 400, "post_logout_redirect_uri") // nobody has consented yet
	w.connect(id)
	w.expectRefusal(logout("https://evil.example/bye"), 400, "post_logout_redirect_uri")
	assert.Equal(t, bye, w.SubmitForm(t, logout(bye), "confirm", "yes").Redirect(t))
	if p := logout(bye); p.ExternalURL != nil {
		t.Errorf("without a session, logout redirects to %v", p.ExternalURL)
	}
}
