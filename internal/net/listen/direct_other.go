//go:build !linux || race

package listen

import "net"

// Direct returns conn as it is. Only Linux has a cheaper way to read and write. The race detector needs ordinary
// system calls to see the order of events.
func Direct(conn net.Conn) net.Conn { return conn }
