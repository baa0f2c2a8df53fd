package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

func (n *testNode) stage(backup []byte, o storage.Options) *StagedBackup {
	n.t.Helper()
	o.FS = vfs.NewMem()
	staged, err := StageBackup(bytes.NewReader(backup), Staging{Dir: "scratch", Storage: o, Running: n.View()})
	require.NoError(n.t, err)
	n.t.Cleanup(func() { assert.NoError(n.t, staged.Discard()) })
	return staged
}

// rowsOf lists the rows of the tables that keep accepts.
func rowsOf(t *testing.T, db *storage.DB, keep func(*state.Table) bool) (rows []string) {
	require.NoError(t, db.Scan(nil, nil, func(key, value []byte) error {
		if table := state.TableByNumber(key[0]); keep(table) {
			rows = append(rows, fmt.Sprintf("%s %q %x", table.Name, key, value))
		}
		return nil
	}))
	return rows
}

func isLog(t *state.Table) bool { return t.Restore == state.RestoreLog }

func (n *testNode) appendAudit(tenant string, count int) {
	n.must(&command.AppendAudit{Tenant: tenant, Rows: slices.Repeat([][]byte{[]byte(`{"action":"test"}`)}, count)})
}

// changeAtRandom proposes writes to the tables that grow with the users. Some are refused, which does no harm.
func (n *testNode) changeAtRandom(random *rand.Rand, count int) {
	for range count {
		n.now += 1000
		id := fmt.Sprint("r", random.IntN(8))
		user := recordOnly(n.View().User("default", id))
		switch choice := random.IntN(9); {
		case choice == 0:
			n.appendAudit([]string{"default", "acme"}[random.IntN(2)], 1+random.IntN(3))
		case choice == 1:
			n.applyOne(&command.TrimAudit{Tenant: "default", UpTo: recordOnly(n.View().AuditHead("default")).GetTrimmed() + 2})
		case choice == 2:
			n.applyOne(consumeCode(fmt.Sprint("code ", n.index)))
		case user == nil:
			n.applyOne(&command.PutUser{User: testUser(id, fmt.Sprint("name", random.IntN(12)))})
		case choice == 3:
			n.applyOne(&command.DeleteUser{Tenant: "default", Id: id})
		case choice == 4:
			n.applyOne(&command.PutCredential{Credential: testCredential(id, fmt.Sprint("key", random.IntN(6)), "passkey")})
		case choice == 5:
			n.applyOne(attemptCommand(id, false))
		case choice == 6:
			n.applyOne(revocation("subject", id, 0, seconds(9000)))
		default:
			n.editUser(id, func(u *state.User) { u.Password, u.Disabled = fmt.Sprint("hash ", n.index), random.IntN(3) == 0 })
		}
	}
}

// The merge reads only what the staging has noted, and writes in pieces. Neither may change its result.
func TestAStagedRestoreEqualsAWalkThroughEverything(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := newFilledNode(t)
		n.changeAtRandom(random, 40)
		backup := n.snapshot()
		n.changeAtRandom(random, 20)
		early := n.stage(backup, smallStoreOptions())
		early.spillAt = 0
		n.changeAtRandom(random, 30)

		late := n.stage(backup, smallStoreOptions())
		late.differing = storage.NewKeySet(1, slices.Concat(comparedTables, logTables))
		for _, table := range slices.Concat(comparedTables, logTables) {
			late.differing.Add([]byte{table}) // and so all keys that begin with it
		}

		plan := n.plan()
		plan.Exact = seed%2 == 1
		got, err := early.Merge(plan)
		require.NoError(t, err)
		want, err := late.Merge(plan)
		require.NoError(t, err)

		require.NotEmpty(t, want.Changes)
		assert.Equal(t, want, got, "seed %d", seed)
		hasNoChain := func(t *state.Table) bool { return t.Name != "meta" && t.Name != "event span" } // that hashes the writes as they came
		assert.Equal(t, rowsOf(t, late.db, hasNoChain), rowsOf(t, early.db, hasNoChain), "seed %d", seed)
		assert.Equal(t, late.view.Counters(), early.view.Counters(), "seed %d", seed)

		running, restored := rowsOf(t, n.View().Store(), isLog), rowsOf(t, early.db, isLog)
		assert.Subset(t, restored, running, "seed %d", seed)
		assert.Len(t, restored, len(running)+2*len(n.View().Tenants()), "each tenant gets a row, and the feed its span")
	}
}

