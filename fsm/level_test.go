package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// hashAtLevel applies a golden case to a cluster at the feature level, and then deletes what has expired. It
// returns a hash of all results and all changes.
func hashAtLevel(t *testing.T, cases []goldenCase, g goldenCase, level uint32) string {
	t.Helper()
	n := openMemoryNode(t)
	sum := sha256.New()
	for _, name := range append(strings.Fields(g.after), g.name) {
		c := cases[slices.IndexFunc(cases, func(c goldenCase) bool { return c.name == name })]
		sum.Write(n.applyRaw(readHex(t, goldenFile(c, "entry")))[0].AppendTo(nil))
		if name == "bootstrap" {
			n.must(&command.SetFeatureLevel{Level: level})
		}
	}
	n.now += 400 * 86_400_000
	n.applyOne(&command.Expire{UpTo: n.now, Limit: expireLimit})
	chain := n.View().Applied().Chain
	sum.Write(chain[:])
	return fmt.Sprintf("%x", sum.Sum(nil)[:8])
}

// TestOlderLevelsKeepTheirRules applies the golden commands at each older feature level, as this binary must
// during an upgrade. TestGolden does so for level 1. When you raise command.Level, run this test with
// -write-golden before you change a rule.
func TestOlderLevelsKeepTheirRules(t *testing.T) {
	t.Parallel()
	cases := goldenCases()
	for level := uint32(2); level < command.Level; level++ {
		path := filepath.Join("testdata", fmt.Sprintf("level%d.txt", level))
		if _, err := os.Stat(path); err != nil && *write {
			var text []byte
			for _, g := range cases {
				text = fmt.Appendf(text, "%s %s\n", g.name, hashAtLevel(t, cases, g, level))
			}
			writeNew(t, path, text)
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			name, want, _ := strings.Cut(strings.TrimSpace(line), " ")
			t.Run(fmt.Sprint(level, "/", name), func(t *testing.T) {
				t.Parallel()
				g := cases[slices.IndexFunc(cases, func(g goldenCase) bool { return g.name == name })]
				assert.Equal(t, want, hashAtLevel(t, cases, g, level), "the command has another effect than on a node of level %d; a new rule, field or table needs atLevel(%d)", level, level+1)
			})
		}
	}
}

// TestDowngradesSayWhy gives this binary the data of a newer release. Each refusal must name both feature
// levels and the way out.
func TestDowngradesSayWhy(t *testing.T) {
	t.Parallel()
	const newer = command.Level + 1
	expect := func(what string, err error, advice string) {
		t.Helper()
		for _, want := range []string{
			fmt.Sprint("feature level ", newer), fmt.Sprint("understands ", command.Level), advice, "backup from before the upgrade",
		} {
			assert.ErrorContains(t, err, want, what)
		}
	}
	n := newLatestLevelNode(t)
	header := headerOf(n.View())
	header.FeatureLevel = newer
	stream := forgeSnapshot(t, header, n.rows())
	_, err := RewriteBackup(bytes.NewReader(stream), io.Discard, t.TempDir(), smallStoreOptions(), n.plan())
	expect("a backup", err, "upgrade every node first")
	expect("the leader's snapshot", n.Restore(bytes.NewReader(stream)), "start a newer one")
	n.Apply(n.index+1, 1, entry(n.header(), mustEncode(t, &command.SetFeatureLevel{Level: newer}, key("level"), [8]byte{}, false)))
	expect("the log", n.haltedBy(), "start a newer one")

	// A newer release may store rows that this binary cannot load. They must not look like damage.
	n = newLatestLevelNode(t)
	b := state.NewBatch(n.View())
	b.SetLevel(newer)
	_, err = b.Commit(n.index+1, 1)
	b.Close()
	require.NoError(t, err)
	rows := n.db.NewBatch()
	rows.Set(storage.Key(0x02, "a tenant in a new form"), []byte{0xff})
	require.NoError(t, rows.Commit())
	rows.Close()
	require.NoError(t, n.Close())
	err = n.open()
	expect("a data folder", err, "intact")
	assert.ErrorIs(t, err, command.ErrNewer, "the data folder counts as damaged")
}

// TestNoNewerBackupDuringAnUpgrade checks that an upgraded leader refuses a backup which its older followers
// could not install.
func TestNoNewerBackupDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	backup := newLatestLevelNode(t).snapshot()
	n := newBootedNode(t)
	n.must(&command.SetFeatureLevel{Level: command.Level - 1})
	_, err := RewriteBackup(bytes.NewReader(backup), io.Discard, t.TempDir(), smallStoreOptions(), n.plan())
	assert.ErrorContains(t, err, "upgrade every node first", "during the upgrade")
	n.must(&command.SetFeatureLevel{Level: command.Level})
	mustRewrite(t, backup, n.plan())
}
