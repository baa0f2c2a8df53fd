package testsuite

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// InstallOnce runs a bash script in an empty cache folder, unless the same script has succeeded before, and returns
// the folder. The script must pin its versions. env holds further variables, which do not tell scripts apart.
func InstallOnce(t testing.TB, script string, env ...string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	dir := filepath.Join(cache, "keyraft", "neighbours", fmt.Sprintf("%.8x", sha256.Sum256([]byte(script))))
	done := filepath.Join(dir, ".installed")
	if _, err := os.Stat(done); err == nil {
		return dir
	}

	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.MkdirAll(dir, 0o755))
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", script, out)
	require.NoError(t, os.WriteFile(done, nil, 0o644))
	return dir
}
