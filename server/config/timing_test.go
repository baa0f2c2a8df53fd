package config_test

import (
	"strings"
	"testing"
	"time"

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
		{"timing: lan\n", 200 * time.Millisecond, 200 * time.Millisecond},
		{"timing: lan\nraft: {election_timeout: 1s}\n", 200 * time.Millisecond, time.Second},
		{"timing: lan\nraft: {heartbeat_timeout: 100ms}\n", 100 * time.Millisecond, 200 * time.Millisecond},
	} {
		got, settings, err := config.Load(config.Sources{File: write(t, c.file)})
		require.NoError(t, err)
		if got.Raft.HeartbeatTimeout != c.heartbeat || got.Raft.ElectionTimeout != c.election {
			t.Errorf("%q gives %+v", c.file, got.Raft)
		}
		if shown := setting(t, settings, "raft.heartbeat_timeout").Value; shown != c.heartbeat.String() {
			t.Errorf("%q shows the heartbeat timeout %s", c.file, shown)
		}
	}
	for file, want := range map[string]string{
		"timing: wan\n": "lan",
		"timing: lan\nraft: {heartbeat_timeout: 300ms}\n": "200ms is shorter than raft.heartbeat_timeout 300ms",
	} {
		if _, _, err := config.Load(config.Sources{File: write(t, file)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives the error %v", file, err)
		}
	}
}
