package api

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// checkClockReset moves the cluster time of a single node ahead, and corrects the node's clock again. The node
// must refuse requests and say why, until an operator resets the cluster time.
func (h *openAPISuite) checkClockReset() {
	var ahead atomic.Int64
	own := *h
	own.node = apitest.StartWith(h.t, map[string]string{"dev": "true"}, func(cfg *server.Config) {
		cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	admin := adminOf(h.t, own.node)
	client := admin.AsClient(own.node.Ready["client_id"], own.node.Ready["client_secret"])
	issue := func() string {
		return client.Expect(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
	}
	isActive := func(token string) bool {
		return strings.Contains(client.Expect(200, "POST", "/oauth2/introspect", "token="+token).Body, `"active":true`)
	}
	old, browser := issue(), admin.As("")
	signIn := browser.Expect(200, "POST", "/portal/session/token", object{"token": own.node.AdminToken()}, "X-Keyraft-Portal", "1")
	cookie, _, _ := strings.Cut(signIn.Header.Get("Set-Cookie"), ";")
	browser.Expect(200, "GET", "/admin/v1/clients", nil, "X-Keyraft-Portal", "1", "Cookie", cookie)
	own.checkAdmin("POST", "cluster/reset-clock", nil, 409)

	// A node accepts steps of less than a minute at once. The ten steps leave eight minutes for this test.
	const step = 50 * time.Second
	for range 10 {
		ahead.Add(int64(step))
		admin.Expect(201, "POST", "/admin/v1/cluster/join-tokens", "{}") // a write moves the cluster time
	}
	for range 10 {
		ahead.Add(-int64(step))
		admin.Expect(200, "GET", "/admin/v1/cluster/status", nil)
	}
	for _, r := range []Response{
		admin.Expect(503, "GET", "/readyz", nil),
		admin.Expect(503, "GET", "/admin/v1/clients", nil),
		client.Expect(503, "POST", "/oauth2/token", "grant_type=client_credentials"),
		client.Expect(503, "POST", "/oauth2/introspect", "token="+old),
	} {
		assert.Contains(h.t, r.Body, "keyraft operator reset-clock", "the response does not say what to do")
	}

	own.checkAdmin("POST", "cluster/reset-clock", nil, 200)
	admin.Expect(200, "GET", "/readyz", nil)
	browser.Expect(401, "GET", "/admin/v1/clients", nil, "X-Keyraft-Portal", "1", "Cookie", cookie)
	before, after := isActive(old), isActive(issue())
	assert.False(h.t, before, "a token from before the reset is active")
	assert.True(h.t, after, "a token from before the reset is active")
	log := admin.Expect(200, "GET", "/admin/v1/audit?action=reset", nil).Body
	assert.Contains(h.t, log, `"clock"`, "the audit log lacks the reset")
	own.checkAdmin("POST", "cluster/reset-clock", nil, 409)
}
