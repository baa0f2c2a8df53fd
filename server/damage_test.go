package server

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSmallFilesAtStart damages the small files of a data folder. A start with --bootstrap must
// refuse with a way out, or go on as the same cluster. It must never create a new one.
func TestSmallFilesAtStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := nodeConfig(t, map[string]string{"data-dir": dir})
	var first map[string]any
	runUntilReady(t, cfg, func(ready map[string]any) { first = ready })
	cut := func(path string) error { return os.Truncate(path, 9) }
	for _, test := range []struct {
		file   string
		change func(string) error
		want   string
	}{
		{identityFile, os.Remove, "node.json is missing; put node.json back"},
		{identityFile, cut, "keyraft operator snapshot restore"},
		{sealKeyFile, cut, "put it back"},
	} {
		path := filepath.Join(dir, test.file)
		good, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, test.change(path))
		if err := runServer(t.Context(), cfg, brokenWriter{}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Fatalf("%s: want %q, got: %v", test.file, test.want, err)
		}
		require.NoError(t, os.WriteFile(path, good, 0o600))
	}
	require.NoError(t, cut(filepath.Join(dir, savedAddrsFile)))
	runUntilReady(t, cfg, func(ready map[string]any) {
		if ready["cluster_id"] != first["cluster_id"] || ready["node_id"] != first["node_id"] || ready["admin_token"] != nil {
			t.Errorf("the node is now %v of %v", ready["node_id"], ready["cluster_id"])
		}
	})
}

// TestADeletedSealingKeyIsReported checks that a running node warns about its deleted key file.
func TestADeletedSealingKeyIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runUntilReady(t, nodeConfig(t, map[string]string{"data-dir": dir}), func(ready map[string]any) {
		isReported := func() bool {
			resp, err := http.Get(fmt.Sprint(ready["url"], "/readyz?verbose"))
			require.NoError(t, err)
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			return strings.Contains(string(body), "seal.key is missing")
		}
		if isReported() {
			t.Error("the warning comes too early")
		}
		require.NoError(t, os.Remove(filepath.Join(dir, sealKeyFile)))
		if !isReported() {
			t.Error("there is no warning")
		}
	})
}
