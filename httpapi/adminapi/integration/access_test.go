package integration

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

// forEachRoute calls fn for every route, with IDs filled in. It skips the watch route, which uses a pass
// instead of a token (see TestPassOpensOnlyTheWatchEndpoint).
func (w *testEnv) forEachRoute(fn func(r httpapi.Route, path string)) {
	for _, r := range w.routes {
		if r.Path == "/admin/v1/cluster/watch" {
			continue
		}
		fn(r, strings.ReplaceAll(r.Path, "{id}", "app"))
	}
}

// TestEveryRouteRequiresAuthentication checks that every route in the routing table requires authentication.
func TestEveryRouteRequiresAuthentication(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.forEachRoute(func(r httpapi.Route, path string) {
		for _, header := range []string{"", "Bearer wrong", "Bearer " + expiredToken, "Basic " + adminToken, adminToken} {
			resp := w.call(r.Method, path, "", "Authorization", header)
			assert.Equal(t, 401, resp.status, "%s %s with %q: %v", r.Method, path, header, resp.header)
			assert.True(t, strings.HasPrefix(resp.header.Get("WWW-Authenticate"), `Bearer realm="keyraft"`),
				"%s %s with %q: %v", r.Method, path, header, resp.header)
			assert.Equal(t, "no-store", resp.header.Get("Cache-Control"), "%s %s with %q", r.Method, path, header)
			if (header == "") == strings.Contains(resp.header.Get("WWW-Authenticate"), "error=") {
				t.Errorf("%s %s with %q: challenge %q (RFC 6750 §3.1)", r.Method, path, header, resp.header.Get("WWW-Authenticate"))
			}
		}
		resp := w.call(r.Method, path+"?access_token="+adminToken, "", "Authorization", "")
		assert.Equal(t, 401, resp.status, "%s %s with the token in the query: %s", r.Method, path, resp.body)
		assert.NotContains(t, string(resp.body), adminToken, "%s %s with the token in the query", r.Method, path)
		resp = w.call(r.Method, path, "", "Authorization", "", "Cookie", "access_token="+adminToken)
		assert.Equal(t, 401, resp.status, "%s %s with the token in a cookie", r.Method, path)
		w.expectProblem(400, "invalid_request", "access_token", r.Method, path+"?access_token=x", "")
	})
	assert.Empty(t, w.nextClusterCall())
}

// TestATenantsTokenStaysInItsTenant checks that a tenant's admin token gives no access outside that tenant.
func TestATenantsTokenStaysInItsTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)

	before := w.fsm.View().Index()
	w.forEachRoute(func(r httpapi.Route, path string) {
		auth := []string{"Authorization", "Bearer " + acmeToken}
		if !r.Tenanted {
			if strings.HasPrefix(r.Path, "/admin/v1/tenants/") { // must not reveal that another tenant exists
				w.expectProblem(404, "not_found", "", r.Method, path, "", auth...)
				return
			}
			w.expectProblem(403, "insufficient_scope", "", r.Method, path, "", auth...)
			assert.Equal(t, 404, w.call(r.Method, "/t/acme"+path, "", auth...).status, "%s /t/acme%s", r.Method, path)
			return
		}

		for _, prefix := range []string{"", "/t/nobodys"} {
			w.expectProblem(404, "not_found", "", r.Method, prefix+path, "", auth...)
		}
		assert.Equal(t, 404, w.call(r.Method, "/t/default"+path, "", auth...).status, "%s /t/default%s", r.Method, path)
	})
	assert.Equal(t, before, w.fsm.View().Index(), "something was written")
	assert.Empty(t, w.nextClusterCall(), "something was written")

	w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"ours"}`, "Authorization", "Bearer "+acmeToken)
	w.expectJSON(200, "GET", "/t/acme/admin/v1/clients/ours", "", "Authorization", "Bearer "+adminToken)
	w.expectProblem(404, "not_found", "", "GET", "/t/acme/admin/v1/clients/app", "", "Authorization", "Bearer "+acmeToken)

	a := w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"app"}`, "Authorization", "Bearer "+acmeToken)
	require.NotNil(t, w.fsm.View().Client("acme", "app"), "the same id in another tenant")
	assert.Equal(t, "app", a["client_id"], "the same id in another tenant")
}

