// Package process holds what a node and a gateway need alike as running programs: their streams, their log, and
// the settings and certificates that they reload.
package process

import (
	"cmp"
	"context"
	"io"
)

// Process describes the program that runs a node or a gateway. A nil writer discards its output.
type Process struct {
	Version string    // reported in metrics and to other nodes
	Stdout  io.Writer // receives the ready line
	Stderr  io.Writer // receives the log
	Environ []string  // "NAME=value"; unknown KEYRAFT_ variables cause a warning
	// Terminal means that a person reads Stdout, which then gets plain lines instead of the ready line.
	Terminal bool
	// OnStart, if set, runs in the background once the data is loaded. It must return when ctx is done.
	OnStart func(ctx context.Context)
	Reload  Reload
	// Hurry, once it is closed, makes a stopping node or gateway skip its shutdown_delay. It may be nil.
	Hurry <-chan struct{}
}

// SetDefaults replaces nil writers.
func (p *Process) SetDefaults() {
	p.Stdout = cmp.Or(p.Stdout, io.Discard)
	p.Stderr = cmp.Or(p.Stderr, io.Discard)
}
