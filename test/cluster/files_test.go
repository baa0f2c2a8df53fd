package cluster_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startOutcome is what the start of a node does with a damaged folder. The text is part of the error.
type startOutcome string

const (
	recovers    startOutcome = "" // the node starts, and gets the cluster's data by itself
	needsRepair startOutcome = "keyraft operator repair"
	needsFile   startOutcome = "back from a copy" // the operator puts the file back
	needsOwnDir startOutcome = "belongs to node"
	notPossible startOutcome = "the file never changes, or is equal on all nodes"
)

// fileKind is one row of the table in TestAStartRepairsOrExplainsEveryDamagedFile.
type fileKind struct {
	pattern string // the files that are flipped, cut short or deleted
	flip    string // the text in which a bit is flipped; "": the 20th byte
	whole   string // the file or folder that is replaced with an older one, or with another node's

	flipped, cutShort, missing, older, swapped startOutcome
}

// folderCopies holds copies of data folders from which a damaged folder is built.
type folderCopies struct{ good, older, other string }

// replacePath replaces the file or folder name in dir with the one in from.
func replacePath(t *testing.T, dir, from, name string) {
	t.Helper()
	source, target := filepath.Join(from, name), filepath.Join(dir, name)
	require.NoError(t, os.RemoveAll(target))
	if raw, err := os.ReadFile(source); err == nil {
		require.NoError(t, os.WriteFile(target, raw, 0o600))
		return
	}
	require.NoError(t, os.CopyFS(target, os.DirFS(source)))
}

// flipAt flips a bit in the last byte of each occurrence of text, or in the 20th byte if text is empty.
func flipAt(text string) func(string) error {
	return func(path string) error {
		file, err := os.OpenFile(path, os.O_RDWR, 0) // in place, because a running node may have mapped the file
		if err != nil {
			return err
		}
		defer file.Close()

		raw, err := os.ReadFile(path)
		places := []int{19}
		if text != "" {
			places = nil
			for at := range raw {
				if bytes.HasPrefix(raw[at:], []byte(text)) {
					places = append(places, at+len(text)-1)
				}
			}
		}
		if err != nil || len(places) == 0 {
			return errors.Join(err, errors.New(path+" lacks "+text))
		}

		for _, at := range places {
			if _, err := file.WriteAt([]byte{raw[at] ^ 2}, int64(at)); err != nil {
				return err
			}
		}
		return nil
	}
}

// cutShort leaves the first pages of a large file, and the first bytes of a small file.
func cutShort(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Size() > 16<<10 {
		return os.Truncate(path, 9000)
	}
	return os.Truncate(path, min(info.Size()/3, 15))
}

// prepareCopies fills the folder of n with every kind of file, and stops n. other is another member.
func prepareCopies(t *testing.T, n, other *testcluster.Node) (copies folderCopies) {
	t.Helper()
	for _, each := range []*testcluster.Node{n, other} {
		testwait.Until(t, "peers.txt", func() bool { _, err := os.Stat(filepath.Join(each.Dir, "peers.txt")); return err == nil })
	}
	for i, name := range []string{"older", "newer"} {
		mustRevoke(t, n, name+" in a snapshot")
		snapshot(t, n)
		mustRevoke(t, n, name+" in the log")
		mustRevoke(t, n, name+" at the end")
		if i == 1 {
			assertRevokedAt(t, other, "newer at the end")
			snapshot(t, other)
			other.Stop()
			copies.other = copyFolder(t, other)
			other.Restart()
			other.AwaitReady()
		}
		n.Stop()
		copies.older = copies.good
		copies.good = copyFolder(t, n)
		if i == 0 {
			n.Restart()
		}
	}
	return copies
}

