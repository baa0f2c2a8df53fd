package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestBootstrapSucceedsOnlyOnce(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	for name, spoil := range map[string]func(*command.Bootstrap){
		"no cluster":         func(b *command.Bootstrap) { b.Cluster = nil },
		"no tenant":          func(b *command.Bootstrap) { b.Tenant = nil },
		"tenant without id":  func(b *command.Bootstrap) { b.Tenant.Id = "" },
		"no node":            func(b *command.Bootstrap) { b.Node = nil },
		"short admin token":  func(b *command.Bootstrap) { b.AdminToken = b.AdminToken[1:] },
		"key of version 0":   func(b *command.Bootstrap) { b.Keys[0].Version = 0 },
		"endless lifetime":   func(b *command.Bootstrap) { b.Tenant.Settings.AccessTokenLifetime = maxLifetime + 1 },
		"cluster without id": func(b *command.Bootstrap) { b.Cluster.Id = "" },
	} {
		t.Log(name)
		b := bootstrap()
		spoil(b)
		n.mustReject(b, command.Invalid)
	}
	assert.Zero(t, n.View().Epoch(), "a refused bootstrap began an epoch")

	n.must(bootstrap())
	n.mustReject(bootstrap(), command.Exists)

	v := n.View()
	assert.EqualValues(t, 1, v.Epoch())
	assert.EqualValues(t, command.Level, v.Counters().Level)
	a := n.View().AdminToken(digest32("admin"))
	require.NotNil(t, a, "no admin token")
	assert.Equal(t, "bootstrap", a.GetId(), "no admin token")
}

// TestCommandsOfAnotherEpochAreRejected tests commands that were built on a state that a restore has since replaced.
func TestCommandsOfAnotherEpochAreRejected(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	old := command.Header{Stamp: t0, Epoch: 2}
	for want, c := range map[command.Reject]command.Command{
		command.EpochChanged: consumeCode("x"),
		command.Accepted:     &command.TermStart{},
	} {
		assert.Equal(t, want, n.applyRaw(entry(old, mustEncode(t, c, key("k"), [8]byte{}, false)))[0].Reject, "%T", c)
	}
}

func TestJoinNeedsAValidUnusedToken(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	token := func(name string, nonVoter bool) {
		n.must(&command.PutJoinToken{Hash: digest(name), Token: &state.JoinToken{ExpiresAt: t0 + 600_000, NonVoter: nonVoter}})
	}
	join := func(name, id, key string) *command.Join {
		return &command.Join{Hash: digest(name), CaVersion: 1, Node: &state.Node{Id: id, PublicKey: digest(key)}}
	}
	token("t1", false)
	n.mustReject(&command.PutJoinToken{Hash: digest("t1"), Token: &state.JoinToken{ExpiresAt: t0 + 1}}, command.Exists)
	n.mustReject(&command.PutJoinToken{Hash: digest("old"), Token: &state.JoinToken{ExpiresAt: t0}}, command.AlreadyExpired)
	n.mustReject(join("none", "n2", "k2"), command.NotFound)
	n.mustReject(join("t1", "n1", "other key"), command.Exists)
	n.must(join("t1", "n2", "k2"))
	n.must(join("t1", "n2", "k2")) // retry after a lost response
	n.mustReject(join("t1", "n2", "k3"), command.AlreadyUsed)
	n.mustReject(join("t1", "n3", "k2"), command.AlreadyUsed)

	n.must(&command.RemoveNode{Id: "n2"})
	n.must(&command.RemoveNode{Id: "n2"})
	n.mustReject(join("t1", "n2", "k2"), command.AlreadyUsed) // a removed node comes back by a new token only
	n.mustReject(&command.PutNode{Node: &state.Node{Id: "n2", PublicKey: digest("k2")}}, command.Disabled)
	token("t2", true)
	n.mustReject(join("t2", "n2", "k9"), command.Conflict) // a token for non-voters
	again := join("t2", "n2", "k9")
	again.Node.NonVoter = true
	n.must(again)
	m := n.View().Node("n2")
	assert.False(t, m.GetRemoved(), "rejoined")
	assert.Equal(t, string(digest("k9")), string(m.GetPublicKey()), "rejoined")
	assert.Equal(t, t0, m.GetJoinedAt(), "rejoined")
	token("t3", false)
	n.now = t0 + 600_000
	n.mustReject(join("t3", "n4", "k4"), command.AlreadyExpired)
}

