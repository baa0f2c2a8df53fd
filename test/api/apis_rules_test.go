package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

func TestOnlyUsersReachAOperationForUsers(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	b.createOpenAPI(object{
		"name": "me", "subscription": "open", "operations": []any{object{"path": "/me", "users_only": true}, object{"path": "/*"}},
	})
	at := func(token, path string) core.Request {
		return core.Request{Token: token, API: "me", Method: "GET", URL: path}
	}

	acme := b.partners["acme"]
	params, _ := b.authorizeAlice("scope", "openid")
	alice := text(b.redeem(200, params.Get("code")), "access_token")
	b.awaitReason("", at(alice, "/me"))
	b.awaitReason("", at(acme.Token("k1", nil), "/")) // the node fetches its keys in the background

	for name, token := range map[string]string{
		"our user": alice, "a login": acme.Token("k1", object{"auth_time": 1}),
		"a session": acme.Token("k1", object{"sid": "s"}),
	} {
		b.checkDecision(name, at(token, "/me"), "")
	}

	for name, token := range map[string]string{
		"our client":                b.createMachine("jwt", object{}).askOwnToken(),
		"our opaque client":         b.createMachine("opaque", object{"access_token_format": "opaque"}).askOwnToken(),
		"only a subject":            acme.Token("k1", nil),
		"an opaque subject":         "acme_token",
		"a client with auth_time":   acme.Token("k1", object{"sub": "shop", "auth_time": 1}),
		"a service account":         acme.Token("k1", object{"sid": "s", "preferred_username": "service-account-shop"}),
		"a client by its own grant": acme.Token("k1", object{"auth_time": 1, "grant_type": "client_credentials"}),
	} {
		b.checkDecision(name, at(token, "/other"), "")
		b.checkDecision(name, at(token, "/me"), core.UsersOnly)
	}

	b.Await(400, "PATCH", "/admin/v1/apis/me", `{"operations":[{"path":"/me","public":true,"users_only":true}]}`)
}

func TestNoUpdateTrustsANewKeyManagerWithADeletedOnesName(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	const path = "/admin/v1/apis/orders"
	b.createOpenAPI(object{"name": "orders", "subscription": "open", "key_managers": []string{"acme"}})
	b.Await(204, "DELETE", "/admin/v1/key-managers/acme?force=true", nil)
	b.Await(200, "PATCH", path, object{"description": "without it"})
	b.create("key-managers", b.partners["acme"].KeyManager(object{"order": 1, "kind": "reference", "value": "acme_"}))
	request := core.Request{Token: b.partners["acme"].Token("k1", nil), API: "orders"}
	b.awaitReason(core.KeyManagerNotAtAPI, request)

	stored := b.Await(200, "PATCH", path, object{"description": "hello"})
	assert.Contains(t, stored.Body, "acme was deleted")
	b.checkDecision("after a patch", request, core.KeyManagerNotAtAPI)
	b.Await(200, "PUT", path, stored.Body)
	b.checkDecision("after it was sent back", request, core.KeyManagerNotAtAPI)
	b.Await(200, "PATCH", path, object{"key_managers": []string{"acme"}})
	b.awaitReason(core.NotSubscribed, request) // nor is the API open to the new one's clients
	b.openToAll("orders")
	b.awaitReason("", request)
}
