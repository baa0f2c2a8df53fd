package upgrade

import (
	"archive/zip"
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// recording is an unpacked copy of a format's test data.
type recording struct {
	manifest
	shown
	dir   string
	shift time.Duration // see start
}

// TestEveryFormatOpens opens the recording of each format.
func TestEveryFormatOpens(t *testing.T) {
	t.Parallel()
	for _, folder := range listRecordings(t) {
		t.Run(filepath.Base(folder), func(t *testing.T) {
			t.Parallel()
			checkRecording(t, folder)
		})
	}
}

// TestThisBuildIsFitForARecording finds a record that fill lacks, before the format is closed.
func TestThisBuildIsFitForARecording(t *testing.T) {
	testsuite.Join(t, "upgrade")
	folder := t.TempDir()
	record(t, build{name: thisBuild, bin: testsuite.Keyraft(t)}, folder)
	checkRecording(t, folder)
}

func checkRecording(t *testing.T, folder string) {
	checks := map[string]func(*recording, *testing.T){
		"backup": (*recording).checkBackup, "levels": (*recording).checkLevels, "frozen files": (*recording).checkFrozen,
	}
	for _, data := range []string{killedFolder, stoppedFolder} {
		// One after the other, because two copies of a node that run at once find each other.
		t.Run(data+" folder", func(t *testing.T) { unpack(t, folder).checkDataFolder(t, data) })
	}
	for data := range unpack(t, folder).Replayed {
		checks[data+" log"] = func(r *recording, t *testing.T) { r.checkLog(t, data) }
	}

	for name, check := range checks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(unpack(t, folder), t)
		})
	}
}

func unpack(t *testing.T, folder string) *recording {
	t.Helper()
	r := &recording{manifest: readJSON[manifest](t, filepath.Join(folder, manifestFile)), dir: t.TempDir()}
	r.shift = time.Until(r.RecordedAt.Add(5 * time.Minute))
	archive, err := zip.OpenReader(filepath.Join(folder, archiveFile))
	require.NoError(t, err)
	defer archive.Close()
	require.NoError(t, os.CopyFS(r.dir, archive))
	r.shown = readJSON[shown](t, filepath.Join(r.dir, shownFile))
	if r.Format.Level == 1 {
		r.expectBudgetToRefuse()
		expectWebSocketsToBeNamed(r.Contents)
	}
	return r
}

// expectBudgetToRefuse notes a break that the changelog lists. In format 1, the caller whole has a budget of model tokens, which gateways
// then ignored behind another proxy.
func (r *recording) expectBudgetToRefuse() {
	for _, c := range r.Contents {
		for i, one := range c.Calls {
			if one.Caller == "whole" && one.Passes {
				c.Calls[i].Passes, c.Calls[i].Answer = false, "403 uncountable"
			}
		}
	}
}

// expectWebSocketsToBeNamed notes a text that has grown. A public operation of format 1 takes WebSockets, and its approver is told so.
func expectWebSocketsToBeNamed(ofFormat1 []contents) {
	for _, c := range ofFormat1 {
		change := c.Records[apisPath+"/tea-"+c.Name+"/confirmation"]["changes"].([]any)[0].(object)
		change["after"] = fmt.Sprint(change["after"], " (also WebSockets)")
	}
}

// start runs a node of this build. Its clock begins five minutes after the recording, so the recorded tokens,
// keys and certificates never grow old.
func (r *recording) start(t *testing.T, flags map[string]string) (_ *site, awaitReady func()) {
	t.Helper()
	now := func() time.Time { return time.Now().Add(r.shift) }
	maps.Copy(flags, map[string]string{
		"issuer": issuer, "seal-key-file": writeSecret(t, r.SealKey), "cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0",
	})
	n, awaitReady := apitest.Launch(t, flags, func(cfg *server.Config) { cfg.Now = now })
	return newSite(t, n.URL, r.AdminToken, now), awaitReady
}

func (r *recording) checkAuthenticator(s *site) {
	s.t.Helper()
	b := s.newBrowser()
	web := r.Contents[0].Web
	s.redeem(b, web, b.SubmitTo(s.t, s.signIn(b, web, "bob"), "/factor", "code", testfactor.CodeAt(s.t, r.Authenticator, s.now())))
}

var (
	// changeWithUse names the members of lists that tell of a node's own work, and not of what somebody has stored.
	changeWithUse = []string{"lag", "pending"} // of a webhook
	// changeWithRestart names what a node holds in memory, or stores only when it stops.
	changeWithRestart = []string{"last_used_at", "last_token"}
	// changeWithRestore names the lists that a restore into another cluster does not bring back.
	changeWithRestore = []string{"/admin/v1/admin-tokens", "/admin/v1/initial-access-tokens"}
)

