package fsm

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func rejectCodes(results []command.Result) []command.Reject {
	var out []command.Reject
	for _, r := range results {
		out = append(out, r.Reject)
	}
	return out
}

func consumeCode(id string) *command.Consume {
	return &command.Consume{Tenant: "default", ValueKind: "code", Id: id, ExpiresAt: seconds(60)}
}

// TestOneTimeValuesAreUsedOnce checks that a value's second use in one entry is rejected and the batch continues. A
// retry of the same proposal is accepted (I3).
func TestOneTimeValuesAreUsedOnce(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	got := rejectCodes(n.do(consumeCode("1"), consumeCode("1"), consumeCode("2")))
	want := []command.Reject{command.Accepted, command.AlreadyUsed, command.Accepted}
	assert.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()), "one entry")
	again := mustEncode(t, consumeCode("3"), key("proposal"), [8]byte{}, false)
	got = rejectCodes(append(n.applyRaw(entry(n.header(), again, again)), n.applyRaw(entry(n.header(), again))...))
	assert.Empty(t, cmp.Diff([]command.Reject{0, 0, 0}, got, cmpopts.EquateEmpty()), "the same proposal again")
	n.mustReject(consumeCode("3"), command.AlreadyUsed)
	other := consumeCode("1")
	other.Tenant = "t2"
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "t2"}})
	n.must(other) // another tenant's value of the same name
	n.now += 59_999
	n.mustReject(consumeCode("1"), command.AlreadyUsed)
	n.now++ // it expires in exactly this millisecond
	n.mustReject(consumeCode("1"), command.AlreadyExpired)
	n.mustReject(consumeCode("unused"), command.AlreadyExpired)
}

// TestUsedValuesOutliveTheirTime checks that a used value is always rejected, either as used or as expired,
// regardless of the expiry job.
func TestUsedValuesOutliveTheirTime(t *testing.T) {
	t.Parallel()
	for _, life := range []int64{1, 59, 60, 61} {
		n := newBootedNode(t)
		c := &command.Consume{Tenant: "default", ValueKind: "jti", Id: "x", ExpiresAt: seconds(life)}
		n.must(c)
		for step := range int64(125) {
			n.now = t0 + step*1000 + 999
			n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 100})
			if r := n.applyOne(c); r.Reject != command.AlreadyUsed && r.Reject != command.AlreadyExpired {
				t.Fatalf("life %d s: after %d s the value is taken again (%v)", life, step, r.Reject)
			}
		}
		assert.NotContains(t, n.dump(), "consumed", "life %d s: the row stays for ever", life)
		assert.NotContains(t, n.dump(), "expiry", "life %d s: the row stays for ever", life)
	}
}

// TestIdempotencyKeysReturnTheFirstResult checks that a retry gets the first result, a different request with the
// same key is rejected, and rejections are not stored.
func TestIdempotencyKeysReturnTheFirstResult(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	put := func(name string) command.Command {
		return &command.PutClient{Client: client(name)}
	}

	first := n.applyWithKey(put("x"), "key", "body")
	require.Equal(t, command.Accepted, first.Reject, "first")
	require.NotZero(t, first.Generation, "first")

	again := n.applyWithKey(put("x"), "key", "body")
	assert.Equal(t, command.Accepted, again.Reject, "retry")
	assert.Equal(t, first.Generation, again.Generation, "retry")
	assert.Equal(t, command.KeyReused, n.applyWithKey(put("x"), "key", "other").Reject, "another body")

	revoke := &command.Revoke{Tenant: "default", TargetKind: "subject", Target: "a", ExpiresAt: seconds(9e5)}
	seq := n.applyWithKey(revoke, "revoke", "r").Seq
	r := n.applyWithKey(revoke, "revoke", "r")
	assert.Equal(t, seq, r.Seq)
	assert.Equal(t, seq, r.Head)

	early := &command.PutClient{Client: client("y"), Expect: 7}
	require.Equal(t, command.NotFound, n.applyWithKey(early, "early", "e").Reject, "early")
	assert.Equal(t, command.Accepted, n.applyWithKey(put("y"), "early", "e").Reject, "a refusal was kept")

	n.now += command.ResultTTL.Milliseconds() - 1
	n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 4096})
	r = n.applyWithKey(put("x"), "key", "body")
	assert.Equal(t, first.Generation, r.Generation, "the answer was forgotten within its life")

	n.now += 60_001
	n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 4096})
	assert.NotContains(t, n.dump(), "answered", "answers stay for ever")
}

