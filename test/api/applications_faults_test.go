package api

import (
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// oktaClientIDs returns the Okta clients that were created for an application.
func oktaClientIDs(o *testokta.Organisation, name string) (ids []string) {
	for _, c := range o.Clients.All() {
		if strings.HasPrefix(c["client_name"].(string), name+"_") {
			ids = append(ids, c["client_id"].(string))
		}
	}
	return ids
}

// TestKeyManagerFaultIsReportedAndRetried injects key manager faults. The response must name the key manager, and
// the key must show the failed step. Other key managers keep working, and a retry creates exactly one client.
func TestKeyManagerFaultIsReportedAndRetried(t *testing.T) {
	t.Parallel()

	d := adminOf(t, apitest.StartDev(t))
	for _, tt := range []struct {
		name   string
		fault  http.Handler
		status int
		code   string
	}{
		{"fails", contract.StatusHandler(http.StatusInternalServerError), 502, "key_manager_unreachable"},
		{"breaks", contract.AbortHandler(), 502, "key_manager_unreachable"},
		{"mumbles", contract.JSONHandler(`[{"client_id": `), 502, "key_manager_failed"},
		{"endless", contract.EndlessHandler(), 502, "key_manager_failed"},
		{"elsewhere", http.RedirectHandler("http://0.0.0.0:0/", http.StatusTemporaryRedirect), 502, "key_manager_failed"},
		{"throttles", contract.ThrottleHandler("3600"), 503, "key_manager_busy"},
		{"forbids", contract.StatusHandler(http.StatusForbidden), 502, "key_manager_failed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			d := NewClient(t, d.BaseURL, d.Auth)
			other := testokta.Start(t)
			road := contract.NewProxy(t, other.URL)
			d.addOkta(tt.name, road.URL)
			app := d.createApp(tt.name)

			road.InterceptAll(tt.fault)
			refusal := d.expectJSON(tt.status, "POST", app+"/keys", keyRequest(tt.name, "PRODUCTION"))
			assert.Equal(t, tt.code, text(refusal, "code"), "the answer: %v", refusal)
			assert.Contains(t, text(refusal, "detail"), `"`+tt.name+`"`, "the answer")
			assert.Equal(t, tt.name, text(refusal, "key_manager"), "the answer")
			assert.Equal(t, "register", text(refusal, "step"), "the answer")
			if tt.name == "throttles" && refusal["retry_after"] != 3600.0 {
				t.Errorf("when to come again: %v", refusal)
			}

			k := d.expectJSON(200, "GET", app+"/keys/"+text(refusal, "id"), nil)
			assert.Equal(t, "failed", text(k, "state"), "the key: %v", k)
			assert.Equal(t, "register", text(k, "step"), "the key")
			assert.Contains(t, text(k, "error"), tt.name, "the key")
			d.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))

			road.ForwardAll()
			k = d.expectJSON(201, "POST", app+"/keys", keyRequest(tt.name, "PRODUCTION"))
			assert.Equal(t, text(refusal, "id"), text(k, "id"), "asked again: %v", k)
			assert.True(t, keyWorks(t, road.URL+"/oauth2/default/v1/token", k), "asked again: %v", k)
			assert.Len(t, oktaClientIDs(other, tt.name), 1, "asked again")
		})
	}
}

