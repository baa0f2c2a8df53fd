package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
)

const someKey = "0123456789abcdef"

func TestClientLifeCycle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.call("POST", "/admin/v1/clients", `{"client_id":"app","client_name":"The app","grant_types":["client_credentials"],"scope":"read write",
		"access_token_format":"opaque","access_token_lifetime":300,"access_token_signed_response_alg":"EdDSA","introspection":"any"}`)
	require.Equal(t, 201, resp.status, "%v %s", resp.header, resp.body)
	require.Equal(t, "/admin/v1/clients/app", resp.header.Get("Location"))
	require.NotEmpty(t, resp.header.Get("Etag"))
	assert.Contains(t, string(resp.body), `"client_secret":"`, "no secret in the answer that makes it")
	assert.Contains(t, string(resp.body), `"client_secret_expires_at":0`, "no secret in the answer that makes it")

	got := w.call("GET", "/admin/v1/clients/app", "")
	for _, want := range []string{`"client_id":"app"`, `"client_name":"The app"`, `"scope":"read write"`,
		`"access_token_format":"opaque"`, `"access_token_lifetime":300`,
		`"access_token_signed_response_alg":"EdDSA"`, `"introspection":"any"`, `"token_endpoint_auth_method":"client_secret_basic"`, `"enabled":true`} {
		assert.Contains(t, string(got.body), want)
	}
	assert.NotContains(t, string(got.body), "client_secret\"")
	assert.Equal(t, resp.header.Get("Etag"), got.header.Get("Etag"))

	patched := w.expectJSON(200, "PATCH", "/admin/v1/clients/app", `{"scope":"read","client_name":null,"enabled":false}`,
		"Content-Type", "application/merge-patch+json")
	assert.Equal(t, "read", patched["scope"], "patched")
	assert.Nil(t, patched["client_name"], "patched")
	assert.Equal(t, false, patched["enabled"], "patched")
	assert.Equal(t, 300.0, patched["access_token_lifetime"], "patched")
	assert.Nil(t, patched["client_secret"], "patched")

	put := w.expectJSON(200, "PUT", "/admin/v1/clients/app", `{"client_id":"app","scope":"write"}`)
	assert.Equal(t, "write", put["scope"], "put")
	assert.Nil(t, put["access_token_lifetime"], "put")
	assert.Equal(t, false, put["enabled"], "put")

	lived := w.expectJSON(200, "PATCH", "/admin/v1/clients/app", `{"access_token_lifetime":"10m","refresh_token_lifetime":"24h"}`)
	assert.Equal(t, 600.0, lived["access_token_lifetime"], "lives as Go writes them")
	assert.Equal(t, 86400.0, lived["refresh_token_lifetime"], "lives as Go writes them")

	graced := w.expectJSON(200, "PATCH", "/admin/v1/clients/app", `{"refresh_grace":0,"user_access_token_lifetime":900}`)
	grace, ok := graced["refresh_grace"]
	require.True(t, ok, "no grace is not the default")
	assert.Equal(t, 0.0, grace, "no grace is not the default")
	assert.Equal(t, 900.0, graced["user_access_token_lifetime"], "no grace is not the default")
	assert.Equal(t, 86400.0, graced["refresh_token_lifetime"], "no grace is not the default")

	graced = w.expectJSON(200, "PATCH", "/admin/v1/clients/app", `{"refresh_grace":null}`)
	grace, ok = graced["refresh_grace"]
	assert.False(t, ok, "null is the default, not %v", grace)

	w.expectProblem(400, "invalid_client_metadata", "refresh_grace", "PATCH", "/admin/v1/clients/app", `{"refresh_grace":-1}`)
	w.expectProblem(400, "invalid_client_metadata", "jwks_uri", "PATCH", "/admin/v1/clients/app", `{"jwks_uri":"http://app.example/jwks"}`)
	w.expectProblem(400, "invalid_client_metadata", "access_token_lifetime", "PATCH", "/admin/v1/clients/app", `{"access_token_lifetime":"soon"}`)
	w.expectProblem(400, "invalid_client_metadata", "client_id", "PUT", "/admin/v1/clients/app", `{"client_id":"other"}`)
	w.expectProblem(400, "invalid_client_metadata", "access_token_format", "PATCH", "/admin/v1/clients/app", `{"access_token_format":"xml"}`)
	w.expectProblem(409, "exists", "client_id", "POST", "/admin/v1/clients", `{"client_id":"app"}`)

	resp = w.call("DELETE", "/admin/v1/clients/app", "")
	assert.Equal(t, 204, resp.status, "delete: %s", resp.body)
	assert.Empty(t, resp.body, "delete")
	for _, call := range [][3]string{{"GET", "", ""}, {"PUT", "", `{}`}, {"PATCH", "", `{}`}, {"DELETE", "", ""}, {"POST", "/secret", ""}} {
		w.expectProblem(404, "not_found", "", call[0], "/admin/v1/clients/app"+call[1], call[2])
	}
}

