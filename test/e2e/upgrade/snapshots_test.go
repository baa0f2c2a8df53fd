package upgrade

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestTheLastReleaseSharesItsSnapshots lets each program lead a follower of the other, and then start on the other's snapshot (I8).
func TestTheLastReleaseSharesItsSnapshots(t *testing.T) {
	testsuite.Join(t, "upgrade")
	newBin := testsuite.Keyraft(t)
	forEachServedFormat(t, func(t *testing.T, oldBin string) { checkSnapshotsAreShared(t, oldBin, newBin) })
}

func checkSnapshotsAreShared(t *testing.T, oldBin, newBin string) {
	for name, bins := range map[string][2]string{"this build leads": {newBin, oldBin}, "the release leads": {oldBin, newBin}} {
		t.Run(name, func(t *testing.T) {
			leader := newMachine(t).bootstrap("n1", oldBin, "--raft-snapshot-log", "1MiB", "--raft-trailing-logs", "1")
			spare := leader.invite("spare", "127.0.0.1", "nonvoter") // it holds the feature level
			spare.start(oldBin)
			spare.stop()
			leader.site(t).fill("old")
			leader.restart(bins[0])
			follower := leader.invite("n2", "127.0.0.1", "nonvoter")
			compare := func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				_, err := proc.EqualChecksums(ctx, leader.API, follower.API)
				require.NoError(t, err)
			}

			follower.start(bins[1])
			assert.Contains(t, follower.process.ReadLog(), "copied to local snapshot")
			compare()

			for i, n := range []*node{leader, follower} {
				n.stop()
				require.NoError(t, os.RemoveAll(filepath.Join(n.dir, "state")))
				n.start(bins[1-i])
				assert.Contains(t, n.process.ReadLog(), "was restored from it")
			}
			compare()
		})
	}
}
