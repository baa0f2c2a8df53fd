//go:build !faults

package main

import "github.com/keyraft/keyraft/server"

// injectFaults does nothing. Only the program that "make chaos" builds can inject faults.
func injectFaults(*server.Config) error { return nil }
