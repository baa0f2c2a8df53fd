package api

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// TestEveryRouteDeclaresItsPower checks that each route declares the permission that it requires. Without a
// declaration, all its changes would be rejected.
func TestEveryRouteDeclaresItsPower(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	require.GreaterOrEqual(t, len(node.Routes), 200)
	for _, r := range node.Routes {
		want := authz.Read
		switch {
		case r.Class == httpapi.OAuth, r.Class == httpapi.Page, strings.HasPrefix(r.Path, "/portal"):
			want = authz.Protocol
		}
		assert.Equal(t, want, r.Power, "%s %s declares the power %b, not %b: who has not shown who they are may do no more", r.Method, r.Path, r.Power, want)
	}
}

// TestCommandsOfARequestAreChecked checks that the node rejects unauthorized commands from any package.
func TestCommandsOfARequestAreChecked(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	gateway := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.Read})
	_, err := node.Propose(gateway, &command.Revoke{Tenant: "default", TargetKind: "client", Target: "demo"})
	assert.Error(t, err, "a gateway revokes the tokens of a client")
}

// TestEveryAuditRowHasAnActor checks that actions and failed attempts both record an actor.
func TestEveryAuditRowHasAnActor(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	root := adminOf(t, node)
	corp := root.expectJSON(201, "POST", "/admin/v1/key-managers/resident/notify-credential", nil)
	notifier := NewClient(t, root.BaseURL, "Bearer "+text(corp, "credential"))
	notifier.expectJSON(200, "POST", "/internal/data/v1/notify",
		map[string]any{"type": "consumer_app_revocation_event", "consumerKey": "shop", "revocationTime": 1_700_000_000_000})
	stranger := NewClient(t, root.BaseURL, apitest.BasicAuth("nobody", "wrong"))
	status, _ := stranger.sendJSON("POST", "/oauth2/revoke", nil)
	require.GreaterOrEqual(t, status, 400, "a stranger")
	NewClient(t, root.BaseURL, "Bearer wrong").expectJSON(401, "GET", "/admin/v1/users", nil)
	node.Events.Flush(t.Context())

	actors := map[string]bool{}
	for line := range strings.Lines(adminOf(t, node).runCLI("audit", "export").out) {
		row := struct{ Actor, Action, Target string }{}
		require.NoError(t, json.Unmarshal([]byte(line), &row))
		assert.NotEmpty(t, row.Actor, "nobody did it: %s", line)
		actors[row.Actor] = true
		if row.Actor == "key manager resident" && row.Action == "revoke" && row.Target != "shop" {
			t.Errorf("it doesn't say whose tokens were revoked: %s", line)
		}
	}
	for _, want := range []string{"keyraft", "key manager resident", "anonymous"} {
		assert.True(t, actors[want], "no row of %q", want)
	}
}

