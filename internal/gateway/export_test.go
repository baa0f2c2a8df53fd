package gateway

import "time"

// UseShortTimeouts makes the gateway detect an unresponsive node sooner.
func (c *Config) UseShortTimeouts() {
	c.pace = probeTiming{50 * time.Millisecond, 400 * time.Millisecond}
}

// Sweep removes expired entries, as the syncer does once a minute.
func (g *Gateway) Sweep() { g.sweepExpired() }

// AssumeRecorded lets a test see what a copy of a cache file holds, without any contact with a node.
func (g *Gateway) AssumeRecorded() { g.setAdmission(admitted) }

// Skew returns the allowance for clocks that differ.
func (g *Gateway) Skew() time.Duration { return g.cfg.Skew }
