package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const largeGroup = 3*holdersPerBatch + 7

func memberID(i int) string { return fmt.Sprintf("u%04d", i) }

// newNodeWithLargeGroup returns a node with the group sales of the source hr, and the group's generation.
func newNodeWithLargeGroup(t *testing.T) (*testNode, uint64) {
	n := newBootedNode(t)
	return n, n.addLargeGroup()
}

func (n *testNode) addLargeGroup() (generation uint64) {
	var users []command.Command
	var ids []string
	for i := range largeGroup {
		ids = append(ids, memberID(i))
		users = append(users, &command.PutUser{User: scimUser(memberID(i), memberID(i), false)})
	}
	for _, r := range n.do(users...) {
		require.Equal(n.t, command.Accepted, r.Reject)
	}
	return n.must(scimGroup("sales", "", 0, ids...)).Generation
}

func (n *testNode) countMembers(group string) int {
	ids, err := n.View().ScimUserIDs("default", "hr", state.ScimMemberOf(group))
	require.NoError(n.t, err)
	return len(ids)
}

// finishGroupChange runs the remaining batches, each on a node that has just started from a snapshot.
func (n *testNode) finishGroupChange() {
	require.True(n.t, n.hasBatchesLeft(), "the first command has done it all")
	for n.hasBatchesLeft() {
		n.mustRestore(bytes.NewReader(n.snapshot()))
		before := n.countMembers("sales")
		n.must(&command.ReleaseHolders{Tenant: "default", Name: "sales", IsGroup: true})
		require.LessOrEqual(n.t, before-n.countMembers("sales"), holdersPerBatch)
	}
	assert.Zero(n.t, n.countMembers("sales"))
}

func TestLargeGroupIsRenamedInBatches(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithLargeGroup(t)
	rename := scimGroup("sales", "trade", generation)
	rename.Remove = []string{memberID(0), memberID(largeGroup - 1)}
	generation = n.must(rename).Generation
	assert.Equal(t, holdersPerBatch-1, n.countMembers("trade"))

	n.mustReject(scimGroup("trade", "third", generation), command.Stale)
	n.mustReject(scimGroup("sales", "", 0), command.Stale)
	n.mustReject(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "sales"}}, command.Conflict)

	n.finishGroupChange()
	assert.Equal(t, largeGroup-2, n.countMembers("trade"))
	n.must(scimGroup("sales", "", 0))
}

func TestRestoreFinishesARenameInTheBackup(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithLargeGroup(t)
	n.must(scimGroup("sales", "trade", generation))
	require.Error(t, checkNoGroupChange(n.View()))

	finished, err := finishGroupChanges(n.View())
	require.NoError(t, err)
	require.NoError(t, checkNoGroupChange(finished))
	members, err := finished.ScimUserIDs("default", "hr", state.ScimMemberOf("trade"))
	require.NoError(t, err)
	assert.Len(t, members, largeGroup)
}

func TestLargeGroupLosesItsMembersInBatches(t *testing.T) {
	t.Parallel()
	for name, commands := range map[string]func(generation uint64) []command.Command{
		"deleted": func(uint64) []command.Command {
			return []command.Command{&command.DeleteGroup{Tenant: "default", Name: "sales"}}
		},
		"released": func(generation uint64) []command.Command {
			release := scimGroup("sales", "", generation)
			release.Release = true
			return []command.Command{release}
		},
		"deleted during a rename": func(generation uint64) []command.Command {
			return []command.Command{scimGroup("sales", "trade", generation), &command.DeleteGroup{Tenant: "default", Name: "trade"}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, generation := newNodeWithLargeGroup(t)
			for _, c := range commands(generation) {
				n.must(c)
			}
			n.finishGroupChange()
			assert.Zero(t, n.countMembers("trade"))
		})
	}
}

func TestAMemberInTheBinDoesNotJoinTheNextGroupOfThatName(t *testing.T) {
	t.Parallel()
	last := memberID(largeGroup - 1)
	for _, order := range []string{
		"delete bin finish create undelete", "delete bin finish undelete create",
		"rename bin finish create undelete", "rename bin finish undelete create",
		"bin rename finish create undelete", "bin rename finish undelete create",
	} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			n, _ := newNodeWithLargeGroup(t)
			acts := map[string]func(){
				"delete":   func() { n.must(&command.DeleteGroup{Tenant: "default", Name: "sales"}) },
				"rename":   func() { n.must(scimGroup("sales", "trade", n.View().Group("default", "sales").GetGeneration())) },
				"bin":      func() { n.must(&command.DeleteUser{Tenant: "default", Id: last}) },
				"finish":   n.finishGroupChange,
				"create":   func() { n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "sales"}}) },
				"undelete": func() { n.undelete("default", state.BinUser, last) },
			}
			for act := range strings.FieldsSeq(order) {
				n.now += 2000
				acts[act]()
			}
			assert.Empty(t, recordOnly(n.View().User("default", last)).GetGroups())
		})
	}
}

func TestAUserInTheBinKeepsAGroupWhoseNameWasFreedBefore(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	user := testUser("u", "ann")
	user.Groups = []string{"sales"}
	create := func() command.Command {
		return &command.PutGroup{Group: &state.Group{Tenant: "default", Name: "sales"}}
	}
	for _, c := range []command.Command{
		create(), &command.DeleteGroup{Tenant: "default", Name: "sales"}, create(),
		&command.PutUser{User: user}, &command.DeleteUser{Tenant: "default", Id: "u"},
	} {
		n.now += 2000
		n.must(c)
	}
	n.undelete("default", state.BinUser, "u")
	assert.Equal(t, []string{"sales"}, recordOnly(n.View().User("default", "u")).GetGroups())
}

func TestPagesOfASourceFollowItsUsers(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithLargeGroup(t)
	for _, change := range []command.Command{
		&command.PutUser{User: testUser("other", "bob")},
		&command.PutUser{User: scimUser("a", "first", false)},
		&command.DeleteUser{Tenant: "default", Id: memberID(127)},
	} {
		n.must(change)
		all, err := n.View().ScimUserIDs("default", "hr", state.ScimEverybody)
		require.NoError(t, err)
		for _, skip := range []int{0, 127, 128, 129, 256, len(all) - 1, len(all)} {
			page, total, err := n.View().ScimUserPage(scimSource("hr"), skip, 100)
			require.NoError(t, err)
			assert.Equal(t, len(all), total)
			assert.Equal(t, all[skip:min(skip+100, len(all))], append([]string{}, page...), "after %d", skip)
		}
	}
}
