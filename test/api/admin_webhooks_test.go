package api

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	hookSecret = "whsec_+/+/MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwAA=="
	hooksPath  = "/admin/v1/webhooks"
)

// hookEvent is a request that a hookReceiver has accepted.
type hookEvent struct {
	Type, Tenant string
	Timestamp    time.Time
	Data         json.RawMessage
	header       http.Header
	body         []byte
}

type hookRow struct {
	Seq          uint64
	Target       string
	About, After jsonObject
}

func (e hookEvent) row() (r hookRow) {
	_ = json.Unmarshal(e.Data, &r) // a test would miss the fields
	return r
}

func (e hookEvent) isSignedBy(secret string) bool {
	library, err := standardwebhooks.NewWebhook(secret)
	return err == nil && library.Verify(e.body, e.header) == nil
}

// hookReceiver answers with status, and keeps the events that it accepts.
type hookReceiver struct {
	*httptest.Server
	t                *testing.T
	status, attempts atomic.Int32
	mu               sync.Mutex
	events           []hookEvent
}

func startHookReceiver(t *testing.T) *hookReceiver {
	r := &hookReceiver{t: t}
	r.status.Store(http.StatusOK)
	r.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		e, status := hookEvent{header: req.Header}, int(r.status.Load())
		e.body, _ = io.ReadAll(req.Body)
		if r.attempts.Add(1); status == http.StatusOK && json.Unmarshal(e.body, &e) == nil {
			r.mu.Lock()
			r.events = append(r.events, e)
			r.mu.Unlock()
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, strings.Repeat("private ", 10_000)) // more than the sender reads
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *hookReceiver) settings(name string, events ...string) jsonObject {
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})
	return jsonObject{"name": name, "url": r.URL, "events": append([]string{}, events...), "ca_certificates": string(ca)}
}

// await returns all events so far, once there are n with different IDs. It leaves out repeats unless asked for them.
func (r *hookReceiver) await(n int, withRepeats bool) (events []hookEvent) {
	r.t.Helper()
	testwait.Until(r.t, fmt.Sprint(n, " events"), func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		seen := map[string]bool{}
		events = slices.DeleteFunc(slices.Clone(r.events), func(e hookEvent) bool {
			id := e.header.Get("Webhook-Id")
			isRepeat := seen[id]
			seen[id] = true
			return isRepeat && !withRepeats
		})
		return len(events) >= n
	})
	return events
}

func hookTargets(events []hookEvent) (targets []string) {
	for _, e := range events {
		targets = append(targets, e.row().Target)
	}
	return targets
}

func createRoles(admin *apitest.Client, prefix string, names ...string) {
	for _, name := range names {
		admin.Await(201, "POST", prefix+"/admin/v1/roles", jsonObject{"name": name})
	}
}

func awaitHookStatus(t *testing.T, admin *apitest.Client, name, member string) (status jsonObject) {
	t.Helper()
	testwait.Until(t, member+" in the status", func() bool {
		status = admin.Await(200, "GET", hooksPath+"/"+name, nil).JSON["status"].(jsonObject)
		return status[member] != nil
	})
	return status
}

