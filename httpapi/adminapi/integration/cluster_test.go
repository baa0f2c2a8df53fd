package integration

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

func TestGatewayCredentialLifeCycle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	result := w.expectJSON(201, "POST", "/admin/v1/gateways", `{"name":"edge1","tenants":["default","acme"]}`)
	id, credential := result["id"].(string), result["credential"].(string)
	gossipKey, err := base64.StdEncoding.DecodeString(result["gossip_key"].(string))
	assert.NoError(t, err)
	assert.Len(t, gossipKey, 32)

	hashKey, err := tokens.NewClusterKeys(w.ring).NewestKey(w.fsm.View(), tokens.KeyHash)
	require.NoError(t, err)
	row := w.fsm.View().GatewayByCredential(seal.Hash(hashKey, []byte(credential)))
	require.NotNil(t, row, "stored")
	assert.Equal(t, id, row.GetId(), "stored")
	assert.Equal(t, "default acme", strings.Join(row.GetTenants(), " "), "stored")

	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/gateways", `{"name":"edge1"}`)

	known := len(w.fsm.View().Gateways())
	w.mu.Lock()
	w.before = func(command.Command) { // another node writes between the read and the commit
		w.MustPropose(t, &command.PutGateway{Gateway: &state.Gateway{Id: "edge9-other", Name: "edge9", Credential: bytes.Repeat([]byte{9}, 32)}})
	}
	w.mu.Unlock()
	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/gateways", `{"name":"edge9"}`, "Idempotency-Key", someKey)
	assert.Equal(t, known+1, len(w.fsm.View().Gateways()))
	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/gateways", `{"name":"edge9"}`, "Idempotency-Key", someKey)
	w.call("DELETE", "/admin/v1/gateways/edge9", "")

	for body, field := range map[string]string{
		`{}`: "name", `{"name":""}`: "name", `{"name":"a b"}`: "name", `{"name":"` + strings.Repeat("n", 60) + `"}`: "name",
		`{"name":"x","tenants":["nobodys"]}`: "tenants", `{"name":"x","tenants":["acme","acme"]}`: "tenants", `{"name":"x","tenants":"acme"}`: "tenants",
	} {
		w.expectProblem(400, "invalid_request", field, "POST", "/admin/v1/gateways", body)
	}

	w.expectJSON(201, "POST", "/admin/v1/gateways", `{"name":"edge2"}`)
	w.gateways = []adminapi.Instance{
		{Gateway: id, Instance: "i1", Addr: "10.0.0.7", Epoch: 1, Head: w.fsm.View().Head(), HeadMS: 90_000, SeenMS: 400, Live: true},
		{Gateway: id, Instance: "i2", Addr: "10.0.0.8", Epoch: 1, HeadMS: 70_000, SeenMS: 300, FailOpen: true},
		{Instance: "curl", Addr: "127.0.0.1", SeenMS: 5},
	}
	w.mustApply(&command.Revoke{Tenant: "default", TargetKind: "client", Target: "c", ExpiresAt: time.Now().Unix() + 60})
	w.gateways[0].Head = w.fsm.View().Head()

	items := w.expectJSON(200, "GET", "/admin/v1/gateways", "")["items"].([]any)
	require.Len(t, items, 4)

	byPlace := map[string]map[string]any{}
	for _, i := range items {
		m := i.(map[string]any)
		byPlace[m["name"].(string)+"/"+m["instance"].(string)] = m
	}
	for place, want := range map[string]string{
		"edge1/i1": fmt.Sprintf("%s 10.0.0.7 %d 400 1 400", id, w.fsm.View().Head()), "edge1/i2": id + " 10.0.0.8 0 70000 1 300",
		"edge2/": fmt.Sprint(byPlace["edge2/"]["id"]) + "  0 -1 0 -1", "/curl": "curl 127.0.0.1 0 0 0 5",
	} {
		m := byPlace[place]
		got := fmt.Sprintf("%v %v %v %v %v %v", m["id"], m["addr"], m["head"], m["head_age_ms"], m["epoch"], m["last_seen_ms"])
		assert.Equal(t, want, got, place)
	}

	resp := w.call("GET", "/admin/v1/gateways", "")
	assert.False(t, bytes.Contains(resp.body, []byte(credential)), "the list holds a credential")

	for _, name := range []string{id, "edge2"} {
		resp := w.call("DELETE", "/admin/v1/gateways/"+name, "")
		assert.Equal(t, 204, resp.status, "delete %s: %s", name, resp.body)
	}
	w.expectProblem(404, "not_found", "", "DELETE", "/admin/v1/gateways/"+id, "")
	assert.Zero(t, len(w.fsm.View().Gateways()))
}

