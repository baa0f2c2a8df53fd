package api

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestAddressesLeadToThePortal tries the addresses that people type, behind an issuer with a path.
func TestAddressesLeadToThePortal(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.Start(t, map[string]string{"dev": "true", "issuer": "https://example.com/auth"}))
	admin.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme","hosts":["login.acme.example"]}`)
	for _, c := range []struct {
		host, want string
		paths      []string
	}{
		{"example.com", "/auth/portal", []string{"/", "/portal/", "/auth", "/auth/", "/auth/portal/", "/?next=//evil.example"}},
		{"example.com", "/auth/t/acme/portal",
			[]string{"/t/acme", "/t/acme/", "/t/acme/portal/", "/auth/t/acme", "/auth/t/acme/", "/auth/t/acme/portal/"}},
		{"login.acme.example", "/portal", []string{"/", "/portal/"}},
	} {
		for _, path := range c.paths {
			got := admin.As("").Send("GET", path, nil, "Host", c.host)
			assert.Equal(t, 303, got.Status, "%s%s", c.host, path)
			assert.Equal(t, c.want, got.Header.Get("Location"), "%s%s", c.host, path)
		}
		admin.As("").Expect(200, "GET", c.want, nil, "Host", c.host)
	}
	for _, path := range []string{"/t/", "/t/default", "/authx", "/admin/v1/clients/", "/nothing", "/!"} {
		got := admin.Send("GET", path, nil)
		assert.Equal(t, 404, got.Status, "%s: %s", path, got.Body)
		assert.NotNil(t, got.JSON, path)
	}
}

// networkIP returns an IPv4 address of this machine that is not on loopback.
func networkIP(t *testing.T) string {
	t.Helper()
	addrs, err := net.InterfaceAddrs()
	require.NoError(t, err)
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast() {
			return n.IP.String()
		}
	}
	t.Skip("this machine has only loopback addresses")
	return ""
}

