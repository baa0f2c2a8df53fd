package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// agentCommand creates an agent of the user u1 that ends in a day.
func agentCommand(id string) *command.PutAgent {
	return &command.PutAgent{Client: &state.Client{
		Tenant: "default", Id: id, AuthMethod: "client_secret_basic", Scopes: []string{"read", "write"}, Approval: &state.Approval{By: "ops"},
		Agent: &state.Agent{Owner: "u1", Purpose: "tests", ExpiresAt: seconds(86_400)},
	}}
}

// childCommand creates a child with all rights of its parent.
func childCommand(parent *state.Client, id string, generation uint64) *command.PutAgent {
	c := cloneOf(parent)
	c.Id = id
	c.Agent.Ancestors = append(c.Agent.Ancestors, parent.GetId())
	return &command.PutAgent{Client: c, ParentGeneration: generation}
}

func linkCommand(tenant, issuer string) *command.Consume {
	id, expires := state.UsedIssuerRecord(issuer, seconds(0))
	return &command.Consume{Tenant: tenant, ValueKind: state.UsedIssuerKind, Id: id, ExpiresAt: expires}
}

func (n *testNode) childOf(parent, id string) *command.PutAgent {
	c := n.mustGetClient("default", parent)
	return childCommand(c, id, c.GetGeneration())
}

func (n *testNode) mustStartChild(parent, id string) { n.must(n.childOf(parent, id)) }

// changedAgent returns the command that applies change to a stored agent.
func (n *testNode) changedAgent(id string, change func(*state.Client)) *command.PutAgent {
	c := cloneOf(n.mustGetClient("default", id))
	change(c)
	return &command.PutAgent{Client: c, Expect: c.GetGeneration()}
}

// newAgentNode returns a node with the agents a, b and c in a line, and the separate agent other.
func newAgentNode(t *testing.T) *testNode {
	n := newBootedNode(t)
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	n.must(agentCommand("a"))
	n.must(agentCommand("other"))
	n.mustStartChild("a", "b")
	n.mustStartChild("b", "c")
	return n
}

// describeAgents lists each agent with its stop reason, and with "!" if its tokens are revoked.
func (n *testNode) describeAgents(t *testing.T) (out string) {
	ids, err := n.View().AgentIDs("default", "", "", 100)
	require.NoError(t, err)
	for _, id := range ids {
		c := n.mustGetClient("default", id)
		assert.Equal(t, c.GetAgent().GetStoppedAt() != 0, c.GetDisabled(), "%s is disabled but not stopped, or the reverse", id)
		out += " " + id + ":" + c.GetAgent().GetStopReason()
		if n.isClientRevoked("default", id) {
			out += "!"
		}
	}
	return out
}