// TestAnswersOutliveRetries checks that a stored result lasts for the whole retry window, which is one day
// minus the clock skew.
func TestAnswersOutliveRetries(t *testing.T) {
	t.Parallel()
	for _, offset := range []int64{0, 1, 999, 1000, 30_500, 59_999} {
		n := newBootedNode(t)
		n.now += offset
		kept := n.applyWithKey(&command.PutClient{Client: client("x")}, "key", "b")
		n.now += command.ResultTTL.Milliseconds() - 1
		n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 10})
		r := n.applyWithKey(&command.PutClient{Client: client("x")}, "key", "b")
		assert.Equal(t, kept.Generation, r.Generation, "an answer of %d ms past the minute is gone a millisecond before its end", offset)
	}
}

func TestClientWritesCheckTheGeneration(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	app := func(change func(*state.Client)) *command.PutClient {
		c := client("app")
		change(c)
		return &command.PutClient{Client: c, Expect: 2}
	}
	n.mustReject(&command.PutClient{Client: client("app")}, command.Exists)
	n.mustReject(&command.PutClient{Client: client("none"), Expect: 2}, command.NotFound)
	n.mustReject(&command.PutClient{Client: client("app"), Expect: 1}, command.Stale)
	n.mustReject(app(func(c *state.Client) { c.Secrets = make([]*state.SecretHash, 3) }), command.Invalid)
	n.mustReject(app(func(c *state.Client) { c.RefreshTokenLifetime = math.MaxInt64 }), command.Invalid)
	n.mustReject(app(func(c *state.Client) { c.AccessTokenLifetime = -1 }), command.Invalid)
	n.mustReject(app(func(c *state.Client) { c.Tenant = "none" }), command.NotFound)
	n.mustReject(&command.DeleteClient{Tenant: "default", Id: "app", Expect: 9}, command.Stale)

	long := app(func(c *state.Client) { c.AccessTokenLifetime = 50_000 })
	gen := n.must(long).Generation
	short := client("app")
	n.must(&command.PutClient{Client: short, Expect: gen})
	c := n.View().Client("default", "app")
	assert.EqualValues(t, 50_000, c.GetLongestLifetime(), "after two changes")
	assert.Equal(t, n.index, c.GetGeneration(), "after two changes")
	assert.Equal(t, t0, c.GetCreatedAt(), "after two changes")
	got := rejectCodes(n.do(&command.PutClient{Client: client("app"), Expect: n.index},
		&command.PutClient{Client: client("app"), Expect: n.index}))
	want := []command.Reject{command.Accepted, command.Stale}
	assert.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()), "two changes of one generation in one entry")
}

// TestDisablingAndDeletingRevoke checks that disabling or deleting a client revokes its tokens atomically.
// The revocation must outlast all of them, even if the tenant has raised its lifetimes.
func TestDisablingAndDeletingRevoke(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testNode) command.Result{
		"disable": func(n *testNode) command.Result {
			c := client("app")
			c.Disabled = true
			return n.must(&command.PutClient{Client: c, Expect: 2})
		},
		"delete": func(n *testNode) command.Result {
			return n.must(&command.DeleteClient{Tenant: "default", Id: "app"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newBootedNode(t)
			n.must(&command.PutTenant{Expect: 1, Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{AccessTokenLifetime: 90_000}}})
			n.must(&command.PutTenant{Expect: 3, Tenant: &state.Tenant{Id: "default"}})

			r := change(n)
			require.NotZero(t, r.Seq, "no event")
			require.Equal(t, r.Head, r.Seq, "no event")

			v := n.View()
			seq, ok := v.IsRevoked("default", "", "client", "app", r.Seq-1, 0)
			require.True(t, ok, "a token decided before is not revoked")
			assert.Equal(t, r.Seq, seq, "a token decided before is not revoked")
			_, ok = v.IsRevoked("default", "", "client", "app", r.Seq, 0)
			assert.False(t, ok, "a token decided after it is revoked")

			n.now += 90_000_000
			n.must(&command.Expire{UpTo: n.now, Limit: 100})
			_, ok = n.View().IsRevoked("default", "", "client", "app", 0, 0)
			assert.True(t, ok, "the revocation ended before the last token")

			n.now += (state.RevocationGrace + 60) * 1000
			n.must(&command.Expire{UpTo: n.now, Limit: 100})
			_, ok = n.View().IsRevoked("default", "", "client", "app", 0, 0)
			assert.False(t, ok, "the revocation stays for ever")
		})
	}

	t.Run("disabled again, no second event", func(t *testing.T) {
		t.Parallel()
		n := newBootedNode(t)
		c := client("app")
		c.Disabled = true
		n.must(&command.PutClient{Client: c, Expect: 2})

		c = client("app")
		c.Disabled = true
		c.Name = "other"
		assert.Zero(t, n.must(&command.PutClient{Client: c, Expect: 3}).Seq, "a second event")
	})
}

