package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// newNodeWithBackup returns a backup and a node that has changed since that backup.
func newNodeWithBackup(t *testing.T) (now *testNode, backup []byte) {
	t.Helper()
	n := newFilledNode(t)
	n.now += 500 // the backup lies in the middle of a second
	n.must(&command.PutNode{Node: &state.Node{Id: "n1", ClusterAddr: "old", PublicKey: digest("n1 key")}})
	n.must(&command.PutJoinToken{Hash: digest("j2"), Token: &state.JoinToken{ExpiresAt: t0 + 9e6}})
	n.must(&command.PutAdminToken{Hash: digest("op"), Token: &state.AdminToken{Id: "op"}})
	backup = n.snapshot()

	n.now += 10_000
	n.must(&command.PutNode{Node: &state.Node{Id: "n1", ClusterAddr: "new", PublicKey: digest("n1 key")}})
	n.must(&command.PutJoinToken{Hash: digest("j3"), Token: &state.JoinToken{ExpiresAt: t0 + 9e6}})
	n.must(&command.Join{Hash: digest("j3"), CaVersion: 1, Node: &state.Node{Id: "n2", PublicKey: digest("n2")}})
	n.must(&command.PutClusterKey{
		NewVersion: true, Key: &state.ClusterKey{Name: "ca", Version: 2, PublicPart: []byte("new ca"), Status: "active"},
	})
	n.must(&command.PutClusterKey{
		NewVersion: true, Key: &state.ClusterKey{Name: "hash", Version: 2, Sealed: []byte("new hash"), Status: "active"},
	})
	n.must(&command.PutAdminToken{Hash: digest("newer"), Token: &state.AdminToken{Id: "newer"}})
	n.must(revocation("subject", "bob", 0, seconds(9000)))
	n.must(revocation("subject", "alice", 0, seconds(9000)))
	long := client("long")
	long.AccessTokenLifetime = 40_000
	n.must(&command.PutClient{Client: long})
	n.must(&command.SetIssuer{Issuer: "https://new.example"})
	return n, backup
}

func (n *testNode) plan() RestorePlan {
	return RestorePlan{Now: n.View(), Head: n.View().Head() + 5, Index: n.index, Clock: n.now + 60_000}
}

func mustPrepare(t *testing.T, backup []byte, p RestorePlan) []byte {
	t.Helper()
	var out bytes.Buffer
	dir := filepath.Join(t.TempDir(), "scratch")
	report, err := PrepareRestore(bytes.NewReader(backup), &out, dir, smallStoreOptions(), p)
	require.NoError(t, err)
	if size := report.Size; size != int64(out.Len()) {
		t.Errorf("size %d, written %d", size, out.Len())
	}
	_, err = os.Stat(dir)
	assert.True(t, os.IsNotExist(err), "the scratch folder is still there")
	return out.Bytes()
}