func TestSigningKeysRotate(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := w.createSigningKey("")
	assert.Equal(t, true, first["active"])
	assert.Equal(t, "ES256", first["alg"])

	planned := w.expectJSON(200, "POST", "/admin/v1/keys/rotate", "", "Idempotency-Key", someKey)
	secondResp := w.expectJSON(200, "POST", "/admin/v1/keys/rotate", "", "Idempotency-Key", someKey)
	assert.Equal(t, false, planned["active"], "a planned one")
	assert.Greater(t, planned["signs_from"].(float64), float64(time.Now().Unix()), "a planned one")
	assert.Equal(t, planned["kid"], secondResp["kid"], "a planned one")

	current := w.expectJSON(200, "POST", "/admin/v1/keys/rotate", `{"emergency":true,"alg":"ES256"}`, "Idempotency-Key", someKey+"e")
	same := w.expectJSON(200, "POST", "/admin/v1/keys/rotate", `{"emergency":true,"alg":"ES256"}`, "Idempotency-Key", someKey+"e")
	assert.Equal(t, true, current["active"], "an emergency")
	assert.NotEqual(t, planned["kid"], current["kid"], "an emergency")
	assert.Equal(t, current["kid"], same["kid"], "an emergency")

	old := w.expectJSON(200, "POST", "/admin/v1/keys/rotate", `{"alg":"EdDSA"}`)
	both := w.expectJSON(200, "POST", "/admin/v1/keys/rotate", `{"emergency":true,"alg":"EdDSA"}`, "Idempotency-Key", someKey+"b")
	assert.NotEqual(t, old["kid"], both["kid"])
	assert.Equal(t, true, both["active"])

	state := map[string]string{}
	resp := w.call("GET", "/admin/v1/keys", "")
	var list struct {
		Items []struct {
			KID, Alg, State string
			CreatedAt       int64 `json:"created_at"`
			ActiveAt        int64 `json:"active_at"`
			RetiresAt       int64 `json:"retires_at"`
			JWK             map[string]any
		}
	}
	require.NoError(t, json.Unmarshal(resp.body, &list))

	retiresAt := map[string]int64{}
	for _, k := range list.Items {
		if k.State == "active" {
			retiresAt[k.Alg] = k.RetiresAt
		}
	}

	for _, k := range list.Items {
		state[k.KID] = k.State
		switch k.State {
		case "active":
			assert.Greater(t, k.RetiresAt, time.Now().Unix(), "retirement of key %s", k.KID)
		case "next":
			assert.Equal(t, retiresAt[k.Alg], k.ActiveAt, "activation of key %s", k.KID)
		}
		assert.Equal(t, k.State == "revoked", k.JWK == nil, "%+v", k)
		assert.NotZero(t, k.CreatedAt, "%+v", k)
		assert.Nil(t, k.JWK["d"], "%+v", k)
	}

	assert.Equal(t, "revoked", state[first["kid"].(string)], "%s", resp.body)
	assert.Equal(t, "active", state[both["kid"].(string)])
	assert.False(t, bytes.Contains(resp.body, []byte("sealed")), "%s", resp.body)

	w.expectProblem(400, "invalid_request", "alg", "POST", "/admin/v1/keys/rotate", `{"alg":"none"}`)
}

