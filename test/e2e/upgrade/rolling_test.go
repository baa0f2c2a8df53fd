package upgrade

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// rollingUpgrade is a cluster on its way from one program to a newer one.
type rollingUpgrade struct {
	*machine
	oldBin, newBin     string
	oldLevel, newLevel uint64
	// whileMixed runs when a node of the new program leads nodes of the old one, and afterwards when the level has risen.
	whileMixed, afterwards func(*site)
	voters                 []*node
	spare                  *node // a non-voter without load
	load                   *load
	contents               []contents
	gateways               []edge
}

// edge is a running gateway.
type edge struct {
	name    string
	api     proc.API
	process *proc.Process
}

func TestUpgradeFromTheLastRelease(t *testing.T) {
	testsuite.Join(t, "upgrade")
	newBin, nothing := testsuite.Keyraft(t), func(*site) {}
	forEachServedFormat(t, func(t *testing.T, oldBin string) {
		u := &rollingUpgrade{
			machine: newMachine(t), oldBin: oldBin, newBin: newBin, newLevel: command.Level, whileMixed: nothing, afterwards: nothing,
		}
		u.run(t)
	})
}

// run follows docs/operate/upgrade.md with real programs, under load.
func (u *rollingUpgrade) run(t *testing.T) {
	u.startOldCluster()
	n1, n2, n3 := u.voters[0], u.voters[1], u.voters[2]
	first := u.contents[0]
	for _, name := range []string{"g1", "g2"} {
		api, process := u.startGateway(name, u.oldBin, first.Gateway, u.voters...)
		u.gateways = append(u.gateways, edge{name, api, process})
	}
	u.checkDecisions()
	exported := t.TempDir()
	u.runCommand(u.oldBin, n1, "export", "--dir", exported)
	u.load = startLoad(t, u.voters, []proc.API{u.gateways[0].api, u.gateways[1].api}, first)
	backup := n1.site(t).takeBackup()

	t.Log("a follower is upgraded, rolled back and upgraded again")
	u.makeLeader(n1)
	n2.restart(u.newBin)
	u.work("a", n2, n3)
	n2.restart(u.oldBin)
	u.load.awaitProgress()
	n2.restart(u.newBin)

	t.Log("a node of the new build joins through a node of the old release")
	early := n1.invite("early", "127.0.0.1", "nonvoter")
	early.start(u.newBin)
	early.stop()

	t.Log("the new build leads two nodes of the old release")
	u.makeLeader(n2)
	u.whileMixed(n2.site(t))
	u.work("b", n2, n1)

	t.Log("the leader is upgraded")
	u.makeLeader(n1)
	n1.restart(u.newBin)
	u.work("c", n3, n1)
	u.spare.restart(u.newBin)
	u.awaitAnnouncement(u.spare)
	u.spare.stop()

	t.Log("one gateway is upgraded before the last node, and one after it")
	u.upgradeGateway(0)
	n3.restart(u.newBin)
	n3.site(t).awaitLevel(u.newLevel)
	assert.Contains(t, u.runCommand(u.newBin, n3, "apply", "-f", exported, "--dry-run"), "No changes")
	u.afterwards(n3.site(t))
	u.contents = append(u.contents, n3.site(t).fill("new"))
	u.checkDecisions()
	u.upgradeGateway(1)
	u.load.stop()

	t.Logf("%d JWTs, %d clients, %d opaque tokens, %d revocations; %d writes or reads were repeated after a 503",
		u.load.steps[0].Load()+u.load.steps[1].Load(), len(u.load.clients), len(u.load.active), len(u.load.revoked), u.load.repeated.Load())
	u.compareData()
	for _, n := range u.voters {
		u.load.checkNode(n)
	}
	for _, g := range u.gateways {
		u.load.checkGateway(g.api)
	}
	for i := range u.contents {
		u.voters[i%len(u.voters)].site(t).checkSameCluster(&u.contents[i])
	}
	u.checkDowngrades()
	u.rollBack(backup, first)
	u.checkLogs()
}

func (u *rollingUpgrade) startOldCluster() {
	n1 := u.bootstrap("n1", u.oldBin)
	u.voters = []*node{n1, n1.invite("n2", "127.0.0.1", "voter"), n1.invite("n3", "127.0.0.1", "voter")}
	u.spare = n1.invite("spare", "127.0.0.1", "nonvoter")
	for _, n := range []*node{u.voters[1], u.voters[2], u.spare} {
		n.start(u.oldBin)
	}
	await(u.t, "three voters", func(ctx context.Context) error {
		members, err := n1.ListMembers(ctx)
		for _, m := range members {
			if m.ID != u.spare.name && m.Suffrage != "voter" {
				return fmt.Errorf("%s does not vote yet", m.ID)
			}
		}
		return err
	})
	u.oldLevel = n1.site(u.t).readLevel()
	u.contents = []contents{n1.site(u.t).fill("old")}
}

// upgradeGateway replaces a gateway by one of the new program, as behind a load balancer.
func (u *rollingUpgrade) upgradeGateway(i int) {
	old := u.gateways[i]
	api, process := u.startGateway(old.name+"-new", u.newBin, u.contents[0].Gateway, u.voters...)
	u.gateways[i] = edge{old.name, api, process}
	u.load.pause(func() {
		u.load.gateways[i] = api
		u.load.checkGateway(old.api)
	})
	assert.Zero(u.t, old.process.Terminate(patience), "the exit code of %s", old.name)

	u.load.awaitProgress()
	u.checkDecisions()
}

