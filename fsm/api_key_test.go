package fsm

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func openAPI() *state.API {
	return &state.API{Tenant: "default", Name: "open", EveryKeyManager: true, NormalAudience: []string{"open"}, AudienceAccess: &state.AudienceAccess{All: true}}
}

func putAPIKeyCommand(id string, scopes ...string) *command.PutAPIKey {
	return &command.PutAPIKey{Key: &state.APIKey{Tenant: "default", Id: id, Hash: digest(id), Application: "a1", Api: "open", Scopes: scopes}}
}

func newNodeForAPIKeys(t *testing.T) *testNode {
	n := newLatestLevelNode(t)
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
	if len(n.apiKey("k1").GetWithheld()) != 1 {
		t.Errorf("without the scope's role: %v", n.apiKey("k1"))
	}
	n.mustReject(putAPIKeyCommand("k2", "write"), command.Disabled)
	changeOwner(func(u *state.User) { u.Roles = []string{"clerk"} })
	if k := n.apiKey("k1"); k == nil || len(k.GetWithheld()) != 0 {
		t.Errorf("with the scope's role: %v", k)
	}
	changeOwner(func(u *state.User) { u.Disabled = true })
	changeOwner(func(u *state.User) { u.Disabled = false })
	if n.apiKey("k1") != nil {
		t.Error("the key has outlived the disabling of its owner")
	}
}

func TestAPIKeysEndWithTheClientThatOwnsThem(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(n *testNode){
		"it becomes an agent": func(n *testNode) {
			n.must(n.changedAgent("robot", func(c *state.Client) { c.Agent = agentCommand("robot").GetClient().GetAgent() }))
		},
		"its own application is deleted": func(n *testNode) {
			app, _ := n.View().Application("default", "a1")
			n.must(&command.DeleteApplication{Tenant: "default", Id: "a1", Expect: app.GetGeneration()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodeForAPIKeys(t)
			n.must(&command.PutClient{Client: client("robot")})
			n.must(&command.PutApplicationKey{Key: applicationKey("robot", state.ResidentKeyManager, 0)})
			owned := testApplication("a2")
			owned.Owner = clientOwner + "robot"
			n.must(&command.PutApplication{Application: owned})
			put := func(id string) *command.PutAPIKey {
				c := putAPIKeyCommand(id)
				c.Key.Application = "a2"
				return c
			}
			n.must(put("k1"))
			end(n)
			if n.apiKey("k1") != nil {
				t.Error("the key is still stored")
			}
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

	api, _ := n.View().API("default", "open")
	api = cloneOf(api)
	api.AudienceAccess = &state.AudienceAccess{Applications: []string{"a9"}}
	n.must(&command.PutAPI{Api: api, Expect: api.GetGeneration()})
	last := strconv.Itoa(1000 + total - 1)
	if !n.apiKey("1000").GetSuspended() || n.apiKey(last).GetSuspended() {
		t.Errorf("after the first batch: %v, %v", n.apiKey("1000"), n.apiKey(last))
	}
	n.must(&command.ReviewAPIKeys{Tenant: "default", Limit: 512})
	if !n.apiKey(last).GetSuspended() {
		t.Error("the second batch has missed the last key")
	}
}

func TestARestoreBringsNoRevokedAPIKeyBack(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	n.must(putAPIKeyCommand("kept"))
	n.must(putAPIKeyCommand("leaked"))
	backup := n.snapshot()
	n.must(revocation("apikey", "leaked", 0, seconds(600)))
	n.mustRestore(bytes.NewReader(mustRewrite(t, backup, n.plan())))
	if n.apiKey("leaked") != nil || n.apiKey("kept") == nil {
		t.Errorf("after the restore: leaked %v, kept %v", n.apiKey("leaked"), n.apiKey("kept"))
	}
}
