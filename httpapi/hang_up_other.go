//go:build !linux

package httpapi

// isClosedByPeer cannot tell on this system, so an abandoned request runs until its timeout.
func isClosedByPeer(uintptr) bool { return false }
