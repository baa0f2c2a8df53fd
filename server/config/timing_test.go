package config_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
)

func TestTimingProfiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		file                string
		heartbeat, election time.Duration
	}{
		{"node_id: a\n", time.Second, time.Second},
		{"timing: safe\n", time.Second, time.Second},
		{"timing: wan\n", 2 * time.Second, 2 * time.Second},
		{"timing: lan\n", 200 * time.Millisecond, 200 * time.Millisecond},
		{"timing: lan\nraft: {election_timeout: 1s}\n", 200 * time.Millisecond, time.Second},
		{"timing: lan\nraft: {heartbeat_timeout: 100ms}\n", 100 * time.Millisecond, 200 * time.Millisecond},
	} {
		got, settings, err := config.Load(config.Sources{File: write(t, c.file)})
		require.NoError(t, err)
		assert.Equal(t, c.heartbeat, got.Raft.HeartbeatTimeout, "%q", c.file)
		assert.Equal(t, c.election, got.Raft.ElectionTimeout, "%q", c.file)
		shown := setting(t, settings, "raft.heartbeat_timeout").Value
		assert.Equal(t, c.heartbeat.String(), shown, "%q", c.file)
	}

	for file, want := range map[string]string{
		"timing: far\n": "lan",
		"timing: lan\nraft: {heartbeat_timeout: 300ms}\n": "200ms is shorter than raft.heartbeat_timeout 300ms",
	} {
		_, _, err := config.Load(config.Sources{File: write(t, file)})
		assert.ErrorContains(t, err, want, "%q", file)
	}
}
