//go:build !unix

package listen

import "math"

// openFileLimit returns a high number, because this system has no limit for each process.
func openFileLimit() int { return math.MaxInt32 }
