//go:build !unix

package gobench

import "time"

// used reports false, because CPU time is unavailable on this platform.
func used() (time.Duration, bool) { return 0, false }