// TestABackupRestoresIntoItsOwnCluster restores a backup into the cluster that created it.
func TestABackupRestoresIntoItsOwnCluster(t *testing.T) {
	t.Parallel()
	n, backup := newNodeWithBackup(t)
	old, p := n.View(), n.plan()
	taken, err := ReadHeader(bytes.NewReader(backup))
	require.NoError(t, err)

	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))
	v := n.View()
	assert.NoError(t, v.CheckMemory())
	assert.Equal(t, old.Epoch()+1, v.Epoch())
	assert.Equal(t, p.Index, v.Index())
	assert.Equal(t, p.Clock+1, v.Clock())
	assert.False(t, v.PredatesRestore(v.Clock()), "a login right after the restore")

	// Every reassigned sequence number is above all earlier ones (I5).
	for _, e := range n.events() {
		if e.GetSeq() > taken.Head && e.GetSeq() <= p.Head+HeadMargin {
			t.Errorf("event %v lies within the seqs that were known before", e)
		}
	}

	assert.Nil(t, v.Client("default", "long"), "a client of after the backup is there")
	c := v.Cluster()
	assert.Equal(t, p.Clock, c.GetRestoredAt())
	assert.Equal(t, "https://new.example", c.GetIssuer())
	assert.Equal(t, "c1", c.GetId())

	m := v.Node("n1")
	require.Len(t, v.Nodes(), 2)
	assert.Equal(t, "new", m.GetClusterAddr())
	ca, hashes := v.ClusterKeys("ca"), v.ClusterKeys("hash")
	require.Len(t, ca, 2)
	assert.Len(t, hashes, 2)

	for _, name := range []string{"j", "j2", "j3"} {
		assert.Nil(t, v.JoinToken(digest32(name)), "join token %q came back", name)
	}
	for _, name := range []string{"admin", "op", "newer"} {
		assert.NotNil(t, v.AdminToken(digest32(name)), "operator's token %q is gone", name)
	}

	// Union of the revocations.
	for _, user := range []string{"bob", "alice"} {
		_, ok := v.IsRevoked("default", "", "subject", user, old.Head(), seconds(10))
		assert.True(t, ok, "the revocation of %s after the backup is forgotten", user)
	}
	_, ok := v.IsRevoked("default", "", "token", "j1", 0, 0)
	assert.True(t, ok, "a revocation of the backup is forgotten")

	n.now = p.Clock
	r := n.must(revocation("subject", "next", 0, seconds(9000)))
	assert.Greater(t, r.Seq, p.Head+HeadMargin, "the next seq %d was given before", r.Seq)
}

// TestARestoreBringsNoLeakedKeyBack checks that signing keys and gateways revoked after the backup stay
// revoked. The current key still signs, and a retired key still verifies. Another cluster's backup brings its
// own keys and gateways.
func TestARestoreBringsNoLeakedKeyBack(t *testing.T) {
	t.Parallel()
	for _, foreign := range []bool{false, true} {
		n := newBootedNode(t)
		gateway := func(id string) *command.PutGateway {
			return &command.PutGateway{Gateway: &state.Gateway{Id: id, Credential: digest(id)}}
		}

		for _, k := range []string{"leaked", "second"} {
			n.must(&command.PutSigningKey{Key: signingKey(k, "ES256")})
		}
		n.must(&command.PutSigningKey{Key: signingKey("calm", "EdDSA")})
		n.must(gateway("stolen"))
		n.must(gateway("kept"))
		backup := n.snapshot()

		n.must(&command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: "second", RevokeOld: true})
		n.must(&command.PutSigningKey{Key: signingKey("calmer", "EdDSA")})
		n.must(&command.RotateSigningKey{Tenant: "default", Alg: "EdDSA", To: "calmer"})
		n.must(&command.DeleteGateway{Id: "stolen"})
		n.must(gateway("new"))
		if foreign {
			n = newEmptyNode(t)
			first := bootstrap()
			first.Cluster.Id = "c2"
			n.must(first)
			n.must(gateway("new"))
		}

		p := n.plan()
		p.Foreign = true // the flag alone must revive nothing
		p.Reseal = fakeReseal
		n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))

		v, status := n.View(), map[string]string{}
		for _, k := range v.SigningKeys("default") {
			status[k.GetId()] = k.GetStatus()
		}
		want := map[string]string{"leaked": statusRevoked, "second": statusActive, "calm": statusRetired, "calmer": statusActive}
		gateways := map[string]bool{"stolen": false, "kept": true, "new": true}
		if foreign {
			want = map[string]string{"leaked": statusActive, "second": statusNext, "calm": statusActive}
			gateways = map[string]bool{"stolen": true, "kept": true, "new": false}
		}

		if !maps.Equal(status, want) {
			t.Errorf("foreign %v: keys %v, want %v", foreign, status, want)
		}
		for id, ok := range gateways {
			row := v.Gateway(id) != nil
			index := v.GatewayByCredential(digest32(id)) != nil
			assert.Equal(t, ok, row, "foreign %v: %s", foreign, id)
			assert.Equal(t, ok, index, "foreign %v: %s", foreign, id)
		}
		assert.NoError(t, v.CheckMemory())
	}
}

