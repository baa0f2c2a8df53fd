package upgrade

import (
	"bytes"
	"crypto/sha256"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestAFolderWithoutTheFormatMarkIsLeftAlone gives the program a folder as builds before the first release wrote it.
func TestAFolderWithoutTheFormatMarkIsLeftAlone(t *testing.T) {
	t.Parallel()
	bin := testsuite.Keyraft(t)
	n := newMachine(t).bootstrap("n1", bin)
	n.stop()
	path := filepath.Join(n.dir, "node.json")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, bytes.Replace(text, []byte(`"format": 1,`), nil, 1), 0o600))
	before := hashFiles(t, n.dir)

	const advice = "a build from before the first release"
	assert.Contains(t, n.startRefused(bin), advice)
	for _, args := range [][]string{
		{"operator", "repair", n.dir, "--yes"},
		{"operator", "snapshot", "rescue", n.dir, filepath.Join(t.TempDir(), "rescued.snap")},
	} {
		out, err := exec.Command(bin, args...).CombinedOutput()
		assert.Error(t, err, args)
		assert.Contains(t, string(out), advice, args)
	}
	assert.Equal(t, before, hashFiles(t, n.dir))
}

func hashFiles(t *testing.T, dir string) map[string][sha256.Size]byte {
	t.Helper()
	sums := map[string][sha256.Size]byte{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		sums[path] = sha256.Sum256(text)
		return err
	}))
	return sums
}
