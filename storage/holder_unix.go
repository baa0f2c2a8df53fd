//go:build unix

package storage

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// LockHolder returns the PID of the process that holds an flock or fcntl lock on path, for error messages. It returns 0
// if there is no holder, the holder is in another PID namespace, or /proc/locks is missing. It never opens the file,
// because closing it would release this process's own fcntl lock.
func LockHolder(path string) int {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0
	}
	locks, err := os.Open("/proc/locks")
	if err != nil {
		return 0
	}
	defer func() { _ = locks.Close() }()
	dev := uint64(stat.Dev) //nolint:unconvert // its type differs between systems
	return lockHolder(locks, fmt.Sprintf("%02x:%02x:%d", unix.Major(dev), unix.Minor(dev), stat.Ino))
}

// lockHolder returns the PID that locks file, given as major:minor:inode, or 0. It parses /proc/locks lines
// such as "1: FLOCK ADVISORY WRITE 4242 08:01:1234 0 EOF" and skips waiters, which are marked "->".
func lockHolder(locks io.Reader, file string) int {
	for lines := bufio.NewScanner(locks); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) < 6 || f[1] == "->" || f[5] != file {
			continue
		}
		if pid, err := strconv.Atoi(f[4]); err == nil && pid > 0 {
			return pid
		}
	}
	return 0
}
