package integration

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// TestPrivilegeChangesNeedARecentLogin checks that every way of changing privileges requires a recent
// login. A token without auth_time does not count as recent.
func TestPrivilegeChangesNeedARecentLogin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.expectJSON(200, "PATCH", "/admin/v1/tenants/default", `{"wso2_compatibility":true}`)
	for _, resource := range [][2]string{ // in this order: the scope needs the role
		{"/admin/v1/roles", `{"name":"admin"}`},
		{"/admin/v1/groups", `{"name":"staff"}`},
		{"/admin/v1/scopes", `{"name":"pay","roles":["admin"]}`},
		{"/admin/v1/clients", `{"client_id":"app","client_name":"App","grant_types":["client_credentials"]}`},
	} {
		w.expectJSON(201, "POST", resource[0], resource[1])
	}
	w.mustApply(&command.PutUser{User: &state.User{Tenant: "default", Id: "id-ann", Username: "ann", Key: "ann", Roles: []string{"admin"}}})
	w.mustApply(&command.PutUser{User: &state.User{Tenant: "default", Id: "id-bob", Username: "bob", Key: "bob"}})
	w.mustApply(putConsoleClient())
	login := func(at int64) string {
		return "Bearer " + w.mintToken(&tokens.Claims{
			Tenant: "default", Subject: "id-ann", ClientID: "console", Scope: "keyraft:admin", Audience: []string{issuer}, AuthTime: at,
		})
	}
	old, none, recent := login(time.Now().Add(-time.Hour).Unix()), login(0), login(time.Now().Unix())

	const bob, app = "/admin/v1/users/id-bob", "/admin/v1/clients/app"
	for _, call := range [][3]string{
		{"PATCH", bob, `{"password":"correct horse battery"}`},
		{"PUT", bob, `{"username":"bob","password":"correct horse battery"}`},
		{"PATCH", bob, `{"roles":["admin"]}`},
		{"PATCH", bob, `{"groups":["staff"]}`},
		{"PATCH", bob, `{"enabled":false}`},
		{"PATCH", bob, `{"email":"ceo@example.com","email_verified":true}`},
		{"POST", bob + "/reset-link", ``},
		{"PATCH", bob, `{"claims":{"department":"finance"}}`},
		{"DELETE", bob + "/lockout", ``},
		{"DELETE", bob, ``},
		{"POST", "/admin/v1/users", `{"username":"eve","roles":["admin"]}`},
		{"POST", "/admin/v1/users", `{"username":"eve","password":"correct horse battery"}`},
		{"PATCH", "/admin/v1/groups/staff", `{"roles":["admin"]}`},
		{"PUT", "/admin/v1/groups/staff", `{"roles":["admin"]}`},
		{"POST", "/admin/v1/groups", `{"name":"heads","roles":["admin"]}`},
		{"PATCH", "/admin/v1/scopes/pay", `{"roles":null}`},
		{"DELETE", "/admin/v1/scopes/pay", ``},
		{"POST", app + "/secret", `{}`},
		{"PATCH", app, `{"scope":"keyraft:admin"}`},
		{"POST", "/admin/v1/clients", `{"client_name":"Robot","grant_types":["client_credentials"],"scope":"keyraft:admin"}`},
		{"POST", "/keymanager-operations/dcr/register", `{"client_name":"robot","grant_types":["client_credentials"]}`},
		{"POST", "/admin/v1/trusted-issuers", `{"issuer":"https://a.example","kind":"jwt","jwks_uri":"https://a.example/jwks"}`},
		{"PATCH", "/admin/v1/key-managers/resident", `{"permissions":{"kind":"deny","roles":["clerk"]}}`},
		{"PATCH", "/admin/v1/tenants/default", `{"scope_patterns":[".*"]}`},
		{"PUT", "/admin/v1/registration-policy", `{"open":true}`},
		{"POST", "/admin/v1/initial-access-tokens", `{}`},
	} {
		for name, token := range map[string]string{"an old login": old, "no login": none} {
			resp := w.call(call[0], call[1], call[2], "Authorization", token)
			assert.Equal(t, 401, resp.status, "%s: %v: %s", name, call, resp.body)
			assert.Contains(t, resp.header.Get("WWW-Authenticate"), `max_age="900"`, "%s: %v", name, call)
		}
	}
	for _, call := range [][3]string{
		{"PATCH", bob, `{"name":"Bob"}`},
		{"PATCH", app, `{"client_name":"The app"}`},
		{"PATCH", "/admin/v1/tenants/default", `{"display_name":"Us"}`},
		{"PATCH", "/admin/v1/groups/staff", `{"description":"All"}`},
		{"GET", "/admin/v1/users", ``},
	} {
		if resp := w.call(call[0], call[1], call[2], "Authorization", old); resp.status != 200 {
			t.Errorf("an old login: %s %s %s: %d %s", call[0], call[1], call[2], resp.status, resp.body)
		}
	}
	w.expectJSON(200, "PATCH", bob, `{"password":"correct horse battery","roles":["admin"]}`, "Authorization", recent)

	// A client has no login, so its credentials are enough.
	program := "Bearer " + w.mintClientToken("default", "console", "keyraft:admin", issuer)
	w.expectJSON(200, "PATCH", bob, `{"roles":null}`, "Authorization", program)
}

// TestTheClusterIsChangedByOperatorsAlone checks that the functions that change the cluster authorize the
// caller themselves, so a new endpoint cannot omit the check. Every field of Cluster must be guarded or
// read-only.
func TestTheClusterIsChangedByOperatorsAlone(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	guarded := adminapi.GuardCluster(w.fakeCluster(), w.Propose)
	reads := []string{
		"Status", "Warnings", "Quorum", "Setup", "Members", "Checksum", "Metrics", "GatewayGossipKey", "Certificates", "LogLevels",
		"Sealing", "ParseIssuer", "LastRestore",
	}
	ctx := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.Tenant, Tenant: "acme"})
	all := reflect.ValueOf(guarded)
	for i := range all.NumField() {
		name, call := all.Type().Field(i).Name, all.Field(i)
		if slices.Contains(reads, name) {
			continue
		}
		args := []reflect.Value{reflect.ValueOf(ctx)}
		for at := 1; at < call.Type().NumIn(); at++ {
			args = append(args, reflect.Zero(call.Type().In(at)))
		}
		out := call.Call(args)
		err, _ := out[len(out)-1].Interface().(error)
		assert.ErrorIs(t, err, oauth.InsufficientScope, name)
	}
	assert.Empty(t, w.nextClusterCall())
}