// TestLostResponseCreatesNoDuplicateClient checks that a retry creates no duplicate if the key manager created the
// client but its response was lost.
func TestLostResponseCreatesNoDuplicateClient(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	d.addOkta("corp", road.URL)
	app := d.createApp("Orders")
	const creation = 2 // after the search for the name
	if reached := road.DropResponse(creation); true {
		d.expectJSON(502, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
		require.True(t, reached(), "nothing was lost")
		require.Len(t, oktaClientIDs(other, "Orders"), 1, "nothing was lost")
	}
	road.ForwardAll()
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	clientIDs := oktaClientIDs(other, "Orders")
	require.Len(t, clientIDs, 1, "%v", k)
	assert.Equal(t, text(k, "consumer_key"), clientIDs[0])
	assert.True(t, keyWorks(t, road.URL+"/oauth2/default/v1/token", k), "%v", k)

	// Cleaning up the incomplete key leaves nothing on either side.
	road.DropResponse(creation)
	half := d.expectJSON(502, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	road.ForwardAll()
	one := app + "/keys/" + text(half, "id")
	d.expectJSON(409, "POST", one+"/regenerate-secret", nil)
	d.expectJSON(204, "POST", one+"/clean-up", nil)
	d.expectJSON(404, "POST", one+"/clean-up", nil)
	clientIDs = oktaClientIDs(other, "Orders")
	assert.Len(t, clientIDs, 1, "after cleaning up the third party has %v", clientIDs)
}

// TestConcurrentKeyRequestsCreateOneClient checks that concurrent requests create one client, and only one of them gets the
// secret.
func TestConcurrentKeyRequestsCreateOneClient(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	const developers = 12
	answers := make(chan map[string]any, developers)
	for range developers {
		go func() {
			status, answer := d.sendJSON("POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
			if status != 201 && status != 202 && status != 409 {
				t.Errorf("%d %v", status, answer)
			}
			answers <- answer
		}()
	}
	secrets := 0
	for range developers {
		if k := <-answers; k["consumer_secret"] != nil {
			secrets++
			assert.True(t, keyWorks(t, other.URL+"/oauth2/default/v1/token", k), "a secret that is none: %v", k)
		}
	}
	clientIDs := oktaClientIDs(other, "Orders")
	assert.Equal(t, 1, secrets)
	assert.Len(t, clientIDs, 1)
}

// TestRemoteClientMatchesKeyAfterConcurrentUpdates checks that the remote client matches the key after concurrent updates.
func TestRemoteClientMatchesKeyAfterConcurrentUpdates(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	one := app + "/keys/" + text(k, "id")
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			body := map[string]any{
				"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://app.example/" + strconv.Itoa(i)},
			}
			if status, answer := d.sendJSON("PUT", one, body); status != 200 && status != 202 && status != 409 {
				t.Errorf("%d %v", status, answer)
			}
		})
	}
	all.Wait()
	d.awaitPendingChanges(0)
	record := d.expectJSON(200, "GET", one, nil)
	remoteClient, _ := other.Clients.Get(text(k, "consumer_key"))
	assert.Equal(t, "created", text(record, "state"))
	assert.Equal(t, apitest.ToJSON(remoteClient["redirect_uris"]), apitest.ToJSON(record["redirect_uris"]))
	assert.NotEqual(t, "[]", apitest.ToJSON(record["redirect_uris"]))
}

// TestSlowKeyCreationContinuesInBackground checks that a request returns while slow work continues in the background.
// Only the first response after completion contains the secret.
func TestSlowKeyCreationContinuesInBackground(t *testing.T) {
	t.Parallel()

	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	d.addOkta("corp", road.URL)

	app, let := d.createApp("Orders"), make(chan struct{})
	road.Set(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if r.Method == http.MethodPost {
			select {
			case <-let:
			case <-t.Context().Done():
			}
		}
		pass.ServeHTTP(w, r)
	})

	start := time.Now()
	answers := make(chan map[string]any, 1)
	go func() {
		_, answer := d.sendJSON("POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
		answers <- answer
	}()
	eventually(t, func() bool {
		return len(d.expectJSON(200, "GET", app+"/keys", nil)["items"].([]any)) == 1
	}, func() string { return "the key, while it is made" })

	again := d.expectJSON(202, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	one := app + "/keys/" + text(again, "id")
	assert.Equal(t, "pending", text(again, "state"), "asked again meanwhile")
	assert.Nil(t, again["consumer_secret"], "asked again meanwhile")
	d.expectJSON(409, "DELETE", one, nil)
	d.expectJSON(409, "POST", one+"/clean-up", nil)
	d.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))

	close(let)
	first := <-answers
	t.Logf("answered after %s", time.Since(start))
	assert.Equal(t, "created", text(first, "state"), "the first answer: %v", first)
	assert.True(t, keyWorks(t, road.URL+"/oauth2/default/v1/token", first), "the first answer: %v", first)
	d.expectJSON(409, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
}