func TestAgentChangesReachDescendants(t *testing.T) {
	t.Parallel()
	change := func(id string, change func(*state.Client)) func(*testNode) command.Command {
		return func(n *testNode) command.Command { return n.changedAgent(id, change) }
	}
	always := func(c command.Command) func(*testNode) command.Command {
		return func(*testNode) command.Command { return c }
	}

	for _, tt := range []struct {
		name string
		make func(*testNode) command.Command
		want string
	}{
		{"stop", always(&command.StopAgent{Tenant: "default", Id: "b"}), " a: b:direct! c:parent! other:"},
		{"stop of the owner", always(&command.StopUserAgents{Tenant: "default", User: "u1"}), " a:owner! b:owner! c:owner! other:owner!"},
		{"deleted owner", always(&command.DeleteUser{Tenant: "default", Id: "u1"}), " a:owner! b:owner! c:owner! other:owner!"},
		{"deletion", always(&command.DeleteClient{Tenant: "default", Id: "b"}), " a: other:"},
		{"disabled as a client", func(n *testNode) command.Command {
			c := n.changedAgent("a", func(c *state.Client) { c.Disabled, c.Agent = true, nil })
			return &command.PutClient{Client: c.GetClient(), Expect: c.GetExpect()}
		}, " a:direct! b:parent! c:parent! other:"},
		{"lost scope", change("a", func(c *state.Client) { c.Scopes = []string{"read"} }), " a: b:parent! c:parent! other:"},
		{"an end that no token outlives", change("a", func(c *state.Client) { c.Agent.ExpiresAt = seconds(7200) }), " a: b: c: other:"},
		{"an end that tokens may outlive", change("a", func(c *state.Client) { c.Agent.ExpiresAt = seconds(600) }), " a:! b:! c:! other:"},
		{"new owner", func(n *testNode) command.Command {
			n.must(&command.PutUser{User: testUser("u2", "bob")})
			n.must(n.changedAgent("a", func(c *state.Client) { c.Agent.Owner = "u2" }))
			return &command.StopUserAgents{Tenant: "default", User: "u2"}
		}, " a:owner! b:owner! c:owner! other:"},
	} {
		n := newAgentNode(t)
		r := n.must(tt.make(n))

		assert.Equal(t, tt.want, n.describeAgents(t), tt.name)
		if r.Seq != 0 && r.Seq != r.Head {
			t.Errorf("%s: the receipt would wait for event %d, but the last is %d", tt.name, r.Seq, r.Head)
		}
		a := n.View().Client("default", "a")
		if c := n.View().Client("default", "c"); c != nil && c.GetAgent().GetExpiresAt() != a.GetAgent().GetExpiresAt() {
			t.Errorf("%s: the grandchild has another end", tt.name)
		}
	}
}

// TestNoChildEscapesAStop applies commands that were prepared before a stop, as a lagging node sends them.
func TestNoChildEscapesAStop(t *testing.T) {
	t.Parallel()
	n := newAgentNode(t)
	late, deep, edit := n.childOf("a", "late"), n.childOf("c", "deep"), n.changedAgent("b", func(*state.Client) {})
	n.must(&command.StopAgent{Tenant: "default", Id: "a"})
	n.mustReject(late, command.Disabled)
	n.mustReject(deep, command.Disabled)
	n.mustReject(edit, command.Stale)
	n.must(n.changedAgent("a", func(c *state.Client) { c.Disabled = false }))
	n.mustReject(&command.ResumeAgent{Tenant: "default", Id: "b"}, command.Conflict) // only ResumeAgent resumes a
	n.must(&command.ResumeAgent{Tenant: "default", Id: "a"})
	n.mustReject(late, command.Stale)
	got, want := n.describeAgents(t), " a:! b:parent! c:parent! other:"
	assert.Equal(t, want, got)
}

func TestChildrenAreBounded(t *testing.T) {
	t.Parallel()
	n := newAgentNode(t)
	for _, widen := range []func(*state.Client){
		func(c *state.Client) { c.Scopes = append(c.Scopes, "admin") },
		func(c *state.Client) { c.Scopes = nil },
		func(c *state.Client) { c.Agent.ExpiresAt++ },
		func(c *state.Client) { c.Agent.Owner = "u2" },
		func(c *state.Client) { c.Agent.Ancestors = []string{"b"} }, // a stop of a would miss it
	} {
		child := n.childOf("b", "wide")
		widen(child.GetClient())
		n.mustReject(child, command.Invalid)
	}
	n.mustStartChild("c", "d")
	n.mustStartChild("d", "e")
	n.mustReject(n.childOf("e", "f"), command.Invalid)

	var many []command.Command
	for i := range state.MaxDescendants - 4 {
		many = append(many, n.childOf("a", fmt.Sprint("n", i)))
	}
	require.False(t, slices.ContainsFunc(n.do(many...), func(r command.Result) bool { return r.Reject != command.Accepted }),
		"a child below the limit was rejected")
	n.mustReject(n.childOf("b", "extra"), command.NotReady)
	n.must(&command.StopAgent{Tenant: "default", Id: "d"})
	n.mustStartChild("b", "extra")
	assert.Nil(t, n.View().Client("default", "e"), "a stopped child did not make room")
}

