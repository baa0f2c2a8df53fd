//go:build !linux

package proc

import "errors"

// SocketInode works only on Linux.
func SocketInode(_, _ int) (string, error) { return "", errors.ErrUnsupported }

// OwnsSocket works only on Linux.
func OwnsSocket(int, string) bool { return false }
