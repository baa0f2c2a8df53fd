package config

import "time"

// LANTimeout is the heartbeat and election timeout of the timing profile "lan". A failover takes at most about
// four timeouts (ADR 80).
const LANTimeout = 200 * time.Millisecond

// applyTiming sets the Raft timeouts of the timing profile. A timeout that the operator has set stays.
func (c *Config) applyTiming(settings Settings) {
	if c.Timing != "lan" {
		return
	}
	fields := map[string]*time.Duration{
		"raft.heartbeat_timeout": &c.Raft.HeartbeatTimeout,
		"raft.election_timeout":  &c.Raft.ElectionTimeout,
	}
	for i := range settings {
		if field := fields[settings[i].Key]; field != nil && settings[i].Origin == FromDefault {
			*field = LANTimeout
			settings[i].Value = formatDuration(LANTimeout)
		}
	}
}
