package httpapi

import "golang.org/x/sys/unix"

// isClosedByPeer also sees an end that lies behind unread data, such as TLS's close_notify.
func isClosedByPeer(fd uintptr) bool {
	events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(events, 0)
	return err == nil && n > 0
}
