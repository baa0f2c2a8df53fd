package fsm

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func exactly(p *RestorePlan) {
	p.Foreign = true
	p.Exact = true
}

func (n *testNode) passDays(days int64) {
	n.now += days * 86_400_000
	n.must(&command.Expire{UpTo: n.now, Limit: 1000})
}

func newOtherCluster(t *testing.T, id string) *testNode {
	n := newEmptyNode(t)
	first := bootstrap()
	first.Cluster.Id = id
	n.must(first)
	return n
}

// newNodeAfterForeignRestore returns a node that has restored another cluster with the same records, and its backup from before.
func newNodeAfterForeignRestore(t *testing.T) (n *testNode, earlier []byte) {
	n = newFilledNode(t)
	earlier = n.snapshot()
	twin := newOtherCluster(t, "c2")
	twin.must(&command.PutClient{Client: client("app")})
	fillTables(twin)
	n.restoreWith(t, twin.snapshot(), exactly)
	return n, earlier
}

func TestABackupOfADivergedHistoryNeedsAnExactRestore(t *testing.T) {
	t.Parallel()
	n, earlier := newNodeAfterForeignRestore(t)
	between := n.snapshot()
	n.must(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k2", RevokeOld: true})
	n.must(revocation("apikey", "key1", 0, seconds(600)))
	n.passDays(40)
	n.must(&command.DropSigningKey{Tenant: "default", Id: "k1"})
	for _, backup := range [][]byte{earlier, between, earlier} {
		n.must(&command.DeleteClient{Tenant: "default", Id: "native"})
		plan := n.plan()
		plan.Foreign = true
		plan.Reseal = fakeReseal
		_, err := PrepareRestore(bytes.NewReader(backup), io.Discard, t.TempDir(), smallStoreOptions(), plan)
		assert.ErrorContains(t, err, "the option exact")
		rows := recordOnly(n.View().AuditHead("default")).GetSeq()
		assertListed(t, n.restoreWith(t, backup, exactly), "client native returned!", "api key key1 deleted")
		assert.Equal(t, rows+1, recordOnly(n.View().AuditHead("default")).GetSeq())
	}
}

func TestABackupOfADivergedHistoryRevivesNoRetiredClusterKey(t *testing.T) {
	t.Parallel()
	n, earlier := newNodeAfterForeignRestore(t)
	version := uint32(len(n.View().ClusterKeys("hash")) + 1)
	n.must(&command.RotateClusterKey{RetireOld: true, Key: &state.ClusterKey{Name: "hash", Version: version, Sealed: []byte("new")}})
	n.restoreWith(t, earlier, exactly)
	for _, k := range n.View().ClusterKeys("hash") {
		assert.Equal(t, string(k.GetSealed()) != "new", k.GetStatus() == state.ClusterKeyRetired, k.GetVersion())
	}
}

func TestAnUnknownClustersBackupRevivesNoSigningKey(t *testing.T) {
	t.Parallel()
	n := newOtherCluster(t, "c3")
	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	n.must(&command.PutSigningKey{Key: signingKey("k2", "ES256")})
	n.must(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "k2", RevokeOld: true})
	n.restoreWith(t, newFilledNode(t).snapshot(), exactly)
	k := n.View().SigningKey("default", "k1")
	assert.Nil(t, k, "got the key %v, want none", k)
}

func TestTheSafetyBackupReturnsOnlyKeysThatTheRestoreRemoved(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind, target string // revoked between the restores
		days         int64
		returns      bool
	}{
		{"apikey", "older", 6, true}, {"apikey", "newer", 6, false}, {"apikey", "newer", 9, false},
		{"application", "a1", 6, false}, {"keymanager", state.ResidentKeyManager, 6, false},
	} {
		n := newNodeForAPIKeys(t)
		n.must(putAPIKeyCommand("older"))
		backup := n.snapshot()

		n.must(putAPIKeyCommand("newer"))
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
		key := signingKey("k1", "ES256")
		key.Tenant = "acme"
		n.must(&command.PutSigningKey{Key: key})
		safety := n.snapshot()

		n.restoreWith(t, backup, exactly)
		n.must(revocation(c.kind, c.target, 0, seconds(600)))
		n.passDays(c.days)
		report := n.restoreWith(t, safety, exactly)

		assert.Empty(t, n.View().SigningKeys("acme"), "no rotation could reach them meanwhile")
		if !c.returns {
			assertListed(t, report, "api key newer deleted")
			continue
		}

		assertListed(t, report, "api key newer returned!", "api key older deleted")
		for range 2 {
			k := n.apiKey("newer")
			_, revoked := n.View().IsRevoked("default", "", "keymanager", state.ResidentKeyManager, k.GetHead(), k.GetCreatedAt()/1000)
			require.NotNil(t, k)
			assert.False(t, revoked)
			n.restoreWith(t, safety, exactly)
		}
	}
}