func TestMemberRecordsCanBeChanged(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	node := func(id, key string) *command.PutNode {
		return &command.PutNode{Node: &state.Node{Id: id, ApiAddr: "new", PublicKey: digest(key), Removed: true, JoinedAt: 1}}
	}
	n.mustReject(node("none", "n1 key"), command.NotFound)
	n.mustReject(node("n1", "another"), command.Conflict)
	n.must(node("n1", "n1 key"))
	m := n.View().Node("n1")
	assert.False(t, m.GetRemoved(), "after the change")
	assert.Equal(t, t0, m.GetJoinedAt(), "after the change")
	assert.Equal(t, "new", m.GetApiAddr(), "after the change")
	n.mustReject(&command.RemoveNode{Id: "none"}, command.NotFound)
}

func TestANewIssuerReachesGateways(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	set := func(issuer string, fixed bool) *command.SetIssuer {
		return &command.SetIssuer{Issuer: issuer, Fixed: fixed}
	}
	n.mustReject(set("", false), command.Invalid)
	head := n.View().Head()
	n.must(set("https://b", false))
	assert.NotEqual(t, head, n.View().Head(), "gateways are not told of the new issuer")
	n.must(set("https://c", true))
	n.mustReject(set("https://d", false), command.Conflict)
	n.must(set("https://b", true))
	c := n.View().Cluster()
	got := c.GetFormerIssuers()
	require.Len(t, got, 2)
	assert.Equal(t, "https://c", got[0])
	assert.Equal(t, "https://sts.example", got[1])
	for _, name := range []string{"1", "2", "3", "4", "5", "6", "7", "8", "9", "10"} {
		n.must(set("https://"+name, true))
	}
	c = n.View().Cluster()
	assert.Len(t, c.GetFormerIssuers(), formerIssuers)
}

func TestTenantsAndSharedKeysCanBeUpdated(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	tenant := func(id string, expect uint64) *command.PutTenant {
		return &command.PutTenant{Tenant: &state.Tenant{Id: id}, Expect: expect}
	}
	n.mustReject(tenant("", 0), command.Invalid)
	n.mustReject(tenant("default", 0), command.Exists)
	n.mustReject(tenant("acme", 3), command.NotFound)
	n.mustReject(tenant("default", 9), command.Stale)
	n.must(tenant("acme", 0))
	n.must(tenant("default", 1))
	d := n.View().Tenant("default")
	assert.EqualValues(t, 600, d.GetLongestLifetime(), "the longest lifetime that was ever allowed is forgotten")

	put := func(version uint32, fresh bool, public string) *command.PutClusterKey {
		return &command.PutClusterKey{
			NewVersion: fresh, Key: &state.ClusterKey{Name: "ca", Version: version, PublicPart: []byte(public), Status: "retired"},
		}
	}
	n.mustReject(put(1, true, "ca cert"), command.Exists)
	n.mustReject(put(2, false, "x"), command.NotFound)
	n.mustReject(put(1, false, "another"), command.Conflict)
	n.mustReject(put(0, true, "x"), command.Invalid)
	n.must(put(1, false, "ca cert"))
	n.must(put(2, true, "x"))
	k := n.View().ClusterKeys("ca")
	require.Len(t, k, 2)
	assert.EqualValues(t, 1, k[0].GetVersion())
	assert.Equal(t, "retired", k[0].GetStatus())
	n.mustReject(&command.PutAdminToken{Hash: digest("x"), Token: &state.AdminToken{}}, command.Invalid)
	n.mustReject(&command.PutGateway{Gateway: &state.Gateway{Id: "g"}}, command.Invalid)
}

func TestAJoinThatACARotationOvertakesIsRefused(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutJoinToken{Hash: digest("token"), Token: &state.JoinToken{ExpiresAt: t0 + 600_000}})
	n.must(&command.PutClusterKey{NewVersion: true, Key: &state.ClusterKey{Name: "ca", Version: 2, Status: state.ClusterKeyNext}})
	join := &command.Join{Hash: digest("token"), Node: &state.Node{Id: "n2", PublicKey: digest("key")}, CaVersion: 1}
	n.mustReject(join, command.Stale)
	join.CaVersion = 2
	n.must(join)
}

func TestAClientThatLosesTheClustersScopeLosesItsTokens(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	setScopes := func(expect uint64, scopes ...string) command.Result {
		return n.must(&command.PutClient{Expect: expect, Client: &state.Client{Tenant: "default", Id: "console", Scopes: scopes}})
	}
	created := setScopes(0, "read", "write", "keyraft:cluster")
	token := &state.CallerToken{Tenant: "default", Head: n.View().Head(), Targets: []string{"client:console"}}
	narrowed := setScopes(created.Generation, "read", "keyraft:cluster")
	assert.False(t, HasCallerEnded(n.View(), token))
	setScopes(narrowed.Generation, "read")
	assert.True(t, HasCallerEnded(n.View(), token))
}
