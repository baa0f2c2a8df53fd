//go:build !linux

package core

import "time"

// bootTime falls back to the wall clock on systems without a clock that counts suspended time.
func bootTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
