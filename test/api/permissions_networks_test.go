package api

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// These addresses appear only in X-Forwarded-For.
const (
	ourNetwork     = "192.0.2.0/24"
	insideAddress  = "192.0.2.7"
	outsideAddress = "203.0.113.9"
)

// checkFromOutside is a part of TestPermissions. It sends a row from outside admin_allow, with a forged address from inside before the
// true one. That must keep the administrators' credentials out, and nobody else.
func (w *permissionEnv) checkFromOutside(r *permissionRequest, principals []string) {
	w.t.Helper()
	isLogin := r.route.Class == httpapi.Page || strings.HasSuffix(r.row.path, "/userinfo")
	for _, name := range principals {
		cell := r.row.cells[name]
		if cell == mayNot {
			continue
		}
		outside := *r
		outside.who = r.at.principals[name]
		outside.own = cell == mayOwn || cell == mayOwnLogin
		outside.forwardedFor = insideAddress + ", " + outsideAddress

		administers := slices.Contains([]string{"operator", "op-user", "admin-key", "admin", "read-key", "reader"}, name)
		if !administers || isLogin || r.row.cells["nobody"] != mayNot {
			w.expectPermitted(&outside)
			continue
		}
		asked, answers := w.tryCredentials(&outside, false)
		if a := answers[0]; a.status != http.StatusForbidden || a.changes != 0 || !strings.Contains(a.body, outsideAddress) {
			w.reportMismatch(&outside, asked, "should be refused from outside", answers)
		}
	}
}

func newFixtureBehindProxy(t *testing.T) *fixture {
	t.Helper()
	return newFixtureWith(t, map[string]string{
		"dev": "true", "admin-allow": "127.0.0.1/32," + ourNetwork, "proxy-trusted": "127.0.0.1/32",
	}, http.DefaultClient)
}

func TestAdminAllowGoesByWhatTheProxyReports(t *testing.T) {
	t.Parallel()
	s := newFixtureBehindProxy(t)
	for reported, status := range map[string]int{
		insideAddress:                                      200,
		"::ffff:" + insideAddress:                          200,
		insideAddress + ":4711":                            200,
		outsideAddress + ", " + insideAddress:              200,
		outsideAddress:                                     403,
		insideAddress + ", " + outsideAddress:              403,
		outsideAddress + ", 127.0.0.1":                     403,
		"127.0.0.1, " + outsideAddress:                     403,
		insideAddress + ", unknown":                        403,
		outsideAddress + strings.Repeat(", 127.0.0.1", 20): 403,
	} {
		assert.Equal(t, status, s.Send("GET", "/admin/v1/clients", nil, "X-Forwarded-For", reported).Status, reported)
	}
}

func TestAdminAllowIgnoresTheHeaderOfAnUntrustedCaller(t *testing.T) {
	t.Parallel()
	node := apitest.Start(t, map[string]string{
		"bootstrap": "true", "seal-key-in-data-dir": "true", "cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0",
		"admin-allow": ourNetwork,
	})
	refusal := adminOf(t, node).Expect(403, "GET", "/admin/v1/clients", nil, "X-Forwarded-For", insideAddress, "X-Real-IP", insideAddress)
	assert.Contains(t, refusal.Body, "not allowed from 127.0.0.1")
}

func TestAdminAllowHoldsBehindAPrivateProxyThatIsNotTrusted(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.Start(t, map[string]string{"dev": "true", "admin-allow": "127.0.0.1/32,10.0.0.0/8," + ourNetwork}))
	admin.Expect(200, "GET", "/admin/v1/clients", nil)
	for _, header := range []string{"X-Forwarded-For", "X-Real-IP"} {
		for reported, status := range map[string]int{
			insideAddress:                         200,
			"10.1.2.3":                            200,
			"192.168.0.5, " + insideAddress:       200, // the office's own proxy
			outsideAddress:                        403,
			outsideAddress + ", 10.1.2.3":         403,
			insideAddress + ", " + outsideAddress: 403,
			"unknown":                             403,
		} {
			assert.Equal(t, status, admin.Send("GET", "/admin/v1/clients", nil, header, reported).Status, "%s: %s", header, reported)
		}
	}

	admin.Expect(403, "GET", "/admin/v1/clients", nil, "X-Real-IP", outsideAddress, "X-Forwarded-For", insideAddress)
	admin.Expect(403, "GET", "/admin/v1/clients", nil, "Forwarded", `proto=https;for="[2001:db8::1]"`, "X-Forwarded-For", insideAddress)
	admin.Expect(200, "GET", "/admin/v1/clients", nil, "Forwarded", `for="`+insideAddress+`:4711";proto=https, host=a`)
}

// TestAdminAllowCoversTheOtherDoors has the credentials that the table of permissions does not try.
func TestAdminAllowCoversTheOtherDoors(t *testing.T) {
	t.Parallel()
	s := newFixtureBehindProxy(t)
	s.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
	s.patchUser("alice", object{"roles": []string{"admin"}})
	s.signInToPortal(s.Browser)

	backups := s.As("Bearer " + text(s.create("admin-tokens", object{"backup_only": true}), "token"))
	dryRun := s.Expect(201, "POST", "/admin/v1/dry-runs", nil).Field("id")
	pass := s.Expect(201, "POST", "/admin/v1/cluster/passes", nil).Field("pass")

	for _, door := range []struct {
		who          *Client
		method, path string
		body         any
	}{
		{backups, "GET", "/admin/v1/cluster/snapshot", nil},
		{&s.Client, "GET", "/admin/v1/clients?dry_run_id=" + dryRun, nil},
		{&s.Client, "PATCH", "/admin/v1/clients/web?dry_run=true", object{"client_name": "Shop"}},
		{&s.Client, "GET", "/gateway/v1/jwks", nil},
		{s.AsClient("admin", s.node.AdminToken()), "GET", "/api/identity/oauth2/v1.0/scopes", nil},
		{s.AsClient("alice", phrase), "POST", "/client-registration/v0.17/register", object{"clientName": "a", "grantType": "client_credentials"}},
	} {
		send := func(from string) Response {
			return door.who.Send(door.method, door.path, door.body, "X-Forwarded-For", from)
		}
		refusal := send(outsideAddress)
		require.Equal(t, 403, refusal.Status, door.path)
		assert.Contains(t, refusal.Body, "admin_allow", door.path)
		assert.Equal(t, 200, send(insideAddress).Status, door.path)
	}

	for _, path := range []string{"/admin/v1/clients", apps} {
		for from, want := range map[string]int{outsideAddress: 403, insideAddress: 200} {
			status, _ := sendAsPortal(t, s.Browser, "GET", path, "", "X-Forwarded-For", from)
			assert.Equal(t, want, status, "the portal's session at %s from %s", path, from)
		}
	}

	refusal := s.As("").Expect(403, "POST", "/admin/v1/cluster/watch", newForm("pass", pass), "X-Forwarded-For", outsideAddress)
	assert.Contains(t, refusal.Body, "admin_allow")
}
