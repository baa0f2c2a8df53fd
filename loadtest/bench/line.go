package main

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// line is the network between two regions. It delays data without limiting the bandwidth, and can be cut. It is
// safe for concurrent use.
type line struct {
	delay time.Duration // one way

	mu       sync.Mutex
	repaired chan struct{} // of the last cut; nil before the first
}

// cut holds all data back until repair is called, as TCP does while its packets are lost.
func (l *line) cut() (repair func()) {
	repaired := make(chan struct{})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.repaired = repaired
	return sync.OnceFunc(func() { close(repaired) })
}

// awaitArrival waits until data that was sent at the given time has crossed the line, or until ctx ends.
func (l *line) awaitArrival(ctx context.Context, sent time.Time) {
	_ = sleepContext(ctx, time.Until(sent.Add(l.delay))) // the caller looks at ctx
	l.mu.Lock()
	repaired := l.repaired
	l.mu.Unlock()
	if repaired != nil {
		select {
		case <-repaired:
		case <-ctx.Done():
		}
	}
}

// connect passes data between a and b until either ends or ctx does. It closes both.
func (l *line) connect(ctx context.Context, a, b net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = errors.Join(a.Close(), b.Close()) })
	go func() {
		defer cancel()
		l.carry(ctx, a, b)
	}()
	l.carry(ctx, b, a)
}

// carry copies one direction. It goes on reading while earlier data is under way.
func (l *line) carry(ctx context.Context, to, from net.Conn) {
	type packet struct {
		data []byte
		sent time.Time
		last bool
	}

	underWay := make(chan packet, 4096)
	go func() {
		defer close(underWay)
		buffer := make([]byte, 64<<10)
		for last := false; !last; {
			size, err := from.Read(buffer)
			last = err != nil
			select {
			case underWay <- packet{bytes.Clone(buffer[:size]), time.Now(), last}:
			case <-ctx.Done():
				return
			}
		}
	}()

	for p := range underWay {
		if l.awaitArrival(ctx, p.sent); ctx.Err() != nil || p.last {
			return
		}
		if _, err := to.Write(p.data); err != nil {
			return
		}
	}
}

// startProxy passes connections on to target until ctx ends, each over the line that route chooses. If that is nil,
// the connection is closed. It returns the proxy's address.
func startProxy(ctx context.Context, target string, route func(net.Conn) *line) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })

	forward := func(in net.Conn) {
		defer func() { _ = in.Close() }()
		l := route(in)
		if l == nil {
			return
		}
		if out, err := net.Dial("tcp", target); err == nil {
			l.connect(ctx, in, out)
		}
	}

	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(in)
		}
	}()
	return listener.Addr().String(), nil
}