func TestAccessTokensNeedTheAdminScope(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"ops","scope":"keyraft:admin read"}`)
	good := w.mintClientToken("default", "ops", "read keyraft:admin", issuer)
	w.expectJSON(200, "GET", "/admin/v1/clients/ops", "", "Authorization", "Bearer "+good)
	w.expectProblem(403, "insufficient_scope", "", "GET", "/admin/v1/clients/ops", "",
		"Authorization", "Bearer "+w.mintClientToken("default", "ops", "read", issuer))
	w.expectProblem(403, "insufficient_scope", "", "GET", "/admin/v1/cluster/status", "", "Authorization", "Bearer "+good)
	w.expectProblem(403, "insufficient_scope", "", "POST", "/admin/v1/keys/rotate", "", "Authorization", "Bearer "+good)
	w.expectProblem(403, "insufficient_scope", "", "POST", "/admin/v1/revocations", `{"key_id":"k"}`, "Authorization", "Bearer "+good)
	w.expectProblem(404, "not_found", "", "GET", "/t/acme/admin/v1/clients", "", "Authorization", "Bearer "+good)
	w.expectProblem(401, "invalid_token", "", "GET", "/admin/v1/clients/ops", "",
		"Authorization", "Bearer "+w.mintClientToken("default", "ops", "keyraft:admin", "orders-api"))
	w.expectJSON(200, "PATCH", "/admin/v1/clients/ops", `{"scope":"read"}`)
	w.expectProblem(403, "insufficient_scope", "", "GET", "/admin/v1/clients/ops", "", "Authorization", "Bearer "+good)
	w.expectJSON(200, "PATCH", "/admin/v1/clients/ops", `{"scope":"keyraft:admin"}`)
	w.expectJSON(200, "POST", "/admin/v1/revocations", `{"client_id":"ops"}`, "Authorization", "Bearer "+good)
	w.expectProblem(401, "invalid_token", "", "GET", "/admin/v1/clients/ops", "", "Authorization", "Bearer "+good)
}

// TestBoundAccessTokensNeedTheirProof checks that the admin API accepts a bound token only with its proof.
func TestBoundAccessTokensNeedTheirProof(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"ops","scope":"keyraft:admin read"}`)
	const path = "/admin/v1/clients/ops"
	key := testproof.New(t)
	bound := w.mintToken(&tokens.Claims{
		Tenant: "default", Subject: "ops", ClientID: "ops", Scope: "keyraft:admin", Audience: []string{issuer}, JKT: key.Thumbprint,
	})
	proof := func(nonce string) string {
		c := testproof.WithChanges(testproof.NewClaims("GET", issuer+path, time.Now().Unix()),
			map[string]any{"ath": testproof.Hash(bound), "nonce": nonce})
		return key.SignProof(t, c)
	}
	w.expectProblem(401, "invalid_token", "", "GET", path, "", "Authorization", "Bearer "+bound)
	w.expectProblem(401, "invalid_dpop_proof", "", "GET", path, "", "Authorization", "DPoP "+bound)
	resp := w.expectProblem(401, "use_dpop_nonce", "", "GET", path, "", "Authorization", "DPoP "+bound, "DPoP", proof("none"))
	if !strings.HasSuffix(resp.header.Get("WWW-Authenticate"), `error="use_dpop_nonce"`) {
		t.Errorf("challenge %q", resp.header.Get("WWW-Authenticate"))
	}
	good := proof(resp.header.Get("DPoP-Nonce"))
	w.expectJSON(200, "GET", path+"?consistency=stale", "", "Authorization", "DPoP "+bound, "DPoP", good)
	w.expectProblem(401, "invalid_dpop_proof", "", "GET", path, "", "Authorization", "DPoP "+bound, "DPoP", good)
	w.expectProblem(401, "invalid_token", "", "GET", path, "", "Authorization", "DPoP "+adminToken) // an admin token is a bearer token
}

