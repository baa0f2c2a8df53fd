package fsm

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func openAPI() *state.API {
	return &state.API{
		Tenant: "default", Name: "open", EveryKeyManager: true, NormalAudience: []string{"open"},
		Subscription: state.Open,
	}
}

func putAPIKeyCommand(id string, scopes ...string) *command.PutAPIKey {
	return &command.PutAPIKey{Key: &state.APIKey{Tenant: "default", Id: id, Hash: digest(id), Application: "a1", Scopes: scopes}}
}

func newNodeForAPIKeys(t *testing.T) *testNode {
	n := newBootedNode(t)
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	n.must(&command.PutApplication{Application: testApplication("a1")})
	n.must(&command.PutAPI{Api: openAPI()})
	return n
}

// apiKey returns a key of the default tenant, or nil.
func (n *testNode) apiKey(id string) *state.APIKey {
	k, _ := n.View().APIKey("default", id)
	return k
}

func TestAPIKeysFollowTheirOwner(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	changeOwner := func(change func(*state.User)) {
		u, _ := n.View().User("default", "u1")
		u = cloneOf(u)
		change(u)
		n.must(&command.PutUser{User: u, Expect: u.GetGeneration()})
	}
	n.must(putAPIKeyCommand("k1", "write"))
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "write", Roles: []string{"clerk"}}})
	assert.Len(t, n.apiKey("k1").GetWithheld(), 1, "without the scope's role")
	changeOwner(func(u *state.User) { u.Roles = []string{"clerk"} })
	k := n.apiKey("k1")
	require.NotNil(t, k, "with the scope's role")
	assert.Empty(t, k.GetWithheld(), "with the scope's role")
	changeOwner(func(u *state.User) { u.Disabled = true })
	assert.True(t, n.hasLiveAPIKey("k1"), "the application has a group")
	assert.Len(t, n.apiKey("k1").GetWithheld(), 1, "a disabled owner has no role")
	changeOwner(func(u *state.User) { u.Disabled = false })
	assert.Empty(t, n.apiKey("k1").GetWithheld(), "she is enabled again")
}

func (n *testNode) changeApplication(id string, change func(*state.Application)) {
	app, _ := n.View().Application("default", id)
	app = cloneOf(app)
	change(app)
	n.must(&command.PutApplication{Application: app, Expect: app.GetGeneration()})
}

func TestAnAPIKeyOutlivesAPauseAndARestoreAfterIt(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	n.must(putAPIKeyCommand("k1"))
	backup := n.snapshot()
	n.changeApplication("a1", func(app *state.Application) { app.Disabled = true })
	assert.True(t, n.apiKey("k1").GetSuspended())
	n.mustReject(putAPIKeyCommand("k2"), command.Disabled)
	n.restoreWith(t, backup, nil)
	assert.True(t, n.apiKey("k1").GetSuspended(), "a restore leaves the application disabled")
	n.changeApplication("a1", func(app *state.Application) { app.Disabled = false })
	n.must(&command.ReviewAPIKeys{Tenant: "default", Limit: 512})
	assert.True(t, n.hasLiveAPIKey("k1"))

	n.changeApplication("a1", func(app *state.Application) { app.Disabled = true })
	n.must(revocation("application", "a1", 0, seconds(600)))
	n.changeApplication("a1", func(app *state.Application) { app.Disabled = false })
	assert.Nil(t, n.apiKey("k1"), "it was revoked during a pause")
}

func TestAPIKeysAreSuspendedWithTheClientThatOwnsThem(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(n *testNode){
		"it becomes an agent": func(n *testNode) {
			n.must(n.changedAgent("robot", func(c *state.Client) { c.Agent = agentCommand("robot").GetClient().GetAgent() }))
		},
		"its own application is suspended": func(n *testNode) {
			n.changeApplication("a1", func(app *state.Application) { app.Disabled = true })
		},
		"its own application is deleted": func(n *testNode) {
			app, _ := n.View().Application("default", "a1")
			n.must(&command.DeleteApplication{Tenant: "default", Id: "a1", Expect: app.GetGeneration()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodeForAPIKeys(t)
			n.must(&command.PutClient{Client: linkedClient("robot")})
			n.must(&command.PutApplicationKey{Key: applicationKey("robot", state.ResidentKeyManager, 0)})
			owned := testApplication("a2")
			owned.Owner = state.ClientOwner + "robot"
			owned.Groups = nil
			n.must(&command.PutApplication{Application: owned})

			put := func(id string) *command.PutAPIKey {
				c := putAPIKeyCommand(id)
				c.Key.Application = "a2"
				return c
			}
			n.must(put("k1"))

			end(n)
			assert.True(t, n.apiKey("k1").GetSuspended())
			n.mustReject(put("k2"), command.Disabled)
		})
	}
}

func TestManyAPIKeysAreReviewedInBatches(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	const total = 3 * state.MaxAPIKeysOfApplication
	var cmds []command.Command
	for i := range total {
		c := putAPIKeyCommand(strconv.Itoa(1000 + i))
		c.Key.Application = "a" + strconv.Itoa(1+i%3)
		cmds = append(cmds, c)
	}
	for _, id := range []string{"a2", "a3"} {
		app := testApplication(id)
		app.Name = id
		n.must(&command.PutApplication{Application: app})
	}
	for i := 0; i < total; i += 50 {
		n.do(cmds[i : i+50]...)
	}
	n.mustReject(putAPIKeyCommand("one too many"), command.NotReady)

	tenant := cloneOf(n.View().Tenant("default"))
	tenant.Settings = &state.TenantSettings{DpopBound: true}
	n.must(&command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()})
	last := strconv.Itoa(1000 + total - 1)
	assert.True(t, n.apiKey("1000").GetSuspended(), "after the first batch")
	assert.False(t, n.apiKey(last).GetSuspended(), "after the first batch")
	n.must(&command.ReviewAPIKeys{Tenant: "default", Limit: 512})
	assert.True(t, n.apiKey(last).GetSuspended(), "the second batch has missed the last key")

	n.must(revocation("keymanager", state.ResidentKeyManager, 0, seconds(600)))
	for _, isDisabled := range []bool{true, false} {
		n.changeApplication("a3", func(app *state.Application) { app.Disabled = isDisabled })
	}
	n.must(&command.ReviewAPIKeys{Tenant: "default", Limit: 512})
	assert.Nil(t, n.apiKey(last), "a pause between the batches has saved a revoked key")
}

func TestARestoreBringsNoRevokedAPIKeyBack(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	n.must(putAPIKeyCommand("kept"))
	n.must(putAPIKeyCommand("leaked"))
	backup := n.snapshot()
	n.must(revocation("apikey", "leaked", 0, seconds(600)))
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, n.plan())))
	assert.Nil(t, n.apiKey("leaked"), "after the restore")
	assert.NotNil(t, n.apiKey("kept"), "after the restore")
}

func TestOnlyAnAdministratorsAPIKeyKeepsAScopeThatBecomesAssignedOnly(t *testing.T) {
	t.Parallel()
	n, app := newNodeForAPIKeys(t), testApplication("a2")
	app.Name = "Unowned"
	app.Owner = ""
	app.Groups = []string{"team"}
	n.must(&command.PutApplication{Application: app})
	for _, id := range []string{"admin", "member"} {
		put := putAPIKeyCommand(id, "pay")
		put.Key.Application = "a2"
		put.Key.Approved = id == "admin"
		n.must(put)
	}
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "pay", AssignedOnly: true}})
	assert.Empty(t, n.apiKey("admin").GetWithheld())
	assert.Equal(t, []string{"pay"}, n.apiKey("member").GetWithheld())
}
