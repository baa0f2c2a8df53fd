package apitest

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/keyraft/keyraft/keymanagers/contract"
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

// TestKeysWhileAThirdPartyIsInTrouble injects key manager faults. The response must name the key manager, and
// the key must show the failed step. Other key managers keep working, and a retry creates exactly one client.
func TestKeysWhileAThirdPartyIsInTrouble(t *testing.T) {
	t.Parallel()
	d := StartDev(t).Admin(t)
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
		{"elsewhere", http.RedirectHandler("http://169.254.169.254/latest/meta-data/", http.StatusTemporaryRedirect), 502, "key_manager_failed"},
		{"throttles", contract.ThrottleHandler("3600"), 503, "key_manager_busy"},
		{"forbids", contract.StatusHandler(http.StatusForbidden), 502, "key_manager_failed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			d := NewClient(t, d.base, d.auth)
			other := testokta.Start(t)
			road := contract.NewProxy(t, other.URL)
			d.addOkta(tt.name, road.URL)
			app := d.createApp(tt.name)
			road.InterceptAll(tt.fault)
			no := d.expectJSON(tt.status, "POST", app+"/keys", keyRequest(tt.name, "PRODUCTION"))
			if text(no, "code") != tt.code || !strings.Contains(text(no, "detail"), `"`+tt.name+`"`) || text(no, "key_manager") != tt.name || text(no, "step") != "register" {
				t.Errorf("the answer: %v", no)
			}
			if tt.name == "throttles" && no["retry_after"] != 3600.0 {
				t.Errorf("when to come again: %v", no)
			}
			if k := d.expectJSON(200, "GET", app+"/keys/"+text(no, "id"), nil); text(k, "state") != "failed" || text(k, "step") != "register" || !strings.Contains(text(k, "error"), tt.name) {
				t.Errorf("the key: %v", k)
			}
			d.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
			road.ForwardAll()
			k := d.expectJSON(201, "POST", app+"/keys", keyRequest(tt.name, "PRODUCTION"))
			if text(k, "id") != text(no, "id") || !keyWorks(t, road.URL+"/oauth2/default/v1/token", k) || len(oktaClientIDs(other, tt.name)) != 1 {
				t.Errorf("asked again: %v, %v", k, oktaClientIDs(other, tt.name))
			}
		})
	}
}

// TestAnAnswerThatIsLost checks that a retry creates no duplicate if the key manager created the client but
// its response was lost.
func TestAnAnswerThatIsLost(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	d.addOkta("corp", road.URL)
	app := d.createApp("Orders")
	const creation = 2 // after the search for the name
	if reached := road.DropResponse(creation); true {
		d.expectJSON(502, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
		if !reached() || len(oktaClientIDs(other, "Orders")) != 1 {
			t.Fatalf("nothing was lost: %v", oktaClientIDs(other, "Orders"))
		}
	}
	road.ForwardAll()
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	if made := oktaClientIDs(other, "Orders"); len(made) != 1 || made[0] != text(k, "consumer_key") || !keyWorks(t, road.URL+"/oauth2/default/v1/token", k) {
		t.Errorf("%v, and at the third party %v", k, made)
	}

	// Cleaning up the incomplete key leaves nothing on either side.
	road.DropResponse(creation)
	half := d.expectJSON(502, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	road.ForwardAll()
	one := app + "/keys/" + text(half, "id")
	d.expectJSON(409, "POST", one+"/regenerate-secret", nil)
	d.expectJSON(204, "POST", one+"/clean-up", nil)
	d.expectJSON(404, "POST", one+"/clean-up", nil)
	if made := oktaClientIDs(other, "Orders"); len(made) != 1 {
		t.Errorf("after cleaning up the third party has %v", made)
	}
}

// TestManyAskForOneKey checks that concurrent requests create one client, and only one of them gets the
// secret.
func TestManyAskForOneKey(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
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
			if !keyWorks(t, other.URL+"/oauth2/default/v1/token", k) {
				t.Errorf("a secret that is none: %v", k)
			}
		}
	}
	if made := oktaClientIDs(other, "Orders"); secrets != 1 || len(made) != 1 {
		t.Errorf("%d secrets were told, the clients are %v", secrets, made)
	}
}

// TestManyChangeOneKey checks that the remote client matches the key after concurrent updates.
func TestManyChangeOneKey(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	one := app + "/keys/" + text(k, "id")
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			body := map[string]any{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://app.example/" + strconv.Itoa(i)}}
			if status, answer := d.sendJSON("PUT", one, body); status != 200 && status != 202 && status != 409 {
				t.Errorf("%d %v", status, answer)
			}
		})
	}
	all.Wait()
	d.awaitPendingChanges(0)
	said := d.expectJSON(200, "GET", one, nil)
	there, _ := other.Clients.Get(text(k, "consumer_key"))
	if text(said, "state") != "created" || toJSON(said["redirect_uris"]) != toJSON(there["redirect_uris"]) || toJSON(said["redirect_uris"]) == "[]" {
		t.Errorf("the key says %v, its client %v", said, there)
	}
}