// TestAPatchGrantsNothing checks that a client without grant types still has none, and gets no token, after
// an unrelated patch.
func TestAPatchGrantsNothing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"idle","grant_types":[]}`)
	patched := w.expectJSON(200, "PATCH", "/admin/v1/clients/idle", `{"client_name":"Idle"}`)
	for what, client := range map[string]map[string]any{"made": resp, "patched": patched} {
		assert.Equal(t, []any{}, client["grant_types"], what)
	}
	reset := w.expectJSON(200, "PATCH", "/admin/v1/clients/idle", `{"grant_types":null}`)
	assert.Equal(t, []any{"client_credentials"}, reset["grant_types"], "null restores the default")
}

func TestIntrospectionSettingSurvivesOtherChanges(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"api"}`)
	assert.Equal(t, "own", resp["introspection"], "the default")
	for _, value := range []string{"any", "audience", "own"} {
		got := w.expectJSON(200, "PATCH", "/admin/v1/clients/api", `{"introspection":"`+value+`"}`)
		assert.Equal(t, value, got["introspection"], value)
		got = w.expectJSON(200, "PATCH", "/admin/v1/clients/api", `{"client_name":"x"}`)
		assert.Equal(t, value, got["introspection"], "%s after another change", value)
	}
	w.expectProblem(400, "invalid_client_metadata", "introspection", "PATCH", "/admin/v1/clients/api", `{"introspection":"all"}`)
}

func TestRotateSecretKeepsTheOneBefore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)["client_secret"].(string)
	second := w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", "")["client_secret"].(string)
	third := w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", `{"keep":"10m"}`)["client_secret"].(string)
	c := w.fsm.View().Client("default", "app")
	require.Len(t, c.GetSecrets(), 2)
	assert.NotZero(t, c.GetSecrets()[1].GetExpiresAt())
	assert.NotEqual(t, second, first)
	assert.NotEqual(t, third, second)
	w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", `{"keep":600}`)
	for _, none := range []string{`0`, `"0"`, `"0s"`} { // a leaked secret can be invalidated immediately
		w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", `{"keep":`+none+`}`)
		c := w.fsm.View().Client("default", "app")
		assert.Len(t, c.GetSecrets(), 1, "keep %s", none)
		w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", "")
	}
	for _, keep := range []string{`"soon"`, `-1`, `null`, `1e9`, `"-5m"`, `{}`, `99999999999`} {
		w.expectProblem(400, "invalid_request", "keep", "POST", "/admin/v1/clients/app/secret", `{"keep":`+keep+`}`)
	}
}

// TestConcurrentClientUpdatesAreNotLost checks that a stale ETag gives 412, and that an update without an ETag is
// recomputed after a concurrent change.
func TestConcurrentClientUpdatesAreNotLost(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	tag := w.call("POST", "/admin/v1/clients", `{"client_id":"app","scope":"a"}`).header.Get("Etag")
	w.expectJSON(200, "PATCH", "/admin/v1/clients/app", `{"scope":"b"}`, "If-Match", tag)

	for _, call := range [][3]string{{"PUT", "", `{}`}, {"PATCH", "", `{"scope":"c"}`}, {"DELETE", "", ""}, {"POST", "/secret", ""}} {
		w.expectProblem(412, "precondition_failed", "If-Match", call[0], "/admin/v1/clients/app"+call[1], call[2], "If-Match", tag)
		w.expectProblem(412, "precondition_failed", "If-Match", call[0], "/admin/v1/clients/app"+call[1],
			call[2], "If-Match", "W/"+w.call("GET", "/admin/v1/clients/app", "").header.Get("Etag"))
		w.expectProblem(400, "invalid_request", "If-Match", call[0], "/admin/v1/clients/app"+call[1], call[2], "If-Match", "17")
	}

	other := func(command.Command) { // a concurrent update commits first
		c := w.fsm.View().Client("default", "app")
		w.mustApply(&command.PutClient{Client: cloneWithName(c, "theirs"), Expect: c.GetGeneration()})
	}
	w.mu.Lock()
	w.before = other
	w.mu.Unlock()

	got := w.expectJSON(200, "PATCH", "/admin/v1/clients/app", `{"scope":"mine"}`)
	assert.Equal(t, "mine", got["scope"], "one of two changes at the same moment is lost")
	assert.Equal(t, "theirs", got["client_name"], "one of two changes at the same moment is lost")

	current := w.call("GET", "/admin/v1/clients/app", "").header.Get("Etag")
	w.mu.Lock()
	w.before = other
	w.mu.Unlock()
	w.expectProblem(412, "precondition_failed", "If-Match", "PUT", "/admin/v1/clients/app", `{}`, "If-Match", current)

	resp := w.call("PUT", "/admin/v1/clients/app", `{}`, "If-Match", "*")
	assert.Equal(t, 200, resp.status, "If-Match: %s", resp.body)
	resp = w.call("PUT", "/admin/v1/clients/app", `{}`, "If-Match", `"1", `+w.call("GET", "/admin/v1/clients/app", "").header.Get("Etag"))
	assert.Equal(t, 200, resp.status, "a list of tags: %s", resp.body)
}