func (n *testNode) hasLiveAPIKey(id string) bool {
	k := n.apiKey(id)
	_, isRevoked := n.View().IsRevoked("default", "", "keymanager", state.ResidentKeyManager, k.GetHead(), k.GetCreatedAt()/1000)
	return k != nil && !isRevoked && !k.GetSuspended()
}

func TestAPIKeysGoOnUnlessTheyWereEnded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		since command.Command
		lives bool
	}{
		"another key is revoked":     {revocation("apikey", "other", 0, seconds(600)), true},
		"it is revoked":              {revocation("apikey", "older", 0, seconds(600)), false},
		"its application is revoked": {revocation("application", "a1", 0, seconds(600)), false},
		"all tokens are revoked":     {revocation("keymanager", state.ResidentKeyManager, 0, seconds(600)), false},
		"its application is deleted": {&command.DeleteApplication{Tenant: "default", Id: "a1"}, false},
		"its API is deleted":         {&command.DeleteAPI{Tenant: "default", Name: openAPI().GetName()}, true},
	} {
		for _, exact := range []bool{false, true} {
			n := newNodeForAPIKeys(t)
			n.must(putAPIKeyCommand("older"))
			backup := n.snapshot()

			n.must(c.since)
			since := n.snapshot()

			for _, days := range []int64{0, 9} { // by then the revocations have expired
				n.mustRestore(bytes.NewReader(since))
				n.passDays(days)
				n.restoreWith(t, backup, func(p *RestorePlan) { p.Exact = exact })
				assert.Equal(t, c.lives, n.hasLiveAPIKey("older"), "%s, exact %v, after %d days", name, exact, days)
			}
		}
	}
}

func TestARestoreKeepsAnAPIKeyRevokedThatWasAlsoRevokedInTheSecondOfTheBackup(t *testing.T) {
	t.Parallel()
	regenerate := putAPIKeyCommand("newer")
	regenerate.Key.Replaces = "older"
	for name, since := range map[string]command.Command{
		"it is regenerated":          regenerate,
		"its application is revoked": revocation("application", "a1", 0, seconds(600)),
	} {
		n := newNodeForAPIKeys(t)
		n.must(putAPIKeyCommand("older"))
		n.deleteAndUndeleteApplication("a1")
		backup := n.snapshot()
		n.must(since)

		n.restoreWith(t, backup, nil)
		assert.False(t, n.hasLiveAPIKey("older"), name)
	}
}

func TestAnUndoReturnsAnAPIKeyThatHadComeBackFromTheBin(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	backup := n.snapshot()
	n.must(putAPIKeyCommand("newer"))
	n.deleteAndUndeleteApplication("a1")
	safety := n.snapshot()

	n.restoreWith(t, backup, exactly)
	require.False(t, n.hasLiveAPIKey("newer"))
	n.restoreWith(t, safety, exactly)
	assert.True(t, n.hasLiveAPIKey("newer"))
}

// deleteAndUndeleteApplication leaves the application enabled, and revocations of it and of its API keys behind.
func (n *testNode) deleteAndUndeleteApplication(id string) {
	n.must(&command.DeleteApplication{Tenant: "default", Id: id})
	n.undelete("default", state.BinApplication, id)

	app, err := n.View().Application("default", id)
	require.NoError(n.t, err)
	require.NotNil(n.t, app)
	app.Disabled = false
	n.must(&command.PutApplication{Application: app, Expect: app.GetGeneration()})
}

