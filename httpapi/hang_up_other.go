//go:build !linux

package httpapi

import "time"

// isClosedByPeer cannot tell on this system, so an abandoned request runs until its timeout.
func isClosedByPeer(uintptr) bool { return false }

func silenceOf(uintptr, bool) time.Duration { return 0 }