func TestWebhookGetsItsTenantsRowsInOrderAndSigned(t *testing.T) {
	t.Parallel()
	node, receiver := apitest.StartDev(t), startHookReceiver(t)
	admin := node.Admin(t)
	admin.Expect(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	createRoles(admin, "/t/acme", "earlier")
	secret := admin.Expect(201, "POST", "/t/acme"+hooksPath, receiver.settings("crm", "role.*", "!*.delete")).Field("secret")
	createRoles(admin, "", "of-another-tenant")
	createRoles(admin, "/t/acme", "a")
	admin.Expect(204, "DELETE", "/t/acme/admin/v1/roles/a", nil)
	admin.Expect(201, "POST", "/t/acme/admin/v1/groups", `{"name":"unwanted"}`)
	admin.Expect(201, "POST", "/t/acme/admin/v1/roles", `{"name":"b","description":"<ä> & \u202e"}`)

	events := receiver.await(2, true)
	assert.Equal(t, []string{"a", "b"}, hookTargets(events))
	log := admin.Expect(200, "GET", "/t/acme/admin/v1/audit/export", nil).Body
	for _, e := range events {
		assert.True(t, e.isSignedBy(secret))
		assert.False(t, e.isSignedBy(hookSecret))
		assert.Equal(t, "acme role.create", e.Tenant+" "+e.Type)
		assert.Contains(t, log, string(e.Data)+"\n", "the row, byte for byte")
	}
	assert.NotContains(t, log+admin.Expect(200, "GET", "/t/acme"+hooksPath, nil).Body, strings.TrimPrefix(secret, "whsec_"))

	admin.Expect(200, "POST", "/t/acme"+hooksPath+"/crm/replay", jsonObject{"from_seq": events[1].row().Seq})
	assert.Equal(t, events[1].header.Get("Webhook-Id"), receiver.await(3, true)[2].header.Get("Webhook-Id"))
	admin.Expect(200, "POST", "/t/acme"+hooksPath+"/crm/replay", jsonObject{"since": 0})
	assert.Equal(t, []string{"a", "b", "b", "earlier", "a", "b"}, hookTargets(receiver.await(6, true)))
}

func TestWebhookNamesThePartiesToASubscription(t *testing.T) {
	t.Parallel()
	admin, receiver := apitest.StartDev(t).Admin(t), startHookReceiver(t)
	ann := admin.Expect(201, "POST", "/admin/v1/users", `{"username":"ann"}`).Field("id")
	admin.Expect(201, "POST", "/admin/v1/apis", `{"name":"orders"}`)
	admin.Expect(201, "POST", hooksPath, receiver.settings("crm", "subscription.*", "application.*"))
	app := admin.Expect(201, "POST", "/devportal/v1/applications", jsonObject{"name": "Shop", "owner": ann}).Field("id")
	id := admin.Expect(201, "POST", "/devportal/v1/subscriptions", jsonObject{"api": "orders", "application": app}).Field("id")
	admin.Expect(200, "PATCH", "/admin/v1/subscriptions/"+id, `{"state":"blocked"}`)
	require.Less(t, admin.Send("DELETE", "/devportal/v1/applications/"+app, nil).Status, 300)

	ofApplication := jsonObject{"application": app, "application_name": "Shop", "owner": "ann", "owner_id": ann}
	ofSubscription := jsonObject{"api": "orders", "subscription": id}
	maps.Copy(ofSubscription, ofApplication)
	events := receiver.await(4, true)
	for i, want := range []struct {
		eventType string
		about     jsonObject
	}{
		{"application.create", ofApplication}, {"subscription.request", ofSubscription},
		{"subscription.update", ofSubscription}, {"application.delete", ofApplication},
	} {
		assert.Equal(t, want.eventType, events[i].Type)
		assert.Equal(t, want.about, events[i].row().About)
	}
	assert.Equal(t, "blocked", events[2].row().After["state"])
}

func TestFailingWebhookHoldsUpOnlyItself(t *testing.T) {
	t.Parallel()
	admin, healthy, failing := apitest.StartDev(t).Admin(t), startHookReceiver(t), startHookReceiver(t)
	release := make(chan struct{})
	var hung atomic.Int32
	hanging := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { hung.Add(1); <-release }))
	defer hanging.Close()
	defer close(release)
	failing.status.Store(http.StatusTemporaryRedirect)
	admin.Expect(201, "POST", hooksPath, jsonObject{"name": "a-hanging", "url": hanging.URL})
	admin.Expect(201, "POST", hooksPath, failing.settings("failing", "role.*"))
	admin.Expect(201, "POST", hooksPath, healthy.settings("healthy", "role.*"))
	testwait.Until(t, "a request hangs", func() bool { return hung.Load() > 0 })
	createRoles(admin, "", "a", "b", "c")
	healthy.await(3, true)

	status := awaitHookStatus(t, admin, "failing", "failing_since")
	assert.EqualValues(t, 3, status["pending"])
	assert.Equal(t, "the receiver answered 307 Temporary Redirect; redirects are not followed, so give the final address", status["last_error"])
	assert.Regexp(t, `keyraft_webhooks_failing [12]\n`, admin.Expect(200, "GET", "/metrics", nil).Body)
	assert.Equal(t, status["last_error"], admin.Expect(200, "POST", hooksPath+"/failing/test", nil).Field("error"))

	failing.status.Store(http.StatusOK)
	assert.Equal(t, []string{"a", "b", "c"}, hookTargets(failing.await(3, true)))
	assert.NotContains(t, awaitHookStatus(t, admin, "failing", "delivered_at"), "failing_since")
}

