package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const repository = "../../.."

// runGit runs git in the repository dir and returns its output.
func runGit(dir string, args ...string) (string, error) {
	cmd := exec.Command("git", append([]string{"-C", dir}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// listReleases returns the releases before HEAD, the oldest first. A tag of HEAD itself does not count,
// because its data can only be committed after it.
func listReleases(dir string) ([]string, error) {
	out, err := runGit(dir, "-c", "versionsort.suffix=-", "tag", "--list", "v[0-9]*", "--merged", "HEAD",
		"--no-contains", "HEAD", "--sort=version:refname")
	return strings.Fields(out), err
}

// findCommit returns the full commit hash of a release.
func findCommit(dir, release string) (string, error) {
	out, err := runGit(dir, "rev-parse", "--verify", release+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("this copy of the sources lacks the history of the release %s, so that release cannot be built; "+
			"run 'git fetch --tags --unshallow', or use a full clone (%w)", release, err)
	}
	return strings.TrimSpace(out), nil
}

// findLastRelease returns the newest release before HEAD, or "". It fails if the clone lacks the tag of a
// recorded release, because the test would then pass with an older release than it should use.
func findLastRelease(dir string, recorded []string) (string, error) {
	for _, release := range recorded {
		if _, err := findCommit(dir, release); err != nil {
			return "", err
		}
	}
	releases, err := listReleases(dir)
	if len(releases) == 0 {
		return "", err
	}
	return releases[len(releases)-1], err
}

// listRecorded returns the releases that have test data.
func listRecorded(t *testing.T) (releases []string) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	if os.IsNotExist(err) {
		return nil
	}
	require.NoError(t, err)
	for _, e := range entries {
		if e.IsDir() {
			releases = append(releases, e.Name())
		}
	}
	return releases
}

// checkRecorded returns an error for each release in the repository dir that is not among the recorded ones.
func checkRecorded(dir string, recorded []string) error {
	releases, err := listReleases(dir)
	for _, release := range releases {
		if !slices.Contains(recorded, release) {
			err = errors.Join(err, fmt.Errorf("the release %s has no test data; run 'make upgrade-data TAG=%[1]s' and commit the result", release))
		}
	}
	return err
}

// buildRelease returns the keyraft program of a release. It builds the program once for each commit, with the
// release's own Makefile and go.mod, and keeps it in the user's cache folder.
func buildRelease(t *testing.T, release string) string {
	t.Helper()

	commit, err := findCommit(repository, release)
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

	_, err = runGit(repository, "archive", "--output", filepath.Join(sources, "sources.tar"), commit)
	require.NoError(t, err)
	for _, args := range [][]string{{"tar", "-xf", "sources.tar"}, {"make", "build", "VERSION=" + release}} {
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

// needGit skips the test if git does not work in dir. With KEYRAFT_REQUIRE=all, the test fails instead.
func needGit(t *testing.T, dir string) {
	t.Helper()
	if _, err := runGit(dir, "rev-parse", "HEAD"); err != nil {
		testsuite.Missing(t, "this test needs git and a clone: %v", err)
	}
}

func TestEveryTagHasItsData(t *testing.T) {
	t.Parallel()
	needGit(t, repository)
	require.NoError(t, checkRecorded(repository, listRecorded(t)))
}

// TestReleasesComeFromTags checks the choice of releases in a repository of its own.
func TestReleasesComeFromTags(t *testing.T) {
	t.Parallel()
	needGit(t, repository)
	dir := t.TempDir()
	git := func(args ...string) {
		t.Helper()
		settings := []string{"-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "-c", "tag.gpgsign=false"}
		_, err := runGit(dir, append(settings, args...)...)
		require.NoError(t, err)
	}
	git("init")
	for _, tag := range []string{"v0.9.0", "v0.10.0-rc1", "v0.10.0", "other", "v0.11.0"} {
		git("commit", "--allow-empty", "--message", tag)
		git("tag", tag)
	}
	last, err := findLastRelease(dir, []string{"v0.9.0"})
	assert.Equal(t, "v0.10.0", last)
	assert.NoError(t, err)
	_, err = findLastRelease(dir, []string{"v0.8.0"})
	assert.ErrorContains(t, err, "git fetch --tags --unshallow", "a clone without the history")
	recorded := []string{"v0.9.0", "v0.10.0-rc1", "v0.10.0"}
	assert.NoError(t, checkRecorded(dir, recorded), "at the newest tag")
	git("commit", "--allow-empty", "--message", "after the tag")
	assert.ErrorContains(t, checkRecorded(dir, recorded), "make upgrade-data TAG=v0.11.0", "after a tag without data")
}