func issueOpaqueCommand(name string) *command.IssueOpaque {
	return &command.IssueOpaque{Hash: digest(name), ClientGeneration: 2, TenantGeneration: 1,
		Token: &state.OpaqueToken{Tenant: "default", Id: name, ClientId: "app", ExpiresAt: seconds(90)}}
}

func TestIssuingOpaqueTokensChecksTheClient(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	variant := func(change func(*command.IssueOpaque)) command.Command {
		c := issueOpaqueCommand("x")
		change(c)
		return c
	}
	n.mustReject(variant(func(c *command.IssueOpaque) { c.ClientGeneration = 1 }), command.Stale)
	n.mustReject(variant(func(c *command.IssueOpaque) { c.TenantGeneration = 2 }), command.Stale)
	n.mustReject(variant(func(c *command.IssueOpaque) { c.Hash = c.Hash[1:] }), command.Invalid)
	n.mustReject(variant(func(c *command.IssueOpaque) { c.Token.Id = "" }), command.Invalid)
	n.mustReject(variant(func(c *command.IssueOpaque) { c.Token.ClientId = "none" }), command.NotFound)
	n.mustReject(variant(func(c *command.IssueOpaque) { c.Token.ExpiresAt = seconds(0) }), command.AlreadyExpired)
	n.mustReject(variant(func(c *command.IssueOpaque) { c.Token = nil }), command.Invalid)

	same := mustEncode(t, issueOpaqueCommand("x"), key("p"), [8]byte{}, false)
	n.applyRaw(entry(n.header(), same))
	assert.Equal(t, command.Accepted, n.applyRaw(entry(n.header(), same))[0].Reject, "the same proposal again")
	row, err := n.View().OpaqueToken(state.ExpiryMinute(seconds(90)), digest32("x"))
	require.NoError(t, err)
	require.NotNil(t, row)
	assert.Equal(t, "x", row.GetId())

	c := client("app")
	c.Disabled = true
	got := rejectCodes(n.do(&command.PutClient{Client: c, Expect: 2}, issueOpaqueCommand("y")))
	want := []command.Reject{command.Accepted, command.Disabled}
	assert.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()), "disabled earlier in the entry")
}

// TestAnOversizedNameHaltsNoNode checks that names too long for a key are rejected. They must not halt nodes or
// produce an unreadable snapshot.
func TestAnOversizedNameHaltsNoNode(t *testing.T) {
	t.Parallel()
	for _, size := range []int{maxPart, maxPart + 1, 66_000} {
		n := newBootedNode(t)
		long := strings.Repeat("n", size)
		for _, c := range longNames(long) {
			if proto.Size(c) > command.MaxCommand {
				continue // rejected before it is proposed; its names are also tested one by one
			}

			before := n.dump()
			r := n.applyOne(c)
			if size > maxPart && r.Reject == command.Accepted {
				t.Errorf("%T took a name of %d bytes", c, size)
			}
			if r.Reject != command.Accepted && rowsOnly(n.dump()) != rowsOnly(before) {
				t.Errorf("%T was refused and changed the state", c)
			}
		}
		require.NoError(t, n.haltedBy())

		o := newEmptyNode(t)
		o.mustRestore(strings.NewReader(string(n.snapshot())))
		assert.Equal(t, n.mustChecksum(), o.mustChecksum(), "the snapshot holds another state")
	}

	n := newEmptyNode(t)
	b := bootstrap()
	b.Cluster.Id = strings.Repeat("c", maxClusterID+1)
	n.mustReject(b, command.Invalid)
}