// TestASlowThirdParty checks that a request returns while slow work continues in the background. Only the
// first response after completion contains the secret.
func TestASlowThirdParty(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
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
	begun := time.Now()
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
	if text(again, "state") != "pending" || again["consumer_secret"] != nil {
		t.Errorf("asked again meanwhile: %v", again)
	}
	d.expectJSON(409, "DELETE", one, nil)
	d.expectJSON(409, "POST", one+"/clean-up", nil)
	d.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	close(let)
	first := <-answers
	t.Logf("answered after %s", time.Since(begun))
	if text(first, "state") != "created" || !keyWorks(t, road.URL+"/oauth2/default/v1/token", first) {
		t.Errorf("the first answer: %v", first)
	}
	d.expectJSON(409, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
}

// TestWhatIsOwed checks that a key is deleted immediately while its key manager is down. The remote client is
// deleted when the key manager recovers.
func TestWhatIsOwed(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	d.addOkta("corp", road.URL)
	app := d.createApp("Orders")
	k := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	sandbox := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	road.InterceptAll(contract.StatusHandler(http.StatusBadGateway))

	changed := d.expectJSON(202, "PUT", app+"/keys/"+text(sandbox, "id"), map[string]any{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://app.example/new"}})
	if text(changed, "state") != "pending" || text(changed, "step") != "update" {
		t.Errorf("a change that could not be told: %v", changed)
	}
	d.expectJSON(409, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	d.expectJSON(409, "POST", app+"/keys/"+text(sandbox, "id")+"/clean-up", nil)
	d.expectJSON(202, "PUT", app+"/keys/"+text(sandbox, "id"), map[string]any{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://app.example/newer"}})
	left := d.expectJSON(202, "DELETE", app+"/keys/"+text(k, "id"), nil)
	if text(left, "key_manager") != "corp" || text(left, "consumer_key") != text(k, "consumer_key") {
		t.Errorf("what is left: %v", left)
	}
	d.expectJSON(404, "GET", app+"/keys/"+text(k, "id"), nil)
	owed := d.awaitPendingChanges(2)
	if owed[0].(map[string]any)["key_manager"] != "corp" {
		t.Errorf("owed: %v", owed)
	}
	road.ForwardAll()
	d.awaitPendingChanges(0)
	if made := oktaClientIDs(other, "Orders"); len(made) != 1 || made[0] != text(sandbox, "consumer_key") {
		t.Errorf("the third party has %v", made)
	}
	if c, _ := other.Clients.Get(text(sandbox, "consumer_key")); toJSON(c["redirect_uris"]) != `["https://app.example/newer"]` {
		t.Errorf("the change did not arrive: %v", c)
	}
	if k := d.expectJSON(200, "GET", app+"/keys/"+text(sandbox, "id"), nil); text(k, "state") != "created" || k["error"] != nil {
		t.Errorf("the key after its change arrived: %v", k)
	}
}

// TestADeletedTenantLeavesNoClients checks that deleting a tenant deletes its remote clients. The deletion
// waits for an unavailable key manager until an operator abandons the wait. The audit log then lists the
// remaining clients.
func TestADeletedTenantLeavesNoClients(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	for _, tenant := range []string{"patient", "abandoned"} {
		theirs := d.createTenant(tenant)
		theirs.addOkta("corp", road.URL)
		for _, kind := range []string{"PRODUCTION", "SANDBOX"} {
			theirs.expectJSON(201, "POST", theirs.createApp(tenant)+"/keys", keyRequest("corp", kind))
		}
	}
	road.InterceptAll(contract.StatusHandler(http.StatusBadGateway))
	var last map[string]any
	deletion := func(tenant string) map[string]any {
		last = d.expectJSON(200, "GET", "/admin/v1/tenants/"+tenant, nil)["deletion"].(map[string]any)
		return last
	}
	gone := func(tenant string) func() bool {
		return func() bool {
			status, answer := d.sendJSON("GET", "/admin/v1/tenants/"+tenant, nil)
			last = answer
			return status == 404
		}
	}
	said := func() string { return toJSON(last) }
	for _, tenant := range []string{"patient", "abandoned"} {
		d.expectJSON(202, "DELETE", "/admin/v1/tenants/"+tenant+"?force=true", nil)
		eventually(t, func() bool {
			now := deletion(tenant)
			return now["pending_deletions"] == 2.0 && strings.Contains(toJSON(now["pending_changes"]), `"error":`) && toJSON(now["remaining"]) == `{"key_managers":1}`
		}, said)
	}

	d.expectJSON(202, "DELETE", "/admin/v1/tenants/abandoned?abandon=true", nil)
	eventually(t, gone("abandoned"), said)
	left := oktaClientIDs(other, "abandoned")
	if len(left) != 2 || len(oktaClientIDs(other, "patient")) != 2 {
		t.Fatalf("the third party is down, and has lost clients: %v", left)
	}
	told := toJSON(d.expectJSON(200, "GET", "/admin/v1/audit?kind=pending+change", nil))
	for _, id := range left {
		if !strings.Contains(told, id) {
			t.Errorf("the audit log doesn't name %s: %s", id, told)
		}
	}
	road.ForwardAll()
	eventually(t, gone("patient"), said)
	if left := oktaClientIDs(other, "patient"); len(left) != 0 {
		t.Errorf("the third party has %v", left)
	}
}