// checkDecisions requires that each gateway answers every noted call as the first one did.
func (u *rollingUpgrade) checkDecisions() {
	for _, g := range u.gateways {
		for i := range u.contents {
			u.voters[0].site(u.t).checkCalls(g.api.Base, &u.contents[i])
		}
	}
}

func (u *rollingUpgrade) makeLeader(n *node) {
	await(u.t, n.name+" to lead", func(ctx context.Context) error {
		if status, err := n.GetStatus(ctx); err != nil || status.State == "leader" {
			return err
		}
		err := n.Call(ctx, "POST", "/admin/v1/cluster/transfer-leader", object{"id": n.name}, nil)
		return fmt.Errorf("it does not lead yet; the transfer gave %v", err)
	})
}

// work stores records of many kinds through one node, and uses them at a node with the other program.
func (u *rollingUpgrade) work(name string, writer, reader *node) {
	u.load.awaitProgress()
	c := writer.site(u.t).fill(name)
	reader.site(u.t).checkSameCluster(&c)
	u.contents = append(u.contents, c)
	u.checkDecisions()
	level := writer.site(u.t).readLevel()
	require.Equal(u.t, u.oldLevel, level, "the cluster went to feature level %d, although a node has level %d", level, u.oldLevel)
	u.load.pause(u.compareData)
}

// compareData requires that all voters hold the same bytes (I4).
func (u *rollingUpgrade) compareData() {
	ctx, cancel := context.WithTimeout(u.t.Context(), patience)
	defer cancel()
	_, err := proc.EqualChecksums(ctx, u.voters[0].API, u.voters[1].API, u.voters[2].API)
	require.NoError(u.t, err)
}

// awaitAnnouncement waits until the cluster has stored that n runs the new program.
func (u *rollingUpgrade) awaitAnnouncement(n *node) {
	testwait.Until(u.t, "the announcement of "+n.name, func() (announced bool) {
		eachRow(n.site(u.t).takeBackup(), func(key, value []byte) {
			if table := state.TableByNumber(key[0]); table.Name == "node" {
				record, err := table.DecodeRecord(value)
				require.NoError(u.t, err)
				row := record.(*state.Node)
				announced = announced || row.GetId() == n.name && row.GetFeatureLevel() == uint32(u.newLevel)
			}
		})
		return announced
	})
}

// expectReason requires a message with both feature levels, and with advice that names a release.
func (u *rollingUpgrade) expectReason(what, message string) {
	u.t.Helper()
	for line := range strings.Lines(message) {
		hasLevels := strings.Contains(line, fmt.Sprint("feature level ", u.newLevel)) &&
			(strings.Contains(line, fmt.Sprint("understands ", u.oldLevel)) || strings.Contains(line, fmt.Sprint("supports only ", u.oldLevel)))
		namesRelease := strings.Contains(line, "newer") || strings.Contains(line, "release")
		if hasLevels && namesRelease && !strings.Contains(line, "repair") {
			u.t.Logf("the old release refuses %s: %s", what, strings.TrimSpace(line))
			return
		}
	}
	u.t.Errorf("the old release refuses %s without the reason:\n%s", what, message)
}

// checkDowngrades starts the old release in the upgraded cluster. It must refuse and do no harm, so that the new
// one works afterwards.
func (u *rollingUpgrade) checkDowngrades() {
	if u.oldLevel == u.newLevel { // nothing stands in the way
		u.spare.start(u.oldBin)
		return
	}
	u.expectReason("the log", u.spare.startRefused(u.oldBin)) // this node was stopped before the level rose
	u.spare.start(u.newBin)
	u.spare.site(u.t).awaitLevel(u.newLevel)
	u.spare.stop()
	u.expectReason("the data folder", u.spare.startRefused(u.oldBin))
	u.spare.start(u.newBin)
	u.load.checkNode(u.spare)

	late := u.voters[0].invite("late", "127.0.0.1", "nonvoter")
	u.expectReason("to join", late.startRefused(u.oldBin))
	late.start(u.newBin) // with the same token
}

// rollBack restores the backup from before the upgrade, with its contents c, into a new cluster of the old
// release.
func (u *rollingUpgrade) rollBack(backup []byte, c contents) {
	s := u.bootstrap("back", u.oldBin).site(u.t)
	if u.oldLevel < u.newLevel {
		u.expectReason("the backup", s.restore(422, u.voters[0].site(u.t).takeBackup()).Body)
	}
	s.restore(200, backup)
	s.checkRestored(&c)
}

// checkLogs fails if a process has crashed, or has replaced data that differed from the other nodes' data.
func (u *rollingUpgrade) checkLogs() {
	files, err := filepath.Glob(filepath.Join(u.dir, "*.log"))
	require.NoError(u.t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(u.t, err)
		for line := range strings.Lines(string(text)) {
			assert.NotContains(u.t, line, "panic:", filepath.Base(file))
			assert.NotContains(u.t, line, "differs", filepath.Base(file))
		}
	}
}
