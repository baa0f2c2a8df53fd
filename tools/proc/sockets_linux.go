package proc

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// socketQuery is struct inet_diag_req_v2 with its netlink header. See sock_diag(7).
type socketQuery struct {
	Header                unix.NlMsghdr
	Family, Protocol      uint8
	_                     uint16
	States                uint32
	LocalPort, RemotePort [2]byte // big-endian
	LocalIP, RemoteIP     [16]byte
	_                     uint32
	Cookie                uint64
}

// SocketInode returns the inode of the TCP socket with the given local and remote ports, both on 127.0.0.1. It
// asks the kernel for that one socket, because reading /proc/net/tcp is slow enough to break handshakes.
func SocketInode(local, remote int) (string, error) {
	const inodeOffset = unix.SizeofNlMsghdr + 68 // in struct inet_diag_msg
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return "", err
	}
	netlink := os.NewFile(uintptr(fd), "netlink")
	defer func() { _ = netlink.Close() }()

	loopback := [16]byte{127, 0, 0, 1}
	query := socketQuery{
		Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: ^uint32(0), LocalIP: loopback, RemoteIP: loopback, Cookie: ^uint64(0),
	}
	query.Header = unix.NlMsghdr{Len: uint32(binary.Size(query)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(query.LocalPort[:], uint16(local))
	binary.BigEndian.PutUint16(query.RemotePort[:], uint16(remote))
	if err := binary.Write(netlink, binary.NativeEndian, query); err != nil {
		return "", err
	}

	answer := make([]byte, 1024)
	size, err := netlink.Read(answer)
	if err != nil {
		return "", err
	}
	if size < inodeOffset+4 || binary.NativeEndian.Uint16(answer[4:]) != unix.SOCK_DIAG_BY_FAMILY {
		return "", fmt.Errorf("no socket from port %d to %d", local, remote)
	}
	return strconv.FormatUint(uint64(binary.NativeEndian.Uint32(answer[inodeOffset:])), 10), nil
}

// OwnsSocket reports whether the process pid has the socket with the given inode open.
func OwnsSocket(pid int, inode string) bool {
	dir := filepath.Join("/proc", strconv.Itoa(pid), "fd")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, e := range entries {
		if to, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && to == "socket:["+inode+"]" {
			return true
		}
	}
	return false
}