func TestAMergeReadsNoUnchangedUserOrAuditRow(t *testing.T) {
	t.Parallel()
	readsOfMerge := func(users int) int64 {
		var reads atomic.Int64
		o := smallStoreOptions()
		o.FS, o.OnRead = vfs.NewMem(), func(byte) { reads.Add(1) }
		n := openNodeIn(t, t.TempDir(), o)
		n.must(bootstrap())
		n.must(&command.PutTrustedIssuer{Issuer: &state.TrustedIssuer{Tenant: "default", Issuer: "https://idp.example", MapToUser: true}})
		for i := range users {
			id := fmt.Sprintf("u%03d", i)
			n.do(&command.PutUser{User: testUser(id, id)}, &command.PutCredential{Credential: testCredential(id, id, "passkey")})
			n.appendAudit("default", 2)
		}
		backup := n.snapshot()
		n.appendAudit("default", users/10)
		n.editUser("u001", func(u *state.User) { u.Password = "before the staging" })
		staged := n.stage(backup, o)
		n.editUser("u002", func(u *state.User) { u.Password = "after the staging" })

		reads.Store(0)
		report, err := staged.Merge(n.plan())
		require.NoError(t, err)
		require.Len(t, report.Changes, 2)
		return reads.Load()
	}
	assert.Equal(t, readsOfMerge(10), readsOfMerge(300))
}

func TestARestoreStoresNoSessionsOrTokens(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	countDropped := func(db *storage.DB) (count int) {
		require.NoError(t, db.Scan(nil, nil, func(key, _ []byte) error {
			if state.IsDroppedInRestore(key) {
				count++
			}
			return nil
		}))
		return count
	}
	require.Greater(t, countDropped(n.View().Store()), len(state.TablesRestored(state.RestoreDropped)), "with the rows of their expiry")

	n.mustRestore(bytes.NewReader(mustPrepare(t, n.snapshot(), n.plan())))

	assert.Zero(t, countDropped(n.View().Store()))
	assert.Nil(t, recordOnly(n.View().Session("default", "of-u1")))
	assert.NotNil(t, recordOnly(n.View().User("default", "u1")))
}

func TestAReportCountsWhatItHasNoRoomFor(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	backup := n.snapshot()
	for i := range 5 {
		n.must(&command.PutUser{User: testUser(fmt.Sprint("u", i), fmt.Sprint("name", i))})
	}
	n.must(&command.PutClient{Client: client("newer")})
	staged := n.stage(backup, smallStoreOptions())
	staged.listAtMost = 2

	report, err := staged.Merge(n.plan())

	require.NoError(t, err)
	var kinds []string
	for _, c := range report.Changes {
		kinds = append(kinds, c.Kind)
	}
	assert.ElementsMatch(t, []string{"user", "user", "client"}, kinds)
	assert.Equal(t, []ChangeCount{{Kind: "user", Outcome: outcomeRemoved, Count: 3}}, report.Unlisted)
	assert.Contains(t, report.Warnings, `the list leaves out 3 more records of the kind "user" with the outcome "removed"`)
}

func TestARestoreEndsIfItHasDroppedAnAuditLogThatItNeeds(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	staged := n.stage(n.snapshot(), smallStoreOptions())
	n.must(&command.DeleteTenant{Id: "acme", Force: true})

	_, err := staged.Merge(n.plan())

	assert.ErrorContains(t, err, "a tenant was deleted while the backup was read")
}
