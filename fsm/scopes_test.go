package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func testScope(name string, includes ...string) *state.Scope {
	return &state.Scope{Tenant: "default", Name: name, Includes: includes}
}

// newNodeWithScopes returns a node with the role clerk, and a group and a scope that refer to it.
func newNodeWithScopes(t *testing.T) *testNode {
	t.Helper()
	n := newBootedNode(t)
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "staff", Roles: []string{"clerk"}}})
	s := testScope("read")
	s.Roles = []string{"clerk"}
	n.must(&command.PutScope{Scope: s})
	return n
}

func TestScopesCannotIncludeEachOther(t *testing.T) {
	t.Parallel()
	n := newNodeWithScopes(t)
	n.must(&command.PutScope{Scope: testScope("write", "read")})
	n.must(&command.PutScope{Scope: testScope("all", "write")})

	read := n.View().Scope("default", "read")
	for _, includes := range []string{"read", "write", "all"} {
		n.mustReject(&command.PutScope{Scope: testScope("read", includes), Expect: read.GetGeneration()}, command.Invalid)
	}
	n.mustReject(&command.PutScope{Scope: testScope("self", "self")}, command.Invalid)
	n.mustReject(&command.PutScope{Scope: testScope("other", "no such")}, command.Invalid)
	n.mustReject(&command.PutScope{Scope: testScope("twice", "read", "read")}, command.Invalid)
	n.mustReject(&command.DeleteScope{Tenant: "default", Name: "read"}, command.Conflict)

	v := n.View()
	for _, tt := range []struct {
		wide, narrow string
		want         bool
	}{
		{"all", "read", true}, {"all", "write", true}, {"write", "read", true}, {"read", "write", false},
		{"read", "read", true}, {"none", "none", true}, {"none", "read", false}, {"Write", "read", false},
	} {
		assert.Equal(t, tt.want, v.ScopeImplies("default", tt.wide, tt.narrow), "%s implies %s", tt.wide, tt.narrow)
	}
	assert.False(t, v.ScopeImplies("acme", "all", "read"), "another tenant's scope implies something here")

	n.must(&command.DeleteClient{Tenant: "default", Id: "app"}) // it names two of the scopes
	n.refuseUnknownScopes()
	n.must(&command.DeleteScope{Tenant: "default", Name: "all"})
	n.must(&command.DeleteScope{Tenant: "default", Name: "write"})
	n.must(&command.DeleteScope{Tenant: "default", Name: "read"})
}

// TestImpliesLeavesTheRecordsAlone checks that traversing a wide tree of scopes modifies no record.
func TestImpliesLeavesTheRecordsAlone(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for _, name := range []string{"a", "b", "c", "d"} {
		n.must(&command.PutScope{Scope: testScope(name)})
	}
	n.must(&command.PutScope{Scope: testScope("ab", "a", "b")})
	n.must(&command.PutScope{Scope: testScope("top", "c", "d", "ab")})
	for range 3 {
		assert.False(t, n.View().ScopeImplies("default", "top", "none"), "what top implies is wrong")
		assert.True(t, n.View().ScopeImplies("default", "top", "a"), "what top implies is wrong")
	}
	assert.NoError(t, n.View().CheckMemory())
}

func TestRegistryWritesCheckTheGeneration(t *testing.T) {
	t.Parallel()
	n := newNodeWithScopes(t)
	r := n.View().Role("default", "clerk")
	g := n.View().Group("default", "staff")
	s := n.View().Scope("default", "read")
	put := func(expect [3]uint64) []command.Command {
		return []command.Command{
			&command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}, Expect: expect[0]},
			&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "staff"}, Expect: expect[1]},
			&command.PutScope{Scope: testScope("read"), Expect: expect[2]},
		}
	}

	for _, c := range put([3]uint64{}) {
		n.mustReject(c, command.Exists)
	}
	for _, c := range put([3]uint64{99, 99, 99}) {
		n.mustReject(c, command.Stale)
	}

	now := [3]uint64{r.GetGeneration(), g.GetGeneration(), s.GetGeneration()}
	n.now += 5000
	for _, c := range put(now) {
		n.must(c)
	}
	again := n.View().Scope("default", "read")
	assert.Equal(t, s.GetCreatedAt(), again.GetCreatedAt(), "replaced")
	assert.Empty(t, again.GetRoles(), "replaced")

	for _, c := range []command.Command{
		&command.DeleteRole{Tenant: "default", Name: "clerk", Expect: now[0]},
		&command.DeleteGroup{Tenant: "default", Name: "staff", Expect: now[1]},
		&command.DeleteScope{Tenant: "default", Name: "read", Expect: now[2]},
	} {
		n.mustReject(c, command.Stale)
	}

	n.mustReject(&command.PutScope{Scope: testScope("new"), Expect: 4}, command.NotFound)
	n.mustReject(&command.PutScope{Scope: &state.Scope{Tenant: "nobody", Name: "x"}}, command.NotFound)
	n.mustReject(&command.PutRole{Role: &state.Role{Tenant: "default"}}, command.Invalid)
}

func TestTheRegistryIsBounded(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	long := testScope("long")
	long.Description = strings.Repeat("x", maxText+1)
	n.mustReject(&command.PutScope{Scope: long}, command.Invalid)
	many := testScope("many")
	for i := range maxNames + 1 {
		many.Claims = append(many.Claims, fmt.Sprint(i))
	}
	n.mustReject(&command.PutScope{Scope: many}, command.Invalid)
	var all []command.Command
	for i := range maxRegistered {
		all = append(all, &command.PutRole{Role: &state.Role{Tenant: "default", Name: fmt.Sprint(i)}})
	}
	for len(all) > 0 { // a thousand an entry
		n.do(all[:1000]...)
		all = all[1000:]
	}
	n.mustReject(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "one more"}}, command.NotReady)
	n.must(&command.PutScope{Scope: testScope("read")})
}

// TestTenantLifetimesAreBounded checks that no tenant lifetime can overflow when added to the clock.
func TestTenantLifetimesAreBounded(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.must(bootstrap())
	beyond := maxLifetime + 1
	for _, s := range []*state.TenantSettings{
		{RefreshTokenLifetime: beyond}, {RefreshIdleLifetime: -1}, {IdTokenLifetime: beyond}, {RefreshGrace: &beyond},
	} {
		n.mustReject(&command.PutTenant{Tenant: &state.Tenant{Id: "acme", Settings: s}}, command.Invalid)
	}
}
