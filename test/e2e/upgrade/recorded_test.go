package upgrade

import (
	"archive/zip"
	"bytes"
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
)

// movedLogFile holds the raft.db of the first release after that release's own "keyraft operator move-log n1
// --to bolt". The folder was recorded in the raft-wal format, so an operator must take this step too (ADR 105).
const movedLogFile = "moved-log.zip"

// recording is an unpacked copy of a release's test data.
type recording struct {
	manifest
	t   *testing.T
	dir string
}

// forEachRelease runs test for the data of each release.
func forEachRelease(t *testing.T, test func(*testing.T, *recording)) {
	t.Parallel()
	for _, release := range listRecorded(t) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			r := &recording{manifest: readManifest(t, release), t: t, dir: t.TempDir()}
			r.unpack(archiveFile)
			if release == firstRelease {
				require.NoError(t, os.RemoveAll(filepath.Join(r.dir, dataFolder, "wal")))
				require.NoError(t, os.Remove(filepath.Join(r.dir, dataFolder, "raft.db")))
				r.unpack(movedLogFile)
			}
			test(t, r)
		})
	}
}

func (r *recording) unpack(name string) {
	r.t.Helper()
	archive, err := zip.OpenReader(filepath.Join("testdata", r.Release, name))
	require.NoError(r.t, err)
	defer archive.Close()
	require.NoError(r.t, os.CopyFS(r.dir, archive))
}

// start runs a node of this build. Its clock begins five minutes after the recording, so the recorded tokens,
// keys and certificates never grow old.
func (r *recording) start(flags map[string]string) *site {
	r.t.Helper()
	shift := time.Until(r.RecordedAt.Add(5 * time.Minute))
	now := func() time.Time { return time.Now().Add(shift) }
	maps.Copy(flags, map[string]string{
		"issuer": issuer, "seal-key-file": writeSecret(r.t, r.SealKey), "cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0",
	})
	n := apitest.StartWith(r.t, flags, func(cfg *server.Config) { cfg.Now = now })
	return newSite(r.t, n.URL, r.AdminToken, now)
}

func (r *recording) checkAuthenticator(s *site) {
	r.t.Helper()
	b := s.newBrowser()
	web := r.Contents[0].Web
	s.redeem(b, web, b.SubmitTo(r.t, s.signIn(b, web, "bob"), "/factor", "code", testfactor.CodeAt(r.t, r.Authenticator, s.now())))
}

// TestDataFolderOfEveryRelease upgrades a recorded node. While an old member is left, this build must do all
// that the release could do, and must store nothing that the release does not know.
func TestDataFolderOfEveryRelease(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *recording) {
		s := r.start(map[string]string{"data-dir": filepath.Join(r.dir, dataFolder)})
		s.checkSameCluster(&r.Contents[0])
		r.checkAuthenticator(s)
		added := s.fill("mixed")
		level := s.readLevel()
		require.Equal(t, r.Format.Level, level, "the cluster went to feature level %d, although a member has level %d", level, r.Format.Level)
		r.Format.checkRows(t, s.takeBackup())

		s.Await(204, "DELETE", "/admin/v1/cluster/members/"+absentNode, nil)
		s.awaitLevel(command.Level)
		s.checkSameCluster(&r.Contents[1])
		s.checkSameCluster(&added)
	})
}

// TestBackupOfEveryRelease restores a recorded backup into a new cluster.
func TestBackupOfEveryRelease(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *recording) {
		backup, err := os.ReadFile(filepath.Join(r.dir, backupFile))
		require.NoError(t, err)
		s := r.start(map[string]string{"bootstrap": "true", "admin-token-file": writeSecret(t, r.AdminToken)})
		s.restore(200, backup)
		level := s.readLevel()
		assert.EqualValues(t, command.Level, level, "the restore has set the feature level to %d", level)
		for i := range r.Contents {
			s.check(&r.Contents[i])
		}
		r.checkAuthenticator(s)
	})
}

// TestLogOfEveryRelease replays a recorded log, from its snapshot and from its first entry. This build must
// get the same bytes as the release. Otherwise old and new nodes would diverge during an upgrade (I4).
func TestLogOfEveryRelease(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *recording) {
		dir := filepath.Join(r.dir, dataFolder)
		for _, lost := range []string{"state", "snapshots"} {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, lost)))
			var replayed bytes.Buffer
			_, err := cluster.RescueData(dir, t.TempDir(), &replayed, slog.New(slog.DiscardHandler))
			require.NoError(t, err)
			got := hashTables(replayed.Bytes())
			var differing []string
			for table := range got {
				if got[table] != r.Replayed[table] {
					differing = append(differing, table)
				}
			}
			slices.Sort(differing)
			assert.True(t, maps.Equal(got, r.Replayed), "without the folder %s, the replay differs from the release's in the tables %v; a new rule in Apply needs atLevel(%d)", lost, differing, r.Format.Level+1)
		}
	})
}
