package upgrade

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
)

const repository = "../../.."

// runGit runs git in this repository and returns its output.
func runGit(args ...string) (string, error) {
	cmd := exec.Command("git", append([]string{"-C", repository}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// findCommit returns the full hash of the commit with this name.
func findCommit(name string) (string, error) {
	out, err := runGit("rev-parse", "--verify", name+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("this copy of the sources lacks the commit %s, so it cannot be built; "+
			"run 'git fetch --unshallow', or use a full clone (%w)", name, err)
	}
	return strings.TrimSpace(out), nil
}

// folderOfFormat returns the folder of a format's recording. A format has the number of its feature level.
func folderOfFormat(level uint64) string {
	return filepath.Join("testdata", fmt.Sprint("format-", level))
}

// listRecordings returns the folders of the recorded formats, the oldest first. Only the newest level may still be open.
func listRecordings(t *testing.T) (folders []string) {
	t.Helper()
	for level := uint64(1); level < command.Level; level++ {
		require.DirExists(t, folderOfFormat(level), "level %d is closed, so it needs a recording; see 'make upgrade-data'", level)
		folders = append(folders, folderOfFormat(level))
	}
	if _, err := os.Stat(folderOfFormat(command.Level)); err == nil {
		folders = append(folders, folderOfFormat(command.Level))
	}
	return folders
}

// buildCommit returns the keyraft program of a commit. It builds the program once, with that commit's own Makefile
// and go.mod, and keeps it in the user's cache folder.
func buildCommit(t *testing.T, release string) string {
	t.Helper()

	commit, err := findCommit(release)
	require.NoError(t, err)
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	dir := filepath.Join(cache, "keyraft", "releases", commit)
	bin := filepath.Join(dir, "keyraft")
	if _, err := os.Stat(bin); err == nil {
		return bin
	}

	t.Logf("building %s into %s", release, dir)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	sources, err := os.MkdirTemp(dir, "sources-") // on the same file system, for the rename
	require.NoError(t, err)
	defer os.RemoveAll(sources)

	_, err = runGit("archive", "--output", filepath.Join(sources, "sources.tar"), commit)
	require.NoError(t, err)
	for _, args := range [][]string{{"tar", "-xf", "sources.tar"}, {"make", "build", "VERSION=" + commit[:9]}} {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = sources
		cmd.Env = append(os.Environ(), "MAKEFLAGS=", "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("build the release %s: %s: %v\n%s", release, args[0], err, out)
		}
	}

	require.NoError(t, os.Rename(filepath.Join(sources, "bin", "keyraft"), bin))
	return bin
}
