package adminapi_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestClientWithAnAdministratorsIDGetsNoRights tests legacy data in which a client has the ID of a cluster
// administrator. The client's token must get none of that user's access.
func TestClientWithAnAdministratorsIDGetsNoRights(t *testing.T) {
	t.Parallel()
	w := newTestEnvAtLevel(t, 1)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"admin"}`)
	w.expectJSON(200, "PATCH", "/admin/v1/tenants/default", `{"operates_cluster":true}`)
	w.mustApply(&command.PutUser{User: &state.User{Tenant: "default", Id: "id-ann", Username: "ann", Key: "ann", Roles: []string{"admin"}}})
	w.mustApply(&command.PutClient{
		Client: &state.Client{Tenant: "default", Id: "id-ann", Scopes: []string{"keyraft:admin", "keyraft:cluster"}},
	})
	const scope = "keyraft:admin keyraft:cluster"
	for name, c := range map[string]*tokens.Claims{
		"its own token":        {Grant: ""},
		"its token, exchanged": {Grant: "n1.x.1", Root: "n1.x.1", RootClient: "id-ann"},
	} {
		c.Tenant, c.Subject, c.ClientID, c.Scope, c.Audience = "default", "id-ann", "id-ann", scope, []string{issuer}
		auth := "Bearer " + w.mintToken(c)
		for _, call := range [][2]string{
			{"POST", "/admin/v1/cluster/join-tokens"}, {"GET", "/admin/v1/cluster/snapshot"}, {"POST",
				"/admin/v1/cluster/passes"}, {"GET", "/admin/v1/tenants"}, {"POST", "/t/acme/admin/v1/admin-tokens"},
		} {
			refusal := w.call(call[0], call[1], "{}", "Authorization", auth)
			assert.Equal(t, 4, refusal.status/100, "%s: status class of %v: %s", name, call, refusal.body)
		}
	}
	// The client keeps its own permissions.
	own := "Bearer " + w.mintClientToken("default", "id-ann", "keyraft:admin", issuer)
	resp := w.call("GET", "/admin/v1/users", "", "Authorization", own)
	assert.Equal(t, 200, resp.status, "a program that administers: %s", resp.body)
}
