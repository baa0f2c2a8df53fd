package e2e

import (
	"bytes"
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

	"github.com/keyraft/keyraft/test/testutil/testwait"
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

// TestAFolderWithoutTheFormatMarkIsRefusedUntouched gives such a folder to every command that opens a data folder.
func TestAFolderWithoutTheFormatMarkIsRefusedUntouched(t *testing.T) {
	t.Parallel()

	w, n := startSingleNode(t)
	require.Zero(t, n.proc.Terminate(testwait.Patience))
	identity := must(os.ReadFile(filepath.Join(n.dir, "node.json")))(t)
	writeFile(t, n.dir, "node.json", string(bytes.Replace(identity, []byte(`"format": 1,`), nil, 1)))

	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte(strings.Repeat("0123456789abcdef", 4)), 0o600))
	before := describeFolder(t, n.dir)

	server := []string{
		"server", "--data-dir", n.dir, "--issuer", "https://id.example.com", "--seal-key-file", secret,
		"--api-addr", "127.0.0.1:0", "--cluster-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0",
	}
	for name, args := range map[string][]string{
		"server":    server,
		"dev":       {"server", "--dev", "--data-dir", n.dir},
		"bootstrap": slices.Concat(server, []string{"--bootstrap"}),
		"join":      slices.Concat(server, []string{"--join", "http://127.0.0.1:1", "--join-token", "unused"}),
		"peers": slices.Concat(server,
			[]string{"--peers", "127.0.0.1:1", "--api-advertise-addr", "127.0.0.1:1", "--join-secret-file", secret}),
		"repair": {"operator", "repair", n.dir},
		"rescue": {"operator", "snapshot", "rescue", n.dir, filepath.Join(t.TempDir(), "rescued.snap")},
	} {
		got := w.cli(nil, "", args...)
		assert.Equal(t, 1, got.code, "%s: %s", name, got.err)
		assert.Contains(t, got.err, "before the first release", name)
		assert.Contains(t, got.err, "'keyraft export'", "%s does not name the way out", name)
		require.Equal(t, before, describeFolder(t, n.dir), name)
	}
}