// TestAssertionIsNoRecentLogin checks that a token from an external assertion does not count as a recent login. It
// allows only changes that are not sensitive.
func TestAssertionIsNoRecentLogin(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	root := adminOf(t, node)
	peer := testpeer.NewIssuer(t, "peer", "none")
	const grant = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	root.expectJSON(200, "PATCH", "/admin/v1/tenants/default",
		map[string]any{"operates_cluster": true, "wso2_compatibility": true, "grant_types": []string{grant, "client_credentials"}})
	root.expectJSON(201, "POST", "/admin/v1/roles", map[string]any{"name": "admin"})
	root.expectJSON(201, "POST", "/admin/v1/users", map[string]any{"username": "ann", "roles": []string{"admin"}})
	bob := "/admin/v1/users/" + text(root.expectJSON(201, "POST", "/admin/v1/users", map[string]any{"username": "bob"}), "id")
	root.expectJSON(201, "POST", "/admin/v1/trusted-issuers",
		map[string]any{"issuer": peer.URL, "jwks_uri": peer.URL + "/jwks", "map_to_user": true})

	as := func(scope string) *Client {
		client := root.expectJSON(201, "POST", "/admin/v1/clients",
			map[string]any{"grant_types": []string{grant}, "scope": scope, "skip_consent": true})
		assertion := peer.Token("k1", map[string]any{"sub": "ann", "aud": node.URL, "jti": rand.Text()})
		answer := NewClient(t, node.URL, apitest.BasicAuth(text(client, "client_id"), text(client, "client_secret"))).expectJSON(200,
			"POST", "/oauth2/token", url.Values{
				"grant_type": {grant}, "assertion": {assertion}, "scope": {scope},
			})
		return NewClient(t, node.URL, "Bearer "+text(answer, "access_token"))
	}
	operator := as("keyraft:admin keyraft:cluster")
	operator.expectJSON(200, "GET", "/admin/v1/cluster/members", nil)
	for _, call := range [][2]string{
		{"POST", "/admin/v1/cluster/join-tokens"}, {"POST", "/admin/v1/cluster/gossip-keys/rotate"},
		{"GET", "/admin/v1/cluster/snapshot"}, {"DELETE", "/admin/v1/cluster/members/n9"},
		{"POST", "/admin/v1/admin-tokens"}, {"POST", "/admin/v1/keys/rotate"}, {"POST", "/admin/v1/saml-keys/rotate"},
		{"POST", "/admin/v1/tenants/default/suspend?confirm_lockout=true"},
	} {
		operator.expectJSON(401, call[0], call[1], nil)
	}
	administrator := as("keyraft:admin")
	administrator.expectJSON(200, "PATCH", bob, map[string]any{"name": "Bob"})
	administrator.expectJSON(401, "PATCH", bob, map[string]any{"password": "correct horse battery staple"})

	// Indirect changes are rejected too: through an application's client, or through a new owner.
	const applications = "/devportal/v1/applications"
	shop := text(administrator.expectJSON(201, "POST", applications, map[string]any{"name": "Office"}), "id")
	administrator.expectJSON(401, "POST", "/admin/v1/clients",
		map[string]any{"application": shop, "grant_types": []string{"client_credentials"}, "scope": "pay", "approved": false})
	administrator.expectJSON(401, "POST", applications+"/"+shop+"/keys",
		map[string]any{"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": []string{"pay"}})
	administrator.expectJSON(401, "PUT", applications+"/"+shop,
		map[string]any{"name": "Office", "owner": strings.TrimPrefix(bob, "/admin/v1/users/")})
	administrator.expectJSON(200, "PUT", applications+"/"+shop, map[string]any{"name": "Office", "description": "Pens"})
	keys := fmt.Sprint(administrator.expectJSON(200, "GET", applications+"/"+shop+"/keys", nil))
	assert.NotContains(t, keys, "PRODUCTION", "a refused key was begun")

	// A test token of a privileged key would need no login at all.
	robot := root.Expect(201, "POST", applications+"/"+shop+"/keys", `{"key_type":"SANDBOX","grant_types":["client_credentials"],"scopes":["keyraft:admin"]}`)
	administrator.Expect(401, "POST", applications+"/"+shop+"/keys/"+robot.Field("id")+"/token", `{}`)

	// A developer can create objects, but cannot change existing secrets or redirect URIs.
	developer := as("keyraft:applications")
	const apps, theirs = "/devportal/v1/applications", "/api/am/devportal/v3/applications"
	app := text(developer.expectJSON(201, "POST", apps, map[string]any{"name": "Shop"}), "id")
	ask := map[string]any{
		"key_type": "PRODUCTION", "grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://shop.example/cb"},
	}
	key := text(developer.expectJSON(201, "POST", apps+"/"+app+"/keys", ask), "id")
	ask["redirect_uris"] = []string{"https://evil.example/cb"}
	developer.expectJSON(401, "PUT", apps+"/"+app+"/keys/"+key, ask)
	developer.expectJSON(401, "POST", apps+"/"+app+"/keys/"+key+"/regenerate-secret", nil)
	developer.expectJSON(401, "POST", theirs+"/"+app+"/oauth-keys/"+key+"/regenerate-secret", nil)
	now := fmt.Sprint(developer.expectJSON(200, "GET", apps+"/"+app+"/keys/"+key, nil))
	assert.Contains(t, now, "shop.example", "the key was changed")
	assert.Contains(t, now, "created", "the key was changed")
	developer.expectJSON(204, "DELETE", apps+"/"+app+"/keys/"+key, nil)
}

func TestAnotherServersClientIsMappedToNoUser(t *testing.T) {
	t.Parallel()
	s, peer := newFixture(t), testpeer.NewIssuer(t, "peer", "none")
	const grant = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	s.patch("clients/web", 200, `{"grant_types":["`+grant+`"],"redirect_uris":[],"response_types":[],"skip_consent":true}`)
	s.create("trusted-issuers", object{"issuer": peer.URL, "jwks_uri": peer.URL + "/jwks", "map_to_user": true})
	ask := func(status int, claim, value string) {
		t.Helper()
		assertion := peer.Token("k1", object{"sub": "alice", "aud": s.node.URL, "jti": rand.Text(), "scp": "profile", claim: value})
		s.webToken(status, "grant_type", grant, "assertion", assertion, "scope", "profile")
	}
	ask(200, "client_id", "shop")
	ask(400, "client_id", "alice")
	ask(400, "azp", "alice")
	ask(400, "aut", "APPLICATION")

	s.create("key-managers", peer.KeyManager(object{"kind": "reference", "value": "none"}))
	ask(200, "client_id", "shop")
	s.patch("key-managers/peer", 200, `{"enabled":false}`)
	ask(400, "client_id", "shop")
}
