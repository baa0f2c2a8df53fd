package api

import (
	"net/url"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func (h *openAPISuite) checkDeviceAndCIBA() {
	const deviceGrant, cibaGrant = "urn:ietf:params:oauth:grant-type:device_code", "urn:openid:params:grant-type:ciba"
	client := h.checkAdmin("POST", "clients", map[string]any{
		"client_id": "console", "grant_types": []string{deviceGrant, cibaGrant}, "scope": "openid", "backchannel_token_delivery_mode": "poll",
	}, 201)
	basic := apitest.BasicAuth("console", client.Field("client_secret"))
	post := func(path, body string, status int, code string) Response {
		h.t.Helper()
		return h.check(apiCall{method: "POST", path: path, body: body, auth: basic, status: status, code: code})
	}
	deviceResponse := post("/oauth2/device_authorization", "scope=openid", 200, "")
	post("/oauth2/device_authorization", "scope=admin", 400, "invalid_scope")
	post("/oauth2/device_authorize", "scope=openid", 200, "")
	post("/oauth2/device_authorize", "scope=admin", 400, "invalid_scope")
	post("/oauth2/token", "grant_type="+deviceGrant+"&device_code="+deviceResponse.Field("device_code"), 400, "authorization_pending")
	authorization := post("/oauth2/bc-authorize", "scope=openid&login_hint=visitor&binding_message=W4SCT&requested_expiry=60", 200, "")
	post("/oauth2/bc-authorize", "scope=openid&login_hint=nobody", 400, "unknown_user_id")
	for range 15 {
		post("/oauth2/bc-authorize", "scope=openid&login_hint=visitor", 200, "")
	}
	post("/oauth2/bc-authorize", "scope=openid&login_hint=visitor", 403, "access_denied")
	post("/oauth2/token", "grant_type="+cibaGrant+"&auth_req_id="+authorization.Field("auth_req_id"), 400, "authorization_pending")

	b := h.newSession()
	b.page("GET", "/device", "", 200)
	b.page("GET", "/device?user_code=a&user_code=b", "", 400)
	b.page("GET", "/oauth2/device?user_code="+deviceResponse.Field("user_code"), "", 200)
	b.page("GET", "/device/corp", "", 200)
	b.page("GET", "/device/corp?user_code=a&user_code=b", "", 400)
	b.page("GET", "/oauth2/device?user_code=a&user_code=b", "", 400)
	b.page("GET", "/requests?a=1&a=2", "", 400)
	b.page("GET", "/requests", "", 200)
	login := b.page("POST", "/device", "user_code="+deviceResponse.Field("user_code"), 200)
	onward := b.page("POST", "/login", "flow="+b.hiddenField(login, "flow")+"&username=visitor&password="+url.QueryEscape(phrase), 303)
	question := b.page("GET", onward.Header.Get("Location"), "", 200)
	b.page("POST", "/device", "flow=forged&decision=allow", 400)
	b.page("POST", "/device", "flow="+b.hiddenField(question, "flow")+"&decision=allow", 200)
	post("/oauth2/token", "grant_type="+deviceGrant+"&device_code="+deviceResponse.Field("device_code"), 200, "")
	list := b.page("GET", "/requests", "", 200)
	assert.Contains(h.t, list.Body, "W4SCT", "the list has no message")
	b.page("POST", "/requests", "flow=forged&decision=allow", 400)
	b.page("POST", "/requests", "flow="+b.hiddenField(list, "flow")+"&decision=deny", 200)
}
