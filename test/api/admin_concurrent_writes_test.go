package api

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// sendConcurrently sends two concurrent requests to each node and returns all responses.
func sendConcurrently(nodes []*Client, ask func(at *Client, i int) Response) []Response {
	answers := make([]Response, 2*len(nodes))
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i] = ask(nodes[i%len(nodes)], i) })
	}
	all.Wait()
	return answers
}

func sortedStatuses(answers []Response) (list []int) {
	for _, a := range answers {
		list = append(list, a.Status)
	}
	slices.Sort(list)
	return list
}

// TestConcurrentWritesOnThreeNodesApplyOnce sends concurrent requests to three nodes. Each object is created once, no
// update is lost, and single-use values work once.
func TestConcurrentWritesOnThreeNodesApplyOnce(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	o := nodes[0]
	o.Expect(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	app := "/devportal/v1/applications/" + o.Expect(201, "POST", "/devportal/v1/applications", `{"name":"Shop"}`).Field("id")

	for path, body := range map[string]string{
		"/admin/v1/clients": `{"client_id":"one"}`, "/admin/v1/users": `{"username":"one"}`,
		"/admin/v1/gateways": `{"name":"one"}`, "/admin/v1/roles": `{"name":"one"}`, "/admin/v1/groups": `{"name":"one"}`,
		"/admin/v1/scopes": `{"name":"one"}`, "/admin/v1/apis": `{"name":"one"}`, "/admin/v1/tenants": `{"id":"one"}`,
		"/admin/v1/trusted-issuers": `{"issuer":"https://one.example","jwks_uri":"https://one.example/jwks"}`,
		"/admin/v1/key-managers":    `{"name":"one","type":"oidc","issuer":"https://one.example","certificates":{"kind":"jwks","value":"https://one.example/jwks"}}`,
	} {
		got := sortedStatuses(sendConcurrently(nodes, func(at *Client, _ int) Response { return at.Send("POST", path, body) }))
		assert.Equal(t, []int{201, 409, 409, 409, 409, 409}, got, "POST %s at once", path)
	}
	// The names differ, but another unique value conflicts.
	got := sortedStatuses(sendConcurrently(nodes, func(at *Client, i int) Response {
		return at.Send("POST", "/admin/v1/key-managers", fmt.Sprintf(`{"name":"km%d","type":"oidc","issuer":"https://same.example","certificates":{"kind":"jwks","value":"https://same.example/jwks"}}`, i))
	}))
	assert.Equal(t, []int{201, 409, 409, 409, 409, 409}, got, "key managers of one issuer at once")

	// A request that arrives during the key manager call must retry.
	later := func(a Response) bool { return a.Field("code") == "in_progress" || a.Status == 202 }
	for _, path := range []string{
		"/admin/v1/clients", "/admin/v1/initial-access-tokens", "/admin/v1/tenants/acme/admin-tokens",
		"/admin/v1/admin-tokens", "/admin/v1/gateways", "/admin/v1/users", "/devportal/v1/applications", app + "/keys",
	} {
		body := map[string]string{
			"/admin/v1/gateways": `{"name":"keyed"}`, "/admin/v1/users": `{"username":"keyed"}`,
			"/devportal/v1/applications": `{"name":"keyed"}`, app + "/keys": `{"key_type":"PRODUCTION","grant_types":["client_credentials"]}`,
		}[path]
		if body == "" {
			body = "{}"
		}
		answers := sendConcurrently(nodes, func(at *Client, _ int) Response { return at.Send("POST", path, body, "Idempotency-Key", "same") })
		again := o.Send("POST", path, body, "Idempotency-Key", "same")
		for _, a := range answers {
			if !later(a) {
				assert.Equal(t, 201, a.Status, "POST %s under one key", path)
				assert.Equal(t, again.Body, a.Body, "POST %s under one key", path)
			}
		}
	}

	// A late retry does not return a revoked credential.
	adminToken := o.Send("POST", "/admin/v1/admin-tokens", `{"ttl":"1h"}`, "Idempotency-Key", "late")
	o.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+adminToken.Field("id"), nil)
	again := o.Send("POST", "/admin/v1/admin-tokens", `{"ttl":"1h"}`, "Idempotency-Key", "late")
	assert.Equal(t, 409, again.Status, "an admin token that was deleted, asked for again: %s", again.Body)
	assert.Empty(t, again.Field("token"), "an admin token that was deleted, asked for again")

	// A late retry repeats the original response and does not undo later changes.
	sandbox := func(body string) Response { return o.Send("POST", app+"/keys", body, "Idempotency-Key", "early") }
	const body = `{"key_type":"SANDBOX","grant_types":["client_credentials"]}`
	key := sandbox(body)
	o.Expect(200, "PUT", app+"/keys/"+key.Field("id"), `{"grant_types":["client_credentials"],"scopes":["later"]}`)
	again = sandbox(body)
	assert.Equal(t, key.Field("consumer_secret"), again.Field("consumer_secret"), "a key that was changed, asked for again: %d", again.Status)
	assert.Contains(t, again.Body, `"scopes":["later"]`, "a key that was changed, asked for again")
	other := sandbox(`{"key_type":"SANDBOX","grant_types":["client_credentials"],"scopes":["x"]}`)
	assert.Equal(t, 422, other.Status, "another key under the same Idempotency-Key: %s", other.Body)
	o.Expect(200, "POST", app+"/keys/"+key.Field("id")+"/regenerate-secret", nil)
	again = sandbox(body)
	assert.Equal(t, 409, again.Status, "a key whose secret was replaced, asked for again: %s", again.Body)
	assert.Empty(t, again.Field("consumer_secret"), "a key whose secret was replaced, asked for again")

	members := []string{"client_uri", "logo_uri", "policy_uri", "tos_uri", "software_id", "software_version"}
	answers := sendConcurrently(nodes, func(at *Client, i int) Response {
		return at.Send("PATCH", "/admin/v1/clients/one", `{"`+members[i]+`":"https://one.example"}`)
	})
	one := o.Expect(200, "GET", "/admin/v1/clients/one", nil)
	for i, name := range members {
		if (answers[i].Status == 200) != (one.Field(name) != "") {
			t.Errorf("PATCH of %s at once: %d, and then it is %q", name, answers[i].Status, one.Field(name))
		}
	}

	token := o.Expect(201, "POST", "/admin/v1/initial-access-tokens", `{"uses":1}`).Field("token")
	got = sortedStatuses(sendConcurrently(nodes, func(at *Client, _ int) Response {
		return at.As("Bearer "+token).Send("POST", "/oauth2/register", `{"redirect_uris":["https://one.example/cb"]}`)
	}))
	assert.Equal(t, []int{201, 401, 401, 401, 401, 401}, got, "one registration token at once")
	got = sortedStatuses(sendConcurrently(nodes, func(at *Client, _ int) Response { return at.Send("DELETE", "/admin/v1/clients/one", nil) }))
	assert.Equal(t, []int{204, 404, 404, 404, 404, 404}, got, "DELETE at once")
	for _, at := range nodes {
		w := at.Send("GET", "/admin/v1/clients?limit=1000", nil)
		assert.NotContains(t, w.Body, `"client_id":"one"`, "a deleted client is in the list of a node")
	}
}

// TestConcurrentPatchesDeleteAttributes checks that a retry applies the original patch to the new state.
func TestConcurrentPatchesDeleteAttributes(t *testing.T) {
	t.Parallel()
	o := adminOf(t, apitest.StartDev(t))
	app := "/devportal/v1/applications/" + o.Expect(201, "POST", "/devportal/v1/applications", `{"name":"Shop"}`).Field("id")
	for range 20 {
		o.Expect(200, "PATCH", app, `{"attributes":{"a0":"x","a1":"x"}}`)
		got := sortedStatuses(sendConcurrently([]*Client{o}, func(at *Client, i int) Response {
			return at.Send("PATCH", app, fmt.Sprintf(`{"attributes":{"a%d":null}}`, i))
		}))
		require.Nil(t, o.Expect(200, "GET", app, nil).JSON["attributes"], "%v", got)
	}
}
