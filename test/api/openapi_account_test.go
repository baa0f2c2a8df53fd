package api

import (
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// checkAccount covers the account pages and the related admin calls. It needs the user and client that
// checkLogin creates.
func (h *openAPISuite) checkAccount() {
	get := func(path string) {
		h.t.Helper()
		h.check(apiCall{method: "GET", path: path, status: 200})
		h.check(apiCall{method: "GET", path: path + "?ui_locales=de&ui_locales=en", status: 400})
	}
	post := func(path string) {
		h.t.Helper()
		h.check(apiCall{method: "POST", path: path, body: "token=x", status: 303})
		h.check(apiCall{method: "POST", path: path, body: "token=x", header: []string{"Origin", "https://evil.example"}, status: 403})
	}
	get("/account")
	for _, path := range []string{"/account/authenticator", "/account/passkey", "/account/recovery", "/account/remove", "/account/password"} {
		get(path)
		post(path)
	}
	post("/account/sessions")
	post("/account/consents")
	post("/account/agents")

	first := h.check(apiCall{method: "GET", path: "/account", status: 200})
	cookie, _, _ := strings.Cut(first.Header.Get("Set-Cookie"), ";")
	flow := regexp.MustCompile(`name="flow" value="([^"]+)"`).FindStringSubmatch(first.Body)
	require.NotNil(h.t, flow, "no login page: %s", first.Body)
	for _, path := range []string{"/passkey", "/factor", "/factor/setup"} {
		h.check(apiCall{method: "POST", path: path, body: "flow=" + flow[1], header: []string{"Cookie", cookie}, status: 200})
		h.check(apiCall{method: "POST", path: path, body: "flow=forged", header: []string{"Cookie", cookie}, status: 400})
	}
	session := h.check(apiCall{
		method: "POST", path: "/login", body: "flow=" + flow[1] + "&username=visitor&password=" + url.QueryEscape(phrase),
		header: []string{"Cookie", cookie}, status: 303,
	})
	for _, line := range session.Header.Values("Set-Cookie") {
		pair, _, _ := strings.Cut(line, ";")
		cookie += "; " + pair
	}
	h.check(apiCall{method: "GET", path: "/account", header: []string{"Cookie", cookie}, status: 200})
	h.check(apiCall{method: "GET", path: "/account/recovery", header: []string{"Cookie", cookie}, status: 303})
	h.check(apiCall{method: "POST", path: "/account/sessions", body: "token=x", header: []string{"Cookie", cookie}, status: 403})

	id := itemAt(h.checkAdmin("GET", "users?username=visitor", nil, 200), 0)["id"].(string)
	sid := itemAt(h.checkAdmin("GET", "users/"+id+"/sessions", nil, 200), 0)["id"].(string)
	h.checkAdmin("GET", "users/"+id+"/sessions?cursor=forged", nil, 400)
	h.checkAdmin("DELETE", "users/"+id+"/sessions/"+sid, nil, 204)
	h.checkAdmin("DELETE", "users/"+id+"/sessions/"+sid, nil, 404)
	h.checkAdmin("GET", "users/"+id+"/grants", nil, 200)
	h.checkAdmin("GET", "users/nobody/grants", nil, 404)
	h.checkAdmin("DELETE", "users/"+id+"/grants/unknown", nil, 404)
	h.checkAdmin("DELETE", "users/"+id+"/grants/"+h.storeDeviceGrant(id), nil, 204)
	h.checkAdmin("GET", "users/"+id+"/consents", nil, 200)
	h.checkAdmin("GET", "users/nobody/consents", nil, 404)
	h.checkAdmin("DELETE", "users/"+id+"/consents/web", nil, 204)
	h.checkAdmin("DELETE", "users/"+id+"/consents/unknown", nil, 404)
	h.checkAdmin("GET", "users/nobody/credentials", nil, 404)
	h.checkCredentials(id)
	h.checkLinks()
}

// storeDeviceGrant gives a user a grant without a session at the client web, and returns its ID.
func (h *openAPISuite) storeDeviceGrant(user string) string {
	const id = "of-a-device"
	v := h.node.LocalView()
	require.NoError(h.t, command.Propose(h.node.Propose).Commit(h.t.Context(), &command.Redeem{
		Authorization: &state.Authorization{Tenant: "default", ClientId: "web", Subject: user, User: user, Grant: id, Head: v.Head()},
		Family:        &state.RefreshFamily{Id: id, Hash: make([]byte, 32), Head: v.Head(), ExpiresAt: time.Now().Unix() + 3600},
		Decided:       &command.Decided{Client: v.Client("default", "web").GetGeneration(), Tenant: v.Tenant("default").GetGeneration()},
	}))
	return id
}

// itemAt returns item i of a list response.
func itemAt(r Response, i int) map[string]any {
	items, _ := r.JSON["items"].([]any)
	if i >= len(items) {
		return map[string]any{}
	}
	m, _ := items[i].(map[string]any)
	return m
}

// checkCredentials covers the removal of a user's second factor.
func (h *openAPISuite) checkCredentials(id string) {
	require.NoError(h.t, command.Propose(h.node.Propose).Commit(h.t.Context(), newPasskeyCommand("default", id)))
	one := itemAt(h.checkAdmin("GET", "users/"+id+"/credentials", nil, 200), 0)["id"].(string)
	h.checkAdmin("DELETE", "users/"+id+"/credentials/"+one, nil, 204)
	h.checkAdmin("DELETE", "users/"+id+"/credentials/"+one, nil, 404)
}

// checkLinks covers an administrator's link, and the question that a change of its provider then causes.
func (h *openAPISuite) checkLinks() {
	const provider = "identity-providers/linked"
	h.checkAdmin("POST", "identity-providers", map[string]any{"name": "linked", "issuer": "https://linked.example", "client_id": "x"}, 201)
	user := "users/" + h.checkAdmin("POST", "users", map[string]any{"username": "linked"}, 201).Field("id")
	h.checkAdmin("POST", user+"/links", map[string]any{"provider": "none", "subject": "1"}, 400)
	h.checkAdmin("POST", user+"/links", map[string]any{"provider": "linked", "subject": "1"}, 204)
	h.checkAdmin("GET", user+"/credentials", nil, 200)
	h.checkAdmin("PATCH", provider, map[string]any{"issuer": "https://moved.example"}, 409)
	h.checkAdmin("PATCH", provider+"?cut_off_accounts=true", map[string]any{"issuer": "https://moved.example"}, 200)
	h.checkAdmin("DELETE", user+"?purge=true", nil, 204)
	h.checkAdmin("DELETE", provider+"?purge=true", nil, 204)
}
