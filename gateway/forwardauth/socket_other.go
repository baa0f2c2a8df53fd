//go:build !linux || race

package forwardauth

import "net"

// makeDirect returns conn as it is. The race detector needs ordinary system calls to see the order of events.
func makeDirect(conn net.Conn) net.Conn { return conn }
