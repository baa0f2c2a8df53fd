package httpapi

import (
	"time"

	"golang.org/x/sys/unix"
)

// isClosedByPeer also sees an end that lies behind unread data, such as TLS's close_notify.
func isClosedByPeer(fd uintptr) bool {
	events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(events, 0)
	return err == nil && n > 0
}

// silenceOf returns how long ago the peer has sent its last data. A TLS peer sends data as it hangs up, so there it is the time since
// our own last data.
func silenceOf(fd uintptr, isTLS bool) time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	switch {
	case err != nil:
		return 0
	case isTLS:
		return time.Duration(info.Last_data_sent) * time.Millisecond
	}
	return time.Duration(info.Last_data_recv) * time.Millisecond
}