// checkDataFolder upgrades a recorded node. While an old member is left, this build must do all that the release could do, and must store
// nothing that the release does not know. At a level that it does not serve, it must let that member be removed.
func (r *recording) checkDataFolder(t *testing.T, folder string) {
	dir, isServed := filepath.Join(r.dir, folder), r.Format.Level >= command.ServedLevel
	var added contents
	var before lists
	t.Run("before the newest level", func(t *testing.T) {
		flags := map[string]string{"data-dir": dir}
		if !isServed { // no member is left to hold the level
			flags[apitest.HighestLevel] = fmt.Sprint(command.ServedLevel)
		}
		s, awaitReady := r.start(t, flags)
		if !isServed {
			s.checkHeldBack(r.Contents[0], absentNode)
			s.Await(204, "DELETE", "/admin/v1/cluster/members/"+absentNode, nil)
		}
		awaitReady()
		s.checkLists(r.Lists, changeWithUse...)
		edge := s.startGatewayInProcess(r.Contents[0].Gateway)
		s.checkCalls(edge, &r.Contents[0])
		s.checkSameCluster(&r.Contents[0])
		r.checkAuthenticator(s)
		r.Federated = s.refresh(200, r.Contents[0].Web, r.Federated).Field("refresh_token")
		added = s.fill("mixed")
		added.Calls = append(added.Calls, s.noteLaterKeyManager(r.Contents[0]))
		s.checkCalls(edge, &added)
		before = s.readLists()

		if isServed {
			require.Equal(t, r.Format.Level, s.readLevel(), "the level has risen above that of a member")
			r.Format.checkRows(t, s.takeBackup())
		} else {
			require.EqualValues(t, command.ServedLevel, s.readLevel())
		}
	})
	require.False(t, t.Failed())

	isOpen := command.Level > command.ClosedLevel // a closed level must come unasked
	s, awaitReady := r.start(t, map[string]string{"data-dir": dir, "open-feature-level": fmt.Sprint(isOpen)})
	awaitReady()
	if isServed {
		s.Await(204, "DELETE", "/admin/v1/cluster/members/"+absentNode, nil)
	}
	s.awaitLevel(command.Level)
	s.checkLists(before, slices.Concat(changeWithUse, changeWithRestart)...)
	s.refresh(200, r.Contents[0].Web, r.Federated)
	edge := s.startGatewayInProcess(r.Contents[0].Gateway)
	for _, c := range []*contents{&r.Contents[0], &r.Contents[1], &added} {
		s.checkCalls(edge, c)
		s.checkSameCluster(c)
	}
	s.checkUsageOutlivesItsAPI(r.Contents[0])
}

// checkBackup restores a recorded backup into a new cluster.
func (r *recording) checkBackup(t *testing.T) {
	backup, err := os.ReadFile(filepath.Join(r.dir, backupFile))
	require.NoError(t, err)
	s, awaitReady := r.start(t, map[string]string{"bootstrap": "true", "admin-token-file": writeSecret(t, r.AdminToken)})
	awaitReady()
	s.restore(200, backup)
	level := s.readLevel()
	assert.EqualValues(t, command.Level, level, "the restore has set the feature level to %d", level)
	s.checkLists(r.Lists, slices.Concat(changeWithUse, changeWithRestore)...)
	edge := s.startGatewayInProcess(r.Contents[0].Gateway)
	for i := range r.Contents {
		s.checkCalls(edge, &r.Contents[i])
		s.checkRestored(&r.Contents[i])
	}
	s.checkCalls(edge, &contents{Calls: []call{s.noteLaterKeyManager(r.Contents[0])}})
	r.checkAuthenticator(s)
	s.checkUsageOutlivesItsAPI(r.Contents[0])
}

// checkLog replays a recorded log, from its snapshot and from its first entry. This build must
// get the same bytes as the release. Otherwise old and new nodes would diverge during an upgrade (I4).
func (r *recording) checkLog(t *testing.T, folder string) {
	dir, want := filepath.Join(r.dir, folder), r.Replayed[folder]
	losses := []string{"state", "snapshots"}
	if _, isCut := r.Replayed[earlyFolder]; isCut { // only that folder has the first entry, and it has no snapshot
		losses = losses[:1]
	}
	for _, lost := range losses {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, lost)))
		var replayed bytes.Buffer
		_, err := cluster.RescueData(dir, &replayed, cluster.RescueOptions{Scratch: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		got := hashTables(replayed.Bytes())
		var differing []string
		for table := range got {
			if got[table] != want[table] {
				differing = append(differing, table)
			}
		}
		slices.Sort(differing)
		assert.True(t, maps.Equal(got, want), "without the folder %s, the replay differs from the release's in the tables %v; a new rule may apply only from level %d on", lost, differing, r.Format.Level+1)
	}
}