// TestLaggingNodeFindsANewAdminToken checks that a lagging node repeats a failed token lookup on the latest state.
func TestLaggingNodeFindsANewAdminToken(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	lag := w.fsm.View()
	cred := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	w.lagging.Store(lag)
	resp := w.call("GET", "/admin/v1/clients/app?consistency=stale", "")
	assert.Equal(t, 404, resp.status, "stale: %v", resp.header)
	assert.Equal(t, fmt.Sprint(lag.Index()), resp.header.Get("X-Keyraft-Applied-Index"), "stale")
	w.lagging.Store(lag)
	got := w.expectJSON(200, "GET", "/admin/v1/clients/app", "")
	assert.Equal(t, cred["client_id"], got["client_id"], "linearizable")
	w.expectProblem(400, "invalid_request", "consistency", "GET", "/admin/v1/clients?consistency=eventual", "")
	w.noLeader.Store(true)
	w.lagging.Store(lag)
	w.expectJSON(200, "GET", "/admin/v1/cluster/status", "")
	w.expectJSON(200, "GET", "/admin/v1/cluster/members", "")
	resp = w.expectProblem(503, "temporarily_unavailable", "", "GET", "/admin/v1/clients/app", "")
	assert.NotEmpty(t, resp.header.Get("Retry-After"), "no Retry-After")
	resp = w.call("GET", "/admin/v1/cluster/status", "", "Authorization", "Bearer unknown")
	assert.Equal(t, 503, resp.status, "a token that can't be looked up")
}

func TestClusterErrorsBecomeProblems(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)

	for _, tt := range []struct {
		err    error
		status int
		code   string
	}{
		{fmt.Errorf("propose: %w", command.ErrUnavailable), 503, "temporarily_unavailable"},
		{fmt.Errorf("propose: %w", command.ErrOutcomeUnknown), 503, "outcome_unknown"},
		{command.EpochChanged, 503, "temporarily_unavailable"},
	} {
		w.proposeErr.Store(&tt.err)
		for _, call := range [][3]string{
			{"POST", "/admin/v1/clients", `{}`}, {"PUT", "/admin/v1/clients/app", `{}`}, {"PATCH", "/admin/v1/clients/app", `{"scope":"read"}`},
			{"DELETE", "/admin/v1/clients/app", ""}, {"POST", "/admin/v1/clients/app/secret", ""}, {"POST",
				"/admin/v1/revocations", `{"subject":"app"}`},
			{"POST", "/admin/v1/gateways", `{"name":"edge"}`}, {"POST", "/admin/v1/keys/rotate", `{}`},
		} {
			if resp := w.expectProblem(tt.status, tt.code, "", call[0], call[1], call[2]); resp.header.Get("Retry-After") == "" {
				t.Errorf("%s %s: no Retry-After", call[0], call[1])
			}
		}
	}

	w.proposeErr.Store(nil)
	refusal := error(&member.RefusedError{Kind: member.Conflict, Code: "quorum", Reason: "removing it would leave no majority"})
	w.clusterErr.Store(&refusal)
	for _, call := range [][2]string{
		{"DELETE", "/admin/v1/cluster/members/n2"}, {"POST", "/admin/v1/cluster/members/n2/promote"}, {"POST", "/admin/v1/cluster/transfer-leader"},
		{"POST", "/admin/v1/cluster/join-tokens"}, {"GET", "/admin/v1/cluster/snapshot"}, {"POST", "/admin/v1/cluster/gossip-keys/rotate"},
	} {
		w.expectProblem(409, "quorum", "", call[0], call[1], "")
	}
}

// TestMalformedIdempotencyKeyIsRefused checks that a key must have 1 to 255 visible characters.
func TestMalformedIdempotencyKeyIsRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, key := range []string{strings.Repeat("k", 256), "with a space in it", "ü"} {
		w.expectProblem(400, "invalid_request", "Idempotency-Key", "POST", "/admin/v1/clients", `{}`, "Idempotency-Key", key)
	}
	for _, key := range []string{"k", strings.Repeat("k", 255), `"quoted~!"`} {
		first := w.expectJSON(201, "POST", "/admin/v1/clients", `{}`, "Idempotency-Key", key)
		secondResp := w.expectJSON(201, "POST", "/admin/v1/clients", `{}`, "Idempotency-Key", key)
		assert.Equal(t, first["client_secret"], secondResp["client_secret"], "%.20s: the retry made another secret", key)
	}
}

