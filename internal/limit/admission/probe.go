package admission

import (
	"context"
	"fmt"
	"os"
	"runtime"
)

// pipeProbe waits for as long as a new request would wait for the CPU. The Go runtime polls a pipe together
// with the sockets. A byte in the pipe is therefore read after the requests that arrived before that byte.
type pipeProbe struct {
	from, to *os.File
	byteOut  [1]byte
	polled   chan struct{} // receives a value for each byte that was read
}

func newPipeProbe() (*pipeProbe, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("create the pipe that measures the wait of requests: %w", err)
	}
	return &pipeProbe{from: from, to: to, polled: make(chan struct{}, 1)}, nil
}

// run reads the pipe until ctx is done, and closes the pipe.
func (p *pipeProbe) run(ctx context.Context) {
	defer func() { _ = p.from.Close() }()
	context.AfterFunc(ctx, func() { _ = p.to.Close() })
	var b [1]byte
	for {
		if _, err := p.from.Read(b[:]); err != nil {
			return
		}
		select {
		case p.polled <- struct{}{}:
		default: // wait has given up, because ctx is done
		}
	}
}

// wait returns after the runtime has polled the sockets and has run the requests that it found there.
func (p *pipeProbe) wait(ctx context.Context) {
	if _, err := p.to.Write(p.byteOut[:]); err != nil {
		return // closed, because ctx is done
	}
	select {
	case <-p.polled:
		runtime.Gosched()
	case <-ctx.Done():
	}
}
