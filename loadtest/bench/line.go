package main

import (
	"bytes"
	"context"
	"errors"
	"net"
	"time"
)

// line is the network to a distant node. It delays data without limiting the bandwidth.
type line struct {
	delay time.Duration // one way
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
		if sleepContext(ctx, time.Until(p.sent.Add(l.delay))) != nil || p.last {
			return
		}
		if _, err := to.Write(p.data); err != nil {
			return
		}
	}
}

// startProxy passes connections on to target over the line, until ctx ends. It returns the proxy's address.
func (l *line) startProxy(ctx context.Context, target string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })

	forward := func(in net.Conn) {
		defer func() { _ = in.Close() }()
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
