package integration

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/adminapi"
)

func cloneWithName(c *state.Client, name string) *state.Client {
	next := proto.CloneOf(c)
	next.Name = name
	return next
}

func TestRevocationEndsTheTargetsTokens(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app","application":"shop"}`)
	carol := ""
	for _, name := range []string{"alice", "bob", "carol"} {
		carol = w.mustCreateUser(`{"username":"` + name + `"}`)
	}
	token := w.mintClientToken("default", "app", "read", "api")
	for _, body := range []string{
		`{"token":"` + token + `"}`, `{"client_id":"app"}`, `{"subject":"alice"}`, `{"application":"shop"}`,
		`{"root":"r1"}`, `{"subject":"bob","issued_before":1700000000}`,
	} {
		got := w.expectJSON(200, "POST", "/admin/v1/revocations", body)
		assert.Equal(t, float64(w.fsm.View().Head()), got["seq"], "%.40s", body)
		assert.Equal(t, got["seq"], got["head"], "%.40s", body)
		assert.Nil(t, got["receipt"], "%.40s", body)
		assert.Nil(t, got["complete"], "%.40s", body)
	}
	_, revoked := w.fsm.View().IsRevoked("default", "", "client", "app", 0, 0)
	assert.True(t, revoked, "the client's tokens are not revoked")
	// A future moment is clamped to now.
	w.expectJSON(200, "POST", "/admin/v1/revocations", fmt.Sprintf(`{"subject":"carol","issued_before":%d}`, time.Now().Unix()+1_000_000))
	_, revoked = w.fsm.View().IsRevoked("default", "", "subject", carol, 0, time.Now().Unix()+60)
	assert.False(t, revoked, "what will be issued in a minute is revoked already")
}