// TestJoinFromAnotherMachine joins a member that listens on the network. The new node must not announce
// 127.0.0.1, and a join that cannot work must end with advice and leave the token unused.
func TestJoinFromAnotherMachine(t *testing.T) {
	t.Parallel()
	ip := networkIP(t)
	first := apitest.Start(t, map[string]string{
		"dev": "true", "node-id": "n1", "api-addr": ip + ":0", "cluster-addr": ip + ":0", "gossip-addr": ip + ":0",
	})
	admin := adminOf(t, first).Via(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}) // without a proxy
	joinToken := admin.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"suffrage":"nonvoter"}`)
	token := joinToken.Field("token")
	want := "keyraft server --join " + first.Ready["api_addr"] + " --join-token " + token + " --non-voter --dev"
	assert.Equal(t, want, joinToken.Field("command"), "the answer is %s", joinToken.Body)
	assert.Nil(t, joinToken.JSON["warnings"])

	for name, advertised := range map[string]string{
		"nothing listens": "127.0.0.1:1", "the member itself listens": first.Ready["cluster_addr"],
	} {
		cfg, err := server.LoadConfig(map[string]string{
			"dev": "true", "data-dir": t.TempDir(), "api-addr": "127.0.0.1:0", "join": first.URL, "join-token": token,
			"cluster-advertise-addr": advertised,
		})
		require.NoError(t, err)
		_, err = server.New(t.Context(), cfg)
		for _, want := range []string{"member n1 cannot reach this node at " + advertised, "the join token is still valid"} {
			require.Contains(t, fmt.Sprint(err), want, "%s: the error is %v", name, err)
		}
	}
	members := admin.Expect(200, "GET", "/admin/v1/cluster/members", nil)
	assert.Len(t, members.JSON["items"].([]any), 1, "a refused node is a member: %s", members.Body)

	dir := t.TempDir()
	for _, start := range []struct {
		name  string
		flags map[string]string
	}{
		{"the join", map[string]string{"dev": "true", "data-dir": dir, "join": first.URL, "join-token": token, "non-voter": "true"}},
		{"a restart without --join", map[string]string{"dev": "true", "data-dir": dir}},
	} {
		t.Run(start.name, func(t *testing.T) {
			var log sharedLog
			start.flags["log-level"] = "warn"
			second := apitest.StartWith(t, start.flags, func(c *server.Config) { // the free port counts as the default
				c.Origins = slices.DeleteFunc(c.Origins, func(s config.Setting) bool { return s.Key == "api_addr" })
				c.Stderr = &log
			})
			assert.Contains(t, log.String(), "serves plain HTTP beyond this machine", "no warning about plain HTTP")
			for _, name := range []string{"api_addr", "cluster_addr", "gossip_addr", "gateway_gossip_addr"} {
				if !strings.HasPrefix(second.Ready[name], ip+":") {
					t.Errorf("%s is %q, want it on %s", name, second.Ready[name], ip)
				}
			}
		})
	}
}

// TestQuorumWarningFollowsTheVoters follows the warning about the quorum from one voter to three, and after one has
// stopped. Each node must also know when that node was last heard.
func TestQuorumWarningFollowsTheVoters(t *testing.T) {
	t.Parallel()

	first := adminOf(t, apitest.Start(t, map[string]string{"dev": "true", "node-id": "n1"}))
	join := func(t *testing.T, id string) *Client {
		token := first.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{}`).Field("token")
		node := apitest.Start(t, map[string]string{"dev": "true", "node-id": id, "join": first.BaseURL, "join-token": token})
		return NewClient(t, node.URL, first.Auth)
	}
	await := func(at *Client, voters, spare float64, warning string) {
		at.t.Helper()
		testwait.Until(at.t, fmt.Sprintf("%v voters and the warning %q", voters, warning), func() bool {
			s := at.Send("GET", "/admin/v1/cluster/status", nil)
			return s.JSON["voters"] == voters && s.JSON["spare_voters"] == spare && strings.Contains(s.Body, warning) &&
				strings.Contains(s.Body, "the next failure stops all writes") == (warning != "")
		})
	}

	await(first, 1, 0, "")
	second := join(t, "n2")
	await(second, 2, 0, "add a third voter")
	t.Run("three voters", func(t *testing.T) { await(join(t, "n3"), 3, 1, "") }) // n3 stops with the subtest

	const warning = "only 2 of 3 voters answer; start or replace n3"
	for _, at := range []*Client{first, second} {
		await(at, 3, 0, warning)
		members := at.Expect(200, "GET", "/admin/v1/cluster/members", nil)
		member := members.JSON["items"].([]any)[2].(map[string]any)
		assert.Equal(t, "unreachable", member["state"])
		assert.Positive(t, member["last_contact_ms"].(float64))
	}

	testwait.Until(t, "the warning in the command line", func() bool {
		return strings.Contains(second.runCLI("operator", "status").out, warning)
	})
}