// TestRetryIgnoresTheETagThatItChanged checks that a retry gets the stored response, including the secret, although
// its first attempt changed the ETag. A change that was never applied is still rejected.
func TestRetryIgnoresTheETagThatItChanged(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	first := w.call("GET", "/admin/v1/clients/app", "").header.Get("Etag")
	for _, call := range [][3]string{
		{"POST", "/secret", ""}, {"PUT", "", `{"client_name":"a"}`}, {"PATCH", "", `{"client_name":"b"}`}, {"DELETE", "", ""},
	} {
		current := w.call("GET", "/admin/v1/clients/app", "").header.Get("Etag")
		headers := []string{"If-Match", current, "Idempotency-Key", someKey + call[0]}
		firstResp := w.call(call[0], "/admin/v1/clients/app"+call[1], call[2], headers...)
		retryResp := w.call(call[0], "/admin/v1/clients/app"+call[1], call[2], headers...)
		assert.Less(t, firstResp.status, 300, "%s: %s", call[0], firstResp.body)
		assert.Equal(t, firstResp.status, retryResp.status, call[0])
		assert.Equal(t, string(firstResp.body), string(retryResp.body), call[0])
		if call[0] != "DELETE" {
			w.expectProblem(412, "precondition_failed", "If-Match", call[0], "/admin/v1/clients/app"+call[1],
				call[2], "If-Match", first, "Idempotency-Key", someKey+"late"+call[0])
		}
	}
}

// TestRetryGetsTheFirstResponse checks that a repeated request creates one object and gets the same response, including
// the secret.
func TestRetryGetsTheFirstResponse(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, call := range []struct {
		path, body string
		status     int
	}{
		{"/admin/v1/clients", `{"client_name":"orders"}`, 201},
		{"/admin/v1/gateways", `{"name":"edge"}`, 201},
	} {
		first := w.call("POST", call.path, call.body, "Idempotency-Key", someKey)
		secondResp := w.call("POST", call.path, call.body, "Idempotency-Key", someKey)
		assert.Equal(t, call.status, first.status, "%s: %s %s", call.path, first.body, secondResp.body)
		assert.Equal(t, string(secondResp.body), string(first.body), call.path)
		assert.Equal(t, first.status, secondResp.status, "%s: %s %s", call.path, first.body, secondResp.body)

		w.expectProblem(422, "idempotency_key_reused", "Idempotency-Key", "POST", call.path,
			strings.Replace(call.body, `"name":"`, `"name":"x`, 1)+" ", "Idempotency-Key", someKey)
		other := w.call("POST", call.path, strings.Replace(call.body, "edge", "edge2", 1), "Idempotency-Key", someKey+"2")
		assert.Equal(t, call.status, other.status, "%s under another key: %s", call.path, other.body)
		assert.NotEqual(t, string(first.body), string(other.body), "%s under another key", call.path)
	}

	assert.Equal(t, 2, len(w.fsm.View().ListClients("default", "", 100)))

	acme := w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_name":"orders"}`, "Idempotency-Key", someKey)
	here := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_name":"orders"}`, "Idempotency-Key", someKey)
	assert.NotEqual(t, here["client_id"], acme["client_id"], "the same key in two tenants made the same secret")
	assert.NotEqual(t, here["client_secret"], acme["client_secret"], "the same key in two tenants made the same secret")

	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)
	item := w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", "", "Idempotency-Key", someKey)
	retryResp := w.expectJSON(200, "POST", "/admin/v1/clients/app/secret", "", "Idempotency-Key", someKey)
	assert.Equal(t, retryResp["client_secret"], item["client_secret"], "rotation again")
	assert.NotNil(t, item["client_secret"], "rotation again")

	for range 2 {
		resp := w.call("DELETE", "/admin/v1/clients/app", "", "Idempotency-Key", someKey)
		assert.Equal(t, 204, resp.status, "delete: %s", resp.body)
	}

	w.call("DELETE", "/admin/v1/gateways/edge", "")
	w.expectProblem(409, "gone", "Idempotency-Key", "POST", "/admin/v1/gateways", `{"name":"edge"}`, "Idempotency-Key", someKey)
}

func TestSecretsAreNotStored(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	secret := w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"app"}`)["client_secret"].(string)
	credential := w.expectJSON(201, "POST", "/admin/v1/gateways", `{"name":"edge"}`)["credential"].(string)
	s, err := w.fsm.Snapshot(time.Now().UnixMilli())
	require.NoError(t, err)
	defer s.Release()
	var out strings.Builder
	_, err = s.WriteTo(&out)
	require.NoError(t, err)
	for _, hidden := range []string{secret, credential, adminToken} {
		assert.NotContains(t, out.String(), hidden, "a secret lies in the state")
	}
}