func TestARestoreEndsEveryEarlierToken(t *testing.T) {
	t.Parallel()
	n, backup := newNodeWithBackup(t)
	p := n.plan()
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))
	isRevoked := func(tenant string, head uint64) bool {
		_, ok := n.View().IsRevoked(tenant, "", "keymanager", "resident", head, n.now/1000)
		return ok
	}
	for _, tenant := range []string{"default", "acme"} {
		assert.True(t, isRevoked(tenant, 1), "%s: a token from before the backup", tenant)
		assert.True(t, isRevoked(tenant, p.Head), "%s: the last token before the restore", tenant)
		assert.False(t, isRevoked(tenant, n.View().Head()), "%s: a token from after the restore", tenant)
	}
	n.now = p.Clock + 40_000_000 // lifetime of the token issued to "long" just before the restore
	n.must(&command.Expire{UpTo: n.now, Limit: 1000})
	assert.True(t, isRevoked("default", p.Head), "the revocation ends before the last token of a client that the backup doesn't know")
	n.now += 10_000_000
	n.must(&command.Expire{UpTo: n.now, Limit: 1000})
	assert.False(t, isRevoked("default", p.Head), "it stays for ever")
}

// TestForeignBackupsNeedPermission checks that another cluster's backup is rejected unless explicitly allowed. The
// running cluster then keeps its name, members and operators.
func TestForeignBackupsNeedPermission(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithBackup(t)
	other := newEmptyNode(t)
	b := bootstrap()
	b.Cluster.Id, b.Node.Id, b.AdminToken, b.Keys[0].PublicPart = "c2", "x1", digest("foreign admin"), []byte("foreign ca")
	other.must(b)
	other.must(&command.PutClient{Client: client("foreign")})
	backup := other.snapshot()

	var out bytes.Buffer
	scratch := filepath.Join(t.TempDir(), "scratch")
	_, err := PrepareRestore(bytes.NewReader(backup), &out, scratch, smallStoreOptions(), n.plan())
	assert.ErrorIs(t, err, ErrForeign)
	assert.Zero(t, out.Len())
	p := n.plan()
	p.Foreign = true
	p.Reseal = fakeReseal
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))
	v := n.View()
	c := v.Cluster()
	require.NotNil(t, v.Client("default", "foreign"), "client there")
	assert.Equal(t, "c1", c.GetId(), "client there")
	assert.Len(t, v.Nodes(), 2, "client there")
	assert.Nil(t, v.AdminToken(digest32("foreign admin")), "an operator of the other cluster is let in")
	assert.NotNil(t, v.AdminToken(digest32("admin")), "this cluster's operator is locked out")
	ca := v.ClusterKeys("ca")
	require.Len(t, ca, 2)
	assert.Equal(t, "ca cert", string(ca[0].GetPublicPart()))
}