func TestWebhookIsDisabledBy410AndLosesNothing(t *testing.T) {
	t.Parallel()
	admin, receiver := apitest.StartDev(t).Admin(t), startHookReceiver(t)
	receiver.status.Store(http.StatusGone)
	admin.Expect(201, "POST", hooksPath, receiver.settings("crm", "role.*"))
	createRoles(admin, "", "a")
	assert.Contains(t, awaitHookStatus(t, admin, "crm", "last_error")["last_error"], "410")
	assert.Equal(t, false, admin.Expect(200, "GET", hooksPath+"/crm", nil).JSON["enabled"])
	assert.Contains(t, admin.Expect(200, "GET", "/admin/v1/audit?kind=webhook&actor=keyraft", nil).Body, `"after":{"disabled":true}`)
	createRoles(admin, "", "b")
	receiver.status.Store(http.StatusOK)
	admin.Expect(200, "PATCH", hooksPath+"/crm", `{"enabled":true}`)
	assert.Equal(t, []string{"a", "b"}, hookTargets(receiver.await(2, true)))
	assert.EqualValues(t, 3, receiver.attempts.Load())
}

func TestWebhookOutlastsARestoreAndReportsIt(t *testing.T) {
	t.Parallel()
	admin, receiver := apitest.StartDev(t).Admin(t), startHookReceiver(t)
	backup := admin.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	secret := admin.Expect(201, "POST", hooksPath, receiver.settings("crm", "role.*", "*.restore")).Field("secret")
	admin.Expect(200, "POST", "/admin/v1/cluster/snapshot", backup, "Content-Type", "application/octet-stream")
	createRoles(admin, "", "later")

	events := receiver.await(2, false)
	assert.Contains(t, events[0].Type, ".restore")
	assert.True(t, events[1].isSignedBy(secret))
}

func TestWebhookIsToldOfExpiredRows(t *testing.T) {
	t.Parallel()
	node, receiver := apitest.StartDev(t), startHookReceiver(t)
	admin, settings := node.Admin(t), receiver.settings("crm", "role.*")
	settings["enabled"] = false
	admin.Expect(201, "POST", hooksPath, settings)
	head, err := node.LocalView().AuditHead("default")
	require.NoError(t, err)
	createRoles(admin, "", "a", "b", "c")
	require.NoError(t, command.Propose(node.Propose).Commit(t.Context(), &command.TrimAudit{Tenant: "default", UpTo: head.GetSeq() + 2}))
	admin.Expect(200, "PATCH", hooksPath+"/crm", `{"enabled":true}`)

	events := receiver.await(2, true)
	assert.Equal(t, "webhook.missed", events[0].Type)
	assert.JSONEq(t, fmt.Sprintf(`{"first_seq":%d,"last_seq":%d}`, head.GetSeq(), head.GetSeq()+2), string(events[0].Data))
	assert.Equal(t, "c", events[1].row().Target)
	assert.EqualValues(t, 3, awaitHookStatus(t, admin, "crm", "missed")["missed"])
}

func TestWebhookProgressCostsNoWritePerEventAndMakesNoEvent(t *testing.T) {
	t.Parallel()
	node, receiver := apitest.StartDev(t), startHookReceiver(t)
	admin, settings := node.Admin(t), receiver.settings("crm")
	settings["enabled"] = false
	admin.Expect(201, "POST", hooksPath, settings)
	rows := slices.Repeat([][]byte{[]byte(`{"actor":"keyraft","action":"use up","kind":"quota"}`)}, 100)
	for range 2 {
		require.NoError(t, command.Propose(node.Propose).Commit(t.Context(), &command.AppendAudit{Tenant: "default", Rows: rows}))
	}
	admin.Expect(200, "PATCH", hooksPath+"/crm", `{"enabled":true}`)
	before := node.LocalView().Index()
	testwait.Until(t, "the end is stored", func() bool { return awaitHookStatus(t, admin, "crm", "pending")["pending"] == 0.0 })

	assert.Len(t, receiver.await(202, true), 202, "the rows, and the webhook's creation and update")
	assert.Less(t, node.LocalView().Index()-before, uint64(100))
}

func TestWebhookGoesOnAfterAChangeOfLeader(t *testing.T) {
	t.Parallel()
	nodes, receiver := apitest.StartCluster(t), startHookReceiver(t)
	admin := nodes[0]
	secret := admin.Await(201, "POST", hooksPath, receiver.settings("crm", "role.*")).Field("secret")
	createRoles(admin, "", "stored")
	awaitHookStatus(t, admin, "crm", "delivered_at")
	createRoles(admin, "", "delivered")
	receiver.await(2, false)
	receiver.status.Store(http.StatusServiceUnavailable)
	createRoles(admin, "", "waiting")
	testwait.Until(t, "n2 leads", func() bool {
		return admin.Send("POST", "/admin/v1/cluster/transfer-leader", `{"id":"n2"}`).Status < 300
	})
	createRoles(admin, "", "later")
	receiver.status.Store(http.StatusOK)

	events := receiver.await(4, false)
	assert.Equal(t, []string{"stored", "delivered", "waiting", "later"}, hookTargets(events))
	assert.True(t, events[3].isSignedBy(secret))
	assert.NotContains(t, hookTargets(receiver.await(4, true))[1:], "stored")
}

