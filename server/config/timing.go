package config

import "time"

// LANTimeout is the heartbeat and election timeout of the timing profile "lan". A failover takes at most about
// four timeouts (ADR 11).
const LANTimeout = 200 * time.Millisecond

// timingProfiles holds the defaults that each value of the setting "timing" changes. In "wan", writes and local
// reads outlast the slower failover.
var timingProfiles = map[string]map[string]time.Duration{
	"lan": {"raft.heartbeat_timeout": LANTimeout, "raft.election_timeout": LANTimeout},
	"wan": {
		"raft.heartbeat_timeout": 2 * time.Second, "raft.election_timeout": 2 * time.Second,
		"write_timeout": 10 * time.Second, "staleness_bound": 10 * time.Second,
	},
}

// IsWAN reports whether the timing profile is the one for nodes in several regions (ADR 10).
func (c *Config) IsWAN() bool { return c.Timing == "wan" }

// applyTiming sets the timeouts of the timing profile. A timeout that the operator has set stays.
func (c *Config) applyTiming(settings Settings) {
	fields := map[string]*time.Duration{
		"raft.heartbeat_timeout": &c.Raft.HeartbeatTimeout,
		"raft.election_timeout":  &c.Raft.ElectionTimeout,
		"write_timeout":          &c.WriteTimeout,
		"staleness_bound":        &c.StalenessBound,
	}
	for i, setting := range settings {
		if timeout, ok := timingProfiles[c.Timing][setting.Key]; ok && setting.Origin == FromDefault {
			*fields[setting.Key] = timeout
			settings[i].Value = formatDuration(timeout)
		}
	}
}