// TestInvalidRevocationsWriteNothing checks that invalid revocation requests write nothing.
func TestInvalidRevocationsWriteNothing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	active := w.createSigningKey("")["kid"].(string)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"theirs"}`)
	w.createSigningKey("/t/acme")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	otherToken := w.mintClientToken("acme", "theirs", "read", "api")
	head := w.fsm.View().Head()

	for _, tt := range []struct {
		name, body string
		status     int
		field      string
	}{
		{"two targets", `{"client_id":"app","subject":"alice"}`, 400, ""},
		{"none", `{}`, 400, ""},
		{"an empty subject", `{"subject":""}`, 400, ""},
		{"issued_before as a string", `{"subject":"alice","issued_before":"1700000000"}`, 400, "issued_before"},
		{"issued_before negative", `{"subject":"alice","issued_before":-1}`, 400, "issued_before"},
		{"issued_before beyond 2^53", fmt.Sprintf(`{"subject":"alice","issued_before":%d}`, int64(math.MaxInt64)), 400, "issued_before"},
		{"a client of another tenant", `{"client_id":"theirs"}`, 404, "client_id"},
		{"a token of another tenant", `{"token":"` + otherToken + `"}`, 400, "token"},
		{"a token that is none", `{"token":"abc"}`, 400, "token"},
		{"the key that signs, up to a moment", `{"key_id":"` + active + `","issued_before":1700000000}`, 400, "issued_before"},
		{"a key that is not there", `{"key_id":"nobodys"}`, 404, "key_id"},
		{"an endless subject", `{"subject":"` + strings.Repeat("a", 2000) + `"}`, 400, "subject"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w.expectProblem(tt.status, "", tt.field, "POST", "/admin/v1/revocations", tt.body)
		})
	}

	w.expectProblem(400, "invalid_request", "wait", "POST", "/admin/v1/revocations?wait=nodes", `{"subject":"alice"}`)
	w.expectProblem(400, "invalid_request", "timeout", "POST", "/admin/v1/revocations?wait=gateways&timeout=soon", `{"subject":"alice"}`)
	assert.Equal(t, head, w.fsm.View().Head(), "something was written")
	w.expectProblem(404, "not_found", "subject", "POST", "/admin/v1/revocations", `{"subject":"*"}`) // exact match alone
}

// TestRevokingTheActiveKeyActivatesItsSuccessor checks that revoking the active signing key activates its successor
// in the same call and invalidates the old key's tokens.
func TestRevokingTheActiveKeyActivatesItsSuccessor(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	leaked := w.createSigningKey("")["kid"].(string)
	got := w.expectJSON(200, "POST", "/admin/v1/revocations", `{"key_id":"`+leaked+`"}`)
	v := w.fsm.View()
	seq, revoked := v.IsRevoked("default", "", "key", leaked, 0, 0)
	require.True(t, revoked, "%d", seq)
	assert.LessOrEqual(t, float64(seq), got["seq"].(float64))
	assert.NotEqual(t, leaked, w.createSigningKey("")["kid"].(string), "the leaked key signs on")
}

func TestRevocationResponseHoldsTheReceipt(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/users", `{"username":"alice"}`)
	w.mustCreateUser(`{"username":"alice"}`)

	var asked adminapi.Revocation
	var timeout time.Duration
	lines, complete := []adminapi.Confirmation{
		{Gateway: "g1", Instance: "i1", Head: 9, MS: 12, OK: true}, {Gateway: "g2", Head: 3, MS: -1}, {Instance: "dev", Head: 9, OK: true},
	}, false
	w.receipt = func(r adminapi.Revocation, d time.Duration) ([]adminapi.Confirmation, bool) {
		asked, timeout = r, d
		return lines, complete
	}

	got := w.expectJSON(200, "POST", "/t/acme/admin/v1/revocations?wait=gateways&timeout=7s", `{"subject":"alice"}`)
	receipt := got["receipt"].([]any)
	require.Equal(t, false, got["complete"])
	require.Len(t, receipt, 3)

	first, second, third := receipt[0].(map[string]any), receipt[1].(map[string]any), receipt[2].(map[string]any)
	assert.Equal(t, "g1", first["gateway"])
	assert.Equal(t, 9.0, first["head"])
	assert.Equal(t, 12.0, first["ms"])
	assert.Equal(t, true, first["ok"])
	assert.Equal(t, false, second["ok"])
	assert.Nil(t, second["ms"])
	assert.Equal(t, "dev", third["gateway"])
	assert.Equal(t, 0.0, third["ms"])

	assert.Equal(t, "acme", asked.Tenant)
	assert.Equal(t, got["seq"], float64(asked.Seq))
	assert.EqualValues(t, 1, asked.Epoch)
	assert.Equal(t, 7*time.Second, timeout)
	assert.False(t, asked.At.IsZero())

	lines, complete = nil, true
	got = w.expectJSON(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=1h", `{"subject":"alice"}`)
	r, ok := got["receipt"].([]any)
	require.True(t, ok, "without gateways")
	assert.Empty(t, r, "without gateways")
	assert.Equal(t, true, got["complete"], "without gateways")
	assert.Equal(t, time.Minute, timeout, "without gateways")

	w.expectJSON(200, "POST", "/admin/v1/revocations?wait=gateways", `{"subject":"alice"}`)
	assert.Equal(t, 5*time.Second, timeout)
}

func TestExplainGivesTheReasonForAVerdict(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	good := w.mintClientToken("default", "app", "read", issuer)
	explain := func(token, api string) map[string]any {
		t.Helper()
		return w.expectJSON(200, "POST", "/admin/v1/explain", fmt.Sprintf(`{"token":%q,"api":%q}`, token, api))
	}

	got := explain(good, "")
	assert.Equal(t, true, got["accepted"])
	assert.Equal(t, "resident", got["key_manager"])
	assert.Equal(t, "", got["reason"])
	assert.Equal(t, "issuer", got["rule"])
	assert.Equal(t, float64(w.fsm.View().Index()), got["applied_index"])

	forged := good[:len(good)-8] + "AAAAAAAA"
	for _, tt := range []struct{ name, token, api, reason, rule string }{
		{"no token of anybody", "nonsense", "", "malformed", "form"},
		{"a forged signature", forged, "", "bad_signature", "signature"},
		{"an API that is not registered", good, "orders", "unknown_api", "api"},
		{"an opaque token that is unknown", "kr1_" + strings.Repeat("A", 59), "", "inactive", "introspection"},
	} {
		got := explain(tt.token, tt.api)
		assert.Equal(t, false, got["accepted"], tt.name)
		assert.Equal(t, tt.reason, got["reason"], tt.name)
		assert.Equal(t, tt.rule, got["rule"], tt.name)
	}

	got = w.expectJSON(200, "POST", "/t/acme/admin/v1/explain", `{"token":"`+good+`"}`)
	assert.Equal(t, "unknown_issuer", got["reason"], "asked of another tenant")
	assert.Equal(t, "", got["key_manager"], "asked of another tenant")
	assert.True(t, strings.HasSuffix(got["detail"].(string), "the tenant default; repeat the request there"), "asked of another tenant: %v", got)

	seq := w.expectJSON(200, "POST", "/admin/v1/revocations", `{"client_id":"app"}`)["seq"]
	got = explain(good, "")
	assert.Equal(t, "revoked", got["reason"], "revoked")
	assert.Equal(t, "revocation", got["rule"], "revoked")
	assert.True(t, strings.HasSuffix(got["detail"].(string), "the client was revoked"), "revoked: %v", got)
	assert.Equal(t, seq, got["seq"], "revoked")

	got = explain(w.mintClientToken("default", "app", "read", issuer), "")
	assert.Equal(t, true, got["accepted"], "minted after the revocation")

	w.expectJSON(200, "POST", "/admin/v1/keys/rotate", `{"emergency":true}`)
	got = explain(good, "")
	assert.Equal(t, "revoked", got["reason"], "of a revoked key")
	assert.Equal(t, "signing_key", got["rule"], "of a revoked key")

	w.expectProblem(400, "invalid_request", "token", "POST", "/admin/v1/explain", `{"token":""}`)
}