func longNames(long string) []command.Command {
	c, k, g := client(long), &state.SigningKey{Tenant: "default", Id: long, Alg: "ES256", Sealed: []byte("s"),
		PublicKey: []byte("p")}, &state.Gateway{Id: long, Credential: digest("g")}
	c.Name = ""

	return []command.Command{
		&command.PutTenant{Tenant: &state.Tenant{Id: long}},
		&command.PutClient{Client: &state.Client{Tenant: long, Id: "x"}},
		&command.DeleteClient{Tenant: "default", Id: long},
		&command.IssueOpaque{Hash: digest("t"), Token: &state.OpaqueToken{Tenant: "default", Id: "x", ClientId: long, ExpiresAt: seconds(60)}},
		&command.Revoke{Tenant: long, TargetKind: "key", Target: "x", ExpiresAt: seconds(60)},
		&command.Revoke{Tenant: "default", TargetKind: "subject", Target: long, ExpiresAt: seconds(60)},
		&command.Revoke{Tenant: "default", KeyManager: long, TargetKind: "subject", Target: "x", ExpiresAt: seconds(60)},
		&command.Consume{Tenant: "default", ValueKind: "jti", Id: long, ExpiresAt: seconds(60)},
		&command.DropSigningKey{Tenant: "default", Id: long},
		&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: long},
		&command.PutClient{Client: c},
		&command.PutClient{Client: &state.Client{Tenant: long, Id: long}},
		&command.DeleteClient{Tenant: long, Id: long},
		&command.IssueOpaque{Hash: digest("t"), Token: &state.OpaqueToken{Tenant: long, Id: long, ClientId: long, ExpiresAt: seconds(60)}},
		&command.Revoke{Tenant: long, KeyManager: long, TargetKind: "application", Target: long, ExpiresAt: seconds(60)},
		&command.Revoke{Tenant: long, TargetKind: "key", Target: long, ExpiresAt: seconds(60)},
		&command.Consume{Tenant: long, ValueKind: long, Id: long, ExpiresAt: seconds(60)},
		&command.PutSigningKey{Key: k},
		&command.RotateSigningKey{Tenant: long, Alg: "ES256", To: long},
		&command.DropSigningKey{Tenant: long, Id: long},
		&command.NoteKeySetUse{Tenant: long, ClientAlg: long},
		&command.PutClusterKey{NewVersion: true, Key: &state.ClusterKey{Name: long, Version: 1}},
		&command.Join{Hash: digest("j"), CaVersion: 1, Node: &state.Node{Id: long, PublicKey: digest("n")}},
		&command.PutNode{Node: &state.Node{Id: long}},
		&command.RemoveNode{Id: long},
		&command.PutGateway{Gateway: g},
		&command.DeleteGateway{Id: long},
		&command.SetIssuer{Issuer: long},
		&command.PutRole{Role: &state.Role{Tenant: "default", Name: long}},
		&command.DeleteRole{Tenant: "default", Name: long},
		&command.PutGroup{Group: &state.Group{Tenant: "default", Name: long}},
		&command.DeleteGroup{Tenant: "default", Name: long},
		&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: long}},
		&command.DeleteScope{Tenant: long, Name: "x"},
	}
}

func TestEveryIndexHasItsRow(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	put := func(id, credential string) command.Command {
		return &command.PutGateway{Gateway: &state.Gateway{Id: id, Credential: digest(credential)}}
	}
	n.must(put("g1", "a"))
	n.mustReject(put("g2", "a"), command.Conflict)
	n.must(put("g1", "b"))
	assert.Nil(t, n.View().GatewayByCredential(digest32("a")), "the former credential still works")
	g := n.View().GatewayByCredential(digest32("b"))
	require.NotNil(t, g, "the new credential doesn't work")
	assert.Equal(t, "g1", g.GetId(), "the new credential doesn't work")
	n.must(put("g2", "a"))
	n.must(&command.DeleteGateway{Id: "g1"})
	n.mustReject(&command.PutGateway{Gateway: &state.Gateway{Id: "g1", Credential: digest("late")}, Expect: 2}, command.Stale)
	assert.Nil(t, n.View().GatewayByCredential(digest32("b")), "a deleted gateway's credential works")
	n.mustReject(&command.DeleteGateway{Id: "g1"}, command.NotFound)
	assert.Equal(t, "1", fmt.Sprint(len(n.View().Gateways())))
}
