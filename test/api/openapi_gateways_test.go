package api

import (
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

func (h *openAPISuite) checkGateways() {
	edge := h.checkAdmin("POST", "gateways", map[string]any{"name": "edge"}, 201)
	h.checkAdmin("POST", "gateways", map[string]any{"name": "edge"}, 409)
	h.checkAdmin("POST", "gateways", map[string]any{"name": "no such name"}, 400)

	gateway := func(path string, status int, header ...string) Response {
		h.t.Helper()
		return h.check(apiCall{
			method: "GET", path: "/gateway/v1/" + path, auth: "Bearer " + edge.Field("credential"), header: header, status: status,
		})
	}

	for _, path := range []string{"revocations", "events"} {
		d := gateway(path+"?since=0", 200)
		items, _ := d.JSON["items"].([]any)
		assert.NotEmpty(h.t, items, "no events in %s", d.Body)
		gateway(path+"?since=0&wait=1s&instance=edge-1", 200, "X-Keyraft-Fail-Mode", "closed", "X-Keyraft-Bound-Ms", "10000")
		gateway(path+"?since=0", 200, "Accept", "application/x-protobuf")

		a := gateway(path+"?since=1000000", 409)
		assert.Equal(h.t, "ahead", a.Field("code"), "since above the head: %s", a.Body)
		assert.NotNil(h.t, a.JSON["head"], "since above the head")
		a = gateway(path+"?since=1&epoch=77", 409)
		assert.NotNil(h.t, a.JSON["epoch"], "another epoch: %s", a.Body)
		gateway(path+"?since=-1", 400)
		gateway(path+"?since=x", 400)
		gateway(path+"?since=0&kinds=colour", 400)
	}

	gateway("revocations?since=0&also=manager,api", 200)
	gateway("apis?cursor=x", 400)
	for query, status := range map[string]int{"?instance=one": 204, "?instance=a/b": 400} {
		h.check(apiCall{method: "DELETE", path: "/gateway/v1/instances" + query, auth: "Bearer " + edge.Field("credential"), status: status})
	}
	for _, path := range []string{"revocations/snapshot", "jwks", "members", "key-managers", "apis"} {
		gateway(path, 200)
		gateway(path, 400, "Content_Length", "1")
	}

	h.checkExternalTokens(edge.Field("credential"))
	for _, method := range []string{"GET", "DELETE"} {
		auth := "Bearer " + edge.Field("credential")
		h.check(apiCall{method: method, path: feedRequest, auth: auth, status: map[string]int{"GET": 200, "DELETE": 204}[method]})
		h.check(apiCall{method: method, path: "/gateway/v1/feed", auth: auth, status: 400})
	}

	for body, status := range map[string]int{"token=a.b.c": 200, "token=": 400} {
		auth := "Bearer " + edge.Field("credential")
		h.check(apiCall{method: "POST", path: "/gateway/v1/feed/former", auth: auth, body: body, status: status})
	}

	gateway("revocations/snapshot", 200, "Accept", "application/json")
	h.checkAdmin("GET", "receipt?timeout=10ms", nil, 200)
	h.checkAdmin("GET", "receipt?timeout=soon", nil, 400)

	for name, status := range map[string]int{"edge": 200, "nobody": 404} {
		h.checkAdmin("GET", "gateways/"+name, nil, status)
		h.checkAdmin("PATCH", "gateways/"+name, object{"credential": "0123456789abcdef0123456789abcdef"}, status)
	}
	h.checkAdmin("GET", "gateways", nil, 200)
	h.checkAdmin("GET", "gateways?consistency=perhaps", nil, 400)

	h.checkAdmin("DELETE", "gateways/"+edge.Field("id"), nil, 204)
	h.checkAdmin("DELETE", "gateways/edge/instances/edge-1", nil, 204)
	h.checkAdmin("DELETE", "gateways/edge/instances/edge-1", nil, 404)
	h.checkAdmin("DELETE", "gateways/nobody", nil, 404)
}

// checkExternalTokens covers the gateway calls for external tokens, and the calls of WSO2 gateways.
func (h *openAPISuite) checkExternalTokens(credential string) {
	p := testpeer.NewIssuer(h.t, "acme", "acme_.+")
	h.checkAdmin("POST", "key-managers", p.KeyManager(map[string]any{"order": 1, "kind": "reference", "value": "acme_"}), 201)
	auth := "Bearer " + credential
	for age, status := range map[int]int{5: 204, -5: 400} {
		uses := []object{{"tenant": "default", "id": "gone", "age_ms": age}}
		h.check(apiCall{method: "POST", path: "/gateway/v1/usage", body: object{"api_keys": uses}, auth: auth, status: status})
		refused := []object{{"request_id": "r1", "tenant": "default", "status": 401, "reason": "expired", "age_ms": age}}
		h.check(apiCall{method: "POST", path: "/gateway/v1/refusals", body: object{"items": refused}, auth: auth, status: status})
	}
	const introspect, refresh = "/gateway/v1/introspect", "/gateway/v1/key-managers/refresh"
	for token, active := range map[string]bool{"acme_1": true, "x": false} {
		a := h.check(apiCall{method: "POST", path: introspect, body: "tenant=default&key_manager=acme&token=" + token, auth: auth, status: 200})
		assert.Equal(h.t, active, a.JSON["active"], "%s: %s", token, a.Body)
	}
	h.check(apiCall{method: "POST", path: introspect, body: "tenant=default&key_manager=acme", auth: auth, status: 400})
	h.check(apiCall{method: "POST", path: introspect, body: "tenant=default&key_manager=resident&token=x", auth: auth, status: 404})
	h.check(apiCall{method: "POST", path: refresh, body: "tenant=default&key_manager=acme&kid=k9", auth: auth, status: 200})
	h.check(apiCall{method: "POST", path: refresh, body: "tenant=nobody&key_manager=acme", auth: auth, status: 404})
	p.Close()
	h.check(apiCall{method: "POST", path: introspect, body: "tenant=default&key_manager=acme&token=acme_2", auth: auth,
		status: 502, code: "key_manager_failed"})

	const data = "/internal/data/v1/"
	h.checkAdmin("PATCH", "tenants/default", object{"wso2_gateways": true}, 200)
	basic := apitest.BasicAuth("admin", credential)
	for _, path := range []string{"keymanagers", "revokedjwt", "apis", "scopes"} {
		h.check(apiCall{method: "GET", path: data + path, auth: basic, status: 200})
		h.check(apiCall{method: "GET", path: data + path, auth: auth, header: []string{"Xwso2tenant", "ALL"}, status: 200})
		h.check(apiCall{method: "GET", path: data + path, auth: basic, header: []string{"Xwso2tenant", "nobody"}, status: 404})
	}
	notice := map[string]any{
		"type": "consumer_app_revocation_event", "consumerKey": "shop", "revocationTime": time.Now().UnixMilli(),
		"eventId": "e", "tenantId": -1234,
	}
	notifier := apitest.BasicAuth("admin", h.checkAdmin("POST", "key-managers/acme/notify-credential", nil, 201).Field("credential"))
	h.checkAdmin("POST", "key-managers/nobody/notify-credential", nil, 404)
	h.check(apiCall{method: "POST", path: data + "notify", body: notice, auth: basic, status: 403})
	h.check(apiCall{
		method: "POST", path: data + "notify", body: notice, auth: notifier, header: []string{"X-Wso2-Key-Manager", "acme"}, status: 200,
	})
	h.check(apiCall{method: "POST", path: data + "notify", body: map[string]any{"type": "scope_event"}, auth: notifier, status: 400})
	a := h.check(apiCall{method: "GET", path: data + "revokedjwt", auth: basic, status: 200})
	assert.NotNil(h.t, a.JSON["revokedJWTConsumerKeyList"], "what was revoked at a third party: %s", a.Body)
	h.checkAdmin("DELETE", "key-managers/acme?force=true", nil, 204)
}
