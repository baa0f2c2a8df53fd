package api

import (
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

func (h *openAPISuite) checkApplications() {
	dev := func(method, path string, body any, status int, header ...string) Response {
		h.t.Helper()
		return h.check(apiCall{
			method: method, path: "/devportal/v1/applications" + path, body: body, header: header,
			auth: "Bearer " + h.node.AdminToken(), status: status,
		})
	}
	record := dev("POST", "", map[string]any{"name": "Orders", "attributes": map[string]string{"cost centre": "42"}}, 201)
	dev("POST", "", map[string]any{"name": "", "colour": "red"}, 400)
	dev("GET", "?limit=1", nil, 200)
	dev("GET", "?limit=x", nil, 400)
	at := "/" + record.Field("id")
	dev("GET", at, nil, 200)
	dev("GET", "/none", nil, 404)
	dev("PUT", at, map[string]any{"name": "Orders", "description": "Sells"}, 200, "If-Match", record.Header.Get("ETag"))
	dev("PUT", at, map[string]any{"name": "Orders"}, 412, "If-Match", record.Header.Get("ETag"))
	dev("PATCH", at, map[string]any{"description": nil, "attributes": map[string]any{"a": "b"}}, 200)
	dev("PATCH", at, map[string]any{"id": "other"}, 400)
	dev("POST", at+"/accept", nil, 409)
	dev("GET", at+"/key-managers", nil, 200)
	dev("GET", "/none/key-managers", nil, 404)

	keys := at + "/keys"
	key := dev("POST", keys, map[string]any{
		"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": []string{"read"},
		"additional_properties": map[string]any{"application_access_token_expiry_time": 600},
	}, 201)
	dev("POST", keys, map[string]any{"key_type": "PRODUCTION"}, 409)
	dev("POST", keys, map[string]any{"key_type": "TEST"}, 400)
	preview := dev("POST", keys+"/preview", map[string]any{
		"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"},
		"redirect_uris":         []string{"https://a.example/cb", "http://a.example/cb"},
		"additional_properties": map[string]any{"bypassClientCredentials": true, "application_access_token_expiry_time": 0},
	}, 200)
	for _, field := range []string{"grant_types", "redirect_uris[1]", "additional_properties.application_access_token_expiry_time"} {
		assert.Contains(h.t, preview.Body, `{"field":"`+field+`"`, "what is wrong with %s is not told", field)
	}
	dev("POST", keys+"/preview", map[string]any{"key_manager": "nobody"}, 400)
	dev("POST", "/none/keys/preview", map[string]any{"key_type": "PRODUCTION"}, 404)
	dev("GET", keys, nil, 200)
	dev("GET", "/none/keys", nil, 404)
	one := keys + "/" + key.Field("id")
	dev("GET", one, nil, 200)
	dev("GET", keys+"/none", nil, 404)
	dev("PUT", one, map[string]any{"grant_types": []string{"client_credentials"}, "scopes": []string{"read", "write"}}, 200)
	dev("PUT", one, map[string]any{"grant_types": []string{"authorization_code"}}, 400)
	// The administrator's client settings apply too.
	client := "clients/" + key.Field("consumer_key")
	h.checkAdmin("PATCH", client, map[string]any{"refresh_token_rotation": false}, 200)
	public := map[string]any{
		"key_type": "PRODUCTION", "grant_types": []string{"password"}, "additional_properties": map[string]any{"bypassClientCredentials": true},
	}
	preview = dev("POST", keys+"/preview", public, 200)
	assert.Contains(h.t, preview.Body, "refresh_token_rotation", "a change that will be refused looks good")
	dev("PUT", one, map[string]any{"grant_types": public["grant_types"], "additional_properties": public["additional_properties"]}, 400)
	h.checkAdmin("PATCH", client, map[string]any{"refresh_token_rotation": nil}, 200)
	secret := map[string]any{"key_type": "PRODUCTION", "additional_properties": map[string]any{"jwks": `{"keys":[{"kty":"oct","k":"AAAA"}]}`}}
	preview, refused := dev("POST", keys+"/preview", secret, 200), dev("PUT", one, secret, 400)
	assert.Equal(h.t, "additional_properties.jwks", refused.Field("field"), "a key set with a secret")
	assert.Contains(h.t, preview.Body, `{"field":"additional_properties.jwks"`, "its preview")
	dev("POST", one+"/token", map[string]any{"scopes": []string{"write"}}, 200)
	dev("POST", one+"/token", map[string]any{"scopes": []string{"more"}}, 409)
	dev("POST", one+"/regenerate-secret", nil, 200)
	dev("POST", keys+"/none/regenerate-secret", nil, 404)
	dev("POST", one+"/secrets", nil, 201)
	brief := dev("POST", one+"/secrets", map[string]any{"expires_in": 3600}, 201)
	assert.NotNil(h.t, brief.JSON["consumer_secret_expires_at"], "a secret with an end: %s", brief.Body)
	dev("POST", one+"/secrets", map[string]any{"expires_in": 400_000_000}, 400)
	dev("POST", keys+"/none/secrets", nil, 404)
	secrets, _ := dev("GET", one+"/secrets", nil, 200).JSON["items"].([]any)
	oldest, _ := secrets[len(secrets)-1].(map[string]any)
	dev("DELETE", one+"/secrets/"+oldest["id"].(string), nil, 204)
	dev("GET", keys+"/none/secrets", nil, 404)
	dev("DELETE", one+"/secrets/none", nil, 404)
	dev("POST", one+"/end-leaked-secret?wait=gateways&timeout=1ms", nil, 200)
	dev("POST", keys+"/none/end-leaked-secret", nil, 404)
	dev("POST", one+"/clean-up", nil, 409)
	dev("POST", one+"/prepare", nil, 409)

	own := h.checkAdmin("POST", "clients", map[string]any{"client_name": "there before"}, 201)
	mapped := dev("POST", at+"/map-keys",
		map[string]any{"key_type": "SANDBOX", "consumer_key": own.Field("client_id"), "consumer_secret": own.Field("client_secret")}, 201)
	dev("POST", at+"/map-keys", map[string]any{"key_type": "SANDBOX", "consumer_key": own.Field("client_id"), "consumer_secret": "wrong"}, 400)
	dev("DELETE", keys+"/"+mapped.Field("id"), nil, 204)
	dev("DELETE", keys+"/none", nil, 404)
	down := map[string]any{
		"name": "down", "type": "oidc", "issuer": "http://127.0.0.1:1",
		"endpoints": map[string]any{
			"token": "http://127.0.0.1:1/token", "register": "http://127.0.0.1:1/register", "jwks": "http://127.0.0.1:1/jwks",
		},
	}
	h.checkAdmin("POST", "key-managers", down, 201)
	h.checkAdmin("PUT", "key-managers/down", down, 200)
	failed := dev("POST", keys, map[string]any{
		"key_manager": "down", "key_type": "SANDBOX", "grant_types": []string{"client_credentials"},
	}, 502)
	dev("POST", keys+"/"+failed.Field("id")+"/clean-up", nil, 204)
	h.checkPendingChanges(record.Field("id"))
	dev("DELETE", at, nil, 204)
	dev("DELETE", at, nil, 404)

	for _, c := range []command.Command{
		&command.PutTenant{Tenant: &state.Tenant{Id: "sharing"}},
		&command.PutApplication{Application: &state.Application{
			Tenant: "sharing", Id: "theirs", Name: "Theirs", Shares: []*state.ApplicationShare{{Tenant: "default", State: state.ShareOffered}},
		}},
	} {
		r, err := h.node.Propose(h.t.Context(), c)
		require.NoError(h.t, err)
		require.NoError(h.t, r.Err())
	}
	taken := dev("POST", "/theirs/accept", nil, 200)
	assert.Equal(h.t, state.ShareActive, taken.Field("share"), "after it was accepted: %s", taken.Body)
	dev("DELETE", "/theirs", nil, 204)
}

