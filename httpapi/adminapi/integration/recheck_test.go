package integration

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/valyala/fasthttp/fasthttputil"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/scimapi"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// disableClient disables a client of the default tenant without a request.
func (w *testEnv) disableClient(id string) {
	c := w.fsm.View().Client("default", id)
	c = proto.CloneOf(c)
	c.Disabled = true
	w.mustApply(&command.PutClient{Client: c, Expect: c.GetGeneration()})
}

func TestAnOvertakenRequestDoesNotUndoItsCallersRevocation(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"ops","scope":"keyraft:admin"}`)
	thief := "Bearer " + w.mintClientToken("default", "ops", "keyraft:admin", issuer)
	w.beforeNextProposal(func() { w.disableClient("ops") })
	w.expectJSON(401, "PATCH", "/admin/v1/clients/ops", `{"enabled":true,"client_name":"back"}`, "Authorization", thief)
	assert.Equal(t, false, w.expectJSON(200, "GET", "/admin/v1/clients/ops", "")["enabled"])
}

func TestReservingASeedDoesNotSpareARequestTheRecheck(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"ops","scope":"keyraft:admin"}`)
	thief := "Bearer " + w.mintClientToken("default", "ops", "keyraft:admin", issuer)
	w.beforeNextProposal(func() { w.disableClient("ops") })
	w.expectJSON(401, "POST", "/admin/v1/clients", `{"client_id":"planted"}`, "Authorization", thief, "Idempotency-Key", someKey)
	w.expectJSON(404, "GET", "/admin/v1/clients/planted", "")
}

func TestIfMatchCannotNameAFutureVersion(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateUser(alice)
	next := `"` + strconv.FormatUint(w.fsm.View().Index()+1, 10) + `"`
	w.beforeNextProposal(func() {
		u := w.mustGetUser(id)
		u.Disabled = true
		w.mustApply(&command.PutUser{User: u, Expect: u.GetGeneration()})
	})
	w.expectJSON(412, "PATCH", "/admin/v1/users/"+id, `{"name":"Al"}`, "If-Match", next, "Idempotency-Key", someKey)
}

func TestAnOvertakenSCIMRequestEndsWithItsToken(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/scim-sources", `{"name":"hr"}`)
	token := "Bearer " + w.expectJSON(201, "POST", "/admin/v1/scim-sources/hr/token", "")["token"].(string)
	ln := fasthttputil.NewInmemoryListener()
	service := w.svc.AdminDeps(w.fakeCluster(), nil).SCIM
	routes := scimapi.Routes(scimapi.Deps{View: w.svc.View, Service: service, Shared: w.svc.ClusterKeys, Issuer: w.svc.SigningKeys.Issuer})
	w.http = testnode.Serve(t, ln, ln.Dial, httpapi.Config{Routes: append(routes, w.routes...), View: w.View})
	id := w.expectJSON(201, "POST", "/scim/v2/Users", `{"userName":"ann","active":false}`, "Authorization", token)["id"].(string)
	w.beforeNextProposal(func() {
		w.expectJSON(201, "POST", "/admin/v1/scim-sources/hr/token", "")
		w.expectJSON(200, "PATCH", "/admin/v1/users/"+id, `{"name":"Ann"}`)
	})
	w.expectJSON(401, "PUT", "/scim/v2/Users/"+id, `{"userName":"ann","active":true}`, "Authorization", token)
	assert.True(t, w.mustGetUser(id).GetDisabled())
}

func TestACreateInFlightDoesNotUndoItsCallersDeletion(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	const ops = `{"client_id":"ops","scope":"keyraft:admin"}`
	w.expectJSON(201, "POST", "/admin/v1/clients", ops)
	thief := "Bearer " + w.mintClientToken("default", "ops", "keyraft:admin", issuer)
	w.beforeNextProposal(func() { assert.Equal(t, 204, w.call("DELETE", "/admin/v1/clients/ops", "").status) })
	w.expectJSON(401, "POST", "/admin/v1/clients", ops, "Authorization", thief)
	w.expectJSON(404, "GET", "/admin/v1/clients/ops", "")
}

func TestARequestOfSeveralWritesGivesNothingAfterItsCallersRevocation(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"ops","scope":"keyraft:admin"}`)
	thief := "Bearer " + w.mintClientToken("default", "ops", "keyraft:admin", issuer)
	w.beforeNextProposal(func() { w.beforeNextProposal(func() { w.disableClient("ops") }) })
	w.expectJSON(401, "POST", "/api/identity/oauth2/v1.0/scopes", `{"name":"pay","displayName":"Pay","bindings":["first","second"]}`,
		"Authorization", thief)
	w.expectJSON(200, "GET", "/admin/v1/roles/first", "")
	w.expectJSON(404, "GET", "/admin/v1/roles/second", "")
}
