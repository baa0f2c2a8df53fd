package cluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheScrubberWritesALostIdentityBack(t *testing.T) {
	sc := &scrubber{env: &env{cfg: Config{DataDir: t.TempDir()}, log: slog.New(slog.DiscardHandler)}}
	path := filepath.Join(sc.cfg.DataDir, identityFile)
	const content = `{"node_id": "n1"}`
	check := func(stage string, wantRepairs uint64) {
		_, err := sc.keepIdentityFile([]byte(content))
		require.NoError(t, err, stage)
		got, err := os.ReadFile(path)
		require.NoError(t, err, stage)
		assert.Equal(t, content, string(got), stage)
		assert.Equal(t, wantRepairs, sc.repairs.Load(), stage)
	}
	check("a missing file", 1)
	check("an intact file", 1)
	require.NoError(t, os.WriteFile(path, []byte("{"), 0o600))
	check("a damaged file", 2)
}
