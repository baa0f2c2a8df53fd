package e2e

import (
	"archive/zip"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// describeFolder returns a line for everything in dir, with the time of its last change and a hash of its bytes.
func describeFolder(t *testing.T, dir string) string {
	t.Helper()
	var lines strings.Builder
	require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		var content []byte
		if !info.IsDir() {
			content, err = os.ReadFile(path)
		}
		fmt.Fprintf(&lines, "%s %v %v %x\n", path, info.Mode(), info.ModTime(), sha256.Sum256(content))
		return err
	}))
	return lines.String()
}

// TestARaftWALFolderIsRefusedUntouched gives a recorded folder to every command that opens a data folder.
func TestARaftWALFolderIsRefusedUntouched(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	archive := must(zip.OpenReader("upgrade/testdata/ff5c8c8a/data.zip"))(t)
	defer archive.Close()
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte(strings.Repeat("0123456789abcdef", 4)), 0o600))
	for _, missing := range []string{"nothing", "wal", "raft.db", "node.json"} {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, must(fs.Sub(archive, "n1"))(t)))
		require.NoError(t, os.RemoveAll(filepath.Join(dir, missing)))
		before := describeFolder(t, dir)
		server := []string{
			"server", "--data-dir", dir, "--issuer", "https://id.example.com", "--seal-key-file", secret,
			"--api-addr", "127.0.0.1:0", "--cluster-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0",
		}
		for name, args := range map[string][]string{
			"server":    server,
			"dev":       {"server", "--dev", "--data-dir", dir},
			"bootstrap": slices.Concat(server, []string{"--bootstrap"}),
			"join":      slices.Concat(server, []string{"--join", "http://127.0.0.1:1", "--join-token", "unused"}),
			"peers": slices.Concat(server,
				[]string{"--peers", "127.0.0.1:1", "--api-advertise-addr", "127.0.0.1:1", "--join-secret-file", secret}),
			"repair": {"operator", "repair", dir},
			"rescue": {"operator", "snapshot", "rescue", dir, filepath.Join(t.TempDir(), "rescued.snap")},
		} {
			got := w.cli(nil, "", args...)
			assert.Equal(t, 1, got.code, "%s, with %s missing, does not name the way out: %s", name, missing, got.err)
			assert.Contains(t, got.err, "'keyraft operator move-log "+dir+" --to bolt'", "%s, with %s missing, does not name the way out", name, missing)
			require.Equal(t, before, describeFolder(t, dir), "%s %s", name, missing)
		}
	}
}