// TestRemoteClientIsDeletedAfterAnOutage checks that a key is deleted immediately while its key manager is down. The
// remote client is deleted when the key manager recovers.
func TestRemoteClientIsDeletedAfterAnOutage(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	d.addOkta("corp", road.URL)
	app := d.createApp("Orders")
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	sandbox := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	road.InterceptAll(contract.StatusHandler(http.StatusBadGateway))

	d.expectJSON(502, "PUT", app+"/keys/"+text(sandbox, "id"),
		map[string]any{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://app.example/new"}})
	d.expectJSON(409, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	d.expectJSON(409, "POST", app+"/keys/"+text(sandbox, "id")+"/clean-up", nil)
	left := d.expectJSON(202, "DELETE", app+"/keys/"+text(k, "id"), nil)
	assert.Equal(t, "corp", text(left, "key_manager"), "what is left: %v", left)
	assert.Equal(t, text(k, "consumer_key"), text(left, "consumer_key"), "what is left")
	d.expectJSON(404, "GET", app+"/keys/"+text(k, "id"), nil)
	owed := d.awaitPendingChanges(1)
	assert.Equal(t, "corp", owed[0].(map[string]any)["key_manager"], "owed")
	road.ForwardAll()
	d.awaitPendingChanges(0)
	clientIDs := oktaClientIDs(other, "Orders")
	require.Len(t, clientIDs, 1)
	assert.Equal(t, text(sandbox, "consumer_key"), clientIDs[0])
	c, _ := other.Clients.Get(text(sandbox, "consumer_key"))
	assert.NotContains(t, apitest.ToJSON(c["redirect_uris"]), "/new", "a failed update is not repeated")
	k = d.expectJSON(200, "GET", app+"/keys/"+text(sandbox, "id"), nil)
	assert.Equal(t, "created", text(k, "state"), "the key after its failed update")
	assert.Nil(t, k["error"], "the key after its failed update")
}

func TestAKeyHasAPredictableClientIDBeforeItsClientExists(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	d, other := adminOf(t, node), httptest.NewServer(contract.AbortHandler())
	t.Cleanup(other.Close)
	realm := other.URL + "/realms/corp"
	d.expectJSON(201, "POST", "/admin/v1/key-managers", object{
		"name": "corp", "type": "keycloak", "issuer": realm, "connection": object{"client_id": "keyraft", "client_secret": "s3cret"},
		"endpoints": object{"token": realm + "/token", "jwks": realm + "/certs"},
	})
	app := d.createApp("Orders")
	refusal := d.expectJSON(502, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	key, err := node.LocalView().ApplicationKey("default", path.Base(app), text(refusal, "id"))
	require.NoError(t, err)
	require.NotNil(t, key)
	assert.Equal(t, oidc.StableID(key.GetClientName()), key.GetConsumerKey())
}

func TestARepeatedIdempotencyKeyCancelsNoDeletion(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	d.addOkta("corp", road.URL)
	app := d.createApp("Orders")
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"), "Idempotency-Key", "fixed")
	road.InterceptAll(contract.StatusHandler(http.StatusBadGateway))
	d.expectJSON(202, "DELETE", app+"/keys/"+text(k, "id"), nil)
	next := d.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"), "Idempotency-Key", "fixed")
	assert.NotEqual(t, text(k, "id"), text(next, "id"))
	road.ForwardAll()
	d.awaitPendingChanges(0)
	assert.Empty(t, oktaClientIDs(other, "Orders"))
}

// TestADeletedTenantLeavesNoClients checks that deleting a tenant deletes its remote clients. The deletion
// waits for an unavailable key manager until an operator abandons the wait. The audit log then lists the
// remaining clients.
func TestADeletedTenantLeavesNoClients(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	for _, tenant := range []string{"patient", "abandoned"} {
		tenantAdmin := d.createTenant(tenant)
		tenantAdmin.addOkta("corp", road.URL)
		for _, kind := range []string{"PRODUCTION", "SANDBOX"} {
			tenantAdmin.expectJSON(201, "POST", tenantAdmin.createApp(tenant)+"/keys", keyRequest("corp", kind))
		}
	}
	road.InterceptAll(contract.StatusHandler(http.StatusBadGateway))
	var last map[string]any
	deletion := func(tenant string) map[string]any {
		last = d.expectJSON(200, "GET", "/admin/v1/tenants/"+tenant, nil)["deletion"].(map[string]any)
		return last
	}
	isDeleted := func(tenant string) func() bool {
		return func() bool {
			status, answer := d.sendJSON("GET", "/admin/v1/tenants/"+tenant, nil)
			last = answer
			return status == 404
		}
	}
	lastJSON := func() string { return apitest.ToJSON(last) }
	for _, tenant := range []string{"patient", "abandoned"} {
		d.expectJSON(202, "DELETE", "/admin/v1/tenants/"+tenant+"?force=true", nil)
		eventually(t, func() bool {
			now := deletion(tenant)
			return now["pending_deletions"] == 2.0 && strings.Contains(apitest.ToJSON(now["pending_changes"]), `"error":`) &&
				apitest.ToJSON(now["remaining"]) == `{"key_managers":1}`
		}, lastJSON)
	}

	d.expectJSON(202, "DELETE", "/admin/v1/tenants/abandoned?abandon=true", nil)
	eventually(t, isDeleted("abandoned"), lastJSON)
	left := oktaClientIDs(other, "abandoned")
	require.Len(t, left, 2, "the third party is down, and has lost clients")
	require.Len(t, oktaClientIDs(other, "patient"), 2, "the third party is down, and has lost clients")
	auditLog := apitest.ToJSON(d.expectJSON(200, "GET", "/admin/v1/audit?kind=pending+change", nil))
	for _, id := range left {
		assert.Contains(t, auditLog, id, "the audit log doesn't name %s", id)
	}
	road.ForwardAll()
	eventually(t, isDeleted("patient"), lastJSON)
	assert.Empty(t, oktaClientIDs(other, "patient"))
}