func TestEndedChildrenAreDeleted(t *testing.T) {
	t.Parallel()
	n := newAgentNode(t)
	n.now = (seconds(86_400+state.EndedChildTTL) + 120) * 1000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	below, err := n.View().DescendantIDs("default", "a")
	got := n.describeAgents(t)
	assert.Equal(t, " a: other:", got, "left")
	assert.Empty(t, below, "left")
	assert.NoError(t, err, "left")
}

func TestDeletedChildrenLeaveTheExpiryQueue(t *testing.T) {
	t.Parallel()
	n := newAgentNode(t)
	countQueued := func(id string) (count int) {
		client := storage.Key(0, "default", id)[1:] // without the table
		for _, row := range n.rows() {
			// An entry has its table, eight bytes for the minute, and the key of the row.
			if key := row[0]; len(key) > 10 && bytes.Equal(key[10:], client) && state.TableByNumber(key[0]).Name == "expiry" {
				count++
			}
		}
		return count
	}
	n.must(&command.DeleteClient{Tenant: "default", Id: "c"})
	n.must(n.changedAgent("b", func(c *state.Client) { c.Agent.ExpiresAt = seconds(7200) }))
	assert.Equal(t, 1, countQueued("b"), "a child whose end has moved")
	n.must(&command.DeleteClient{Tenant: "default", Id: "b"})
	left := countQueued("b")
	assert.Zero(t, left, "a deleted child has left %d entries", left)
}

func TestARestoreResumesNoAgent(t *testing.T) {
	t.Parallel()
	n := newAgentNode(t)
	backup := n.snapshot()
	n.must(&command.StopAgent{Tenant: "default", Id: "b"})
	n.must(&command.DeleteClient{Tenant: "default", Id: "other"})
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, n.plan())))
	got, want := n.describeAgents(t), " a: b:direct! c:parent! other:direct!"
	assert.Equal(t, want, got)
}

// TestLinksAreRevokedOnlyWhereTheyExist checks that a revocation at a global key manager reaches the tenants
// that exchanged its tokens, and that a tenant's own revocation reaches no other tenant.
func TestLinksAreRevokedOnlyWhereTheyExist(t *testing.T) {
	t.Parallel()
	n := newAgentNode(t)
	m := keyManager("world")
	m.Global = true
	m.TokenType = "both"
	n.must(&command.PutKeyManager{KeyManager: m})
	for _, id := range []string{"acme", "globex"} {
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: id}})
	}
	n.must(linkCommand("acme", m.GetIssuer()))
	for _, tt := range []struct{ by, want string }{{"globex", ""}, {"default", "acme"}} {
		n.must(&command.Revoke{Tenant: tt.by, KeyManager: m.GetName(), TargetKind: "token", Target: "j", ExpiresAt: seconds(600)})
		got := ""
		for _, tenant := range n.View().Tenants() {
			if n.View().Revocation(tenant.GetId(), "", state.MarkerKind, state.SourceMarker(m.GetIssuer(), "token", "j"), 0).Seq != 0 {
				got += tenant.GetId()
			}
		}
		assert.Equal(t, tt.want, got, tt.by)
	}
}

// agent draws a command for agents.
func (d commandGen) agent(tenant, id string) command.Command {
	switch rapid.IntRange(0, 5).Draw(d.T, "agent command") {
	case 0:
		return &command.StopAgent{Tenant: tenant, Id: id}
	case 1:
		return &command.ResumeAgent{Tenant: tenant, Id: id}
	case 2:
		return &command.StopUserAgents{Tenant: tenant, User: d.pick("user id", "u", "u1", ""), RevokeUntil: max(0, d.expiry()>>12)}
	}
	c := agentCommand(id)
	c.Expect = d.generation()
	c.ParentGeneration = d.generation()
	c.Client.Tenant = tenant
	c.Client.Agent.ExpiresAt = d.expiry()
	if d.flag("child") {
		c.Client.Agent.Ancestors = []string{d.id()}
	}
	return c
}