// checkPendingChanges covers pending changes and the comparison with key managers.
func (h *openAPISuite) checkPendingChanges(application string) {
	v, err := h.node.View(h.t.Context(), state.Linearizable)
	require.NoError(h.t, err)
	down := v.KeyManager("default", "down")
	for _, id := range []string{"k1", "k2"} {
		for _, c := range []command.Command{
			&command.PutApplicationKey{Key: &state.ApplicationKey{
				Tenant: "default", Application: application, Id: id, KeyManager: "down", KeyManagerId: down.GetId(),
				KeyType: "SANDBOX", State: state.KeyCreated, ConsumerKey: id,
			}},
			&command.DeleteApplicationKey{Tenant: "default", Application: application, Id: id},
		} {
			r, err := h.node.Propose(h.t.Context(), c)
			require.NoError(h.t, err)
			require.NoError(h.t, r.Err())
		}
	}

	h.checkAdmin("GET", "pending-changes", nil, 200)
	h.checkAdmin("GET", "pending-changes?limit=x", nil, 400)
	h.checkAdmin("POST", "pending-changes/"+application+"/k1/retry", nil, 202)
	h.checkAdmin("POST", "pending-changes/"+application+"/none/retry", nil, 404)
	h.checkAdmin("DELETE", "pending-changes/"+application+"/k2", nil, 204)
	h.checkAdmin("DELETE", "pending-changes/"+application+"/k2", nil, 404)

	h.checkAdmin("GET", "key-managers/resident/reconcile", nil, 200)
	h.checkAdmin("GET", "key-managers/none/reconcile", nil, 404)
	h.checkAdmin("POST", "key-managers/resident/reconcile", nil, 200)
	h.checkAdmin("POST", "key-managers/none/reconcile", nil, 404)

	adminOf(h.t, h.node).addOkta("corp", testokta.Start(h.t).URL)
	for _, method := range []string{"GET", "POST"} {
		h.checkAdmin(method, "key-managers/corp/scopes", nil, 200)
		h.checkAdmin(method, "key-managers/resident/scopes", nil, 409)
		h.checkAdmin(method, "key-managers/none/scopes", nil, 404)
	}

	h.checkAdmin("POST", "apis", map[string]any{"name": "confirmed", "audience": "confirmed", "key_managers": []string{"corp"}}, 201)
	for _, method := range []string{"GET", "POST"} {
		h.checkAdmin(method, "apis/confirmed/confirmation", nil, 200)
		h.checkAdmin(method, "apis/none/confirmation", nil, 404)
	}
	h.checkAdmin("DELETE", "apis/confirmed/draft", nil, 204)
	h.checkAdmin("DELETE", "apis/none/draft", nil, 404)

	h.checkAdmin("POST", "apis/confirmed/versions", object{"name": "successor"}, 201)
	h.checkAdmin("POST", "apis/confirmed/versions", object{}, 400)
	h.checkAdmin("DELETE", "apis/successor", nil, 204)
	h.checkAdmin("DELETE", "apis/confirmed", nil, 204)

	keys := "/devportal/v1/applications/" + application + "/keys"
	key := adminOf(h.t, h.node).Expect(201, "POST", keys, keyRequest("corp", "SANDBOX"))
	h.check(apiCall{method: "POST", path: keys + "/" + key.Field("id") + "/prepare", auth: "Bearer " + h.node.AdminToken(), status: 200})
}
