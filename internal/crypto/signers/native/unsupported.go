//go:build !((linux || darwin) && (amd64 || arm64))

package native

import "errors"

// Serve always fails, because the calls into C are written for 64-bit Linux and macOS.
func Serve() error { return errors.New("external signers need Linux or macOS on amd64 or arm64") }