// TestAuditNamesPeopleAndMessagesAreAccurate checks that the audit log names people, and that messages agree with what
// happened.
func TestAuditNamesPeopleAndMessagesAreAccurate(t *testing.T) {
	t.Parallel()
	node := newFixture(t)
	alice := node.Await(200, "GET", "/admin/v1/users?limit=1", nil).JSON["items"].([]any)[0].(map[string]any)["id"].(string)
	node.create("roles", map[string]any{"name": "admin"})
	node.Await(200, "PATCH", "/admin/v1/users/"+alice, `{"roles":["admin"]}`)

	t.Run("audit log", func(t *testing.T) {
		s := node.forTest(t)
		expect := func(query string, parts ...string) {
			t.Helper()
			log := s.Expect(200, "GET", "/admin/v1/audit/export?"+query, nil).Body
			assert.True(t, hasRow(log, parts), "%s: no row with %q in\n%s", query, parts, log)
		}
		s.create("tenants", map[string]any{"id": "acme"})
		s.signInToPortal(s.Browser)
		// no flush is needed
		expect("kind=login", `"actor":"user alice","actor_id":"`+alice+`"`, `"address":"127.0.0.1"`, `"action":"accept"`, `"amr":["pwd"]`)
		status, answer := sendAsPortal(t, s.Browser, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
		require.Equal(t, 201, status, "%v", answer)
		for _, tenant := range []string{"", "/t/acme"} {
			s.As("").Await(200, "POST", tenant+"/portal/session/token", `{"token":"`+s.node.AdminToken()+`"}`, "X-Keyraft-Portal", "1")
		}
		for _, actor := range []string{"alice", alice, "keyraft-portal"} {
			expect("actor="+actor, `"actor":"user alice"`, `"client":"keyraft-portal"`, `"target":"clerk"`)
		}
		s.Await(200, "POST", "/admin/v1/revocations", `{"subject":"alice"}`)
		expect("target=alice", `"action":"revoke"`, `"user":"alice"`)

		s.Await(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","authorization_code","refresh_token","client_credentials"]}`)
		secret := s.create("clients", map[string]any{"client_id": "old", "grant_types": []string{"password"}})["client_secret"].(string)
		s.AsClient("old", secret).Await(200, "POST", "/oauth2/token",
			newForm("grant_type", "password", "username", "alice", "password", phrase))
		s.node.Events.Flush(t.Context())
		expect("kind=login", `"actor":"user alice"`, `"via":"password"`)
		expect("kind=login", `"actor":"token bootstrap"`, `"via":"portal"`)
		log := s.forTenant("acme").Expect(200, "GET", "/admin/v1/audit?kind=login", nil).Body
		assert.NotContains(t, log, "alice", "the sign-ins of another tenant")
		assert.Contains(t, log, "token bootstrap", "the sign-ins of another tenant")
		out := s.expectCLI(0, "audit", "list", "--hide-logins")
		assert.NotContains(t, out, "login", "without sign-ins")
		assert.Contains(t, out, "user alice", "without sign-ins")
		s.expectCLI(0, "audit", "verify")
	})

	t.Run("the role admin", func(t *testing.T) {
		got := node.forTest(t).Expect(409, "DELETE", "/admin/v1/roles/admin?force=true", nil)
		assert.Equal(t, "built_in", got.Field("code"), "%v", got.Body)
	})
}

func TestAJoinTokenExpiresWithTheAdminTokenThatMadeIt(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	short := s.Expect(201, "POST", "/admin/v1/admin-tokens", object{"name": "short", "ttl": "1h"})
	join := s.As("Bearer "+short.Field("token")).Await(201, "POST", "/admin/v1/cluster/join-tokens", object{"ttl": "24h"})
	assert.InDelta(t, short.JSON["expires_at"], join.JSON["expires_at"], 60)
}

func TestAJoinTokenEndsWithTheUserWhoMadeIt(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "admin"})
	s.patch("users/"+s.userID("alice"), 200, `{"roles":["admin"]}`)
	s.patch("tenants/default", 200, `{"operates_cluster":true}`)
	b := s.newBrowser()
	s.signInToPortal(b)
	status, hers := sendAsPortal(t, b, "POST", "/admin/v1/cluster/join-tokens", "{}")
	require.Equal(t, 201, status, hers)
	others := s.Expect(201, "POST", "/admin/v1/cluster/join-tokens", "{}").Field("token")

	s.patch("users/"+s.userID("alice"), 200, `{"enabled":false}`)
	cfg, err := server.LoadConfig(map[string]string{
		"dev": "true", "node-id": "n2", "data-dir": t.TempDir(), "api-addr": "127.0.0.1:0",
		"join": s.node.URL, "join-token": text(hers, "token"),
	})
	require.NoError(t, err)
	_, err = server.New(t.Context(), cfg)
	assert.ErrorContains(t, err, "the join token is unknown")
	apitest.Start(t, map[string]string{"dev": "true", "node-id": "n2", "join": s.node.URL, "join-token": others})
}