// TestCursorsAreBoundToListAndTenant checks that cursors are sealed and bound to their list and tenant, and that
// limits are clamped.
func TestCursorsAreBoundToListAndTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	var want []string
	for i := range 7 {
		id := fmt.Sprintf("c%d", i)
		want = append(want, id)
		w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"`+id+`"}`)
		w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"`+id+`"}`)
	}

	var got []string
	cursor := ""
	for page := 0; page == 0 || cursor != ""; page++ {
		path := "/admin/v1/clients?limit=3"
		if cursor != "" {
			path += "&cursor=" + cursor
		}
		p := w.expectJSON(200, "GET", path, "")
		for _, item := range p["items"].([]any) {
			got = append(got, item.(map[string]any)["client_id"].(string))
		}
		cursor, _ = p["next_cursor"].(string)
	}
	assert.Equal(t, strings.Join(want, " "), strings.Join(got, " "), "all pages together: %v", got)

	next := w.expectJSON(200, "GET", "/admin/v1/clients?limit=2", "")["next_cursor"].(string)
	flipped := []byte(next)
	flipped[len(flipped)/2] ^= 1
	for _, tt := range []struct{ name, path string }{
		{"of another tenant", "/t/acme/admin/v1/clients?cursor=" + next}, {"of another list", "/admin/v1/keys?cursor=" + next},
		{"with a bit flipped", "/admin/v1/clients?cursor=" + string(flipped)}, {"forged", "/admin/v1/clients?cursor=YzE"},
		{"no base64", "/admin/v1/clients?cursor=%25"}, {"cut short", "/admin/v1/clients?cursor=" + next[:len(next)-4]},
		{"endless", "/admin/v1/clients?cursor=" + strings.Repeat("A", 6000)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w.expectProblem(400, "invalid_request", "cursor", "GET", tt.path, "")
		})
	}

	for limit, items := range map[string]int{"-1": 1, "0": 1, "1000000000": 7, "99999999999999999999": 7} {
		p := w.expectJSON(200, "GET", "/admin/v1/clients?limit="+limit, "")
		assert.Len(t, p["items"].([]any), items, "limit=%s", limit)
	}
	w.expectProblem(400, "invalid_request", "limit", "GET", "/admin/v1/clients?limit=ten", "")
}

// TestPagesMissNothing pages through IDs of different lengths, which the state orders shortest first.
func TestPagesMissNothing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, id := range []string{"zz", "n1", "n10", "n9"} {
		w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: id}})
	}
	var got []string
	for cursor, first := "", true; first || cursor != ""; first = false {
		path := "/admin/v1/tenants?limit=1"
		if cursor != "" {
			path += "&cursor=" + cursor
		}
		p := w.expectJSON(200, "GET", path, "")
		for _, item := range p["items"].([]any) {
			got = append(got, item.(map[string]any)["id"].(string))
		}
		cursor, _ = p["next_cursor"].(string)
	}
	assert.Equal(t, "n1 n9 zz n10 acme default", strings.Join(got, " "), "all pages together: %v", got)
}

// TestBodiesAreStrict checks that every endpoint with a request body parses it strictly.
func TestBodiesAreStrict(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	before, _ := json.Marshal(w.expectJSON(200, "GET", "/admin/v1/clients/app", ""))

	for _, call := range [][2]string{
		{"POST", "/admin/v1/clients"}, {"PUT", "/admin/v1/clients/app"}, {"PATCH", "/admin/v1/clients/app"},
		{"POST", "/admin/v1/clients/app/secret"},
		{"POST", "/admin/v1/revocations"}, {"POST", "/admin/v1/explain"}, {"POST", "/admin/v1/gateways"}, {"POST", "/admin/v1/keys/rotate"},
		{"POST", "/admin/v1/cluster/members"}, {"POST", "/admin/v1/cluster/join-tokens"}, {"POST",
			"/admin/v1/cluster/transfer-leader"}, {"POST", "/admin/v1/cluster/gossip-keys/rotate"},
	} {
		for _, field := range []string{
			"id_", "tenant", "secret_hash", "created_at", "global", "roles", "seq", "generation", "updated_at",
			"client_secret", "software_statement",
		} {
			w.expectProblem(400, "", field, call[0], call[1], `{"`+field+`":1}`)
		}

		for _, body := range []string{`[]`, `"x"`, `null`, `{`, `{} {}`, "\xff"} {
			if resp := w.call(call[0], call[1], body); resp.status != 400 {
				t.Errorf("%s %s %q: %d %s", call[0], call[1], body, resp.status, resp.body)
			}
		}

		if resp := w.call(call[0], call[1], `x=1`, "Content-Type", "application/x-www-form-urlencoded"); resp.status != 415 {
			t.Errorf("%s %s: a form got %d", call[0], call[1], resp.status)
		}
	}

	w.expectProblem(400, "invalid_request", "scope", "PATCH", "/admin/v1/clients/app", `{"scope":"a","scope":"b"}`)
	w.expectProblem(400, "invalid_request", "scope", "POST", "/admin/v1/clients", `{"scope":1}`)
	w.expectProblem(400, "invalid_request", "grant_types", "PATCH", "/admin/v1/clients/app", `{"grant_types":"client_credentials"}`)

	after, _ := json.Marshal(w.expectJSON(200, "GET", "/admin/v1/clients/app", ""))
	assert.Equal(t, string(before), string(after), "the client changed: %s", after)
}