func TestANewerAPIKeyGoesOnUnlessTheRestoreIsExact(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	backup := n.snapshot()
	n.must(putAPIKeyCommand("newer"))
	assertListed(t, n.restoreWith(t, backup, nil), "api key newer kept")
	assert.True(t, n.hasLiveAPIKey("newer"))
	assertListed(t, n.restoreWith(t, backup, exactly), "api key newer removed")
	assert.False(t, n.hasLiveAPIKey("newer"))
}

func TestAPIKeysGoOnInANewCluster(t *testing.T) {
	t.Parallel()
	lost, n := newNodeForAPIKeys(t), newOtherCluster(t, "c2")
	lost.must(putAPIKeyCommand("older"))
	n.restoreWith(t, lost.snapshot(), func(p *RestorePlan) { p.Foreign = true })
	assert.True(t, n.hasLiveAPIKey("older"))
}

func TestARestoreRevokesTheExternalClientOfARemovedKey(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	backup := n.snapshot()
	m := n.View().KeyManager("default", "okta")
	key := applicationKey("k3", "okta", m.GetId())
	key.KeyType = "SANDBOX"
	n.must(&command.PutApplicationKey{Key: key})
	assertWarned(t, n.restoreWith(t, backup, nil), `client "k3" at the key manager "okta"`)
	for id, want := range map[string]bool{"k2": false, "k3": true} {
		if got := n.isEnded("default", "okta", "client", id); got != want {
			t.Errorf("the client %s is revoked: %v, want %v", id, got, want)
		}
	}
}

func TestAnEmergencyRotationIgnoresTheLimitOfVersions(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	rotation := func(version uint32, isEmergency bool) command.Command {
		return &command.RotateClusterKey{RetireOld: isEmergency, Key: &state.ClusterKey{Name: "hash", Version: version, Sealed: []byte("k")}}
	}
	for version := uint32(2); version <= maxKeyVersions; version++ {
		n.must(rotation(version, false))
	}
	n.mustReject(rotation(maxKeyVersions+1, false), command.NotReady)
	n.must(rotation(maxKeyVersions+1, true))
}

func TestATenantGetsNoSAMLKeyOfAnotherWithItsName(t *testing.T) {
	t.Parallel()
	const name = "saml/acme"
	create := &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}}
	source := newBootedNode(t)
	source.must(create)
	for _, isForeign := range []bool{false, true} {
		n := newOtherCluster(t, "c2")
		empty := n.snapshot()
		n.must(create)
		n.must(&command.PutClusterKey{NewVersion: true, Key: &state.ClusterKey{Name: name, Version: 1, Status: statusActive}})
		if isForeign {
			n.restoreWith(t, source.snapshot(), exactly)
			assert.Empty(t, n.View().ClusterKeys(name))
			continue
		}
		n.restoreWith(t, empty, nil)
		n.must(create)
		assert.Equal(t, statusRevoked, n.View().ClusterKeys(name)[0].GetStatus())
	}
}

func TestClustersThatHavePartedRefuseEachOthersBackups(t *testing.T) {
	t.Parallel()
	source, successor := newBootedNode(t), newOtherCluster(t, "c2")
	common := source.snapshot()
	successor.restoreWith(t, common, exactly)
	source.must(&command.PutClient{Client: client("later")})
	sibling, third := newOtherCluster(t, "c3"), newOtherCluster(t, "c4")
	sibling.restoreWith(t, common, exactly)
	third.restoreWith(t, successor.snapshot(), exactly)
	for _, pair := range [][2]*testNode{{source, successor}, {successor, source}, {source, third}, {third, source}, {sibling, third}} {
		from, to := pair[0], pair[1]
		plan := to.plan()
		plan.Foreign = true
		plan.Exact = true
		plan.Reseal = fakeReseal
		_, err := PrepareRestore(bytes.NewReader(from.snapshot()), io.Discard, t.TempDir(), smallStoreOptions(), plan)
		assert.ErrorContains(t, err, "restore it into a new cluster")
	}
	successor.restoreWith(t, common, exactly)
}
