package core

import "time"

// Clock provides the gateway's time sources. The zero value uses the system clocks. Both functions must be
// safe for concurrent use.
type Clock struct {
	Now  func() time.Time     // wall clock, for exp and nbf
	Boot func() time.Duration // keeps running while the machine or process is suspended, for staleness
}

func (c Clock) withDefaults() Clock {
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Boot == nil {
		c.Boot = bootTime
	}
	return c
}

// instant holds simultaneous readings of the wall, monotonic and boot clocks.
type instant struct {
	wall time.Time // with its monotonic reading
	boot time.Duration
}

func (c Clock) readInstant() instant { return instant{c.Now(), c.Boot()} }

// minus returns the instant that lies d before i.
func (i instant) minus(d time.Duration) instant { return instant{i.wall.Add(-d), i.boot - d} }

// elapsedSince returns the time since the given instant, never negative. It takes the largest result of the
// wall, monotonic and boot clocks, so a stopped or reset clock cannot make old data look recent.
func (c Clock) elapsedSince(at instant, now time.Time) time.Duration {
	return max(c.Boot()-at.boot, now.Sub(at.wall), 0)
}

// isWithin reports whether no more than limit has elapsed since the given instant. To save a system call, it
// reads the boot clock only near the limit, or if the wall and monotonic clocks disagree, as they do after
// the machine was suspended.
func (c Clock) isWithin(at instant, now time.Time, limit time.Duration) bool {
	mono := now.Sub(at.wall)
	wall := time.Duration(now.UnixNano() - at.wall.UnixNano())
	farFromLimit := mono >= 0 && mono < limit/2 && limit > 4*time.Second
	clocksAgree := (mono - wall).Abs() < time.Second
	if farFromLimit && clocksAgree {
		return true
	}
	return c.elapsedSince(at, now) <= limit
}