func TestDepsAreChecked(t *testing.T) {
	t.Parallel()
	_, err := adminapi.Routes(adminapi.Deps{Now: time.Now})
	assert.Error(t, err, "routes were built without their services")
}

// TestAccountChangesNeedARecentLogin checks that a user needs a recent login to grant or remove account access (RFC
// 9470). Operator and client tokens are exempt.
func TestAccountChangesNeedARecentLogin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"admin"}`)
	w.mustApply(&command.PutUser{User: &state.User{Tenant: "default", Id: "id-ann", Username: "ann", Key: "ann", Roles: []string{"admin"}}})
	w.mustApply(putConsoleClient())
	ann := func(ago time.Duration) string {
		return "Bearer " + w.mintToken(&tokens.Claims{
			Tenant: "default", Subject: "id-ann", ClientID: "console", Scope: "keyraft:admin",
			Audience: []string{issuer}, AuthTime: time.Now().Add(-ago).Unix(),
		})
	}
	bob := w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"bob"}`, "Authorization", ann(time.Hour))["id"].(string)
	at := "/admin/v1/users/" + bob
	for _, call := range [][3]string{
		{"POST", at + "/password", `{"password":"correct horse battery"}`}, {"DELETE", at, ""}, {"POST", "/admin/v1/keys/rotate", `{"alg":"ES256"}`},
	} {
		resp := w.call(call[0], call[1], call[2], "Authorization", ann(time.Hour))
		assert.Equal(t, 401, resp.status, "%s %s", call[0], call[1])
		assert.Contains(t, string(resp.body), "insufficient_user_authentication", "%s %s", call[0], call[1])
		assert.Contains(t, resp.header.Get("WWW-Authenticate"), `error="insufficient_user_authentication", max_age="900"`, call[1])
	}
	resp := w.call("DELETE", at, "", "Authorization", ann(time.Minute))
	assert.Equal(t, 204, resp.status, "soon after the login: %s", resp.body)

	// An operator with a user account could create another, so every change needs a recent login.
	w.expectJSON(200, "PATCH", "/admin/v1/tenants/default", `{"operates_cluster":true}`)
	w.mustApply(&command.PutClient{
		Client: &state.Client{Tenant: "default", Id: "operators", Scopes: []string{"keyraft:admin", "keyraft:cluster"}},
	})
	operator := func(ago time.Duration) string {
		return "Bearer " + w.mintToken(&tokens.Claims{
			Tenant: "default", Subject: "id-ann", ClientID: "operators", Scope: "keyraft:admin keyraft:cluster",
			Audience: []string{issuer}, AuthTime: time.Now().Add(-ago).Unix(),
		})
	}
	for _, call := range [][3]string{
		{"POST", "/admin/v1/users", `{"username":"eve","roles":["admin"]}`}, {"POST", "/admin/v1/tenants", `{"id":"another"}`},
		{"POST", "/admin/v1/admin-tokens", `{}`}, {"POST", "/keymanager-operations/dcr/register", `{"client_name":"robot","grant_types":["client_credentials"]}`},
	} {
		refusal := w.call(call[0], call[1], call[2], "Authorization", operator(time.Hour))
		assert.Equal(t, 401, refusal.status, "%s %s", call[0], call[1])
		assert.Contains(t, string(refusal.body), "insufficient_user_authentication", "%s %s", call[0], call[1])
		if resp := w.call(call[0], call[1], call[2], "Authorization", operator(time.Minute)); resp.status != 201 {
			t.Errorf("soon after the login, %s %s: %d %s", call[0], call[1], resp.status, resp.body)
		}
	}
	resp = w.call("GET", "/admin/v1/tenants", "", "Authorization", operator(time.Hour))
	assert.Equal(t, 200, resp.status, "looking needs no new login: %s", resp.body)
}
