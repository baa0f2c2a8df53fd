package api

import (
	"net/url"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/tokens"
)

// checkOpenID covers user claims. It seals an authorization code instead of signing in.
func (h *openAPISuite) checkOpenID() {
	const redirect = "https://app.example/cb"
	user := h.checkAdmin("POST", "users",
		map[string]any{"username": "info", "password": "a long phrase of mine", "email": "info@x.example"}, 201)
	h.checkAdmin("PATCH", "tenants/default", apitest.MergePatch(`{"authorization_details_types":["pay"]}`), 200)
	app := h.checkAdmin("POST", "clients", map[string]any{
		"client_id": "app", "grant_types": []string{"authorization_code"}, "response_types": []string{"code"},
		"redirect_uris": []string{redirect}, "authorization_details_types": []string{"pay"},
		"scope": "openid email", "skip_consent": true, "id_token_signed_response_alg": "ES256",
	}, 201)
	basic := apitest.BasicAuth("app", app.Field("client_secret"))

	token := func(scope string) string {
		v := h.node.LocalView()
		client := v.Client("default", "app")
		code, err := grants.SealCode(tokens.NewSealer(h.node.ClusterKeys, tokens.KeyCode), v, &state.AuthorizationCode{
			Id: tokens.NewGrantID(), ExpiresAt: v.Clock()/1000 + 3600, ClientCreatedAt: client.GetCreatedAt(),
			Epoch: v.Epoch(), RedirectUri: redirect,
			Authorization: &state.Authorization{
				Tenant: "default", ClientId: "app", User: user.Field("id"), Subject: user.Field("id"), AuthTime: 1_700_000_000, Acr: "1",
				Amr: []string{"pwd"}, Scope: scope, Grant: tokens.NewGrantID(), Act: []byte(`{"sub":"support"}`), Details: []byte(`[{"type":"pay"}]`),
			},
		})
		require.NoError(h.t, err)

		got := h.check(apiCall{
			method: "POST", path: "/oauth2/token",
			body: "grant_type=authorization_code&redirect_uri=" + url.QueryEscape(redirect) + "&code=" + url.QueryEscape(code), auth: basic, status: 200,
		})
		if scope == "openid email" && got.Field("id_token") == "" {
			h.t.Errorf("no ID token in %s", got.Body)
		}
		return got.Field("access_token")
	}

	good := token("openid email")
	for _, method := range []string{"GET", "POST"} {
		info := h.check(apiCall{method: method, path: "/oauth2/userinfo", auth: "Bearer " + good, status: 200})
		assert.Equal(h.t, user.Field("id"), info.Field("sub"), "userinfo: %s", info.Body)
		assert.Equal(h.t, "info@x.example", info.Field("email"), "userinfo")
		h.check(apiCall{method: method, path: "/oauth2/userinfo", status: 401, code: "invalid_token"})
		h.check(apiCall{method: method, path: "/oauth2/userinfo", auth: "Bearer " + token("email"), status: 403, code: "insufficient_scope"})
	}

	h.check(apiCall{method: "POST", path: "/oauth2/userinfo", body: "access_token=" + good, status: 200})
	h.check(apiCall{
		method: "POST", path: "/oauth2/userinfo", body: "access_token=" + good, auth: "Bearer " + good, status: 400, code: "invalid_request",
	})

	introspection := h.check(apiCall{method: "POST", path: "/oauth2/introspect", body: "token=" + good, auth: basic, status: 200})
	assert.Equal(h.t, "info", introspection.Field("username"), "introspection: %s", introspection.Body)
	assert.NotNil(h.t, introspection.JSON["act"], "introspection")
}