// TestDamagedBackupsWriteNothing checks that nothing is written for a backup that is truncated, corrupted, from a newer
// level, or has a wrong index.
func TestDamagedBackupsWriteNothing(t *testing.T) {
	t.Parallel()
	n, backup := newNodeWithBackup(t)
	refuse := func(name string, bad []byte) {
		t.Helper()
		wrote := false
		w := writerFunc(func(p []byte) (int, error) { wrote = true; return len(p), nil })
		dir := filepath.Join(t.TempDir(), "scratch")
		_, err := PrepareRestore(bytes.NewReader(bad), w, dir, smallStoreOptions(), n.plan())
		require.Error(t, err, name)
		assert.False(t, wrote, name)
		_, err = os.Stat(dir)
		assert.True(t, os.IsNotExist(err), "%s: the scratch folder is still there", name)
	}
	for _, at := range []int{0, 11, 60, len(backup) / 2, len(backup) - 33, len(backup) - 1} {
		refuse(fmt.Sprint("cut at ", at), backup[:at])
		bad := bytes.Clone(backup)
		bad[at] ^= 4
		refuse(fmt.Sprint("flipped at ", at), bad)
	}
	rows := n.rows()
	h := headerOf(n.View())
	h.FeatureLevel = command.Level + 1
	refuse("a newer level", forgeSnapshot(t, h, rows))
	h = headerOf(n.View())
	h.Index += 1000
	refuse("another index than its rows", forgeSnapshot(t, h, rows))

	// A valid backup with a higher index gets this log's index, so no entry is skipped.
	ahead := newFilledNode(t)
	ahead.index = 1 << 40
	ahead.must(consumeCode("far"))
	n.mustRestore(bytes.NewReader(mustPrepare(t, ahead.snapshot(), n.plan())))
	n.now = n.View().Clock()
	n.must(&command.PutClient{Client: client("goes on")})
	require.NotNil(t, n.View().Client("default", "goes on"), "a command behind the restore was swallowed")
	assert.Less(t, n.index, uint64(1<<40), "a command behind the restore was swallowed")
}

// fakeReseal is a RestorePlan's reseal function for test keys that are not really sealed.
func fakeReseal(k *state.ClusterKey, version uint32) (*state.ClusterKey, error) {
	k = cloneOf(k)
	k.Version = version
	return k, nil
}

// TestRestoreKeepsUsedValues checks that a value that was used after the backup stays used (I3). The
// simulation found the replay with seed 2: the assertion's iat was later than the restore.
func TestRestoreKeepsUsedValues(t *testing.T) {
	t.Parallel()
	n, backup := newNodeWithBackup(t)
	use := func(id string) *command.Consume {
		return &command.Consume{Tenant: "default", ValueKind: "assertion", Id: id, ExpiresAt: seconds(900)}
	}
	n.must(use("used"))
	p := n.plan()
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))
	n.mustReject(use("used"), command.AlreadyUsed)
	n.must(use("unused"))
}

func TestARestoreForgetsNoGatewayProcess(t *testing.T) {
	t.Parallel()
	record := func(name string) command.Command {
		return &command.PutGatewayInstance{Instance: &state.GatewayInstance{Id: name, Name: name, Gateway: "edge", Status: state.InstanceActive}}
	}

	for place, want := range map[string]string{"running cluster": "newer", "new machines": "newer older unknown"} {
		n := newBootedNode(t)
		n.must(&command.PutGateway{Gateway: &state.Gateway{Id: "idle", Credential: digest("idle")}})
		n.must(record("older"))
		backup := n.snapshot()

		n.must(&command.WriteOffGatewayInstance{Records: []string{"older"}})
		if place == "new machines" {
			n = newEmptyNode(t)
			first := bootstrap()
			first.Cluster.Id = "c2"
			n.must(first)
		}
		n.must(record("newer"))

		plan := n.plan()
		plan.Foreign = true
		plan.Exact = true
		plan.Reseal = fakeReseal
		n.mustRestore(bytes.NewReader(mustPrepare(t, backup, plan)))

		instances, err := n.View().GatewayInstances()
		var names []string
		for _, instance := range instances {
			names = append(names, instance.GetName())
		}
		got := strings.Join(names, " ")
		assert.Equal(t, want, got, place)
		assert.NoError(t, err, place)
	}
}

func TestAnotherClustersRestorePassesTheBackupsEarlierOnes(t *testing.T) {
	t.Parallel()
	old, next, first := newBootedNode(t), newEmptyNode(t), bootstrap()
	old.restoreWith(t, old.snapshot(), nil)
	backup := old.snapshot()
	for range 2 {
		old.restoreWith(t, backup, nil)
	}
	first.Cluster.Id = "c2"
	next.now = old.now + 10_000
	next.must(first)
	next.restoreWith(t, backup, func(p *RestorePlan) { p.Foreign = true })
	assert.Greater(t, next.View().Head(), old.View().Head())
}
