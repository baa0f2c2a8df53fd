package server

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestDamagedSmallFilesNeverCreateANewCluster damages the small files of a data folder. A start with --bootstrap must
// refuse with a way out, or go on as the same cluster. It must never create a new one.
func TestDamagedSmallFilesNeverCreateANewCluster(t *testing.T) {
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
		require.ErrorContains(t, runServer(t.Context(), cfg, brokenWriter{}), test.want, test.file)
		require.NoError(t, os.WriteFile(path, good, 0o600))
	}

	require.NoError(t, cut(filepath.Join(dir, savedAddrsFile)))
	runUntilReady(t, cfg, func(ready map[string]any) {
		assert.Equal(t, first["cluster_id"], ready["cluster_id"])
		assert.Equal(t, first["node_id"], ready["node_id"])
		assert.Nil(t, ready["admin_token"])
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
		assert.False(t, isReported(), "the warning comes too early")
		require.NoError(t, os.Remove(filepath.Join(dir, sealKeyFile)))
		assert.True(t, isReported(), "there is no warning")
	})
}
