//go:build !linux

package testpeer

import (
	"errors"
	"net"
	"os"
)

func dialWithin(*os.File, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
