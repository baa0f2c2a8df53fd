package upgrade

import (
	"bytes"
	"cmp"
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
	require.GreaterOrEqual(t, command.ClosedLevel, command.Level-1)
	for level := uint64(1); level <= command.ClosedLevel; level++ {
		require.DirExists(t, folderOfFormat(level), "level %d is closed, so it needs a recording; see 'make upgrade-data'", level)
		folders = append(folders, folderOfFormat(level))
	}
	require.NoDirExists(t, folderOfFormat(command.ClosedLevel+1), "that level has a recording, so raise command.ClosedLevel")
	return folders
}

// laterCommits holds the last commit of each format whose recording is from an earlier one.
var laterCommits = map[uint64]string{2: "0ef5202f4"}

// findLastCommit returns the last commit whose program knows no format beyond this one.
func findLastCommit(t *testing.T, level uint64) string {
	t.Helper()
	return cmp.Or(laterCommits[level], readJSON[manifest](t, filepath.Join(folderOfFormat(level), manifestFile)).Commit)
}

// forEachServedFormat runs a test with the program of each closed format beside whose nodes this build serves.
func forEachServedFormat(t *testing.T, test func(t *testing.T, oldBin string)) {
	require.GreaterOrEqual(t, command.ClosedLevel, command.ServedLevel)
	for level := uint64(command.ServedLevel); level <= command.ClosedLevel; level++ {
		t.Run(fmt.Sprint("format ", level), func(t *testing.T) { test(t, buildCommit(t, findLastCommit(t, level))) })
	}
}

// buildCommit returns the keyraft program of a commit. It builds the program once, with that commit's own Makefile
// and go.mod but for replaceWithdrawnModules, and keeps it in the user's cache folder.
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

	extract(t, sources, commit)
	replaceWithdrawnModules(t, sources)
	runIn(t, sources, "make", "build", "VERSION="+commit[:9])

	require.NoError(t, os.Rename(filepath.Join(sources, "bin", "keyraft"), bin))
	return bin
}

// extract writes these paths of a commit into the folder sources, or without any, all its files.
func extract(t *testing.T, sources, commit string, paths ...string) {
	t.Helper()
	_, err := runGit(append([]string{"archive", "--output", filepath.Join(sources, "sources.tar"), commit}, paths...)...)
	require.NoError(t, err)
	runIn(t, sources, "tar", "-xf", "sources.tar")
}

func runIn(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "GOWORK=off", "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%v: %s", args, out)
}

// withoutWithdrawnModules is the first commit that needs no module which has been withdrawn.
const withoutWithdrawnModules = "4061810ef"

// replaceWithdrawnModules gives older sources the versions of that commit for raft and its neighbours, and its SCIM schemas.
func replaceWithdrawnModules(t *testing.T, sources string) {
	t.Helper()
	modules, err := os.ReadFile(filepath.Join(sources, "go.mod"))
	require.NoError(t, err)
	if !bytes.Contains(modules, []byte("elimity-com/scim")) {
		return
	}

	extract(t, sources, withoutWithdrawnModules, "cmd/keyraft/library_metrics.go", "internal/lazyregexp",
		"identity/scim/attributes.go", "identity/scim/discovery.go", "identity/scim/filter.go", "identity/scim/patch.go",
		"identity/scim/schema.go", "identity/scim/values.go")
	_, err = runGit("show", "--output", filepath.Join(sources, "scim.patch"), withoutWithdrawnModules, "--", "identity/scim/scim.go")
	require.NoError(t, err)
	runIn(t, sources, "git", "apply", "-C1", "scim.patch")

	runIn(t, sources, "go", "mod", "edit", "-go=1.27.0",
		"-droprequire=github.com/elimity-com/scim", "-droprequire=github.com/q-uint/xsd-datetime",
		"-require=github.com/hashicorp/raft@v1.7.2", "-require=github.com/hashicorp/raft-boltdb/v2@v2.3.1",
		"-require=github.com/hashicorp/memberlist@v0.5.3", "-require=github.com/hashicorp/go-metrics@v0.5.4")
	runIn(t, sources, "go", "list", "-mod=mod", "-deps", "./cmd/...") // completes go.mod and go.sum
}
