// Package tick lets the periodic loops of a process wake together. Waking an idle Go process costs far more CPU
// time than most of our loops need for their work (ADR 11).
package tick

import "time"

// Grid is the time between the moments at which loops wake.
const Grid = 250 * time.Millisecond

// After is like time.After, but if d is a multiple of Grid, it fires at the last shared moment within d. That
// is never later than asked for, and less than Grid earlier, even if the system clock jumps.
func After(d time.Duration) <-chan time.Time {
	if d%Grid == 0 {
		d -= time.Duration(time.Now().Nanosecond()) % Grid
	}
	return time.After(d)
}
