package cluster

import (
	"context"
	"fmt"
	"os"
	"runtime"
)

// gatherer briefly delays a Raft log entry so that requests already waiting on sockets can be added to it.
//
// A busy Go scheduler rarely polls the network, so these requests would otherwise need another entry and
// another disk sync. A round of linearizable reads is delayed in the same way. The delay lasts for one
// network poll, not for a fixed time.
type gatherer struct {
	from, to *os.File
	polled   chan struct{} // receives a value for each byte read from the pipe
}

func newGatherer() (*gatherer, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("create the pipe for batching requests: %w", err)
	}
	return &gatherer{from: from, to: to, polled: make(chan struct{}, 1)}, nil
}

// run sends a signal on g.polled for each byte that g.wait writes to an internal pipe. A blocked pipe read
// resumes only when the Go runtime polls for I/O. A signal thus tells g.wait that the network sockets have
// been polled too.
func (g *gatherer) run() {
	var b [1]byte
	for {
		if _, err := g.from.Read(b[:]); err != nil {
			return
		}
		select {
		case g.polled <- struct{}{}:
		default: // wait has given up, because the node stops
		}
	}
}

// wait blocks until the Go runtime has polled the network once, and then yields. Requests that are waiting on
// sockets can then run and be batched into the next Raft log entry.
func (g *gatherer) wait(ctx context.Context) {
	if _, err := g.to.Write([]byte{0}); err != nil {
		return // closed: the node stops
	}
	select {
	case <-g.polled:
	case <-ctx.Done():
		return
	}
	runtime.Gosched()
}

func (g *gatherer) close() {
	_ = g.to.Close()
	_ = g.from.Close()
}