// TestAStartRepairsOrExplainsEveryDamagedFile damages each kind of file in each way. The start must refuse with
// one line whose advice works, or recover by itself. In the end, the node must have the cluster's data (I1, I4).
func TestAStartRepairsOrExplainsEveryDamagedFile(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		const no = notPossible
		kinds := []fileKind{
			{"node.json", `"generation": 1`, "node.json", needsFile, needsFile, needsFile, no, needsOwnDir},
			{"raft.db", "newer in the log", "raft.db", needsRepair, needsRepair, needsRepair, needsRepair, needsRepair},
			{"state/CURRENT", "db-000001", "", needsRepair, needsRepair, needsRepair, no, no},
			{"state/db-*/MANIFEST-*", "", "", needsRepair, needsRepair, needsRepair, no, no},
			{"state/db-*/OPTIONS-*", "comparer=l", "", needsRepair, needsRepair, recovers, no, no},
			{"state/db-*/marker.*", "", "", no, no, needsRepair, no, no},
			{"state/db-*/*.sst", "", "state", needsRepair, needsRepair, needsRepair, recovers, recovers},
			{"snapshots/*/state.bin", "", "snapshots", recovers, recovers, recovers, needsRepair, recovers},
			{"snapshots/*/meta.json", `"ID":"n1`, "", needsRepair, needsRepair, needsRepair, no, no},
			{"snapshots/*/meta.sum", "", "", needsRepair, needsRepair, recovers, no, no},
			{"peers.txt", "127.0.0.1", "peers.txt", recovers, recovers, recovers, no, recovers},
			{"*", "", ".", no, no, no, recovers, needsOwnDir},
		}
		if level == checkpoints {
			kinds = append(kinds, fileKind{"snapshots/*/store/[0-9MO]*[0-9t]", "", "", recovers, recovers, recovers, no, no})
		}

		// The damaged node has no vote, so that its old folders cannot disturb elections. TestANodeNoticesThatTheClusterLostWrites
		// and TestDamagedFilesNameTheRepair cover voters.
		c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, NonVoters: 2, Trailing: 1})
		leader, n := c.Nodes()[0], c.Nodes()[1]
		copies := prepareCopies(t, n, c.Nodes()[2])

		for _, kind := range kinds {
			for _, test := range []struct {
				name   string
				want   startOutcome
				damage func()
			}{
				{"flipped", kind.flipped, func() { damageFiles(t, n, kind.pattern, flipAt(kind.flip)) }},
				{"cut short", kind.cutShort, func() { damageFiles(t, n, kind.pattern, cutShort) }},
				{"missing", kind.missing, func() { damageFiles(t, n, kind.pattern, os.Remove) }},
				{"older", kind.older, func() { replacePath(t, n.Dir, copies.older, kind.whole) }},
				{"swapped", kind.swapped, func() { replacePath(t, n.Dir, copies.other, kind.whole) }},
			} {
				if test.want == notPossible {
					continue
				}
				name := kind.pattern + " is " + test.name
				t.Log(name)

				replacePath(t, n.Dir, copies.good, ".")
				test.damage()

				followAdvice(t, n, test.want, func() { replacePath(t, n.Dir, copies.good, kind.whole) })
				mustRevoke(t, leader, name)
				assertRevokedAt(t, n, name)
				assertRevokedAt(t, n, "newer at the end")
				c.EqualChecksums()
				n.Kill()
			}
		}
	})
}

// followAdvice starts n, checks the outcome, and does what the error says. n runs afterwards.
func followAdvice(t *testing.T, n *testcluster.Node, want startOutcome, putBack func()) {
	t.Helper()
	err := n.TryRestart()
	if want == recovers {
		assert.NoError(t, err)
	} else if assert.ErrorContains(t, err, string(want)) {
		assert.NotContains(t, err.Error(), "\n")
	}
	switch {
	case err == nil:
		return
	case strings.Contains(err.Error(), string(needsRepair)):
		_, err := cluster.RepairFolder(n.Dir)
		require.NoError(t, err)
	default:
		putBack()
	}
	n.Restart()
}

// TestAFolderIsStartedTwice starts a second node in the folder of a running one. The second start must
// say what to do, and must not touch the unfinished snapshot of the first.
func TestAFolderIsStartedTwice(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := testcluster.Start(t, 1).Nodes()[0]
		unfinished := []string{filepath.Join(n.Dir, "restore"), filepath.Join(n.Dir, "snapshots", "2-9-1.tmp")}
		exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
		for _, dir := range unfinished {
			require.NoError(t, os.Mkdir(dir, 0o700))
		}
		assertStartRefused(t, n, "stop that process or choose another data directory")
		assert.True(t, exists(unfinished[0]), "the second start has deleted files of the running node")
		assert.True(t, exists(unfinished[1]), "the second start has deleted files of the running node")
		mustRevoke(t, n, "still running")
		n.Kill()
		n.Restart()
		assertRevokedAt(t, n, "still running")
		assert.False(t, slices.ContainsFunc(unfinished, exists), "what the crash has left is still there")
	})
}