func TestWebhookSignsWithBothSecretsDuringARotation(t *testing.T) {
	t.Parallel()
	admin, receiver := apitest.StartDev(t).Admin(t), startHookReceiver(t)
	settings := receiver.settings("crm", "role.*")
	settings["secret"] = hookSecret
	assert.Empty(t, admin.Expect(201, "POST", hooksPath, settings).Field("secret"))
	sent := 0
	signers := func(secrets ...string) []string {
		require.Equal(t, true, admin.Expect(200, "POST", hooksPath+"/crm/test", nil).JSON["delivered"])
		sent++
		e := receiver.await(sent, false)[sent-1]
		return slices.DeleteFunc(secrets, func(secret string) bool { return !e.isSignedBy(secret) })
	}
	rotate := func(body string, header ...string) string {
		return admin.Expect(200, "POST", hooksPath+"/crm/secret", body, header...).Field("secret")
	}
	second := rotate(`{}`, "Idempotency-Key", "once")
	assert.Equal(t, second, rotate(`{}`, "Idempotency-Key", "once"))
	admin.Expect(200, "PATCH", hooksPath+"/crm", jsonObject{"description": "the same secret again", "secret": second})
	assert.Equal(t, []string{hookSecret, second}, signers(hookSecret, second))
	third := rotate(`{"keep":0}`)
	assert.Equal(t, []string{third}, signers(hookSecret, second, third))
	fourth := rotate(`{"keep":"1ms"}`)
	testwait.Until(t, "the previous secret ends", func() bool { return slices.Equal(signers(third, fourth), []string{fourth}) })
}

func TestWebhookRefusesBadSettings(t *testing.T) {
	t.Parallel()
	admin := apitest.Start(t, map[string]string{"dev": "true"}).Admin(t)
	for _, c := range []struct {
		field string
		value any
	}{
		{"url", ""}, {"url", "http://crm.example"}, {"url", "https://0.0.0.0:0"},
		{"url", "https://user:password@crm.example"}, {"events", []string{"client"}}, {"secret", "whsec_c2hvcnQ="},
		{"ca_certificates", "none"}, {"name", strings.Repeat("n", 70_000)},
	} {
		body := jsonObject{"name": "crm", "url": "https://crm.example"}
		body[c.field] = c.value
		answer := admin.Send("POST", hooksPath, body)
		assert.Contains(t, []int{400, 413}, answer.Status, "%.100v", c)
		assert.True(t, answer.Status == 413 || answer.Field("field") == c.field, "%.100v: %s", c, answer.Body)
	}
}

func (h *openAPISuite) checkWebhookRoutes() {
	const path, one = "webhooks", "webhooks/crm"
	hook := jsonObject{"name": "crm", "url": "https://127.0.0.1:1", "events": []string{"user.*"}, "enabled": false}
	h.checkAdmin("POST", path, hook, 201)
	h.checkAdmin("POST", path, hook, 409)
	h.checkAdmin("POST", path, jsonObject{"name": "empty"}, 400)
	h.checkAdmin("GET", path, nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	tag := h.checkAdmin("GET", one, nil, 200).Header.Get("ETag")
	h.checkAdmin("PUT", one, hook, 200, "If-Match", tag)
	h.checkAdmin("PUT", one, hook, 412, "If-Match", tag)
	h.checkAdmin("PATCH", one, jsonObject{"description": "Sales"}, 200)
	h.checkAdmin("PATCH", one, jsonObject{"colour": "red"}, 400)
	h.checkAdmin("POST", one+"/secret", jsonObject{"keep": "1h"}, 200)
	h.checkAdmin("POST", one+"/secret", jsonObject{"secret": "short"}, 400)
	h.checkAdmin("POST", one+"/replay", jsonObject{"since": 0}, 200)
	h.checkAdmin("POST", one+"/replay", jsonObject{"from_seq": 1 << 40}, 400)
	h.checkAdmin("POST", one+"/replay", jsonObject{}, 400)
	h.checkAdmin("POST", one+"/test", nil, 200)
	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
	h.checkAdmin("POST", one+"/test", nil, 404)
}
