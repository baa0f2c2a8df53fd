package tokens_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// TestTheLongestLifeIsThatOfEveryClient checks that a revocation outlasts every issued token, regardless of
// cached lifetimes.
func TestTheLongestLifeIsThatOfEveryClient(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	var lives tokens.LifetimeCache
	put := func(id string, life int64) {
		t.Helper()
		old, _ := n.FSM.View().Client("default", id)
		n.MustPropose(t, &command.PutClient{
			Client: &state.Client{Tenant: "default", Id: id, AccessTokenLifetime: life}, Expect: old.GetGeneration(),
		})
	}
	want := func(what string, life int64) {
		t.Helper()
		assert.Equal(t, life, lives.Longest(n.FSM.View(), "default"), what)
	}
	for i := range 300 {
		put(fmt.Sprintf("c%03d", i), 60)
	}
	want("many short ones", tokens.DefaultLifetime)
	put("c150", 7200)
	want("one was given more", 7200)
	put("c150", 60)
	want("its tokens are still out", 7200)
	put("new", 9000)
	before := n.FSM.View()
	want("a new client", 9000)
	put("c299", 9900)
	want("the last one", 9900)
	assert.GreaterOrEqual(t, lives.Longest(before, "default"), int64(9000), "an older view")
	want("after an older view", 9900)
	got := lives.Longest(n.FSM.View(), "nobody")
	assert.EqualValues(t, tokens.DefaultLifetime, got, "a tenant that is not there")
	assert.Equal(t, 1, lives.Len(), "a tenant that is not there")
}

// TestTheLifetimeCacheForgetsDeletedTenants asks for tenants of one state, and then for those of a state
// that lacks the first ones.
func TestTheLifetimeCacheForgetsDeletedTenants(t *testing.T) {
	t.Parallel()
	var lives tokens.LifetimeCache
	for _, prefix := range []string{"deleted", "live"} {
		n := testnode.New(t, testnode.Options{})
		for i := range 10 {
			id := fmt.Sprint(prefix, i)
			n.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: id}})
			lives.Longest(n.FSM.View(), id)
		}
	}
	assert.Equal(t, 10, lives.Len())
}