func TestMemberRequestsReachTheCluster(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	status := w.expectJSON(200, "GET", "/admin/v1/cluster/status", "")
	for _, name := range []string{
		"node_id", "state", "leader_id", "term", "applied_index", "commit_index", "revocation_head", "feature_level", "healthy",
	} {
		_, ok := status[name]
		assert.True(t, ok, "%s is missing in %v", name, status)
	}

	item := w.expectJSON(200, "GET", "/admin/v1/cluster/members", "")["items"].([]any)[0].(map[string]any)
	for _, name := range []string{"id", "role", "suffrage", "state", "api_addr", "cluster_addr", "applied_index", "last_contact_ms"} {
		_, ok := item[name]
		assert.True(t, ok, "%s is missing in %v", name, item)
	}

	sum := w.expectJSON(200, "GET", "/admin/v1/cluster/checksum", "")
	index, want, err := w.fsm.Checksum()
	require.NoError(t, err)
	assert.Equal(t, float64(index), sum["applied_index"])
	assert.Equal(t, fmt.Sprintf("%x", want), sum["checksum"])

	for _, tt := range []struct {
		method, path, body, clusterCall string
		status                          int
	}{
		{"DELETE", "/members/n2", "", "remove n2", 204}, {"DELETE", "/members/n2?force=true", "", "force remove n2", 204},
		{"DELETE", "/members/n2?force=false", "", "remove n2", 204}, {"POST", "/members/n2/promote", "", "promote n2", 200},
		{"POST", "/transfer-leader", `{"id":"n2"}`, "transfer n2", 200}, {"POST", "/transfer-leader", "", "transfer ", 200},
		{"POST", "/reset-clock", "", "reset clock", 200},
		{"POST", "/gossip-keys/rotate", `{"pool":"gateways"}`, "gossip gateways", 200},
		{"POST", "/join-tokens", "", "join voter 10m0s", 201}, {"POST", "/join-tokens",
			`{"ttl":"1h","suffrage":"nonvoter"}`, "join nonvoter 1h0m0s", 201},
		{"POST", "/join-tokens", `{"ttl":90}`, "join voter 1m30s", 201}, {"POST", "/join-tokens", `{"ttl":"90"}`, "join voter 1m30s", 201},
		{"POST", "/members", `{"node_id":"n2"}`, "join voter 10m0s", 201},
	} {
		resp := w.call(tt.method, "/admin/v1/cluster"+tt.path, tt.body)
		clusterCall := w.nextClusterCall()
		assert.Equal(t, tt.status, resp.status, "%s %s %s: %s", tt.method, tt.path, tt.body, resp.body)
		assert.Equal(t, tt.clusterCall, clusterCall, "%s %s %s", tt.method, tt.path, tt.body)
	}

	w.expectJSON(200, "POST", "/admin/v1/cluster/gossip-keys/rotate", "")
	a, b := w.nextClusterCall(), w.nextClusterCall()
	assert.Equal(t, "gossip nodes", a, "both pools")
	assert.Equal(t, "gossip gateways", b, "both pools")

	token := w.expectJSON(201, "POST", "/admin/v1/cluster/members", `{"node_id":"n2","suffrage":"nonvoter"}`)
	assert.Equal(t, "krj1_token", token["token"])
	assert.Equal(t, "keyraft server --join 127.0.0.1:9763 --join-token krj1_token --node-id n2 --non-voter", token["command"])
	assert.GreaterOrEqual(t, token["expires_at"].(float64), float64(time.Now().Unix()))

	w.expectProblem(409, "exists", "node_id", "POST", "/admin/v1/cluster/members", `{"node_id":"n1"}`)
	refusal := w.call("POST", "/admin/v1/cluster/members", `{"node_id":"Node_2.a"}`)
	assert.Equal(t, 400, refusal.status)
	assert.Contains(t, string(refusal.body), "1 to 64 characters from a-z, 0-9 and hyphen")
	w.expectJSON(201, "POST", "/admin/v1/cluster/members", `{"node_id":"`+strings.Repeat("n-2", 21)+`z"}`)

	for body, field := range map[string]string{
		`{}`: "node_id", `{"node_id":"a b"}`: "node_id", `{"node_id":"` + strings.Repeat("n", 65) + `"}`: "node_id",
		`{"node_id":"n2","suffrage":"king"}`: "suffrage", `{"node_id":"n2","ttl":"0s"}`: "ttl",
	} {
		w.expectProblem(400, "invalid_request", field, "POST", "/admin/v1/cluster/members", body)
	}
	w.expectProblem(400, "invalid_request", "ttl", "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"25h"}`)
	w.expectProblem(400, "invalid_request", "force", "DELETE", "/admin/v1/cluster/members/n2?force=yes", "")
	w.expectProblem(400, "invalid_request", "pool", "POST", "/admin/v1/cluster/gossip-keys/rotate", `{"pool":"all"}`)
}

// TestMetricsEventsReportIncreases checks that each metrics event reports the increase since the previous event.
func TestMetricsEventsReportIncreases(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.call("GET", "/admin/v1/cluster/metrics?events=2", "")
	require.Equal(t, 200, resp.status, "%v", resp.header)
	require.Equal(t, "text/event-stream", resp.header.Get("Content-Type"))

	events := 0
	for line := range strings.Lines(string(resp.body)) {
		data, ok := strings.CutPrefix(line, "data: ")
		if !ok {
			continue
		}

		events++
		var f struct {
			Nodes    int                `json:"nodes"`
			Tokens   map[string]float64 `json:"tokens_per_second"`
			Requests float64            `json:"requests_per_second"`
			Refused  float64            `json:"refused_per_second"`
			P50      float64            `json:"token_p50_seconds"`
			P99      float64            `json:"token_p99_seconds"`
		}
		require.NoError(t, json.Unmarshal([]byte(data), &f))

		tokens := f.Tokens["client_credentials"]
		assert.Equal(t, 1, f.Nodes, data)
		assert.Positive(t, tokens)
		assert.GreaterOrEqual(t, f.Requests, 1.99*tokens)
		assert.LessOrEqual(t, f.Requests, 2.01*tokens)
		assert.Zero(t, f.Refused)
		assert.Equal(t, 0.001, f.P50)
		assert.GreaterOrEqual(t, f.P99, 0.0097)
		assert.LessOrEqual(t, f.P99, 0.0099)
	}
	assert.Equal(t, 2, events, "%s", resp.body)

	for _, input := range []string{"0", "61", "x"} {
		w.expectJSON(400, "GET", "/admin/v1/cluster/metrics?events="+input, "")
	}
}

func TestSnapshotIsSavedAndRestored(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 300 {
		w.mustApply(&command.Revoke{
			Tenant: "default", TargetKind: "client", Target: strings.Repeat("c", 400) + fmt.Sprint(i), ExpiresAt: time.Now().Unix() + 60,
		})
	}

	a := w.call("GET", "/admin/v1/cluster/snapshot", "")
	require.Equal(t, 200, a.status, "%v", a.header)
	require.Equal(t, "application/octet-stream", a.header.Get("Content-Type"))
	require.NotEmpty(t, a.body)

	header, _, err := fsm.InspectSnapshot(bytes.NewReader(a.body))
	require.NoError(t, err)
	assert.Equal(t, "test", header.Cluster)
	w.nextClusterCall()

	// Beyond the 64 KiB of other bodies.
	got := w.expectJSON(200, "POST", "/admin/v1/cluster/snapshot?foreign=true&exact=true", strings.Repeat("s", 1<<20), "Content-Type", "application/octet-stream")
	assert.Equal(t, 2.0, got["epoch"])
	assert.Equal(t, float64(1<<20), got["index"])
	assert.Equal(t, 9.0, got["revocation_head"])
	assert.Equal(t, "restore foreign exactly", w.nextClusterCall())

	w.expectJSON(200, "POST", "/admin/v1/cluster/snapshot", "x", "Content-Type", "application/octet-stream")
	assert.Equal(t, "restore", w.nextClusterCall())
	assert.Equal(t, 415, w.call("POST", "/admin/v1/cluster/snapshot", `{}`).status, "JSON")

	unavailable := fmt.Errorf("prove: %w", command.ErrUnavailable)
	w.clusterErr.Store(&unavailable)
	a = w.expectProblem(503, "temporarily_unavailable", "", "GET", "/admin/v1/cluster/snapshot", "")
	assert.NotEmpty(t, a.header.Get("Retry-After"), "no Retry-After")

	req, err := http.NewRequest("POST", "http://node/admin/v1/cluster/snapshot", io.MultiReader(strings.NewReader("half"), failingReader{}))
	require.NoError(t, err)
	req.Header.Set("Authorization", "Bearer "+adminToken)
	req.Header.Set("Content-Type", "application/octet-stream")
	if resp, err := w.http.Do(req); err == nil {
		_ = resp.Body.Close()
		assert.NotEqual(t, 2, resp.StatusCode/100, "an upload that broke off: %d", resp.StatusCode)
	}
}

type failingReader struct{}

func (failingReader) Read([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestSnapshotReaderGoesAway(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 200 {
		w.mustApply(&command.Revoke{
			Tenant: "default", TargetKind: "client", Target: strings.Repeat("c", 1000) + fmt.Sprint(i), ExpiresAt: time.Now().Unix() + 60,
		})
	}
	for range 6 { // more often than there are slots: each is given back
		req, err := http.NewRequest("GET", "http://node/admin/v1/cluster/snapshot", nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+adminToken)
		testwait.Until(t, "a free slot", func() bool {
			resp, err := w.http.Do(req)
			require.NoError(t, err)
			_, _ = resp.Body.Read(make([]byte, 10))
			_ = resp.Body.Close()
			return resp.StatusCode == 200
		})
	}
}

func TestTenantsAreListedAndRead(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	items := w.expectJSON(200, "GET", "/admin/v1/tenants", "")["items"].([]any)
	first := items[0].(map[string]any)
	require.Len(t, items, 2)
	assert.Equal(t, "acme", first["id"])
	assert.Equal(t, "ACME", first["display_name"])
	assert.Equal(t, true, first["enabled"])
	assert.Equal(t, issuer, w.expectJSON(200, "GET", "/admin/v1/tenants/default", "")["issuer"])
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/tenants/nobodys", "")
}
